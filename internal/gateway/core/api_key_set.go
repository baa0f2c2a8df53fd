package core

import (
	"bytes"
	"log/slog"
	"maps"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
)

// apiKeyShards is the number of maps in an apiKeySet. A change copies one of them: about 100 of 100,000 keys.
const apiKeyShards = 1024

// expiredKeyRetention is how many seconds the gateway keeps an expired API key, to report why it is refused.
const expiredKeyRetention = 7 * 24 * 3600

// apiKeySet holds the API keys of the gateway's tenants by ID. It is immutable, and the zero value is empty.
type apiKeySet struct {
	shards *[apiKeyShards]map[string]*match.APIKey
	count  int
}

// shardOf needs no seed, because nodes derive the stored IDs from random keys, or by hashing.
func shardOf(id string) (n uint) {
	for i := range len(id) {
		n = n*31 + uint(id[i])
	}
	return n % apiKeyShards
}

// find returns the key with this ID, or nil.
func (s apiKeySet) find(id string) *match.APIKey {
	if s.shards == nil {
		return nil
	}
	return s.shards[shardOf(id)][id]
}

// each yields all keys in no particular order.
func (s apiKeySet) each(yield func(*match.APIKey) bool) {
	if s.shards == nil {
		return
	}
	for _, shard := range s.shards {
		for _, k := range shard {
			if !yield(k) {
				return
			}
		}
	}
}

// apiKeyEditor builds a changed copy of an apiKeySet. It copies each changed shard once.
type apiKeyEditor struct {
	apiKeySet
	copied map[uint]bool
}

func (e *apiKeyEditor) writableShard(id string) map[string]*match.APIKey {
	if e.copied == nil {
		next := new([apiKeyShards]map[string]*match.APIKey)
		if e.shards != nil {
			*next = *e.shards
		}
		e.shards = next
		e.copied = make(map[uint]bool)
	}
	n := shardOf(id)
	if !e.copied[n] {
		next := make(map[string]*match.APIKey, len(e.shards[n]))
		maps.Copy(next, e.shards[n])
		e.shards[n] = next
		e.copied[n] = true
	}
	return e.shards[n]
}

// remove deletes a key. One tenant cannot remove the key of another tenant by naming its ID.
func (e *apiKeyEditor) remove(tenant, id string) {
	if k := e.find(id); k != nil && k.Tenant == tenant {
		delete(e.writableShard(id), id)
		e.count--
	}
}

// put adds a key, unless its ID is taken.
func (e *apiKeyEditor) put(k *match.APIKey) {
	if id := k.Hash.ID(); e.find(id) == nil {
		e.writableShard(id)[id] = k
		e.count++
	}
}

// isAPIKeyKind reports whether events of this kind add, change or revoke an API key.
func isAPIKeyKind(kind string) bool { return kind == wire.KindAPIKeyHash || kind == verify.KindAPIKey }

// withEvents returns s with the changes to API keys in events. A key whose new definition is invalid is removed.
func (s apiKeySet) withEvents(events []*wire.Event, log *slog.Logger) apiKeySet {
	editor := apiKeyEditor{apiKeySet: s}
	for _, e := range events {
		if !isAPIKeyKind(e.Kind) {
			continue
		}
		editor.remove(e.Tenant, e.Target)
		if e.Kind == verify.KindAPIKey || bytes.Equal(e.Data, []byte("null")) {
			continue
		}
		k, err := wire.ParseAPIKey(e)
		if err != nil {
			log.Error("a node sent an API key that this gateway cannot read; the key is refused", "tenant", e.Tenant, "id", e.Target, "error", err)
			continue
		}
		editor.put(k)
	}
	return editor.apiKeySet
}

// withoutExpiredAPIKeys returns k without the API keys that expired long before the given Unix time. Nodes send
// no event when they delete such a key.
func (k *keyring) withoutExpiredAPIKeys(now int64) *keyring {
	editor := apiKeyEditor{apiKeySet: k.apiKeys}
	for key := range k.apiKeys.each {
		if key.ExpiresAt != 0 && key.ExpiresAt < now-expiredKeyRetention {
			editor.remove(key.Tenant, key.Hash.ID())
		}
	}
	next := *k
	next.apiKeys = editor.apiKeySet
	return &next
}

// putEvents passes each key to put as an event for the cache file. It returns false if put does.
func (s apiKeySet) putEvents(put func(wire.Event) bool) bool {
	for k := range s.each {
		if data, ok := wire.EncodeData(k); ok && !put(wire.Event{Tenant: k.Tenant, Kind: wire.KindAPIKeyHash, Target: k.Hash.ID(), Data: data}) {
			return false
		}
	}
	return true
}
