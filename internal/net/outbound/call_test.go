package outbound

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestCallsAreRestrictedLikeFetches checks that calls pass any method, header, body and status, and have the same restrictions as
// fetches.
func TestCallsAreRestrictedLikeFetches(t *testing.T) {
	t.Parallel()
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /echo", func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		assert.NoError(t, err)
		w.Header().Set("From", r.RemoteAddr)
		w.WriteHeader(http.StatusTeapot)
		_, _ = w.Write(append(body, r.Header.Get("Authorization")...))
	})
	mux.Handle("/redirect", http.RedirectHandler("/echo", http.StatusTemporaryRedirect))
	mux.HandleFunc("/zipped", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Encoding", "gzip") })
	mux.HandleFunc("/hangs", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	mux.HandleFunc("/drips", func(w http.ResponseWriter, r *http.Request) { // sends headers, then stalls
		w.WriteHeader(http.StatusOK)
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	s := httptest.NewTLSServer(mux)
	t.Cleanup(s.Close)
	pool := x509.NewCertPool()
	pool.AddCert(s.Certificate())
	c := New(Config{Loopback: true, RootCAs: pool})
	t.Cleanup(c.Close)

	connections := map[string]bool{}
	for _, repeatable := range []bool{true, true, false, false} {
		answer, err := c.Call(t.Context(), Request{
			Method: http.MethodPut, URL: s.URL + "/echo", Header: http.Header{"Authorization": {"Bearer x"}},
			Body: []byte("body "), Limit: 100, Repeatable: repeatable,
		})
		require.NoError(t, err, "a call")
		require.Equal(t, http.StatusTeapot, answer.Status, "a call: %+v", answer)
		require.Equal(t, "body Bearer x", string(answer.Body), "a call")
		connections[answer.Header.Get("From")] = true
	}
	assert.Len(t, connections, 3)
	answer, err := c.Call(t.Context(), Request{Method: http.MethodGet, URL: s.URL + "/redirect", Limit: 1000})
	require.NoError(t, err, "a redirect")
	assert.Equal(t, http.StatusTemporaryRedirect, answer.Status, "a redirect: %+v", answer)
	short, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	for _, tt := range []struct {
		path string
		ctx  context.Context
		want error
	}{{"/zipped", t.Context(), ErrResponse}, {"/hangs", short, context.DeadlineExceeded}, {"/drips", short, context.DeadlineExceeded}} {
		_, err := c.Call(tt.ctx, Request{Method: http.MethodGet, URL: s.URL + tt.path, Limit: 10})
		assert.ErrorIs(t, err, tt.want, tt.path)
	}
	_, err = c.Call(t.Context(), Request{Method: http.MethodPut, URL: s.URL + "/echo", Body: []byte(strings.Repeat("x", 11)), Limit: 10})
	assert.ErrorIs(t, err, ErrTooLarge, "a long answer")
	_, err = c.Call(t.Context(), Request{Method: http.MethodGet, URL: "https://0.0.0.0:0/", Limit: 10})
	assert.ErrorIs(t, err, ErrAddress)
	closed := New(Config{RootCAs: pool})
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL+"/echo", nil)
	require.NoError(t, err)
	if resp, err := closed.pooled.RoundTrip(req); !errors.Is(err, ErrAddress) { // bypasses the URL check
		t.Errorf("a kept connection to a private address was made: %v", err)
		_ = resp.Body.Close()
	}
}
