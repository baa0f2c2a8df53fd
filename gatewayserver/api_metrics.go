package gatewayserver

import (
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
)

// apiMetrics is the collector of the metrics by API. An API has series from its first call until it is deleted.
type apiMetrics struct {
	findAPI         func(tenant, name string) *match.API
	calls, failures *prometheus.Desc
	series          sync.Map  // from apiName to *apiSeries
	unknown         apiSeries // for the calls that belong to no API
}

type apiName struct{ tenant, name string }

type apiSeries struct {
	calls [5]atomic.Uint64 // by class of status, from 1xx

	hasBackend  atomic.Bool // the reverse proxy has passed a call on
	failures    atomic.Uint64
	backendWait prometheus.Histogram
}

func newAPIMetrics(findAPI func(tenant, name string) *match.API) *apiMetrics {
	return &apiMetrics{
		findAPI: findAPI,
		calls: prometheus.NewDesc("keyraft_gateway_calls_total",
			"Calls, by API and class of status.", []string{"tenant", "api", "class"}, nil),
		failures: prometheus.NewDesc("keyraft_gateway_backend_failures_total",
			"Calls that an API's backend has answered with 5xx, in part or not at all.", []string{"tenant", "api"}, nil),
	}
}

// count adds a call that has ended. api is nil if it belongs to none.
func (m *apiMetrics) count(api *match.API, in *inputs) {
	o, series := &in.outcome, m.findSeries(api)
	class := min(max(o.status/100, 1), len(series.calls)) // a backend may send any three digits
	series.calls[class-1].Add(1)

	// A sandbox that is switched off at night must wake nobody.
	if api == nil || o.sentAt.IsZero() || in.who.KeyType == core.KeyTypeSandbox {
		return
	}
	if !series.hasBackend.Load() {
		series.hasBackend.Store(true)
	}
	series.backendWait.Observe(o.backendWait.Seconds())
	if o.hasBackendFailed {
		series.failures.Add(1)
	}
}

func (m *apiMetrics) findSeries(api *match.API) *apiSeries {
	if api == nil {
		return &m.unknown
	}
	if series, found := m.series.Load(apiName{api.Tenant, api.Name}); found {
		return series.(*apiSeries)
	}

	backendWait := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "keyraft_gateway_backend_seconds", Help: "Time until an API's backend has sent its headers.",
		ConstLabels: prometheus.Labels{"tenant": api.Tenant, "api": api.Name},
		Buckets:     []float64{.005, .025, .1, .25, .5, 1, 2.5, 10, 30, 120, 600},
	})
	series, _ := m.series.LoadOrStore(apiName{api.Tenant, api.Name}, &apiSeries{backendWait: backendWait})
	return series.(*apiSeries)
}

// Describe sends nothing, because the histograms come and go.
func (*apiMetrics) Describe(chan<- *prometheus.Desc) {}

// Collect sends the series of the APIs that still exist, and forgets the others.
func (m *apiMetrics) Collect(to chan<- prometheus.Metric) {
	m.collectSeries(to, apiName{}, &m.unknown)
	for key, series := range m.series.Range {
		api := key.(apiName)
		if m.findAPI(api.tenant, api.name) == nil {
			m.series.Delete(key)
			continue
		}
		m.collectSeries(to, api, series.(*apiSeries))
	}
}

// collectSeries also sends the counters that are 0, or Prometheus would miss their first increase.
func (m *apiMetrics) collectSeries(to chan<- prometheus.Metric, api apiName, series *apiSeries) {
	for i := range series.calls {
		class := strconv.Itoa(i+1) + "xx"
		to <- prometheus.MustNewConstMetric(m.calls, prometheus.CounterValue, float64(series.calls[i].Load()), api.tenant, api.name, class)
	}
	if series.hasBackend.Load() {
		to <- prometheus.MustNewConstMetric(m.failures, prometheus.CounterValue, float64(series.failures.Load()), api.tenant, api.name)
		to <- series.backendWait
	}
}
