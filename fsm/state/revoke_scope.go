package state

import (
	"slices"

	"github.com/keyraft/keyraft/internal/oauth"
)

// A tenant may have used the name keyraft:revoke before it was built in. Its records are told apart as those of keyraft:read are.

// IsRevokeScope reports whether name is the built-in keyraft:revoke in this tenant, and no older scope of its own. That is also
// Scope.GivesRevoking for a record of this name that is about to be written.
func (v *View) IsRevokeScope(tenant, name string) bool {
	if name != oauth.ScopeRevoke || v.Counters().Level < 3 {
		return false
	}
	scope := v.Scope(tenant, name)
	return scope == nil || scope.GetGivesRevoking()
}

// GivesRevokingTo returns Client.WasGivenRevoking for next, which is about to replace old. old may be nil.
func (v *View) GivesRevokingTo(old, next *Client) bool {
	isAdded := slices.Contains(next.GetScopes(), oauth.ScopeRevoke) && !slices.Contains(old.GetScopes(), oauth.ScopeRevoke)
	return old.GetWasGivenRevoking() || isAdded && v.IsRevokeScope(next.GetTenant(), oauth.ScopeRevoke)
}
