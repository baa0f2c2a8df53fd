package fsm

// pauseForeignWebhooks disables the webhooks that another cluster's backup brings. That cluster may still run, as during a
// rehearsal, and its receivers would take this one's events for real.
func (r *restore) pauseForeignWebhooks() {
	if r.header.Cluster == r.running.Cluster().GetId() {
		return
	}

	for _, tenant := range r.backup.Tenants() {
		if r.continues(tenant.GetId()) { // it keeps the running cluster's webhooks
			continue
		}
		webhooks, err := r.backup.Webhooks(tenant.GetId())
		abortOn(err)
		for _, w := range webhooks {
			if !w.GetDisabled() {
				w.Disabled = true
				r.PutWebhook(w)
				r.warn("the webhook %s of the tenant %s is disabled, because the backup is another cluster's; enable it if this cluster replaces that one",
					w.GetName(), tenant.GetId())
			}
		}
	}
}
