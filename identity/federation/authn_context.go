package federation

import (
	"math"
	"slices"

	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/saml"
)

// classPrefix begins the names of the classes in saml-authn-context-2.0-os §3.4.
const classPrefix = "urn:oasis:names:tc:SAML:2.0:ac:classes:"

// authnClass is a SAML authentication context class that Keyraft can assert.
type authnClass struct {
	name     string
	method   string // the amr value that the session must have; "": any login
	strength int    // orders the classes for the comparisons minimum, better and maximum
}

// authnClasses returns the SAML authentication context classes that Keyraft can assert, strongest first. If a
// service provider requests no class, it gets the first one that matches how the user signed in.
func authnClasses() []authnClass {
	return []authnClass{
		{"https://refeds.org/profile/mfa", identity.AMRFactors, 3},
		{"http://schemas.microsoft.com/claims/multipleauthn", identity.AMRFactors, 3},
		{"urn:keyraft:acr:2fa", identity.AMRFactors, 3},
		{classPrefix + "PasswordProtectedTransport", identity.AMRPassword, 2},
		{classPrefix + "Kerberos", identity.AMRWindows, 2},
		{"urn:federation:authentication:windows", identity.AMRWindows, 2},
		{classPrefix + "Password", identity.AMRPassword, 1},
		{classPrefix + "unspecified", "", 0},
		{"urn:keyraft:acr:1fa", "", 0},
	}
}

// acceptedClasses returns the classes of authnClasses that satisfy a RequestedAuthnContext, the most
// preferred first (SAML core §3.3.2.2.1). It ignores unknown classes, because their strength is unknown.
func acceptedClasses(asked *saml.RequestedContext) (out []string) {
	if asked == nil {
		return nil
	}

	all := authnClasses()
	weakest := math.MaxInt
	strongest := -1
	var classes []string
	for _, name := range asked.Classes {
		i := slices.IndexFunc(all, func(c authnClass) bool { return c.name == name })
		if i >= 0 && !slices.Contains(classes, name) {
			classes = append(classes, name)
			weakest = min(weakest, all[i].strength)
			strongest = max(strongest, all[i].strength)
		}
	}

	// An application may compare only the name, so a class that it named comes before an equally good class.
	if asked.Comparison == "exact" || asked.Comparison == "minimum" {
		out = slices.Clone(classes)
	}
	for _, c := range all {
		fits := false
		switch asked.Comparison {
		case "minimum":
			fits = c.strength >= weakest
		case "better":
			fits = c.strength > weakest
		case "maximum":
			fits = c.strength <= strongest
		}
		if fits && !slices.Contains(out, c.name) {
			out = append(out, c.name)
		}
	}
	return out
}

// contextClass returns the SAML authentication context class to assert for a login with the methods in amr.
// It returns "" if the login satisfies none of the classes that the request asks for.
func (w *SSORequest) contextClass(amr []string) string {
	var held []string
	for _, c := range authnClasses() {
		if c.method == "" || slices.Contains(amr, c.method) {
			held = append(held, c.name)
		}
	}
	if len(w.Classes) == 0 {
		return held[0]
	}
	for _, name := range w.Classes {
		if slices.Contains(held, name) {
			return name
		}
	}
	return ""
}

// Need is what a user must do to satisfy the authentication context that an application requested.
type Need uint8

// The login step that a user must still complete to satisfy a SAML request, as returned by
// SSORequest.LoginNeed.
const (
	NeedNothing    Need = iota // the login is sufficient
	NeedPassword               // sign in with a password
	NeedFactor                 // pass a second factor
	NeedTicket                 // sign in with a Kerberos ticket
	NeedImpossible             // the tenant offers no login that the application accepts
)

// LoginNeed returns the login step that is still needed to satisfy the authentication context that the SAML
// request asks for. amr lists the methods that the user has signed in with, and is empty if nobody is signed
// in. tickets says whether the tenant accepts Kerberos tickets from browsers.
func (w *SSORequest) LoginNeed(amr []string, tickets bool) Need {
	accepts := func(method string) bool { return w.contextClass([]string{method}) != "" }
	switch {
	case w.contextClass(amr) != "":
		return NeedNothing
	case accepts(identity.AMRFactors) && slices.Contains(amr, identity.AMRExternal): // the user may have no password here
		return NeedFactor
	case accepts(identity.AMRPassword):
		return NeedPassword
	case accepts(identity.AMRFactors):
		return NeedFactor
	case tickets && accepts(identity.AMRWindows):
		return NeedTicket
	}
	return NeedImpossible
}
