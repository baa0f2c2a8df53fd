package match

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func newMCPServer(t testing.TB) *API {
	t.Helper()
	table, err := New(nil,
		[]API{{Name: "shop", Scopes: []string{"use"}, Audience: []string{"https://mcp.example/mcp"}, MCP: &MCPServer{Rules: []MCPRule{
			{ToolsCall, "", []string{"write"}},
			{ToolsCall, "search", nil},
			{ToolsCall, "delete", []string{"admin", "audit"}},
			{ToolsCall, "löschen", []string{"admin"}},
			{ToolsCall, "get_*", []string{"read"}},
			{"resources/read", "file:///secret/*", []string{"secret"}},
			{"resources/read", "docs://plan", []string{"secret"}},
			{"resources/read", "file:///secret/open/*", nil},
			{"resources/read", "docs://why/a%3Fb", []string{"secret"}},
			{"prompts/get", "review", []string{"audit"}},
			{"logging/setLevel", "", []string{"logs"}},
		}}, Operations: []Operation{{Path: "/*"}, {Path: "/health", Public: true}}}})
	require.NoError(t, err)
	return table.API("", "shop")
}

func encodeName(name string) string {
	return encodedPrefix + base64.StdEncoding.EncodeToString([]byte(name)) + encodedSuffix
}

// withHeaders returns a request with headers written as "Name: value", separated by "|".
func withHeaders(headers string) (m *MCPRequest) {
	for line := range strings.SplitSeq(headers, "|") {
		if name, value, _ := strings.Cut(line, ":"); IsMCPHeader(name) {
			m = m.WithHeader(name, value)
		}
	}
	return m
}

// askScopes returns what a token without scopes is told to ask for, or "refused".
func askScopes(api *API, m *MCPRequest) string {
	needs, verdict := api.CheckScopes("", Request{Method: "POST", MCP: m, TrustMCPHeaders: true})
	if verdict == BadMCPRequest {
		return "refused"
	}
	return strings.Join(needs, " ")
}

func TestMCPHeadersSelectTheRule(t *testing.T) {
	t.Parallel()
	const call, read = "Mcp-Method: tools/call|Mcp-Name: ", "Mcp-Method: resources/read|Mcp-Name: "
	api := newMCPServer(t)

	for want, requests := range map[string][]string{
		"use": {"", "MCP-Protocol-Version: 2025-11-25", "Mcp-Param-Region: a|Mcp-Param-Region: b",
			"mcp-method: tools/list", call + "search", read + "file:///open/a"},
		"use write":             {call + "other", call + "SEARCH", call + encodeName("a,b")},
		"use admin audit":       {call + "delete", call + encodeName("delete"), call + "delete|MCP-Protocol-Version: 2025-03-26"},
		"use write admin audit": {call + "Delete", call + encodeName(" delete ")},
		"use admin":             {call + encodeName("löschen")},
		"use read":              {call + "get_order"},
		"use logs":              {"Mcp-Method: logging/setLevel", "Mcp-Method: logging/setlevel"},
		"use secret":            {read + "file:///secret/a", read + "file:///%73ecret/a"},
		"refused": {
			"MCP-Protocol-Version: 2026-07-28", "MCP-Protocol-Version: 2027-01-01", "MCP-Protocol-Version: 1", "MCP-Protocol-Version: 2025-11-25,2026-07-28",
			"Mcp-Method: tools/call", "Mcp-Name: delete", "Mcp-Method:", call, "Mcp-Method: tools/list,tools/call",
			"Mcp-Method: " + encodeName("tools/call"),
			call + "search|Mcp-Name: delete", call + "search,delete", read + "file:///open/a,file:///secret/a", call + "search|Mcp_Name: delete",
			call + "search|Mcp.Name: delete",
			call + "löschen", call + "=?BASE64?ZGVsZXRl?=", call + "=?base64?ZGVsZXRl", call + "=?base64?ZGVs ZXRl?=",
			call + "=?base64?YQ?=", call + "=?base64?YR==?=",
			call + encodeName(""), call + encodeName("\ufeffdelete"), call + encodeName("delete\x00"), call + encodeName("delete\xff"),
		},
	} {
		for _, headers := range requests {
			assert.Equal(t, want, askScopes(api, withHeaders(headers)), "%q", headers)
		}
	}

	_, v := api.CheckScopes("use", Request{Method: "GET", MCP: withHeaders("MCP-Protocol-Version: 2026-07-28")})
	assert.Equal(t, Allowed, v, "a GET needs no Mcp-Method")

	needs, v := api.CheckScopes("foreign read admin use", Request{MCP: NewMCPRequest(ToolsCall, "delete")})
	assert.Equal(t, InsufficientScope, v, "a token with one of two scopes")
	assert.Equal(t, []string{"use", "admin", "audit", "read"}, needs, "a token with one of two scopes")
}

const deleteBody = `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"delete","arguments":{"name":"a","Name":"b"}}}`

func TestMCPBodiesSelectTheRule(t *testing.T) {
	t.Parallel()
	const modern = "MCP-Protocol-Version: 2026-07-28"
	api := newMCPServer(t)

	for _, tt := range []struct{ headers, body, want string }{
		{"", deleteBody, "use admin audit"},
		{"", `{"m\u0065thod":"tools\/call","params":{"name":"d\u0065lete"}}`, "use admin audit"},
		{"", ` [{"method":"ping"},` + deleteBody + `,{"method":"tools/call","params":{"name":"get_a"}}]`, "use admin audit read"},
		{"", `{"id":1,"result":{}}`, "use"},
		{modern, `{"method":"notifications/cancelled"}`, "use"},
		{modern + "|Mcp-Method: tools/call|Mcp-Name: " + encodeName("delete"), deleteBody, "use admin audit"},
		{"Mcp-Method: resources/read|Mcp-Name: geo:1,2", `{"method":"resources/read","params":{"uri":"geo:1,2"}}`, "use"},
		{modern, deleteBody, "refused"},
		{"Mcp-Method: tools/call|Mcp-Name: search", deleteBody, "refused"},
		{"Mcp-Method: tools/list", deleteBody, "refused"},
		{"Mcp-Method: ping", `[{"method":"ping"},` + deleteBody + `]`, "refused"},
		{"", `{"method":"tools/call","params":{"name":"delete","name":"search"}}`, "refused"},
		{"", `{"method":"tools/call","params":{"name":"search","Name":"delete"}}`, "refused"},
		{"", `{"method":"tools/call","params":{"name":"search"},"paramſ":{"name":"delete"}}`, "refused"},
		{"", `{"method":"tools/call","params":{"name\u0000":"delete","name":"search"}}`, "refused"},
		{"", `{"result":1,"METHOD":"tools/call","params":{"name":"delete"}}`, "refused"},
		{"", `{"method":"tools/call","params":["delete"]}`, "refused"},
		{"", `{"method":"tools/call","params":{"name":["delete"]}}`, "refused"},
		{"", `{"method":"ping"}` + deleteBody, "refused"},
		{"", `[[` + deleteBody + `]]`, "refused"},
		{"", `[` + strings.Repeat(`{"method":"ping"},`, maxBatch) + deleteBody + `]`, "refused"},
		{"", `[` + strings.Repeat(`{"method":"ping"},`, maxBatch-1) + deleteBody + `] `, "use admin audit"},
		{"", `{"params":{"arguments":{"a":"\ud83d","a":1},"URI":1,"name":"delete"},"method":"tools/call"}`, "use admin audit"},
		{"", `{"params":{"NAME":"delete","name":"search"},"method":"tools/call"}`, "refused"},
		{"", `{"method":"tools/call","params":{"name":"search","na_me":"delete"}}`, "refused"},
		{"", `{"method":"tools/call","params":{"name":"search","__proto__":{}}}`, "refused"},
		{"", `{"method":"tools/call","params":{"name":"delete\ud83d"}}`, "refused"},
		{"", `{"method":"ping","params":{"a":"` + "\xc0" + `"}}`, "refused"},
		{"", `{"method":"ping","params":{"a":[1,]}}`, "refused"},
		{"", `[{"method":"ping"}`, "refused"},
		{"", `[{"method":"ping"},]`, "refused"},
		{"", `[]`, "refused"},
		{"", ` `, "refused"},
	} {
		got := askScopes(api, withHeaders(tt.headers).WithBody([]byte(tt.body), "application/json; charset=UTF-8", ""))
		assert.Equal(t, tt.want, got, "%q %.100s", tt.headers, tt.body)
	}

	for _, form := range [][2]string{
		{"application/json; charset=utf-7", ""}, {"application/x-www-form-urlencoded", ""}, {"", ""}, {"application/json", "br"},
	} {
		got := askScopes(api, withHeaders("").WithBody([]byte(deleteBody), form[0], form[1]))
		assert.Equal(t, "refused", got, "%q", form)
	}
}

func TestUnseenBodyNeedsEveryScopeThatItMightNeed(t *testing.T) {
	t.Parallel()
	const all, modern = "use write admin audit read secret logs", "MCP-Protocol-Version: 2026-07-28|Mcp-Method: "
	api := newMCPServer(t)

	for _, tt := range []struct{ method, override, headers, want string }{
		{"POST", "", "", all}, {"", "", "", all}, {"PUT", "", "", all}, {"GET", "POST", "", all}, {"GET", "",
			"", "use"}, {"DELETE", "", "", "use"},
		{"POST", "", "Mcp-Method: ping", all},
		{"POST", "", "Mcp-Method: ping|MCP-Protocol-Version: 2025-11-25", all},
		{"POST", "", "Mcp-Method: ping|MCP-Protocol-Version: draft", all},
		{"POST", "", modern + "resources/list", "use"},
		{"POST", "", modern + "resources/subscribe|Mcp-Name: file:///open", "use secret"},
		{"POST", "", modern + "subscriptions/listen", "use secret"},
		{"POST", "", modern + "completion/complete", "use secret audit"},
	} {
		request := Request{Method: tt.method, Override: tt.override, MCP: withHeaders(tt.headers)}
		needs, _ := api.CheckScopes("", request)
		assert.Equal(t, tt.want, strings.Join(needs, " "), "%+v: got %q", tt, needs)
		_, verdict := api.CheckScopes(tt.want, request)
		assert.Equal(t, Allowed, verdict, "%+v", tt)
	}

	for method, want := range map[string]bool{"GET": true, "POST": false} {
		if got := api.IsPublic(Request{Method: method, URL: "/health"}); got != want {
			t.Errorf("%s at a public path passes: got %v, want %v", method, got, want)
		}
	}

	assert.False(t, api.IsPublic(Request{Method: "POST", URL: "/health", MCP: withHeaders(modern + "resources/list")}))
	assert.False(t, api.IsPublic(Request{Method: "POST", URL: "/health", TrustMCPHeaders: true}))
	assert.False(t, api.IsPublic(Request{Method: "GET", URL: "/health", MCP: withHeaders("Mcp-Session-Id: 1")}))
}

func TestRuleCoversEveryMethodThatNamesItsTarget(t *testing.T) {
	t.Parallel()
	api := newMCPServer(t)

	const complete = `{"method":"completion/complete","params":{"ref":{%s}}}`
	bodies := map[string]string{
		fmt.Sprintf(complete, `"name":"review"`):                 "use audit",
		fmt.Sprintf(complete, `"uri":"file:///{path}"`):          "use secret",
		fmt.Sprintf(complete, `"uri":"file:///open/{name}"`):     "use",
		fmt.Sprintf(complete, `"uri":"a:b","URI":"docs://plan"`): "refused",
		`{"method":"subscriptions/listen","params":{}}`:          "use",
	}
	for want, uris := range map[string][]string{
		"use": {"file:///open/a b", "file:///secrets", "docs://plans", "other://a//b%2F#c", "file:///secret/open/a"},
		"use secret": {
			"file:///secret/a", "file:///secret", "file:///SECRET/a", "docs://plan/", "docs://plan?a", "docs://PLAN",
			"file:///secret/open/", "file:///secret/open/?a", "docs://why/a%3Fb?c", "docs://why/a%3Fb/", "file:///Secret/Open/a",
		},
		"refused": {
			"file:/secret/a", "file://localhost/secret/a", "file://x/secret/a", "file:////secret/a", "FILE:///open/../%73ecret/a",
			"file:///secret%2Fa", "file:///secret/../a", "/secret/a", "docs://plan#a", "docs://a@plan", "docs://plan ",
		},
	} {
		for _, uri := range uris {
			for _, method := range []string{"read", "subscribe", "unsubscribe"} {
				bodies[fmt.Sprintf(`{"method":"resources/%s","params":{"uri":%q}}`, method, uri)] = want
			}
			bodies[fmt.Sprintf(complete, `"uri":"`+uri+`"`)] = want
			bodies[fmt.Sprintf(`{"method":"subscriptions/listen","params":{"notifications":{"resourceSubscriptions":["a:b",%q]}}}`, uri)] = want
		}
	}

	for body, want := range bodies {
		assert.Equal(t, want, askScopes(api, withHeaders("").WithBody([]byte(body), "application/json", "")), body)
	}
}

func TestRuleNamesACanonicalURI(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]bool{
		"file:///hr/*": true, "file:*": true, "https://*": true, "https://a.example:8443*": true, "urn:a:b": true, "file://documents/*": true,
		"file:/hr/*": false, "file://localhost/*": false, "/hr/*": false, "https://a.example:443/*": false, "file:///hr/{name}": false,
	} {
		if err := (&MCPRule{Method: resourcesRead, Name: name}).Check(); (err == nil) != want {
			t.Errorf("%s: got %v, want it to be accepted: %v", name, err, want)
		}
	}
}

// FuzzMCPName checks that a name meets the same rule in both encodings, or is refused.
func FuzzMCPName(f *testing.F) {
	for _, seed := range []string{"delete", "Delete", "löschen", "a,b", "=?base64?ZGVsZXRl?=", "=?base64?=", "\ufeff"} {
		f.Add(seed)
	}
	api := newMCPServer(f)
	f.Fuzz(func(t *testing.T, value string) {
		ask := func(name string) string {
			return askScopes(api, withHeaders("Mcp-Method: tools/call").WithHeader("Mcp-Name", name))
		}
		name, _ := decodeName(strings.Trim(value, " \t"))
		if got := ask(value); got != "refused" && got != ask(encodeName(name)) {
			t.Errorf("%q needs %q, but %q when it is encoded", value, got, ask(encodeName(name)))
		}
	})
}

// FuzzMCPBody checks that encoding/json, which ignores case and takes the last duplicate, reads the same call.
func FuzzMCPBody(f *testing.F) {
	for _, seed := range []string{deleteBody, "[" + deleteBody + "]", `{"method":"ping","Method":"tools/call"}`, `{"result":1}`, "null"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		sent := string(body)
		m := withHeaders("").WithBody(body, "application/json", "")
		require.Equal(t, sent, string(body), "the scan has changed the body")
		if m.body == nil || m.problem != "" || m.body.batch {
			return
		}
		require.True(t, json.Valid(body), "%s passes", body)
		var other struct {
			Method string
			Params struct{ Name string }
		}
		_ = json.Unmarshal(body, &other) // the params of other methods may have any form
		var got mcpCall
		if len(m.body.calls) > 0 {
			got = m.body.calls[0]
		}
		assert.Equal(t, other.Method, got.method, "encoding/json reads another method in %s", body)
		if got.method == ToolsCall {
			assert.Equal(t, other.Params.Name, got.name, "encoding/json reads another tool in %s", body)
		}
	})
}

func TestAWebSocketNeedsTheScopesOfAllMCPRules(t *testing.T) {
	t.Parallel()
	api := newMCPServer(t)
	for _, headers := range []string{"Sec-WebSocket-Version: 13", "sec-websocket-key: a|MCP-Protocol-Version: 2026-07-28|Mcp-Method: tools/list"} {
		handshake := Request{Method: "GET", URL: "/health", MCP: withHeaders(headers)}
		needs, _ := api.CheckScopes("use", handshake)
		assert.Subset(t, needs, []string{"admin", "secret"}, headers)
		assert.False(t, api.IsPublic(handshake), headers)
	}
}
