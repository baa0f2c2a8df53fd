package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/storage"
)

// UserStore returns a tenant's user store by its domain name, ignoring case.
func (v *View) UserStore(tenant, name string) *UserStore {
	return getRecord[*UserStore](v, userStoreKey(tenant, name))
}

// UserStores returns a tenant's user stores in the order in which they are searched for user names without a
// domain.
func (v *View) UserStores(tenant string) []*UserStore {
	list := allRecords[*UserStore](v, storage.Key(tableUserStores, tenant))
	slices.SortStableFunc(list, func(a, b *UserStore) int { return cmp.Compare(a.GetOrder(), b.GetOrder()) })
	return list
}

// UserStoreByID returns a tenant's user store by the ID that user records refer to.
func (v *View) UserStoreByID(tenant, id string) *UserStore {
	list := v.UserStores(tenant)
	i := slices.IndexFunc(list, func(s *UserStore) bool { return s.GetId() == id })
	if i < 0 {
		return nil
	}
	return list[i]
}

// PutUserStore writes a user store.
func (b *Batch) PutUserStore(s *UserStore) { b.put(userStoreKey(s.GetTenant(), s.GetName()), s) }

// DeleteUserStore removes a user store.
func (b *Batch) DeleteUserStore(tenant, name string) { b.delete(userStoreKey(tenant, name)) }

// userStoreKey returns the storage key of a user store. Names are ASCII, so lower-casing gives the same key
// on every node.
func userStoreKey(tenant, name string) []byte {
	return storage.Key(tableUserStores, tenant, strings.ToLower(name))
}

// KerberosRealm returns a tenant's Kerberos realm by its exact name.
func (v *View) KerberosRealm(tenant, name string) *KerberosRealm {
	return getRecord[*KerberosRealm](v, storage.Key(tableKerberosRealms, tenant, name))
}

// KerberosRealms returns a tenant's Kerberos realms, shortest name first.
func (v *View) KerberosRealms(tenant string) []*KerberosRealm {
	return allRecords[*KerberosRealm](v, storage.Key(tableKerberosRealms, tenant))
}

// PutKerberosRealm creates or replaces a tenant's Kerberos realm.
func (b *Batch) PutKerberosRealm(r *KerberosRealm) {
	b.put(storage.Key(tableKerberosRealms, r.GetTenant(), r.GetName()), r)
}

// DeleteKerberosRealm removes one realm.
func (b *Batch) DeleteKerberosRealm(tenant, name string) {
	b.delete(storage.Key(tableKerberosRealms, tenant, name))
}
