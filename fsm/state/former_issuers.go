package state

import (
	"errors"
	"math"
	"slices"
	"strconv"

	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/storage"
)

// FormerIssuers returns the issuers that key managers in use have given up in a tenant.
func (v *View) FormerIssuers(tenant string) []*FormerIssuer {
	return allRecords[*FormerIssuer](v, storage.Key(tableFormerIssuers, tenant))
}

func (f *FormerIssuer) key() []byte {
	return storage.Key(tableFormerIssuers, f.GetTenant(), f.GetIssuer(), strconv.FormatUint(f.GetKeyManagerId(), 10))
}

// PutFormerIssuer writes a former issuer.
func (b *Batch) PutFormerIssuer(f *FormerIssuer) { b.put(f.key(), f) }

// DeleteFormerIssuer removes a former issuer.
func (b *Batch) DeleteFormerIssuer(f *FormerIssuer) { b.delete(f.key()) }

// Successor returns the other key manager that has the issuer now, or nil.
func (v *View) Successor(f *FormerIssuer) *KeyManager {
	if m, ok := v.KeyManagerOfRevocation(f.GetTenant(), f.GetIssuer()); ok && m.GetId() != f.GetKeyManagerId() {
		return m
	}
	return nil
}

// HadKey reports whether k, which may be nil, is a client of the former issuer. A later key is one of another server.
func (f *FormerIssuer) HadKey(k *ApplicationKey) bool {
	return k.GetKeyManagerId() == f.GetKeyManagerId() && k.GetConsumerKey() != "" && k.GetCreatedAt() <= f.GetLeftAt()
}

// successorsOf returns the tenant's key managers that have taken over an issuer of k's client.
func (v *View) successorsOf(tenant string, k *ApplicationKey) (all []*KeyManager) {
	for _, f := range v.FormerIssuers(tenant) {
		if m := v.Successor(f); m != nil && f.HadKey(k) && !slices.Contains(all, m) {
			all = append(all, m)
		}
	}
	return all
}

// ClientsAtSuccessors returns k's client at each of the tenant's key managers that has taken over one of its issuers.
func (v *View) ClientsAtSuccessors(tenant string, k *ApplicationKey) (clients []ClientRef) {
	for _, m := range v.successorsOf(tenant, k) {
		clients = append(clients, ClientRef{tenant, m.GetId(), k.GetConsumerKey()})
	}
	return clients
}

// SubscriptionsAt returns the subscriptions and blocks that the clients of another key manager have by themselves in a tenant.
func (b *Batch) SubscriptionsAt(tenant string, manager uint64) (all []*Subscription, err error) {
	names, err := lastParts(b.w.Scan, tableKeyManagerUses, "", math.MaxInt, strconv.FormatUint(manager, 10), UseSubscription, tenant)
	for _, name := range names {
		api, holder := subscription.SplitName(name)
		s, errRead := b.Subscription(tenant, api, holder)
		all, err = append(all, s), errors.Join(err, errRead)
	}
	return all, err
}
