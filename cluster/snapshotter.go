package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/snapshots"
	"github.com/keyraft/keyraft/cluster/space"
	"github.com/keyraft/keyraft/fsm"
)

const (
	snapshotEvery = 10 * time.Second // how often the node looks for a reason to take a snapshot, unless the log gives it one
	snapshotGap   = time.Second      // the least time between two snapshots for which nobody waits

	// checkpointRoom is about the most that a checkpoint writes besides tables.
	checkpointRoom = 4 << 20
	// A checkpoint is renewed when it takes 1/wasteDivisor of the state's size in files that the node would not keep otherwise.
	wasteDivisor = 8
	// pairGrace is how long one of two voters goes without copies. Most such clusters are about to get a third.
	pairGrace = time.Minute
)

// snapshotter decides when raft takes a snapshot, and of what kind.
type snapshotter struct {
	*env
	space       *space.Guard
	group       *group
	folder      *folder
	transferrer *transferrer

	taking chan struct{} // full while a snapshot is taken

	// Only snapshotLoop uses these.
	canLink   func() bool
	reliantAt time.Time // when this node last could have fetched its data from other voters
}

// snapshotLoop takes the snapshots that nobody asks for.
func (s *snapshotter) snapshotLoop(ctx context.Context) {
	s.canLink = sync.OnceValue(func() bool { return s.folder.snapshots.CanLink(s.fsm.StoreDir()) })
	s.reliantAt = time.Now()
	for restUntil(ctx, s.folder.adapter.due, snapshotEvery) {
		pause := snapshotGap
		if s.isDue() {
			if err := s.takeSnapshot(); err != nil && ctx.Err() == nil {
				s.log.Warn("a snapshot failed; the log grows until one succeeds", "error", err)
				pause = snapshotEvery
			}
		}
		if err := s.folder.snapshots.Tidy(); err != nil && s.logThrottle.shouldLog("tidy", "failed", time.Now()) {
			s.log.Warn("the files of an old snapshot could not be deleted", "error", err)
		}
		restFor(ctx, pause)
	}
}

func (s *snapshotter) isDue() bool {
	if s.needsPortableRows() {
		return s.isRewriteDue()
	}
	if s.folder.adapter.bytes.Load() < s.cfg.SnapshotLog {
		return s.isNewestUnfit()
	}
	return s.canLink() || s.isRewriteDue() // without hard links, a checkpoint copies the state
}

// isNewestUnfit reports whether the newest snapshot takes too much space, or would not survive damage that it must survive.
func (s *snapshotter) isNewestUnfit() bool {
	copies, isSole := s.needsCopies()
	if !copies {
		s.reliantAt = time.Now()
	}
	if s.group.transport.HasSentSnapshot(0) { // a second one would only add to the space
		return false
	}

	overlap := s.folder.snapshots.CompareWith(s.fsm.StoreDir())
	if s.folder.snapshots.IsNewestPortable() || copies && overlap.Shared > 0 && (isSole || time.Since(s.reliantAt) > pairGrace) {
		return true
	}
	waste := overlap.Outdated
	if !copies {
		waste += overlap.Copied
	}
	return waste > max(int64(s.fsm.Stats().DiskBytes)/wasteDivisor, s.cfg.SnapshotLog) && s.canLink()
}

// needsCopies reports whether this node's snapshot must share no table with its state. A voter can fetch its data anew only from
// a majority of other voters, so one of one or two must be able to rebuild it by itself.
func (s *snapshotter) needsCopies() (copies, isSole bool) {
	voters := s.group.voterIDs()
	copies = slices.Contains(voters, s.id.NodeID) && len(voters)-1 <= len(voters)/2
	return copies, len(voters) == 1
}

// A new member gets a fresh snapshot if the log has grown by a part of its usual size.
const (
	joinLogDivisor = 64
	joinPatience   = 5 * time.Second
)

// prepareJoin spares a new member the replay of a long log, which takes several times as long as to install the state. Raft sends a
// snapshot only once the log has lost its start.
func (s *snapshotter) prepareJoin() {
	isLong := s.folder.adapter.bytes.Load() >= s.cfg.SnapshotLog/joinLogDivisor
	losesStart := s.group.raft.LastIndex() > s.cfg.TrailingLogs || len(s.folder.snapshots.Folders()) > 0
	if !isLong || !losesStart || s.needsPortableRows() && !s.isRewriteQuick() {
		return
	}

	taken := make(chan struct{})
	s.spawnTracked(func() {
		defer close(taken)
		if err := s.takeSnapshot(); err != nil {
			s.log.Warn("a snapshot failed; the new node replays the log instead", "error", err)
		}
	})
	restUntil(s.ctx, taken, joinPatience) // a lone voter may have much to copy
}

// Snapshot takes a raft snapshot now, and truncates the log without regard to followers that lag.
func (n *Node) Snapshot() error { return n.snapshotter.takeAndCut(false) }

func (s *snapshotter) takeSnapshot() error { return s.takeAndCut(true) }

func (s *snapshotter) takeAndCut(spareFollowers bool) error {
	select {
	case s.taking <- struct{}{}:
		defer func() { <-s.taking }()
	case <-s.ctx.Done():
		return errStopped
	}
	if err := s.checkSnapshotRoom(); err != nil {
		return err
	}

	index, err := s.askRaft()
	if errors.Is(err, raft.ErrNothingNewToSnapshot) || errorSays(err, snapshots.ErrOvertaken) {
		return nil
	}
	if err != nil {
		return err
	}
	return s.cutLog(index, spareFollowers)
}

// errorSays is errors.Is for an error that raft has turned into text.
func errorSays(err, cause error) bool {
	return err != nil && strings.Contains(err.Error(), cause.Error())
}

// isSnapshotPostponed reports whether raft's error is no failure, because the snapshot is tried again or no longer needed.
func isSnapshotPostponed(err error) bool {
	return errorSays(err, fsm.ErrMoved) || errorSays(err, errStateAhead) || errorSays(err, snapshots.ErrOvertaken)
}

// askRaft lets raft take a snapshot, and returns its index.
func (s *snapshotter) askRaft() (uint64, error) {
	var plan checkpointPlan
	plan.copies, _ = s.needsCopies()
	for until := time.Now().Add(changeTimeout); ; {
		s.folder.adapter.plan.Store(new(plan))
		err := s.group.raft.Snapshot().Error()
		switch {
		case err == nil:
			return s.folder.adapter.persistedAt.Load(), nil
		case errorSays(err, fsm.ErrMoved) && !plan.holdsApply:
			plan.holdsApply = true
			continue
		case !strings.Contains(err.Error(), "cannot take snapshot now") && !errorSays(err, errStateAhead), time.Now().After(until):
			return 0, err
		}
		if !restFor(s.ctx, retryPause) { // a configuration is being committed, or the node has just started
			return 0, errStopped
		}
	}
}

// checkSnapshotRoom returns space.ErrNoRoom if a snapshot of the expected size does not fit on the disk. The copies of a checkpoint are
// checked once they are known.
func (s *snapshotter) checkSnapshotRoom() error {
	if !s.space.IsActive() {
		return nil
	}
	size := uint64(checkpointRoom)
	if s.needsPortableRows() {
		size = s.estimateRows()
	}
	if err := s.space.CheckRoom(size); err != nil {
		return fmt.Errorf("a snapshot needs about %d bytes: %w", size, err)
	}
	return nil
}

// renewSnapshotJob takes a new snapshot when followers cannot catch up from the leader's newest one, because
// that snapshot is damaged or missing. If the new one is unusable too, the leader hands over.
func (s *snapshotter) renewSnapshotJob(ctx context.Context) error {
	if !s.folder.snapshots.WasListed() { // so an idle cluster reads no files here
		return nil
	}
	_, cause := s.folder.findNewestSnapshot()
	if cause == nil {
		return nil
	}

	s.log.Warn("followers cannot catch up from the newest snapshot, so this leader takes a new one", "error", cause)
	if err := s.takeCheckedSnapshot(ctx); err != nil && ctx.Err() == nil {
		return errors.Join(fmt.Errorf("replace a damaged snapshot: %w; check this node's disk", err), s.transferrer.resign(ctx, ""))
	}
	return nil
}

func (s *snapshotter) takeCheckedSnapshot(ctx context.Context) error {
	if err := s.takeSnapshot(); err != nil {
		return err
	}
	id, err := s.folder.findNewestSnapshot()
	if err != nil || id == "" {
		return err
	}
	return s.folder.snapshots.Verify(ctx, id, nil)
}
