package gateway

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
	entries := append(listCredentials(production, cfg.Backends), listCredentials(sandbox, cfg.SandboxBackends)...)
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
