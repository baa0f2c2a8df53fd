package cluster_test

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// startWriteLoad writes to live nodes until stop is called. stop returns the acknowledged writes.
func startWriteLoad(t *testing.T, c *testcluster.Cluster) (stop func() []string) {
	t.Helper()
	end := make(chan struct{})
	var wg sync.WaitGroup
	var mu sync.Mutex
	var acked []string

	for w := range 3 {
		wg.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-end:
					return
				case <-time.After(loopPause):
				}

				nodes := c.Nodes()
				node := nodes[(w+i)%len(nodes)].RunningNode()
				if node == nil {
					continue
				}

				ctx, cancel := ctxFor(5 * time.Second)
				id := fmt.Sprintf("load-%d-%d", w, i)
				r, err := node.Propose(ctx, revocation(id))
				cancel()
				if err == nil && r.Err() == nil {
					mu.Lock()
					acked = append(acked, id)
					mu.Unlock()
				}
			}
		})
	}

	return func() []string {
		close(end)
		wg.Wait()
		return acked
	}
}

// assertWritesKept checks that every acknowledged write is there on every node.
func assertWritesKept(t *testing.T, c *testcluster.Cluster, acked []string) {
	t.Helper()
	assert.NotEmpty(t, acked, "no write was acknowledged")
	c.EqualChecksums()
	for _, n := range c.LiveNodes() {
		v := n.FSM().View()
		for _, id := range acked {
			if !isRevoked(v, id) {
				t.Errorf("I1: %s lost %s", n.Name, id)
			}
		}
	}
}

// TestJoinsUnderLoadLoseNoWrite adds and removes nodes under load. They join as non-voters and catch up by snapshot.
// No acknowledged write may be lost.
func TestJoinsUnderLoadLoseNoWrite(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 1, shortLog)
		stop := startWriteLoad(t, c)
		for i := range 3 {
			name := fmt.Sprintf("m%d", i)
			snapshot(t, c.AwaitLeader()) // the log is compacted, so joining needs a snapshot
			c.JoinNode(name, true)
			c.AwaitVoters(i + 2)
		}
		for _, name := range []string{"m0", "n1"} { // n1 may lead
			assert.NoError(t, c.AnyNode().Remove(timeoutContext(t, 15*time.Second), name, false), "remove %s", name)
			for _, n := range c.LiveNodes() {
				if n.Name == name {
					n.Kill()
				}
			}
		}
		assertWritesKept(t, c, stop())
	})
}

// sendJoinRequest runs the join protocol directly, as another binary would.
func sendJoinRequest(t *testing.T, c *testcluster.Cluster, token ca.JoinToken, csr []byte, node string) (refusal string) {
	t.Helper()
	return sendJoinRequestAt(t, c, token, csr, node, 1, command.Level)
}

// sendJoinRequestAt is like sendJoinRequest, for a binary with the given data format and feature level.
func sendJoinRequestAt(
	t *testing.T, c *testcluster.Cluster, token ca.JoinToken, csr []byte, node string, format, level int,
) (refusal string) {
	t.Helper()
	conn, err := transport.DialJoinWith(timeoutContext(t, 10*time.Second), c.Net.Dial, token.Addr, token.Fingerprint)
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()

	raw, err := json.Marshal(map[string]any{
		"secret": token.Secret[:], "csr": csr, "node_id": node, "non_voter": false, "version": "test",
		"format": format, "feature_level": level,
	})
	require.NoError(t, err)
	_, err = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(raw))), raw...))
	require.NoError(t, err)

	var size [4]byte
	_, err = io.ReadFull(conn, size[:])
	require.NoError(t, err)
	raw = make([]byte, binary.BigEndian.Uint32(size[:]))
	_, err = io.ReadFull(conn, raw)
	require.NoError(t, err)

	var a struct {
		Error string
		Cert  []byte `json:"certificate"`
	}
	require.NoError(t, json.Unmarshal(raw, &a))
	if (a.Error == "") != (len(a.Cert) > 0) {
		t.Fatalf("an answer with error %q and a certificate of %d bytes", a.Error, len(a.Cert))
	}
	return a.Error
}

func newCSR(t *testing.T, node string) []byte {
	t.Helper()
	_, csr, err := ca.NewRequest(node)
	require.NoError(t, err)
	return csr
}

// TestJoinIsIdempotentForOneKeyPair checks that a join can be retried with the same key pair, even at a new
// leader. No other node can use the token.
func TestJoinIsIdempotentForOneKeyPair(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		token, err := ca.ParseJoinToken(c.Followers()[0].JoinTokenText(false))
		require.NoError(t, err)
		csr := newCSR(t, "m3")
		require.Empty(t, sendJoinRequest(t, c, token, csr, "m3"))
		c.AwaitLeader().Kill() // before it responded to the joining node
		c.AwaitLeader()
		assert.Empty(t, sendJoinRequest(t, c, token, csr, "m3"), "the same key pair again")
		for name, node := range map[string]string{"another key pair": "m3", "another node": "m4"} {
			assert.Contains(t, sendJoinRequest(t, c, token, newCSR(t, node), node), "used already", "I3: %s", name)
		}
	})
}

// TestAJoinTokenWorksOnce checks that only one of two concurrent joins with a token succeeds, and none after it
// expires by the cluster clock.
func TestAJoinTokenWorksOnce(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var ahead offsetClock
		c := testcluster.StartWith(t, 1, testcluster.Options{Now: func(string) time.Time { return ahead.now() }})
		n1 := c.Nodes()[0]
		token, err := ca.ParseJoinToken(n1.JoinTokenText(false))
		require.NoError(t, err)
		refusals := make(chan string, 8)
		for i := range cap(refusals) {
			name := fmt.Sprintf("t%d", i)
			csr := newCSR(t, name)
			go func() { refusals <- sendJoinRequest(t, c, token, csr, name) }()
		}
		in := 0
		for range cap(refusals) {
			if r := <-refusals; r == "" {
				in++
			} else if !strings.Contains(r, "used already") {
				t.Errorf("refused with %q", r)
			}
		}
		assert.Equal(t, 1, in, "I3")

		text, _, err := n1.JoinToken(timeoutContext(t, 5*time.Second), 20*time.Second, false)
		require.NoError(t, err)
		token, err = ca.ParseJoinToken(text)
		require.NoError(t, err)
		ahead.add(30 * time.Second)
		mustRevoke(t, n1, "t7") // an entry moves the cluster's clock
		assert.Contains(t, sendJoinRequest(t, c, token, newCSR(t, "late"), "late"), "has expired", "after its end")
	})
}

type offsetClock struct {
	mu sync.Mutex
	by time.Duration
}

func (c *offsetClock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Add(c.by)
}

func (c *offsetClock) add(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.by += d
}

// TestJoinRefusalsSayWhatToDo checks that each join error says how to fix the problem.
func TestJoinRefusalsSayWhatToDo(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		other := testcluster.Start(t, 1)

		ownToken, err := ca.ParseJoinToken(c.Nodes()[0].JoinTokenText(false))
		require.NoError(t, err)
		foreignToken, err := ca.ParseJoinToken(other.Nodes()[0].JoinTokenText(false))
		require.NoError(t, err)
		unknown := ownToken
		unknown.Secret = foreignToken.Secret
		elsewhere := foreignToken
		elsewhere.Addr = ownToken.Addr

		for name, test := range map[string]struct {
			token ca.JoinToken
			node  string
			want  string
		}{
			"a secret of another cluster": {unknown, "r1", "unknown to this cluster"},
			"a token of another cluster":  {elsewhere, "r2", "fingerprint"},
			"a node id that a member has": {ownToken, "n1", `"n1" is taken`},
		} {
			_, err := c.TryJoin(test.node, test.token.Encode(), nil)
			assert.ErrorContains(t, err, test.want, name)
		}

		wrongKeys, err := seal.NewKeyring(seal.GenerateKey())
		require.NoError(t, err)
		_, err = c.TryJoin("r3", ownToken.Encode(), func(cfg *cluster.Config) { cfg.Keyring = wrongKeys })
		assert.ErrorContains(t, err, "the joining node seals under key "+wrongKeys.KeyID()+", this cluster under ", "another sealing key")
	})
}

// TestWrongSealingKeyAtStartChangesNothing checks that the error names the key IDs and that no data changes.
func TestWrongSealingKeyAtStartChangesNothing(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		n := c.Nodes()[0]
		clusterKeys := n.Keyring()
		n.Stop()
		wrongKeys, err := seal.NewKeyring(seal.GenerateKey())
		require.NoError(t, err)
		err = n.TryRestartWith(func(cfg *cluster.Config) { cfg.Keyring = wrongKeys })
		require.Error(t, err, "it started")
		for _, id := range append(clusterKeys.KeyIDs(), wrongKeys.KeyIDs()...) {
			assert.ErrorContains(t, err, id, "the error doesn't name key %s", id)
		}
		n.Restart()
		n.AwaitReady()
	})
}

// TestRemovedNodeStaysOut checks that a removed node cannot return with its old data and certificate, even
// if it missed the removal. It must rejoin from an empty folder.
func TestRemovedNodeStaysOut(t *testing.T) {
	t.Parallel()
	for name, isCutOff := range map[string]bool{"it has heard": false, "it was cut off": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.Run(t, func(t *testing.T) {
				c := testcluster.Start(t, 4)
				leader, x := c.AwaitLeader(), c.Followers()[0]
				if isCutOff {
					c.Net.IsolateNode(x.Name)
				}

				require.NoError(t, leader.Remove(timeoutContext(t, 15*time.Second), x.Name, false))
				if !isCutOff {
					select {
					case <-x.Gone:
					case <-time.After(5 * time.Second):
						t.Error("the node was not told")
					}
					assert.ErrorIs(t, x.CheckReady(), cluster.ErrRemoved)
				}

				x.Kill()
				c.Net.HealAll()
				term := leader.Status().Term
				err := x.TryRestart()
				if !isCutOff {
					assert.ErrorIs(t, err, cluster.ErrRemoved, "its start with old data")
				} else {
					require.NoError(t, err)
					assertRejectedByAll(t, c, x)
					x.Kill()
				}

				mustRevoke(t, leader, "m4")
				now := leader.Status()
				assert.Equal(t, term, now.Term, "the leader was disturbed")
				assert.Equal(t, "leader", now.State, "the leader was disturbed")

				again, err := c.TryJoin(x.Name, c.Token(false), nil)
				require.NoError(t, err, "joining anew")
				again.AwaitReady()
				assertRevokedAt(t, again, "m4")

				if isCutOff { // the old one with the id of a member
					again.Kill()
					switch err := x.TryRestart(); {
					case errors.Is(err, cluster.ErrRemoved): // it has learned of its removal and stored that
					case err != nil:
						t.Fatal(err)
					default:
						assertRejectedByAll(t, c, x)
					}
				}
			})
		})
	}
}

// TestARemovedNodeRemembersItsRemoval checks that a partitioned node that learns of its removal from a peer
// remembers it after a restart, without reaching any peer.
func TestARemovedNodeRemembersItsRemoval(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 4)
		leader, x := c.AwaitLeader(), c.Followers()[0]
		c.Net.IsolateNode(x.Name)
		require.NoError(t, leader.Remove(timeoutContext(t, 15*time.Second), x.Name, false))
		c.Net.HealAll() // its certificate is refused: the log does not reach it any more
		select {
		case <-x.Gone:
		case <-time.After(20 * time.Second):
			t.Fatal("the node was not told")
		}
		x.Kill()
		c.Net.IsolateNode(x.Name)
		assert.ErrorIs(t, x.TryRestart(), cluster.ErrRemoved, "its next start")
	})
}

// assertRejectedByAll checks that no member responds to x and that x does not serve requests.
func assertRejectedByAll(t *testing.T, c *testcluster.Cluster, x *testcluster.Node) {
	t.Helper()
	until := time.Now().Add(time.Second)
	for ; time.Now().Before(until); time.Sleep(loopPause) {
		for _, n := range c.LiveNodes() {
			if n.Name == x.Name {
				continue
			}
			ctx, cancel := ctxFor(200 * time.Millisecond)
			_, err := x.Ask(ctx, n.Name, "anything", nil)
			cancel()
			require.Error(t, err, "%s answers a removed node", n.Name)
			require.NotContains(t, err.Error(), "unknown to this node", "%s answers a removed node", n.Name)
		}
		require.Error(t, x.CheckReady(), "a removed node calls itself ready")
	}
}

// TestLaggingNodeIsNotPromoted checks that a lagging non-voter does not become a voter.
func TestLaggingNodeIsNotPromoted(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var disk diskFaults
		// The disk hangs during 1,100 writes. The default stall limit could halt the node.
		c := testcluster.StartWith(t, 1, testcluster.Options{
			NonVoters: 1, LogFault: disk.inject, Storage: storage.Options{Stall: 5 * time.Minute},
		})
		leader, x := c.Nodes()[0], c.Nodes()[1]
		hang := make(chan struct{})
		disk.set(x.Name, func(op string) error { <-hang; return nil })
		revokeMany(t, leader, "m8", 1100)
		var refused *member.RefusedError
		err := leader.PromoteNode(timeoutContext(t, 5*time.Second), x.Name)
		require.ErrorAs(t, err, &refused, "promoting a node that is behind")
		assert.Contains(t, refused.Reason, "entries behind", "promoting a node that is behind")
		disk.set("", nil)
		close(hang)
		assertRevokedAt(t, x, "m8-1099")
		assert.NoError(t, leader.PromoteNode(timeoutContext(t, 5*time.Second), x.Name), "promoting it after it caught up")
		c.AwaitVoters(2)
		c.EqualChecksums()
	})
}

// TestQuorumIsNotRemoved checks that a removal is rejected if it would leave no reachable majority.
func TestQuorumIsNotRemoved(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		leader, down, up := c.AwaitLeader(), c.Followers()[0], c.Followers()[1]
		down.Kill()
		var refused *member.RefusedError
		err := leader.Remove(timeoutContext(t, 10*time.Second), up.Name, false)
		require.ErrorAs(t, err, &refused, "removing the second of three with one down")
		assert.Equal(t, "quorum", refused.Code, "removing the second of three with one down")
		refused = nil
		err = leader.Remove(timeoutContext(t, 10*time.Second), leader.Name, false)
		require.ErrorAs(t, err, &refused, "removing the leader with one of three down")
		assert.Equal(t, "quorum", refused.Code, "removing the leader with one of three down")
		assert.Same(t, leader, c.AwaitLeader(), "leadership moved for a removal that was refused")
		err = leader.Remove(timeoutContext(t, 10*time.Second), down.Name, false)
		assert.NoError(t, err, "removing the one that is down")
		mustRevoke(t, up, "quorum")
	})
}
