package config

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/match"
)

// Backends returns the URLs of the setting backend by API name. The error does not quote the items, because a URL
// may hold a password.
func (g Gateway) Backends() (map[string]*url.URL, error) { return parseBackends(g.Backend, "") }

// SandboxBackends returns the URLs of the setting sandbox_backend by API name. An item needs no name if there is one backend.
func (g Gateway) SandboxBackends() (map[string]*url.URL, error) {
	production, _ := g.Backends() // its error is reported on its own
	var only string
	if len(production) == 1 {
		only = slices.Collect(maps.Keys(production))[0]
	}
	return parseBackends(g.SandboxBackend, only)
}

// AllowedBackends returns the patterns of the setting allow_backend. The error does not quote them.
func (g Gateway) AllowedBackends() ([]match.BackendPattern, error) {
	all := make([]match.BackendPattern, len(g.AllowBackend))
	for i, item := range g.AllowBackend {
		var err error
		if all[i], err = match.ParseBackendPattern(item); err != nil {
			return nil, fmt.Errorf("item %d is %w", i+1, err)
		}
	}
	return all, nil
}

// parseBackends gives an item without a name to the API only, and refuses it if that is "".
func parseBackends(items []string, only string) (map[string]*url.URL, error) {
	all := make(map[string]*url.URL, len(items))
	for i, item := range items {
		name, address, named := strings.Cut(item, "=")
		if !named || strings.Contains(name, "://") {
			name = only
			address = item
		}
		u, err := match.ParseBackend(address)
		switch {
		case err != nil:
			return nil, fmt.Errorf("item %d is %w", i+1, err)
		case name == "":
			return nil, fmt.Errorf("item %d names no API", i+1)
		case all[name] != nil:
			return nil, fmt.Errorf("item %d names the same API as an earlier item", i+1)
		}
		all[name] = u
	}
	return all, nil
}

// BackendCredential says where the reverse proxy finds the key of a backend, and in which header it sends it.
type BackendCredential struct{ File, Header string }

// managedHeader matches the headers that the proxy or HTTP itself sets.
var managedHeader = lazyregexp.New(`(?i)^(?:(?:x-keyraft|x-forwarded|content|mcp)-.*|x-jwt-assertion|host|connection|upgrade|te|trailer|.*-encoding)$`)

// BackendCredentials returns the credentials of backends, each under a URL or the name of a backend. The settings must
// be valid.
func (g Gateway) BackendCredentials() (production, sandbox map[string]BackendCredential) {
	return g.readBackendCredentials(&checker{})
}

func (g Gateway) readBackendCredentials(k *checker) (production, sandbox map[string]BackendCredential) {
	const fileKey, headerKey = "backend_credential_file", "backend_credential_header"
	files := assignToBackends(k, fileKey, g.BackendCredentialFile, g.Backends)
	sandboxFiles := assignToBackends(k, "sandbox_"+fileKey, g.SandboxBackendCredentialFile, g.SandboxBackends)
	headers := assignToBackends(k, headerKey, g.BackendCredentialHeader, g.Backends)
	for name, header := range headers {
		if files[name] == "" && sandboxFiles[name] == "" {
			k.addError(headerKey, "names a backend without a credential", "set "+fileKey+" for it too")
		}
		if !headerName.MatchString(header) || managedHeader.MatchString(header) {
			k.addError(headerKey, "names no header that can hold a key", "give only the header's name, such as orders=X-API-Key")
		}
	}
	describe := func(files map[string]string) map[string]BackendCredential {
		all := map[string]BackendCredential{}
		for name, file := range files {
			all[name] = BackendCredential{File: file, Header: cmp.Or(headers[name], "Authorization")}
		}
		return all
	}
	return describe(files), describe(sandboxFiles)
}

// assignToBackends parses items of the form URL=VALUE or NAME=VALUE. If there is only one backend, its name is optional.
// Errors do not quote the items, because somebody may have put the key itself there.
func assignToBackends(k *checker, key string, items []string, list func() (map[string]*url.URL, error)) map[string]string {
	backends, err := list()
	if err != nil {
		return nil // validateProxy reports it
	}
	values := map[string]string{}
	for i, item := range items {
		name, value, named := strings.Cut(item, "=")
		if !named && len(backends) == 1 {
			name = slices.Collect(maps.Keys(backends))[0]
			value = item
		}
		_, notURL := match.ParseBackend(name)
		switch {
		case backends[name] == nil && notURL != nil || value == "":
			k.addError(key, fmt.Sprintf("item %d lacks the name of a backend or a URL, or a value", i+1),
				"write it as URL=VALUE with the backend's address, or as NAME=VALUE with a name from backend")
		case values[name] != "":
			k.addError(key, fmt.Sprintf("item %d names the same backend as an earlier item", i+1), "remove one of them")
		default:
			values[name] = value
		}
	}
	return values
}

// validateProxy checks the settings of the gateway's reverse proxy.
func (g Gateway) validateProxy(k *checker) {
	const example = "write it as orders=http://127.0.0.1:3000, with the name of the API"
	g.readBackendCredentials(k)
	if _, err := g.SandboxBackends(); err != nil {
		k.addError("sandbox_backend", err.Error(), example)
	}
	if _, err := g.AllowedBackends(); err != nil {
		k.addError("allow_backend", err.Error(), "write it as http://127.0.0.1:3000, https://*.shop.internal or http://10.0.0.5:*")
	}

	hasBackends := len(g.AllowBackend)+len(g.Backend)+len(g.SandboxBackend) > 0
	switch _, err := g.Backends(); {
	case err != nil:
		k.addError("backend", err.Error(), example)
	case g.ProxyListen != "" && !hasBackends:
		k.addError("allow_backend", "is missing although proxy_listen is set",
			"say where the APIs' backends may be, such as http://127.0.0.1:*, or set backend", "proxy_listen")
	case g.ProxyListen == "" && hasBackends:
		k.addError("proxy_listen", "is missing although backend or allow_backend is set",
			"set the address on which clients connect, such as 127.0.0.1:8080", "backend", "allow_backend")
	case g.ProxyListen != "" && g.ContextRemoved:
		k.addError("context_removed", "is set together with proxy_listen", "the reverse proxy needs the whole path; remove one of them", "proxy_listen")
	}
}
