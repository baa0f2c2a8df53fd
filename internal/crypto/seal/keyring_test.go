package seal

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestXAESMatchesPublishedVectors checks the construction against the vectors of the C2SP page.
func TestXAESMatchesPublishedVectors(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name       string
		fill       byte
		associated string
		want       string
	}{
		{"key of ones, no associated data", 1, "", "ce546ef63c9cc60765923609b33a9a1974e96e52daf2fcf7075e2271"},
		{"key of threes, with associated data", 3, "c2sp.org/XAES-256-GCM", "986ec1832593df5443a179437fd083bf3fdb41abd740a21f71eb769d"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			key := Key(bytes.Repeat([]byte{tt.fill}, 32))
			x, err := newXAES(&key)
			require.NoError(t, err)
			nonce := []byte("ABCDEFGHIJKLMNOPQRSTUVWX")
			got, err := x.seal(nil, nonce, []byte("XAES-256-GCM"), []byte(tt.associated))
			require.NoError(t, err)
			assert.Equal(t, tt.want, hex.EncodeToString(got), "%x", got)
			plain, err := x.open(nonce, got, []byte(tt.associated))
			require.NoError(t, err, "%q", plain)
			assert.Equal(t, "XAES-256-GCM", string(plain))
		})
	}
}

func mustKeyring(t *testing.T, keys ...Key) *Keyring {
	t.Helper()
	r, err := NewKeyring(keys...)
	require.NoError(t, err)
	return r
}

func TestKeyringOpensWhatAnyOfItsKeysSealed(t *testing.T) {
	t.Parallel()
	older, newer := GenerateKey(), GenerateKey()
	before, after := mustKeyring(t, older), mustKeyring(t, newer, older)
	sealed, err := before.Seal("client/secret", []byte("plain"))
	require.NoError(t, err)
	got, err := after.Open("client/secret", sealed)
	require.NoError(t, err, "%q", got)
	assert.Equal(t, "plain", string(got))
	assert.NoError(t, after.Check(before.CheckValue()), "the rotated keyring fails the old check value")
	assert.NotEqual(t, before.KeyID(), after.KeyID(), "the new key does not seal")
	again, _ := before.Seal("client/secret", []byte("plain"))
	assert.False(t, bytes.Equal(sealed, again), "two seals of one value are equal: the nonce is not random")
	assert.False(t, bytes.Contains(sealed, []byte("plain")), "the sealed value shows its text")
}

// TestWrongSealingKeyIsNamed checks that the error identifies the required sealing key.
func TestWrongSealingKeyIsNamed(t *testing.T) {
	t.Parallel()
	a, b := mustKeyring(t, GenerateKey()), mustKeyring(t, GenerateKey())
	err := b.Check(a.CheckValue())
	require.ErrorIs(t, err, ErrSealed)
	for _, want := range []string{a.KeyID(), b.KeyID(), "--seal-key-file"} {
		assert.ErrorContains(t, err, want)
	}
}

func TestOpenRefusesAnythingChanged(t *testing.T) {
	t.Parallel()
	r := mustKeyring(t, GenerateKey())
	sealed, err := r.Seal("label", []byte("some plain text"))
	require.NoError(t, err)
	for i := range len(sealed) * 8 {
		bad := bytes.Clone(sealed)
		bad[i/8] ^= 1 << (i % 8)
		_, err := r.Open("label", bad)
		require.ErrorIs(t, err, ErrSealed, "bit %d flipped", i)
	}
	for n := range sealed {
		_, err := r.Open("label", sealed[:n])
		require.ErrorIs(t, err, ErrSealed, "cut to %d bytes", n)
	}
	for _, label := range []string{"", "labe", "label2"} {
		_, err := r.Open(label, sealed)
		assert.ErrorIs(t, err, ErrSealed, "label %q", label)
	}
	assert.ErrorIs(t, r.Check(sealed), ErrSealed, "a sealed value passed for a check value")
}

func TestParseKeyring(t *testing.T) {
	t.Parallel()
	k := Key(bytes.Repeat([]byte{0xfb}, 32)) // its base64 differs between the alphabets
	std, url := base64.StdEncoding.EncodeToString(k[:]), base64.RawURLEncoding.EncodeToString(k[:])
	other := GenerateKey()

	tests := []struct {
		name, text string
		keys       int // 0: refused
		says       string
	}{
		{name: "standard base64", text: std, keys: 1},
		{name: "base64url without padding and a last line break", text: url + "\n", keys: 1},
		{name: "hex", text: hex.EncodeToString(k[:]), keys: 1},
		{name: "comments, blank lines and CRLF", text: "# new\r\n" + std + "\r\n\r\n# old\r\n" + other.Encode() + "\r\n", keys: 2},
		{name: "nothing but comments", text: "# none\n", says: "no key"},
		{name: "the same key twice in two spellings", text: std + "\n" + url, says: "twice"},
		{name: "31 bytes", text: base64.StdEncoding.EncodeToString(k[:31]), says: "line 1"},
		{name: "a passphrase on line 3", text: "#\n" + std + "\nhunter2\n", says: "line 3"},
		{name: "non-zero tail bits", text: std[:42] + "/=", says: "line 1"},
		{name: "two keys on a line", text: std + " " + std, says: "line 1"},
		{name: "a carriage return inside", text: std[:10] + "\r" + std[10:], says: "line 1"},
		{name: "all zeros", text: Key{}.Encode(), says: "all zeros"},
		{name: "too much text", text: strings.Repeat("#\n", maxKeyText), says: "larger"},
		{name: "too many keys", text: strings.Repeat(std+"\n", maxKeys+1), says: "at most"},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			r, err := ParseKeyring([]byte(tt.text))
			if tt.keys == 0 {
				require.ErrorContains(t, err, tt.says)
				assert.NotContains(t, err.Error(), std[:8], "the error shows key text")
				assert.NotContains(t, err.Error(), "hunter2", "the error shows key text")
				return
			}

			require.NoError(t, err)
			assert.Len(t, r.KeyIDs(), tt.keys)
			if tt.keys == 1 {
				assert.Equal(t, k.id().String(), r.KeyID())
			}
		})
	}
}

func FuzzParseKeyring(f *testing.F) {
	f.Add([]byte(Key{1}.Encode() + "\n# old\n" + hex.EncodeToString(bytes.Repeat([]byte{7}, 32))))
	f.Add([]byte("\r\n#\x00"))
	f.Fuzz(func(t *testing.T, text []byte) {
		r, err := ParseKeyring(text)
		require.NotEqual(t, err == nil, r == nil, "keyring %v with error %v", r, err)
	})
}

func FuzzOpen(f *testing.F) {
	r, err := NewKeyring(Key{1})
	require.NoError(f, err)
	f.Add("label", r.CheckValue())
	f.Add(checkLabel, []byte{sealedV1})
	f.Fuzz(func(t *testing.T, label string, sealed []byte) {
		if _, err := r.Open(label, sealed); err != nil && !errors.Is(err, ErrSealed) {
			t.Fatalf("error %v does not wrap ErrSealed", err)
		}
	})
}

func TestSecretsHideThemselves(t *testing.T) {
	t.Parallel()
	key, secret := Key(bytes.Repeat([]byte{0x41}, 32)), Secret("AAAAAAAA")
	r := mustKeyring(t, key)
	var log bytes.Buffer
	slog.New(slog.NewJSONHandler(&log, nil)).Info("x", "k", key, "kp", &key, "s", secret, "r", r)
	js, err := json.Marshal(map[string]any{"k": key, "kp": &key, "s": secret})
	require.NoError(t, err)
	out := log.String() + string(js) + secret.String() + key.String()
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%X", "%d", "%o", "%c", "%U"} {
		out += fmt.Sprintf(verb, key) + fmt.Sprintf(verb, &key) + fmt.Sprintf(verb, secret) + fmt.Sprintf(verb, r)
	}
	for _, leak := range []string{"AAAA", "4141", "65 65", "QUFB", "0x41, 0x41", "101 101"} {
		assert.NotContains(t, out, leak, "%q leaks", leak)
	}
	assert.Equal(t, "AAAAAAAA", secret.Reveal(), "Reveal does not give the text")
	first, second := NewSecret().Reveal(), NewSecret().Reveal()
	assert.Len(t, first, 43)
	assert.NotEqual(t, first, second)
}
