package wso2

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// GatewayData serves what a WSO2 gateway loads at startup. Its handlers take the tenants that the gateway may see.
type GatewayData struct {
	Claims gatewayform.VendorReading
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
	cluster := v.Cluster()
	out := []gatewayManager{}
	for _, tenant := range tenants {
		t := v.Tenant(tenant)
		own := v.KeyManager(tenant, match.Resident)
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
				out = append(out, gatewayManagerOf(m, t, d.Claims))
			}
		}
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, out)
}

func gatewayManagerOf(m *state.KeyManager, t *state.Tenant, claims gatewayform.VendorReading) gatewayManager {
	form := gatewayform.Manager(m, nil, claims)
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
		form.Enabled && !t.GetDisabled(), oauth.WSO2Domain(t.GetId()), strings.ToUpper(form.TokenType),
		map[string]any{
			"issuer": m.GetIssuer(), "self_validate_jwt": form.SelfValidateJWT, "certificate_type": kind, "certificate_value": certificates,
			"consumer_key_claim": form.ClientClaims[0], "scopes_claim": form.ScopeClaims[0], "claim_mappings": mappings,
			"token_format_string": handling, "validation_enable": true,
			"grant_types": append([]string{}, m.GetGrantTypes()...), "enable_oauth_app_creation": m.GetRegistration(),
			"enable_map_oauth_consumer_apps": m.GetOutOfBand(), "enable_token_generation": m.GetTokenGeneration(),
			"token_endpoint": m.GetEndpoints().GetToken(), "revoke_endpoint": m.GetEndpoints().GetRevoke(),
		},
	}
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
			api, err := enforceableAPI(v, row)
			if err != nil {
				return err
			}
			out.List = append(out.List, gatewayAPIOf(api))
		}
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, out)
}

// enforceableAPI returns an API in a form with which WSO2's gateways admit nobody whom it has shut out. They know a key manager only
// by its name. A block closes the whole API, since revoking its clients would let one API's developer shut them out of all others.
func enforceableAPI(v *state.View, row *state.API) (wire.API, error) {
	api := gatewayform.API(row)
	if api.KeyManagers != nil {
		api.KeyManagers = wire.KeyManagers{}
		for _, ref := range row.GetKeyManagers() {
			if m := v.KeyManager(row.GetTenant(), ref.GetName()); ref.GetName() == match.Resident || m.GetId() == ref.GetId() {
				api.KeyManagers = append(api.KeyManagers, ref.GetName())
			}
		}
		api.Enabled = api.Enabled && len(api.KeyManagers) > 0
	}

	plan, err := v.PlanOf(row, nil) // that of their callers, since they serve only open APIs
	if err != nil {
		return api, err
	}
	if plan != nil && (plan.Rule().LimitsTokens() || len(plan.GetModels()) > 0) {
		api.Enabled = false
	}

	block, err := v.FindBlock(row.GetTenant(), row.GetName())
	api.Enabled = api.Enabled && block == nil && !row.HasEnded(v.Clock()/1000)
	return api, err
}

func gatewayAPIOf(f wire.API) gatewayAPI {
	api := gatewayAPI{
		uuidOf(f.Tenant, "api", f.Name), f.Name, f.Version, f.Context, "PUBLISHED", oauth.WSO2Domain(f.Tenant), f.KeyManagers, []urlTemplate{},
	}
	if f.KeyManagers == nil {
		api.KeyManagers = []string{"all"}
	}
	if !f.Enabled || !fitsWSO2(f) {
		api.Status = "BLOCKED"
	}
	for _, r := range f.Operations {
		authScheme := "Any"
		if r.Public {
			authScheme = "None"
		}
		api.URLMappings = append(api.URLMappings, urlTemplate{r.Method, r.Path, authScheme, r.Scopes})
	}
	return api
}

// fitsWSO2 reports whether WSO2's format can express the features that an API requires. It has operations, but no closed ones.
// Its gateways serve an open API to every caller, whomever the API names.
func fitsWSO2(f wire.API) bool {
	isLacking := func(feature string) bool {
		return feature != wire.FeatureClosedOperations && feature != wire.FeatureOpenTo
	}
	return !slices.ContainsFunc(f.Requires, isLacking) && !slices.ContainsFunc(f.Operations, func(o wire.Operation) bool { return o.Closed })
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
