package integration

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// newCACertJSON returns a new CA certificate as a JSON value.
func newCACertJSON(t *testing.T) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	form := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, form, form, key.Public(), key)
	require.NoError(t, err)
	text, err := json.Marshal(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
	require.NoError(t, err)
	return string(text)
}

// TestBindPasswordsStayWithTheirServers checks that changing a user store's servers or trusted certificates
// requires the bind password.
func TestBindPasswordsStayWithTheirServers(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	const at, secret = "/admin/v1/user-stores/CORP", `,"bind_password":"wrench"}`
	const store = `"type":"ldap","user_base":"dc=example","bind_dn":"cn=reader","urls":["ldap://127.0.0.1","ldaps://dc1.example","ldaps://dc2.example"],"start_tls":true,"certificates":`
	first, second := newCACertJSON(t), newCACertJSON(t)
	both := strings.TrimSuffix(first, `"`) + strings.TrimPrefix(second, `"`)
	w.expectJSON(201, "POST", "/admin/v1/user-stores", `{"name":"CORP",`+store+both+secret)
	for what, body := range map[string]string{
		"another server":     `{"urls":["ldaps://thief.example"]}`,
		"one more server":    `{"urls":["ldap://127.0.0.1","ldaps://dc1.example","ldaps://dc2.example","ldaps://thief.example"]}`,
		"another port":       `{"urls":["ldaps://dc1.example:1636"]}`,
		"another protocol":   `{"urls":["ldap://dc1.example"]}`,
		"no TLS":             `{"start_tls":false}`,
		"another name":       `{"server_name":"thief.example"}`,
		"another authority":  `{"certificates":` + newCACertJSON(t) + `}`,
		"the system's ones":  `{"certificates":null}`,
		"a server, disabled": `{"enabled":false,"urls":["ldaps://thief.example"]}`,
	} {
		resp := w.expectProblem(400, "invalid_request", "bind_password", "PATCH", at, body)
		assert.Contains(t, string(resp.body), "send bind_password again", what)
	}
	w.expectProblem(400, "invalid_request", "bind_password", "PUT", at, `{`+store+newCACertJSON(t)+`}`)

	w.expectJSON(200, "PATCH", at, `{"display_name":"Head office","timeout":"2s"}`)
	w.expectJSON(200, "PATCH", at, `{"urls":["LDAPS://DC1.example:636"],"certificates":`+first+`}`)
	w.expectProblem(400, "invalid_request", "bind_password", "PATCH", at, `{"urls":["ldaps://dc1.example","ldaps://dc2.example"]}`) // it was removed, and is new again
	w.expectJSON(200, "PATCH", at, `{"urls":["ldaps://dc3.example"],"server_name":"dc.example"`+secret)
	w.expectJSON(200, "PATCH", at, `{"bind_dn":""}`)
	w.expectJSON(200, "PATCH", at, `{"urls":["ldaps://dc4.example"]}`) // there is no secret any more
}

// TestClientSecretsStayWithTheirIssuer checks that changing an identity provider's issuer requires its client
// secret.
func TestClientSecretsStayWithTheirIssuer(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	const at = "/admin/v1/identity-providers/corp"
	w.expectJSON(201, "POST", "/admin/v1/identity-providers", `{"name":"corp","issuer":"https://a.invalid/a","client_id":"us","client_secret":"wrench"}`)
	for _, body := range []string{`{"issuer":"https://b.invalid/a"}`, `{"issuer":"https://a.invalid/b"}`, `{"issuer":"https://a.invalid:8443/a","enabled":false}`} {
		w.expectProblem(400, "invalid_request", "client_secret", "PATCH", at, body)
	}
	w.expectProblem(400, "invalid_request", "client_secret", "PUT", at, `{"issuer":"https://b.invalid/a","client_id":"us"}`)
	w.expectJSON(200, "PATCH", at, `{"display_name":"Corp"}`)
	w.expectJSON(200, "PATCH", at, `{"issuer":"https://b.invalid/a","client_secret":"screw"}`)
}

// TestConnectionSecretsStayWithTheirServers checks that changing any key manager field that can point to
// another server requires the connection secrets.
func TestConnectionSecretsStayWithTheirServers(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"clerk"}`)
	const at = "/admin/v1/key-managers/acme"
	w.expectJSON(201, "POST", "/admin/v1/key-managers", acme)
	for _, body := range []string{
		`{"issuer":"https://thief.example"}`, `{"well_known_url":"https://thief.example/.well-known/openid-configuration"}`, `{"connection":{"admin_url":"https://thief.example"}}`,
		`{"endpoints":{"introspect":"https://thief.example"}}`, `{"endpoints":{"revoke":"https://thief.example"}}`, `{"endpoints":{"register":"https://idp.acme.example:8443/r"}}`,
		`{"endpoints":{"scopes":"https://thief.example"}}`, `{"endpoints":{"userinfo":"https://thief.example"}}`,
		`{"endpoints":{"introspect":"https://idp.acme.example/introspect"}}`, `{"connection":{"admin_url":"https://idp.acme.example/admin"}}`,
		`{"issuer":"https://thief.example","connection":{"client_id":"keyraft","client_secret":{"set":true}}}`,
	} {
		w.expectProblem(400, "invalid_request", "connection.client_secret", "PATCH", at, body)
	}
	w.expectProblem(400, "invalid_request", "connection.client_secret", "PUT", "/api/am/admin/v4/key-managers/acme",
		`{"name":"acme","type":"acme","issuer":"https://thief.example","endpoints":[{"name":"token_endpoint","value":"https://thief.example"}],"certificates":{"type":"JWKS","value":"https://thief.example"},"additionalProperties":{"client_id":"keyraft"}}`)
	w.expectJSON(200, "PATCH", at, `{"endpoints":{"introspect":"https://idp.acme.example/introspect"},"connection":{"admin_url":"https://idp.acme.example/admin","client_secret":"again"}}`)
	w.expectJSON(200, "PATCH", at, `{"connection":{"admin_url":"https://admin.example","client_secret":"new"}}`)
	w.expectJSON(200, "PATCH", at, `{"connection":{"admin_url":null}}`)
	w.expectProblem(400, "invalid_request", "connection.client_secret", "PATCH", at, `{"connection":{"admin_url":"https://admin.example"}}`)
}
