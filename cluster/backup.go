package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/cluster/clock"
	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/cluster/space"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/storage"
)

// backups writes backups, and restores them on the leader.
type backups struct {
	*env
	clock   *clock.Clock
	space   *space.Guard
	group   *group
	reader  *reader
	batcher *batcher

	installer *installer

	restoring        sync.Mutex
	installingBackup atomic.Bool // a follower may hold the restored state before this leader does
}

// Backup writes a linearizable snapshot of the whole state to w and returns its header. It does not block
// writes.
func (n *Node) Backup(ctx context.Context, w io.Writer) (fsm.Header, error) {
	h, err := n.backups.writeBackup(ctx, w)
	result := resultOK
	if err != nil {
		result = resultFailed
	}
	n.metrics.backups.WithLabelValues(result).Inc()
	return h, err
}

func (b *backups) writeBackup(ctx context.Context, w io.Writer) (fsm.Header, error) {
	if err := b.reader.confirmFresh(ctx); err != nil {
		return fsm.Header{}, err
	}
	return b.writeState(w)
}

// chunkSize is the size in bytes of the messages that carry a backup to the leader.
const chunkSize = 256 << 10

var errCallerEnded = member.Refuse(member.Forbidden, "forbidden", "the token has ended since the request began, so nothing was changed")

// Restore replaces the state of the whole cluster with a backup. A follower forwards the backup to the
// leader. Before anything changes, the leader verifies the backup, adds to it what never goes
// back, and saves a safety backup. It refuses if the caller of ctx (command.WithCaller) has ended by then.
func (n *Node) Restore(ctx context.Context, r io.Reader, opts member.RestoreOptions) (member.RestoreResult, error) {
	if err := n.space.AdmitRestore(); err != nil {
		return member.RestoreResult{}, err
	}
	if n.group.isLeader() {
		return n.backups.restoreAsLeader(ctx, r, opts)
	}

	client, _, err := n.group.leaderClient()
	if err != nil {
		return member.RestoreResult{}, err
	}
	stream, err := client.Restore(ctx, grpc.MaxCallRecvMsgSize(math.MaxInt32)) // the answer lists every changed record
	if err != nil {
		return member.RestoreResult{}, fmt.Errorf("%w: %v", command.ErrUnavailable, err)
	}

	caller, err := proto.Marshal(command.CallerFrom(ctx))
	if err != nil {
		return member.RestoreResult{}, err
	}
	// Always send a first message, so that the leader also validates an empty backup.
	first := &peer.Chunk{Foreign: opts.Foreign, Replace: opts.Replace, Exact: opts.Exact, DryRun: opts.DryRun, Caller: caller}
	if err := stream.Send(first); err != nil {
		return member.RestoreResult{}, fmt.Errorf("%w: %v", command.ErrUnavailable, err)
	}

	buf := make([]byte, chunkSize)
	for {
		m, err := io.ReadFull(r, buf)
		if m > 0 {
			if sendErr := stream.Send(&peer.Chunk{Data: buf[:m]}); sendErr != nil {
				break // the response contains the reason
			}
		}
		if err != nil {
			if !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
				return member.RestoreResult{}, err
			}
			break
		}
	}

	resp, err := stream.CloseAndRecv()
	if status.Code(err) == codes.FailedPrecondition { // the peer is no longer the leader
		return member.RestoreResult{}, fmt.Errorf("%w: %w", command.ErrUnavailable, err)
	}
	if err != nil {
		return member.RestoreResult{}, fmt.Errorf("%w: %v", command.ErrOutcomeUnknown, err)
	}
	if resp.GetCode() != 0 {
		return member.RestoreResult{}, decodeRefusal(resp.GetCode(), resp.GetMachineCode(), resp.GetReason())
	}

	var got member.RestoreResult
	if err := json.Unmarshal(resp.GetResult(), &got); err != nil {
		return got, fmt.Errorf("%w: %v", command.ErrOutcomeUnknown, err)
	}
	return got, n.backups.awaitEpoch(ctx, got.Epoch)
}

// awaitEpoch waits until this node has applied the backup restore that started the given epoch.
func (b *backups) awaitEpoch(ctx context.Context, epoch uint64) error {
	for {
		moved := b.progress.headMoved()
		if b.fsm.View().Epoch() >= epoch {
			return nil
		}
		select {
		case <-ctx.Done(): // the leader has restored it
			return command.ErrOutcomeUnknown
		case <-moved:
		}
	}
}

// Restore receives a backup from a follower and restores the cluster from it. Only the leader accepts it.
func (s *server) Restore(stream peer.Peer_RestoreServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	if !s.node.group.isLeader() {
		return status.Error(codes.FailedPrecondition, "not the leader")
	}

	opts := member.RestoreOptions{
		Foreign: first.GetForeign(), Replace: first.GetReplace(), Exact: first.GetExact(), DryRun: first.GetDryRun(),
	}
	caller := &state.CallerToken{}
	if err := proto.Unmarshal(first.GetCaller(), caller); err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	ctx := command.WithCaller(stream.Context(), caller)
	got, err := s.node.backups.restoreAsLeader(ctx, &chunkReader{stream: stream, data: first.GetData()}, opts)

	var refused *member.RefusedError
	switch {
	case errors.As(err, &refused):
		return stream.SendAndClose(&peer.RestoreAnswer{
			Code: refusalNumbers[refused.Kind], Reason: refused.Reason, MachineCode: refused.Code,
		})
	case errors.Is(err, command.ErrUnavailable):
		return status.Error(codes.FailedPrecondition, err.Error())
	case err != nil:
		return status.Error(codes.Unavailable, err.Error())
	}

	result, err := json.Marshal(got)
	if err != nil {
		return err
	}
	return stream.SendAndClose(&peer.RestoreAnswer{Result: result})
}

// chunkReader adapts a gRPC stream of backup chunks to io.Reader.
type chunkReader struct {
	stream peer.Peer_RestoreServer
	data   []byte
}

func (c *chunkReader) Read(p []byte) (int, error) {
	for len(c.data) == 0 {
		m, err := c.stream.Recv()
		if err != nil {
			return 0, err
		}
		c.data = m.GetData()
	}
	k := copy(p, c.data)
	c.data = c.data[k:]
	return k, nil
}

func (b *backups) restoreAsLeader(ctx context.Context, r io.Reader, opts member.RestoreOptions) (result member.RestoreResult, err error) {
	err = b.receive(ctx, r, func(backup io.Reader, dir string) error {
		if opts.DryRun {
			report, err := b.prepare(ctx, backup, io.Discard, opts)
			result = b.resultOf(report)
			result.DryRun = true
			return err
		}
		file, err := os.OpenFile(filepath.Join(dir, "stream"), os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
		result, err = b.installBackup(ctx, backup, file, opts)
		return err
	})
	return result, err
}

// receive stores a backup in a temporary folder, and calls use with both. Only one call runs at a time.
func (b *backups) receive(ctx context.Context, r io.Reader, use func(backup io.Reader, dir string) error) error {
	if !b.restoring.TryLock() {
		return member.Refuse(member.Conflict, "restore_running", "another restore is running; wait for it")
	}
	defer b.restoring.Unlock()
	if err := b.reader.confirmFresh(ctx); err != nil {
		return err
	}
	dir := filepath.Join(b.cfg.DataDir, restoreDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	backup, err := b.spoolToFile(filepath.Join(dir, "backup"), r)
	if errors.Is(err, space.ErrNoRoom) {
		return b.space.RefuseWrite()
	}
	if err != nil {
		return err
	}
	defer func() { _ = backup.Close() }()
	return use(backup, dir)
}

// installBackup prepares the restored state in the empty file, saves a safety backup, and replaces the cluster's state.
func (b *backups) installBackup(
	ctx context.Context, backup io.Reader, file *os.File, opts member.RestoreOptions,
) (member.RestoreResult, error) {
	// Pause all writes. A write acknowledged meanwhile, such as a revocation, would be lost.
	resume, err := b.batcher.pauseWrites(ctx)
	if err != nil {
		return member.RestoreResult{}, fmt.Errorf("%w: %w", command.ErrUnavailable, err)
	}
	defer resume()

	term := b.group.raft.CurrentTerm()
	report, err := b.prepare(ctx, backup, file, opts)
	if err != nil {
		return member.RestoreResult{}, err
	}

	refuse := func(err error) error {
		b.log.Error("a restore was refused, because the safety backup failed", "error", err)
		return member.Refuse(member.Unavailable, "safety_backup_failed", "the leader could not save a safety backup, so nothing was changed; check its disk and its log")
	}
	safety, err := b.saveSafetyBackup()
	if err != nil {
		return member.RestoreResult{}, refuse(err)
	}
	if err := b.space.CheckRoom((restoreCopies - 1) * uint64(report.Size)); err != nil {
		return member.RestoreResult{}, refuse(err)
	}
	b.log.Info("saved a safety backup in the data folder", "file", safety)

	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return member.RestoreResult{}, err
	}
	store := filepath.Join(b.cfg.DataDir, restoreDir, "store")
	defer func() { _ = storage.Remove(b.cfg.Storage, store) }()
	if err := fsm.BuildFromRows(store, b.scratchOptions(), file); err != nil {
		return member.RestoreResult{}, refuse(err)
	}
	defer b.installingBackup.Store(false)
	err = b.installer.installStore(ctx, store, func() error {
		b.installingBackup.Store(true)
		if b.ctx.Err() != nil { // a stop that began earlier does not wait for this restore
			return fmt.Errorf("%w: this node is stopping", command.ErrUnavailable)
		}
		if b.group.raft.CurrentTerm() != term { // the pause did not hold for a node that led in between
			return fmt.Errorf("%w: the leader changed while the restore was prepared", command.ErrUnavailable)
		}
		return nil
	})
	if err != nil {
		return member.RestoreResult{}, err
	}

	result := b.resultOf(report)
	result.SafetyBackup = &member.SafetyBackup{Node: b.id.NodeID, File: safety}
	b.log.Warn("the state of the cluster was restored from a backup", "epoch", result.Epoch, "head", result.Head, "exact", opts.Exact, "changes", len(result.Changes))
	for _, w := range result.Warnings {
		b.log.Warn(w)
	}
	return result, nil
}

// prepare writes the restored state to w. It goes by all that the cluster has acknowledged so far.
func (b *backups) prepare(ctx context.Context, backup io.Reader, w io.Writer, opts member.RestoreOptions) (fsm.RestoreReport, error) {
	if err := b.reader.confirmFresh(ctx); err != nil {
		return fsm.RestoreReport{}, err
	}
	if fsm.HasCallerEnded(b.fsm.View(), command.CallerFrom(ctx)) { // or the restore could undo that
		return fsm.RestoreReport{}, errCallerEnded
	}
	scratch := filepath.Join(b.cfg.DataDir, restoreDir, "scratch")
	report, err := fsm.PrepareRestore(backup, w, scratch, b.scratchOptions(), fsm.RestorePlan{
		Now: b.fsm.View(), Head: b.highestHead(ctx), Index: b.group.raft.LastIndex() + 1, Clock: b.clock.EntryTime(b.fsm.View().Clock()),
		Foreign: opts.Foreign, Replace: opts.Replace, Exact: opts.Exact,
		SealCheck: b.keys.CheckKeyOf, Reseal: b.resealKey,
	})
	if err != nil {
		return fsm.RestoreReport{}, b.refuseBackup(err, scratch)
	}
	return report, nil
}

// refuseBackup explains why a backup could not be used in the folder scratch.
func (b *backups) refuseBackup(err error, scratch string) error {
	b.log.Warn("a backup was refused", "error", err)
	reason := err.Error()
	if _, cause, ok := strings.Cut(reason, scratch); ok { // hide this node's paths from the caller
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

// restoreCopies is how many more copies of a backup the leader's disk holds during a restore: the adjusted
// backup, the snapshot and the new state.
const restoreCopies = 3

// spoolToFile copies a backup to a file and returns the open file, positioned at its start. The error is
// space.ErrNoRoom if the disk is too full to restore that backup.
func (b *backups) spoolToFile(path string, r io.Reader) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}

	size, err := io.Copy(b.space.Writer(f), r)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if err := b.space.CheckRoom(restoreCopies * uint64(size)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// highestHead returns the highest event sequence number that any member or gateway has reported. After a
// restore, numbering continues above it (I5).
func (b *backups) highestHead(ctx context.Context) uint64 {
	head := b.fsm.View().Head()
	members, err := b.group.listMembers(ctx)
	if err != nil {
		return head
	}
	for _, m := range members {
		head = max(head, m.Head)
	}
	if b.cfg.ReportedHead != nil {
		head = max(head, b.cfg.ReportedHead(ctx))
	}
	return head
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
