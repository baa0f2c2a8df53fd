package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/logstore"
	"github.com/keyraft/keyraft/cluster/snapshots"
	"github.com/keyraft/keyraft/cluster/space"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/storage"
)

// folder holds the Raft log and the snapshots in the data folder, and keeps them consistent with the state.
type folder struct {
	*env

	store     *logstore.Store
	logs      *watchedLog
	snapshots *snapshots.Store
	adapter   *adapter
	latch     *storage.Latch
}

// watchedLog halts the node when it hits a bug in raft v1.7. Installing a snapshot deletes the Raft log, but
// raft still caches the last log index. If that index is above the snapshot's, appends fail and the leader
// resends the snapshot forever. Only a restart clears the cached index.
type watchedLog struct {
	raft.LogStore
	installed atomic.Uint64 // raft index of a snapshot whose log is still to be removed; 0: none
	halt      func(error)
}

// IsMonotonic reports whether the underlying log store forbids gaps between indexes.
func (w *watchedLog) IsMonotonic() bool {
	m, ok := w.LogStore.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

// StoreLogs appends entries. Raft does so only after it has removed the log that a snapshot replaces.
func (w *watchedLog) StoreLogs(entries []*raft.Log) error {
	w.installed.Store(0)
	return w.LogStore.StoreLogs(entries)
}

// DeleteRange deletes the Raft log entries from low to high. It then halts the node if the range ends above a
// snapshot just received from the leader. The node needs a restart in that case, because a bug in raft v1.7
// makes all later appends fail (hashicorp/raft #697).
func (w *watchedLog) DeleteRange(low, high uint64) error {
	if err := w.LogStore.DeleteRange(low, high); err != nil {
		return err
	}
	// The log may also begin above the snapshot, if this node had the same snapshot before.
	if at := w.installed.Load(); at != 0 && at < high && w.installed.CompareAndSwap(at, 0) {
		w.halt(fmt.Errorf("the leader's snapshot at index %d replaced a log that ended at %d with entries that were never committed; the node must be started again to go on from the snapshot", at, high))
	}
	return nil
}

// noteAppliedLoop stores the applied index once a second, so that guardedLog still protects the applied entries
// after a crash.
func (d *folder) noteAppliedLoop(ctx context.Context) {
	noted, _ := d.store.ReadApplied()
	for restFor(ctx, time.Second) {
		if applied := d.fsm.View().Applied(); applied.Index > noted && d.store.WriteApplied(applied.Index, applied.Term) == nil {
			noted = applied.Index
		}
	}
}

// guardedLog is the log as raft sees it. It protects applied entries, and keeps read errors from raft.
type guardedLog struct {
	*watchedLog
	store     *logstore.Store
	fsm       *fsm.FSM
	space     *space.Guard
	integrity *integrity
	ahead     *lookahead
}

// GetLog reads an entry. After a disk failure it delays the error, because raft panics on some read errors.
func (g guardedLog) GetLog(index uint64, into *raft.Log) error {
	err := g.watchedLog.GetLog(index, into)
	if err == nil || errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	return g.store.HoldIfBroken(err)
}

// StoreLogs appends entries. It first deletes the ballast if another program has just filled the disk.
func (g guardedLog) StoreLogs(entries []*raft.Log) error {
	_ = g.space.CheckRoom(0) // raft cannot handle a refusal here; see AdmitWrite and AdmitFromLeader
	g.ahead.noteStored(entries)
	return g.watchedLog.StoreLogs(entries)
}

// DeleteRange deletes entries, but refuses to cut off the end of the log below the applied index. Raft would
// store the leader's entries in their place and never apply them.
func (g guardedLog) DeleteRange(low, high uint64) error {
	applied := g.fsm.View().Applied()
	if index, term := g.store.ReadApplied(); index > applied.Index { // from before a crash
		applied.Index = index
		applied.Term = term
	}
	if low <= applied.Index && applied.Index <= high {
		first, err := g.FirstIndex()
		if err != nil {
			return err
		}
		// After a crash, entries that were never committed can remain below a snapshot. They have another term.
		var entry raft.Log
		if low > first && g.watchedLog.GetLog(applied.Index, &entry) == nil && entry.Term == applied.Term {
			return g.integrity.stopToRejoin("it has applied the entries %d to %d, but the leader has other entries there, so %s", low, applied.Index, lostWrites)
		}
	}
	return g.watchedLog.DeleteRange(low, high)
}
