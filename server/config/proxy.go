package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

// Upstreams returns the URLs of the setting upstream by API name. The error does not quote the items, because a URL
// may hold a password.
func (g Gateway) Upstreams() (map[string]*url.URL, error) { return parseUpstreams(g.Upstream, "") }

// SandboxUpstreams returns the URLs of the setting sandbox_upstream under the names of Upstreams.
func (g Gateway) SandboxUpstreams() (map[string]*url.URL, error) {
	production, _ := g.Upstreams() // its error is reported on its own
	var only string
	if len(production) == 1 {
		only = slices.Collect(maps.Keys(production))[0]
	}
	all, err := parseUpstreams(g.SandboxUpstream, only)
	for name := range all {
		if production[name] == nil {
			return nil, errors.New("an item lacks the name of an API from upstream")
		}
	}
	return all, err
}

// parseUpstreams gives an item without a name to the API only, and refuses it if that is "".
func parseUpstreams(items []string, only string) (map[string]*url.URL, error) {
	all := make(map[string]*url.URL, len(items))
	for i, item := range items {
		name, address, named := strings.Cut(item, "=")
		if !named || strings.Contains(name, "://") {
			name = only
			address = item
		}
		u, err := url.Parse(address)
		switch {
		case err != nil || !isUpstreamURL(u) || strings.ContainsAny(address, "?#"):
			return nil, fmt.Errorf("item %d is not an http or https URL without user and query", i+1)
		case name == "":
			return nil, fmt.Errorf("item %d names no API", i+1)
		case all[name] != nil:
			return nil, fmt.Errorf("item %d names the same API as an earlier item", i+1)
		}
		all[name] = u
	}
	return all, nil
}

func isUpstreamURL(u *url.URL) bool { return oauth.IsHTTPURL(u) && u.User == nil }

// UpstreamCredential says where the reverse proxy finds the key of a backend, and in which header it sends it.
type UpstreamCredential struct{ File, Header string }

// managedHeader matches the headers that the proxy or HTTP itself sets.
var managedHeader = regexp.MustCompile(`(?i)^(?:(?:x-keyraft|x-forwarded|content|mcp)-.*|x-jwt-assertion|host|connection|upgrade|te|trailer|.*-encoding)$`)

// UpstreamCredentials returns the credentials of Upstreams and SandboxUpstreams under their names. The settings must
// be valid.
func (g Gateway) UpstreamCredentials() (production, sandbox map[string]UpstreamCredential) {
	return g.readUpstreamCredentials(&checker{})
}

func (g Gateway) readUpstreamCredentials(k *checker) (production, sandbox map[string]UpstreamCredential) {
	const fileKey, headerKey = "upstream_credential_file", "upstream_credential_header"
	files := assignToUpstreams(k, fileKey, g.UpstreamCredentialFile, g.Upstreams)
	sandboxFiles := assignToUpstreams(k, "sandbox_"+fileKey, g.SandboxUpstreamCredentialFile, g.SandboxUpstreams)
	headers := assignToUpstreams(k, headerKey, g.UpstreamCredentialHeader, g.Upstreams)
	for name, header := range headers {
		if files[name] == "" && sandboxFiles[name] == "" {
			k.addError(headerKey, "names an upstream without a credential", "set "+fileKey+" for it too")
		}
		if !headerName.MatchString(header) || managedHeader.MatchString(header) {
			k.addError(headerKey, "names no header that can hold a key", "give only the header's name, such as orders=X-API-Key")
		}
	}
	describe := func(files map[string]string) map[string]UpstreamCredential {
		all := map[string]UpstreamCredential{}
		for name, file := range files {
			all[name] = UpstreamCredential{File: file, Header: cmp.Or(headers[name], "Authorization")}
		}
		return all
	}
	return describe(files), describe(sandboxFiles)
}

// assignToUpstreams parses items of the form NAME=VALUE. If there is only one upstream, its name is optional.
// Errors do not quote the items, because somebody may have put the key itself there.
func assignToUpstreams(k *checker, key string, items []string, list func() (map[string]*url.URL, error)) map[string]string {
	upstreams, err := list()
	if err != nil {
		return nil // validateProxy reports it
	}
	values := map[string]string{}
	for i, item := range items {
		name, value, named := strings.Cut(item, "=")
		if !named && len(upstreams) == 1 {
			name = slices.Collect(maps.Keys(upstreams))[0]
			value = item
		}
		switch {
		case upstreams[name] == nil || value == "":
			k.addError(key, fmt.Sprintf("item %d lacks the name of an upstream, or a value", i+1), "write it as NAME=VALUE, with a name from upstream")
		case values[name] != "":
			k.addError(key, fmt.Sprintf("item %d names the same upstream as an earlier item", i+1), "remove one of them")
		default:
			values[name] = value
		}
	}
	return values
}

// validateProxy checks the settings of the gateway's reverse proxy.
func (g Gateway) validateProxy(k *checker) {
	const example = "write it as orders=http://127.0.0.1:3000, with the name of the API"
	g.readUpstreamCredentials(k)
	if _, err := g.SandboxUpstreams(); err != nil {
		k.addError("sandbox_upstream", err.Error(), example)
	}
	switch _, err := g.Upstreams(); {
	case err != nil:
		k.addError("upstream", err.Error(), example)
	case g.ProxyListen != "" && len(g.Upstream) == 0:
		k.addError("upstream", "is missing although proxy_listen is set", example, "proxy_listen")
	case g.ProxyListen == "" && len(g.Upstream) > 0:
		k.addError("proxy_listen", "is missing although upstream is set", "set the address on which clients connect, such as 127.0.0.1:8080", "upstream")
	case g.ProxyListen != "" && g.ContextRemoved:
		k.addError("context_removed", "is set together with proxy_listen", "the reverse proxy needs the whole path; remove one of them", "proxy_listen")
	}
}
