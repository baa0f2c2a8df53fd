package adminapi

import (
	"net/url"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
)

// servedBackends is what the reverse proxies of a tenant's running gateways serve between them.
type servedBackends struct {
	entries  map[string]bool // of wire.HeaderBackends
	patterns []match.BackendPattern
}

func readServedBackends(v *state.View, tenant string) *servedBackends {
	served := &servedBackends{entries: map[string]bool{}}
	instances, _ := v.GatewayInstances() // a failed read fails the request
	for _, i := range instances {
		if i.MayAccept() && (len(i.GetTenants()) == 0 || slices.Contains(i.GetTenants(), tenant)) {
			for _, entry := range i.GetBackends() {
				served.entries[entry] = true
			}
		}
	}

	for entry := range served.entries {
		if pattern, err := match.ParseBackendPattern(entry); err == nil {
			served.patterns = append(served.patterns, pattern)
		}
	}
	return served
}

// refuses reports whether there are reverse proxies, and none of them would send an API's requests to this address.
func (s *servedBackends) refuses(api, address string) bool {
	backend, err := match.ParseBackend(address)
	if err != nil || len(s.entries) == 0 || s.entries[wire.AllBackends] || s.entries[url.QueryEscape(api)] {
		return false
	}
	return !slices.ContainsFunc(s.patterns, func(p match.BackendPattern) bool { return p.Covers(backend) })
}

// warnOfRefusedBackends returns a warning for each backend of the API that no running gateway allows.
func (r *request) warnOfRefusedBackends(api *state.API) (warnings []string) {
	if api.GetBackend() == "" && api.GetSandboxBackend() == "" {
		return nil
	}
	if r.served == nil {
		r.served = readServedBackends(r.view, r.tenant)
	}

	const refused = ": no running gateway allows this address, so it gets no calls; ask their operator to allow it"
	if r.served.refuses(api.GetName(), api.GetBackend()) {
		warnings = append(warnings, "backend"+refused)
	}
	if r.served.refuses(api.GetName(), api.GetSandboxBackend()) {
		warnings = append(warnings, "sandbox_backend"+refused)
	}
	return warnings
}
