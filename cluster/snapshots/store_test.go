package snapshots

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/storage"
)

// node is a store with its state.
type node struct {
	*Store
	fsm *fsm.FSM
}

func newNode(t *testing.T, cfg Config) node {
	t.Helper()
	dir := t.TempDir()
	cfg.Dir = filepath.Join(dir, "snapshots")
	f, err := fsm.Open(fsm.Config{
		Dir: filepath.Join(dir, "state"), Halt: func(err error) { t.Error(err) }, Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = f.Kill() })
	return node{New(cfg), f}
}

// commit does what raft does with a draft, and returns the snapshot's ID.
func (n node) commit(d *Draft, index uint64) (string, error) {
	sink, err := n.Create(raft.SnapshotVersionMax, index, 3, raft.Configuration{}, 1, nil)
	if err != nil {
		return "", err
	}
	_, err = io.Copy(sink, d.Ticket())
	return sink.ID(), errors.Join(err, sink.Close(), sink.Close())
}

func (n node) takeRows(index uint64) (string, error) {
	rows, err := n.fsm.Snapshot(0)
	if err != nil {
		return "", err
	}
	defer rows.Release()
	d, err := n.WriteRows(rows)
	if err != nil {
		return "", err
	}
	defer d.Discard()
	return n.commit(d, index)
}

func (n node) takeCheckpoint(t *testing.T, index uint64) (string, error) {
	d, err := n.Link(n.fsm.Checkpoint)
	require.NoError(t, err)
	defer d.Discard()
	require.NoError(t, d.Finish(t.Context(), false))
	return n.commit(d, index)
}

func TestOnlyTheNewestSnapshotsStay(t *testing.T) {
	t.Parallel()
	seen := map[string]int{}
	n := newNode(t, Config{Observe: func(op string, _ time.Duration) { seen[op]++ }})
	var ids []string
	for index := range uint64(3) {
		id, err := n.takeRows(10 + index)
		require.NoError(t, err)
		ids = append(ids, id)
	}
	assert.Equal(t, ids[1:], n.Folders(), "portable rows have a spare")

	_, sent, err := n.Open(ids[2])
	require.NoError(t, err)
	id, err := n.takeCheckpoint(t, 20)
	require.NoError(t, err)
	assert.Equal(t, []string{id}, n.Folders())
	_, _, err = fsm.InspectSnapshot(sent)
	require.NoError(t, errors.Join(err, sent.Close()), "a snapshot stays while it is sent")

	_, err = n.takeCheckpoint(t, 19)
	require.ErrorIs(t, err, ErrOvertaken)
	left, err := os.ReadDir(n.cfg.Dir)
	require.NoError(t, err)
	assert.Len(t, left, 1)
	assert.NotZero(t, seen["snapshot_write"])
	assert.NotZero(t, seen["snapshot_close"])
}

func TestDamagedRowsAreNeverSentToTheirEnd(t *testing.T) {
	t.Parallel()
	n := newNode(t, Config{})
	id, err := n.takeRows(10)
	require.NoError(t, err)
	raw, err := os.ReadFile(n.path(id, dataFile))
	require.NoError(t, err)
	raw[20] ^= 1
	require.NoError(t, os.WriteFile(n.path(id, dataFile), raw, 0o600))

	_, r, err := n.Open(id)
	require.NoError(t, err)
	sent, err := io.ReadAll(r)
	require.ErrorIs(t, errors.Join(err, r.Close()), storage.ErrDamaged)
	assert.Less(t, len(sent), len(raw))
	_, _, err = n.Open(id)
	assert.ErrorIs(t, err, storage.ErrDamaged, "it would be sent again")
}

// TestSnapshotFaultsCloseTheLatch checks that a write which fails or hangs closes the latch, and so stops the node.
func TestSnapshotFaultsCloseTheLatch(t *testing.T) {
	t.Parallel()
	for name, kind := range map[string]errorfs.OpKind{
		"mkdir": errorfs.OpMkdirAll, "create": errorfs.OpCreate, "write": errorfs.OpFileWrite, "sync": errorfs.OpFileSync,
		"rename": errorfs.OpRename, "hang": errorfs.OpFileWrite,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := storage.Options{Latch: storage.NewLatch(nil), Stall: time.Hour}
			if name == "hang" {
				o.Stall = 10 * time.Millisecond
			}
			o.FS = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
				switch {
				case op.Kind != kind:
				case name == "hang":
					<-o.Latch.Done()
				default:
					return syscall.EIO
				}
				return nil
			}))

			n := newNode(t, Config{Storage: o})
			_, err := n.takeRows(10)
			assert.ErrorIs(t, err, storage.ErrBroken)
			_, err = n.List()
			assert.ErrorIs(t, err, storage.ErrBroken)
		})
	}
}

func TestRaftCanStoreOnlyADraft(t *testing.T) {
	t.Parallel()
	n := newNode(t, Config{})
	_, err := n.Create(99, 1, 1, raft.Configuration{}, 1, nil)
	assert.Error(t, err, "version 99 was taken")

	sink, err := n.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, nil)
	require.NoError(t, err)
	_, err = io.WriteString(sink, "../state")
	assert.ErrorIs(t, errors.Join(err, sink.Close()), errNoTicket)
	assert.NoError(t, n.cfg.Storage.Latch.Err())
}

// courier is a transport.Sender without a network.
type courier struct {
	offer  []byte
	files  transport.Files
	change func(data []byte)
}

func carry(t *testing.T, files transport.Files) *courier {
	t.Helper()
	offer, err := files.Offer()
	require.NoError(t, err)
	return &courier{offer: offer, files: files, change: func([]byte) {}}
}

func (c *courier) Offer() []byte { return c.offer }

func (c *courier) Ask(numbers []int) (_ io.Reader, err error) {
	var data bytes.Buffer
	for _, number := range numbers {
		err = errors.Join(err, c.files.Send(&data, number))
	}
	c.change(data.Bytes())
	return &data, err
}

// addTable writes one more table into the closed store in dir.
func addTable(t *testing.T, dir, key string) {
	t.Helper()
	db, err := storage.Open(dir, storage.Options{NoCompactions: true})
	require.NoError(t, err)
	b := db.NewBatch()
	b.Set(storage.Key(0x12, "default", key), []byte("row"))
	require.NoError(t, errors.Join(b.Commit(), db.Close()))
}

// restore makes the store in dir the leader's snapshot, and returns its files.
func (n node) restore(t *testing.T, dir string, index uint64) transport.Files {
	t.Helper()
	d, err := n.Adopt(n.fsm, dir, fsm.Header{})
	require.NoError(t, err)
	r := n.install(t, d, index)
	t.Cleanup(func() { _ = r.Close() })
	files, err := r.Files()
	require.NoError(t, err)
	return files
}

func (n node) install(t *testing.T, d *Draft, index uint64) *Reader {
	t.Helper()
	defer d.Discard()
	id, err := n.commit(d, index)
	require.NoError(t, err)
	r, err := n.open(id)
	require.NoError(t, err)
	require.NoError(t, r.Install(n.fsm))
	return r
}

func TestAFollowerGetsOnlyTheTablesThatItLacks(t *testing.T) {
	t.Parallel()
	var created atomic.Int64
	disk := errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && storage.IsTable(op.Path) {
			created.Add(1)
		}
		return nil
	}))
	leader, follower := newNode(t, Config{NodeID: "n1"}), newNode(t, Config{NodeID: "n2", Storage: storage.Options{FS: disk}})
	scratch := filepath.Join(t.TempDir(), "scratch")
	addTable(t, scratch, "ann")

	ahead, release, err := leader.ShipAhead(scratch)
	require.NoError(t, err)
	require.NoError(t, follower.ReceiveAhead(t.Context(), carry(t, ahead)))
	release()

	for i, key := range []string{"bob", "cy"} { // the first finds its tables in the inbox, the second in the snapshot
		addTable(t, scratch, key)
		index := uint64(10 + i)
		d, err := follower.ReceiveFiles(t.Context(), follower.fsm, carry(t, leader.restore(t, scratch, index)))
		require.NoError(t, err)
		require.NoError(t, follower.install(t, d, index).Close())

		assert.EqualValues(t, i+2, created.Load(), "tables that were written")
		_, want, err := leader.fsm.Checksum()
		require.NoError(t, err)
		_, got, err := follower.fsm.Checksum()
		require.NoError(t, err)
		assert.Equal(t, want, got)
	}
}

func TestABadTransferChangesNothing(t *testing.T) {
	t.Parallel()
	var isFull atomic.Bool
	leader, follower := newNode(t, Config{}), newNode(t, Config{Room: func(uint64) error {
		if isFull.Load() {
			return errors.New("the disk is full")
		}
		return nil
	}})
	scratch := filepath.Join(t.TempDir(), "scratch")
	addTable(t, scratch, "ann")
	files := leader.restore(t, scratch, 10)
	state := follower.fsm.StoreDir()

	replace := func(old, with string) func(*courier) {
		return func(c *courier) { c.offer = []byte(strings.Replace(string(c.offer), old, with, 1)) }
	}
	for _, test := range []struct {
		change func(*courier)
		want   string
	}{
		{func(c *courier) { c.change = func(data []byte) { data[len(data)-20] ^= 1 } }, "OPTIONS"},
		{replace(`"name":"`, `"name":"../`), "is wrong at"},
		{replace(`"feature_level":0`, `"feature_level":99`), "start a newer one"},
		{replace(`"index":0`, `"index":7`), "its header says"},
		{func(*courier) { isFull.Store(true) }, "more bytes"},
	} {
		from := carry(t, files)
		test.change(from)
		_, err := follower.ReceiveFiles(t.Context(), follower.fsm, from)
		assert.ErrorContains(t, err, test.want)
	}

	isFull.Store(false)
	require.NoError(t, follower.ReceiveAhead(t.Context(), carry(t, EmptyShipment())))
	left, err := filepath.Glob(filepath.Join(follower.cfg.Dir, "*", "*"))
	require.NoError(t, err)
	assert.Empty(t, left)
	stores, err := filepath.Glob(filepath.Join(filepath.Dir(state), "db-*"))
	require.NoError(t, err)
	assert.Equal(t, []string{state}, stores)
}

func TestTheScrubGoesOnInTheNextCheckpoint(t *testing.T) {
	t.Parallel()
	n := newNode(t, Config{})
	scratch := filepath.Join(t.TempDir(), "scratch")
	addTable(t, scratch, "ann")
	addTable(t, scratch, "bob")
	take := func(index uint64) string {
		d, err := n.Link(func(dir string) (fsm.Header, error) {
			return fsm.Header{}, storage.LinkStore(storage.Options{}, scratch, dir)
		})
		require.NoError(t, err)
		defer d.Discard()
		require.NoError(t, d.Finish(t.Context(), true))
		id, err := n.commit(d, index)
		require.NoError(t, err)
		return id
	}
	first := take(10)
	copies, err := filepath.Glob(n.path(first, storeDir, "*.sst"))
	require.NoError(t, err)
	require.Len(t, copies, 2)
	raw, err := os.ReadFile(copies[1])
	require.NoError(t, err)
	raw[10] ^= 1
	require.NoError(t, os.WriteFile(copies[1], raw, 0o600))

	var second string
	err = n.Scrub(t.Context(), first, scratch, func(int) {
		if second == "" {
			second = take(11) // it takes over the damaged copy
		}
	})
	require.ErrorIs(t, err, storage.ErrDamaged)
	require.Error(t, n.Damage(second))
	assert.NoError(t, n.Verify(t.Context(), take(12), nil), "the next snapshot has a new copy")
}
