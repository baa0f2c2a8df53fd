package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/storage"
)

// KindAPIKeyHash is the kind of the event that announces an API key to gateways. Each key has one such event.
const KindAPIKeyHash = "apikey_hash"

// Limits of API keys. The state machine enforces them, so changing one requires a new feature level.
const (
	// MaxAPIKeysOfApplication and MaxAPIKeysOfTenant limit the stored keys, because gateways hold them in
	// memory.
	MaxAPIKeysOfApplication = 100
	MaxAPIKeysOfTenant      = 200_000
	// APIKeyRetention is how many seconds an expired key and the revocation of a key stay in the store.
	APIKeyRetention = 7 * 24 * 3600
	// APIKeyTokenLife is how many seconds a token lasts that was exchanged from an API key.
	APIKeyTokenLife = 300
)

// APIKey returns one API key, or nil.
func (v *View) APIKey(tenant, id string) (*APIKey, error) {
	return rowAt(v, &APIKey{}, tableAPIKeys, tenant, id)
}

// APIKeysOf returns all API keys of an application, ordered by ID.
func (v *View) APIKeysOf(tenant, application string) ([]*APIKey, error) {
	ids, err := v.lastParts(tableAPIKeysByApplication, "", MaxAPIKeysOfApplication, tenant, application)
	if err != nil {
		return nil, err
	}
	keys := make([]*APIKey, 0, len(ids))
	for _, id := range ids {
		k, err := v.APIKey(tenant, id)
		if err != nil {
			return nil, err
		}
		if k == nil { // revoked since the index was read
			continue
		}
		keys = append(keys, k)
	}
	return keys, nil
}

// APIKeyReviews returns the IDs of up to limit tenants whose API keys are being reviewed.
func (v *View) APIKeyReviews(limit int) ([]string, error) {
	return v.lastParts(tableAPIKeyReviews, "", limit)
}

// APIKey returns an API key from the database snapshot that l reads. It returns nil if there is no such key,
// or if the key's tenant is being deleted.
func (l *Log) APIKey(tenant, id string) (*APIKey, error) {
	return liveRowIn(l, &APIKey{}, tableAPIKeys, tenant, id)
}

// AllowsAPIKeys reports whether the tenant's clients may get bearer tokens for themselves. An API key stands
// for such a token.
func (t *Tenant) AllowsAPIKeys() bool {
	grants := t.GetSettings().GetGrantTypes()
	return !t.GetSettings().GetDpopBound() && (len(grants) == 0 || slices.Contains(grants, "client_credentials"))
}

// TakesKeys reports whether the API accepts API keys at present.
func (a *API) TakesKeys() bool { return a.AcceptsOwnTokens() && !a.GetKeysOff() }

// AdmitsAPIKey reports whether an API takes keys of this type from the key's application at present.
func (v *View) AdmitsAPIKey(api *API, k *APIKey) bool {
	holder := subscription.OfApplication("", k.GetApplication())
	s := v.SubscriptionRule(k.GetTenant(), api.GetName(), holder)
	return api.TakesKeys() && v.RuleFor(k.GetTenant(), holder, api.Rule()).Decide(s.Access(), k.GetSandbox()) == subscription.Admitted
}

// KeysMarker returns the marker of the tokens that were exchanged from any key for this API.
func (a *API) KeysMarker() string { return SourceMarker("", "keys of API", a.GetName()) }

// Marker returns the marker of the tokens that were exchanged from the key, by which they can end without it.
func (k *APIKey) Marker() string { return SourceMarker("", "API key", k.GetId()) }

// IsFor reports whether the key was made for all APIs, for this one, or for an earlier version from which it has followed.
func (k *APIKey) IsFor(api string) bool {
	return k.IsForAll() || slices.Contains(k.GetApis(), api) || slices.Contains(k.GetSuccessors(), api)
}

// IsForAll reports whether the key works at every API that admits its application.
func (k *APIKey) IsForAll() bool { return len(k.GetApis()) == 0 && !k.GetAtSubscriptions() }

// IsForNone reports whether the key waits for its application's first subscription.
func (k *APIKey) IsForNone() bool {
	return !k.IsForAll() && len(k.GetApis())+len(k.GetSuccessors()) == 0
}

// OnlyAPIs returns the APIs that the key names, followed by their successors at which it works. It is empty for a key for all APIs.
func (k *APIKey) OnlyAPIs() []string { return slices.Concat(k.GetApis(), k.GetSuccessors()) }

// GrantedScopes returns the scopes that the key has at present.
func (k *APIKey) GrantedScopes() []string {
	withheld := slices.Sorted(slices.Values(k.GetWithheld()))
	return slices.DeleteFunc(slices.Clone(k.GetScopes()), func(scope string) bool {
		_, isWithheld := slices.BinarySearch(withheld, scope)
		return isWithheld
	})
}

// APIKey returns an API key, or nil if it does not exist. It sees the batch's own writes.
func (b *Batch) APIKey(tenant, id string) *APIKey {
	return readRecord[APIKey](b, storage.Key(tableAPIKeys, tenant, id))
}

// APIKeyIDs returns up to limit IDs of a tenant's API keys, starting after the given ID.
func (b *Batch) APIKeyIDs(tenant, after string, limit int) []string {
	return must(lastParts(b.w.Scan, tableAPIKeys, after, limit, tenant))
}

// APIKeyIDsOf returns the IDs of an application's API keys.
func (b *Batch) APIKeyIDsOf(tenant, application string) []string {
	return must(lastParts(b.w.Scan, tableAPIKeysByApplication, "", MaxAPIKeysOfApplication, tenant, application))
}

// APIKeyCount returns the number of a tenant's API keys, or nil if the tenant has never had a key.
func (b *Batch) APIKeyCount(tenant string) *APIKeyCount {
	return readRecord[APIKeyCount](b, storage.Key(tableAPIKeyCounts, tenant))
}

// PutAPIKey writes an API key and the event that announces it to gateways. It sets k.Seq. old is the previous
// record, or nil.
func (b *Batch) PutAPIKey(old, k *APIKey) {
	key := storage.Key(tableAPIKeys, k.GetTenant(), k.GetId())
	if old != nil {
		b.unlistAPIKey(old)
	} else {
		count := b.APIKeyCount(k.GetTenant())
		b.set(storage.Key(tableAPIKeyCounts, k.GetTenant()), encode(&APIKeyCount{Keys: count.GetKeys() + 1}), nil)
		if k.GetExpiresAt() != 0 {
			b.queueExpiry(apiKeyExpiry(k), key)
		}
	}
	k.Seq = b.PutEvent(&Event{Tenant: k.GetTenant(), Kind: KindAPIKeyHash, Target: k.GetId()})
	b.set(key, encode(k), nil)
	b.set(k.indexKey(), nil, nil)
}

// DeleteAPIKey removes an API key with its event. The caller must tell gateways, unless the key has expired.
func (b *Batch) DeleteAPIKey(k *APIKey) {
	key := storage.Key(tableAPIKeys, k.GetTenant(), k.GetId())
	b.unlistAPIKey(k)
	b.delete(key)
	b.deleteLastUse(k.GetTenant(), UseOfAPIKey, k.GetId())
	if k.GetExpiresAt() != 0 { // the entry would otherwise stay in the queue for years
		b.delete(expiryKey(ExpiryMinute(apiKeyExpiry(k)), key))
	}
	count := b.APIKeyCount(k.GetTenant())
	if count.GetKeys() > 0 {
		b.set(storage.Key(tableAPIKeyCounts, k.GetTenant()), encode(&APIKeyCount{Keys: count.GetKeys() - 1}), nil)
	}
}

// unlistAPIKey removes the event and the index row of an API key.
func (b *Batch) unlistAPIKey(k *APIKey) {
	b.DeleteEvent(k.GetSeq())
	b.delete(k.indexKey())
}

func (k *APIKey) indexKey() []byte {
	return storage.Key(tableAPIKeysByApplication, k.GetTenant(), k.GetApplication(), k.GetId())
}

func apiKeyExpiry(m proto.Message) int64 { return expiryInSeconds(m) + APIKeyRetention }

// APIKeyReview returns the review of a tenant's API keys that is in progress, or nil.
func (b *Batch) APIKeyReview(tenant string) *APIKeyReview {
	return readRecord[APIKeyReview](b, storage.Key(tableAPIKeyReviews, tenant))
}

// PutAPIKeyReview stores the progress of a review.
func (b *Batch) PutAPIKeyReview(r *APIKeyReview) {
	b.set(storage.Key(tableAPIKeyReviews, r.GetTenant()), encode(r), nil)
}

// DeleteAPIKeyReview marks the review of a tenant's API keys as finished.
func (b *Batch) DeleteAPIKeyReview(tenant string) { b.delete(storage.Key(tableAPIKeyReviews, tenant)) }

// Limits of one API key. Gateways hold every key in memory.
const (
	MaxAPIKeyAPIs       = 32   // that it names
	MaxAPIKeyScopes     = 100  // that it names; at feature level 1, also that it has by one API
	MaxAPIKeyScopeBytes = 2048 // of those
	MaxAPIKeyAllScopes  = 1000 // that it has by all of its APIs at feature level 1

	// maxAPIKeyNameBytes limits the names of all of its APIs and scopes, so that it fits into an event for gateways.
	maxAPIKeyNameBytes = 240 << 10
)

// ListScopesBeyondRoom returns the last of the key's scopes, for which its event has no room.
func (k *APIKey) ListScopesBeyondRoom() []string {
	size := 0
	for _, name := range k.OnlyAPIs() {
		size += len(name) + len(`"",`)
	}
	for i, name := range k.GetScopes() {
		if size += len(name) + 1; size > maxAPIKeyNameBytes {
			return slices.Clone(k.GetScopes()[i:])
		}
	}
	return nil
}

// FitIntoAPIKey returns the first scopes, as many as an API key can name.
func FitIntoAPIKey(scopes []string) []string {
	size := -1
	for i, name := range scopes {
		if size += len(name) + 1; i == MaxAPIKeyScopes || size > MaxAPIKeyScopeBytes {
			return scopes[:i]
		}
	}
	return scopes
}

// FindAPIKeys runs q on the IDs and names of a tenant's API keys. Unless they are "", application narrows it to its keys, and api
// to those that name this API, or that name none and belong to an application with a subscription to it. At an open API they need none.
func (v *View) FindAPIKeys(tenant, api, application string, q Query) (found []*APIKey, next string, err error) {
	record, err := v.API(tenant, api)
	if err != nil {
		return nil, "", err
	}

	applicationField, apisField := fieldNumber(&APIKey{}, "application"), fieldNumber(&APIKey{}, "apis")
	successorsField := fieldNumber(&APIKey{}, "successors")
	forAPI := func(row []byte) bool {
		owner, rest := cutField(row, applicationField)
		name, rest := cutField(rest, apisField)
		if name == nil {
			return record != nil && record.IsOpen() || v.SubscriptionRule(tenant, api, subscription.OfApplication("", string(owner))) != nil
		}
		for name != nil && string(name) != api {
			if name, rest = cutField(rest, apisField); name == nil {
				name, rest = cutField(rest, successorsField)
			}
		}
		return name != nil
	}

	test := q.Search.inFields(&APIKey{}, "id", "name")
	add := func(_, value []byte) (bool, error) {
		if !test.accepts(value) || api != "" && !forAPI(value) {
			return false, nil
		}
		key, err := decodeRow[APIKey](tableAPIKeys, value)
		found = append(found, key)
		return true, err
	}

	if application == "" {
		next, err = v.scanQuery(storage.Key(tableAPIKeys, tenant), q, add)
		return found, next, err
	}
	next, err = v.scanQuery(storage.Key(tableAPIKeysByApplication, tenant, application), q, func(id, _ []byte) (bool, error) {
		value, err := v.valueAt(storage.Key(tableAPIKeys, tenant, string(id)))
		if value == nil { // revoked since the scan began
			return false, err
		}
		return add(id, value)
	})
	return found, next, err
}
