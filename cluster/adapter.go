package cluster

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/space"
	"github.com/keyraft/keyraft/fsm"
)

// adapter implements raft.FSM on top of fsm.FSM. Raft calls Apply, StoreConfiguration, Snapshot and Restore
// on one goroutine.
type adapter struct {
	fsm   *fsm.FSM
	log   *watchedLog
	ahead *lookahead
	halt  func(error)
	now   func() time.Time
	seen  uint64       // last raft index applied or restored
	bytes atomic.Int64 // log bytes applied since the last snapshot

	space   *space.Guard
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
	a.bytes.Add(int64(len(l.Data)))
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

// Snapshot captures the current state, so that raft can save it and truncate its log.
func (a *adapter) Snapshot() (raft.FSMSnapshot, error) {
	a.log.installed.Store(0) // log truncation is now relative to this snapshot
	s, err := a.fsm.Snapshot(a.now().UnixMilli())
	if err != nil {
		return nil, err
	}
	return &snapshot{Snapshot: s, adapter: a, bytes: a.bytes.Load()}, nil
}

// Restore replaces the state with the snapshot read from r. On error, the old state is unchanged.
func (a *adapter) Restore(r io.ReadCloser) error {
	a.chains.forget()
	if err := a.fsm.Restore(r); err != nil {
		a.chains.record(pointOf(a.fsm.View()))
		return errors.Join(err, r.Close())
	}

	a.seen = indexOf(r) // the next entry follows the snapshot's raft index
	a.log.installed.Store(a.seen)
	a.bytes.Store(0)
	return r.Close()
}

// snapshot is a point-in-time copy of the state that raft can write to disk (a raft.FSMSnapshot).
type snapshot struct {
	*fsm.Snapshot
	adapter *adapter
	bytes   int64 // log bytes that this snapshot replaces
}

// Persist writes the snapshot concurrently with Apply. It closes the sink only after the state at the
// snapshot's index is durable.
func (s *snapshot) Persist(to raft.SnapshotSink) error {
	if _, err := s.WriteTo(s.adapter.space.Writer(to)); err != nil {
		return errors.Join(err, to.Cancel())
	}
	if err := to.Close(); err != nil {
		return err
	}
	s.adapter.bytes.Add(-s.bytes)
	return nil
}
