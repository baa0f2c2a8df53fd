package testnode

import (
	"context"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/keyraft/keyraft/httpapi"
)

// Main is a TestMain for packages that start an HTTP server. It runs the tests and fails on leaked
// goroutines.
func Main(m *testing.M) {
	goleak.VerifyTestMain(m,
		// fasthttp's clock and its pool of idle workers live as long as the process.
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"),
	)
}

// Serve runs the HTTP server on the in-memory listener ln until the test ends. It returns a client that
// connects through dial. The caller supplies the listener, because only server packages may import fasthttp.
func Serve(t testing.TB, ln net.Listener, dial func() (net.Conn, error), cfg httpapi.Config) *http.Client {
	t.Helper()
	if cfg.Admission.Probe == nil { // the real probe polls sockets through a pipe, which would stop a fake clock
		cfg.Admission.Probe = func(context.Context) { runtime.Gosched() }
	}
	srv, err := httpapi.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{
		DialContext:        func(context.Context, string, string) (net.Conn, error) { return dial() },
		DisableCompression: true, MaxIdleConnsPerHost: 16,
	}
	done := make(chan error, 1)
	go func() { done <- srv.Serve(timeoutListener{ln}) }()
	t.Cleanup(func() {
		transport.CloseIdleConnections()
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		_ = srv.Shutdown(ctx) // connections that a test left open are dropped
		if err := <-done; err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
	return &http.Client{Transport: transport, Timeout: time.Minute}
}

// Response is a fully read HTTP response.
type Response struct {
	Status int
	Header http.Header
	Body   []byte
}

// Send sends one HTTP request. headers lists name and value pairs. Later pairs override earlier pairs, and an
// empty value removes the header.
func Send(ctx context.Context, client *http.Client, method, url, body string, headers ...string) (Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return Response{}, err
	}
	for i := 0; i < len(headers); i += 2 { // panics if a name has no value
		if headers[i+1] == "" {
			req.Header.Del(headers[i])
			continue
		}
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := client.Do(req)
	if err != nil {
		return Response{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	out, err := io.ReadAll(resp.Body)
	return Response{resp.StatusCode, resp.Header, out}, err
}
