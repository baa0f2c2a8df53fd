package transport_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// longLine delays all answers. It can also hold those of one address, and then break their connections.
type longLine struct {
	held   atomic.Value // an address
	broken chan struct{}
}

type longConn struct {
	net.Conn
	line *longLine
}

func (c longConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	time.Sleep(11 * time.Millisecond)
	if c.line.held.Load() == c.RemoteAddr().String() {
		<-c.line.broken
		return 0, net.ErrClosed
	}
	return n, err
}

// startUnansweringFollower returns a leader that gets no answers from its far follower until breakLine.
func startUnansweringFollower(t *testing.T) (leader, follower *bareNode, breakLine func()) {
	line := &longLine{broken: make(chan struct{})}
	leader, _, follower = startBareNodes(t, func(cfg *transport.Config) {
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
			return longConn{c, line}, err
		}
	})
	for range 8 { // the leader learns the distance
		leader.commitAt(t, follower)
	}
	line.held.Store(string(follower.trans.LocalAddr()))
	breakLine = sync.OnceFunc(func() {
		line.held.Store("")
		close(line.broken)
	})
	t.Cleanup(breakLine)
	return leader, follower, breakLine
}

func (n *bareNode) commitAt(t *testing.T, follower *bareNode) {
	t.Helper()
	index := n.commitEntry(t)
	n.trans.AnnounceCommit(follower.id, index)
	follower.awaitCommit(t, index)
}

func (n *bareNode) awaitCatchUp(t *testing.T, follower *bareNode) {
	t.Helper()
	missed := n.LastIndex()
	testwait.Until(t, "the missed entries", func() bool {
		n.commitEntry(t) // no timer makes raft try again
		return follower.LastIndex() >= missed
	})
}

func TestAFarFollowerGetsEntriesAndCommitsBeforeItsAnswersArrive(t *testing.T) {
	t.Parallel()
	leader, follower, _ := startUnansweringFollower(t)
	for range 3 {
		leader.commitAt(t, follower)
	}
}

// Raft v1.7's own pipeline deadlocks here.
func TestAFarFollowerCatchesUpAfterAFullPipelineBreaks(t *testing.T) {
	t.Parallel()
	leader, follower, breakLine := startUnansweringFollower(t)
	for range 50 {
		leader.commitEntry(t)
	}
	breakLine()
	leader.commitEntry(t)
	leader.awaitCatchUp(t, follower)
}

func TestALargeBacklogIsSentInParts(t *testing.T) {
	t.Parallel()
	leader, _, follower := startBareNodes(t)
	follower.full.Store(true)
	for range 3 {
		require.NoError(t, leader.Apply(make([]byte, 900<<10), wait).Error())
	}
	follower.full.Store(false)
	leader.awaitCatchUp(t, follower)
}
