package gatewayapi

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/sdk/gateway/wire"
	"github.com/keyraft/keyraft/sdk/match"
	"github.com/keyraft/keyraft/sdk/verify"
	"github.com/keyraft/keyraft/tokens"
)

// wso2Path is the prefix of the endpoints that a WSO2 API Manager gateway calls at startup. Other gateways
// should not use them: the responses have no event number from which to poll for later changes.
const wso2Path = "/internal/data/v1/"

// wso2Types maps our key manager types to WSO2's names.
var wso2Types = map[string]string{
	match.Resident: "default", "keycloak": "KeyCloak", "wso2is": "WSO2-IS", "wso2is7": "WSO2-IS-7", "okta": "Okta", "entra": "AzureAD",
	"forgerock": "Forgerock", "auth0": "Auth0", "pingfederate": "PingFederate",
}

func wso2Type(kind string) string {
	if name := wso2Types[kind]; name != "" {
		return name
	}
	return "Custom"
}

// passwordAsToken rewrites a Basic Authorization header to a Bearer header with the password as the token.
func passwordAsToken(c *fasthttp.RequestCtx) {
	scheme, coded, _ := bytes.Cut(c.Request.Header.Peek(fasthttp.HeaderAuthorization), []byte(" "))
	if !strings.EqualFold(string(scheme), "Basic") {
		return
	}
	raw, err := base64.StdEncoding.DecodeString(string(coded))
	if _, password, found := strings.Cut(string(raw), ":"); found && err == nil {
		c.Request.Header.Set(fasthttp.HeaderAuthorization, "Bearer "+password)
	}
}

// requestedTenants returns the tenant that a WSO2 request names, every tenant for "ALL", or the default
// tenant. It omits tenants that the caller may not see, and returns 404 if none is left.
func (a *api) requestedTenants(c *fasthttp.RequestCtx, v *state.View, who *caller) ([]string, error) {
	domain, err := domainOf(c)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, t := range v.Tenants() {
		if who.servesTenant(t.GetId()) && (domain == "ALL" || t.GetId() == oauth.FromWSO2Domain(domain)) {
			out = append(out, t.GetId())
		}
	}
	if len(out) == 0 {
		return nil, httpapi.NewProblem(fasthttp.StatusNotFound, "not_found", "tenantDomain", "there is no such tenant")
	}
	return out, nil
}

// withWSO2Caller returns a handler that authenticates a WSO2 gateway and then calls serve. serve receives the
// requested tenants that the gateway may see.
func (a *api) withWSO2Caller(serve func(c *fasthttp.RequestCtx, v *state.View, tenants []string) error) routeHandler {
	next := a.withCaller(func(c *fasthttp.RequestCtx, v *state.View, who *caller) error {
		tenants, err := a.requestedTenants(c, v, who)
		if err != nil {
			return err
		}
		return serve(c, v, tenants)
	})
	return func(c *fasthttp.RequestCtx, v *state.View) error {
		passwordAsToken(c)
		return next(c, v)
	}
}

type wso2Manager struct {
	UUID         string         `json:"uuid"`
	Name         string         `json:"name"`
	Type         string         `json:"type"`
	Enabled      bool           `json:"enabled"`
	Organization string         `json:"organization"`
	TokenType    string         `json:"tokenType"`
	Properties   map[string]any `json:"additionalProperties"`
}

// uuidOf derives a stable UUID (version 8, RFC 9562 §5.8) from parts.
func uuidOf(parts ...string) string {
	b := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	b[6], b[8] = b[6]&0x0f|0x80, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16])
}

// wso2KeyManagers handles GET /internal/data/v1/keymanagers. The response contains no connector credentials.
func (a *api) wso2KeyManagers(c *fasthttp.RequestCtx, v *state.View, tenants []string) error {
	cluster, _ := v.Cluster()
	out := []wso2Manager{}
	for _, tenant := range tenants {
		t, _ := v.Tenant(tenant)
		own, _ := v.KeyManager(tenant, match.Resident)
		issuer := tokens.IssuerOf(cluster, tenant)
		out = append(out, wso2Manager{
			uuidOf(tenant, match.Resident), "Resident Key Manager", "default", !t.GetDisabled() && !own.GetDisabled(), oauth.WSO2Domain(tenant), "DIRECT",
			map[string]any{
				"issuer": issuer, "self_validate_jwt": true, "certificate_type": "JWKS", "certificate_value": oauth.EndpointURL(issuer, "/oauth2/jwks"),
				"consumer_key_claim": "client_id", "scopes_claim": "scope", "token_endpoint": oauth.EndpointURL(issuer, "/oauth2/token"), "revoke_endpoint": oauth.EndpointURL(issuer, "/oauth2/revoke"),
			},
		})
		for _, m := range v.KeyManagers(tenant) {
			if m.GetName() != match.Resident {
				out = append(out, a.wso2Manager(m, tenant))
			}
		}
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, out)
}

func (a *api) wso2Manager(m *state.KeyManager, tenant string) wso2Manager {
	form := keymanagers.PublishedManager(m, nil, a.Claims)
	kind, certificates := "JWKS", m.GetCertificates()
	if form.Pinned {
		kind, certificates = "PEM", base64.StdEncoding.EncodeToString([]byte(certificates))
	}
	mappings := []map[string]string{}
	for _, c := range form.ClaimMappings {
		mappings = append(mappings, map[string]string{"remoteClaim": c.Remote, "localClaim": c.Local})
	}
	handling := []map[string]any{}
	for i, h := range form.TokenHandling {
		handling = append(handling, map[string]any{"id": i + 1, "enable": true, "type": strings.ToUpper(h.Kind), "value": h.Value})
	}
	return wso2Manager{
		uuidOf(m.GetTenant(), m.GetName(), fmt.Sprint(m.GetId())), m.GetName(), wso2Type(m.GetType()), form.Enabled, oauth.WSO2Domain(tenant), strings.ToUpper(form.TokenType),
		map[string]any{
			"issuer": m.GetIssuer(), "self_validate_jwt": form.SelfValidateJWT, "certificate_type": kind, "certificate_value": certificates,
			"consumer_key_claim": form.ConsumerKeyClaim, "scopes_claim": form.ScopesClaim, "claim_mappings": mappings, "token_format_string": handling,
			"validation_enable": true, "grant_types": append([]string{}, m.GetGrantTypes()...),
			"enable_oauth_app_creation": m.GetRegistration(), "enable_map_oauth_consumer_apps": m.GetOutOfBand(), "enable_token_generation": m.GetTokenGeneration(),
			"token_endpoint": m.GetEndpoints().GetToken(), "revoke_endpoint": m.GetEndpoints().GetRevoke(),
		},
	}
}

type (
	wso2JWT struct {
		ID      string `json:"jwt_signature"`
		Expires int64  `json:"expiry_time"` // Unix milliseconds, like all times below
	}
	wso2Subject struct {
		ID           string `json:"entityId"`
		Type         string `json:"entityType"`
		At           int64  `json:"revocationTime"`
		Organization string `json:"organization"`
	}
	wso2Client struct {
		ID           string `json:"consumerKey"`
		At           int64  `json:"revocationTime"`
		Type         string `json:"type"`
		Organization string `json:"organization"`
	}
)

// wso2RevokedJWT handles GET /internal/data/v1/revokedjwt. It returns the unexpired revocations that WSO2's
// format can express. The response is streamed, because it has no pagination and may have millions of
// entries.
func (a *api) wso2RevokedJWT(c *fasthttp.RequestCtx, v *state.View, tenants []string) error {
	c.SetStatusCode(fasthttp.StatusOK)
	c.SetContentType("application/json")
	if c.IsHead() {
		return nil
	}
	owner := strings.Join(tenants, " ")
	if err := a.Pollers.beginSnapshot(owner); err != nil {
		return err
	}
	selected := make(map[string]bool, len(tenants))
	for _, t := range tenants {
		selected[t] = true
	}
	now := a.Now().UnixMilli()
	a.streamSnapshot(c, owner, func(to io.Writer) error { return writeWSO2Revoked(to, v, selected, now) })
	return nil
}

// wso2Lists describes the lists of revoked tokens, subjects and clients in WSO2's revokedjwt response. WSO2
// rejects a subject's or client's tokens issued before a cutoff time. If a revocation has no cutoff, the
// current time is sent, which covers all tokens issued so far.
var wso2Lists = [...]struct {
	name, kind string
	line       func(e *state.Event, at int64) any
}{
	{"revokedJWTList", verify.KindToken, func(e *state.Event, _ int64) any { return wso2JWT{e.GetTarget(), e.GetExpiresAt() * 1000} }},
	{"revokedJWTSubjectEntityList", verify.KindSubject, func(e *state.Event, at int64) any {
		return wso2Subject{e.GetTarget(), "USER_ID", at, oauth.WSO2Domain(e.GetTenant())}
	}},
	{"revokedJWTConsumerKeyList", verify.KindClient, func(e *state.Event, at int64) any {
		return wso2Client{e.GetTarget(), at, "consumerKey", oauth.WSO2Domain(e.GetTenant())}
	}},
}

// writeWSO2Revoked writes the revoked tokens, subjects and clients of the given tenants as the JSON response
// of WSO2's revokedjwt endpoint. It reads the in-memory view v, which stays consistent even if writing is
// slow.
func writeWSO2Revoked(to io.Writer, v *state.View, tenants map[string]bool, now int64) error {
	out := bufio.NewWriterSize(to, 64<<10)
	before := "{"
	for _, list := range wso2Lists {
		_, err := fmt.Fprintf(out, `%s"%s":[`, before, list.name)
		comma := ""
		if walk := v.EachRevocation(list.kind, func(e *state.Event) {
			if err != nil || e.GetIssuedAfter() != 0 || !tenants[e.GetTenant()] {
				return
			}
			at := e.GetIssuedBefore() * 1000
			if at == 0 {
				at = now
			}
			var line []byte
			if line, err = json.Marshal(list.line(e, at)); err == nil {
				_, err = out.WriteString(comma + string(line))
			}
			comma = ","
		}); walk != nil || err != nil {
			return errors.Join(walk, err)
		}
		before = "],"
	}
	if _, err := out.WriteString("]}"); err != nil {
		return err
	}
	return out.Flush()
}

type wso2API struct {
	UUID         string            `json:"uuid"`
	Name         string            `json:"name"`
	Version      string            `json:"version"`
	Context      string            `json:"context"`
	Status       string            `json:"status"`
	Organization string            `json:"organization"`
	KeyManagers  []string          `json:"keyManagers"`
	URLMappings  []wso2URLTemplate `json:"urlMappings"`
}

type wso2URLTemplate struct {
	Method string   `json:"httpMethod"`
	Path   string   `json:"urlPattern"`
	Auth   string   `json:"authScheme"`
	Scopes []string `json:"scopes"`
}

// wso2APIs handles GET /internal/data/v1/apis. It lists up to 10,000 APIs in WSO2's format.
func (a *api) wso2APIs(c *fasthttp.RequestCtx, v *state.View, tenants []string) error {
	const most = 10_000
	out := struct {
		List []wso2API `json:"list"`
	}{[]wso2API{}}
	for _, tenant := range tenants {
		rows, err := v.ListAPIs(tenant, "", most-len(out.List))
		if err != nil {
			return err
		}
		for _, row := range rows {
			out.List = append(out.List, wso2APIOf(keymanagers.PublishedAPI(row)))
		}
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, out)
}

func wso2APIOf(f wire.API) wso2API {
	one := wso2API{uuidOf(f.Tenant, "api", f.Name), f.Name, f.Version, f.Context, "PUBLISHED", oauth.WSO2Domain(f.Tenant), f.KeyManagers, []wso2URLTemplate{}}
	if f.KeyManagers == nil {
		one.KeyManagers = []string{"all"}
	}
	if !f.Enabled {
		one.Status = "BLOCKED"
	}
	for _, r := range f.Resources {
		authScheme := "Any"
		if r.Public {
			authScheme = "None"
		}
		one.URLMappings = append(one.URLMappings, wso2URLTemplate{r.Method, r.Path, authScheme, r.Scopes})
	}
	return one
}

// wso2Scopes handles GET /internal/data/v1/scopes. It lists scopes in WSO2's format.
func (a *api) wso2Scopes(c *fasthttp.RequestCtx, v *state.View, tenants []string) error {
	type scope struct {
		Name        string   `json:"name"`
		DisplayName string   `json:"displayName"`
		Roles       []string `json:"roles"`
	}
	out := struct {
		List []scope `json:"list"`
	}{[]scope{}}
	for _, tenant := range tenants {
		for _, s := range v.Scopes(tenant) {
			out.List = append(out.List, scope{s.GetName(), s.GetDisplayName(), append([]string{}, s.GetRoles()...)})
		}
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, out)
}

// notice is a revocation event sent by a WSO2 notifier. Other fields of the event are ignored.
type notice struct {
	Type         string      `json:"type"`
	TenantDomain string      `json:"tenantDomain"`
	AccessToken  string      `json:"accessToken"` // jti of a JWT, or the opaque token
	TokenType    string      `json:"tokenType"`
	ExpiryTime   json.Number `json:"expiryTime"` // Unix milliseconds, like Revoked
	ConsumerKey  string      `json:"consumerKey"`
	EntityID     string      `json:"entityId"`
	Revoked      json.Number `json:"revocationTime"`
}
