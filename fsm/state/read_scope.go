package state

import (
	"slices"

	"github.com/keyraft/keyraft/internal/oauth"
)

// A tenant may have used the names of the readers' scope and role before they were built in, and such records must not open the admin
// API. So whoever proposes a record marks it if it means the built-in one. The state machine cannot, since it also replays old logs.

// hasReaders reports whether the cluster's feature level has the readers' scope and role.
func (v *View) hasReaders() bool { return v.Counters().Level >= 2 }

// HasReadScope reports whether keyraft:read is the built-in scope in this tenant, and no older one of its own.
func (v *View) HasReadScope(tenant string) bool {
	scope := v.Scope(tenant, oauth.ScopeRead)
	return v.hasReaders() && (scope == nil || scope.GetGivesReading())
}

// IsReadScope returns Scope.GivesReading for a record of this name that is about to be written.
func (v *View) IsReadScope(tenant, name string) bool {
	return name == oauth.ScopeRead && v.HasReadScope(tenant)
}

// GivesReadingTo returns Client.WasGivenReading for next, which is about to replace old. old may be nil.
func (v *View) GivesReadingTo(old, next *Client) bool {
	isAdded := slices.Contains(next.GetScopes(), oauth.ScopeRead) && !slices.Contains(old.GetScopes(), oauth.ScopeRead)
	return old.GetWasGivenReading() || isAdded && v.HasReadScope(next.GetTenant())
}

// readerRoles returns the roles whose holders are readers. There may be none.
func (v *View) readerRoles(tenant string) []string {
	switch roles := v.Scope(tenant, oauth.ScopeRead).GetRoles(); {
	case !v.HasReadScope(tenant):
		return nil
	case len(roles) > 0:
		return roles
	case v.Role(tenant, oauth.RoleReader).GetGivesReading():
		return []string{oauth.RoleReader}
	}
	return nil
}
