package storage

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestKeyPartsCannotForgeABoundary(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		parts := rapid.SliceOfN(rapid.StringN(0, 8, -1), 0, 4)
		a, b := parts.Draw(t, "a"), parts.Draw(t, "b")
		same := slices.Equal(a, b)
		require.Equal(t, same, bytes.Equal(Key(1, a...), Key(1, b...)), "keys of %q and %q: equal keys and equal parts must go together", a, b)
		a0, b0 := Key(1, a...), Key(2, a...)
		require.Less(t, bytes.Compare(a0, b0), 0, "table 1 must lie before table 2")
	})
}

func TestKeyRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s, n, tail := rapid.String().Draw(t, "s"), rapid.Uint64().Draw(t, "n"), rapid.SliceOf(rapid.Byte()).Draw(t, "tail")
		b := append(AppendUint64(AppendString(nil, s), n), tail...)
		gotS, rest, ok := CutString(b)
		require.True(t, ok)
		require.Equal(t, s, gotS)
		gotN, rest, ok := CutUint64(rest)
		require.True(t, ok, "%x %x", rest, tail)
		require.Equal(t, n, gotN)
		require.True(t, bytes.Equal(rest, tail), "%x %x", rest, tail)
	})
}

func TestNumbersOrderAsTheirKeys(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		a, b := rapid.Uint64().Draw(t, "a"), rapid.Uint64().Draw(t, "b")
		got := bytes.Compare(AppendUint64(nil, a), AppendUint64(nil, b))
		require.Equal(t, a < b, got < 0, "keys of %d and %d compare as %d", a, b, got)
		require.Equal(t, a == b, got == 0, "keys of %d and %d compare as %d", a, b, got)
	})
}

func TestPrefixEndIsTheLeastUpperBound(t *testing.T) {
	t.Parallel()
	bytesOf := rapid.SliceOfN(rapid.SampledFrom([]byte{0, 1, 0xFE, 0xFF}), 0, 4)
	rapid.Check(t, func(t *rapid.T) {
		prefix, key := bytesOf.Draw(t, "prefix"), bytesOf.Draw(t, "key")
		before := bytes.Clone(prefix)
		end := PrefixEnd(prefix)
		require.True(t, bytes.Equal(before, prefix), "the prefix was changed")
		inside := bytes.Compare(key, prefix) >= 0 && (end == nil || bytes.Compare(key, end) < 0)
		require.Equal(t, bytes.HasPrefix(key, prefix), inside, "prefix %x, end %x: %x", prefix, end, key)
	})
}

func TestAPartThatDoesNotFitIsRefusedLoudly(t *testing.T) {
	t.Parallel()
	defer func() {
		assert.NotNil(t, recover(), "a part of 65,536 bytes was taken; its length would have wrapped to 0")
	}()
	AppendString(nil, strings.Repeat("x", 1<<16))
}

func FuzzCutString(f *testing.F) {
	for _, seed := range [][]byte{nil, {0}, {0, 0}, {0, 2, 'a'}, {0, 1, 'a', 'b'}, {0xFF, 0xFF}, AppendString(nil, "client")} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		s, rest, ok := CutString(b)
		if !ok {
			require.Empty(t, s, "the part after a refusal of %x", b)
			require.Equal(t, string(b), string(rest), "the rest after a refusal")
		}
		if ok && !bytes.Equal(append(AppendString(nil, s), rest...), b) {
			t.Fatalf("%x was cut into %q and %x, which do not make it up", b, s, rest)
		}
	})
}

func FuzzCutUint64(f *testing.F) {
	for _, seed := range [][]byte{nil, {1, 2, 3, 4, 5, 6, 7}, {1, 2, 3, 4, 5, 6, 7, 8}, AppendUint64(nil, 1<<63)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		n, rest, ok := CutUint64(b)
		require.Equal(t, len(b) >= 8, ok, "%x", b)
		if ok && !bytes.Equal(append(AppendUint64(nil, n), rest...), b) {
			t.Fatalf("%x was cut into %d and %x, which do not make it up", b, n, rest)
		}
	})
}
