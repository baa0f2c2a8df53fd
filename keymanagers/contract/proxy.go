package contract

import (
	"context"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/keyraft/keyraft/keymanagers"
)

// Proxy sits between a connector and its server so that a test can inject faults.
type Proxy struct {
	URL string // use instead of the server's URL

	mu   sync.Mutex
	next func(w http.ResponseWriter, r *http.Request, pass http.Handler)
}

// NewProxy starts a proxy to server that runs until the test ends.
func NewProxy(t testing.TB, server string) *Proxy {
	t.Helper()
	to, err := url.Parse(server)
	if err != nil {
		t.Fatal(err)
	}
	forward := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(to)
		r.Out.Host = r.In.Host // the server builds its URLs from Host
	}}
	p := &Proxy{}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.mu.Lock()
		next := p.next
		p.mu.Unlock()
		if next == nil {
			forward.ServeHTTP(w, r)
			return
		}
		next(w, r, forward)
	}))
	t.Cleanup(s.Close)
	p.URL = s.URL
	return p
}

// Set makes next handle all requests to the proxy. To forward a request to the real server, next calls the
// http.Handler that it receives. Set(nil) restores plain forwarding.
func (p *Proxy) Set(next func(http.ResponseWriter, *http.Request, http.Handler)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.next = next
}

// ForwardAll makes the proxy forward all requests again.
func (p *Proxy) ForwardAll() { p.Set(nil) }

// InterceptAll serves every request with h instead of forwarding it.
func (p *Proxy) InterceptAll(h http.Handler) {
	p.Set(func(w http.ResponseWriter, r *http.Request, _ http.Handler) { h.ServeHTTP(w, r) })
}

// InterceptFirst serves the first n requests with h and forwards the rest.
func (p *Proxy) InterceptFirst(n int64, h http.Handler) {
	var calls atomic.Int64
	p.Set(func(w http.ResponseWriter, r *http.Request, pass http.Handler) {
		if calls.Add(1) <= n {
			h.ServeHTTP(w, r)
			return
		}
		pass.ServeHTTP(w, r)
	})
}

// DropResponse forwards the nth request but drops its response, and aborts all later requests. reached
// reports whether the nth request arrived.
func (p *Proxy) DropResponse(n int) (reached func() bool) {
	var calls atomic.Int64
	p.Set(func(w http.ResponseWriter, r *http.Request, pass http.Handler) {
		switch at := calls.Add(1); {
		case at < int64(n):
			pass.ServeHTTP(w, r)
		case at == int64(n):
			pass.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		default:
			panic(http.ErrAbortHandler)
		}
	})
	return func() bool { return calls.Load() >= int64(n) }
}

// StatusHandler returns a handler that responds with the status code and no body.
func StatusHandler(code int) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) })
}

// HangHandler returns a handler that never responds.
func HangHandler() http.Handler {
	return http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // the server detects a disconnect only after the body is read
		<-r.Context().Done()
	})
}

// AbortHandler returns a handler that closes the connection without a response.
func AbortHandler() http.Handler {
	return http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
}

// JSONHandler returns a handler that responds 200 with body, labeled as JSON even if it is invalid.
func JSONHandler(body string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(body))
	})
}

// EndlessHandler returns a handler that sends an endless response body.
func EndlessHandler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		for r.Context().Err() == nil {
			if _, err := w.Write(make([]byte, 64<<10)); err != nil {
				return
			}
		}
	})
}

// ThrottleHandler returns a handler that responds 429 with the given Retry-After value.
func ThrottleHandler(after string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", after)
		w.WriteHeader(http.StatusTooManyRequests)
	})
}

// counter counts the requests to a server that must not be called.
type counter struct{ calls atomic.Int64 }

func (c *counter) redirectHandler(t *testing.T) http.Handler {
	s := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { c.calls.Add(1) }))
	t.Cleanup(s.Close)
	return http.RedirectHandler(s.URL, http.StatusTemporaryRedirect)
}

// withManagement returns old with the Management data of answer, if answer has any. That data is needed to
// change the OAuth client later, and includes for example an RFC 7592 registration access token.
func withManagement(old, answer keymanagers.Client) keymanagers.Client {
	if answer.Management != nil {
		old.Management = answer.Management
	}
	return old
}

func mergeSettings(base, over keymanagers.Settings) keymanagers.Settings {
	out := keymanagers.Settings{}
	for _, from := range []keymanagers.Settings{base, over} {
		maps.Copy(out, from)
	}
	return out
}

func equal(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// cleanupContext returns a context for cleanup functions, which run after the test's own context has ended.
func cleanupContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}
