package cluster_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// TestALeaderWithASlowDiskHandsOver checks that a leader whose disk takes a second for each write hands over by
// itself.
func TestALeaderWithASlowDiskHandsOver(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var disk diskFaults
		c := testcluster.StartWith(t, 3, testcluster.Options{LogFault: disk.inject})
		old, others := c.AwaitLeader(), c.Followers()
		disk.set(old.Name, func(string) error {
			time.Sleep(time.Second)
			return nil
		})
		defer disk.set("", nil)
		c.WaitFor("another node to lead", func() bool {
			_, _ = others[0].Propose(timeoutContext(t, 2*time.Second), revocation("slow")) // the leader needs writes to measure
			return others[0].Status().State == "leader" || others[1].Status().State == "leader"
		})
		mustRevoke(t, others[0], "r6")
	})
}

// TestAnUnreachableLeaderHandsOver blocks connections to the leader, while its own still pass. The
// leader must hand over by itself.
func TestAnUnreachableLeaderHandsOver(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		old, others := c.AwaitLeader(), c.Followers()
		for _, n := range others {
			c.Net.CutLink(n.Name, old.Name)
		}
		awaitNewLeader(t, others...)
		mustRevoke(t, others[0], "r16")
		assertRevokedAt(t, others[1], "r16")
	})
}

// TestForcedRemovalSaysWhatWasProposed removes a living voter by force while another is dead. The
// answer must not claim that nothing changed, and its advice must work.
func TestForcedRemovalSaysWhatWasProposed(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		dead := c.Followers()[0]
		dead.Kill()
		leader, living := c.AwaitLeader(), c.Followers()[0]
		err := leader.Remove(timeoutContext(t, 30*time.Second), living.Name, true)
		var refused *member.RefusedError
		require.ErrorAs(t, err, &refused, "the removal")
		require.Equal(t, "removal_pending", refused.Code, "the removal")
		require.ErrorContains(t, err, "Start the missing voters", "the removal")
		dead.Restart()
		mustRevoke(t, leader, "r18")
	})
}
