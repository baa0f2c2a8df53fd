package seal

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestHashMatchesKnownValue pins the hash format, so rows written by released versions can still be found.
func TestHashMatchesKnownValue(t *testing.T) {
	t.Parallel()
	key := Key{}
	for i := range key {
		key[i] = byte(i)
	}
	const want = "da915088d7848851099b542b92c46973d32ee0fb47d02180e1fc6ee5187bfeee"
	got := Hash(&key, []byte("kr1_secret"))
	assert.Equal(t, want, hex.EncodeToString(got[:]), "Hash changed")
	other := key
	other[31]++
	assert.NotEqual(t, Hash(&other, []byte("a")), Hash(&key, []byte("a")), "another key or another secret gives the same hash")
	assert.NotEqual(t, Hash(&key, []byte("b")), Hash(&key, []byte("a")), "another key or another secret gives the same hash")
}

// TestTagIsHMAC compares the hand-built HMAC with the library's.
func TestTagIsHMAC(t *testing.T) {
	t.Parallel()
	for _, label := range []string{"", "opaque", strings.Repeat("l", 300)} {
		for n := range 400 {
			key, data := GenerateKey(), bytes.Repeat([]byte{byte(n)}, n)
			mac := hmac.New(sha256.New, key[:])
			mac.Write(binary.BigEndian.AppendUint16(nil, uint16(len(label))))
			mac.Write([]byte(label))
			mac.Write(data)
			if got := ComputeTag(&key, label, data); !bytes.Equal(got[:], mac.Sum(nil)[:8]) {
				t.Fatalf("label of %d, data of %d bytes: tag %x, want %x", len(label), n, got, mac.Sum(nil)[:8])
			}
		}
	}
	key := GenerateKey()
	assert.NotEqual(t, ComputeTag(&key, "a", []byte("bc")), ComputeTag(&key, "ab", []byte("c")), "label and data can trade bytes")
}

func TestHashAndTagDoNotAllocate(t *testing.T) {
	key, data := GenerateKey(), make([]byte, 43)
	var sum byte
	n := testing.AllocsPerRun(100, func() {
		h, g := Hash(&key, data), ComputeTag(&key, "opaque", data)
		sum += h[0] + g[0]
	})
	assert.Zero(t, n)
}

func BenchmarkHash(b *testing.B) {
	key, data := GenerateKey(), make([]byte, 43)
	b.ReportAllocs()
	for b.Loop() {
		Hash(&key, data)
	}
}

func BenchmarkTag(b *testing.B) {
	key, data := GenerateKey(), make([]byte, 36)
	b.ReportAllocs()
	for b.Loop() {
		ComputeTag(&key, "opaque", data)
	}
}

func BenchmarkSealOpen(b *testing.B) {
	r, err := NewKeyring(GenerateKey())
	if err != nil {
		b.Fatal(err)
	}
	plain := make([]byte, 300)
	b.ReportAllocs()
	for b.Loop() {
		s, err := r.Seal("label", plain)
		if err != nil {
			b.Fatal(err)
		}
		if _, err := r.Open("label", s); err != nil {
			b.Fatal(err)
		}
	}
}
