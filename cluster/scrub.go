package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/storage"
)

// The scrub finds damage in data that nobody reads (ADR 77). A short Config.ScrubEvery also shortens the
// first two durations.
const (
	checkFilesEvery = 10 * time.Second // how often a node looks for deleted files
	scrubDelay      = 10 * time.Minute // after the start, and after a scrub that could not finish
	scrubRate       = 8 << 20          // bytes a second
	damageTries     = 5                // how often a damaged node asks whether the other voters are ready
)

// scrubState holds the results of the scrub. The zero value is ready. It is safe for concurrent use.
type scrubState struct {
	passes  atomic.Uint64
	repairs atomic.Uint64
	damage  atomic.Pointer[error] // set for good when the node has found damage that it cannot repair
}

// newPacer returns a function that blocks for as long as reading the given bytes takes at scrubRate.
func newPacer(ctx context.Context) func(bytes int) {
	var owed time.Duration
	return func(bytes int) {
		if owed += time.Duration(bytes) * time.Second / scrubRate; owed >= 20*time.Millisecond {
			restFor(ctx, owed)
			owed = 0
		}
	}
}

// pacedWriter discards what it gets, at a limited rate, and fails when ctx ends.
type pacedWriter struct {
	stopped func() error
	pace    func(bytes int)
}

func newPacedWriter(ctx context.Context) pacedWriter { return pacedWriter{ctx.Err, newPacer(ctx)} }

func (w pacedWriter) Write(p []byte) (int, error) {
	w.pace(len(p))
	return len(p), w.stopped()
}

// scrubLoop reads all stored data once in each Config.ScrubEvery.
func (n *Node) scrubLoop(ctx context.Context) {
	retry := min(scrubDelay, n.cfg.ScrubEvery)
	for pause := retry; restFor(ctx, pause); {
		begun := time.Now()
		err := n.scrubOnce(ctx)
		pause = retry
		switch {
		case ctx.Err() != nil:
		case errors.Is(err, storage.ErrDamaged):
			n.stopForDamage(ctx, err)
			return
		case err != nil:
			n.log.Warn("the scrub of the data folder could not finish; it will be repeated", "in", pause.String(), "error", err)
		default:
			n.scrub.passes.Add(1)
			pause = max(n.cfg.ScrubEvery-time.Since(begun), retry)
		}
	}
}

// scrubOnce verifies the state first, because the repair of the log or of a snapshot copies the state.
func (n *Node) scrubOnce(ctx context.Context) error {
	if err := n.fsm.Scrub(ctx, newPacer(ctx)); err != nil {
		return err
	}
	return errors.Join(n.scrubLog(ctx), n.scrubSnapshots(ctx))
}

// scrubLog verifies the applied entries. The state contains their effect, so a new snapshot can replace them.
func (n *Node) scrubLog(ctx context.Context) error {
	damaged, err := n.store.Scrub(ctx, n.fsm.View().Index(), newPacer(ctx))
	if err != nil || damaged == 0 {
		return err
	}
	n.noteRepair("an entry of the raft log is damaged, so this node replaces the old entries with a snapshot", "index", damaged)
	if err := n.Snapshot(); err != nil {
		return err
	}
	all, err := n.snapshots.listUsable()
	if err != nil || len(all) == 0 || all[0].Index < damaged {
		return errors.Join(err, fmt.Errorf("no snapshot covers the damaged entry %d", damaged))
	}
	return n.logs.LogStore.DeleteRange(0, damaged)
}

// scrubSnapshots verifies every snapshot, and replaces the damaged ones with a new one.
func (n *Node) scrubSnapshots(ctx context.Context) error {
	for _, id := range n.snapshots.listFolders() {
		cause := confirmFault(ctx, func() error {
			if !slices.Contains(n.snapshots.listFolders(), id) {
				return nil // raft has deleted it
			}
			return n.readSnapshot(ctx, id)
		})
		if cause == nil {
			continue
		}
		if ctx.Err() != nil || !isDamage(cause) {
			return cause
		}
		if err := n.replaceSnapshot(id); err != nil {
			return errors.Join(cause, err)
		}
		n.noteRepair("a snapshot was damaged, so this node has taken a new one", "snapshot", id, "error", cause)
		if err := os.RemoveAll(filepath.Join(n.snapshots.dir, id)); err != nil {
			return err
		}
	}
	return nil
}

// replaceSnapshot takes a snapshot, and checks that the snapshot with the given ID is no longer needed. Raft
// takes no snapshot if it has applied nothing since its start.
func (n *Node) replaceSnapshot(id string) error {
	if err := n.Snapshot(); err != nil {
		return err
	}
	all, err := n.snapshots.listUsable()
	if err != nil || len(all) == 0 || all[0].ID == id {
		return errors.Join(err, errors.New("no newer snapshot can be taken before the next write"))
	}
	return n.findNewestSnapshot()
}

// confirmFault returns the error of check only if check fails twice, a second apart. The first call can meet
// a snapshot that raft is installing or deleting.
func confirmFault(ctx context.Context, check func() error) error {
	if err := check(); err == nil || !restFor(ctx, time.Second) {
		return err
	}
	return check()
}

// readSnapshot verifies the metadata and the data of a snapshot, at a limited rate.
func (n *Node) readSnapshot(ctx context.Context, id string) error {
	usable, err := n.snapshots.listUsable()
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(usable, func(m *raft.SnapshotMeta) bool { return m.ID == id }) {
		if len(usable) >= 2 {
			return nil // raft lists only the newest two, and deletes the others after its next snapshot
		}
		return errors.New("its metadata is damaged")
	}
	file, err := os.Open(filepath.Join(n.snapshots.dir, id, snapshotData))
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // only read
	_, _, err = fsm.InspectSnapshot(io.TeeReader(file, newPacedWriter(ctx)))
	return err
}

func (n *Node) noteRepair(message string, args ...any) {
	n.scrub.repairs.Add(1)
	n.log.Error(message+"; check the disk, and who changes the data folder", args...)
}

// errLogGone means that the open Raft log is no longer in the data folder.
var errLogGone = errors.New("the raft log " + logFile + " was deleted or replaced while the node ran")

// filesLoop finds files that were deleted under the running node. identity is the content of
// identityFile at the start.
func (n *Node) filesLoop(ctx context.Context, identity []byte) {
	for restFor(ctx, min(checkFilesEvery, n.cfg.ScrubEvery)) {
		err := n.fsm.CheckFiles(ctx)
		if n.store.IsFileGone() {
			err = errLogGone
		}
		if errors.Is(err, errLogGone) || errors.Is(err, storage.ErrDamaged) {
			n.stopForDamage(ctx, err)
			return
		}
		identity, err = n.keepIdentityFile(identity)
		err = errors.Join(err, n.keepNewestSnapshot(ctx))
		if err != nil && ctx.Err() == nil && n.logThrottle.shouldLog("files", "failed", time.Now()) {
			n.log.Error("a file in the data folder could not be checked or replaced; the next start may fail", "error", err)
		}
	}
}

// keepIdentityFile writes the last good content back if identityFile is missing or damaged. It returns the
// content that is good now.
func (n *Node) keepIdentityFile(good []byte) ([]byte, error) {
	path := filepath.Join(n.cfg.DataDir, identityFile)
	raw, err := os.ReadFile(path)
	switch {
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return good, err
	case bytes.Equal(raw, good):
		return good, nil
	}
	if renewed := (&identity{}); parseIdentity(raw, renewed) == nil && renewed.open(n.keys) == nil && renewed.owner() == n.id.owner() {
		return raw, nil
	}
	n.noteRepair(identityFile + " was deleted or damaged, so this node writes the file again")
	return good, writeFile(path, good)
}

// keepNewestSnapshot takes a snapshot if the newest one was deleted. The next start needs that snapshot.
func (n *Node) keepNewestSnapshot(ctx context.Context) error {
	cause := confirmFault(ctx, n.findNewestSnapshot)
	if cause == nil || ctx.Err() != nil || !isDamage(cause) {
		return cause
	}
	if err := n.replaceSnapshot(""); err != nil {
		return errors.Join(cause, err)
	}
	n.noteRepair("the newest snapshot was deleted, so this node has taken a new one", "error", cause)
	return nil
}

// stopForDamage makes this node rejoin if the other voters can do without it. Otherwise the node stops and
// keeps its files in place, because they may hold the only copy of some writes.
func (n *Node) stopForDamage(ctx context.Context, cause error) {
	// The node becomes not ready before it asks, so that two damaged nodes never rely on each other.
	stale := fmt.Errorf("%w: %v", ErrStale, cause)
	if !n.scrub.damage.CompareAndSwap(nil, &stale) {
		return
	}
	voters, _ := n.raftVoters() // there are none after raft has stopped
	alone := len(voters) == 1 && string(voters[0].ID) == n.id.NodeID
	for try := 0; try < damageTries && !alone; try++ {
		ready := 0
		for _, s := range n.queryOthers(ctx, voters) {
			if s.GetReady() {
				ready++
			}
		}
		if ready > len(voters)/2 {
			plan := &rejoinPlan{Reason: cause.Error()}
			if errors.Is(cause, errLogGone) {
				plan.LogEnd = unknownLogEnd() // the file in the folder may be an older copy
			}
			_ = n.stopWithPlan(plan)
			return
		}
		if !restFor(ctx, time.Second) {
			return
		}
	}
	if alone && errors.Is(cause, errLogGone) {
		if path, err := n.saveLastBackup(ctx); err == nil {
			n.cfg.Fatal(fmt.Errorf("%w, and this node is its cluster's only voter; it has saved all its data in %s: move the data folder away, create a new cluster and run 'keyraft operator snapshot restore FILE --foreign' with that file", cause, path))
			return
		}
	}
	if ctx.Err() == nil {
		n.cfg.Fatal(n.dataFolderError("%v", cause))
	}
}

// saveLastBackup blocks all further writes, and stores a backup in the data folder. It returns the path.
func (n *Node) saveLastBackup(ctx context.Context) (string, error) {
	if _, err := n.batcher.pauseWrites(ctx); err != nil {
		return "", err
	}
	path := filepath.Join(n.cfg.DataDir, "last-backup.snap")
	file, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return "", err
	}
	s, err := n.fsm.Snapshot(n.cfg.Now().UnixMilli())
	if err == nil {
		defer s.Release()
		_, err = s.WriteTo(file)
	}
	return path, errors.Join(err, file.Sync(), file.Close(), storage.SyncDir(n.cfg.DataDir))
}

// startScrub starts the loops that look for damage.
func (n *Node) startScrub() {
	identity, _ := os.ReadFile(filepath.Join(n.cfg.DataDir, identityFile)) // otherwise the first check reads it
	n.wg.Go(func() { n.filesLoop(n.ctx, identity) })
	n.wg.Go(func() { n.scrubLoop(n.ctx) })
	n.wg.Go(func() { n.digestLoop(n.ctx) })
}

// scrubReadings returns the metrics of the scrub.
func (n *Node) scrubReadings() []reading {
	return []reading{
		counterReading("keyraft_scrub_passes_total", "Times that this node has verified all its stored data.", n.scrub.passes.Load()),
		counterReading("keyraft_scrub_repairs_total", "Damaged or deleted files that this node has replaced while it ran.", n.scrub.repairs.Load()),
		counterReading("keyraft_scrub_comparisons_total", "Times that a majority of the voters has confirmed the checksum of this node's whole state.", n.digests.confirmed.Load()),
	}
}
