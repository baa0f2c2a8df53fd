package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// startSingleNode starts one --dev node without a cluster flag, as a newcomer would.
func startSingleNode(t *testing.T, flags ...string) (*testEnv, *node) {
	t.Helper()
	w := newTestEnv(t)
	n := w.newNode("n1", nil, flags...).run()
	w.loadCredentials(n)
	return w, n
}

// TestReadyLine checks the documented fields of the machine-readable ready line.
func TestReadyLine(t *testing.T) {
	t.Parallel()
	w, n := startSingleNode(t)
	r := n.ready
	for name, value := range map[string]string{
		"issuer": r.Issuer, "url": r.URL, "api_addr": r.APIAddr, "cluster_addr": r.ClusterAddr, "node_id": r.NodeID,
		"cluster_id": r.ClusterID, "data_dir": r.DataDir, "admin_token": r.AdminToken, "client_id": r.ClientID,
		"client_secret": r.ClientSecret, "gateway_credential": r.GatewayCredential, "gossip_key": r.GossipKey,
	} {
		assert.NotEmpty(t, value, "the ready line has no %s", name)
	}
	assert.Equal(t, r.URL, r.Issuer, "%q", r.APIAddr)
	assert.Equal(t, "http://"+r.APIAddr, r.URL)
	assert.Equal(t, "n1", r.NodeID)
	for name, addr := range map[string]string{"api_addr": r.APIAddr, "cluster_addr": r.ClusterAddr, "gossip_addr": r.GossipAddr} {
		_, port, err := net.SplitHostPort(addr)
		require.NoError(t, err, "%s %q is no address in use", name, addr)
		assert.NotEqual(t, "0", port, "%s %q is no address in use", name, addr)
	}
	w.await("lines to copy on standard error", func(context.Context) error {
		if log := n.proc.ReadLog(); !strings.Contains(log, "/portal") || !strings.Contains(log, "curl") {
			return errors.New(log)
		}
		return nil
	})
}

// TestStateSurvivesARestart checks that data, credentials and tokens survive a restart. With existing state,
// --bootstrap just starts the node.
func TestStateSurvivesARestart(t *testing.T) {
	t.Parallel()

	w, n := startSingleNode(t)
	client := must(n.CreateClient(w.stepContext(), map[string]any{"client_id": "kept", "access_token_format": "opaque"}))(t)
	opaque := must(n.IssueToken(w.stepContext(), client, "read"))(t)
	jwt := must(n.IssueToken(w.stepContext(), w.client, ""))(t)
	revokedToken := must(n.IssueToken(w.stepContext(), w.client, ""))(t)
	must(n.RevokeTarget(w.stepContext(), map[string]any{"token": revokedToken}, 0))(t)

	before := n.ready
	if code := n.proc.Terminate(testwait.Patience); code != 0 {
		t.Fatalf("exit code %d: %s", code, n.proc.LogTail(5))
	}

	for _, flags := range [][]string{nil, {"--bootstrap"}} {
		n.flags = flags
		n.run()
		r := n.ready
		assert.Equal(t, before.ClusterID, r.ClusterID, "with %v another cluster or other credentials than before", flags)
		assert.Equal(t, before.AdminToken, r.AdminToken, "with %v another cluster or other credentials than before", flags)
		assert.Equal(t, before.ClientSecret, r.ClientSecret, "with %v another cluster or other credentials than before", flags)
		assert.Equal(t, before.GatewayCredential, r.GatewayCredential, "with %v another cluster or other credentials than before", flags)

		for what, c := range map[string]struct {
			client proc.Client
			token  string
			active bool
		}{"a JWT": {w.client, jwt, true}, "an opaque token": {client, opaque, true}, "a revoked JWT": {w.client, revokedToken, false}} {
			active, err := n.IsActive(w.stepContext(), c.client, c.token)
			require.NoError(t, err, "with %v %s of before is active", flags, what)
			assert.Equal(t, c.active, active, "with %v %s of before is active", flags, what)
		}

		n.kill() // the next start finds what a crash left
	}
}

// TestFirstSignalDrainsAndSecondExits: SIGTERM drains and exits with 0; a second one exits at once.
func TestFirstSignalDrainsAndSecondExits(t *testing.T) {
	t.Parallel()

	w, n := startSingleNode(t)
	t.Run("the first drains", func(t *testing.T) {
		start := time.Now()
		n.signal(syscall.SIGTERM)
		code, err := n.proc.Wait(testwait.Patience)
		require.NoError(t, err)
		assert.Zero(t, code)
		t.Logf("an idle node stops in %s", time.Since(start).Round(time.Millisecond))
	})

	t.Run("SIGINT too", func(t *testing.T) {
		defer w.useSubtest(t)()
		n.run()
		n.signal(syscall.SIGINT)
		code, err := n.proc.Wait(testwait.Patience)
		require.NoError(t, err)
		assert.Zero(t, code)
	})

	t.Run("the second ends it at once", func(t *testing.T) {
		defer w.useSubtest(t)()
		n.flags = append(n.flags, "--shutdown-timeout", "10m", "--limits-read-timeout", "10m")
		n.run()

		// The drain would wait for the body of this request for longer than the test does.
		conn := must(net.Dial("tcp", n.addr))(t)
		defer func() { _ = conn.Close() }()
		const request = "POST /oauth2/token HTTP/1.1\r\nHost: n1\r\nContent-Type: application/x-www-form-urlencoded\r\n" +
			"Content-Length: 10\r\nExpect: 100-continue\r\n\r\n"
		must(conn.Write([]byte(request)))(t)
		must(conn.Read(make([]byte, 1)))(t)

		// A signal merges with an earlier one that is still pending, so two may not be enough.
		testwait.Until(t, "the end of the process", func() bool { return errors.Is(n.proc.Signal(syscall.SIGTERM), os.ErrProcessDone) })
		assert.Equal(t, -1, must(n.proc.Wait(testwait.Patience))(t))
	})
}

func TestStoppingNodeServesUntilASecondSignal(t *testing.T) {
	t.Parallel()
	w, n := startSingleNode(t, "--shutdown-delay", "10m")
	status := func(path string) int {
		resp := must(w.http.Get(n.Base + path))(t)
		require.NoError(t, resp.Body.Close())
		return resp.StatusCode
	}

	n.signal(syscall.SIGTERM)
	testwait.Until(t, "a 503 at /readyz", func() bool { return status("/readyz") == http.StatusServiceUnavailable })
	assert.Equal(t, http.StatusServiceUnavailable, status("/readyz?allow=outage"))
	assert.Equal(t, http.StatusOK, status("/livez"))

	form := url.Values{"grant_type": {"client_credentials"}, "client_id": {n.ready.ClientID}, "client_secret": {n.ready.ClientSecret}}
	resp := must(w.http.PostForm(n.Base+"/oauth2/token", form))(t)
	require.NoError(t, resp.Body.Close())
	assert.Equal(t, http.StatusOK, resp.StatusCode)
	assert.True(t, resp.Close, "the client must not keep its connection to this node")

	n.signal(syscall.SIGTERM)
	assert.Zero(t, must(n.proc.Wait(testwait.Patience))(t))

	n.run()
	n.signal(syscall.SIGINT)
	assert.Zero(t, must(n.proc.Wait(testwait.Patience))(t), "Ctrl-C skips the delay")
}

// TestInvalidSettingNamesKeyAndFix checks that invalid settings give exit code 2 and one line that names the key and
// the fix.
func TestInvalidSettingNamesKeyAndFix(t *testing.T) {
	t.Parallel()

	w := newTestEnv(t)
	taken := must(net.Listen("tcp", "127.0.0.1:0"))(t)
	defer func() { _ = taken.Close() }()
	file := filepath.Join(w.dir, "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	fresh := func(args ...string) []string {
		return append([]string{"server", "--data-dir", filepath.Join(w.dir, "bad")}, args...)
	}

	for _, tt := range []struct {
		name string
		args []string
		want []string
	}{
		{"the port is in use", fresh("--dev", "--api-addr", taken.Addr().String()), []string{"api_addr", "in use", taken.Addr().String()}},
		{"an unknown flag", fresh("--dev", "--bogus"), []string{"--bogus", "--help"}},
		{"a flag's value makes no sense", fresh("--dev", "--api-addr", "nowhere"), []string{"api-addr", "nowhere", "host:port"}},
		{"bootstrap and join at once", fresh("--bootstrap", "--issuer", "https://a.test", "--join", "127.0.0.1:1"), []string{"join", "keep one"}},
		{"an empty folder and no plan", fresh("--api-addr", "127.0.0.1:0"), []string{"bootstrap", "--join", "--dev"}},
		{"a join without a token", fresh("--join", "127.0.0.1:1", "--api-addr", "127.0.0.1:0"), []string{"join_token", "operator join-token"}},
		{"the data folder is a file", []string{"server", "--dev", "--api-addr", "127.0.0.1:0", "--data-dir", file}, []string{"data_dir"}},
		{"an unknown key in the file", fresh("--config", writeFile(t, w.dir, "k.yaml", "dev: true\napi_adr: 127.0.0.1:0\n")),
			[]string{"k.yaml:2", "api_adr", "api_addr"}},
		{"an unknown command", []string{"sever"}, []string{"server"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			defer w.useSubtest(t)()

			got := w.cli(nil, "", tt.args...)
			assert.Equal(t, 2, got.code)
			lines := strings.Split(strings.TrimSpace(got.err), "\n")
			require.Len(t, lines, 1, "not one line on standard error alone: %q", got.err)
			assert.Empty(t, got.out, "not one line on standard error alone")
			for _, word := range tt.want {
				if !strings.Contains(got.err, word) {
					t.Errorf("%q does not mention %q", strings.TrimSpace(got.err), word)
				}
			}
		})
	}

	_, err := os.Stat(filepath.Join(w.dir, "bad", "node.json"))
	assert.Error(t, err, "a start that was refused left a node behind")
}

func writeFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// TestSecondProcessCannotUseTheDataFolder checks that a second process on the same data folder exits with a clear error,
// and that the first keeps running.
func TestSecondProcessCannotUseTheDataFolder(t *testing.T) {
	t.Parallel()
	w, n := startSingleNode(t)
	got := w.cli(nil, "", "server", "--dev", "--data-dir", n.dir, "--api-addr", "127.0.0.1:0")
	assert.Equal(t, 2, got.code)
	lines := strings.Split(strings.TrimSpace(got.err), "\n")
	assert.Contains(t, got.err, n.dir, "the message does not name the folder")
	assert.Contains(t, lines[len(lines)-1], "keyraft:", "the message does not name the folder")
	_, err := n.IssueToken(w.stepContext(), w.client, "")
	assert.NoError(t, err, "the first process was disturbed")
}

// TestDevTLS: --dev-tls serves the API over TLS, and not over plain HTTP.
func TestDevTLS(t *testing.T) {
	t.Parallel()
	w, n := startSingleNode(t, "--dev-tls=true")
	require.True(t, strings.HasPrefix(n.Base, "https://"), "%q", n.Base)
	require.Equal(t, n.Base, n.ready.Issuer)
	conn := must(tls.Dial("tcp", n.addr, &tls.Config{InsecureSkipVerify: true}))(t) // the certificate is made at the start
	certificate := conn.ConnectionState().PeerCertificates[0]
	_ = conn.Close() // only looked at
	assert.NoError(t, certificate.VerifyHostname("127.0.0.1"))
	n.HTTP = &http.Client{Timeout: testwait.Patience, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	defer n.HTTP.CloseIdleConnections()
	_, err := n.IssueToken(w.stepContext(), w.client, "")
	assert.NoError(t, err)
	plain := proc.API{Base: "http://" + n.addr, HTTP: w.http}
	_, err = plain.IssueToken(w.stepContext(), w.client, "")
	assert.Error(t, err, "the port answers plain HTTP too")
}

// TestNodeNeedsItsSealingKey checks that a node without its sealing key fails with instructions, and starts once the
// key is back.
func TestNodeNeedsItsSealingKey(t *testing.T) {
	t.Parallel()
	w, n := startSingleNode(t)
	require.Zero(t, n.proc.Terminate(testwait.Patience))
	key := filepath.Join(n.dir, "seal.key")
	text, err := os.ReadFile(key)
	require.NoError(t, err)
	require.NoError(t, os.Remove(key))
	got := w.cli(nil, "", n.args()...)
	assert.NotZero(t, got.code, "%q", got.err)
	assert.Contains(t, got.err, key)
	assert.Contains(t, got.err, "put it back")
	_, err = os.Stat(key)
	assert.Error(t, err, "another key was made in its place")
	writeFile(t, n.dir, "seal.key", strings.Repeat("A", 43)+"=\n")
	got = w.cli(nil, "", n.args()...)
	assert.NotZero(t, got.code, "with a wrong key: %q", got.err)
	assert.Contains(t, got.err, "seal", "with a wrong key")
	writeFile(t, n.dir, "seal.key", string(text))
	n.run()
	_, err = n.IssueToken(w.stepContext(), w.client, "")
	assert.NoError(t, err)
}

// TestMetricsAndPprofStayOnTheOpsPort checks that metrics and pprof are reachable only on the --ops-addr port,
// regardless of the path.
func TestMetricsAndPprofStayOnTheOpsPort(t *testing.T) {
	t.Parallel()

	w := newTestEnv(t)
	w.dev = false
	ops := freePort(t)
	n := w.newNode("n1", []string{
		"--bootstrap", "--seal-key-in-data-dir", "--issuer", "https://keyraft.test", "--admin-token-file", filepath.Join(w.dir, "admin.token"),
	},
		"--ops-addr", ops).run()

	for _, path := range []string{
		"/metrics", "/metrics/", "//metrics", "/debug/pprof/", "/debug/pprof/heap", "/x/../debug/pprof/heap", "/debug/pprof/cmdline?x=/readyz",
		"/%6detrics", "/metrics;x", "/oauth2/jwks/../../metrics", "/metrics%2f", "/debug%2fpprof/heap",
	} {
		conn := must(net.Dial("tcp", n.addr))(t)
		_ = conn.SetDeadline(time.Now().Add(testwait.Patience))
		_, err := conn.Write([]byte("GET " + path + " HTTP/1.1\r\nHost: n1\r\nConnection: close\r\n\r\n"))
		require.NoError(t, err)
		answer := readAll(t, conn)
		_ = conn.Close() // only read
		assert.False(t, strings.HasPrefix(answer, "HTTP/1.1 2"), "%s on the API port answers %.60q", path, answer)
		assert.False(t, strings.HasPrefix(answer, "HTTP/1.1 5"), "%s on the API port answers %.60q", path, answer)
		assert.NotContains(t, answer, "go_goroutines", path)
	}

	operators := proc.API{Base: "http://" + ops, HTTP: w.http}
	for _, path := range []string{"/livez", "/readyz", "/debug/pprof/cmdline"} {
		resp := must(w.http.Get(operators.Base + path))(t)
		body := readAll(t, resp.Body)
		_ = resp.Body.Close() // only read
		assert.Equal(t, http.StatusOK, resp.StatusCode, "%s on the operators' port", path)
		assert.NotEmpty(t, body, "%s on the operators' port", path)
	}

	resp := must(w.http.Get(operators.Base + "/metrics"))(t)
	metrics := readAll(t, resp.Body)
	_ = resp.Body.Close() // only read
	for _, series := range []string{"keyraft_", "raft_boltdb_", "go_goroutines"} {
		assert.Contains(t, metrics, series)
	}

	// A label for each path or client would let anybody fill the memory.
	form := url.Values{"grant_type": {"client_credentials"}}
	for _, id := range []string{"nobody-1", "nobody-2"} {
		_ = n.postWrongSecret(w.stepContext(), id, form)
	}
	resp = must(w.http.Get(operators.Base + "/metrics"))(t)
	assert.NotContains(t, readAll(t, resp.Body), "nobody-", "a client's id became a label")
	_ = resp.Body.Close() // only read
}

func (n *node) postWrongSecret(ctx context.Context, id string, form url.Values) error {
	form.Set("client_id", id)
	form.Set("client_secret", "wrong")
	return n.Call(ctx, http.MethodPost, "/oauth2/token", form, nil)
}
