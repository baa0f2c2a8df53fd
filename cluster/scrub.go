package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/storage"
)

// The scrub finds damage in data that nobody reads (ADR 17). A short Config.ScrubEvery also shortens the
// first two durations.
const (
	checkFilesEvery = 10 * time.Second // how often a node looks for deleted files
	scrubDelay      = 10 * time.Minute // after the start, and after a scrub that could not finish
	scrubRate       = 8 << 20          // bytes a second
	damageTries     = 5                // how often a damaged node asks whether the other voters are ready
)

// scrubber reads all stored data in the background. It repairs what it can, and otherwise stops the node.
type scrubber struct {
	*env
	group       *group
	folder      *folder
	integrity   *integrity
	batcher     *batcher
	snapshotter *snapshotter

	digests digests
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

func (w pacedWriter) Write(p []byte) (int, error) {
	w.pace(len(p))
	return len(p), w.stopped()
}

// scrubLoop reads all stored data once in each Config.ScrubEvery.
func (sc *scrubber) scrubLoop(ctx context.Context) {
	retry := min(scrubDelay, sc.cfg.ScrubEvery)
	for pause := retry; restFor(ctx, pause); {
		begun := time.Now()
		err := sc.scrubOnce(ctx)
		pause = retry
		switch {
		case ctx.Err() != nil:
		case errors.Is(err, storage.ErrDamaged):
			sc.stopForDamage(ctx, err)
			return
		case err != nil:
			sc.log.Warn("the scrub of the data folder could not finish; it will be repeated", "in", pause.String(), "error", err)
		default:
			sc.passes.Add(1)
			pause = max(sc.cfg.ScrubEvery-time.Since(begun), retry)
		}
	}
}

// scrubOnce verifies the state first, because the repair of the log or of a snapshot copies the state.
func (sc *scrubber) scrubOnce(ctx context.Context) error {
	if err := sc.fsm.Scrub(ctx, newPacer(ctx)); err != nil {
		return err
	}
	return errors.Join(sc.scrubLog(ctx), sc.scrubSnapshots(ctx))
}

// scrubLog verifies the applied entries. The state contains their effect, so a new snapshot can replace them.
func (sc *scrubber) scrubLog(ctx context.Context) error {
	damaged, err := sc.folder.store.Scrub(ctx, sc.fsm.View().Index(), newPacer(ctx))
	if err != nil || damaged == 0 {
		return err
	}
	sc.noteRepair("an entry of the raft log is damaged, so this node replaces the old entries with a snapshot", "index", damaged)
	if err := sc.snapshotter.takeSnapshot(); err != nil {
		return err
	}
	all, err := sc.folder.snapshots.Usable()
	if err != nil || len(all) == 0 || all[0].Index < damaged {
		return errors.Join(err, fmt.Errorf("no snapshot covers the damaged entry %d", damaged))
	}
	return sc.folder.logs.LogStore.DeleteRange(0, damaged)
}

// scrubSnapshots verifies every snapshot, and replaces the damaged ones with a new one.
func (sc *scrubber) scrubSnapshots(ctx context.Context) error {
	for _, id := range sc.folder.snapshots.Folders() {
		cause := confirmFault(ctx, func() error {
			if !slices.Contains(sc.folder.snapshots.Folders(), id) {
				return nil // a newer one has replaced it
			}
			return sc.folder.snapshots.Scrub(ctx, id, sc.fsm.StoreDir(), newPacer(ctx))
		})
		if cause == nil {
			continue
		}
		if ctx.Err() != nil || !isDamage(cause) {
			return cause
		}
		if err := sc.replaceSnapshot(id); err != nil {
			return errors.Join(cause, err)
		}
		sc.noteRepair("a snapshot was damaged, so this node has taken a new one", "snapshot", id, "error", cause)
		sc.folder.snapshots.Retire(id)
		if err := sc.folder.snapshots.Tidy(); err != nil {
			return err
		}
	}
	return nil
}

// replaceSnapshot takes a snapshot, and checks that the snapshot with the given ID is no longer needed. Raft
// takes no snapshot if it has applied nothing since its start.
func (sc *scrubber) replaceSnapshot(id string) error {
	if err := sc.snapshotter.takeSnapshot(); err != nil {
		return err
	}
	all, err := sc.folder.snapshots.Usable()
	if err != nil || len(all) == 0 || all[0].ID == id {
		return errors.Join(err, errors.New("no newer snapshot can be taken before the next write"))
	}
	return sc.findNewestSnapshot()
}

func (sc *scrubber) findNewestSnapshot() error {
	_, err := sc.folder.findNewestSnapshot()
	return err
}

// confirmFault returns the error of check only if check fails twice, a second apart. The first call can meet
// a snapshot that raft is installing or deleting.
func confirmFault(ctx context.Context, check func() error) error {
	if err := check(); err == nil || !restFor(ctx, time.Second) {
		return err
	}
	return check()
}

func (sc *scrubber) noteRepair(message string, args ...any) {
	sc.repairs.Add(1)
	sc.log.Error(message+"; check the disk, and who changes the data folder", args...)
}

// errLogGone means that the open Raft log is no longer in the data folder.
var errLogGone = errors.New("the raft log " + logFile + " was deleted or replaced while the node ran")

// filesLoop finds files that were deleted under the running node. identity is the content of
// identityFile at the start.
func (sc *scrubber) filesLoop(ctx context.Context, identity []byte) {
	for restFor(ctx, min(checkFilesEvery, sc.cfg.ScrubEvery)) {
		err := sc.fsm.CheckFiles(ctx)
		if sc.folder.store.IsFileGone() {
			err = errLogGone
		}
		if errors.Is(err, errLogGone) || errors.Is(err, storage.ErrDamaged) {
			sc.stopForDamage(ctx, err)
			return
		}
		identity, err = sc.keepIdentityFile(identity)
		err = errors.Join(err, sc.keepNewestSnapshot(ctx))
		if err != nil && ctx.Err() == nil && sc.logThrottle.shouldLog("files", "failed", time.Now()) {
			sc.log.Error("a file in the data folder could not be checked or replaced; the next start may fail", "error", err)
		}
	}
}

// keepIdentityFile writes the last good content back if identityFile is missing or damaged. It returns the
// content that is good now.
func (sc *scrubber) keepIdentityFile(good []byte) ([]byte, error) {
	path := filepath.Join(sc.cfg.DataDir, identityFile)
	raw, err := os.ReadFile(path)
	switch {
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return good, err
	case bytes.Equal(raw, good):
		return good, nil
	}
	if renewed := (&identity{}); parseIdentity(raw, renewed) == nil && renewed.open(sc.keys) == nil && renewed.owner() == sc.id.owner() {
		return raw, nil
	}
	sc.noteRepair(identityFile + " was deleted or damaged, so this node writes the file again")
	return good, storage.WriteFile(path, good)
}

// keepNewestSnapshot takes a snapshot if the newest one was deleted. The next start needs that snapshot.
func (sc *scrubber) keepNewestSnapshot(ctx context.Context) error {
	cause := confirmFault(ctx, sc.findNewestSnapshot)
	if cause == nil || ctx.Err() != nil || !isDamage(cause) {
		return cause
	}
	if err := sc.replaceSnapshot(""); err != nil {
		return errors.Join(cause, err)
	}
	sc.noteRepair("the newest snapshot was deleted or damaged, so this node has taken a new one", "error", cause)
	return nil
}

// stopForDamage makes this node rejoin if the other voters can do without it. Otherwise the node stops and
// keeps its files in place, because they may hold the only copy of some writes.
func (sc *scrubber) stopForDamage(ctx context.Context, cause error) {
	// The node becomes not ready before it asks, so that two damaged nodes never rely on each other.
	stale := fmt.Errorf("%w: %v", ErrStale, cause)
	if !sc.damage.CompareAndSwap(nil, &stale) {
		return
	}

	voters, _ := sc.group.voters() // there are none after raft has stopped
	alone := len(voters) == 1 && string(voters[0].ID) == sc.id.NodeID
	for try := 0; try < damageTries && !alone; try++ {
		ready := 0
		for _, s := range sc.group.queryOthers(ctx, voters) {
			if s.GetReady() {
				ready++
			}
		}
		if ready > len(voters)/2 {
			plan := &rejoinPlan{Reason: cause.Error()}
			if errors.Is(cause, errLogGone) {
				plan.LogEnd = unknownLogEnd() // the file in the folder may be an older copy
			}
			_ = sc.integrity.stopWithPlan(plan)
			return
		}
		if !restFor(ctx, time.Second) {
			return
		}
	}

	if alone && errors.Is(cause, errLogGone) {
		if path, err := sc.saveLastBackup(ctx); err == nil {
			sc.cfg.Fatal(fmt.Errorf("%w, and this node is its cluster's only voter; it has saved all its data in %s: move the data folder away, create a new cluster and run 'keyraft operator snapshot restore FILE --foreign --replace' with that file", cause, path))
			return
		}
	}
	if ctx.Err() == nil {
		sc.cfg.Fatal(sc.dataFolderError("%v", cause))
	}
}

// saveLastBackup blocks all further writes, and stores a backup in the data folder. It returns the path.
func (sc *scrubber) saveLastBackup(ctx context.Context) (string, error) {
	if _, err := sc.batcher.pauseWrites(ctx); err != nil {
		return "", err
	}
	path := filepath.Join(sc.cfg.DataDir, "last-backup.snap")
	file, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return "", err
	}
	_, err = sc.writeState(file)
	return path, errors.Join(err, file.Sync(), file.Close(), storage.SyncDir(sc.cfg.DataDir))
}

// startScrub starts the loops that look for damage.
func (sc *scrubber) startScrub() {
	identity, _ := os.ReadFile(filepath.Join(sc.cfg.DataDir, identityFile)) // otherwise the first check reads it
	sc.wg.Go(func() { sc.filesLoop(sc.ctx, identity) })
	sc.wg.Go(func() { sc.scrubLoop(sc.ctx) })
	sc.wg.Go(func() { sc.digestLoop(sc.ctx) })
}

// scrubReadings returns the metrics of the scrub.
func (sc *scrubber) scrubReadings() []reading {
	return []reading{
		counterReading("keyraft_scrub_passes_total", "Times that this node has verified all its stored data.", sc.passes.Load()),
		counterReading("keyraft_scrub_repairs_total", "Damaged or deleted files that this node has replaced while it ran.", sc.repairs.Load()),
		counterReading("keyraft_unreadable_rows_total", "Reads that have met a row which does not decode, or has an unknown field.",
			sc.fsm.View().UnreadableRows()),
		gaugeReading("keyraft_scrub_comparison_delay_seconds", "Time since a comparison of all rows became due that no majority has confirmed.",
			sc.comparisonDelay().Seconds()),
		counterReading("keyraft_scrub_comparisons_total", "Times that a majority of the voters has confirmed the checksum of this node's whole state.", sc.digests.confirmed.Load()),
	}
}
