package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// tryRevoke reports whether n acknowledges a revocation within the given time.
func tryRevoke(n *testcluster.Node, target string, within time.Duration) bool {
	ctx, cancel := ctxFor(within)
	defer cancel()
	r, err := n.Propose(ctx, revocation(target))
	return err == nil && r.Err() == nil
}

// assertCutOff checks that each node refuses a write and a linearizable read.
func assertCutOff(t *testing.T, nodes ...*testcluster.Node) {
	t.Helper()
	for _, n := range nodes {
		assert.False(t, tryRevoke(n, "cut off "+n.Name, 400*time.Millisecond), "I1: %s acknowledges a write without a majority", n.Name)
		if _, err := n.View(timeoutContext(t, 200*time.Millisecond), state.Linearizable); err == nil {
			t.Errorf("I2: %s answers a linearizable read without a majority", n.Name)
		}
	}
}

// TestOnlyAMajorityCommits splits five voters in two groups, then in five, and then into a ring.
func TestOnlyAMajorityCommits(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 5)
		all := c.Nodes()
		minority, majority := all[:2], all[2:]
		for _, a := range minority {
			for _, b := range majority {
				c.Net.CutBoth(a.Name, b.Name)
			}
		}
		mustRevoke(t, majority[0], "three of five")
		assertCutOff(t, minority...)

		for _, n := range all {
			c.Net.IsolateNode(n.Name)
		}
		assertCutOff(t, all...)

		c.Net.HealAll()
		for i, n := range all { // each node keeps its two neighbours
			c.Net.CutBoth(n.Name, all[(i+2)%len(all)].Name)
		}
		c.WaitFor("a write in the ring", func() bool { return tryRevoke(c.AwaitLeader(), "ring", time.Second) })
		c.Net.HealAll()
		assertWritesKept(t, c, []string{"three of five", "ring"})
	})
}

// TestFlappingLinksLoseNoWrite cuts and heals random links while every node takes writes.
func TestFlappingLinksLoseNoWrite(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 3, testcluster.Options{Heartbeat: quickHeartbeat})
		all := c.Nodes()
		random := rand.New(rand.NewPCG(4, 4))
		mustRevoke(t, all[0], "before")
		acked := []string{"before"}

		for round := range 12 {
			c.Net.CutLink(all[round%3].Name, all[(round+1)%3].Name)
			if round%2 == 0 {
				c.Net.IsolateNode(all[random.IntN(3)].Name)
			}
			for _, n := range all {
				target := fmt.Sprintf("flap-%d-%s", round, n.Name)
				if tryRevoke(n, target, time.Duration(30+random.IntN(270))*time.Millisecond) {
					acked = append(acked, target)
				}
			}
			c.Net.HealAll()
			time.Sleep(time.Duration(random.IntN(200)) * time.Millisecond)
		}

		for _, n := range all {
			mustRevoke(t, n, "after "+n.Name)
		}
		assertWritesKept(t, c, acked)
	})
}

// slowConn delays each write by a random time while delay is set.
type slowConn struct {
	*faketime.Conn
	delay *atomic.Int64 // the longest delay, in nanoseconds
}

func (c slowConn) Write(p []byte) (int, error) {
	if longest := c.delay.Load(); longest > 0 {
		return c.WriteDelayed(p, time.Duration(longest/4+rand.Int64N(longest*3/4)))
	}
	return c.Conn.Write(p)
}

// slowLinks returns a change that sends all requests of a node through a slowConn.
func slowLinks(delay *atomic.Int64) func(*cluster.Config) {
	return func(cfg *cluster.Config) {
		dial := cfg.Dial
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := dial(ctx, addr)
			if err != nil {
				return nil, err
			}
			return slowConn{conn.(*faketime.Conn), delay}, nil
		}
	}
}

// TestSlowLinksLoseNoWrite delays all requests by 50 to 200 ms. TCP turns loss and reordering into such delays.
func TestSlowLinksLoseNoWrite(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var delay atomic.Int64
		c := testcluster.StartWith(t, 3, testcluster.Options{Heartbeat: 2 * time.Second, Change: slowLinks(&delay)})
		delay.Store(int64(200 * time.Millisecond))
		all := c.Nodes()
		for i, n := range all {
			mustRevoke(t, n, "slow "+n.Name)
			assertRevokedAt(t, all[(i+1)%3], "slow "+n.Name)
		}
		delay.Store(0)
		c.EqualChecksums()
	})
}

// TestDeadVotersStayMembers loses two of five voters, and later a third. The two that are left must not have
// become a majority of their own.
func TestDeadVotersStayMembers(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 5)
		dead := c.Followers()[:3]
		dead[0].Kill()
		dead[1].Kill()
		for until := time.Now().Add(3 * time.Second); time.Now().Before(until); time.Sleep(200 * time.Millisecond) {
			mustRevoke(t, dead[2], "three of five")
		}
		dead[2].Kill()
		assertCutOff(t, c.LiveNodes()...)
		for _, n := range dead {
			n.Restart()
		}
		c.AwaitVoters(5)
		assertWritesKept(t, c, []string{"three of five"})
	})
}

// TestANonVoterNeverStands stops the only voter. The non-voter must wait for it.
func TestANonVoterNeverStands(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 1})
		voter, other := c.Nodes()[0], c.Nodes()[1]
		mustRevoke(t, other, "before")
		term := other.Status().Term
		voter.Kill()
		c.WaitFor("the non-voter to give up the leader", func() bool { return !other.HasLeader() })
		assertCutOff(t, other)
		s := other.Status()
		assert.Equal(t, "follower", s.State)
		assert.Equal(t, term, s.Term)
		voter.Restart()
		assertWritesKept(t, c, []string{"before"})
	})
}

// TestTransferRefusesABadTarget names a non-voter and a dead voter as the next leader.
func TestTransferRefusesABadTarget(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 3, testcluster.Options{NonVoters: 1})
		nonVoter := c.Nodes()[3]
		dead := c.Followers()[0]
		dead.Kill()
		for _, target := range []*testcluster.Node{nonVoter, dead} {
			c.WaitFor("the refusal of "+target.Name, func() bool {
				err := c.AwaitLeader().TransferLeader(timeoutContext(t, 5*time.Second), target.Name)
				if err == nil {
					t.Fatalf("the leadership went to %s", target.Name)
				}
				refused, ok := errors.AsType[*member.RefusedError](err)
				return ok && refused.Code == "no_target"
			})
		}
		old := c.AwaitLeader()
		c.WaitFor("a transfer to the healthy voter", func() bool {
			_ = old.TransferLeader(timeoutContext(t, 5*time.Second), "")
			return c.AwaitLeader() != old
		})
		mustRevoke(t, nonVoter, "after")
	})
}

// TestAFollowerSurvivesRapidRestarts kills a follower again and again, right after its start or a moment later.
func TestAFollowerSurvivesRapidRestarts(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 3, testcluster.Options{Trailing: 1})
		victim, writer := c.Followers()[0], c.Followers()[1]
		var acked []string
		for round := range seedCount(20) {
			victim.Kill()
			acked = append(acked, fmt.Sprint("restart-", round))
			mustRevoke(t, writer, acked[round])
			victim.Restart()
			time.Sleep(time.Duration(round%5) * 10 * time.Millisecond)
		}
		assertWritesKept(t, c, acked)
	})
}

// endlessConn ignores all deadlines, so a call to a silent node never ends by itself.
type endlessConn struct{ net.Conn }

func (endlessConn) SetDeadline(time.Time) error      { return nil }
func (endlessConn) SetReadDeadline(time.Time) error  { return nil }
func (endlessConn) SetWriteDeadline(time.Time) error { return nil }

// TestALeaderStopsAlthoughAFollowerIsSilent stops a leader whose calls to a follower hang. The simulation found
// this with the seed 10003.
func TestALeaderStopsAlthoughAFollowerIsSilent(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 3, testcluster.Options{Change: func(cfg *cluster.Config) {
			dial := cfg.Dial
			cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := dial(ctx, addr)
				if err != nil {
					return nil, err
				}
				return endlessConn{conn}, nil
			}
		}})
		defer c.Net.HealAll()
		leader := c.AwaitLeader()
		c.Net.HoldResponses(leader.Name, c.Followers()[0].Name)
		mustRevoke(t, leader, "before the stop")
		leader.Stop()
	})
}
