package gatewayserver

import (
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/server/config"
)

// describeCredentials returns the value of wire.HeaderCredentials for valid settings.
func describeCredentials(cfg config.Gateway) string {
	if cfg.ProxyListen == "" {
		return ""
	}

	production, sandbox := cfg.BackendCredentials()
	return joinEntries(append(listCredentials(production, cfg.Backends), listCredentials(sandbox, cfg.SandboxBackends)...))
}

// describeBackends returns the value of wire.HeaderBackends for valid settings.
func describeBackends(cfg config.Gateway) string {
	entries := slices.Clone(cfg.AllowBackend)
	for _, list := range []func() (map[string]*url.URL, error){cfg.Backends, cfg.SandboxBackends} {
		backends, _ := list() // they were validated
		for name := range backends {
			entries = append(entries, url.QueryEscape(name))
		}
	}
	return joinEntries(entries)
}

// joinEntries returns wire.AllBackends if the entries do not fit a header.
func joinEntries(entries []string) string {
	slices.Sort(entries)
	if header := strings.Join(slices.Compact(entries), " "); len(header) <= wire.MaxCredentialsHeader {
		return header
	}
	return wire.AllBackends
}

// listCredentials returns the URLs that have a credential, and the APIs whose backend the gateway itself names and gives one.
func listCredentials(credentials map[string]config.BackendCredential, list func() (map[string]*url.URL, error)) (entries []string) {
	backends, _ := list() // they were validated
	for key := range credentials {
		address, err := match.ParseBackend(key)
		if backends[key] != nil || err != nil {
			entries = append(entries, url.QueryEscape(key))
			continue
		}

		entries = append(entries, key)
		for name, backend := range backends {
			if match.PatternOf(address).Covers(backend) {
				entries = append(entries, url.QueryEscape(name))
			}
		}
	}
	return entries
}
