package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// buildTableBytes is the target size of the SSTables that BuildStore writes.
const buildTableBytes = 64 << 20

const bottomLevel = 6

// BuildStore creates a store in dir for a restore. dir must be missing or empty. The rows callback must
// call put in strictly ascending key order and return the first error. On success, the store is durable and
// closed. On failure, dir is removed. The fatal-error callback runs only if a write hangs.
func BuildStore(dir string, o Options, rows Run) error {
	return buildStore(dir, o, buildTableBytes, nil, rows)
}

// Run calls put for some rows in strictly ascending key order, and returns the first error.
type Run = func(put func(key, value []byte) error) error

// BuildStoreInRuns is BuildStore for rows that come in several runs, one after the other. apart lists the first bytes of the later
// runs' keys. No file reaches across any of these, so that the runs need no compaction to fit together.
func BuildStoreInRuns(dir string, o Options, apart []byte, runs ...Run) error {
	return buildStore(dir, o, buildTableBytes, apart, runs...)
}

func buildStore(dir string, o Options, tableBytes uint64, apart []byte, runs ...Run) error {
	if err := o.check(); err != nil {
		return err
	}
	o = o.withDefaults()
	if err := o.Latch.Err(); err != nil {
		return err
	}
	if names, err := o.FS.List(dir); err != nil && !oserror.IsNotExist(err) {
		return fmt.Errorf("look into %s: %w", dir, err)
	} else if len(names) > 0 {
		return fmt.Errorf("build a store in %s: it is not empty; a store is built only in a fresh directory", dir)
	}
	faults := newFaultReporter(o.Latch)
	opts, release := pebbleOptions(o, faults, new(counters))
	defer release()
	if err := buildIn(dir, &tableWriter{opts: opts, limit: tableBytes, apart: apart}, &faults.start, runs); err != nil {
		if rmErr := o.FS.RemoveAll(dir); rmErr != nil {
			err = errors.Join(err, fmt.Errorf("remove the half-built store: %w", rmErr))
		}
		return fmt.Errorf("build a store in %s: %w", dir, err)
	}
	return o.Latch.Err()
}

func buildIn(dir string, w *tableWriter, watch *startWatch, runs []Run) (err error) {
	defer recoverPanic(&err)
	fs := w.opts.FS
	tmp := fs.PathJoin(dir, "build")
	if err := makeDir(fs, dir); err != nil {
		return err
	}
	if err := fs.MkdirAll(tmp, 0o700); err != nil {
		return err
	}

	w.dir = tmp
	defer w.abortTable()
	var paths [][]string
	for _, rows := range runs {
		first := len(w.paths)
		w.any = false
		if err := rows(w.put); err != nil {
			return err
		}
		if err := w.finishTables(); err != nil {
			return err
		}
		paths = append(paths, w.paths[first:])
	}

	if err := watch.run(func() error { return ingestTables(dir, w.opts, paths) }); err != nil {
		return err
	}
	if err := fs.RemoveAll(tmp); err != nil {
		return err
	}
	return syncDir(fs, dir)
}

// ingestTables creates a Pebble database from SSTable files. No other code may ingest tables, because that is
// safe only for a new, unshared database.
func ingestTables(dir string, opts *pebble.Options, runs [][]string) error {
	opts.ErrorIfExists = true
	p, err := pebble.Open(dir, opts)
	if err != nil {
		return err
	}

	for _, paths := range runs {
		if len(paths) == 0 {
			continue
		}
		if err := p.Ingest(context.Background(), paths); err != nil {
			return errors.Join(err, p.Close())
		}
	}
	return errors.Join(p.Flush(), p.Close())
}

// makeDir durably creates dir and any missing parents.
func makeDir(fs vfs.FS, dir string) error {
	var changed []string // directories that get an entry, the lowest first
	for d := dir; ; d = fs.PathDir(d) {
		if _, err := fs.Stat(d); !oserror.IsNotExist(err) || d == fs.PathDir(d) {
			break
		}
		changed = append(changed, fs.PathDir(d))
	}
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for _, d := range changed {
		if err := syncDir(fs, d); err != nil {
			return err
		}
	}
	return nil
}

func syncDir(fs vfs.FS, dir string) error {
	f, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// tableWriter writes rows into SSTables of about limit bytes each.
type tableWriter struct {
	opts  *pebble.Options
	dir   string
	limit uint64
	apart []byte // see BuildStoreInRuns
	paths []string
	table *sstable.Writer
	last  []byte
	any   bool
	err   error
}

// put writes a row. After an error, later calls and finishTables return the same error.
func (w *tableWriter) put(key, value []byte) error {
	if w.err == nil {
		w.err = w.write(key, value)
	}
	return w.err
}

func (w *tableWriter) write(key, value []byte) error {
	if len(key) == 0 {
		return errEmptyKey
	}
	if w.any && bytes.Compare(key, w.last) <= 0 {
		return errors.New("a row is not above the one before it; the stream is damaged or was made wrongly")
	}
	if w.table != nil && key[0] != w.last[0] && slices.ContainsFunc(w.apart, func(b byte) bool { return w.last[0] <= b && b <= key[0] }) {
		if err := w.closeTable(); err != nil {
			return err
		}
	}
	w.any = true
	w.last = append(w.last[:0], key...)
	if w.table == nil {
		if err := w.openTable(); err != nil {
			return err
		}
	}
	if err := w.table.Set(key, value); err != nil {
		return err
	}
	if w.table.Raw().EstimatedSize() >= w.limit {
		return w.closeTable()
	}
	return nil
}

func (w *tableWriter) openTable() error {
	path := w.opts.FS.PathJoin(w.dir, fmt.Sprintf("%06d.sst", len(w.paths)+1))
	f, err := w.opts.FS.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	w.paths = append(w.paths, path)
	w.table = sstable.NewWriter(objstorageprovider.NewFileWritable(f),
		w.opts.MakeWriterOptions(bottomLevel, formatVersion.MaxTableFormat()))
	return nil
}

func (w *tableWriter) closeTable() error {
	t := w.table
	w.table = nil
	return t.Close() // syncs
}

func (w *tableWriter) finishTables() error {
	if w.err == nil && w.table != nil {
		w.err = w.closeTable()
	}
	return w.err
}

// abortTable closes an SSTable that is still open after an error.
func (w *tableWriter) abortTable() {
	if w.table != nil {
		_ = w.closeTable()
	}
}

// SyncDir flushes a directory to disk, so that a rename in it survives a power failure.
func SyncDir(dir string) error { return syncDir(vfs.Default, dir) }

// WriteFile atomically writes a file with mode 0600. It syncs the file and its folder, because this may be
// the only copy of the data.
func WriteFile(path string, data []byte) error {
	temp, err := os.OpenFile(path+".tmp", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = temp.Write(data)
	if err := errors.Join(err, temp.Sync(), temp.Close()); err != nil {
		return err
	}
	if err := os.Rename(path+".tmp", path); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}
