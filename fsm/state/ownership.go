package state

import (
	"strings"

	"github.com/keyraft/keyraft/storage"
)

// Limits of the ownership records of a tenant.
const (
	MaxOwnerships         = 100_000
	MaxOwnershipsAtLevel1 = 10_000
)

// IsOwnershipOfAPI reports whether the ownership record of this name belongs to an API.
func IsOwnershipOfAPI(name string) bool { return strings.HasPrefix(name, "API/") }

// Ownership returns one ownership record, or nil. It reads from disk.
func (v *View) Ownership(tenant, name string) (*Ownership, error) {
	return rowAt(v, &Ownership{}, tableOwnerships, tenant, name)
}

// Ownership returns one ownership record, or nil if there is none.
func (b *Batch) Ownership(tenant, name string) *Ownership {
	return readRecord[Ownership](b, storage.Key(tableOwnerships, tenant, name))
}

// HasRoomForOwnership reports whether a tenant may get another ownership record.
func (b *Batch) HasRoomForOwnership(tenant string) bool {
	if b.Counters().Level < 2 {
		return b.countOwnerships(tenant) < MaxOwnershipsAtLevel1
	}
	return b.countOwnerships(tenant) < MaxOwnerships
}

// countOwnerships goes through the records only if they are from level 1, or from a backup of it, and none has come or gone since.
func (b *Batch) countOwnerships(tenant string) uint64 {
	if count := readRecord[OwnershipCount](b, storage.Key(tableOwnershipCounts, tenant)); count != nil {
		return count.GetRecords()
	}
	return uint64(len(must(lastParts(b.w.Scan, tableOwnerships, "", MaxOwnerships, tenant))))
}

func (b *Batch) setOwnershipCount(tenant string, records uint64) {
	b.set(storage.Key(tableOwnershipCounts, tenant), encode(&OwnershipCount{Records: records}), nil)
}

// PutOwnership writes an ownership record.
func (b *Batch) PutOwnership(o *Ownership) {
	if b.Counters().Level >= 2 && b.Ownership(o.GetTenant(), o.GetName()) == nil {
		b.setOwnershipCount(o.GetTenant(), b.countOwnerships(o.GetTenant())+1)
	}
	b.set(storage.Key(tableOwnerships, o.GetTenant(), o.GetName()), encode(o), nil)
}

// DeleteOwnership removes an ownership record, which must exist.
func (b *Batch) DeleteOwnership(tenant, name string) {
	if b.Counters().Level >= 2 {
		b.setOwnershipCount(tenant, b.countOwnerships(tenant)-1)
	}
	b.delete(storage.Key(tableOwnerships, tenant, name))
}

// FindOwnerships runs q on the names and owners of a tenant's ownership records.
func (v *View) FindOwnerships(tenant string, q Query) (found []*Ownership, next string, err error) {
	return findRows[Ownership](v, tableOwnerships, tenant, q, q.Search.inFields(&Ownership{}, "name", "owner"))
}
