package cluster

import (
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/cluster/space"
)

// After a snapshot, the log keeps Config.TrailingLogs entries, but no more than Config.SnapshotLog bytes. The leader keeps more for a
// follower that lags, as long as that is cheaper than a copy of the state (ADR 73).
const (
	// lagGrowth limits that, in times of Config.SnapshotLog.
	lagGrowth = 16
	// catchUpTime is how long the leader waits for a follower that has stopped to make progress after a snapshot.
	catchUpTime = 2 * time.Minute
)

// cutLog deletes the entries that the snapshot at index has made needless. Raft's own rule knows neither bytes nor followers.
func (s *snapshotter) cutLog(index uint64, spareFollowers bool) error {
	first, err := s.folder.logs.FirstIndex()
	if err != nil {
		return err
	}
	last, sizes := s.group.raft.LastIndex(), &s.folder.adapter.sizes

	upTo := last - min(last, s.cfg.TrailingLogs)
	if !s.needsPortableRows() {
		upTo = max(upTo, sizes.indexBefore(s.cfg.SnapshotLog))
		if spareFollowers {
			upTo = min(upTo, s.firstNeeded(first)-1)
		}
	}
	// The snapshot's last entry stays. Raft needs its term for a follower that has installed this snapshot after the next was taken.
	if upTo = min(upTo, index-1); first == 0 || upTo < first {
		return nil
	}

	sizes.forget(upTo)
	if err := s.folder.logs.LogStore.DeleteRange(0, upTo); err != nil {
		return err
	}
	return s.folder.store.Shrink(s.cfg.SnapshotLog, s.space.CheckRoom)
}

// firstNeeded returns the first entry that this node keeps for its followers. first is where the log begins.
func (s *snapshotter) firstNeeded(first uint64) uint64 {
	needed := s.group.raft.LastIndex() + 1
	if s.space.OwnLevel() != space.Enough {
		return needed
	}

	state, members := int64(s.fsm.Stats().DiskBytes), s.group.memberIDs()
	for id, need := range s.group.transport.Needs() {
		limit := min(lagGrowth*s.cfg.SnapshotLog, state/4)
		// To drop a follower that is catching up from a snapshot would only begin the next one, which may fare no better.
		if !need.CatchingUpAt.IsZero() && time.Since(need.CatchingUpAt) < catchUpTime {
			limit = max(lagGrowth*s.cfg.SnapshotLog, state/2)
		}
		if slices.Contains(members, id) && need.Index >= max(first, 1) && need.Index > s.folder.adapter.sizes.indexBefore(limit) {
			needed = min(needed, need.Index)
		}
	}
	return needed
}

// logSizes knows roughly how many bytes of commands follow an entry that this process has applied. It is safe for concurrent use.
type logSizes struct {
	step int64 // bytes between two marks

	mu    sync.Mutex
	total int64
	marks []logMark // oldest first
}

// logMark holds the total before the entry after index.
type logMark struct {
	index uint64
	total int64
}

// marksPerSnapshot is how many marks there are in Config.SnapshotLog bytes.
const marksPerSnapshot = 16

func (l *logSizes) add(index uint64, bytes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.marks) == 0 || l.total-l.marks[len(l.marks)-1].total >= l.step {
		l.marks = append(l.marks, logMark{index: index - 1, total: l.total})
	}
	l.total += int64(bytes)
}

func (l *logSizes) bytesSoFar() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total
}

// indexBefore returns the last index that is known to be followed by at least that many bytes, or 0.
func (l *logSizes) indexBefore(bytes int64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, mark := range slices.Backward(l.marks) {
		if l.total-mark.total >= bytes {
			return mark.index
		}
	}
	return 0
}

// forget drops the marks below index.
func (l *logSizes) forget(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.marks = slices.DeleteFunc(l.marks, func(m logMark) bool { return m.index < index })
}
