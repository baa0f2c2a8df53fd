package cli

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/server/config"
)

// TestEveryCommandHelps checks that each command has a summary and an example that starts with its path.
func TestEveryCommandHelps(t *testing.T) {
	t.Parallel()
	n := 0
	walkCommands(newRootCommand(console{}, deps{}), func(cmd *cobra.Command) {
		n++
		path := cmd.CommandPath()
		assert.NotEmpty(t, cmd.Short, path)
		assert.Contains(t, cmd.Example, path)
		for _, line := range strings.Split(cmd.Example, "\n") {
			assert.True(t, strings.HasPrefix(line, "  "), "%s: the example line %q is not indented by two", path, line)
		}
		got := cliCall{args: append(strings.Fields(path)[1:], "--help")}.run(t)
		assert.Zero(t, got.code, "%s --help: %q", path, got.err)
		assert.Contains(t, got.out, "Examples:", "%s --help", path)
	})
	assert.GreaterOrEqual(t, n, 40)
}

func TestExitCodes(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		args string
		want string
		code int
	}{
		{"version", "keyraft ", 0},
		{"version -o json", `"go": "go1.`, 0},
		{"completion bash", "# bash completion", 0},
		{"completion bash x", "takes no argument", 2},
		{"sevrer", "there is no command keyraft sevrer; did you mean server? (see 'keyraft --help')", 2},
		{"operator membres", "did you mean members?", 2},
		{"operator snapshot", "Available Commands", 0},
		{"gateway lits", "did you mean list?", 2},
		{"operator members extra", "takes no argument, but got \"extra\"", 2},
		{"operator remove", "ID is missing: keyraft operator remove ID", 2},
		{"operator remove a b", "takes ID, but got \"b\" too", 2},
		{"version --colour", "unknown flag: --colour (see 'keyraft version --help')", 2},
		{"version -o yaml", "--output \"yaml\" is not known; use table or json", 2},
		{"client list --limit -1", "is below 0", 2},
		{"client list --limit x", "invalid argument", 2},
		{"client update x", "nothing to change", 2},
		{"client create --set x", "is not FIELD=VALUE", 2},
		{"client create --token-lifetime soon", "is not a duration", 2},
		{"client create --token-lifetime 1500ms", "is not a whole number of seconds", 2},
		{"client create --file nowhere.json", "name a readable file", 2},
		{"token revoke", "name one of TOKEN", 2},
		{"token revoke --client-id a --subject b", "not 2", 2},
		{"token revoke --client-id a --wait nodes", "--wait \"nodes\" is not known; use gateways", 2},
		{"token revoke --client-id a --wait gateways --timeout 2m", "use 1ms to 1m", 2},
		{"token revoke --client-id a --issued-before yesterday", "is not a valid time", 2},
		{"token introspect x", "credentials are missing", 2},
		{"token introspect -", "the token is empty", 2},
		{"token issue", "--client-id is missing", 2},
		{"operator key rotate gossip --pool all", "use nodes or gateways", 2},
		{"server --dev", "this build has no server", 1},
		{"gateway --nodes http://a --credential-file f", "this build has no gateway", 1},
		{"operator snapshot inspect x", "this build can't read snapshots", 1},
		{"config show --gateway --dev", "--dev is a flag of the node", 2},
	} {
		got := cliCall{args: strings.Fields(tt.args)}.run(t)
		assert.Equal(t, tt.code, got.code, "keyraft %s: %.400s", tt.args, got.out+got.err)
		assert.Contains(t, got.out+got.err, tt.want, "keyraft %s", tt.args)
		if tt.code == 2 && strings.Count(got.err, "\n") != 1 {
			t.Errorf("keyraft %s: the error is not one line: %q", tt.args, got.err)
		}
	}
}

// TestServerCommandLoadsSettings checks that flags override variables, which override the file. The server's error determines the
// exit code.
func TestServerCommandLoadsSettings(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "keyraft.yaml")
	require.NoError(t, os.WriteFile(file, []byte("log_level: warn\nnode_id: n1\nraft:\n  trailing_logs: 7\n"), 0o600))
	var got config.Config
	serve := func(result error) deps {
		return deps{RunServer: func(_ context.Context, cfg config.Config, _ config.Settings, _ console) error {
			got = cfg
			return result
		}}
	}
	c := cliCall{args: []string{
		"server", "--dev", "--dev-tls=true", "--api-addr", "127.0.0.1:0", "--raft-trailing-logs", "9",
		"--outbound-allow", "10.0.0.0/8", "--outbound-allow", "10.1.0.0/16,fd00::/8",
	},
		env: map[string]string{"KEYRAFT_CONFIG": file, "KEYRAFT_LOG_LEVEL": "error", "KEYRAFT_RAFT_TRAILING_LOGS": "8"}, deps: serve(nil)}
	r := c.run(t)
	require.Zero(t, r.code, r.err)
	assert.True(t, got.Dev)
	assert.True(t, got.DevTLS)
	assert.Equal(t, "127.0.0.1:0", got.APIAddr)
	assert.Equal(t, "error", got.LogLevel)
	assert.Equal(t, "n1", got.NodeID)
	assert.Equal(t, 9, got.Raft.TrailingLogs)
	assert.Equal(t, []string{"10.0.0.0/8", "10.1.0.0/16", "fd00::/8"}, got.OutboundAllow)

	c.deps = serve(errors.New("the disk is full"))
	r = c.run(t)
	assert.Equal(t, 1, r.code, "%q", r.err)
	assert.Equal(t, "keyraft: the disk is full\n", r.err)
	c.deps = serve(config.NewError("node_id", "is another node's", "take the data folder of n1"))
	r, want := c.run(t), "keyraft: "+file+":2: node_id: is another node's; take the data folder of n1\n"
	assert.Equal(t, 2, r.code, "%q", r.err)
	assert.Equal(t, want, r.err)
}

func TestServerConfigErrors(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "keyraft.yaml")
	require.NoError(t, os.WriteFile(file, []byte("api_addr: 127.0.0.1:1\n\nlog_fromat: json\n"), 0o600))
	never := deps{
		RunServer: func(context.Context, config.Config, config.Settings, console) error {
			return errors.New("started all the same")
		},
		RunGateway: func(context.Context, config.Gateway, config.Settings, console) error {
			return errors.New("started all the same")
		},
	}

	for _, tt := range []struct {
		name string
		call cliCall
		want string
	}{
		{"file, line, key and fix", cliCall{args: []string{"server", "--config", file}}, "keyraft: " + file + ":3: log_fromat: is not a setting; did you mean log_format?\n"},
		{"a flag", cliCall{args: []string{"server", "--staleness-bound", "soon"}}, "keyraft: flag --staleness-bound: staleness_bound: \"soon\" is not a duration; write 10m, 1h30m or a number of seconds\n"},
		{"a variable", cliCall{args: []string{"server"}, env: map[string]string{"KEYRAFT_API_ADDR": "9763"}}, "keyraft: environment KEYRAFT_API_ADDR: api_addr: \"9763\" is not host:port; write it as 127.0.0.1:9763 or [::1]:9763; port 0 picks a free one\n"},
		{"a gateway's variable", cliCall{args: []string{"gateway", "--nodes", "http://a", "--credential-file", "c"},
			env: map[string]string{"KEYRAFT_GATEWAY_FAIL_MODE": "ajar"}}, "keyraft: environment KEYRAFT_GATEWAY_FAIL_MODE: fail_mode: \"ajar\" is not known; use closed or open\n"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.call.deps = never
			got := tt.call.run(t)
			assert.Equal(t, 2, got.code, "%q", got.err)
			assert.Equal(t, tt.want, got.err)
			assert.Empty(t, got.out)
		})
	}
}

func TestGatewayRuns(t *testing.T) {
	t.Parallel()
	var got config.Gateway
	d := deps{RunGateway: func(_ context.Context, cfg config.Gateway, _ config.Settings, _ console) error {
		got = cfg
		return nil
	}}
	r := cliCall{args: strings.Fields("gateway --nodes http://a:1,http://b:2 --credential-file f --listen 127.0.0.1:0 --cacert ca.pem"), deps: d,
		env: map[string]string{"KEYRAFT_GATEWAY_MAX_STALENESS": "7"}}.run(t)
	require.Zero(t, r.code, r.err)
	assert.Equal(t, []string{"http://a:1", "http://b:2"}, got.Nodes)
	assert.Equal(t, "127.0.0.1:0", got.Listen)
	assert.Equal(t, "ca.pem", got.CACert)
	assert.Equal(t, 7*time.Second, got.MaxStaleness)
	assert.Equal(t, "closed", got.FailMode)

	r = cliCall{args: strings.Fields("gateway --nodes https://a:1 --credential-file f"), deps: d, env: map[string]string{"KEYRAFT_CACERT": "shared.pem"}}.run(t)
	require.Zero(t, r.code, r.err)
	assert.Equal(t, "shared.pem", got.CACert)
}

func TestConfigCommands(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	bad, good, gateway := filepath.Join(dir, "bad.yaml"), filepath.Join(dir, "good.yaml"), filepath.Join(dir, "gateway.yaml")
	for path, text := range map[string]string{
		bad: "log_format: xml\nnode_id: [a]\n", good: config.ServerExample(), gateway: config.GatewayExample(),
	} {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	secretEnv := map[string]string{"KEYRAFT_JOIN": "a:1", "KEYRAFT_JOIN_TOKEN": "krj1_hidden_secret"}

	for _, tt := range []struct {
		args  string
		env   map[string]string
		code  int
		shows []string
	}{
		{args: "config check " + bad, code: 2, shows: []string{bad + ":1: log_format: \"xml\" is not known; use text or json\n", bad + ":2: node_id: takes one string"}},
		{args: "config check -o json " + bad, code: 2, shows: []string{`"key": "log_format"`, `"ok": false`}},
		{args: "config check " + good, shows: []string{"ok: " + good}},
		{args: "config check --gateway " + gateway, shows: []string{"ok: " + gateway}},
		{args: "config check --gateway " + good, code: 2, shows: []string{"is not a setting"}},
		{args: "config check", shows: []string{"ok: environment and flags"}},
		{args: "config check -o json", shows: []string{`"ok": true`}},
		{args: "config example", shows: []string{"# Configuration of a Keyraft node", "issuer: https://login.example.com"}},
		{args: "config example --gateway", shows: []string{"nodes: ["}},
		{args: "config example -o json", shows: []string{`"key": "api_addr"`}},
		{args: "config reference", shows: []string{"# Configuration", "KEYRAFT_GATEWAY_NODES"}},
		{args: "config reference -o json", shows: []string{`"gateway": [`}},
		{
			args:  "config show --origin --config " + good + " --log-level debug",
			shows: []string{"flag --log-level", good + ":", "environment KEYRAFT_NODE_ID"}, env: map[string]string{"KEYRAFT_NODE_ID": "n9"},
		},
		{args: "config show --origin", env: secretEnv, shows: []string{"(hidden)", "environment KEYRAFT_JOIN_TOKEN"}},
		{args: "config show --origin -o json", env: secretEnv, shows: []string{`"value": "(hidden)"`, `"origin": "env"`}},
		{
			args: "config show --gateway", env: map[string]string{"KEYRAFT_GATEWAY_CONFIG": gateway},
			shows: []string{"https://node1.example.com:9443,https://node2.example.com:9443"},
		},
	} {
		got := cliCall{args: strings.Fields(tt.args), env: tt.env}.run(t)
		all := got.out + got.err
		assert.Equal(t, tt.code, got.code, "keyraft %s: %s", tt.args, got.err)
		for _, text := range tt.shows {
			assert.Contains(t, all, text, "keyraft %s does not show %q", tt.args, text)
		}
		assert.NotContains(t, all, "hidden_secret", "keyraft %s shows a secret", tt.args)
		if strings.Contains(tt.args, "json") && !json.Valid([]byte(got.out)) {
			t.Errorf("keyraft %s is not JSON: %.300q", tt.args, got.out)
		}
	}
}

// TestInterruptStopsCommand: a command that is interrupted says so and fails.
func TestInterruptStopsCommand(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	var errs syncBuffer
	code := run(ctx, []string{"server", "--dev"}, console{In: strings.NewReader(""), Out: io.Discard, Err: &errs}, deps{
		RunServer: func(ctx context.Context, _ config.Config, _ config.Settings, _ console) error {
			cancel()
			return ctx.Err()
		},
	})
	assert.Equal(t, 1, code)
	assert.Equal(t, "keyraft: interrupted\n", errs.String())
}

func TestABranchAloneIsAsInTheWholeTree(t *testing.T) {
	t.Parallel()
	describe := func(branch *cobra.Command) (help []string) {
		walkCommands(branch, func(cmd *cobra.Command) { help = append(help, cmd.Long+cmd.UsageString()) })
		return help
	}
	whole := newRootCommand(console{}, deps{})
	for name := range listBuilders(console{}, nil, deps{}) {
		alone := findChild(newRootCommand(console{}, deps{}, name), name)
		require.NotNil(t, alone, name)
		assert.Equal(t, describe(findChild(whole, name)), describe(alone))
	}
}
