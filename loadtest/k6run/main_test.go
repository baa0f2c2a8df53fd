package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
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

// scriptAborted ends the error of a run that the script has stopped.
const scriptAborted = "exit code 108"

func TestUnknownScriptIsRefused(t *testing.T) {
	r := runner{results: t.TempDir()}
	assert.ErrorContains(t, r.run(t.Context(), []string{"jwt"}), `there is no script "jwt"`)
	assert.DirExists(t, r.results, "the results of the last run")
}

func TestWithoutK6TheRunSaysWhatToInstall(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	r := runner{results: t.TempDir()}
	assert.ErrorContains(t, r.run(t.Context(), nil), "install k6 and put it on the PATH")
	assert.DirExists(t, r.results, "the results of the last run")
}

func TestFailedThresholdOrCheckFailsTheRun(t *testing.T) {
	testsuite.Join(t, "k6")
	t.Run("a threshold, and the next script still runs", func(t *testing.T) {
		r, output := newRunner(t)
		t.Setenv("P95_MS", "0.000001")
		t.Setenv("DURATION", "1s")
		err := r.run(timeoutContext(t), []string{"client-credentials-jwt", "introspection"})
		assert.ErrorContains(t, err, "client-credentials-jwt: k6 ended with exit code 99")
		assert.ErrorContains(t, err, "introspection: k6 ended with exit code 99")
		assert.Contains(t, output.String(), "threshold crossed: http_req_duration{op:jwt}")
		assert.FileExists(t, filepath.Join(r.results, "nodes", "log", "n1.log"))
	})
	t.Run("a check", func(t *testing.T) {
		r, _ := newRunner(t)
		library, err := filepath.Abs("../lib/keyraft.js")
		require.NoError(t, err)
		r.scripts = t.TempDir()
		text := fmt.Sprintf(`import { check } from 'k6';
			import { thresholds } from %q;
			export const options = { thresholds: thresholds([]) };
			export default () => { check(0, { never: () => false }); };`, library)
		require.NoError(t, os.WriteFile(filepath.Join(r.scripts, "spike.js"), []byte(text), 0o600))
		assert.ErrorContains(t, r.run(timeoutContext(t), []string{"spike"}), "spike: k6 ended with exit code 99")
	})
}

// newRunner returns a runner for very short runs, and its output. It skips the test if k6 is missing.
func newRunner(t *testing.T) (runner, *bytes.Buffer) {
	t.Helper()
	if err := checkK6(); err != nil {
		testsuite.Missing(t, "%v", err)
	}
	output := &bytes.Buffer{}
	return runner{keyraft: testsuite.Keyraft(t), scripts: "..", results: t.TempDir(), out: output}, output
}

// testEnv is one node and the real k6.
type testEnv struct{ nodes *proc.Cluster }

func (w *testEnv) node() *proc.Node { return w.nodes.Nodes[0] }

// TestScripts runs the real scripts with k6 against a real node. The subtests set environment variables, so
// they run sequentially. The last one stops the node.
func TestScripts(t *testing.T) {
	testsuite.Join(t, "k6")
	w := newTestEnv(t)
	t.Run("a run measures and removes what it made", w.testFullRun)
	t.Run("without a server or a credential it says why", w.testSetupErrors)
	t.Run("a run that breaks off writes what it measured", w.testAbortedRun)
}

func newTestEnv(t *testing.T) *testEnv {
	t.Helper()
	nodes, err := proc.NewCluster(testsuite.Keyraft(t), t.TempDir(), 0)
	require.NoError(t, err)
	t.Cleanup(func() {
		assert.NoError(t, nodes.Stop())
		if t.Failed() {
			t.Log(nodes.LogTails())
		}
	})
	require.NoError(t, nodes.Run(timeoutContext(t)))
	w := &testEnv{nodes: nodes}
	for name, value := range map[string]string{
		"KEYRAFT_TOKEN": "", "KEYRAFT_CLIENT_ID": "", "KEYRAFT_CLIENT_SECRET": "", "KEYRAFT_GATEWAY_CREDENTIAL": "",
		"KEYRAFT_ADDR": w.node().Base, "RATE": "20", "VUS": "2", "DURATION": "2s",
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

// result is what one run of k6 has left. The exported fields come from the file of loadtest/lib/summary.js.
type result struct {
	Partial  bool
	RanS     float64 `json:"ran_s"`
	PlannedS float64 `json:"planned_s"`
	Metrics  map[string]struct{ Values map[string]float64 }

	err    error
	output string
	files  string // the path of its files, without the extension
}

// runScript runs a script with the parameters in the environment.
func runScript(ctx context.Context, t *testing.T, name string) result {
	t.Helper()
	r, output := newRunner(t)
	got := result{err: r.runK6(ctx, script{name: name}), files: filepath.Join(r.results, name)}
	got.output = output.String()
	if raw, err := os.ReadFile(got.files + ".json"); !os.IsNotExist(err) {
		require.NoError(t, json.Unmarshal(raw, &got))
	}
	return got
}

// count returns the number of requests of a kind.
func (r result) count(kind string) float64 {
	return r.Metrics["http_reqs{op:"+kind+"}"].Values["count"]
}

// reportData returns the measurements in k6's HTML report, which holds them compressed.
func (r result) reportData(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile(r.files + ".html")
	require.NoError(t, err)
	found := regexp.MustCompile(`<script id="data"[^>]*>([\w+/=]+)`).FindSubmatch(page)
	require.NotNil(t, found, "the report has no data")
	unpacked, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(found[1])))
	require.NoError(t, err)
	data, err := io.ReadAll(unpacked)
	require.NoError(t, err)
	return string(data)
}

// assertNoSecret checks that neither the output nor the summary of a run contains a credential.
func (r result) assertNoSecret(t *testing.T, secret string) {
	t.Helper()
	summary, err := os.ReadFile(r.files + ".json")
	require.NoError(t, err)
	for _, text := range []string{secret, "client_secret", "setup_data"} {
		assert.NotContains(t, string(summary), text)
		assert.NotContains(t, r.output, text)
	}
}

func (w *testEnv) testFullRun(t *testing.T) {
	t.Setenv("KEYRAFT_TOKEN", w.nodes.Admin)
	t.Setenv("GATEWAYS", "3")
	t.Setenv("RATE", "2")
	t.Setenv("WAIT", "1s")
	got := runScript(timeoutContext(t), t, "gateways")
	require.NoError(t, got.err, got.output)
	assert.False(t, got.Partial)
	for _, kind := range []string{"poll", "snapshot", "keys", "fill", "revoke", "events", "receipt"} {
		assert.NotZero(t, got.count(kind), "no %s was measured", kind)
	}
	report := got.reportData(t)
	assert.Contains(t, report, `"snapshot"`, "nothing was recorded over time")
	assert.NotContains(t, report, w.nodes.Admin)
	got.assertNoSecret(t, w.nodes.Admin)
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
			if tt.addr != "" {
				t.Setenv("KEYRAFT_ADDR", tt.addr)
			}

			got := runScript(timeoutContext(t), t, "client-credentials-jwt")
			assert.ErrorContains(t, got.err, scriptAborted)
			assert.Contains(t, got.output, tt.says)
			assert.NotContains(t, got.output, "not-this-one", "the output holds the credential")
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

	assertPartial := func(t *testing.T, got result) {
		t.Helper()
		assert.True(t, got.Partial)
		assert.NotZero(t, got.count("jwt"))
		assert.Less(t, got.RanS, got.PlannedS)
		assert.Contains(t, got.output, "PARTIAL")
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

		got := runScript(ctx, t, "client-credentials-jwt")
		assert.ErrorContains(t, got.err, scriptAborted)
		assert.Contains(t, got.output, "does not accept the client "+client.ID)
		assertPartial(t, got)
		got.assertNoSecret(t, client.Secret)
	})

	t.Setenv("KEYRAFT_TOKEN", w.nodes.Admin)
	t.Run("Ctrl-C", func(t *testing.T) {
		ctx, interrupt := context.WithCancel(timeoutContext(t))
		defer interrupt()
		w.runUnderLoad(ctx, t, interrupt)
		got := runScript(ctx, t, "client-credentials-jwt")
		assert.ErrorContains(t, got.err, "exit code 105")
		assertPartial(t, got)
	})

	t.Run("a server that dies", func(t *testing.T) {
		ctx := timeoutContext(t)
		w.runUnderLoad(ctx, t, w.node().Proc.Kill)
		got := runScript(ctx, t, "client-credentials-jwt")
		assert.ErrorContains(t, got.err, scriptAborted)
		assert.Contains(t, got.output, "no node answers any more")
		assertPartial(t, got)
	})
}
