package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/storage"
)

const codeLeaderMoved = "leader_changed"

var (
	errCallerEnded = member.Refuse(member.Forbidden, "forbidden", "the token has ended since the request began, so nothing was changed")
	errStopping    = fmt.Errorf("%w: this node is stopping", command.ErrUnavailable)
	errLeaderMoved = fmt.Errorf("%w: %w", command.ErrUnavailable, member.Refuse(member.Unavailable, codeLeaderMoved,
		"the leader changed while the restore was prepared, so nothing was changed; restore again"))
	errUploadEnded = fmt.Errorf("%w: %w", command.ErrUnavailable, member.Refuse(member.Unavailable, "upload_ended",
		"the connection ended before the whole backup had come, so nothing was changed; restore again"))
)

// Restore replaces the state of the whole cluster with a backup, and has no time limit. A follower forwards the backup to the leader.
// The leader verifies the backup, adds to it what never goes back, and keeps a safety backup. Writes pause only for the last step.
//
// If ctx ends before r does, nothing changes. After that, only a dry run ends with ctx, and LastRestore tells the outcome. The
// leader refuses if the caller of ctx (command.WithCaller) has ended before the last step.
func (n *Node) Restore(ctx context.Context, r io.Reader, opts member.RestoreOptions) (member.RestoreResult, error) {
	if err := n.space.AdmitRestore(); err != nil {
		return member.RestoreResult{}, err
	}
	if n.group.isLeader() {
		return n.backups.restoreAsLeader(ctx, r, opts)
	}
	return n.backups.restoreAtLeader(ctx, r, opts)
}

// restoration is one restore or dry run at the leader.
type restoration struct {
	*backups
	opts   member.RestoreOptions
	caller *state.CallerToken
	term   uint64 // in which it must end, since the pause does not hold for a node that leads in between
	dir    string // of the scratch store

	cancel  context.CancelCauseFunc
	release func() // see installer.sendAhead
	room    restoreRoom
	head    uint64 // the highest that a member or a gateway has reported
}

func (b *backups) restoreAsLeader(ctx context.Context, r io.Reader, opts member.RestoreOptions) (result member.RestoreResult, err error) {
	if !b.restoring.TryLock() {
		return result, member.Refuse(member.Conflict, "restore_running", "another restore or a dry run is running; wait for it")
	}
	defer b.restoring.Unlock()
	b.jobs.begin(member.RestoreJob{Node: b.id.NodeID, DryRun: opts.DryRun, BeganAt: b.cfg.Now().Unix()})
	defer func() { b.jobs.end(result, err, b.cfg.Now()) }()

	job, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)
	defer context.AfterFunc(b.ctx, func() { cancel(errStopping) })()
	detach := context.AfterFunc(ctx, func() { cancel(errUploadEnded) })
	defer detach()

	x := &restoration{
		backups: b, opts: opts, caller: command.CallerFrom(ctx), term: b.group.raft.CurrentTerm(),
		dir: filepath.Join(b.cfg.DataDir, restoreDir, "scratch"), cancel: cancel, release: func() {},
	}
	result, err = x.run(job, &backupReader{from: r, proceed: func(bytes int) error { return x.proceed(job, bytes) }, atEnd: func(err error) {
		if !errors.Is(err, io.EOF) { // the file is not to blame
			cancel(errUploadEnded)
		} else if !opts.DryRun {
			detach()
			b.jobs.enter(member.PhaseCopying)
		}
	}})
	if err != nil && !opts.DryRun {
		b.log.Warn("a restore has failed", "error", reasonOf(err))
	}
	return result, err
}

// backupReader reports on the backup that it reads.
type backupReader struct {
	from    io.Reader
	proceed func(bytes int) error
	atEnd   func(error)
}

func (r *backupReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	if refusal := r.proceed(n); refusal != nil {
		return 0, refusal
	}
	if err != nil {
		r.atEnd(err)
	}
	return n, err
}

func (x *restoration) run(ctx context.Context, backup io.Reader) (member.RestoreResult, error) {
	if err := x.reader.confirmFresh(ctx); err != nil {
		return member.RestoreResult{}, err
	}
	if err := x.reserveRoom(); err != nil {
		return member.RestoreResult{}, err
	}

	defer func() { _ = storage.Remove(x.cfg.Storage, filepath.Dir(x.dir)) }() // or else the next start does
	staged, err := fsm.StageBackup(backup, fsm.Staging{
		Dir: x.dir, Storage: x.scratchOptions(), Running: x.fsm.View(), Foreign: x.opts.Foreign, DryRun: x.opts.DryRun,
		Proceed: func(bytes int) error { return x.proceed(ctx, bytes) },
		Built:   func(size fsm.StagedSize) error { return x.distribute(ctx, size) },
	})
	if err != nil {
		x.release()
		if ctx.Err() != nil {
			return member.RestoreResult{}, context.Cause(ctx)
		}
		return member.RestoreResult{}, x.refuseBackup(err)
	}
	discard := sync.OnceFunc(func() {
		x.release()
		if err := staged.Discard(); err != nil {
			x.log.Warn("cannot clean up after a restore", "error", err)
		}
	})
	defer discard()

	if x.opts.DryRun {
		return x.rehearse(ctx, staged)
	}
	return x.withSafetyBackup(ctx, func() (member.RestoreResult, error) {
		defer discard() // the safety backup needs the room
		return x.install(ctx, staged)
	})
}

// proceed notes progress, and ends the restore as soon as it cannot succeed.
func (x *restoration) proceed(ctx context.Context, bytes int) error {
	x.jobs.advance(int64(bytes))
	if err := cmp.Or(x.checkOffice(), x.checkOwnRoom()); err != nil {
		x.cancel(err)
	}
	return context.Cause(ctx)
}

// checkOffice fails unless this node has led all the time, and goes on.
func (x *restoration) checkOffice() error {
	if x.ctx.Err() != nil {
		return errStopping
	}
	if x.group.raft.CurrentTerm() != x.term {
		return errLeaderMoved
	}
	return nil
}

// distribute checks that the staged state fits everywhere, and gives the other members all that they can get before the pause.
func (x *restoration) distribute(ctx context.Context, size fsm.StagedSize) error {
	defer x.jobs.enter(member.PhaseComparing)
	if x.opts.DryRun {
		return nil
	}

	members, _ := x.group.listMembers(ctx) // it fails only during a stop
	for _, m := range members {
		x.head = max(x.head, m.Head)
	}
	if err := x.checkClusterRoom(size, members); err != nil {
		x.cancel(err)
		return err
	}

	x.jobs.enter(member.PhaseSending)
	x.release = x.installer.sendAhead(ctx, x.dir, x.jobs.setBytes)
	return x.proceed(ctx, 0)
}

func (x *restoration) rehearse(ctx context.Context, staged *fsm.StagedBackup) (member.RestoreResult, error) {
	x.awaitRestorable(ctx)
	report, _, err := x.merge(ctx, staged)
	result := x.resultOf(report)
	result.DryRun = true
	result.Fingerprint = fingerprintOf(report)
	return result, err
}

// A change that goes in batches stands in the way of a restore. It gets some time to finish, because the staging may have taken hours.
const (
	restorableWait = 5 * time.Minute
	restorablePoll = 100 * time.Millisecond
)

func (x *restoration) awaitRestorable(ctx context.Context) {
	for until := time.Now().Add(restorableWait); fsm.CheckRestorable(x.fsm.View()) != nil && time.Now().Before(until); {
		if !restFor(ctx, restorablePoll) {
			return
		}
	}
}

// install replaces the cluster's state. It pauses all writes, since one that is acknowledged meanwhile, such as a revocation, would
// be lost.
func (x *restoration) install(ctx context.Context, staged *fsm.StagedBackup) (member.RestoreResult, error) {
	if x.cfg.ReportedHead != nil { // first, since it waits for members that hang; later heads are the leader's own
		x.head = max(x.head, x.cfg.ReportedHead(ctx))
	}
	x.awaitRestorable(ctx)
	if err := x.fsm.Flush(); err != nil { // so that the safety checkpoint has little left to flush
		return member.RestoreResult{}, fmt.Errorf("%w: %w", command.ErrUnavailable, err)
	}
	if err := x.proceed(ctx, 0); err != nil {
		return member.RestoreResult{}, err
	}

	x.jobs.enter(member.PhaseInstalling)
	paused := time.Now()
	resume, err := x.batcher.pauseForRestore(ctx)
	if err != nil {
		return member.RestoreResult{}, fmt.Errorf("%w: %w", command.ErrUnavailable, err)
	}
	defer resume()

	report, indexes, err := x.merge(ctx, staged)
	if err != nil {
		return member.RestoreResult{}, err
	}
	if err := staged.Close(); err != nil {
		return member.RestoreResult{}, x.refuseBackup(err)
	}
	if err := x.installMerged(ctx, indexes); err != nil {
		return member.RestoreResult{}, err
	}

	result := x.resultOf(report)
	result.Warnings = append(result.Warnings, x.room.warnings...)
	x.log.Warn("the state of the cluster was restored from a backup", "epoch", result.Epoch, "head", result.Head, "exact", x.opts.Exact,
		"changes", len(result.Changes), "writes_paused", time.Since(paused).Round(time.Millisecond).String())
	for _, w := range result.Warnings {
		x.log.Warn(w)
	}
	return result, nil
}

// installMerged takes the safety checkpoint, and gives raft the scratch store.
func (x *restoration) installMerged(ctx context.Context, indexes handover) error {
	checkpoint, err := x.takeSafetyCheckpoint()
	if err != nil {
		return x.refuseUnsafe(err)
	}

	defer x.installingBackup.Store(false)
	defer x.handover.Store(nil)
	err = x.installer.installStore(ctx, x.dir, func() error {
		x.handover.Store(&indexes)
		x.installingBackup.Store(true)
		return x.checkOffice() // after the flag, because a stop that began earlier does not wait for this restore
	})
	if err == nil || errors.Is(err, command.ErrOutcomeUnknown) {
		return err
	}

	_ = storage.Remove(x.cfg.Storage, checkpoint) // at worst it becomes a safety backup that nobody needs
	if errors.Is(err, command.ErrUnavailable) {
		return err
	}
	x.log.Error("a restore could not be installed", "error", err)
	return member.Refuse(member.Unavailable, "restore_failed", "the leader could not install the backup, so nothing was changed; check its disk and its log")
}

// merge finishes the restored state. It goes by all that the cluster has acknowledged so far.
func (x *restoration) merge(ctx context.Context, staged *fsm.StagedBackup) (fsm.RestoreReport, handover, error) {
	if err := cmp.Or(x.reader.confirmFresh(ctx), x.checkOffice()); err != nil {
		return fsm.RestoreReport{}, handover{}, err
	}
	if fsm.HasCallerEnded(x.fsm.View(), x.caller) { // or the restore could undo that
		return fsm.RestoreReport{}, handover{}, errCallerEnded
	}

	now := x.fsm.View()
	head := max(x.head, now.Head()) // numbering continues above all that a member or a gateway has seen (I5)
	if x.cfg.BeforeMerge != nil {
		x.cfg.BeforeMerge()
	}
	indexes := handover{replaced: now.Index(), restored: x.group.raft.LastIndex() + 1}
	report, err := staged.Merge(fsm.RestorePlan{
		Now: now, Head: head, Index: indexes.restored, Clock: x.clock.EntryTime(now.Clock()),
		Foreign: x.opts.Foreign, Replace: x.opts.Replace, Exact: x.opts.Exact,
		SealCheck: x.keys.CheckKeyOf, Reseal: x.resealKey,
	})
	if err != nil {
		return fsm.RestoreReport{}, handover{}, cmp.Or(x.checkOffice(), x.refuseBackup(err))
	}
	if x.opts.Expect != "" && x.opts.Expect != fingerprintOf(report) {
		return fsm.RestoreReport{}, handover{}, errOutdatedPreview
	}
	return report, indexes, nil
}

// refuseBackup explains why a backup could not be used.
func (x *restoration) refuseBackup(err error) error {
	x.log.Warn("a backup was refused", "error", err)
	reason := err.Error()
	if _, cause, ok := strings.Cut(reason, x.dir); ok { // hide this node's paths from the caller
		if _, cause, ok = strings.Cut(cause, ": "); ok {
			reason = cause
		}
	}
	return member.Refuse(member.Unusable, "bad_snapshot", "nothing was changed: %s", reason)
}

// resultOf returns a report together with the node's current position.
func (b *backups) resultOf(report fsm.RestoreReport) member.RestoreResult {
	v := b.fsm.View()
	result := member.RestoreResult{Epoch: v.Epoch(), Index: v.Index(), Head: v.Head(), Warnings: report.Warnings}
	for _, c := range report.Changes {
		change := member.RestoreChange{Tenant: c.Tenant, Kind: c.Kind, ID: c.ID, Name: c.Name, Outcome: c.Outcome, GivesAccess: c.GivesAccess}
		for _, field := range c.Fields {
			change.Fields = append(change.Fields, member.RestoreField(field))
		}
		result.Changes = append(result.Changes, change)
	}
	for _, u := range report.Unlisted {
		result.Unlisted = append(result.Unlisted, member.UnlistedChanges(u))
	}
	return result
}

// scratchOptions returns the options for a temporary store used during a restore. If that store fails, for
// example on a full disk or a damaged backup, the node keeps running.
func (b *backups) scratchOptions() storage.Options {
	o := b.cfg.Storage
	o.Latch = nil
	o.Fatal = nil
	o.Logger = b.log
	return o
}

// resealKey returns k with a new version number. It re-encrypts k, as ciphertext is tied to the version.
func (b *backups) resealKey(k *state.ClusterKey, version uint32) (*state.ClusterKey, error) {
	plain, err := b.keys.Open(keyLabel(k.GetName(), k.GetVersion()), k.GetSealed())
	if err != nil {
		return k, err
	}
	sealed, err := b.keys.Seal(keyLabel(k.GetName(), version), plain)
	return &state.ClusterKey{
		Name: k.GetName(), Version: version, Sealed: sealed, PublicPart: k.GetPublicPart(), Status: k.GetStatus(), CreatedAt: k.GetCreatedAt(),
	}, err
}
