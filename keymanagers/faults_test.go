package keymanagers_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/keymanagers"
)

// TestFaultyServerGivesADescriptiveError checks that a call to a faulty server returns a descriptive error in time,
// and is retried only if that can help.
func TestFaultyServerGivesADescriptiveError(t *testing.T) {
	t.Parallel()
	var inside atomic.Int64
	private := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { inside.Add(1) }))
	t.Cleanup(private.Close)
	status := func(code int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
	}
	const short = 100 * time.Millisecond

	for _, tt := range []struct {
		name    string
		fault   http.HandlerFunc
		attempt time.Duration // 0 means the default timeout
		want    error
		text    string
		calls   int64
	}{
		{"slow, but in time", func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(short)
			_, _ = io.WriteString(w, `{}`)
		}, 0, nil, "", 1},
		{"hangs", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, short,
			keymanagers.ErrUnreachable, "no answer within 100ms", 3},
		{"begins to answer and hangs", func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, `{"a":`)
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}, short, keymanagers.ErrUnreachable, "no answer within 100ms", 3},
		{"breaks the connection", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, 0,
			keymanagers.ErrUnreachable, "closed the connection", 3},
		{"500", status(http.StatusInternalServerError), 0, keymanagers.ErrUnreachable, "status 500", 3},
		{"429", status(http.StatusTooManyRequests), 0, keymanagers.ErrBusy, "status 429", 3},
		{"wrong JSON", respondJSON(`{"a": [`), 0, keymanagers.ErrBadResponse, "not the expected JSON", 1},
		{"another kind of JSON", respondJSON(`["a"]`), 0, keymanagers.ErrBadResponse, "not the expected JSON", 1},
		{"an endless body", func(w http.ResponseWriter, r *http.Request) {
			for r.Context().Err() == nil {
				if _, err := w.Write(make([]byte, 64<<10)); err != nil {
					return
				}
			}
		}, 0, keymanagers.ErrBadResponse, "", 1},
		{"a redirect to a private address", func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, private.URL, http.StatusFound)
		}, 0, keymanagers.ErrBadResponse, "redirects", 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			var calls atomic.Int64
			// The client counts the calls. On a busy machine, a short attempt can end before the handler runs.
			ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GetConn: func(string) { calls.Add(1) }})
			_, at := serve(t, tt.fault)

			into := map[string]any{}
			err := client(t, tt.attempt).Do(ctx, keymanagers.Call{Method: http.MethodGet, URL: at}, &into)

			assert.ErrorIs(t, err, tt.want)
			if tt.want != nil {
				assert.ErrorContains(t, err, tt.text)
			}
			assert.Equal(t, tt.calls, calls.Load())
		})
	}

	t.Cleanup(func() {
		assert.Zero(t, inside.Load(), "a redirect was followed")
	})
}

// TestRetryAfterOverridesTheBackoff checks that the server's Retry-After overrides the default backoff.
func TestRetryAfterOverridesTheBackoff(t *testing.T) {
	t.Parallel()
	var first, second time.Time
	h, at := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		if first.IsZero() {
			first = time.Now()
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		second = time.Now()
	})
	require.NoError(t, h.Do(t.Context(), keymanagers.Call{Method: http.MethodPost, URL: at}, nil))
	wait := second.Sub(first)
	assert.GreaterOrEqual(t, wait, time.Second, "it came back after %s, and was asked to wait a second", wait)
}

// TestExpiredCertificateIsReported checks that an expired certificate is reported as such and that no request is sent.
func TestExpiredCertificateIsReported(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		ends time.Duration
		host string
		want error
		text string
	}{
		{"good", time.Hour, "127.0.0.1", nil, ""},
		{"expired", -time.Hour, "127.0.0.1", keymanagers.ErrUnreachable, "has expired"},
		{"another host's", time.Hour, "192.0.2.1", keymanagers.ErrUnreachable, "not for the host name"},
	} {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		require.NoError(t, err)
		template := &x509.Certificate{
			SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-2 * time.Hour), NotAfter: time.Now().Add(tt.ends),
			IPAddresses: []net.IP{net.ParseIP(tt.host)},
		}
		der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
		require.NoError(t, err)
		leaf, err := x509.ParseCertificate(der)
		require.NoError(t, err)

		var calls atomic.Int64
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { calls.Add(1) }))
		s.TLS = &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
		s.Config.ErrorLog = log.New(io.Discard, "", 0)
		s.StartTLS()
		t.Cleanup(s.Close)

		roots := x509.NewCertPool()
		roots.AddCert(leaf)
		out := outbound.New(outbound.Config{Loopback: true, RootCAs: roots})
		t.Cleanup(out.Close)

		err = keymanagers.NewHTTP(keymanagers.HTTPConfig{Name: "corp", Outbound: out}).Do(t.Context(),
			keymanagers.Call{Method: http.MethodGet, URL: s.URL}, nil)
		assert.ErrorIs(t, err, tt.want, tt.name)
		if tt.want != nil {
			assert.ErrorContains(t, err, tt.text, tt.name)
		}
		if (tt.want == nil) != (calls.Load() == 1) {
			t.Errorf("%s: %d calls arrived", tt.name, calls.Load())
		}
	}
}
