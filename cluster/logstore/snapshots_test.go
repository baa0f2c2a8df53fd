package logstore

import (
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

// faultySnapshots makes the sinks of a real file snapshot store fail.
type faultySnapshots struct {
	raft.SnapshotStore
	create error
	fault  func(op string) error
}

type faultySink struct {
	raft.SnapshotSink
	fault func(op string) error
}

func (f *faultySnapshots) Create(
	v raft.SnapshotVersion, index, term uint64, c raft.Configuration, ci uint64, tr raft.Transport,
) (raft.SnapshotSink, error) {
	if f.create != nil {
		return nil, f.create
	}
	s, err := f.SnapshotStore.Create(v, index, term, c, ci, tr)
	return &faultySink{s, f.fault}, err
}

func (f *faultySink) Write(p []byte) (int, error) {
	if err := f.fault("write"); err != nil {
		return 0, err
	}
	return f.SnapshotSink.Write(p)
}

func (f *faultySink) Close() error {
	return errors.Join(f.SnapshotSink.Close(), f.fault("close"))
}

func (f *faultySink) Cancel() error {
	return errors.Join(f.SnapshotSink.Cancel(), f.fault("cancel"))
}

func create(t *testing.T, s raft.SnapshotStore, index uint64) (raft.SnapshotSink, error) {
	t.Helper()
	_, trans := raft.NewInmemTransport("")
	return s.Create(1, index, 3, raft.Configuration{}, 1, trans)
}

func TestSnapshotRoundTrip(t *testing.T) {
	t.Parallel()
	seen := map[string]int{}
	s, err := NewSnapshots(t.TempDir(), 2, Options{Observe: func(op string, _ time.Duration) { seen[op]++ }})
	require.NoError(t, err)

	large := strings.Repeat("0123456789abcdef", 1<<16) // 1 MiB
	for index := range uint64(3) {
		sink, err := create(t, s, 10+index)
		require.NoError(t, err)
		for range 33 { // one sync on the way
			_, err := io.WriteString(sink, large)
			require.NoError(t, err)
		}
		require.NoError(t, errors.Join(sink.Close(), sink.Close()))
		if index == 0 {
			continue
		}

		cancelled, err := create(t, s, 100)
		require.NoError(t, err)
		require.NoError(t, cancelled.Cancel())
	}

	list, err := s.List()
	require.NoError(t, err)
	require.Len(t, list, 2)
	require.EqualValues(t, 12, list[0].Index)

	meta, r, err := s.Open(list[0].ID)
	require.NoError(t, err)
	got, err := io.ReadAll(r)
	err = errors.Join(err, r.Close())
	require.NoError(t, err)
	require.Len(t, got, 33<<20)
	assert.EqualValues(t, 3, meta.Term)

	assert.NotZero(t, seen["snapshot_write"])
	assert.NotZero(t, seen["snapshot_close"])
}

// TestSnapshotFaultsCloseTheLatch checks that a sink error or an ongoing hang closes the latch, which also
// disables the raft log.
func TestSnapshotFaultsCloseTheLatch(t *testing.T) {
	t.Parallel()
	for _, op := range []string{"create", "write", "close", "cancel", "hang"} {
		t.Run(op, func(t *testing.T) {
			t.Parallel()
			faketime.RunInProcess(t, func(t *testing.T) {
				fatal := newFatalRecorder()
				latch := storage.NewLatch(fatal.call)
				o := Options{Latch: latch, Stall: 10 * time.Second}
				if op == "hang" {
					o.Stall = 100 * time.Millisecond
				}

				logs := openStore(t, logPath(t), Options{Latch: latch})
				snapshots, err := NewSnapshots(t.TempDir(), 1, o)
				require.NoError(t, err)
				store := snapshots.(*snapshotStore)

				release := make(chan struct{})
				f := &faultySnapshots{SnapshotStore: store.files, fault: func(at string) error {
					if op == "hang" && at == "write" {
						<-release
					}
					if at == op {
						return syscall.EIO
					}
					return nil
				}}
				if op == "create" {
					f.create = syscall.EIO
				}
				store.files = f

				result := make(chan error, 1)
				go func() { result <- snapshotOnce(t, store, op) }()
				fatal.wait(t)

				err = logs.LogStore().StoreLogs(newLogEntries(1, 1, 1))
				assert.ErrorIs(t, err, storage.ErrBroken, "the log under the same latch")

				close(release)
				err = <-result
				assert.ErrorIs(t, err, storage.ErrBroken, "the snapshot")

				_, err = store.List()
				assert.ErrorIs(t, err, storage.ErrBroken, "list")
				_, err = create(t, store, 9)
				assert.ErrorIs(t, err, storage.ErrBroken, "create")
			})
		})
	}
}

func snapshotOnce(t *testing.T, s raft.SnapshotStore, op string) error {
	sink, err := create(t, s, 5)
	if err != nil {
		return err
	}
	if _, err := sink.Write([]byte("state")); err != nil {
		return err
	}
	if op == "cancel" {
		return sink.Cancel()
	}
	return sink.Close()
}

func TestAnUnknownSnapshotVersionIsNoFault(t *testing.T) {
	t.Parallel()
	fatal := newFatalRecorder()
	s, err := NewSnapshots(t.TempDir(), 1, Options{Fatal: fatal.call})
	require.NoError(t, err)
	_, err = s.Create(99, 1, 1, raft.Configuration{}, 1, nil)
	assert.Error(t, err, "version 99 was taken")
	assert.Zero(t, fatal.calls.Load(), "it closed the latch")
}
