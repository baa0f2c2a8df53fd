package gatewayserver

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/valyala/fasthttp"
	"github.com/valyala/fasthttp/fasthttpadaptor"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// metrics serves the gateway's Prometheus metrics from a private registry. It records durations itself and
// reads all other values from the gateway's status on each scrape.
type metrics struct {
	handler  fasthttp.RequestHandler
	duration *prometheus.HistogramVec
	accepted prometheus.Observer // the series of duration for accepted requests
	refused  *prometheus.Desc
	apis     *apiMetrics
	status   func() core.Status
}

func newMetrics(cfg *Config) (*metrics, error) {
	m := &metrics{
		status: cfg.Status,
		apis:   newAPIMetrics(cfg.FindAPI),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "keyraft_gateway_validate_seconds", Help: "Time to validate a token, by result.",
			Buckets: []float64{1e-6, 5e-6, 2.5e-5, 1e-4, 2.5e-4, 1e-3, 5e-3, 2.5e-2, .1, .5, 2.5},
		}, []string{"result"}),
		refused: prometheus.NewDesc("keyraft_gateway_refused_total", "Tokens refused, by reason.", []string{"reason"}, nil),
	}
	m.accepted = m.duration.WithLabelValues("accepted")
	registry := prometheus.NewRegistry()
	own := []prometheus.Collector{
		m, m.duration, m.apis, cfg.AccessLog.newDroppedMetric(),
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	}
	for _, c := range append(own, cfg.Collectors...) {
		if err := registry.Register(c); err != nil {
			return nil, fmt.Errorf("gateway: register metrics: %w", err)
		}
	}
	m.handler = fasthttpadaptor.NewFastHTTPHandler(promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	return m, nil
}

func (m *metrics) serve(c *fasthttp.RequestCtx) { m.handler(c) }

// observeAcceptance records the duration of a validation that accepted the request.
func (m *metrics) observeAcceptance(took time.Duration) { m.accepted.Observe(took.Seconds()) }

// observeRefusal records the duration of a validation that refused the request.
func (m *metrics) observeRefusal(reason core.Reason, took time.Duration) {
	m.duration.WithLabelValues(string(reason)).Observe(took.Seconds())
}

// Describe sends the descriptors of the gateway's metrics to Prometheus.
func (m *metrics) Describe(to chan<- *prometheus.Desc) {
	for _, metric := range statusMetrics(&core.Status{}) {
		to <- metric.Desc()
	}
	to <- m.refused
}

// Collect sends the current values of the gateway's metrics to Prometheus.
func (m *metrics) Collect(to chan<- prometheus.Metric) {
	st := m.status()
	for _, metric := range statusMetrics(&st) {
		to <- metric
	}
	for reason, n := range st.Counts.Refused {
		to <- prometheus.MustNewConstMetric(m.refused, prometheus.CounterValue, float64(n), string(reason))
	}
}

func statusMetrics(s *core.Status) []prometheus.Metric {
	metric := func(name, help string, kind prometheus.ValueType, value float64) prometheus.Metric {
		return prometheus.MustNewConstMetric(prometheus.NewDesc("keyraft_gateway_"+name, help, nil, nil), kind, value)
	}

	headAge := float64(s.HeadAgeMS) / 1000
	if s.HeadAgeMS < 0 {
		headAge = -1
	}

	const gauge, counter = prometheus.GaugeValue, prometheus.CounterValue
	return []prometheus.Metric{
		metric("head", "Highest event sequence number that this gateway has applied.", gauge, float64(s.Head)),
		metric("epoch", "Epoch of the head.", gauge, float64(s.Epoch)),
		metric("head_age_seconds", "Time since a node last confirmed the head; -1 if none has.", gauge, headAge),
		metric("max_staleness_seconds", "Age of the head at which the fail mode takes effect.", gauge, float64(s.MaxStalenessMS)/1000),
		metric("nodes", "Nodes that this gateway knows.", gauge, float64(len(s.Nodes))),
		metric("nodes_failing", "Known nodes whose last request failed.", gauge, countFailing(s)),
		metric("refusing", "1 while every token is refused (failing closed).", gauge, boolToFloat(s.Refusing)),
		metric("outage_tenants", "Tenants that are served in outage mode while all others are refused.", gauge, float64(s.OutageTenants)),
		metric("synced", "1 while the age of the head is within the staleness limit.", gauge, boolToFloat(s.State == core.Synced)),
		metric("revocations", "Live revocations.", gauge, float64(s.Counts.Revocations)),
		metric("keys", "Verification keys.", gauge, float64(s.Counts.Keys)),
		metric("api_keys", "API keys that the gateway holds.", gauge, float64(s.Counts.APIKeys)),
		metric("meters", "Callers whose counts are in memory.", gauge, float64(s.Counts.Meters)),
		metric("cached_tokens", "Tokens in the decision cache.", gauge, float64(s.Counts.CachedTokens)),
		metric("cache_bytes", "Bytes of the decision cache.", gauge, float64(s.Counts.CacheBytes)),
		metric("accepted_total", "Tokens accepted.", counter, float64(s.Counts.Accepted)),
		metric("stale_decisions_total", "Tokens validated without a fresh head (failing open).", counter, float64(s.Counts.AcceptedStale)),
		metric("cache_misses_total", "Tokens that were not in the decision cache.", counter, float64(s.Counts.CacheMisses)),
		metric("polls_total", "Polls of nodes.", counter, float64(s.Counts.Polls)),
		metric("deltas_total", "Deltas applied.", counter, float64(s.Counts.Deltas)),
		metric("snapshots_total", "Snapshots loaded.", counter, float64(s.Counts.Snapshots)),
		metric("bad_answers_total", "Invalid node responses that were discarded.", counter, float64(s.Counts.BadAnswers)),
		metric("node_switches_total", "Switches to another node.", counter, float64(s.Counts.NodeSwitches)),
		metric("gossip_polls_total", "Polls triggered by gossip.", counter, float64(s.Counts.GossipPolls)),
		metric("key_refreshes_total", "Key refreshes triggered by a token that no known key verifies.", counter, float64(s.Counts.KeyRefreshes)),
		metric("introspections_total", "Introspection requests sent to nodes.", counter, float64(s.Counts.Introspections)),
	}
}

func countFailing(s *core.Status) (count float64) {
	for i := range s.Nodes {
		if s.Nodes[i].Failures > 0 {
			count++
		}
	}
	return count
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
