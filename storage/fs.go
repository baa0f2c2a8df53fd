package storage

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// latchFS is a file system wrapper that blocks all further writes once a write fails or hangs. It also
// counts slow writes. It replaces Pebble's disk health checks, which run only every two seconds and can leak
// goroutines. Errors from Link, Remove, Preallocate and Lock do not count as disk failures.
type latchFS struct {
	vfs.FS
	faults *faultReporter
	stall  time.Duration
	log    *slog.Logger
	slow   *atomic.Uint64
}

func (f *latchFS) write(what, name string, op func() error) error {
	start := time.Now()
	err := f.faults.write(what+" "+name, f.stall, op)
	if took := time.Since(start); took > slowDisk {
		f.slow.Add(1)
		f.log.Warn("slow disk", "operation", what, "path", name, "took", took)
	}
	return err
}

// checkWritable returns an error if writes are blocked because of an earlier disk failure.
func (f *latchFS) checkWritable() error { return f.faults.latch.Err() }

func (f *latchFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return f.open("create", name, func() (vfs.File, error) { return f.FS.Create(name, c) })
}

func (f *latchFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return f.open("open", name, func() (vfs.File, error) { return f.FS.OpenReadWrite(name, c, opts...) })
}

func (f *latchFS) ReuseForWrite(oldname, newname string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return f.open("reuse", newname, func() (vfs.File, error) { return f.FS.ReuseForWrite(oldname, newname, c) })
}

func (f *latchFS) open(what, name string, op func() (vfs.File, error)) (vfs.File, error) {
	var file vfs.File
	err := f.write(what, name, func() (err error) {
		file, err = op()
		return err
	})
	if err != nil {
		if file != nil {
			_ = file.Close()
		}
		return nil, err
	}
	return &latchFile{File: file, fs: f, name: name}, nil
}

func (f *latchFS) OpenDir(name string) (vfs.File, error) {
	file, err := f.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return latchDir{&latchFile{File: file, fs: f, name: name}}, nil
}

// latchDir is an open directory.
type latchDir struct{ *latchFile }

// Sync syncs the directory. A failure while the store starts ends that start at once, because Pebble would
// panic on one of its own goroutines.
func (d latchDir) Sync() error {
	err := d.latchFile.Sync()
	if err != nil {
		d.fs.faults.start.giveUp(err)
	}
	return err
}

func (f *latchFS) Rename(oldname, newname string) error {
	return f.write("rename to", newname, func() error { return f.FS.Rename(oldname, newname) })
}

func (f *latchFS) MkdirAll(dir string, perm os.FileMode) error {
	return f.write("make directory", dir, func() error { return f.FS.MkdirAll(dir, perm) })
}

func (f *latchFS) Link(oldname, newname string) error {
	if err := f.checkWritable(); err != nil {
		return err
	}
	err := f.FS.Link(oldname, newname)
	if errors.Is(err, os.ErrPermission) { // some file systems say so for every link, and Pebble would then not copy the file instead
		return fmt.Errorf("%w: %v", errors.ErrUnsupported, err)
	}
	return err
}

func (f *latchFS) Remove(name string) error {
	if err := f.checkWritable(); err != nil {
		return err
	}
	return f.FS.Remove(name)
}

func (f *latchFS) RemoveAll(name string) error {
	if err := f.checkWritable(); err != nil {
		return err
	}
	return f.FS.RemoveAll(name)
}

// Unwrap returns the underlying file system, for vfs.Root.
func (f *latchFS) Unwrap() vfs.FS { return f.FS }

// latchFile wraps an open file or directory so that a failed write or sync stops all further disk writes.
type latchFile struct {
	vfs.File
	fs   *latchFS
	name string
}

func (f *latchFile) Write(p []byte) (n int, err error) {
	err = f.fs.write("write", f.name, func() (err error) {
		n, err = f.File.Write(p)
		return err
	})
	return n, err
}

func (f *latchFile) WriteAt(p []byte, off int64) (n int, err error) {
	err = f.fs.write("write", f.name, func() (err error) {
		n, err = f.File.WriteAt(p, off)
		return err
	})
	return n, err
}

func (f *latchFile) Sync() error { return f.fs.write("sync", f.name, f.File.Sync) }

func (f *latchFile) SyncData() error { return f.fs.write("sync", f.name, f.File.SyncData) }

func (f *latchFile) SyncTo(length int64) (full bool, err error) {
	err = f.fs.write("sync", f.name, func() (err error) {
		full, err = f.File.SyncTo(length)
		return err
	})
	return full, err
}

func (f *latchFile) Preallocate(off, n int64) error {
	if err := f.fs.checkWritable(); err != nil {
		return err
	}
	return f.File.Preallocate(off, n)
}

// Close closes the file. An error counts as a disk failure, because it can mean lost writes (NFS, quota).
func (f *latchFile) Close() error {
	err := f.File.Close()
	if err != nil {
		return f.fs.write("close", f.name, func() error { return err })
	}
	return nil
}
