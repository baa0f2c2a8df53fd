package server

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/apis/counts"
)

func (s *Services) buildCounts() {
	s.Counts = counts.New(counts.Config{
		View: s.View, Propose: s.Propose, Now: s.cfg.Now, Ask: s.node.Ask,
		Leader: func() (string, bool, uint64) {
			status := s.node.Status()
			return status.LeaderID, status.LeaderID == s.node.ID(), status.Term
		},
	})
}

// transferLeader hands over once the leader has logged its counts. A leader that cannot write must still be able to hand over, and
// gateways then send their reports again.
func (s *Server) transferLeader(ctx context.Context, id string) error {
	brief, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := s.services.Counts.Flush(brief); err != nil {
		s.log.Info("the leader has not logged its counts before the handover", "error", err)
	}
	return s.node.TransferLeader(ctx, id)
}

var (
	apiCalls = prometheus.NewDesc("keyraft_api_calls_total",
		"Calls that gateways have reported, and this node has logged as the leader.", []string{"tenant", "api", "result"}, nil)
	apiFailedCalls = prometheus.NewDesc("keyraft_api_failed_calls_total",
		"The part of the accepted calls that Keyraft's own proxy could not send.", []string{"tenant", "api"}, nil)
	apiModelTokens = prometheus.NewDesc("keyraft_api_model_tokens_total",
		"Model tokens that gateways have reported, and this node has logged as the leader.", []string{"tenant", "api", "source"}, nil)
)

// usageCollector exports usage by API. It never names a consumer, of whom there can be any number.
type usageCollector struct{ services *Services }

// Describe implements prometheus.Collector.
func (usageCollector) Describe(out chan<- *prometheus.Desc) {
	out <- apiCalls
	out <- apiFailedCalls
	out <- apiModelTokens
}

// Collect implements prometheus.Collector.
func (c usageCollector) Collect(out chan<- prometheus.Metric) {
	for api, f := range c.services.Counts.ListLogged(c.services.node.LocalView()) {
		report := func(desc *prometheus.Desc, label string, n int64) {
			out <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(n), api.Tenant, api.Name, label)
		}
		report(apiCalls, "accepted", f.Accepted)
		report(apiCalls, "refused", f.Refused)
		report(apiCalls, "throttled", f.Throttled)
		out <- prometheus.MustNewConstMetric(apiFailedCalls, prometheus.CounterValue, float64(f.Failed), api.Tenant, api.Name)
		if f.ModelTokens > 0 {
			report(apiModelTokens, "stated", f.ModelTokens-f.EstimatedTokens)
			report(apiModelTokens, "estimated", f.EstimatedTokens)
		}
	}
}
