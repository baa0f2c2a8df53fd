package integration

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"math/big"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/internal/crypto/clientcert"
)

// newClientCert creates a client certificate and returns its thumbprint and proxy header value.
func newClientCert(t *testing.T) (thumbprint, header string) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	return clientcert.Thumbprint(der), ":" + base64.StdEncoding.EncodeToString(der) + ":"
}

// TestCertificateBoundTokensNeedTheirCertificate tests certificate-bound tokens in issuance, introspection,
// userinfo and refresh (RFC 8705 §3).
func TestCertificateBoundTokensNeedTheirCertificate(t *testing.T) {
	t.Parallel()
	p := newUserEnv(t, func(r *clients.Registration) { r.AuthMethod, r.GrantTypes, r.TLSBound = "none", r.GrantTypes[:2], true })
	p.node = serve(t, p.testEnv, func(c *httpapi.Config) {
		c.Proxies = httpapi.Proxies{netip.MustParsePrefix("0.0.0.0/0")}
		c.ClientCerts = &httpapi.ClientCerts{Header: "Client-Cert"}
	})

	x5t, cert := newClientCert(t)
	_, other := newClientCert(t)
	post := func(form, cert string) *response {
		if cert == "" {
			return p.do(t, "POST", oauthapi.TokenPath, form+"&client_id=web")
		}
		return p.do(t, "POST", oauthapi.TokenPath, form+"&client_id=web", "Client-Cert", cert)
	}

	code := codeForm + p.newCode("openid read", "", "")
	post(code, "").expectStatus(t, 400, "invalid_request") // the code stays valid
	a := post(code, cert)
	a.expectStatus(t, 200, "")
	require.Equal(t, "Bearer", a.json["token_type"], "answer %s", a.text)
	require.False(t, t.Failed())

	token, refresh := a.json["access_token"].(string), "grant_type=refresh_token&refresh_token="+a.json["refresh_token"].(string)
	resp := p.do(t, "POST", oauthapi.IntrospectPath, "token="+token, "Authorization", "Bearer "+gatewayKey)
	cnf, _ := resp.json["cnf"].(map[string]any)
	assert.Equal(t, x5t, cnf["x5t#S256"], "introspection: %s", resp.text)
	assert.Equal(t, "Bearer", resp.json["token_type"], "introspection")

	userinfo := func(header ...string) *response {
		return p.do(t, "GET", oauthapi.UserinfoPath, "", append(header, "Authorization", "Bearer "+token)...)
	}
	userinfo("Client-Cert", cert).expectStatus(t, 200, "")
	userinfo().expectStatus(t, 401, "invalid_token")
	userinfo("Client-Cert", other).expectStatus(t, 401, "invalid_token")

	post(refresh, other).expectStatus(t, 400, "invalid_grant")
	post(refresh, "").expectStatus(t, 400, "invalid_request")
	post(refresh, cert).expectStatus(t, 200, "")
}

// TestACertificateBindsNothingByItself checks that a client not registered for certificate binding gets
// bearer tokens, even with a certificate.
func TestACertificateBindsNothingByItself(t *testing.T) {
	t.Parallel()
	p := newUserEnv(t, nil)
	p.node = serve(t, p.testEnv, func(c *httpapi.Config) {
		c.Proxies = httpapi.Proxies{netip.MustParsePrefix("0.0.0.0/0")}
		c.ClientCerts = &httpapi.ClientCerts{Header: "Client-Cert"}
	})
	_, cert := newClientCert(t)
	resp := p.do(t, "POST", oauthapi.TokenPath, codeForm+p.newCode("openid", "", ""),
		"Authorization", basicAuth("web", p.secret), "Client-Cert", cert)
	resp.expectStatus(t, 200, "")
	token, _ := resp.json["access_token"].(string)
	p.userinfo(token).expectStatus(t, 200, "")
}
