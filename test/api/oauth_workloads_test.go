package api

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// withWeakKey returns a JWK set that has a 1024-bit RSA key with the kid "old" before the key's own JWK.
func withWeakKey(t *testing.T, key *testproof.Key) string {
	modulus := base64.RawURLEncoding.EncodeToString([]byte(strings.Repeat("\xc1", 128)))
	return strings.Replace(string(key.JWKS(t, "k1")), "[", `[{"kty":"RSA","kid":"old","e":"AQAB","n":"`+modulus+`"},`, 1)
}

// serveFromBucket publishes discovery and keys as files in an object store do: with a byte order mark and
// without a JSON content type. The key set also has a weak key. It returns the issuer.
func serveFromBucket(t *testing.T, key *testproof.Key) string {
	keys := withWeakKey(t, key)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/octet-stream")
		issuer := "http://" + r.Host
		switch r.URL.Path {
		case "/.well-known/openid-configuration", "/alias/.well-known/openid-configuration":
			fmt.Fprintf(w, "\xef\xbb\xbf"+`{"issuer":%q,"jwks_uri":"%[1]s/keys"}`, issuer)
		case "/.well-known/oauth-authorization-server/oauth":
			fmt.Fprintf(w, `{"issuer":"%s/oauth","jwks_uri":"%[1]s/keys"}`, issuer)
		case "/keys":
			fmt.Fprint(w, "\xef\xbb\xbf", keys)
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// signAsOthersDo signs claims with times that have a fraction of a second. A nil value removes a claim.
func signAsOthersDo(t *testing.T, key *testproof.Key, claims map[string]any) string {
	now := float64(time.Now().Unix()) + 0.5
	all := testproof.WithChanges(map[string]any{"iat": now, "exp": now + 600, "jti": rand.Text()}, claims)
	return key.Sign(t, map[string]any{"alg": "ES256", "kid": "k1"}, all)
}

// TestAnIssuerByItsDiscovery trusts an issuer by its name alone. Its documents have a byte order
// mark and a weak key, and its tokens have fractions of a second.
func TestAnIssuerByItsDiscovery(t *testing.T) {
	t.Parallel()

	s, key := newFixture(t), testproof.New(t)
	issuer := serveFromBucket(t, key)
	const path = "/admin/v1/trusted-issuers"
	s.create("clients", map[string]any{
		"client_id": "jobs", "token_endpoint_auth_method": "workload_jwt", "grant_types": []string{string(oauth.GrantJWTBearer)},
	})

	for want, body := range map[string]map[string]any{
		"cannot be read":     {"issuer": issuer + "/nothing"},
		"names the issuer":   {"issuer": issuer + "/alias"},
		"there is no client": {"issuer": issuer, "client_id": "jbos"},
		"each rule needs":    {"issuer": issuer, "client_mapping": []any{map[string]any{"client_id": "jobs"}}},
		"bound_claims":       {"issuer": "https://token.actions.githubusercontent.com"},
		"these claims: sub":  {"issuer": "spiffe://example.org", "jwks_uri": issuer + "/keys"},
	} {
		assert.Contains(t, s.Expect(400, "POST", path, body).Body, want, "%v", body)
	}

	if creation := s.create("trusted-issuers", map[string]any{"issuer": issuer + "/oauth"}); creation["jwks_uri"] != issuer+"/keys" {
		t.Errorf("by RFC 8414: %v", creation)
	}

	creation := s.Expect(201, "POST", path, map[string]any{
		"issuer": issuer, "client_mapping": []any{map[string]any{"client_id": "jobs", "bound_claims": map[string]any{"sub": "job"}}},
	})
	assert.Equal(t, issuer+"/keys", creation.Field("jwks_uri"), "the record is %s", creation.Body)
	assert.Equal(t, false, creation.JSON["one_time"])

	at := creation.Header.Get("Location")
	found := s.Expect(200, "POST", at+"/check", nil).Body
	assert.Contains(t, found, "old", "the check does not name the weak key")
	assert.Contains(t, found, "2048", "the check does not name the weak key")

	grant := url.Values{
		"grant_type": {string(oauth.GrantJWTBearer)},
		"assertion":  {signAsOthersDo(t, key, map[string]any{"iss": issuer, "sub": "job", "aud": s.issuer})},
	}
	anybody := s.As("")
	anybody.Await(200, "POST", "/oauth2/token", grant)

	s.Expect(200, "PATCH", at, `{"one_time":true}`)
	anybody.Expect(200, "POST", "/oauth2/token", grant)
	anybody.Expect(400, "POST", "/oauth2/token", grant)
}

// TestAKeyManagersDocuments checks the same documents and tokens at a key manager and a gateway.
func TestAKeyManagersDocuments(t *testing.T) {
	t.Parallel()
	b, key := newGatewayFixture(t), testproof.New(t)
	issuer := serveFromBucket(t, key)
	b.Await(200, "POST", "/admin/v1/key-managers/discover", map[string]any{"url": issuer})
	manager := b.partners["acme"].KeyManager(map[string]any{"order": 9, "kind": "reference", "value": "bucket_"})
	manager["name"], manager["issuer"] = "bucket", issuer
	manager["certificates"] = map[string]any{"kind": "jwks", "value": issuer + "/keys"}
	b.create("key-managers", manager)
	b.awaitReason("", core.Request{
		Token: signAsOthersDo(t, key, map[string]any{"iss": issuer, "sub": "bob", "azp": "shop", "scp": "read"}),
	})
	found := b.Await(200, "POST", "/admin/v1/key-managers/bucket/check", nil).Body
	assert.Contains(t, found, "is skipped", "the check does not name the weak key")
}

// TestSecretsAsClientsSendThem checks an imported secret in raw Basic, and the secret of an
// application's key in the header and in the form.
func TestSecretsAsClientsSendThem(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	const grant = "grant_type=client_credentials"
	raw := func(id, secret string) *Client {
		return s.As("Basic " + base64.StdEncoding.EncodeToString([]byte(id+":"+secret)))
	}

	for i, secret := range []string{
		"0123456789+abcdefghij/=", "0123456789%41bcdefghij", "0123456789%zzabcdefghij%", "0123456789%0a:bcdefghij",
	} {
		id := fmt.Sprint("imported", i)
		s.create("clients", map[string]any{"client_id": id, "client_secret": secret})
		raw(id, secret).Await(200, "POST", "/oauth2/token", grant)
		s.RequestToken("", id, secret, "")
		raw(id, secret+"+").Expect(401, "POST", "/oauth2/token", grant)
		raw(id, url.QueryEscape(url.QueryEscape(secret))).Expect(401, "POST", "/oauth2/token", grant)
	}

	app := s.Await(201, "POST", "/devportal/v1/applications", map[string]any{"name": "shop"}).Field("id")
	for kind, method := range map[string]string{"PRODUCTION": "client_secret_basic", "SANDBOX": "client_secret_post"} {
		key := s.Await(201, "POST", "/devportal/v1/applications/"+app+"/keys", map[string]any{
			"key_manager": "resident", "key_type": kind, "grant_types": []string{"client_credentials"},
			"additional_properties": map[string]any{"token_endpoint_auth_method": method},
		})
		id, secret := key.Field("consumer_key"), key.Field("consumer_secret")
		s.RequestToken("", id, secret, "")
		s.As("").Expect(200, "POST", "/oauth2/token", grant+"&client_id="+id+"&client_secret="+secret)
	}
}

// TestAClientAssertionsErrorNamesItsCause checks that only a caller with the client's key learns why an
// assertion is refused, and that the tenant can allow the token endpoint as audience for all its clients.
func TestAClientAssertionsErrorNamesItsCause(t *testing.T) {
	t.Parallel()

	s, key, stranger := newFixture(t), testproof.New(t), testproof.New(t)
	client := s.create("clients", map[string]any{
		"client_id": "signer", "token_endpoint_auth_method": "private_key_jwt", "jwks": json.RawMessage(withWeakKey(t, key)),
	})
	assert.Contains(t, fmt.Sprint(client["warnings"]), `"old"`)

	send := func(status int, key *testproof.Key, change map[string]any) string {
		t.Helper()
		claims := map[string]any{"iss": "signer", "sub": "signer", "aud": s.issuer}
		for name, value := range change {
			claims[name] = value
		}
		form := url.Values{
			"grant_type": {"client_credentials"}, "client_assertion_type": {oauth.ClientAssertionJWT},
			"client_assertion": {signAsOthersDo(t, key, claims)},
		}
		return s.As("").Await(status, "POST", "/oauth2/token", form).Field("error_description")
	}

	send(200, key, map[string]any{"jti": "once"})
	general := send(401, stranger, map[string]any{"iss": "nobody", "sub": "nobody"})

	toEndpoint := map[string]any{"aud": s.issuer + "/oauth2/token"}
	for cause, change := range map[string]map[string]any{
		"assertion_audience_token_endpoint": toEndpoint,
		"and nothing else":                  {"aud": []string{s.issuer, "https://other.example"}},
		"iss of":                            {"iss": "other"},
		"unique jti":                        {"jti": nil},
		"used before":                       {"jti": "once"},
		"expired":                           {"exp": 1000},
		"not valid yet":                     {"nbf": time.Now().Unix() + 3000},
		"lifetime":                          {"exp": time.Now().Unix() + 86_400},
	} {
		assert.Contains(t, send(401, key, change), cause, cause)
		assert.Equal(t, general, send(401, stranger, change))
	}

	s.Expect(200, "PUT", "/admin/v1/registration-policy", `{"assertion_audience_token_endpoint":true}`)
	send(200, key, toEndpoint)
	send(401, key, map[string]any{"aud": s.issuer + "/oauth2/par"})

	s.Expect(200, "PUT", "/admin/v1/registration-policy", `{}`)
	send(401, key, toEndpoint)
}
