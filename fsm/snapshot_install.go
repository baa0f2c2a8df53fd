package fsm

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

// currentFile is the file that names the live store in the state folder. A restore builds a new store and
// switches to it by replacing this file atomically.
const currentFile = "CURRENT"

func storeName(n int) string { return fmt.Sprintf("db-%06d", n) }

func storeNumber(name string) (int, bool) {
	digits, ok := strings.CutPrefix(name, "db-")
	n, err := strconv.Atoi(digits)
	return n, ok && err == nil && n > 0
}

// currentStore returns the name of the live store. In a new folder, it writes the CURRENT file first.
func currentStore(dir string) (string, error) {
	raw, err := os.ReadFile(filepath.Join(dir, currentFile))
	if errors.Is(err, os.ErrNotExist) {
		if stores, err := filepath.Glob(filepath.Join(dir, "db-*")); err != nil || len(stores) > 0 {
			return "", errors.Join(err, fmt.Errorf("%s in %s is missing though stores are there, so the live one is unknown", currentFile, dir))
		}
		return storeName(1), setCurrent(dir, storeName(1))
	}
	if err != nil {
		return "", fmt.Errorf("read which store is live: %w", err)
	}
	name := strings.TrimSpace(string(raw))
	if _, ok := storeNumber(name); !ok {
		return "", fmt.Errorf("%s in %s is damaged: it should name the live store (db-000001 or such)", currentFile, dir)
	}
	// Without this check, a flipped digit would delete the live store as a leftover.
	if stores, _ := filepath.Glob(filepath.Join(dir, "db-*")); len(stores) > 0 && !slices.Contains(stores, filepath.Join(dir, name)) {
		return "", fmt.Errorf("%s in %s is damaged: it names %s, which does not exist", currentFile, dir, name)
	}
	return name, nil
}

// setCurrent atomically and durably writes the name of the live store to the CURRENT file.
func setCurrent(dir, name string) error {
	temp := filepath.Join(dir, currentFile+".tmp")
	if err := writeSynced(temp, []byte(name+"\n")); err != nil {
		return fmt.Errorf("name the live store: %w", err)
	}
	if err := os.Rename(temp, filepath.Join(dir, currentFile)); err != nil {
		return fmt.Errorf("name the live store: %w", err)
	}
	return storage.SyncDir(dir)
}

func writeSynced(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Sync(), f.Close())
}

// removeStaleStores removes all stores in dir except the live store.
func removeStaleStores(dir, live string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if _, ok := storeNumber(e.Name()); ok && e.Name() != live {
			if err := os.RemoveAll(filepath.Join(dir, e.Name())); err != nil {
				return fmt.Errorf("remove what a restore left behind: %w", err)
			}
		}
	}
	return nil
}

var errHalted = errors.New("this node has halted: start it again")

// Restore atomically replaces the whole state with a snapshot. It verifies the stream and builds the new
// store first, so an error leaves the state unchanged. A failure during the switch halts the node. It
// must not run concurrently with Apply.
func (f *FSM) Restore(r io.Reader) error {
	s, err := newReader(r)
	if err != nil {
		return err
	}
	if s.Header.FeatureLevel > command.Level {
		return fmt.Errorf("the snapshot has feature level %d, this binary understands %d: %w", s.Header.FeatureLevel, command.Level, command.ErrNewer)
	}

	f.lifecycleMu.Lock()
	defer f.lifecycleMu.Unlock()
	if f.halted.Load() {
		return errHalted
	}

	old, err := currentStore(f.cfg.Dir)
	if err != nil {
		return err
	}
	n, _ := storeNumber(old)
	name := storeName(n + 1)
	path := filepath.Join(f.cfg.Dir, name)
	db, v, err := buildStore(path, f.cfg.Storage, s, refuseEarlierFormat)
	if err != nil {
		return errors.Join(fmt.Errorf("restore: %w", err), remove(path, f.cfg.Storage))
	}

	if err := f.swap(f.cfg.Dir, name); err != nil {
		// The rename may or may not be on disk: only a fresh start can tell.
		f.haltOnce(errors.Join(fmt.Errorf("restore: %w", err), db.CloseDirty()))
		return nil
	}

	f.mu.Lock()
	before := f.db
	f.db = db
	f.mu.Unlock()
	f.replayed = 0 // after a restore, a repeated index must halt rather than be skipped
	f.view.Store(v)
	f.cfg.Observe(v)

	if err := errors.Join(before.CloseDirty(), remove(filepath.Join(f.cfg.Dir, old), f.cfg.Storage)); err != nil {
		f.cfg.Logger.Warn("cannot remove the old store after the restore; the next start will remove it", "error", err)
	}
	return nil
}

// remove deletes the store at path from the configured file system.
func remove(path string, o storage.Options) error {
	if o.FS != nil {
		return o.FS.RemoveAll(path)
	}
	return os.RemoveAll(path)
}

// buildStore builds and opens a store at path from a snapshot stream. It first removes anything at path. If the snapshot may be
// from before format 1, adapt gets its rows before they are loaded.
func buildStore(path string, o storage.Options, s *reader, adapt func(*storage.DB) error) (*storage.DB, *state.View, error) {
	if err := remove(path, o); err != nil {
		return nil, nil, err
	}
	if err := storage.BuildStore(path, o, s.eachRow); err != nil {
		return nil, nil, err
	}

	db, err := storage.Open(path, o)
	if err != nil {
		return nil, nil, err
	}
	if s.Header.FeatureLevel <= 1 {
		if err := adapt(db); err != nil {
			return nil, nil, errors.Join(err, db.CloseDirty())
		}
	}

	v, err := state.Load(db)
	if err != nil {
		return nil, nil, errors.Join(err, db.CloseDirty())
	}

	rows := headerOf(v)
	rows.TakenAt = s.Header.TakenAt // the only header field that is not stored in a row
	if rows != s.Header {
		err := fmt.Errorf("%w: its header says %+v, its rows say %+v", ErrSnapshot, s.Header, rows)
		return nil, nil, errors.Join(err, db.CloseDirty())
	}
	return db, v, nil
}
