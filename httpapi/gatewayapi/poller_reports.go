package gatewayapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
)

// TopicPollers is the topic of node-to-node queries for the status of a node's gateways. Pollers.HandleQuery
// handles it.
const TopicPollers = "gateways"

const (
	maxQueryBytes  = 4 << 10
	maxReportBytes = 8 << 20
	// maxHold limits how long a node delays its report to wait for acknowledgements.
	maxHold     = 2 * time.Second
	nodeTimeout = time.Second // added to the wait before a node counts as unreachable
)

// statusQuery asks a node for the polls that it has seen. If Seq is set, the node waits up to WaitMS for the
// tenant's gateways to acknowledge that event.
type statusQuery struct {
	Tenant string `json:"tenant,omitempty"`
	Epoch  uint64 `json:"epoch,omitempty"`
	Seq    uint64 `json:"seq,omitempty"`
	Hash   []byte `json:"hash,omitempty"` // of the event span at Seq
	WaitMS int64  `json:"wait_ms,omitempty"`
	For    string `json:"for,omitempty"`    // a node that the sender cannot reach; the receiver passes the query on
	Outage bool   `json:"outage,omitempty"` // the event concerns a tenant in outage mode
}

// report is a node's answer to a statusQuery. Times are ages in milliseconds, so that nodes need not compare
// clocks.
type report struct {
	Items []instanceStatus `json:"items"`
	// Lacks means that the node did not have the query's event before it listed the items. It may still give
	// gateways data without that event, and their numbers may belong to another history.
	Lacks bool `json:"lacks,omitempty"`
	// KnownMS says how far back the items go.
	KnownMS int64 `json:"known_ms,omitempty"`
	// Persisted answers statusQuery.Outage: the node never serves without the event again, even after a crash.
	Persisted bool `json:"persisted,omitempty"`
	// SilentMS is a leader's answer to it: the ages of PollersConfig.LastConfirmed.
	SilentMS map[string]int64 `json:"silent_ms,omitempty"`

	arrived time.Time
}

func (r *report) timeOf(ageMS int64) time.Time {
	return r.arrived.Add(-time.Duration(ageMS) * time.Millisecond)
}

// instanceStatus is one gateway process as one node has seen it.
type instanceStatus struct {
	ID         string   `json:"id"`
	Generation uint64   `json:"generation"` // of its record
	Addr       string   `json:"addr"`
	Tenants    []string `json:"tenants,omitempty"`
	Epoch      uint64   `json:"epoch"`
	Head       uint64   `json:"head"`
	Acked      bool     `json:"acked"`
	HeadMS     int64    `json:"head_ms"`  // time since the gateway first reported this head
	SeenMS     int64    `json:"seen_ms"`  // since its last poll arrived
	QuietMS    int64    `json:"quiet_ms"` // time since the last poll at this node; 0 during a poll
	FailOpen   bool     `json:"fail_open"`
	BoundMS    int64    `json:"bound_ms"`

	UnreportedSince int64 `json:"unreported_since,omitempty"` // see wire.HeaderUnreported
	Probes          bool  `json:"probes,omitempty"`           // so an open long poll alone is no sign of life

	seenAt, headAt time.Time // on this node's clock; set by mergeReports
}

func servesTenant(tenants []string, tenant string) bool {
	return tenant == "" || len(tenants) == 0 || slices.Contains(tenants, tenant)
}

// hasAcked reports whether the process has acknowledged all events up to q.Seq. A restore keeps the revocations
// and raises the numbers, so a later epoch counts too.
func (s *instanceStatus) hasAcked(q *statusQuery) bool {
	return s.Acked && s.Epoch >= q.Epoch && s.Head >= q.Seq
}

// isLive reports whether the process has polled within its bound, or within defaultBound if it fails open.
func (s *instanceStatus) isLive() bool {
	if s.FailOpen {
		return s.QuietMS <= defaultBound.Milliseconds()
	}
	return s.SeenMS <= s.BoundMS
}

// mustAck reports whether this node can expect the process to acknowledge q's event.
func (s *instanceStatus) mustAck(q *statusQuery) bool {
	return servesTenant(s.Tenants, q.Tenant) && s.isLive()
}

// HandleQuery answers another node's query for the status of the gateways that poll this node. If the query
// names an event, it first waits briefly for them to acknowledge that event.
func (p *Pollers) HandleQuery(ctx context.Context, _ string, body []byte) ([]byte, error) {
	q, err := parseStatusQuery(body)
	if err != nil {
		return nil, err
	}

	if node := q.For; node != "" {
		q.For = ""
		r, err := p.askNode(ctx, node, q)
		if err != nil {
			return nil, err
		}
		return json.Marshal(r)
	}

	hold, cancel := context.WithTimeout(ctx, time.Duration(q.WaitMS)*time.Millisecond)
	defer cancel()
	lacks := !p.awaitEvent(hold, q)
	for {
		r, moved := p.localReport()
		r.Lacks = lacks
		if hold.Err() != nil || !slices.ContainsFunc(r.Items, func(s instanceStatus) bool { return s.mustAck(q) && !s.hasAcked(q) }) {
			if q.Outage && !lacks {
				p.addOutageFacts(r)
			}
			return json.Marshal(r)
		}
		select {
		case <-moved:
		case <-hold.Done():
		}
	}
}

// awaitEvent reports whether this node has the query's event. It waits for that until ctx ends.
func (p *Pollers) awaitEvent(ctx context.Context, q *statusQuery) bool {
	for q.Seq != 0 {
		var moved <-chan struct{}
		if p.cfg.HeadMoved != nil {
			moved = p.cfg.HeadMoved()
		}
		v, err := p.cfg.View(context.WithoutCancel(ctx), state.Stale)
		if err != nil {
			return false
		}
		if v.Head() >= q.Seq {
			span, err := v.SpanAt(q.Seq)
			return err == nil && v.Epoch() == q.Epoch && bytes.Equal(span.GetHash(), q.Hash)
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

func parseStatusQuery(body []byte) (*statusQuery, error) {
	q := new(statusQuery)
	if len(body) > maxQueryBytes {
		return nil, errors.New("the gateway status query is too long")
	}
	if err := json.Unmarshal(body, q); err != nil || q.WaitMS < 0 {
		return nil, errors.New("the gateway status query is not well-formed")
	}
	q.WaitMS = min(q.WaitMS, maxHold.Milliseconds())
	return q, nil
}

// localReport returns the status of this node's gateways and a channel that is closed when it changes.
func (p *Pollers) localReport() (*report, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.cfg.Clock()
	r := &report{Items: make([]instanceStatus, 0, len(p.known)), KnownMS: now.Sub(p.blindUntil).Milliseconds(), arrived: now}
	for _, x := range p.known {
		r.Items = append(r.Items, x.statusAt(now))
	}
	if p.moved == nil {
		p.moved = make(chan struct{})
	}
	return r, p.moved
}

// statusAt describes the process with its ages at the time now. The caller must hold Pollers.mu.
func (x *poller) statusAt(now time.Time) instanceStatus {
	s := instanceStatus{
		ID: x.record.GetId(), Generation: x.record.GetGeneration(),
		Tenants: x.record.GetTenants(), FailOpen: x.record.GetFailOpen(), BoundMS: x.record.GetBound(), Addr: x.addr,
		Epoch: x.epoch, Head: x.head, Acked: x.acked, HeadMS: now.Sub(x.headAt).Milliseconds(), SeenMS: now.Sub(x.seen).Milliseconds(),
		UnreportedSince: x.unreportedSince, Probes: x.probes,
	}
	if x.active == 0 {
		s.QuietMS = now.Sub(x.ended).Milliseconds()
	}
	return s
}

func (p *Pollers) askNode(ctx context.Context, node string, q *statusQuery) (*report, error) {
	body, err := json.Marshal(q)
	if err != nil {
		return nil, fmt.Errorf("encode gateway status query: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(q.WaitMS)*time.Millisecond+nodeTimeout)
	defer cancel()
	raw, err := p.cfg.Ask(ctx, node, TopicPollers, body)
	if err != nil {
		return nil, err
	}
	r, err := parseReport(raw)
	if err != nil {
		return nil, err
	}
	r.arrived = p.cfg.Clock()
	return r, nil
}

// queryNode returns a node's report, or nil if the node answers neither this node nor any other.
func (p *Pollers) queryNode(ctx context.Context, node string, q statusQuery) *report {
	if r, err := p.askNode(ctx, node, &q); err == nil || ctx.Err() != nil {
		return r
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	q.For = node
	relays := slices.DeleteFunc(slices.Clone(p.cfg.Nodes()), func(id string) bool { return id == node })
	answers := make(chan *report, len(relays))
	for _, relay := range relays {
		go func() {
			r, _ := p.askNode(ctx, relay, &q)
			answers <- r
		}()
	}

	for range relays {
		if r := <-answers; r != nil {
			return r
		}
	}
	return nil
}

func parseReport(raw []byte) (*report, error) {
	r := new(report)
	if len(raw) > maxReportBytes {
		return nil, errors.New("the report about gateways is too long")
	}
	if err := json.Unmarshal(raw, r); err != nil {
		return nil, errors.New("the report about gateways is not well-formed")
	}
	return r, nil
}

// queryAllNodes returns the reports of all nodes, with nil for each that does not answer.
func (p *Pollers) queryAllNodes(ctx context.Context) []*report {
	nodes := p.listNodes()
	reports := make([]*report, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() { reports[i] = p.queryNode(ctx, node, statusQuery{}) })
	}
	wg.Wait()
	return reports
}

// mergeReports returns the most recent poll of each process, by the ID of its record.
func mergeReports(reports []*report) map[string]instanceStatus {
	polls := make(map[string]instanceStatus)
	for _, r := range reports {
		if r == nil {
			continue
		}
		for _, s := range r.Items {
			s.seenAt = r.timeOf(s.SeenMS)
			s.headAt = r.timeOf(s.HeadMS)
			s.Acked = s.Acked && !r.Lacks
			if other := polls[s.ID]; cmp.Or(s.seenAt.Compare(other.seenAt), cmp.Compare(s.Head, other.Head)) > 0 {
				polls[s.ID] = s
			}
		}
	}
	return polls
}

// ReportedHead returns the highest event sequence number that any gateway has acknowledged at any node. A
// restore from backup continues the numbering above this value, so that no gateway skips new events.
func (p *Pollers) ReportedHead(ctx context.Context) (head uint64) {
	for _, s := range mergeReports(p.queryAllNodes(ctx)) {
		head = max(head, s.Head)
	}
	return head
}
