package verify_test

import (
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
)

func TestMACVerifiesOnlyWithItsSecret(t *testing.T) {
	t.Parallel()
	secret := strings.Repeat("s", 43)
	sign := func(alg jose.SignatureAlgorithm, key string) string {
		signer, err := jose.NewSigner(jose.SigningKey{Algorithm: alg, Key: []byte(key)}, nil)
		require.NoError(t, err)
		jws, err := signer.Sign([]byte(`{"iss":"a","sub":"a"}`))
		require.NoError(t, err)
		text, err := jws.CompactSerialize()
		require.NoError(t, err)
		return text
	}

	text := sign(jose.HS256, secret)
	token, err := verify.ParseMAC(text)
	require.NoError(t, err)
	assert.True(t, token.VerifyMAC([]byte(secret)), "the secret does not verify")
	assert.False(t, token.VerifyMAC([]byte(secret+"s")), "another secret verifies")
	assert.False(t, token.VerifyMAC(nil), "another secret verifies")

	_, err = verify.Parse(text)
	assert.ErrorIs(t, err, verify.ErrMalformed, "a MAC passes where signatures are wanted")
	for _, other := range []string{sign(jose.HS512, secret+secret), validToken(t, "ES256")} {
		_, err := verify.ParseMAC(other)
		assert.ErrorIs(t, err, verify.ErrMalformed, "another algorithm passes for HS256")
	}

	signed, err := verify.Parse(validToken(t, "ES256"))
	require.NoError(t, err)
	assert.False(t, signed.VerifyMAC([]byte(secret)))
}
