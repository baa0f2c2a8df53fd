package cluster_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// beforeTimeout is simulated time in which no follower's default heartbeat timeout ends.
const beforeTimeout = 500 * time.Millisecond

// measureFailover lets the leader crash, checks that one election brings writes back, and returns the simulated time that it took.
func measureFailover(t *testing.T, c *testcluster.Cluster, crash func(leader *testcluster.Node)) time.Duration {
	t.Helper()
	leader, writer := c.AwaitLeader(), c.Followers()[0]
	mustRevoke(t, writer, "before")
	term := writer.Status().Term

	began := time.Now()
	crash(leader)
	mustRevoke(t, writer, "after")
	took := time.Since(began)

	assert.Equal(t, term+1, writer.Status().Term)
	assertRevokedAt(t, writer, "before")
	return took
}

func TestACrashedLeaderIsReplacedBeforeAnyTimeout(t *testing.T) {
	t.Parallel()
	for name, voters := range map[string]int{"three voters": 3, "five voters": 5} {
		t.Run(name, func(t *testing.T) {
			faketime.Run(t, func(t *testing.T) {
				c := testcluster.StartWith(t, voters, testcluster.Options{NonVoters: 1})
				assert.Less(t, measureFailover(t, c, (*testcluster.Node).Kill), beforeTimeout)
				c.EqualChecksums()
			})
		})
	}
}

func TestALeaderThatIsBackAtOnceDelaysNoElection(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		restart := func(leader *testcluster.Node) {
			leader.Kill()
			leader.Restart()
		}
		assert.Less(t, measureFailover(t, c, restart), beforeTimeout)
		c.EqualChecksums()
	})
}

// TestTheMostCurrentVoterSucceedsACrashedLeader lets each follower in turn miss the last write.
func TestTheMostCurrentVoterSucceedsACrashedLeader(t *testing.T) {
	t.Parallel()
	for lagging := range 2 {
		faketime.Run(t, func(t *testing.T) {
			c := testcluster.Start(t, 3)
			leader, followers := c.AwaitLeader(), c.Followers()
			current := followers[1-lagging]
			c.Net.CutLink(leader.Name, followers[lagging].Name)
			mustRevoke(t, leader, "last")

			began := time.Now()
			leader.Kill()

			assert.Equal(t, current.Name, awaitNewLeader(t, followers...).Name)
			assert.Less(t, time.Since(began), beforeTimeout)
			assertRevokedAt(t, followers[lagging], "last")
		})
	}
}

// TestAFormerLeaderGetsTheVoteOfARestartedNode covers the dead connections that a former leader still has in its pool.
func TestAFormerLeaderGetsTheVoteOfARestartedNode(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		former, followers := c.AwaitLeader(), c.Followers()
		assert.NoError(t, former.TransferLeader(timeoutContext(t, 5*time.Second), followers[0].Name))
		followers[1].Kill()
		followers[1].Restart()
		c.AwaitVoters(3)
		mustRevoke(t, former, "settled")
		c.EqualChecksums()

		assert.Less(t, measureFailover(t, c, (*testcluster.Node).Kill), beforeTimeout)
		assert.Equal(t, former.Name, c.AwaitLeader().Name)
	})
}

func TestRefusedConnectionsDeposeNoLeaderThatAMajorityHears(t *testing.T) {
	t.Parallel()
	for name, cut := range map[string]func(net *testcluster.Network, leader string, followers []*testcluster.Node){
		"two of five lose the leader": func(net *testcluster.Network, leader string, followers []*testcluster.Node) {
			net.CutBoth(leader, followers[0].Name)
			net.CutBoth(leader, followers[1].Name)
		},
		"its port refuses everybody": func(net *testcluster.Network, leader string, followers []*testcluster.Node) {
			for _, n := range followers {
				net.CutLink(n.Name, leader)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Run(t, func(t *testing.T) {
				c := testcluster.Start(t, 5)
				leader := c.AwaitLeader()
				term := leader.Status().Term

				cut(c.Net, leader.Name, c.Followers())
				time.Sleep(4 * time.Second) // after five, a leader that no majority reaches hands over by itself
				mustRevoke(t, leader, "meanwhile")

				for _, n := range c.Nodes() {
					assert.Equal(t, term, n.Status().Term, "I14: %s", n.Name)
				}
			})
		})
	}
}
