// Package tenants validates a tenant's names, hosts and branding, and has the leader's job that erases
// deleted tenants.
//
// A tenant's ID is part of its paths (/t/{id}/…) and its issuer, so it is a lower-case ASCII label. Users see
// the display name. A host name belongs to one tenant, which is served at that host's root.
//
// Validation errors are of type *validation.FieldError. Functions are safe for concurrent use, but only one goroutine
// may run an Eraser.
package tenants

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
)

const (
	// maxName is the maximum length of a display name, in characters.
	maxName = 100
	// MaxHosts is the maximum number of host names per tenant. The state machine enforces the same limit.
	MaxHosts = 16
)

// CheckName validates a display name. It rejects invisible and bidirectional control characters,
// surrounding spaces and names that are too long.
func CheckName(field, text string) error {
	printable := utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) })
	if !printable || utf8.RuneCountInString(text) > maxName || strings.TrimSpace(text) != text {
		return validation.Errorf(field, "a name of printable characters is needed, without spaces at its ends, and not too long")
	}
	return nil
}

// FoldHosts validates a tenant's host names and returns them in lower case. base is the cluster's issuer,
// whose host is reserved for the default tenant.
func FoldHosts(hosts []string, base string) ([]string, error) {
	if len(hosts) > MaxHosts {
		return nil, validation.Errorf("hosts", "at most 16 names")
	}
	baseURL, _ := url.Parse(base)
	out := make([]string, 0, len(hosts))
	for _, name := range hosts {
		name = strings.ToLower(name)
		switch {
		case !isHostName(name):
			return nil, validation.Errorf("hosts", "each must be a full DNS name such as login.acme.example, without scheme, port and path; write non-ASCII names in their xn-- form")
		case baseURL != nil && name == strings.ToLower(baseURL.Hostname()):
			return nil, validation.Errorf("hosts", "%s is the host of this cluster's own issuer; choose another", name)
		case slices.Contains(out, name):
			return nil, validation.Errorf("hosts", "a host name is listed twice")
		}
		out = append(out, name)
	}
	return out, nil
}

// isHostName reports whether name is an RFC 1123 §2.1 host name with at least two labels, and not an IP
// address.
func isHostName(name string) bool {
	if len(name) > 253 || !strings.Contains(name, ".") {
		return false
	}
	if _, err := netip.ParseAddr(name); err == nil {
		return false
	}

	for label := range strings.SplitSeq(name, ".") {
		wellFormed := strings.Trim(label, "-") == label && strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
		if label == "" || len(label) > 63 || !wellFormed {
			return false
		}
	}
	return true
}

// CheckBranding validates a tenant's branding and converts its colours to lower case. Valid values need no
// escaping in CSS or a content security policy.
func CheckBranding(b *state.Branding) error {
	if err := CheckName("branding.name", b.GetName()); err != nil {
		return err
	}
	if b.GetLogoUri() != "" && logoOrigin(b.GetLogoUri()) == "" {
		return validation.Errorf("branding.logo_uri", "an https URL of an image is needed, of at most 1024 ASCII characters, without name, password and fragment")
	}
	for _, c := range []struct {
		field string
		value *string
	}{{"branding.accent", &b.Accent}, {"branding.background", &b.Background}} {
		*c.value = strings.ToLower(*c.value)
		if *c.value != "" && !isHexColour(*c.value) {
			return validation.Errorf(c.field, "a colour is # and six hexadecimal digits, such as #0a7d32")
		}
	}
	return nil
}

func isHexColour(s string) bool {
	return len(s) == 7 && s[0] == '#' && strings.Trim(s[1:], "0123456789abcdef") == ""
}

// logoOrigin returns the origin of a logo URL for a content security policy, or "" if the URL is not allowed.
func logoOrigin(uri string) string {
	if len(uri) > 1024 || strings.ContainsFunc(uri, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune("\"'<>\\;,", r) }) {
		return ""
	}

	u, err := url.Parse(uri)
	if err != nil || u.Scheme != "https" || u.User != nil || u.Fragment != "" || u.Opaque != "" {
		return ""
	}
	if !isHostName(strings.ToLower(u.Hostname())) || strings.Trim(u.Port(), "0123456789") != "" {
		return ""
	}
	return "https://" + u.Host
}

// LogoOrigin returns the origin of the tenant's logo for a content security policy, or "" if there is no
// logo.
func LogoOrigin(b *state.Branding) string {
	if b.GetLogoUri() == "" {
		return ""
	}
	return logoOrigin(b.GetLogoUri())
}

// TextColourOn returns black or white, whichever is easier to read on the background colour c (WCAG 2.2
// §1.4.3).
func TextColourOn(c string) string {
	if !isHexColour(c) {
		return ""
	}
	light := 0
	for i, weight := range [...]int{299, 587, 114} { // weights of red, green and blue, in thousandths
		var n int
		for _, digit := range c[1+2*i : 3+2*i] {
			n = n<<4 | strings.IndexRune("0123456789abcdef", digit)
		}
		light += weight * n
	}
	if light > 118_000 {
		return "#000000"
	}
	return "#ffffff"
}
