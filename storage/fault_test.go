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
				if err := b.Commit(); err != nil {
					t.Fatal(err)
				}
				b.Close()
				if rng.IntN(200) == 0 {
					if err := db.Flush(); err != nil {
						t.Fatal(err)
					}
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
			if index < flushed {
				t.Errorf("index %d after the crash, though %d was flushed", index, flushed)
			}
			next := uint64(1)
			if err := after.Scan([]byte("row"), []byte("rox"), func(k, _ []byte) error {
				if got := binary.BigEndian.Uint64(k[3:]); got != next {
					return fmt.Errorf("row %d where %d must follow", got, next)
				}
				next++
				return nil
			}); err != nil {
				t.Error(err)
			}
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
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	after := open(t, "db", Options{FS: disk.CrashClone(vfs.CrashCloneCfg{})})
	if got := dump(t, after); got != "a=1" {
		t.Errorf("after close and power loss: %q", got)
	}
}

func TestCloseDirtyLosesWhatWasNotFlushed(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	db := open(t, "db", Options{FS: disk})
	put(t, db, "a", "1")
	if err := db.Flush(); err != nil {
		t.Fatal(err)
	}
	put(t, db, "b", "2")
	if err := db.CloseDirty(); err != nil {
		t.Fatal(err)
	}
	if got := dump(t, open(t, "db", Options{FS: disk})); got != "a=1" {
		t.Errorf("after a dirty close: %q; the WAL must be off", got)
	}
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
			if err := db.Flush(); !errors.Is(err, ErrBroken) || !errors.Is(err, syscall.EIO) {
				t.Errorf("flush: %v", err)
			}
			testwait.Receive(t, "Fatal", fatal.first)
			inject.Off()
			assertBroken(t, db)
			if n := hits.Load(); n != 1 {
				t.Errorf("%d writes reached the disk after the first failed one; a failed write must not be tried again", n-1)
			}
			if err := db.Close(); !errors.Is(err, ErrBroken) {
				t.Errorf("close: %v", err)
			}
			if n := fatal.calls.Load(); n != 1 {
				t.Errorf("Fatal was called %d times", n)
			}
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
	if err := db.Flush(); !errors.Is(err, ErrBroken) {
		t.Fatalf("flush: %v", err)
	}
	testwait.Until(t, "Pebble to repeat the flush", func() bool { return db.counters.backgroundErrors.Load() >= 3 })
	attempts := db.counters.backgroundErrors.Load()
	if most := 1 + uint64(time.Since(begun)/retryPause); attempts > most { // a slow machine only raises the bound
		t.Errorf("%d attempts, but the pauses allow only %d", attempts, most)
	}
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
		if err := db.Flush(); !errors.Is(err, ErrBroken) {
			t.Fatalf("flush: %v, want ErrBroken", err)
		}
		if err := db.Close(); !errors.Is(err, ErrBroken) {
			t.Errorf("close: %v, want ErrBroken", err)
		}
		if paused := time.Since(begun); paused != 0 {
			t.Errorf("the store paused for %v on the fake clock", paused)
		}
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
		if !errors.Is(err, ErrBroken) {
			t.Errorf("%s of a broken store: %v", what, err)
		}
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
	if err := db.Flush(); !errors.Is(err, ErrBroken) {
		t.Errorf("flush: %v", err)
	}
	testwait.Receive(t, "Fatal", fatal.first)
	assertBroken(t, db)
	if err := db.Close(); !errors.Is(err, ErrBroken) {
		t.Errorf("close: %v", err)
	}
	free() // lets Pebble's goroutines end, which goleak checks
}

func TestAReadErrorBreaksTheStore(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	first := open(t, "db", Options{FS: disk})
	put(t, first, "a", "1", "b", "2")
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	inject := &errorfs.Toggle{Injector: errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ".sst") {
			return syscall.EIO
		}
		return nil
	})}
	fatal := newFatalRecorder()
	db := open(t, "db", Options{FS: errorfs.Wrap(disk, inject), Fatal: fatal.call})
	inject.On()
	if _, err := db.Get([]byte("a")); !errors.Is(err, ErrBroken) {
		t.Errorf("get: %v", err)
	}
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
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	corruptTable(t, disk)
	fatal := newFatalRecorder()
	db := open(t, "db", Options{FS: disk, Fatal: fatal.call})
	err := db.Scan(nil, nil, func(_, v []byte) error {
		if string(v) != strings.Repeat("v", 100) {
			t.Errorf("a changed value was served")
		}
		return nil
	})
	if !errors.Is(err, ErrBroken) {
		t.Errorf("scan over a damaged block: %v", err)
	}
	testwait.Receive(t, "Fatal", fatal.first)
}

func corruptTable(t *testing.T, disk *vfs.MemFS) {
	t.Helper()
	names, err := disk.List("db")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if !strings.HasSuffix(name, ".sst") {
			continue
		}
		f, err := disk.OpenReadWrite("db/"+name, vfs.WriteCategoryUnspecified)
		if err != nil {
			t.Fatal(err)
		}
		var b [1]byte
		if _, err := f.ReadAt(b[:], 40); err != nil {
			t.Fatal(err)
		}
		b[0] ^= 0x10
		if _, err := f.WriteAt(b[:], 40); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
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
	if _, err := Open("db", Options{FS: errorfs.Wrap(vfs.NewMem(), inject), Fatal: fatal.call}); !errors.Is(err, syscall.EIO) {
		t.Errorf("open on a failing disk: %v", err)
	}
	if n := fatal.calls.Load(); n != 0 {
		t.Errorf("Fatal was called %d times", n)
	}
}

func TestLatchIsSharedBetweenStores(t *testing.T) {
	t.Parallel()
	fatal := newFatalRecorder()
	latch := NewLatch(fatal.call)
	db := open(t, "db", Options{FS: vfs.NewMem(), Latch: latch})
	_ = latch.Trip(errors.New("the raft log failed"))
	testwait.Receive(t, "Fatal", fatal.first)
	assertBroken(t, db)
	if _, err := Open("other", Options{FS: vfs.NewMem(), Latch: latch}); !errors.Is(err, ErrBroken) {
		t.Errorf("open under a closed latch: %v", err)
	}
}
