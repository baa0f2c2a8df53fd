// Package testproof creates DPoP proofs (RFC 9449 §4.2) and other JWTs for tests. It uses only the standard
// library, so that gateway tests can import it.
package testproof

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/mldsa"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"math/big"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testkey"
)

// Key is a client's signing key.
type Key struct {
	private    crypto.Signer
	jwk        map[string]string
	Alg        string // signing algorithm
	Thumbprint string // jkt
}

// NewRSA generates a key for RS256 or PS256.
func NewRSA(t testing.TB, alg string) *Key {
	t.Helper()
	private, err := testkey.GenerateRSA(2048)
	require.NoError(t, err)
	n, e := base64URL(private.N.Bytes()), base64URL(big.NewInt(int64(private.E)).Bytes())
	sum := sha256.Sum256([]byte(`{"e":"` + e + `","kty":"RSA","n":"` + n + `"}`))
	return &Key{private, map[string]string{"kty": "RSA", "n": n, "e": e}, alg, base64URL(sum[:])}
}

// New generates a key for ES256.
func New(t testing.TB) *Key {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	point, err := private.PublicKey.Bytes()
	require.NoError(t, err)
	x, y := base64URL(point[1:33]), base64URL(point[33:])
	sum := sha256.Sum256([]byte(`{"crv":"P-256","kty":"EC","x":"` + x + `","y":"` + y + `"}`))
	return &Key{private, map[string]string{"kty": "EC", "crv": "P-256", "x": x, "y": y}, "ES256", base64URL(sum[:])}
}

// NewEd25519 generates a key that signs under the name alg, EdDSA or Ed25519. Its JWK has the other name.
func NewEd25519(t testing.TB, alg string) *Key {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	other := map[string]string{"EdDSA": "Ed25519", "Ed25519": "EdDSA"}[alg]
	sum := sha256.Sum256([]byte(`{"crv":"Ed25519","kty":"OKP","x":"` + base64URL(public) + `"}`))
	return &Key{private, map[string]string{"kty": "OKP", "crv": "Ed25519", "x": base64URL(public), "alg": other}, alg, base64URL(sum[:])}
}

// NewMLDSA generates a key for ML-DSA (RFC 9964).
func NewMLDSA(t testing.TB, parameters mldsa.Parameters) *Key {
	t.Helper()
	private, err := mldsa.GenerateKey(parameters)
	require.NoError(t, err)
	alg, pub := parameters.String(), base64URL(private.PublicKey().Bytes())
	sum := sha256.Sum256([]byte(`{"alg":"` + alg + `","kty":"AKP","pub":"` + pub + `"}`))
	return &Key{private, map[string]string{"kty": "AKP", "alg": alg, "pub": pub}, alg, base64URL(sum[:])}
}

// NewClaims returns the claims of a DPoP proof for a request at the given Unix time, without a nonce.
func NewClaims(method, url string, at int64) map[string]any {
	return map[string]any{"jti": rand.Text(), "htm": method, "htu": url, "iat": at}
}

// WithChanges returns a copy of claims with the changes applied. A nil value removes a claim.
func WithChanges(claims map[string]any, change map[string]any) map[string]any {
	out := maps.Clone(claims)
	for name, value := range change {
		if out[name] = value; value == nil {
			delete(out, name)
		}
	}
	return out
}

// SignProof signs claims as a DPoP proof.
func (k *Key) SignProof(t testing.TB, claims map[string]any) string {
	t.Helper()
	return k.Sign(t, map[string]any{"typ": "dpop+jwt", "alg": k.Alg, "jwk": k.jwk}, claims)
}

// Sign creates a JWT from a header and claims without validating them.
func (k *Key) Sign(t testing.TB, header, claims any) string {
	t.Helper()
	h, err1 := json.Marshal(header)
	c, err2 := json.Marshal(claims)
	require.NoError(t, errors.Join(err1, err2))
	return k.SignRaw(t, string(h), string(c))
}

// SignRaw creates a JWT from a raw header and payload, which need not be valid JSON.
func (k *Key) SignRaw(t testing.TB, header, claims string) string {
	t.Helper()
	signed := base64URL([]byte(header)) + "." + base64URL([]byte(claims))
	sig, err := k.signBytes([]byte(signed))
	require.NoError(t, err)
	return signed + "." + base64URL(sig)
}

// signBytes signs with the key's algorithm, regardless of the JWT header.
func (k *Key) signBytes(message []byte) ([]byte, error) {
	sum := sha256.Sum256(message)
	digest := sum[:]
	switch private := k.private.(type) {
	case *ecdsa.PrivateKey:
		r, s, err := ecdsa.Sign(rand.Reader, private, digest)
		if err != nil {
			return nil, err
		}
		return append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...), nil
	case *rsa.PrivateKey:
		if k.Alg == "PS256" {
			return rsa.SignPSS(rand.Reader, private, crypto.SHA256, digest, &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash})
		}
		return rsa.SignPKCS1v15(rand.Reader, private, crypto.SHA256, digest)
	}
	return k.private.Sign(nil, message, crypto.Hash(0))
}

// JWKS returns a JWK Set that contains the public key.
func (k *Key) JWKS(t testing.TB, kid string) []byte {
	t.Helper()
	return k.set(t, map[string]string{"kid": kid, "alg": cmp.Or(k.jwk["alg"], k.Alg)})
}

// JWKSWithoutAlg returns a JWK Set that contains the public key without an alg field.
func (k *Key) JWKSWithoutAlg(t testing.TB, kid string) []byte {
	t.Helper()
	return k.set(t, map[string]string{"kid": kid})
}

func (k *Key) set(t testing.TB, more map[string]string) []byte {
	t.Helper()
	jwk := maps.Clone(k.jwk)
	maps.Copy(jwk, more)
	set, err := json.Marshal(map[string]any{"keys": []any{jwk}})
	require.NoError(t, err)
	return set
}

// PublicKey returns the public key.
func (k *Key) PublicKey() crypto.PublicKey { return k.private.Public() }

// Hash returns the value of the DPoP ath claim for an access token.
func Hash(token string) string {
	sum := sha256.Sum256([]byte(token))
	return base64URL(sum[:])
}

func base64URL(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

// Tamper returns a token that differs from the given one near its end. The token must end in base64url.
// A fixed replacement would not do, because a random token sometimes has that text already.
func Tamper(token string) string {
	b := []byte(token)
	i := len(b) - 2 // the last character can have unused bits, but every bit of this one counts
	if b[i] == 'A' {
		b[i] = 'B'
	} else {
		b[i] = 'A'
	}
	return string(b)
}
