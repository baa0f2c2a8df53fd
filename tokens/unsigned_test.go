package tokens

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"math/big"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/oauth"
)

func benchSigner(t testing.TB) *signer {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	s, err := newSigner(&state.SigningKey{Id: "wJmvNFzVhWJkGGNnV6gcd3o2p3wYwPjNnUvzvVgGJqs", Alg: "ES256"}, private)
	require.NoError(t, err)
	return s
}

func newUnsignedMintFunc(t testing.TB) func() {
	t.Helper()
	m, err := NewMinter(NewSigningKeys(nil), "n1")
	require.NoError(t, err)
	c := &Claims{
		Tenant: "default", Subject: "orders", ClientID: "orders", Scope: "read write",
		Audience: []string{"https://api.example"}, IssuedAt: 1_790_000_000, Expires: 1_790_003_600,
	}
	v, key, buf := new(state.View), benchSigner(t), make([]byte, 0, 1024)
	return func() { buf = m.appendUnsigned(buf[:0], "https://sts.example", v, key, c) }
}

func TestMintAllocatesNothingBesideTheSignature(t *testing.T) {
	assert.Zero(t, testing.AllocsPerRun(1000, newUnsignedMintFunc(t)))
}

// TestRawECDSA checks the fixed-width signature encoding against math/big, including short r and s values.
func TestRawECDSA(t *testing.T) {
	t.Parallel()
	der := func(r, s []byte) []byte {
		out := []byte{0x30, 0}
		for _, n := range [][]byte{r, s} {
			b := new(big.Int).SetBytes(n).Bytes()
			if b[0] >= 0x80 {
				b = append([]byte{0}, b...)
			}
			out = append(append(out, 2, byte(len(b))), b...)
		}
		out[1] = byte(len(out) - 2)
		return out
	}

	long := make([]byte, 32)
	long[0], long[31] = 0xff, 7
	for _, tt := range []struct{ r, s []byte }{{long, long}, {[]byte{1}, long}, {long, []byte{0x80, 1}}, {[]byte{0x7f}, []byte{0xff}}} {
		var raw [64]byte
		require.True(t, rawECDSA(&raw, der(tt.r, tt.s)), "refused %x %x", tt.r, tt.s)
		assert.Zero(t, new(big.Int).SetBytes(raw[:32]).Cmp(new(big.Int).SetBytes(tt.r)), "%x %x", tt.r, tt.s)
		assert.Zero(t, new(big.Int).SetBytes(raw[32:]).Cmp(new(big.Int).SetBytes(tt.s)), "%x %x", tt.r, tt.s)
	}

	good := der(long, long)
	for name, broken := range map[string][]byte{
		"empty": nil, "cut": good[:len(good)-1], "longer": append(good[:len(good):len(good)], 0),
		"of another type": append([]byte{0x31}, good[1:]...), "zero": {0x30, 6, 2, 1, 0, 2, 1, 1},
	} {
		var raw [64]byte
		assert.False(t, rawECDSA(&raw, broken), "a signature that is %s was taken", name)
	}
}

func FuzzAppendString(f *testing.F) {
	f.Add("plain")
	f.Add("q\"b\\n\n\x00\x1f\x7f\xff\xc0\xafé\u2028")
	f.Fuzz(func(t *testing.T, s string) {
		var got string
		text := appendString(nil, s)
		require.True(t, json.Valid(text), "%q became %s", s, text)
		require.NoError(t, json.Unmarshal(text, &got))
		if utf8.ValidString(s) && got != s {
			t.Errorf("%q became %q", s, got)
		}
	})
}

func FuzzParseOpaque(f *testing.F) {
	f.Add("kr1_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA")
	f.Add("kr1_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAB")
	f.Add("kr1_\n")
	f.Fuzz(func(t *testing.T, s string) {
		raw, ok := parseOpaque(s)
		if !ok {
			return
		}
		again := string(encodeOpaque(nil, &raw))
		assert.Equal(t, s, again, "%q and %q are spellings of one token", s, again)
	})
}

func TestRSAWaitIsBounded(t *testing.T) {
	t.Parallel()
	l := fairshare.New(1, 0)
	// a signature is running
	_, err := l.AcquireSlot(t.Context(), "a", 1)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	busy := &signer{tenant: "a"}
	_, err = busy.signRSA(ctx, l, nil)
	assert.ErrorIs(t, err, context.Canceled)
	_, err = busy.signRSA(t.Context(), l, nil)
	key, keyErr := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, keyErr)
	other := &signer{tenant: "b", rsa: key}
	if _, err := other.signRSA(t.Context(), l, nil); err != nil {
		t.Errorf("another tenant: %v", err)
	}
	var refusal *oauth.Error
	require.ErrorAs(t, err, &refusal)
	assert.Equal(t, oauth.TemporarilyUnavailable, refusal.Code())
	assert.NotZero(t, refusal.RetryAfter())
}
