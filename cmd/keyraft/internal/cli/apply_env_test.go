package cli

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
)

// watchedNode is a real node behind a proxy that records the writes of the command line.
type watchedNode struct {
	node    *apitest.Node
	proxy   *httptest.Server
	schemas []byte // if set, it replaces the node's OpenAPI document

	lacksRoom bool // for dry runs

	mu     sync.Mutex
	writes []string                         // "METHOD path body"
	before func(request string) (drop bool) // runs before each request is passed on
}

func startWatchedNode(t *testing.T) *watchedNode {
	t.Helper()
	return watchNode(t, apitest.StartDev(t))
}

func watchNode(t *testing.T, node *apitest.Node) *watchedNode {
	t.Helper()
	w := &watchedNode{node: node}
	to, err := url.Parse(w.node.URL)
	require.NoError(t, err)

	forward := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to) }}
	w.proxy = httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		request := r.Method + " " + r.URL.Path
		body, _ := io.ReadAll(r.Body) // the node refuses a body that is cut short
		r.Body = io.NopCloser(bytes.NewReader(body))

		isTried := r.URL.Query().Has("dry_run") || bytes.Contains(body, []byte(`"dry_run":true`))
		isDry := isTried || strings.Contains(request, "/dry-runs") || r.URL.Query().Has("dry_run_id")
		if isDry && w.lacksRoom {
			out.WriteHeader(http.StatusServiceUnavailable)
			return
		}

		w.mu.Lock()
		if !isDry && r.Method != http.MethodGet && !strings.HasSuffix(request, "/preview") {
			w.writes = append(w.writes, request+" "+string(body))
		}
		drop := !isDry && w.before != nil && w.before(request)
		w.mu.Unlock()

		if drop {
			out.WriteHeader(http.StatusBadGateway)
			return
		}
		if request == "GET /openapi.json" && w.schemas != nil {
			_, _ = out.Write(w.schemas)
			return
		}

		forward.ServeHTTP(out, r)
	}))

	t.Cleanup(w.proxy.Close)
	return w
}

// shortenOpenAPI keeps only the schemas of the node's OpenAPI document, without those of lists and of WSO2. Parsing
// the whole document would take most of the time of a test that runs many commands.
func (w *watchedNode) shortenOpenAPI(t *testing.T) {
	all := w.node.Admin(t).Expect(200, "GET", "/openapi.json", nil).JSON["components"].(map[string]any)["schemas"].(map[string]any)
	maps.DeleteFunc(all, func(name string, _ any) bool {
		return strings.HasSuffix(name, "List") || strings.HasPrefix(name, "WSO2")
	})
	var err error
	w.schemas, err = json.Marshal(map[string]any{"components": map[string]any{"schemas": all}})
	require.NoError(t, err)
}

// interfere calls do once, just before the first request that starts with prefix. If do returns true, the request
// fails without reaching the node.
func (w *watchedNode) interfere(prefix string, do func() (drop bool)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.before = func(request string) bool {
		if !strings.HasPrefix(request, prefix) {
			return false
		}
		w.before = nil
		return do()
	}
}

// applyEnv runs the command line against a watchedNode.
type applyEnv struct {
	*watchedNode
	*apitest.Client
	t   *testing.T
	env map[string]string
}

// secretMark is part of every secret of these tests.
const secretMark = "s3cr3t"

func (w *watchedNode) newEnv(t *testing.T) *applyEnv {
	env := map[string]string{"KEYRAFT_ADDR": w.proxy.URL, "KEYRAFT_TOKEN": w.node.AdminToken()}
	for _, name := range []string{"SHOP_BACKEND_SECRET", "LDAP_PASSWORD", "OKTA_SECRET", "CORP_SECRET"} {
		env[name] = secretMark + "-of-" + name
	}
	return &applyEnv{watchedNode: w, Client: w.node.Admin(t), t: t, env: env}
}

// inTenant creates a tenant, and returns an environment whose commands and requests go there.
func (w *watchedNode) inTenant(t *testing.T, tenant string) *applyEnv {
	e := w.newEnv(t)
	e.Await(201, "POST", "/admin/v1/tenants", map[string]any{"id": tenant})
	e.env["KEYRAFT_TENANT"] = tenant
	e.Client = apitest.NewClient(t, w.node.URL+"/t/"+tenant+"/admin/v1/", "Bearer "+w.node.AdminToken())
	return e
}

// with returns a copy of e with another value of an environment variable.
func (e *applyEnv) with(name, value string) *applyEnv {
	other := *e
	other.env = maps.Clone(e.env)
	other.env[name] = value
	return &other
}

// applyResult is the outcome of one command.
type applyResult struct {
	t         *testing.T
	out, text string // text also has standard error
	writes    []string
}

// run runs a command, requires the exit code, and checks that the output has no secret.
func (e *applyEnv) run(code int, args ...string) applyResult {
	e.t.Helper()
	got := cliCall{args: args, env: e.env}.run(e.t)
	e.mu.Lock()
	defer e.mu.Unlock()
	r := applyResult{e.t, got.out, got.out + got.err, e.writes}
	e.writes = nil
	require.Equal(e.t, code, got.code, "exit code of keyraft %s:\n%s", args, r.text)
	require.NotContains(e.t, r.text, secretMark, "keyraft %s shows a secret", args)
	return r
}

// apply writes the documents to a new folder, as on another machine, and applies it.
func (e *applyEnv) apply(code int, documents string, flags ...string) applyResult {
	e.t.Helper()
	dir := e.t.TempDir()
	writeTestFile(e.t, filepath.Join(dir, "a.yaml"), documents)
	return e.run(code, append([]string{"apply", "-f", dir}, flags...)...)
}

func (r applyResult) says(texts ...string) applyResult {
	r.t.Helper()
	for _, text := range texts {
		assert.Contains(r.t, r.text, text, "the output lacks %q", text)
	}
	return r
}

// sent reports whether a request of the command contained the text.
func (r applyResult) sent(text string) bool {
	return strings.Contains(strings.Join(r.writes, "\n"), text)
}

func (r applyResult) wroteNothing() applyResult {
	r.t.Helper()
	assert.Empty(r.t, r.writes, r.text)
	return r
}

func writeTestFile(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

// joinDocuments makes one YAML stream. Document n, counted from 0, is in line 2n+1 if each has one line.
func joinDocuments(documents ...string) string { return strings.Join(documents, "\n---\n") + "\n" }

// writeEveryKind returns a folder with the example and an object of each further kind, and the base64 of its keytab.
func writeEveryKind(t *testing.T) (dir, keytab string) {
	t.Helper()
	dir = t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("../../../../examples/apply")))
	more, err := os.ReadFile("testdata/apply_more.yaml")
	require.NoError(t, err)
	service := testpeer.NewService(t, "HTTP/localhost")
	writeTestFile(t, filepath.Join(dir, "more.yml"), strings.Replace(string(more), "REALM", service.Realm, 1))
	writeTestFile(t, filepath.Join(dir, "http.keytab"), string(service.Keytab))
	writeTestFile(t, filepath.Join(dir, "okta.key"), secretMark+"-key\n")
	return dir, base64.StdEncoding.EncodeToString(service.Keytab)
}
