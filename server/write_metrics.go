package server

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/fsm/command"
)

// maxKind exceeds the number of every kind of command. The numbers have gaps.
const maxKind = 1024

// writeMetrics counts the Raft commands that this node's services propose, by kind. The zero value is ready
// to use.
type writeMetrics [maxKind]atomic.Uint64

func (w *writeMetrics) count(c command.Command) {
	if k := c.Kind(); k < maxKind {
		w[k].Add(1)
	}
}

// WriteCount returns how many commands of the given kind this node's services have submitted to Raft.
func (s *Services) WriteCount(kind command.Kind) uint64 { return s.writes[kind].Load() }

var descWrites = prometheus.NewDesc("keyraft_writes_total", "Commands that this node proposed for requests, by kind, regardless of the outcome.", []string{"kind"}, nil)

// Describe sends the descriptor of the Raft command counter to Prometheus.
func (w *writeMetrics) Describe(to chan<- *prometheus.Desc) { to <- descWrites }

// Collect sends the number of Raft commands that this node submitted, by kind, to Prometheus.
func (w *writeMetrics) Collect(to chan<- prometheus.Metric) {
	for k := range w {
		empty, err := command.New(command.Kind(k), command.Version)
		if err != nil {
			continue // there is no such kind
		}
		name := string(empty.ProtoReflect().Descriptor().Name())
		to <- prometheus.MustNewConstMetric(descWrites, prometheus.CounterValue, float64(w[k].Load()), name)
	}
}
