// Package seal protects secrets. It provides encryption under the operator's keyring, keyed hashes and tags
// for generated secrets, argon2id for passwords, and types that redact themselves when printed.
//
// Sealing uses XAES-256-GCM (AES-256-GCM with a 192-bit random nonce, C2SP), so one key can seal a
// practically unlimited number of values. A generated secret is stored as the keyed HighwayHash-256 of its
// SHA-256.
//
// Errors may contain key ids and line numbers, but never any part of a key or secret. Keyring and Passwords
// are safe for concurrent use; the other types are plain values.
//
// Sources: NIST SP 800-38D, C2SP XAES-256-GCM, RFC 2104, RFC 9106, the PHC string format.
package seal

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"log/slog"
)

// hidden is the placeholder for a secret that is printed, logged or marshalled.
const hidden = "[hidden]"

// Key is a 256-bit secret key. It is redacted in all formatted output; only Encode returns its text.
type Key [32]byte

// GenerateKey returns a new random key from crypto/rand.
func GenerateKey() Key {
	var k Key
	rand.Read(k[:]) // never fails: crypto/rand ends the process instead
	return k
}

// Encode returns the key in standard base64, for one line of a key file. The result is secret: write it only
// to a file with mode 0600.
func (k Key) Encode() string { return base64.StdEncoding.EncodeToString(k[:]) }

// id returns a public identifier of the key: the first 8 bytes of an HMAC computed with it.
func (k *Key) id() (id keyID) {
	mac := hmac.New(sha256.New, k[:])
	mac.Write([]byte("keyraft sealing key id"))
	copy(id[:], mac.Sum(nil))
	return id
}

// String hides the key.
func (Key) String() string { return hidden }

// Format hides the key from every verb of fmt, %x and %d included.
func (Key) Format(s fmt.State, _ rune) { _, _ = io.WriteString(s, hidden) }

// LogValue hides the key from slog.
func (Key) LogValue() slog.Value { return slog.StringValue(hidden) }

// MarshalJSON hides the key from encoders.
func (Key) MarshalJSON() ([]byte, error) { return []byte(`"` + hidden + `"`), nil }

// Secret is a secret string, such as a generated client secret or a token. It is redacted in all formatted
// output; Reveal returns the text.
type Secret string

// NewSecret returns a secret of 256 random bits in base64url: 43 characters.
func NewSecret() Secret {
	k := GenerateKey()
	return Secret(EncodeRandom(k[:]))
}

// EncodeRandom returns random bytes in base64url, for a new ID or secret. It changes one bit if the text would begin with a dash,
// which programs take for the start of a flag.
func EncodeRandom(random []byte) string {
	text := base64.RawURLEncoding.EncodeToString(random)
	if text[0] == '-' {
		return "e" + text[1:]
	}
	return text
}

// Reveal returns the secret's text. Call it only to hand the secret to its owner.
func (s Secret) Reveal() string { return string(s) }

// String hides the secret.
func (Secret) String() string { return hidden }

// Format hides the secret from every verb of fmt.
func (Secret) Format(s fmt.State, _ rune) { _, _ = io.WriteString(s, hidden) }

// LogValue hides the secret from slog.
func (Secret) LogValue() slog.Value { return slog.StringValue(hidden) }

// MarshalJSON hides the secret from encoders.
func (Secret) MarshalJSON() ([]byte, error) { return []byte(`"` + hidden + `"`), nil }

// keyID is the non-secret identifier of an encryption key.
type keyID [8]byte

func (id keyID) String() string { return hex.EncodeToString(id[:]) }
