package server

import (
	"cmp"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/httpapi/gatewayapi"
)

// gatewayMetrics exports how far behind each gateway that polls this node is. For a gateway with several
// instances, it reports the worst value. An instance that stopped polling still counts while the cluster
// expects it to confirm revocations.
type gatewayMetrics struct {
	pollers *gatewayapi.Pollers
	head    func() uint64
}

var (
	descPollers   = prometheus.NewDesc("keyraft_poller_instances", "Gateway instances that poll this node, by gateway.", []string{"gateway"}, nil)
	descPollerAge = prometheus.NewDesc("keyraft_poller_head_age_seconds", "Time since the gateway last polled this node, which is the maximum age of its head.", []string{"gateway"}, nil)
	descPollerLag = prometheus.NewDesc("keyraft_poller_head_lag", "Events that the gateway has not acknowledged yet.", []string{"gateway"}, nil)
)

// newGatewayDelay returns the histogram of the time that events take to reach the gateways.
func newGatewayDelay() prometheus.Histogram {
	return prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "keyraft_gateway_reach_seconds", Help: "Time from an event at this node until a polling gateway acknowledges it.",
		Buckets: prometheus.ExponentialBuckets(0.0001, 2, 18), // 0.1 ms to 13 s
	})
}

// Describe sends the descriptors of the gateway lag metrics to Prometheus.
func (g *gatewayMetrics) Describe(to chan<- *prometheus.Desc) {
	to <- descPollers
	to <- descPollerAge
	to <- descPollerLag
}

// Collect sends each gateway's instance count, time since its last poll and event lag to Prometheus.
func (g *gatewayMetrics) Collect(to chan<- prometheus.Metric) {
	type worst struct {
		count    int
		age, lag float64
	}
	groups := map[string]worst{}
	head := g.head()
	for _, i := range g.pollers.LocalInstances() {
		if !i.Live {
			continue
		}
		w := groups[i.Gateway]
		w.count++
		w.age = max(w.age, float64(i.SeenMS)/1000)
		w.lag = max(w.lag, float64(head)-float64(min(i.Head, head)))
		groups[i.Gateway] = w
	}
	for id, w := range groups {
		id = cmp.Or(id, "operator")
		to <- prometheus.MustNewConstMetric(descPollers, prometheus.GaugeValue, float64(w.count), id)
		to <- prometheus.MustNewConstMetric(descPollerAge, prometheus.GaugeValue, w.age, id)
		to <- prometheus.MustNewConstMetric(descPollerLag, prometheus.GaugeValue, w.lag, id)
	}
}
