package storage

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
)

// Batch is a set of changes that is committed atomically. Reads see the batch's own changes on top of the
// current DB state. Use it from one goroutine and always close it.
type Batch struct {
	db     *DB
	engine engineBatch
	forked *forkRows // set instead of engine in a fork
	err    error     // the first error, or errBatchDone
	cached cacheChanges
}

var (
	errBatchDone = errors.New("storage: the batch is committed or closed")
	errNoUpper   = errors.New("storage: a range deletion must have an upper bound")
	errEmptyKey  = errors.New("storage: a row must have a key") // Pebble's tables cannot store an empty key
)

// NewBatch returns an empty batch.
func (d *DB) NewBatch() *Batch {
	if d.fork != nil {
		return &Batch{db: d, forked: d.fork.rows.Load().Clone()}
	}
	if err := d.beginCall(); err != nil {
		return &Batch{db: d, err: err}
	}
	defer d.guard.endCall()
	return &Batch{db: d, engine: d.engine.newBatch()}
}

func (b *Batch) beginCall() error {
	if b.err != nil {
		return b.err
	}
	return b.db.beginCall()
}

// Get returns a copy of the value of key, or ErrNotFound. It sees the batch's uncommitted changes.
func (b *Batch) Get(key []byte) ([]byte, error) { return copyOf(b.Peek(key)) }

// Peek is Get without the copy. The caller must not modify the value.
func (b *Batch) Peek(key []byte) ([]byte, error) {
	if b.forked != nil {
		return b.db.fork.get(b.forked, key)
	}
	if err := b.beginCall(); err != nil {
		return nil, err
	}
	defer b.db.guard.endCall()
	b.db.noteRead(key)
	if b.db.cache.covers(key) && !b.cached.wipes(key[0]) {
		if row := b.cached.find(key, false); row != nil {
			return row.rowValue()
		}
		return b.db.getCommitted(nil, key)
	}
	if err := b.engine.index(); err != nil {
		return nil, err
	}
	return b.db.get(b.engine, key)
}

// Scan calls fn for each row with lower <= key < upper, in key order. It sees the batch's earlier writes, but
// not writes made by fn.
func (b *Batch) Scan(lower, upper []byte, fn func(key, value []byte) error) error {
	if b.forked != nil {
		return b.db.fork.scan(b.forked.Clone(), lower, upper, fn)
	}
	if err := b.beginCall(); err != nil {
		return err
	}
	defer b.db.guard.endCall()
	if group := b.db.cache.groupOfRange(lower, upper); group != nil && b.cached.find(group, true) == nil && !b.cached.wipes(group[0]) {
		return b.db.scanCommitted(nil, lower, upper, fn)
	}
	if err := b.engine.index(); err != nil {
		return err
	}
	return b.db.scan(b.engine, lower, upper, fn)
}

// Set adds a write of key and value to the batch. Any error is reported later, by Commit.
func (b *Batch) Set(key, value []byte) {
	if b.forked != nil {
		b.db.fork.put(b.forked, key, value, false)
		return
	}
	if len(key) == 0 && b.err == nil {
		b.err = errEmptyKey
	}
	if b.err == nil {
		b.err = b.engine.set(key, value)
	}
	b.cached.record(b.db.cache, key, value, true)
}

// Delete removes a row if it exists.
func (b *Batch) Delete(key []byte) {
	if b.forked != nil {
		b.db.fork.put(b.forked, key, nil, true)
		return
	}
	if b.err == nil && len(key) > 0 {
		b.err = b.engine.delete(key)
	}
	b.cached.record(b.db.cache, key, nil, false)
}

// DeleteRange removes the rows with lower <= key < upper, including rows in this batch. upper is required, to
// prevent deleting the whole store by mistake.
func (b *Batch) DeleteRange(lower, upper []byte) {
	switch {
	case b.err != nil:
	case len(upper) == 0:
		b.err = errNoUpper
	case b.forked != nil, b.db.cache.groupOfRange(lower, upper) != nil:
		err := b.Scan(lower, upper, func(key, _ []byte) error {
			b.Delete(key)
			return nil
		})
		b.err = cmp.Or(b.err, err)
	case bytes.Compare(lower, upper) < 0:
		b.err = b.engine.deleteRange(lower, upper)
		b.cached.recordRange(b.db.cache, lower, upper)
	}
}

// IsEmpty reports whether nothing was written to the batch.
func (b *Batch) IsEmpty() bool { return b.engine == nil || b.engine.isEmpty() }

// Commit makes the changes visible. They are durable after the next Flush. Call it only once. After an error,
// the changes may or may not be present.
func (b *Batch) Commit() error {
	if err := b.beginCall(); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	defer b.db.guard.endCall()
	b.err = errBatchDone
	if b.forked != nil {
		b.db.fork.rows.Store(b.forked.Clone())
		return nil
	}
	return b.db.checkResult("commit", b.db.cache.commit(&b.cached, b.commitWatched))
}

// Close releases the batch and discards uncommitted changes. It may be called twice.
func (b *Batch) Close() {
	if b.engine != nil {
		_ = b.engine.close()
		b.engine = nil
	}
	if b.err == nil {
		b.err = errBatchDone
	}
}

// Snapshot is a consistent, read-only view of the DB. It holds disk space until it is closed. It is safe for
// concurrent use.
type Snapshot struct {
	db    *DB
	rows  rowReader
	guard *guard
}

// Snapshot returns a snapshot of the current state. The caller must close it.
func (d *DB) Snapshot() (*Snapshot, error) {
	if d.fork != nil {
		return nil, errForked
	}
	if err := d.beginCall(); err != nil {
		return nil, err
	}
	defer d.guard.endCall()
	s := &Snapshot{db: d, rows: d.engine.newSnapshot(), guard: newGuard()}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.snapshots[s] = struct{}{}
	return s, nil
}

func (s *Snapshot) beginCall() error {
	if !s.guard.beginCall() {
		return ErrClosed
	}
	if err := s.db.beginCall(); err != nil {
		s.guard.endCall()
		return err
	}
	return nil
}

func (s *Snapshot) endCall() {
	s.db.guard.endCall()
	s.guard.endCall()
}

// Get returns a copy of the value that key has in the snapshot, or ErrNotFound.
func (s *Snapshot) Get(key []byte) ([]byte, error) {
	if err := s.beginCall(); err != nil {
		return nil, err
	}
	defer s.endCall()
	return s.db.get(s.rows, key)
}

// Scan calls fn for each row of the snapshot with lower <= key < upper, in key order. See DB.Scan for errors.
func (s *Snapshot) Scan(lower, upper []byte, fn func(key, value []byte) error) error {
	if err := s.beginCall(); err != nil {
		return err
	}
	defer s.endCall()
	return s.db.scan(s.rows, lower, upper, fn)
}

// Close waits for running reads and releases the snapshot. It may be called twice, and after the DB is
// closed.
func (s *Snapshot) Close() error {
	if !s.guard.beginClose() {
		return nil
	}
	<-s.guard.idle
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	if _, open := s.db.snapshots[s]; !open {
		return nil // closing the DB already released it
	}
	delete(s.db.snapshots, s)
	return s.rows.close()
}
