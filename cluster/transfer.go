package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/cluster/space"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/net/member"
)

// A leader hands over if it is clearly worse than the other voters (ADR 11). The limits are wide, so that
// load or a slow disk that all nodes share moves nothing.
const (
	slowWrite      = 500 * time.Millisecond // each of the leader's last recentWrites log writes took this long
	recentWrites   = 4
	quickerBy      = 5               // the other voters write at least this many times as quickly
	leaderSilence  = 5 * time.Second // all read index requests of a voter have failed for this long
	transferPause  = 10 * time.Second
	opStoreEntries = "store_logs"
)

// leaderHealth holds the measurements by which a leader decides to hand over. The zero value is ready. It is
// safe for concurrent use.
type leaderHealth struct {
	mu     sync.Mutex
	writes [recentWrites]time.Duration
	count  int

	askedTerm  uint64    // the term of the failed read index requests
	firstError time.Time // zero if the last request succeeded
	lastError  time.Time

	resignedAt atomic.Pointer[time.Time] // see transferrer.resign
}

// observeDisk records the duration of a log store operation.
func (n *Node) observeDisk(op string, d time.Duration) {
	n.metrics.disk.WithLabelValues(op).Observe(d.Seconds())
	if op == opStoreEntries {
		h := n.health
		h.mu.Lock()
		defer h.mu.Unlock()
		h.writes[h.count%recentWrites] = d
		h.count++
	}
}

// quickestWrite returns the duration of the quickest recent log write. It is 0 before recentWrites writes.
func (h *leaderHealth) quickestWrite() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Min(h.writes[:])
}

// noteAnswer records the outcome of a read index request to the leader of a term.
func (h *leaderHealth) noteAnswer(term uint64, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil || term != h.askedTerm {
		h.firstError = time.Time{}
	}
	h.askedTerm = term
	if err == nil {
		return
	}
	h.lastError = time.Now()
	if h.firstError.IsZero() {
		h.firstError = h.lastError
	}
}

// addTo writes the measurements into a status answer.
func (h *leaderHealth) addTo(s *peer.StatusAnswer) *peer.StatusAnswer {
	s.LogWriteMs = h.quickestWrite().Milliseconds()
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.firstError.IsZero() && h.askedTerm == s.GetTerm() {
		s.LeaderSilentMs = h.lastError.Sub(h.firstError).Milliseconds()
	}
	return s
}

// transferrer transfers leadership, on request or because another voter would lead better.
type transferrer struct {
	*env
	space   *space.Guard
	health  *leaderHealth
	group   *group
	batcher *batcher
}

// transferJob transfers leadership if a majority of the voters cannot ask this leader, or if a
// majority writes its log far more quickly than this leader. That majority can work on its own.
func (h *transferrer) transferJob(ctx context.Context) error {
	voters, err := h.group.voters()
	if err != nil || len(voters) < 3 {
		return err
	}

	own := h.health.quickestWrite()
	var cutOff, quicker []string
	var successor string // a voter that is not ready, for example because of its clock, would hand back
	for _, s := range h.group.queryOthers(ctx, voters) {
		if s.GetTerm() == h.group.raft.CurrentTerm() && s.GetLeaderSilentMs() >= leaderSilence.Milliseconds() {
			cutOff = append(cutOff, s.GetNodeId())
		}
		if own >= slowWrite && s.GetLogWriteMs()*quickerBy <= own.Milliseconds() {
			quicker = append(quicker, s.GetNodeId())
			if successor == "" && s.GetReady() && !h.space.HasLessSpace(s.GetNodeId()) {
				successor = s.GetNodeId()
			}
		}
	}

	switch majority := len(voters)/2 + 1; {
	case len(cutOff) >= majority:
		h.log.Warn("a majority of the voters cannot connect to this leader, so it hands over; check its cluster port and the firewall", "voters", cutOff)
		err = h.resign(ctx, cutOff[0])
	case len(quicker) >= majority && successor != "":
		h.log.Warn("this leader's disk is far slower than the disks of the other voters, so it hands over; check the disk", "log_write", own.Round(time.Millisecond).String())
		err = h.resign(ctx, successor)
	}
	if err != nil { // each attempt interrupts writes
		restFor(ctx, transferPause)
	}
	return err
}

// diskSpaceJob transfers leadership to a ready voter whose disk has passed fewer watermarks. If there is no
// such voter, this node goes on leading, because the other nodes need a leader to issue JWTs.
func (h *transferrer) diskSpaceJob(ctx context.Context) error {
	best := h.space.OwnLevel()
	if best == space.Enough {
		return nil
	}
	voters, err := h.group.voters()
	if err != nil {
		return err
	}
	successor := ""
	for _, s := range h.group.queryOthers(ctx, voters) {
		if level, ok := h.space.VoterLevel(s.GetNodeId()); ok && level < best && s.GetReady() {
			best = level
			successor = s.GetNodeId()
		}
	}
	if successor == "" {
		return nil
	}
	h.log.Warn("this leader's disk is nearly full, so it hands over", "to", successor)
	if err = h.transferTo(ctx, successor); err != nil { // each attempt interrupts writes
		restFor(ctx, transferPause)
	}
	return err
}

// transferToReady transfers leadership to a voter that is ready, and whose clock is therefore right. If there
// is no such voter, this node goes on leading, and stamps its entries with the agreed time.
func (h *transferrer) transferToReady(ctx context.Context) error {
	voters, err := h.group.voters()
	if err != nil {
		return err
	}
	for _, v := range voters {
		if s, err := h.group.queryStatus(ctx, string(v.ID)); err == nil && s.GetReady() && string(v.ID) != h.id.NodeID {
			h.log.Warn("this leader's clock is wrong; handing over", "to", string(v.ID))
			return h.transferTo(ctx, string(v.ID))
		}
	}
	return errors.New("this leader's clock is wrong, and no other voter is ready to lead")
}

// transferTo transfers leadership to the node with ID `to`, or to the first of listSuccessors if
// the ID is empty. A failed transfer can block all writes permanently (hashicorp/raft #696), so after a
// failure the node checks that it can still write.
func (h *transferrer) transferTo(ctx context.Context, to string) error {
	target, err := h.transferTarget(ctx, to)
	if err != nil {
		return err
	}

	f := h.group.raft.LeadershipTransferToServer(target.ID, target.Address)
	done := make(chan error, 1)
	go awaitFuture(f, done)
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err == nil {
		return nil
	}

	h.spawnTracked(h.checkTransferEnded)
	return fmt.Errorf("hand leadership to %s: %w", target.ID, err)
}

// transferTarget selects a healthy voter as the next leader. It uses node id, or the best one if id is empty.
func (h *transferrer) transferTarget(ctx context.Context, id string) (*raft.Server, error) {
	found, err := h.listSuccessors(ctx, func(voter string) bool { return id == "" || voter == id })
	if err != nil {
		return nil, err
	}
	for _, s := range found {
		if target, err := h.group.serverOf(s.GetNodeId()); target != nil || err != nil {
			return target, err
		}
	}
	if id != "" {
		return nil, member.Refuse(member.Conflict, "no_target", "%s can't lead: it must be another voter that answers and has caught up", id)
	}
	return nil, member.Refuse(member.Conflict, "no_target", "there is no other healthy voter to lead")
}

// resign is transferTo for a leader with a fault that may show only while it leads. Its region does not bring the
// leadership back for resignedFor.
func (h *transferrer) resign(ctx context.Context, to string) error {
	h.health.resignedAt.Store(new(time.Now()))
	return h.transferTo(ctx, to)
}

func (h *leaderHealth) hasResigned() bool {
	at := h.resignedAt.Load()
	return at != nil && time.Since(*at) < resignedFor
}

// errTransferStuck means that a leadership transfer raced with a step-down and never finished. Raft then
// rejects every write on this node, even in later terms.
var errTransferStuck = errors.New("a leadership transfer never ended and blocks every write: the node must be started again")

// transferPatience returns how long a leadership transfer may block writes before the node exits. The lower
// limit keeps a short pause from ending a node that has short timeouts.
func (h *transferrer) transferPatience() time.Duration {
	return max(2*h.cfg.ElectionTimeout, 2*time.Second)
}

// checkTransferEnded runs after a failed leadership transfer. It stops the process if raft still rejects
// writes with "transfer in progress" after transferPatience.
func (h *transferrer) checkTransferEnded() {
	deadline := time.Now().Add(h.transferPatience())
	for h.ctx.Err() == nil && h.group.isLeader() {
		err := h.batcher.proposeAsLeader(&command.TermStart{
			Node: h.id.NodeID, Term: h.group.raft.CurrentTerm(), Clock: h.cfg.Now().UnixMilli(), FeatureLevel: command.Level,
		})
		if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
			return
		}
		if time.Now().After(deadline) {
			h.cfg.Fatal(errTransferStuck)
			return
		}
		restFor(h.ctx, retryPause)
	}
}
