// Package storage is an ordered key-value store on top of Pebble. Package fsm/state defines its tables and
// records.
//
// Durability. Pebble's WAL is disabled, because the Raft log serves as the WAL. A Batch is atomic, and
// survives a crash only together with all earlier batches. It is durable once a Flush that started after its
// Commit has finished. Close also flushes.
//
// Failures. A failed write or sync, a write slower than Options.Stall, corruption, or a fatal Pebble
// error trips the store's Latch. Options.Fatal is then called once and should exit the process. The store
// closes itself, and later calls return an error that wraps ErrBroken. Nothing is retried.
//
// Only BuildStore ingests SSTables, and only into a new directory. In a live store without a WAL, they
// would become durable before earlier batches.
//
// Sizes are in bytes. DB and Snapshot are safe for concurrent use, but Batch is not. Input slices are copied.
// Slices passed to a Scan callback are valid only during the call.
package storage

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

var (
	// ErrNotFound means that no row has the key.
	ErrNotFound = errors.New("no such row")
	// ErrClosed is returned by calls during or after Close.
	ErrClosed = errors.New("the store is closed")
	// ErrStop can be returned by a Scan callback to end the scan without an error.
	ErrStop = errors.New("stop the scan")
)

// Options configures a node's key-value database. The zero value is usable.
type Options struct {
	FS            vfs.FS        // nil: the real disk
	Fatal         func(error)   // called once, on its own goroutine, when the store is broken; unused when Latch is given
	Latch         *Latch        // shared with the node's other durable stores; nil creates a new latch
	Stall         time.Duration // a write that takes longer breaks the store; 0: 10 s
	CacheBytes    int64         // block cache; 0: 16 MiB
	MemTableBytes int64         // one memtable; at most four are live; 0: 16 MiB
	Logger        *slog.Logger  // nil: discard
	ReadOnly      bool          // changes no file, and starts no background work
	NoCompactions bool          // rewrites no table; only for a store that gets few writes before it is closed
	CachedTables  []byte        // first key bytes of the rows that Get keeps in memory after their use
	// GroupedTables are those in which Scan keeps the rows whose keys share their first two parts, if the scan ends with them. A range
	// deletion of such a group deletes its rows one by one, because each range tombstone slows all later reads.
	GroupedTables []byte
	// OnRead, unless nil, is called with the first key byte of each row that is asked for or scanned, except in a fork. Tests count
	// reads with it. It must be safe for concurrent use.
	OnRead func(table byte)
	// OnPebbleRead is like OnRead, but is called once for each Get or Scan that the cache does not answer.
	OnPebbleRead func(table byte)
}

func (o Options) withDefaults() Options {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Latch == nil {
		o.Latch = NewLatch(o.Fatal)
	}
	o.Stall = cmp.Or(o.Stall, defaultStall)
	o.CacheBytes = cmp.Or(o.CacheBytes, defaultCacheBytes)
	o.MemTableBytes = cmp.Or(o.MemTableBytes, defaultMemTableBytes)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	return o
}

func (o Options) check() error {
	if o.Stall < 0 || o.CacheBytes < 0 || o.MemTableBytes < 0 {
		return errors.New("storage: stall limit, cache and memtable size must not be negative")
	}
	return nil
}

// DB is an open key-value store on disk, backed by Pebble. See the package comment for its guarantees.
type DB struct {
	engine   engine
	dir      string
	opts     Options
	faults   *faultReporter
	counters *counters
	guard    *guard
	cache    *rowCache
	watchers watchers
	release  func()
	fork     *fork // set instead of engine; see Snapshot.Fork

	mu        sync.Mutex
	snapshots map[*Snapshot]struct{} // open ones, closed by Close
	end       chan struct{}          // closed when Close or CloseDirty has ended
	endErr    error
}

// Open opens or creates the store in dir. It fails if another process has the store open, and names the PID
// if possible. If the store is damaged or has an unknown format, move the directory away and let the node
// rejoin. Errors that Open returns do not trigger the fatal-error callback.
func Open(dir string, o Options) (*DB, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	o = o.withDefaults()
	if err := o.Latch.Err(); err != nil {
		return nil, err
	}

	db := &DB{
		dir: dir, opts: o, faults: newFaultReporter(o.Latch), counters: new(counters),
		cache: newRowCache(o.CachedTables, o.GroupedTables),
		guard: newGuard(), snapshots: map[*Snapshot]struct{}{}, end: make(chan struct{}),
	}
	if err := makeDir(o.FS, dir); err != nil {
		return nil, fmt.Errorf("create the directory of the store: %w", err)
	}
	if err := checkNotNew(o.FS, dir); err != nil {
		return nil, err
	}

	db.faults.idle = db.guard.idle
	opts, release := pebbleOptions(o, db.faults, db.counters)
	db.release = release
	err := db.faults.start.run(func() (err error) {
		db.engine, err = openEngine(dir, opts)
		return err
	})
	if err != nil {
		release()
		return nil, openError(o.FS, dir, err)
	}

	db.faults.armed.Store(true)
	go db.closeWhenBroken()
	return db, nil
}

// closeWhenBroken closes the store after a disk failure, because Pebble would retry its flushes and compactions
// for as long as it is open.
func (d *DB) closeWhenBroken() {
	select {
	case <-d.end:
	case <-d.faults.latch.Done():
		_ = d.CloseDirty() // the owner gets the same result from its own Close
	}
}

func recoverPanic(err *error) {
	if r := recover(); r != nil {
		*err = fmt.Errorf("pebble panicked: %v", r)
	}
}

func openError(fs vfs.FS, dir string, err error) error {
	// After a failed write, this process itself may still hold the lock.
	writeFailed := errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EIO)
	if fs == vfs.Default && !writeFailed {
		if pid := LockHolder(fs.PathJoin(dir, "LOCK")); pid != 0 {
			return fmt.Errorf("open the store in %s: process %d has it open; stop that process or choose another data directory: %w", dir, pid, err)
		}
	}
	return fmt.Errorf("open the store in %s: %w", dir, err)
}

// beginCall registers a call into Pebble, or fails if the store is closed or broken. On success, the caller
// must call d.guard.endCall.
func (d *DB) beginCall() error {
	if !d.guard.beginCall() {
		return cmp.Or(d.faults.latch.Err(), ErrClosed)
	}
	if err := d.faults.latch.Err(); err != nil {
		d.guard.endCall()
		return err
	}
	return nil
}

// ReadErr returns ErrBroken after a disk failure, and ErrClosed once a call has failed because the store is closed. So if it returns
// nil, the store has answered every read so far. It is safe for concurrent use.
func (d *DB) ReadErr() error {
	if err := d.faults.latch.Err(); err != nil {
		return err
	}
	if d.guard.hasRefused.Load() {
		return ErrClosed
	}
	return nil
}

// checkResult marks the store as broken if a Pebble call returned err. It also returns an error if the store
// broke during a successful call.
func (d *DB) checkResult(what string, err error) error {
	if err != nil {
		return d.faults.reportFault(fmt.Errorf("%s: %w", what, err))
	}
	return d.faults.latch.Err()
}

// Get returns a copy of the value of key. Errors: ErrNotFound, ErrClosed, ErrBroken.
func (d *DB) Get(key []byte) ([]byte, error) {
	if d.fork != nil {
		return d.fork.get(d.fork.rows.Load(), key)
	}
	if err := d.beginCall(); err != nil {
		return nil, err
	}
	defer d.guard.endCall()
	d.noteRead(key)
	if !d.cache.covers(key) {
		return d.get(d.engine, key)
	}
	return copyOf(d.getCommitted(nil, key))
}

// OnRead returns Options.OnRead, for callers that also keep rows in memory.
func (d *DB) OnRead() func(table byte) { return d.opts.OnRead }

func (d *DB) noteRead(key []byte) {
	if d.opts.OnRead != nil && len(key) > 0 {
		d.opts.OnRead(key[0])
	}
}

func (d *DB) notePebbleRead(key []byte) {
	if d.opts.OnPebbleRead != nil && len(key) > 0 {
		d.opts.OnPebbleRead(key[0])
	}
}

func (d *DB) get(r rowReader, key []byte) ([]byte, error) {
	if len(key) == 0 {
		return nil, ErrNotFound // there is no row without a key
	}
	d.notePebbleRead(key)
	value, found, err := r.get(key)
	if err := d.checkResult("read", err); err != nil {
		return nil, err
	}
	if !found {
		return nil, ErrNotFound
	}
	return value, nil
}

// Scan calls fn for each row with lower <= key < upper, in key order, on a consistent snapshot. An empty
// bound means unbounded. It returns the first error from fn, or nil for ErrStop. fn may read from the store
// but must not close it. A concurrent Close ends the scan with ErrClosed.
func (d *DB) Scan(lower, upper []byte, fn func(key, value []byte) error) error {
	if d.fork != nil {
		return d.fork.scan(d.fork.rows.Load(), lower, upper, fn)
	}
	if err := d.beginCall(); err != nil {
		return err
	}
	defer d.guard.endCall()
	return d.scanCommitted(nil, lower, upper, fn)
}

func (d *DB) scan(r rowReader, lower, upper []byte, fn func(key, value []byte) error) error {
	if len(lower) == 0 {
		lower = nil
	}
	if len(upper) == 0 {
		upper = nil
	}
	if upper != nil && bytes.Compare(lower, upper) >= 0 {
		return nil
	}

	d.notePebbleRead(lower)
	var fnErr error
	err := r.scan(lower, upper, func(key, value []byte) bool {
		if fnErr = ErrClosed; !d.guard.isClosed() {
			d.noteRead(key)
			fnErr = fn(key, value)
		} else {
			d.guard.hasRefused.Store(true)
		}
		return fnErr == nil
	})

	if err := d.checkResult("scan", err); err != nil {
		return err
	}
	if errors.Is(fnErr, ErrStop) {
		return nil
	}
	return fnErr
}

// AsyncFlush starts flushing all committed changes and returns a channel that is closed on completion.
// The channel stays open if the store breaks or is closed without a flush, so also wait on Done.
func (d *DB) AsyncFlush() (<-chan struct{}, error) {
	if err := d.beginCall(); err != nil {
		return nil, err
	}
	defer d.guard.endCall()
	flushed, err := d.engine.asyncFlush()
	return flushed, d.checkResult("flush", err)
}

// Flush makes all committed changes durable and waits for completion.
func (d *DB) Flush() error {
	flushed, err := d.AsyncFlush()
	if err != nil {
		return err
	}
	return d.AwaitFlush(flushed)
}

// AwaitFlush waits for the channel from AsyncFlush. It fails if the store breaks or is closed before.
func (d *DB) AwaitFlush(flushed <-chan struct{}) error {
	select {
	case <-flushed:
		return d.faults.latch.Err()
	case <-d.faults.latch.Done():
		return d.faults.latch.Err()
	case <-d.end:
		select {
		case <-flushed: // Close completed the flush
			return nil
		default:
			return cmp.Or(d.faults.latch.Err(), ErrClosed)
		}
	}
}

// Done returns a channel that is closed when the store breaks. Pending flushes then never complete.
func (d *DB) Done() <-chan struct{} { return d.faults.latch.Done() }

// Err returns the error that broke the store, or nil.
func (d *DB) Err() error { return d.faults.latch.Err() }

// Close waits for running calls, flushes and closes the store. Later operations, including those on open
// batches and snapshots, return ErrClosed. If the store is broken, Close skips the flush and returns the
// cause within Options.Stall. A second Close returns the result of the first.
func (d *DB) Close() error { return d.close(true) }

// CloseDirty closes the store without flushing, so unflushed changes are lost as in a crash. It is used after
// failures and in tests.
func (d *DB) CloseDirty() error { return d.close(false) }

func (d *DB) close(flush bool) error {
	if !d.guard.beginClose() {
		<-d.end
		return d.endErr
	}
	closed := make(chan error, 1)
	go func() { closed <- d.finishClose(flush) }()
	select {
	case d.endErr = <-closed:
	case <-d.closeTimeout():
		d.endErr = d.faults.latch.Err()
	}
	close(d.end)
	return d.endErr
}

// closeTimeout returns a channel that tells Close to stop waiting for a failed disk. The channel closes when
// the write timeout (Options.Stall) has passed since the failure.
func (d *DB) closeTimeout() <-chan struct{} {
	given := make(chan struct{})
	go func() {
		select {
		case <-d.end:
			return
		case <-d.faults.latch.Done():
		}
		select {
		case <-d.end:
		case <-time.After(d.opts.Stall):
			close(given)
		}
	}()
	return given
}

func (d *DB) finishClose(flush bool) (err error) {
	<-d.guard.idle
	if flush && d.faults.latch.Err() == nil {
		if err = d.flushInside(); err != nil {
			err = fmt.Errorf("flush before closing: %w", err)
		}
	}

	d.mu.Lock()
	for s := range d.snapshots {
		_ = s.rows.close()
	}
	d.snapshots = nil
	d.mu.Unlock()

	closeErr := d.engine.close()
	d.release()
	if err == nil && closeErr != nil {
		err = fmt.Errorf("close the store in %s: %w", d.dir, closeErr)
	}
	if broken := d.faults.latch.Err(); broken != nil {
		return broken
	}
	return err
}

func (d *DB) flushInside() error {
	flushed, err := d.engine.asyncFlush()
	if err != nil {
		return d.checkResult("flush", err)
	}
	select {
	case <-flushed:
		return d.faults.latch.Err()
	case <-d.faults.latch.Done():
		return d.faults.latch.Err()
	}
}
