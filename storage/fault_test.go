package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// fatalRecorder records calls of Options.Fatal.
type fatalRecorder struct {
	calls atomic.Int32
	first chan struct{}
	err   atomic.Value
}

func newFatalRecorder() *fatalRecorder { return &fatalRecorder{first: make(chan struct{})} }

func (f *fatalRecorder) call(err error) {
	if f.calls.Add(1) == 1 {
		f.err.Store(err)
		close(f.first)
	}
}

// TestBatchIsAtomicAcrossACrash checks that after a power loss, the store has exactly the changes up to its
// stored index. Both are written in one batch.
func TestBatchIsAtomicAcrossACrash(t *testing.T) {
	t.Parallel()
	for seed := range uint64(12) {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			t.Parallel()
			rng := rand.New(rand.NewPCG(seed, 0))
			disk := vfs.NewCrashableMem()
			db := open(t, "db", Options{FS: disk, MemTableBytes: 64 << 10})

			flushed, written := uint64(0), uint64(600)
			value := make([]byte, 256)
			for i := uint64(1); i <= written; i++ {
				b := db.NewBatch()
				b.Set([]byte("index"), AppendUint64(nil, i))
				b.Set(AppendUint64([]byte("row"), i), value)
				require.NoError(t, b.Commit())
				b.Close()
				if rng.IntN(200) == 0 {
					require.NoError(t, db.Flush())
					flushed = i
				}
			}

			crashed := disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
			after := open(t, "db", Options{FS: crashed})
			index := uint64(0)
			if v, err := after.Get([]byte("index")); err == nil {
				index = binary.BigEndian.Uint64(v)
			} else if !errors.Is(err, ErrNotFound) {
				t.Fatal(err)
			}
			assert.GreaterOrEqual(t, index, flushed, "index %d after the crash, though %d was flushed", index, flushed)

			next := uint64(1)
			err := after.Scan([]byte("row"), []byte("rox"), func(k, _ []byte) error {
				if got := binary.BigEndian.Uint64(k[3:]); got != next {
					return fmt.Errorf("row %d where %d must follow", got, next)
				}
				next++
				return nil
			})
			assert.NoError(t, err)
			if next-1 != index {
				t.Errorf("rows up to %d, but the index says %d", next-1, index)
			}
		})
	}
}

func TestACleanCloseSurvivesThePowerLossAfterIt(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashableMem()
	db := open(t, "db", Options{FS: disk})
	put(t, db, "a", "1")
	require.NoError(t, db.Close())
	after := open(t, "db", Options{FS: disk.CrashClone(vfs.CrashCloneCfg{})})
	assert.Equal(t, "a=1", dump(t, after), "after close and power loss")
}

func TestCloseDirtyLosesWhatWasNotFlushed(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	db := open(t, "db", Options{FS: disk})
	put(t, db, "a", "1")
	require.NoError(t, db.Flush())
	put(t, db, "b", "2")
	require.NoError(t, db.CloseDirty())
	assert.Equal(t, "a=1", dump(t, open(t, "db", Options{FS: disk})), "after a dirty close")
}

// TestFirstWriteErrorBreaksTheStore checks that any failed write calls Fatal once, ends a waiting flush, and
// disables the store. This includes manifest writes, for which Pebble calls Fatalf.
func TestFirstWriteErrorBreaksTheStore(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, file string
		kind       errorfs.OpKind
	}{
		{"create of a table", ".sst", errorfs.OpCreate},
		{"write of a table", ".sst", errorfs.OpFileWrite},
		{"sync of a table", ".sst", errorfs.OpFileSync},
		{"write of the manifest", "MANIFEST", errorfs.OpFileWrite},
		{"sync of the manifest", "MANIFEST", errorfs.OpFileSync},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			var hits atomic.Int32
			inject := &errorfs.Toggle{Injector: errorfs.InjectorFunc(func(op errorfs.Op) error {
				kind := op.Kind
				if kind == errorfs.OpFileSyncData {
					kind = errorfs.OpFileSync
				}
				if kind == tt.kind && strings.Contains(op.Path, tt.file) {
					hits.Add(1)
					return syscall.EIO
				}
				return nil
			})}

			fatal := newFatalRecorder()
			db := open(t, "db", Options{FS: errorfs.Wrap(vfs.NewMem(), inject), Fatal: fatal.call, Stall: 5 * time.Second})
			put(t, db, "a", "1")

			inject.On()
			err := db.Flush()
			assert.ErrorIs(t, err, ErrBroken, "flush")
			assert.ErrorIs(t, err, syscall.EIO, "flush")
			testwait.Receive(t, "Fatal", fatal.first)

			inject.Off()
			assertBroken(t, db)
			if n := hits.Load(); n != 1 {
				t.Errorf("%d writes reached the disk after the first failed one; a failed write must not be tried again", n-1)
			}

			assert.ErrorIs(t, db.Close(), ErrBroken, "close")
			assert.EqualValues(t, 1, fatal.calls.Load())
		})
	}
}

// A flush that writes no table fails without touching the disk, once the manifest has failed. Pebble v2 repeats
// that flush at once, and until it is closed. The simulation found the loop with seed 100050.
func TestAFailedManifestCausesNoBusyLoop(t *testing.T) {
	t.Parallel()
	inject := &errorfs.Toggle{Injector: errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWrite && strings.Contains(op.Path, "MANIFEST") {
			return syscall.EIO
		}
		return nil
	})}
	db := open(t, "db", Options{FS: errorfs.Wrap(vfs.NewMem(), inject), Fatal: newFatalRecorder().call, Stall: testwait.Patience})
	require.NoError(t, db.beginCall()) // such as a stalled commit, which keeps the store from closing
	endCall := sync.OnceFunc(db.guard.endCall)
	defer endCall()
	inject.On()
	begun := time.Now()
	require.ErrorIs(t, db.Flush(), ErrBroken, "flush")
	testwait.Until(t, "Pebble to repeat the flush", func() bool { return db.counters.backgroundErrors.Load() >= 3 })
	attempts := db.counters.backgroundErrors.Load()
	// a slow machine only raises the bound
	most := 1 + uint64(time.Since(begun)/retryPause)
	assert.LessOrEqual(t, attempts, most, "%d attempts, but the pauses allow only %d", attempts, most)
	endCall()
	testwait.Receive(t, "the store to close itself", db.end)
	assertBroken(t, db)
}

// Pebble writes and flushes with its main lock held, so a pause there would also stop all its other goroutines.
func TestABrokenStoreClosesWithoutAPause(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		inject := &errorfs.Toggle{Injector: errorfs.ErrInjected.If(errorfs.Writes)}
		db := open(t, "db", Options{FS: errorfs.Wrap(vfs.NewMem(), inject)})
		put(t, db, "a", "1")
		inject.On()
		begun := time.Now()
		require.ErrorIs(t, db.Flush(), ErrBroken, "flush")
		assert.ErrorIs(t, db.Close(), ErrBroken, "close")
		paused := time.Since(begun)
		assert.Zero(t, paused, "the store paused for %v on the fake clock", paused)
	})
}

func assertBroken(t *testing.T, db *DB) {
	t.Helper()
	_, getErr := db.Get([]byte("a"))
	_, snapErr := db.Snapshot()
	_, flushErr := db.AsyncFlush()
	b := db.NewBatch()
	defer b.Close()
	b.Set([]byte("b"), nil)
	for what, err := range map[string]error{
		"get": getErr, "snapshot": snapErr, "async flush": flushErr, "flush": db.Flush(), "commit": b.Commit(),
		"scan": db.Scan(nil, nil, func([]byte, []byte) error { return nil }), "Err": db.Err(),
	} {
		assert.ErrorIs(t, err, ErrBroken, "%s of a broken store", what)
	}
	testwait.Receive(t, "Done", db.Done())
}

// TestAWriteThatHangsBreaksTheStore: the latch closes while the write is blocked,
// and Close does not wait for it for ever.
func TestAWriteThatHangsBreaksTheStore(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	var once sync.Once
	inject := &errorfs.Toggle{Injector: errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWrite && strings.HasSuffix(op.Path, ".sst") {
			<-release
		}
		return nil
	})}
	fatal := newFatalRecorder()
	db := open(t, "db", Options{FS: errorfs.Wrap(vfs.NewMem(), inject), Fatal: fatal.call, Stall: 2 * time.Second})
	free := func() { once.Do(func() { close(release) }) }
	defer free()
	put(t, db, "a", "1")
	inject.On()
	assert.ErrorIs(t, db.Flush(), ErrBroken, "flush")
	testwait.Receive(t, "Fatal", fatal.first)
	assertBroken(t, db)
	assert.ErrorIs(t, db.Close(), ErrBroken, "close")
	free() // lets Pebble's goroutines end, which goleak checks
}

func TestAReadErrorBreaksTheStore(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	first := open(t, "db", Options{FS: disk})
	put(t, first, "a", "1", "b", "2")
	require.NoError(t, first.Close())
	inject := &errorfs.Toggle{Injector: errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ".sst") {
			return syscall.EIO
		}
		return nil
	})}
	fatal := newFatalRecorder()
	db := open(t, "db", Options{FS: errorfs.Wrap(disk, inject), Fatal: fatal.call})
	inject.On()
	_, err := db.Get([]byte("a"))
	assert.ErrorIs(t, err, ErrBroken, "get")
	testwait.Receive(t, "Fatal", fatal.first)
	assertBroken(t, db)
}

// TestABitFlipInATableIsNeverServed checks that a corrupt block returns an error and disables the store.
func TestABitFlipInATableIsNeverServed(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	first := open(t, "db", Options{FS: disk})
	for i := range 200 {
		put(t, first, fmt.Sprintf("key %03d", i), strings.Repeat("v", 100))
	}
	require.NoError(t, first.Close())
	corruptTable(t, disk)
	fatal := newFatalRecorder()
	db := open(t, "db", Options{FS: disk, Fatal: fatal.call})
	err := db.Scan(nil, nil, func(_, v []byte) error {
		assert.Equal(t, strings.Repeat("v", 100), string(v), "a changed value was served")
		return nil
	})
	assert.ErrorIs(t, err, ErrBroken, "scan over a damaged block")
	testwait.Receive(t, "Fatal", fatal.first)
}

func corruptTable(t *testing.T, disk *vfs.MemFS) {
	t.Helper()
	names, err := disk.List("db")
	require.NoError(t, err)
	for _, name := range names {
		if !strings.HasSuffix(name, ".sst") {
			continue
		}
		f, err := disk.OpenReadWrite("db/"+name, vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		var b [1]byte
		_, err = f.ReadAt(b[:], 40)
		require.NoError(t, err)
		b[0] ^= 0x10
		_, err = f.WriteAt(b[:], 40)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		return
	}
	t.Fatal("no table on the disk")
}

// TestOpenReturnsItsErrorsWithoutFatal checks that Open leaves error handling to its caller.
func TestOpenReturnsItsErrorsWithoutFatal(t *testing.T) {
	t.Parallel()
	fatal := newFatalRecorder()
	inject := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSync && strings.Contains(op.Path, "MANIFEST") {
			return syscall.EIO
		}
		return nil
	})
	_, err := Open("db", Options{FS: errorfs.Wrap(vfs.NewMem(), inject), Fatal: fatal.call})
	assert.ErrorIs(t, err, syscall.EIO, "open on a failing disk")
	assert.Zero(t, fatal.calls.Load())
}

func TestLatchIsSharedBetweenStores(t *testing.T) {
	t.Parallel()
	fatal := newFatalRecorder()
	latch := NewLatch(fatal.call)
	db := open(t, "db", Options{FS: vfs.NewMem(), Latch: latch})
	_ = latch.Trip(errors.New("the raft log failed"))
	testwait.Receive(t, "Fatal", fatal.first)
	assertBroken(t, db)
	_, err := Open("other", Options{FS: vfs.NewMem(), Latch: latch})
	assert.ErrorIs(t, err, ErrBroken, "open under a closed latch")
}
