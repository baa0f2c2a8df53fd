package cluster_test

import (
	"context"
	"io"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/cluster/logstore"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// TestAVoterJoinsAsANonVoter checks in the log that a new voter joins as a non-voter and is promoted only after
// staying healthy. It must not affect the quorum before catching up.
func TestAVoterJoinsAsANonVoter(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		n1 := c.Nodes()[0]
		for _, n := range c.Nodes() {
			n.Stop()
		}

		s, err := logstore.Open(filepath.Join(n1.Dir, "raft.db"), logstore.Options{})
		require.NoError(t, err)
		defer func() { _ = s.Close() }()
		last, err := s.LogStore().LastIndex()
		require.NoError(t, err)

		entered := map[raft.ServerID]time.Time{}
		votes := map[raft.ServerID]bool{"n1": true}
		for i := uint64(1); i <= last; i++ {
			var l raft.Log
			require.NoError(t, s.LogStore().GetLog(i, &l))
			if l.Type != raft.LogConfiguration {
				continue
			}

			var changed []raft.ServerID
			for _, server := range raft.DecodeConfiguration(l.Data).Servers {
				switch at, known := entered[server.ID]; {
				case votes[server.ID]:
				case server.Suffrage != raft.Voter && !known:
					entered[server.ID] = l.AppendedAt
					changed = append(changed, server.ID)
				case server.Suffrage != raft.Voter:
				case !known:
					t.Errorf("%s votes at once", server.ID)
					fallthrough
				default:
					assert.GreaterOrEqual(t, l.AppendedAt.Sub(at), 300*time.Millisecond, "%s", server.ID)
					votes[server.ID] = true
					changed = append(changed, server.ID)
				}
			}
			assert.LessOrEqual(t, len(changed), 1, "entry %d changes %v at once", i, changed)
		}

		assert.Len(t, votes, 3, "the log holds no way in for %v", votes)
	})
}

// lossyProxy forwards connections to a member. cut closes all open connections.
type lossyProxy struct {
	net.Listener
	mu    sync.Mutex
	conns []net.Conn
	count atomic.Int32
}

func (l *lossyProxy) run(ctx context.Context, network *testcluster.Network, to string) {
	for {
		in, err := l.Accept()
		if err != nil {
			return
		}
		out, err := network.Dial(ctx, to)
		if err != nil {
			_ = in.Close()
			continue
		}
		l.count.Add(1)
		l.mu.Lock()
		l.conns = append(l.conns, in, out)
		l.mu.Unlock()
		go func() { _, _ = io.Copy(out, in); _ = out.Close() }()
		go func() { _, _ = io.Copy(in, out); _ = in.Close() }()
	}
}

func (l *lossyProxy) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.conns {
		_ = c.Close()
	}
	l.conns = nil
}

// TestLostAnswerIsAskedForAgain drops the response to a successful join. A retry with the same key pair and
// token must succeed.
func TestLostAnswerIsAskedForAgain(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var way lossyProxy
		var armed atomic.Bool
		c := testcluster.StartWith(t, 1, testcluster.Options{BeforeApply: func(string, uint64) {
			if armed.Load() && way.count.Load() == 1 { // the entry that lets it in
				way.cut()
			}
		}})
		listener, err := c.Net.Listen(anyPort)
		require.NoError(t, err)
		way.Listener = listener
		t.Cleanup(func() { _ = way.Close(); way.cut() })
		go way.run(t.Context(), c.Net, c.AnyNode().ClusterAddr())
		token, err := ca.ParseJoinToken(c.AnyNode().JoinTokenText(false))
		require.NoError(t, err)
		token.Addr = listener.Addr().String()
		armed.Store(true)
		_, err = c.TryJoin("lost", token.Encode(), nil)
		require.NoError(t, err, "the join whose first answer was lost")
		assert.GreaterOrEqual(t, way.count.Load(), int32(2), "no answer was lost")
		c.AwaitVoters(2)
		c.EqualChecksums()
	})
}

// TestHalfJoinedIDIsFreed checks that the ID of an admitted node that lost its key is reserved only
// briefly.
func TestHalfJoinedIDIsFreed(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var ahead offsetClock
		c := testcluster.StartWith(t, 1, testcluster.Options{Now: func(string) time.Time { return ahead.now() }})
		join := func() string {
			token, err := ca.ParseJoinToken(c.AnyNode().JoinTokenText(false))
			require.NoError(t, err)
			return sendJoinRequest(t, c, token, newCSR(t, "half"), "half")
		}
		require.Empty(t, join())
		assert.Contains(t, join(), "is taken by a member", "another key pair at once")
		ahead.add(30 * time.Second)

		// A caller without a valid token triggers no cleanup.
		spent, err := ca.ParseJoinToken(c.AnyNode().JoinTokenText(false))
		require.NoError(t, err)
		require.Empty(t, sendJoinRequest(t, c, spent, newCSR(t, "other"), "other"))
		unknown := spent
		unknown.Secret = ca.Secret{1}
		text, _, err := c.AnyNode().JoinToken(timeoutContext(t, 5*time.Second), time.Second, false)
		require.NoError(t, err)
		late, err := ca.ParseJoinToken(text)
		require.NoError(t, err)
		ahead.add(5 * time.Second)
		for want, token := range map[string]ca.JoinToken{"is unknown": unknown, "used already": spent, "has expired": late} {
			assert.Contains(t, sendJoinRequest(t, c, token, newCSR(t, "half"), "half"), want, "a token that %s", want)
			row := c.AnyNode().FSM().View().Node("half")
			require.NotNil(t, row, "a token that %s removes a member that is joining", want)
			assert.False(t, row.GetRemoved(), "a token that %s removes a member that is joining", want)
		}
		assert.Empty(t, join(), "another key pair half a minute later")
	})
}

// TestAnOlderReleaseCannotJoin checks that the refusal says what to do, and that the token stays usable.
func TestAnOlderReleaseCannotJoin(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		token, err := ca.ParseJoinToken(c.AnyNode().JoinTokenText(false))
		require.NoError(t, err)
		refusal := sendJoinRequestAt(t, c, token, newCSR(t, "old"), "old", 1, 0)
		assert.Contains(t, refusal, "supports only 0: install the cluster's release", "an older release")
		refusal = sendJoinRequestAt(t, c, token, newCSR(t, "old"), "old", 0, 5)
		assert.Contains(t, refusal, "another data format: install the cluster's release")
		assert.Empty(t, sendJoinRequest(t, c, token, newCSR(t, "old"), "old"), "after its upgrade")
	})
}
