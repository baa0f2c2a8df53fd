package state

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/keyraft/keyraft/storage"
)

// ownerOf returns the tenant that owns a row, or "" if there is none. It is for tables whose keys do not
// start with the tenant. It calls get to read other rows that the row refers to.
func ownerOf(key, value []byte, get func(key []byte) ([]byte, error)) (string, error) {
	switch key[0] {
	case tableExpiry:
		return ownerOfQueued(key, get)
	case tableKeyManagerUses:
		return keyPart(key, 2), nil
	case tableKeyManagersByIssuer:
		return keyPart(key, 1), nil
	case tableConsumerKeys: // tenant/application/key
		owner, _, _ := strings.Cut(string(value), "/")
		return owner, nil
	case tableOpaque:
		t := &OpaqueToken{}
		if ParseOpaque(value, t) {
			return t.GetTenant(), nil
		}
	}

	m, err := TableByNumber(key[0]).DecodeRecord(value)
	if err != nil {
		return "", err
	}
	if e, ok := m.(*Event); ok && e.GetKind() == KindKeys { // stays, so that gateways learn of the tenant's deletion
		return "", nil
	}
	if owned, ok := m.(interface{ GetTenant() string }); ok {
		return owned.GetTenant(), nil
	}
	return "", fmt.Errorf("rows of shared table %#x have no tenant field", key[0])
}

func ownerOfQueued(key []byte, get func(key []byte) ([]byte, error)) (string, error) {
	if len(key) < 10 {
		return "", errors.New("the expiry queue is damaged")
	}
	row := key[9:]
	if bytes.IndexByte(tenantTables, row[0]) >= 0 {
		return keyPart(row, 0), nil
	}
	if row[0] != tableEvents {
		return "", nil
	}
	value, err := get(row)
	if errors.Is(err, storage.ErrNotFound) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return ownerOf(row, value, get)
}

// keyPart returns the string component of a storage key at index n, or "" if there is none.
func keyPart(key []byte, n int) (s string) {
	rest, ok := key[1:], true
	for ; n >= 0 && ok; n-- {
		s, rest, ok = storage.CutString(rest)
	}
	if !ok {
		return ""
	}
	return s
}

// SharedTableRows returns the keys of a tenant's rows in the tables that are not keyed by tenant. It scans up
// to limit rows, starting after the given key (nil for the beginning). last is the key to pass to the next
// call, or nil at the end.
func (v *View) SharedTableRows(tenant string, after []byte, limit int) (found [][]byte, last []byte, err error) {
	looked := 0
	for _, table := range sharedTables {
		lower := []byte{table}
		if after != nil {
			if after[0] != table {
				continue
			}
			lower = append(bytes.Clone(after), 0)
			after = nil
		}

		err = v.db.Scan(lower, []byte{table + 1}, func(key, value []byte) error {
			owner, err := ownerOf(key, value, v.db.Get)
			if err != nil {
				return err
			}
			if owner == tenant {
				found = append(found, bytes.Clone(key))
			}
			if looked++; looked >= limit {
				last = bytes.Clone(key)
				return storage.ErrStop
			}
			return nil
		})
		if err != nil || last != nil {
			return found, last, err
		}
	}
	return found, nil, nil
}

// ResourceCount is the number of resources of one kind, such as clients, in a tenant.
type ResourceCount struct {
	Name  string
	Count int
}

// CountResources counts a tenant's clients, users and other resources, up to limit of each kind.
func (v *View) CountResources(tenant string, limit int) ([]ResourceCount, error) {
	var out []ResourceCount
	for _, t := range tables {
		if t.resource == "" {
			continue
		}
		n, prefix := 0, storage.Key(t.Number, tenant)
		err := v.db.Scan(prefix, storage.PrefixEnd(prefix), func(_, _ []byte) error {
			if n++; n >= limit {
				return storage.ErrStop
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		if n > 0 {
			out = append(out, ResourceCount{t.resource, n})
		}
	}
	return out, nil
}

// TenantByHost returns the ID of the tenant that owns a host name, or "". host must be in lower case and have no
// port. It does not allocate if no tenant has a host name.
func (v *View) TenantByHost(host []byte) string {
	if len(host) > maxHost {
		return ""
	}
	var buf [maxHost + 3]byte
	key := append(buf[:0], tableHosts, byte(len(host)>>8), byte(len(host)))
	return getRecord[string](v, append(key, host...))
}

// maxHost is the maximum length of a host name (RFC 1035 §2.3.4).
const maxHost = 253

// PutHosts updates the host name index when a tenant changes from old to t.
func (b *Batch) PutHosts(old, t *Tenant) {
	for _, host := range old.GetHosts() {
		b.delete(storage.Key(tableHosts, host))
	}
	for _, host := range t.GetHosts() {
		b.set(storage.Key(tableHosts, host), []byte(t.GetId()), t.GetId())
	}
}

// HasResources reports whether a tenant has any clients, users or other resources.
func (b *Batch) HasResources(tenant string) (holds bool) {
	for _, t := range tables {
		if t.resource == "" {
			continue
		}
		prefix := storage.Key(t.Number, tenant)
		abortOn(b.w.Scan(prefix, storage.PrefixEnd(prefix), func(_, _ []byte) error {
			holds = true
			return storage.ErrStop
		}))
		if holds {
			return holds
		}
	}
	return false
}

// EraseTenant deletes up to limit rows of a tenant's data and returns how many it deleted. If settle is true,
// it skips the rows that are still needed to delete the tenant's OAuth clients at external key managers.
func (b *Batch) EraseTenant(tenant string, limit int, settle bool) int {
	var keys [][]byte
	stays := revocationKey(tenant, "", KindKeys, tenant, 0)
	erased := b.fronts.continueErasure(string(storage.AppendString(nil, tenant)))
	for _, table := range tenantTables {
		if len(keys) == limit {
			break
		}
		if settle && TableByNumber(table).owner == perTenantLate {
			continue
		}
		prefix := storage.Key(table, tenant)
		end := storage.PrefixEnd(prefix)
		front := end
		abortOn(b.w.Scan([]byte(max(erased.fronts[table], string(prefix))), end, func(key, _ []byte) error {
			if len(keys) == limit {
				front = bytes.Clone(key)
				return storage.ErrStop
			}
			if !bytes.Equal(key, stays) {
				keys = append(keys, bytes.Clone(key))
			}
			return nil
		}))
		erased.fronts[table] = string(front)
	}
	for _, key := range keys {
		b.delete(key)
	}
	return len(keys)
}

// EraseSharedTableRow deletes a row from a table that all tenants share, but only if the row belongs to the
// given tenant. It reports whether it deleted the row.
func (b *Batch) EraseSharedTableRow(tenant string, key []byte) bool {
	if len(key) == 0 || bytes.IndexByte(sharedTables, key[0]) < 0 {
		return false
	}

	value, ok := b.get(key)
	if !ok || must(ownerOf(key, value, b.w.Get)) != tenant {
		return false
	}

	b.delete(key)
	return true
}

// DeleteTenant removes a tenant's own row and its hosts.
func (b *Batch) DeleteTenant(t *Tenant) {
	b.fronts.erasure = nil
	b.PutHosts(t, nil)
	b.delete(storage.Key(tableTenants, t.GetId()))
}

// KindKeys is the event kind for a change to a tenant's published keys or enabled state. Only the latest
// event per tenant is stored.
const KindKeys = "keys"

// HasOtherTenants reports whether any tenant exists besides the default tenant.
func (v *View) HasOtherTenants() (further bool) {
	eachRecord(v, []byte{tableTenants}, func(t *Tenant) bool {
		further = t.GetId() != GlobalTenant
		return !further
	})
	return further
}

// DeletedTenants returns the IDs of the tenants whose deletion is in progress.
func (v *View) DeletedTenants() (ids []string) {
	eachRecord(v, []byte{tableTenants}, func(t *Tenant) bool {
		if t.GetDeletion() != nil {
			ids = append(ids, t.GetId())
		}
		return true
	})
	return ids
}

// TenantSlug reports whether s is a valid tenant name for URL paths. It must have 1 to 63 characters from
// a-z, 0-9, dash and dot, and must not be reserved. Dots are allowed because WSO2 names tenants by domain.
// Each label must start and end with a letter or digit.
func TenantSlug(s []byte) bool {
	switch string(s) {
	case GlobalTenant, "t", "admin", "api", "devportal", "gateway", "internal", "livez",
		"metrics", "oauth2", "readyz", "root", "system", "well-known", "carbon.super":
		return false
	}
	if len(s) > 63 {
		return false
	}
	for more := true; more; {
		var label []byte
		if label, s, more = bytes.Cut(s, []byte{'.'}); !slugLabel(label) {
			return false
		}
	}
	return true
}

// slugLabel reports whether s is a valid dot-separated label of a tenant name. It rejects the Punycode prefix
// "xn--", which could imitate another tenant in a browser.
func slugLabel(s []byte) bool {
	if len(s) == 0 || s[0] == '-' || s[len(s)-1] == '-' {
		return false
	}
	for _, b := range s {
		if (b < 'a' || b > 'z') && (b < '0' || b > '9') && b != '-' {
			return false
		}
	}
	return len(s) < 4 || string(s[:4]) != "xn--"
}

// OperatesCluster reports whether the tenant's administrators also have the privileges of cluster operators. Only the
// default tenant can enable this. It applies to all of them, because they can take over each other's accounts (ADR 23).
func (t *Tenant) OperatesCluster() bool {
	return t.GetId() == GlobalTenant && !t.GetDisabled() && t.GetSettings().GetOperatesCluster()
}

// GlobalTenant is the ID of the default tenant. Only its key managers can be made available to all tenants.
const GlobalTenant = "default"

// Tenant returns one tenant.
func (v *View) Tenant(id string) *Tenant {
	var buf [96]byte
	return getRecord[*Tenant](v, storage.AppendString(append(buf[:0], tableTenants), id))
}

// HasTenant reports whether a tenant exists. Caches use it to forget deleted tenants.
func (v *View) HasTenant(id string) bool {
	return v.Tenant(id) != nil
}

// Tenants returns all tenants, shortest ID first.
func (v *View) Tenants() []*Tenant { return allRecords[*Tenant](v, []byte{tableTenants}) }

// TenantsAfter returns up to limit tenants, starting after the given ID, which need not exist. IDs are
// ordered by length, then by their bytes.
func (v *View) TenantsAfter(after string, limit int) []*Tenant {
	var out []*Tenant
	it := treeOf(v).Root().Iterator()
	it.SeekLowerBound(storage.AppendString([]byte{tableTenants}, after))
	for key, got, ok := it.Next(); ok && len(out) < limit && key[0] == tableTenants; key, got, ok = it.Next() {
		if t := got.(*Tenant); t.GetId() != after {
			out = append(out, t)
		}
	}
	return out
}

// PutTenant writes one tenant.
func (b *Batch) PutTenant(t *Tenant) { b.put(storage.Key(tableTenants, t.GetId()), t) }

// NewTenantSettings returns the default settings of a tenant.
func NewTenantSettings() *TenantSettings { return &TenantSettings{RefuseUnknownScopes: true} }
