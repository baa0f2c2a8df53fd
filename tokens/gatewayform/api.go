package gatewayform

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
)

// API converts an API record to the form sent to gateways.
func API(a *state.API) wire.API {
	out := operationsOf(a)
	out.Subscription = a.Rule()
	if named := a.GetOpenTo(); named != nil {
		out.OpenTo = &match.OpenTo{}
		for _, ref := range named.GetKeyManagers() {
			out.OpenTo.KeyManagerIDs = append(out.OpenTo.KeyManagerIDs, ref.GetId())
		}
	}
	out.ChecksPreflights = a.GetChecksPreflights()
	out.AssignedOnly = a.GetAssignedScopes()
	out.Deprecation = deprecationOf(a)
	if len(a.GetAllowedOrigins()) > 0 {
		out.CORS = match.CORS{Origins: a.GetAllowedOrigins(), Cookies: a.GetAllowCookies()}
	}
	if a.IsHidden() { // anybody could read its name in the 410 of an earlier version
		out.HiddenSucceeds = a.EarlierVersion()
	} else {
		out.Succeeds = a.EarlierVersion()
	}
	out.Requires = out.UsedFeatures()
	return out
}

// Records reads what else decides about an API at gateways.
type Records interface {
	Plan(tenant, name string) (*state.Plan, error)
	HasHopFrom(tenant, api string) (bool, error)
}

// CompleteAPI is API with the plans that the API offers, and with what the hops of clients need of it.
func CompleteAPI(a *state.API, records Records) (wire.API, error) {
	out := API(a)
	out.CreatedAt = a.GetCreatedAt()

	hasHop, err := records.HasHopFrom(a.GetTenant(), a.GetName())
	if err != nil {
		return out, err
	}
	if hasHop && !a.GetTokensOff() { // otherwise the backend would get Authorization unchecked
		out.Backend.PassToken = true
	}

	for _, name := range a.GetPlans() {
		plan, err := records.Plan(a.GetTenant(), name)
		if err != nil {
			return out, err
		}
		if plan != nil {
			out.Plans.Offered = append(out.Plans.Offered, *plan.Rule())
			out.Plans.Default = a.GetDefaultPlan()
			out.Plans.Round = state.CountRound(a, nil)
		}
	}
	return out, nil
}

func operationsOf(a *state.API) wire.API {
	out := wire.API{
		Tenant: a.GetTenant(), Name: a.GetName(), Version: a.GetVersion(), Enabled: !a.IsOffline(), Audience: a.GetAudience(),
		Context: strings.ReplaceAll(a.GetContext(), "{version}", a.GetVersion()),
	}

	out.Keys = match.APIKeyRule{Off: a.GetKeysOff(), Header: a.GetKeyHeader(), Query: a.GetKeyQuery()}
	out.Token = match.TokenSource{Header: a.GetTokenHeader(), WebSocket: a.GetWebsocketToken()}
	if a.GetTokensOff() {
		out.Token = match.TokenSource{Off: true}
	}

	out.Address = a.GetAddress()
	out.Backend = match.Backend{
		Claims: a.GetClaimHeaders(), JWT: a.GetBackendJwt(), Audience: a.GetBackendAudience(), PassToken: a.GetPassToken(),
		KeepHost: a.GetKeepHost(), TimeoutSeconds: a.GetBackendTimeout(), HasDeveloper: a.GetOwner() != "", HidesCaller: a.GetHidesCaller(),
		KeepOrigin: a.GetKeepOrigin(), EncodedSlashes: a.GetEncodedSlashes(),
	}
	if !a.GetUnconfirmed() {
		out.Backend.URL = a.GetBackend()
		out.Backend.SandboxURL = a.GetSandboxBackend()
	}

	if !a.GetEveryKeyManager() {
		out.KeyManagers = wire.KeyManagers{}
		for _, ref := range a.GetKeyManagers() {
			out.KeyManagers = append(out.KeyManagers, ref.GetName())
			out.KeyManagerIDs = append(out.KeyManagerIDs, ref.GetId())
		}
	}

	for _, r := range a.GetOperations() {
		out.Operations = append(out.Operations, wire.Operation{
			Method: cmp.Or(r.GetMethod(), "*"), Path: r.GetPath(), Scopes: append([]string{}, r.GetScopes()...), Public: r.GetPublic(),
			ScopeSets: r.ListScopeSets(), Closed: r.GetClosed(), UsersOnly: r.GetUsersOnly(), RatePerAddress: r.GetRatePerAddress().Rule(),
			NoWebSocket: r.GetNoWebsocket(), WithoutSlash: r.GetWithoutSlash(), BeyondBudget: r.GetBeyondBudget(),
		})
	}
	if a.IsMCP() {
		return withMCPRules(out, a)
	}

	coversAll := func(o wire.Operation) bool { return o.Path == "/*" && o.Method == "*" }
	if len(a.GetScopes()) > 0 && !slices.ContainsFunc(out.Operations, coversAll) {
		out.Operations = append(out.Operations, wire.Operation{Method: "*", Path: "/*", Scopes: a.GetScopes()})
	}
	return out
}

// withMCPRules completes the published form of an MCP server. out has all of a's operations. The rules for MCP
// operations, which have no path, move to out.MCP.
func withMCPRules(out wire.API, a *state.API) wire.API {
	out.MCP = &wire.MCP{Scopes: a.GetScopes()}
	out.Operations = slices.DeleteFunc(out.Operations, func(r wire.Operation) bool { return r.Path == "" })
	for _, r := range a.GetOperations() {
		if r.GetPath() == "" {
			out.MCP.Rules = append(out.MCP.Rules, wire.MCPRule{
				Method: cmp.Or(r.GetMcpMethod(), match.ToolsCall),
				Name:   cmp.Or(r.GetTool(), r.GetMcpName()), Scopes: append([]string{}, r.GetScopes()...),
			})
		}
	}
	return out
}

func deprecationOf(a *state.API) match.Deprecation {
	if !a.IsDeprecated() {
		return match.Deprecation{}
	}

	d := match.Deprecation{Since: a.GetDeprecatedAt(), Sunset: a.GetSunsetAt(), Link: escapeLink(a.GetDocumentationUrl())}
	if d.Sunset != 0 {
		d.Since = min(d.Since, d.Sunset) // RFC 9745 §4
	}
	return d
}

// escapeLink percent-encodes what a Link header cannot hold, and the separators at which careless clients split it.
func escapeLink(link string) string {
	var escaped strings.Builder
	for _, c := range []byte(link) {
		if c <= ' ' || c > '~' || strings.IndexByte(`<>",;`, c) >= 0 {
			fmt.Fprintf(&escaped, "%%%02X", c)
		} else {
			escaped.WriteByte(c)
		}
	}
	return escaped.String()
}
