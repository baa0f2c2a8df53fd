package gatewayapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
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

// statusQuery asks a node for the status of its gateways. If Seq is set, the node waits up to WaitMS for all
// its live gateways to acknowledge that event.
type statusQuery struct {
	Tenant string `json:"tenant,omitempty"`
	Epoch  uint64 `json:"epoch,omitempty"`
	Seq    uint64 `json:"seq,omitempty"`
	WaitMS int64  `json:"wait_ms,omitempty"`
	// Of lists nodes that the sender cannot reach. The response relays their last reports.
	Of []string `json:"of,omitempty"`
}

// report holds the status of one node's gateways, sent in response to another node's statusQuery.
type report struct {
	Items []instanceStatus `json:"items"`
	Heard []relayedReport  `json:"heard,omitempty"`
}

// relayedReport lists the gateway instances that poll one node, as passed on by a second node. It lets a
// third node see these gateways when it cannot reach the first.
type relayedReport struct {
	Node  string           `json:"node"`
	AgeMS int64            `json:"age_ms"`
	Items []instanceStatus `json:"items"`
}

// instanceStatus is the status of one gateway process as seen by one node. Times are ages in milliseconds, so
// that nodes need not compare clocks.
type instanceStatus struct {
	Gateway  string   `json:"gateway"`
	Instance string   `json:"instance"`
	Addr     string   `json:"addr"`
	Tenants  []string `json:"tenants,omitempty"`
	Epoch    uint64   `json:"epoch"`
	Head     uint64   `json:"head"`
	Acked    bool     `json:"acked"`
	HeadMS   int64    `json:"head_ms"`  // time since the gateway first reported this head
	SeenMS   int64    `json:"seen_ms"`  // since its last poll arrived
	QuietMS  int64    `json:"quiet_ms"` // time since the last poll at this node; 0 during a poll
	FailOpen bool     `json:"fail_open"`
	Declared bool     `json:"declared"`
	BoundMS  int64    `json:"bound_ms"`
	Stopped  bool     `json:"stopped,omitempty"` // it has deregistered

	// slack is the possible error of the ages. An unreachable node keeps serving its gateways until its state
	// is too stale.
	slack int64
}

func (s *instanceStatus) servesTenant(tenant string) bool {
	return tenant == "" || len(s.Tenants) == 0 || slices.Contains(s.Tenants, tenant)
}

// hasAcked reports whether the gateway instance has acknowledged all events up to number q.Seq. It also
// returns true if the instance's Epoch (the number of restores from backup) is higher than q.Epoch, because a
// restore keeps all revocations.
func (s *instanceStatus) hasAcked(q *statusQuery) bool {
	return s.Acked && (s.Epoch > q.Epoch || s.Epoch == q.Epoch && s.Head >= q.Seq)
}

// isLive reports whether the gateway instance has polled recently enough to count as active. An instance that
// rejects tokens when its data is stale (fails closed) must have polled within its own staleness limit. An
// instance that fails open must have polled within defaultBound.
func (s *instanceStatus) isLive() bool {
	if s.Stopped {
		return false
	}
	if s.FailOpen {
		return s.QuietMS-s.slack <= defaultBound.Milliseconds()
	}
	return s.SeenMS-s.slack <= s.BoundMS
}

// toInstance converts the status to the form that the admin API uses.
func (s *instanceStatus) toInstance() Instance {
	return Instance{
		Gateway: s.Gateway, Instance: s.Instance, Addr: s.Addr,
		Epoch: s.Epoch, Head: s.Head, HeadMS: s.HeadMS, SeenMS: s.SeenMS,
		FailOpen: s.FailOpen, Live: s.isLive(),
	}
}

// mustAck reports whether this gateway instance must acknowledge the revocation that q asks about. This is
// the case if it serves q's tenant and has polled recently.
func (s *instanceStatus) mustAck(q *statusQuery) bool { return s.servesTenant(q.Tenant) && s.isLive() }

// HandleQuery answers another node's query for the status of the gateways that poll this node. If the query
// names an event, it first waits briefly for them to acknowledge that event.
func (p *Pollers) HandleQuery(ctx context.Context, _ string, body []byte) ([]byte, error) {
	q, err := parseStatusQuery(body)
	if err != nil {
		return nil, err
	}
	timer := time.NewTimer(min(time.Duration(q.WaitMS)*time.Millisecond, maxHold))
	defer timer.Stop()
	for {
		r, moved := p.localReport()
		done := q.Seq == 0 || !slices.ContainsFunc(r.Items, func(s instanceStatus) bool { return s.mustAck(q) && !s.hasAcked(q) })
		if !done {
			select {
			case <-moved:
				continue
			case <-timer.C:
			case <-ctx.Done():
			}
		}
		r.Heard = p.relayReports(q.Of)
		return json.Marshal(r)
	}
}

// relayReports returns the latest gateway status report that this node has from each of the given nodes. The
// reports are passed on to another node that cannot reach those nodes. Nodes that this node cannot reach
// either are skipped.
func (p *Pollers) relayReports(nodes []string) (out []relayedReport) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, node := range nodes {
		if h := p.peers[node]; h != nil && h.report != nil && h.failingSince.IsZero() {
			out = append(out, relayedReport{node, p.cfg.Clock().Sub(h.began).Milliseconds(), h.report.Items})
		}
	}
	return out
}

// unreachableNodes returns the nodes whose last query failed.
func (p *Pollers) unreachableNodes() (nodes []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for node, h := range p.peers {
		if !h.failingSince.IsZero() {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// mergeRelayed stores second-hand gateway status reports (heard), which one node relayed from other nodes. It
// keeps a report only if this node cannot reach the report's author and has no newer report from it. began is
// when the relaying node was queried. The caller must hold mu.
func (p *Pollers) mergeRelayed(heard []relayedReport, began time.Time) {
	for _, x := range heard {
		h, at := p.peers[x.Node], began.Add(-time.Duration(x.AgeMS)*time.Millisecond)
		if h != nil && !h.failingSince.IsZero() && at.After(h.at) {
			h.report, h.at = &report{Items: x.Items}, at
		}
	}
}

func parseStatusQuery(body []byte) (*statusQuery, error) {
	q := new(statusQuery)
	if len(body) > maxQueryBytes {
		return nil, errors.New("the gateway status query is too long")
	}
	if err := json.Unmarshal(body, q); err != nil || q.WaitMS < 0 {
		return nil, errors.New("the gateway status query is not well-formed")
	}
	return q, nil
}

// localReport returns the status of this node's gateways and a channel that is closed when it changes.
func (p *Pollers) localReport() (*report, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.cfg.Clock()
	r := &report{Items: make([]instanceStatus, 0, len(p.known))}
	for key, x := range p.known {
		s := instanceStatus{
			Gateway: key.gateway, Instance: key.instance, Addr: x.addr, Tenants: x.tenants,
			Epoch: x.epoch, Head: x.head, Acked: x.acked, HeadMS: now.Sub(x.headAt).Milliseconds(), SeenMS: now.Sub(x.seen).Milliseconds(),
			FailOpen: x.failOpen, Declared: x.declared, BoundMS: x.bound.Milliseconds(), Stopped: x.stopped,
		}
		if x.active == 0 {
			s.QuietMS = now.Sub(x.ended).Milliseconds()
		}
		r.Items = append(r.Items, s)
	}
	if p.moved == nil {
		p.moved = make(chan struct{})
	}
	return r, p.moved
}

// peerState holds the latest gateway report of one node, and whether the node is reachable.
type peerState struct {
	report       *report   // possibly relayed; nil until the first report
	began        time.Time // when the last successful direct query was sent
	at           time.Time // when the report arrived
	failingSince time.Time // zero if the node is reachable
}

// queryNode sends q to one node and records its report or its failure.
func (p *Pollers) queryNode(ctx context.Context, node string, q *statusQuery) error {
	body, err := json.Marshal(q)
	if err != nil {
		return fmt.Errorf("encode gateway status query: %w", err)
	}
	began := p.cfg.Clock()
	ctx, cancel := context.WithTimeout(ctx, time.Duration(q.WaitMS)*time.Millisecond+nodeTimeout)
	defer cancel()
	raw, err := p.cfg.Ask(ctx, node, TopicPollers, body)
	var r *report
	if err == nil {
		r, err = parseReport(raw)
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err() // the caller gave up, so this is no failure of the node
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	h := p.peers[node]
	if h == nil {
		h = new(peerState)
		p.peers[node] = h
	}
	now := p.cfg.Clock()
	if err != nil {
		if h.failingSince.IsZero() {
			h.failingSince = now
		}
		return err
	}
	if !began.Before(h.began) { // ignore a response that is older than the stored one
		h.report = r
		h.began = began
		h.at = now
		h.failingSince = time.Time{}
	}
	p.mergeRelayed(r.Heard, began)
	r.Heard = nil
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

// queryAllNodes fetches the gateway reports of all nodes concurrently.
func (p *Pollers) queryAllNodes(ctx context.Context) {
	q := &statusQuery{Of: p.unreachableNodes()}
	var wg sync.WaitGroup
	for _, node := range p.cfg.Nodes() {
		wg.Go(func() { _ = p.queryNode(ctx, node, q) }) // failures are recorded in p.peers
	}
	wg.Wait()
}

// mergeReports combines the nodes' gateway reports, using the most recent poll of each instance. incomplete
// is true if a node has sent no report and may still serve gateways that this node does not know.
func (p *Pollers) mergeReports(nodes []string) (all []instanceStatus, incomplete bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.cfg.Clock()
	newest := make(map[instanceKey]int)
	heads := make(map[instanceKey]uint64)
	for _, node := range nodes {
		h := p.peers[node]
		if h == nil {
			incomplete = true
			continue
		}
		if h.report == nil { // no response since this node started
			incomplete = incomplete || now.Sub(h.failingSince) < defaultBound+p.cfg.Staleness
			continue
		}
		age := now.Sub(h.at).Milliseconds()
		for _, s := range h.report.Items {
			s.HeadMS, s.SeenMS = s.HeadMS+age, s.SeenMS+age
			if s.QuietMS > 0 || !h.failingSince.IsZero() {
				s.QuietMS += age
			}
			if !h.failingSince.IsZero() {
				s.slack = min(age, p.cfg.Staleness.Milliseconds())
			}
			key := instanceKey{s.Gateway, s.Instance}
			heads[key] = max(heads[key], s.Head)
			i, twice := newest[key]
			switch {
			case !twice:
				newest[key] = len(all)
				all = append(all, s)
			case s.SeenMS < all[i].SeenMS:
				all[i] = s
			}
		}
	}
	for key, i := range newest {
		if all[i].Stopped { // a node that the instance never polled does not know its head
			all[i].Head = heads[key]
		}
	}
	slices.SortFunc(all, func(a, b instanceStatus) int {
		if a.Gateway != b.Gateway {
			return compare(a.Gateway, b.Gateway)
		}
		return compare(a.Instance, b.Instance)
	})
	return all, incomplete
}

func compare(a, b string) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}

// ReportedHead returns the highest event sequence number that any gateway has acknowledged at any node. A
// restore from backup continues the numbering above this value, so that no gateway skips new events (R15).
func (p *Pollers) ReportedHead(ctx context.Context) uint64 {
	nodes := p.cfg.Nodes()
	p.queryAllNodes(ctx)
	all, _ := p.mergeReports(nodes)
	var head uint64
	for _, s := range all {
		head = max(head, s.Head)
	}
	return head
}
