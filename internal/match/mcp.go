package match

import (
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/keyraft/keyraft/internal/oauth"
)

// BadMCPRequest is the verdict for a request whose MCP headers or body do not clearly name its operation.
const BadMCPRequest Verdict = "bad_mcp_request"

// MCPServer makes an API a server of the Model Context Protocol (ADR 25). The API's Audience lists the server's
// addresses, and its Scopes are the server-wide rule.
type MCPServer struct {
	Rules []MCPRule
}

// MCPRule lists the scopes that an MCP operation needs in addition to the server-wide scopes.
type MCPRule struct {
	Method string   // such as tools/call
	Name   string   // a tool, a prompt or a resource's URI; * at the end matches the rest; "": any
	Scopes []string // a token needs all of these
}

// Check validates the rule's method and name. The error explains how to fix it.
func (r *MCPRule) Check() error {
	switch {
	case !isWord(r.Method) || strings.Contains(r.Method, "*"):
		return errors.New("mcp_method must be one MCP method, such as tools/call")
	case r.Name == "" || r.Name == "*":
		return nil
	case nameMember(r.Method) == "":
		return errors.New("only tools/call, prompts/get and resources/read have a name; leave mcp_name out")
	case !isNamePattern(r.Name):
		return errors.New("write the name as plain text of at most 1000 bytes; * may only be its last character")
	case r.namesResource() && strings.Contains(r.Name, "?"):
		return errors.New("leave the query out of the resource's URI, because a caller can write it in many ways")
	case r.namesResource() && !isURIPattern(r.Name):
		return errors.New("write the resource's URI in canonical form, such as file:///hr/pay, and a template as file:///hr/*")
	}
	return nil
}

// isNamePattern reports whether name is plain text, with a wildcard at most at its end.
func isNamePattern(name string) bool {
	return isClearName(name) && len(name) <= maxPath && !strings.HasPrefix(name, "=?") &&
		!strings.Contains(strings.TrimSuffix(name, "*"), "*")
}

func isURIPattern(name string) bool {
	if strings.ContainsAny(name, "{}") {
		return false
	}
	if prefix, open := strings.CutSuffix(name, "*"); open {
		return beginsCanonicalURI(prefix)
	}
	return isCanonicalURI(name)
}

func (r MCPRule) namesResource() bool {
	return strings.EqualFold(r.Method, resourcesRead) && r.Name != "" && r.Name != "*"
}

// rank returns how closely the rule fits a call: -1 if not at all, and most for the whole name.
func (r *MCPRule) rank(call mcpCall) int {
	prefix, open := strings.CutSuffix(r.Name, "*")
	switch {
	case r.Method != call.method:
		return -1
	case r.Name == "" || open && strings.HasPrefix(call.name, prefix):
		return len(prefix)
	case r.Name == call.name && !call.partial:
		return wholeName
	}
	return -1
}

const wholeName = maxMCPName + 1 // the rank of a rule that names the call exactly

// normalizeName returns the form in which a server compares a name or a URI after it has parsed it.
func normalizeName(name string) string {
	return decodeAll(oauth.NormalizeAudience(strings.TrimSpace(name)))
}

// mcpRoutes holds what is derived from the rules of an MCP server.
type mcpRoutes struct {
	once      sync.Once
	normal    []MCPRule // the rules in the form of normalizeName
	folded    []MCPRule // the same in lower case
	strictest []string  // the server-wide scopes and those of all MCP rules
	audiences []string  // each address with and without a slash at its end
	scopes    []string  // every scope that a rule names
}

func (a *API) mcpRoutes() *mcpRoutes {
	t := &a.routes.mcp
	t.once.Do(func() {
		t.audiences = oauth.WithAndWithoutSlash(a.Audience)
		for _, r := range a.MCP.Rules {
			method, name := strings.ToLower(r.Method), normalizeName(r.Name)
			t.normal = append(t.normal, MCPRule{Method: method, Name: name, Scopes: r.Scopes})
			t.folded = append(t.folded, MCPRule{Method: method, Name: foldCase(name), Scopes: r.Scopes})
			t.scopes = appendMissing(t.scopes, r.Scopes...)
		}
		t.strictest = slices.Clip(appendMissing(slices.Clip(a.Scopes), t.scopes...))
		for _, r := range a.Operations {
			t.scopes = appendMissing(t.scopes, r.Scopes...)
		}
	})
	return t
}

func appendMissing(list []string, items ...string) []string {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}

// appendRuleScopes appends the scopes of the rules that fit a call most closely, unless their rank is below
// floor, and returns that rank. For a partial name, it adds every rule that the whole name might meet.
func appendRuleScopes(needs []string, rules []MCPRule, call mcpCall, floor int) (all []string, best int) {
	best = -1
	for i := range rules {
		best = max(best, rules[i].rank(call))
	}
	for i := range rules {
		mayFit := call.partial && rules[i].Method == call.method && strings.HasPrefix(rules[i].Name, call.name)
		if mayFit || best >= floor && rules[i].rank(call) == best {
			needs = appendMissing(needs, rules[i].Scopes...)
		}
	}
	return needs, best
}

// appendLooseScopes is appendRuleScopes for a server that may ignore a URI's query, or a slash at its end.
func appendLooseScopes(needs []string, rules []MCPRule, call mcpCall) []string {
	needs, rank := appendRuleScopes(needs, rules, call, 0)
	if call.method != resourcesRead || call.partial {
		return needs
	}
	bare, _, _ := strings.Cut(call.name, "?")
	if bare = strings.TrimSuffix(bare, "/"); bare != call.name {
		needs, _ = appendRuleScopes(needs, rules, mcpCall{method: resourcesRead, name: bare}, 0)
	}
	for i := range rules {
		name := strings.TrimSuffix(rules[i].Name, "*")
		rest, fits := strings.CutPrefix(call.name, strings.TrimSuffix(name, "/")) // the name is decoded, so it may have a ? itself
		if rest = strings.TrimPrefix(rest, "/"); fits && (rest == "" || rest[0] == '?') {
			needs, _ = appendRuleScopes(needs, rules, mcpCall{method: resourcesRead, name: name}, rank+1)
		}
	}
	return needs
}

// appendCallScopes appends the scopes of one call. Another spelling of its name must not avoid a rule.
func (a *API) appendCallScopes(needs []string, call mcpCall) []string {
	needs, rank := appendRuleScopes(needs, a.MCP.Rules, call, 0)
	if rank == wholeName {
		return needs
	}
	written := call
	call.method = strings.ToLower(call.method)
	call.name = normalizeName(call.name)
	if call.method == resourcesRead {
		needs = appendLooseScopes(needs, a.mcpRoutes().normal, call)
	}
	call.name = foldCase(call.name)
	folded, floor := a.mcpRoutes().folded, -1 // the rank that the rule of the written name has among these
	for i := range folded {
		if rank >= 0 && a.MCP.Rules[i].rank(written) == rank {
			floor = max(floor, folded[i].rank(call))
		}
	}
	for i := range folded { // a server may respell only a part of the name, which then meets any closer rule
		if folded[i].rank(call) > floor {
			needs = appendMissing(needs, folded[i].Scopes...)
		}
	}
	return appendLooseScopes(needs, folded, call)
}

// MCPScopes returns the server-wide scopes of an MCP server, followed by those of the operations that r names. If
// the request does not clearly name its operations, problem says why, and needs has only the server-wide scopes.
// The API must be an MCP server in a Table. Do not modify the result.
func (a *API) MCPScopes(r Request) (needs []string, problem string) {
	needs = slices.Clip(a.Scopes)
	calls, problem := r.MCP.listCalls(a.MCP, r.Method, make([]mcpCall, 0, 3))
	for _, call := range calls {
		if strings.EqualFold(call.method, resourcesRead) && !call.partial && !a.MCP.acceptsURI(call.name) {
			return slices.Clip(a.Scopes), "servers read this URI in different ways; send it in canonical form, such as file:///folder/name"
		}
		needs = a.appendCallScopes(needs, call)
	}
	return needs, problem
}

// checkMCP is CheckScopes for an MCP server. If scopes are missing, needs lists what the client must ask for:
// all scopes of the request, and the server's other scopes that the token already has. Some clients ask for
// exactly this list, and would otherwise lose the scopes of earlier tools.
func (a *API) checkMCP(scope string, r Request) (needs []string, v Verdict) {
	needs, problem := a.MCPScopes(r)
	if problem != "" {
		return nil, BadMCPRequest
	}
	if r.mayHideCalls() {
		needs = a.mcpRoutes().strictest
	}
	ofPath, v := a.checkOperations(scope, r)
	if v != Allowed && v != InsufficientScope {
		return nil, v
	}
	if v == Allowed && !slices.ContainsFunc(needs, func(name string) bool { return !hasScope(scope, name) }) {
		return nil, Allowed
	}
	needs = appendMissing(needs, ofPath...)
	for _, name := range a.mcpRoutes().scopes {
		if hasScope(scope, name) {
			needs = appendMissing(needs, name)
		}
	}
	return needs, InsufficientScope
}

// mcpIndex lists the MCP servers of each tenant. It is built at its first use.
type mcpIndex struct {
	once     sync.Once
	byTenant map[string][]*API
}

// MCPServers returns the tenant's APIs that are MCP servers, including disabled ones, in unspecified order. The
// caller must not modify the result.
func (t *Table) MCPServers(tenant string) []*API {
	if t.mcp == nil {
		return nil
	}
	t.mcp.once.Do(func() {
		t.mcp.byTenant = map[string][]*API{}
		t.EachAPI(func(a *API) bool {
			if a.MCP != nil && t.API(a.Tenant, a.Name) == a {
				t.mcp.byTenant[a.Tenant] = append(t.mcp.byTenant[a.Tenant], a)
			}
			return true
		})
	})
	if own := t.mcp.byTenant[""]; len(own) > 0 && tenant != "" {
		return slices.Concat(own, t.mcp.byTenant[tenant])
	}
	return t.mcp.byTenant[tenant]
}
