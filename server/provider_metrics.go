package server

import "github.com/prometheus/client_golang/prometheus"

// providerMetrics exports the results of logins at identity providers.
type providerMetrics struct{ services *Services }

var descProviderLogins = prometheus.NewDesc("keyraft_provider_logins_total",
	"Logins at identity providers, by result.", []string{"tenant", "provider", "result"}, nil)

// Describe sends the descriptor of the counter to Prometheus.
func (providerMetrics) Describe(to chan<- *prometheus.Desc) { to <- descProviderLogins }

// Collect sends both counts of every provider, even if they are zero, so that the first failures show as a rise.
func (m providerMetrics) Collect(to chan<- prometheus.Metric) {
	v := m.services.node.LocalView()
	for _, tenant := range v.Tenants() {
		for _, p := range v.IdentityProviders(tenant.GetId()) {
			accepted, failed := m.services.broker.LoginCounts(p)
			to <- prometheus.MustNewConstMetric(descProviderLogins, prometheus.CounterValue, float64(accepted), tenant.GetId(), p.GetName(), "ok")
			to <- prometheus.MustNewConstMetric(descProviderLogins, prometheus.CounterValue, float64(failed), tenant.GetId(), p.GetName(), "failed")
		}
	}
}
