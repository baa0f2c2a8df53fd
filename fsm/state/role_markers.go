package state

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

// An access token names in its origin what it has by a role, so that losing the role ends it (ADR 24). Refresh tokens,
// ID tokens and sessions have none of these markers.

// A Need is something that a token has only as long as its holder has a role, a group or an entitlement.
type Need string

// AnyNeed stands for all needs in a token that has too many to list.
const AnyNeed Need = "any"

// NeedOfNoLimit is the need of another server's key to go on without a list of scopes.
const NeedOfNoLimit Need = "no limit"

// NeedOfScope returns the need for one of the roles that give a scope.
func NeedOfScope(scope string) Need { return Need("scope " + scope) }

// NeedOfRole returns the need for one role.
func NeedOfRole(role string) Need { return Need("role " + role) }

// Lists of a user or a client that claims can name.
const (
	ListOfRoles        = "roles"
	ListOfGroups       = "groups"
	ListOfEntitlements = "entitlements"
)

// NeedOfAll returns the need to keep every item of a list. One marker thus stands for hundreds of groups.
func NeedOfAll(list string) Need { return Need("all " + list) }

// MarkerOf returns the marker of what a holder has by this need. The holder is a user's sub, a client's ID, Workloads, or the
// result of APIKeySubject or UsersOfClient.
func (n Need) MarkerOf(holder string) string { return SourceMarker("", "need of "+holder, string(n)) }

// Workloads is the holder of all tokens whose roles a trusted issuer has asserted.
const Workloads = ""

// APIKeySubject returns the sub of the tokens that are exchanged from an application's API keys. No other issuer's subject
// may look like that.
func APIKeySubject(application string) string { return "apikey:" + application }

// UsersOfClient returns the holder of the tokens that a client has for users and workloads. They need the client to keep their scopes.
func UsersOfClient(client string) string { return "users of " + client }

// Markers that the tokens of all users and workloads share.
const (
	ManyScopesMarker = "scopes" // in place of ScopeMarker, if the scopes are too many to list
	ManyAPIsMarker   = "apis"   // in place of APIScopesMarker, if the APIs are too many to list
	RolesMarker      = "roles"  // the token has a need that no ScopeMarker covers
)

// ScopeMarker returns the marker of the tokens that users and workloads have with a scope.
func ScopeMarker(scope string) string {
	const longestPlain = 22 // as long as a hash
	if len(scope) > longestPlain {
		return SourceMarker("", "scope", scope)
	}
	return "s." + scope
}

// APIScopesMarker returns the marker that stands for all scopes of an API in a token that cannot list its scopes or needs. So a change
// by its developer ends no token that has only the scopes of others.
func APIScopesMarker(api string) string { return SourceMarker("", "scopes of", api) }

// AdmissionMarker returns the marker of the access tokens that a client has for users and workloads, whom its only_roles has let in.
func AdmissionMarker(client string) string { return SourceMarker("", "admission", client) }

// AllowsLess reports whether the list next refuses something that old has allowed. An empty list allows everything.
func AllowsLess(old, next []string) bool {
	dropped := func(item string) bool { return !slices.Contains(next, item) }
	return len(next) > 0 && (len(old) == 0 || slices.ContainsFunc(old, dropped))
}

// RolesForScope returns the roles of which a user needs one to get a scope, unless another scope includes it. The caller
// must not modify the result.
func (v *View) RolesForScope(tenant, name string) []string {
	scope := v.Scope(tenant, name)
	switch {
	case name == oauth.ScopeCluster:
		return v.RolesForScope(tenant, oauth.ScopeAdmin)
	case len(scope.GetRoles()) > 0:
		return scope.GetRoles()
	case name == oauth.ScopeAdmin:
		return []string{oauth.RoleAdmin}
	case name == oauth.ScopeAPIs:
		return []string{oauth.RoleAPIDeveloper}
	case v.IsReadScope(tenant, name):
		return []string{oauth.RoleReader}
	case name == oauth.ScopeApplications:
		return append([]string{oauth.RoleDeveloper, oauth.RolePartner}, v.RolesForScope(tenant, oauth.ScopeAdmin)...)
	}
	return nil
}

// ScopesOfAdministrators returns keyraft:admin, and then the other scopes whose RolesForScope follow from its roles.
func ScopesOfAdministrators() []string {
	return []string{oauth.ScopeAdmin, oauth.ScopeCluster, oauth.ScopeApplications}
}

// MakesAdminRoles reports whether IsAdminRole is true for the roles of this scope.
func MakesAdminRoles(scope string) bool {
	return scope == oauth.ScopeAdmin || scope == oauth.ScopeAPIs || scope == oauth.ScopeRead
}

// HasRoleForScope reports whether the user, who may be nil, has one of RolesForScope, or needs none. For the scopes of
// Keyraft's own APIs, a role counts only if an administrator has granted it.
func (v *View) HasRoleForScope(tenant string, user *User, name string) bool {
	roles := v.RolesForScope(tenant, name)
	switch {
	case len(roles) == 0:
		return true
	case !strings.HasPrefix(name, oauth.OwnScopes):
		return v.HasRole(tenant, user, roles...)
	case v.IsReadScope(tenant, name):
		roles = v.readerRoles(tenant)
	}
	return v.HasGrantedRole(tenant, user, roles...)
}

// OwnerChange names a user or a client that was written or deleted, in the form of Application.Owner.
type OwnerChange struct {
	Tenant, Owner string
	Before        *User   // nil for a client or a new user
	ClientBefore  *Client // nil for a user or a deleted client
}

// ClientOwner is the prefix of an application's owner that is a client.
const ClientOwner = "client "

// TakeOwnerChanges returns the changes since the last call, in their order.
func (b *Batch) TakeOwnerChanges() []OwnerChange {
	changes := b.ownerChanges
	b.ownerChanges = nil
	return changes
}

func (b *Batch) noteOwner(tenant, owner string, before *User) {
	b.ownerChanges = append(b.ownerChanges, OwnerChange{Tenant: tenant, Owner: owner, Before: before})
}

// noteClientAsOwner notes a client that is replaced, if its status changes or it may lose a role, a group, a scope or users.
func (b *Batch) noteClientAsOwner(old, c *Client) {
	keepsLists := slices.Equal(old.GetRoles(), c.GetRoles()) && slices.Equal(old.GetGroups(), c.GetGroups())
	losesMemberships := old.HasMemberships() && (!keepsLists || !c.IsApproved())

	keepsKind := (old.GetAgent() == nil) == (c.GetAgent() == nil)
	keepsStanding := keepsKind && old.GetApplication() == c.GetApplication() && old.IsApproved() == c.IsApproved()

	dropped := func(scope string) bool { return !slices.Contains(c.GetScopes(), scope) }
	narrowed := old.TakesSubscribedScopes() && !c.TakesSubscribedScopes()
	dropsScope := narrowed || (old.NeedsRolesForItself() || b.Counters().Level >= 2) && slices.ContainsFunc(old.GetScopes(), dropped)

	mayLose := losesMemberships || !keepsStanding || dropsScope || AllowsLess(old.GetOnlyRoles(), c.GetOnlyRoles())
	if old != nil && (mayLose || old.GetDisabled() != c.GetDisabled()) {
		b.ownerChanges = append(b.ownerChanges, OwnerChange{Tenant: c.GetTenant(), Owner: ClientOwner + c.GetId(), ClientBefore: old})
	}
}

// HasMemberships reports whether the client, which may be nil, has roles or groups that claims can name.
func (c *Client) HasMemberships() bool {
	return len(c.GetRoles())+len(c.GetGroups()) > 0 && c.IsApproved()
}

// RolesProtect reports whether a scope gives nothing without a role: it has roles, and so has each scope that it includes.
func (v *View) RolesProtect(tenant, name string) bool {
	return !slices.ContainsFunc(v.WithIncluded(tenant, []string{name}), func(given string) bool {
		scope := v.Scope(tenant, given)
		return len(scope.GetRoles()) == 0
	})
}
