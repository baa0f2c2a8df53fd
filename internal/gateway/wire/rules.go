package wire

import (
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
)

// ManagerRules holds the rules for recognizing a key manager's tokens and for reading their claims. Nodes and
// gateways use the same rules.
type ManagerRules struct {
	Match    *match.Manager
	Claims   *verify.ClaimMapping
	Lifetime verify.Lifetime
	Invalid  []error // one error for each rule that was skipped
}

// BuildRules converts the key manager definition into the rules for recognizing its tokens and mapping their
// claims. It skips invalid rules and lists their errors in the result's Invalid field.
func (m *Manager) BuildRules() ManagerRules {
	var errs []error
	out := &match.Manager{
		Tenant: m.Tenant, Name: m.Name, ID: m.ID, Issuers: m.Issuers, Own: m.Name == match.Resident, Global: m.Global,
		Disabled: !m.Enabled || len(m.UnknownFeatures()) > 0, Exchanged: m.TokenType == "exchanged", OwnClientID: m.OwnClientID,
		JWTsWithoutIss: m.JWTsWithoutIss, NamedOnly: slices.Contains(m.Requires, FeatureOpenTo),
	}
	for _, h := range m.TokenHandling {
		rule := match.Handling{Order: h.Order, Kind: h.Kind, Value: h.Value}
		if err := rule.Check(); err != nil {
			errs = append(errs, fmt.Errorf("token handling %d: %w", h.Order, err))
			continue
		}
		out.Handling = append(out.Handling, rule)
	}
	reading := &verify.ClaimMapping{Reading: m.Reading}
	for _, c := range m.ClaimMappings {
		rule := []verify.Rename{{Remote: c.Remote, Local: c.Local}}
		if err := (&verify.ClaimMapping{Renamed: rule}).Check(); err != nil {
			errs = append(errs, err)
			continue
		}
		reading.Renamed = append(reading.Renamed, rule...)
	}
	lifetime := verify.Lifetime{Max: m.MaxTokenLifetime, Fixed: m.FixedTokenLifetime}
	return ManagerRules{Match: out, Claims: reading, Lifetime: lifetime, Invalid: errs}
}

// BuildRules converts the API definition into matching rules. An API is disabled if its key manager list is empty,
// or if it requires a feature that is not known here.
func (a *API) BuildRules() *match.API {
	unsupported := len(a.UnknownFeatures()) > 0
	acceptsNobody := a.KeyManagers != nil && len(a.KeyManagers) == 0
	out := &match.API{
		Tenant: a.Tenant, Name: a.Name, Context: a.Context, Version: a.Version, Token: a.Token, Backend: a.Backend,
		Address:  a.Address,
		Disabled: !a.Enabled || acceptsNobody || unsupported, Unsupported: unsupported,
		KeyManagers: a.KeyManagers, IDs: a.KeyManagerIDs, Audience: a.Audience, Keys: a.Keys, Subscription: a.Subscription,
		AssignedOnly: a.AssignedOnly, Plans: a.Plans, Succeeds: a.Succeeds, Deprecation: a.Deprecation, CORS: a.CORS,
		OpenTo: a.OpenTo, ChecksPreflights: a.ChecksPreflights, CreatedAt: a.CreatedAt, HiddenSucceeds: a.HiddenSucceeds,
	}
	for _, r := range a.Operations {
		out.Operations = append(out.Operations, match.Operation(r))
	}
	if a.MCP == nil {
		return out
	}
	out.Scopes = a.MCP.Scopes
	out.MCP = &match.MCPServer{}
	for _, r := range a.MCP.Rules {
		out.MCP.Rules = append(out.MCP.Rules, match.MCPRule(r))
	}
	// Paths without an operation of their own get the server-wide rule.
	if !slices.ContainsFunc(out.Operations, func(r match.Operation) bool { return r.Method == "*" && r.Path == "/*" }) {
		out.Operations = append(out.Operations, match.Operation{Method: "*", Path: "/*"})
	}
	return out
}

// DescribeAPI reverses BuildRules. Whatever BuildRules did not understand is lost.
func DescribeAPI(a *match.API) API {
	out := API{
		Tenant: a.Tenant, Name: a.Name, Context: a.Context, Enabled: !a.Disabled, Version: a.Version, Token: a.Token, Backend: a.Backend,
		Address:     a.Address,
		KeyManagers: a.KeyManagers, KeyManagerIDs: a.IDs, Audience: a.Audience, Keys: a.Keys, Subscription: a.Subscription,
		AssignedOnly: a.AssignedOnly, Plans: a.Plans, Succeeds: a.Succeeds, Deprecation: a.Deprecation, CORS: a.CORS,
		OpenTo: a.OpenTo, ChecksPreflights: a.ChecksPreflights, CreatedAt: a.CreatedAt, HiddenSucceeds: a.HiddenSucceeds,
	}
	for _, r := range a.Operations {
		out.Operations = append(out.Operations, Operation(r))
	}
	if a.MCP != nil {
		out.MCP = &MCP{Scopes: a.Scopes}
		for _, r := range a.MCP.Rules {
			out.MCP.Rules = append(out.MCP.Rules, MCPRule(r))
		}
	}
	out.Requires = out.UsedFeatures()
	return out
}
