package state

import (
	"math"
	"slices"

	"github.com/keyraft/keyraft/storage"
)

// IsDone reports whether the change has reached all subscribers.
func (c *APIChange) IsDone() bool { return c.GetStage() == APIChange_DONE }

// APIChange returns the change of an API that is under way, or nil. It reads from disk.
func (v *View) APIChange(tenant, api string) (*APIChange, error) {
	return rowAt(v, &APIChange{}, tableAPIChanges, tenant, api)
}

// APIChanges returns the changes that are under way in all tenants. It leaves out those of deleted tenants, which are erased with
// them. It reads from disk.
func (v *View) APIChanges() ([]*APIChange, error) {
	all, err := scanRecords[APIChange](v.db.Scan, tableAPIChanges)
	return slices.DeleteFunc(all, func(c *APIChange) bool {
		t := v.Tenant(c.GetTenant())
		return t == nil || t.GetDeletion() != nil
	}), err
}

// HasBatchesLeft reports whether a change has yet to reach some of a tenant's subscriptions, API keys or users. It reads from disk.
func (v *View) HasBatchesLeft(tenant string) (bool, error) {
	apis, err := v.lastParts(tableAPIChanges, "", 1, tenant)
	if err != nil || len(apis) > 0 {
		return len(apis) > 0, err
	}

	groups, err := v.GroupChangesIn(tenant)
	if err != nil || len(groups) > 0 {
		return len(groups) > 0, err
	}

	reviewed, err := v.APIKeyReviews(math.MaxInt)
	return slices.Contains(reviewed, tenant), err
}

// APIChange is like View.APIChange, but sees the batch's own writes.
func (b *Batch) APIChange(tenant, api string) *APIChange {
	return readRecord[APIChange](b, storage.Key(tableAPIChanges, tenant, api))
}

// APIChangesIn returns the changes that are under way in a tenant. It sees the batch's own writes.
func (b *Batch) APIChangesIn(tenant string) []*APIChange {
	return must(scanRecords[APIChange](b.w.Scan, tableAPIChanges, tenant))
}

// PutAPIChange stores the progress of a change.
func (b *Batch) PutAPIChange(c *APIChange) {
	b.set(storage.Key(tableAPIChanges, c.GetTenant(), c.GetApi()), encode(c), nil)
}

// DeleteAPIChange removes a change that is done.
func (b *Batch) DeleteAPIChange(c *APIChange) {
	b.delete(storage.Key(tableAPIChanges, c.GetTenant(), c.GetApi()))
}
