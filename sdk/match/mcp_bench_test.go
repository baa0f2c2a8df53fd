package match

import "testing"

func BenchmarkMCPCheck(b *testing.B) {
	api := newMCPServer(b)
	const modern = "MCP-Protocol-Version: 2026-07-28|Mcp-Method: "
	for _, tt := range []struct{ name, headers string }{
		{"unseen", ""}, {"list", modern + "tools/list"}, {"tool", modern + "tools/call|Mcp-Name: search"},
		{"resource", modern + "resources/read|Mcp-Name: file:///open/a"},
	} {
		request := Request{Method: "POST", MCP: withHeaders(tt.headers)}
		b.Run(tt.name, func(b *testing.B) {
			for b.Loop() {
				if _, verdict := api.CheckScopes("use write admin audit read secret logs", request); verdict != Allowed {
					b.Fatal(verdict)
				}
			}
		})
	}
}
