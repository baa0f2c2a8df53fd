package api

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// addNamedClient registers a client under an ID that its tenant chooses, and maps it into the application app.
// It returns the client's credentials in the form of an application key.
func (c *Client) addNamedClient(app, id string, members map[string]any) map[string]any {
	c.t.Helper()
	body := map[string]any{"client_id": id}
	maps.Copy(body, members)
	secret := c.Expect(201, "POST", "/admin/v1/clients", body).Field("client_secret")
	c.Expect(201, "POST", app+"/map-keys", map[string]any{"key_type": "PRODUCTION", "consumer_key": id, "consumer_secret": secret})
	return map[string]any{"consumer_key": id, "consumer_secret": secret}
}

// encryptionKeySet returns a JWK set with one new public key for ECDH-ES.
func encryptionKeySet(t *testing.T) map[string]any {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	point, err := key.PublicKey.Bytes()
	require.NoError(t, err)
	encode := base64.RawURLEncoding.EncodeToString
	return map[string]any{
		"keys": []any{map[string]any{"kty": "EC", "crv": "P-256", "kid": "e", "use": "enc", "x": encode(point[1:33]), "y": encode(point[33:])}},
	}
}

// TestSharedClientNamedAfterAnAudience checks that a shared client gains nothing when its owner names it after an
// API of the receiving tenant.
func TestSharedClientNamedAfterAnAudience(t *testing.T) {
	t.Parallel()
	const exchange = "urn:ietf:params:oauth:grant-type:token-exchange"
	root := adminOf(t, apitest.StartDev(t))
	owner := root.createTenant("owner")
	acme := root.createTenant("acme")
	secret := acme.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"shop","scope":"read","resources":["orders"]}`).Field("client_secret")
	token := acme.RequestToken("", "shop", secret, "&audience=orders").Field("access_token")
	app := owner.createApp("Quiz", map[string]any{"tenants": []string{"acme"}})
	key := owner.addNamedClient(app, "orders", map[string]any{"scope": "read", "grant_types": []string{exchange}})
	acme.Expect(200, "POST", app+"/accept", nil)
	check := func(want bool) {
		t.Helper()
		_, got := acme.postWithKey("/oauth2/introspect", key, newForm("token", token))
		assert.Equal(t, want, got["active"], "introspection")
		form := newForm("grant_type", exchange, "subject_token", token, "subject_token_type", "urn:ietf:params:oauth:token-type:access_token")
		if status, _ := acme.postWithKey("/oauth2/token", key, form); (status == 200) != want {
			t.Errorf("token exchange: %d, want success = %v", status, want)
		}
	}
	check(false)
	acme.Expect(200, "PATCH", "/admin/v1/clients/orders", `{"approved":true}`)
	check(true)
}

// TestSharedClientChoosesNoAudienceByEncryption checks that token encryption gives a shared client no audience in
// the receiving tenant. The recipient of an encrypted token is the token's default audience.
func TestSharedClientChoosesNoAudienceByEncryption(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	owner := root.createTenant("owner")
	acme := root.createTenant("acme")
	for _, tenant := range []*Client{owner, acme} {
		tenant.Expect(201, "POST", "/admin/v1/clients", map[string]any{"client_id": "payroll", "jwks": encryptionKeySet(t)})
	}
	for id, recipient := range map[string]string{"quiz": "payroll", "orders": "orders"} {
		app := owner.createApp(id, map[string]any{"tenants": []string{"acme"}})
		key := owner.addNamedClient(app, id, map[string]any{"jwks": encryptionKeySet(t)})
		acme.Expect(200, "POST", app+"/accept", nil)
		patch := map[string]any{"access_token_encrypted_response_alg": "ECDH-ES"}
		if recipient != id {
			patch["access_token_encrypted_for"] = recipient
		}
		owner.Expect(200, "PATCH", "/admin/v1/clients/"+id, patch)
		status, _ := acme.tokenForKey(key)
		assert.Equal(t, 400, status, "a token for %s without the tenant's permission", recipient)
		acme.Expect(200, "PATCH", "/admin/v1/clients/"+id, map[string]any{"resources": []string{recipient}})
		status, token := acme.tokenForKey(key)
		assert.Equal(t, 200, status, "a token for %s with the tenant's permission", recipient)
		assert.Equal(t, 4, strings.Count(token, "."), "a token for %s with the tenant's permission", recipient)
	}
}

// TestSharedClientInheritsNoConsent checks that a shared client does not get the consents that users gave to a
// deleted client with the same ID.
func TestSharedClientInheritsNoConsent(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	owner := s.createTenant("owner")
	app := owner.createApp("Quiz")
	owner.addNamedClient(app, "web", map[string]any{"scope": "openid profile", "redirect_uris": []string{devCallback}})
	s.clock.stop()
	s.SubmitForm(t, s.signIn(s.Open(t, authorizePath())), "decision", "allow")
	s.Expect(204, "DELETE", "/admin/v1/clients/web", nil)
	owner.Expect(200, "PATCH", app, `{"tenants":["default"]}`)
	s.Expect(200, "POST", app+"/accept", nil)
	link := authorizePath("redirect_uri", devCallback)
	page := s.Open(t, link)
	if isRedirect(page) {
		t.Fatalf("redirected without consent to %v", page.ExternalURL)
	}
	s.SubmitForm(t, page, "decision", "allow")
	owner.Expect(200, "PATCH", "/admin/v1/clients/web", `{"client_name":"Quiz 2"}`)
	assert.True(t, isRedirect(s.Open(t, link)), "the new consent is not remembered")
}

// TestEditingACopyAcceptsNoGrant checks that an unrelated edit gives no default grant type to a shared client that
// the tenant has not accepted.
func TestEditingACopyAcceptsNoGrant(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	owner := root.createTenant("owner")
	acme := root.createTenant("acme")
	app := owner.createApp("Quiz", map[string]any{"tenants": []string{"acme"}})
	acme.Expect(200, "POST", app+"/accept", nil)
	key := owner.Expect(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION")).JSON
	acme.Expect(200, "PATCH", "/admin/v1/clients/"+text(key, "consumer_key"), `{"access_token_lifetime":60}`)
	status, _ := acme.tokenForKey(key)
	assert.Equal(t, 400, status, "a token for a client that nobody accepted")
}
