package tokens_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// jwksOf returns a JWKS with one key.
func jwksOf(t testing.TB, use, alg string, public any) []byte {
	t.Helper()
	out, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public, KeyID: "e1", Use: use, Algorithm: alg}}})
	require.NoError(t, err)
	return out
}

// TestEncrypt checks that go-jose can decrypt the output of each supported algorithm.
func TestEncrypt(t *testing.T) {
	t.Parallel()
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	for _, alg := range verify.EncryptionAlgs() {
		for _, enc := range verify.EncryptionMethods() {
			for _, curve := range []elliptic.Curve{elliptic.P256(), elliptic.P384(), elliptic.P521()} {
				var private, public any = rsaKey, &rsaKey.PublicKey
				if alg != "RSA-OAEP-256" {
					ec, err := ecdsa.GenerateKey(curve, rand.Reader)
					require.NoError(t, err)
					private, public = ec, &ec.PublicKey
				}

				out, err := tokens.EncryptJWE([]byte("before "), jwksOf(t, "enc", alg, public), alg, enc, "JWT", []byte("inner"))
				require.NoError(t, err, "%s %s", alg, enc)

				text, found := strings.CutPrefix(string(out), "before ")
				object, err := jose.ParseEncryptedCompact(text, []jose.KeyAlgorithm{jose.KeyAlgorithm(alg)},
					[]jose.ContentEncryption{jose.ContentEncryption(enc)})
				require.NoError(t, err, "%s %s", alg, enc)
				require.True(t, found, "%s %s", alg, enc)

				plain, err := object.Decrypt(private)
				require.NoError(t, err, "%s %s: %q", alg, enc, plain)
				assert.Equal(t, "inner", string(plain), "%s %s", alg, enc)
				assert.Equal(t, "e1", object.Header.KeyID, "%s %s", alg, enc)
				assert.Equal(t, "JWT", object.Header.ExtraHeaders["cty"], "%s %s", alg, enc)
				assert.Nil(t, object.Header.ExtraHeaders["zip"], "%s %s", alg, enc)
			}
		}
	}
}

// TestEncryptTo checks which encryption keys and algorithms are rejected.
func TestEncryptTo(t *testing.T) {
	t.Parallel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	small, err := rsa.GenerateKey(rand.Reader, 1024)
	require.NoError(t, err)
	good := jwksOf(t, "enc", "", &key.PublicKey)

	for _, tt := range []struct {
		name     string
		jwks     []byte
		alg, enc string
		key      bool // the error concerns the key
	}{
		{"a password", good, "PBES2-HS256+A128KW", "A128GCM", false},
		{"RSA1_5", good, "RSA1_5", "A128GCM", false},
		{"dir", good, "dir", "A128GCM", false},
		{"RSA-OAEP with SHA-1", good, "RSA-OAEP", "A128GCM", false},
		{"an unknown content encryption", good, "ECDH-ES", "A192GCM", false},
		{"a key for signatures", jwksOf(t, "sig", "", &key.PublicKey), "ECDH-ES", "", true},
		{"a key for another algorithm", jwksOf(t, "enc", "ECDH-ES+A256KW", &key.PublicKey), "ECDH-ES", "", true},
		{"unsupported key type", good, "RSA-OAEP-256", "", true},
		{"a small RSA key", jwksOf(t, "enc", "", &small.PublicKey), "RSA-OAEP-256", "", true},
		{"a point beside the curve", []byte(fmt.Sprintf(`{"keys":[{"kty":"EC","crv":"P-256","use":"enc","x":%q,"y":%[1]q}]}`, strings.Repeat("A", 43))), "ECDH-ES", "", true},
		{"key_ops that verifies alone", []byte(strings.Replace(string(good), `"use":"enc"`, `"key_ops":["verify"]`, 1)), "ECDH-ES", "", true},
		{"no set", nil, "ECDH-ES", "", true},
	} {
		out, err := tokens.EncryptJWE(nil, tt.jwks, tt.alg, tt.enc, "", []byte("inner"))
		require.Error(t, err, tt.name)
		assert.Equal(t, tt.key, errors.Is(err, verify.ErrKey), "%s: %v", tt.name, err)
		assert.Empty(t, out, tt.name)
	}

	for _, set := range [][]byte{
		good, jwksOf(t, "", "", &key.PublicKey), []byte(strings.Replace(string(good), `"use":"enc"`, `"key_ops":["deriveKey"]`, 1)),
		[]byte(strings.Replace(string(good), `"use":"enc"`, `"use":"enc","key_ops":[]`, 1)), // as WebCrypto exports it
	} {
		_, err := tokens.EncryptJWE(nil, set, "ECDH-ES", "", "", []byte("inner"))
		assert.NoError(t, err, "%s", set)
	}
}
