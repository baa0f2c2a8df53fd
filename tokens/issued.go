package tokens

import (
	"encoding/binary"
	"sync/atomic"
	"unsafe"

	"github.com/minio/highwayhash"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/verify"
)

// issuedSlots is the capacity of issuedTokens. Each slot takes 16 bytes.
const issuedSlots = 1 << 18

// issuedTokens remembers fingerprints of the access tokens that this process signed last (ADR 39). A token with
// a known fingerprint needs no signature check, which costs three times as much as the signature.
//
// A fingerprint is 128 bits of the whole token's HighwayHash, under a random key that belongs to the signing
// key and never leaves the process. It reveals nothing about the token. A newer token can take the slot of an
// older one, whose signature is then checked as usual. issuedTokens is lock-free and safe for concurrent use.
type issuedTokens [issuedSlots][2]atomic.Uint64

// issuedByProcess serves all SigningKeys, so that a dry run needs no table of its own. Their fingerprints have different keys.
var issuedByProcess issuedTokens

// locate returns the slot and the fingerprint of token.
func (t *issuedTokens) locate(key *seal.Key, token []byte) (slot *[2]atomic.Uint64, fingerprint [2]uint64) {
	sum := highwayhash.Sum(token, key[:])
	fingerprint[0] = binary.LittleEndian.Uint64(sum[8:])
	fingerprint[1] = binary.LittleEndian.Uint64(sum[16:])
	return &t[binary.LittleEndian.Uint64(sum[:])%issuedSlots], fingerprint
}

// add remembers that s has signed token. Two concurrent calls for one slot can lose both tokens.
func (t *issuedTokens) add(s *signer, token []byte) {
	slot, fingerprint := t.locate(&s.fingerprintKey, token)
	slot[0].Store(fingerprint[0])
	slot[1].Store(fingerprint[1])
}

// has reports whether s has recently signed exactly this token.
func (t *issuedTokens) has(s *signer, token []byte) bool {
	slot, fingerprint := t.locate(&s.fingerprintKey, token)
	return (slot[0].Load()^fingerprint[0])|(slot[1].Load()^fingerprint[1]) == 0
}

// isSignedHere reports whether this process has recently signed token with a key that is active in set. header
// is the token's header. False means only that the caller must check the signature.
func (s *SigningKeys) isSignedHere(set *keySet, header *verify.Header, token string) bool {
	i := state.AlgIndex(header.Alg)
	if i < 0 {
		return false
	}
	key := set.signers[i].Load()
	return key != nil && s.issued.has(key, unsafe.Slice(unsafe.StringData(token), len(token))) // it only reads
}
