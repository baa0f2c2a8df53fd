package transport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A near follower gets one append at a time, which batches best. A far one would then wait up to a whole round
// trip for each entry and each commit, so its appends are pipelined (ADR 10).

const (
	// MaxAppendEntries is the value for raft.Config: the most that raft allows.
	MaxAppendEntries = 1024
	// maxAppendBytes limits the data in one message, so that it crosses a slow line within RaftConfig.Timeout.
	maxAppendBytes = 2 << 20

	// farRoundTrip is the shortest round trip from which a follower counts as far.
	farRoundTrip = 10 * time.Millisecond
	// appendsPerTrip is how many appends with entries a far follower gets during one round trip. Each of them
	// costs it two disk syncs.
	appendsPerTrip = 16
	// pipelineDepth leaves room for a commit notice after each append.
	pipelineDepth = 2*appendsPerTrip + 2
)

// distances holds the shortest round trip to each address. A busy disk or processor delays many messages, but
// only distance delays them all.
type distances struct {
	mu     sync.Mutex
	byNode map[raft.ServerID]distance
}

type distance struct {
	target   raft.ServerAddress
	shortest time.Duration
	samples  int
}

func (d *distances) note(id raft.ServerID, target raft.ServerAddress, took time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byNode == nil {
		d.byNode = map[raft.ServerID]distance{}
	}
	known := d.byNode[id]
	if known.target != target {
		known = distance{target: target, shortest: took}
	}
	known.shortest = min(known.shortest, took)
	known.samples++
	d.byNode[id] = known
}

// roundTrip returns the shortest round trip to the node id, or 0 if that is not known yet.
func (d *distances) roundTrip(id raft.ServerID) time.Duration {
	const minSamples = 5 // the first ones include handshakes
	d.mu.Lock()
	defer d.mu.Unlock()
	if known := d.byNode[id]; known.samples >= minSamples {
		return known.shortest
	}
	return 0
}

// splitAppend cuts a request into consecutive ones of at most maxAppendBytes, or one entry.
func splitAppend(req *raft.AppendEntriesRequest) []*raft.AppendEntriesRequest {
	var parts []*raft.AppendEntriesRequest
	for rest := *req; len(parts) == 0 || len(rest.Entries) > 0; {
		count := 0
		for size := 0; count < len(rest.Entries); count++ {
			if size += len(rest.Entries[count].Data); size > maxAppendBytes && count > 0 {
				break
			}
		}

		part := rest
		part.Entries = rest.Entries[:count]
		rest.Entries = rest.Entries[count:]
		end := emptyAppendAfter(&part)
		rest.PrevLogEntry = end.PrevLogEntry
		rest.PrevLogTerm = end.PrevLogTerm
		// Whatever the follower holds beyond this part has not been compared yet (Raft paper, figure 2).
		part.LeaderCommitIndex = min(part.LeaderCommitIndex, end.PrevLogEntry)
		parts = append(parts, &part)
	}
	return parts
}

// emptyAppendAfter returns a request without entries that only a follower who has stored req accepts.
func emptyAppendAfter(req *raft.AppendEntriesRequest) raft.AppendEntriesRequest {
	next := raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term, PrevLogEntry: req.PrevLogEntry, PrevLogTerm: req.PrevLogTerm}
	if n := len(req.Entries); n > 0 {
		next.PrevLogEntry = req.Entries[n-1].Index
		next.PrevLogTerm = req.Entries[n-1].Term
	}
	return next
}

// AppendEntriesPipeline opens a pipeline to the node id if it is far and has nearly caught up. Otherwise it
// returns raft.ErrPipelineReplicationNotSupported, and raft asks again after its next append.
func (t *RaftTransport) AppendEntriesPipeline(id raft.ServerID, at raft.ServerAddress) (raft.AppendPipeline, error) {
	r := t.raft.Load()
	// In a pipeline, raft sends only one batch for each new entry or CommitTimeout.
	if r == nil || t.distances.roundTrip(id) < farRoundTrip || r.LastIndex() > t.notices.matchedIndex(id)+MaxAppendEntries {
		return nil, raft.ErrPipelineReplicationNotSupported
	}
	target, err := t.routeTo(id, at)
	if err != nil {
		return nil, err
	}
	inner, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	p := &pipeline{
		transport: t, id: id, configured: at, target: target, inner: inner,
		turn: make(chan struct{}, 1), answers: make(chan raft.AppendFuture), closed: make(chan struct{}),
	}
	go p.passAnswers()
	return p, nil
}

// pipeline carries raft's appends and our commit notices to one follower, in order.
type pipeline struct {
	transport          *RaftTransport
	id                 raft.ServerID
	configured, target raft.ServerAddress // see routeTo
	inner              raft.AppendPipeline

	turn    chan struct{} // full while somebody sends
	answers chan raft.AppendFuture
	closed  chan struct{}
	closing sync.Once
}

// AppendEntries sends req without waiting for the answer. It then pauses, so that the entries of the next moments
// share an append.
func (p *pipeline) AppendEntries(req *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) (last raft.AppendFuture, err error) {
	t := p.transport
	if target, err := t.routeTo(p.id, p.configured); err != nil || target != p.target {
		return nil, raft.ErrPipelineShutdown // the node has moved, or may no longer get entries
	}
	if t.distances.roundTrip(p.id) < farRoundTrip {
		return nil, raft.ErrPipelineShutdown // the node only seemed far, because it was busy at its start
	}
	f := t.notices.beginAppend(p.id, req.Term)
	for _, part := range splitAppend(req) {
		if last, err = p.send(part); err != nil {
			return nil, err
		}
	}
	t.endAppend(f, p.target, p, req)
	if len(req.Entries) > 0 {
		time.Sleep(t.distances.roundTrip(p.id) / appendsPerTrip)
	}
	return last, nil
}

func (p *pipeline) send(req *raft.AppendEntriesRequest) (raft.AppendFuture, error) {
	p.turn <- struct{}{}
	defer func() { <-p.turn }()
	return p.inner.AppendEntries(req, new(raft.AppendEntriesResponse))
}

// passAnswers closes the pipeline after the first failure. Raft v1.7 reads no further answers then, and its
// sender would wait for room in the pipeline for the rest of the term.
func (p *pipeline) passAnswers() {
	defer func() { _ = p.Close() }()
	for {
		var answer raft.AppendFuture
		select {
		case answer = <-p.inner.Consumer():
		case <-p.closed:
			return
		}
		if answer.Error() != nil {
			*answer.Response() = raft.AppendEntriesResponse{} // raft ignores the error, and would trust half an answer
		}
		select {
		case p.answers <- answer:
		case <-p.closed:
			return
		}
		if !answer.Response().Success {
			return
		}
	}
}

// Consumer returns the answers in the order of their requests.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

// Close ends all waiting calls. It can be called more than once.
func (p *pipeline) Close() error {
	p.closing.Do(func() { close(p.closed) })
	return p.inner.Close()
}
