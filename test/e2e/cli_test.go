package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestCommandLine runs every client command against a live cluster, with its
// exit code, as a table and as JSON.
func TestCommandLine(t *testing.T) {
	t.Parallel()
	w, nodes := startCluster(t)
	n := nodes[1]
	g := w.startGateway("gw1", nodes)
	run := func(code int, args ...string) cliResult {
		t.Helper()
		got := w.cli(n, "", args...)
		if got.code != code {
			t.Fatalf("keyraft %s: exit code %d, want %d: %s%s", strings.Join(args, " "), got.code, code, got.out, got.err)
		}
		if code != 0 && strings.Count(strings.TrimSpace(got.err), "\n") > 0 {
			t.Errorf("keyraft %s: more than one line: %s", strings.Join(args, " "), got.err)
		}
		return got
	}
	object := func(args ...string) map[string]any {
		t.Helper()
		got := run(0, append(args, "--output", "json")...)
		var m map[string]any
		if err := json.Unmarshal([]byte(got.out), &m); err != nil {
			t.Fatalf("keyraft %s: %v in %s", strings.Join(args, " "), err, got.out)
		}
		return m
	}
	says := func(got cliResult, words ...string) {
		t.Helper()
		for _, word := range words {
			assert.Contains(t, got.out, word)
		}
	}

	secret := filepath.Join(w.dir, "orders.secret")
	creation := run(0, "client", "create", "--id", "orders", "--name", "Orders",
		"--grant", "client_credentials", "--scope", "read write", "--secret-out", secret)
	says(creation, "orders", "client_credentials")
	info, err := os.Stat(secret)
	require.NoError(t, err, "the secret's file")
	assert.EqualValues(t, 0o600, info.Mode().Perm(), "the secret's file")
	run(1, "client", "create", "--id", "orders")
	says(run(0, "client", "list"), "ID", "orders", "demo")
	items, ok := object("client", "list")["items"].([]any)
	require.True(t, ok, "client list --output json has items %v", items)
	assert.GreaterOrEqual(t, len(items), 2)
	m := object("client", "get", "orders")
	assert.Equal(t, "Orders", m["client_name"], "client get")
	assert.Nil(t, m["client_secret"], "client get")
	run(1, "client", "get", "nobody")
	run(1, "api", "create", "mistyped", "--operation", "GET /*=raed")
	run(0, "client", "update", "orders", "--replace-scope", "read", "--token-lifetime", "10m", "--yes")
	m = object("client", "get", "orders")
	assert.Equal(t, "read", m["scope"], "after the update")
	assert.Equal(t, 600.0, m["access_token_lifetime"], "after the update")
	assert.Equal(t, "Orders", m["client_name"], "after the update")
	run(2, "client", "update", "orders")
	run(1, "client", "update", "orders", "--token-format", "nonsense")

	auth := []string{"--client-id", "orders", "--client-secret-file", secret}
	issue := func() string { return strings.TrimSpace(run(0, append([]string{"token", "issue"}, auth...)...).out) }
	token := issue()
	require.Equal(t, 2, strings.Count(token, "."), "token issue prints %q", token)
	m = object(append([]string{"token", "issue"}, auth...)...)
	assert.Equal(t, "Bearer", m["token_type"], "token issue --output json")
	assert.Equal(t, 600.0, m["expires_in"], "token issue --output json")
	run(1, append([]string{"token", "issue", "--scope", "write"}, auth...)...)
	run(1, "token", "issue", "--client-id", "orders", "--client-secret", "wrong")
	run(2, "token", "issue")
	m = object("token", "introspect", token)
	assert.Equal(t, true, m["active"], "introspect by the admin token")
	assert.Equal(t, "orders", m["client_id"], "introspect by the admin token")
	run(0, append([]string{"token", "introspect", token}, auth...)...)
	run(1, "token", "introspect", "nonsense")
	says(run(0, "token", "inspect", token), "NOT verified", "orders", "valid for")
	says(run(0, "token", "inspect", token, "--addr", nodes[2].Base), "signature verified")
	run(1, "token", "inspect", "nonsense")

	renewed := filepath.Join(w.dir, "orders2.secret")
	run(0, "client", "rotate-secret", "orders", "--secret-out", renewed)
	for _, file := range []string{secret, renewed} { // both live
		run(0, "token", "issue", "--client-id", "orders", "--client-secret-file", file)
	}
	run(0, "client", "rotate-secret", "orders", "--yes")
	run(1, append([]string{"token", "issue"}, auth...)...) // the oldest of three is gone
	auth[3] = renewed

	says(run(0, "token", "revoke", token, "--wait", "gateways"), "revoked\n", "dev-gateway", "true")
	run(1, "token", "introspect", token)
	g.assertResult(t, token, 401, "revoked")
	byClient := issue()
	m = object("token", "revoke", "--client-id", "orders", "--wait", "gateways", "--timeout", "1m")
	assert.Equal(t, true, m["complete"], "revoke --output json")
	g.assertResult(t, byClient, 401, "revoked")
	run(2, "token", "revoke")
	run(2, "token", "revoke", token, "--client-id", "orders")
	says(run(0, "gateway", "list"), "HEAD", "dev-gateway")
	credential := filepath.Join(w.dir, "edge2.credential")
	id, _ := object("gateway", "register", "edge2", "--credential-out", credential)["id"].(string)
	text, err := os.ReadFile(credential)
	require.NoError(t, err, "the credential's file")
	assert.GreaterOrEqual(t, len(strings.TrimSpace(string(text))), 22, "the credential's file")
	run(0, "gateway", "delete", id)

	testOperatorCommands(t, w, nodes, run, object, says)

	run(0, "client", "delete", "orders")
	run(1, "client", "get", "orders")
	run(1, append([]string{"token", "issue"}, auth...)...)
}

// testOperatorCommands tests the "operator" subcommands.
func testOperatorCommands(
	t *testing.T, w *testEnv, nodes []*node, run func(int, ...string) cliResult, object func(...string) map[string]any,
	says func(cliResult, ...string),
) {
	t.Helper()
	says(run(0, "operator", "members"), "ID", "n1", "n2", "n3", "voter", "ready")
	items, ok := object("operator", "members")["items"].([]any)
	require.True(t, ok, "operator members --output json")
	assert.Len(t, items, 3, "operator members --output json")
	m := object("operator", "status")
	assert.Equal(t, "n2", m["node_id"], "operator status")
	assert.Equal(t, true, m["healthy"], "operator status")
	assert.NotEqual(t, "", object("operator", "checksum")["checksum"], "operator checksum")
	m = object("operator", "join-token", "--ttl", "1h")
	assert.True(t, strings.HasPrefix(m["token"].(string), "krj1_"), "operator join-token: it lacks a token, a command or an end")
	assert.Contains(t, m["command"].(string), "--join", "operator join-token: it lacks a token, a command or an end")
	assert.NotNil(t, m["expires_at"], "operator join-token: it lacks a token, a command or an end")
	leader := w.awaitLeader(nodes...)
	to := without(nodes, leader)[0]
	run(0, "operator", "transfer-leader", "--to", to.name)
	if now := w.awaitLeader(nodes...); now != to {
		t.Errorf("%s leads after the transfer to %s", now.name, to.name)
	}
	run(1, "operator", "transfer-leader", "--to", "nobody")

	before := keyIDs(t, object("operator", "key", "list"))
	run(0, "operator", "key", "rotate")
	after := keyIDs(t, object("operator", "key", "list"))
	assert.Greater(t, len(after), len(before), "keys before the rotation %v, after it %v", before, after)
	for _, n := range nodes {
		if _, err := n.IssueToken(w.stepContext(), w.client, ""); err != nil {
			t.Errorf("%s after the rotation: %v", n.name, err)
		}
	}
	run(0, "operator", "key", "rotate", "gossip")

	snap := filepath.Join(w.dir, "cluster.snap")
	says(run(0, "operator", "snapshot", "save", snap), "saved")
	m = object("operator", "snapshot", "inspect", snap)
	assert.GreaterOrEqual(t, m["rows"].(float64), float64(5), "snapshot inspect")
	run(1, "operator", "snapshot", "inspect", flipBit(t, snap))
	run(1, "operator", "snapshot", "restore", snap)
	says(run(0, "operator", "snapshot", "restore", snap, "--yes"), "epoch")

	x := w.prepareJoin(nodes[0], "x1", "nonvoter").run()
	says(run(0, "operator", "members"), "x1", "nonvoter")
	w.await("x1 to be promoted", func(context.Context) error {
		if got := w.cli(nodes[0], "", "operator", "promote", "x1"); got.code != 0 {
			return errors.New(got.err)
		}
		return nil
	})
	w.awaitVoters(nodes[0], 4)
	run(1, "operator", "remove", "nobody", "--yes")
	run(0, "operator", "remove", "x1") // no terminal, so no prompt
	code, err := x.proc.Wait(testwait.Patience)
	require.NoError(t, err, "the removed node")
	assert.Equal(t, 1, code, "the removed node")
}

func keyIDs(t *testing.T, list map[string]any) (ids []string) {
	t.Helper()
	for _, item := range list["items"].([]any) {
		m := item.(map[string]any)
		assert.Nil(t, m["d"], "a key's private part is shown")
		assert.Nil(t, m["private"], "a key's private part is shown")
		ids = append(ids, m["kid"].(string))
	}
	return ids
}

// TestCommandLineWithoutACluster tests commands that need no cluster, and the errors for an unreachable cluster.
func TestCommandLineWithoutACluster(t *testing.T) {
	t.Parallel()

	w := newTestEnv(t)
	nowhere := &node{}
	nowhere.Base = "http://" + freePort(t)

	for _, tt := range []struct {
		name string
		args []string
		code int
		out  string
		err  string
	}{
		{name: "no argument shows the commands", out: "operator"},
		{name: "the version", args: []string{"version"}, out: "keyraft"},
		{name: "the version as JSON", args: []string{"version", "--output", "json"}, out: `"version"`},
		{name: "help of a group", args: []string{"operator", "--help"}, out: "transfer-leader"},
		{name: "a configuration to begin with", args: []string{"config", "example"}, out: "api_addr"},
		{name: "nothing listens", args: []string{"client", "list"}, code: 1, err: "keyraft server --dev"},
		{name: "an unknown form of the output", args: []string{"client", "list", "--output", "xml"}, code: 2, err: "json"},
		{name: "a missing argument", args: []string{"client", "get"}, code: 2, err: "CLIENT is missing"},
		{name: "a snapshot that is not there", args: []string{"operator", "snapshot", "inspect", w.dir + "/none"}, code: 2, err: "no such file"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			defer w.useSubtest(t)()
			got := w.cli(nowhere, "", tt.args...)
			assert.Equal(t, tt.code, got.code, got.err)
			assert.Contains(t, got.out, tt.out)
			assert.Contains(t, got.err, tt.err)
		})
	}

	for _, shell := range []string{"bash", "zsh", "fish"} {
		t.Run("completion for "+shell, func(t *testing.T) {
			defer w.useSubtest(t)()
			got := w.cli(nil, "", "completion", shell)
			require.Zero(t, got.code, got.err)
			require.Contains(t, got.out, "keyraft")

			at, err := exec.LookPath(shell)
			if err != nil {
				return // its text is all that can be looked at here
			}
			script := writeFile(t, w.dir, "completion."+shell, got.out)
			out, err := exec.CommandContext(t.Context(), at, "-n", script).CombinedOutput()
			assert.NoError(t, err, "%s does not read it: %s", shell, out)
		})
	}
}
