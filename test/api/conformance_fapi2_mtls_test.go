package api

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"maps"
	"math/big"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// testCA issues client certificates.
type testCA struct {
	t    *testing.T
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newTestCA(t *testing.T) *testCA {
	t.Helper()
	a := &testCA{t: t}
	own := a.issue("authority")
	a.cert = own.Leaf
	a.key = own.PrivateKey.(*ecdsa.PrivateKey)
	return a
}

// issue creates a certificate for hosts and URIs ("URI:..."). The first call creates the CA
// certificate.
func (a *testCA) issue(name string, hosts ...string) *tls.Certificate {
	a.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(a.t, err)

	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name, Organization: []string{"Example"}},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	for _, host := range hosts {
		if text, ok := strings.CutPrefix(host, "URI:"); ok {
			uri, err := url.Parse(text)
			require.NoError(a.t, err)
			template.URIs = append(template.URIs, uri)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}

	parent, signer := a.cert, a.key
	if parent == nil {
		template.IsCA = true
		template.BasicConstraintsValid = true
		template.ExtKeyUsage = nil
		parent, signer = template, key
	}

	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	require.NoError(a.t, err)
	leaf, err := x509.ParseCertificate(der)
	require.NoError(a.t, err)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// writeCAFile writes the CA certificate to a PEM file and returns the path.
func (a *testCA) writeCAFile() string {
	a.t.Helper()
	name := filepath.Join(a.t.TempDir(), "authority.pem")
	err := os.WriteFile(name, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.cert.Raw}), 0o600)
	require.NoError(a.t, err)
	return name
}

// newTLSClient returns an HTTP client that presents cert, which may be nil.
func newTLSClient(t *testing.T, cert *tls.Certificate) *http.Client {
	t.Helper()
	// The server's certificate is one of --dev-tls, made for this test.
	conf := &tls.Config{InsecureSkipVerify: true}
	if cert != nil {
		conf.Certificates = []tls.Certificate{*cert}
	}
	transport := &http.Transport{TLSClientConfig: conf}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

// mtlsParty is a FAPI 2.0 client with mutual TLS authentication and certificate-bound tokens.
type mtlsParty struct {
	*relyingParty
	cert *tls.Certificate
	with *http.Client // presents cert
}

func newMTLSParty(p *relyingParty, cert *tls.Certificate, members map[string]any) *mtlsParty {
	p.t.Helper()
	own := *p
	h := &mtlsParty{&own, cert, newTLSClient(p.t, cert)}
	all := map[string]any{
		"require_pushed_authorization_requests": true, "require_pkce": true, "tls_client_certificate_bound_access_tokens": true,
		"id_token_signed_response_alg": "PS256",
	}
	maps.Copy(all, members)
	h.registerByAdmin(all)
	return h
}

// sendVia sends a request through the given HTTP client. form may be nil.
func (h *mtlsParty) sendVia(by *http.Client, method, path, authorization string, form url.Values) Response {
	h.t.Helper()
	return apitest.RetryUnavailable(0, func() Response { return h.Via(by).As(authorization).Send(method, path, form) })
}

// obtainCode completes a pushed request and returns the authorization code.
func (h *mtlsParty) obtainCode(pairs ...string) string {
	h.t.Helper()
	got := h.sendVia(h.with, "POST", "/oauth2/par", "", h.pkceParams(pairs...))
	uri, _ := got.JSON["request_uri"].(string)
	require.Equal(h.t, 201, got.Status, "PAR: %v", got.JSON)
	require.NotEmpty(h.t, uri, "PAR")
	params, _ := h.authResponse(h.completeLogin(h.openAuthorize(url.Values{"client_id": {h.id}, "request_uri": {uri}})))
	require.NotEmpty(h.t, params.Get("code"))
	require.Equal(h.t, h.node.URL, params.Get("iss"))
	return params.Get("code")
}

func (h *mtlsParty) redeemForm(code string) url.Values {
	form := h.codeForm(code)
	form.Set("client_id", h.id)
	form.Set("code_verifier", verifier)
	return form
}

func (h *mtlsParty) redeemCode(code string) map[string]any {
	h.t.Helper()
	got := h.sendVia(h.with, "POST", "/oauth2/token", "", h.redeemForm(code))
	require.Equal(h.t, 200, got.Status, "%v", got.JSON)
	require.Equal(h.t, "Bearer", got.JSON["token_type"])
	return got.JSON
}

// thumbprint is x5t#S256 of a certificate (RFC 8705 §3.1).
func thumbprint(cert *tls.Certificate) string {
	sum := sha256.Sum256(cert.Certificate[0])
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// TestConformanceFAPI2MTLS follows the FAPI 2.0 security profile plan with client_auth_type=mtls and
// sender_constrain=mtls. TestConformanceFAPI2 covers the modules for requests and PKCE.
func TestConformanceFAPI2MTLS(t *testing.T) {
	t.Parallel()
	ca, foreign := newTestCA(t), newTestCA(t)
	plain := newTLSClient(t, nil)
	p := newRelyingPartyAt(t,
		newFixtureWith(t, map[string]string{"dev": "true", "dev-tls": "true", "tls-client-ca-file": ca.writeCAFile()}, plain))
	named := func(name string) map[string]any {
		return map[string]any{"token_endpoint_auth_method": "tls_client_auth", "tls_client_auth_subject_dn": "CN=" + name + ",O=Example"}
	}
	first, second := newMTLSParty(p, ca.issue("first"), named("first")), newMTLSParty(p, ca.issue("second"), named("second"))
	pinned := ca.issue("pinned") // registered directly, so its CA does not matter
	alone := newMTLSParty(p, pinned, map[string]any{"token_endpoint_auth_method": "self_signed_tls_client_auth", "jwks": keySetOf(pinned)})

	for _, m := range []struct {
		name string
		run  func(h *mtlsParty)
	}{
		{"discovery-endpoint-verification", func(h *mtlsParty) {
			metadata := h.sendVia(plain, "GET", "/.well-known/openid-configuration", "", nil).JSON
			methods, _ := json.Marshal(metadata["token_endpoint_auth_methods_supported"])
			assert.Equal(h.t, true, metadata["tls_client_certificate_bound_access_tokens"])
			assert.Contains(h.t, string(methods), `"tls_client_auth"`)
			assert.Contains(h.t, string(methods), `"self_signed_tls_client_auth"`)
		}},
		{"happy-flow, access-token-type-header-case-sensitivity", func(h *mtlsParty) {
			got := h.redeemCode(h.obtainCode())
			token, _ := got["access_token"].(string)
			cnf, _ := jwtClaims(h.t, token)["cnf"].(map[string]any)
			assert.Equal(h.t, thumbprint(h.cert), cnf["x5t#S256"])
			assert.Nil(h.t, cnf["jkt"])
			for _, scheme := range []string{"Bearer ", "bearer ", "BEARER "} {
				info := h.sendVia(h.with, "GET", "/oauth2/userinfo", scheme+token, nil)
				assert.Equal(h.t, 200, info.Status, "%s: %v", scheme, info.JSON)
				assert.Equal(h.t, jwtClaims(h.t, got["id_token"])["sub"], info.JSON["sub"], scheme)
			}
		}},
		{"ensure-holder-of-key-required: at the token endpoint and with the token", func(h *mtlsParty) {
			code := h.obtainCode()
			for what, by := range map[string]*http.Client{"no certificate": plain, "another client's": second.with} {
				got := h.sendVia(by, "POST", "/oauth2/token", "", h.redeemForm(code))
				assert.Equal(h.t, 401, got.Status, "%s: %v", what, got.JSON)
				assert.Equal(h.t, "invalid_client", got.JSON["error"], what)
			}
			token, _ := h.redeemCode(code)["access_token"].(string) // none of these attempts consumed it
			for what, by := range map[string]*http.Client{"no certificate": plain, "another client's": second.with} {
				got := h.sendVia(by, "GET", "/oauth2/userinfo", "Bearer "+token, nil)
				assert.Equal(h.t, 401, got.Status, "userinfo with %s", what)
				assert.Contains(h.t, got.Header.Get("WWW-Authenticate"), "invalid_token", "userinfo with %s", what)
			}
			got := h.sendVia(h.with, "GET", "/oauth2/userinfo", "DPoP "+token, nil)
			assert.Equal(h.t, 401, got.Status, "by the scheme DPoP")
		}},
		{"a certificate of another authority, of another name, and one that signs itself", func(h *mtlsParty) {
			stranger := newTestCA(h.t)
			for what, cert := range map[string]*tls.Certificate{
				"another authority": foreign.issue("first"), "another name": ca.issue("First "), "the name and more": ca.issue("first,OU=x"),
				"an authority of one's own": {Certificate: [][]byte{stranger.cert.Raw}, PrivateKey: stranger.key}, "pinned by another": pinned,
			} {
				got := h.sendVia(newTLSClient(h.t, cert), "POST", "/oauth2/par", "", h.pkceParams())
				assert.Equal(h.t, 401, got.Status, "%s: %v", what, got.JSON)
				assert.Equal(h.t, "invalid_client", got.JSON["error"], what)
			}
		}},
		{"ensure-client-id-in-token-endpoint", func(h *mtlsParty) {
			form := h.redeemForm(h.obtainCode())
			form.Del("client_id")
			got := h.sendVia(h.with, "POST", "/oauth2/token", "", form)
			assert.GreaterOrEqual(h.t, got.Status, 400, "%v", got.JSON)
			assert.LessOrEqual(h.t, got.Status, 401, "%v", got.JSON)
		}},
		{"ensure-authorization-code-is-bound-to-client, attempt-reuse-authorization-code-after-one-second", func(h *mtlsParty) {
			code := h.obtainCode()
			got := second.sendVia(second.with, "POST", "/oauth2/token", "", second.redeemForm(code))
			assert.Equal(h.t, 400, got.Status, "another client: %v", got.JSON)
			assert.Equal(h.t, "invalid_grant", got.JSON["error"], "another client")
			token, _ := h.redeemCode(code)["access_token"].(string)
			got = h.sendVia(h.with, "POST", "/oauth2/token", "", h.redeemForm(code))
			assert.Equal(h.t, 400, got.Status, "a second use: %v", got.JSON)
			assert.Equal(h.t, "invalid_grant", got.JSON["error"], "a second use")
			got = h.sendVia(h.with, "GET", "/oauth2/userinfo", "Bearer "+token, nil)
			assert.Equal(h.t, 401, got.Status, "what the first use gave")
		}},
		{"refresh-token: not rotated, bound to client and certificate", func(h *mtlsParty) {
			got := h.redeemCode(h.obtainCode("scope", "openid offline_access", "prompt", "consent"))
			form := url.Values{"grant_type": {"refresh_token"}, "refresh_token": {got["refresh_token"].(string)}, "client_id": {h.id}}
			next := h.sendVia(h.with, "POST", "/oauth2/token", "", form)
			token, _ := next.JSON["access_token"].(string)
			require.Equal(h.t, 200, next.Status, next.Body)
			require.Contains(h.t, []any{nil, got["refresh_token"]}, next.JSON["refresh_token"], "the refresh token must not rotate")
			cnf, _ := jwtClaims(h.t, token)["cnf"].(map[string]any)
			assert.Equal(h.t, thumbprint(h.cert), cnf["x5t#S256"], "the next token is bound to %v", cnf)
			if got := h.sendVia(plain, "POST", "/oauth2/token", "", form); got.Status != 401 {
				h.t.Errorf("without a certificate: %d %v", got.Status, got.JSON)
			}
			form.Set("client_id", second.id)
			refusal := h.sendVia(second.with, "POST", "/oauth2/token", "", form)
			assert.Equal(h.t, 400, refusal.Status, "another client")
			assert.Equal(h.t, "invalid_grant", refusal.Field("error"), "another client")
		}},
		{"a client whose certificate signs itself, or is known by its key set", func(h *mtlsParty) {
			token, _ := alone.redeemCode(alone.obtainCode())["access_token"].(string)
			got := alone.sendVia(alone.with, "GET", "/oauth2/userinfo", "Bearer "+token, nil)
			assert.Equal(h.t, 200, got.Status, "%v", got.JSON)
			got = alone.sendVia(newTLSClient(h.t, ca.issue("pinned")), "POST", "/oauth2/par", "", alone.pkceParams())
			assert.Equal(h.t, 401, got.Status, "another certificate of the same name: %v", got.JSON)
		}},
	} {
		t.Run(m.name, func(t *testing.T) {
			for _, h := range []*mtlsParty{first, second, alone} { // report errors to this subtest
				h.fixture = h.forTest(t)
			}
			m.run(first)
		})
	}
}

// keySetOf returns a JWK set with the certificate, for self_signed_tls_client_auth (RFC 8705 §2.2).
func keySetOf(cert *tls.Certificate) json.RawMessage {
	public := cert.PrivateKey.(*ecdsa.PrivateKey).PublicKey
	text := func(n *big.Int) string { return base64.RawURLEncoding.EncodeToString(n.FillBytes(make([]byte, 32))) }
	out, err := json.Marshal(map[string]any{"keys": []any{map[string]any{
		"kty": "EC", "crv": "P-256", "x": text(public.X), "y": text(public.Y),
		"x5c": []string{base64.StdEncoding.EncodeToString(cert.Certificate[0])},
	}}})
	if err != nil {
		panic(err)
	}
	return out
}
