package seal

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/minio/highwayhash"
)

// Hash returns the stored form of a generated secret with at least 128 random bits: keyed HighwayHash-256 of
// its SHA-256. SHA-256 makes the hash one-way. Without the key, nobody can match a secret to its hash. Hash
// does not allocate. Use Passwords for secrets that users choose.
func Hash(key *Key, secret []byte) [32]byte {
	digest := sha256.Sum256(secret)
	return HashDigest(key, &digest)
}

// HashDigest returns the keyed hash under which a generated secret is stored, given the secret's SHA-256.
func HashDigest(key *Key, digest *[32]byte) [32]byte {
	return highwayhash.Sum(digest[:], key[:])
}

// ComputeTag returns the first 8 bytes of HMAC-SHA-256 (RFC 2104) over the label's two-byte length, the label
// and data. A tag detects forged or mistyped tokens without a lookup; compare it with
// subtle.ConstantTimeCompare. label must be a constant of at most 65535 bytes. Inputs below 250 bytes cause
// no allocation.
func ComputeTag(key *Key, label string, data []byte) [8]byte {
	// HMAC is computed by hand because hmac.New allocates five times. The inner and outer pads are one
	// 64-byte block each, with the 32-byte key padded with zeros.
	var stack [sha256.BlockSize + 2 + 254]byte
	msg := stack[:sha256.BlockSize]
	fillHMACPad(msg, key, 0x36)
	msg = binary.BigEndian.AppendUint16(msg, uint16(len(label)))
	msg = append(append(msg, label...), data...)
	inner := sha256.Sum256(msg)

	var last [sha256.BlockSize + sha256.Size]byte
	fillHMACPad(last[:sha256.BlockSize], key, 0x5c)
	copy(last[sha256.BlockSize:], inner[:])
	outer := sha256.Sum256(last[:])
	return [8]byte(outer[:8])
}

func fillHMACPad(block []byte, key *Key, pad byte) {
	for i := range block {
		block[i] = pad
	}
	for i, b := range key {
		block[i] ^= b
	}
}
