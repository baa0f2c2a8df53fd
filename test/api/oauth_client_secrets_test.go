package api

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/bcrypt"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

const (
	ownTokenForm = "grant_type=client_credentials"
	storeSecret  = "a+secret/from%20the=store"
)

// secretForm returns a form with client credentials that suits the token, introspection and revocation endpoints.
func secretForm(id, secret string) string {
	return ownTokenForm + "&token=unknown&" + url.Values{"client_id": {id}, "client_secret": {secret}}.Encode()
}

func TestASecretGoesInHeaderOrFormUnlessAMethodWasChosen(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	const path, method = "/admin/v1/clients/app", "token_endpoint_auth_method"
	id, secret := "app", text(s.create("clients", object{"client_id": "app"}), "client_secret")
	expect := func(inHeader, inForm int) {
		t.Helper()
		for _, endpoint := range []string{"/oauth2/token", "/oauth2/introspect", "/oauth2/revoke"} {
			s.AsClient(id, secret).Await(inHeader, "POST", endpoint, ownTokenForm+"&token=unknown")
			for _, stray := range []string{"", "Bearer old", "bearer", "DPoP old"} {
				s.As(stray).Await(inForm, "POST", endpoint, secretForm(id, secret))
			}
		}
	}
	expect(200, 200)
	for _, step := range []struct {
		patch            object
		inHeader, inForm int
	}{
		{object{"client_name": "App"}, 200, 200},
		{object{method: "client_secret_basic"}, 200, 401},
		{object{method: nil}, 200, 200},
		{object{method: "client_secret_post"}, 401, 200},
		{object{method: nil, "client_secret_post_allowed": false}, 200, 401},
	} {
		s.Expect(200, "PATCH", path, step.patch)
		s.Expect(200, "PUT", path, s.Expect(200, "GET", path, nil).Body)
		expect(step.inHeader, step.inForm)
	}

	refusal := func(id, secret string) string {
		return s.As("").Expect(401, "POST", "/oauth2/token", secretForm(id, secret)).Field("error_description")
	}
	const cause = "registered for client_secret_basic, not for client_secret_post"
	assert.Contains(t, refusal(id, secret), cause)
	assert.Equal(t, refusal("nobody", secret), refusal(id, storeSecret))
	s.node.Events.Flush(t.Context())
	assert.Contains(t, s.Expect(200, "GET", "/admin/v1/audit/export", nil).Body, cause)
	s.Expect(200, "PATCH", path, object{"enabled": false})
	assert.Equal(t, refusal("nobody", secret), refusal(id, secret))

	s.Expect(200, "PUT", "/admin/v1/registration-policy", `{"open":true,"grant_types":["client_credentials"]}`)
	own := s.As("").Expect(201, "POST", "/oauth2/register", `{"grant_types":["client_credentials"],"client_secret_twice_allowed":true}`)
	id, secret = own.Field("client_id"), own.Field("client_secret")
	expect(200, 200)
	assert.NotContains(t, own.JSON, "client_secret_twice_allowed")
}

func TestAnAccessTokenAuthenticatesNoClient(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("clients", object{
		"client_id": "app", "client_secret": storeSecret,
		"grant_types": []oauth.GrantType{oauth.GrantClientCredentials, oauth.GrantTokenExchange},
	})
	token := s.RequestToken("", "app", storeSecret, "").Field("access_token")
	exchange := "grant_type=" + string(oauth.GrantTokenExchange) +
		"&subject_token_type=urn:ietf:params:oauth:token-type:access_token&subject_token=" + token
	for _, form := range []string{ownTokenForm, ownTokenForm + "&client_id=app", secretForm("app", "wrong"), exchange} {
		s.As("Bearer "+token).Expect(401, "POST", "/oauth2/token", form)
	}
	asJSON := s.AsClient("app", storeSecret).Expect(400, "POST", "/oauth2/token", object{"grant_type": "client_credentials"})
	assert.Contains(t, asJSON.Field("error_description"), "does not read JSON")
}

func TestOnlyAnImportedClientMaySendItsSecretTwice(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("clients", object{"client_id": "plain", "client_secret": storeSecret})
	s.create("clients", object{"client_id": "moved", "client_secret": storeSecret, "client_secret_twice_allowed": true})
	s.AsClient("moved", storeSecret).Await(200, "POST", "/oauth2/token", secretForm("moved", storeSecret))
	for _, sent := range [][4]string{
		{"plain", storeSecret, "plain", storeSecret}, {"moved", storeSecret, "plain", storeSecret},
		{"moved", storeSecret, "moved", "wrong"}, {"moved", "wrong", "moved", storeSecret}, {"moved", "wrong", "moved", "wrong"},
	} {
		s.AsClient(sent[0], sent[1]).Expect(400, "POST", "/oauth2/token", secretForm(sent[2], sent[3]))
	}
}

func TestClientCredentialsLeaveOutTheScopesThatNeedAUser(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("clients", object{"client_id": "app", "client_secret": storeSecret, "scope": "openid offline_access read write"})
	for asked, want := range map[string]string{"openid": "", "openid+read+offline_access": "read"} {
		answer := s.As("").Await(200, "POST", "/oauth2/token", secretForm("app", storeSecret)+"&scope="+asked)
		assert.Equal(t, want, answer.Field("scope"))
		assert.NotContains(t, answer.JSON, "id_token")
		assert.NotContains(t, answer.JSON, "refresh_token")
	}
	s.As("").Expect(400, "POST", "/oauth2/token", secretForm("app", storeSecret)+"&scope=openid+other")
}

func TestTheRightKeyLearnsWhichAlgorithmIsExpected(t *testing.T) {
	t.Parallel()

	s, key := newFixture(t), testproof.NewRSA(t, "PS256")
	keys := json.RawMessage(key.JWKSWithoutAlg(t, "k1"))
	der, err := x509.MarshalPKIXPublicKey(key.PublicKey())
	require.NoError(t, err)
	s.create("clients", object{"client_id": "signer", "token_endpoint_auth_method": "private_key_jwt", "jwks": keys})
	s.create("clients", object{"client_id": "app", "client_secret": storeSecret, "grant_types": []oauth.GrantType{oauth.GrantJWTBearer}})
	s.create("trusted-issuers", object{"issuer": "https://set.example", "jwks": keys})
	s.create("trusted-issuers", object{
		"issuer": "https://pem.example", "pem": string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})),
	})

	asClient := func(jwt string) apitest.Response {
		form := ownTokenForm + "&client_assertion_type=" + oauth.ClientAssertionJWT + "&client_assertion=" + jwt
		return s.As("").Expect(401, "POST", "/oauth2/token", form)
	}
	asGrant := func(jwt string) apitest.Response {
		return s.AsClient("app", storeSecret).Expect(400, "POST", "/oauth2/token", "grant_type="+string(oauth.GrantJWTBearer)+"&assertion="+jwt)
	}

	for issuer, send := range map[string]func(string) apitest.Response{
		"signer": asClient, "https://set.example": asGrant, "https://pem.example": asGrant,
	} {
		claims := object{"iss": issuer, "sub": "signer", "aud": s.issuer, "jti": rand.Text(), "exp": time.Now().Unix() + 600}
		jwt := key.Sign(t, object{"alg": "PS256"}, claims)
		assert.Contains(t, send(jwt).Body, "registered for RS256", issuer)
		assert.NotContains(t, send(testproof.Tamper(jwt)).Body, "RS256", issuer)
	}
}

func TestEveryDoorRotatesToAChosenSecret(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	end := time.Now().Unix() + 86_400
	s.create("users", object{"username": "keeper"})
	for id, door := range map[string]struct{ method, path, keep string }{
		"a": {"POST", "clients/a/secret", "keep"}, "b": {"PATCH", "clients/b", "previous_secret_keep"},
		"c": {"PUT", "clients/c", "previous_secret_keep"}, "d": {"PATCH", "agents/d", "previous_secret_keep"},
	} {
		first, path := text(s.create("clients", object{"client_id": id}), "client_secret"), "/admin/v1/clients/"+id
		if id == "d" {
			s.create("agents", object{"client_id": id, "owner": "keeper", "purpose": "Tests", "expires_at": end})
		}
		for field, values := range map[string][]any{
			"client_secret": {"", "short", 7}, "client_secret_expires_at": {3600, -1, "soon", end * 1000}, door.keep: {"long", -1},
		} {
			for _, value := range values {
				assert.Equal(t, field, s.Expect(400, door.method, "/admin/v1/"+door.path, object{field: value}).Field("field"))
			}
		}
		for range 2 {
			change := object{"client_secret": storeSecret, "client_secret_expires_at": end, door.keep: "1h"}
			assert.NotContains(t, s.Expect(200, door.method, "/admin/v1/"+door.path, change).Body, storeSecret)
		}
		shown := s.Expect(200, "PUT", path, s.Expect(200, "GET", path, nil).Body).JSON
		assert.Subset(t, shown, object{"client_secret_expires_at": float64(end), "previous_secret_valid": true})
		assert.Contains(t, shown, "previous_secret_expires_at")
		s.RequestToken("", id, first, "")
		assert.Contains(t, s.Expect(400, door.method, "/admin/v1/"+door.path, object{"client_secret": first}).Body, "has been replaced")

		shown = s.Expect(200, "PATCH", path, `{"previous_secret_keep":0,"client_secret_expires_at":null}`).JSON
		assert.NotContains(t, shown, "previous_secret_valid")
		assert.NotContains(t, shown, "client_secret_expires_at")
		s.AsClient(id, first).Expect(401, "POST", "/oauth2/token", ownTokenForm)
		s.RequestToken("", id, storeSecret, "")
	}
	assert.NotContains(t, s.Expect(200, "GET", "/admin/v1/audit/export", nil).Body, storeSecret)
}

func TestAReplacedSecretNeverReturns(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	const path = "/admin/v1/clients/app"
	old := object{"client_id": "app", "client_secret": storeSecret}
	s.create("clients", old)
	for range 3 {
		s.Expect(200, "POST", path+"/secret", object{"keep": 0})
	}
	digest := sha256.Sum256([]byte(storeSecret))
	s.Expect(400, "PUT", path, old)
	s.Expect(400, "PATCH", path, object{"client_secret_sha256": hex.EncodeToString(digest[:])})
	hash, err := bcrypt.GenerateFromPassword([]byte(storeSecret), bcrypt.MinCost)
	require.NoError(t, err)
	s.Expect(200, "PATCH", path, object{"client_secret_hash": string(hash)})
	s.AsClient("app", storeSecret).Expect(401, "POST", "/oauth2/token", ownTokenForm)

	s.Expect(204, "DELETE", path, nil)
	s.Expect(400, "POST", "/admin/v1/clients", old)
}

func TestAnImportedSecretThatWasNeverUsedNeverReturns(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	hash, err := bcrypt.GenerateFromPassword([]byte(storeSecret), bcrypt.MinCost)
	require.NoError(t, err)
	s.create("clients", object{"client_id": "app", "client_secret_hash": string(hash)})
	s.Expect(200, "POST", "/admin/v1/clients/app/secret", object{"keep": 0})
	s.Expect(400, "POST", "/admin/v1/clients/app/secret", object{"client_secret": storeSecret})
}

func TestOnlyThePublicPartOfAKeySetIsStored(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	const seed = "c2VlZC1vZi1hLXByaXZhdGUta2V5"
	var set struct{ Keys []object }
	require.NoError(t, json.Unmarshal(testproof.New(t).JWKS(t, "k1"), &set))
	public := set.Keys[0]
	for kind, name := range map[string]string{"trusted-issuers": "issuer", "clients": "client_name"} {
		with := func(key object) object {
			return object{name: "https://idp.example", "jwks": object{"keys": []any{public, key}, "note": seed}}
		}
		refusal := s.Expect(400, "POST", "/admin/v1/"+kind, with(object{"kty": "AKP", "alg": "ML-DSA-44", "pub": "AA", "priv": seed}))
		assert.Contains(t, refusal.Body, "leaked", kind)
		s.create(kind, with(object{"kty": "future", "kid": "next", "seed": seed, "x": seed}))
		assert.NotContains(t, s.Expect(200, "GET", "/admin/v1/"+kind, nil).Body, seed, kind)
	}
	assert.NotContains(t, s.Expect(200, "GET", "/admin/v1/audit/export", nil).Body, seed)
}

func TestASlowHashIsRecognizedAfterItsFirstUse(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	hash, err := bcrypt.GenerateFromPassword([]byte(storeSecret), bcrypt.MinCost)
	require.NoError(t, err)
	first := text(s.create("clients", object{"client_id": "app"}), "client_secret")
	for range 2 {
		s.Expect(200, "PATCH", "/admin/v1/clients/app", object{"client_secret_hash": string(hash)})
		s.RequestToken("", "app", storeSecret, "")
		s.RequestToken("", "app", first, "")
	}
}

func TestApplicationKeysRespectTheEndOfASecret(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	app := "/devportal/v1/applications/" + s.Await(201, "POST", "/devportal/v1/applications", object{"name": "shop"}).Field("id")
	s.create("clients", object{"client_id": "app", "client_secret": storeSecret, "client_secret_expires_at": 1000})
	mapping := object{"key_manager": "resident", "key_type": "PRODUCTION", "consumer_key": "app", "consumer_secret": storeSecret}
	s.Expect(400, "POST", app+"/map-keys", mapping)

	end := time.Now().Unix() + 86_400
	s.Expect(200, "PATCH", "/admin/v1/clients/app", object{"client_secret_expires_at": end})
	key := s.Expect(201, "POST", app+"/map-keys", mapping).Field("id")
	assert.EqualValues(t, end, s.Expect(200, "GET", app+"/keys/"+key, nil).JSON["consumer_secret_expires_at"])
}

func TestKeysAreAlsoAtTheWellKnownAddress(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("tenants", object{"id": "acme"})
	for _, tenant := range []string{"", "/t/acme"} {
		keys := s.As("").Await(200, "GET", tenant+"/oauth2/jwks", nil).JSON["keys"]
		assert.Subset(t, s.As("").Expect(200, "GET", tenant+"/.well-known/jwks.json", nil).JSON["keys"], keys)
	}
}
