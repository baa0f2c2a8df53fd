package identity

import (
	"context"
	"crypto/rand"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// ErrUserChanged means that the account was changed, or the login ended, while a page was being processed.
var ErrUserChanged = oauth.InvalidGrant.With("the user was changed during the login; sign in again").ShownAs("refusal.user_changed")

// StepUp updates a session after the user authenticates again, and returns a new cookie value. The sid and
// its tokens remain; the secret, auth_time, acr and amr change. The old cookie becomes invalid. It
// returns invalid_grant if the session or user changed concurrently.
func (s *Sessions) StepUp(
	ctx context.Context, v *state.View, session *state.Session, user *state.User, a Authentication,
) (BrowserSession, error) {
	return s.storeLogin(ctx, v, "step up a session", proto.CloneOf(session), user, a, s.nowSeconds(v))
}

// storeLogin updates the session `row` with the login a and a new secret, saves it and issues the session
// cookie. action is the prefix for error messages.
func (s *Sessions) storeLogin(
	ctx context.Context, v *state.View, action string, row *state.Session, user *state.User, a Authentication, now int64,
) (BrowserSession, error) {
	secret := make([]byte, 32)
	rand.Read(secret) // never fails: crypto/rand ends the process instead
	hashes, err := s.cfg.Hashes(v, secret)
	if err != nil {
		return BrowserSession{}, err
	}

	row.Secret = hashes[0][:]
	row.AuthTime = a.authTime(now)
	row.Acr = a.ACR
	row.Amr = a.AMR
	row.Factors = a.Factors
	row.UserAgent = a.UserAgent
	row.Address = a.Address
	a.recordProvider(row)
	if a.Provider != "" && a.ProviderLogin == "" {
		row.ConfirmedAt = now
	}

	put := &command.PutSession{Session: row, Expect: row.GetGeneration(), UserGeneration: user.GetGeneration(), Pending: a.Pending}
	result, err := s.cfg.Propose(ctx, put)
	if err != nil {
		return BrowserSession{}, fmt.Errorf("%s: %w", action, err)
	}
	switch result.Reject {
	case command.Accepted:
	case command.Stale, command.NotFound, command.Disabled:
		return BrowserSession{}, ErrUserChanged
	case command.AlreadyExpired:
		return BrowserSession{}, oauth.InvalidGrant.With("the session has ended; sign in again").ShownAs("refusal.login_expired")
	default:
		return BrowserSession{}, fmt.Errorf("%s: %w", action, result.Reject)
	}

	return s.issueCookie(ctx, user, &cookie{Tenant: row.GetTenant(), ID: row.GetId(), Secret: secret, Used: now, Remember: a.Remember})
}

// issueCookie reads back the newly stored session of c, and returns it with c's value.
func (s *Sessions) issueCookie(ctx context.Context, user *state.User, c *cookie) (BrowserSession, error) {
	// This node has applied the command, so the local view includes it.
	v, err := s.cfg.View(ctx, state.Stale)
	if err != nil {
		return BrowserSession{}, err
	}
	session, err := v.Session(c.Tenant, c.ID)
	if err != nil {
		return BrowserSession{}, fmt.Errorf("read the session back: %w", err)
	}
	if session == nil { // it has ended already
		return BrowserSession{}, ErrUserChanged
	}
	value, err := s.seal(v, c)
	return BrowserSession{Session: session, User: user, Cookie: value, Remember: c.Remember}, err
}
