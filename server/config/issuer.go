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

// ParseIssuer checks an issuer, and writes its scheme, host and port as browsers and URL libraries do: in lower case, and without a
// default port (RFC 3986 §6.2.2.1, §6.2.3). An issuer that was taken over from WSO2 keeps its host and port as they are, because
// existing APIs compare it byte by byte.
func (c Config) ParseIssuer(issuer string) (string, error) {
	if problem, fix := c.faultOfIssuer(issuer); problem != "" {
		return "", fmt.Errorf("%s; %s", problem, fix)
	}
	if scheme, rest, _ := strings.Cut(issuer, "://"); strings.HasSuffix(rest, oauth.TokenIssuer) {
		return strings.ToLower(scheme) + "://" + rest, nil
	}
	return oauth.Origin(issuer) + oauth.BasePath(issuer), nil
}

func (c *Config) normalizeIssuer(settings Settings) {
	issuer, err := c.ParseIssuer(c.Issuer)
	if err != nil {
		return
	}
	c.Issuer = issuer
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
	if problem, fix := c.faultOfIssuer(c.Issuer); problem != "" {
		k.addError("issuer", problem, fix)
	}
}

func (c Config) faultOfIssuer(issuer string) (problem, fix string) {
	u, err := url.Parse(issuer)
	base := oauth.BasePath(issuer)
	switch {
	case err != nil || !oauth.IsHTTPURL(u):
		return fmt.Sprintf("%q is not a URL", truncateLine(issuer)), "write it as https://login.example.com"
	case !oauth.IsBaseURL(u) || u.ForceQuery || strings.Contains(issuer, "#"):
		return "has a user, query or fragment (RFC 8414 allows none)", "write it as https://login.example.com"
	case strings.HasSuffix(issuer, "/"):
		return fmt.Sprintf("%q ends with a slash", truncateLine(issuer)), "remove the slash: clients compare issuers byte by byte"
	case !issuerHost.MatchString(u.Hostname()):
		return "has a host that is neither an ASCII name nor an IP address", "write an international host name in its xn-- form"
	case !isIssuerPort(u.Port()):
		return "has a port outside 1 to 65535", "write it as https://login.example.com:8443"
	case !issuerPath.MatchString(base):
		return "has a path that browsers or proxies would change",
			"use only letters, digits and - . _ ~ between single slashes, such as https://example.com/auth"
	case reservedPath.MatchString(base):
		return "has a path that starts with /portal, /assets or /t, which Keyraft uses itself",
			"choose another path, such as https://example.com/auth"
	case u.Scheme == "http" && !c.Dev && !isLoopback(strings.ToLower(u.Hostname())):
		return "is not https (RFC 8414 asks for it)", "use https, or --dev to try things out"
	}
	return "", ""
}

// isIssuerPort reports whether port is empty or a valid TCP port.
func isIssuerPort(port string) bool {
	n, err := strconv.ParseUint(port, 10, 16)
	return port == "" || err == nil && n > 0
}
