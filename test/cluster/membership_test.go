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
	if len(acked) == 0 {
		t.Error("no write was acknowledged")
	}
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

// TestJoinsUnderLoad adds and removes nodes under load. They join as non-voters and catch up by snapshot.
// No acknowledged write may be lost.
func TestJoinsUnderLoad(t *testing.T) {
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
			if err := c.AnyNode().Remove(timeoutContext(t, 15*time.Second), name, false); err != nil {
				t.Errorf("remove %s: %v", name, err)
			}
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
	return sendJoinRequestAt(t, c, token, csr, node, command.Level)
}

// sendJoinRequestAt is like sendJoinRequest, for a binary with the given feature level.
func sendJoinRequestAt(t *testing.T, c *testcluster.Cluster, token ca.JoinToken, csr []byte, node string, level int) (refusal string) {
	t.Helper()
	conn, err := transport.DialJoinWith(timeoutContext(t, 10*time.Second), c.Net.Dial, token.Addr, token.Fingerprint)
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	raw, err := json.Marshal(map[string]any{
		"secret": token.Secret[:], "csr": csr, "node_id": node, "non_voter": false, "feature_level": level, "version": "test",
	})
	require.NoError(t, err)
	if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(raw))), raw...)); err != nil {
		t.Fatal(err)
	}
	var size [4]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		t.Fatal(err)
	}
	raw = make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(conn, raw); err != nil {
		t.Fatal(err)
	}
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
		if refusal := sendJoinRequest(t, c, token, csr, "m3"); refusal != "" {
			t.Fatal(refusal)
		}
		c.AwaitLeader().Kill() // before it responded to the joining node
		c.AwaitLeader()
		if refusal := sendJoinRequest(t, c, token, csr, "m3"); refusal != "" {
			t.Errorf("the same key pair again: %s", refusal)
		}
		for name, node := range map[string]string{"another key pair": "m3", "another node": "m4"} {
			if refusal := sendJoinRequest(t, c, token, newCSR(t, node), node); !strings.Contains(refusal, "used already") {
				t.Errorf("I3: %s: %q", name, refusal)
			}
		}
	})
}

// TestJoinTokenOnce checks that only one of two concurrent joins with a token succeeds, and none after it
// expires by the cluster clock.
func TestJoinTokenOnce(t *testing.T) {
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
		if in != 1 {
			t.Errorf("I3: one token let %d nodes in", in)
		}

		text, _, err := n1.JoinToken(timeoutContext(t, 5*time.Second), 20*time.Second, false)
		require.NoError(t, err)
		if token, err = ca.ParseJoinToken(text); err != nil {
			t.Fatal(err)
		}
		ahead.add(30 * time.Second)
		mustRevoke(t, n1, "t7") // an entry moves the cluster's clock
		if refusal := sendJoinRequest(t, c, token, newCSR(t, "late"), "late"); !strings.Contains(refusal, "has expired") {
			t.Errorf("after its end: %q", refusal)
		}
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

// TestJoinRefusals checks that each join error says how to fix the problem.
func TestJoinRefusals(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		other := testcluster.Start(t, 1)
		mine, err := ca.ParseJoinToken(c.Nodes()[0].JoinTokenText(false))
		require.NoError(t, err)
		theirs, err := ca.ParseJoinToken(other.Nodes()[0].JoinTokenText(false))
		require.NoError(t, err)
		unknown := mine
		unknown.Secret = theirs.Secret
		elsewhere := theirs
		elsewhere.Addr = mine.Addr
		for name, test := range map[string]struct {
			token ca.JoinToken
			node  string
			want  string
		}{
			"a secret of another cluster": {unknown, "r1", "unknown to this cluster"},
			"a token of another cluster":  {elsewhere, "r2", "fingerprint"},
			"a node id that a member has": {mine, "n1", `"n1" is taken`},
		} {
			_, err := c.TryJoin(test.node, test.token.Encode(), nil)
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("%s: %v", name, err)
			}
		}
		wrong, err := seal.NewKeyring(seal.GenerateKey())
		require.NoError(t, err)
		if _, err := c.TryJoin("r3", mine.Encode(), func(cfg *cluster.Config) { cfg.Keyring = wrong }); err == nil ||
			!strings.Contains(err.Error(), "the joining node seals under key "+wrong.KeyID()+", this cluster under ") {
			t.Errorf("another sealing key: %v", err)
		}
	})
}

// TestWrongSealingKeyAtStart checks that the error names the key IDs and that no data changes.
func TestWrongSealingKeyAtStart(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		n := c.Nodes()[0]
		right := n.Keyring()
		n.Stop()
		wrong, err := seal.NewKeyring(seal.GenerateKey())
		require.NoError(t, err)
		err = n.TryRestartWith(func(cfg *cluster.Config) { cfg.Keyring = wrong })
		if err == nil {
			t.Fatal("it started")
		}
		for _, id := range append(right.KeyIDs(), wrong.KeyIDs()...) {
			if !strings.Contains(err.Error(), id) {
				t.Errorf("the error doesn't name key %s: %v", id, err)
			}
		}
		n.Restart()
		n.AwaitReady()
	})
}

// TestRemovedNodeStaysOut checks that a removed node cannot return with its old data and certificate, even
// if it missed the removal. It must rejoin from an empty folder.
func TestRemovedNodeStaysOut(t *testing.T) {
	t.Parallel()
	for name, away := range map[string]bool{"it has heard": false, "it was cut off": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.Run(t, func(t *testing.T) {
				c := testcluster.Start(t, 4)
				leader, x := c.AwaitLeader(), c.Followers()[0]
				if away {
					c.Net.IsolateNode(x.Name)
				}
				require.NoError(t, leader.Remove(timeoutContext(t, 15*time.Second), x.Name, false))
				if !away {
					select {
					case <-x.Gone:
					case <-time.After(5 * time.Second):
						t.Error("the node was not told")
					}
					if err := x.CheckReady(); !errors.Is(err, cluster.ErrRemoved) {
						t.Errorf("it calls itself %v", err)
					}
				}
				x.Kill()
				c.Net.HealAll()
				term := leader.Status().Term
				err := x.TryRestart()
				if !away {
					if !errors.Is(err, cluster.ErrRemoved) {
						t.Errorf("its start with old data: %v", err)
					}
				} else {
					require.NoError(t, err)
					assertRejectedByAll(t, c, x)
					x.Kill()
				}
				mustRevoke(t, leader, "m4")
				if now := leader.Status(); now.Term != term || now.State != "leader" {
					t.Errorf("the leader was disturbed: %+v", now)
				}
				again, err := c.TryJoin(x.Name, c.Token(false), nil)
				if err != nil {
					t.Fatalf("joining anew: %v", err)
				}
				again.AwaitReady()
				assertRevokedAt(t, again, "m4")
				if away { // the old one with the id of a member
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

// TestARemovedNodeKeepsThatItWasTold checks that a partitioned node that learns of its removal from a peer
// remembers it after a restart, without reaching any peer.
func TestARemovedNodeKeepsThatItWasTold(t *testing.T) {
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
		if err := x.TryRestart(); !errors.Is(err, cluster.ErrRemoved) {
			t.Errorf("its next start: %v", err)
		}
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
			if err == nil || strings.Contains(err.Error(), "unknown to this node") {
				t.Fatalf("%s answers a removed node: %v", n.Name, err)
			}
		}
		if x.CheckReady() == nil {
			t.Fatal("a removed node calls itself ready")
		}
	}
}

// TestLaggingNodeIsNotPromoted checks that a lagging non-voter does not become a voter.
func TestLaggingNodeIsNotPromoted(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var disk diskFaults
		// The disk hangs during 1,100 writes. The default stall limit could halt the node.
		c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 1, LogFault: disk.inject, Storage: storage.Options{Stall: 5 * time.Minute}})
		leader, x := c.Nodes()[0], c.Nodes()[1]
		hang := make(chan struct{})
		disk.set(x.Name, func(op string) error { <-hang; return nil })
		revokeMany(t, leader, "m8", 1100)
		var refused *member.RefusedError
		if err := leader.PromoteNode(timeoutContext(t, 5*time.Second), x.Name); !errors.As(err, &refused) || !strings.Contains(refused.Reason.String(), "entries behind") {
			t.Errorf("promoting a node that is behind: %v", err)
		}
		disk.set("", nil)
		close(hang)
		assertRevokedAt(t, x, "m8-1099")
		if err := leader.PromoteNode(timeoutContext(t, 5*time.Second), x.Name); err != nil {
			t.Errorf("promoting it after it caught up: %v", err)
		}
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
		if err := leader.Remove(timeoutContext(t, 10*time.Second), up.Name, false); !errors.As(err, &refused) || refused.Code != "quorum" {
			t.Errorf("removing the second of three with one down: %v", err)
		}
		refused = nil
		if err := leader.Remove(timeoutContext(t, 10*time.Second), leader.Name, false); !errors.As(err, &refused) || refused.Code != "quorum" {
			t.Errorf("removing the leader with one of three down: %v", err)
		}
		if c.AwaitLeader() != leader {
			t.Error("leadership moved for a removal that was refused")
		}
		if err := leader.Remove(timeoutContext(t, 10*time.Second), down.Name, false); err != nil {
			t.Errorf("removing the one that is down: %v", err)
		}
		mustRevoke(t, up, "quorum")
	})
}
