package fsm

import (
	"bytes"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

// unreadableAPI is a node that has stored the API "orders", and a way to keep it from reading that.
type unreadableAPI struct {
	*testNode
	fail  func()
	cause string // part of the error
}

// withUnreadableAPI runs a test once on a disk that fails, and once with a damaged row, after which other reads and writes still work.
func withUnreadableAPI(t *testing.T, test func(*testing.T, unreadableAPI)) {
	open := func(t *testing.T, fs vfs.FS) *testNode {
		o := smallStoreOptions()
		o.FS = fs
		o.Latch = storage.NewLatch(nil) // so that only the state machine can halt the node
		n := openNodeIn(t, t.TempDir(), o)
		n.must(bootstrap())
		n.must(&command.PutAPI{Api: &state.API{Tenant: "default", Name: "orders"}})
		return n
	}

	t.Run("failing disk", func(t *testing.T) {
		t.Parallel()
		faults := &errorfs.Toggle{Injector: errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ".sst") {
				return syscall.EIO
			}
			return nil
		})}
		n := open(t, errorfs.Wrap(vfs.NewMem(), faults))
		t.Cleanup(func() { n.haltOnce(storage.ErrBroken) }) // its lookups cannot be checked

		test(t, unreadableAPI{n, func() {
			require.NoError(t, n.Flush())
			faults.On()
		}, syscall.EIO.Error()})
	})

	t.Run("damaged row", func(t *testing.T) {
		t.Parallel()
		n := open(t, vfs.NewMem())
		t.Cleanup(func() { n.haltOnce(storage.ErrDamaged) })

		test(t, unreadableAPI{n, func() {
			b := n.db.NewBatch()
			defer b.Close()
			b.Set(storage.Key(tableOf(&state.API{}).Number, "default", "orders"), []byte{0xff})
			require.NoError(t, b.Commit())
		}, "can't be read"})
	})
}

func TestFailedReadHaltsTheNodeAndAppliesNothingOfTheEntry(t *testing.T) {
	t.Parallel()
	withUnreadableAPI(t, func(t *testing.T, n unreadableAPI) {
		first := mustEncode(t, &command.PutClient{Client: client("app")}, key("first"), [8]byte{}, false)
		second := mustEncode(t, &command.DeleteAPI{Tenant: "default", Name: "orders"}, key("second"), [8]byte{}, false)
		n.fail()

		assert.Nil(t, n.Apply(n.index+1, 1, entry(n.header(), first, second)))

		var halt *EntryError
		require.ErrorAs(t, n.haltedBy(), &halt)
		assert.Equal(t, n.index+1, halt.Index)
		assert.ErrorContains(t, halt, n.cause)
		assert.NotContains(t, halt.Error(), "panic")
		assert.Equal(t, n.index, n.View().Index())
		assert.Empty(t, n.View().ListClients("default", "", 1))
	})
}

func TestFailedReadThroughTheViewOfABatchAborts(t *testing.T) {
	t.Parallel()
	withUnreadableAPI(t, func(t *testing.T, n unreadableAPI) {
		n.fail()
		readAsARuleDoes := func() (err error) {
			b := state.NewBatch(n.View())
			defer b.Close()
			defer state.CatchAbort(&err)
			_, _ = b.View.API("default", "orders")
			return nil
		}

		assert.ErrorContains(t, readAsARuleDoes(), n.cause)
	})
}

func TestFailedReadFailsADryRun(t *testing.T) {
	t.Parallel()
	withUnreadableAPI(t, func(t *testing.T, n unreadableAPI) {
		n.fail()

		fork, snapshot, err := n.View().Fork()
		if err == nil { // a failing disk may not get this far
			defer snapshot.Close()
			_, _, err = ApplyToFork(fork, &command.DeleteAPI{Tenant: "default", Name: "orders"}, key("dry"), n.now)
		}

		assert.ErrorContains(t, err, n.cause)
		assert.NoError(t, n.haltedBy())
	})
}

func TestFailedReadFailsARestore(t *testing.T) {
	t.Parallel()
	withUnreadableAPI(t, func(t *testing.T, n unreadableAPI) {
		source := newEmptyNode(t) // a snapshot of n would fill its cache
		source.must(bootstrap())
		backup := source.snapshot()
		n.fail()

		var out bytes.Buffer
		scratch := filepath.Join(t.TempDir(), "scratch")
		_, err := PrepareRestore(bytes.NewReader(backup), &out, scratch, smallStoreOptions(), n.plan())

		assert.ErrorContains(t, err, n.cause)
		assert.Zero(t, out.Len())
		assert.NoDirExists(t, scratch)
		assert.NoError(t, n.haltedBy())
	})
}
