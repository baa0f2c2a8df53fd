// Package logstore stores a node's Raft log and vote. It wraps raft-boltdb, so that a bad disk stops the node instead of harming the
// cluster.
//
// One bbolt file holds the entries, the term and the vote (ADR 14).
//
// Failures. All stores share a storage.Latch. A failed write or sync, a write slower than Options.Stall,
// or a checksum mismatch trips it. Options.Fatal is then called once on its own goroutine and should exit the
// process. Later calls return storage.ErrBroken without disk access. Otherwise a node with a failed or hung
// disk could remain the leader (hashicorp/raft #614, #503).
//
// Checksums. raft-boltdb does not verify an entry that it reads. Each entry carries a CRC32C of its index,
// term, type and data in Log.Extensions. It is verified when the entry is written and when it is read from
// disk. The cache holds only verified entries.
//
// No gaps. Deletes work inward from either end of the log, at most 1,000 entries per transaction.
// Writers can run in between, and a crash leaves no gap. The log is monotonic, so raft deletes all older
// entries after it installs a snapshot, and FirstIndex is reliable at startup. After a crash, the next
// append completes that deletion.
//
// All types are safe for concurrent use.
package logstore

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/keyraft/keyraft/storage"
)

// ErrClosed is returned by calls after Close, unless the store has failed.
var ErrClosed = errors.New("the log store is closed")

const (
	defaultStall = 10 * time.Second // storage.stall_limit
	defaultCache = 1024             // entries; covers the normal lag of a follower
	chunk        = 1000             // entries per delete transaction
	lockWait     = time.Second      // a second process fails within 2 s
	haltWait     = 10 * time.Second // see Store.blockIfBroken
)

// Options configures the Raft log. The zero value is usable.
type Options struct {
	Fatal func(error)    // called once when the disk failed or hung; unused when Latch is given
	Latch *storage.Latch // shared by all durable stores of the node; nil creates a new latch
	Stall time.Duration  // a slower write trips the latch; 0: 10 s
	// Observe runs after each operation, for a histogram: store_logs, get_log, delete_range, set, get, shrink.
	// It may be nil.
	Observe      func(op string, d time.Duration)
	Fault        func(op string) error // optional test hook, called before each write
	CacheEntries int                   // recent entries kept in memory; 0: 1,024
	Salvage      bool                  // opens a log that may have lost its last writes; no node may vote with it
	UnsafeNoSync bool                  // for tests: entries and votes survive the process, but not a power failure
}

func (o Options) withDefaults() (Options, error) {
	if o.Stall < 0 || o.CacheEntries < 0 {
		return o, errors.New("log store: stall limit and cache size must not be negative")
	}
	if o.Latch == nil {
		o.Latch = storage.NewLatch(o.Fatal)
	}
	o.Stall = cmp.Or(o.Stall, defaultStall)
	o.CacheEntries = cmp.Or(o.CacheEntries, defaultCache)
	if o.Observe == nil {
		o.Observe = func(string, time.Duration) {}
	}
	return o, o.Latch.Err()
}

// engine is what Store reads and writes through. Tests replace it to inject faults.
type engine interface {
	raft.LogStore
	raft.StableStore
	Stats() bbolt.Stats
	Close() error
}

// Store is the Raft log and the stable store of a node.
type Store struct {
	engine engine
	path   string
	bolt   *boltEngine // what engine wraps
	opts   Options
	log    *log
	closed atomic.Bool
	halt   time.Duration
	end    chan struct{} // closed by Close
}

// Open opens or creates the bbolt file at path, including its directory. It reads the
// whole file, which takes seconds for several GB.
//
// It fails within two seconds if another process has the file open. If the file
// is damaged, move the data folder away and let the node rejoin. Errors are only returned; they do not trigger
// the fatal-error callback.
func Open(path string, o Options) (*Store, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, fmt.Errorf("create the directory of the raft log: %w", err)
	}
	bolt, err := openBolt(path, o)
	if err != nil {
		return nil, err
	}
	s := &Store{engine: bolt, bolt: bolt, path: path, opts: o, halt: haltWait, end: make(chan struct{})}
	s.log = &log{s: s}
	return s, nil
}

// checkUsable returns an error if the store is closed or broken.
func (s *Store) checkUsable() error {
	if err := s.opts.Latch.Err(); err != nil {
		return err
	}
	if s.closed.Load() {
		return ErrClosed
	}
	return nil
}

// write runs one write operation. A failure or a stall marks the store as broken.
func (s *Store) write(op string, do func() error) error {
	if err := s.checkUsable(); err != nil {
		return err
	}
	defer s.observeDuration(op, time.Now())

	lost := false // the store was closed before the write started
	err := s.opts.Latch.Write("raft log: "+op, s.opts.Stall, func() error {
		err := s.injectFault(op)
		if err == nil {
			err = catchPanics(do)
		}
		if err != nil && s.closed.Load() {
			lost = true
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	if lost {
		return ErrClosed
	}
	return nil
}

func (s *Store) injectFault(op string) error {
	if s.opts.Fault == nil {
		return nil
	}
	return s.opts.Fault(op)
}

// read runs one read operation. Any error not listed in expected marks the store as broken.
func (s *Store) read(op string, do func() error, expected ...error) error {
	if err := s.checkUsable(); err != nil {
		return err
	}
	defer s.observeDuration(op, time.Now())
	err := catchPanics(do)
	for _, f := range expected {
		if errors.Is(err, f) {
			return f // raft compares with ==
		}
	}
	if err != nil {
		if s.closed.Load() {
			return ErrClosed
		}
		return s.opts.Latch.Trip(fmt.Errorf("raft log: %s: %w", op, err))
	}
	return s.opts.Latch.Err()
}

func (s *Store) observeDuration(op string, start time.Time) { s.opts.Observe(op, time.Since(start)) }

// Stats describes the file of the Raft log. Its free pages are reused, and only Shrink gives them back.
type Stats struct {
	FileBytes  int64
	FreeBytes  int64
	FirstIndex uint64
	LastIndex  uint64
}

// Size returns the size of the bbolt file, in bytes.
func (s *Store) Size() (int64, error) {
	info, err := os.Stat(s.path)
	if err != nil {
		return 0, fmt.Errorf("size of the raft log: %w", err)
	}
	return info.Size(), nil
}

// Stats returns the current statistics of the Raft log file.
func (s *Store) Stats() (Stats, error) {
	size, err := s.Size()
	if err != nil {
		return Stats{}, err
	}
	first, err := s.log.FirstIndex()
	if err != nil {
		return Stats{}, err
	}
	last, err := s.log.LastIndex()
	if err != nil {
		return Stats{}, err
	}
	free := int64(s.engine.Stats().FreeAlloc)
	return Stats{FileBytes: size, FreeBytes: free, FirstIndex: first, LastIndex: last}, nil
}

// Err returns the error that broke the store, or nil.
func (s *Store) Err() error { return s.opts.Latch.Err() }

// Close waits for running transactions and closes the file. Later calls to the store return ErrClosed. If the
// store is broken, Close waits at most Options.Stall and returns the cause. To stop a node without exiting,
// call raft's Shutdown, then Close, and only then wait for the shutdown. Raft may be blocked in a write until
// Close.
func (s *Store) Close() error {
	if s.closed.Swap(true) {
		return nil
	}
	close(s.end)
	closed := make(chan error, 1)
	go func() { closed <- catchPanics(s.engine.Close) }()
	select {
	case err := <-closed:
		if broken := s.opts.Latch.Err(); broken != nil {
			return broken
		}
		return err
	case <-s.opts.Latch.Done():
	}
	select {
	case err := <-closed:
		return errors.Join(s.opts.Latch.Err(), err)
	case <-time.After(s.opts.Stall):
		return s.opts.Latch.Err()
	}
}
