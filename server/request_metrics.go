package server

import (
	"maps"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
)

// requestMetrics counts HTTP requests and token results. Counting is an atomic add without allocation; the
// Prometheus series are built at scrape time. Labels come from fixed sets: route patterns, statuses, grants
// and error codes.
type requestMetrics struct {
	mu      sync.Mutex // held while adding a series
	panics  atomic.Uint64
	seconds *prometheus.HistogramVec
	routes  atomic.Pointer[map[routeKey]*routeMetrics]
	tokens  atomic.Pointer[map[tokenKey]*atomic.Uint64]
}

type routeKey struct{ route, method string }

type tokenKey struct{ grant, result string }

// maxSeries limits the number of metric series, so that callers cannot exhaust memory.
const maxSeries = 1024

// routeBounds are the upper bounds of the latency buckets, in seconds.
var routeBounds = []float64{0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60}

type routeMetrics struct {
	statuses [600]atomic.Uint64
	seconds  prometheus.Observer // cached, to avoid a label lookup for each request
}

func newRequestMetrics(grants []oauth.GrantType) *requestMetrics {
	f := &requestMetrics{seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "keyraft_http_request_seconds", Help: "Time from receiving the complete request to the response.", Buckets: routeBounds,
	}, []string{"route", "method"})}
	f.routes.Store(&map[routeKey]*routeMetrics{})
	f.tokens.Store(&map[tokenKey]*atomic.Uint64{})
	for _, g := range grants {
		f.observeToken(g, "ok")
		f.tokenCounter(tokenKey{string(g), "ok"}).Store(0) // export the series from the start
	}
	return f
}

// observeToken counts a token request. It implements grants.Config.Observe.
func (f *requestMetrics) observeToken(grant oauth.GrantType, result string) {
	if c := f.tokenCounter(tokenKey{string(grant), result}); c != nil {
		c.Add(1)
	}
}

func (f *requestMetrics) tokenCounter(k tokenKey) *atomic.Uint64 {
	if c := (*f.tokens.Load())[k]; c != nil {
		return c
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return addSeries(&f.tokens, k, func() *atomic.Uint64 { return new(atomic.Uint64) })
}

// addSeries adds an entry for k to a copy-on-write map and returns it. It returns nil if the map is full.
func addSeries[K comparable, V any](at *atomic.Pointer[map[K]*V], k K, create func() *V) *V {
	old := *at.Load()
	if v := old[k]; v != nil || len(old) >= maxSeries {
		return v
	}
	next := maps.Clone(old)
	next[k] = create()
	at.Store(&next)
	return next[k]
}

// observeRequest records the status and latency of a request. It implements httpapi.Config.Observe.
func (f *requestMetrics) observeRequest(o httpapi.Observation) {
	if o.Panicked {
		f.panics.Add(1)
	}
	k := routeKey{o.Route, o.Method}
	r := (*f.routes.Load())[k]
	if r == nil {
		f.mu.Lock()
		r = addSeries(&f.routes, k, func() *routeMetrics {
			return &routeMetrics{seconds: f.seconds.WithLabelValues(k.route, k.method)}
		})
		f.mu.Unlock()
		if r == nil {
			return
		}
	}
	if o.Status > 0 && o.Status < len(r.statuses) {
		r.statuses[o.Status].Add(1)
	}
	r.seconds.Observe(max(o.Duration, 0).Seconds())
}

var (
	descRequests = prometheus.NewDesc("keyraft_http_requests_total",
		"HTTP responses by route, method and status.", []string{"route", "method", "status"}, nil)
	descPanics = prometheus.NewDesc("keyraft_http_panics_total", "Requests that were answered with 500 because their handler panicked.", nil, nil)
	descTokens = prometheus.NewDesc("keyraft_token_requests_total", "Requests at the token endpoint by grant and result.", []string{"grant", "result"}, nil)
)

// Describe sends the descriptors of the HTTP request and token metrics to Prometheus.
func (f *requestMetrics) Describe(to chan<- *prometheus.Desc) {
	to <- descRequests
	f.seconds.Describe(to)
	to <- descPanics
	to <- descTokens
}

// Collect sends the HTTP request counts and latencies, panic count and token results to Prometheus.
func (f *requestMetrics) Collect(to chan<- prometheus.Metric) {
	for k, r := range *f.routes.Load() {
		for status := range r.statuses {
			if n := r.statuses[status].Load(); n > 0 {
				to <- prometheus.MustNewConstMetric(descRequests, prometheus.CounterValue, float64(n), k.route, k.method, strconv.Itoa(status))
			}
		}
	}
	f.seconds.Collect(to)
	to <- prometheus.MustNewConstMetric(descPanics, prometheus.CounterValue, float64(f.panics.Load()))
	for k, n := range *f.tokens.Load() {
		to <- prometheus.MustNewConstMetric(descTokens, prometheus.CounterValue, float64(n.Load()), k.grant, k.result)
	}
}
