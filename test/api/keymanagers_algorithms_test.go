package api

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha512"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/keymanagers/contract"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// Canaille 0.3.6 and CAS 6.6.12 sign with RS512, by a key that names no algorithm.
func TestKeyManagerNamesTheAlgorithmOfKeysWithoutOne(t *testing.T) {
	t.Parallel()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	der, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	require.NoError(t, err)
	encode := base64.RawURLEncoding.EncodeToString
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		jwk := object{"kty": "RSA", "kid": "1", "n": encode(key.N.Bytes()), "e": "AQAB"}
		if r.URL.Path == "/named" {
			jwk["alg"] = "RS256"
		}
		contract.WriteJSON(w, http.StatusOK, object{"keys": []object{jwk}})
	}))
	t.Cleanup(server.Close)

	for name, tt := range map[string]struct {
		keys object
		want core.Reason
	}{
		"a key set":            {object{"kind": "jwks", "value": server.URL}, ""},
		"a certificate":        {object{"kind": "pem", "value": string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))}, ""},
		"a key that names one": {object{"kind": "jwks", "value": server.URL + "/named"}, core.BadSignature},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newForeignFixture(t, nil)
			f.create("key-managers", object{
				"name": "corp", "type": "oidc", "issuer": server.URL, "certificates": tt.keys, "token_type": "both", "alias": "sts",
				"registration": false, "token_generation": false, "out_of_band": false,
			})
			now := time.Now().Unix()
			claims := object{"iss": server.URL, "sub": "ann", "aud": "sts", "client_id": "shop", "scope": "read", "iat": now, "exp": now + 60}
			token := encode([]byte(`{"alg":"RS512","kid":"1"}`)) + "." + encode([]byte(apitest.ToJSON(claims)))
			sum := sha512.Sum512([]byte(token))
			signature, err := rsa.SignPKCS1v15(nil, key, crypto.SHA512, sum[:])
			require.NoError(t, err)
			token += "." + encode(signature)
			f.awaitReason(core.BadSignature, core.Request{Token: token})

			assert.Equal(t, "signing_alg", f.Expect(400, "PATCH", corpManager, `{"signing_alg":"HS256"}`).Field("field"))
			f.Expect(200, "PATCH", corpManager, `{"signing_alg":"RS512"}`)

			f.expect(tt.want, token, "with the algorithm")
			exchange := newForm("grant_type", agentExchange, "subject_token", token, "subject_token_type", "urn:ietf:params:oauth:token-type:jwt")
			answer := f.addExchanger().Send("POST", "/oauth2/token", exchange)
			assert.Equal(t, tt.want == "", answer.Status == http.StatusOK, answer.Body)
		})
	}
}

func TestOpenIDsClaimForANameCountsByDefault(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	token := f.jwt(object{"sub": "7", "preferred_username": "fred"})

	revokeAndWait(&f.Client, object{"key_manager": "world", "subject": "fred"})

	f.expect(core.Revoked, token, "her token")
}
