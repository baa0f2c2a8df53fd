package main

import (
	"strings"
	"testing"
)

func TestCrossAppRuleCommand(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ args, route, sends string }{
		{"create chat --client-id editor --audience https://a.example --resource urn:a --scope read,write --group staff --include-email", "POST /admin/v1/cross-app-rules",
			`{"audience":"https://a.example","client_id":"editor","groups":["staff"],"include_email":true,"name":"chat","resources":["urn:a"],"scopes":["read","write"]}`},
		{"update chat --enabled=false --all-users --group=", "PATCH /admin/v1/cross-app-rules/~Y2hhdA", `{"all_users":true,"enabled":false,"groups":[]}`},
	} {
		n := newFakeNode(t, map[string][]fakeResponse{tt.route: {{200, `{"name":"chat"}`, nil}}})
		got := n.runCLI(t, cliCall{args: strings.Fields("cross-app-rule " + tt.args)})
		if asked := n.requests(); got.code != 0 || len(asked) != 1 || strings.TrimSpace(asked[0].Body) != tt.sends {
			t.Errorf("%s: exit code %d, sent %v\n%s", tt.args, got.code, asked, got.err)
		}
	}
}
