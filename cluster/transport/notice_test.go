package transport_test

import (
	"io"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

type emptyFSM struct{}

func (emptyFSM) Apply(*raft.Log) any                 { return nil }
func (emptyFSM) Snapshot() (raft.FSMSnapshot, error) { return nil, io.EOF }
func (emptyFSM) Restore(r io.ReadCloser) error       { return r.Close() }

// bareNode is a Raft node with an empty state machine.
type bareNode struct {
	*raft.Raft
	id    raft.ServerID
	trans *transport.RaftTransport
	full  atomic.Bool // the node refuses all entries, not only appends of more than 2 MiB
}

// startBareNodes starts a leader, a second voter and a non-voter. Raft's own timers never fire in them. The
// voter's transport has no raft attached, so it ignores notices.
func startBareNodes(t *testing.T, changes ...func(*transport.Config)) (leader, voter, nonVoter *bareNode) {
	t.Helper()
	cluster := newCluster(t, "c1")
	nodes := []*bareNode{{id: "n1"}, {id: "n2"}, {id: "n3"}}
	var members raft.Configuration
	for _, n := range nodes {
		cfg := cluster.config(t, string(n.id))
		for _, change := range changes {
			change(&cfg)
		}

		var err error
		n.trans, err = transport.NewRaft(listen(t, cfg).RaftLayer(), transport.RaftConfig{
			Room: func(size uint64) error {
				if n.full.Load() || size > 2<<20 {
					return io.ErrShortWrite
				}
				return nil
			},
		})
		require.NoError(t, err)
		members.Servers = append(members.Servers, raft.Server{ID: n.id, Address: n.trans.LocalAddr()})
	}
	members.Servers[2].Suffrage = raft.Nonvoter

	for _, n := range nodes {
		c := raft.DefaultConfig()
		c.LocalID = n.id
		c.Logger = hclog.NewNullLogger()
		c.HeartbeatTimeout = time.Hour
		c.ElectionTimeout = time.Hour
		c.LeaderLeaseTimeout = time.Hour
		c.CommitTimeout = time.Hour

		store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		require.NoError(t, raft.BootstrapCluster(c, store, store, snapshots, n.trans, members))
		var err error
		n.Raft, err = raft.NewRaft(c, emptyFSM{}, store, store, snapshots, n.trans)
		require.NoError(t, err)
		t.Cleanup(func() { _ = n.Shutdown().Error() })
	}

	leader, voter, nonVoter = nodes[0], nodes[1], nodes[2]
	leader.trans.Attach(leader.Raft)
	nonVoter.trans.Attach(nonVoter.Raft)

	elect := &raft.TimeoutNowRequest{RPCHeader: newHeartbeatRequest("").RPCHeader}
	require.NoError(t, voter.trans.TimeoutNow(leader.id, leader.trans.LocalAddr(), elect, &raft.TimeoutNowResponse{}))
	testwait.Until(t, "a leader", func() bool { return leader.State() == raft.Leader })
	return leader, voter, nonVoter
}

func (n *bareNode) commitEntry(t *testing.T) uint64 {
	t.Helper()
	f := n.Apply([]byte("entry"), wait)
	require.NoError(t, f.Error())
	return f.Index()
}

func (n *bareNode) awaitCommit(t *testing.T, index uint64) {
	t.Helper()
	testwait.Until(t, "the commit at "+string(n.id), func() bool { return n.CommitIndex() >= index })
}

func TestANoticeBringsTheCommit(t *testing.T) {
	t.Parallel()
	leader, voter, nonVoter := startBareNodes(t)
	index := leader.commitEntry(t)
	for tries := 0; voter.CommitIndex() >= index; tries++ { // raft sometimes sends an empty append
		require.NotEqual(t, 50, tries, "raft itself announces every commit, so notices may no longer be needed")
		index = leader.commitEntry(t)
	}
	leader.trans.AnnounceCommit(voter.id, index)
	voter.awaitCommit(t, index)
	for range 100 { // the non-voter often lacks the entry when the notice is asked for
		index = leader.commitEntry(t)
		leader.trans.AnnounceCommitToAll(index)
		voter.awaitCommit(t, index)
		nonVoter.awaitCommit(t, index)
	}
}

// TestANoticeNeverCommitsAnEntry asks for notices of an entry that only a minority has stored.
func TestANoticeNeverCommitsAnEntry(t *testing.T) {
	t.Parallel()
	leader, voter, nonVoter := startBareNodes(t)
	committed := leader.commitEntry(t)
	voter.full.Store(true)
	leader.Apply([]byte("never committed"), wait)
	testwait.Until(t, "the entry at the non-voter", func() bool { return nonVoter.LastIndex() > committed })
	leader.trans.AnnounceCommitToAll(math.MaxUint64)
	nonVoter.awaitCommit(t, committed)
	require.NoError(t, leader.trans.Close()) // waits for notices that are under way
	time.Sleep(50 * time.Millisecond)        // a wrong notice needs time to take effect
	got := nonVoter.CommitIndex()
	assert.Equal(t, committed, got, "the non-voter has committed up to %d, but the leader only up to %d", got, committed)
}

// TestATermQueryChangesNothing covers both ways of answering: by raft's main loop and by the transport.
func TestATermQueryChangesNothing(t *testing.T) {
	t.Parallel()
	leader, voter, nonVoter := startBareNodes(t)
	index := leader.commitEntry(t)
	leader.trans.AnnounceCommitToAll(index)
	for _, n := range []*bareNode{voter, nonVoter} {
		n.awaitCommit(t, index)
		term, err := leader.trans.QueryTerm(n.id, n.trans.LocalAddr())
		require.NoError(t, err)
		_, id := n.LeaderWithID()
		assert.Equal(t, leader.CurrentTerm(), term, "%s", n.id)
		assert.Equal(t, term, n.CurrentTerm(), "%s", n.id)
		assert.Equal(t, leader.id, id, "%s", n.id)
	}
}
