package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/fsm/state"
)

// chainPoint is the hash chain of a state at one applied index. The points of two nodes with the same epoch
// and index must be equal (I4). A zero Chain means that the node applied no command at that index.
type chainPoint struct {
	Epoch uint64   `json:"epoch"`
	Index uint64   `json:"index"`
	Chain [32]byte `json:"chain"`
}

func pointOf(v *state.View) chainPoint {
	return chainPoint{Epoch: v.Epoch(), Index: v.Index(), Chain: v.Applied().Chain}
}

// chainPoints is the least number of recent points that a node remembers.
const chainPoints = 2048

// errNotComparable means that a node no longer has, or never had, its own point for another node's point.
// This passes when the other node has applied more entries.
var errNotComparable = errors.New("this node cannot compare its state with the leader's yet")

// difference records that this node's chain differed from the leader's. It is an error that wraps ErrStale.
type difference struct{ index uint64 }

func (d *difference) Error() string {
	return fmt.Sprintf("%v: its data differs from the leader's at index %d, and it asks the voters which data is right", ErrStale, d.index)
}

func (d *difference) Unwrap() error { return ErrStale }

// chainHistory compares this node's hash chain with the points that the leader sends (ADR 17). The zero value
// is ready. It is safe for concurrent use.
type chainHistory struct {
	mu       sync.Mutex
	recent   []chainPoint // one for each applied entry, oldest first, all of one epoch
	expected []chainPoint // points of the leader that this node has not reached yet

	differs atomic.Pointer[difference] // nil while no comparison has failed
	suspect atomic.Bool                // another node has shown a different point
	stopped atomic.Pointer[error]      // set for good when this node knows that its data is wrong
}

// Err returns an error that wraps ErrStale if this node must not serve its data.
func (h *chainHistory) Err() error {
	if err := h.stopped.Load(); err != nil {
		return *err
	}
	if d := h.differs.Load(); d != nil {
		return d
	}
	return nil
}

// forget drops all points. Call it before a snapshot replaces the state, because the index then jumps.
func (h *chainHistory) forget() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recent = h.recent[:0]
}

// record adds the point of a new state and compares the leader's points that this state has reached. Call it
// before any reader that waits for the state is woken.
func (h *chainHistory) record(p chainPoint) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if n := len(h.recent); n > 0 && (h.recent[n-1].Epoch != p.Epoch || h.recent[n-1].Index >= p.Index) {
		h.recent = h.recent[:0]
	}
	if len(h.recent) == 2*chainPoints {
		h.recent = slices.Delete(h.recent, 0, chainPoints)
	}
	h.recent = append(h.recent, p)
	h.expected = slices.DeleteFunc(h.expected, func(leaderPoint chainPoint) bool {
		if leaderPoint.Index > p.Index {
			return false
		}
		_ = h.compare(leaderPoint) // a snapshot may have jumped over the point; the next point will tell
		return true
	})
}

// expect compares a point of the leader now, or as soon as this node has applied its index. A difference
// shows in Err. The only error is errNotComparable.
func (h *chainHistory) expect(leaderPoint chainPoint) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if n := len(h.recent); n > 0 && h.recent[n-1].Index >= leaderPoint.Index {
		return h.compare(leaderPoint)
	}
	switch n := len(h.expected); {
	case n > 0 && h.expected[n-1] == leaderPoint:
	case n >= chainPoints:
		return errNotComparable
	default:
		h.expected = append(h.expected, leaderPoint)
	}
	return nil
}

// compare sets or clears h.differs. The caller must hold h.mu.
func (h *chainHistory) compare(leaderPoint chainPoint) error {
	ownPoint, ok := h.find(leaderPoint.Epoch, leaderPoint.Index)
	switch d := h.differs.Load(); {
	case !ok:
		return errNotComparable
	case ownPoint != leaderPoint && d == nil:
		h.differs.Store(&difference{index: leaderPoint.Index})
	case ownPoint == leaderPoint && d != nil && leaderPoint.Index >= d.index:
		h.differs.Store(nil)
	}
	return nil
}

// pointAt returns this node's point at an index, or false if the history does not cover that index.
func (h *chainHistory) pointAt(epoch, index uint64) (chainPoint, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.find(epoch, index)
}

func (h *chainHistory) find(epoch, index uint64) (chainPoint, bool) {
	n := len(h.recent)
	if n == 0 || h.recent[0].Epoch != epoch || index < h.recent[0].Index || index > h.recent[n-1].Index {
		return chainPoint{}, false
	}

	at, found := slices.BinarySearchFunc(h.recent, index, func(p chainPoint, index uint64) int { return cmp.Compare(p.Index, index) })
	if !found {
		return chainPoint{Epoch: epoch, Index: index}, true
	}
	return h.recent[at], true
}

// addChain adds the leader's hash chain at the read index to the answer for req. It also adds what the caller
// needs to see whether the leader's log contains the caller's last applied entry.
func (in *integrity) addChain(req *peer.ReadIndexRequest, resp *peer.ReadIndexAnswer) *peer.ReadIndexAnswer {
	resp.LastIndex = in.group.raft.LastIndex()
	var entry raft.Log
	if req.GetAppliedIndex() != 0 && in.folder.logs.GetLog(req.GetAppliedIndex(), &entry) == nil {
		resp.Conflict = entry.Term != req.GetAppliedTerm()
	}
	p := pointOf(in.fsm.View())
	ok := p.Index == resp.GetIndex()
	if !ok {
		p, ok = in.chains.pointAt(p.Epoch, resp.GetIndex())
	}
	if ok && p.Chain != [32]byte{} {
		resp.Chain = p.Chain[:]
		resp.ChainEpoch = p.Epoch
	}
	return resp
}

// compareWithLeader checks this node's data against a read index answer. before is this node's state from
// before the request. While the leader installs a backup, its answer has nothing to compare with.
func (in *integrity) compareWithLeader(before *state.View, resp *peer.ReadIndexAnswer) error {
	switch {
	case resp.GetEpoch() != 0 && before.Epoch() > resp.GetEpoch():
		return in.stopToRejoin("it holds epoch %d from a restore that the cluster did not commit; the cluster is at epoch %d", before.Epoch(), resp.GetEpoch())
	case resp.GetLastIndex() != 0 && before.Index() > resp.GetLastIndex():
		return in.stopToRejoin("it has applied entry %d, but the leader's log ends at %d, so %s", before.Index(), resp.GetLastIndex(), lostWrites)
	case resp.GetConflict():
		return in.stopToRejoin("it has applied entry %d, but the leader has another entry there, so %s", before.Index(), lostWrites)
	case len(resp.GetChain()) != 32:
		return nil
	}
	return in.chains.expect(chainPoint{Epoch: resp.GetChainEpoch(), Index: resp.GetIndex(), Chain: [32]byte(resp.GetChain())})
}

// lostWrites explains why a cluster can lack entries that one node has applied.
const lostWrites = "the cluster has lost acknowledged writes, probably because another node was started from an old copy of its data folder"
