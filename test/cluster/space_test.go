package cluster_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"math"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/cluster/space"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// Free bytes that put a disk at each level of injectedDisks.
const (
	enoughSpace = 1 << 30
	lowSpace    = 300 << 20
	fullSpace   = 100 << 20
	noSpace     = 1 << 20
)

// injectedDisks replaces each node's reading of its free space. Package server tests a real file system.
type injectedDisks struct{ free sync.Map }

func (d *injectedDisks) configure(cfg *cluster.Config) {
	cfg.Reserve = space.Reserve{Low: 512 << 20, Full: 128 << 20}
	cfg.Disk = func(dir string) (size, free uint64, err error) {
		stored, _ := d.free.LoadOrStore(filepath.Base(dir), uint64(enoughSpace))
		return 1 << 40, stored.(uint64), nil
	}
}

func (d *injectedDisks) set(free uint64, nodes ...*testcluster.Node) {
	for _, n := range nodes {
		d.free.Store(n.Name, free)
	}
}

func readMetric(t *testing.T, n *testcluster.Node, name string) float64 {
	t.Helper()
	reg := prometheus.NewRegistry()
	reg.MustRegister(n.NewCollector())
	return value(t, reg, name, "")
}

func awaitWatermarks(t *testing.T, c *testcluster.Cluster, n *testcluster.Node, own, quorum float64) {
	t.Helper()
	c.WaitFor("the watermarks of "+n.Name, func() bool {
		return readMetric(t, n, "keyraft_disk_watermark") == own && readMetric(t, n, "keyraft_disk_quorum_watermark") == quorum
	})
}

// ordinaryWrite returns a command that needs enough disk space.
func ordinaryWrite() command.Command {
	return &command.Consume{Tenant: tenant, ValueKind: "code", Id: rand.Text(), ExpiresAt: time.Now().Unix() + 300}
}

func awaitOrdinaryWrite(t *testing.T, c *testcluster.Cluster, n *testcluster.Node) {
	t.Helper()
	c.WaitFor("a write at "+n.Name, func() bool {
		r, err := n.Propose(t.Context(), ordinaryWrite())
		return err == nil && r.Err() == nil
	})
}

// awaitRefusal waits until n refuses cmd for lack of space. Under load, a node can miss a voter's answer.
func awaitRefusal(t *testing.T, c *testcluster.Cluster, n *testcluster.Node, cmd command.Command, advice string) {
	t.Helper()
	c.WaitFor("a refusal at "+n.Name+" that says "+advice, func() bool {
		_, err := n.Propose(t.Context(), cmd)
		return errors.Is(err, space.ErrNoSpace) && errors.Is(err, command.ErrUnavailable) && strings.Contains(err.Error(), advice)
	})
}

// TestOneFullDiskStopsNoOtherNode takes the leader's disk through all stages and back. The other nodes must go on, and
// the node must return without a restart (I1, I7).
func TestOneFullDiskStopsNoOtherNode(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var disks injectedDisks
		c := testcluster.StartWith(t, 3, testcluster.Options{Change: disks.configure, Trailing: 1})
		n, others := c.AwaitLeader(), c.Followers()

		disks.set(lowSpace, n)
		awaitWatermarks(t, c, n, 1, 0)
		awaitRefusal(t, c, n, ordinaryWrite(), "ask another node")
		awaitNewLeader(t, others...)
		mustRevoke(t, n, "first watermark")
		awaitOrdinaryWrite(t, c, others[0])

		disks.set(fullSpace, n)
		awaitWatermarks(t, c, n, 2, 0)
		awaitRefusal(t, c, n, revocation("refused"), "ask another node")
		mustRevoke(t, others[0], "second watermark")
		assertRevokedAt(t, n, "second watermark") // it still follows, so its JWTs go on
		n.AwaitReady()

		awaitNewLeader(t, others...) // a leader stores entries on any disk
		disks.set(noSpace, n)
		mustRevoke(t, others[0], "no space")
		c.WaitFor("the node to stop serving old data", func() bool {
			_, err := n.View(t.Context(), state.Local)
			return errors.Is(err, cluster.ErrStale)
		})
		for _, other := range others { // the node now needs a snapshot
			mustRevoke(t, other, "more")
			snapshot(t, other)
		}
		v := n.LocalView()
		assert.False(t, isRevoked(v, "no space"), "the node has written on a full disk")
		assert.False(t, isRevoked(v, "refused"), "the node has written on a full disk")

		disks.set(enoughSpace, n)
		assertRevokedAt(t, n, "no space")
		awaitOrdinaryWrite(t, c, n)
		c.EqualChecksums()
	})
}

// TestAMajorityOfFullDisksStopsOnlyWrites fills the disks that a commit needs. All nodes must then refuse writes,
// and must keep a leader and their local reads, which JWTs need.
func TestAMajorityOfFullDisksStopsOnlyWrites(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var disks injectedDisks
		c := testcluster.StartWith(t, 3, testcluster.Options{Change: disks.configure})
		n, others := c.AwaitLeader(), c.Followers()
		var backup bytes.Buffer
		c.WaitFor("a backup", func() bool {
			backup.Reset()
			_, err := n.Backup(t.Context(), &backup)
			return err == nil
		})

		disks.set(lowSpace, others...)
		awaitWatermarks(t, c, n, 0, 1)
		awaitRefusal(t, c, n, ordinaryWrite(), "an operator must free")
		mustRevoke(t, n, "two are low")

		disks.set(fullSpace, c.Nodes()...)
		for _, each := range c.Nodes() {
			awaitWatermarks(t, c, each, 2, 2)
			awaitRefusal(t, c, each, revocation("refused"), "an operator must free")
		}
		_, err := n.Restore(t.Context(), &backup, member.RestoreOptions{})
		assert.ErrorIs(t, err, space.ErrNoSpace, "a restore")
		dead := c.AwaitLeader()
		dead.Kill()
		for _, each := range c.LiveNodes() { // an election still works
			assertRevokedAt(t, each, "two are low")
			each.AwaitReady()
		}

		living := c.LiveNodes()
		disks.set(enoughSpace, living[0])
		disks.set(lowSpace, living[1])
		awaitWatermarks(t, c, living[0], 0, 1) // the dead voter's disk does not count
		disks.set(enoughSpace, living[1])
		awaitOrdinaryWrite(t, c, living[1])
		assert.False(t, isRevoked(living[0].LocalView(), "refused"), "a refused write was applied")
		c.EqualChecksums()
	})
}

// TestASnapshotThatDoesNotFitIsRefused checks that a snapshot never fills the disk, which would stop the node. The
// log then keeps its entries, and the first watermark limits its growth.
func TestASnapshotThatDoesNotFitIsRefused(t *testing.T) {
	t.Parallel()
	atBothLevels(t, func(t *testing.T, level uint32) {
		var disks injectedDisks
		var fillsUp atomic.Bool
		var dir string
		c := testcluster.StartWith(t, 1, testcluster.Options{Level: level, Trailing: 1, Change: func(cfg *cluster.Config) {
			disks.configure(cfg)
			read := cfg.Disk
			dir = cfg.DataDir
			cfg.Disk = func(dir string) (size, free uint64, err error) {
				if begun, _ := filepath.Glob(filepath.Join(dir, "snapshots", "*.tmp")); fillsUp.Load() && len(begun) > 0 {
					return math.MaxInt64, noSpace, nil
				}
				return read(dir)
			}
		}})
		n := c.Nodes()[0]
		revokeMany(t, n, "kept", 3)

		fillsUp.Store(true)
		assert.ErrorContains(t, n.Snapshot(), "too little free space", "the disk fills during the snapshot")

		disks.set(noSpace, n)
		assert.ErrorContains(t, n.Snapshot(), "a snapshot needs about", "the disk is full before the snapshot")
		left, _ := filepath.Glob(filepath.Join(dir, "snapshots", "*"))
		assert.Empty(t, left, "left behind")

		fillsUp.Store(false)
		disks.set(lowSpace, n)
		awaitWatermarks(t, c, n, 1, 1)
		awaitRefusal(t, c, n, ordinaryWrite(), "an operator must free")
		require.NoError(t, n.Snapshot())

		n.Kill()
		n.Restart()
		assertRevokedAt(t, n, "kept-2")
	})
}
