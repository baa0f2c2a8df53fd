package cluster

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/storage"
)

const (
	// safetyDir holds the states that the last restores at this node have replaced.
	safetyDir = "safety-backups"
	// maxSafetyBackups is how many of them stay.
	maxSafetyBackups = 3
)

// saveSafetyBackup saves and verifies the state that a restore is about to replace, and returns the file's path
// within the data folder. The name depends only on the epoch, so failed attempts push no older backup out.
func (b *backups) saveSafetyBackup() (string, error) {
	dir := filepath.Join(b.cfg.DataDir, safetyDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}

	file, err := os.OpenFile(filepath.Join(b.cfg.DataDir, restoreDir, "safety"), os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600)
	if err != nil {
		return "", err
	}
	header, err := b.writeState(b.space.Writer(file))
	if err != nil {
		return "", errors.Join(err, file.Sync(), file.Close())
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return "", errors.Join(err, file.Sync(), file.Close())
	}
	_, _, err = fsm.InspectSnapshot(file)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return "", err
	}

	name := fmt.Sprintf("epoch-%06d.snap", header.Epoch)
	if err := os.Rename(file.Name(), filepath.Join(dir, name)); err != nil {
		return "", err
	}
	if err := errors.Join(storage.SyncDir(dir), storage.SyncDir(b.cfg.DataDir)); err != nil {
		return "", err
	}

	saved, _ := fs.Glob(os.DirFS(dir), "epoch-*.snap") // sorted, and the pattern is valid
	others := slices.DeleteFunc(saved, func(other string) bool { return other == name })
	for _, old := range others[:max(len(others)+1-maxSafetyBackups, 0)] {
		if err := os.Remove(filepath.Join(dir, old)); err != nil {
			b.log.Warn("cannot remove an old safety backup", "error", err)
		}
	}
	return filepath.Join(safetyDir, name), nil
}
