package state

import "github.com/keyraft/keyraft/storage"

// IsLimited reports whether the token may only take backups, only read, or only revoke.
func (t *AdminToken) IsLimited() bool {
	return t.GetBackupOnly() || t.GetReadOnly() || t.GetRevokeOnly()
}

// AdminToken returns the operator's token with that hash. It hides the limited tokens,
// so that no caller can mistake one for an operator's.
func (v *View) AdminToken(hash [32]byte) *AdminToken {
	if t := v.AdminOrBackupToken(hash); t != nil && !t.IsLimited() {
		return t
	}
	return nil
}

// AdminOrBackupToken is like AdminToken, but also finds a limited token.
func (v *View) AdminOrBackupToken(hash [32]byte) *AdminToken {
	return getRecord[*AdminToken](v, storage.Key(tableAdminTokens, string(hash[:])))
}

// AdminTokens calls fn with the hash and the record of each bearer token for the admin API.
func (v *View) AdminTokens(fn func(hash [32]byte, t *AdminToken)) {
	it := treeOf(v).Root().Iterator()
	it.SeekPrefix([]byte{tableAdminTokens})
	for key, got, ok := it.Next(); ok; key, got, ok = it.Next() {
		if hash, _, ok := storage.CutString(key[1:]); ok && len(hash) == 32 {
			fn([32]byte([]byte(hash)), got.(*AdminToken))
		}
	}
}

// PutAdminToken writes an admin token under its hash.
func (b *Batch) PutAdminToken(hash [32]byte, t *AdminToken) {
	b.put(storage.Key(tableAdminTokens, string(hash[:])), t)
}

// DeleteAdminToken removes a cluster admin token.
func (b *Batch) DeleteAdminToken(hash [32]byte) {
	b.delete(storage.Key(tableAdminTokens, string(hash[:])))
}

// DeleteAdminTokens deletes all cluster and tenant admin tokens.
func (b *Batch) DeleteAdminTokens() {
	b.deleteTable(tableAdminTokens)
	b.deleteRange([]byte{tableTenantTokens}, []byte{tableTenantTokens + 1})
}

// TenantTokens returns up to limit admin token IDs of a tenant, starting after the given ID.
func (v *View) TenantTokens(tenant, after string, limit int) ([]string, error) {
	return v.lastParts(tableTenantTokens, after, limit, tenant)
}

// TenantToken returns one admin token of a tenant by its id, or nil.
func (v *View) TenantToken(tenant, id string) (*AdminToken, error) {
	hash, err := v.valueAt(storage.Key(tableTenantTokens, tenant, id))
	if hash == nil {
		return nil, err
	}
	return getRecord[*AdminToken](v, storage.Key(tableAdminTokens, string(hash))), nil
}

// TenantTokens returns up to limit admin token IDs of a tenant, including the batch's own writes.
func (b *Batch) TenantTokens(tenant string, limit int) []string {
	return must(lastParts(b.w.Scan, tableTenantTokens, "", limit, tenant))
}

// PutTenantToken writes a tenant's admin token and indexes it by ID.
func (b *Batch) PutTenantToken(hash [32]byte, t *AdminToken) {
	b.PutAdminToken(hash, t)
	b.set(storage.Key(tableTenantTokens, t.GetTenant(), t.GetId()), hash[:], nil)
}

// DeleteTenantToken removes a tenant's admin token and reports whether it existed.
func (b *Batch) DeleteTenantToken(tenant, id string) bool {
	key := storage.Key(tableTenantTokens, tenant, id)
	hash := b.readString(key)
	if hash == "" {
		return false
	}
	b.delete(storage.Key(tableAdminTokens, hash))
	b.delete(key)
	return true
}
