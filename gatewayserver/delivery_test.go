package gatewayserver

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCallFailsOnlyIfItsBackendGotNothing(t *testing.T) {
	for name, c := range map[string]struct {
		isDown, isUntrusted, isHTTP2 bool
		clientAuth                   tls.ClientAuthType
		hasFailed                    bool
	}{
		"no connection":           {isDown: true, hasFailed: true},
		"unknown certificate":     {isUntrusted: true, hasFailed: true},
		"no client's certificate": {clientAuth: tls.RequireAnyClientCert, hasFailed: true},
		"broken answer":           {},
		"broken answer in HTTP/2": {isHTTP2: true},
	} {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		server.EnableHTTP2 = c.isHTTP2
		server.TLS = &tls.Config{ClientAuth: c.clientAuth}
		server.StartTLS()
		defer server.Close()
		transport := server.Client().Transport
		if c.isUntrusted {
			transport = &http.Transport{}
		}
		if c.isDown {
			server.Close()
		}

		var d delivery
		request, err := http.NewRequestWithContext(d.watch(t.Context()), http.MethodGet, server.URL, nil)
		require.NoError(t, err)
		_, err = transport.RoundTrip(request)
		require.Error(t, err, name)
		assert.Equal(t, c.hasFailed, d.hasFailed(err), "%s: %v", name, err)
	}
}

func TestAWriteToAClosedConnectionIsUnsentOnlyIfItWasTheFirst(t *testing.T) {
	client, _ := net.Pipe()
	require.NoError(t, client.Close())
	secured := tls.Client(client, &tls.Config{ServerName: "backend.example"})
	_ = secured.Close()
	_, err := secured.Write([]byte("GET"))

	assert.True(t, isUnsent(err), "%v", err)
	assert.False(t, isUnsent(fmt.Errorf("net/http: HTTP/1.x transport connection broken: %w", err)))
}
