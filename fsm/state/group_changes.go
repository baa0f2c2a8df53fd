package state

import (
	"slices"

	"github.com/keyraft/keyraft/storage"
)

// Concerns reports whether the change takes users from this group, or brings them to it.
func (c *GroupChange) Concerns(group string) bool {
	return group != "" && (c.GetName() == group || c.GetNewName() == group)
}

// GroupChange returns the change that takes users from a group, or nil. It reads from disk.
func (v *View) GroupChange(tenant, group string) (*GroupChange, error) {
	return rowAt(v, &GroupChange{}, tableGroupChanges, tenant, group)
}

// GroupChangesIn returns the changes that are under way in a tenant. It reads from disk.
func (v *View) GroupChangesIn(tenant string) ([]*GroupChange, error) {
	return scanRecords[GroupChange](v.db.Scan, tableGroupChanges, tenant)
}

// GroupChanges returns the changes that are under way in all tenants but the deleted ones. It reads from disk.
func (v *View) GroupChanges() ([]*GroupChange, error) {
	all, err := scanRecords[GroupChange](v.db.Scan, tableGroupChanges)
	return slices.DeleteFunc(all, func(c *GroupChange) bool {
		t := v.Tenant(c.GetTenant())
		return t == nil || t.GetDeletion() != nil
	}), err
}

// GroupChange is like View.GroupChange, but sees the batch's own writes.
func (b *Batch) GroupChange(tenant, group string) *GroupChange {
	return readRecord[GroupChange](b, storage.Key(tableGroupChanges, tenant, group))
}

// GroupChangesIn is like View.GroupChangesIn, but sees the batch's own writes.
func (b *Batch) GroupChangesIn(tenant string) []*GroupChange {
	return must(scanRecords[GroupChange](b.w.Scan, tableGroupChanges, tenant))
}

// PutGroupChange stores the progress of a change.
func (b *Batch) PutGroupChange(c *GroupChange) {
	b.set(storage.Key(tableGroupChanges, c.GetTenant(), c.GetName()), encode(c), nil)
}

// DeleteGroupChange removes a change that is done.
func (b *Batch) DeleteGroupChange(c *GroupChange) {
	b.delete(storage.Key(tableGroupChanges, c.GetTenant(), c.GetName()))
}
