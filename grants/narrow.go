package grants

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// NarrowScope returns the part of the requested scope that both the client and the user may have. If user is
// nil, only the client's rules apply.
//
// A client may have its registered scopes and the scopes that they include. With WSO2 compatibility, it may
// also have unregistered scopes that match the tenant's scope_patterns. A client without registered scopes
// may request the standard ones (OpenID Connect Core §5.4, §11).
//
// A user may have a registered scope that requires no role or one of the user's roles. If the client has that
// scope too, the user may also have the scopes that it includes. Roles may come from groups, must be
// registered and are compared exactly. Nobody gets an unregistered scope, unless it is built in, fully matches
// scope_patterns, or the tenant does not refuse unknown scopes. The admin scope always requires a role.
//
// Any other scope causes invalid_scope, or is dropped if the tenant sets narrow_scopes; at least one must
// remain. An empty request yields the client's scopes that the user may have, without openid and
// offline_access (OpenID Connect Core §3.1.2.1, §11). NarrowScope reads only in-memory records and is safe
// for concurrent use.
func NarrowScope(v *state.View, tenant *state.Tenant, client *state.Client, user *state.User, asked string) (string, error) {
	return policy{v: v, tenant: tenant, client: client, user: user, drop: tenant.GetSettings().GetNarrowScopes()}.narrowScope(asked)
}

// remainingScope returns the part of a previously granted scope that the client and the user may still have.
// audience is that of the new token. It returns invalid_scope if nothing remains.
func remainingScope(
	v *state.View, tenant *state.Tenant, client *state.Client, user *state.User, granted string, audience []string,
) (string, error) {
	if granted == "" {
		return "", nil
	}
	return policy{v: v, tenant: tenant, client: client, user: user, drop: true, offer: findOffer(v, client, audience)}.narrowScope(granted)
}

// OperatesCluster reports whether the tenant's administrators also have the privileges of cluster operators.
// Only the default tenant can enable this. It applies to all of that tenant's administrators, because they
// can take over each other's accounts (ADR 23).
func OperatesCluster(t *state.Tenant) bool {
	return t.GetId() == tokens.DefaultTenant && !t.GetDisabled() && t.GetSettings().GetOperatesCluster()
}

// IsOperator reports whether a user may currently get the cluster administration scope through the given
// client. subject is the user's sub claim. The user and the client must belong to the default tenant.
func IsOperator(v *state.View, client, subject string) bool {
	t, _ := v.Tenant(tokens.DefaultTenant)
	c, _ := v.Client(tokens.DefaultTenant, client)
	user, err := v.UserBySubject(tokens.DefaultTenant, subject)
	if err != nil || user.GetDisabled() || c.GetDisabled() { // err also covers a deleted user
		return false
	}
	_, refusal := NarrowScope(v, t, c, user, oauth.ScopeCluster)
	return refusal == nil
}

func (p policy) narrowScope(asked string) (string, error) {
	if asked == "" {
		return p.defaultScope(), nil
	}
	if strings.Count(asked, " ") >= maxScopes {
		return "", oauth.InvalidScope.Withf("scope has more than %d items; ask for fewer", maxScopes)
	}
	var kept []string
	for item := range strings.SplitSeq(asked, " ") {
		if !oauth.ValidScope(item) {
			return "", oauth.InvalidScope.With("scope must be a list of names separated by single spaces, of printable ASCII without quotes and backslashes")
		}
		if slices.Contains(kept, item) {
			continue
		}
		if !p.clientMayHave(item) {
			if !p.drop {
				return "", p.refuseClientScope(item)
			}
			continue
		}
		if p.userMayHave(item) {
			kept = append(kept, item)
		} else if !p.drop && !p.dropForUser {
			return "", oauth.InvalidScope.Withf("the user may not have the scope %.100s; ask for less, or ask the tenant's administrator for a role that it needs", item)
		}
	}
	if len(kept) == 0 {
		return "", oauth.InvalidScope.With("client and user may have none of the scopes that were asked for")
	}
	if len(kept) == strings.Count(asked, " ")+1 {
		return asked, nil
	}
	return strings.Join(kept, " "), nil
}

// refuseClientScope returns the error for a scope that the client may not have. Many applications expect
// groups and roles to be standard scopes, so the error for these names explains how to define them.
func (p *policy) refuseClientScope(item string) error {
	if _, registered := p.v.Scope(p.tenant.GetId(), item); !registered && (item == "groups" || item == "roles") {
		return oauth.InvalidScope.Withf("%s is not a standard scope; define it with 'keyraft scope create %s --claim %s', and add it to the client's scope", item, item, item)
	}
	if slices.Contains(p.client.GetScopes(), item) && !p.v.KnowsScope(p.tenant, item) {
		return errUnknownScope(item)
	}
	return oauth.InvalidScope.Withf("the client may not have the scope %.100s; ask for less or register it", item)
}

func errUnknownScope(item string) error {
	return oauth.InvalidScope.Withf("the tenant has no scope %.100s; an administrator can register it with 'keyraft scope create'", item)
}

// policy holds the data needed to determine which scopes a request may be granted.
type policy struct {
	v      *state.View
	tenant *state.Tenant
	client *state.Client
	user   *state.User // nil if not known yet
	drop   bool        // omit forbidden scopes instead of failing
	offer  *mcpOffer   // nil unless the token is only for MCP servers

	dropForUser bool // like drop, but only for scopes that the client may have
}

// defaultScope returns the scope that is granted when the request has none.
func (p *policy) defaultScope() string {
	var kept []string
	for _, item := range p.client.GetScopes() {
		if isUserOnlyScope(item) || slices.Contains(kept, item) || p.isOutOfReach(item) {
			continue
		}
		if !needsRequest(p.client, item) && p.userMayHave(item) {
			kept = append(kept, item)
		}
	}
	return strings.Join(kept, " ")
}

// needsRequest reports whether the client has default scopes, and item is not among them.
func needsRequest(client *state.Client, item string) bool {
	return len(client.GetDefaultScopes()) > 0 && !slices.Contains(client.GetDefaultScopes(), item)
}

// addDefaultScopes adds the client's default scopes to the scope of a new grant, as far as mayHave allows. A refresh or an
// exchange must not call it, because these can only narrow what was granted.
func addDefaultScopes(client *state.Client, scope string, mayHave func(string) bool) string {
	for _, item := range client.GetDefaultScopes() {
		isWanted := slices.Contains(client.GetScopes(), item) && !isUserOnlyScope(item) && !hasScope(scope, item)
		if isWanted && strings.Count(scope, " ") < maxScopes-1 && mayHave(item) {
			scope = strings.TrimPrefix(scope+" "+item, " ")
		}
	}
	return scope
}

// lacksAssignment reports whether only an administrator can give the scope to a client, and none has approved this
// client.
func lacksAssignment(v *state.View, client *state.Client, item string) bool {
	if client.IsVetted() {
		return false
	}
	scope, _ := v.Scope(client.GetTenant(), item)
	return scope.GetAssignedOnly()
}

// isOutOfReach reports whether the client cannot get a scope even if its registration lists it.
func (p *policy) isOutOfReach(item string) bool {
	return !p.v.KnowsScope(p.tenant, item) || lacksAssignment(p.v, p.client, item)
}

func (p *policy) clientMayHave(item string) bool {
	if p.isOutOfReach(item) {
		return false
	}
	if p.offer.includes(item) {
		return true
	}
	if len(p.client.GetScopes()) == 0 {
		return oauth.IsStandardScope(item) || p.allowsUnregistered(item)
	}
	if slices.Contains(p.client.GetScopes(), item) {
		return true
	}
	if strings.HasPrefix(item, oauth.OwnScopes) && !p.client.IsVetted() {
		return false // an unvetted client must not reach this server's API scopes through an including scope
	}
	includesItem := func(wide string) bool { return p.v.ScopeImplies(p.tenant.GetId(), wide, item) }
	return slices.ContainsFunc(p.client.GetScopes(), includesItem) || p.allowsUnregistered(item)
}

// allowsUnregistered reports whether the client may use a scope that the tenant has not defined, such as
// device_x. The tenant must enable WSO2 compatibility, and the scope must match its scope_patterns setting.
// The result is false for self-registered clients and clients shared by another tenant. It is also false for
// standard, tenant-defined and Keyraft API scopes.
func (p *policy) allowsUnregistered(item string) bool {
	if !p.tenant.GetSettings().GetWso2Compatibility() || p.client.GetSelfRegistered() || p.client.GetSharedBy() != "" {
		return false
	}
	if oauth.IsStandardScope(item) || strings.HasPrefix(item, oauth.OwnScopes) {
		return false
	}
	if _, registered := p.v.Scope(p.tenant.GetId(), item); registered {
		return false
	}
	return p.v.MatchesScopePattern(p.tenant, item)
}

// unregisteredScopeFilter returns a function that reports whether the client may request a scope that the
// tenant has not defined. It returns nil unless the tenant has enabled compatibility with WSO2 servers.
func unregisteredScopeFilter(in *Input) func(item string) bool {
	if !in.Tenant.GetSettings().GetWso2Compatibility() {
		return nil
	}
	return (&policy{v: in.View, tenant: in.Tenant, client: in.Client}).allowsUnregistered
}

func (p *policy) userMayHave(item string) bool {
	if p.user == nil {
		return true
	}
	scope, registered := p.v.Scope(p.tenant.GetId(), item)
	if item == oauth.ScopeAdmin { // a client with the admin scope must not make every user an administrator
		if roles := scope.GetRoles(); len(roles) > 0 {
			return p.hasRequiredRole(item, roles)
		}
		// This role exists in every tenant, even if it is not registered.
		return p.v.IsRoleGranted(p.user, roleAdmin) || p.hasRequiredRole(item, []string{roleAdmin})
	}
	if item == oauth.ScopeCluster {
		return OperatesCluster(p.tenant) && p.userMayHave(oauth.ScopeAdmin)
	}
	if item == oauth.ScopeApplications {
		return p.isDeveloper(scope)
	}
	if item == oauth.ScopeAPIs { // likewise, the API developer scope always needs a role
		return len(scope.GetRoles()) > 0 && p.hasRequiredRole(item, scope.GetRoles())
	}
	if registered && p.hasRequiredRole(item, scope.GetRoles()) {
		return true
	}
	if !registered {
		return p.v.AllowsUnregistered(p.tenant, item)
	}
	// Both the client and the user must have the including scope.
	wider := func(wide string) bool {
		s, ok := p.v.Scope(p.tenant.GetId(), wide)
		return ok && wide != item &&
			p.hasRequiredRole(item, s.GetRoles()) && p.v.ScopeImplies(p.tenant.GetId(), wide, item)
	}
	return slices.ContainsFunc(p.client.GetScopes(), wider) || p.offer != nil && slices.ContainsFunc(p.offer.all, wider)
}

// roleAdmin is the default role that a user needs to get the admin scope. It does not apply if the tenant has
// configured roles for that scope.
const roleAdmin = "admin"

// isDeveloper reports whether the user may have the scope for applications. scope is its record, or nil.
func (p *policy) isDeveloper(scope *state.Scope) bool {
	switch {
	case len(scope.GetRoles()) > 0:
		return p.hasRequiredRole(oauth.ScopeApplications, scope.GetRoles())
	case p.client.IsVetted() && p.client.GetId() != oauth.PortalClient:
		return true // an administrator has given the scope to this client, and its only_roles says for whom
	case p.hasRequiredRole(oauth.ScopeApplications, []string{oauth.RoleDeveloper}):
		return true
	}
	return p.userMayHave(oauth.ScopeAdmin)
}

// hasRequiredRole reports whether the user has one of the roles that scope requires, or roles is empty. For
// scopes of Keyraft's own APIs, a role counts only if an administrator granted it, not if an external server
// asserted it.
func (p *policy) hasRequiredRole(scope string, roles []string) bool {
	if len(roles) == 0 {
		return true
	}
	if strings.HasPrefix(scope, oauth.OwnScopes) {
		return p.v.HasGrantedRole(p.tenant.GetId(), p.user, roles...)
	}
	return p.v.HasRole(p.tenant.GetId(), p.user, roles...)
}
