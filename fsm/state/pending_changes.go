package state

import "github.com/keyraft/keyraft/storage"

// PendingChanges returns a tenant's client changes not yet sent to external key managers ("" = all tenants).
func (v *View) PendingChanges(tenant string) []*PendingChange {
	if tenant == "" {
		return allRecords[*PendingChange](v, []byte{tablePendingChanges})
	}
	return allRecords[*PendingChange](v, storage.Key(tablePendingChanges, tenant))
}

// PendingChange returns the change to an application's client not yet sent to its key manager, if any.
func (v *View) PendingChange(tenant, application, key string) *PendingChange {
	return getRecord[*PendingChange](v, storage.Key(tablePendingChanges, tenant, application, key))
}

// PutPendingChange queues a client change for an external key manager, replacing any for the same client.
func (b *Batch) PutPendingChange(e *PendingChange) {
	b.put(storage.Key(tablePendingChanges, e.GetTenant(), e.GetApplication(), e.GetKeyId()), e)
}

// DeletePendingChange removes a client change that was queued for an external key manager.
func (b *Batch) DeletePendingChange(tenant, application, key string) {
	b.delete(storage.Key(tablePendingChanges, tenant, application, key))
}
