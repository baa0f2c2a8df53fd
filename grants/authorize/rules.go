package authorize

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/internal/oauth"
)

var (
	errRedirectURI = oauth.InvalidRequest.With("redirect_uri does not exactly match one that the client has registered")
	errScheme      = oauth.InvalidRequest.With("the scheme of redirect_uri is not allowed here; ask an administrator to add it to the tenant's redirect_schemes")
	errNotPushed   = oauth.InvalidRequest.With("this client must push its request to the PAR endpoint first (RFC 9126)")
	errNotSigned   = oauth.InvalidRequest.With("this client must send its request as a signed request object (RFC 9101)")
	errNoPKCE      = oauth.InvalidRequest.With("this client must use PKCE: code_challenge with code_challenge_method=S256 (RFC 7636)")
	errPlainPKCE   = oauth.InvalidRequest.With("code_challenge_method must be S256; plain is not supported")
)

// checkPresentRules returns a *Failure if the tenant or the client no longer allows a request that was valid when it came.
func checkPresentRules(r *state.AuthorizationRequest, tenant *state.Tenant, client *state.Client) error {
	// The portal's client is exempt, because its redirect URI changes with the host that a user opens.
	uri := r.GetRedirectUri()
	if uri != "" && client.GetId() != oauth.PortalClient && !clients.RedirectMatches(client.GetRedirectUris(), uri) {
		return &Failure{Err: errRedirectURI}
	}
	if !clients.AllowsScheme(tenant, uri) {
		return &Failure{Err: errScheme}
	}
	if refusal := findBrokenRule(r, tenant, client); refusal != nil {
		return &Failure{Err: refusal, Request: r}
	}
	return nil
}

func findBrokenRule(r *state.AuthorizationRequest, tenant *state.Tenant, client *state.Client) *oauth.Error {
	if _, err := grants.ParseDetails(tenant, client, string(r.GetDetails())); err != nil {
		return asOAuthError(err)
	}
	switch {
	case r.GetWaiting() != "": // the rest is about the authorization endpoint
		return nil
	case r.GetPushed() == "" && grants.RequiresPAR(tenant, client):
		return errNotPushed
	case !r.GetSigned() && grants.RequiresRequestObject(tenant, client):
		return errNotSigned
	case r.GetChallenge() == "" && grants.RequiresPKCE(tenant, client):
		return errNoPKCE
	case r.GetPlainChallenge() && !allowsPlainPKCE(tenant, client):
		return errPlainPKCE
	}
	return checkResponseType(r, tenant, client)
}

func allowsPlainPKCE(tenant *state.Tenant, client *state.Client) bool {
	return client.GetPkcePlainAllowed() && tenant.GetSettings().GetWso2Compatibility()
}

// checkResponseType checks that tenant and client allow the request's response_type, and the grants behind it.
func checkResponseType(r *state.AuthorizationRequest, tenant *state.Tenant, client *state.Client) *oauth.Error {
	asked, registered := r.GetResponseType(), client.GetResponseTypes()
	if len(ResponseTypes(tenant)) == 0 {
		return oauth.UnsupportedResponseType.With("signing in is off; an administrator can add authorization_code to the tenant's grant_types")
	}
	if !slices.Contains(ResponseTypes(tenant), asked) {
		return oauth.UnsupportedResponseType.Withf("response_type must be one of: %s", strings.Join(ResponseTypes(tenant), ", "))
	}
	if !slices.Contains(registered, asked) && (len(registered) > 0 || asked != "code") {
		return oauth.UnauthorizedClient.With("the client is not registered for this response_type")
	}
	if err := grants.CheckAllowed(tenant, client, oauth.GrantAuthorizationCode); err != nil && hasResponseType(r, "code") {
		return asOAuthError(err)
	}
	if returnsTokens(r) {
		return asOAuthError(grants.CheckAllowed(tenant, client, oauth.GrantImplicit))
	}
	return nil
}
