package cluster_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

const anyPort = "127.0.0.1:0"

func restartAt(t *testing.T, n *testcluster.Node, addr string) {
	t.Helper()
	require.NoError(t, n.TryRestartWith(func(cfg *cluster.Config) { cfg.BindAddr = addr }))
}

// awaitAddresses waits until the cluster has recorded the address of every running node. A node records its
// address only after the Raft configuration has it.
func awaitAddresses(c *testcluster.Cluster) {
	for _, n := range c.LiveNodes() {
		c.WaitFor("the address of "+n.Name+" in the records", func() bool {
			row := n.LocalView().Node(n.Name)
			return row.GetClusterAddr() == n.ClusterAddr() && n.CheckReady() == nil
		})
	}
}

// TestANodeMayTakeADeadNodesAddress starts n2 at the address of the dead n3. The two running nodes must form a
// quorum, and n3 must be removable.
func TestANodeMayTakeADeadNodesAddress(t *testing.T) {
	skipIfRaceDetector(t)
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		n1, n2, n3 := c.Nodes()[0], c.Nodes()[1], c.Nodes()[2]
		addr := n3.ClusterAddr()
		n3.Kill()
		n2.Kill()
		restartAt(t, n2, addr)
		awaitAddresses(c)
		mustRevoke(t, n2, "r7")
		c.WaitFor("the removal of n3", func() bool {
			_ = n1.Remove(timeoutContext(t, 10*time.Second), n3.Name, false) // refused during an election
			row := n1.LocalView().Node(n3.Name)
			return row.GetRemoved()
		})
		c.EqualChecksums()
	})
}

// TestAddressesChangeAtOnce changes the addresses of several nodes while all nodes are down.
func TestAddressesChangeAtOnce(t *testing.T) {
	skipIfRaceDetector(t)
	t.Parallel()
	for name, takes := range map[string][]int{ // whose address each node takes; nil: a new one
		"two swap":    {0, 2, 1},
		"all rotate":  {1, 2, 0},
		"all are new": nil,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.Run(t, func(t *testing.T) {
				c := testcluster.Start(t, 3)

				var old []string
				for _, n := range c.Nodes() {
					old = append(old, n.ClusterAddr())
					n.Kill()
				}

				for i, n := range c.Nodes() {
					if takes != nil {
						restartAt(t, n, old[takes[i]])
						continue
					}
					restartAt(t, n, anyPort)
					hint := c.Nodes()[0].ClusterAddr() + "\n" // the way out in docs/operate/deploy.md
					require.NoError(t, os.WriteFile(filepath.Join(n.Dir, "peers.txt"), []byte(hint), 0o600))
				}

				awaitAddresses(c)
				c.AwaitVoters(3)
				mustRevoke(t, c.Nodes()[2], "r7")
				c.EqualChecksums()
			})
		})
	}
}

// TestWrongAdvertisedAddressIsExplained starts a node once with a wrong address. The node must say what is wrong,
// and come back with the right address.
func TestWrongAdvertisedAddressIsExplained(t *testing.T) {
	skipIfRaceDetector(t)
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		n := c.Followers()[0]
		realAddr := n.ClusterAddr()
		n.Stop()
		require.NoError(t, n.TryRestartWith(func(cfg *cluster.Config) {
			cfg.BindAddr = anyPort
			cfg.AdvertiseAddr = "127.0.0.1:1"
		}))
		c.WaitFor("the node to name its mistake", func() bool {
			return strings.Contains(n.Status().Reason, "at its advertised address 127.0.0.1:1")
		})
		n.Stop()
		restartAt(t, n, realAddr)
		awaitAddresses(c)
		c.AwaitVoters(3)
	})
}

// logText collects a node's log.
type logText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logText) contains(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), text)
}

// startCopy starts a second process for node n from the folder dir, on another port.
func startCopy(t *testing.T, c *testcluster.Cluster, n *testcluster.Node, dir string) *testcluster.Node {
	t.Helper()
	second, err := c.TryJoin(n.Name, "", func(cfg *cluster.Config) {
		cfg.DataDir = dir
		cfg.Join = nil
	})
	require.NoError(t, err)
	return second
}

// TestCopyOfARunningNodeStops checks that a copy stops, that both processes say why, and that the original
// keeps its place.
func TestCopyOfARunningNodeStops(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		n := c.Followers()[0]
		n.Stop()
		dir := copyFolder(t, n)
		var log logText
		require.NoError(t, n.TryRestartWith(func(cfg *cluster.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) }))
		awaitAddresses(c)
		second := startCopy(t, c, n, dir)
		err := second.AwaitFatal(30 * time.Second)
		assert.ErrorContains(t, err, "runs twice", "the copy stops with")
		assert.ErrorContains(t, err, second.ClusterAddr(), "the copy stops with")
		second.Kill()
		c.WaitFor("the original to log the copy", func() bool { return log.contains("a copy of this node's data folder") })
		mustRevoke(t, n, "r12")
		c.AwaitVoters(3)
	})
}

// TestTheOriginalIsTakenBack lets a copy take a node's place while the node is down. The original must
// name the cause, and return when the copy is gone.
func TestTheOriginalIsTakenBack(t *testing.T) {
	skipIfRaceDetector(t)
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		n := c.Followers()[0]
		n.Stop()
		second := startCopy(t, c, n, copyFolder(t, n))
		awaitAddresses(c)
		n.Restart()
		c.WaitFor("the original to name the copy", func() bool { return strings.Contains(n.Status().Reason, "runs twice") })
		second.Kill()
		awaitAddresses(c)
		mustRevoke(t, n, "r12")
		c.EqualChecksums()
	})
}

// TestElectionsWorkWithoutDNS kills the leader while DNS does not answer. The others must elect a leader, and the
// old leader must come back without DNS.
func TestElectionsWorkWithoutDNS(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var silent atomic.Bool
		c := testcluster.StartWith(t, 3, testcluster.Options{Change: func(cfg *cluster.Config) {
			cfg.AdvertiseAddr = "localhost:0"
			cfg.Lookup = func(ctx context.Context, _ string) ([]string, error) {
				if silent.Load() {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				return []string{"127.0.0.1"}, nil
			}
		}})

		for _, n := range c.Nodes() {
			c.WaitFor(n.Name+" to record both other nodes", func() bool {
				text, _ := os.ReadFile(filepath.Join(n.Dir, "peers.txt"))
				return strings.Count(string(text), "127.0.0.1:") == 2
			})
		}

		old, others := c.AwaitLeader(), c.Followers()
		silent.Store(true)
		old.Kill()
		mustRevoke(t, awaitNewLeader(t, others...), "r17")

		old.Restart()
		old.AwaitReady()
		assertRevokedAt(t, old, "r17")
	})
}

// skipIfRaceDetector skips a test that changes a member's address, if the race detector is on. In raft v1.7,
// updateLastAppended reads the peer's ID without its lock, while an address change writes the same ID again.
func skipIfRaceDetector(t *testing.T) {
	t.Helper()
	if raceDetector {
		t.Skip("raft v1.7 has a data race when a member's address changes; this test runs without -race")
	}
}
