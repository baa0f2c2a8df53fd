package verify

import (
	"bytes"
	"crypto"
	"fmt"
	"slices"
	"strings"
)

const (
	maxJWKS     = 512 << 10 // bytes of one JWKS: 100 RSA keys with certificate chains
	maxJWKSKeys = 100

	// byteOrderMark may begin a document. A reader may ignore the mark (RFC 8259 §8.1).
	byteOrderMark = "\xef\xbb\xbf"
)

// JWKS holds the signature verification keys of a JWK set (RFC 7517 §5), and lists the unusable keys.
type JWKS struct {
	Keys    []Key        // the keys that verify signatures
	Skipped []SkippedKey // the keys that cannot be used; sound keys for other uses are in neither list
	// Warnings has one line for each key in Keys that breaks RFC 7517 or 7518, but can be read in only one way.
	Warnings []string
}

// SkippedKey describes a key of a JWK set that cannot be used.
type SkippedKey struct {
	Position int    // in the set, counted from 1
	ID       string // the kid; may be empty
	Reason   error  // wraps ErrKey
}

// Message says in one line which key was skipped and why.
func (k SkippedKey) Message() string {
	return fmt.Sprintf("key %d of the set (kid %.64q) is skipped: %v", k.Position, k.ID, k.Reason)
}

// setEntry is one element of a JWK set. If err is set, the element is no well-formed JWK.
type setEntry struct {
	jwk
	err   error
	flaws []string // that repair has mended
}

// ReadJWKS parses a JWK set and skips each key that it cannot use (RFC 7517 §5): malformed, weak, unsupported,
// private and symmetric keys. A key without alg defaults to its curve's algorithm or RS256; see Key.WithAlg.
// Several keys may have the same kid, or none.
//
// Errors wrap ErrKey. If the set has no usable key, the error also wraps ErrNoKey, and Skipped is filled in.
func ReadJWKS(data []byte) (JWKS, error) {
	entries, err := readEntries(data)
	if err != nil {
		return JWKS{}, err
	}

	var set JWKS
	for i := range entries {
		key, ok, err := entries[i].signatureKey()
		if ok && isExposed(key, entries) {
			err = errLeaked
		}
		switch {
		case err != nil:
			set.Skipped = append(set.Skipped, SkippedKey{Position: i + 1, ID: entries[i].kid, Reason: err})
		case ok:
			set.Keys = append(set.Keys, key)
			if flaws := entries[i].flaws; flaws != nil {
				set.Warnings = append(set.Warnings, fmt.Sprintf("key %d of the set (kid %.64q) is used, although %s", i+1, key.ID, strings.Join(flaws, " and ")))
			}
		}
	}

	switch {
	case len(set.Keys) > 0:
		return set, nil
	case len(set.Skipped) > 0:
		return set, fmt.Errorf("%w: %w; %s", ErrKey, ErrNoKey, set.Skipped[0].Message())
	}
	return set, fmt.Errorf("%w: %w", ErrKey, ErrNoKey)
}

// ParseJWKS returns the usable signature keys of a JWK set. See ReadJWKS for the rules and errors.
func ParseJWKS(data []byte) ([]Key, error) {
	set, err := ReadJWKS(data)
	return set.Keys, err
}

// ImportJWKS parses a JWK set that is submitted inline for storage, and skips unusable keys. Unlike ReadJWKS,
// it rejects the whole set if it has a private or symmetric key, so that no secret is stored. It
// also rejects a set in which two keys have the same kid and algorithm.
func ImportJWKS(data []byte) (JWKS, error) {
	set, err := ReadJWKS(data)
	for _, k := range set.Skipped {
		if k.Reason == errLeaked { //nolint:errorlint // ReadJWKS stores this value unwrapped
			return JWKS{}, fmt.Errorf("key %d of the set: %w", k.Position, k.Reason)
		}
	}
	for i, k := range set.Keys {
		if k.ID != "" && slices.ContainsFunc(set.Keys[:i], func(other Key) bool { return other.ID == k.ID && SameAlg(other.Alg, k.Alg) }) {
			return JWKS{}, fmt.Errorf("%w: two keys for %s have the kid %.64q; give each key its own kid", ErrKey, k.Alg, k.ID)
		}
	}
	return set, err
}

// signatureKey returns the entry's public key. ok is false, without an error, for a key that has another use.
func (e *setEntry) signatureKey() (key Key, ok bool, err error) {
	if e.err != nil && !e.isLeaked() {
		return Key{}, false, e.err
	}
	key, ok, err = e.key()
	forEncryption := strings.HasPrefix(e.alg, "RSA-OAEP") || strings.HasPrefix(e.alg, "ECDH-") || e.alg == "RSA1_5"
	if ok || err != nil || !e.isForSignatures() || forEncryption {
		return key, ok, err
	}
	return Key{}, false, fmt.Errorf("%w: the combination of kty %.20q, crv %.20q and alg %.20q is not supported", ErrKey, e.kty, e.crv, e.alg)
}

// isExposed reports whether another entry of the set publishes the private part of key.
func isExposed(key Key, entries []setEntry) bool {
	for i := range entries {
		if e := &entries[i]; e.secret {
			public := jwk{kty: e.kty, crv: e.crv, x: e.x, y: e.y, n: e.n, e: e.e, pub: e.pub}
			if e.kty == "AKP" { // it cannot be read without its alg
				public.alg = e.alg
			}
			other, ok, _ := public.key()
			if public, isComparable := other.Public.(interface{ Equal(crypto.PublicKey) bool }); ok && isComparable && public.Equal(key.Public) {
				return true
			}
		}
	}
	return false
}

// readEntries parses a document of the form {"keys":[…]}. A malformed key does not affect the other keys.
func readEntries(data []byte) ([]setEntry, error) {
	if len(data) > maxJWKS {
		return nil, fmt.Errorf("%w: the key set is larger than %d bytes", ErrKey, maxJWKS)
	}

	s := scanner{text: string(bytes.TrimPrefix(data, []byte(byteOrderMark)))}
	var entries []setEntry
	readKey := func(n int) bool {
		if n > maxJWKSKeys {
			return s.fail("it has too many keys")
		}
		start := s.at
		if !s.skipValue() {
			return false
		}
		entries = append(entries, parseEntry(s.text[start:s.at]))
		return true
	}

	seen := false
	readMember := func(name string) bool {
		if name != "keys" {
			return s.checkCase(name, []string{"keys"}) && s.skipValue()
		}
		seen = true
		return s.readArray(readKey)
	}

	if !s.readDocument(func() bool { return s.readObject(readMember) && (seen || s.fail("the member keys is missing")) }) {
		return nil, fmt.Errorf("%w: key set: %s", ErrKey, s.why)
	}
	return entries, nil
}

// parseEntry parses one element of a JWK set, which must be well-formed JSON.
func parseEntry(text string) setEntry {
	var e setEntry
	s := scanner{text: text}
	if !s.readJWK(&e.jwk) {
		e.err = fmt.Errorf("%w: %s", ErrKey, s.why)
		e.secret = hasSecretMember(text) // the secret may follow the member at which reading stopped
	}
	e.repair()
	return e
}

// hasSecretMember reports whether the JWK in text has a non-null private or symmetric key parameter.
func hasSecretMember(text string) (found bool) {
	s := scanner{text: text}
	s.readObject(func(name string) bool {
		found = found || isSecretMember(name) && s.peek() != 'n'
		return s.skipValue()
	})
	return found
}

// SkipReporter remembers which unusable keys of one JWK set were already reported, so that repeated fetches
// do not log them again. The zero value is ready to use. It is not safe for concurrent use.
type SkipReporter struct{ reported []string }

// FindNew takes the keys that were skipped while parsing a JWK set. It returns those that were not passed to
// the previous call, so that the same problem is not reported repeatedly.
func (r *SkipReporter) FindNew(skipped []SkippedKey) (unreported []SkippedKey) {
	var now []string
	for _, k := range skipped {
		name := k.ID + "\x00" + k.Reason.Error() // without the position, which changes when other keys rotate
		if !slices.Contains(r.reported, name) {
			unreported = append(unreported, k)
		}
		now = append(now, name)
	}
	r.reported = now
	return unreported
}
