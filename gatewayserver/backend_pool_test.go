package gatewayserver

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestThePoolFollowsANameThatMoves(t *testing.T) {
	t.Parallel()
	finish := make(chan struct{})
	start := func(name string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/stream" {
				_ = http.NewResponseController(w).Flush()
				<-finish
			}
			_, _ = io.WriteString(w, name)
		}))
		t.Cleanup(server.Close)
		return server.Listener.Addr().String()
	}

	var address atomic.Value
	address.Store(start("old"))
	pool := newBackendPool(&ProxyConfig{}, func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, address.Load().(string))
	})
	t.Cleanup(pool.CloseIdleConnections)
	open := func(path string) io.ReadCloser {
		request, err := http.NewRequestWithContext(t.Context(), "GET", "http://orders.internal"+path, nil)
		require.NoError(t, err)
		response, err := pool.RoundTrip(request)
		require.NoError(t, err)
		return response.Body
	}
	read := func(body io.ReadCloser) string {
		defer body.Close()
		text, err := io.ReadAll(body)
		assert.NoError(t, err)
		return string(text)
	}

	stream := open("/stream")
	assert.Equal(t, "old", read(open("/")))

	address.Store(start("new"))
	current := pool.current.Load()
	current.created = current.created.Add(-maxConnectionAge)
	assert.Equal(t, "new", read(open("/")))

	close(finish)
	assert.Equal(t, "old", read(stream), "a running call stays where it is")
}

func TestThePoolReadsItsCAsAgain(t *testing.T) {
	t.Parallel()
	backend := httptest.NewTLSServer(http.NotFoundHandler())
	defer backend.Close()
	file := filepath.Join(t.TempDir(), "ca.pem")
	writeCA := func(der []byte) {
		require.NoError(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	}

	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	other, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	require.NoError(t, err)
	writeCA(other)
	cas, err := loadBackendCAs(file, nil)
	require.NoError(t, err)
	pool := newBackendPool(&ProxyConfig{BackendCAs: cas}, new(net.Dialer).DialContext)
	defer pool.CloseIdleConnections()
	isTrusted := func() bool {
		request, err := http.NewRequestWithContext(t.Context(), "GET", backend.URL, nil)
		require.NoError(t, err)
		response, err := pool.RoundTrip(request)
		return err == nil && response.Body.Close() == nil
	}

	assert.False(t, isTrusted())
	writeCA(backend.Certificate().Raw)
	testwait.Until(t, "the new CA counts", isTrusted)
}
