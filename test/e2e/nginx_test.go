package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// upstream is the API behind nginx. It records the last request.
type upstream struct {
	*httptest.Server
	mu   sync.Mutex
	last *http.Request
	body string
	hits atomic.Int64
}

func newUpstream(t *testing.T) *upstream {
	u := &upstream{}
	u.Server = httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		u.hits.Add(1)
		body, _ := io.ReadAll(io.LimitReader(r.Body, 1<<20)) // compared by the test
		u.mu.Lock()
		u.last = r.Clone(context.Background())
		u.body = string(body)
		u.mu.Unlock()
		if r.URL.Path == "/broken" {
			rw.WriteHeader(http.StatusInternalServerError)
		}
		_, _ = fmt.Fprintf(rw, "hello %s", r.Header.Get("X-Keyraft-Client"))
	}))
	t.Cleanup(u.Close)
	return u
}

func (u *upstream) lastRequest() (*http.Request, string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.last, u.body
}

// startNginx runs nginx with the documented configuration, replacing its three addresses. changes holds
// further old/new replacement pairs.
func (w *testEnv) startNginx(bin, gateway, api string, changes ...string) (addr string) {
	w.t.Helper()

	raw, err := os.ReadFile(filepath.Join("testdata", "nginx.conf"))
	require.NoError(w.t, err)
	text := string(raw)
	addr = freePort(w.t)
	changes = append(changes, "listen  127.0.0.1:8080;", "listen  "+addr+";",
		"server     127.0.0.1:9768;", "server     "+gateway+";", "server     127.0.0.1:8081;", "server     "+api+";")
	for pair := range slices.Chunk(changes, 2) {
		from, to := pair[0], pair[1]
		require.Equal(w.t, 1, strings.Count(text, from), "nginx.conf does not hold %q once", from)
		text = strings.Replace(text, from, to, 1)
	}

	dir := filepath.Join(w.dir, "nginx")
	require.NoError(w.t, os.MkdirAll(filepath.Join(dir, "tmp"), 0o700))
	conf := writeFile(w.t, dir, "nginx.conf", text)
	global := "daemon off;"
	if os.Geteuid() == 0 {
		global += " user root;" // its workers read the test's private folder
	}

	p, err := proc.Start(proc.Spec{
		Bin: bin, Args: []string{"-p", dir, "-e", "stderr", "-c", conf, "-g", global}, Log: filepath.Join(w.dir, "log", "nginx.log"),
	})
	require.NoError(w.t, err)
	w.mu.Lock()
	w.all = append(w.all, p)
	w.mu.Unlock()

	w.await("nginx", func(context.Context) error {
		select {
		case <-p.Done():
			w.t.Fatalf("nginx ended: %s", p.LogTail(5))
		default:
		}
		conn, err := net.Dial("tcp", addr)
		if err == nil {
			err = conn.Close()
		}
		return err
	})
	return addr
}

// TestNginx runs nginx, the gateway and three nodes. It tests valid and invalid tokens, forged headers, and a node killed under load.
func TestNginx(t *testing.T) {
	testsuite.Join(t, "nginx")
	t.Parallel()
	bin := testsuite.Program(t, "nginx", "nginx-light")
	w, nodes := startCluster(t)
	g := w.startGateway("gw1", nodes)
	api := newUpstream(t)
	addr := w.startNginx(bin, strings.TrimPrefix(g.Base, "http://"), api.Listener.Addr().String())
	front := "http://" + addr
	token := must(nodes[0].IssueToken(w.stepContext(), w.client, "read"))(t)

	t.Run("a good token opens, and says who calls", func(t *testing.T) {
		defer w.useSubtest(t)()
		status, _, body := w.get(front+"/orders?x=1", token, nil)
		seen, _ := api.lastRequest()
		require.Equal(t, http.StatusOK, status)
		require.Equal(t, "hello "+w.client.ID, body)
		assert.Equal(t, w.client.ID, seen.Header.Get("X-Keyraft-Subject"))
		assert.Equal(t, "read", seen.Header.Get("X-Keyraft-Scope"))
		assert.Equal(t, nodes[0].ready.Issuer, seen.Header.Get("X-Keyraft-Issuer"))
		assert.Equal(t, "client", seen.Header.Get("X-Keyraft-Principal"))
		assert.Equal(t, "x=1", seen.URL.RawQuery)
		assert.Empty(t, seen.Header.Get("Authorization"))
	})
	t.Run("a body of a POST arrives whole", func(t *testing.T) {
		defer w.useSubtest(t)()
		want := strings.Repeat("0123456789", 20_000) // beyond what nginx keeps in memory, and the gateway's limit
		req := must(http.NewRequestWithContext(w.stepContext(), http.MethodPost, front+"/orders", strings.NewReader(want)))(t)
		req.Header.Set("Authorization", "Bearer "+token)
		resp := must(w.http.Do(req))(t)
		_ = readAll(t, resp.Body)
		_ = resp.Body.Close() // only read
		_, got := api.lastRequest()
		assert.Equal(t, http.StatusOK, resp.StatusCode)
		if got != want { // too long to print
			t.Errorf("the body differs: got %d bytes, want %d", len(got), len(want))
		}
	})
	t.Run("refusals say why and reach no API", func(t *testing.T) {
		defer w.useSubtest(t)()
		before := api.hits.Load()
		for name, c := range map[string]struct{ token, reason, challenge string }{
			"no token": {"", "no_token", `Bearer realm="keyraft"`}, "nonsense": {"nonsense", "malformed", `error="invalid_token"`},
			"a changed token": {corruptToken(token), "", `error="invalid_token"`},
		} {
			status, header, _ := w.get(front+"/orders", c.token, nil)
			assert.Equal(t, http.StatusUnauthorized, status, name)
			assert.Contains(t, header.Get("WWW-Authenticate"), c.challenge, name)
			if c.reason != "" {
				assert.Equal(t, c.reason, header.Get("X-Keyraft-Reason"), name)
			}
		}
		assert.Equal(t, before, api.hits.Load(), "a refused request reached the API")
	})
	t.Run("a client can't speak for the gateway", func(t *testing.T) { defer w.useSubtest(t)(); w.testForgedHeaders(addr, token, api) })
	t.Run("the API's own errors pass", func(t *testing.T) {
		defer w.useSubtest(t)()
		status, _, body := w.get(front+"/broken", token, nil)
		assert.Equal(t, http.StatusInternalServerError, status, body)
		assert.True(t, strings.HasPrefix(body, "hello"), body)
	})
	t.Run("a node dies under load, and a revocation still arrives", func(t *testing.T) {
		defer w.useSubtest(t)()
		w.nginxUnderLoad(front, nodes, g)
	})
	t.Run("no gateway, no passage", func(t *testing.T) {
		defer w.useSubtest(t)()
		g.proc.Kill()
		status, header, _ := w.get(front+"/orders", token, nil)
		assert.Equal(t, http.StatusServiceUnavailable, status)
		assert.NotEmpty(t, header.Get("Retry-After"))
	})
}

// testForgedHeaders sends forged headers as raw requests, because an HTTP client would normalize them.
func (w *testEnv) testForgedHeaders(addr, token string, api *upstream) {
	w.t.Helper()
	for name, lines := range map[string]string{
		"the plain name":             "X-Keyraft-Subject: root\r\nX-Keyraft-Client: root\r\nX-Keyraft-Issuer: root\r\nX-Keyraft-Principal: root\r\nX-Keyraft-Actors: root\r\nX-Keyraft-Scope: admin\r\n",
		"another case":               "x-KEYRAFT-subject: root\r\nx-keyraft-SCOPE: admin\r\n",
		"an underscore":              "X_Keyraft_Subject: root\r\nx_keyraft_scope: admin\r\n",
		"a space before the colon":   "X-Keyraft-Subject : root\r\n",
		"a hop-by-hop header":        "Connection: X-Keyraft-Subject, close\r\nX-Keyraft-Subject: root\r\n",
		"twice":                      "X-Keyraft-Subject: root\r\nX-Keyraft-Subject: root\r\n",
		"the proxy's own headers":    "X-Forwarded-Method: DELETE\r\nX-Forwarded-Uri: /root\r\nX-Keyraft-Api: root\r\nX-Keyraft-Reason: root\r\n",
		"a header folded over lines": "X-Other: a\r\n X-Keyraft-Subject: root\r\n",
	} {
		before := api.hits.Load()

		conn, err := net.Dial("tcp", addr)
		require.NoError(w.t, err)
		_ = conn.SetDeadline(time.Now().Add(testwait.Patience))
		head := "GET /orders HTTP/1.1\r\nHost: api\r\nAuthorization: Bearer " + token + "\r\n" + lines
		if !strings.Contains(lines, "close") {
			head += "Connection: close\r\n"
		}
		_, err = io.WriteString(conn, head+"\r\n")
		require.NoError(w.t, err)

		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		require.NoError(w.t, err, name)
		_ = readAll(w.t, resp.Body)
		_ = conn.Close() // only read

		assert.Less(w.t, resp.StatusCode, 500, name)
		if resp.StatusCode != http.StatusOK {
			if api.hits.Load() != before {
				w.t.Errorf("%s: refused with %d, and it reached the API", name, resp.StatusCode)
			}
			continue
		}

		seen, _ := api.lastRequest()
		for header, values := range seen.Header {
			if strings.Contains(strings.ToLower(header), "keyraft") {
				assert.NotContains(w.t, strings.Join(values, " "), "root", "%s: the API sees a forged %s", name, header)
			}
		}
		got := seen.Header.Values("X-Keyraft-Subject")
		require.Len(w.t, got, 1, name)
		assert.Equal(w.t, w.client.ID, got[0], name)
		assert.Equal(w.t, "read", seen.Header.Get("X-Keyraft-Scope"), name)
	}
}

// nginxUnderLoad kills the leader and revokes a token under load. The valid token must always pass, and the
// revoked token must fail after the receipt.
func (w *testEnv) nginxUnderLoad(front string, nodes []*node, g *gatewayProcess) {
	w.t.Helper()

	leader := w.awaitLeader(nodes...)
	rest := without(nodes, leader)
	good := must(rest[0].IssueToken(w.stepContext(), w.client, "read"))(w.t)
	bad := must(rest[0].IssueToken(w.stepContext(), w.client, "read"))(w.t)

	var revoked atomic.Bool
	var served, refused, late, failed atomic.Int64
	ctx, stop := context.WithCancel(w.t.Context())
	var workers sync.WaitGroup

	ask := func(token string, count func(status int, wasRevoked bool)) {
		for ctx.Err() == nil {
			wasRevoked := revoked.Load()
			if status, err := w.getStatus(ctx, front+"/orders", token); err == nil {
				count(status, wasRevoked)
			} else if ctx.Err() == nil {
				count(0, wasRevoked)
			}
		}
	}

	for range 2 {
		workers.Go(func() {
			ask(good, func(status int, _ bool) {
				if served.Add(1); status != http.StatusOK {
					failed.Add(1)
				}
			})
		})
		workers.Go(func() {
			ask(bad, func(status int, wasRevoked bool) {
				switch {
				case status == http.StatusUnauthorized:
					refused.Add(1)
				case wasRevoked:
					late.Add(1)
				}
			})
		})
	}

	leader.kill()
	r, err := rest[0].RevokeTarget(w.stepContext(), map[string]any{"token": bad}, testwait.Patience)
	if err == nil && r.Complete {
		revoked.Store(true)
	} else {
		w.t.Errorf("the receipt is not whole: %+v, %v", r, err)
	}

	w.await("requests after the revocation", func(context.Context) error {
		if refused.Load() < 200 {
			return errors.New("too few")
		}
		return nil
	})
	stop()
	workers.Wait()

	w.t.Logf("%d requests with the good token, %d refused with the revoked one", served.Load(), refused.Load())
	assert.Zero(w.t, failed.Load(), "failures among %d good requests", served.Load())
	assert.Zero(w.t, late.Load(), "requests that passed with the revoked token after its receipt")
	s := g.status(w.t)
	assert.NotEqual(w.t, leader.Base, s.Node, "the gateway still follows the dead node %s", s.Node)
}

func (w *testEnv) getStatus(ctx context.Context, at, token string) (int, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, at, nil)
	if err != nil {
		return 0, err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := w.http.Do(req)
	if err != nil {
		return 0, err
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode, errors.Join(err, resp.Body.Close())
}

// get asks nginx for a page.
func (w *testEnv) get(at, token string, header http.Header) (int, http.Header, string) {
	w.t.Helper()
	req, err := http.NewRequestWithContext(w.stepContext(), http.MethodGet, at, nil)
	require.NoError(w.t, err)
	for name, values := range header {
		req.Header[name] = values
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := w.http.Do(req)
	require.NoError(w.t, err)
	body := readAll(w.t, resp.Body)
	_ = resp.Body.Close() // only read
	return resp.StatusCode, resp.Header, body
}
