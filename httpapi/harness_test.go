package httpapi_test

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"
	"go.uber.org/goleak"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		// fasthttp's clock and its pool of idle workers live as long as the process.
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"),
	)
}

// testServer is a real server on a loopback port.
type testServer struct {
	*httpapi.Server
	addr string
	log  *lockedBuffer
	seen *accessRecorder
}

type lockedBuffer struct {
	mu  sync.Mutex
	buf strings.Builder
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

type accessRecorder struct {
	mu   sync.Mutex
	list []httpapi.Access
}

func (o *accessRecorder) add(a httpapi.Access) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.list = append(o.list, a)
}

func (o *accessRecorder) all() []httpapi.Access {
	o.mu.Lock()
	defer o.mu.Unlock()
	return append([]httpapi.Access(nil), o.list...)
}

func nilView(context.Context, state.Freshness) (*state.View, error) { return nil, nil }

// start serves cfg; routes and view default to the test's table.
func start(t testing.TB, cfg httpapi.Config) *testServer {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	return startOn(t, ln, cfg)
}

// sendInMemory is like start and sendRaw, but needs no socket, and so works on the fake clock.
func sendInMemory(t testing.TB, limits httpapi.Limits, raw string) []testResponse {
	t.Helper()
	var network faketime.Network
	ln, err := network.Listen("127.0.0.1:0")
	require.NoError(t, err)
	cfg := httpapi.Config{Limits: limits}
	cfg.Admission.Probe = func(context.Context) {} // the real one reads from a pipe
	conn, err := network.Dial(t.Context(), startOn(t, ln, cfg).addr)
	require.NoError(t, err)
	return sendOn(t, conn, raw, 0)
}

func startOn(t testing.TB, ln net.Listener, cfg httpapi.Config) *testServer {
	t.Helper()
	s := &testServer{log: new(lockedBuffer), seen: new(accessRecorder)}
	if cfg.Routes == nil {
		cfg.Routes = routes()
	}
	if cfg.View == nil {
		cfg.View = nilView
	}

	cfg.Logger = slog.New(slog.NewTextHandler(s.log, nil))
	cfg.Access = s.seen.add
	// Only a timeout that the test sets can end a connection.
	cfg.Limits.ReadTimeout = cmp.Or(cfg.Limits.ReadTimeout, time.Hour)
	cfg.Limits.WriteTimeout = cmp.Or(cfg.Limits.WriteTimeout, time.Hour)
	cfg.Limits.IdleTimeout = cmp.Or(cfg.Limits.IdleTimeout, time.Hour)

	srv, err := httpapi.New(cfg)
	require.NoError(t, err)
	s.Server = srv
	s.addr = ln.Addr().String()

	done := make(chan error, 1)
	go func() { done <- srv.Serve(ln) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		_ = srv.Shutdown(ctx)
		err := <-done
		assert.NoError(t, err, "Serve")
	})

	return s
}

// routes returns one route of each kind.
func routes() []httpapi.Route {
	plain := func(c *fasthttp.RequestCtx, _ *state.View) error {
		c.SetContentType("text/plain")
		c.SetBodyString(httpapi.TenantID(c) + " " + httpapi.PathParam(c, "id"))
		return nil
	}

	return []httpapi.Route{
		{Method: "POST", Path: "/oauth2/token", Class: httpapi.OAuth, Tenanted: true, Serve: echoForm},
		{Method: "GET", Path: "/plain", Class: httpapi.OAuth, Serve: plain},
		{Method: "GET", Path: "/probe", Class: httpapi.Ops, Probe: true, Serve: plain},
		{Method: "GET", Path: "/admin/v1/clients/{id}", Class: httpapi.Admin, Tenanted: true, Serve: plain},
		{Method: "DELETE", Path: "/admin/v1/clients/{id}", Class: httpapi.Admin, Serve: plain},
		{Method: "POST", Path: "/admin/v1/clients/{id}/secret", Class: httpapi.Admin, Serve: plain},
		{Method: "GET", Path: "/admin/v1/clients/all", Class: httpapi.Admin, Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
			c.SetBodyString("the literal one")
			return nil
		}},
		{Method: "POST", Path: "/admin/v1/clients", Class: httpapi.Admin, Serve: echoJSON},
		{Method: "GET", Path: "/.well-known/oauth-authorization-server", Aliases: []string{"/.well-known/oauth-authorization-server/t/{tenant}"}, Serve: plain},
		{Method: "GET", Path: "/fails/{id}", Class: httpapi.OAuth, Serve: serveNamedError},
		{Method: "GET", Path: "/admin/v1/fails/{id}", Class: httpapi.Admin, Serve: serveNamedError},
		{Method: "POST", Path: "/upload", Class: httpapi.Admin, Stream: true, Timeout: testwait.Patience,
			Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
				n, err := io.Copy(io.Discard, httpapi.BodyReader(c))
				if err != nil {
					return httpapi.NewProblem(400, "invalid_request", "", "the upload is cut short")
				}
				return httpapi.WriteJSON(c, 200, map[string]int64{"bytes": n})
			}},
	}
}

func echoForm(c *fasthttp.RequestCtx, _ *state.View) error {
	form, err := httpapi.ParseForm(c)
	if err != nil {
		return err
	}
	return httpapi.WriteJSON(c, 200, map[string]any{
		"grant_type": form.Get("grant_type"), "scope": form.Get("scope"),
		"resource": form.All("resource"), "tenant": httpapi.TenantID(c), "canary": form.Get("canary"),
		"authorization": string(c.Request.Header.Peek("Authorization")),
	})
}

func echoJSON(c *fasthttp.RequestCtx, _ *state.View) error {
	var in struct {
		Name   string   `json:"name"`
		Scopes []string `json:"scopes"`
	}
	if err := httpapi.DecodeJSON(c, &in); err != nil {
		return err
	}
	return httpapi.WriteJSON(c, 201, in)
}

// serveNamedError returns the error that its path names.
func serveNamedError(c *fasthttp.RequestCtx, _ *state.View) error {
	switch httpapi.PathParam(c, "id") {
	case "client":
		return oauth.InvalidClient.With("unknown client or wrong secret")
	case "token":
		return oauth.InvalidToken.With("the token has expired")
	case "scope":
		return oauth.InsufficientScope.With("keyraft:admin is needed")
	case "busy":
		return oauth.TemporarilyUnavailable.With("too many requests wait").WithRetryAfter(7)
	case "nonce":
		return oauth.UseDPoPNonce.With("use the nonce").WithChallenge(`DPoP error="use_dpop_nonce"`)
	case "deadline":
		return context.DeadlineExceeded
	case "wait":
		<-httpapi.Context(c).Done()
		return httpapi.Context(c).Err()
	case "unknown":
		return errors.New("the secret canary 4711 is in this error")
	case "panic":
		panic("the secret canary 4711 is in this panic")
	case "field":
		return httpapi.NewProblemWith(409, "epoch", "since", "start again from the snapshot",
			map[string]any{"epoch": 3, "status": "ignored"})
	}
	return nil
}

// sendRaw sends raw bytes on one connection. It reads want responses, or until the server closes the
// connection. If want is 0, it reads all responses.
func sendRaw(t testing.TB, addr, raw string, want int) []testResponse {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	return sendOn(t, conn, raw, want)
}

func sendOn(t testing.TB, conn net.Conn, raw string, want int) []testResponse {
	t.Helper()
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(testwait.Patience))
	wrote := make(chan struct{})
	go func() {
		defer close(wrote)
		_, _ = io.WriteString(conn, raw)
	}()
	var out []testResponse
	in := bufio.NewReader(conn)
	for want == 0 || len(out) < want {
		resp, err := readResponse(in, raw)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("after %d responses, the server neither answers nor closes the connection", len(out))
		}
		if err != nil {
			break
		}
		out = append(out, resp)
	}
	_ = conn.Close()
	<-wrote
	return out
}

type testResponse struct {
	status int
	header http.Header
	body   string
	close  bool
}

func readResponse(in *bufio.Reader, raw string) (testResponse, error) {
	var req *http.Request
	if strings.HasPrefix(raw, "HEAD ") {
		req = &http.Request{Method: "HEAD"}
	}
	resp, err := http.ReadResponse(in, req)
	if err != nil {
		return testResponse{}, err
	}
	body, err := io.ReadAll(resp.Body)
	_ = resp.Body.Close()
	return testResponse{resp.StatusCode, resp.Header, string(body), resp.Close}, err
}

// sendOne sends a raw request and returns its single response.
func sendOne(t testing.TB, addr, raw string) testResponse {
	t.Helper()
	got := sendRaw(t, addr, raw, 1)
	require.Len(t, got, 1, "no answer to %.200q", raw)
	return got[0]
}

// rawRequest builds a request from lines; the body follows an empty line.
func rawRequest(lines ...string) string { return strings.Join(lines, "\r\n") }

// rawTokenRequest returns a form POST to the token endpoint with additional header lines.
func rawTokenRequest(body string, headers ...string) string {
	all := []string{"POST /oauth2/token HTTP/1.1", "Host: sts.example", "Content-Type: application/x-www-form-urlencoded"}
	all = append(all, headers...)
	return rawRequest(append(all, "", body)...)
}
