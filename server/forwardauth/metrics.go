package forwardauth

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/valyala/fasthttp"
	"github.com/valyala/fasthttp/fasthttpadaptor"

	"github.com/keyraft/keyraft/sdk/gateway"
)

// metrics serves the gateway's Prometheus metrics from a private registry. It records durations itself and
// reads all other values from the gateway's status on each scrape.
type metrics struct {
	handler  fasthttp.RequestHandler
	duration *prometheus.HistogramVec
	accepted prometheus.Observer // the series of duration for accepted requests
	series   []series
	refused  *prometheus.Desc
	status   func() gateway.Status
}

type series struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(*gateway.Status) float64
}

func newMetrics(status func() gateway.Status, more []prometheus.Collector) (*metrics, error) {
	m := &metrics{
		status: status,
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "keyraft_gateway_validate_seconds", Help: "Time to validate a token, by result.",
			Buckets: []float64{1e-6, 5e-6, 2.5e-5, 1e-4, 2.5e-4, 1e-3, 5e-3, 2.5e-2, .1, .5, 2.5},
		}, []string{"result"}),
		refused: prometheus.NewDesc("keyraft_gateway_refused_total", "Tokens refused, by reason.", []string{"reason"}, nil),
		series:  allSeries(),
	}
	m.accepted = m.duration.WithLabelValues("accepted")
	registry := prometheus.NewRegistry()
	own := []prometheus.Collector{m, m.duration, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{})}
	for _, c := range append(own, more...) {
		if err := registry.Register(c); err != nil {
			return nil, fmt.Errorf("forwardauth: register metrics: %w", err)
		}
	}
	m.handler = fasthttpadaptor.NewFastHTTPHandler(promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	return m, nil
}

func (m *metrics) serve(c *fasthttp.RequestCtx) { m.handler(c) }

// observeAcceptance records the duration of a validation that accepted the request.
func (m *metrics) observeAcceptance(took time.Duration) { m.accepted.Observe(took.Seconds()) }

// observeRefusal records the duration of a validation that refused the request.
func (m *metrics) observeRefusal(reason gateway.Reason, took time.Duration) {
	m.duration.WithLabelValues(string(reason)).Observe(took.Seconds())
}

// Describe sends the descriptors of the gateway's metrics to Prometheus.
func (m *metrics) Describe(to chan<- *prometheus.Desc) {
	for _, s := range m.series {
		to <- s.desc
	}
	to <- m.refused
}

// Collect sends the current values of the gateway's metrics to Prometheus.
func (m *metrics) Collect(to chan<- prometheus.Metric) {
	st := m.status()
	for _, s := range m.series {
		to <- prometheus.MustNewConstMetric(s.desc, s.kind, s.value(&st))
	}
	for reason, n := range st.Counts.Refused {
		to <- prometheus.MustNewConstMetric(m.refused, prometheus.CounterValue, float64(n), string(reason))
	}
}

func allSeries() []series {
	one := func(name, help string, kind prometheus.ValueType, value func(*gateway.Status) float64) series {
		return series{prometheus.NewDesc("keyraft_gateway_"+name, help, nil, nil), kind, value}
	}
	const gauge, counter = prometheus.GaugeValue, prometheus.CounterValue
	return []series{
		one("head", "Highest event sequence number that this gateway has applied.", gauge, func(s *gateway.Status) float64 { return float64(s.Head) }),
		one("epoch", "Epoch of the head.", gauge, func(s *gateway.Status) float64 { return float64(s.Epoch) }),
		one("head_age_seconds", "Time since a node last confirmed the head; -1 if none has.", gauge, func(s *gateway.Status) float64 {
			if s.HeadAgeMS < 0 {
				return -1
			}
			return float64(s.HeadAgeMS) / 1000
		}),
		one("max_staleness_seconds", "Age of the head at which the fail mode takes effect.", gauge, func(s *gateway.Status) float64 { return float64(s.MaxStalenessMS) / 1000 }),
		one("nodes", "Nodes that this gateway knows.", gauge, func(s *gateway.Status) float64 { return float64(len(s.Nodes)) }),
		one("nodes_failing", "Known nodes whose last request failed.", gauge, countFailing),
		one("refusing", "1 while every token is refused (failing closed).", gauge, func(s *gateway.Status) float64 { return boolToFloat(s.Refusing) }),
		one("synced", "1 while the age of the head is within the staleness limit.", gauge, func(s *gateway.Status) float64 { return boolToFloat(s.State == gateway.Synced) }),
		one("revocations", "Live revocations.", gauge, func(s *gateway.Status) float64 { return float64(s.Counts.Revocations) }),
		one("keys", "Verification keys.", gauge, func(s *gateway.Status) float64 { return float64(s.Counts.Keys) }),
		one("api_keys", "API keys that the gateway holds.", gauge, func(s *gateway.Status) float64 { return float64(s.Counts.APIKeys) }),
		one("cached_tokens", "Tokens in the decision cache.", gauge, func(s *gateway.Status) float64 { return float64(s.Counts.CachedTokens) }),
		one("cache_bytes", "Bytes of the decision cache.", gauge, func(s *gateway.Status) float64 { return float64(s.Counts.CacheBytes) }),
		one("accepted_total", "Tokens accepted.", counter, func(s *gateway.Status) float64 { return float64(s.Counts.Accepted) }),
		one("stale_decisions_total", "Tokens validated without a fresh head (failing open).", counter, func(s *gateway.Status) float64 { return float64(s.Counts.AcceptedStale) }),
		one("cache_misses_total", "Tokens that were not in the decision cache.", counter, func(s *gateway.Status) float64 { return float64(s.Counts.CacheMisses) }),
		one("polls_total", "Polls of nodes.", counter, func(s *gateway.Status) float64 { return float64(s.Counts.Polls) }),
		one("deltas_total", "Deltas applied.", counter, func(s *gateway.Status) float64 { return float64(s.Counts.Deltas) }),
		one("snapshots_total", "Snapshots loaded.", counter, func(s *gateway.Status) float64 { return float64(s.Counts.Snapshots) }),
		one("bad_answers_total", "Invalid node responses that were discarded.", counter, func(s *gateway.Status) float64 { return float64(s.Counts.BadAnswers) }),
		one("node_switches_total", "Switches to another node.", counter, func(s *gateway.Status) float64 { return float64(s.Counts.NodeSwitches) }),
		one("gossip_polls_total", "Polls triggered by gossip.", counter, func(s *gateway.Status) float64 { return float64(s.Counts.GossipPolls) }),
		one("key_refreshes_total", "Key refreshes triggered by an unknown kid.", counter, func(s *gateway.Status) float64 { return float64(s.Counts.KeyRefreshes) }),
		one("introspections_total", "Introspection requests sent to nodes.", counter, func(s *gateway.Status) float64 { return float64(s.Counts.Introspections) }),
	}
}

func countFailing(s *gateway.Status) (count float64) {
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
