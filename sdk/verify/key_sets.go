package verify

import (
	"maps"
	"sync/atomic"
)

// maxKeySets limits the number of parsed sets that KeySets caches.
const maxKeySets = 1024

// KeySets caches parsed JWK sets by their JSON text, because parsing is slow. The zero value is ready to use
// and safe for concurrent use.
type KeySets struct {
	cache atomic.Pointer[map[string]*KeySet]
}

// ParseCached returns the parsed JWK set, from the cache if possible. Errors wrap ErrKey.
func (k *KeySets) ParseCached(jwks []byte) (*KeySet, error) {
	var cache map[string]*KeySet
	if p := k.cache.Load(); p != nil {
		cache = *p
	}
	if set := cache[string(jwks)]; set != nil {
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
	next := make(map[string]*KeySet, len(cache)+1)
	if len(cache) < maxKeySets {
		maps.Copy(next, cache)
	}
	next[string(jwks)] = set
	k.cache.Store(&next) // a concurrent addition may be lost; it is parsed again later
	return set, nil
}
