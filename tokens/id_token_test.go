package tokens_test

import (
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/tokens"
)

// TestIDToken verifies ID tokens with go-jose, including the claims and hashes of OpenID Connect Core §2 and
// §3.1.3.6. The default algorithm is RS256.
func TestIDToken(t *testing.T) {
	t.Parallel()
	w := newTokenEnv(t, tokens.KeyJobConfig{})
	w.addKeys(t, classicAlgs...)
	for _, alg := range []string{"", "RS256", "ES256", "EdDSA", "PS256"} {
		raw, err := w.minter.AppendIDToken(t.Context(), nil, w.view(), &tokens.IDClaims{
			Tenant: "default", Subject: "u1", ClientID: "web", IssuedAt: 100, Expires: 200, AuthTime: 90, Nonce: `n"1`, ACR: "a",
			AMR: []string{"pwd", "otp"}, SessionID: "s1", AccessToken: "at", Code: "at", State: "at", ID: "j1",
			Alg: alg, Extra: []tokens.Claim{{Name: "email", JSON: []byte(`"a@b"`)}},
		})
		require.NoError(t, err, alg)

		want := alg
		if want == "" {
			want = "RS256"
		}
		jws, err := jose.ParseSignedCompact(string(raw), []jose.SignatureAlgorithm{jose.SignatureAlgorithm(want)})
		require.NoError(t, err, alg)

		set, err := w.keys.JWKS(w.view(), "default")
		require.NoError(t, err)
		var keys jose.JSONWebKeySet
		require.NoError(t, json.Unmarshal(set, &keys))
		payload, err := jws.Verify(keys.Key(jws.Signatures[0].Header.KeyID)[0])
		require.NoError(t, err, alg)

		var c struct {
			Sub, Aud, Nonce, Acr, Sid, Email string
			AtHash                           string `json:"at_hash"`
			CHash                            string `json:"c_hash"`
			SHash                            string `json:"s_hash"`
			AuthTime                         int64  `json:"auth_time"`
			JTI                              string
			Scope, Scp                       any
			Amr                              []string
		}
		require.NoError(t, json.Unmarshal(payload, &c), "%s: %s", alg, payload)

		sum := sha256.Sum256([]byte("at"))
		half := base64.RawURLEncoding.EncodeToString(sum[:16])
		if alg == "EdDSA" {
			sum := sha512.Sum512([]byte("at"))
			half = base64.RawURLEncoding.EncodeToString(sum[:32])
		}

		assert.Equal(t, "u1", c.Sub, "%s: %s", alg, payload)
		assert.Equal(t, "web", c.Aud, alg)
		assert.Equal(t, `n"1`, c.Nonce, alg)
		assert.Equal(t, "a", c.Acr, alg)
		assert.Equal(t, "s1", c.Sid, alg)
		assert.EqualValues(t, 90, c.AuthTime, alg)
		require.Len(t, c.Amr, 2, alg)
		assert.Equal(t, "a@b", c.Email, alg)
		assert.Equal(t, half, c.AtHash, alg)
		assert.Equal(t, half, c.CHash, alg)
		assert.Equal(t, half, c.SHash, alg)
		assert.Equal(t, "j1", c.JTI, alg)
		assert.Nil(t, c.Scope, alg)
		assert.Nil(t, c.Scp, alg)
		assert.Equal(t, "JWT", jws.Signatures[0].Header.ExtraHeaders[jose.HeaderType], alg)
	}
}
