package federation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// maxFailures is how often in a row a directory or provider may fail before a round leaves it alone.
const maxFailures = 3

// RecheckOwners asks the directories, and the providers with recheck_after, about the tenant's users who own an agent, an API
// key or an application, and disables those who are gone. A server that does not answer disables nobody.
func (l *Logins) RecheckOwners(ctx context.Context, v *state.View, tenant string) error {
	providers := slices.DeleteFunc(slices.Clone(v.IdentityProviders(tenant)), func(p *state.IdentityProvider) bool {
		return p.GetDisabled() || p.GetRecheckAfter() == 0
	})
	if len(providers)+len(v.UserStores(tenant)) == 0 {
		return nil
	}

	owners, err := v.Owners(tenant)
	if err != nil {
		return err
	}
	// In a fixed order, a few users for whom the server fails would shield all after them.
	rand.Shuffle(len(owners), func(i, j int) { owners[i], owners[j] = owners[j], owners[i] })

	var lastErr error
	failures := map[string]int{}
	ask := func(server string, question func() error) {
		if failures[server] == maxFailures {
			return
		}
		if err := question(); err != nil {
			failures[server]++
			lastErr = fmt.Errorf("recheck the owners in the tenant %s: %w", tenant, err)
			return
		}
		failures[server] = 0
	}

	for _, id := range owners {
		if v, err = l.cfg.View(ctx, state.Stale); err != nil || ctx.Err() != nil { // a round can take minutes
			return errors.Join(err, ctx.Err())
		}
		user, err := v.User(tenant, id)
		if user == nil {
			lastErr = errors.Join(lastErr, err)
			continue
		}
		ask(user.GetStore(), func() error { return l.cfg.Users.RecheckAtDirectory(ctx, v, user) })

		logins, err := v.ProviderLogins(tenant, id)
		if err != nil {
			return err
		}
		for _, p := range providers {
			if login := state.LoginToRecheck(logins, p.GetId()); login != nil {
				ask("provider "+p.GetId(), func() error { return l.recheckOwner(ctx, v, p, user, login) })
			}
		}
	}
	return lastErr
}

// recheckOwner is Recheck without a grant, so a refusal is no error. It also asks about a user whom a refusal has disabled, since
// a confirmation brings her back.
func (l *Logins) recheckOwner(
	ctx context.Context, v *state.View, p *state.IdentityProvider, user *state.User, login *state.ProviderLogin,
) error {
	if user.GetDisabled() {
		if account, err := accountOf(v, login); !account.GetUntilLogin() {
			return err
		}
	}
	if l.nowMillis(v) < max(login.GetCheckedAt(), login.GetClaimedUntil())+1000*p.GetRecheckAfter() {
		return nil
	}
	if l.isSilent(p) {
		return errNotAsked
	}

	err := l.awaitAnswer(ctx, p, login, recheckTime)
	if errors.Is(err, oauth.InvalidGrant) {
		return nil
	}
	return err
}
