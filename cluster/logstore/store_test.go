package logstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestStoreKeepsItsDataAcrossAReopen(t *testing.T) {
	t.Parallel()
	path := logPath(t)
	var mu sync.Mutex
	seen := map[string]int{}
	s := openStore(t, path, Options{Observe: func(op string, _ time.Duration) { mu.Lock(); seen[op]++; mu.Unlock() }})
	l, st := s.LogStore(), s.StableStore()
	_, err := st.Get([]byte("vote"))
	require.Error(t, err, "an absent key")
	assert.Equal(t, "not found", err.Error(), "an absent key")
	n, err := st.GetUint64([]byte("term"))
	assert.Zero(t, n, "an absent number")
	require.Error(t, err, "an absent number")
	assert.Equal(t, "not found", err.Error(), "an absent number")
	err = errors.Join(l.StoreLogs(newLogEntries(1, 20, 1)), l.StoreLog(newLogEntries(21, 21, 2)[0]), l.StoreLogs(nil),
		st.SetUint64([]byte("term"), 7), st.Set([]byte("vote"), []byte("n1")))
	require.NoError(t, err)
	// raft compares with ==
	assert.Equal(t, raft.ErrLogNotFound, s.log.GetLog(99, &raft.Log{}), "an absent entry")
	stats, err := s.Stats()
	require.NoError(t, err)
	assert.NotZero(t, stats.FileBytes)
	assert.EqualValues(t, 1, stats.FirstIndex)
	assert.EqualValues(t, 21, stats.LastIndex)
	require.NoError(t, errors.Join(s.Close(), s.Close()))
	for what, err := range map[string]error{
		"store": l.StoreLogs(newLogEntries(22, 22, 2)), "get": l.GetLog(21, &raft.Log{}), "delete": l.DeleteRange(1, 2),
		"set": st.Set([]byte("k"), nil), "get uint64": func() error { _, err := st.GetUint64([]byte("term")); return err }(),
	} {
		assert.ErrorIs(t, err, ErrClosed, "%s after close", what)
	}
	assert.NoError(t, s.Err(), "calls after close broke the store")
	mu.Lock()
	for _, op := range []string{"store_logs", "get_log", "set", "get"} {
		assert.NotZero(t, seen[op], "%s was not observed", op)
	}
	mu.Unlock()

	again := openStore(t, path, Options{})
	assertLog(t, again.LogStore(), 1, 21)
	n, err = again.StableStore().GetUint64([]byte("term"))
	assert.EqualValues(t, 7, n)
	assert.NoError(t, err)
	v, err := again.StableStore().Get([]byte("vote"))
	assert.Equal(t, "n1", string(v), "%q", v)
	assert.NoError(t, err)
	var e raft.Log
	err = again.LogStore().GetLog(21, &e)
	require.NoError(t, err)
	assert.EqualValues(t, 2, e.Term)
	assert.Equal(t, "command 21 of term 2", string(e.Data))
	assert.Len(t, e.Extensions, sealBytes)
}

// TestAHungWriteClosesTheLatchWhileItHangs checks that Fatal is called while the write is still blocked.
// Other calls must fail immediately, and the late write must not report success.
func TestAHungWriteClosesTheLatchWhileItHangs(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		fatal := newFatalRecorder()
		s, f := openFaulty(t, logPath(t), Options{Fatal: fatal.call, Stall: 100 * time.Millisecond})
		l := s.LogStore()
		require.NoError(t, l.StoreLogs(newLogEntries(1, 3, 1)))

		release, result := make(chan struct{}), make(chan error, 1)
		f.set(func(string) error { <-release; return nil }, nil)
		go func() { result <- l.StoreLogs(newLogEntries(4, 4, 1)) }()
		fatal.wait(t)
		select {
		case err := <-result:
			t.Errorf("the hung write returned early with %v; it may still land", err)
		default:
		}

		writes := f.writes.Load()
		assertRefused(t, s, l)
		if n := f.writes.Load(); n != writes {
			t.Errorf("%d calls reached the hung disk", n-writes)
		}

		assert.ErrorIs(t, s.Close(), storage.ErrBroken, "close")
		close(release)
		err := <-result
		assert.ErrorIs(t, err, storage.ErrBroken, "the late write")
		assert.EqualValues(t, 1, fatal.calls.Load())
	})
}

// assertRefused checks that all store operations fail, including cached reads.
func assertRefused(t *testing.T, s *Store, l raft.LogStore) {
	t.Helper()
	_, firstErr := l.FirstIndex()
	_, lastErr := l.LastIndex()
	_, getErr := s.StableStore().Get([]byte("vote"))
	for what, err := range map[string]error{
		"first": firstErr, "last": lastErr, "get log": l.GetLog(1, &raft.Log{}), "store": l.StoreLogs(newLogEntries(9, 9, 1)),
		"delete": l.DeleteRange(1, 2), "get": getErr, "set": s.StableStore().SetUint64([]byte("term"), 9), "err": s.Err(),
	} {
		assert.ErrorIs(t, err, storage.ErrBroken, "%s of a broken store", what)
	}
}

func TestTheFirstWriteErrorClosesTheLatch(t *testing.T) {
	t.Parallel()
	eio := func(string) error { return syscall.EIO }
	tests := []struct {
		name          string
		before, after func(string) error
		torn          int
		write         func(s *Store) error
	}{
		{"append fails", eio, nil, -1, func(s *Store) error { return s.LogStore().StoreLogs(newLogEntries(4, 6, 1)) }},
		{"append lands but reports an error", nil, eio, -1, func(s *Store) error { return s.LogStore().StoreLogs(newLogEntries(4, 6, 1)) }},
		{"append is torn", nil, nil, 1, func(s *Store) error { return s.LogStore().StoreLogs(newLogEntries(4, 6, 1)) }},
		{"truncation fails", eio, nil, -1, func(s *Store) error { return s.LogStore().DeleteRange(1, 2) }},
		{"term fails", eio, nil, -1, func(s *Store) error { return s.StableStore().SetUint64([]byte("term"), 2) }},
		{"vote fails", eio, nil, -1, func(s *Store) error { return s.StableStore().Set([]byte("vote"), nil) }},
		{"a damaged page makes bbolt panic", func(string) error { panic("assertion failed: Page expected to be: 9") }, nil, -1,
			func(s *Store) error { return s.LogStore().StoreLogs(newLogEntries(4, 6, 1)) }},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			fatal := newFatalRecorder()
			path := logPath(t)
			s, f := openFaulty(t, path, Options{Fatal: fatal.call})
			require.NoError(t, s.LogStore().StoreLogs(newLogEntries(1, 3, 1)))

			f.torn = tt.torn
			f.set(tt.before, tt.after)
			assert.ErrorIs(t, tt.write(s), storage.ErrBroken, "the failed write")
			fatal.wait(t)

			f.set(nil, nil)
			f.torn = -1
			writes := f.writes.Load()
			assertRefused(t, s, s.LogStore())
			if n := f.writes.Load(); n != writes {
				t.Errorf("%d calls reached the disk after the first error", n-writes)
			}

			assert.ErrorIs(t, s.Close(), storage.ErrBroken, "close")
			assert.EqualValues(t, 1, fatal.calls.Load())

			again := openStore(t, path, Options{})
			last, err := again.LogStore().LastIndex()
			require.NoError(t, err)
			assertLog(t, again.LogStore(), 1, last)
		})
	}
}

// TestAFailedVoteIsHeldBack checks that Fatal gets time to stop the process before a failed term or vote
// write returns. Raft panics on that error.
func TestAFailedVoteIsHeldBack(t *testing.T) {
	t.Parallel()
	fatal := newFatalRecorder()
	s, f := openFaulty(t, logPath(t), Options{Fatal: fatal.call})
	s.halt = time.Hour
	f.set(func(string) error { return syscall.EIO }, nil)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		err := s.StableStore().SetUint64([]byte("CurrentTerm"), 2)
		t.Errorf("the failed write returned %v; raft would panic", err)
	}()
	fatal.wait(t)
	select {
	case <-ended:
		t.Error("the goroutine of raft ended before the store was closed")
	default:
	}
	assert.ErrorIs(t, s.Close(), storage.ErrBroken, "close")
	<-ended
}

func TestTheHoldIsBounded(t *testing.T) {
	t.Parallel()
	s, f := openFaulty(t, logPath(t), Options{})
	f.set(func(string) error { return syscall.EIO }, nil)
	assert.ErrorIs(t, s.StableStore().Set([]byte("LastVoteCand"), nil), syscall.EIO, "the failed write")
}

// TestLogIsIntactAfterATruncationAndAFailedAppend fails the append that follows the truncation of conflicting entries,
// which stops the node. After a restart the log must be intact and accept the entries.
func TestLogIsIntactAfterATruncationAndAFailedAppend(t *testing.T) {
	t.Parallel()
	fatal := newFatalRecorder()
	path := logPath(t)
	s, f := openFaulty(t, path, Options{Fatal: fatal.call})
	l := s.LogStore()
	require.NoError(t, l.StoreLogs(newLogEntries(1, 10, 1)))
	f.set(func(op string) error {
		if op == "store" {
			return syscall.EIO
		}
		return nil
	}, nil)
	require.NoError(t, l.DeleteRange(6, 10), "truncate")
	assert.ErrorIs(t, l.StoreLogs(newLogEntries(6, 8, 2)), storage.ErrBroken, "append")
	fatal.wait(t)
	_ = s.Close()
	again := openStore(t, path, Options{})
	assertLog(t, again.LogStore(), 1, 5)
	require.NoError(t, again.LogStore().StoreLogs(newLogEntries(6, 8, 2)))
	assertLog(t, again.LogStore(), 1, 8)
}

func TestDeletesAreChunkedAndACrashBetweenThemLeavesNoHole(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name        string
		low, high   uint64
		crashAt     int // the delete transaction that does not happen; 0: none
		first, last uint64
		chunks      [][2]uint64
	}{
		{"a prefix goes lowest first", 1, 2500, 0, 2501, 3200, [][2]uint64{{1, 1000}, {1001, 2000}, {2001, 2500}}},
		{"a prefix cut short by a crash", 1, 2500, 3, 2001, 3200, [][2]uint64{{1, 1000}, {1001, 2000}}},
		{"a suffix goes highest first", 701, 3200, 0, 1, 700, [][2]uint64{{2201, 3200}, {1201, 2200}, {701, 1200}}},
		{"a suffix cut short by a crash", 701, 3200, 3, 1, 1200, [][2]uint64{{2201, 3200}, {1201, 2200}}},
		{"exactly one chunk is one transaction", 1, 1000, 0, 1001, 3200, [][2]uint64{{1, 1000}}},
		{"one entry more makes two", 1, 1001, 0, 1002, 3200, [][2]uint64{{1, 1000}, {1001, 1001}}},
		{"all of it", 1, 3200, 0, 0, 0, [][2]uint64{{1, 1000}, {1001, 2000}, {2001, 3000}, {3001, 3200}}},
		{"more than there is", 0, 9999, 0, 0, 0, [][2]uint64{{1, 1000}, {1001, 2000}, {2001, 3000}, {3001, 3200}}},
		{"above the end is nothing", 3201, 9000, 0, 1, 3200, nil},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			path := logPath(t)
			s, f := openFaulty(t, path, Options{})
			require.NoError(t, s.LogStore().StoreLogs(newLogEntries(1, 3200, 1)))

			done := 0
			f.set(func(op string) error {
				if done++; op == "delete" && done == tt.crashAt {
					return errors.New("power loss")
				}
				return nil
			}, nil)

			err := s.LogStore().DeleteRange(tt.low, tt.high)
			require.Equal(t, tt.crashAt > 0, err != nil, "delete: %v", err)
			if !slices.Equal(f.deletes, tt.chunks) {
				t.Errorf("transactions %v, want %v", f.deletes, tt.chunks)
			}

			_ = s.Close()
			assertLog(t, openStore(t, path, Options{}).LogStore(), tt.first, tt.last)
		})
	}
}

func TestAHoleIsNeverMade(t *testing.T) {
	t.Parallel()
	s := openStore(t, logPath(t), Options{})
	require.NoError(t, s.LogStore().StoreLogs(newLogEntries(1, 10, 1)))
	err := s.LogStore().DeleteRange(4, 6)
	require.Error(t, err, "delete from the middle")
	assert.NoError(t, s.Err(), "delete from the middle")
	assertLog(t, s.LogStore(), 1, 10)
	// A snapshot that covers everything up to 99 was installed, and the process
	// died before raft removed the older entries.
	require.NoError(t, s.LogStore().StoreLogs(newLogEntries(100, 102, 3)), "append after a snapshot")
	assertLog(t, s.LogStore(), 100, 102)
	m, ok := s.LogStore().(raft.MonotonicLogStore)
	require.True(t, ok, "raft must be told that the log is monotonic")
	assert.True(t, m.IsMonotonic(), "raft must be told that the log is monotonic")
}

func TestAppendsThatCanNotBeRightCloseTheLatch(t *testing.T) {
	t.Parallel()
	wrongForm, wrongSum := newLogEntries(11, 11, 1), newLogEntries(11, 11, 1)
	wrongForm[0].Extensions = []byte("chunk")
	require.NoError(t, seal(wrongSum[0]))
	wrongSum[0].Data[0] ^= 1
	for name, logs := range map[string][]*raft.Log{
		"entries that do not follow each other":    {newLogEntries(11, 11, 1)[0], newLogEntries(13, 13, 1)[0]},
		"an entry over a stored one":               newLogEntries(10, 11, 2),
		"an entry with extensions of another kind": wrongForm,
		"an entry that changed on its way":         wrongSum,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fatal := newFatalRecorder()
			path := logPath(t)
			s, f := openFaulty(t, path, Options{Fatal: fatal.call})
			require.NoError(t, s.LogStore().StoreLogs(newLogEntries(1, 10, 1)))
			writes := f.writes.Load()
			assert.ErrorIs(t, s.LogStore().StoreLogs(logs), storage.ErrBroken, "append")
			assert.Equal(t, writes, f.writes.Load(), "it reached the disk")
			fatal.wait(t)
			_ = s.Close()
			assertLog(t, openStore(t, path, Options{}).LogStore(), 1, 10)
		})
	}
}

func TestOpenFailsWhenLogIsLocked(t *testing.T) {
	t.Parallel()
	path := logPath(t)
	openStore(t, path, Options{})
	assertHeld(t, path, os.Getpid())
}

func TestOpenNamesTheProcessThatLocksTheLog(t *testing.T) {
	t.Parallel()
	path := logPath(t)
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Patience)
	defer cancel()
	holder := exec.CommandContext(ctx, os.Args[0])
	holder.Env = append(os.Environ(), holdEnv+"="+path)
	in, err := holder.StdinPipe()
	require.NoError(t, err)
	out, err := holder.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, holder.Start())
	output := make([]byte, 5)
	_, err = out.Read(output)
	require.NoError(t, err, "the other process: %q", output)
	require.True(t, bytes.HasPrefix(output, []byte("held")), "the other process: %q", output)
	assertHeld(t, path, holder.Process.Pid)
	_ = in.Close()
	assert.NoError(t, holder.Wait(), "the other process")
	openStore(t, path, Options{})
}

func assertHeld(t *testing.T, path string, pid int) {
	t.Helper()
	var err error
	faketime.RunInProcess(t, func(t *testing.T) {
		start := time.Now()
		_, err = Open(path, Options{})
		assert.LessOrEqual(t, time.Since(start), 2*time.Second)
	})
	require.ErrorContains(t, err, "another data directory", "open of a held log")
	if _, statErr := os.Stat("/proc/locks"); statErr == nil && !strings.Contains(err.Error(), fmt.Sprintf("process %d ", pid)) {
		t.Errorf("the holder %d is not named: %v", pid, err)
	}
}

func TestABitFlipInAStoredEntryIsFoundOnRead(t *testing.T) {
	t.Parallel()
	path := logPath(t)
	s := openStore(t, path, Options{})
	require.NoError(t, s.LogStore().StoreLogs(newLogEntries(1, 50, 1)))
	require.NoError(t, s.Close())
	file, err := os.ReadFile(path)
	require.NoError(t, err)
	target := []byte("command 25 of")
	require.True(t, bytes.Contains(file, target), "the entry is not in the file as it was written")
	require.NoError(t, os.WriteFile(path, bytes.ReplaceAll(file, target, []byte("commanD 25 of")), 0o600))
	fatal := newFatalRecorder()
	again := openStore(t, path, Options{Fatal: fatal.call})
	l := again.LogStore()
	got := raft.Log{Index: 7}
	assert.NoError(t, l.GetLog(24, &raft.Log{}), "a whole entry")
	err = l.GetLog(25, &got)
	assert.ErrorIs(t, err, storage.ErrBroken, "the damaged entry")
	assert.ErrorIs(t, err, errSealSum, "the damaged entry")
	assert.EqualValues(t, 7, got.Index, "the damaged entry was handed out")
	assert.Nil(t, got.Data, "the damaged entry was handed out")
	fatal.wait(t)
	assert.ErrorIs(t, l.GetLog(24, &raft.Log{}), storage.ErrBroken, "a whole entry of a damaged log")
}

func TestADamagedFileIsAnErrorNotACrash(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		damage func(file []byte) []byte
	}{
		{"cut to half", func(b []byte) []byte { return b[:len(b)/2] }},
		{"cut to its meta pages", func(b []byte) []byte { return b[:8192] }},
		{"both meta pages zeroed", func(b []byte) []byte { clear(b[:8192]); return b }},
		{"all behind the meta pages zeroed", func(b []byte) []byte { clear(b[8192:]); return b }},
		{"all behind the meta pages set", func(b []byte) []byte {
			for i := 8192; i < len(b); i++ {
				b[i] = 0xFF
			}
			return b
		}},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			path := logPath(t)
			s := openStore(t, path, Options{})
			for i := range uint64(20) { // many transactions, so that pages lie all over the file
				require.NoError(t, s.LogStore().StoreLogs(newLogEntries(i*100+1, i*100+100, 1)))
			}
			require.NoError(t, s.Close())

			file, err := os.ReadFile(path)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(path, tt.damage(file), 0o600))

			again, err := Open(path, Options{})
			if err != nil {
				return // reported when the store opens
			}
			defer func() { _ = again.Close() }()

			for i := uint64(1); i <= 2000; i++ {
				if again.LogStore().GetLog(i, &raft.Log{}) != nil {
					return // reported by the read
				}
			}
			t.Error("the damage was not seen")
		})
	}
}

func TestOptionsAreChecked(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]Options{"stall": {Stall: -1}, "cache": {CacheEntries: -1}} {
		_, err := Open(filepath.Join(t.TempDir(), "log.db"), o)
		assert.Error(t, err, "%s: a negative value was taken", name)
	}
}
