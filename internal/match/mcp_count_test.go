package match

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWhichMCPRequestsCountAgainstAPlan(t *testing.T) {
	t.Parallel()
	api := newMCPServer(t)
	body := func(text string) *MCPRequest { return withHeaders("").WithBody([]byte(text), "application/json", "") }
	const call, list = `{"id":1,"method":"tools/call","params":{"name":"a"}}`, `{"id":2,"method":"tools/list"}`
	const current, older = "MCP-Protocol-Version:2026-07-28|", "MCP-Protocol-Version:2025-11-25|"
	for _, tt := range []struct {
		name, method string
		request      *MCPRequest
		want         int
	}{
		{"the call of a tool counts", "POST", body(call), 1},
		{"reading a resource counts", "POST", body(`{"id":1,"method":"resources/read","params":{"uri":"file:///a"}}`), 1},
		{"getting a prompt counts", "POST", body(`{"id":1,"method":"prompts/get","params":{"name":"a"}}`), 1},
		{"each call of a batch counts", "POST", body("[" + call + "," + list + "," + call + "]"), 2},
		{"the handshake is free", "POST", body(`{"method":"initialize"}`), 0},
		{"its notification is free", "POST", body(`{"method":"notifications/initialized"}`), 0},
		{"discovery is free", "POST", body(`{"method":"server/discover"}`), 0},
		{"a list is free", "POST", body(list), 0},
		{"a ping is free", "POST", body(`{"method":"ping"}`), 0},
		{"the stream of events is free", "GET", nil, 0},

		{"without the body, a call counts by its header", "POST", withHeaders(current + "Mcp-Method:tools/call|Mcp-Name:a"), 1},
		{"discovery is free by its header", "POST", withHeaders(current + "Mcp-Method:server/discover"), 0},
		{"the header of an older version may hide a call", "POST", withHeaders(older + "Mcp-Method:initialize"), 1},
		{"so may a POST without any", "POST", nil, 1},
	} {
		assert.Equal(t, tt.want, api.CountCalls(Request{Method: tt.method, MCP: tt.request, TrustMCPHeaders: true}), tt.name)
	}
}
