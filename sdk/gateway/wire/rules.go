package wire

import (
	"fmt"

	"github.com/keyraft/keyraft/sdk/match"
	"github.com/keyraft/keyraft/sdk/verify"
)

// ManagerRules holds the rules for recognizing a key manager's tokens and for reading their claims. Nodes and
// gateways use the same rules.
type ManagerRules struct {
	Match   *match.Manager
	Claims  *verify.ClaimMapping
	Invalid []error // one error for each rule that was skipped
}

// BuildRules converts the key manager definition into the rules for recognizing its tokens and mapping their
// claims. It skips invalid rules and lists their errors in the result's Invalid field.
func (m *Manager) BuildRules() ManagerRules {
	var errs []error
	out := &match.Manager{
		Tenant: m.Tenant, Name: m.Name, ID: m.ID, Issuers: m.Issuers, Own: m.Name == match.Resident, Global: m.Global, Disabled: !m.Enabled,
		Exchanged: m.TokenType == "exchanged", OwnClientID: m.OwnClientID,
	}
	for _, h := range m.TokenHandling {
		rule := match.Handling{Order: h.Order, Kind: h.Kind, Value: h.Value}
		if err := rule.Check(); err != nil {
			errs = append(errs, fmt.Errorf("token handling %d: %w", h.Order, err))
			continue
		}
		out.Handling = append(out.Handling, rule)
	}
	reading := &verify.ClaimMapping{ClientID: m.ConsumerKeyClaim, Scope: m.ScopesClaim, Further: m.FurtherClaims}
	for _, c := range m.ClaimMappings {
		rule := []verify.Rename{{Remote: c.Remote, Local: c.Local}}
		if err := (&verify.ClaimMapping{Renamed: rule}).Check(); err != nil {
			errs = append(errs, err)
			continue
		}
		reading.Renamed = append(reading.Renamed, rule...)
	}
	return ManagerRules{Match: out, Claims: reading, Invalid: errs}
}

// BuildRules converts the API definition into matching rules. An API with an empty key manager list is
// disabled.
func (a *API) BuildRules() *match.API {
	out := &match.API{
		Tenant: a.Tenant, Name: a.Name, Disabled: !a.isEnabled() || a.KeyManagers != nil && len(a.KeyManagers) == 0,
		KeyManagers: a.KeyManagers, IDs: a.KeyManagerIDs, Audience: a.Audience, Context: a.Context,
	}
	out.Keys = a.Keys
	for _, r := range a.Resources {
		out.Resources = append(out.Resources, match.Resource(r))
	}
	a.addMCPRules(out)
	a.addSubscription(out)
	return out
}
