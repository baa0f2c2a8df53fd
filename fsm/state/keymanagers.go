package state

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/keyraft/keyraft/storage"
)

// KeyManager returns the tenant's key manager with this name, falling back to a global key manager. The
// built-in key manager has a record only if its settings were changed.
func (v *View) KeyManager(tenant, name string) *KeyManager {
	var buf [192]byte
	if m := getRecord[*KeyManager](v, appendKey(buf[:0], tableKeyManagers, tenant, name)); m != nil || tenant == GlobalTenant {
		return m
	}
	if m := getRecord[*KeyManager](v, appendKey(buf[:0], tableKeyManagers, GlobalTenant, name)); m.GetGlobal() {
		return m
	}
	return nil
}

// KeyManagers returns a tenant's own key managers, followed by the global key managers. Each
// group is ordered shortest name first.
func (v *View) KeyManagers(tenant string) []*KeyManager {
	out := allRecords[*KeyManager](v, storage.Key(tableKeyManagers, tenant))
	if tenant == GlobalTenant {
		return out
	}
	eachRecord(v, storage.Key(tableKeyManagers, GlobalTenant), func(m *KeyManager) bool {
		if m.GetGlobal() {
			out = append(out, m)
		}
		return true
	})
	return out
}

// KeyManagersBeside returns the other key managers of the tenants that can use m.
func (v *View) KeyManagersBeside(m *KeyManager) (others []*KeyManager) {
	v.EachKeyManager(func(other *KeyManager) bool {
		if m.standsBeside(other) {
			others = append(others, other)
		}
		return true
	})
	return others
}

// EachKeyManager calls fn for every stored key manager of every tenant, until fn returns false.
func (v *View) EachKeyManager(fn func(m *KeyManager) bool) {
	eachRecord(v, storage.Key(tableKeyManagers), fn)
}

// AllIssuers returns all iss values that the key manager's tokens may have.
func (m *KeyManager) AllIssuers() []string {
	if m.GetIssuer() == "" {
		return nil
	}
	return append([]string{m.GetIssuer()}, m.GetFurtherIssuers()...)
}

// ClaimedIssuers is AllIssuers, with "" if the key manager takes the JWTs that have no iss. In a tenant, each belongs to one record.
func (m *KeyManager) ClaimedIssuers() []string {
	if m.GetJwtsWithoutIss() {
		return append(m.AllIssuers(), "")
	}
	return m.AllIssuers()
}

// IssuerOwner returns the name of the tenant's own key manager with this issuer, or "".
func (v *View) IssuerOwner(tenant, issuer string) string {
	return getRecord[string](v, storage.Key(tableKeyManagersByIssuer, issuer, tenant))
}

// IssuerOwners calls fn for each key manager with this issuer in any tenant, until fn returns false.
func (v *View) IssuerOwners(issuer string, fn func(tenant, name string) bool) {
	it := treeOf(v).Root().Iterator()
	prefix := storage.Key(tableKeyManagersByIssuer, issuer)
	it.SeekPrefix(prefix)
	for key, name, ok := it.Next(); ok; key, name, ok = it.Next() {
		if tenant, _, isComplete := storage.CutString(key[len(prefix):]); isComplete && !fn(tenant, name.(string)) {
			return
		}
	}
}

// KeyManagerOf returns the key manager for an iss value, searching the tenant's own and then the global key
// managers. It finds none for "".
func (v *View) KeyManagerOf(tenant, issuer string) *KeyManager {
	if issuer == "" {
		return nil
	}
	for _, owner := range [...]string{tenant, GlobalTenant} {
		m := getRecord[*KeyManager](v, storage.Key(tableKeyManagers, owner, v.IssuerOwner(owner, issuer)))
		if m != nil && (owner == tenant || m.GetGlobal()) {
			return m
		}
	}
	return nil
}

// RivalForIssuer returns the key manager that a tenant would use beside m, and that has this among its ClaimedIssuers, or nil.
func (v *View) RivalForIssuer(m *KeyManager, issuer string) (rival *KeyManager) {
	v.IssuerOwners(issuer, func(tenant, name string) bool {
		if other := v.KeyManager(tenant, name); m.standsBeside(other) {
			rival = other
		}
		return rival == nil
	})
	return rival
}

// RivalForName returns a key manager with m's name that a tenant would use beside m, or nil.
func (v *View) RivalForName(m *KeyManager) *KeyManager {
	tenants := []string{GlobalTenant}
	if m.GetGlobal() {
		for _, t := range v.Tenants() {
			tenants = append(tenants, t.GetId())
		}
	}
	for _, tenant := range tenants {
		if other := v.KeyManager(tenant, m.GetName()); other != nil && m.standsBeside(other) {
			return other
		}
	}
	return nil
}

// HasRival reports whether a tenant would use another key manager beside m that has its name or one of its issuers.
func (v *View) HasRival(m *KeyManager) bool {
	taken := func(issuer string) bool { return v.RivalForIssuer(m, issuer) != nil }
	return v.RivalForName(m) != nil || slices.ContainsFunc(m.ClaimedIssuers(), taken)
}

// standsBeside reports whether other is another record than m, and some tenant uses both.
func (m *KeyManager) standsBeside(other *KeyManager) bool {
	if other.GetTenant() == m.GetTenant() {
		return other.GetName() != m.GetName()
	}
	return m.GetGlobal() || other.GetGlobal()
}

// AllowsExchange reports whether the key manager's tokens may be exchanged for Keyraft tokens.
func (m *KeyManager) AllowsExchange() bool {
	return m.GetTokenType() == "exchanged" || m.GetTokenType() == "both"
}

// KeyManagerKeys returns the last fetched signing keys of a key manager. tenant must be the key manager's
// owner.
func (v *View) KeyManagerKeys(tenant, name string) *KeyManagerKeys {
	return getRecord[*KeyManagerKeys](v, storage.Key(tableKeyManagerKeys, tenant, name))
}

// PutKeyManager writes a key manager and indexes its issuers. old is the previous record, or nil.
func (b *Batch) PutKeyManager(old, m *KeyManager) {
	for _, issuer := range old.ClaimedIssuers() {
		b.delete(storage.Key(tableKeyManagersByIssuer, issuer, old.GetTenant()))
	}
	b.put(storage.Key(tableKeyManagers, m.GetTenant(), m.GetName()), m)
	for _, issuer := range m.ClaimedIssuers() {
		b.set(storage.Key(tableKeyManagersByIssuer, issuer, m.GetTenant()), []byte(m.GetName()), m.GetName())
	}
}

// DeleteKeyManager removes a key manager, its signing keys and its issuer index rows. References to its ID
// remain, but the ID is never reused.
func (b *Batch) DeleteKeyManager(m *KeyManager) {
	for _, issuer := range m.ClaimedIssuers() {
		b.delete(storage.Key(tableKeyManagersByIssuer, issuer, m.GetTenant()))
	}
	b.delete(storage.Key(tableKeyManagers, m.GetTenant(), m.GetName()))
	b.DeleteKeyManagerKeys(m)
}

// DeleteKeyManagerKeys deletes the stored signing keys of a key manager, if any.
func (b *Batch) DeleteKeyManagerKeys(m *KeyManager) {
	if b.KeyManagerKeys(m.GetTenant(), m.GetName()) != nil {
		b.delete(storage.Key(tableKeyManagerKeys, m.GetTenant(), m.GetName()))
	}
}

// PutKeyManagerKeys stores the public signing keys fetched from an external key manager.
func (b *Batch) PutKeyManagerKeys(k *KeyManagerKeys) {
	b.put(storage.Key(tableKeyManagerKeys, k.GetTenant(), k.GetName()), k)
}

// KeyManager returns the named key manager of a tenant and its signing keys, as stored in the snapshot l.
// Both are nil if the tenant has no key manager of that name.
func (l *Log) KeyManager(tenant, name string) (*KeyManager, *KeyManagerKeys, error) {
	m, err := liveRowIn(l, &KeyManager{}, tableKeyManagers, tenant, name)
	if m == nil || err != nil {
		return nil, nil, err
	}
	keys, err := rowIn(l, &KeyManagerKeys{}, tableKeyManagerKeys, tenant, name)
	return m, keys, err
}

// RolesClaim returns the claim from which a token that is exchanged gets its roles, or "".
func (m *KeyManager) RolesClaim() (claim string) {
	for _, c := range m.GetClaimMappings() {
		if c.GetLocal() == "roles" {
			claim = c.GetRemote()
		}
	}
	return claim
}

// KeysVersion returns a text that changes with the stored keys of the tenant's key manager for this issuer, or "" if there are none. A
// node's own copy of those keys must not outlast it, or a key that gateways refuse would still count there.
func (v *View) KeysVersion(tenant, issuer string) string {
	m := v.KeyManagerOf(tenant, issuer)
	if m == nil {
		return ""
	}
	keys := v.KeyManagerKeys(m.GetTenant(), m.GetName())
	if keys == nil {
		return ""
	}
	return " " + strconv.FormatInt(keys.GetFetchedAt(), 10)
}

// HasKeyManager reports whether the key manager that an API of the tenant refers to still exists. A later one with the
// same name does not count.
func (v *View) HasKeyManager(tenant string, ref *KeyManagerRef) bool {
	m := v.KeyManager(tenant, ref.GetName())
	return ref.GetId() == 0 || m != nil && m.GetId() == ref.GetId()
}

// FindKeyManager returns the key manager with this name and ID that a tenant uses, or nil.
func (v *View) FindKeyManager(tenant, name string, id uint64) *KeyManager {
	if m := v.KeyManager(tenant, name); m != nil && m.GetId() == id {
		return m
	}
	return nil
}

// ResidentKeyManager is the name of the built-in key manager, which every tenant has.
const ResidentKeyManager = "resident"

// TokenLifetime returns how long the key manager's tokens may live, in seconds.
func (m *KeyManager) TokenLifetime() int64 {
	return cmp.Or(m.GetMaxTokenLifetime(), DefaultForeignLifetime)
}
