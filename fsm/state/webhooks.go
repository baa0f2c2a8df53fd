package state

import "github.com/keyraft/keyraft/storage"

// MaxWebhooks limits the webhooks of a tenant.
const MaxWebhooks = 100

// Webhook returns one webhook, or nil. It reads from disk.
func (v *View) Webhook(tenant, name string) (*Webhook, error) {
	return rowAt(v, &Webhook{}, tableWebhooks, tenant, name)
}

// Webhooks returns the webhooks of a tenant. It reads from disk.
func (v *View) Webhooks(tenant string) ([]*Webhook, error) {
	return scanRecords[Webhook](v.db.Scan, tableWebhooks, tenant)
}

// AllWebhooks returns the webhooks of all tenants. It reads from disk.
func (v *View) AllWebhooks() ([]*Webhook, error) {
	return scanRecords[Webhook](v.db.Scan, tableWebhooks)
}

// Webhook is View.Webhook, and sees the batch's own writes.
func (b *Batch) Webhook(tenant, name string) *Webhook {
	return readRecord[Webhook](b, storage.Key(tableWebhooks, tenant, name))
}

// CountWebhooks returns the number of a tenant's webhooks.
func (b *Batch) CountWebhooks(tenant string) int {
	return len(must(lastParts(b.w.Scan, tableWebhooks, "", MaxWebhooks, tenant)))
}

// PutWebhook writes a webhook.
func (b *Batch) PutWebhook(w *Webhook) {
	b.set(storage.Key(tableWebhooks, w.GetTenant(), w.GetName()), encode(w), nil)
}

// DeleteWebhook removes a webhook.
func (b *Batch) DeleteWebhook(w *Webhook) {
	b.delete(storage.Key(tableWebhooks, w.GetTenant(), w.GetName()))
}
