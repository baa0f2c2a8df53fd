package match

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
)

// FuzzHashAPIKey checks that only keys which match the published pattern are accepted, and that the checksum
// detects a changed character.
func FuzzHashAPIKey(f *testing.F) {
	pattern := regexp.MustCompile(`^krk1_[0-9A-Za-z]{49}$`)
	for _, seed := range []string{"", APIKeyPrefix, FormatAPIKey([32]byte{}), FormatAPIKey([32]byte{255, 255}) + "0"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if _, ok := HashAPIKey(text); ok && !pattern.MatchString(text) {
			t.Errorf("accepted %q", text)
		}
		var random [32]byte
		copy(random[:], text)
		key := []byte(FormatAPIKey(random))
		_, ok := HashAPIKey(string(key))
		assert.True(t, ok, "refused %s", key)
		key[len(text)%len(key)] ^= 1
		_, ok = HashAPIKey(string(key))
		assert.False(t, ok, "accepted the damaged key %s", key)
	})
}

func FuzzParseNetwork(f *testing.F) {
	for _, seed := range []string{"", "192.0.2.7", "192.0.2.7/24", "::ffff:192.0.2.0/120", "::ffff:0:0/90", "fe80::1%eth0", "2001:db8::/32"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		network, err := ParseNetwork(text)
		if err != nil {
			return
		}
		reparsed, err := ParseNetwork(network.String())
		assert.NoError(t, err)
		assert.Equal(t, network, reparsed)
		assert.False(t, network.Addr().Is4In6(), "%q gives the mapped network %v", text, network)
	})
}

func TestAnAPIKeyExpiresWithoutLeeway(t *testing.T) {
	k := &APIKey{ExpiresAt: 100}
	for at, want := range map[int64]Verdict{99: WrongAPI, 100: APIKeyExpired} {
		_, _, got := new(Table).CheckAPIKey(k, APIKeyUse{Now: at})
		assert.Equal(t, want, got, "at %d", at)
	}
}
