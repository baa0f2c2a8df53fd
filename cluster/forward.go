package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/fsm/command"
)

// Limits for batches forwarded to the leader. Several batches can be in flight at once.
const (
	forwardCommands = 512
	forwardBytes    = 384 << 10
	forwardInFlight = 8
)

// forwarder sends this node's proposals to the leader over one gRPC stream.
type forwarder struct {
	*env
	group    *group
	failover *failover

	queue *queue
}

// run keeps a stream open to the current leader. It rejects queued proposals while there is no leader.
func (f *forwarder) run(ctx context.Context) {
	for ctx.Err() == nil {
		changed := f.group.leadership.nextChange()
		id, addr := f.group.currentLeader()
		if id == "" || id == f.id.NodeID {
			f.waitForLeader(ctx, changed)
			continue
		}
		if err := f.serve(ctx, id, addr); err != nil && ctx.Err() == nil {
			f.log.Debug("the stream to the leader ended", "leader", id, "error", err)
			f.queue.rejectAll(errNotDone)
			if now, _ := f.group.currentLeader(); now == id {
				f.failover.suspectLeader()
			}
			restUntil(ctx, changed, retryPause)
		}
	}
	f.queue.rejectAll(errNotDone)
}

// waitForLeader blocks until the Raft leader changes or ctx ends. Meanwhile there is no leader to forward
// writes to, so it rejects the queued writes, and their callers retry.
func (f *forwarder) waitForLeader(ctx context.Context, changed <-chan struct{}) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
			return
		case <-f.queue.wake:
			f.queue.rejectAll(errNotDone)
		}
	}
}

// serve forwards proposals over one stream until the stream fails or the leader changes.
func (f *forwarder) serve(ctx context.Context, id, addr string) error {
	ctx, cancel := f.group.whileLeading(ctx, id) // a leader change unblocks a Send to a hung leader
	defer cancel()

	client, err := f.group.peers.clientFor(id, addr)
	if err != nil {
		return err
	}
	stream, err := client.Forward(ctx)
	if err != nil {
		return err
	}

	s := &forwardStream{waiting: map[uint64][]*unit{}, slots: make(chan struct{}, forwardInFlight)}
	broken := make(chan error, 1)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	defer s.failPending()
	wg.Go(func() { broken <- s.receiveOutcomes(stream.Recv) })

	for {
		select {
		case err := <-broken:
			return err
		case <-ctx.Done():
			return ctx.Err()
		case <-f.queue.wake:
		}
		select {
		case s.slots <- struct{}{}:
		case err := <-broken:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}

		epoch := f.fsm.View().Epoch()
		units := filterByEpoch(f.queue.popBatch(forwardCommands, forwardBytes), epoch)
		if len(units) == 0 {
			<-s.slots
			continue
		}
		if err := stream.Send(s.buildBatch(units, epoch)); err != nil {
			return err
		}
	}
}

// forwardStream tracks the forwarded batches that wait for the leader's response.
type forwardStream struct {
	mu      sync.Mutex
	next    uint64
	waiting map[uint64][]*unit
	slots   chan struct{}
}

// buildBatch combines proposals into one message for the leader, and records them as awaiting its reply.
// epoch counts the cluster's restores from backup. The message carries epoch if any proposal must not be
// applied after a later restore.
func (s *forwardStream) buildBatch(units []*unit, epoch uint64) *peer.Batch {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.next++
	b := &peer.Batch{Id: s.next}
	for _, u := range units {
		if u.epoch != 0 {
			b.Epoch = epoch
		}
		if u.span.IsRecording() {
			b.Traceparents = append(b.Traceparents, u.span.Traceparent())
		}
		b.Count += uint32(u.count)
		b.Envelopes = append(b.Envelopes, u.envelopes...)
	}
	s.waiting[b.Id] = units
	return b
}

func (s *forwardStream) receiveOutcomes(next func() (*peer.Outcome, error)) error {
	for {
		o, err := next()
		if err != nil {
			return err
		}
		s.mu.Lock()
		units := s.waiting[o.GetId()]
		delete(s.waiting, o.GetId())
		s.mu.Unlock()
		if units == nil {
			return fmt.Errorf("the leader answered batch %d, which was never sent", o.GetId())
		}
		if err := deliverOutcome(units, o); err != nil {
			return err
		}
		<-s.slots
	}
}

// deliverOutcome splits the leader's response to a batch among the batch's proposals.
func deliverOutcome(units []*unit, o *peer.Outcome) error {
	switch o.GetCode() {
	case codeDone:
	case codeNotDone:
		refusal := errNotDone
		if o.GetRestoring() {
			refusal = errPaused
		}
		completeUnits(units, outcome{err: refusal})
		return nil
	case codeEpochChanged:
		completeUnits(units, outcome{err: errEpochChanged})
		return nil
	default:
		completeUnits(units, outcome{err: errUnknown})
		return nil
	}

	raw := o.GetResults()
	for i, u := range units {
		results := make([]command.Result, 0, u.count)
		for range u.count {
			if len(raw) < command.ResultSize {
				completeUnits(units[i:], outcome{err: errUnknown})
				return errors.New("the leader's response is too short")
			}
			r, err := command.ParseResult(raw[:command.ResultSize])
			if err != nil {
				completeUnits(units[i:], outcome{err: errUnknown})
				return err
			}
			results, raw = append(results, r), raw[command.ResultSize:]
		}
		u.done <- outcome{results: results}
	}
	return nil
}

// failPending completes all unanswered proposals with an unknown outcome.
func (s *forwardStream) failPending() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, units := range s.waiting {
		completeUnits(units, outcome{err: errUnknown})
		delete(s.waiting, id)
	}
}

const (
	codeDone uint32 = iota
	codeNotDone
	codeUnknown
	codeEpochChanged
)

// Forward implements peer.PeerServer. It proposes the batches that a follower sends and rejects leader-only
// commands. The TLS certificate alone identifies the sender.
func (s *server) Forward(stream peer.Peer_ForwardServer) error {
	from, err := transport.PeerIdentity(stream.Context())
	if err != nil {
		return status.Error(codes.Unauthenticated, err.Error())
	}

	ctx, cancel := context.WithCancel(stream.Context())
	var sending sync.Mutex
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()

	slots := make(chan struct{}, 2*forwardInFlight)
	for {
		b, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := validateBatch(b); err != nil {
			return status.Error(codes.InvalidArgument, err.Error())
		}

		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		wg.Go(func() {
			defer func() { <-slots }()
			o := s.node.batcher.proposeForwarded(ctx, from.NodeID, b)
			sending.Lock()
			defer sending.Unlock()
			_ = stream.Send(o) // a broken stream ends Recv too
		})
	}
}

// proposeForwarded proposes to Raft a batch of commands that another node forwarded to this one. If this node
// is not the leader, it rejects the batch instead of forwarding it again.
func (b *batcher) proposeForwarded(ctx context.Context, from string, batch *peer.Batch) *peer.Outcome {
	ctx, cancel := context.WithTimeout(ctx, b.cfg.WriteTimeout)
	defer cancel()

	o := &peer.Outcome{Id: batch.GetId()}
	if !b.group.isLeader() {
		o.Code = codeNotDone
		o.Reason = "not the leader"
		return o
	}

	u := newUnit("node/"+from, batch.GetEpoch(), int(batch.GetCount()), batch.GetEnvelopes())
	u.caller = callerFollower
	spans := b.startSharedSpans("leader commit", batch.GetTraceparents())
	out := b.submitUnit(ctx, u)
	spans.end(out.err)

	switch {
	case out.err == nil:
		b.group.transport.AnnounceCommit(raft.ServerID(from), lastResultIndex(out)) // the sender answers after it has applied
		for _, r := range out.results {
			o.Results = r.AppendTo(o.Results)
		}
	case errors.Is(out.err, errNotDone):
		o.Code = codeNotDone
		o.Restoring = errors.Is(out.err, errPaused)
	case errors.Is(out.err, errEpochChanged):
		o.Code = codeEpochChanged
	default:
		o.Code = codeUnknown
	}
	return o
}

// validateBatch rejects a forwarded batch with malformed or leader-only commands. Applying
// such a batch could halt every node.
func validateBatch(b *peer.Batch) error {
	rest := b.GetEnvelopes()
	count := uint32(0)
	for len(rest) > 0 {
		e, after, err := command.CutEnvelope(rest)
		if err != nil {
			return err
		}
		if e.Kind.Class().LeaderOnly {
			return fmt.Errorf("a node can't forward command kind %d", e.Kind)
		}
		if _, err := e.Decode(); err != nil {
			return err
		}
		rest = after
		count++
	}
	if count == 0 || count != b.GetCount() || count > command.MaxCommands {
		return fmt.Errorf("the batch declares %d commands but contains %d", b.GetCount(), count)
	}
	return nil
}
