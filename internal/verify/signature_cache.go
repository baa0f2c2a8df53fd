package verify

import (
	"crypto"
	"crypto/sha256"
	"time"

	"github.com/keyraft/keyraft/internal/limit/bounded"
)

// signatureMemory is how long a SignatureCache keeps a result.
const signatureMemory = 15 * time.Minute

// SignatureCache remembers which public key has signed a token, for up to 100,000 tokens that are presented again
// and again. It saves only the arithmetic: Verify must still be given that key, so a key that is no longer
// trusted verifies nothing. It holds no tokens, only their hashes, and is safe for concurrent use.
type SignatureCache struct {
	signers bounded.Map[[sha256.Size]byte, crypto.PublicKey]
}

// NewSignatureCache returns an empty cache.
func NewSignatureCache() *SignatureCache {
	c := new(SignatureCache)
	c.signers.Lifetime = func(crypto.PublicKey) time.Duration { return signatureMemory }
	return c
}

// UseCache makes Token.Verify and KeySet.Verify look for t in c, and add it there if its signature is valid.
func (t *Token) UseCache(c *SignatureCache) { t.cache = c }

// verify is Token.verify with a memory. c may be nil. The hash covers the header, and with it the algorithm.
func (c *SignatureCache) verify(t *Token, k Key) bool {
	if c == nil {
		return t.verify(k)
	}
	signed := sha256.Sum256([]byte(t.signed))
	id := sha256.Sum256(append(signed[:], t.signature...))
	signer, _ := c.signers.Load(id)
	if known, ok := signer.(interface{ Equal(crypto.PublicKey) bool }); ok && known.Equal(k.Public) {
		return true
	}
	if !t.verify(k) {
		return false
	}
	c.signers.Store(id, k.Public)
	return true
}
