package state

import (
	"math"
	"slices"
	"strconv"

	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/storage"
)

// Kinds of records that can depend on a key manager.
const (
	UseAPI          = "api"
	UseKey          = "key"          // an application key
	UseSubscription = "subscription" // or a block, of one of its clients
)

func useKey(id uint64, kind, tenant, target string) []byte {
	return storage.Key(tableKeyManagerUses, strconv.FormatUint(id, 10), kind, tenant, target)
}

// KeyManagerUse identifies a record that refers to a key manager.
type KeyManagerUse struct{ Kind, Tenant, Target string }

// KeyManagerUses returns up to limit records of one kind that use a key manager.
// An empty tenant means all tenants.
func (v *View) KeyManagerUses(id uint64, kind, tenant string, limit int) ([]KeyManagerUse, error) {
	prefix := storage.Key(tableKeyManagerUses, strconv.FormatUint(id, 10), kind)
	scanPrefix := prefix
	if tenant != "" {
		scanPrefix = storage.AppendString(slices.Clone(prefix), tenant)
	}
	var out []KeyManagerUse
	err := v.db.Scan(scanPrefix, storage.PrefixEnd(scanPrefix), func(key, _ []byte) error {
		if len(out) == limit {
			return storage.ErrStop
		}
		tenant, rest, _ := storage.CutString(key[len(prefix):])
		target, _, _ := storage.CutString(rest)
		out = append(out, KeyManagerUse{kind, tenant, target})
		return nil
	})
	return out, err
}

// UseKeyManager records that target, a record of a kind such as UseAPI, refers to the key manager id. It ignores the
// built-in key manager (id 0), which cannot be deleted.
func (b *Batch) UseKeyManager(id uint64, kind, tenant, target string) {
	if id != 0 {
		b.set(useKey(id, kind, tenant, target), nil, nil)
	}
}

// ReleaseKeyManager reverses UseKeyManager.
func (b *Batch) ReleaseKeyManager(id uint64, kind, tenant, target string) {
	if id != 0 {
		b.delete(useKey(id, kind, tenant, target))
	}
}

// KeyManagerUsed reports whether any record refers to the key manager.
func (b *Batch) KeyManagerUsed(id uint64) (used bool) {
	prefix := storage.Key(tableKeyManagerUses, strconv.FormatUint(id, 10))
	abortOn(b.w.Scan(prefix, storage.PrefixEnd(prefix), func(_, _ []byte) error {
		used = true
		return storage.ErrStop
	}))
	return used
}

// SubscriptionsAt returns the subscriptions and blocks that the clients of another key manager have by themselves in a tenant.
func (b *Batch) SubscriptionsAt(tenant string, manager uint64) (all []*Subscription) {
	names := must(lastParts(b.w.Scan, tableKeyManagerUses, "", math.MaxInt, strconv.FormatUint(manager, 10), UseSubscription, tenant))
	for _, name := range names {
		api, holder := subscription.SplitName(name)
		s := b.Subscription(tenant, api, holder)
		all = append(all, s)
	}
	return all
}
