package match

import (
	"strings"
	"testing"
)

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

func BenchmarkMCPBody(b *testing.B) {
	for name, size := range map[string]int{"1KB": 1000, "100KB": 100_000} {
		body := []byte(strings.Replace(deleteBody, `"a"`, `"`+strings.Repeat("a", size)+`"`, 1))
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if m := new(MCPRequest).WithBody(body, "application/json", ""); m.problem != "" {
					b.Fatal(m.problem)
				}
			}
		})
	}
}
