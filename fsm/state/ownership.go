package state

import (
	"strings"

	"github.com/keyraft/keyraft/storage"
)

// MaxOwnerships limits the ownership records of a tenant.
const MaxOwnerships = 10_000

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

// CountOwnerships returns the number of a tenant's ownership records.
func (b *Batch) CountOwnerships(tenant string) int {
	return len(must(lastParts(b.w.Scan, tableOwnerships, "", MaxOwnerships, tenant)))
}

// PutOwnership writes an ownership record.
func (b *Batch) PutOwnership(o *Ownership) {
	b.set(storage.Key(tableOwnerships, o.GetTenant(), o.GetName()), encode(o), nil)
}

// DeleteOwnership removes an ownership record.
func (b *Batch) DeleteOwnership(tenant, name string) {
	b.delete(storage.Key(tableOwnerships, tenant, name))
}
