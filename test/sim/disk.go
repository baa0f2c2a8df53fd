package sim

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// trap is a fault that waits for a disk operation.
type trap struct {
	prefix string // of the operations that count: "log", "store", or "" for both
	start  string // if set, no operation counts before this one
	after  int    // operations that still pass
	crash  bool   // the machine loses power; otherwise the operation fails with EIO
}

// disk is the disk of one process. The files are real, but each write of the Raft log and of Pebble first
// passes beforeWrite. The disk also knows which bytes of those files and of snapshots are not synced, and which names (names.go).
type disk struct {
	vfs.FS
	proc *process

	mu            sync.Mutex
	trap          *trap
	stalledUntil  time.Time
	keepsFolders  bool // RemoveAll fails
	instant       bool // a sync takes no time
	failsReads    bool // of the tables of the store
	hasFailedRead bool
	broken        bool // a fault was injected at which the node must stop
	files         map[string]*file
	newNames      map[string]string // see names.go
}

func (d *disk) change(do func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	do()
}

func (d *disk) isBroken() (broken bool) {
	d.change(func() { broken = d.broken })
	return broken
}

func (d *disk) isUnreadable() (failed bool) {
	d.change(func() { failed = d.hasFailedRead })
	return failed
}

// heal removes the faults that have not struck yet.
func (d *disk) heal() {
	d.change(func() {
		d.trap = nil
		d.failsReads = false
		d.keepsFolders = false
		d.instant = false
	})
}

// beforeWrite injects the faults and the latency of one write.
func (d *disk) beforeWrite(op string, synced bool) error {
	w := d.proc.node.world
	// Pebble writes while it holds mutexes. The standard runtime does not advance the time while a goroutine
	// waits for a mutex.
	if !w.plan.Exact && strings.HasPrefix(op, "store") {
		return nil
	}

	d.mu.Lock()
	wait := max(time.Until(d.stalledUntil), 0)
	sprung := d.springTrap(op)
	synced = synced && !d.instant
	d.mu.Unlock()

	switch {
	case sprung != nil && sprung.crash:
		w.countEffect("crash inside a write of the " + strings.Fields(op)[0])
		d.proc.crash("power loss before "+op, true)
	case sprung != nil:
		w.countEffect("failed write")
		return &fs.PathError{Op: op, Path: "simulated disk", Err: syscall.EIO}
	case synced:
		wait += w.dice.between(100*time.Microsecond, 2*time.Millisecond)
	}

	time.Sleep(wait)
	if d.proc.dead.Load() {
		<-d.proc.buried
	}
	return nil
}

// springTrap returns the trap if op is the operation that the trap waits for. The caller must hold d.mu.
func (d *disk) springTrap(op string) *trap {
	t := d.trap
	if t != nil && t.start == op {
		t.start = ""
	}
	if t == nil || t.start != "" || !strings.HasPrefix(op, t.prefix) {
		return nil
	}
	t.after--
	if t.after >= 0 {
		return nil
	}
	d.trap = nil
	d.broken = true
	return t
}

func (d *disk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := d.beforeWrite("store create", false); err != nil {
		return nil, err
	}
	inner, err := d.FS.Create(name, category)
	if err != nil {
		return nil, err
	}
	f := &file{File: inner, disk: d}
	d.change(func() { d.files[name] = f })
	d.noteName(name, "")
	return f, nil
}

// Open lets the reads of a table fail while failsReads is set.
func (d *disk) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	inner, err := d.FS.Open(name, options...)
	if err != nil || filepath.Ext(name) != ".sst" {
		return inner, err
	}
	return &table{File: inner, disk: d}, nil
}

// table is a file from which Pebble reads rows.
type table struct {
	vfs.File
	disk *disk
}

func (t *table) ReadAt(p []byte, offset int64) (int, error) {
	d := t.disk
	var fails bool
	d.change(func() {
		if fails = d.failsReads; fails {
			d.hasFailedRead = true
			d.broken = true
		}
	})
	if !fails {
		return t.File.ReadAt(p, offset)
	}

	d.proc.node.world.countEffect("failed read")
	return 0, &fs.PathError{Op: "read", Path: "simulated disk", Err: syscall.EIO}
}

// RemoveAll fails for the folder of a whole store while keepsFolders is set.
func (d *disk) RemoveAll(name string) error {
	var keeps bool
	d.change(func() { keeps = d.keepsFolders })
	if _, err := os.Stat(name); err == nil && keeps && strings.HasPrefix(filepath.Base(name), "db-") {
		d.proc.node.world.countEffect("old store not removed")
		return &fs.PathError{Op: "remove", Path: name, Err: syscall.EBUSY}
	}
	if err := d.beforeWrite("store remove", false); err != nil {
		return err
	}
	return d.FS.RemoveAll(name)
}

// file is a file that Pebble writes from start to end.
type file struct {
	vfs.File
	disk     *disk
	unsynced int // bytes at the end; guarded by disk.mu
}

func (f *file) Write(p []byte) (int, error) {
	if err := f.disk.beforeWrite("store write", false); err != nil {
		return 0, err
	}
	n, err := f.File.Write(p)
	f.disk.change(func() { f.unsynced += n })
	return n, err
}

func (f *file) SyncData() error { return f.Sync() }

func (f *file) Sync() error {
	if err := f.disk.beforeWrite("store sync", true); err != nil {
		return err
	}
	f.disk.change(func() { f.unsynced = 0 })
	return nil
}

// copyImage copies a data folder as the next process finds it. After a power loss, each of Pebble's files
// lacks a random part of its unsynced bytes, and half of the unsynced names are lost.
func (d *disk) copyImage(from, to string, powerLoss bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	targets := map[string]string{} // of the folders
	return filepath.WalkDir(from, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := filepath.Join(targets[filepath.Dir(path)], entry.Name())
		if former, isNew := d.newNames[path]; powerLoss && isNew && d.proc.node.world.dice.chance(50) {
			d.proc.node.world.countEffect("name of a file lost")
			if target = filepath.Join(filepath.Dir(target), former); former == "" {
				return skip(entry)
			}
		}
		if entry.IsDir() {
			if path == from {
				target = to
			}
			targets[path] = target
			return os.Mkdir(target, 0o700)
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if f := d.files[path]; powerLoss && f != nil && f.unsynced > 0 {
			d.proc.node.world.countEffect("file cut short")
			data = data[:len(data)-min(1+d.proc.node.world.dice.below(f.unsynced), len(data))]
		}
		return os.WriteFile(target, data, 0o600)
	})
}

func skip(entry fs.DirEntry) error {
	if entry.IsDir() {
		return fs.SkipDir
	}
	return nil
}
