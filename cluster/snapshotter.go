package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/space"
)

// snapshotEvery is how often the node checks the size of the raft log.
const snapshotEvery = 10 * time.Second

// A follower that gets a snapshot needs the log entries after that snapshot. A new snapshot would delete them,
// and the follower would start over. So the log may grow further while a follower catches up.
const (
	catchUpTime   = 2 * time.Minute // after the follower has installed the snapshot
	catchUpGrowth = 4               // times the usual size of the log
)

// snapshotter decides when raft takes a snapshot.
type snapshotter struct {
	*env
	space       *space.Guard
	group       *group
	folder      *folder
	transferrer *transferrer
}

// snapshotLoop takes a snapshot when the raft log has grown by enough bytes. The threshold grows with the
// state, so a large state is not rewritten every few minutes.
func (s *snapshotter) snapshotLoop(ctx context.Context) {
	for restFor(ctx, snapshotEvery) {
		limit := max(s.cfg.SnapshotLog, int64(s.fsm.Stats().DiskBytes)/2)
		if s.group.transport.HasSentSnapshot(catchUpTime) {
			limit *= catchUpGrowth
		}
		if s.folder.adapter.bytes.Load() < limit {
			continue
		}
		if err := s.takeSnapshot(); err != nil {
			s.log.Warn("a snapshot failed; the log grows until one succeeds", "error", err)
		}
	}
}

// A new member gets a fresh snapshot if the log has grown by a part of its usual size, and the state is so small that the join need
// not wait long for it.
const (
	joinLogDivisor = 64
	maxJoinState   = 64 << 20 // bytes
)

// prepareJoin spares a new member the replay of a long log, which takes several times as long as to install the state. Raft sends a
// snapshot only once the log has lost its start, which needs more entries than it retains.
func (s *snapshotter) prepareJoin() {
	isLong := s.folder.adapter.bytes.Load() >= s.cfg.SnapshotLog/joinLogDivisor && s.group.raft.LastIndex() > s.cfg.TrailingLogs
	if !isLong || s.fsm.Stats().DiskBytes > maxJoinState || s.group.transport.HasSentSnapshot(catchUpTime) {
		return
	}
	if err := s.takeSnapshot(); err != nil {
		s.log.Warn("a snapshot failed; the new node replays the log instead", "error", err)
	}
}

// Snapshot takes a raft snapshot now, so that raft can truncate its log.
func (n *Node) Snapshot() error { return n.snapshotter.takeSnapshot() }

func (s *snapshotter) takeSnapshot() error {
	if err := s.checkSnapshotRoom(); err != nil {
		return err
	}
	for until := time.Now().Add(changeTimeout); ; {
		err := s.group.raft.Snapshot().Error()
		switch {
		case errors.Is(err, raft.ErrNothingNewToSnapshot):
			return nil
		case err == nil, !strings.Contains(err.Error(), "cannot take snapshot now"), time.Now().After(until):
			return err
		}
		select { // a configuration is being committed
		case <-s.ctx.Done():
			return errStopped
		case <-time.After(retryPause):
		}
	}
}

// checkSnapshotRoom returns space.ErrNoRoom if a snapshot of the expected size does not fit on the disk.
func (s *snapshotter) checkSnapshotRoom() error {
	if !s.space.IsActive() {
		return nil
	}
	size := s.fsm.Stats().DiskBytes
	if all, err := s.folder.snapshots.listUsable(); err == nil && len(all) > 0 {
		size = max(size, uint64(all[0].Size))
	}
	if err := s.space.CheckRoom(size); err != nil {
		return fmt.Errorf("a snapshot needs about %d bytes: %w", size, err)
	}
	return nil
}

// renewSnapshotJob takes a new snapshot when followers cannot catch up from the leader's newest one, because
// that snapshot is damaged or missing. If the new one is unusable too, the leader hands over.
func (s *snapshotter) renewSnapshotJob(ctx context.Context) error {
	// Only a follower's need makes raft list or open a snapshot, so an idle cluster reads no files here.
	listed := s.folder.snapshots.listed.Swap(false)
	failed := s.folder.snapshots.failed.Swap(false)
	if !listed && !failed {
		return nil
	}

	cause := s.folder.checkNewestSnapshot(failed)
	if cause == nil {
		return nil
	}

	s.log.Warn("followers cannot catch up from the newest snapshot, so this leader takes a new one", "error", cause)
	if err := s.takeCheckedSnapshot(); err != nil && ctx.Err() == nil {
		return errors.Join(fmt.Errorf("replace a damaged snapshot: %w; check this node's disk", err), s.transferrer.resign(ctx, ""))
	}
	return nil
}

func (s *snapshotter) takeCheckedSnapshot() error {
	if err := s.takeSnapshot(); err != nil {
		return err
	}
	return s.folder.checkNewestSnapshot(true)
}
