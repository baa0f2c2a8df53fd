package federation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tokens/destination"
)

// This file asks a provider about a login. That goes on when no request waits any more, because the provider may replace its
// refresh token, and a late refusal still counts.

const (
	// answerTimeout limits the wait for the provider's tokens. If it has replaced the refresh token, a later answer costs the login,
	// so this is nearly as long as a claim.
	answerTimeout = 25 * time.Second
	askTimeout    = 8 * time.Second  // for the steps before and after that
	storeTimeout  = 15 * time.Second // for the write of the outcome
	recheckTime   = 2*askTimeout + answerTimeout + storeTimeout

	claimPause = 50 * time.Millisecond

	maxRechecks = 64 // of one provider at a time
)

var errClaimed = errors.New("another request is asking the provider")

// background runs the work that outlasts its request. The zero value is ready.
type background struct {
	mu      sync.Mutex
	running sync.WaitGroup
	ctx     context.Context //nolint:containedctx // it is the lifetime of the node
	cancel  context.CancelFunc
	isOver  bool
}

// start runs work with a time limit, unless the node is stopping.
func (b *background) start(work func(context.Context)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.isOver {
		return
	}
	if b.ctx == nil {
		b.ctx, b.cancel = context.WithCancel(context.Background())
	}

	ctx, cancel := context.WithTimeout(b.ctx, recheckTime)
	b.running.Go(func() {
		defer cancel()
		work(ctx)
	})
}

// Stop lets the running rechecks store their answers until ctx ends, and then cancels them. A node calls it before it closes its data.
func (l *Logins) Stop(ctx context.Context) {
	b := &l.background
	b.mu.Lock()
	b.isOver = true
	b.mu.Unlock()
	if b.cancel != nil {
		defer context.AfterFunc(ctx, b.cancel)()
	}
	b.running.Wait()
}

// awaitAnswer rechecks a login, or follows the request that is doing so, for at most patience. It returns nil if the login is
// confirmed or has lost its token, invalid_grant if it has ended, and temporarily_unavailable if there is no such outcome yet.
func (l *Logins) awaitAnswer(ctx context.Context, p *state.IdentityProvider, login *state.ProviderLogin, patience time.Duration) error {
	timeout := time.After(patience)
	outcome := make(chan error, 1)
	l.background.start(func(ctx context.Context) { outcome <- l.claimAndAsk(ctx, p, login) }) //nolint:contextcheck // see above

	select {
	case <-ctx.Done():
		return errNotAsked
	case <-timeout:
		return errNotAsked
	case err := <-outcome:
		if errors.Is(err, errClaimed) {
			return l.followRecheck(ctx, timeout, login)
		}
		return err
	}
}

// followRecheck returns the outcome of the recheck that another request has begun.
func (l *Logins) followRecheck(ctx context.Context, timeout <-chan time.Time, seen *state.ProviderLogin) error {
	for {
		login, err := l.readLogin(ctx, seen)
		switch {
		case err != nil:
			return err
		case login == nil:
			return errLoginEnded
		case login.GetClaimedUntil() == 0 || !hasToken(login):
			return nil
		case login.GetClaimedUntil() <= l.cfg.Now().UnixMilli():
			return errNotAsked
		}
		select {
		case <-timeout:
			return errNotAsked
		case <-time.After(claimPause):
		}
	}
}

// claimAndAsk takes the refresh token of a login for this node, and uses it.
func (l *Logins) claimAndAsk(ctx context.Context, p *state.IdentityProvider, login *state.ProviderLogin) error {
	wait, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	leave, err := l.rechecks.AcquireSlot(wait, p.GetId(), 1)
	if err != nil {
		return errNotAsked.Because("too many refreshes wait for this provider")
	}
	defer leave()

	d, err := l.loadDiscovery(wait, p)
	if err != nil {
		l.silences.Store(p.GetId(), l.cfg.Now())
		return l.notAsked(p, err)
	}

	claim := nextStep(login, 0)
	claim.Claim = true
	switch err := l.cfg.Propose.Commit(wait, claim); {
	case errors.Is(err, command.Stale), errors.Is(err, command.Conflict), errors.Is(err, command.NotFound):
		return errClaimed
	case err != nil:
		return errNotAsked.Because("the cluster could not record the recheck")
	}

	v, err := l.cfg.View(ctx, state.Stale)
	if err != nil {
		return err
	}
	return l.askProvider(l.AsProvider(ctx, p), v, p, d, login)
}

// nextStep returns the command for a recheck of login, of which this node has done some steps already.
func nextStep(login *state.ProviderLogin, done uint64) *command.RecheckProviderLogin {
	return &command.RecheckProviderLogin{Tenant: login.GetTenant(), User: login.GetUser(), Id: login.GetId(), Round: login.GetRound() + done}
}

func (l *Logins) notAsked(p *state.IdentityProvider, err error) error {
	l.reportFailure(p, fmt.Errorf("recheck a login: %w", err))
	return errNotAsked.Because("the recheck has failed; check the identity provider")
}

// askProvider uses the refresh token of a login that this node has claimed (RFC 6749 §6).
func (l *Logins) askProvider(
	ctx context.Context, v *state.View, p *state.IdentityProvider, d *discovery, login *state.ProviderLogin,
) error {
	token, err := l.boundSecrets().Open(v, refreshLabel(p, login), secretDestination(p, d.Token), login.GetRefreshToken())
	if errors.Is(err, destination.ErrMoved) || errors.Is(err, destination.ErrKeys) {
		return l.dropToken(ctx, v, login)
	}

	var got *tokenResponse
	wait, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	if err == nil {
		got, err = l.requestTokens(wait, v, p, d, url.Values{"grant_type": {"refresh_token"}, "refresh_token": {string(token)}})
	}

	outcome := nextStep(login, 1)
	switch {
	case err != nil:
		l.silences.Store(p.GetId(), l.cfg.Now())
	case got.status == http.StatusOK && got.Access != "":
		outcome.RefreshToken, err = l.sealRefreshToken(v, p, login, got)
		if outcome.Renewed = err == nil; err == nil {
			brief, cancel := context.WithTimeout(ctx, askTimeout)
			defer cancel()
			outcome.Claims, err = l.followAnswer(brief, v, p, d, login, got)
		}
		if errors.Is(err, ErrUnknown) {
			return l.endUnadmitted(ctx, login)
		}
		outcome.Confirm = err == nil
		outcome.RefreshUntil = got.refreshUntil(l.nowSeconds(v))
	case got.refusesToken():
		return l.settleRefused(ctx, v, p, login, got)
	default: // a wrong client secret must not sign everybody out
		outcome.Renewed = got.status/100 == 4 && !lacksAnswer(login)
		err = fmt.Errorf("its token endpoint answers %d %.60q", got.status, got.Error)
	}

	storeErr := l.storeOutcome(ctx, v, outcome)
	switch {
	case storeErr != nil:
		return storeErr
	case err != nil:
		return l.notAsked(p, err)
	}
	return l.resume(ctx, v, p, login)
}

// storeOutcome proposes the last step of a recheck.
func (l *Logins) storeOutcome(ctx context.Context, v *state.View, c *command.RecheckProviderLogin) error {
	err := insist(ctx, func() error { return l.commit(ctx, v, c) })
	switch {
	case errors.Is(err, command.NotFound):
		return errLoginEnded
	case errors.Is(err, command.Stale): // an earlier attempt was committed after all
		return nil
	}
	return err
}

// dropToken forgets the refresh token of a claimed login.
func (l *Logins) dropToken(ctx context.Context, v *state.View, login *state.ProviderLogin) error {
	drop := nextStep(login, 1)
	drop.DropToken = true
	return l.storeOutcome(ctx, v, drop)
}

// insist repeats a write until the cluster has answered or ctx ends.
func insist(ctx context.Context, write func() error) error {
	for {
		err := write()
		if !errors.Is(err, command.ErrUnavailable) && !errors.Is(err, command.ErrOutcomeUnknown) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(claimPause):
		}
	}
}
