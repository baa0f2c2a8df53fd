package fsm

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// migration brings the state from the feature level before it to its own (ADR 16). It never changes once its level is closed.
type migration struct {
	// atOnce runs in the entry that raises the level, and may be nil. from is the level before that entry.
	atOnce func(s step, from uint64)
	// rewrites go through their tables in batches, one after the other. The level has its rules meanwhile.
	rewrites []rewrite
}

// migrations has one step for each level. The rise of the level and a restore both walk it.
var migrations = [command.Level + 1]migration{
	2: {atOnce: raiseToLevel2},
	// The bin comes last, since a record may be deleted before its turn.
	3: {rewrites: []rewrite{
		eachRow(writeOutAPI), eachRow(writeOutGrant), eachRow(writeOutProvider), eachRow(writeOutIssuer), eachRow(writeOutBinEntry),
	}},
}

// rewrite is what a migration does with each row of one table.
type rewrite struct {
	record proto.Message // a nil pointer of the table's type
	apply  func(s step, row proto.Message)
}

func eachRow[M proto.Message](apply func(step, M)) rewrite {
	var none M
	return rewrite{none, func(s step, row proto.Message) { apply(s, row.(M)) }}
}

// setFeatureLevel raises the cluster's feature level, the version of its replication rules. It stops at a level whose migration has
// batches left. A node that does not support the level halts, because rejecting it would make its state differ from newer nodes.
func (s step) setFeatureLevel(c *command.SetFeatureLevel) command.Result {
	abortOn(checkLevel(c.GetLevel()))
	from, to := s.Counters().Level, uint64(c.GetLevel())
	switch {
	case to < from:
		return reject(command.Invalid)
	case s.isMigrating():
		return reject(command.Busy)
	}

	// A repeated command runs its level's step again, as it does in released logs.
	for level := min(from+1, to); level <= to && !s.isMigrating(); level++ {
		s.SetLevel(uint32(level))
		if atOnce := migrations[level].atOnce; atOnce != nil {
			atOnce(s, from)
		}
		s.runMigrationBatch(&state.Migration{})
	}
	return command.Result{}
}

func checkLevel(level uint32) error {
	if level > command.Level {
		return fmt.Errorf("the cluster goes to feature level %d, this binary understands %d: %w", level, command.Level, command.ErrNewer)
	}
	return nil
}

func (s step) isMigrating() bool { return s.Cluster().GetMigration() != nil }

// continueMigration runs the next batch of a migration, if one is under way.
func (s step) continueMigration() command.Result {
	if s.isMigrating() {
		s.runMigrationBatch(cloneOf(s.Cluster().GetMigration()))
	}
	return command.Result{}
}

// bytesPerWork is how many bytes of a row count as much as a further row towards workOfBatch.
const bytesPerWork = 4 << 10

// runMigrationBatch rewrites the next rows for the present level. The progress is stored with them, so a kill loses neither.
func (s step) runMigrationBatch(progress *state.Migration) {
	rewrites := migrations[s.Counters().Level].rewrites
	for work := 0; int(progress.GetRewrite()) < len(rewrites); {
		if work >= workOfBatch {
			s.noteMigration(progress)
			return
		}

		next := rewrites[progress.GetRewrite()]
		table := tableOf(next.record)
		key, value := s.RowAfter(table, progress.GetAfter())
		progress.After = key
		if key == nil {
			progress.Rewrite++
			continue
		}

		work += 1 + len(value)/bytesPerWork
		if s.isLive(table.TenantOf(key)) { // the rows of a deleted tenant are being erased
			next.apply(s, must(table.DecodeRecord(value)))
		}
	}

	if s.isMigrating() {
		s.noteMigration(nil)
	}
}

func (s step) noteMigration(progress *state.Migration) {
	cluster := cloneOf(s.Cluster())
	cluster.Migration = progress
	s.PutCluster(cluster)
}

// NextMigrationStep returns the command that brings v closer to a finished migration to level, or nil if nothing is left to do.
func NextMigrationStep(v *state.View, level uint64) command.Command {
	switch {
	case v.Cluster().GetMigration() != nil:
		return &command.ContinueMigration{}
	case v.Counters().Level < level:
		return &command.SetFeatureLevel{Level: uint32(level)}
	}
	return nil
}

// migrateBackup returns the state of a backup as its cluster would have had it at level.
func migrateBackup(backup *state.View, level uint64) (*state.View, error) {
	for next := NextMigrationStep(backup, level); next != nil; next = NextMigrationStep(backup, level) {
		migrated, result, err := ApplyToFork(backup, next, command.Key{}, backup.Clock())
		if err := errors.Join(err, result.Err()); err != nil {
			return nil, fmt.Errorf("bring the backup to feature level %d: %w", level, err)
		}
		backup = migrated
	}
	return backup, nil
}

// checkNoMigration refuses to restore over a state of which only some rows are migrated, since the restore compares the rows of both.
func checkNoMigration(running *state.View) error {
	if running.Cluster().GetMigration() == nil {
		return nil
	}
	return fmt.Errorf("the cluster is still converting its records to feature level %d; try again in a few seconds", running.Counters().Level)
}
