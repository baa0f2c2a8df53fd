package cluster_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestOneFailedWriteStopsTheNode lets one write fail, and all later writes succeed. The node must stop at once and
// acknowledge nothing more. After a restart, it must have every write that it has acknowledged (I1).
//
// It runs on the real clock, because after a failed flush the store pauses while Pebble holds a mutex.
func TestOneFailedWriteStopsTheNode(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		file  string // "": the log
		kind  errorfs.OpKind
		cause syscall.Errno
	}{
		"the disk is full in a log append":    {"", 0, syscall.ENOSPC},
		"the disk is full in a table":         {".sst", errorfs.OpFileWrite, syscall.ENOSPC},
		"the disk is full in the MANIFEST":    {"MANIFEST", errorfs.OpFileWrite, syscall.ENOSPC},
		"the sync of the log fails once":      {"", 0, syscall.EIO},
		"the sync of a table fails once":      {".sst", errorfs.OpFileSyncData, syscall.EIO},
		"the sync of the MANIFEST fails once": {"MANIFEST", errorfs.OpFileSync, syscall.EIO},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			var armed atomic.Bool
			failOnce := func(matches bool) error {
				if matches && armed.CompareAndSwap(true, false) {
					return test.cause
				}
				return nil
			}
			disk := errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
				return failOnce(test.file != "" && op.Kind == test.kind && strings.Contains(op.Path, test.file))
			}))

			n := testcluster.StartWith(t, 1, testcluster.Options{
				Write:    testwait.Patience,
				Storage:  storage.Options{FS: disk, Stall: testwait.Patience},
				LogFault: func(_, op string) error { return failOnce(test.file == "" && op == "store_logs") },
			}).Nodes()[0]
			revokeMany(t, n, "acknowledged", 3)

			armed.Store(true)
			if test.file == "" {
				proposeInBackground(n)
			} else if n.FSM().Flush() == nil {
				t.Error("the flush has succeeded")
			}

			err := n.AwaitFatal(scrubPatience)
			assert.ErrorIs(t, err, test.cause, "the node stops with")
			assert.False(t, armed.Load(), "the node stops with")
			_, err = n.Propose(timeoutContext(t, 100*time.Millisecond), revocation("after the fault"))
			assert.Error(t, err, "the node has acknowledged a write after the fault")

			n.Kill()
			n.Restart()
			for i := range 3 {
				assertRevokedAt(t, n, fmt.Sprint("acknowledged-", i))
			}
		})
	}
}

// TestAPowerLossOnAllNodesLosesNoWrite drops a share of each state's unsynced blocks while the stores flush and
// compact. The log is synced before each answer, so it loses nothing. Every acknowledged write must survive (I1,
// I4).
func TestAPowerLossOnAllNodesLosesNoWrite(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var disks sync.Map
		c := testcluster.StartWith(t, 3, testcluster.Options{Change: func(cfg *cluster.Config) {
			disk, _ := disks.LoadOrStore(cfg.NodeID, vfs.NewCrashableMem())
			cfg.Storage = storage.Options{FS: disk.(*vfs.MemFS), MemTableBytes: 256 << 10}
		}})

		lost := false
		for seed, percent := range []int{0, 50, 100} {
			name := fmt.Sprint("round", seed)
			writeNoise(t, c.AnyNode(), 6)
			last := mustRevoke(t, c.AnyNode(), name)

			for _, n := range c.Nodes() {
				disk, _ := disks.Load(n.Name)
				after := disk.(*vfs.MemFS).CrashClone(vfs.CrashCloneCfg{
					UnsyncedDataPercent: percent, RNG: mathrand.New(mathrand.NewPCG(uint64(seed), 1)),
				})
				disks.Store(n.Name, after)
			}
			for _, n := range c.Nodes() {
				n.Kill()
			}

			for i, n := range c.Nodes() {
				n.Restart()
				lost = lost || i == 0 && n.LocalView().Index() < last.Index // alone, the node cannot replay its log yet
			}

			for _, n := range c.Nodes() {
				assertRevokedAt(t, n, name)
				assertRevokedAt(t, n, "round0")
			}
			c.EqualChecksums()
		}

		assert.True(t, lost, "no power failure has cost the state anything")
	})
}

// newNoise returns a command with about 50 KB of rows that cannot be compressed.
func newNoise() *command.AppendAudit {
	c := &command.AppendAudit{Tenant: tenant}
	for range 50 {
		row := []byte(`{"noise":"`)
		for range 40 {
			row = append(row, rand.Text()...)
		}
		c.Rows = append(c.Rows, append(row, `"}`...))
	}
	return c
}

// writeNoise commits commands from newNoise.
func writeNoise(t *testing.T, n *testcluster.Node, count int) {
	t.Helper()
	for ctx := timeoutContext(t, scrubPatience); count > 0; {
		if r, err := n.Propose(ctx, newNoise()); err == nil && r.Err() == nil {
			count--
		} else if ctx.Err() != nil {
			t.Fatalf("write at %s: %v %v", n.Name, err, r.Err())
		}
	}
}

// TestWritesTimeOutWhileTheStoreStalls holds all flushes while writes go on. Writes must then fail within their timeout
// and not pile up, the metric must show the stall, and no acknowledged write may be lost (I1).
func TestWritesTimeOutWhileTheStoreStalls(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		flushes := newGate()
		disk := errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") {
				flushes.pass()
			}
			return nil
		}))

		c := testcluster.StartWith(t, 1, testcluster.Options{Storage: storage.Options{FS: disk, MemTableBytes: 256 << 10, Stall: time.Hour}})
		n := c.Nodes()[0]
		mustRevoke(t, n, "before")

		flushes.close()
		defer flushes.open()
		acknowledged := uint64(0)
		c.WaitFor("writes to be refused", func() bool {
			r, err := n.Propose(timeoutContext(t, 100*time.Millisecond), newNoise())
			acknowledged = max(acknowledged, r.Index)
			return errors.Is(err, command.ErrUnavailable) && readMetric(t, n, "keyraft_store_write_stalls_total") > 0
		})

		s := n.Status()
		assert.LessOrEqual(t, s.LastIndex, s.AppliedIndex+8, "%d", s.AppliedIndex)

		flushes.open()
		after := mustRevoke(t, n, "after")
		assert.Greater(t, after.Index, acknowledged, "the next write has the index %d, but %d was acknowledged", after.Index, acknowledged)
		assertRevokedAt(t, n, "before")
	})
}
