package clients

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// asksOnlyForMCPScopes reports whether a registration names a scope of an MCP server, and no scope that the
// client may register. MCP clients register with the scopes of the server's challenge. Such a registration
// counts as one without scope: the client gets a server's scopes with each authorization request (ADR 25).
func asksOnlyForMCPScopes(v *state.View, tenant, scope string, allowed []string, old *state.Client) bool {
	names, err := oauth.SplitScope(scope)
	if err != nil {
		return false
	}
	kept, _ := splitAllowed(names, allowed, old.GetScopes())
	isOwn := func(name string) bool { return strings.HasPrefix(name, oauth.OwnScopes) }
	return len(kept) == 0 && !slices.ContainsFunc(names, isOwn) && v.IsMCPScope(tenant, names...)
}
