package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/snapshots"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/storage"
)

// adapter implements raft.FSM on top of fsm.FSM. Raft calls Apply, StoreConfiguration, Snapshot and Restore
// on one goroutine.
type adapter struct {
	*env
	log       *watchedLog
	ahead     *lookahead
	snapshots *snapshots.Store
	halt      func(error)
	damaged   func(error) // called when a snapshot has found the state damaged; it must not block

	seen  uint64       // last raft index applied or restored
	bytes atomic.Int64 // log bytes applied since the last snapshot
	sizes logSizes

	due         chan struct{}                  // signals that the snapshotter may have work
	plan        atomic.Pointer[checkpointPlan] // for the next snapshot
	persistedAt atomic.Uint64                  // the index of the last snapshot that this node has taken

	applied func(clockBefore int64) // called after each entry
	timed   func(l *raft.Log, took time.Duration)

	chains *chainHistory
	before func(index uint64) // optional test hook, called before each entry
}

// Apply applies a committed log entry to the state machine. It halts the node if an earlier command entry was
// skipped, because the state would be incomplete.
func (a *adapter) Apply(l *raft.Log) any {
	if err := a.checkGap(l.Index); err != nil {
		a.halt(err)
		return nil
	}
	a.seen = l.Index
	a.sizes.add(l.Index, len(l.Data))
	if a.bytes.Add(int64(len(l.Data))) >= a.cfg.SnapshotLog {
		a.wakeSnapshotter()
	}
	if a.before != nil {
		a.before(l.Index)
	}
	clock := a.fsm.View().Clock()
	begun := time.Now()
	a.ahead.catchUp(l.Index)
	results := a.fsm.Apply(l.Index, l.Term, l.Data)
	a.timed(l, time.Since(begun))
	a.applied(clock)
	return results
}

func (a *adapter) checkGap(next uint64) error {
	for i := a.seen + 1; a.seen != 0 && i < next; i++ {
		var l raft.Log
		if err := a.log.GetLog(i, &l); err != nil {
			return fmt.Errorf("cannot read log entry %d before %d: %w; this node's state would be incomplete: run 'keyraft operator repair DATA-DIR' to let it join again", i, next, err)
		}
		if l.Type == raft.LogCommand {
			return fmt.Errorf("log entry %d was never applied before %d: this node's state would be incomplete; run 'keyraft operator repair DATA-DIR' to let it join again", i, next)
		}
	}
	return nil
}

// StoreConfiguration records the log index of a membership change. Without this method, raft could not take a
// snapshot while such a change is the last log entry.
func (a *adapter) StoreConfiguration(index uint64, _ raft.Configuration) {
	if a.checkGap(index) == nil {
		a.seen = index
	}
}

func (a *adapter) wakeSnapshotter() {
	select {
	case a.due <- struct{}{}:
	default:
	}
}

// Restore switches to the state of a snapshot, which was prepared before raft saw it. On error, the old state is unchanged.
func (a *adapter) Restore(r io.ReadCloser) error {
	for wrapper, ok := r.(raft.ReadCloserWrapper); ok; wrapper, ok = r.(raft.ReadCloserWrapper) {
		r = wrapper.WrappedReadCloser()
	}
	snapshot, ok := r.(*snapshots.Reader)
	if !ok {
		return fmt.Errorf("a %T is no snapshot of this node", r)
	}

	a.chains.forget()
	if err := snapshot.Install(a.fsm); err != nil {
		a.chains.record(pointOf(a.fsm.View()))
		return errors.Join(err, r.Close())
	}

	a.seen = snapshot.Index() // the next entry follows the snapshot's raft index
	a.log.installed.Store(a.seen)
	a.bytes.Store(0)
	a.sizes.forget(math.MaxUint64)
	a.wakeSnapshotter() // a lone voter needs copies
	return r.Close()
}

// checkpointPlan says how a checkpoint is made.
type checkpointPlan struct {
	copies     bool // see snapshotter.needsCopies
	holdsApply bool // no entry is applied until its tables are linked; see fsm.ErrMoved
}

var errStateAhead = errors.New("the state is ahead of the entries that raft has delivered")

// Snapshot captures the current state, so that raft can save it.
func (a *adapter) Snapshot() (raft.FSMSnapshot, error) {
	if a.fsm.View().Index() > a.seen { // after a start, raft repeats entries that the state has
		return nil, errStateAhead
	}
	a.log.installed.Store(0) // log truncation is now relative to this snapshot
	if a.needsPortableRows() {
		return a.captureRows(a.cfg.Now())
	}

	link, err := a.fsm.BeginCheckpoint()
	if err != nil {
		return nil, err
	}
	plan := cmp.Or(a.plan.Load(), &checkpointPlan{})
	c := &checkpoint{persisted: persisted{adapter: a, bytes: a.bytes.Load()}, link: link, copies: plan.copies}
	if plan.holdsApply {
		c.draft, err = a.snapshots.Link(link)
	}
	return c, a.reportDamage(err)
}

func (a *adapter) reportDamage(err error) error {
	if storage.IsDamaged(err) {
		a.damaged(err)
	}
	return err
}

// persisted is what both kinds of raft.FSMSnapshot share.
type persisted struct {
	adapter *adapter
	bytes   int64 // log bytes that this snapshot replaces
	draft   *snapshots.Draft
}

// handOver makes the draft raft's snapshot.
func (p *persisted) handOver(to raft.SnapshotSink) error {
	if _, err := io.Copy(to, p.draft.Ticket()); err != nil {
		return err
	}
	if err := to.Close(); err != nil {
		return err
	}
	p.adapter.bytes.Add(-p.bytes)
	p.adapter.persistedAt.Store(p.draft.Index())
	return nil
}

// Release deletes the snapshots that this one has replaced, or else this one.
func (p *persisted) Release() {
	if p.draft != nil {
		p.draft.Discard()
	}
}

// checkpoint is a raft.FSMSnapshot that consists of the state's own tables.
type checkpoint struct {
	persisted
	link   func(dir string) (fsm.Header, error)
	copies bool
}

// Persist runs concurrently with Apply. Raft cancels the sink after an error.
func (c *checkpoint) Persist(to raft.SnapshotSink) (err error) {
	if c.draft == nil {
		c.draft, err = c.adapter.snapshots.Link(c.link)
	}
	if err == nil {
		err = c.draft.Finish(c.adapter.ctx, c.copies)
	}
	if err != nil {
		return c.adapter.reportDamage(err)
	}
	return c.handOver(to)
}
