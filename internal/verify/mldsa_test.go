package verify_test

import (
	"crypto/mldsa"
	"crypto/x509"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// TestThumbprintsOfMLDSA takes the keys with a seed of zeros, and their kid, from the examples of RFC 9964.
func TestThumbprintsOfMLDSA(t *testing.T) {
	for alg, want := range map[string]string{
		verify.MLDSA44: "T4xl70S7MT6Zeq6r9V9fPJGVn76wfnXJ21-gyo0Gu6o",
		verify.MLDSA65: "Suiu29qbfuaBaR4Ats-c6XQBePB_OpAxAwcTR_0KXVM",
		verify.MLDSA87: "tRn1JNIkgMsABVQBlXeDHxAIcclh-2IX0UdDEzPt5XU",
	} {
		parameters, _ := verify.MLDSAParameters(alg)
		private, err := mldsa.NewPrivateKey(parameters, make([]byte, mldsa.PrivateKeySize))
		require.NoError(t, err)
		der, err := x509.MarshalPKIXPublicKey(private.Public())
		require.NoError(t, err)
		key, err := verify.KeyOf(der)
		require.NoError(t, err)
		assert.Equal(t, alg, key.Alg)
		der[16] = 17 + (der[16]-16)%3 // the OID of another parameter set
		_, err = verify.KeyOf(der)
		assert.ErrorIs(t, err, verify.ErrKey)
		got, err := verify.Thumbprint(key.Public)
		require.NoError(t, err)
		assert.Equal(t, want, got)
	}
}

func TestAnMLDSAKeyVerifiesOnlyItsOwnSignatures(t *testing.T) {
	key, other := testproof.NewMLDSA(t, mldsa.MLDSA44()), testproof.NewMLDSA(t, mldsa.MLDSA44())
	keys, err := verify.ParseJWKS(key.JWKS(t, "k"))
	require.NoError(t, err)
	check := func(text string) error {
		token, err := verify.Parse(text)
		require.NoError(t, err)
		return token.Verify(keys[0])
	}
	good := key.SignRaw(t, `{"alg":"ML-DSA-44"}`, `{}`)
	assert.NoError(t, check(good))
	assert.ErrorIs(t, check(good[:len(good)-7]), verify.ErrSignature, "a short signature")
	assert.ErrorIs(t, check(other.SignRaw(t, `{"alg":"ML-DSA-44"}`, `{}`)), verify.ErrSignature, "another key")
	assert.ErrorIs(t, check(key.SignRaw(t, `{"alg":"ML-DSA-65"}`, `{}`)), verify.ErrSignature, "another parameter set")
}

func TestUnfitMLDSAKeysAreRefused(t *testing.T) {
	set := string(testproof.NewMLDSA(t, mldsa.MLDSA44()).JWKS(t, "k"))
	var read struct{ Keys []json.RawMessage }
	require.NoError(t, json.Unmarshal([]byte(set), &read))
	leaked := strings.Replace(string(read.Keys[0]), `{`, `{"priv":"AAAA",`, 1)
	for name, text := range map[string]string{
		"another parameter set":       strings.Replace(set, "ML-DSA-44", "ML-DSA-65", 1),
		"a classic alg":               strings.Replace(set, "ML-DSA-44", "ES256", 1),
		"no alg":                      strings.Replace(set, `"alg":"ML-DSA-44",`, "", 1),
		"its seed in a second member": strings.Replace(set, `[`, `[`+leaked+`,`, 1),
	} {
		_, err := verify.ParseJWKS([]byte(text))
		assert.ErrorIs(t, err, verify.ErrKey, name)
	}
}

func TestAnUnsupportedAlgIsNamedIfThatIsSafe(t *testing.T) {
	key := testproof.New(t)
	for alg, want := range map[string]string{
		"ES256K": "ES256K", "SLH-DSA-SHA2-128s": "SLH-DSA-SHA2-128s", "a b": "", "é": "", strings.Repeat("x", 40): "",
	} {
		_, err := verify.Parse(key.Sign(t, map[string]any{"alg": alg}, map[string]any{}))
		require.ErrorIs(t, err, verify.ErrMalformed)
		assert.Equal(t, want, verify.UnsupportedAlg(err))
		assert.Equal(t, want != "", strings.Contains(err.Error(), alg), err)
	}
}
