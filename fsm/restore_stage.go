package fsm

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/keyraft/keyraft/fsm/format0"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

// Writes must pause while a backup is merged with the running state, so all work that grows with the state comes before that:
//
//  1. The backup is read into a scratch store, which gets the running cluster's audit log in place of its own.
//  2. The other tables that a merge compares are walked in both stores, and the keys that differ are noted.
//
// Each step first begins to note the keys that either store writes. So a row that differs in the end has a noted key, and the merge
// reads only those. It does nothing with a row that is equal, so its result is that of a walk through everything.

// The limits of the noted keys of one table. Beyond them, the merge reads more rows than it must.
const (
	maxDifferingKeys = 1 << 19
	maxWrittenKeys   = 1 << 17 // fewer, because Apply waits while the set shrinks
)

var (
	logTables      = state.TablesRestored(state.RestoreLog)
	comparedTables = state.TablesRestored(
		state.RestoreListed, state.RestoreMerged, state.RestoreRunning, state.RestoreLocal, state.RestoreBoth)
)

// Staging holds the parameters of StageBackup.
type Staging struct {
	Dir     string // of the scratch store; what is there is removed
	Storage storage.Options
	Running *state.View // it may take writes meanwhile
	Foreign bool        // accept a backup of another cluster
	DryRun  bool        // the result is not for installing, so it needs no audit log
	// Proceed, if set, is told now and then how many more bytes of the running state were read. Its error ends the staging.
	Proceed func(bytes int) error
	// Built, if set, is called when the scratch store has nearly all its files, and is closed. Its error ends the staging.
	Built func(StagedSize) error
}

// StagedSize says how many bytes a staged state has.
type StagedSize struct {
	Files uint64 // as a store
	Rows  uint64 // as a portable snapshot
}

// StagedBackup is a verified backup in a scratch store, ready for a short merge. It is not safe for concurrent use.
type StagedBackup struct {
	Staging
	header   Header
	kinship  kinship // by which the audit log was chosen
	db       *storage.DB
	view     *state.View
	warnings []string

	differing, runningWrites, logWrites, ownWrites *storage.KeySet

	unwatch    []func()
	unreported int // bytes that Proceed has yet to hear of
	spillAt    int
	listAtMost int
}

// StageBackup verifies the backup in r, and does all that a restore can do while the cluster takes writes. The caller must
// discard the result.
func StageBackup(r io.Reader, o Staging) (*StagedBackup, error) {
	in, err := newReader(r)
	if err != nil {
		return nil, err
	}

	if id := o.Running.Cluster().GetId(); in.Header.Cluster != id && !o.Foreign {
		return nil, fmt.Errorf("%w: it says %q, this is %q; if that is meant, restore it with the option foreign", ErrForeign, in.Header.Cluster, id)
	}
	if err := checkBackupLevel(in.Header.FeatureLevel, o.Running.Counters().Level); err != nil {
		return nil, err
	}
	if err := CheckRestorable(o.Running); err != nil {
		return nil, err
	}

	s := &StagedBackup{
		Staging: o, header: in.Header, spillAt: spillBytes, listAtMost: maxListed,
		differing:     storage.NewKeySet(maxDifferingKeys, comparedTables),
		runningWrites: storage.NewKeySet(maxWrittenKeys, comparedTables),
		logWrites:     storage.NewKeySet(maxWrittenKeys, logTables),
		ownWrites:     storage.NewKeySet(maxDifferingKeys, slices.Concat(comparedTables, logTables)),
	}
	s.Storage.NoCompactions = true // they would replace files that the other nodes have got already
	if err := s.stage(in); err != nil {
		return nil, errors.Join(err, s.Discard())
	}
	return s, nil
}

func (s *StagedBackup) stage(in *reader) error {
	if err := s.build(in); err != nil {
		return fmt.Errorf("read the backup: %w", err)
	}

	var err error
	if s.view, err = finishAPIChanges(s.view); err != nil {
		return err
	}
	if s.view, err = finishGroupChanges(s.view); err != nil {
		return err
	}
	if s.view, err = migrateBackup(s.view, s.Running.Counters().Level); err != nil {
		return err
	}
	return s.findDifferences()
}

// build makes and opens the scratch store. The audit log comes last, so that the sender of the backup never waits for it.
func (s *StagedBackup) build(in *reader) (err error) {
	if err := remove(s.Dir, s.Storage); err != nil {
		return err
	}
	var size StagedSize
	readBackup := func(put func(key, value []byte) error) error { return s.readBackup(in, put) }
	if err := storage.BuildStoreInRuns(s.Dir, s.Storage, logTables, size.count(readBackup), size.count(s.copyLog)); err != nil {
		return err
	}
	if size.Files, err = storage.StoreBytes(s.Storage, s.Dir); err != nil {
		return err
	}
	if s.Built != nil {
		if err := s.Built(size); err != nil {
			return err
		}
	}

	s.db, s.view, err = loadStore(s.Dir, s.Storage, s.header, func(db *storage.DB) (err error) {
		defer db.WatchWrites(s.ownWrites)()
		s.warnings, err = format0.Convert(db)
		return err
	})
	if err == nil {
		s.watch(s.db, s.ownWrites)
	}
	return err
}

// count returns the same rows, which then add to size.Rows.
func (size *StagedSize) count(rows storage.Run) storage.Run {
	const lengths = 8
	return func(put func(key, value []byte) error) error {
		return rows(func(key, value []byte) error {
			size.Rows += uint64(len(key) + len(value) + lengths)
			return put(key, value)
		})
	}
}

func (s *StagedBackup) watch(db *storage.DB, set *storage.KeySet) {
	s.unwatch = append(s.unwatch, db.WatchWrites(set))
}

// readBackup passes on the rows of the backup that can outlast the restore.
func (s *StagedBackup) readBackup(in *reader, put func(key, value []byte) error) error {
	var ancestry state.Ancestry
	kinshipSoFar := sync.OnceValue(func() kinship { return findKinship(s.header, ancestry, s.Running) })
	err := in.eachRow(func(key, value []byte) error {
		ancestry.AddRow(key, value)
		if state.IsDroppedInRestore(key) || slices.Contains(logTables, key[0]) && kinshipSoFar().replacesLogRow(key) {
			return nil
		}
		return put(key, value)
	})
	s.kinship = kinshipSoFar()
	return err
}

// copyLog passes on the rows of the running cluster's audit log that stay.
func (s *StagedBackup) copyLog(put func(key, value []byte) error) error {
	if !s.kinship.isRelated || s.DryRun {
		return nil
	}
	var spans []storage.Span
	for _, table := range logTables {
		spans = append(spans, storage.TableSpan(table))
	}

	s.watch(s.Running.Store(), s.logWrites)
	return s.Running.Store().ScanSpans(spans, func(key, value []byte) error {
		if err := s.noteRead(key, value); err != nil || !s.kinship.keepsLogRow(key, value) {
			return err
		}
		return put(key, value)
	})
}

func (s *StagedBackup) findDifferences() error {
	s.watch(s.Running.Store(), s.runningWrites)
	for _, table := range comparedTables {
		err := state.EachPair(s.db, s.Running.Store(), []storage.Span{storage.TableSpan(table)}, func(pair state.RowPair) error {
			if pair.Differs() {
				s.differing.Add(pair.Key)
			}
			return s.noteRead(pair.Key, pair.Running)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// proceedBytes is how much is read between two calls of Staging.Proceed.
const proceedBytes = 1 << 20

func (s *StagedBackup) noteRead(key, value []byte) error {
	if s.unreported += len(key) + len(value); s.unreported < proceedBytes || s.Proceed == nil {
		return nil
	}
	bytes := s.unreported
	s.unreported = 0
	return s.Proceed(bytes)
}

// spansToCompare returns the parts of a table outside which the scratch store and the running state are equal. In the audit log,
// that holds only for the rows that the running cluster provides.
func (s *StagedBackup) spansToCompare(table *state.Table) []storage.Span {
	if table.Restore != state.RestoreLog && !slices.Contains(comparedTables, table.Number) {
		return []storage.Span{storage.TableSpan(table.Number)}
	}
	return storage.SpansOf(table.Number, s.differing, s.runningWrites, s.logWrites, s.ownWrites)
}

// Merge turns the scratch store into the state that replaces p.Now. That state may be installed only if nothing was written since
// p.Now. Call it once. Its time grows with what has changed since the backup, and not with the number of users or audit rows.
func (s *StagedBackup) Merge(p RestorePlan) (_ RestoreReport, err error) {
	if p.Now.Store() != s.Running.Store() {
		return RestoreReport{}, errors.New("this node's state was replaced while the backup was read; restore it again")
	}
	if err := CheckRestorable(p.Now); err != nil {
		return RestoreReport{}, err
	}
	if s.view, err = migrateBackup(s.view, p.Now.Counters().Level); err != nil { // the level may have risen
		return RestoreReport{}, err
	}
	kinship := findKinship(s.header, s.view.Ancestry(), p.Now)
	if !kinship.keepsSameLogs(s.kinship) {
		return RestoreReport{}, errors.New("a tenant was deleted while the backup was read; restore it again")
	}

	backup, rows, err := s.view.Fork()
	if err != nil {
		return RestoreReport{}, err
	}
	defer func() { _ = rows.Close() }() // only read
	batch := state.NewLargeBatch(s.view, backup)
	defer batch.Close()

	r := &restore{
		step:    step{Batch: batch.Batch, index: p.Index, now: max(p.Clock, backup.Clock(), p.Now.Clock())},
		kinship: kinship, plan: p, header: s.header, backup: backup, running: p.Now, staged: s, large: batch, backupRows: rows,
		report: RestoreReport{Warnings: s.warnings},
	}
	if err := r.run(); err != nil {
		return r.report, err
	}
	s.view, err = r.Commit(r.index, p.Now.Applied().Term)
	return r.report, err
}

// Close makes the merged state durable, and closes the scratch store, so that it can be installed.
func (s *StagedBackup) Close() error { return s.db.Close() }

// Discard removes the scratch store.
func (s *StagedBackup) Discard() (err error) {
	for _, stop := range s.unwatch {
		stop()
	}
	if s.db != nil {
		err = s.db.CloseDirty() // an open store would block every later restore
	}
	return errors.Join(err, remove(s.Dir, s.Storage))
}

// writeSnapshot writes the merged state to w, and returns the size in bytes.
func (s *StagedBackup) writeSnapshot(w io.Writer, takenAt int64) (int64, error) {
	rows, err := s.db.Snapshot()
	if err != nil {
		return 0, err
	}
	flushed := make(chan struct{})
	close(flushed) // the scratch store need not outlive this call
	out := Snapshot{Header: headerOf(s.view), rows: rows, db: s.db, flushed: flushed}
	out.Header.TakenAt = takenAt
	defer out.Release()
	return out.WriteTo(w)
}
