package wso2

import (
	"bufio"
	"cmp"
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
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/sdk/gateway/wire"
	"github.com/keyraft/keyraft/sdk/match"
	"github.com/keyraft/keyraft/sdk/verify"
	"github.com/keyraft/keyraft/tokens"
)

// GatewayData serves what a WSO2 gateway loads at startup. Its handlers take the tenants that the gateway may see.
type GatewayData struct {
	Claims keymanagers.ClaimsOf
}

type gatewayManager struct {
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

// KeyManagers handles GET /internal/data/v1/keymanagers. The response contains no connector credentials.
func (d GatewayData) KeyManagers(c *fasthttp.RequestCtx, v *state.View, tenants []string) error {
	cluster, _ := v.Cluster()
	out := []gatewayManager{}
	for _, tenant := range tenants {
		t, _ := v.Tenant(tenant)
		own, _ := v.KeyManager(tenant, match.Resident)
		issuer := tokens.IssuerOf(cluster, tenant)
		out = append(out, gatewayManager{
			uuidOf(tenant, match.Resident), residentName, "default", !t.GetDisabled() && !own.GetDisabled(), oauth.WSO2Domain(tenant), "DIRECT",
			map[string]any{
				"issuer": issuer, "self_validate_jwt": true, "certificate_type": "JWKS", "certificate_value": oauth.EndpointURL(issuer, "/oauth2/jwks"),
				"consumer_key_claim": "client_id", "scopes_claim": "scope", "token_endpoint": oauth.EndpointURL(issuer, "/oauth2/token"),
				"revoke_endpoint": oauth.EndpointURL(issuer, "/oauth2/revoke"),
			},
		})
		for _, m := range v.KeyManagers(tenant) {
			if m.GetName() != match.Resident {
				out = append(out, gatewayManagerOf(m, tenant, d.Claims))
			}
		}
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, out)
}

func gatewayManagerOf(m *state.KeyManager, tenant string, claims keymanagers.ClaimsOf) gatewayManager {
	form := keymanagers.PublishedManager(m, nil, claims)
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
	return gatewayManager{
		uuidOf(m.GetTenant(), m.GetName(), fmt.Sprint(m.GetId())), m.GetName(), TypeName(m.GetType()),
		form.Enabled, oauth.WSO2Domain(tenant), strings.ToUpper(form.TokenType),
		map[string]any{
			"issuer": m.GetIssuer(), "self_validate_jwt": form.SelfValidateJWT, "certificate_type": kind, "certificate_value": certificates,
			"consumer_key_claim": form.ConsumerKeyClaim, "scopes_claim": form.ScopesClaim, "claim_mappings": mappings,
			"token_format_string": handling, "validation_enable": true,
			"grant_types": append([]string{}, m.GetGrantTypes()...), "enable_oauth_app_creation": m.GetRegistration(),
			"enable_map_oauth_consumer_apps": m.GetOutOfBand(), "enable_token_generation": m.GetTokenGeneration(),
			"token_endpoint": m.GetEndpoints().GetToken(), "revoke_endpoint": m.GetEndpoints().GetRevoke(),
		},
	}
}

type (
	revokedJWT struct {
		ID      string `json:"jwt_signature"`
		Expires int64  `json:"expiry_time"` // Unix milliseconds, like all times below
	}
	revokedSubject struct {
		ID           string `json:"entityId"`
		Type         string `json:"entityType"`
		At           int64  `json:"revocationTime"`
		Organization string `json:"organization"`
	}
	revokedClient struct {
		ID           string `json:"consumerKey"`
		At           int64  `json:"revocationTime"`
		Type         string `json:"type"`
		Organization string `json:"organization"`
	}
)

// revokedLists describes the lists of revoked tokens, subjects and clients in WSO2's revokedjwt response. WSO2
// rejects a subject's or client's tokens issued before a cutoff time. If a revocation has no cutoff, the
// current time is sent, which covers all tokens issued so far.
var revokedLists = [...]struct {
	name, kind string
	line       func(e *state.Event, at int64) any
}{
	{"revokedJWTList", verify.KindToken, func(e *state.Event, _ int64) any { return revokedJWT{e.GetTarget(), e.GetExpiresAt() * 1000} }},
	{"revokedJWTSubjectEntityList", verify.KindSubject, func(e *state.Event, at int64) any {
		return revokedSubject{e.GetTarget(), "USER_ID", at, oauth.WSO2Domain(e.GetTenant())}
	}},
	{"revokedJWTConsumerKeyList", verify.KindClient, func(e *state.Event, at int64) any {
		return revokedClient{e.GetTarget(), at, "consumerKey", oauth.WSO2Domain(e.GetTenant())}
	}},
}

// WriteRevoked writes the revoked tokens, subjects and clients of the given tenants as the JSON response
// of WSO2's revokedjwt endpoint. It reads the in-memory view v, which stays consistent even if writing is
// slow.
func WriteRevoked(to io.Writer, v *state.View, tenants map[string]bool, now int64) error {
	out := bufio.NewWriterSize(to, 64<<10)
	before := "{"
	for _, list := range revokedLists {
		_, err := fmt.Fprintf(out, `%s"%s":[`, before, list.name)
		comma := ""
		if walk := v.EachRevocation(list.kind, func(e *state.Event) {
			isPlain := e.GetIssuedAfter() == 0 && outside.LiftedIssuer(e.GetIssuer()) == e.GetIssuer() && !outside.IsHandover(e.GetIssuer())
			if err != nil || !isPlain || !tenants[e.GetTenant()] {
				return
			}
			at := cmp.Or(e.GetIssuedBefore()*1000, now)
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

type gatewayAPI struct {
	UUID         string        `json:"uuid"`
	Name         string        `json:"name"`
	Version      string        `json:"version"`
	Context      string        `json:"context"`
	Status       string        `json:"status"`
	Organization string        `json:"organization"`
	KeyManagers  []string      `json:"keyManagers"`
	URLMappings  []urlTemplate `json:"urlMappings"`
}

type urlTemplate struct {
	Method string   `json:"httpMethod"`
	Path   string   `json:"urlPattern"`
	Auth   string   `json:"authScheme"`
	Scopes []string `json:"scopes"`
}

// APIs handles GET /internal/data/v1/apis. It lists up to 10,000 APIs in WSO2's format.
func (d GatewayData) APIs(c *fasthttp.RequestCtx, v *state.View, tenants []string) error {
	const limit = 10_000
	out := struct {
		List []gatewayAPI `json:"list"`
	}{[]gatewayAPI{}}
	for _, tenant := range tenants {
		rows, err := v.ListAPIs(tenant, "", limit-len(out.List))
		if err != nil {
			return err
		}
		for _, row := range rows {
			out.List = append(out.List, gatewayAPIOf(keymanagers.PublishedAPI(row)))
		}
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, out)
}

func gatewayAPIOf(f wire.API) gatewayAPI {
	api := gatewayAPI{
		uuidOf(f.Tenant, "api", f.Name), f.Name, f.Version, f.Context, "PUBLISHED", oauth.WSO2Domain(f.Tenant), f.KeyManagers, []urlTemplate{},
	}
	if f.KeyManagers == nil {
		api.KeyManagers = []string{"all"}
	}
	if !f.Enabled || len(f.Requires) > 0 { // WSO2's format cannot express any of those features
		api.Status = "BLOCKED"
	}
	for _, r := range f.Resources {
		authScheme := "Any"
		if r.Public {
			authScheme = "None"
		}
		api.URLMappings = append(api.URLMappings, urlTemplate{r.Method, r.Path, authScheme, r.Scopes})
	}
	return api
}

// Scopes handles GET /internal/data/v1/scopes. It lists scopes in WSO2's format.
func (d GatewayData) Scopes(c *fasthttp.RequestCtx, v *state.View, tenants []string) error {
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
