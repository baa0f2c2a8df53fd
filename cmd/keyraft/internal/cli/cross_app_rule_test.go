package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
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
		requests := n.requestsAfterLookups()
		assert.Zero(t, got.code, "%s: %s", tt.args, got.err)
		require.Len(t, requests, 1, tt.args)
		assert.Equal(t, tt.sends, strings.TrimSpace(requests[0].Body), tt.args)
	}
}
