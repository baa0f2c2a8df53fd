package logstore

import (
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// faultyEngine injects faults before and after writes to the real engine.
type faultyEngine struct {
	engine
	mu      sync.Mutex
	before  func(op string) error // may block; an error skips the real write
	after   func(op string) error // returns an error after the real write succeeded
	torn    int                   // if >= 0, store only this many entries of a batch, then fail
	writes  atomic.Int64          // calls that reached the disk
	deletes [][2]uint64
}

func (f *faultyEngine) set(before, after func(op string) error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.before = before
	f.after = after
}

func (f *faultyEngine) write(op string, do func() error) error {
	f.mu.Lock()
	before, after := f.before, f.after
	f.mu.Unlock()
	f.writes.Add(1)
	if before != nil {
		if err := before(op); err != nil {
			return err
		}
	}
	if err := do(); err != nil {
		return err
	}
	if after != nil {
		return after(op)
	}
	return nil
}

func (f *faultyEngine) StoreLogs(logs []*raft.Log) error {
	return f.write("store", func() error {
		if f.torn >= 0 && f.torn < len(logs) {
			if err := f.engine.StoreLogs(logs[:f.torn]); err != nil {
				return err
			}
			return fmt.Errorf("torn after %d entries", f.torn)
		}
		return f.engine.StoreLogs(logs)
	})
}

func (f *faultyEngine) DeleteRange(low, high uint64) error {
	return f.write("delete", func() error {
		f.mu.Lock()
		f.deletes = append(f.deletes, [2]uint64{low, high})
		f.mu.Unlock()
		return f.engine.DeleteRange(low, high)
	})
}

func (f *faultyEngine) Set(k, v []byte) error {
	return f.write("set", func() error { return f.engine.Set(k, v) })
}

func (f *faultyEngine) SetUint64(k []byte, v uint64) error {
	return f.write("set", func() error { return f.engine.SetUint64(k, v) })
}

// fatalRecorder records calls of Options.Fatal.
type fatalRecorder struct {
	calls atomic.Int32
	first chan struct{}
}

func newFatalRecorder() *fatalRecorder { return &fatalRecorder{first: make(chan struct{})} }

func (f *fatalRecorder) call(error) {
	if f.calls.Add(1) == 1 {
		close(f.first)
	}
}

func (f *fatalRecorder) wait(t *testing.T) {
	t.Helper()
	testwait.Receive(t, "a call of Fatal", f.first)
}

func logPath(t *testing.T) string { return filepath.Join(t.TempDir(), "raft", "log.db") }

// openStore opens a store, and closes it when the test ends.
func openStore(t *testing.T, path string, o Options) *Store {
	t.Helper()
	s, err := Open(path, o)
	require.NoError(t, err, "open")
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// openFaulty opens a real store with fault injection. A failed vote write returns immediately.
func openFaulty(t *testing.T, path string, o Options) (*Store, *faultyEngine) {
	t.Helper()
	s := openStore(t, path, o)
	f := &faultyEngine{engine: s.engine, torn: -1}
	s.engine = f
	s.halt = time.Millisecond
	return s, f
}

func newLogEntries(from, to, term uint64) []*raft.Log {
	var logs []*raft.Log
	for i := from; i <= to; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: term, Type: raft.LogCommand, Data: fmt.Appendf(nil, "command %d of term %d", i, term)})
	}
	return logs
}

// assertLog reads every entry and checks that the log covers first to last without gaps.
func assertLog(t *testing.T, l raft.LogStore, first, last uint64) {
	t.Helper()
	gotFirst, err1 := l.FirstIndex()
	gotLast, err2 := l.LastIndex()
	require.NoError(t, err1)
	require.NoError(t, err2)
	require.Equal(t, first, gotFirst)
	require.Equal(t, last, gotLast)
	for i := first; i <= last && i > 0; i++ {
		var e raft.Log
		require.NoError(t, l.GetLog(i, &e), "entry %d of %d to %d", i, first, last)
	}
}
