package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// PartialMark is in the name of FillFile's temporary file, which a crash leaves behind: a dot, the final name,
// this mark and a random number.
const PartialMark = ".partial-"

// FillFile is WriteFile for a stream, and for a folder that others may write too. fill writes a temporary file,
// which replaces path only if fill succeeds.
func FillFile(path string, fill func(f *os.File) error) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // the rename would replace a device
		return fmt.Errorf("%s is not a regular file", path)
	}

	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+PartialMark+"*")
	if err != nil {
		return fmt.Errorf("create a file next to %s: %w", path, err)
	}
	defer func() {
		_ = f.Close()           // already closed on success
		_ = os.Remove(f.Name()) // already renamed on success
	}()

	if err := fill(f); err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return SyncDir(filepath.Dir(path))
}
