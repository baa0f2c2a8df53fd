package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/storage"
)

// A safety backup begins as a checkpoint, which takes no time in the pause of a restore. That stays, also across a crash, until
// the portable file beside it is verified.
const (
	// safetyDir holds the states that the last restores at this node have replaced.
	safetyDir = "safety-backups"
	// maxSafetyBackups is how many of them stay.
	maxSafetyBackups = 3

	checkpointSuffix = ".checkpoint"
	portableSuffix   = ".snap"
	spentCheckpoint  = "spent"

	safetyRetry = time.Minute
)

// safetyName depends only on the epoch, so failed attempts leave at most one file.
func safetyName(epoch uint64) string { return fmt.Sprintf("epoch-%06d", epoch) }

func (b *backups) safetyPath(name string) string {
	return filepath.Join(b.cfg.DataDir, safetyDir, name)
}

// withSafetyBackup runs install, which takes the safety checkpoint, and then makes a file of that.
func (x *restoration) withSafetyBackup(ctx context.Context, install func() (member.RestoreResult, error)) (member.RestoreResult, error) {
	select {
	case x.safetyTurn <- struct{}{}:
		defer func() { <-x.safetyTurn }()
	case <-ctx.Done():
		return member.RestoreResult{}, context.Cause(ctx)
	}
	if err := errors.Join(os.MkdirAll(x.safetyPath(""), 0o700), storage.SyncDir(x.cfg.DataDir)); err != nil {
		return member.RestoreResult{}, x.refuseUnsafe(err)
	}

	name := safetyName(x.fsm.View().Epoch())
	result, err := install()
	if err != nil {
		notify(x.safetyFailed) // the restore may have taken effect all the same
		return result, err
	}

	x.jobs.enter(member.PhaseSaving)
	result.SafetyBackup = &member.SafetyBackup{Node: x.id.NodeID, File: filepath.Join(safetyDir, name+portableSuffix)}
	if err := x.saveSafetyBackup(name, x.jobs.advance); err != nil {
		x.log.Error("the safety backup of a restore is not written yet; its checkpoint stays, and this node tries again", "error", err)
		result.Warnings = append(result.Warnings, fmt.Sprintf("the restore is done, but the file of its safety backup is not written yet; "+
			"node %s keeps that state and tries again, so check its disk and its log", x.id.NodeID))
		notify(x.safetyFailed)
		return result, nil
	}
	x.removeOldSafetyBackups(name)
	return result, nil
}

func (x *restoration) refuseUnsafe(err error) error {
	x.log.Error("a restore was refused, because the safety backup failed", "error", err)
	return member.Refuse(member.Unavailable, "safety_backup_failed", "the leader could not save a safety backup, so nothing was changed; check its disk and its log")
}

// takeSafetyCheckpoint durably keeps the state that a restore is about to replace, and returns its path.
func (b *backups) takeSafetyCheckpoint() (string, error) {
	unfinished := filepath.Join(b.cfg.DataDir, restoreDir, "safety")
	if err := storage.Remove(b.cfg.Storage, unfinished); err != nil {
		return "", err
	}
	header, err := b.fsm.Checkpoint(unfinished)
	if err != nil {
		return "", err
	}

	path := b.safetyPath(safetyName(header.Epoch) + checkpointSuffix)
	if err := storage.Remove(b.cfg.Storage, path); err != nil { // of an attempt that has changed nothing
		return "", err
	}
	return path, storage.Move(b.cfg.Storage, unfinished, path)
}

// safetyLoop finishes the safety backups that a crash or a failure has left as checkpoints.
func (b *backups) safetyLoop(ctx context.Context) {
	for {
		select {
		case b.safetyTurn <- struct{}{}:
		case <-ctx.Done():
			return
		}
		err := b.finishSafetyBackups()
		<-b.safetyTurn

		if err != nil && ctx.Err() == nil {
			b.log.Error("cannot write the safety backup of a restore; its checkpoint stays, and this node tries again", "error", err)
			restFor(ctx, safetyRetry)
			continue
		}
		select {
		case <-b.safetyFailed:
		case <-ctx.Done():
			return
		}
	}
}

func (b *backups) finishSafetyBackups() (err error) {
	entries, _ := storage.List(b.cfg.Storage, b.safetyPath("")) // most nodes have no such folder
	slices.Sort(entries)
	for _, entry := range entries {
		if name, ok := strings.CutSuffix(entry, checkpointSuffix); ok {
			err = errors.Join(err, b.saveSafetyBackup(name, func(int64) {}))
		} else if entry == spentCheckpoint {
			err = errors.Join(err, storage.Remove(b.cfg.Storage, b.safetyPath(entry)))
		}
	}
	return err
}

// saveSafetyBackup turns a checkpoint into a verified file.
func (b *backups) saveSafetyBackup(name string, advance func(bytes int64)) error {
	checkpoint, path := b.safetyPath(name+checkpointSuffix), b.safetyPath(name+portableSuffix)
	unfinished := b.safetyPath("unfinished")
	defer func() { _ = os.Remove(unfinished) }() // already renamed on success
	if err := b.writePortable(checkpoint, unfinished, advance); err != nil {
		return err
	}
	if err := storage.Move(storage.Options{}, unfinished, path); err != nil {
		return err
	}
	b.log.Info("saved a safety backup in the data folder", "file", filepath.Join(safetyDir, name+portableSuffix))

	// A checkpoint that is half removed must not look like one.
	spent := b.safetyPath(spentCheckpoint)
	if err := errors.Join(storage.Remove(b.cfg.Storage, spent), storage.Move(b.cfg.Storage, checkpoint, spent)); err != nil {
		return err
	}
	if err := storage.Remove(b.cfg.Storage, spent); err != nil {
		b.log.Warn("cannot remove the checkpoint of a safety backup", "error", err)
	}
	return nil
}

// removeOldSafetyBackups makes up for the one with this name. Only a restore that is known to have taken effect may call it.
func (b *backups) removeOldSafetyBackups(name string) {
	var err error
	saved, _ := fs.Glob(os.DirFS(b.safetyPath("")), "epoch-*"+portableSuffix) // sorted, and the pattern is valid
	others := slices.DeleteFunc(saved, func(other string) bool { return other == name+portableSuffix })
	for _, old := range others[:max(len(others)+1-maxSafetyBackups, 0)] {
		err = errors.Join(err, os.Remove(b.safetyPath(old)))
	}
	if err != nil {
		b.log.Warn("cannot remove an old safety backup", "error", err)
	}
}

// writePortable writes the rows of a checkpoint to a file, and reads them back.
func (b *backups) writePortable(checkpoint, path string, advance func(bytes int64)) error {
	if err := b.checkRoomForRows(checkpoint); err != nil {
		return err
	}
	rows, err := fsm.OpenSnapshot(checkpoint, b.cfg.Storage, b.cfg.Now().UnixMilli())
	if err != nil {
		return err
	}
	defer rows.Release()

	file, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // synced before

	size, err := rows.WriteTo(io.MultiWriter(b.space.Writer(file), progressWriter{b.ctx, advance}))
	if err := errors.Join(err, file.Sync()); err != nil {
		return err
	}
	_, _, err = fsm.InspectSnapshot(io.TeeReader(io.NewSectionReader(file, 0, size), progressWriter{b.ctx, func(int64) {}}))
	return err
}

// checkRoomForRows keeps repeated attempts from filling the disk again and again.
func (b *backups) checkRoomForRows(checkpoint string) error {
	if !b.space.IsActive() {
		return nil
	}
	db, err := storage.OpenCheckpoint(checkpoint, b.cfg.Storage)
	if err != nil {
		return err
	}
	bytes, err := db.RowBytes()
	return errors.Join(err, db.CloseDirty(), b.space.CheckRoom(bytes))
}

// progressWriter only counts, and fails once ctx has ended.
type progressWriter struct {
	ctx     context.Context
	advance func(bytes int64)
}

func (w progressWriter) Write(p []byte) (int, error) {
	w.advance(int64(len(p)))
	return len(p), w.ctx.Err()
}
