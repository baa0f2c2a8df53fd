package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// The interfaces in this file are the parts of Pebble that the store uses. No type of Pebble may be reachable from DB,
// Batch or Snapshot, through a field or a method: Go would compile Pebble's generic code again in every package
// that can reach one. A test in test/arch notices that.

// rowReader reads a database, a batch or a snapshot.
type rowReader interface {
	// get returns a copy of the value.
	get(key []byte) (value []byte, found bool, err error)
	// scan calls fn for the rows with lower <= key < upper, until it returns false. A nil bound is open.
	scan(lower, upper []byte, fn func(key, value []byte) bool) error
	// scanSpans is scan for at least one span.
	scanSpans(spans []Span, fn func(key, value []byte) bool) error
	close() error
}

// engine is an open Pebble database.
type engine interface {
	rowReader
	newBatch() engineBatch
	newSnapshot() rowReader
	asyncFlush() (<-chan struct{}, error)
	// checkpoint links the flushed tables into a new store in dir.
	checkpoint(dir string) error
	// stats returns the metrics that Pebble keeps itself.
	stats() Stats
	estimateBytes(lower, upper []byte) (uint64, error)
	rowBytes() (uint64, error)
	// shrinkCache limits the block cache to about that many bytes, until release is called.
	shrinkCache(bytes int64) (release func())
	// tableNames returns the names of the table files in use. A name can appear twice.
	tableNames() ([]string, error)
	// checkTable verifies the checksum of each block in a table file.
	checkTable(ctx context.Context, file pacedFile) error
}

// engineBatch is a Pebble batch.
type engineBatch interface {
	rowReader // only after index
	index() error
	set(key, value []byte) error
	delete(key []byte) error
	deleteRange(lower, upper []byte) error
	isEmpty() bool
	addKeysTo(set *KeySet) error
	commit() error
}

type pebbleReader struct{ reader pebble.Reader }

func (r pebbleReader) get(key []byte) (value []byte, found bool, err error) {
	defer recoverPanic(&err)
	stored, closer, err := r.reader.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	value = append(make([]byte, 0, len(stored)), stored...)
	return value, true, closer.Close()
}

func (r pebbleReader) scan(lower, upper []byte, fn func(key, value []byte) bool) (err error) {
	it, err := r.reader.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, it.Close()) }() // Close returns the iterator's error, and fn may abort a batch

	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		if !fn(it.Key(), value) {
			break
		}
	}
	return nil
}

func (r pebbleReader) close() (err error) {
	defer recoverPanic(&err)
	return r.reader.Close()
}

type pebbleEngine struct {
	pebbleReader
	db            *pebble.DB
	cache         *pebble.Cache
	readerOptions sstable.ReaderOptions
}

func openEngine(dir string, opts *pebble.Options) (engine, error) {
	readerOptions := opts.MakeReaderOptions()
	db, err := pebble.Open(dir, opts)
	if err != nil {
		return nil, err
	}
	return &pebbleEngine{pebbleReader{db}, db, opts.Cache, readerOptions}, nil
}

func (e *pebbleEngine) newBatch() engineBatch {
	batch := e.db.NewBatch()
	return &pebbleBatch{pebbleReader{batch}, e.db, batch}
}

func (e *pebbleEngine) newSnapshot() rowReader { return pebbleReader{e.db.NewSnapshot()} }

func (e *pebbleEngine) asyncFlush() (<-chan struct{}, error) { return e.db.AsyncFlush() }

func (e *pebbleEngine) checkpoint(dir string) (err error) {
	defer recoverPanic(&err)
	return e.db.Checkpoint(dir)
}

func (e *pebbleEngine) stats() Stats {
	m := e.db.Metrics()
	return Stats{
		DiskBytes:      m.DiskSpaceUsage(),
		MemTableBytes:  m.MemTable.Size,
		CacheBytes:     m.BlockCache.Size,
		CacheHits:      m.BlockCache.Hits,
		CacheMisses:    m.BlockCache.Misses,
		Level0Files:    m.Levels[0].TablesCount,
		ReadAmp:        m.ReadAmp(),
		CompactionDebt: m.Compact.EstimatedDebt,
		OpenSnapshots:  m.Snapshots.Count,
	}
}

func (e *pebbleEngine) estimateBytes(lower, upper []byte) (uint64, error) {
	return e.db.EstimateDiskUsage(lower, upper)
}

func (e *pebbleEngine) shrinkCache(bytes int64) (release func()) {
	return e.cache.Reserve(int(max(e.cache.MaxSize()-bytes, 0)))
}

func (e *pebbleEngine) tableNames() ([]string, error) {
	levels, err := e.db.SSTables()
	if err != nil {
		return nil, err
	}
	var names []string
	for _, table := range slices.Concat(levels...) {
		names = append(names, table.BackingSSTNum.String()+".sst")
	}
	return names, nil
}

func (e *pebbleEngine) checkTable(ctx context.Context, file pacedFile) error {
	source, err := sstable.NewSimpleReadable(file)
	if err != nil {
		return err
	}
	table, err := sstable.NewReader(ctx, source, e.readerOptions)
	if err != nil {
		return err
	}
	return errors.Join(table.ValidateBlockChecksums(), table.Close())
}

type pebbleBatch struct {
	pebbleReader
	db    *pebble.DB
	batch *pebble.Batch
}

// index makes the batch readable. It waits for the first read, because an index slows every write.
func (b *pebbleBatch) index() error {
	if b.batch.Indexed() {
		return nil
	}
	indexed := b.db.NewIndexedBatch()
	if err := indexed.Apply(b.batch, nil); err != nil {
		return errors.Join(fmt.Errorf("index the batch: %w", err), indexed.Close())
	}
	old := b.batch
	b.reader = indexed
	b.batch = indexed
	return old.Close()
}

func (b *pebbleBatch) set(key, value []byte) error { return b.batch.Set(key, value, nil) }

func (b *pebbleBatch) delete(key []byte) error { return b.batch.Delete(key, nil) }

func (b *pebbleBatch) deleteRange(lower, upper []byte) error {
	return b.batch.DeleteRange(lower, upper, nil)
}

func (b *pebbleBatch) isEmpty() bool { return b.batch.Empty() }

func (b *pebbleBatch) commit() (err error) {
	defer recoverPanic(&err)
	return b.batch.Commit(pebble.NoSync)
}
