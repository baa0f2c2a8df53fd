package storage

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Checkpoint makes dir, which must not exist, a closed and durable store with the rows that were flushed so far. Its tables are hard
// links where the file system has them. Commits go on meanwhile.
func (d *DB) Checkpoint(dir string) error {
	if err := d.beginCall(); err != nil {
		return err
	}
	defer d.guard.endCall()

	if err := makeDir(d.opts.FS, d.opts.FS.PathDir(dir)); err != nil { // Pebble would let everybody read it
		return fmt.Errorf("create the folder of a checkpoint: %w", err)
	}
	err := d.engine.checkpoint(dir)
	if record.IsInvalidRecord(err) {
		return fmt.Errorf("%w: the MANIFEST in %s: %v", ErrDamaged, d.dir, err)
	}
	if err != nil {
		return fmt.Errorf("make a checkpoint in %s: %w", dir, err)
	}
	return nil
}

// OpenCheckpoint opens the closed store in dir for reading. It changes no file and takes no lock. A failure breaks only this store,
// whatever the latch of o.
func OpenCheckpoint(dir string, o Options) (*DB, error) {
	o = o.withDefaults()
	if _, err := o.FS.Stat(dir); err != nil {
		return nil, err
	}
	return Open(dir, Options{FS: unlockedFS{o.FS}, ReadOnly: true, Stall: o.Stall, Logger: o.Logger})
}

// IsTable reports whether a file of a store is a table. A table never changes, so stores can share it.
func IsTable(name string) bool { return strings.HasSuffix(name, ".sst") }

// StoreFiles returns the sorted names of the files that make up the closed store in dir.
func StoreFiles(fs vfs.FS, dir string) ([]string, error) {
	names, err := fs.List(dir)
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool { return name == "LOCK" }), err
}

// LinkStore makes the new folder to a durable clone of the closed store in from. The two share their tables. After an error, the
// caller must remove to.
func LinkStore(o Options, from, to string) error {
	fs := GuardedFS(o)
	names, err := StoreFiles(fs, from)
	if err != nil {
		return err
	}
	if err := makeDir(fs, to); err != nil {
		return err
	}

	for _, name := range names {
		clone := vfs.Copy
		if IsTable(name) {
			clone = vfs.LinkOrCopy
		}
		if err := clone(fs, fs.PathJoin(from, name), fs.PathJoin(to, name)); err != nil {
			return err
		}
	}
	return syncDir(fs, to)
}

// MakeDir durably creates dir and any missing parents, for their owner alone.
func MakeDir(fs vfs.FS, dir string) error { return makeDir(fs, dir) }

// Remove deletes a file or a folder from the file system of o.
func Remove(o Options, path string) error { return o.withDefaults().FS.RemoveAll(path) }

// GuardedFS returns the file system of o for files beside a store. A write that fails or hangs trips the latch of o.
func GuardedFS(o Options) vfs.FS {
	o = o.withDefaults()
	faults := newFaultReporter(o.Latch)
	faults.armed.Store(true)
	return &latchFS{FS: o.FS, faults: faults, stall: o.Stall, log: o.Logger, slow: &new(counters).diskSlow}
}
