package tokens

import (
	"encoding/base64"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
)

// Sealer encrypts values that clients hold and send back, such as authorization codes. It encrypts with the
// newest version of a cluster key, and decrypts with older versions too. It is safe for concurrent use.
type Sealer struct {
	shared     *ClusterKeys
	key        string
	forStorage bool
}

// NewSealer returns a Sealer for the named cluster key, such as KeyCode or KeyNonce.
func NewSealer(shared *ClusterKeys, key string) *Sealer { return &Sealer{shared: shared, key: key} }

// ForStorage returns a Sealer for stored values, which also decrypts with retired key versions. Never use it
// on external input, because a retired key may have leaked.
func (b *Sealer) ForStorage() *Sealer { return &Sealer{shared: b.shared, key: b.key, forStorage: true} }

// Seal encrypts plain and returns it in base64url. label names the purpose; Open requires the same label.
func (b *Sealer) Seal(v *state.View, label string, plain []byte) (string, error) {
	key, err := b.shared.NewestKey(v, b.key)
	if err != nil {
		return "", err
	}
	box, err := seal.NewCipher(key)
	if err != nil {
		return "", err
	}
	sealed, err := box.AppendSealed(nil, label, plain)
	return base64.RawURLEncoding.EncodeToString(sealed), err
}

// Open decrypts a value that Seal encrypted with the same label. It returns nil, nil for any other input,
// including non-canonical base64url. A valid value with empty plaintext gives a non-nil empty slice.
func (b *Sealer) Open(v *state.View, label, value string) (plain []byte, err error) {
	if strings.ContainsAny(value, "\r\n") {
		return nil, nil
	}
	sealed, err := base64.RawURLEncoding.Strict().DecodeString(value)
	if err != nil {
		return nil, nil
	}
	err = b.shared.forEachVersion(v, b.key, b.forStorage, func(_ uint32, key *seal.Key) bool {
		box, boxErr := seal.NewCipher(key)
		if boxErr != nil {
			return false
		}
		if opened, openErr := box.Open(label, sealed); openErr == nil {
			plain = opened
			if plain == nil {
				plain = []byte{}
			}
		}
		return plain == nil
	})
	return plain, err
}
