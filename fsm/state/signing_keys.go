package state

import "github.com/keyraft/keyraft/storage"

// SigningKeys returns a tenant's signing keys, ordered by kid. An empty tenant means all tenants.
func (v *View) SigningKeys(tenant string) []*SigningKey {
	if tenant == "" {
		return allRecords[*SigningKey](v, []byte{tableSigningKeys})
	}
	return allRecords[*SigningKey](v, storage.Key(tableSigningKeys, tenant))
}

// SigningKey returns one signing key.
func (v *View) SigningKey(tenant, kid string) *SigningKey {
	return getRecord[*SigningKey](v, storage.Key(tableSigningKeys, tenant, kid))
}

// PutSigningKey writes one signing key.
func (b *Batch) PutSigningKey(k *SigningKey) {
	b.put(storage.Key(tableSigningKeys, k.GetTenant(), k.GetId()), k)
}

// DeleteSigningKey removes one signing key.
func (b *Batch) DeleteSigningKey(tenant, kid string) {
	b.delete(storage.Key(tableSigningKeys, tenant, kid))
}
