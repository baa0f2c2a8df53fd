package oauthapi

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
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

// isWSO2Compatible reports whether the tenant has wso2_compatibility enabled.
func isWSO2Compatible(v *state.View, tenant string) bool {
	t, _ := v.Tenant(tenant)
	return t.GetSettings().GetWso2Compatibility()
}

var errNotCompatible = oauth.InvalidRequest.With("this path is disabled for the tenant; ask its administrator to enable wso2_compatibility, or use the endpoints from discovery").WithStatus(fasthttp.StatusNotFound)

// requireWSO2 wraps serve so that it returns 404 for tenants without wso2_compatibility.
func requireWSO2(serve func(*fasthttp.RequestCtx, *state.View) error) func(*fasthttp.RequestCtx, *state.View) error {
	return func(c *fasthttp.RequestCtx, v *state.View) error {
		if !isWSO2Compatible(v, httpapi.TenantID(c)) {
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

// wso2DeviceCode is WSO2's short name for the device code grant type (RFC 8628).
const wso2DeviceCode = "device_code"

// grantTypeOf expands WSO2's short name for the device code grant. It returns other names unchanged.
func grantTypeOf(name string) string {
	if name == wso2DeviceCode {
		return string(oauth.GrantDeviceCode)
	}
	return name
}

// wso2DCR returns the request and response format of WSO2 Identity Server's dynamic client registration API
// v1.1, which extends RFC 7591.
func wso2DCR() dialect { return dialect{wso2DCRPath, basicOrBearer, fromDCR, toDCR} }

// wso2Registration returns the format of WSO2's client registration API v0.17. That API cannot update
// clients, so its response has no registration access token.
func wso2Registration() dialect {
	return dialect{wso2RegistrationPath, basicOrBearer, fromRegistration, toRegistration}
}

// createByAdmin returns a handler that registers a client for a tenant administrator who sends a username and
// password, as WSO2 allows. The registration policy does not apply, and the client gets the scope for
// managing applications. With an initial access token as the password, it performs a normal registration.
func (h *register) createByAdmin(users *grants.Pipeline) func(c *fasthttp.RequestCtx, v *state.View) error {
	return func(c *fasthttp.RequestCtx, v *state.View) error {
		basic, ok := clients.ParseBasic(c.Request.Header.Peek(fasthttp.HeaderAuthorization))
		if !ok || clients.IsInitialToken(basic.Secret) {
			return h.create(c, v)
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
		reg.Scope, reg.SkipConsent = "openid profile email "+oauth.ScopeApplications, true
		reg.Author.Name = "user " + user.GetId()
		ctx = audit.WithOrigin(ctx, audit.Origin{Tenant: tenant, Actor: "user " + user.GetUsername(), ActorID: user.GetId(), Address: httpapi.ClientIP(c), Request: httpapi.RequestID(c)})
		made, err := h.registry.Create(ctx, v, tenant, reg)
		if err != nil {
			return registrationError(err)
		}
		return h.writeResponse(c, v, fasthttp.StatusCreated, &clients.SelfRegistered{Registered: made})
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

// fromDCR converts WSO2's DCR fields to RFC 7591 in place. It fills in a missing client_id from id and drops
// empty redirect URIs.
func fromDCR(members map[string]json.RawMessage, id string) error {
	for _, name := range []string{"ext_param_client_id", "ext_param_client_secret"} {
		if _, ok := members[name]; ok {
			return oauth.InvalidClientMetadata.With(name + ": a client can't choose its id and secret; omit the field and read both from the response")
		}
	}
	if _, ok := members["client_id"]; !ok && id != "" {
		members["client_id"] = quoteJSON(id)
	}
	for theirs, ours := range map[string]string{"ext_application_display_name": "client_name", "ext_pkce_mandatory": "require_pkce", "url": "client_uri"} {
		if _, ok := members[ours]; !ok && members[theirs] != nil {
			members[ours] = members[theirs]
		}
	}
	if string(members["ext_public_client"]) == "true" {
		members["token_endpoint_auth_method"] = quoteJSON(string(oauth.AuthNone))
	}
	var list []string
	if json.Unmarshal(members["redirect_uris"], &list) == nil {
		setList(members, "redirect_uris", slices.DeleteFunc(list, func(s string) bool { return s == "" }))
	}
	if list = nil; json.Unmarshal(members["grant_types"], &list) == nil {
		setGrants(members, list)
	}
	return nil
}

// toDCR encodes an RFC 7591 registration response with WSO2's additional fields. uri is the
// registration_client_uri.
func toDCR(r *clients.SelfRegistered, uri string) ([]byte, error) {
	body, err := r.Marshal(uri)
	if err != nil {
		return nil, err
	}
	more, err := json.Marshal(struct {
		Name      string           `json:"ext_application_display_name,omitempty"`
		TokenType string           `json:"ext_token_type"`
		Token     *clients.Seconds `json:"ext_application_token_lifetime,omitempty"`
		UserToken *clients.Seconds `json:"ext_user_token_lifetime,omitempty"`
		Refresh   *clients.Seconds `json:"ext_refresh_token_lifetime,omitempty"`
		IDToken   *clients.Seconds `json:"ext_id_token_lifetime,omitempty"`
		PKCE      bool             `json:"ext_pkce_mandatory"`
		Plain     bool             `json:"ext_pkce_support_plain"`
		Public    bool             `json:"ext_public_client"`
	}{
		r.ClientName, tokenTypeOf(r, "Default"), r.AccessTokenLifetime, r.UserTokenLifetime, r.RefreshLifetime, r.IDTokenLifetime,
		r.RequirePKCE, r.PlainPKCE, r.AuthMethod == string(oauth.AuthNone),
	})
	if err != nil {
		return nil, err
	}
	return append(append(body[:len(body)-1], ','), more[1:]...), nil // neither object is empty
}

// tokenTypeOf returns WSO2's name for the client's access token format: "JWT", or the parameter `opaque` for
// opaque tokens. The caller passes that name because it differs between WSO2's APIs.
func tokenTypeOf(r *clients.SelfRegistered, opaque string) string {
	if r.AccessTokenFormat == "opaque" {
		return opaque
	}
	return "JWT"
}

// fromRegistration converts the JSON fields of a WSO2 client registration request (API v0.17) to RFC 7591
// metadata, in place. It keeps only the client name, grant types and callback URLs.
func fromRegistration(members map[string]json.RawMessage, _ string) error {
	var in struct {
		Callback   string `json:"callbackUrl"`
		Name       string `json:"clientName"`
		GrantTypes string `json:"grantType"`
	}
	for name, to := range map[string]*string{"callbackUrl": &in.Callback, "clientName": &in.Name, "grantType": &in.GrantTypes} {
		if raw, ok := members[name]; ok && (json.Unmarshal(raw, to) != nil || string(raw) == "null") {
			return oauth.InvalidClientMetadata.With(name + ": must be a string")
		}
	}
	clear(members)
	if in.Name != "" {
		members["client_name"] = quoteJSON(in.Name)
	}
	types := strings.Fields(in.GrantTypes)
	if len(types) == 0 || slices.Contains(types, string(oauth.GrantAuthorizationCode)) || slices.Contains(types, string(oauth.GrantImplicit)) {
		setList(members, "redirect_uris", splitCallbacks(in.Callback)) // other grants send junk, such as "www.google.lk" in WSO2's examples
	}
	setGrants(members, types)
	return nil
}

// splitCallbacks splits WSO2's callbackUrl, a single URI or regexp=(a|b), into redirect URIs. Other regular
// expression syntax is not supported and fails the later URI validation.
func splitCallbacks(s string) []string {
	rest, several := strings.CutPrefix(s, "regexp=")
	if !several {
		if s == "" {
			return nil
		}
		return []string{s}
	}
	rest = strings.TrimSuffix(strings.TrimPrefix(rest, "("), ")")
	return strings.Split(rest, "|")
}

// toRegistration encodes a registered client as the JSON response of WSO2's client registration API v0.17.
func toRegistration(r *clients.SelfRegistered, _ string) ([]byte, error) {
	callback := strings.Join(r.RedirectURIs, "|")
	if len(r.RedirectURIs) > 1 {
		callback = "regexp=(" + callback + ")"
	}
	text, err := json.Marshal(map[string]string{"grant_types": strings.Join(r.GrantTypes, " "), "redirect_uris": callback, "client_name": r.ClientName})
	if err != nil {
		return nil, err
	}
	return json.Marshal(struct {
		ID         string `json:"clientId"`
		Secret     string `json:"clientSecret,omitempty"`
		Name       string `json:"clientName"`
		Callback   string `json:"callBackURL"` // as WSO2 writes it
		SaaS       bool   `json:"isSaasApplication"`
		Owner      string `json:"appOwner"`
		Text       string `json:"jsonString"`
		Attributes string `json:"jsonAppAttribute"`
		TokenType  string `json:"tokenType"`
	}{r.ClientID, r.Secret(), r.ClientName, callback, false, "", string(text), "{}", tokenTypeOf(r, "OAUTH")})
}

// setGrants stores names as grant_types in the client metadata `members`. It first replaces WSO2's short
// grant type names with the standard ones, modifying names in place.
func setGrants(members map[string]json.RawMessage, names []string) {
	for i := range names {
		names[i] = grantTypeOf(names[i])
	}
	setList(members, "grant_types", names)
}

// setList stores list as the JSON field name, or removes the field if list is empty.
func setList(members map[string]json.RawMessage, name string, list []string) {
	if len(list) == 0 {
		delete(members, name)
		return
	}
	text, err := json.Marshal(list)
	if err == nil { // cannot fail for strings
		members[name] = text
	}
}

func quoteJSON(s string) json.RawMessage {
	text, err := json.Marshal(s)
	if err != nil { // cannot fail for a string
		return nil
	}
	return text
}
