package verify_test

import (
	"encoding/base64"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
)

func TestKeysWithOneReadingAreUsedWithAWarning(t *testing.T) {
	t.Parallel()
	strict, err := verify.ReadJWKS(jwksJSON(jwkOf(t, "RS256", nil)))
	require.NoError(t, err)
	assert.Empty(t, strict.Warnings)
	var members struct{ N string }
	require.NoError(t, json.Unmarshal([]byte(jwkOf(t, "RS256", nil)), &members))
	n, err := base64.RawURLEncoding.DecodeString(members.N)
	require.NoError(t, err)
	for name, change := range map[string]map[string]any{
		"padding":         {"n": base64.URLEncoding.EncodeToString(n)},
		"standard base64": {"n": base64.StdEncoding.EncodeToString(n)},
		"a sign byte":     {"n": base64.RawURLEncoding.EncodeToString(append([]byte{0}, n...))},
		"a long exponent": {"e": "AAEAAQ"},
		"an XML name":     {"alg": "http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"},
		"lower case":      {"alg": "rs256", "kty": "rsa"},
	} {
		set, err := verify.ReadJWKS(jwksJSON(jwkOf(t, "RS256", change)))
		require.NoError(t, err, name)
		assert.Equal(t, string(verify.AppendJWKS(nil, strict.Keys)), string(verify.AppendJWKS(nil, set.Keys)), name)
		assert.Len(t, set.Warnings, 1, name)
	}
}
