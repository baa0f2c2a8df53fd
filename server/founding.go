package server

import (
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm/state"
)

var errFounding = fmt.Errorf("%w: it has just created a cluster, and waits some seconds in case an older one lists it", cluster.ErrStale)

// isClaimable reports whether an older cluster can prove that this node is its member. With a sealing key in the data folder,
// the proof was lost with the disk. The setting peers has a comparison of its own.
func (s *Server) isClaimable() bool {
	return s.cfg.Seal.HasSource() && len(s.cfg.Peers) == 0
}

// waitToBeClaimed keeps a founder that has never been ready from serving, until an older cluster has had time to find it.
func (s *Server) waitToBeClaimed() {
	if s.isClaimable() && s.node.IsFounder() && s.addrs.ClusterAddr == "" {
		s.isFounding.Store(true)
		time.AfterFunc(cluster.ClaimWithin, func() { s.isFounding.Store(false) })
	}
}

// checkFence returns an error while this node's cluster may be a second one.
func (s *Server) checkFence() error {
	if err := s.rivals.Err(); err != nil {
		return err
	}
	if s.isFounding.Load() {
		return errFounding
	}
	return nil
}

// noteClaim stops this node from serving, also after a restart, if the claiming cluster is the one to keep.
func (s *Server) noteClaim(claim cluster.Claim, own *state.View) {
	if s.isClaimable() && yieldsTo(claim, own.Cluster(), len(own.Nodes())) && !s.rivals.hasYielded() {
		s.rivals.yieldAsMember(claim)
	}
}

// yieldsTo reports whether the founder of the cluster own, which has had so many members, gives way to a claim. A cluster that
// an operator has built up yields only to one with a leader, so that one forgotten disk cannot stop it.
func yieldsTo(claim cluster.Claim, own *state.Cluster, members int) bool {
	isOlder := own != nil && claim.CreatedAt < own.GetCreatedAt()
	isContinued := slices.Contains(own.GetAncestors(), claim.ClusterID)
	return isOlder && !isContinued && (members <= 1 || claim.HasLeader)
}

func (s *Server) newClusterCollector() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "keyraft_cluster_info", Help: "Always 1. The label names the cluster to which this node belongs.",
		ConstLabels: prometheus.Labels{"cluster_id": s.node.ClusterID()},
	}, func() float64 { return 1 })
}
