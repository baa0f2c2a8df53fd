package oauth

import (
	"net/netip"
	"net/url"
	"strings"
)

// Origin returns the web origin of an http or https URL as a browser writes it (RFC 6454 §6.2): in lower
// case, and without the scheme's default port. It returns "" for any other input.
func Origin(uri string) string {
	u, err := url.Parse(uri)
	if err != nil || !IsHTTPURL(u) || u.Hostname() == "" {
		return ""
	}

	host := strings.ToLower(u.Hostname())
	if addr, err := netip.ParseAddr(host); err == nil && addr.Is6() {
		host = "[" + addr.String() + "]"
	}

	port := strings.TrimLeft(u.Port(), "0")
	defaultPort := "443"
	if u.Scheme == "http" {
		defaultPort = "80"
	}
	if u.Port() == "" || port == defaultPort {
		return u.Scheme + "://" + host
	}
	return u.Scheme + "://" + host + ":" + port
}

// IsHTTPURL reports whether u has a host and the scheme http or https.
func IsHTTPURL(u *url.URL) bool { return u.Host != "" && (u.Scheme == "http" || u.Scheme == "https") }

// IsBaseURL reports whether u has no user, query or fragment.
func IsBaseURL(u *url.URL) bool { return u.User == nil && u.RawQuery == "" && u.Fragment == "" }

// BasePath returns the path that precedes all endpoints of an issuer, such as "/auth" for
// https://example.com/auth. It returns "" if the endpoints are at the root of the host.
func BasePath(issuer string) string {
	_, rest, _ := strings.Cut(EndpointURL(issuer, ""), "://")
	if slash := strings.IndexByte(rest, '/'); slash >= 0 {
		return rest[slash:]
	}
	return ""
}
