package access

import (
	"encoding/base64"
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/seal"
)

// FuzzCursor checks that a cursor is accepted only if this cluster created it recently for this list.
func FuzzCursor(f *testing.F) {
	const label, now = "admin cursor/clients/default", int64(1_800_000_000)
	key := seal.GenerateKey()
	keys, err := cursorKeyring(&key)
	require.NoError(f, err)
	newCursor := func(label string, at int64) string {
		sealed, err := keys.Seal(label, append(binary.BigEndian.AppendUint64(nil, uint64(at)), "orders"...))
		require.NoError(f, err)
		return base64.RawURLEncoding.EncodeToString(sealed)
	}

	good := newCursor(label, now-10)
	id, ok := openCursor(&key, label, good, now)
	require.True(f, ok)
	require.Equal(f, "orders", id)

	for _, input := range []string{
		newCursor("admin cursor/clients/acme", now), newCursor(label, now-cursorLifetime-1), good + "A", good[1:], "", "=", "a\nb",
	} {
		_, ok := openCursor(&key, label, input, now)
		require.False(f, ok, "%q is read", input)
		f.Add(input)
	}
	f.Add(good)

	f.Fuzz(func(t *testing.T, text string) {
		if id, ok := openCursor(&key, label, text, now); ok && text != good {
			t.Errorf("a cursor that nobody made is read as %q", id)
		}
	})
}
