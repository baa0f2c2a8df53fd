package verify_test

import (
	"context"
	"crypto/rsa"
	"errors"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/verify"
)

// TestWhatOthersMayWriteInAJWT checks the forms that RFC 7519 allows and Keyraft never writes.
func TestWhatOthersMayWriteInAJWT(t *testing.T) {
	t.Parallel()
	for _, date := range []string{"1798000000.5", "1798000000.0", "1798000000.999", "1.798e9", "1798E+6", "17980000005e-1"} {
		token, err := verify.Parse(mint(t, verify.ES256, `{"alg":"ES256"}`, `{"exp":`+date+`,"nbf":`+date+`,"iat":`+date+`}`))
		require.NoError(t, err)
		if c := token.Claims; c.Expires != 1798000000 || c.NotBefore != 1798000000 || c.IssuedAt != 1798000000 {
			t.Errorf("%s is read as %d, %d, %d", date, c.Expires, c.NotBefore, c.IssuedAt)
		}
	}
	for _, payload := range []string{`{"aud":[]}`, `{` + manyJSONFields(300) + `}`} {
		if _, err := verify.ParseClaims(payload); err != nil {
			t.Errorf("%.40s: %v", payload, err)
		}
	}
	for _, date := range []string{"-0.5", "1e10", "8589934593.0"} {
		if _, err := verify.ParseClaims(`{"exp":` + date + `}`); !errors.Is(err, verify.ErrMalformed) {
			t.Errorf("exp %s: %v", date, err)
		}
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
		"not supported":         `{"kty":"AKP","alg":"ML-DSA-44","pub":"AA"}`,
		"kty is missing":        `{"kid":"x"}`,
		"a string was expected": jwkOf(t, verify.EdDSA, map[string]any{"kid": 7}),
		"JSON object":           `null`,
		"symmetric":             `{"kty":"oct","k":"AAAA"}`,
		"leaked":                `{"kid":7,"d":"AAAA"}`,
	} {
		set, err := verify.ReadJWKS(jwksJSON(bad, good, `{"kty":"RSA","alg":"RSA-OAEP"}`))
		if err != nil || len(set.Keys) != 1 || len(set.Skipped) != 1 || set.Skipped[0].Position != 1 || !strings.Contains(set.Skipped[0].Message().String(), reason) {
			t.Errorf("%s: %+v, %v", reason, set, err)
		}
	}
	// A key is no good if the set publishes its private part under another kid.
	set, err := verify.ReadJWKS(jwksJSON(good, jwkOf(t, verify.ES256, map[string]any{"kid": "copy", "d": "AAAA"})))
	if !errors.Is(err, verify.ErrNoKey) || len(set.Skipped) != 2 {
		t.Errorf("an exposed key: %+v, %v", set, err)
	}
	forEncryption := jwksJSON(weakRSAKey(t, map[string]any{"use": "enc", "alg": ""}), jwkOf(t, verify.RS256, map[string]any{"use": "enc", "alg": "", "kid": "new"}))
	if key, err := verify.FindEncryptionKey(forEncryption, "RSA-OAEP-256"); err != nil || key.ID != "new" {
		t.Errorf("the encryption key is %q: %v", key.ID, err)
	}
}

// TestKeySetsAsOthersWriteThem checks a byte order mark and other habits of real servers.
func TestKeySetsAsOthersWriteThem(t *testing.T) {
	t.Parallel()
	n := signers()[verify.RS256].Public().(*rsa.PublicKey).N
	for name, document := range map[string][]byte{
		"a byte order mark": append([]byte("\xef\xbb\xbf"), jwksJSON(jwkOf(t, verify.ES256, nil))...),
		"a SPIFFE bundle":   jwksJSON(jwkOf(t, verify.ES384, map[string]any{"use": "x509-svid"}), jwkOf(t, verify.ES256, map[string]any{"use": "jwt-svid"})),
		"null members":      jwksJSON(jwkOf(t, verify.RS256, map[string]any{"d": nil, "crv": nil, "key_ops": nil, "x5c": nil})),
		"a sign byte":       jwksJSON(jwkOf(t, verify.RS256, map[string]any{"n": b64.EncodeToString(append([]byte{0}, n.Bytes()...))})),
	} {
		if set, err := verify.ImportJWKS(document); err != nil || len(set.Keys) != 1 || len(set.Skipped) != 0 {
			t.Errorf("%s: %+v, %v", name, set, err)
		}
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
		if _, err := set.Verify(token, ""); !errors.Is(err, tt.want) {
			t.Errorf("%+v: %v", tt, err)
		}
		stranger, err := verify.Parse(mint(t, verify.EdDSA, `{"alg":"EdDSA","kid":"`+tt.ofToken+`"}`, `{"sub":"a"}`))
		require.NoError(t, err)
		if _, err := set.Verify(stranger, ""); err == nil {
			t.Errorf("%+v: a token of another key is accepted", tt)
		}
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
	if fetches != 3 || len(reported) != 1 || reported[0] != "old" {
		t.Errorf("%d fetches reported %q", fetches, reported)
	}
}
