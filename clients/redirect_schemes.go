package clients

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// schemePattern is the syntax of RFC 3986 §3.1, in lower case.
var schemePattern = lazyregexp.New(`^[a-z][a-z0-9+.-]*$`)

// isAppScheme reports whether a scheme can belong to an app on the user's device. No setting allows the others.
func isAppScheme(scheme string) bool {
	switch scheme {
	case "javascript", "vbscript", "livescript", "data", "blob", "about", "view-source", "jar", "mhtml":
		return false // the browser runs or shows the address itself
	case "file", "filesystem", "content", "chrome", "resource", "res", "shell", "ms-msdt", "search-ms", "ms-appinstaller":
		return false // local files and system tools
	case "http", "https", "ws", "wss", "ftp", "ftps", "sftp", "ssh", "smb", "gopher", "telnet", "ldap", "mailto", "sms", "tel":
		return false // the code would leave the device
	case "intent", "microsoft-edge", "googlechrome", "googlechromes", "x-safari-http", "x-safari-https", "urn":
		return false // they open another address, or none
	}
	return len(scheme) <= maxDomain && schemePattern.MatchString(scheme)
}

func isSchemeAllowed(scheme string, listed []string) bool {
	return strings.Contains(scheme, ".") || slices.Contains(listed, scheme)
}

// CheckRedirectSchemes validates the tenant setting redirect_schemes. The error is a *validation.FieldError.
func CheckRedirectSchemes(schemes []string) error {
	const field = "redirect_schemes"
	if len(schemes) > maxItems {
		return fieldErrorf(field, "at most %d", maxItems)
	}
	for _, scheme := range schemes {
		if !schemePattern.MatchString(scheme) {
			return fieldErrorf(field, "write each scheme in lower case and without ://, such as cursor")
		}
		if !isAppScheme(scheme) {
			return fieldErrorf(field, "%.64q is not the scheme of an app, so it can't be allowed; remove it", scheme)
		}
	}
	return nil
}

// AllowsScheme reports whether a tenant allows the scheme of a registered redirect URI. The setting may have changed
// since the registration, or the client may come from another tenant.
func AllowsScheme(t *state.Tenant, uri string) bool {
	scheme := state.PrivateScheme(uri)
	return scheme == "" || isSchemeAllowed(scheme, t.GetSettings().GetRedirectSchemes())
}

// AllowsLogoutRedirect reports whether a logout of client c, which may be nil, may end at uri.
func AllowsLogoutRedirect(v *state.View, c *state.Client, uri string) bool {
	t := v.Tenant(c.GetTenant())
	return RedirectMatches(c.GetPostLogoutRedirectUris(), uri) && AllowsScheme(t, uri)
}

// allowSchemes lets r use the tenant's schemes. Those of old, which may be nil, pass too, so that an administrator
// can still edit a client whose scheme was withdrawn.
func (r *Registration) allowSchemes(v *state.View, tenant string, old *state.Client) {
	t := v.Tenant(tenant)
	r.schemes = slices.Concat(t.GetSettings().GetRedirectSchemes(), schemesOf(old.GetRedirectUris()),
		schemesOf(old.GetPostLogoutRedirectUris()))
}

func schemesOf(uris []string) []string { return (&state.Client{RedirectUris: uris}).PrivateSchemes() }
