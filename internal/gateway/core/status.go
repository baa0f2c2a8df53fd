package core

import (
	"cmp"
	"time"
)

// Status describes a gateway's sync state, nodes and counters.
type Status struct {
	Cluster  string   `json:"cluster"` // empty before the first contact
	Instance string   `json:"instance"`
	Region   string   `json:"region,omitempty"`
	State    State    `json:"state"`
	FailMode FailMode `json:"fail_mode"`
	// Refusing is true while the gateway rejects all tokens, because it fails closed or the cluster has no record of it.
	Refusing bool `json:"refusing"`
	// OutageTenants is the number of tenants that it serves in outage mode although Refusing is true.
	OutageTenants int    `json:"outage_tenants,omitempty"`
	Epoch         uint64 `json:"epoch"`
	Head          uint64 `json:"head"`
	// HeadAgeMS is the time since a node last confirmed the head, or -1 if none has. MaxStalenessMS is its
	// limit.
	HeadAgeMS      int64 `json:"head_age_ms"`
	MaxStalenessMS int64 `json:"max_staleness_ms"`
	// BoundTokens is always "checked": tokens with cnf require proof of possession (RFC 8705, RFC 9449).
	BoundTokens   string       `json:"bound_tokens"`
	FromCacheFile bool         `json:"from_cache_file"` // loaded from the cache file and not yet confirmed by a node
	Node          string       `json:"node"`            // the node that the gateway syncs from
	Nodes         []NodeStatus `json:"nodes"`
	Problem       string       `json:"problem,omitempty"` // why the gateway cannot sync, or cannot confirm events
	Counts        Counts       `json:"counts"`
}

// State is the sync state of a gateway.
type State string

// States of the gateway's synchronization with the cluster. In Starting and StaleNow, the configured fail
// mode (open or closed) decides whether the gateway still accepts tokens.
const (
	Starting State = "starting" // no contact yet
	Synced   State = "synced"
	StaleNow State = "stale"
)

// NodeStatus is one node as this gateway sees it.
type NodeStatus struct {
	URL         string  `json:"url"`
	Region      string  `json:"region,omitempty"`
	RoundTripMS float64 `json:"round_trip_ms,omitempty"` // 0: not measured
	Following   bool    `json:"following"`
	FromGossip  bool    `json:"from_gossip,omitempty"`
	FromMembers bool    `json:"from_members,omitempty"` // discovered through a node's member list
	Failures    int     `json:"failures"`               // consecutive failures
	Problem     string  `json:"problem,omitempty"`
}

// Counts holds a gateway's metrics. The uint64 counters are totals since the start, and the other fields are
// current values.
type Counts struct {
	Revocations    int               `json:"revocations"`
	Issuers        int               `json:"issuers"`
	Keys           int               `json:"keys"`
	APIKeys        int               `json:"api_keys"`
	CachedTokens   int64             `json:"cached_tokens"`
	CacheBytes     int64             `json:"cache_bytes"`
	Meters         int               `json:"meters"` // callers whose counts are in memory
	Accepted       uint64            `json:"accepted"`
	AcceptedStale  uint64            `json:"looked_at_while_stale"` // with FailOpen: decided without a fresh head
	CacheMisses    uint64            `json:"cache_misses"`
	Refused        map[Reason]uint64 `json:"refused"`
	Polls          uint64            `json:"polls"`
	Deltas         uint64            `json:"deltas"`
	Snapshots      uint64            `json:"snapshots"`
	BadAnswers     uint64            `json:"bad_answers"`
	NodeSwitches   uint64            `json:"node_switches"`
	GossipPolls    uint64            `json:"gossip_polls"`
	KeyRefreshes   uint64            `json:"key_refreshes"`
	Introspections uint64            `json:"introspections"`
}

// Status returns the gateway's current status.
func (g *Gateway) Status() Status {
	v := g.view.Load()
	freshAt := g.freshAt.Load()
	now := g.cfg.Clock.Now()
	s := Status{
		Cluster: g.clusterID(), Instance: g.cfg.Instance, State: Starting, FailMode: g.cfg.FailMode, Region: g.cfg.Region,
		Epoch: v.epoch, Head: v.head, HeadAgeMS: -1, MaxStalenessMS: g.cfg.MaxStaleness.Milliseconds(),
		BoundTokens:   "checked",
		FromCacheFile: g.cached.Load() && !g.confirmed.Load(),
	}

	if freshAt != nil {
		age := g.cfg.Clock.elapsedSince(*freshAt, now)
		s.HeadAgeMS = age.Milliseconds()
		s.State = Synced
		if age > g.cfg.MaxStaleness || g.admission.Load() == expelled {
			s.State = StaleNow
		}
	}

	admission := g.admission.Load()
	recorded := admission == admitted || admission == resuming
	s.Refusing = s.State != Synced && g.cfg.FailMode == FailClosed || !recorded
	if s.Refusing {
		s.OutageTenants = g.countOutageTenants(now)
	}

	s.Node, s.Nodes = g.nodes.listStatus()
	if p := cmp.Or(g.problem.Load(), g.saveProblem.Load()); p != nil {
		s.Problem = *p
	}
	s.Counts = g.countsNow(v)
	return s
}

func (g *Gateway) countsNow(v *view) Counts {
	c := &g.counts
	issuers, keys := v.keys.count()
	out := Counts{
		Revocations: v.set.len(), Issuers: issuers, Keys: keys, APIKeys: v.keys.apiKeys.count,
		CachedTokens: g.cache.entries.Load(), CacheBytes: g.cache.bytes.Load(), Meters: g.ledger.countMeters(),
		Accepted: c.accepted.Load(), AcceptedStale: c.open.Load(), CacheMisses: c.misses.Load(),
		Refused: make(map[Reason]uint64), Polls: c.polls.Load(), Deltas: c.pages.Load(), Snapshots: c.snapshots.Load(),
		BadAnswers: c.badAnswers.Load(), NodeSwitches: c.switches.Load(), GossipPolls: c.hints.Load(),
		KeyRefreshes: c.keyRefreshes.Load(), Introspections: c.introspections.Load(),
	}
	for reason, n := range c.refused {
		out.Refused[reason] = n.Load()
	}
	return out
}

// IsFresh reports whether the last successful sync is within Config.MaxStaleness.
func (g *Gateway) IsFresh() bool {
	freshAt := g.freshAt.Load()
	return freshAt != nil && g.cfg.Clock.isWithin(*freshAt, g.cfg.Clock.Now(), g.cfg.MaxStaleness)
}

// HeadAge returns the time since the last successful sync, or false if there has been none.
func (g *Gateway) HeadAge() (time.Duration, bool) {
	freshAt := g.freshAt.Load()
	if freshAt == nil {
		return 0, false
	}
	return g.cfg.Clock.elapsedSince(*freshAt, g.cfg.Clock.Now()), true
}
