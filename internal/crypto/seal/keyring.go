package seal

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
)

// ErrSealed is wrapped by every error of Open and Check. It means that the value was encrypted with another
// key or label, or was modified.
var ErrSealed = errors.New("sealed value refused")

// ErrUnknownKey means that a value was encrypted with a key that the keyring lacks. It wraps ErrSealed.
var ErrUnknownKey = fmt.Errorf("%w", ErrSealed)

const (
	// maxKeys limits the keys in a keyring, counting the current key and earlier ones.
	maxKeys = 16
	// maxKeyText limits the size of a key file or a key command's output, in bytes.
	maxKeyText = 64 << 10
	// sealedV1: version 1 | key id 8 | nonce 24 | ciphertext and 16-byte tag.
	sealedV1   = 1
	headerSize = 1 + len(keyID{})
	tagSize    = 16
	checkLabel = "keyraft/check-value"
	checkText  = "keyraft sealing key check"
)

// Keyring encrypts with its first key and decrypts with any of its keys. To rotate, put the new key first and
// keep the old key while data still uses it. It is immutable and safe for concurrent use.
type Keyring struct {
	keys []ringKey
}

type ringKey struct {
	id  keyID
	box *xaes
}

// NewKeyring returns a keyring that encrypts with the first key and decrypts with any. It requires a key.
func NewKeyring(keys ...Key) (*Keyring, error) {
	if len(keys) == 0 {
		return nil, errors.New("the keyring holds no key; give one 32-byte key per line")
	}
	if len(keys) > maxKeys {
		return nil, fmt.Errorf("the keyring holds %d keys, at most %d are allowed; remove keys that no longer seal anything", len(keys), maxKeys)
	}
	r := &Keyring{keys: make([]ringKey, 0, len(keys))}
	for i := range keys {
		if keys[i] == (Key{}) {
			return nil, fmt.Errorf("sealing key %d is all zeros; generate one with 32 random bytes", i+1)
		}
		id := keys[i].id()
		if r.findKey(id) != nil {
			return nil, fmt.Errorf("sealing key %s appears in the keyring twice; remove one of the lines", id)
		}
		box, err := newXAES(&keys[i])
		if err != nil {
			return nil, fmt.Errorf("prepare sealing key %s: %w", id, err)
		}
		r.keys = append(r.keys, ringKey{id, box})
	}
	return r, nil
}

// ParseKeyring parses a key file with one 32-byte key per line; the first key encrypts new data. Keys are in
// hex or in any base64 variant. Blank lines and lines that start with # are skipped.
func ParseKeyring(text []byte) (*Keyring, error) {
	if len(text) > maxKeyText {
		return nil, fmt.Errorf("the sealing key text is larger than %d bytes; give one 32-byte key per line", maxKeyText)
	}
	var keys []Key
	n := 0
	for line := range bytes.Lines(text) {
		n++
		line = bytes.TrimSpace(line)
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		k, ok := parseKey(string(line))
		if !ok {
			return nil, fmt.Errorf("line %d of the sealing key text is not a 32-byte key in base64 or hex", n)
		}
		if keys = append(keys, k); len(keys) > maxKeys {
			break // NewKeyring reports the error
		}
	}
	return NewKeyring(keys...)
}

// parseKey decodes a key: 64 characters are hex, and 43 or 44 are base64.
func parseKey(s string) (k Key, ok bool) {
	var raw []byte
	var err error
	if strings.Contains(s, "\r") { // the base64 decoder would skip it
		return k, false
	}
	if len(s) == hex.EncodedLen(len(k)) {
		raw, err = hex.DecodeString(s)
	} else {
		if len(s) == 44 {
			s = strings.TrimSuffix(s, "=")
		}
		enc := base64.RawStdEncoding
		if strings.ContainsAny(s, "-_") {
			enc = base64.RawURLEncoding
		}
		raw, err = enc.Strict().DecodeString(s)
	}
	if err != nil || len(raw) != len(k) {
		return k, false
	}
	return Key(raw), true
}

// KeyID returns the non-secret ID, in hex, of the key that encrypts new data.
func (r *Keyring) KeyID() string { return r.keys[0].id.String() }

// KeyIDs returns the IDs of all keys, starting with the key that encrypts new data.
func (r *Keyring) KeyIDs() []string {
	ids := make([]string, len(r.keys))
	for i := range r.keys {
		ids[i] = r.keys[i].id.String()
	}
	return ids
}

// Seal encrypts plain. label names the purpose, such as a table and row, and Open requires the same label.
// The result is 49 bytes longer than plain.
func (r *Keyring) Seal(label string, plain []byte) ([]byte, error) {
	k := &r.keys[0]
	out := make([]byte, headerSize+nonceSize, headerSize+nonceSize+len(plain)+tagSize)
	out[0] = sealedV1
	copy(out[1:], k.id[:])
	nonce := out[headerSize:]
	rand.Read(nonce) // never fails: crypto/rand ends the process instead
	return k.box.seal(out, nonce, plain, associatedData(out[:headerSize], label))
}

// Open decrypts a value that was sealed with the same label and any key of the ring. Every error wraps
// ErrSealed.
func (r *Keyring) Open(label string, sealed []byte) ([]byte, error) {
	if len(sealed) < headerSize+nonceSize+tagSize {
		return nil, fmt.Errorf("%w: %d bytes are too short for a sealed value; the data is damaged", ErrSealed, len(sealed))
	}
	if sealed[0] != sealedV1 {
		return nil, fmt.Errorf("%w: form %d is unknown; the data is damaged or was written by a newer version", ErrSealed, sealed[0])
	}
	id := keyID(sealed[1:headerSize])
	k := r.findKey(id)
	if k == nil {
		return nil, r.unknownKeyError(id)
	}
	nonce, box := sealed[headerSize:headerSize+nonceSize], sealed[headerSize+nonceSize:]
	plain, err := k.box.open(nonce, box, associatedData(sealed[:headerSize], label))
	if err != nil {
		return nil, fmt.Errorf("%w: key %s is right but the value was changed or belongs to another use", ErrSealed, id)
	}
	return plain, nil
}

// CheckKeyOf returns ErrUnknownKey if the keyring lacks the key that encrypted the value. It decrypts nothing,
// and does not detect a damaged value.
func (r *Keyring) CheckKeyOf(sealed []byte) error {
	if len(sealed) < headerSize || sealed[0] != sealedV1 {
		return nil
	}
	if id := keyID(sealed[1:headerSize]); r.findKey(id) == nil {
		return r.unknownKeyError(id)
	}
	return nil
}

func (r *Keyring) unknownKeyError(id keyID) error {
	return fmt.Errorf("%w: sealed under key %s, this node has %s; give the right --seal-key-file", ErrUnknownKey, id, strings.Join(r.KeyIDs(), ", "))
}

// CheckValue returns a public value that a node can pass to Check to verify that it has the right sealing
// key.
func (r *Keyring) CheckValue() []byte {
	v, err := r.Seal(checkLabel, []byte(checkText))
	if err != nil {
		panic("seal: AES refused a 32-byte key: " + err.Error()) // NewKeyring has used the same key
	}
	return v
}

// Check tests that the keyring has the right key, by decrypting a test value made by CheckValue.
func (r *Keyring) Check(value []byte) error {
	plain, err := r.Open(checkLabel, value)
	if err != nil {
		return err
	}
	if string(plain) != checkText {
		return fmt.Errorf("%w: the check value holds another text; it was written by a newer version", ErrSealed)
	}
	return nil
}

// KeyIDOf returns the id of the key that sealed a value, or "unknown" if the value is malformed.
func KeyIDOf(sealed []byte) string {
	if len(sealed) < headerSize || sealed[0] != sealedV1 {
		return "unknown"
	}
	return keyID(sealed[1:headerSize]).String()
}

func (r *Keyring) findKey(id keyID) *ringKey {
	for i := range r.keys {
		if r.keys[i].id == id {
			return &r.keys[i]
		}
	}
	return nil
}

// associatedData joins header and label into the AEAD's additional data. The header has a fixed length, so
// the result is unambiguous.
func associatedData(header []byte, label string) []byte {
	return append(append(make([]byte, 0, len(header)+len(label)), header...), label...)
}

// String returns the IDs of the keys, without any key material.
func (r *Keyring) String() string { return "keyring " + strings.Join(r.KeyIDs(), ", ") }

// Format hides the keys from every verb of fmt.
func (r *Keyring) Format(s fmt.State, _ rune) { _, _ = io.WriteString(s, r.String()) }

// LogValue makes slog log the IDs of the keys, without any key material.
func (r *Keyring) LogValue() slog.Value { return slog.StringValue(r.String()) }

// PrefixOf returns the bytes with which every value begins that the key with this ID has sealed.
func PrefixOf(id string) []byte {
	raw, _ := hex.DecodeString(id) // a wrong ID gives a shorter prefix, which matches more
	return append([]byte{sealedV1}, raw...)
}

// Reseal returns a sealed value encrypted anew, with the first key. Its errors are those of Open.
func (r *Keyring) Reseal(label string, sealed []byte) ([]byte, error) {
	plain, err := r.Open(label, sealed)
	if err != nil {
		return nil, err
	}
	defer clear(plain)
	return r.Seal(label, plain)
}
