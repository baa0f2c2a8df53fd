package adminapi

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

const mcpServer = `"kind":"mcp","audience":"https://mcp.example/mcp",`

func operations(list string) string { return `"operations":[` + list + `]` }

// newAPIChecker returns a function that checks the members of a new API, as an operator sends them.
func newAPIChecker(t *testing.T) func(members string) (*apiBody, error) {
	v := teststate.New(t, func(b *state.Batch) {
		b.PutCluster(&state.Cluster{Issuer: "https://sts.example"})
		b.PutTenant(&state.Tenant{Id: "default"})
	})
	return func(members string) (in *apiBody, err error) {
		require.NoError(t, json.Unmarshal([]byte("{"+members+"}"), &in), members)
		return in, checkAPI(&request{now: time.Now, view: v, tenant: "default", caller: &access.Caller{Operator: true}}, "orders", in)
	}
}

func TestAPIsThatCannotWorkAreRefused(t *testing.T) {
	t.Parallel()
	check := newAPIChecker(t)
	for _, tt := range []struct{ name, members, field, advice string }{
		{"the kind is unknown", `"kind":"grpc"`, "kind", ""},
		{"an audience is empty", `"audience":[""]`, "audience", ""},
		{"a typ has no audience to apply to", `"access_token_typ":"JWT"`, "access_token_typ", "set audience"},
		{"the way to subscribe is unknown", `"subscription":"all"`, "subscription", ""},
		{"a role limits an open API", `"subscription":"open","subscription_role":"boss"`, "subscription_role", "self_service"},
		{"no key manager is chosen", `"key_managers":[]`, "key_managers", "disable it"},
		{"a key manager is named twice", `"key_managers":["resident","resident"]`, "key_managers", ""},
		{"the header for keys has another meaning", `"api_key_header":"X-Key,X_Forwarded_For"`, "api_key_header", ""},
		{"the parameter for keys is that for tokens", `"api_key_query":"access_token"`, "api_key_query", ""},
		{"none is taken for no header", `"token_header":"none"`, "token_header", ""},
		{"the header for tokens has another meaning", `"token_header":"Cookie"`, "token_header", ""},
		{"the backend's audience could be another tenant's", `"backend_audience":"acme/orders"`, "backend_audience", "TENANT/API"},

		{"the context is no path", `"context":"orders"`, "context", ""},
		{"the context has a wildcard", `"context":"/orders/*"`, "context", ""},
		{"the context lacks its version", `"context":"/a/{version}"`, "version", "set a version"},
		{"the version has a slash", `"version":"a/b"`, "version", ""},
		{"the version gives the context a parameter", `"context":"/{version}","version":"bank;x"`, "version", "fit for a path"},
		{"it gives it an escaped parameter", `"context":"/{version}","version":"bank%3Bx"`, "version", "fit for a path"},
		{"it gives it a dot segment", `"context":"/{version}","version":".."`, "version", "fit for a path"},
		{"it gives it a wildcard", `"context":"/{version}","version":"*"`, "version", "fit for a path"},

		{"a wildcard is part of a segment", operations(`{"path":"/a*"}`), "operations[0]", ""},
		{"a parameter is written as in Express", operations(`{"path":"/:id"}`), "operations[0]", "{id}"},
		{"a parameter is written as in Flask", operations(`{"path":"/<int:id>/pay"}`), "operations[0]", "{id}"},
		{"a method lacks a letter", operations(`{"method":"DELTE","path":"/"}`), "operations[0]", "DELETE"},
		{"a method has two letters swapped", operations(`{"method":"PSOT","path":"/"}`), "operations[0]", "POST"},
		{"a path is repeated for every method", operations(`{"path":"/a"},{"path":"/a","method":"*"}`), "operations[1]", "twice"},
		{"it is repeated with another parameter", operations(`{"path":"/{id}"},{"path":"/{name}/"}`), "operations[1]", "twice"},
		{"it is repeated with an escape", operations(`{"path":"/{id}:cancel"},{"path":"/{other}%3Acancel"}`), "operations[1]", "twice"},
		{"a path repeats the context, and so falls to a wider rule", `"context":"/a",` + operations(`{"path":"/*"},{"path":"/a/{id}"}`),
			"operations[1]", "relative to the context"},
		{"a scope has a space", operations(`{"path":"/a","scopes":["a b"]}`), "operations[0].scopes", ""},
		{"a set of scopes is empty", operations(`{"path":"/a","scope_sets":[[]]}`), "operations[0].scope_sets", ""},
		{"there are both scopes and sets", operations(`{"path":"/a","scope_sets":[["a"]],"scopes":["b"]}`), "operations[0]", "only one"},
		{"a public operation has sets", operations(`{"path":"/a","scope_sets":[["a"]],"public":true}`), "operations[0]", "only one"},
		{"a public operation is closed", operations(`{"path":"/a","closed":true,"public":true}`), "operations[0]", "only one"},
		{"a public operation has scopes", operations(`{"path":"/a","scopes":["a"],"public":true}`), "operations[0].public", ""},
		{"a public operation is for users only", operations(`{"path":"/a","users_only":true,"public":true}`), "operations[0].users_only", ""},

		{"an HTTP API has server-wide scopes", `"scopes":["a"]`, "scopes", "set kind"},
		{"an HTTP API has a rule for a tool", operations(`{"tool":"a"}`), "operations", "set kind"},
		{"an MCP server has no address", `"kind":"mcp"`, "audience", ""},
		{"its address is no URL", `"kind":"mcp","audience":"orders"`, "audience", ""},
		{"its address has a query", `"kind":"mcp","audience":"https://a.example/mcp?x"`, "audience", ""},
		{"its addresses have different paths", `"kind":"mcp","audience":["https://a.example/a","https://a.example/b"]`, "audience", "same path"},
		{"its address is our own", `"kind":"mcp","audience":"https://STS.example/"`, "audience", "Keyraft itself"},
		{"it needs one of our scopes", mcpServer + `"scopes":["keyraft:admin"]`, "scopes", ""},
		{"a rule has a tool and a path", mcpServer + operations(`{"tool":"a","path":"/a"}`), "operations[0]", ""},
		{"a wildcard stands within a tool's name", mcpServer + operations(`{"tool":"a*b"}`), "operations[0]", ""},
		{"a name has no MCP method", mcpServer + operations(`{"mcp_name":"a"}`), "operations[0]", ""},
		{"its MCP method takes no name", mcpServer + operations(`{"mcp_method":"tools/list","mcp_name":"a"}`), "operations[0]", ""},
		{"an MCP method is mistyped", mcpServer + operations(`{"mcp_method":"tool/call"}`), "operations[0]", "tools/call"},
		{"all tools have two rules", mcpServer + operations(`{"tool":"*"},{"mcp_method":"tools/call"}`), "operations[1]", "twice"},
		{"a public wildcard covers the server", mcpServer + operations(`{"tool":"a"},{"path":"/*","public":true}`), "operations", "public"},
		{"its calls are public", mcpServer + operations(`{"tool":"a","scopes":["a"]},{"method":"POST","path":"/","public":true}`),
			"operations", "public"},
		{"its events are public", mcpServer + operations(`{"method":"GET","path":"/","public":true}`), "operations", "public"},
	} {
		_, err := check(tt.members)
		problem, _ := httpapi.AsProblem(err)
		field, advice, _ := strings.Cut(problem.Detail, ": ")
		assert.Equal(t, 400, problem.Status, "%s: %v", tt.name, err)
		assert.Equal(t, tt.field, field, tt.name)
		assert.Contains(t, advice, tt.advice, tt.name)
	}
}

func TestAPIsThatCanWorkAreAccepted(t *testing.T) {
	t.Parallel()
	check := newAPIChecker(t)
	for _, tt := range []struct{ name, members, warning string }{
		{"the version has dots", `"context":"/{version}","version":"1.0.0"`, ""},
		{"a method is far from all known ones", operations(`{"method":"PROPFIND","path":"/"}`), ""},
		{"a path has a rule for each method", operations(`{"method":"GET","path":"/a"},{"path":"/a"}`), ""},
		{"an MCP server has another public path", mcpServer + `"scopes":["a"],` + operations(`{"path":"/health","public":true}`), ""},
		{"an MCP server has no scope", mcpServer + operations(``), "give the server a scope"},
		{"a path repeats the context, but no wider rule takes its calls", `"context":"/b",` + operations(`{"path":"/b/{id}"}`),
			"matches /b/b/{id}"},
		{"a word may be meant as a parameter", operations(`{"path":"/$metadata"}`), "matches only itself"},
	} {
		in, err := check(tt.members)
		require.NoError(t, err, tt.name)
		warnings := strings.Join(warnOfAPI(in.toRecord("default", "orders")), "\n")
		assert.Equal(t, tt.warning == "", warnings == "", "%s: %s", tt.name, warnings)
		assert.Contains(t, warnings, tt.warning, tt.name)
	}
}
