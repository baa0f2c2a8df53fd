package state

import "github.com/keyraft/keyraft/storage"

// DeletionRetention is how many seconds a Deletion stays in the store.
const DeletionRetention = 90 * 86_400

// DeletedUser is the kind of a user's Deletion.
const DeletedUser = "user"

// DeletedApplication is the kind of an application's Deletion.
const DeletedApplication = "application"

// LeftByAPI is the kind of a Deletion for a context or audiences that an API has given up.
const LeftByAPI = "left by api"

// Deletion returns what the last deletion of a record has left, or nil. It reads from disk.
func (v *View) Deletion(tenant, kind, id string) (*Deletion, error) {
	return rowAt(v, &Deletion{}, tableDeletions, tenant, kind, id)
}

// DeletedAt returns when the record was deleted, in Unix seconds, or 0 if d is nil.
func (d *Deletion) DeletedAt() int64 { return max(d.GetExpiresAt()-DeletionRetention, 0) }

// Deletion is like View.Deletion, but sees the batch's own writes.
func (b *Batch) Deletion(tenant, kind, id string) *Deletion {
	return readRecord[Deletion](b, storage.Key(tableDeletions, tenant, kind, id))
}

// PutDeletion writes what the deletion of a record leaves, and schedules its expiry.
func (b *Batch) PutDeletion(tenant, kind, id string, d *Deletion) {
	key := storage.Key(tableDeletions, tenant, kind, id)
	b.set(key, encode(d), nil)
	b.queueExpiry(d.GetExpiresAt(), key)
}

// ForgetDeletion removes what the deletion of a record has left.
func (b *Batch) ForgetDeletion(tenant, kind, id string) {
	b.delete(storage.Key(tableDeletions, tenant, kind, id))
}
