package verify_test

import (
	"context"
	"crypto/rsa"
	"math/big"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
)

// TestParseAcceptsOtherIssuersVariants checks the forms that RFC 7519 allows and Keyraft never writes.
func TestParseAcceptsOtherIssuersVariants(t *testing.T) {
	t.Parallel()
	for _, date := range []string{"1798000000.5", "1798000000.0", "1798000000.999", "1.798e9", "1798E+6", "17980000005e-1"} {
		token, err := verify.Parse(mint(t, verify.ES256, `{"alg":"ES256"}`, `{"exp":`+date+`,"nbf":`+date+`,"iat":`+date+`}`))
		require.NoError(t, err)
		c := token.Claims
		assert.EqualValues(t, 1798000000, c.Expires, date)
		assert.EqualValues(t, 1798000000, c.NotBefore, date)
		assert.EqualValues(t, 1798000000, c.IssuedAt, date)
	}
	for _, payload := range []string{`{"aud":[]}`, `{` + manyJSONFields(300) + `}`} {
		_, err := verify.ParseClaims(payload)
		assert.NoError(t, err, "%.40s", payload)
	}
	for _, date := range []string{"-0.5", "1e10", "8589934593.0"} {
		_, err := verify.ParseClaims(`{"iat":` + date + `}`)
		assert.ErrorIs(t, err, verify.ErrMalformed, "iat %s", date)
	}
	_, err := verify.ParseClaims(`{"exp":-0.5}`)
	assert.ErrorIs(t, err, verify.ErrMalformed)
	for _, date := range []string{"1e10", "8589934593.0", "9223372036854775"} {
		c, err := verify.ParseClaims(`{"exp":` + date + `}`)
		require.NoError(t, err)
		assert.EqualValues(t, verify.MaxDate, c.Expires, date)
	}
}

func weakRSAKey(t *testing.T, change map[string]any) string {
	n := new(big.Int).Add(new(big.Int).Lsh(big.NewInt(1), 1023), big.NewInt(1))
	change["n"] = b64.EncodeToString(n.Bytes())
	return jwkOf(t, verify.RS256, change)
}

// TestUnusableKeysAreSkipped checks that one unusable key costs only that key (RFC 7517 §5).
func TestUnusableKeysAreSkipped(t *testing.T) {
	t.Parallel()
	good := jwkOf(t, verify.ES256, nil)
	for reason, bad := range map[string]string{
		"2048":                  weakRSAKey(t, map[string]any{"kid": "old"}),
		"exponent":              jwkOf(t, verify.RS256, map[string]any{"e": "Aw"}),
		"P-384":                 jwkOf(t, verify.ES384, map[string]any{"y": b64.EncodeToString(make([]byte, 48))}),
		"not supported":         `{"kty":"AKP","alg":"SLH-DSA-SHA2-128s","pub":"AA"}`,
		"kty is missing":        `{"kid":"x"}`,
		"a string was expected": jwkOf(t, verify.EdDSA, map[string]any{"kid": 7}),
		"JSON object":           `null`,
		"symmetric":             `{"kty":"oct","k":"AAAA"}`,
		"leaked":                `{"kid":7,"d":"AAAA"}`,
	} {
		set, err := verify.ReadJWKS(jwksJSON(bad, good, `{"kty":"RSA","alg":"RSA-OAEP"}`))
		require.NoError(t, err, reason)
		require.Len(t, set.Keys, 1, reason)
		require.Len(t, set.Skipped, 1, reason)
		assert.Equal(t, 1, set.Skipped[0].Position, reason)
		assert.Contains(t, set.Skipped[0].Message(), reason, reason)
	}

	// A key is no good if the set publishes its private part under another kid.
	set, err := verify.ReadJWKS(jwksJSON(good, jwkOf(t, verify.ES256, map[string]any{"kid": "copy", "d": "AAAA"})))
	assert.ErrorIs(t, err, verify.ErrNoKey, "an exposed key")
	assert.Len(t, set.Skipped, 2, "an exposed key")

	forEncryption := jwksJSON(weakRSAKey(t, map[string]any{"use": "enc", "alg": ""}),
		jwkOf(t, verify.RS256, map[string]any{"use": "enc", "alg": "", "kid": "new"}))
	key, err := verify.FindEncryptionKey(forEncryption, "RSA-OAEP-256")
	require.NoError(t, err)
	assert.Equal(t, "new", key.ID)
}

// TestKeySetsAsOthersWriteThem checks a byte order mark and other habits of real servers.
func TestKeySetsAsOthersWriteThem(t *testing.T) {
	t.Parallel()
	n := signers()[verify.RS256].Public().(*rsa.PublicKey).N
	for name, document := range map[string][]byte{
		"a byte order mark": append([]byte("\xef\xbb\xbf"), jwksJSON(jwkOf(t, verify.ES256, nil))...),
		"a SPIFFE bundle": jwksJSON(jwkOf(t, verify.ES384, map[string]any{"use": "x509-svid"}),
			jwkOf(t, verify.ES256, map[string]any{"use": "jwt-svid"})),
		"null members": jwksJSON(jwkOf(t, verify.RS256, map[string]any{"d": nil, "crv": nil, "key_ops": nil, "x5c": nil})),
		"a sign byte":  jwksJSON(jwkOf(t, verify.RS256, map[string]any{"n": b64.EncodeToString(append([]byte{0}, n.Bytes()...))})),
	} {
		set, err := verify.ImportJWKS(document)
		require.NoError(t, err, name)
		require.Len(t, set.Keys, 1, name)
		assert.Empty(t, set.Skipped, name)
	}
}

// TestKeyIDsAreOptional checks keys that share a kid or have none, and tokens without a kid (RFC 7517 §4.5).
func TestKeyIDsAreOptional(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		ofKeys, ofToken string
		want            error
	}{{"k", "k", nil}, {"k", "", nil}, {"", "", nil}, {"", "k", nil}, {"k", "other", verify.ErrUnknownKey}} {
		change := map[string]any{"kid": tt.ofKeys}
		set, err := new(verify.KeySets).ParseCached(jwksJSON(jwkOf(t, verify.RS256, change), jwkOf(t, verify.ES256, change)))
		require.NoError(t, err)
		token, err := verify.Parse(mint(t, verify.ES256, `{"alg":"ES256","kid":"`+tt.ofToken+`"}`, `{"sub":"a"}`))
		require.NoError(t, err)
		_, err = set.Verify(token, "")
		assert.ErrorIs(t, err, tt.want, "%+v", tt)
		stranger, err := verify.Parse(mint(t, verify.EdDSA, `{"alg":"EdDSA","kid":"`+tt.ofToken+`"}`, `{"sub":"a"}`))
		require.NoError(t, err)
		_, err = set.Verify(stranger, "")
		assert.Error(t, err, "%+v: a token of another key is accepted", tt)
	}
}

// TestASkippedKeyIsReportedOnce checks that repeated fetches of one set report a skipped key once.
func TestASkippedKeyIsReportedOnce(t *testing.T) {
	t.Parallel()
	now, fetches := time.Unix(1_700_000_000, 0), 0
	var reported []string
	sets := &verify.RemoteSets{
		Now: func() time.Time { return now },
		Fetch: func(context.Context, string, int64) ([]byte, error) {
			fetches++
			return jwksJSON(weakRSAKey(t, map[string]any{"kid": "old"}), jwkOf(t, verify.ES256, nil)), nil
		},
		Skipped: func(_ string, key verify.SkippedKey) { reported = append(reported, key.ID) },
	}
	for range 3 {
		_, err := sets.GetKeySet(t.Context(), "default", "https://idp.example/jwks", "k1")
		require.NoError(t, err)
		now = now.Add(time.Hour)
	}
	assert.Equal(t, 3, fetches)
	require.Len(t, reported, 1)
	assert.Equal(t, "old", reported[0])
}
