package apiimport

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/match"
)

// The members that are converted, or that have no bearing on access.
var (
	rootMembers = strings.Fields(`openapi swagger info servers host basePath schemes paths security securityDefinitions components
		definitions parameters responses consumes produces tags externalDocs webhooks jsonSchemaDialect $self x-wso2-security
		x-wso2-auth-header`)
	pathMembers      = strings.Fields("$ref summary description servers parameters")
	operationMembers = strings.Fields(`$ref security servers summary description operationId tags externalDocs parameters requestBody
		responses callbacks deprecated consumes produces schemes x-scope x-auth-type`)
	methods = strings.Fields("get put post delete options head patch trace query")
)

var (
	knownVersion   = lazyregexp.New(`^(2(\.0)?|3\.[0-2](\..*)?)$`)
	serverURL      = lazyregexp.New(`^(?:([^/]*//)(?:[^/?#]*@)?([^/?#]*))?([^?#]*)`) // scheme, host, path
	serverVariable = lazyregexp.New(`\{[^{}]*\}`)
)

func (c *converter) convertOpenAPI() {
	root, info := c.root, c.root.get("info")
	version := root.get("openapi")
	c.schemes = root.get("components").get("securitySchemes")
	if !root.has("openapi") {
		version, c.schemes = root.get("swagger"), root.get("securityDefinitions")
	}
	if !knownVersion.MatchString(version.text()) {
		version.fail("the import reads the OpenAPI versions 2.0 and 3.0 to 3.2")
	}

	forKong := false
	for name := range root.members() {
		forKong = forKong || strings.HasPrefix(name, "x-kong-")
		c.isWSO2 = c.isWSO2 || strings.HasPrefix(name, "x-wso2-")
	}

	address, base := c.findServer()
	c.Settings = map[string]string{
		"version": versionOf(info.get("version")), "address": address, "context": base, "title": lineOf(info.find("title")),
		"description": cmp.Or(descriptionOf(info.get("description"), MaxDescription), descriptionOf(info.get("summary"), MaxDescription)),
	}
	contact := info.find("contact")
	c.readContact(contact.find("name"), contact.find("email"), contact.find("url"), root.find("externalDocs", "url"))

	if forKong && address != "" {
		root.get("servers").note("for Kong, this is the backend; give the catalogue an address with the option address")
		c.Settings["address"] = ""
	}
	if root.has("x-wso2-basePath") { // the servers may then be the backend
		c.Settings["context"], c.Settings["address"] = c.contextInWSO2(root.get("x-wso2-basePath")), ""
	}
	if c.isWSO2 {
		c.Settings["token_header"] = tokenHeaderOf(root.get("x-wso2-auth-header"))
	}

	c.announce(nameOf(info.get("title").text()))
	c.readScopes()
	c.ofDocument = c.convertExtensions(root, rootMembers)
	for _, paths := range []value{root.get("paths"), root.get("x-ms-paths")} {
		for path, item := range paths.members() {
			if !strings.HasPrefix(path, "x-") {
				c.convertPathItem(item, base, c.convertPath(item, path))
			}
		}
	}
	if len(c.operations) == 0 { // an API without operations allows every path
		root.get("paths").fail("the document has no operations")
	}
}

// findServer returns the API's address, which may be "", and its context.
func (c *converter) findServer() (address, base string) {
	at := c.root.get("host")
	if c.root.has("openapi") {
		at = c.root.get("servers")
		address, base = readServers(at)
	} else if base = checkContext(c.root.get("basePath"), c.root.get("basePath").text()); at.text() != "" {
		address = "https://" + at.text() + base
		if schemes := c.root.get("schemes").texts(); len(schemes) > 0 && !slices.Contains(schemes, "https") {
			address = schemes[0] + "://" + at.text() + base
		}
	}
	if address != "" && !IsAddress(address) {
		at.note("this is no address for the catalogue; give one with the option address")
		address = ""
	}
	return address, base
}

// readServers returns the address and context of the first server in a list.
func readServers(list value) (address, base string) {
	for i, server := range list.items() {
		text := serverVariable.ReplaceAllStringFunc(server.get("url").text(), func(variable string) string {
			if definition := server.get("variables").get(strings.Trim(variable, "{}")); definition.has("default") {
				return definition.get("default").text()
			}
			return variable
		})
		parts := serverURL.FindStringSubmatch(text)
		if i > 0 {
			if strings.Trim(parts[3], "/") != strings.Trim(base, "/") {
				server.note("this server has another context than the first, which is the one that counts")
			}
			continue
		}
		if base = checkContext(server.get("url"), strings.TrimPrefix(parts[3], ".")); parts[1] != "" {
			address = parts[1] + parts[2] + base
		}
	}
	return address, base
}

func (c *converter) readScopes() {
	for _, scheme := range c.schemes.members() {
		if scheme = scheme.resolve(); kindOf(scheme) != otherScheme {
			c.tokenSchemes++
		}

		flows := []value{scheme} // as in version 2
		for name, flow := range scheme.get("flows").members() {
			if !strings.HasPrefix(name, "x-") {
				flows = append(flows, flow)
			}
		}

		for _, flow := range flows {
			if scopes := flow.get("scopes"); scopes.isObject() {
				for name, description := range scopes.members() {
					if !description.isObject() { // an extension
						c.addScope(description, name, Scope{Description: descriptionOf(description, maxText)})
					}
				}
			}
			for name, roles := range flow.get("x-scopes-bindings").members() {
				c.addScope(roles, name, Scope{Roles: rolesOf(roles)})
			}
		}
	}

	for _, scope := range c.root.get("x-wso2-security").get("apim").get("x-wso2-scopes").items() {
		name := scope.get("key").text()
		c.addScope(scope, name, Scope{Description: descriptionOf(scope.get("description"), maxText), Roles: rolesOf(scope.get("roles"))})
	}
}

func (c *converter) addScope(at value, name string, scope Scope) {
	scope.Description = cmp.Or(c.Scopes[name].Description, scope.Description)
	scope.Roles = slices.Compact(slices.Sorted(slices.Values(append(scope.Roles, c.Scopes[name].Roles...))))
	if c.Scopes[name] = scope; len(scope.Roles) > maxList {
		at.fail("at most 100 names")
	}
}

func (c *converter) convertPathItem(item value, base string, path template) {
	item = item.resolve()
	ofPath := c.ofDocument
	for name, member := range item.members() {
		if strings.HasPrefix(name, "x-") {
			ofPath = ofPath.and(member, c.convertExtension(name, member))
		}
	}

	convert := func(method string, at value) {
		o := operation{at: at, item: item, method: strings.ToUpper(method), template: path}
		at = at.required().resolve()
		o.rule = c.findRule(at).and(at, ofPath)

		servers := at.get("servers")
		if len(servers.items()) == 0 {
			servers = item.get("servers")
		}
		switch _, ownBase := readServers(servers); {
		case len(servers.items()) == 0:
		case match.IsBelow(ownBase, base):
			o.path = ownBase[len(base):] + o.path
			o.meant = ownBase[len(base):] + o.meant
		default:
			servers.note("this server lies outside the API's context, so the operation is closed")
			o.rule = rule{}
		}
		c.addOperation(o)
	}

	for name, member := range item.members() {
		switch {
		case slices.Contains(methods, name):
			convert(name, member)
		case name == "x-amazon-apigateway-any-method":
			convert("", member)
		case name == "additionalOperations":
			for method, at := range member.members() {
				convert(method, at)
			}
		case strings.HasPrefix(name, "x-"), slices.Contains(pathMembers, name):
		default:
			member.fail("a path has no such member; write methods in lower case, and security inside each of them")
		}
	}
}

// findRule returns the rule of an operation.
func (c *converter) findRule(at value) (r rule) {
	exempt := c.isWSO2 && strings.EqualFold(at.get("x-auth-type").text(), "None")
	switch {
	case exempt:
		r = public
	case at.has("security"):
		r = c.convertSecurity(at.get("security"))
	case c.root.has("security"):
		r = c.convertSecurity(c.root.get("security"))
	default: // OpenAPI reads this as public, but many documents just do not describe their security
		at.note("the document names no security for this operation, so it needs a valid token")
		r = anyToken
	}

	if scope := at.get("x-scope"); !exempt && scope.isList() {
		r = r.and(scope, allOf(scope, scope.texts()...))
	} else if !exempt && scope.text() != "" {
		r = r.and(scope, allOf(scope, scope.text()))
	}
	if tls := c.root.get("x-wso2-mutual-ssl"); tls.text() != "" && !strings.EqualFold(tls.text(), "optional") {
		r = r.and(tls, c.requireStandIn(tls, "mutualssl"))
	}
	if authType := at.get("x-auth-type"); !strings.EqualFold(authType.text(), "None") {
		r = r.and(authType, convertAuthType(authType))
	} else if !exempt {
		noteUnknown("x-auth-type", authType)
	}

	return r.and(at, c.convertExtensions(at, operationMembers))
}

// convertSecurity converts a list of Security Requirement Objects (OpenAPI 3.1 §4.8.30). A request must meet one of
// them, with all of its schemes and scopes.
func (c *converter) convertSecurity(list value) (r rule) {
	requirements := list.required().items()
	if len(requirements) == 0 {
		return public
	}
	asksForScopes := slices.ContainsFunc(requirements, c.asksForScopes)
	for _, requirement := range requirements {
		all, wouldVoidScopes := public, asksForScopes && !c.asksForScopes(requirement)
		for name, scopes := range requirement.required().members() {
			all = all.and(scopes, c.convertScheme(scopes, name, wouldVoidScopes)).and(scopes, allOf(scopes, scopes.required().texts()...))
		}
		r = r.or(requirement, all)
	}
	return r
}
