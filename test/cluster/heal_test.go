package cluster_test

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestDeadVotersLoseTheirVotesUntilTheyReturn(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 5, testcluster.Options{Change: func(cfg *cluster.Config) { cfg.DeadVoterTimeout = 10 * time.Second }})
		leader, others := c.AwaitLeader(), c.Followers()
		time.Sleep(10 * time.Second)
		others[0].Kill()
		c.Net.IsolateNode(others[1].Name)
		time.Sleep(8 * time.Second)
		assert.Equal(t, 5, leader.ReadQuorum(t.Context()).Voters, "before the timeout")
		c.WaitFor("three voters", func() bool { return leader.ReadQuorum(t.Context()).Voters == 3 })
		assert.Equal(t, []string{others[0].Name, others[1].Name}, leader.ReadQuorum(t.Context()).Dead)

		others[2].Kill()
		time.Sleep(15 * time.Second)
		mustRevoke(t, leader, "with two of five nodes")
		assert.Equal(t, 3, leader.ReadQuorum(t.Context()).Voters, "three voters remain")

		c.Net.HealAll()
		others[0].Restart()
		others[2].Restart()
		c.AwaitVoters(5)
		c.EqualChecksums()
	})
}

func TestALivingNodeIsNotRemovedAsLost(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		time.Sleep(5 * time.Second)
		for _, n := range c.Nodes() {
			assert.ErrorContains(t, c.Followers()[0].RemoveLost(t.Context(), n.Name), "may still run", n.Name)
		}
	})
}

// TestAReplacementDoesNotUseItsPredecessorsVote stops the replication to a new n1 after the first entries of the log, by
// which n1 is the only voter. It must not elect itself.
func TestAReplacementDoesNotUseItsPredecessorsVote(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		old := c.AwaitLeader()
		for range 1100 { // more than one append carries
			mustRevoke(t, old, "filler")
		}
		other := c.JoinNode("n2", true)
		c.JoinNode("n3", true)
		c.AwaitVoters(3)
		old.Kill()
		c.WaitFor("the removal", func() bool { return other.RemoveLost(t.Context(), "n1") == nil })
		var cut sync.Once
		fresh, err := c.TryJoin("n1", c.Token(false), func(cfg *cluster.Config) {
			cfg.LogFault = func(op string) error {
				if op == "store_logs" {
					cut.Do(func() { c.Net.IsolateNode("n1") })
				}
				return nil
			}
		})
		require.NoError(t, err)
		c.WaitFor("the old configuration", func() bool { votes, _ := fresh.VoterStatus(); return votes })
		time.Sleep(5 * time.Second)
		require.Equal(t, "follower", fresh.Status().State)
		c.Net.HealAll()
		c.AwaitVoters(3)
		c.EqualChecksums()

		old.Restart()
		testwait.Receive(t, "the predecessor to learn of its removal", old.Gone)
	})
}
