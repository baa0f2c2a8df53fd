package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestRegistrationCommands checks the requests and the output of each command.
func TestRegistrationCommands(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file, secret := filepath.Join(dir, "policy.json"), filepath.Join(dir, "initial.token")
	require.NoError(t, os.WriteFile(file, []byte(`{"scopes":["orders"],"open":true}`), 0o600))
	const tokensAt, policyAt = "/admin/v1/initial-access-tokens", "/admin/v1/registration-policy"

	for _, tt := range []struct {
		name  string
		args  string
		in    string
		code  int
		asked []string // method and path
		sends string   // for the last request
		says  string   // on either stream
	}{
		{
			name: "create", args: "registration-token create --ttl 1h --uses 0", asked: []string{"POST " + tokensAt},
			sends: `{"ttl":"1h","uses":0}`, says: "kri_t1.secret",
		},
		{name: "create by default", args: "registration-token create", asked: []string{"POST " + tokensAt}, sends: `{}`, says: "kri_t1.secret"},
		{name: "create into a file", args: "registration-token create --token-out " + secret, asked: []string{"POST " + tokensAt}, sends: `{}`, says: "t1"},
		{name: "list", args: "registration-token list", asked: []string{"GET " + tokensAt}, says: "any"},
		{name: "revoke", args: "registration-token revoke t1 --yes", asked: []string{"DELETE " + tokensAt + "/t1"}, says: "revoked t1"},
		{name: "revoke asks nothing", args: "registration-token revoke t1", in: "no\n",
			asked: []string{"DELETE " + tokensAt + "/t1"}, says: "revoked"},
		{name: "get", args: "registration-policy get", asked: []string{"GET " + policyAt}, says: "max_clients"},
		{name: "set keeps the rest", args: "registration-policy set open=true unused_lifetime=240h", asked: []string{"GET " + policyAt, "PUT " + policyAt},
			sends: `{"open":true,"scopes":["read"],"max_clients":7,"unused_lifetime":"240h"}`},
		{
			name: "set back to the default", args: "registration-policy set max_clients=null",
			asked: []string{"GET " + policyAt, "PUT " + policyAt}, sends: `{"open":false,"scopes":["read"]}`,
		},
		{
			name: "set from a file", args: "registration-policy set --file " + file + " open=false",
			asked: []string{"GET " + policyAt, "PUT " + policyAt}, sends: `{"open":false,"scopes":["orders"],"max_clients":7}`,
		},
		{name: "set nothing", args: "registration-policy set", code: 2, says: "nothing to change"},
		{name: "set half", args: "registration-policy set open", code: 2, says: `"open" is not FIELD=VALUE; write open=true`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := newFakeNode(t, map[string][]fakeResponse{
				"POST " + tokensAt: {{201, `{"id":"t1","token":"kri_t1.secret","uses_left":1,"created_at":1,"expires_at":2}`, nil}}, "GET " + tokensAt: {{200, `{"items":[{"id":"t1","created_at":1,"expires_at":2}]}`, nil}},
				"DELETE " + tokensAt + "/t1": {{204, "", nil}},
				"GET " + policyAt:            {{200, `{"open":false,"scopes":["read"],"max_clients":7}`, nil}}, "PUT " + policyAt: {{200, `{"open":true}`, nil}},
			})

			got := n.runCLI(t, cliCall{args: append([]string{"client"}, strings.Fields(tt.args)...), stdin: tt.in, terminal: tt.in != ""})
			require.Equal(t, tt.code, got.code, "exit code %d, want %d with %q:\n%s%s", got.code, tt.code, tt.says, got.out, got.err)
			require.Contains(t, got.out+got.err, tt.says, "exit code %d, want %d with %q", got.code, tt.code, tt.says)

			requests := n.requests()
			var targets []string
			for _, r := range requests {
				targets = append(targets, r.Method+" "+r.Target)
			}
			require.Equal(t, tt.asked, targets)
			if tt.sends != "" {
				assert.JSONEq(t, tt.sends, requests[len(requests)-1].Body)
			}

			if strings.Contains(tt.args, secret) {
				text, err := os.ReadFile(secret)
				require.NoError(t, err, "%q", text)
				assert.Equal(t, "kri_t1.secret", strings.TrimSpace(string(text)))
				assert.NotContains(t, got.out, "kri_t1.secret")
			}
		})
	}
}
