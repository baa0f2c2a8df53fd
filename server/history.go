package server

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// lostHistoryAlarm is how long status and metrics report that the cluster has lost events.
const lostHistoryAlarm = 72 * time.Hour

// checkHistory returns an error if a gateway has recently shown that the cluster has lost events.
func (s *Server) checkHistory() error {
	cluster := s.node.LocalView().Cluster()
	loss := cluster.GetLostHistory()
	noticedAt := time.UnixMilli(loss.GetNoticedAt())
	if loss == nil || time.Since(noticedAt) > lostHistoryAlarm {
		return nil
	}
	return fmt.Errorf("the cluster has lost acknowledged writes: at %s, the gateway %s knew another history up to event %d; repeat recent revocations and deletions (docs/operate/runbooks/KeyraftHistoryLost.md)",
		noticedAt.UTC().Format(time.RFC3339), loss.GetGateway(), loss.GetSeq())
}

func (s *Server) newHistoryCollector() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "keyraft_history_lost", Help: "1 for three days after a gateway has shown that the cluster has lost events.",
	}, func() float64 {
		if s.checkHistory() != nil {
			return 1
		}
		return 0
	})
}
