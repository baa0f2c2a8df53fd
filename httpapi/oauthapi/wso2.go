package oauthapi

import (
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/wso2"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tokens"
)

// Alternative endpoint paths, as WSO2's servers use them. They let clients that were set up for WSO2 work
// with Keyraft.
const (
	wso2DCRPath          = "/api/identity/oauth2/dcr/v1.1/register"
	wso2RegistrationPath = "/client-registration/v0.17/register"
	wso2DevicePath       = "/oauth2/device_authorize"
	wso2TokenPath        = "/token"
	wso2RevokePath       = "/revoke"
	wso2TokenOpenIDPath  = "/oauth2/token" + OpenIDPath
	wso2OpenIDPath       = "/oauth2/oidcdiscovery" + OpenIDPath
)

var errNotCompatible = oauth.InvalidRequest.With("this path is disabled for the tenant; ask its administrator to enable wso2_compatibility, or use the endpoints from discovery").WithStatus(fasthttp.StatusNotFound)

// requireWSO2 wraps serve so that it returns 404 for tenants without wso2_compatibility.
func requireWSO2(serve func(*fasthttp.RequestCtx, *state.View) error) func(*fasthttp.RequestCtx, *state.View) error {
	return func(c *fasthttp.RequestCtx, v *state.View) error {
		if !wso2.Enabled(v, httpapi.TenantID(c)) {
			return errNotCompatible
		}
		return serve(c, v)
	}
}

// wso2Headers returns the WSO2-compatible headers for a revocation response. They contain the token being
// revoked and its user, but no other token of the same grant.
func (h *revoke) wso2Headers(auth *clients.Authenticated, token string) (map[string]string, error) {
	user, live, err := h.tokens.TokenOwner(auth.View, auth.Client, token)
	if err != nil || !live {
		return nil, err
	}
	headers := map[string]string{"RevokedAccessToken": token}
	if tokens.IsRefresh(token) {
		headers = map[string]string{"RevokedRefreshToken": token}
	}
	if user != "" {
		headers["AuthorizedUser"] = user + "@" + oauth.WSO2Domain(auth.Client.GetTenant())
	}
	return headers, nil
}

// wso2DCR returns the request and response format of WSO2 Identity Server's dynamic client registration API
// v1.1, which extends RFC 7591.
func wso2DCR() dialect {
	return dialect{wso2DCRPath, fasthttp.StatusCreated, basicOrBearer, wso2.FromDCR, wso2.ToDCR}
}

// wso2Registration returns the format of WSO2's client registration API v0.17. That API cannot update
// clients, so its response has no registration access token.
func wso2Registration() dialect {
	return dialect{wso2RegistrationPath, fasthttp.StatusOK, basicOrBearer, wso2.FromRegistration, wso2.ToRegistration}
}

// createByAdmin returns a handler that registers a client for a tenant administrator who sends a username and
// password, as WSO2 allows. The registration policy does not apply, and the client may manage
// her applications. With an initial access token as the password, it performs a normal registration.
func (h *register) createByAdmin(users *grants.Pipeline) func(c *fasthttp.RequestCtx, v *state.View) error {
	return func(c *fasthttp.RequestCtx, v *state.View) error {
		basic, ok := clients.ParseBasic(c.Request.Header.Peek(fasthttp.HeaderAuthorization))
		if !ok || clients.IsInitialToken(basic.Secret) {
			return h.create(c, v)
		}
		if err := httpapi.CheckAdminNetwork(c); err != nil { // first, so that nobody outside can try passwords here
			return err
		}

		ctx, tenant := httpapi.Context(c), httpapi.TenantID(c)
		// A person's password is not form-encoded (RFC 7617), but OAuth libraries encode every Basic header.
		user, err := users.AuthenticateAdmin(ctx, v, tenant, basic.ID, basic.RawSecret)
		if errors.Is(err, oauth.InvalidGrant) && basic.Secret != basic.RawSecret {
			user, err = users.AuthenticateAdmin(ctx, v, tenant, basic.ID, basic.Secret)
		}
		if errors.Is(err, oauth.InvalidGrant) {
			return oauth.InvalidToken.With("send the name and password of an administrator who needs no second factor, or an initial access token as the password; after many failed attempts, wait a few minutes").WithChallenge(httpapi.BasicChallenge)
		}
		if err != nil {
			return err
		}

		members, err := h.decodeMetadata(c, "")
		if err != nil {
			return err
		}
		reg, err := clients.RegistrationOf(members)
		if err != nil {
			return registrationError(err)
		}
		reg.Scope = "openid profile email " + oauth.ScopeApplications
		reg.SkipConsent = true
		reg.Author.Name = "user " + user.GetId()
		reg.Author.Registrant = user.GetId()

		ctx = audit.WithOrigin(ctx, audit.Origin{
			Tenant: tenant, Actor: "user " + user.GetUsername(), ActorID: user.GetId(), Address: httpapi.ClientIP(c), Request: httpapi.RequestID(c),
		})
		client, err := h.registry.Create(ctx, v, tenant, reg)
		if err != nil {
			return registrationError(err)
		}
		return h.writeResponse(c, v, h.created, &clients.SelfRegistered{Registered: client})
	}
}

// basicOrBearer returns the registration token from a Bearer header or, for WSO2 clients, from the Basic
// password. The username is ignored.
func basicOrBearer(c *fasthttp.RequestCtx) (string, error) {
	if header := c.Request.Header.Peek(fasthttp.HeaderAuthorization); !isBearer(header) {
		if basic, ok := clients.ParseBasic(header); ok {
			return basic.Secret, nil
		}
	}
	return bearerOf(c)
}
