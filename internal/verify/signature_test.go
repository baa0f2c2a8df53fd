package verify_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"math/big"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
)

// TestDegenerateECDSASignaturesAreRefused checks that invalid ECDSA r and s values are rejected.
func TestDegenerateECDSASignaturesAreRefused(t *testing.T) {
	t.Parallel()
	for alg, curve := range map[string]elliptic.Curve{
		verify.ES256: elliptic.P256(), verify.ES384: elliptic.P384(), verify.ES512: elliptic.P521(),
	} {
		size := (curve.Params().BitSize + 7) / 8
		token := validToken(t, alg)
		signed := token[:strings.LastIndex(token, ".")]
		sig := signature(t, alg, signed)
		r, s := new(big.Int).SetBytes(sig[:size]), new(big.Int).SetBytes(sig[size:])
		n, zero := curve.Params().N, new(big.Int)
		max := new(big.Int).Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*size)), big.NewInt(1))
		der, err := asn1.Marshal(struct{ R, S *big.Int }{r, s})
		require.NoError(t, err)

		for name, bad := range map[string][]byte{
			"r and s zero":           rawSignature(zero, zero, size),
			"r zero":                 rawSignature(zero, s, size),
			"s zero":                 rawSignature(r, zero, size),
			"s is n":                 rawSignature(r, n, size),
			"r is n":                 rawSignature(n, s, size),
			"r and s are n":          rawSignature(n, n, size),
			"r is n+1":               rawSignature(new(big.Int).Add(n, big.NewInt(1)), s, size),
			"all ones":               rawSignature(max, max, size),
			"r and s one":            rawSignature(big.NewInt(1), big.NewInt(1), size),
			"r and s exchanged":      rawSignature(s, r, size),
			"DER":                    der,
			"a byte short":           sig[:2*size-1],
			"a byte more":            append(append([]byte{}, sig...), 0),
			"a zero byte before":     append([]byte{0}, sig...),
			"wider integers":         rawSignature(r, s, size+16),
			"one byte":               {1},
			"half":                   sig[:size],
			"another token's":        signature(t, alg, signed+"A"),
			"the other curve's size": append(append([]byte{}, sig...), sig...)[:160-2*size],
		} {
			_, err := validateToken(signed+"."+b64.EncodeToString(bad), key(alg))
			assert.ErrorIs(t, err, verify.ErrSignature, "%s, %s", alg, name)
		}
	}
}

// TestShortIntegersVerify checks that r and s values with leading zero bytes verify, which requires minimal
// DER encoding.
func TestShortIntegersVerify(t *testing.T) {
	t.Parallel()
	seen := 0
	for range 3000 {
		token := validToken(t, verify.ES256)
		sig, err := b64.DecodeString(token[strings.LastIndex(token, ".")+1:])
		require.NoError(t, err)
		if sig[0] != 0 && sig[32] != 0 {
			continue
		}
		_, err = validateToken(token, key(verify.ES256))
		require.NoError(t, err, "signature %x", sig)
		if seen++; seen == 5 {
			return
		}
	}
	t.Fatalf("only %d signatures with a short integer in 3000", seen)
}

// TestOtherSpellingOfECDSAIsStillRevoked checks that a signature with n−s verifies, and that revocation by
// jti still applies.
func TestOtherSpellingOfECDSAIsStillRevoked(t *testing.T) {
	t.Parallel()
	token := validToken(t, verify.ES256)
	dot := strings.LastIndex(token, ".")
	sig, err := b64.DecodeString(token[dot+1:])
	require.NoError(t, err)
	n := elliptic.P256().Params().N
	s := new(big.Int).Sub(n, new(big.Int).SetBytes(sig[32:]))
	other := token[:dot+1] + b64.EncodeToString(rawSignature(new(big.Int).SetBytes(sig[:32]), s, 32))
	require.NotEqual(t, token, other, "nothing changed")
	got, err := validateToken(other, key(verify.ES256))
	require.NoError(t, err, "n−s")
	assert.True(t, verify.CoversToken(verify.Revocation{Seq: 42, Kind: verify.KindToken, Target: "n1-b2-3"}, &got.Claims),
		"the other spelling escapes its revocation")
}

// TestKeyOfAnotherAlgorithmIsRefused checks that a key verifies only its own algorithm.
func TestKeyOfAnotherAlgorithmIsRefused(t *testing.T) {
	t.Parallel()
	for _, signedAs := range algs {
		for _, registered := range algs {
			_, err := validateToken(validToken(t, signedAs), key(registered))
			assert.Equal(t, err == nil, verify.SameAlg(signedAs, registered), "signed as %s, key of %s: error %v", signedAs, registered, err)
		}
	}

	// A header that claims the key's algorithm over another's signature.
	for _, pair := range [][2]string{
		{verify.RS256, verify.PS256}, {verify.PS256, verify.RS256}, {verify.ES384, verify.ES256}, {verify.EdDSA, verify.ES256},
	} {
		if _, err := validateToken(mint(t, pair[0], header(pair[1]), testPayload), key(pair[1])); !errors.Is(err, verify.ErrSignature) {
			t.Errorf("%s signature under a header of %s: %v", pair[0], pair[1], err)
		}
	}

	for _, k := range []verify.Key{
		{ID: "k1", Alg: verify.ES384, Public: signers()[verify.ES256].Public()},
		{ID: "k1", Alg: verify.ES384, Public: nil},
		{ID: "k1", Alg: verify.ES384, Public: (*ecdsa.PublicKey)(nil)},
		{ID: "k1", Alg: verify.ES384, Public: []byte("secret")},
	} {
		_, err := validateToken(validToken(t, verify.ES384), k)
		assert.ErrorIs(t, err, verify.ErrKey, "ES384 with a key of %T", k.Public)
	}

	_, err := validateToken(validToken(t, verify.ES256), verify.Key{ID: "k2", Alg: verify.ES256, Public: key(verify.ES256).Public})
	assert.ErrorIs(t, err, verify.ErrUnknownKey, "another kid")
}

// TestHMACUnderPublicKeyIsRefused checks that HS256 tokens keyed with any encoding of the public key are rejected.
func TestHMACUnderPublicKeyIsRefused(t *testing.T) {
	t.Parallel()
	for _, alg := range []string{verify.ES256, verify.RS256} {
		pub := signers()[alg].Public()
		der, err := x509.MarshalPKIXPublicKey(pub)
		require.NoError(t, err)
		jwk, err := verify.MarshalJWK(key(alg), "sig")
		require.NoError(t, err)
		secrets := [][]byte{der, jwk, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})}
		if r, ok := pub.(*rsa.PublicKey); ok {
			secrets = append(secrets, r.N.Bytes())
		}
		for _, claimed := range []string{"HS256", alg} {
			for _, secret := range secrets {
				signed := b64.EncodeToString([]byte(header(claimed))) + "." + b64.EncodeToString([]byte(testPayload))
				mac := hmac.New(sha256.New, secret)
				mac.Write([]byte(signed))
				_, err := validateToken(signed+"."+b64.EncodeToString(mac.Sum(nil)), key(alg))
				assert.Error(t, err, "an HMAC under the public key of %s passes as %s", alg, claimed)
			}
		}
	}
}

// TestPSSSaltMustBeAsLongAsTheHash checks that the salt must be as long as the hash (RFC 7518 §3.5).
func TestPSSSaltMustBeAsLongAsTheHash(t *testing.T) {
	t.Parallel()
	token := validToken(t, verify.PS256)
	signed := token[:strings.LastIndex(token, ".")]
	digest := sha256.Sum256([]byte(signed))
	for _, salt := range []int{20, 33} {
		sig, err := rsa.SignPSS(rand.Reader, signers()[verify.PS256].(*rsa.PrivateKey), 5, digest[:], &rsa.PSSOptions{SaltLength: salt})
		require.NoError(t, err)
		_, err = validateToken(signed+"."+b64.EncodeToString(sig), key(verify.PS256))
		assert.ErrorIs(t, err, verify.ErrSignature, "salt of %d bytes", salt)
	}
}

func BenchmarkRawVerifyES256(b *testing.B) {
	pub := signers()[verify.ES256].Public().(*ecdsa.PublicKey)
	digest := sha256.Sum256([]byte("x"))
	sig, err := ecdsa.SignASN1(rand.Reader, signers()[verify.ES256].(*ecdsa.PrivateKey), digest[:])
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		if !ecdsa.VerifyASN1(pub, digest[:], sig) {
			b.Fatal("refused")
		}
	}
}

func BenchmarkParse(b *testing.B) {
	token := validToken(b, verify.ES256)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := verify.Parse(token); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkAccept(b *testing.B) {
	for _, alg := range algs {
		b.Run(alg, func(b *testing.B) {
			token, k, e := validToken(b, alg), key(alg), expect()
			b.ReportAllocs()
			for b.Loop() {
				t, err := verify.Parse(token)
				if err != nil {
					b.Fatal(err)
				}
				if err := t.Verify(k); err != nil {
					b.Fatal(err)
				}
				if err := t.Check(e); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// TestAllocationsStayWithinBudget checks that an uncached verification makes at most 20 allocations.
func TestAllocationsStayWithinBudget(t *testing.T) {
	token, k, e := validToken(t, verify.ES256), key(verify.ES256), expect()
	whole := testing.AllocsPerRun(100, func() {
		got, err := verify.Parse(token)
		if err != nil {
			t.Fatal(err)
		}
		if err := got.Verify(k); err != nil {
			t.Fatal(err)
		}
		if err := got.Check(e); err != nil {
			t.Fatal(err)
		}
	})
	assert.LessOrEqual(t, whole, float64(20))
	assert.LessOrEqual(t, testing.AllocsPerRun(100, func() { _, _ = verify.Parse(token) }), float64(6))
}
