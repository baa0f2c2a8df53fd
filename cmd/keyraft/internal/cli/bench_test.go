package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/html"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// benchEnv returns the environment variables for a client of the node.
func benchEnv(addr, id, secret string) map[string]string {
	return map[string]string{"KEYRAFT_ADDR": addr, "KEYRAFT_CLIENT_ID": id, "KEYRAFT_CLIENT_SECRET": secret}
}

// registerClient uses the CLI to create a client at a running node.
func registerClient(t *testing.T, l *apitest.Node, args ...string) (id, secret string) {
	t.Helper()
	got := cliCall{args: append([]string{"client", "create", "--grant", "client_credentials", "-o", "json"}, args...),
		env: map[string]string{"KEYRAFT_ADDR": l.URL, "KEYRAFT_TOKEN": l.AdminToken()}}.run(t)
	var c struct {
		ID     string `json:"client_id"`
		Secret string `json:"client_secret"`
	}
	err := json.Unmarshal([]byte(got.out), &c)
	require.NoError(t, err, got.err)
	require.Zero(t, got.code, got.err)
	require.NotEmpty(t, c.Secret)
	return c.ID, c.Secret
}

// TestBenchAgainstANode runs every workload against a node of this process.
func TestBenchAgainstANode(t *testing.T) {
	// Not parallel: other tests could take all of a short run.
	l := apitest.StartDev(t)
	opaqueID, opaqueSecret := registerClient(t, l, "--name", "opaque", "--token-format", "opaque")
	jwtID, jwtSecret := registerClient(t, l, "--name", "jwt", "--auth-method", "client_secret_post")

	for _, tt := range []struct {
		name       string
		args       []string
		opaque     bool
		operations string
	}{
		{"jwt at a rate", []string{"jwt", "--rate", "100"}, false, "jwt"},
		{"jwt as fast as it goes", []string{"jwt"}, false, "jwt"},
		{"opaque", []string{"opaque", "--rate", "50"}, true, "opaque"},
		{"introspect", []string{"introspect", "--rate", "100", "--tokens", "20"}, true, "introspect"},
		{"revoke", []string{"revoke", "--rate", "50"}, false, "revoke"},
		{"revoke, with none issued before", []string{"revoke", "--rate", "50", "--tokens", "0"}, false, "jwt revoke"},
		{"mixed", []string{"mixed", "--rate", "100", "--mix", "issue=1,introspect=2,revoke=1", "--tokens", "30"},
			true, "opaque introspect revoke"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			env := benchEnv(l.URL+","+l.URL, jwtID, jwtSecret)
			args := append([]string{"bench", "--duration", "300ms", "--warmup", "0", "--connections", "4", "-o", "json"}, tt.args...)
			if tt.opaque {
				env = benchEnv(l.URL, opaqueID, opaqueSecret)
			} else {
				args = append(args, "--auth-method", "post")
			}

			got := cliCall{args: args, env: env}.run(t)
			require.Zero(t, got.code, got.err)

			var doc benchDocument
			var shown struct{ Operations []struct{ Name string } }
			require.NoError(t, json.Unmarshal([]byte(got.out), &shown), "not JSON: %s", got.out)
			require.NoError(t, json.Unmarshal([]byte(got.out), &doc), "not JSON")

			var names []string
			for _, o := range doc.Operations {
				names = append(names, o.Name)
				for kind, n := range o.Errors {
					// a busy machine may leave some
					assert.Equal(t, loadgen.KindUnsent, kind, "%s: %d", o.Name, n)
				}
			}

			assert.Equal(t, tt.operations, strings.Join(names, " "), "%v", names)
			assert.NotZero(t, doc.OK)
			assert.False(t, doc.Partial)
			assert.Equal(t, 0.3, doc.Elapsed)
			assert.NotContains(t, got.out+got.err, jwtSecret, "a secret is shown")
			assert.NotContains(t, got.out+got.err, opaqueSecret, "a secret is shown")
		})
	}

	// Errors are reported before the measurement starts.
	for _, tt := range []struct {
		name, want string
		args       []string
		env        map[string]string
	}{
		{"a wrong secret", "check --client-id and --client-secret", []string{"jwt"}, benchEnv(l.URL, opaqueID, "hunter2")},
		{"an unknown client", "invalid_client", []string{"jwt"}, benchEnv(l.URL, "nobody", "hunter2")},
		{"another way to authenticate", "invalid_client", []string{"jwt"}, benchEnv(l.URL, jwtID, jwtSecret)},
		{"tokens of the other kind", "gets tokens that are opaque; use the workload opaque", []string{"jwt"}, benchEnv(l.URL, opaqueID, opaqueSecret)},
		{"a scope that it has not", "invalid_scope", []string{"opaque", "--scope", "root"}, benchEnv(l.URL, opaqueID, opaqueSecret)},
		{"one of two nodes is not there", "nothing listens at http://127.0.0.1:1;", []string{"opaque"},
			benchEnv(l.URL+",127.0.0.1:1", opaqueID, opaqueSecret)},
		{"a path that is none", "", []string{"opaque", "--addr", l.URL + "/nowhere"}, benchEnv("", opaqueID, opaqueSecret)},
	} {
		got := cliCall{args: append([]string{"bench"}, tt.args...), env: tt.env}.run(t)
		assert.Equal(t, 2, got.code, "%s: %s", tt.name, got.err)
		assert.Equal(t, 1, strings.Count(got.err, "\n"), tt.name)
		assert.Contains(t, got.err, tt.want, tt.name)
		assert.Empty(t, got.out, tt.name)
		assert.NotContains(t, got.err, "hunter2", "%s: the secret is shown", tt.name)
		assert.NotContains(t, got.err, opaqueSecret, "%s: the secret is shown", tt.name)
	}
}

func TestBenchRejectsInvalidFlags(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, tt := range []struct{ args, want string }{
		{"", "WORKLOAD is missing: keyraft bench WORKLOAD"},
		{"jtw", "there is no workload \"jtw\"; use jwt, opaque, introspect, revoke, mixed"},
		{"jwt opaque", "takes WORKLOAD, but got \"opaque\" too"},
		{"jwt --rate -1", "--rate -1 is out of range"},
		{"jwt --rate NaN", "--rate NaN is out of range"},
		{"jwt --rate 1e9", "use 0 (as fast as it goes) to 1000000"},
		{"jwt --connections 0", "--connections 0 is out of range"},
		{"jwt --duration soon", "--duration \"soon\" is not a duration"},
		{"jwt --duration 1ms", "--duration 1ms is out of range"},
		{"jwt --warmup 2h", "--warmup 2h0m0s is out of range"},
		{"jwt --timeout 0", "--timeout 0s is out of range"},
		{"jwt --give-up 0", "--give-up 0s is out of range"},
		{"jwt --mix issue=1", "--mix goes with the workload mixed"},
		{"mixed --mix issue=1,issue=2", "names issue twice"},
		{"mixed --mix issue", "\"issue\" is not a valid share"},
		{"mixed --mix issue=0", "the shares sum to 0"},
		{"mixed --mix mint=1", "\"mint=1\" is not a valid share"},
		{"introspect --tokens -2", "--tokens -2 is out of range"},
		{"jwt --output yaml", "--output \"yaml\" is not known"},
		{"jwt --addr http://a,b", "\"b\" is neither a URL nor host:port"},
		{"jwt --client-id a --client-secret b --client-secret-file c", "keep one"},
		{"jwt --client-id a --client-secret b --auth-method digest", "--auth-method \"digest\" is not known"},
		{"jwt --client-id a", "the secret of client a is missing"},
		{"jwt", "--client-id is missing"},
		{"jwt --client-id a --client-secret b --addr 127.0.0.1:1", "nothing listens at http://127.0.0.1:1"},
		{"jwt --client-id a --client-secret b --report " + dir, "is a folder; name a file, such as"},
		{"jwt --client-id a --client-secret b --report " + dir + "/no/where.html", "name a file in an existing folder"},
	} {
		got := cliCall{args: append([]string{"bench"}, strings.Fields(tt.args)...)}.run(t)
		assert.Equal(t, 2, got.code, "keyraft bench %s: %s", tt.args, got.err)
		assert.Contains(t, got.err, tt.want, "keyraft bench %s", tt.args)
		assert.Equal(t, 1, strings.Count(got.err, "\n"), "keyraft bench %s", tt.args)
		assert.Empty(t, got.out, "keyraft bench %s", tt.args)
	}

	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	assert.Empty(t, left)
}

// startOtherServer starts an OAuth server with custom paths. It calls stop after the given number of tokens.
func startOtherServer(t *testing.T, tokens int64, stop func(*http.Server)) (url string) {
	t.Helper()
	server := new(http.Server)
	var issued atomic.Int64
	mux := http.NewServeMux()
	mux.HandleFunc("GET /realms/x/.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"token_endpoint":"https://login.example/realms/x/connect/token","revocation_endpoint":"https://login.example/elsewhere"}`))
	})
	mux.HandleFunc("POST /realms/x/connect/token", func(w http.ResponseWriter, _ *http.Request) {
		if issued.Add(1) == tokens {
			stop(server)
		}
		_, _ = w.Write([]byte(`{"access_token":"a.b.c","expires_in":60}`))
	})
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server.Handler = mux
	done := make(chan error, 1)
	go func() { done <- server.Serve(ln) }()
	t.Cleanup(func() {
		_ = server.Close() // closed before, in some tests
		<-done
	})
	return "http://" + ln.Addr().String()
}

// runWithContext runs the program with ctx.
func runWithContext(ctx context.Context, t *testing.T, args []string, env map[string]string) cliResult {
	t.Helper()
	var out, errs syncBuffer
	code := run(ctx, args, console{
		In: strings.NewReader(""), Out: &out, Err: &errs, Env: func(name string) (string, bool) { v, ok := env[name]; return v, ok },
	}, deps{})
	return cliResult{code, out.String(), errs.String()}
}

// TestBenchReportsWhenInterrupted checks that Ctrl-C ends the run, prints the partial results and writes a complete
// report.
func TestBenchReportsWhenInterrupted(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Patience)
	defer cancel()
	page := filepath.Join(t.TempDir(), "bench.html")
	url := startOtherServer(t, 100, func(*http.Server) { cancel() })

	got := runWithContext(ctx, t, []string{
		"bench", "jwt", "--addr", url + "/realms/x/", "--duration", "1h", "--warmup", "0", "--connections", "2", "--report", page,
	},
		benchEnv("", "orders", "hunter2"))
	assert.Equal(t, 1, got.code, got.err)
	assert.Equal(t, "keyraft: interrupted\n", got.err)
	for _, want := range []string{
		"jwt at " + url + "/realms/x: as fast as it goes, 2 connections, 1h0m0s after 0s of warm-up", "OPERATION  SUCCEEDED", "P99.9", "PARTIAL: interrupted; this was measured in",
	} {
		assert.Contains(t, got.out, want)
	}

	text, err := os.ReadFile(page)
	require.NoError(t, err)
	info, err := os.Stat(page)
	require.NoError(t, err)
	assert.EqualValues(t, 0o644, info.Mode().Perm())

	root, err := html.Parse(bytes.NewReader(text))
	require.NoError(t, err)
	plots := 0
	for n := range root.Descendants() {
		if n.Type == html.ElementNode && n.Data == "svg" {
			plots++
		}
		if n.Type == html.ElementNode && n.Data == "script" {
			t.Error("the page has a script")
		}
	}
	assert.Equal(t, 3, plots)

	assert.Contains(t, string(text), "<strong>Partial run:</strong> interrupted")
	assert.Contains(t, string(text), url)
	assert.NotContains(t, string(text), "hunter2")

	left, err := os.ReadDir(filepath.Dir(page))
	require.NoError(t, err)
	assert.Len(t, left, 1)
}

// TestBenchLosesItsServer checks that the benchmark reports the failure and prints partial results.
func TestBenchLosesItsServer(t *testing.T) {
	t.Parallel()
	url := startOtherServer(t, 50, func(s *http.Server) { _ = s.Close() })
	got := cliCall{args: []string{
		"bench", "jwt", "--addr", url + "/realms/x", "--duration", "1h", "--warmup", "0", "--connections", "2",
		"--give-up", "100ms", "-o", "json",
	},
		env: benchEnv("", "orders", "hunter2")}.run(t)
	var doc benchDocument
	require.NoError(t, json.Unmarshal([]byte(got.out), &doc), "%s %s", got.out, got.err)
	assert.Equal(t, 1, got.code, "%s %s", got.err, got.out)
	assert.Contains(t, got.err, "the run is partial: the server answered nothing for")
	assert.True(t, doc.Partial)
	assert.NotEmpty(t, doc.Reason)
	assert.GreaterOrEqual(t, doc.OK, uint64(40))
	assert.NotZero(t, doc.Failed)
	assert.NotZero(t, doc.Operations[0].Errors[loadgen.KindConnect], "connection errors among %v", doc.Operations[0].Errors)
}

// TestBenchFailsWhenRefused checks that an error before the run, such as an expired secret, gives one line and exit
// code 2.
func TestBenchFailsWhenRefused(t *testing.T) {
	t.Parallel()
	const denied = `{"error":"invalid_client","error_description":"the client's secret has expired"}`
	for _, tt := range []struct {
		name, workload, want string
		answers              map[string][]fakeResponse
	}{
		{"an expired secret", "jwt", "the client's secret has expired (invalid_client); check", map[string][]fakeResponse{"POST /oauth2/token": {{401, denied, nil}}}},
		{"a page in place of a server", "jwt", "answers without an access token",
			map[string][]fakeResponse{"POST /oauth2/token": {{200, `{}`, nil}}}},
		{"a client that may not introspect", "introspect", "as inactive", map[string][]fakeResponse{
			"POST /oauth2/token": {{200, tokenResponseJSON, nil}}, "POST /oauth2/introspect": {{200, `{"active":false}`, nil}}}},
		{"a client that may not revoke", "revoke", "not for you", map[string][]fakeResponse{
			"POST /oauth2/token": {{200, tokenResponseJSON, nil}}, "POST /oauth2/revoke": {{403, `{"error":"access_denied","error_description":"not for you"}`, nil}}}},
		{"refused after a while, before the run", "revoke", "issue a token before the run: 401 invalid_client", map[string][]fakeResponse{
			"POST /oauth2/token": {{200, tokenResponseJSON, nil}, {401, denied, nil}}, "POST /oauth2/revoke": {{200, ``, nil}}}},
	} {
		got := newFakeNode(t, tt.answers).runCLI(t,
			cliCall{args: []string{"bench", tt.workload, "--client-id", "a", "--client-secret", "hunter2"}})
		assert.Equal(t, 2, got.code, "%s: %s", tt.name, got.err)
		assert.Contains(t, got.err, tt.want, tt.name)
		assert.Equal(t, 1, strings.Count(got.err, "\n"), tt.name)
		assert.NotContains(t, got.err, "hunter2", tt.name)
	}

	// Errors during the run are counted. The run fails if nothing succeeds.
	n := newFakeNode(t, map[string][]fakeResponse{
		"POST /oauth2/token": {{200, `{"access_token":"a.b.c"}`, nil}, {500, `{"error":"server_error"}`, nil}},
	})
	got := n.runCLI(t, cliCall{
		args: []string{"bench", "jwt", "--client-id", "a", "--client-secret", "b", "--duration", "100ms", "--warmup", "0", "--connections", "1"},
	})
	assert.Equal(t, 1, got.code, got.err)
	assert.Contains(t, got.err, "nothing succeeded")
	assert.Contains(t, got.out, "500 server_error")

	// The admin token must not be sent.
	for _, r := range n.requests() {
		assert.NotContains(t, r.Header.Get("Authorization"), adminSecret, "%s got the admin token", r.Target)
	}
}

// FuzzMix checks that every accepted input gives a usable mix.
func FuzzMix(f *testing.F) {
	for _, seed := range []string{"issue=20,introspect=75,revoke=5", "issue=1", "", ",", "issue==1", "revoke=1000", "issue=1,issue=1"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		m, err := parseMix(text)
		sum := m.Issue + m.Introspect + m.Revoke
		if err != nil {
			assert.Zero(t, sum, "sum of the refused mix %q", text)
			return
		}
		assert.Positive(t, sum, text)
		assert.LessOrEqual(t, sum, 1000, text)
		assert.GreaterOrEqual(t, min(m.Issue, m.Introspect, m.Revoke), 0, text)
	})
}
