package main

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	metrics "github.com/hashicorp/go-metrics/compat"
	"github.com/prometheus/client_golang/prometheus"
)

// collectLibraryMetrics returns the metrics of raft, raft-boltdb and memberlist. These libraries share one
// global sink, so call it once before any of them starts. They reach it through the package compat, which picks one of
// two implementations by a build tag. A sink that is set in the other one gets nothing.
func collectLibraryMetrics() (prometheus.Collector, error) {
	sink := &librarySink{series: map[string]*librarySeries{}}
	c := metrics.DefaultConfig("")
	c.EnableHostname = false
	c.EnableRuntimeMetrics = false // they have their own collector
	if _, err := metrics.NewGlobal(c, sink); err != nil {
		return nil, fmt.Errorf("set up the series of raft: %w", err)
	}
	return sink, nil
}

// librarySink exports go-metrics series to Prometheus. It stores sums and counts but no quantiles, because
// computing those takes a tenth of the time of a Raft write. Important latencies have their own histograms.
// It is safe for concurrent use.
type librarySink struct {
	mu     sync.RWMutex // guards the map, not its values
	series map[string]*librarySeries
}

// librarySeries holds the current value of one metric series in a librarySink.
type librarySeries struct {
	desc    *prometheus.Desc
	kind    prometheus.ValueType // Untyped marks a sample, exported as a summary
	labels  []string
	mu      sync.Mutex // guards the rest
	value   float64
	count   uint64
	touched time.Time
}

// librarySeriesTTL is how long a go-metrics gauge or summary is still exported to Prometheus after its last
// update. This removes, for example, the series of a node that has left. Counters never expire.
const librarySeriesTTL = time.Minute

var (
	_ metrics.MetricSink   = (*librarySink)(nil)
	_ prometheus.Collector = (*librarySink)(nil)
)

// SetGauge sets the gauge named by key to v.
func (s *librarySink) SetGauge(key []string, v float32) { s.SetGaugeWithLabels(key, v, nil) }

// SetGaugeWithLabels sets the gauge with the given key and labels to v.
func (s *librarySink) SetGaugeWithLabels(key []string, v float32, labels []metrics.Label) {
	s.findOrCreate(prometheus.GaugeValue, key, labels).set(float64(v), false)
}

// EmitKey implements metrics.MetricSink. It does nothing, because events are not exported.
func (s *librarySink) EmitKey([]string, float32) {}

// IncrCounter adds v to the counter named by key.
func (s *librarySink) IncrCounter(key []string, v float32) { s.IncrCounterWithLabels(key, v, nil) }

// IncrCounterWithLabels adds v to the counter with the given key and labels.
func (s *librarySink) IncrCounterWithLabels(key []string, v float32, labels []metrics.Label) {
	s.findOrCreate(prometheus.CounterValue, key, labels).set(float64(v), true)
}

// AddSample records the observation v in the summary (sum and count) named by key.
func (s *librarySink) AddSample(key []string, v float32) { s.AddSampleWithLabels(key, v, nil) }

// AddSampleWithLabels records the observation v in the summary with the given key and labels.
func (s *librarySink) AddSampleWithLabels(key []string, v float32, labels []metrics.Label) {
	if slices.Equal(key, voteKey) && isInPreVote() {
		key = preVoteKey
	}
	s.findOrCreate(prometheus.UntypedValue, key, labels).set(float64(v), true)
}

var (
	voteKey    = []string{"raft", "rpc", "requestVote"}
	preVoteKey = []string{"raft", "rpc", "requestPreVote"}
)

// isInPreVote reports whether raft's handler of pre-votes is among the callers. Raft v1.7 reports them under the name of votes
// (hashicorp/raft #665), which would show elections that never took place.
func isInPreVote() bool {
	var callers [16]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers[:])])
	for {
		frame, more := frames.Next()
		if isHandler := strings.HasSuffix(frame.Function, "/raft.(*Raft).requestPreVote"); isHandler || !more {
			return isHandler
		}
	}
}

// findOrCreate returns the series for the metric name and labels, creating it if needed.
func (s *librarySink) findOrCreate(kind prometheus.ValueType, key []string, labels []metrics.Label) *librarySeries {
	var room [256]byte
	name := append(room[:0], byte(kind))
	for i, part := range key {
		if i > 0 {
			name = append(name, '_')
		}
		for j := range len(part) {
			name = append(name, metricByte(part[j]))
		}
	}
	id := name
	for _, l := range labels {
		id = append(append(append(append(id, 0), l.Name...), 0), l.Value...)
	}

	s.mu.RLock()
	found := s.series[string(id)]
	s.mu.RUnlock()
	if found != nil {
		return found
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if found := s.series[string(id)]; found != nil {
		return found
	}
	made := &librarySeries{kind: kind}
	var names []string
	for _, l := range labels {
		names = append(names, l.Name)
		made.labels = append(made.labels, strings.ToValidUTF8(l.Value, "?"))
	}
	made.desc = prometheus.NewDesc(string(name[1:]), "Metric reported by raft, raft-boltdb or memberlist.", names, nil)
	s.series[string(id)] = made
	return made
}

// metricByte returns c if it is allowed in a metric name, and an underscore otherwise.
func metricByte(c byte) byte {
	switch {
	case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == ':':
		return c
	default:
		return '_'
	}
}

func (s *librarySeries) set(v float64, add bool) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if add {
		v += s.value
	}
	s.value = v
	s.touched = now
	s.count++
}

// Describe implements prometheus.Collector. It sends nothing, because the series are not known in advance.
func (s *librarySink) Describe(chan<- *prometheus.Desc) {}

// Collect sends all series to Prometheus, after dropping gauges and summaries that are no longer updated.
func (s *librarySink) Collect(to chan<- prometheus.Metric) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, one := range s.series {
		one.mu.Lock()
		value := one.value
		count := one.count
		touched := one.touched
		one.mu.Unlock()
		if one.kind != prometheus.CounterValue && count > 0 && time.Since(touched) > librarySeriesTTL {
			delete(s.series, id)
			continue
		}
		if one.kind == prometheus.UntypedValue {
			to <- prometheus.MustNewConstSummary(one.desc, count, value, nil, one.labels...)
			continue
		}
		to <- prometheus.MustNewConstMetric(one.desc, one.kind, value, one.labels...)
	}
}
