package clients_test

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// TestAssertionsOfKeysWithoutAlg checks that an RSA key without "alg" uses the client's
// token_endpoint_auth_signing_alg, or RS256 if that is unset.
func TestAssertionsOfKeysWithoutAlg(t *testing.T) {
	t.Parallel()
	k := newRegistryEnv(t)
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "k1", Use: "sig"}}})
	require.NoError(t, err)

	algs := []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512}
	for _, registered := range append([]jose.SignatureAlgorithm{""}, algs...) {
		id := fmt.Sprintf("app-%sx", registered)
		k.create(t, clients.Registration{ClientID: id, AuthMethod: "private_key_jwt", AuthSigningAlg: string(registered), JWKS: set})
		want := registered
		if want == "" {
			want = jose.RS256
		}

		for _, alg := range algs {
			signer, err := jose.NewSigner(jose.SigningKey{Algorithm: alg, Key: key}, (&jose.SignerOptions{}).WithHeader("kid", "k1"))
			require.NoError(t, err)
			text, err := jwt.Signed(signer).Claims(map[string]any{
				"iss": id, "sub": id, "aud": testnode.Issuer, "jti": string(alg), "iat": k.now().Unix(), "exp": k.now().Add(time.Minute).Unix(),
			}).Serialize()
			require.NoError(t, err)

			err = k.authenticate(clients.Request{Assertion: text, AssertionType: oauth.ClientAssertionJWT})
			if alg == want {
				assert.NoError(t, err, "registered %q, signed with %s", registered, alg)
			} else {
				assert.ErrorIs(t, err, oauth.InvalidClient, "registered %q, signed with %s", registered, alg)
			}
		}
	}
}
