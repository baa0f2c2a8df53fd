package match

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

func newMCPServer(t testing.TB) *API {
	t.Helper()
	table, err := New(nil, []API{{Name: "shop", Scopes: []string{"use"}, Audience: []string{"https://mcp.example/mcp"}, MCP: &MCPServer{Rules: []MCPRule{
		{ToolsCall, "", []string{"write"}},
		{ToolsCall, "search", nil},
		{ToolsCall, "delete", []string{"admin", "audit"}},
		{ToolsCall, "löschen", []string{"admin"}},
		{ToolsCall, "get_*", []string{"read"}},
		{"resources/read", "file:///secret/*", []string{"secret"}},
		{"logging/setLevel", "", []string{"logs"}},
	}}}})
	if err != nil {
		t.Fatal(err)
	}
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
	needs, verdict := api.CheckScopes("", Request{Method: "POST", MCP: m})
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
		"use":                   {"", "MCP-Protocol-Version: 2025-11-25", "Mcp-Param-Region: a|Mcp-Param-Region: b", "mcp-method: tools/list", call + "search", read + "file:///open/a"},
		"use write":             {call + "other", call + "SEARCH", call + encodeName("a,b")},
		"use admin audit":       {call + "delete", call + encodeName("delete"), call + "delete|MCP-Protocol-Version: 2025-03-26"},
		"use write admin audit": {call + "Delete", call + encodeName(" delete ")},
		"use admin":             {call + encodeName("löschen")},
		"use read":              {call + "get_order"},
		"use logs":              {"Mcp-Method: logging/setLevel", "Mcp-Method: logging/setlevel"},
		"use secret":            {read + "file:///secret/a", read + "FILE:///open/../%73ecret/a"},
		"refused": {
			"MCP-Protocol-Version: 2026-07-28", "MCP-Protocol-Version: 2027-01-01", "MCP-Protocol-Version: 1", "MCP-Protocol-Version: 2025-11-25,2026-07-28",
			"Mcp-Method: tools/call", "Mcp-Name: delete", "Mcp-Method:", call, "Mcp-Method: tools/list,tools/call", "Mcp-Method: " + encodeName("tools/call"),
			call + "search|Mcp-Name: delete", call + "search,delete", read + "file:///open/a,file:///secret/a", call + "search|Mcp_Name: delete",
			call + "löschen", call + "=?BASE64?ZGVsZXRl?=", call + "=?base64?ZGVsZXRl", call + "=?base64?ZGVs ZXRl?=", call + "=?base64?YQ?=", call + "=?base64?YR==?=",
			call + encodeName(""), call + encodeName("\ufeffdelete"), call + encodeName("delete\x00"), call + encodeName("delete\xff"),
		},
	} {
		for _, headers := range requests {
			if got := askScopes(api, withHeaders(headers)); got != want {
				t.Errorf("%q: got %q, want %q", headers, got, want)
			}
		}
	}
	if _, v := api.CheckScopes("use", Request{Method: "GET", MCP: withHeaders("MCP-Protocol-Version: 2026-07-28")}); v != Allowed {
		t.Errorf("a GET needs no Mcp-Method: %s", v)
	}
	needs, v := api.CheckScopes("foreign read admin use", Request{MCP: withHeaders(call + "delete")})
	if v != InsufficientScope || !slices.Equal(needs, []string{"use", "admin", "audit", "read"}) {
		t.Errorf("a token with one of two scopes: %s %v", v, needs)
	}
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
		{"", `[]`, "refused"},
		{"", ` `, "refused"},
	} {
		if got := askScopes(api, withHeaders(tt.headers).WithBody([]byte(tt.body), "application/json; charset=UTF-8", "")); got != tt.want {
			t.Errorf("%q %.100s: got %q, want %q", tt.headers, tt.body, got, tt.want)
		}
	}
	for _, form := range [][2]string{{"application/json; charset=utf-7", ""}, {"application/x-www-form-urlencoded", ""}, {"", ""}, {"application/json", "br"}} {
		if got := askScopes(api, withHeaders("").WithBody([]byte(deleteBody), form[0], form[1])); got != "refused" {
			t.Errorf("%q: %q", form, got)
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
		m := withHeaders("").WithBody(body, "application/json", "")
		if m == nil || m.problem != "" || m.body.batch {
			return
		}
		var other struct {
			Method string
			Params struct{ Name string }
		}
		_ = json.Unmarshal(body, &other) // the params of other methods may have any form
		var got mcpCall
		if len(m.body.calls) > 0 {
			got = m.body.calls[0]
		}
		if got.method != other.Method || got.method == ToolsCall && got.name != other.Params.Name {
			t.Errorf("%s: %+v, but encoding/json reads %+v", body, got, other)
		}
	})
}
