package server

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/tenants/outage"
)

func (s *Services) newOutageGate() *outage.Gate {
	cfg := outage.Config{Node: s.node, CacheFor: s.cfg.Keys.JWKSMaxAge, Now: s.cfg.Now, Log: s.log}
	if s.cfg.Data != "" {
		cfg.Dir = filepath.Join(s.cfg.Data, "outage")
	}
	return outage.NewGate(cfg)
}

func (s *Server) outageStatus() outage.Status {
	return s.services.Outage.ReadStatus(context.Background())
}

// servesCutOff reports whether this node is of use although it has lost its leader. Public keys are not enough for one that
// has not rejoined since its start, or a rollout would take it for healthy and go on to the next voter.
func (s *Server) servesCutOff() bool {
	status := s.outageStatus()
	return (status.Publishes && s.node.HasRejoined() || status.Tenants > 0) && s.node.IsStranded() && s.checkPeersAsked() == nil
}

// issuesCutOff reports whether this node issues tokens although it has lost its leader.
func (s *Server) issuesCutOff() bool {
	return s.node.LocalView().UsesOutageMode() && s.node.IsStranded() && s.outageStatus().Tenants > 0
}

// checkOutage returns an error that says what outage mode does on this node, if the node is cut off.
func (s *Server) checkOutage() error {
	switch status := s.outageStatus(); {
	case status.Tenants > 0:
		return fmt.Errorf("this node is in outage mode and learns of no revocation: its data is %s old, tenants served: %d, the first bound ends in %s (docs/operate/runbooks/KeyraftOutageMode.md)",
			status.Age.Round(time.Second), status.Tenants, status.Left.Round(time.Second))
	case status.Err != nil && s.node.LocalView().UsesOutageMode():
		return fmt.Errorf("outage mode is not possible: %w", status.Err)
	}
	return nil
}

// logOutages logs when this node enters and leaves outage mode, since its audit log cannot. It returns when ctx ends.
func (s *Server) logOutages(ctx context.Context) {
	for served := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(5 * time.Second):
		}
		status := s.outageStatus()
		switch {
		case status.Tenants == served:
		case status.Tenants > 0:
			s.log.Warn("this node is cut off and serves in outage mode", "tenants", status.Tenants, "left", status.Left.Round(time.Second).String())
		default:
			s.log.Warn("outage mode has ended", "still_cut_off", s.node.IsCutOff())
		}
		served = status.Tenants
	}
}

func (s *Server) newOutageCollectors() []prometheus.Collector {
	return []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "keyraft_outage_tenants", Help: "Tenants that this node serves in outage mode now.",
		}, func() float64 { return float64(s.outageStatus().Tenants) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "keyraft_outage_remaining_seconds", Help: "Time until the first of their bounds ends; 0 outside outage mode.",
		}, func() float64 { return s.outageStatus().Left.Seconds() }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "keyraft_outage_requests_total", Help: "Token, introspection and userinfo requests that were decided in outage mode.",
		}, func() float64 { return float64(s.services.Outage.CountRequests()) }),
	}
}
