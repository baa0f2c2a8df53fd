package cluster

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/snapshots"
	"github.com/keyraft/keyraft/fsm"
)

// Below checkpointLevel, a snapshot holds portable rows, because a node of format 2 may get it or start on this folder. Such a snapshot
// rewrites the whole state, so it must be rare. This file has the rules for that, and can go with format 2.
const checkpointLevel = 3

func (e *env) needsPortableRows() bool { return e.fsm.View().Counters().Level < checkpointLevel }

const (
	// A follower that gets a snapshot needs the log entries after it. So the log may grow to this many times its size meanwhile.
	catchUpGrowth = 4
	// maxJoinState is the size of the largest state for which a join waits until its rows are written.
	maxJoinState = 64 << 20
)

// isRewriteDue reports whether the log is worth a snapshot that rewrites the state. The threshold grows with the state.
func (s *snapshotter) isRewriteDue() bool {
	limit := max(s.cfg.SnapshotLog, int64(s.fsm.Stats().DiskBytes)/2)
	if s.group.transport.HasSentSnapshot(catchUpTime) {
		limit *= catchUpGrowth
	}
	return s.folder.adapter.bytes.Load() >= limit
}

// isRewriteQuick reports whether a join can wait for a snapshot that rewrites the state.
func (s *snapshotter) isRewriteQuick() bool {
	return s.fsm.Stats().DiskBytes <= maxJoinState && !s.group.transport.HasSentSnapshot(catchUpTime)
}

// estimateRows returns about how many bytes the portable rows of the state take.
func (s *snapshotter) estimateRows() uint64 {
	size := s.fsm.Stats().DiskBytes
	if all, err := s.folder.snapshots.Usable(); err == nil && len(all) > 0 {
		size = max(size, uint64(all[0].Size))
	}
	return size
}

// portableSnapshot is a raft.FSMSnapshot of portable rows.
type portableSnapshot struct {
	persisted
	rows *fsm.Snapshot
}

func (a *adapter) captureRows(at time.Time) (raft.FSMSnapshot, error) {
	rows, err := a.fsm.Snapshot(at.UnixMilli())
	if err != nil {
		return nil, err
	}
	return &portableSnapshot{persisted: persisted{adapter: a, bytes: a.bytes.Load()}, rows: rows}, nil
}

// Persist writes the rows concurrently with Apply. It closes the sink only after the state at the snapshot's index is durable.
func (s *portableSnapshot) Persist(to raft.SnapshotSink) (err error) {
	if s.draft, err = s.adapter.snapshots.WriteRows(s.rows); err != nil {
		return err
	}
	return s.handOver(to)
}

func (s *portableSnapshot) Release() {
	s.rows.Release()
	s.persisted.Release()
}

// adoptAsRows makes a draft with the portable rows of the closed store in dir.
func (in *installer) adoptAsRows(dir string) (*snapshots.Draft, error) {
	return in.folder.snapshots.AdoptAsRows(in.fsm, dir, in.cfg.Now().UnixMilli())
}
