package pages

import (
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/oauth"
)

// A form that is answered with a page leaves its address in the browser, but not its fields. Enter in the address bar, or a phone that
// restores the tab, opens that address with GET. A note then leads back to where the user was (ADR 78).

// addressNote holds where the address of a browser's last refused form leads. It outlasts the login, whose end then names the
// application.
var addressNote = note[string]{"keyraft-address", 24 * time.Hour}

// maxNotedAddress is the length of an address that still fits into a note.
const maxNotedAddress = 1300

var (
	// loginSteps are the forms whose page is the next step of their flow.
	loginSteps = []string{loginPath, newPasswordPath, passkeyPath, factorPath, setupPath, consentPath, federation.ConsumerPath}
	// pagesWithFields are the forms whose page is at their own address, with pageFields as its query.
	pagesWithFields = []string{ResetPath, NewAccountPath, VerifyPath, forgotPath, signUpPath}
	pageFields      = []string{"page", "link", "flow", "client_id", "to"}
)

// isProviderResponse reports whether the request's query is a provider's response, which works only once, like a form.
func (x *pageRequest) isProviderResponse() bool {
	return strings.HasPrefix(x.relativePath(), federation.CallbackPath)
}

// address returns what the browser's address bar shows for this request, without the tenant's prefix.
func (x *pageRequest) address() string {
	return x.relativePath() + "?" + string(x.URI().QueryString())
}

// noteAddress records where the request's address leads, if a GET of it could not show the page that is being sent.
func (x *pageRequest) noteAddress() error {
	if !x.IsPost() && !x.isProviderResponse() || x.readCookie(flowCookie) == "" { // a note would replace the cookie that is not sent
		return nil
	}
	to, err := x.findAddressOfPage()
	if to == "" || err != nil {
		return err
	}
	if len(to) > maxNotedAddress {
		to = x.findWayBack().URL
	}
	return addressNote.write(x, x.address(), to)
}

// findAddressOfPage returns the address at which a GET goes on from the request's form, or "".
func (x *pageRequest) findAddressOfPage() (string, error) {
	path := x.relativePath()
	if flow := x.currentFlow(); flow != "" && (slices.Contains(loginSteps, path) || x.isProviderResponse()) {
		seen, err := x.describeSession()
		return x.continueURL(flow) + "&" + seenParam + "=" + seen, err
	}
	if !slices.Contains(pagesWithFields, path) {
		return "", nil
	}

	query := url.Values{"ui_locales": {x.lang}}
	for _, name := range pageFields {
		if value := x.form.Get(name); value != "" {
			query.Set(name, value)
		}
	}
	return x.tenantPath(path) + "?" + query.Encode(), nil
}

// followAddressNote redirects a GET of the address that a refused form has left. It reports whether it has done so.
func (x *pageRequest) followAddressNote() (bool, error) {
	if x.IsPost() || len(x.URI().QueryString()) > 0 && !x.isProviderResponse() || x.readCookie(addressNote.cookie) == "" {
		return false, nil
	}
	to, err := addressNote.read(x, x.address())
	if to != "" {
		x.redirectTo(to)
	}
	return to != "", err
}

// withFormAddresses adds a GET route for each address at which routes have only a form. route builds it.
func withFormAddresses(
	routes []httpapi.Route, route func(method, path string, read state.Freshness, serve func(*pageRequest) error) httpapi.Route,
) []httpapi.Route {
	for _, form := range slices.Clone(routes) {
		if !slices.ContainsFunc(routes, func(r httpapi.Route) bool { return r.Method == "GET" && r.Path == form.Path }) {
			routes = append(routes, route("GET", form.Path, state.Local, leaveFormAddress))
		}
	}
	return routes
}

var errSAMLBinding = oauth.InvalidRequest.With("a SAML response must be posted; set the provider to the binding HTTP-POST").
	ShownAs("refusal.provider_response")

// leaveFormAddress handles a GET of a form's address for which the browser has no note.
func leaveFormAddress(x *pageRequest) error {
	if x.form.Has("SAMLResponse") || x.form.Has("SAMLart") {
		return errSAMLBinding
	}
	return x.redirectToPage(AccountPath)
}
