package seal

import (
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"hash"
	"strings"
)

// Limits on the PBKDF2 iterations of an imported password hash. Fewer are insecure (RFC 8018 §4.2), and more
// would make one password check take seconds. Common defaults fit: OWASP recommends 600,000 for SHA-256 and
// 210,000 for SHA-512, and Django 6.0 uses 1,200,000.
const (
	minRounds = 1000
	maxRounds = 1_500_000
)

// legacyHash is a parsed password hash imported from another server. The supported PHC strings are:
//
//	$pbkdf2-sha256$i=10000$salt$hash  PBKDF2 (RFC 8018); also pbkdf2-sha512 and pbkdf2-sha1
//	$sha256$salt$hash                 digest of the password followed by the salt; also sha512
type legacyHash struct {
	digest     func() hash.Hash
	rounds     uint32 // PBKDF2 iterations; 0 for a single digest
	salt, hash []byte
}

// CheckPasswordHash checks that Verify supports an imported hash. It returns ErrPasswordHash, or
// ErrPasswordCost if the hash is too expensive. MD5, plain SHA-1 and unsalted digests are too weak.
func CheckPasswordHash(stored string) error {
	_, err := parsePasswordHash(stored)
	return err
}

func parseLegacyHash(s string) (*legacyHash, error) {
	part := strings.Split(s, "$")
	if len(s) > 256 || len(part) < 4 || part[0] != "" {
		return nil, ErrPasswordHash
	}

	h := new(legacyHash)
	name, slow := strings.CutPrefix(part[1], "pbkdf2-")
	switch {
	case name == "sha1" && slow: // HMAC is not weakened by the collisions of SHA-1
		h.digest = sha1.New
	case name == "sha256":
		h.digest = sha256.New
	case name == "sha512":
		h.digest = sha512.New
	default:
		return nil, ErrPasswordHash
	}

	least := h.digest().Size()
	maxSize := h.digest().Size()
	rest := part[2:]
	if slow {
		var ok bool
		h.rounds, ok = parseParam(part[2], "i=", minRounds, maxRounds)
		if h.rounds > maxRounds {
			return nil, ErrPasswordCost
		}
		if !ok {
			return nil, ErrPasswordHash
		}
		least, rest = 16, part[3:]
	}
	if len(rest) != 2 {
		return nil, ErrPasswordHash
	}

	var okS, okH bool
	h.salt, okS = rawBase64(rest[0], 8, 64)
	h.hash, okH = rawBase64(rest[1], least, maxSize)
	if !okS || !okH {
		return nil, ErrPasswordHash
	}
	return h, nil
}

func (h *legacyHash) matches(password string) (bool, error) {
	got, err := h.deriveKey(password)
	return err == nil && subtle.ConstantTimeCompare(got, h.hash) == 1, err
}

func (h *legacyHash) work() uint64 { return uint64(h.rounds) }

func (h *legacyHash) deriveKey(password string) ([]byte, error) {
	if h.rounds > 0 {
		return pbkdf2.Key(h.digest, password, h.salt, int(h.rounds), len(h.hash)) // fails where FIPS 140 forbids it
	}
	d := h.digest()
	d.Write([]byte(password))
	d.Write(h.salt)
	return d.Sum(nil), nil
}
