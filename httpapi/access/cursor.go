package access

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"strconv"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/tokens"
)

const (
	defaultLimit   = 100
	maxLimit       = 1000
	cursorLifetime = 3600 // seconds
	maxCursor      = 4096 // bytes
)

// ParseLimit parses the query parameter limit and clamps it to 1..1000. An empty value gives the default.
func ParseLimit(text string) (int, error) {
	if text == "" {
		return defaultLimit, nil
	}
	digits := strings.TrimPrefix(text, "-")
	if digits == "" || strings.Trim(digits, "0123456789") != "" {
		return 0, InvalidField("limit", "a whole number is needed; a page has at most %s items", strconv.Itoa(maxLimit))
	}
	n, err := strconv.Atoi(text)
	if err != nil { // too large for an int
		n = maxLimit
	}
	if digits != text {
		n = 1
	}
	return min(max(n, 1), maxLimit), nil
}

// cursorKeyring derives the keys that encrypt pagination cursors from a key that all nodes share. Any node
// can decrypt a cursor, and callers cannot forge one.
func cursorKeyring(key *seal.Key) (*seal.Keyring, error) {
	mac := hmac.New(sha256.New, key[:])
	mac.Write([]byte("keyraft admin cursors"))
	return seal.NewKeyring(seal.Key(mac.Sum(nil)))
}

// Cursors encrypts and decrypts pagination cursors.
type Cursors struct {
	Shared *tokens.ClusterKeys
	Now    func() time.Time
}

// Seal returns an encrypted pagination cursor for the page that starts after the item id. label identifies
// the list, and the cursor is valid only for that list.
func (s Cursors) Seal(v *state.View, label, id string) (string, error) {
	key, err := s.Shared.NewestKey(v, tokens.KeyHash)
	if err != nil {
		return "", err
	}
	keys, err := cursorKeyring(key)
	if err != nil {
		return "", err
	}
	plain := binary.BigEndian.AppendUint64(nil, uint64(s.Now().Unix()))
	sealed, err := keys.Seal(label, append(plain, id...))
	if err != nil {
		return "", err
	}
	return base64.RawURLEncoding.EncodeToString(sealed), nil
}

// Open decrypts the pagination cursor in text and returns the ID after which the page starts, or "" if text
// is empty. label identifies the list; a cursor of another list is rejected.
func (s Cursors) Open(v *state.View, label, text string) (string, error) {
	if text == "" {
		return "", nil
	}
	var id string
	found := false
	err := s.Shared.ForEachTrustedVersion(v, tokens.KeyHash, func(_ uint32, key *seal.Key) bool {
		id, found = openCursor(key, label, text, s.Now().Unix())
		return !found
	})
	if err != nil {
		return "", err
	}
	if !found {
		return "", InvalidField("cursor", "it is not a next_cursor of this list, or it is too old; begin again without it")
	}
	return id, nil
}

// openCursor decrypts a cursor with key and label. ok is false if it is invalid or expired at now (Unix
// seconds).
func openCursor(key *seal.Key, label, text string, now int64) (id string, ok bool) {
	if len(text) > maxCursor || strings.ContainsAny(text, "\r\n") {
		return "", false
	}
	sealed, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil {
		return "", false
	}
	keys, err := cursorKeyring(key)
	if err != nil {
		return "", false
	}
	plain, err := keys.Open(label, sealed)
	if err != nil || len(plain) < 8 || now-int64(binary.BigEndian.Uint64(plain)) > cursorLifetime {
		return "", false
	}
	return string(plain[8:]), true
}

// Page is the JSON response of every list endpoint.
type Page[T any] struct {
	Items []T    `json:"items"`
	Next  string `json:"next_cursor,omitempty"`
}
