package apiimport

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/match"
)

// projectMembers lists the members of api.yaml that are converted, or that have no bearing on access.
var projectMembers = strings.Fields(`name description context version type lifeCycleStatus securityScheme scopes operations keyManagers
	audiences advertiseInfo id provider tags categories businessInformation createdTime lastUpdatedTime lastUpdatedTimestamp hasThumbnail
	cacheTimeout responseCachingEnabled isRevision revisionId revisionedApiId enableStore transport endpointImplementationType
	gatewayVendor gatewayType organizationId additionalProperties additionalPropertiesMap websubSubscriptionConfiguration
	displayName subscriptionAvailability subtypeConfiguration workflowStatus target verb authType usedProductIds
	authorizationHeader visibility visibleRoles policies endpointConfig isDefaultVersion`)

// NoSubscribers is the detail of a note that every api.yaml gets.
const NoSubscribers = "the file does not list the applications that are subscribed at WSO2; subscribe them here too"

// convertProject converts the member data of apictl's api.yaml.
func (c *converter) convertProject(data value) {
	c.isWSO2 = true
	if !slices.Contains([]string{"", "HTTP", "SOAP", "SOAPTOREST"}, data.get("type").text()) {
		data.get("type").fail("only an API with HTTP methods and paths can be imported")
	}

	c.readProjectSettings(data)
	c.announce(data.get("name").text())
	if protocols := data.get("transport").texts(); len(protocols) > 0 && !slices.Contains(protocols, "http") {
		data.get("transport").note("its transport was only HTTPS; let callers reach the gateway only over TLS")
	}

	for _, entry := range data.get("scopes").items() {
		scope := entry.get("scope").required()
		c.addScope(scope, scope.get("name").text(), Scope{
			DisplayName: shorten(scope.get("displayName").text(), maxName), Description: descriptionOf(scope.get("description"), maxText),
			Roles: rolesOf(scope.get("bindings")),
		})
	}

	transport, credential := c.readProjectSchemes(data.get("securityScheme"))
	transport = transport.and(data, c.convertPolicies(data))
	for _, at := range data.get("operations").items() {
		target := at.get("target")
		o := operation{at: at, method: strings.ToUpper(at.get("verb").text()), template: c.convertPath(target, target.text()), rule: transport}
		if !slices.Contains(methods, strings.ToLower(o.method)) {
			at.get("verb").fail("this must be an HTTP method")
		}
		if !strings.EqualFold(at.get("authType").text(), "None") {
			o.rule = o.and(at, credential).and(at, anyOf(at.get("scopes"))).and(at, convertAuthType(at.get("authType")))
		}
		o.rule = o.and(at, c.convertPolicies(at))
		noteProjectMembers(at)
		c.addOperation(o)
	}

	if len(c.operations) == 0 && c.root.has(definitionMember) {
		c.convertDefinition(c.root.get(definitionMember), transport, credential)
	} else if len(c.operations) == 0 {
		data.get("operations").fail("the file lists no operations; import the project's folder, with its Definitions/swagger.yaml")
	}

	if setting := data.get("isDefaultVersion"); !isUnset(setting, 0) {
		setting.note("there is no default version here, so callers who leave the version out of the path get 404; let them add it")
	}
	data.note(NoSubscribers)
	noteProjectMembers(data)
}

func (c *converter) readProjectSettings(data value) {
	c.Settings = map[string]string{
		"version": versionOf(data.get("version").required()), "description": descriptionOf(data.get("description"), MaxDescription),
		"address": "", "enabled": "", "api_keys": "", "key_managers": "", "audience": "", "deprecated": "",
		"token_header": tokenHeaderOf(data.get("authorizationHeader")),
	}
	c.Settings["context"] = c.contextInWSO2(data.get("context").required())
	c.Settings["visibility"] = readVisibility(data)
	c.Settings["plans"] = readTiers(data.get("policies"))

	owners, kind := data.find("businessInformation"), "technicalOwner"
	if owners.find(kind+"Email").prose(maxName) == "" && owners.find("businessOwnerEmail").prose(maxName) != "" {
		kind = "businessOwner"
	}
	c.readContact(owners.find(kind), owners.find(kind+"Email"), value{}, value{})
	delete(c.Settings, "contact_url") // the format has neither
	delete(c.Settings, "documentation_url")

	c.readEndpoints(data.get("endpointConfig"))
	if address := data.get("advertiseInfo").get("apiExternalProductionEndpoint").text(); IsAddress(address) {
		c.Settings["address"] = address
	}

	switch status := data.get("lifeCycleStatus"); strings.ToUpper(status.text()) {
	case "":
		delete(c.Settings, "enabled") // or else it would enable an API that an earlier document has blocked
		delete(c.Settings, "deprecated")
	case "PUBLISHED":
	case "CREATED":
		status.note("this is a draft, so only its subscribers see it in the catalogue")
		c.Settings["visibility"] = toSubscribers
	case "DEPRECATED":
		c.Settings["deprecated"] = "true"
	case "PROTOTYPED":
		status.note("there is no such state here, so the API is treated as published")
	default:
		c.Settings["enabled"] = "false"
	}

	if names := data.get("keyManagers").texts(); !slices.Contains(names, "all") {
		if i := slices.Index(names, "Resident Key Manager"); i >= 0 {
			names[i] = match.Resident
		}
		c.Settings["key_managers"] = strings.Join(names, "\n")
	}
	if audiences := data.get("audiences").texts(); !slices.Contains(audiences, "all") {
		c.Settings["audience"] = strings.Join(audiences, "\n")
	}
}

// readEndpoints sets the backends. Sandbox keys work only at an API that has one for them, as they do at WSO2.
func (c *converter) readEndpoints(config value) {
	c.Settings["backend"], c.Settings["sandbox_backend"], c.Settings["sandbox"] = "", "", ""
	kind := config.find("endpoint_type").prose(maxName)
	if !slices.Contains([]string{"", "http", "address", "failover", "load_balance"}, kind) {
		config.note("this type of endpoint is not converted; give the API a backend yourself")
		return
	}
	c.Settings["backend"] = readEndpoint(config.find("production_endpoints"))
	if c.Settings["sandbox_backend"] = readEndpoint(config.find("sandbox_endpoints")); c.Settings["sandbox_backend"] != "" {
		c.Settings["sandbox"] = "true"
	}
	if kind == "failover" || kind == "load_balance" {
		config.note("an API has one backend for each key type, so it gets the first; name a load balancer instead")
	}
	for _, keys := range []string{"production", "sandbox"} {
		if security := config.find("endpoint_security", keys, "enabled"); security.prose(maxName) == "true" {
			security.note("the backend's credential is not converted; give it to the gateways, in their setting backend_credential_file")
		}
	}
}

// readEndpoint returns the address of an endpoint, or of the first in a list. It always has a path, because WSO2 removes the context.
func readEndpoint(at value) string {
	if at.isList() && len(at.items()) > 0 {
		at = at.items()[0]
	}
	address := at.find("url").prose(maxText)
	backend, err := match.ParseBackend(address)
	switch {
	case address == "":
		return ""
	case err != nil || strings.ContainsAny(address, "{}"):
		at.note("this endpoint is no plain URL, so it is not converted; give the API a backend yourself")
		return ""
	case backend.Path == "":
		return address + "/"
	}
	return address
}

// readTiers returns the setting plans for an API's subscription tiers. Unlimited alone needs no plan, and among others it
// comes last, because the first plan is the default.
func readTiers(policies value) string {
	const unlimited = "Unlimited"
	all := policies.texts()
	limited := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return name == unlimited })
	if len(limited) > 0 && len(limited) < len(all) {
		limited = append(limited, unlimited)
	}
	return strings.Join(limited, "\n")
}

const (
	toSubscribers = "subscribers"
	toRoles       = "roles"
)

// readVisibility returns the setting visibility. PRIVATE means all users of the tenant, who are all that see our catalogue.
func readVisibility(data value) string {
	switch roles := rolesOf(data.get("visibleRoles")); strings.ToUpper(data.get("visibility").text()) {
	case "", "PUBLIC", "PRIVATE":
		return ""
	case "RESTRICTED":
		if len(roles) > 0 {
			return VisibilityOf(toRoles, slices.Compact(slices.Sorted(slices.Values(roles))))
		}
	}
	data.get("visibility").note("this names nobody who may see the API, so only its subscribers do")
	return toSubscribers
}

// VisibilityOf returns the setting visibility of a Definition, such as "roles clerk, partner". It is one setting, so that a merge
// cannot take the kind from one side and the roles from the other.
func VisibilityOf(kind string, roles []string) string {
	if kind == "all" {
		return ""
	}
	return strings.TrimSpace(kind + " " + strings.Join(roles, ", "))
}

// ParseVisibility reverses VisibilityOf for a document's setting, whose roles have no commas.
func ParseVisibility(setting string) (kind string, roles []string) {
	kind, list, hasRoles := strings.Cut(setting, " ")
	if hasRoles {
		roles = strings.Split(list, ", ")
	}
	return kind, roles
}

// contextInWSO2 returns the path at which a WSO2 gateway serves an API. It appends the version, unless that is in it.
func (c *converter) contextInWSO2(at value) string {
	context, version := checkContext(at, at.text()), c.Settings["version"]
	if strings.Contains(context, "{version}") || strings.Contains(context+"/", "/"+version+"/") || version == "" {
		return context
	}
	return context + "/{version}"
}

// readProjectSchemes returns what every request needs, and what those for a protected operation need too.
func (c *converter) readProjectSchemes(list value) (transport, credential rule) {
	names := list.texts()
	if transport = public; slices.Contains(names, "mutualssl_mandatory") {
		transport = c.requireStandIn(list, "mutualssl")
	}
	if !slices.Contains(names, "api_key") {
		c.Settings["api_keys"] = "false"
	}
	if len(names) == 0 || slices.Contains(names, "oauth2") {
		credential = anyToken
	}
	for _, name := range names {
		if name != "oauth2" && !strings.HasSuffix(name, "_mandatory") && !strings.HasSuffix(name, "_optional") {
			credential = credential.or(list, c.requireStandIn(list, name))
		}
	}
	return transport, credential
}

// anyOf returns the rule for an operation's scopes, of which WSO2 requires one.
func anyOf(list value) (r rule) {
	scopes := list.texts()
	if len(scopes) == 0 {
		return anyToken
	}
	for _, scope := range scopes {
		r = r.or(list, allOf(list, scope))
	}
	return r
}

// rolesOf reads a list of roles, or a text with commas between them.
func rolesOf(v value) (roles []string) {
	items := []value{v}
	if v.isList() {
		items = v.items()
	}
	for _, item := range items {
		for role := range strings.SplitSeq(item.text(), ",") {
			if role = strings.TrimSpace(role); role != "" {
				roles = append(roles, role)
			}
		}
	}
	return roles
}

var authTypeSpellings = strings.NewReplacer("_", " ", "%20", " ", "%26", "&")

// convertAuthType returns what an authType other than None adds to the other requirements of its operation.
func convertAuthType(v value) rule {
	switch authTypeSpellings.Replace(strings.ToLower(v.text())) {
	case "", "any", "application & application user":
		return public
	case "application user":
		return anyUser
	case "application":
		noteClientsOnly(v)
		return anyToken
	}
	v.note("this type of authentication is not known, so the operation is closed")
	return rule{}
}

// tokenHeaderOf returns the setting token_header for the header from which WSO2 takes an API's tokens.
func tokenHeaderOf(v value) string {
	if strings.EqualFold(v.text(), "Authorization") {
		return ""
	}
	return v.text()
}

func noteProjectMembers(v value) {
	for name, member := range v.members() {
		if !slices.Contains(projectMembers, name) && !isUnset(member, 1) {
			noteUnknown(name, member)
		}
	}
}

// isUnset reports whether a value, down to the given depth, says only what WSO2 writes for an unused feature.
func isUnset(v value, depth int) bool {
	var parts []value
	switch {
	case v.isList():
		parts = v.items()
	case v.isObject():
		for _, member := range v.members() {
			parts = append(parts, member)
		}
	default:
		return slices.Contains([]string{"", "false", "NONE", "PUBLIC", "Unlimited", "Authorization", "ApiKey"}, v.text())
	}
	return !slices.ContainsFunc(parts, func(part value) bool { return depth == 0 || !isUnset(part, depth-1) })
}
