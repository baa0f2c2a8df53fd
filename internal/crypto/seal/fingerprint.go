package seal

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
)

// Fingerprint returns the SHA-256 hash of a list of strings in base64url. Each part is preceded by its length, so
// different lists have different fingerprints.
func Fingerprint(parts ...string) string {
	h := sha256.New()
	for _, part := range parts {
		var size [8]byte
		binary.BigEndian.PutUint64(size[:], uint64(len(part)))
		h.Write(size[:])
		h.Write([]byte(part))
	}
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil))
}
