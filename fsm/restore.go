package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

// A restore makes the state the backup's, and ends all earlier sessions and tokens (ADR 18). restore_stage.go does the slow work
// while the cluster still takes writes, and restore_kinship.go finds what both states have in common. restore.run has the steps:
//
//   - restore_cluster.go keeps what the cluster has of itself: its identity, members, keys and gateways.
//   - restore_copy.go silences a copy of another cluster.
//   - restore_records.go has the closed list of what else never goes back.
//   - restore_bin.go makes the bin the backup's.
//   - restore_tokens.go ends the tokens, and lets API keys go on.
//   - restore_external.go deals with other key managers, which no restore sets back.
//   - restore_report.go and restore_fields.go list the differences.

// RestorePlan holds the parameters of StagedBackup.Merge.
type RestorePlan struct {
	Now     *state.View // the state that is replaced
	Head    uint64      // the highest head that any node or gateway reported
	Index   uint64      // an unused index after the end of the log
	Clock   int64       // milliseconds
	Foreign bool        // accept a backup of another cluster
	Replace bool        // this cluster takes the place of the backup's, and is no copy
	Exact   bool        // of the closed list, keep only the revocations
	// SealCheck, if set, checks that this cluster has the sealing key of a sealed value.
	SealCheck func(value []byte) error
	// Reseal seals one of this cluster's keys under a new version, so that it can coexist with the keys of a
	// foreign backup. It is required with Foreign.
	Reseal func(k *state.ClusterKey, version uint32) (*state.ClusterKey, error)
}

// ErrForeign means that a backup belongs to another cluster.
var ErrForeign = errors.New("the backup belongs to another cluster")

// PrepareRestore does all steps of a restore at once, for a state that takes no writes meanwhile. It writes to w the snapshot that
// replaces p.Now. dir is a temporary folder, which is removed afterwards.
func PrepareRestore(r io.Reader, w io.Writer, dir string, o storage.Options, p RestorePlan) (_ RestoreReport, err error) {
	staged, err := StageBackup(r, Staging{Dir: dir, Storage: o, Running: p.Now, Foreign: p.Foreign})
	if err != nil {
		return RestoreReport{}, err
	}
	defer func() { err = errors.Join(err, staged.Discard()) }()

	report, err := staged.Merge(p)
	if err != nil {
		return report, err
	}
	report.Size, err = staged.writeSnapshot(w, p.Clock)
	return report, err
}

// CheckRestorable refuses to restore over a state in which a change is only partly done. That passes by itself.
func CheckRestorable(running *state.View) error {
	return cmp.Or(checkNoMigration(running), checkNoAPIChange(running), checkNoGroupChange(running))
}

// checkBackupLevel refuses a backup that some member may not understand. During an upgrade, the leader may
// understand a backup that its older followers could never install.
func checkBackupLevel(backup, cluster uint64) error {
	switch {
	case backup > command.Level:
		return fmt.Errorf("a newer release made the backup: it has feature level %d, this binary understands %d; upgrade every node first, or restore a backup from before the upgrade", backup, command.Level)
	case backup > cluster:
		return fmt.Errorf("the backup has feature level %d, but the cluster is still at level %d; %s, or restore a backup from before the upgrade",
			backup, cluster, command.HowToReach(backup))
	}
	return nil
}

// checkNoAPIChange refuses to restore over a state in which an API's blocks may be on their way into the bin, or out of it.
func checkNoAPIChange(running *state.View) error {
	changes, err := running.APIChanges()
	if err != nil || len(changes) == 0 {
		return err
	}
	return fmt.Errorf("a change of the API %s in the tenant %s has yet to reach all its subscribers; try again in a few seconds",
		changes[0].GetApi(), changes[0].GetTenant())
}

// finishAPIChanges returns the state of a backup as it was to be after the changes that were under way in it.
func finishAPIChanges(backup *state.View) (*state.View, error) {
	for {
		changes, err := backup.APIChanges()
		if err != nil || len(changes) == 0 {
			return backup, err
		}

		next := &command.ContinueAPIChange{Tenant: changes[0].GetTenant(), Api: changes[0].GetApi()}
		var result command.Result
		backup, result, err = ApplyToFork(backup, next, command.Key{}, backup.Clock())
		if err := errors.Join(err, result.Err()); err != nil {
			return nil, fmt.Errorf("finish the change of the API %s: %w", next.GetApi(), err)
		}
	}
}

// restore turns a backup into the state to install. Its batch lies on top of the backup.
type restore struct {
	step
	kinship
	plan            RestorePlan
	header          Header // of the backup
	backup, running *state.View
	staged          *StagedBackup
	large           state.LargeBatch  // that of step
	backupRows      *storage.Snapshot // those of backup

	report   RestoreReport
	groups   []ChangeCount    // of all changes, with those that the report leaves out
	setsBack []string         // the tenants of which a user goes back
	binParts []*state.BinPart // of the records that have left the bin
}

// hasDiverged reports whether the backup is from another cluster with which this one has a common past, by any number of restores.
// Each may have ended access since, so neither state can take the place of the other.
func (r *restore) hasDiverged() bool {
	backed := r.backup.Cluster()
	running := r.running.Cluster()
	common := func(id string) bool { return slices.Contains(lineageOf(running), id) }
	return !r.isOwnPast && backed.GetId() != running.GetId() && slices.ContainsFunc(lineageOf(backed), common)
}

func lineageOf(c *state.Cluster) []string { return append([]string{c.GetId()}, c.GetAncestors()...) }

func (r *restore) run() (err error) {
	defer state.CatchAbort(&err)

	if err := r.checkBackup(); err != nil {
		return err
	}

	r.SetClock(r.now + 1) // what is created next must be younger than the restore, even while the cluster time stands still
	r.SetEpoch(max(r.backup.Epoch(), r.running.Epoch()) + 1)
	r.skipLostEvents(max(r.backup.Head(), r.running.Head(), r.plan.Head))

	r.copyTables()
	if err := r.keepCluster(); err != nil {
		return err
	}
	r.silenceCopy()
	r.keepGateways()
	r.keepRevocations()
	r.mergeRecords()
	r.emptyNewerBin()
	r.refillBin()
	r.suspectSources()
	r.followKeyManagers()

	r.stopLostNames()
	r.finishTenants()
	r.revokeRemovedClients()
	r.renewAPIKeys()
	r.awaitDependentTenants()

	if err := r.CheckSealedKeys(r.checkSealed); err != nil {
		return err
	}
	r.listDifferences()
	return nil
}

// checkBackup refuses a backup that does not fit this cluster's history or sealing keys.
func (r *restore) checkBackup() error {
	if r.hasDiverged() {
		return errors.New("this cluster and the backup's have gone separate ways since an earlier restore; restore it into a new cluster")
	}
	if r.isKnown && !r.isOwnPast && !r.plan.Exact {
		return errors.New("this cluster's state does not descend from this backup, so the two cannot be merged; " +
			"restore it with the option exact, and first with the option dry_run to see which withdrawn access that gives back")
	}
	if ahead := r.backup.Clock() - max(r.plan.Clock, r.running.Clock()); ahead > maxStep {
		r.warn("the backup's time is %d seconds ahead, so no node will serve until then, or until you reset the clock", ahead/1000)
	}
	if r.isOwnPast { // the keys come from the running state
		return nil
	}
	backed := r.backup.Cluster()
	return r.checkSealed(backed.GetSealCheck())
}

func (r *restore) checkSealed(value []byte) error {
	if r.plan.SealCheck == nil {
		return nil
	}
	if err := r.plan.SealCheck(value); err != nil {
		return fmt.Errorf("the backup's sealed values can't be opened here: %w; add its sealing key after this cluster's own", err)
	}
	return nil
}

// finishTenants ends each tenant's tokens, and brings all that follows from its records in line with them.
func (r *restore) finishTenants() {
	for _, t := range r.Tenants() {
		tenant := t.GetId()
		r.keepOutageBound(tenant)
		r.keepFetchedKeys(tenant)
		r.replaceKeysOfReturning(tenant)
		r.publishChanges()
		for _, id := range r.ApplicationIDs(tenant, math.MaxInt) { // an old backup lacks them
			r.publishOwner(tenant, id)
		}
		r.reviewSubscribers(tenant)
		r.keepBlocks(tenant)
		r.keepExternalTokensRevoked(tenant)
		r.updateSuspensions(tenant)
		r.followRestoredSuspension(tenant)
		r.disownDeletedClients(tenant, "")
		r.disownAPIs(tenant, r.LookUpAll(tenant, state.APIsByOwner))
		r.dropDanglingHops(tenant)
		r.endTokens(tenant)
		r.publishChanges()
		r.auditRestore(tenant)
		r.keysChanged(tenant)
	}
}

// auditRestore appends the restore to a tenant's audit log. The row is part of the restored state, so no crash can
// separate the two.
func (r *restore) auditRestore(tenant string) {
	const row = `{"actor":"keyraft","action":"restore","kind":"tenant","target":%q,"after":{"epoch":%d,"backup_index":%d,"backup_taken_at":%d,"exact":%t}}`
	r.writeAuditRow(tenant,
		fmt.Appendf(nil, row, tenant, r.Epoch(), r.header.Index, r.header.TakenAt/1000, r.plan.Exact || !r.isOwnPast))
}

// spillBytes is how much a restore writes before it moves that out of memory.
const spillBytes = 8 << 20

// eachPair calls fn with both versions of each row in spans. It must not run within a scan of the batch.
func (r *restore) eachPair(spans []storage.Span, fn func(state.RowPair)) {
	abortOn(state.EachPair(r.backupRows, r.running.Store(), spans, func(pair state.RowPair) error {
		fn(pair)
		r.large.Spill(r.staged.spillAt)
		return nil
	}))
}

// eachChanged calls fn with both versions of each record of type M that has changed since the backup. A missing one is nil.
func eachChanged[M proto.Message](r *restore, fn func(tenant string, backup, running M)) {
	var none M
	table := tableOf(none)
	r.eachPair(r.staged.spansToCompare(table), func(pair state.RowPair) {
		if pair.Differs() {
			fn(table.TenantOf(pair.Key), r.decode(table, pair.Backup).(M), r.decode(table, pair.Running).(M))
		}
	})
}

// tableOf returns the table that holds records of this type. record may be a nil pointer.
func tableOf(record proto.Message) *state.Table {
	tables := state.Tables()
	return &tables[slices.IndexFunc(tables, func(t state.Table) bool {
		return t.Record != nil && t.Record.ProtoReflect().Type() == record.ProtoReflect().Type()
	})]
}

// decode returns the record in a row, or a nil pointer of its type if the row is nil. A damaged row fails the restore.
func (r *restore) decode(table *state.Table, row []byte) proto.Message {
	if row == nil {
		return table.Record.ProtoReflect().Type().Zero().Interface()
	}
	return must(table.DecodeRecord(row))
}

// exists reports whether record is not a nil pointer.
func exists(record proto.Message) bool { return record.ProtoReflect().IsValid() }
