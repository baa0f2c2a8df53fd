package grants

import (
	"context"
	"errors"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// mayBeOutdated reports whether a decision that has ended with err may have rested on outdated state.
func mayBeOutdated(grant Grant, err error) bool {
	if err == nil {
		return false
	}

	wasCurrent := grant.Freshness().IsLinearizable() || grant.Type() == oauth.GrantRefreshToken // rotateEarly has caught up
	return isStaleDecision(err) || dependsOnRecord(err) && !wasCurrent
}

// retry decides a request once more with up-to-date state. If nothing has changed that matters, it returns the first error.
func (p *Pipeline) retry(ctx context.Context, grant Grant, req *Request, x *tokenRequest, out *Response, first error) error {
	fresh, err := p.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return clients.WrapViewError(err)
	}
	if !isStaleDecision(first) && !hasBasisChanged(x.auth.View, fresh, x.auth.Client, first) {
		return first
	}

	// The client may have lost its credentials in the newer state, so it is authenticated again.
	if x.withoutClient {
		err = findClientOfAssertion(ctx, fresh, grant, req, x, errNoClient)
	} else {
		err = p.cfg.Clients.Reauthenticate(ctx, fresh, &req.Credentials, &x.auth)
	}
	if err != nil {
		return err
	}

	err = p.decide(ctx, grant, req, x, out)
	if isStaleDecision(err) {
		return oauth.TemporarilyUnavailable.With("the client is being changed at the same time; try again").WithRetryAfter(1)
	}
	return err
}

// hasBasisChanged reports whether fresh differs from old in something that may have caused err.
func hasBasisChanged(old, fresh *state.View, client *state.Client, err error) bool {
	tenant := client.GetTenant()
	return fresh.Tenant(tenant) != old.Tenant(tenant) ||
		fresh.Client(tenant, client.GetId()).GetGeneration() != client.GetGeneration() ||
		fresh.IsSuspended(client) != old.IsSuspended(client) ||
		isRefusal(err) && fresh.Index() != old.Index() // an API may have been registered
}

// isStaleDecision reports whether a write failed because the state that it was based on has changed.
func isStaleDecision(err error) bool {
	return errors.Is(err, command.Stale) || errors.Is(err, command.EpochChanged)
}

// dependsOnRecord reports whether the OAuth error err could be caused by an outdated copy of the client or
// tenant record. If so, a retry with the latest state may succeed.
func dependsOnRecord(err error) bool {
	return errors.Is(err, oauth.InvalidClient) || errors.Is(err, oauth.UnauthorizedClient) ||
		errors.Is(err, oauth.InvalidScope) || errors.Is(err, oauth.InvalidTarget)
}
