package cluster

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/keyraft/keyraft/cluster/clock"
	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/fsm/command"
)

// roundTimeout limits one query to the leader for the log index that a linearizable read must wait for.
const roundTimeout = 2 * time.Second

// reader asks the leader for the log index that linearizable reads must wait for (Raft's read index). All
// callers that arrive while a query is running share the next query (ADR 9).
type reader struct {
	*env
	clock     *clock.Clock
	health    *leaderHealth
	group     *group
	integrity *integrity
	traced    tracedReads

	nonce          atomic.Uint64
	committedEpoch atomic.Uint64 // no view up to this epoch waits in awaitRestoreCommit
	leaderEpoch    atomic.Uint64 // in the last answer of a leader
	quorum         quorum
	gather         atomic.Pointer[gatherer] // nil while there is none

	mu      sync.Mutex
	next    *round // the round that new requests join; nil if none is waiting
	waiting int    // requests waiting for next
	running bool
}

// round is one query to the leader for Raft's read index. All waiting readers share its result.
type round struct {
	done chan struct{} // closed when result is set
	readResult
}

type readResult struct {
	index uint64
	sent  time.Duration // progress.sinceStart just before the request was sent
	err   error
}

// joinRound adds the caller to the next Raft read-index query, which concurrent readers share, and returns
// that query. Its result covers all writes acknowledged before this call. The query ends within
// 2*roundTimeout.
func (r *reader) joinRound() (*round, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.running && !r.spawnTracked(r.runRounds) {
		return nil, errStopped
	}
	r.running = true
	if r.next == nil {
		r.next = &round{done: make(chan struct{})}
	}
	r.waiting++
	return r.next, nil
}

// awaitIndex waits for the result of the next shared query for the leader's log index, or for ctx to end.
func (r *reader) awaitIndex(ctx context.Context) (readResult, error) {
	sharedRound, err := r.joinRound()
	if err != nil {
		return readResult{}, err
	}
	select {
	case <-sharedRound.done:
		return sharedRound.readResult, sharedRound.err
	case <-ctx.Done():
		return readResult{}, context.Cause(ctx)
	}
}

// runRounds asks the leader for the log index that linearizable reads must wait for (Raft's read index).
// Waiting reads share one query. It repeats until no read is waiting.
func (r *reader) runRounds() {
	for waiting := 0; ; {
		runtime.Gosched() // let runnable callers join this round
		if g := r.gather.Load(); g != nil && waiting >= gatherFrom && !r.isOnlyVoter() {
			g.wait(r.ctx)
		}

		r.mu.Lock()
		now := r.next
		waiting = r.waiting
		r.next = nil
		r.waiting = 0
		if now == nil {
			r.running = false
			r.mu.Unlock()
			return
		}
		r.mu.Unlock()

		r.metrics.readRounds.Inc()
		r.metrics.reads.Add(float64(waiting))
		switch {
		case r.group.isLeader():
			r.runRound(now, r.confirmLead)
		case r.cfg.WAN && r.spawnTracked(func() { r.runRound(now, r.askLeader) }):
			restUntil(r.ctx, now.done, wanPace)
		default:
			r.runRound(now, r.askLeader)
		}
	}
}

// gatherFrom is the number of readers in a round from which the next round first waits for one network poll.
const gatherFrom = 8

// isOnlyVoter reports whether this node needed no other node for its last round. Such rounds cost too little
// to wait for more readers.
func (r *reader) isOnlyVoter() bool { return len(r.quorum.voters) == 1 && r.group.isLeader() }

// runGatherer lets rounds wait for the requests that are ready on their sockets. It returns when ctx ends.
func (r *reader) runGatherer(ctx context.Context) {
	g, err := r.cfg.openGatherer()
	if err != nil {
		r.log.Warn("cannot poll the network before confirming reads; expect more messages under load", "error", err)
	}
	if g == nil {
		return
	}
	r.gather.Store(g)
	context.AfterFunc(ctx, g.close)
	g.run()
}

func (r *reader) runRound(shared *round, readIndex func(context.Context) (uint64, error)) {
	ctx, cancel := context.WithTimeout(r.ctx, roundTimeout)
	defer cancel()
	shared.sent = r.progress.sinceStart()
	shared.index, shared.err = readIndex(ctx)
	close(shared.done)
}

// askLeader returns the log index that a linearizable read at a follower must wait for.
func (r *reader) askLeader(ctx context.Context) (uint64, error) {
	traceparents := r.traced.take()
	client, id, err := r.group.leaderClient()
	if err != nil {
		return 0, err
	}
	ctx, cancel := r.group.whileLeading(ctx, id)
	defer cancel()
	before := r.fsm.View()
	sent := r.clock.Monotonic()
	got, err := client.ReadIndex(ctx, &peer.ReadIndexRequest{
		AppliedIndex: before.Index(), AppliedTerm: before.Applied().Term, Traceparents: traceparents,
	})
	r.health.noteAnswer(r.group.raft.CurrentTerm(), err)
	if err != nil {
		return 0, fmt.Errorf("ask the leader %s for a read index: %w", id, err)
	}
	r.leaderEpoch.Store(got.GetEpoch())
	r.clock.Record(id, got.GetClock(), sent) // a node never serves before it has compared its clock
	return got.GetIndex(), r.integrity.compareWithLeader(before, got)
}

// confirmLead returns the last applied log index after a majority of voters confirms that this node is still
// the leader. The index therefore covers all acknowledged writes.
func (r *reader) confirmLead(ctx context.Context) (uint64, error) {
	if !r.group.awaitTermStart(ctx) {
		return 0, command.ErrUnavailable
	}
	term, ok := r.group.activeTerm()
	if !ok {
		return 0, command.ErrUnavailable
	}
	index := r.fsm.View().Index()
	voters, err := r.group.voters()
	if err != nil {
		return 0, err
	}
	if err := r.confirmTerm(ctx, voters, term); err != nil {
		return 0, err
	}
	if now, ok := r.group.activeTerm(); !ok || now != term {
		return 0, command.ErrUnavailable
	}
	return index, nil
}

var errNoMajority = errors.New("no majority of the voters confirmed the leader in time")

// confirmQuorum asks all voters, and checks that a majority, including this node, is in the given Raft term.
// It returns the other voters of that majority. Non-voters do not count.
func (r *reader) confirmQuorum(ctx context.Context, voters []raft.Server, term uint64) ([]raft.Server, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	need := len(voters)/2 + 1
	answers := make(chan *raft.Server, len(voters)) // nil from a voter that does not confirm
	asked := 0
	for _, v := range voters {
		if string(v.ID) == r.id.NodeID {
			need--
			continue
		}
		asked++
		go func() {
			if resp := r.queryTerm(ctx, v, term); resp != nil && resp.GetTerm() == term {
				answers <- &v
				return
			}
			answers <- nil
		}()
	}

	var confirmed []raft.Server
	for ; asked > 0 && len(confirmed) < need; asked-- {
		select {
		case v := <-answers:
			if v != nil {
				confirmed = append(confirmed, *v)
			}
		case <-ctx.Done():
			return nil, errNoMajority
		}
	}
	if len(confirmed) < need {
		return nil, errNoMajority
	}
	return confirmed, nil
}

// queryTerm asks one voter for its term and clock. It returns nil on an error or a nonce mismatch.
func (r *reader) queryTerm(ctx context.Context, v raft.Server, term uint64) *peer.ConfirmAnswer {
	client, err := r.group.peers.clientFor(string(v.ID), string(v.Address))
	if err != nil {
		return nil
	}
	nonce := r.nonce.Add(1)
	sent := r.clock.Monotonic()
	got, err := client.Confirm(ctx, &peer.ConfirmRequest{Nonce: nonce, Term: term})
	if err != nil || got.GetNonce() != nonce {
		return nil
	}
	r.clock.Record(string(v.ID), got.GetClock(), sent)
	return got
}

// Confirm answers a leader that is checking whether it still leads the cluster. It returns the request's
// nonce and this node's Raft term and clock.
func (s *server) Confirm(_ context.Context, req *peer.ConfirmRequest) (*peer.ConfirmAnswer, error) {
	return &peer.ConfirmAnswer{
		Nonce: req.GetNonce(), Term: s.node.group.raft.CurrentTerm(), Clock: s.node.cfg.Now().UnixMilli(),
		DiskLevel: uint32(s.node.space.OwnLevel()),
	}, nil
}

// ReadIndex runs on the leader. It tells a follower which log index to apply before a linearizable read.
func (s *server) ReadIndex(ctx context.Context, req *peer.ReadIndexRequest) (*peer.ReadIndexAnswer, error) {
	if !s.node.group.isLeader() {
		return nil, status.Error(codes.FailedPrecondition, "not the leader")
	}
	from, err := transport.PeerIdentity(ctx)
	if err != nil {
		return nil, status.Error(codes.Unauthenticated, err.Error())
	}
	s.node.group.leadership.askers.note(from.NodeID)
	spans := s.node.startSharedSpans("leader read index", req.GetTraceparents())
	got, err := s.node.reader.awaitIndex(ctx)
	spans.end(err)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	got.index = s.node.backups.committedPart(got.index)
	s.node.group.transport.AnnounceCommit(raft.ServerID(from.NodeID), got.index)
	if s.node.backups.installingBackup.Load() { // this leader's epoch and log are no measure for the caller now
		return &peer.ReadIndexAnswer{Index: got.index, Clock: s.node.cfg.Now().UnixMilli()}, nil
	}
	resp := &peer.ReadIndexAnswer{Index: got.index, Epoch: s.node.fsm.View().Epoch(), Clock: s.node.cfg.Now().UnixMilli()}
	return s.node.integrity.addChain(req, resp), nil
}
