package apiimport

import (
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

var (
	// restrictingName matches the extensions by which other gateways and frameworks decide who may call.
	restrictingName = lazyregexp.New(`(?i)auth($|[^o]|ori)|secur|scope|permission|role|polic|\bacls?\b|access|admin|private|` +
		`interceptor|audience|plugin|middleware|guard|restrict|(allow|white|deny|black|block)[-_]?list|^x-apisix-(vars|script|remote)`)
	// restrictingMember matches further names that do so inside an extension.
	restrictingMember = lazyregexp.New(`(?i)jwt|oidc|openid|^(disabled|hidden|block|deny|vars|remote_addrs?)$|^(gateway|java)script$`)
	// descriptiveName matches what holds examples, documentation or the way to the backend. The names in there decide nothing.
	descriptiveName = lazyregexp.New(`(?i)example|sample|snippet|\bdocs?\b|documentation|readme|schema|definition|param|response|` +
		`header|cors|webhook|integration|backend|upstream|endpoint`)
	// trustedHeader matches the headers from which a backend may learn who calls.
	trustedHeader = lazyregexp.New(`(?i)user|tenant|group|client|consumer|caller|account|identity|key|token|secret|jwt|internal`)
	// pluginList matches the extensions that hold APISIX's plugins by name.
	pluginList = lazyregexp.New(`^x-(apisix|adc)-plugins$`)
	// notableName matches those that are worth a note, but keep nobody out.
	notableName = lazyregexp.New(`(?i)internal|throttl|limit|^x-kong-.*-defaults$`)

	// mildExtensions have a restricting name, but keep nobody out.
	mildExtensions = strings.Fields(`x-wso2-disable-security x-amazon-apigateway-security-policy x-kong-plugin-rate-limiting
		x-kong-plugin-rate-limiting-advanced x-kong-plugin-request-validator x-kong-plugin-request-size-limiting`)
	schemeMembers = strings.Fields("x-scopes-bindings x-amazon-apigateway-authtype")

	harmlessKongPlugins = strings.Fields(`cors correlation-id prometheus opentelemetry zipkin datadog statsd file-log http-log tcp-log
		udp-log syslog loggly kafka-log proxy-cache proxy-cache-advanced acme statsd-advanced solace-log app-dynamics`)
	harmlessAPISIXPlugins = strings.Fields(`cors request-id prometheus opentelemetry zipkin skywalking datadog file-logger http-logger
		tcp-logger udp-logger kafka-logger loki-logger syslog loggly gzip brotli proxy-cache clickhouse-logger elasticsearch-logger
		error-log-logger google-cloud-logging rocketmq-logger skywalking-logger sls-logger splunk-hec-logging tencent-cloud-cls lago
		log-rotate node-status server-info`)
	mildAPISIXPlugins = strings.Fields("limit-count limit-req limit-conn request-validation client-control")
)

// IsHarmlessKongPlugin reports whether a plugin of Kong has no say in who may call, or in what the caller gets.
func IsHarmlessKongPlugin(name string) bool { return slices.Contains(harmlessKongPlugins, name) }

// IsHarmlessAPISIXPlugin is IsHarmlessKongPlugin for APISIX.
func IsHarmlessAPISIXPlugin(name string) bool { return slices.Contains(harmlessAPISIXPlugins, name) }

// AdviceOnCORS says what to do in place of another gateway's settings for CORS.
const AdviceOnCORS = "list their origins in the API's allowed_origins"

// noteUnknown reports a member that is not converted.
func noteUnknown(name string, member value) {
	if strings.Contains(strings.ToLower(name), "cors") {
		member.note(fmt.Sprintf("%.100s is not converted, so calls from web pages at other origins fail; %s", name, AdviceOnCORS))
		return
	}
	member.note(fmt.Sprintf("%.100s is not converted; if it limits access, set that limit yourself", name))
}

// convertExtensions returns what the members of an object demand, apart from the known ones.
func (c *converter) convertExtensions(at value, known []string) rule {
	all := public
	for name, member := range at.members() {
		if !slices.Contains(known, name) {
			all = all.and(member, c.convertExtension(name, member))
		}
	}
	return all
}

// convertSchemeExtensions is convertExtensions for a security scheme, where every extension is worth a note.
func (c *converter) convertSchemeExtensions(scheme value) rule {
	all := public
	for name, member := range scheme.members() {
		switch {
		case !strings.HasPrefix(name, "x-"), slices.Contains(schemeMembers, name):
		case restrictingName.MatchString(name), holdsRestriction(name, member, maxNesting):
			all = all.and(member, c.convertExtension(name, member))
		default:
			noteUnknown(name, member)
		}
	}
	return all
}

func (c *converter) convertExtension(name string, member value) rule {
	if pluginList.MatchString(name) && member.isObject() {
		all := public
		for plugin, settings := range member.members() {
			all = all.and(settings, c.convertAPISIXPlugin(name+"."+plugin, plugin, settings))
		}
		return all
	}
	if plugin, found := strings.CutPrefix(name, "x-adc-plugin-"); found {
		return c.convertAPISIXPlugin(name, plugin, member)
	}

	plugin, isPlugin := strings.CutPrefix(name, "x-kong-plugin-")
	off := isUnset(member, 1)
	if isPlugin { // it needs no settings
		off = isSwitchedOff(member)
	} else if off && restrictingName.MatchString(name) {
		off = !holdsRestriction(name, member, maxNesting)
	}
	mild := slices.Contains(mildExtensions, name) || isPlugin && IsHarmlessKongPlugin(plugin)

	switch {
	case !strings.HasPrefix(name, "x-"): // it may be a mistyped restriction, but nothing has enforced it
		noteUnknown(name, member)
	case !restrictingName.MatchString(name):
		if holdsRestriction(name, member, maxNesting) {
			return c.closeUnlessChecked(name, member)
		}
		if notableName.MatchString(name) {
			noteUnknown(name, member)
		}
	case off, mild:
		noteUnknown(name, member)
	case name == "x-wso2-application-security" && slices.Contains(member.find("security-types").texts(), "oauth2"):
	case strings.HasPrefix(name, "x-kong-") && strings.HasSuffix(name, "-openid-connect") && asksOnlyForScopes(member):
		return convertKongScopes(member.find("config", "scopes_required"))
	default:
		return c.closeUnlessChecked(name, member)
	}
	return public
}

// convertAPISIXPlugin returns what a plugin demands. name is the one for its stand-in.
func (c *converter) convertAPISIXPlugin(name, plugin string, settings value) rule {
	off := settings.find("_meta", "disable").prose(maxName) == "true" || settings.find("disable").prose(maxName) == "true"
	if off || IsHarmlessAPISIXPlugin(plugin) || slices.Contains(mildAPISIXPlugins, plugin) {
		noteUnknown(name, settings)
		return public
	}
	return c.closeUnlessChecked(name, settings)
}

// maxNesting is how deep the search for a restriction goes into an extension.
const maxNesting = 8

func isSwitchedOff(v value) bool { return v.find("enabled").prose(maxName) == "false" }

// holdsRestriction reports whether the value with this name has a member that may limit access. Tyk, Kusk, Zuplo and others keep
// all their settings in one extension.
func holdsRestriction(name string, v value, depth int) bool {
	if name == "x-apisix-status" {
		return v.prose(maxName) == "0" // a disabled route
	}
	if depth == 0 || descriptiveName.MatchString(name) {
		return false
	}

	if v.isList() {
		return slices.ContainsFunc(v.items(), func(item value) bool { return holdsRestriction("", item, depth-1) })
	}
	if !v.isObject() {
		return false
	}

	for inner, member := range v.members() {
		if inner == "security" && member.isList() { // OpenAPI's own field, which counts where an alias puts it
			continue
		}
		if descriptiveName.MatchString(inner) || isSwitchedOff(member) {
			continue
		}

		bare := member.isObject() && len(member.node.Content) == 0 // a plugin needs no settings
		mayRestrict := restrictingName.MatchString(inner) || restrictingMember.MatchString(inner)
		if mayRestrict && (bare || !isUnset(member, 1)) {
			return true
		}
		if holdsRestriction(inner, member, depth-1) {
			return true
		}
	}
	return false
}

// closeUnlessChecked returns the rule for a restriction that is not understood. It admits nobody until it has a stand-in.
func (c *converter) closeUnlessChecked(name string, at value) rule {
	switch scope, found := c.standIns[name]; {
	case !found:
		at.note(fmt.Sprintf("%.100s is not converted and may limit access, so what it covers is closed; to open that, use the option "+
			"schemes %.100[1]s=SCOPE, or leave the scope empty", name))
		return rule{}
	case scope != "":
		return allOf(at, strings.Fields(scope)...)
	}
	return public
}

// asksOnlyForScopes reports whether the settings of Kong's plugin openid-connect demand nothing of a valid token but scopes.
func asksOnlyForScopes(plugin value) bool {
	if !plugin.isObject() || plugin.has("$ref") || plugin.find("config", "$ref").node != nil {
		return false
	}

	for name, setting := range plugin.get("config").members() {
		demands := strings.HasSuffix(name, "_required") || strings.HasSuffix(name, "_claim") || name == "domains"
		if demands && name != "scopes_required" && !isUnset(setting, 1) {
			return false
		}
	}
	return true
}

// convertKongScopes returns the rule for scopes_required, whose items are alternatives, each with spaces between its scopes.
func convertKongScopes(list value) (r rule) {
	sets := list.texts()
	if len(sets) == 0 {
		return anyToken
	}
	list.note("the scopes of Kong's plugin openid-connect are required, but its other settings are not converted")
	for _, set := range sets {
		r = r.or(list, allOf(list, strings.Fields(set)...))
	}
	return r
}

// convertPolicies returns what WSO2's policies for requests demand. They are code, so only those that write a log or add a
// header are known.
func (c *converter) convertPolicies(at value) rule {
	all := public
	add := func(policy value, name string) {
		header := policy.find("parameters", "headerName").prose(maxName)
		mayGuard := header == "" || restrictingName.MatchString(header) || trustedHeader.MatchString(header) // a caller could now forge it
		switch _, hasStandIn := c.standIns[name]; {
		case slices.Contains([]string{"addLogMessage", "log_in_message", "debug_in_flow"}, name):
		case name == "addHeader" && !mayGuard && !hasStandIn:
			policy.note(fmt.Sprintf("the policy addHeader is left out, so callers decide what the backend gets in the header %.100q; "+
				"if it needs that header, let a proxy set it", header))
		default:
			all = all.and(policy, c.closeUnlessChecked(name, policy))
		}
	}
	for _, policy := range slices.Concat(at.find("apiPolicies", "request").items(), at.find("operationPolicies", "request").items()) {
		add(policy, policy.get("policyName").text())
	}
	for _, policy := range at.get("mediationPolicies").items() {
		if strings.EqualFold(policy.get("type").text(), "in") {
			add(policy, policy.get("name").text())
		}
	}
	return all
}
