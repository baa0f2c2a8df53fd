package config

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

// Upstreams returns the URLs of the setting upstream by API name. The name is "" for an item without a name. The
// error does not quote the items, because a URL may hold a password.
func (g Gateway) Upstreams() (map[string]*url.URL, error) {
	all := make(map[string]*url.URL, len(g.Upstream))
	for i, item := range g.Upstream {
		name, address, named := strings.Cut(item, "=")
		if !named || strings.Contains(name, "://") {
			name = ""
			address = item
		}
		u, err := url.Parse(address)
		switch {
		case err != nil || !isUpstreamURL(u) || strings.ContainsAny(address, "?#"):
			return nil, fmt.Errorf("item %d is not an http or https URL without user and query", i+1)
		case name == "" && len(g.Upstream) > 1:
			return nil, fmt.Errorf("item %d names no API, and there are other items", i+1)
		case all[name] != nil:
			return nil, fmt.Errorf("item %d names the same API as an earlier item", i+1)
		}
		all[name] = u
	}
	return all, nil
}

func isUpstreamURL(u *url.URL) bool { return oauth.IsHTTPURL(u) && u.User == nil }

// validateProxy checks the settings of the gateway's reverse proxy.
func (g Gateway) validateProxy(k *checker) {
	const example = "write it as orders=http://127.0.0.1:3000, with the name of the API"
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
