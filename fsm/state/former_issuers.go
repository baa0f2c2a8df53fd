package state

import (
	"errors"
	"math"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/internal/outside"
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
	for _, m := range v.otherKeyManagers(f.GetTenant()) {
		if m.GetId() != f.GetKeyManagerId() && slices.Contains(m.IssuersIn(f.GetTenant()), f.GetIssuer()) {
			return m
		}
	}
	return nil
}

// IssuersIn returns the issuers by which a tenant knows the key manager's server, with the one for its opaque tokens. m may be nil.
func (m *KeyManager) IssuersIn(tenant string) []string {
	if m.GetId() == 0 || m.GetTenant() != tenant && !m.GetGlobal() {
		return nil
	}
	isAny := func(issuer string) bool { return issuer == outside.AnyIssuer }
	return slices.DeleteFunc(slices.Concat(m.RevocationIssuers(), m.HandoverIssuers()), isAny)
}

// HadKey reports whether k, which may be nil, is a client of the former issuer. A later key is one of another server.
func (f *FormerIssuer) HadKey(k *ApplicationKey) bool {
	return k.GetKeyManagerId() == f.GetKeyManagerId() && k.GetConsumerKey() != "" && k.GetCreatedAt() <= f.GetLeftAt()
}

// FormerIssuersOf returns the former issuers of k's client in a tenant.
func (v *View) FormerIssuersOf(tenant string, k *ApplicationKey) []*FormerIssuer {
	return slices.DeleteFunc(v.FormerIssuers(tenant), func(f *FormerIssuer) bool { return !f.HadKey(k) })
}

// ClientsAtSuccessors returns k's client at each of the tenant's key managers that has taken over one of its issuers.
func (v *View) ClientsAtSuccessors(tenant string, k *ApplicationKey) (clients []ClientRef) {
	for _, f := range v.FormerIssuersOf(tenant, k) {
		if m := v.Successor(f); m != nil {
			clients = append(clients, ClientRef{tenant, m.GetId(), k.GetConsumerKey()})
		}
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

// AsReadIn returns the record by which a tenant reads the tokens of m. That is a copy if m is global and has former claims
// of that tenant. The result must not be stored.
func (m *KeyManager) AsReadIn(tenant string) *KeyManager {
	read := m
	for i, claims := range m.GetFormerClaims() {
		if claims.GetTenant() != tenant {
			continue
		}
		if read == m {
			read = proto.CloneOf(m)
		}
		read.FormerClaims[i].Tenant = ""
	}
	return read
}
