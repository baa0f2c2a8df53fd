package integration

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
)

// encryptionKey returns a new private key and its public JWKS with use "enc".
func encryptionKey(t *testing.T) (*ecdsa.PrivateKey, []byte) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	jwks, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: &key.PublicKey, KeyID: "e1", Use: "enc"}}})
	require.NoError(t, err)
	return key, jwks
}

// TestOnlyTheResourceServerDecryptsItsTokens checks that only the resource server can read a token encrypted for it
// (RFC 9068 §4). The inner token works normally. The server rejects requests about the outer token, which it cannot
// decrypt.
func TestOnlyTheResourceServerDecryptsItsTokens(t *testing.T) {
	t.Parallel()
	const resource = "https://api.example"
	key, jwks := encryptionKey(t)
	p := newUserEnv(t, func(r *clients.Registration) { r.Resources = []string{resource, "https://other.example"} })
	secret := p.createClient(t, clients.Registration{ClientID: "api", JWKS: jwks, Resources: []string{resource}, Introspection: "audience"})

	patch := func(change func(*clients.Registration)) error {
		client := p.view().Client("default", "web")
		r := clients.FromClient(client).Registration
		change(&r)
		_, err := p.svc.Clients.Update(t.Context(), p.view(), "default", "web", &r, 0)
		return err
	}
	err := patch(func(r *clients.Registration) {
		r.AccessTokenEncryptedAlg = "ECDH-ES+A128KW"
		r.AccessTokenEncryptedEnc = "A256GCM"
		r.AccessTokenEncryptedFor = "api"
		r.ClaimRules = []clients.ClaimRule{{Claim: "department", Source: "attribute:department"}}
	})
	require.NoError(t, err)

	auth := basicAuth("web", p.secret)
	for name, extra := range map[string]string{"no resource: the one that can read it": "", "its resource": "&resource=" + url.QueryEscape(resource)} {
		token := p.token(t, "web", p.secret, extra)
		require.Equal(t, 4, strings.Count(token, "."), "%s: no JWE: %s", name, token)
		inner, cty := mustDecrypt(t, token, key)
		claims, typ := p.mustVerify(inner, "ES256")
		assert.Equal(t, "JWT", cty, name)
		assert.Equal(t, "at+jwt", typ, name)
		assert.Equal(t, "web", claims["client_id"], name)
		assert.Contains(t, []any{resource, "api"}, claims["aud"], name)

		resp := p.introspect(t, "api", secret, inner)
		assert.Equal(t, true, resp.json["active"], "%s: the token inside is %s", name, resp.text)
		assert.Equal(t, "web", resp.json["client_id"], name)
		got := p.introspect(t, "api", secret, token)
		assert.Equal(t, "invalid_request", got.errorCode(), "%s: %s", name, got.text)
		assert.Equal(t, 400, got.status, "%s: %s", name, got.text)

		p.do(t, "POST", oauthapi.RevokePath, "token="+token, "Authorization", auth).expectStatus(t, 400, "unsupported_token_type")
		p.do(t, "POST", oauthapi.RevokePath, "token="+inner, "Authorization", auth).expectStatus(t, 200, "")
		p.introspect(t, "api", secret, inner).wantInactive(t)
	}

	// A user's token, with claims that the client must not read.
	token := p.mustGetAccessToken("read", "")
	inner, _ := mustDecrypt(t, token, key)
	claims, _ := p.mustVerify(inner, "ES256")
	assert.Equal(t, "sales", claims["department"])
	assert.Equal(t, "u1", claims["sub"])
	assertEncrypted(t, token)

	resp := p.userinfo(token)
	assert.Equal(t, 401, resp.status, "userinfo: %s", resp.text)
	assert.Equal(t, "invalid_token", resp.errorCode(), "userinfo")

	// No token is issued unencrypted, or encrypted so that no recipient can read it.
	p.do(t, "POST", oauthapi.TokenPath, "grant_type=client_credentials&resource="+url.QueryEscape("https://other.example"),
		"Authorization", auth).expectStatus(t, 400, "invalid_target")

	rotated, next := encryptionKey(t)
	server := clients.Registration{ClientID: "api", JWKS: next, Resources: []string{resource}, Introspection: "audience"}
	update := func() {
		t.Helper()
		_, err := p.svc.Clients.Update(t.Context(), p.view(), "default", "api", &server, 0)
		require.NoError(t, err)
	}
	update()
	mustDecrypt(t, p.token(t, "web", p.secret, ""), rotated) // the new key, with no change of the client

	server.JWKS = nil
	update()
	code := p.newCode("read", "", "")
	p.do(t, "POST", oauthapi.TokenPath, codeForm+code, "Authorization", auth).expectStatus(t, 400, "invalid_target")

	server.JWKS = next
	update()
	p.do(t, "POST", oauthapi.TokenPath, codeForm+code, "Authorization", auth).expectStatus(t, 200, "") // the refusal used nothing up

	off := false
	server.Enabled = &off
	update()
	p.do(t, "POST", oauthapi.TokenPath, "grant_type=client_credentials", "Authorization", auth).expectStatus(t, 400, "invalid_target")

	api := p.view().Client("default", "api")
	p.must(t, &command.DeleteClient{Tenant: "default", Id: "api", Expect: api.GetGeneration()})
	p.do(t, "POST", oauthapi.TokenPath, "grant_type=client_credentials", "Authorization", auth).expectStatus(t, 400, "invalid_target")
}

// assertEncrypted checks that token cannot be read without the right key.
func assertEncrypted(t *testing.T, token string) {
	t.Helper()
	_, err := verify.Parse(token)
	assert.Error(t, err, "it is read as a signed token")
	stranger, _ := encryptionKey(t)
	object, err := jose.ParseEncryptedCompact(token, []jose.KeyAlgorithm{jose.ECDH_ES_A128KW}, []jose.ContentEncryption{jose.A256GCM})
	require.NoError(t, err)
	plain, err := object.Decrypt(stranger)
	assert.Error(t, err, "another key opens it: %s", plain)
	for i, part := range strings.Split(token, ".") {
		raw, err := base64.RawURLEncoding.DecodeString(part)
		require.NoError(t, err, "part %d", i+1)
		assert.NotContains(t, string(raw), "sales", "part %d", i+1)
		assert.NotContains(t, string(raw), `"u1"`, "part %d", i+1)
	}
}

// TestEncryptionNeedsARecipientKey checks that a client cannot register for encrypted tokens unless the
// recipient has a key.
func TestEncryptionNeedsARecipientKey(t *testing.T) {
	t.Parallel()
	n := start(t)
	_, jwks := encryptionKey(t)
	n.createClient(t, clients.Registration{ClientID: "api", JWKS: jwks})
	n.createClient(t, clients.Registration{ClientID: "keyless"})
	n.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	n.createTenantClient(t, "acme", clients.Registration{ClientID: "foreign", JWKS: jwks})

	for _, tt := range []struct {
		name, field string
		r           clients.Registration
	}{
		{"for another", "", clients.Registration{AccessTokenEncryptedAlg: "ECDH-ES", AccessTokenEncryptedFor: "api"}},
		{"for itself", "", clients.Registration{AccessTokenEncryptedAlg: "ECDH-ES", JWKS: jwks}},
		{"for itself, by name", "", clients.Registration{
			ClientID: "named", AccessTokenEncryptedAlg: "ECDH-ES", JWKS: jwks, AccessTokenEncryptedFor: "named",
		}},
		{"for itself without a key", "jwks", clients.Registration{AccessTokenEncryptedAlg: "ECDH-ES"}},
		{"for one without a key", "access_token_encrypted_for",
			clients.Registration{AccessTokenEncryptedAlg: "ECDH-ES", AccessTokenEncryptedFor: "keyless"}},
		{"for one with a key of another kind", "access_token_encrypted_for",
			clients.Registration{AccessTokenEncryptedAlg: "RSA-OAEP-256", AccessTokenEncryptedFor: "api"}},
		{"for nobody", "access_token_encrypted_for", clients.Registration{AccessTokenEncryptedAlg: "ECDH-ES", AccessTokenEncryptedFor: "nobody"}},
		{"for one of another tenant", "access_token_encrypted_for",
			clients.Registration{AccessTokenEncryptedAlg: "ECDH-ES", AccessTokenEncryptedFor: "foreign"}},
		{"for one, with no algorithm", "access_token_encrypted_for", clients.Registration{AccessTokenEncryptedFor: "api"}},
		{"a method without an algorithm", "access_token_encrypted_response_enc", clients.Registration{AccessTokenEncryptedEnc: "A256GCM"}},
		{"an algorithm that is not offered", "access_token_encrypted_response_alg",
			clients.Registration{AccessTokenEncryptedAlg: "RSA1_5", AccessTokenEncryptedFor: "api"}},
		{"an opaque token", "access_token_encrypted_response_alg",
			clients.Registration{AccessTokenEncryptedAlg: "ECDH-ES", AccessTokenEncryptedFor: "api", AccessTokenFormat: "opaque"}},
	} {
		_, err := n.svc.Clients.Create(t.Context(), n.view(), "default", &tt.r)
		var fieldErr *validation.FieldError
		if tt.field == "" {
			assert.NoError(t, err, tt.name)
		} else if assert.ErrorAs(t, err, &fieldErr, tt.name) {
			assert.Equal(t, tt.field, fieldErr.Field, tt.name)
		}
	}
}

func TestANewKeyOfTheResourceServerEndsTokenReuse(t *testing.T) {
	t.Parallel()
	p := newUserEnv(t, func(*clients.Registration) {})
	_, jwks := encryptionKey(t)
	p.createClient(t, clients.Registration{ClientID: "api", JWKS: jwks})
	secret := p.createClient(t, clients.Registration{
		ClientID: "app", TokenReuse: true, AccessTokenEncryptedAlg: "ECDH-ES+A128KW", AccessTokenEncryptedEnc: "A256GCM",
		AccessTokenEncryptedFor: "api",
	})
	first := p.token(t, "app", secret, "")
	assert.Equal(t, first, p.token(t, "app", secret, ""))
	key, jwks := encryptionKey(t)
	_, err := p.svc.Clients.Update(t.Context(), p.view(), "default", "api", &clients.Registration{ClientID: "api", JWKS: jwks}, 0)
	require.NoError(t, err)
	mustDecrypt(t, p.token(t, "app", secret, ""), key)
}
