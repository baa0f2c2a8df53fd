package gatewayserver_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"math/big"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestProofHeadersReachTheGateway checks that the client's original method, URL and DPoP proof reach the
// gateway.
func TestProofHeadersReachTheGateway(t *testing.T) {
	t.Parallel()
	f := start(t)
	tests := []struct {
		name    string
		headers []string
		url     string
	}{
		{"the whole URL", []string{"X-Forwarded-Uri: https://api.example/a?b"}, "https://api.example/a?b"},
		{"in parts", []string{"X-Forwarded-Uri: /a?b", "X-Forwarded-Proto: https", "X-Forwarded-Host: api.example:8443"},
			"https://api.example:8443/a?b"},
		{"a path alone stays one, which no proof names", []string{"X-Forwarded-Uri: /a"}, "/a"},
		{"without the host", []string{"X-Forwarded-Uri: /a", "X-Forwarded-Proto: https"}, "/a"},
		{"nothing", nil, ""},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			f.sendRaw(t, get("/validate", append(tt.headers, "Authorization: DPoP good", "DPoP: a.b.c",
				"X-Forwarded-Method: PUT", "Client-Cert: :AAAA:")...))

			f.mu.Lock()
			defer f.mu.Unlock()
			got := f.requests[len(f.requests)-1]
			assert.Equal(t, tt.url, got.URL)
			assert.Equal(t, "PUT", got.Method)
			assert.Equal(t, "DPoP", got.Scheme)
			assert.Equal(t, "a.b.c", got.DPoP)
			assert.Equal(t, "good", got.Token)
			assert.Nil(t, got.ClientCert)
		})
	}
}

// TestTheProxyNamesTheTenant checks that the tenant header is used only if configured. The tenant
// determines which issuers are trusted.
func TestTheProxyNamesTheTenant(t *testing.T) {
	t.Parallel()
	for header, want := range map[string]string{"": "", "X-Keyraft-Tenant": "acme"} {
		f := startWith(t, &testServer{tenant: header}, nil, nil)
		f.sendRaw(t, get("/validate", "Authorization: Bearer good", "X-Keyraft-Tenant: acme"))
		f.mu.Lock()
		assert.Equal(t, want, f.requests[len(f.requests)-1].Tenant, "%q", header)
		f.mu.Unlock()
		if header == "" {
			continue
		}
		before := len(f.requests)
		for _, two := range []string{"X-Keyraft-Tenant: other", "X_Keyraft_Tenant: other"} {
			f.sendRaw(t, get("/validate", "Authorization: Bearer good", "X-Keyraft-Tenant: acme", two))
		}
		assert.Len(t, f.requests, before, "a request that names two tenants is decided")
	}
}

// TestTheProxyNamesTheCertificate tests the RFC 9440 certificate header, and header names that could be
// confused with it.
func TestTheProxyNamesTheCertificate(t *testing.T) {
	t.Parallel()
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)

	rfc9440 := ":" + base64.StdEncoding.EncodeToString(der) + ":"
	escaped := url.PathEscape(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
	f := startWith(t, &testServer{header: "Client-Cert"}, nil, nil)

	tests := []struct {
		name    string
		headers []string
		status  int
		cert    bool
	}{
		{"as RFC 9440 writes it", []string{"client-cert: " + rfc9440}, 204, true},
		{"as percent-encoded PEM", []string{"Client-Cert: " + escaped}, 204, true},
		{"none", nil, 204, false},
		{"empty, as nginx sends it", []string{"Client-Cert: "}, 204, false},
		{"twice", []string{"Client-Cert: " + rfc9440, "Client-Cert: " + rfc9440}, 401, false},
		{"garbled", []string{"Client-Cert: :AAAA:"}, 401, false},
		{"under a name with an underscore", []string{"client_cert: " + rfc9440}, 401, false},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			resp, _ := f.sendRaw(t, get("/validate", append(tt.headers, "Authorization: Bearer good")...))
			require.Equal(t, tt.status, resp.StatusCode)
			if tt.status != 204 {
				return
			}

			f.mu.Lock()
			defer f.mu.Unlock()
			if got := f.requests[len(f.requests)-1].ClientCert; tt.cert {
				assert.Equal(t, der, got)
			} else {
				assert.Nil(t, got)
			}
		})
	}
}
