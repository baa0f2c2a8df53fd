package verify_test

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
)

func jwksJSON(keys ...string) []byte { return []byte(`{"keys":[` + strings.Join(keys, ",") + `]}`) }

// jwkOf returns a valid JWK for alg's key, modified by change. An empty value removes a field.
func jwkOf(t testing.TB, alg string, change map[string]any) string {
	t.Helper()
	text, err := verify.MarshalJWK(key(alg), "sig")
	require.NoError(t, err)
	m := map[string]any{}
	require.NoError(t, json.Unmarshal(text, &m))
	for name, value := range change {
		if value == "" {
			delete(m, name)
		} else {
			m[name] = value
		}
	}
	out, err := json.Marshal(m)
	require.NoError(t, err)
	return string(out)
}

func TestJWKSRoundTrip(t *testing.T) {
	t.Parallel()
	var keys []verify.Key
	for i, alg := range algs {
		k := key(alg)
		k.ID = fmt.Sprintf(`k"\%d é`, i)
		keys = append(keys, k)
	}
	text := verify.AppendJWKS(nil, keys)
	got, err := verify.ParseJWKS(text)
	require.NoError(t, err)
	assert.Equal(t, keys, got)
	var oracle jose.JSONWebKeySet
	require.NoError(t, json.Unmarshal(text, &oracle))
	for i, k := range oracle.Keys {
		assert.True(t, k.Valid(), "go-jose reads key %d as %+v", i, k)
		assert.Equal(t, keys[i].ID, k.KeyID, "go-jose reads key %d as %+v", i, k)
		assert.Equal(t, keys[i].Alg, k.Algorithm, "go-jose reads key %d as %+v", i, k)
		assert.Equal(t, "sig", k.Use, "go-jose reads key %d as %+v", i, k)
		assert.Equal(t, keys[i].Public, k.Key, "go-jose reads key %d as %+v", i, k)
	}
	text = verify.AppendJWKS([]byte("x"), nil)
	assert.Equal(t, `x{"keys":[]}`, string(text), "an empty set is %s", text)
	text = verify.AppendJWKS(nil, []verify.Key{{Alg: verify.ES256}})
	assert.Equal(t, `{"keys":[]}`, string(text), "an unusable key is written: %s", text)
}

func TestImportJWKSRefusesInvalidSets(t *testing.T) {
	t.Parallel()
	good := jwkOf(t, verify.ES256, nil)
	x := func(n int64) string { return b64.EncodeToString(big.NewInt(n).FillBytes(make([]byte, 32))) }
	number := func(n *big.Int) string { return b64.EncodeToString(n.Bytes()) }
	pow := func(bits uint) *big.Int { return new(big.Int).Lsh(big.NewInt(1), bits) }
	n := signers()[verify.RS256].Public().(*rsa.PublicKey).N
	ec := func(c map[string]any) []byte { return jwksJSON(jwkOf(t, verify.ES256, c)) }
	rs := func(c map[string]any) []byte { return jwksJSON(jwkOf(t, verify.RS256, c)) }
	ed := func(c map[string]any) []byte { return jwksJSON(jwkOf(t, verify.EdDSA, c)) }
	compressed := elliptic.MarshalCompressed(elliptic.P256(), signers()[verify.ES256].Public().(*ecdsa.PublicKey).X,
		signers()[verify.ES256].Public().(*ecdsa.PublicKey).Y)
	many := make([]string, 101)
	for i := range many {
		many[i] = fmt.Sprintf(`{"kty":"EC","kid":"%d","use":"enc"}`, i)
	}

	tests := map[string][]byte{
		"a point off the curve":         ec(map[string]any{"y": x(5)}),
		"the point (0,0)":               ec(map[string]any{"x": x(0), "y": x(0)}),
		"coordinates above the prime":   ec(map[string]any{"x": b64.EncodeToString([]byte(strings.Repeat("\xff", 32)))}),
		"a compressed point":            ec(map[string]any{"x": b64.EncodeToString(compressed), "y": ""}),
		"a short coordinate":            ec(map[string]any{"x": "AA"}),
		"crv other than the key":        ec(map[string]any{"crv": "P-384", "alg": "ES384"}),
		"P-256 with ES384":              ec(map[string]any{"alg": "ES384"}),
		"P-256 with RS256":              ec(map[string]any{"alg": "RS256"}),
		"use enc only":                  ec(map[string]any{"use": "enc"}),
		"key_ops without verify":        ec(map[string]any{"key_ops": []string{"deriveKey", "sign"}}),
		"RSA-OAEP key":                  rs(map[string]any{"alg": "RSA-OAEP"}),
		"RSA of 512 bits":               rs(map[string]any{"n": number(new(big.Int).Add(pow(511), big.NewInt(1)))}),
		"RSA of 2047 bits":              rs(map[string]any{"n": number(new(big.Int).Add(pow(2046), big.NewInt(1)))}),
		"RSA of 16384 bits":             rs(map[string]any{"n": number(new(big.Int).Add(pow(16383), big.NewInt(1)))}),
		"an even modulus":               rs(map[string]any{"n": number(new(big.Int).Sub(n, big.NewInt(1)))}),
		"e is 1":                        rs(map[string]any{"e": number(big.NewInt(1))}),
		"e is 3":                        rs(map[string]any{"e": number(big.NewInt(3))}),
		"e is even":                     rs(map[string]any{"e": number(big.NewInt(65538))}),
		"e is 2^32+1":                   rs(map[string]any{"e": number(new(big.Int).Add(pow(32), big.NewInt(1)))}),
		"e is 2^31+1":                   rs(map[string]any{"e": number(new(big.Int).Add(pow(31), big.NewInt(1)))}),
		"n missing":                     rs(map[string]any{"n": ""}),
		"a line break in x":             ed(map[string]any{"x": "AAAA\nAAAA"}),
		"Ed25519 of 31 bytes":           ed(map[string]any{"x": b64.EncodeToString(make([]byte, 31))}),
		"Ed25519 with ES256":            ed(map[string]any{"alg": "ES256"}),
		"a private key":                 ec(map[string]any{"d": x(7)}),
		"a private key for encryption":  ec(map[string]any{"d": x(7), "use": "enc"}),
		"a symmetric key beside a good": jwksJSON(good, `{"kty":"oct","k":"AAAA"}`),
		"kty oct without k":             jwksJSON(good, `{"kty":"oct"}`),
		"a kid twice":                   jwksJSON(good, good),
		"a kid that is a number":        ec(map[string]any{"kid": 7}),
		"a kid with a NUL":              ec(map[string]any{"kid": "a\x00"}),
		"a kid of 1 KiB":                ec(map[string]any{"kid": strings.Repeat("k", 1024)}),
		"101 keys":                      jwksJSON(many...),
		"more than 512 KiB":             append(jwksJSON(good), []byte(strings.Repeat(" ", 512<<10))...),
		"HTML":                          []byte("<!DOCTYPE html><html></html>"),
		"no keys":                       jwksJSON(),
		"no member keys":                []byte(`{}`),
		"Keys":                          []byte(`{"Keys":[]}`),
		"keys twice":                    []byte(`{"keys":[` + good + `],"keys":[]}`),
		"keys an object":                []byte(`{"keys":{}}`),
		"a bare JWK":                    []byte(good),
		"a bare array":                  []byte("[" + good + "]"),
		"crv twice, once escaped":       jwksJSON(strings.Replace(good, `{`, `{"c\u0072v":"P-384",`, 1)),
		"KTY":                           jwksJSON(strings.Replace(good, `{`, `{"KTY":"oct",`, 1)),
		"a null key":                    jwksJSON("null"),
		"bytes after the set":           append(jwksJSON(good), 'x'),
		"nothing":                       nil,
		"kty missing":                   ec(map[string]any{"kty": ""}),
		"nothing but a curve that is not offered": jwksJSON(`{"kty":"EC","crv":"secp256k1","x":"AA","y":"AA"}`),
	}

	for name, text := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			set, err := verify.ImportJWKS(text)
			assert.ErrorIs(t, err, verify.ErrKey)
			assert.Nil(t, set.Keys)
		})
	}
}

func TestParseJWKSAccepts(t *testing.T) {
	t.Parallel()
	noAlg := map[string]any{"alg": "", "use": "", "kid": ""}
	tests := []struct {
		name, jwk, alg string
	}{
		{"an EC key without alg, use and kid", jwkOf(t, verify.ES256, noAlg), verify.ES256},
		{"a P-384 key without alg", jwkOf(t, verify.ES384, noAlg), verify.ES384},
		{"a P-521 key without alg", jwkOf(t, verify.ES512, noAlg), verify.ES512},
		{"an OKP key without alg is EdDSA", jwkOf(t, verify.Ed25519, noAlg), verify.EdDSA},
		{"an RSA key without alg is RS256", jwkOf(t, verify.PS256, noAlg), verify.RS256},
		{"an RSA key for PS256", jwkOf(t, verify.PS256, nil), verify.PS256},
		{"key_ops with verify, x5c, x5t and unknown members",
			jwkOf(t, verify.ES256, map[string]any{"key_ops": []string{"verify"}, "x5c": []string{"MIIB"}, "x5t": "AA", "exp": 1}), verify.ES256},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			// The set also has keys for other uses, as Keycloak's does.
			keys, err := verify.ParseJWKS(jwksJSON(
				`{"kty":"RSA","kid":"e","use":"enc","alg":"RSA-OAEP","n":"AA","e":"AQAB"}`,
				`{"kty":"EC","kid":"s","crv":"secp256k1","x":"AA","y":"AA"}`, tt.jwk, `{"kty":"new","kid":"n"}`))
			require.NoError(t, err)
			require.Len(t, keys, 1)
			require.Equal(t, tt.alg, keys[0].Alg)
			assert.Equal(t, signers()[tt.alg].Public(), keys[0].Public, "another key came out")
		})
	}
}

// TestBothNamesOfEd25519 checks that a key accepts both EdDSA and Ed25519,
// because libraries use either name (RFC 9864).
func TestBothNamesOfEd25519(t *testing.T) {
	t.Parallel()
	for _, registered := range []string{"", verify.EdDSA, verify.Ed25519} {
		keys, err := verify.ParseJWKS(jwksJSON(jwkOf(t, verify.Ed25519, map[string]any{"alg": registered})))
		require.NoError(t, err)
		require.Len(t, keys, 1)
		for _, alg := range []string{verify.EdDSA, verify.Ed25519} {
			token, err := verify.Parse(mint(t, alg, `{"alg":"`+alg+`"}`, `{"sub":"a"}`))
			require.NoError(t, err)
			assert.NoError(t, token.Verify(keys[0]), "a key for %q, a token under %s", registered, alg)
		}
	}
}

func TestKeySet(t *testing.T) {
	t.Parallel()
	a, b := key(verify.ES256), key(verify.EdDSA)
	b.ID = "k2"
	keys := []verify.Key{a, b}
	s, err := verify.NewKeySet(keys)
	require.NoError(t, err)
	keys[0].Alg = "changed by the caller"

	k, ok := s.Lookup("k1")
	require.True(t, ok)
	assert.Equal(t, verify.ES256, k.Alg)
	assert.Equal(t, 2, s.Len())
	for _, kid := range []string{"", "K1", "k", "k1 ", "k11", "../k1", "k1\x00"} {
		k, ok := s.Lookup(kid)
		assert.False(t, ok, "kid %q finds %+v", kid, k)
	}

	one, err := verify.NewKeySet(keys[1:])
	require.NoError(t, err)
	k, ok = one.Lookup("")
	require.True(t, ok)
	assert.Equal(t, "k2", k.ID)
	_, ok = one.Lookup("k1")
	assert.False(t, ok, "a wrong kid finds the only key")

	off := &ecdsa.PublicKey{Curve: elliptic.P256(), X: big.NewInt(1), Y: big.NewInt(1)}
	_, err = verify.NewKeySet([]verify.Key{{ID: "x", Alg: verify.ES256, Public: off}})
	assert.ErrorIs(t, err, verify.ErrKey, "a point off the curve")
	text, err := verify.MarshalJWK(verify.Key{ID: "x", Alg: verify.ES256, Public: off}, "sig")
	assert.ErrorIs(t, err, verify.ErrKey, "a point off the curve is written: %s", text)
}

func FuzzParseJWKS(f *testing.F) {
	for _, alg := range algs {
		f.Add(jwksJSON(jwkOf(f, alg, nil)))
	}
	f.Add([]byte(`{"keys":[{"kty":"EC","key_ops":["verify"],"x5c":[[]]}],"x":-1e5}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		keys, err := verify.ParseJWKS(text)
		if err != nil {
			require.ErrorIs(t, err, verify.ErrKey)
			return
		}
		again, err := verify.ParseJWKS(verify.AppendJWKS(nil, keys))
		require.NoError(t, err)
		require.Equal(t, again, keys)
	})
}

// TestAKeyWithoutAlgIsForWhatIsRegistered checks that a key without "alg" uses its owner's registered
// algorithm, or RS256 by default for RSA, and never the token's. A key with "alg" keeps it.
func TestAKeyWithoutAlgIsForWhatIsRegistered(t *testing.T) {
	t.Parallel()
	all := []string{verify.RS256, verify.RS384, verify.RS512, verify.PS256, verify.PS384, verify.PS512}
	signed := map[string]string{}
	for _, alg := range all {
		signed[alg] = validToken(t, alg)
	}

	for _, named := range append([]string{""}, all...) {
		keys, err := verify.ParseJWKS(jwksJSON(jwkOf(t, verify.RS256, map[string]any{"alg": named})))
		require.NoError(t, err)
		require.Len(t, keys, 1)
		again, err := verify.ParseJWKS(verify.AppendJWKS(nil, keys)) // as it is stored
		require.NoError(t, err)

		for _, registered := range append([]string{"", verify.ES256, verify.EdDSA, "none", "HS256"}, all...) {
			want := cmp.Or(named, verify.RS256)
			if named == "" && slices.Contains(all, registered) {
				want = registered
			}
			for _, signedAs := range all {
				for _, k := range []verify.Key{keys[0], again[0]} {
					_, err := validateToken(signed[signedAs], k.WithAlg(registered))
					ok := signedAs == want
					assert.Equal(t, err == nil, ok, "alg of the key %q, registered %q, signed as %s: %v", named, registered, signedAs, err)
				}
			}
		}
	}
}
