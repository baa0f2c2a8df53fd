package gateway

import (
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// Status describes a gateway at one moment, for readiness checks and metrics.
type Status struct {
	Cluster  string // the cluster's ID; empty before the first contact
	Instance string // see Config.Instance

	// Synced is true while the last sync is within Config.MaxStaleness.
	Synced bool
	// Refusing is true while the gateway refuses all tokens, because it fails closed or the cluster has no record of it.
	Refusing bool
	// OutageTenants is the number of tenants that it serves in outage mode although Refusing is true.
	OutageTenants int
	// Problem says why the gateway cannot sync or cannot confirm events. Otherwise it is empty.
	Problem string

	Epoch   uint64        // rises with each restore of the cluster
	Head    uint64        // the number of the gateway's latest event
	HeadAge time.Duration // since a node last confirmed Head; negative if none has

	Node         string // the URL of the node that the gateway syncs from
	Nodes        int    // the nodes that it knows
	FailingNodes int    // those whose last request failed

	Counts Counts
}

// Counts holds a gateway's metrics. The unsigned ones are totals since New, and the others are current values.
type Counts struct {
	Revocations  int // that the gateway holds, like the next three
	Issuers      int
	Keys         int // public keys
	APIKeys      int
	CachedTokens int64 // in the decision cache
	CacheBytes   int64 // of the decision cache
	Meters       int   // callers whose counts of calls are in memory

	Accepted      uint64
	AcceptedStale uint64 // tokens that were checked against stale data, with FailOpen
	CacheMisses   uint64 // tokens that were not in the decision cache
	Refused       map[Reason]uint64

	Polls          uint64 // sent to nodes
	Deltas         uint64 // incremental updates received
	Snapshots      uint64 // loaded
	BadAnswers     uint64 // invalid responses of nodes, which were discarded
	NodeSwitches   uint64
	GossipPolls    uint64 // polls that gossip has caused
	KeyRefreshes   uint64 // caused by unknown key IDs
	Introspections uint64 // of opaque tokens, through a node
}

// Status returns the gateway's current status.
func (g *Gateway) Status() Status {
	s := g.core.Status()

	failing := 0
	for _, node := range s.Nodes {
		if node.Failures > 0 {
			failing++
		}
	}

	return Status{
		Cluster:       s.Cluster,
		Instance:      s.Instance,
		Synced:        s.State == core.Synced,
		Refusing:      s.Refusing,
		OutageTenants: s.OutageTenants,
		Problem:       s.Problem,
		Epoch:         s.Epoch,
		Head:          s.Head,
		HeadAge:       time.Duration(s.HeadAgeMS) * time.Millisecond,
		Node:          s.Node,
		Nodes:         len(s.Nodes),
		FailingNodes:  failing,
		Counts:        Counts(s.Counts),
	}
}
