package state

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/internal/subscription"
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

// GlobalTenant is the ID of the default tenant. Only its key managers can be made available to all tenants.
const GlobalTenant = "default"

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

// Kinds of records that can depend on a key manager.
const (
	UseAPI          = "api"
	UseKey          = "key"          // an application key
	UseSubscription = "subscription" // or a block, of one of its clients
)

func useKey(id uint64, kind, tenant, target string) []byte {
	return storage.Key(tableKeyManagerUses, strconv.FormatUint(id, 10), kind, tenant, target)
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

// API returns one API, or nil.
func (v *View) API(tenant, name string) (*API, error) {
	return rowAt(v, &API{}, tableAPIs, tenant, name)
}

// ListAPIs returns up to limit APIs of a tenant, shortest name first, starting after the given name.
func (v *View) ListAPIs(tenant, after string, limit int) ([]*API, error) {
	return rowsAfter[API](v, tableAPIs, tenant, after, limit)
}

// API returns an API by name, or nil if it does not exist. It sees the batch's own writes.
func (b *Batch) API(tenant, name string) *API {
	return readRecord[API](b, storage.Key(tableAPIs, tenant, name))
}

// PutAPI writes an API and its key manager references. old is the previous record, or nil.
func (b *Batch) PutAPI(old, a *API) {
	b.releaseAPI(old)
	b.indexAudiences(old, a)
	b.indexScopes(old, a)
	b.indexBroughtAudiences(old, a)
	b.set(storage.Key(tableAPIs, a.GetTenant(), a.GetName()), encode(a), nil)
	for _, m := range a.GetKeyManagers() {
		b.UseKeyManager(m.GetId(), UseAPI, a.GetTenant(), a.GetName())
	}
}

// DeleteAPI removes an API.
func (b *Batch) DeleteAPI(a *API) {
	b.releaseAPI(a)
	b.indexAudiences(a, nil)
	b.indexScopes(a, nil)
	b.indexBroughtAudiences(a, nil)
	b.delete(storage.Key(tableAPIs, a.GetTenant(), a.GetName()))
}

func (b *Batch) releaseAPI(a *API) {
	for _, m := range a.GetKeyManagers() {
		b.ReleaseKeyManager(m.GetId(), UseAPI, a.GetTenant(), a.GetName())
	}
}

// rowIn reads a row from l's database snapshot and decodes it into the given message. table and parts form
// the row's key. It returns nil if the row does not exist.
func rowIn[T proto.Message](l *Log, into T, table byte, parts ...string) (T, error) {
	var none T
	raw, err := l.rows.Get(storage.Key(table, parts...))
	if errors.Is(err, storage.ErrNotFound) {
		return none, nil
	}
	if err != nil {
		return none, fmt.Errorf("row of table %#x: %w", table, err)
	}
	if err := decode(table, raw, into); err != nil {
		return none, l.rows.watch.note(err)
	}
	return into, nil
}

// liveRowIn is rowIn for a record that gateways keep. It is nil from the start of its tenant's deletion, which erases it
// without an event.
func liveRowIn[T proto.Message](l *Log, into T, table byte, tenant string, parts ...string) (none T, _ error) {
	t, err := rowIn(l, &Tenant{}, tableTenants, tenant)
	if t == nil || t.GetDeletion() != nil {
		return none, err
	}
	return rowIn(l, into, table, append([]string{tenant}, parts...)...)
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

// API returns what gateways have of an API in the database snapshot that l reads, or nil. One in the bin is disabled, so that no other
// API gets its requests.
func (l *Log) API(tenant, name string) (*API, error) {
	t, err := rowIn(l, &Tenant{}, tableTenants, tenant)
	if t == nil || t.GetDeletion() != nil {
		return nil, err
	}
	api, err := rowIn(l, &API{}, tableAPIs, tenant, name)
	if err != nil {
		return nil, err
	}
	if api != nil && !api.GetDeleting() { // gateways hear of a deletion once, before they lose its blocks
		return api, nil
	}

	deleted, err := binEntries(l.rows.Scan, tenant, BinAPI, name)
	return pickEntry(deleted, 0).AsDisabledAPI(), err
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
