package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/tools/proc"
)

// testTimeout is generous, to allow for a busy machine.
const testTimeout = 2 * time.Minute

// testEnv is one node and the real k6.
type testEnv struct {
	nodes *proc.Cluster
	args  []string // arguments for the runner
	json  string
	html  string
}

func (w *testEnv) node() *proc.Node { return w.nodes.Nodes[0] }

// TestWholeRuns runs the real scripts with k6 against a real node. The subtests set environment variables, so
// they run sequentially. The last one stops the node.
func TestWholeRuns(t *testing.T) {
	testsuite.Join(t, "bench")
	w := newTestEnv(t)
	t.Run("a run measures and removes what it made", w.testFullRun)
	t.Run("without a server or a credential it is one line and exit code 2", w.testSetupErrors)
	t.Run("a run that breaks off writes what it measured", w.testAbortedRun)
}

// newTestEnv starts a node. It skips the test if the k6 binary is missing.
func newTestEnv(t *testing.T) *testEnv {
	t.Helper()
	root := "../.."
	k6 := filepath.Join(root, "bin", "k6")
	if _, err := os.Stat(k6); err != nil {
		testsuite.Missing(t, "bin/k6 is not built: make bin/k6")
	}
	dir := t.TempDir()
	bin := testsuite.Keyraft(t)
	nodes, err := proc.NewCluster(bin, filepath.Join(dir, "cluster"), 0)
	require.NoError(t, err)
	t.Cleanup(func() {
		assert.NoError(t, nodes.Stop())
		if t.Failed() {
			t.Log(nodes.LogTails())
		}
	})
	require.NoError(t, nodes.Run(timeoutContext(t)))
	w := &testEnv{nodes: nodes, json: filepath.Join(dir, "out", "figures.json"), html: filepath.Join(dir, "out", "page.html")}
	w.args = []string{
		"-k6", k6, "-scripts", filepath.Join(root, "loadtest"), "-data", filepath.Join(dir, "runs"),
		"-json", w.json, "-html", w.html, "-addr", w.node().Base,
	}
	for name, value := range map[string]string{
		"KEYRAFT_TOKEN": "", "KEYRAFT_CLIENT_ID": "", "KEYRAFT_CLIENT_SECRET": "", "KEYRAFT_GATEWAY_CREDENTIAL": "",
		"RATE": "20", "VUS": "2", "DURATION": "2s",
	} {
		t.Setenv(name, value)
	}
	return w
}

func timeoutContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

// run runs the runner and reads what it wrote.
func (w *testEnv) run(ctx context.Context, t *testing.T, only string, more ...string) (code int, output string, got report) {
	t.Helper()
	var out, errs bytes.Buffer
	code = run(ctx, append(append(w.args, "-only", only), more...), &out, &errs)
	raw, err := os.ReadFile(w.json)
	require.NoError(t, err, "output: %s%s", out.String(), errs.String())
	require.NoError(t, json.Unmarshal(raw, &got))
	require.Len(t, got.Scripts, 1, "output: %s%s", out.String(), errs.String())
	t.Logf("exit code %d: %s", code, errs.String())
	return code, errs.String(), got
}

// count returns the reported number of requests with the given name.
func count(r report, name string) uint64 {
	for _, row := range r.Scripts[0].Rows {
		if row.Name == name {
			return row.Count
		}
	}
	return 0
}

// assertNoSecrets checks that no output file of a run contains a credential.
func (w *testEnv) assertNoSecrets(t *testing.T, secrets ...string) {
	t.Helper()
	files := []string{w.json, w.html}
	more, err := filepath.Glob(filepath.Join(filepath.Dir(filepath.Dir(w.json)), "runs", "k6", "*"))
	require.NoError(t, err, "k6 has left nothing")
	require.NotEmpty(t, more, "k6 has left nothing")
	for _, path := range append(files, more...) {
		raw, err := os.ReadFile(path)
		require.NoError(t, err)
		for _, secret := range secrets {
			assert.NotContains(t, string(raw), secret, path)
		}
		assert.NotContains(t, string(raw), "client_secret", path)
		assert.NotContains(t, string(raw), "setup_data", path)
	}
}

func (w *testEnv) testFullRun(t *testing.T) {
	t.Setenv("KEYRAFT_TOKEN", w.nodes.Admin)
	t.Setenv("GATEWAYS", "3")
	t.Setenv("RATE", "2")
	t.Setenv("WAIT", "1s")
	code, output, got := w.run(timeoutContext(t), t, "gateways")
	assert.Equal(t, exitOK, code, output)
	assert.False(t, got.Partial)
	assert.Equal(t, held, got.Scripts[0].Outcome)
	for _, kind := range []string{"poll", "snapshot", "keys", "fill", "revoke", "events", "receipt"} {
		assert.NotZero(t, count(got, kind), "no %s was measured", kind)
	}
	assert.NotEmpty(t, got.Scripts[0].Series.Seconds, "nothing was recorded over time")
	page, err := os.ReadFile(w.html)
	require.NoError(t, err, "the page is not whole")
	assert.Contains(t, string(page), "</html>", "the page is not whole")
	assert.Contains(t, string(page), "<svg", "the page is not whole")
	w.assertNoSecrets(t, w.nodes.Admin)
	clients, err := w.node().ClientIDs(timeoutContext(t))
	require.NoError(t, err, "clients that stay")
	assert.Len(t, clients, 1, "clients that stay")
	gateways, err := w.node().ListGateways(timeoutContext(t))
	require.NoError(t, err, "gateways that stay")
	assert.Len(t, gateways, 1, "gateways that stay")
}

func (w *testEnv) testSetupErrors(t *testing.T) {
	other := http.Server{Handler: http.NotFoundHandler()}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go func() { _ = other.Serve(l) }() // until Close
	defer func() { _ = other.Close() }()
	tests := []struct {
		name, addr, token, id, secret, says string
	}{
		{name: "nobody listens", addr: "http://127.0.0.1:1", token: "x", says: "can't be reached"},
		{name: "another program listens", addr: "http://" + l.Addr().String(), token: "x", says: "is it a Keyraft node?"},
		{name: "an address that is none", addr: "localhost", token: "x", says: "KEYRAFT_ADDR=localhost must be URLs"},
		{name: "no credential", says: "set KEYRAFT_TOKEN"},
		{name: "an admin token that is none", token: "not-this-one", says: "does not accept the admin token"},
		{name: "a client that is none", id: "nobody", secret: "not-this-one", says: "does not accept the client nobody"},
		{name: "a wrong secret", id: w.nodes.Client.ID, secret: "not-this-one", says: "does not accept the client " + w.nodes.Client.ID},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Setenv("KEYRAFT_TOKEN", tt.token)
			t.Setenv("KEYRAFT_CLIENT_ID", tt.id)
			t.Setenv("KEYRAFT_CLIENT_SECRET", tt.secret)
			var more []string
			if tt.addr != "" {
				more = []string{"-addr", tt.addr}
			}
			code, output, got := w.run(timeoutContext(t), t, "client-credentials-jwt", more...)
			assert.Equal(t, exitUsage, code)
			assert.Contains(t, output, tt.says)
			assert.Equal(t, 1, strings.Count(output, "\n"))
			assert.True(t, got.Partial, "the report does not say that it is partial")
			assert.NotContains(t, output, "not-this-one", "the line holds the credential")
		})
	}
}

// countIssuedTokens returns the number of tokens that the node has issued.
func (w *testEnv) countIssuedTokens(ctx context.Context) (n float64, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, w.node().Base+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	resp, err := w.nodes.HTTP.Do(req)
	if err != nil {
		return 0, err
	}
	defer func() { _ = resp.Body.Close() }()
	var text bytes.Buffer
	if _, err := text.ReadFrom(resp.Body); err != nil {
		return 0, err
	}
	_, rest, ok := strings.Cut(text.String(), `keyraft_token_requests_total{grant="client_credentials",result="ok"} `)
	if ok {
		_, err = fmt.Sscan(rest, &n)
	}
	return n, err
}

// runUnderLoad calls then in the background after the next run has obtained some tokens.
func (w *testEnv) runUnderLoad(ctx context.Context, t *testing.T, then func()) {
	before, err := w.countIssuedTokens(ctx)
	require.NoError(t, err)
	go func() {
		err := proc.RetryUntil(ctx, "load", func(ctx context.Context) error {
			n, err := w.countIssuedTokens(ctx)
			if err == nil && n < before+20 {
				err = fmt.Errorf("%.0f tokens yet", n-before)
			}
			return err
		})
		assert.NoError(t, err)
		then()
	}()
}

func (w *testEnv) testAbortedRun(t *testing.T) {
	t.Setenv("DURATION", "10m")
	t.Setenv("GIVE_UP", "1s")
	t.Setenv("TIMEOUT", "1s")
	partial := func(t *testing.T, got report) {
		t.Helper()
		s := got.Scripts[0]
		assert.True(t, got.Partial)
		assert.True(t, s.Partial)
		assert.NotZero(t, count(got, "jwt"))
		assert.Less(t, s.RanS, s.PlannedS)
		page, err := os.ReadFile(w.html)
		require.NoError(t, err, "the page does not say that it is partial")
		assert.Contains(t, string(page), "Partial", "the page does not say that it is partial")
	}
	t.Run("a client whose credential ends", func(t *testing.T) {
		client, err := w.node().CreateClient(timeoutContext(t), nil)
		require.NoError(t, err)
		t.Setenv("KEYRAFT_CLIENT_ID", client.ID)
		t.Setenv("KEYRAFT_CLIENT_SECRET", client.Secret)
		ctx := timeoutContext(t)
		w.runUnderLoad(ctx, t, func() {
			assert.NoError(t, w.node().Write(ctx, http.MethodDelete, "/admin/v1/clients/"+client.ID, nil, nil))
		})
		code, output, got := w.run(ctx, t, "client-credentials-jwt")
		assert.Equal(t, exitUsage, code)
		assert.Contains(t, output, "does not accept the client "+client.ID)
		assert.Equal(t, 1, strings.Count(output, "\n"))
		partial(t, got)
		w.assertNoSecrets(t, client.Secret)
	})
	t.Setenv("KEYRAFT_TOKEN", w.nodes.Admin)
	t.Run("Ctrl-C", func(t *testing.T) {
		ctx, interrupt := context.WithCancel(timeoutContext(t))
		defer interrupt()
		w.runUnderLoad(ctx, t, interrupt)
		code, output, got := w.run(ctx, t, "client-credentials-jwt")
		assert.Equal(t, exitBroken, code)
		assert.Contains(t, output, "interrupted")
		partial(t, got)
	})
	t.Run("a server that dies", func(t *testing.T) {
		ctx := timeoutContext(t)
		w.runUnderLoad(ctx, t, w.node().Proc.Kill)
		code, output, got := w.run(ctx, t, "client-credentials-jwt")
		assert.Equal(t, exitUsage, code)
		assert.Contains(t, output, "no node answers any more")
		assert.Equal(t, 1, strings.Count(output, "\n"))
		partial(t, got)
	})
}
