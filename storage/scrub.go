package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// ErrDamaged means that a file of the store is missing or does not match its checksum.
var ErrDamaged = errors.New("a file of the state is damaged or missing")

// IsDamaged reports whether err was caused by a damaged file, and not by a failed disk operation.
func IsDamaged(err error) bool {
	return errors.Is(err, ErrDamaged) || err != nil && pebble.IsCorruptionError(err)
}

// checkNotNew returns an ErrDamaged if dir has tables, but no file that names the MANIFEST. Pebble would take
// such a store for a new one, and delete the tables.
func checkNotNew(fs vfs.FS, dir string) error {
	names, _ := fs.List(dir) // Pebble reports an unreadable folder
	hasTables := slices.ContainsFunc(names, IsTable)
	if hasTables && !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "marker.manifest.") }) {
		return fmt.Errorf("%w: %s has no file marker.manifest.*", ErrDamaged, dir)
	}
	return nil
}

// tableFiles returns the paths of the table files that the store uses now.
func (d *DB) tableFiles() ([]string, error) {
	if err := d.beginCall(); err != nil {
		return nil, err
	}
	defer d.guard.endCall()
	names, err := d.engine.tableNames()
	if err != nil {
		return nil, fmt.Errorf("list the tables: %w", err)
	}
	var paths []string
	for _, name := range names {
		paths = append(paths, d.opts.FS.PathJoin(d.dir, name))
	}
	slices.Sort(paths)
	return slices.Compact(paths), nil
}

// checkTables calls check for each table file. It ignores the error for a file that a compaction has
// replaced in the meantime.
func (d *DB) checkTables(ctx context.Context, check func(path string) error) error {
	paths, err := d.tableFiles()
	if err != nil {
		return err
	}
	for _, path := range paths {
		cause := check(path)
		if err := ctx.Err(); err != nil {
			return err
		}
		if cause == nil {
			continue
		}
		now, err := d.tableFiles()
		switch {
		case err != nil:
			return err
		case !slices.Contains(now, path):
		case oserror.IsNotExist(cause) || IsDamaged(cause):
			return fmt.Errorf("%w: %s: %v", ErrDamaged, path, cause)
		default: // for example, the process has no free file descriptor
			return fmt.Errorf("read %s: %w", path, cause)
		}
	}
	return nil
}

// CheckFiles returns an ErrDamaged if a file that the store uses was deleted. It reads no data. An error
// does not break the store.
func (d *DB) CheckFiles(ctx context.Context) error {
	err := d.checkTables(ctx, func(path string) error {
		_, err := d.opts.FS.Stat(path)
		return err
	})
	if err != nil || !d.lacksManifest() || !d.lacksManifest() { // the first look can meet a change of the manifest
		return err
	}
	if d.guard.isClosed() { // a restore has removed this store
		return ErrClosed
	}
	return fmt.Errorf("%w: the MANIFEST in %s is gone", ErrDamaged, d.dir)
}

func (d *DB) lacksManifest() bool {
	found, err := pebble.Peek(d.dir, d.opts.FS)
	if err != nil {
		return oserror.IsNotExist(err)
	}
	if !found.Exists {
		return true
	}
	_, err = d.opts.FS.Stat(found.ManifestFilename)
	return oserror.IsNotExist(err)
}

// Scrub reads every table file, without the block cache, and verifies the checksum of each block. It
// calls pace with the bytes of each read, and pace may block to limit the rate. The error wraps ErrDamaged
// for a damaged file. An error does not break the store, and a Scrub never delays Close.
func (d *DB) Scrub(ctx context.Context, pace func(bytes int)) error {
	return d.checkTables(ctx, func(path string) (err error) {
		defer recoverPanic(&err)
		file, err := d.opts.FS.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }() // only read
		return d.engine.checkTable(ctx, pacedFile{file, ctx.Err, pace})
	})
}

// pacedFile is a file that is read at a limited rate. Its owner closes the underlying file.
type pacedFile struct {
	vfs.File
	stopped func() error
	pace    func(bytes int)
}

func (f pacedFile) ReadAt(p []byte, offset int64) (int, error) {
	f.pace(len(p))
	if err := f.stopped(); err != nil {
		return 0, err
	}
	return f.File.ReadAt(p, offset)
}

func (pacedFile) Close() error { return nil }

// EstimateBytes returns about how many bytes the rows with lower <= key <= upper take on disk. Rows that are
// not flushed yet do not count. Deleted rows count until a compaction drops them.
func (d *DB) EstimateBytes(lower, upper []byte) (uint64, error) {
	if err := d.beginCall(); err != nil {
		return 0, err
	}
	defer d.guard.endCall()
	return d.engine.estimateBytes(lower, upper)
}
