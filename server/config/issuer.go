package config

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/oauth"
)

var (
	// issuerHost matches a host name in ASCII or an IP address, without brackets.
	issuerHost = lazyregexp.New(`^[A-Za-z0-9._:-]+$`)
	// issuerPath matches paths that browsers, proxies and cookies all leave unchanged.
	issuerPath = lazyregexp.New(`^(/[A-Za-z0-9_~-][A-Za-z0-9._~-]*)*$`)
	// reservedPath matches paths that a node could not tell from its own routes. WSO2's /t/{domain} has a
	// dot, which no tenant ID has.
	reservedPath = lazyregexp.New(`^/(portal|assets|t/[^./]+)(/|$)|^/t$`)
)

// normalizeIssuer writes the issuer's scheme, host and port as browsers and URL libraries do: in lower case,
// and without a default port (RFC 3986 §6.2.2.1, §6.2.3). An issuer that was taken over from WSO2 keeps its
// host and port as they are, because existing APIs compare it byte by byte.
func (c *Config) normalizeIssuer(settings Settings) {
	k := &checker{}
	if c.validateIssuer(k); c.Issuer == "" || k.err() != nil {
		return
	}
	scheme, rest, _ := strings.Cut(c.Issuer, "://")
	if strings.HasSuffix(rest, oauth.TokenIssuer) {
		c.Issuer = strings.ToLower(scheme) + "://" + rest
	} else {
		c.Issuer = oauth.Origin(c.Issuer) + oauth.BasePath(c.Issuer)
	}
	for i := range settings {
		if settings[i].Key == "issuer" {
			settings[i].Value = c.Issuer
		}
	}
}

func (c Config) validateIssuer(k *checker) {
	if c.Issuer == "" {
		return // defaults to the API address; Warnings reports this
	}
	u, err := url.Parse(c.Issuer)
	base := oauth.BasePath(c.Issuer)
	switch {
	case err != nil || !oauth.IsHTTPURL(u):
		k.addError("issuer", fmt.Sprintf("%q is not a URL", truncateLine(c.Issuer)), "write it as https://login.example.com")
	case !oauth.IsBaseURL(u) || u.ForceQuery || strings.Contains(c.Issuer, "#"):
		k.addError("issuer", "has a user, query or fragment (RFC 8414 allows none)", "write it as https://login.example.com")
	case strings.HasSuffix(c.Issuer, "/"):
		k.addError("issuer", fmt.Sprintf("%q ends with a slash", truncateLine(c.Issuer)), "remove the slash: clients compare issuers byte by byte")
	case !issuerHost.MatchString(u.Hostname()):
		k.addError("issuer", "has a host that is neither an ASCII name nor an IP address", "write an international host name in its xn-- form")
	case !isIssuerPort(u.Port()):
		k.addError("issuer", "has a port outside 1 to 65535", "write it as https://login.example.com:8443")
	case !issuerPath.MatchString(base):
		k.addError("issuer", "has a path that browsers or proxies would change", "use only letters, digits and - . _ ~ between single slashes, such as https://example.com/auth")
	case reservedPath.MatchString(base):
		k.addError("issuer", "has a path that starts with /portal, /assets or /t, which Keyraft uses itself", "choose another path, such as https://example.com/auth")
	case u.Scheme == "http" && !c.Dev && !isLoopback(strings.ToLower(u.Hostname())):
		k.addError("issuer", "is not https (RFC 8414 asks for it)", "use https, or --dev to try things out")
	}
}

// isIssuerPort reports whether port is empty or a valid TCP port.
func isIssuerPort(port string) bool {
	n, err := strconv.ParseUint(port, 10, 16)
	return port == "" || err == nil && n > 0
}
