package storage

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

// TestAFailedWriteEndsTheStart fails each write in turn while a store is opened or built: once with
// EIO, and from then on with ENOSPC. The call must return instead of retrying for ever.
func TestAFailedWriteEndsTheStart(t *testing.T) {
	const child = "KEYRAFT_TEST_CHILD"
	if os.Getenv(child) == "" { // a start that gave up leaves goroutines behind, so it needs its own process
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), child+"=1")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}

	starts := map[string]func(vfs.FS) error{
		"open": func(fs vfs.FS) error {
			db, err := Open("db", Options{FS: fs, MemTableBytes: 64 << 10})
			if err == nil {
				_ = db.CloseDirty()
			}
			return err
		},
		"build": func(fs vfs.FS) error {
			return BuildStore("new", Options{FS: fs, MemTableBytes: 64 << 10}, func(put func(key, value []byte) error) error {
				return put([]byte("a"), []byte("1"))
			})
		},
	}

	for name, start := range starts {
		for _, fault := range []syscall.Errno{syscall.EIO, syscall.ENOSPC} {
			if err := failEachWrite(t, start, fault); err != nil {
				fmt.Printf("%s with %v: %v\n", name, fault, err)
				os.Exit(1)
			}
		}
	}
	os.Exit(0)
}

// failEachWrite calls start once for each write that start makes, and lets that write fail.
func failEachWrite(t *testing.T, start func(vfs.FS) error, fault syscall.Errno) error {
	refused := 0
	for nth := int32(1); ; nth++ {
		disk := vfs.NewMem()
		db := open(t, "db", Options{FS: disk, MemTableBytes: 64 << 10})
		put(t, db, "a", "1")
		if err := db.Close(); err != nil {
			return err
		}

		var writes atomic.Int32
		ended := make(chan error, 1)
		go func() {
			ended <- start(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
				switch op.Kind {
				case errorfs.OpCreate, errorfs.OpFileWrite, errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpRename:
					if n := writes.Add(1); n == nth || n > nth && fault == syscall.ENOSPC {
						return fault
					}
				}
				return nil
			})))
		}()

		select {
		case err := <-ended:
			if err != nil && !errors.Is(err, fault) {
				return fmt.Errorf("write %d: the error hides its cause: %w", nth, err)
			}
			if err != nil {
				refused++
			}
		case <-time.After(time.Minute):
			return fmt.Errorf("write %d: the start never ends", nth)
		}

		if writes.Load() < nth && refused == 0 {
			return errors.New("no start failed")
		}
		if writes.Load() < nth {
			return nil
		}
	}
}
