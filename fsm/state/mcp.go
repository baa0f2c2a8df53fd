package state

import (
	"slices"
)

// KindMCP is the kind of an API that is a server of the Model Context Protocol.
const KindMCP = "mcp"

// IsMCP reports whether the API is an MCP server.
func (a *API) IsMCP() bool { return a.GetKind() == KindMCP }

// mcpScopes returns the scopes that the token endpoint offers for an MCP server, or nil for any other API.
func (a *API) mcpScopes() *MCPScopes {
	if !a.IsMCP() {
		return nil
	}
	return &MCPScopes{ServerWide: a.GetScopes(), All: a.AllScopes()}
}

// IsMCPScope reports whether a rule of one of the tenant's enabled MCP servers names one of the scopes. It reads
// only memory, but visits the audiences of all the tenant's APIs.
func (v *View) IsMCPScope(tenant string, scopes ...string) bool {
	found := false
	treeOf(v).Root().WalkPrefix(appendKey(nil, tableAudienceRules, tenant, ruleOfAPI), func(_ []byte, rule any) bool {
		all := rule.(*AudienceRule).GetMcp().GetAll()
		found = len(all) > 0 && slices.ContainsFunc(scopes, func(scope string) bool { return slices.Contains(all, scope) })
		return found
	})
	return found
}

// AllScopes returns the scopes that the API and its operations name, sorted.
func (a *API) AllScopes() []string {
	all := slices.Clone(a.GetScopes())
	for _, r := range a.GetOperations() {
		all = append(all, r.allScopes()...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func (r *Operation) allScopes() []string {
	return slices.Concat(append(r.ListScopeSets(), r.GetScopes())...)
}

// ListScopeSets returns the operation's scope sets as plain lists.
func (r *Operation) ListScopeSets() (sets [][]string) {
	for _, set := range r.GetScopeSets() {
		sets = append(sets, set.GetScopes())
	}
	return sets
}
