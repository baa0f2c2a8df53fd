package httpapi_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func selfSigned(t *testing.T) (tls.Certificate, *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	cert, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	pool := x509.NewCertPool()
	pool.AddCert(cert)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, pool
}

// TestOnlyTLS12And13AreServed: 1.2 and 1.3 are served, 1.1 is not, HTTP/2 is never negotiated.
func TestOnlyTLS12And13AreServed(t *testing.T) {
	t.Parallel()
	cert, pool := selfSigned(t)
	s := start(t, httpapi.Config{
		TLS: &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS10},
	}) //nolint:gosec // the server must raise it
	for _, tt := range []struct {
		name    string
		version uint16
		served  bool
	}{{"TLS 1.3", tls.VersionTLS13, true}, {"TLS 1.2", tls.VersionTLS12, true}, {"TLS 1.1", tls.VersionTLS11, false}} {
		conf := &tls.Config{RootCAs: pool, MinVersion: tt.version, MaxVersion: tt.version, NextProtos: []string{"h2", "http/1.1"}}
		client := &http.Client{Timeout: testwait.Patience, Transport: &http.Transport{TLSClientConfig: conf}}
		resp, err := client.Get("https://" + s.addr + "/plain")
		if tt.served != (err == nil) {
			t.Errorf("%s: %v, want served %v", tt.name, err, tt.served)
		}
		if err == nil {
			assert.NotEqual(t, "h2", resp.TLS.NegotiatedProtocol, tt.name)
			assert.Equal(t, 200, resp.StatusCode, tt.name)
			_ = resp.Body.Close()
		}
		client.CloseIdleConnections()
	}
}
