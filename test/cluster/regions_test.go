package cluster_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// startInRegions starts one voter for each letter, which names its region.
func startInRegions(t *testing.T, letters string, change func(*cluster.Config)) (*testcluster.Cluster, []*testcluster.Node) {
	c := testcluster.StartWith(t, len(letters), testcluster.Options{Change: func(cfg *cluster.Config) {
		cfg.Region = string(letters[cfg.NodeID[1]-'1'])
		change(cfg)
	}})
	return c, c.Nodes()
}

func prefer(regions ...string) func(*cluster.Config) {
	return func(cfg *cluster.Config) { cfg.LeaderRegions = regions }
}

func assertNoElection(t *testing.T, at *testcluster.Node) {
	t.Helper()
	term := at.Status().Term
	time.Sleep(30 * time.Second)
	assert.Equal(t, term, at.Status().Term)
}

func TestTheLeaderReturnsToItsRegion(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c, nodes := startInRegions(t, "abc", prefer("a", "c"))
		nodes[0].Stop()
		require.Equal(t, "n3", c.AwaitLeader().Name, "the second choice takes over at a shutdown")
		time.Sleep(time.Minute) // raft's pause between attempts grows to its limit
		nodes[0].Restart()
		time.Sleep(30 * time.Second)
		assert.Equal(t, "n1", c.AwaitLeader().Name)
		assertNoElection(t, nodes[0])
	})
}

func TestAStoppingLeaderHandsOverWithinItsRegion(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c, nodes := startInRegions(t, "abacb", prefer())
		nodes[0].Stop()
		assert.Equal(t, "n3", c.AwaitLeader().Name)
	})
}

func TestAPreferredVoterThatKeepsCrashingDoesNotLead(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		_, nodes := startInRegions(t, "abc", prefer("c"))
		term := nodes[0].Status().Term
		for range 4 {
			nodes[2].Kill()
			nodes[2].Restart()
			time.Sleep(7 * time.Second)
		}
		assert.Equal(t, term, nodes[0].Status().Term)
	})
}

func TestAPreferredVoterThatCannotWinDoesNotTry(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c, nodes := startInRegions(t, "aabbc", prefer("c"))
		for _, n := range nodes[1:4] {
			c.Net.CutBoth("n5", n.Name)
		}
		assertNoElection(t, nodes[0])
	})
}

func TestNodesThatPreferEachOtherDoNotTransferLeadership(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		_, nodes := startInRegions(t, "abc", func(cfg *cluster.Config) {
			cfg.LeaderRegions = map[string][]string{"a": {"b"}, "b": {"a"}}[cfg.Region]
		})
		assertNoElection(t, nodes[0])
	})
}

func TestALeaderThatResignedIsNotBroughtBack(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c, nodes := startInRegions(t, "abc", prefer("a"))
		c.Net.CutLink("n2", "n1")
		c.Net.CutLink("n3", "n1")
		next := awaitNewLeader(t, nodes[1:]...)
		c.Net.HealAll()
		assertNoElection(t, next)
	})
}

func TestACutOffRegionKeepsItsVotesAndMakesTheOthersCritical(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c, nodes := startInRegions(t, "aabbc", func(cfg *cluster.Config) {
			cfg.DeadVoterTimeout = 5 * time.Second
			cfg.LeaderRegions = []string{"a", "typo"}
		})
		q := nodes[0].ReadQuorum(t.Context())
		assert.Equal(t, []string{}, q.CriticalRegions)
		assert.Contains(t, strings.Join(q.Advice, "\n"), "leader_regions names typo")
		c.Net.IsolateNode("n3")
		c.Net.IsolateNode("n4")
		time.Sleep(15 * time.Second)
		q = nodes[0].ReadQuorum(t.Context())
		assert.Equal(t, 5, q.Voters)
		assert.Equal(t, []string{"a", "c"}, q.CriticalRegions)
		assert.Contains(t, q.Advice, "the loss of region a or c ends the quorum; start or replace n3, n4")
	})
}
