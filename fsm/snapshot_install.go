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

// NextState is an open store with its tables in memory, which can replace the state at once. Its maker must release it in the end.
type NextState struct {
	fsm  *FSM
	view *state.View

	// The store that is not live: at first the new one, and after Switch the old one. FSM.lifecycleMu guards them.
	db   *storage.DB
	path string // "" if the folder must stay
}

// Restore atomically replaces the whole state with a snapshot. It verifies the stream and builds the new
// store first, so an error leaves the state unchanged. A failure during the switch halts the node. It
// must not run concurrently with Apply.
func (f *FSM) Restore(r io.Reader) error {
	next, err := f.PrepareRows(r)
	if err != nil {
		return err
	}
	defer next.Release()
	return f.Switch(next)
}

// PrepareRows verifies a snapshot stream, and builds a store from it. It may run concurrently with Apply.
func (f *FSM) PrepareRows(r io.Reader) (*NextState, error) {
	s, err := newReader(r)
	if err != nil {
		return nil, err
	}
	return f.prepare(s.Header, func(path string) (*storage.DB, *state.View, error) {
		return buildStore(path, f.cfg.Storage, s, refuseEarlierFormat)
	})
}

// PrepareLinked is PrepareRows for the closed store in dir, whose tables it shares. It does not verify them.
func (f *FSM) PrepareLinked(dir string, h Header) (*NextState, error) {
	return f.prepare(h, func(path string) (*storage.DB, *state.View, error) {
		if err := storage.LinkStore(f.cfg.Storage, dir, path); err != nil {
			return nil, nil, err
		}
		return loadStore(path, f.cfg.Storage, h, refuseEarlierFormat)
	})
}

func (f *FSM) prepare(h Header, build func(path string) (*storage.DB, *state.View, error)) (*NextState, error) {
	if err := h.CheckLevel(); err != nil {
		return nil, err
	}
	if f.halted.Load() {
		return nil, errHalted
	}

	path := filepath.Join(f.cfg.Dir, storeName(int(f.lastStore.Add(1))))
	err := remove(path, f.cfg.Storage)
	next := &NextState{fsm: f, path: path}
	if err == nil {
		next.db, next.view, err = build(path)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("restore: %w", err), remove(path, f.cfg.Storage))
	}
	return next, nil
}

// CheckLevel returns a command.ErrNewer if this binary does not understand the snapshot.
func (h Header) CheckLevel() error {
	if h.FeatureLevel > command.Level {
		return fmt.Errorf("the snapshot has feature level %d, this binary understands %d: %w", h.FeatureLevel, command.Level, command.ErrNewer)
	}
	return nil
}

// Switch atomically replaces the whole state, in a time that does not depend on its size. An error leaves the state unchanged, and a
// failure during the switch halts the node. Call it once for next, and not concurrently with Apply.
func (f *FSM) Switch(next *NextState) error {
	f.lifecycleMu.Lock()
	defer f.lifecycleMu.Unlock()
	if f.halted.Load() {
		return errHalted
	}
	if next.db == nil {
		return storage.ErrClosed
	}

	if err := f.swap(f.cfg.Dir, filepath.Base(next.path)); err != nil {
		next.path = "" // the rename may or may not be on disk: only a fresh start can tell
		f.haltOnce(fmt.Errorf("restore: %w", err))
		return nil
	}

	f.mu.Lock()
	f.db, next.db = next.db, f.db
	f.path, next.path = next.path, f.path
	f.mu.Unlock()
	v := next.view
	f.replayed = 0 // after a restore, a repeated index must halt rather than be skipped
	f.view.Store(v)
	f.cfg.Observe(v)
	return nil
}

// Release closes and deletes the store that is not live: the old one after Switch, and otherwise the new one. That can take long.
func (n *NextState) Release() {
	f := n.fsm
	f.lifecycleMu.Lock()
	db, path := n.db, n.path
	n.db = nil
	f.lifecycleMu.Unlock()
	if db == nil {
		return
	}

	err := db.CloseDirty()
	if path != "" {
		err = errors.Join(err, remove(path, f.cfg.Storage))
	}
	if err != nil {
		f.cfg.Logger.Warn("cannot remove the old store after the restore; the next start will remove it", "error", err)
	}
}

// StoreDir returns the folder of the live store.
func (f *FSM) StoreDir() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.path
}

// IsRunning reports whether the state machine has not halted.
func (f *FSM) IsRunning() bool { return !f.halted.Load() }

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
	return loadStore(path, o, s.Header, adapt)
}

// loadStore opens the store at path, and checks that its rows agree with the header.
func loadStore(path string, o storage.Options, h Header, adapt func(*storage.DB) error) (*storage.DB, *state.View, error) {
	db, err := storage.Open(path, o)
	if err != nil {
		return nil, nil, err
	}
	if h.FeatureLevel <= 1 {
		if err := adapt(db); err != nil {
			return nil, nil, errors.Join(err, db.CloseDirty())
		}
	}

	v, err := state.Load(db)
	if err != nil {
		return nil, nil, errors.Join(err, db.CloseDirty())
	}

	rows := headerOf(v)
	rows.TakenAt = h.TakenAt // the only header field that is not stored in a row
	if rows != h {
		err := fmt.Errorf("%w: its header says %+v, its rows say %+v", ErrSnapshot, h, rows)
		return nil, nil, errors.Join(err, db.CloseDirty())
	}
	return db, v, nil
}
