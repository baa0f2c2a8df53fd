package apiimport

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// schemeKind says how sure it is that a security scheme stands for an access token.
type schemeKind int

const (
	otherScheme  schemeKind = iota
	oauthScheme             // OAuth or OpenID Connect
	bearerScheme            // any bearer token, such as a personal one
	headerScheme            // a key in Authorization, which is all that version 2 can say of a bearer token
)

func kindOf(scheme value) schemeKind {
	says := func(member, text string) bool { return strings.EqualFold(scheme.get(member).text(), text) }
	const atAmazon = "x-amazon-apigateway-authtype"
	switch {
	case says("type", "oauth2"), says("type", "openIdConnect"):
		return oauthScheme
	case says("type", "http") && says("scheme", "bearer"):
		return bearerScheme
	case says(atAmazon, "awsSigv4"), says(atAmazon, "custom"): // written as a key in Authorization, but policies or code decide
	case says("type", "apiKey") && says("in", "header") && says("name", "Authorization"):
		return headerScheme
	}
	return otherScheme
}

// asksForScopes reports whether a security requirement names a scope.
func (c *converter) asksForScopes(requirement value) bool {
	for _, scopes := range requirement.members() {
		if len(scopes.items()) > 0 {
			return true
		}
	}
	return false
}

// convertScheme returns what a scheme demands apart from the scopes that at lists. wouldVoidScopes is true if its
// requirement has no scopes, and an alternative has some.
func (c *converter) convertScheme(at value, name string, wouldVoidScopes bool) rule {
	elsewhere := false
	if _, ok := c.standIns[name]; !ok {
		name, elsewhere = c.resolveSchemeName(name)
	}
	if _, ok := c.standIns[name]; ok || elsewhere {
		return c.requireStandIn(at, name)
	}

	if !c.schemes.has(name) {
		at.fail("the document does not define this security scheme; define it; or say with the option schemes which scope stands in for it")
	}
	scheme := c.schemes.get(name).resolve()
	return c.convertKind(at, name, scheme, wouldVoidScopes).and(at, c.convertSchemeExtensions(scheme))
}

// convertKind is convertScheme for a scheme of the document, without its extensions.
func (c *converter) convertKind(at value, name string, scheme value, wouldVoidScopes bool) rule {
	switch kind := kindOf(scheme); {
	case kind == oauthScheme && c.isWSO2 && name == "default": // WSO2 writes the implicit flow for every grant
		return anyToken
	case kind == oauthScheme:
		return convertFlows(at, name, scheme)
	case wouldVoidScopes && c.tokenSchemes > 1:
	case kind == bearerScheme:
		return anyToken
	case kind == headerScheme && c.tokenSchemes == 1:
		scheme.note("a key in the Authorization header is taken to be an access token")
		return anyToken
	}
	return c.requireStandIn(at, name)
}

// resolveSchemeName returns the name among the components for a scheme that a requirement names by URI (OpenAPI 3.2
// §4.30). isElsewhere is true for a URI that leads to none of them, such as one of another file, which is never read.
func (c *converter) resolveSchemeName(key string) (name string, isElsewhere bool) {
	if c.schemes.has(key) || !strings.ContainsAny(key, "#/:") {
		return key, false
	}
	document, fragment, _ := strings.Cut(key, "#")
	pointer, _ := url.PathUnescape(fragment) // "" is found nowhere
	name, isComponent := strings.CutPrefix(pointer, "/components/securitySchemes/")
	if !isComponent || document != "" && document != c.root.get("$self").text() {
		return key, true
	}
	return pointerEscapes.Replace(name), false
}

// convertFlows returns the rule for whose tokens can meet a requirement, by the flows that offer its scopes.
func convertFlows(at value, name string, scheme value) rule {
	var ofClients, ofUsers []value
	add := func(grant string, flow value) {
		if grant == "clientCredentials" || grant == "application" {
			ofClients = append(ofClients, flow)
		} else if grant != "" && !strings.HasPrefix(grant, "x-") {
			ofUsers = append(ofUsers, flow)
		}
	}
	add(scheme.get("flow").text(), scheme) // as in version 2
	for grant, flow := range scheme.get("flows").members() {
		add(grant, flow)
	}

	offers := func(flows []value, scope string) bool {
		return slices.ContainsFunc(flows, func(flow value) bool { return flow.get("scopes").isObject() && flow.get("scopes").has(scope) })
	}
	limitedTo := func(flows, others []value) bool {
		onlyThere := func(scope string) bool { return offers(flows, scope) && !offers(others, scope) }
		return len(flows) > 0 && len(others) == 0 || slices.ContainsFunc(at.texts(), onlyThere)
	}

	switch {
	case limitedTo(ofUsers, ofClients):
		at.note(fmt.Sprintf("only flows with a user meet this requirement, so it is for users only; to admit clients too, use the option schemes %.100s=", name))
		return anyUser
	case limitedTo(ofClients, ofUsers):
		noteClientsOnly(at)
	}
	return anyToken
}

func noteClientsOnly(at value) {
	at.note("this is meant for clients that act for themselves, but a user's token with the same scopes passes too; require a scope that users do not get")
}
