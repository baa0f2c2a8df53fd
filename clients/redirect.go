package clients

import (
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

const (
	applicationWeb    = "web"
	applicationNative = "native"
)

// maxDomain is the maximum length of a domain name in text form (RFC 1035 §3.1).
const maxDomain = 253

// checkRedirects validates application_type and the number of addresses.
func (r *Registration) checkRedirects() error {
	const field = "redirect_uris"
	if err := CheckAddressLimits(r.RedirectURIs, r.PostLogoutRedirectURIs, r.AllowedOrigins); err != nil {
		return err
	}
	switch r.ApplicationType {
	case "", applicationWeb, applicationNative:
	default:
		return fieldErrorf("application_type", "must be web or native")
	}
	if len(r.RedirectURIs) == 0 && (r.hasGrant(oauth.GrantAuthorizationCode) || r.hasGrant(oauth.GrantImplicit)) {
		return fieldErrorf(field, "at least one is required for the grant types authorization_code and implicit")
	}
	return nil
}

// checkRedirect validates the redirect URI at index i (RFC 8252 §7, RFC 9700 §2.1, OpenID Connect
// Registration §2).
func (r *Registration) checkRedirect(i int) error {
	s, field := r.RedirectURIs[i], indexedField("redirect_uris", i)
	if err := checkRedirectTarget(field, s, r.schemes...); err != nil {
		return err
	}
	switch {
	case slices.Contains(r.RedirectURIs[:i], s):
		return fieldErrorf(field, "this URI is listed twice; remove the duplicate")
	case r.ApplicationType == applicationWeb && state.PrivateScheme(s) != "":
		return fieldErrorf(field, "write https://; a private-use scheme is for the application_type native")
	case r.ApplicationType != applicationNative && r.hasGrant(oauth.GrantImplicit) && !strings.HasPrefix(s, "https:"):
		return fieldErrorf(field, "write https://, because the grant type implicit sends tokens to this URI")
	}
	return nil
}

// dropUnusableRedirects removes the addresses that cannot be registered here, because a program sends the same list
// to all servers (RFC 7591 §3.2.1). A list that is too long or has no usable address stays, and fails its check.
func (r *Registration) dropUnusableRedirects() {
	r.RedirectURIs = keepUsable(r.RedirectURIs, func(uri string) error {
		single := *r
		single.RedirectURIs = []string{uri}
		return single.checkRedirect(0)
	})
	r.PostLogoutRedirectURIs = keepUsable(r.PostLogoutRedirectURIs, func(uri string) error {
		return checkRedirectTarget("", uri, r.schemes...)
	})
}

func keepUsable(uris []string, check func(uri string) error) []string {
	if len(uris) > maxURIs {
		return uris
	}
	var kept []string
	for _, uri := range trimAnyPort(uris) {
		if !slices.Contains(kept, uri) && check(uri) == nil {
			kept = append(kept, uri)
		}
	}
	if kept == nil {
		return uris
	}
	return kept
}

// trimAnyPort returns uris without the port * in loopback addresses, whose port is free anyway (RFC 8252 §7.3).
func trimAnyPort(uris []string) []string {
	uris = slices.Clone(uris)
	for i, uri := range uris {
		origin, rest, _ := strings.Cut(uri, ":*")
		if parsed, ok := parseLoopback(origin + rest); ok && origin == "http://"+parsed.host && rest == parsed.rest {
			uris[i] = origin + rest
		}
	}
	return uris
}

// indexedField returns the name of a list item for errors, such as "redirect_uris[2]".
func indexedField(field string, i int) string { return fmt.Sprintf("%s[%d]", field, i) }

func (r *Registration) hasGrant(g oauth.GrantType) bool {
	return slices.Contains(r.GrantTypes, string(g))
}

// checkRedirectTarget checks that a browser may safely be redirected to s after authorization or logout.
// schemes lists the private-use schemes that need no dot.
func checkRedirectTarget(field, s string, schemes ...string) error {
	if !strings.Contains(s, ":") {
		return fieldErrorf(field, "write the whole address, such as https://app.example/callback")
	}
	u, ok := parseAbsoluteURI(s)
	if !ok {
		return fieldErrorf(field, "an absolute URI of printable ASCII is needed, at most %d bytes, without fragment (#), user information (@), spaces and backslash; write an international host name in its xn-- form", maxURI)
	}
	if !strings.HasPrefix(s, u.Scheme+":") {
		return fieldErrorf(field, "write %s: in lower case", u.Scheme)
	}

	switch u.Scheme {
	case "https":
		if !plainAuthority(u) {
			return fieldErrorf(field, "one exact host is needed, without wildcard and percent-encoding, and a port of 1 to 65535 if any")
		}
	case "http":
		if !plainAuthority(u) || !isLoopbackHost(u.Hostname()) {
			return fieldErrorf(field, "write https://; http is for 127.0.0.1, [::1] and localhost only (RFC 8252 §7.3)")
		}
	default:
		if !isAppScheme(u.Scheme) {
			return fieldErrorf(field, "write https://, http:// on loopback, or a private-use scheme: your domain name reversed, with a dot and at most %d characters (RFC 8252 §7.1)", maxDomain)
		}
		if !isSchemeAllowed(u.Scheme, schemes) {
			return fieldErrorf(field, "use your domain name reversed as the scheme (RFC 8252 §7.1), or ask an administrator to add %s to the tenant's redirect_schemes", u.Scheme)
		}
	}
	return nil
}

// plainAuthority reports whether u has an unambiguous host name or IP literal, and a valid port if any.
func plainAuthority(u *url.URL) bool {
	host, literal := u.Hostname(), strings.HasPrefix(u.Host, "[")
	if literal {
		if a, err := netip.ParseAddr(host); err != nil || !a.Is6() || a.Zone() != "" {
			return false
		}
	}
	for _, label := range strings.Split(host, ".") {
		if !literal && (label == "" || strings.Trim(label, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_") != "") {
			return false
		}
	}
	_, port, given := strings.Cut(u.Host[len(host):], ":")
	return host != "" && u.Opaque == "" &&
		(!given || validPort(port)) && !strings.Contains(u.Host, "%")
}

func validPort(s string) bool {
	n, err := strconv.ParseUint(s, 10, 16)
	return err == nil && n != 0 && s[0] != '0'
}

// isLoopback reports whether host is a canonical loopback IP literal. It rejects names and mapped, short or
// zoned forms, which parsers interpret differently.
func isLoopback(host string) bool {
	a, err := netip.ParseAddr(host)
	return err == nil && a.IsLoopback() &&
		!a.Is4In6() && a.Zone() == "" && a.String() == host
}

// isLoopbackHost reports whether host is localhost or a canonical loopback IP literal.
func isLoopbackHost(host string) bool { return host == "localhost" || isLoopback(host) }

// RedirectMatches reports whether the requested URI equals a registered redirect URI (RFC 9700 §2.1). Only
// the port of an http loopback URI may differ, as native apps choose it at run time (RFC 8252 §7.3). The
// name localhost counts as loopback, because many native apps use it (RFC 9700 §2.1).
func RedirectMatches(registered []string, asked string) bool {
	for _, r := range registered {
		if r == asked && r != "" || loopbackMatches(r, asked) {
			return true
		}
	}
	return false
}

func loopbackMatches(registered, asked string) bool {
	want, ok := parseLoopback(registered)
	if !ok {
		return false
	}
	got, ok := parseLoopback(asked)
	return ok && got == want
}

// loopbackURI is a loopback redirect URI without its port.
type loopbackURI struct{ host, rest string }

// parseLoopback splits http://127.0.0.1[:port]/rest into host and rest. It avoids a URL parser so that
// differences between parsers do not matter.
func parseLoopback(uri string) (loopbackURI, bool) {
	after, ok := strings.CutPrefix(uri, "http://")
	if !ok || len(uri) > maxURI {
		return loopbackURI{}, false
	}
	end := strings.IndexAny(after, "/?")
	if end < 0 {
		end = len(after)
	}
	host, rest := after[:end], after[end:]
	if at := strings.LastIndexByte(host, ':'); at >= 0 && !strings.HasSuffix(host, "]") {
		if !validPort(host[at+1:]) {
			return loopbackURI{}, false
		}
		host = host[:at]
	}
	address := host
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		address = host[1 : len(host)-1]
	} else if strings.Contains(host, ":") {
		return loopbackURI{}, false
	}
	return loopbackURI{host, rest}, host == "localhost" || isLoopback(address)
}
