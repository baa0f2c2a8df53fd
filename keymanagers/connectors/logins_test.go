package connectors_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/contract"
	"github.com/keyraft/keyraft/test/testutil/testokta"
)

func connect(t *testing.T, s contract.Subject, cfg keymanagers.Config) keymanagers.Connector {
	t.Helper()
	cfg.HTTP = contract.NewHTTP(t)
	c, err := s.Vendor.New(cfg)
	require.NoError(t, err)
	return c
}

// expectManagement creates a client, and deletes it for good.
func expectManagement(t *testing.T, s contract.Subject, cfg keymanagers.Config) {
	t.Helper()
	c, want := connect(t, s, cfg), s.Client
	want.Name = "quiz"
	client, err := c.Create(t.Context(), want)
	require.NoError(t, err)
	require.NoError(t, c.Delete(t.Context(), client))
	_, err = c.Read(t.Context(), client)
	assert.ErrorIs(t, err, keymanagers.ErrNoClient)
}

// clientKey is a client's key as a server knows it.
type clientKey struct {
	pem         string // the private key and the certificate
	certificate *x509.Certificate
	seen        sync.Map // jti
}

func newClientKey(t *testing.T) *clientKey {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	require.NoError(t, err)
	k := &clientKey{pem: string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})) +
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))}
	k.certificate, err = x509.ParseCertificate(der)
	require.NoError(t, err)
	return k
}

// exchange checks the assertion in r (RFC 7523 §3), replaces it with the client's secret, and returns its header.
func (k *clientKey) exchange(t *testing.T, r *http.Request, base, client, secret string, alg jose.SignatureAlgorithm) jose.Header {
	token, err := jwt.ParseSigned(r.PostFormValue("client_assertion"), []jose.SignatureAlgorithm{alg})
	var claims jwt.Claims
	if !assert.NoError(t, err) || !assert.NoError(t, token.Claims(k.certificate.PublicKey, &claims)) {
		return jose.Header{}
	}
	assert.NoError(t, claims.Validate(jwt.Expected{Issuer: client, Subject: client, AnyAudience: []string{base + r.URL.Path}}))
	_, isReplay := k.seen.LoadOrStore(claims.ID, true)
	assert.False(t, isReplay)
	assert.Empty(t, r.Header.Get("Authorization")+r.PostFormValue("client_secret"))
	r.PostForm.Del("client_assertion")
	r.PostForm.Del("client_assertion_type")
	r.PostForm.Set("client_secret", secret)
	form := r.PostForm.Encode()
	r.Body = io.NopCloser(strings.NewReader(form))
	r.ContentLength = int64(len(form))
	return token.Headers[0]
}

// Microsoft's "Microsoft identity platform application authentication certificate credentials" asks for PS256 and x5t#S256.
func TestEntraTakesACertificateInPlaceOfASecret(t *testing.T) {
	t.Parallel()
	s, key := entraSubject(startEntra(t)), newClientKey(t)
	front := contract.NewProxy(t, s.Server)
	front.Set(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if strings.HasSuffix(r.URL.Path, "/token") {
			header, sum := key.exchange(t, r, front.URL, entraClient, entraSecret, jose.PS256), sha256.Sum256(key.certificate.Raw)
			assert.Equal(t, base64.RawURLEncoding.EncodeToString(sum[:]), header.ExtraHeaders["x5t#S256"])
		}
		next.ServeHTTP(w, r)
	})
	cfg := s.Config(front.URL)
	delete(cfg.Settings, "azure_ad_client_secret")
	cfg.Settings["private_key"] = []string{key.pem}
	expectManagement(t, s, cfg)
}

// Okta's "Implement OAuth for Okta with a service app": only the organisation's own server issues okta.* scopes.
func TestOktaTakesAPrivateKeyInPlaceOfAnAPIToken(t *testing.T) {
	t.Parallel()
	o, key := testokta.Start(t), newClientKey(t)
	s, front := oktaSubject(o), contract.NewProxy(t, o.URL)
	front.Set(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.URL.Path == "/oauth2/v1/token" {
			assert.Equal(t, "k1", key.exchange(t, r, front.URL, testokta.ClientID, testokta.ClientSecret, jose.RS256).KeyID)
			o.HandleToken(w, r)
			return
		}
		if _, scope, ok := o.LookupBearer(r); ok && strings.Contains(scope, "okta.clients.manage") {
			r.Header.Set("Authorization", "SSWS "+testokta.APIKey)
		}
		next.ServeHTTP(w, r)
	})
	cfg := s.Config(front.URL)
	cfg.Settings = keymanagers.Settings{"client_id": {testokta.ClientID}, "private_key": {key.pem}, "private_key_id": {"k1"}}
	expectManagement(t, s, cfg)
}

// WSO2's connector names the user in a header when its client certificate vouches for it (apim-km-wso2is, commit d133710d).
func TestWSO2TakesAClientCertificateInPlaceOfAPassword(t *testing.T) {
	t.Parallel()
	s := wso2is7Subject(startWSO2IS7(t))
	front := contract.NewProxy(t, s.Server)
	front.Set(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		assert.Empty(t, r.Header.Get("Authorization"))
		r.SetBasicAuth(r.Header.Get("WSO2-Identity-User"), wso2is7Password)
		next.ServeHTTP(w, r)
	})
	cfg := s.Config(front.URL)
	delete(cfg.Settings, "Password")
	_, err := s.Vendor.New(cfg)
	require.ErrorContains(t, err, "client_certificate")
	cfg.HasCertificate = true
	expectManagement(t, s, cfg)
}
