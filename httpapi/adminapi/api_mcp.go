package adminapi

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

const (
	kindHTTP     = "http" // the default kind of an API
	maxAddresses = 10     // of one MCP server
	// maxMCPScopes limits the different scopes of one MCP server, so that a challenge with all of them stays usable.
	maxMCPScopes = 200
)

// isMCPRule reports whether the operation names an MCP method instead of a path.
func (x *apiOperation) isMCPRule() bool { return x.MCPMethod != "" || x.MCPName != "" || x.Tool != "" }

// checkKind validates the members that belong to an MCP server, and sets its default context.
func (r *request) checkKind(name string, in *apiBody) error {
	if in.Kind == kindHTTP {
		in.Kind = ""
	}
	switch {
	case in.Kind != "" && in.Kind != state.KindMCP:
		return invalidField("kind", `must be "http" or "mcp"`)
	case in.Kind == "" && len(in.Scopes) > 0:
		return invalidField("scopes", `only an MCP server has server-wide scopes; set kind to "mcp", or add an operation with the path /*`)
	case in.Kind == "" && slices.ContainsFunc(in.Operations, func(x apiOperation) bool { return x.isMCPRule() }):
		return invalidField("operations", `only an MCP server has rules for tools and MCP methods; set kind to "mcp"`)
	case in.Kind == "":
		return nil
	}
	if err := r.checkAddresses(in.Audience); err != nil {
		return err
	}
	// A context that came from the old address follows the new one.
	stored, err := r.view.API(r.tenant, name)
	if err != nil {
		return err
	}

	old := r.ownVersion(stored)
	if in.Context == "" || old.IsMCP() && in.Context == contextOf(old.GetAudience()[0]) {
		in.Context = contextOf(in.Audience[0])
	}
	return in.checkMCPRules()
}

// contextOf returns the path of an MCP server's address, without a slash at its end.
func contextOf(address string) string {
	_, path := oauth.SplitAddress(address)
	return strings.TrimSuffix(path, "/")
}

// checkAddresses validates the audience of an MCP server (RFC 9728 §1.2).
func (r *request) checkAddresses(addresses []string) error {
	if len(addresses) == 0 || len(addresses) > maxAddresses {
		return invalidField("audience", "an MCP server needs 1 to %d addresses, such as https://mcp.example.com/mcp", maxAddresses)
	}
	for _, address := range addresses {
		u, err := url.Parse(address)
		_, path := oauth.SplitAddress(address)
		webURL := err == nil && oauth.ValidAudience(address) &&
			(u.Scheme == "https" || u.Scheme == "http") &&
			u.Hostname() != "" && u.User == nil
		if !webURL || strings.ContainsAny(address, "?{}*") || (&match.Operation{Path: cmp.Or(path, "/")}).Check() != nil {
			return invalidField("audience", "the address of an MCP server is an https or http URL without user, query and fragment")
		}
		if contextOf(address) != contextOf(addresses[0]) {
			return invalidField("audience", "all addresses of an MCP server must have the same path")
		}
		// Every API without an audience accepts tokens for the issuer, and would accept the server's scopes.
		if r.isIssuer(address) {
			return invalidField("audience", "this is the address of Keyraft itself; give the address of the MCP server")
		}
	}
	return nil
}

func (in *apiBody) checkMCPRules() error {
	all := map[string]bool{}
	if err := checkMCPScopes("scopes", in.Scopes, all); err != nil {
		return err
	}

	seen := map[[2]string]bool{}
	for i, x := range in.Operations {
		field := fmt.Sprintf("operations[%d]", i)
		if err := checkMCPScopes(field+".scopes", x.Scopes, all); err != nil {
			return err
		}
		if x.ScopeSets != nil || x.Closed && x.isMCPRule() {
			return invalidField(field, "an MCP server has no scope_sets, and only its paths can be closed; use scopes")
		}

		if !x.isMCPRule() {
			continue
		}
		if x.UsersOnly {
			return invalidField(field+".users_only", "only a path can be for users only; to limit the whole server, use the path /*")
		}

		rule := match.MCPRule{Method: x.MCPMethod, Name: x.MCPName}
		if x.Tool != "" {
			rule = match.MCPRule{Method: match.ToolsCall, Name: x.Tool}
		}
		if x.Method != "" || x.Path != "" || x.Public || x.Tool != "" && x.MCPMethod+x.MCPName != "" {
			return invalidField(field, "an operation has either tool, or mcp_method and mcp_name, or method and path; only a path can be public")
		}
		if err := rule.Check(); err != nil {
			return invalidField(field, "%s", err)
		}

		at := [2]string{rule.Method, cmp.Or(rule.Name, "*")}
		if seen[at] {
			return invalidField(field, "this MCP method and name appear twice")
		}
		seen[at] = true
	}
	return nil
}

// checkMCPScopes validates a list of scopes and adds them to all, the scopes of the whole server.
func checkMCPScopes(field string, scopes []string, all map[string]bool) error {
	if err := checkList(field, scopes); err != nil {
		return err
	}
	for _, scope := range scopes {
		all[scope] = true
		switch {
		case !oauth.ValidScope(scope):
			return invalidField(field, "at most 100 scopes, of printable ASCII without spaces, quotes and backslashes")
		case scope == "offline_access" || strings.HasPrefix(scope, oauth.OwnScopes):
			return invalidField(field, "an MCP server cannot require the scope %s; choose another name", scope)
		case len(all) > maxMCPScopes:
			return invalidField(field, "an MCP server can have at most %d different scopes", maxMCPScopes)
		}
	}
	return nil
}

// checkPublishedMCP validates an MCP server in the form that gateways get. All other checks must have passed.
func (in *apiBody) checkPublishedMCP(tenant, name string) error {
	if in.Kind != state.KindMCP {
		return nil
	}

	form := gatewayform.API(in.toRecord(tenant, name))
	api := form.BuildRules()
	api.Disabled = false
	if _, err := new(match.Table).WithChange(match.Change{APIs: []*match.API{api}}); err != nil {
		return err
	}

	// GET reads the events of a session, and DELETE ends it.
	api.MCP = nil // only its paths count here
	isPublic := func(method string) bool {
		return api.IsPublic(match.Request{Method: method, URL: in.Audience[0]})
	}
	if slices.ContainsFunc([]string{"POST", "GET", "DELETE"}, isPublic) {
		return invalidField("operations", "a public operation covers the MCP server's address, so no rule would apply; make only other paths public")
	}
	return nil
}

// isIssuer reports whether audience is a spelling of the issuer of any tenant.
func (r *request) isIssuer(audience string) bool {
	return slices.ContainsFunc(oauth.WithAndWithoutSlash([]string{oauth.NormalizeAudience(audience)}), func(form string) bool {
		_, found := tokens.TenantOf(r.view, form)
		return found
	})
}
