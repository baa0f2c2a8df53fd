package grants

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// CheckAllowed returns an error unless the tenant and the client are enabled and both allow the grant type.
// Endpoints that start a grant call it.
func CheckAllowed(tenant *state.Tenant, client *state.Client, grant oauth.GrantType) error {
	return checkAllowed(tenant, client, grant)
}

// checkAllowed verifies that the tenant and the client exist, are enabled and allow the grant type. It runs before
// every attempt to authorize a token request.
func checkAllowed(tenant *state.Tenant, client *state.Client, grant oauth.GrantType) error {
	switch {
	case tenant == nil || tenant.GetDisabled():
		return oauth.InvalidClient.With("the tenant is suspended or gone; ask its operator")
	case client == nil || client.GetDisabled():
		return oauth.InvalidClient.With("the client is disabled or gone; ask its owner")
	case !tenantAllows(tenant, grant):
		return oauth.UnauthorizedClient.Withf("the tenant does not allow the grant type %s; ask its administrator", grant)
	case grant == oauth.GrantJWTBearer && client.HasDocument(): // the trusted issuer decides; see jwtBearer.Authorize
		return nil
	case !slices.Contains(client.GetGrantTypes(), string(grant)) && client.GetSharedBy() != "":
		return oauth.UnauthorizedClient.Withf("this tenant has not accepted the grant type %s for the client, which another tenant shares; ask its administrator to accept the application again", grant)
	case !slices.Contains(client.GetGrantTypes(), string(grant)):
		return oauth.UnauthorizedClient.Withf("the client is not registered for the grant type %s", grant)
	case client.GetIdentityProvider() != "" && grant.SignsInHere():
		return oauth.UnauthorizedClient.Withf("the client's users sign in only at its identity_provider, so it cannot use the grant type %s", grant)
	}
	return nil
}

// mayExchangeByHop reports whether the client's hops stand in for the grant type of a request. The exchange then has to take one.
func mayExchangeByHop(client *state.Client, grant Grant, form Form) bool {
	return grant.Type() == oauth.GrantTokenExchange && !asksForIDJAG(grant, form) && len(client.HopsInForce()) > 0
}

var errOnlyHops = oauth.UnauthorizedClient.With("the client may exchange tokens only by its hops, and none fits; " +
	"send a caller's access token that is for the hop's API and has its scope, and ask only for what the hop gives")

// CheckSuspension refuses the clients of a suspended application.
func CheckSuspension(v *state.View, client *state.Client) error {
	if v.IsSuspended(client) {
		return oauth.InvalidClient.With("the client's application is suspended, because it or the tenant that shares it is disabled, or its owner has left; ask an administrator to enable it, or to give it a new owner or a group")
	}
	return nil
}

// TenantAllows reports whether a tenant allows a grant type.
func TenantAllows(t *state.Tenant, grant oauth.GrantType) bool { return tenantAllows(t, grant) }

// tenantAllows reports whether the tenant's settings list the grant type. An empty list allows every grant
// except password, implicit and NTLM.
func tenantAllows(t *state.Tenant, grant oauth.GrantType) bool {
	if allowed := t.GetSettings().GetGrantTypes(); len(allowed) > 0 {
		return slices.Contains(allowed, string(grant))
	}
	return grant != oauth.GrantPassword && grant != oauth.GrantImplicit && grant != oauth.GrantNTLM
}
