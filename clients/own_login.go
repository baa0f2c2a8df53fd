package clients

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// checkRevokeScope refuses to give a client keyraft:revoke while that means nothing. old may be nil.
func checkRevokeScope(v *state.View, old, c *state.Client) error {
	const need = 3
	level := v.Counters().Level
	isAdded := slices.Contains(c.GetScopes(), oauth.ScopeRevoke) && !slices.Contains(old.GetScopes(), oauth.ScopeRevoke)
	if !isAdded || level >= need || v.Scope(c.GetTenant(), oauth.ScopeRevoke) != nil {
		return nil
	}
	return fieldErrorf("scope", "%s needs feature level %d, but the cluster is at level %d; %s",
		oauth.ScopeRevoke, need, level, command.HowToReach(need))
}

// isMootWarning reports whether a warning says that refresh_token has no effect, although the client's login assertions need it.
func isMootWarning(v *state.View, tenant, client, warning string) bool {
	isListed := func(p *state.IdentityProvider) bool { return slices.Contains(p.GetAssertionClients(), client) }
	unused := oauth.GrantRisks([]string{string(oauth.GrantRefreshToken)})[0]
	return strings.Contains(warning, unused) && slices.ContainsFunc(v.IdentityProviders(tenant), isListed)
}
