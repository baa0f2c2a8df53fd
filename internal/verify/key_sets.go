package verify

import (
	"sync"

	"github.com/keyraft/keyraft/internal/limit/bounded"
)

// maxKeySetBytes limits the memory of KeySets. It is enough for about 50,000 sets with one EC key.
const maxKeySetBytes = 64 << 20

// estimateSetBytes returns about how much memory a JWK set takes in a cache, with its text of this length.
func estimateSetBytes(length int) int { return 1024 + 2*length }

// KeySets caches parsed JWK sets by their JSON text, because parsing is slow. The zero value is ready to use
// and safe for concurrent use.
type KeySets struct {
	setup sync.Once
	cache bounded.Map[string, *KeySet]
}

// ParseCached returns the parsed JWK set, from the cache if possible. Errors wrap ErrKey.
func (k *KeySets) ParseCached(jwks []byte) (*KeySet, error) {
	k.setup.Do(func() {
		k.cache.Max = maxKeySetBytes
		k.cache.Weigh = func(text string, _ *KeySet) int { return estimateSetBytes(len(text)) }
	})
	text := string(jwks)
	if set, ok := k.cache.Load(text); ok {
		return set, nil
	}
	keys, err := ParseJWKS(jwks)
	if err != nil {
		return nil, err
	}
	set, err := NewKeySet(keys)
	if err != nil {
		return nil, err
	}
	k.cache.Store(text, set)
	return set, nil
}
