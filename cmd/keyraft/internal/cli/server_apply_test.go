package cli

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// writeGuideFiles writes the setup and the users of the guide to integration tests, with further documents for the setup.
func writeGuideFiles(t *testing.T, more ...string) (flags []string) {
	t.Helper()
	page, err := os.ReadFile("../../../../docs/guides/applications/integration-tests.md")
	require.NoError(t, err)

	for i, block := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		path := filepath.Join(t.TempDir(), "a.yaml")
		if i == 0 {
			block[1] = joinDocuments(append([]string{block[1]}, more...)...)
		}
		writeTestFile(t, path, block[1])
		flags = append(flags, "--apply", path)
	}
	return flags
}

func serverDeps() deps { return defaultDeps(nil, func(*server.Config) error { return nil }) }

// startFromFiles runs a development node until stop is called, and returns the environment for its commands.
func startFromFiles(t *testing.T, data string, flags []string) (env map[string]string, stop func()) {
	t.Helper()
	var out, log syncBuffer
	ctx, cancel := context.WithCancel(t.Context())
	code := make(chan int, 1)
	args := append(strings.Fields("server --dev --api-addr 127.0.0.1:0 --write-timeout 30s --data-dir "+data), flags...)
	go func() { code <- run(ctx, args, console{Out: &out, Err: &log}, serverDeps()) }()
	testwait.Until(t, "it is ready", func() bool { return out.String() != "" || len(code) > 0 })

	var ready map[string]string
	require.NoError(t, json.Unmarshal([]byte(out.String()), &ready), log.String())
	return map[string]string{"KEYRAFT_ADDR": ready["url"], "KEYRAFT_TOKEN": ready["admin_token"]}, func() {
		cancel()
		assert.Zero(t, <-code, log.String())
	}
}

func TestANodeStartsFromFilesAndIssuesAUsersToken(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	flags := writeGuideFiles(t, "{kind: User, name: bob}",
		"{kind: Agent, name: bot, spec: {owner: alice, purpose: Reads, expires_at: 4102444800}}")
	for range 2 {
		env, stop := startFromFiles(t, data, flags)
		keyraft := func(line string) cliResult { return cliCall{args: strings.Fields(line), env: env}.run(t) }

		got := keyraft("token issue --client-id web --user alice")
		require.Zero(t, got.code, got.err)
		token, err := verify.Parse(strings.TrimSpace(got.out))
		require.NoError(t, err)
		assert.Equal(t, "orders:read", token.Claims.Scope)
		assert.Contains(t, token.Claims.Audience, "https://orders.example")
		assert.Zero(t, keyraft("token explain --api orders --method GET --url /1 "+got.out).code)

		assert.Contains(t, keyraft("token issue --client-id web --user bob --scope orders:read").err, "invalid_scope")
		assert.Contains(t, keyraft("token issue --client-id demo --user alice").err, "not registered for the grant type")
		assert.Zero(t, keyraft("agent get bot").code, "it needs its owner")
		assert.Contains(t, keyraft("apply -f "+flags[3]).err, "only for 'keyraft server --dev --apply'")
		stop()
	}
}

func TestANodeEndsAtAMistakeInItsFiles(t *testing.T) {
	t.Parallel()
	for document, want := range map[string]string{
		"{kind: Rolle, name: x}":                         "did you mean Role?",
		"{kind: Role, name: x, spec: {colour: red}}":     "colour: there is no such member",
		"{kind: User, name: bob, spec: {roles: [cook]}}": `cannot create user "bob"`,
	} {
		args := append(strings.Fields("server --dev --api-addr 127.0.0.1:0 --data-dir "+t.TempDir()), writeGuideFiles(t, document)...)
		got := cliCall{args: args, deps: serverDeps()}.run(t)
		assert.Equal(t, 2, got.code, got.err)
		assert.Contains(t, got.err, want)
		assert.Empty(t, got.out, "it has said that it is ready")
	}

	got := cliCall{args: []string{"server", "--apply", "config"}, deps: serverDeps()}.run(t)
	assert.Contains(t, got.err, "works only at a node with dev")
}
