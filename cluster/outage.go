package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/clock"
	"github.com/keyraft/keyraft/cluster/logstore"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// This file tells how old the state of a node is that no leader confirms, even after a restart. Package outage
// decides what such a state may be used for (ADR 13).

const (
	// cutOffAfter is the time without a confirmation after which a node counts as cut off.
	cutOffAfter = 3 * freshnessInterval
	// A node stores its confirmation every saveOften if the cluster uses outage mode, and else every saveRarely.
	// A crash makes its state look older by that much.
	saveOften  = time.Second
	saveRarely = 30 * time.Second
	// maxSetBack is how far the wall clock may fall behind the monotonic clock while no voter can be asked.
	maxSetBack = 5 * time.Second
)

var (
	errUnconfirmed = fmt.Errorf("%w: it has not heard from a leader since it started", ErrStale)
	errSetBack     = fmt.Errorf("%w: its clock went back, so it cannot tell how old its data is", ErrStale)
)

// lastConfirmation carries the leader's last confirmation of this node's state over a restart.
type lastConfirmation struct {
	*env
	clock     *clock.Clock
	group     *group
	folder    *folder
	integrity *integrity
	reader    *reader
	removal   *removal

	// resume sets these before any other part runs. Times are Unix milliseconds.
	inherited int64         // the confirmation from before the start
	unusable  error         // why there is none
	beganAt   int64         // the wall clock when progress.sinceStart was 0
	resumedAt time.Duration // progress.sinceStart

	leaderlessAt atomic.Int64 // progress.sinceStart when it was last seen cut off and without a leader

	saving chan struct{} // a lock, held during the write, so that an older state never replaces a newer one
	saved  logstore.Confirmation
}

// resume brings the state back to the stored confirmation. Raft would replay the log only once it has a leader.
func (l *lastConfirmation) resume() {
	l.saved = l.folder.store.ReadConfirmation()
	l.beganAt = l.cfg.Now().Add(-l.progress.sinceStart()).UnixMilli()
	switch {
	case l.saved.At == 0:
		l.unusable = errUnconfirmed
	case l.cfg.Now().UnixMilli() < l.saved.SeenAt:
		l.unusable = errSetBack
	case !l.replaySaved():
		l.unusable = errUnconfirmed
	default:
		l.inherited = l.saved.At
	}
	l.resumedAt = l.progress.sinceStart()
}

// replaySaved reports whether the state could be brought to the stored one, or beyond.
func (l *lastConfirmation) replaySaved() bool {
	want := l.saved
	l.folder.replayTo(want.Index, want.Term)
	v := l.fsm.View()
	same := v.Index() == want.Index && v.Applied().Chain == want.Chain
	if v.Epoch() != want.Epoch || !same && v.Index() <= want.Index { // a later restore may never have been committed
		return false
	}
	l.folder.replayTo(l.folder.store.ReadApplied())
	return true
}

// replayTo applies the log up to a committed entry, as far as it can. It must run before raft starts.
func (d *folder) replayTo(index, term uint64) {
	var last raft.Log
	if d.logs.GetLog(index, &last) != nil || last.Term != term {
		return
	}
	for i := max(d.fsm.View().Index(), d.adapter.seen) + 1; i <= index; i++ {
		var entry raft.Log
		if d.logs.GetLog(i, &entry) != nil {
			return
		}
		if entry.Type == raft.LogCommand {
			d.adapter.ahead.catchUp(i)
			d.fsm.Replay(i, entry.Term, entry.Data)
		}
	}
}

// age returns the time since the last confirmation. It fails if the state must not be served at any age.
func (l *lastConfirmation) age() (time.Duration, error) {
	if l.removal.removed.Load() {
		return 0, fmt.Errorf("%w: %w", ErrStale, ErrRemoved)
	}
	if err := l.cfg.Fence(); err != nil {
		return 0, err
	}
	if err := checkServedLevel(l.fsm.View()); err != nil {
		return 0, err
	}
	if err := l.integrity.chains.Err(); err != nil {
		return 0, err
	}
	if err := l.clock.Check(l.fsm.View().Clock()); err != nil {
		return 0, err
	}

	if at := l.progress.confirmedAt.Load(); at != 0 {
		return l.progress.sinceStart() - time.Duration(at), nil
	}
	if l.unusable != nil {
		return 0, l.unusable
	}

	steady := l.beganAt + l.progress.sinceStart().Milliseconds()
	wall := l.cfg.Now().UnixMilli() // it also runs while the machine is suspended
	if wall < steady-maxSetBack.Milliseconds() {
		return 0, errSetBack
	}
	return time.Duration(max(wall, steady)-l.inherited) * time.Millisecond, nil
}

// save stores the confirmation with the current state, unless isEnough accepts the stored one. A node that must not
// serve its state erases the confirmation instead, because a restart would forget the reason.
func (l *lastConfirmation) save(isEnough func(saved, next logstore.Confirmation) bool) error {
	l.saving <- struct{}{}
	defer func() { <-l.saving }()

	var next logstore.Confirmation
	now := l.cfg.Now()
	age, err := l.age()
	v := l.fsm.View()
	committed := v.Epoch() <= l.reader.committedEpoch.Load() || l.group.raft.CommitIndex() >= v.Index()
	if err == nil && committed {
		next = logstore.Confirmation{
			At: now.Add(-age).UnixMilli(), SeenAt: now.UnixMilli(),
			Epoch: v.Epoch(), Head: v.Head(), Index: v.Index(), Term: v.Applied().Term, Chain: v.Applied().Chain,
		}
	}

	if next == l.saved || next.Epoch == l.saved.Epoch && isEnough(l.saved, next) {
		return nil
	}
	if err := l.folder.store.WriteConfirmation(next); err != nil {
		return err
	}
	l.saved = next
	return nil
}

func (l *lastConfirmation) saveLoop(ctx context.Context) {
	for restFor(ctx, saveOften) {
		urgent := l.isStranded() || l.fsm.View().UsesOutageMode()
		_ = l.save(func(saved, next logstore.Confirmation) bool { // a failed write stops the node
			return !urgent && time.UnixMilli(next.SeenAt).Sub(time.UnixMilli(saved.SeenAt)).Abs() < saveRarely
		})
	}
}

func (l *lastConfirmation) isCutOff() bool {
	return l.progress.sinceStart()-max(time.Duration(l.progress.confirmedAt.Load()), l.resumedAt) > cutOffAfter
}

func (l *lastConfirmation) isStranded() bool {
	if l.isCutOff() && !l.group.hasLeader() {
		l.leaderlessAt.Store(int64(l.progress.sinceStart()))
	}
	return l.leaderlessAt.Load() > l.progress.confirmedAt.Load()
}

// IsCutOff reports whether this node has waited in vain for a confirmation for three seconds.
func (n *Node) IsCutOff() bool { return n.last.isCutOff() }

// IsStranded is IsCutOff without the nodes that only lag: this one has had no leader, and has not caught up since.
func (n *Node) IsStranded() bool { return n.last.isStranded() }

// HasRejoined reports whether a leader has confirmed this node's state since the process started.
func (n *Node) HasRejoined() bool { return n.last.progress.confirmedAt.Load() != 0 }

// AgedView returns this node's state and the time since a leader last confirmed it, which may have been before the
// node started. It fails if that time is unknown, or if anything but its age speaks against the state.
func (n *Node) AgedView(ctx context.Context) (*state.View, time.Duration, error) {
	age, err := n.last.age()
	if err != nil {
		return nil, 0, err
	}
	if err := n.folder.latch.Err(); err != nil {
		return nil, 0, err
	}
	if err := n.checkOwnData(); err != nil {
		return nil, 0, err
	}

	v := n.fsm.View()
	if err := n.reader.awaitRestoreCommit(ctx, v); err != nil {
		return nil, 0, err
	}
	return v, age, nil
}

// PersistEvents makes sure that AgedView never again lacks an event that this node has applied, even after a crash.
func (n *Node) PersistEvents() error {
	head := n.fsm.View().Head()
	return n.last.save(func(saved, _ logstore.Confirmation) bool { return saved.Head >= head })
}

// topicLeft asks a removed node to promise that it never serves again.
const topicLeft = "left"

func (n *Node) answerLeft(context.Context, string, []byte) ([]byte, error) {
	if row := n.fsm.View().Node(n.id.NodeID); !row.GetRemoved() || !hasSerial(row, n.id.certSerial()) {
		return nil, errors.New("this node has not applied its removal")
	}
	n.removal.noteRemoved()
	return nil, n.PersistEvents() // this erases the confirmation
}

// releaseFromReceipts spares receipts the wait for a removed node that knows of its removal.
func (m *membership) releaseFromReceipts(ctx context.Context, id string) {
	if !m.fsm.View().UsesOutageMode() {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, 2*statusTimeout)
	defer cancel()

	const warning = "a removed node may still serve in outage mode; receipts name it until its bound has ended"
	if _, err := m.group.ask(ctx, id, topicLeft, nil); err != nil {
		m.log.Warn(warning, "node", id, "error", err)
		return
	}
	if _, err := m.writer.propose(ctx, &command.RemoveNode{Id: id, HasStopped: true}); err != nil {
		m.log.Warn(warning, "node", id, "error", err)
	}
}

// askers remembers when other nodes asked this leader to confirm their state.
type askers struct {
	mu    sync.Mutex
	since time.Time // when this node last became the leader
	last  map[string]time.Time
}

// reset must run before this node serves a new term.
func (a *askers) reset() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.since = time.Now()
	a.last = make(map[string]time.Time)
}

// note must run before the read index is chosen.
func (a *askers) note(id string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.last != nil {
		a.last[id] = time.Now()
	}
}

// LastConfirmed returns nil unless this node leads. Otherwise it returns the latest time at which this leader or an
// earlier one may have confirmed each other node. The key "" stands for all nodes that are not listed.
func (n *Node) LastConfirmed() map[string]time.Time {
	if _, ok := n.group.activeTerm(); !ok {
		return nil
	}
	a := &n.group.leadership.askers
	a.mu.Lock()
	defer a.mu.Unlock()
	times := map[string]time.Time{"": a.since, n.id.NodeID: time.Now()}
	maps.Copy(times, a.last)
	return times
}
