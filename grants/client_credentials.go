package grants

import (
	"context"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// clientCredentials serves grant_type=client_credentials (RFC 6749 §4.4): a
// confidential client asks for a token for itself. No user, no refresh token.
type clientCredentials struct{}

func (clientCredentials) Type() oauth.GrantType { return oauth.GrantClientCredentials }

// Freshness lets this grant read the node's local state, which may lag behind the leader. This is safe
// because each token records the sequence number of the last event, such as a revocation, that the node had
// applied. A revocation that the node missed has a higher number, and so still covers the token.
func (clientCredentials) Freshness() state.Freshness { return state.Local }

// Authorize grants the authenticated client a token for itself, without writing to the state. It returns
// unauthorized_client for a public client (RFC 6749 §4.4), or invalid_scope.
func (clientCredentials) Authorize(_ context.Context, in *Input, out *Decision) error {
	if in.Client.GetAuthMethod() == string(oauth.AuthNone) {
		return oauth.UnauthorizedClient.With("a public client cannot use client_credentials; register it as confidential")
	}
	scope, err := narrowWithoutUser(in)
	if err != nil {
		return err
	}
	if out.Details, err = ParseDetails(in.Tenant, in.Client, in.Form.Get("authorization_details")); err != nil {
		return err
	}
	if w := in.workload; w != nil { // the limits of a trusted issuer apply to every use of its JWTs
		drop := in.Scope == "" || in.Tenant.GetSettings().GetNarrowScopes()
		workloadMayHave := func(item string) bool { return len(w.Scopes) == 0 || slices.Contains(w.Scopes, item) }
		if scope, err = limitScope(scope, drop, workloadMayHave); err != nil {
			return err
		}
	}
	out.Subject = in.Client.GetId() // RFC 9068 §2.2: sub is the client when no user is involved
	out.Scope = addDefaultScopes(in.Client, scope, func(item string) bool {
		isTrusted := in.workload == nil || len(in.workload.Scopes) == 0 || slices.Contains(in.workload.Scopes, item)
		return isTrusted && MayHaveWithoutUser(in.View, in.Tenant, in.Client, item)
	})
	return nil
}

// narrowWithoutUser returns the part of the requested scope that the client may have for itself. Programs
// often ask for openid in every grant, so the client's scopes that need a user are left out, not refused (RFC 6749 §3.3).
func narrowWithoutUser(in *Input) (string, error) {
	withheld := withheldScopes(in)
	asksForUser := hasScope(in.Scope, "openid") || hasScope(in.Scope, "offline_access")
	never := func(item string) bool {
		if asksForUser && isUserOnlyScope(item) {
			return !slices.Contains(in.Client.GetScopes(), item)
		}
		isUnasked := in.Scope == "" && needsRequest(in.Client, item)
		return isUnasked || withheld(item) || !in.View.KnowsScope(in.Tenant, item)
	}
	scope, err := narrowToAllowed(in.Scope, in.Client.GetScopes(), in.Tenant.GetSettings().GetNarrowScopes(),
		never, unregisteredScopeFilter(in))
	if err != nil {
		for _, item := range in.Client.GetScopes() {
			if !in.View.KnowsScope(in.Tenant, item) && hasScope(in.Scope, item) {
				return "", errUnknownScope(item)
			}
		}
	}
	if asksForUser {
		scope = joinScopes(strings.Fields(scope), isUserOnlyScope)
	}
	return scope, err
}

// MayHaveWithoutUser reports whether the client may get the scope in a token that has no user, such as a
// client credentials token.
func MayHaveWithoutUser(v *state.View, tenant *state.Tenant, client *state.Client, scope string) bool {
	return slices.Contains(client.GetScopes(), scope) && v.KnowsScope(tenant, scope) &&
		!withheldScopes(&Input{View: v, Tenant: tenant, Client: client})(scope)
}

// withheldScopes returns a function that reports whether the client credentials grant must deny a scope.
// Scopes that need a user are always denied. For a scope that needs a role, the owner of the client's
// application must have that role (as in WSO2). A client without an application needs an administrator's
// approval instead. A client shared by another tenant never gets such a scope, and a self-registered client
// gets it only after approval. The administrative scopes always need approval.
func withheldScopes(in *Input) func(item string) bool {
	shared, application := in.Client.GetSharedBy() != "", in.Client.GetApplication()
	if !in.Client.NeedsRolesForItself() {
		return isUserOnlyScope
	}
	return func(item string) bool {
		if oauth.IsAdminScope(item) && (shared || !in.Client.IsVetted()) {
			return true
		}
		if lacksAssignment(in.View, in.Client, item) {
			return true
		}
		scope, _ := in.View.Scope(in.Tenant.GetId(), item)
		if isUserOnlyScope(item) || len(scope.GetRoles()) == 0 {
			return isUserOnlyScope(item)
		}
		if !in.Client.HasRolesOfOwner() {
			return true
		}
		ownerHasRole := in.View.OwnerHasRole
		if strings.HasPrefix(item, oauth.OwnScopes) {
			ownerHasRole = in.View.OwnerHasGrantedRole
		}
		hasRole, err := ownerHasRole(in.Tenant.GetId(), application, scope.GetRoles())
		return err != nil || !hasRole
	}
}

// isUserOnlyScope reports whether scope is openid or offline_access, which require a grant with a user (RFC
// 6749 §4.4.3).
func isUserOnlyScope(scope string) bool { return scope == "openid" || scope == "offline_access" }
