package logstore

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// recordingFSM is an FSM that records applied entries.
type recordingFSM struct {
	mu  sync.Mutex
	all [][]byte
}

func (f *recordingFSM) Apply(l *raft.Log) any {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all = append(f.all, bytes.Clone(l.Data))
	return nil
}

func (f *recordingFSM) count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.all)
}

func (f *recordingFSM) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return recordingSnapshot(bytes.Join(f.all, []byte("\n"))), nil
}

func (f *recordingFSM) Restore(r io.ReadCloser) error {
	b, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all = bytes.Split(b, []byte("\n"))
	return r.Close()
}

type recordingSnapshot []byte

func (s recordingSnapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		return err
	}
	return sink.Close()
}

func (recordingSnapshot) Release() {}

type testNode struct {
	raft  *raft.Raft
	store *Store
	fault *faultyEngine
	fsm   *recordingFSM
	fatal *fatalRecorder
	trans *raft.InmemTransport
}

// startCluster runs real raft over this package's stores.
func startCluster(t *testing.T, n int) []*testNode {
	t.Helper()
	var nodes []*testNode
	var members raft.Configuration
	for i := range n {
		addr, trans := raft.NewInmemTransport(raft.ServerAddress(fmt.Sprintf("node%d", i)))
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(addr), Address: addr})
		nodes = append(nodes, &testNode{trans: trans, fsm: new(recordingFSM), fatal: newFatalRecorder()})
	}

	for i, nd := range nodes {
		for _, other := range nodes {
			nd.trans.Connect(other.trans.LocalAddr(), other.trans)
		}

		dir := t.TempDir()
		o := Options{Fatal: nd.fatal.call, Stall: 2 * time.Second, CacheEntries: 8}
		nd.store, nd.fault = openFaulty(t, dir+"/log.db", o)
		snapshots, err := raft.NewFileSnapshotStoreWithLogger(dir, 1, hclog.NewNullLogger())
		require.NoError(t, err)

		c := raft.DefaultConfig()
		c.LocalID = members.Servers[i].ID
		c.Logger = hclog.NewNullLogger()
		c.HeartbeatTimeout = 3 * time.Second
		c.ElectionTimeout = 3 * time.Second
		c.LeaderLeaseTimeout = 3 * time.Second
		c.CommitTimeout = 5 * time.Millisecond
		c.TrailingLogs = 10

		require.NoError(t, raft.BootstrapCluster(c, nd.store.LogStore(), nd.store.StableStore(), snapshots, nd.trans, members))
		nd.raft, err = raft.NewRaft(c, nd.fsm, nd.store.LogStore(), nd.store.StableStore(), snapshots, nd.trans)
		require.NoError(t, err)
		nd.store.halt = time.Hour // a broken node does not exit here, and the others may need several rounds to elect a leader

		t.Cleanup(func() {
			ended := make(chan struct{})
			go func() {
				_ = nd.raft.Shutdown().Error()
				close(ended)
			}()
			// Raft panics if its store closes while it handles a request. Only one that waits for
			// a hung store needs the store to be closed first.
			select {
			case <-ended:
			case <-time.After(2 * time.Second):
			}
			_ = nd.store.Close()
			<-ended
		})
	}
	return nodes
}

func waitForLeader(t *testing.T, nodes []*testNode) (lead *testNode) {
	t.Helper()
	testwait.Until(t, "a leader", func() bool {
		for _, n := range nodes {
			if n.raft.State() == raft.Leader {
				lead = n
				return true
			}
		}
		return false
	})
	return lead
}

// TestRaftRunsOnTheLogStore checks that followers receive and accept entry checksums, and that logs stay contiguous
// after compaction and a user restore.
func TestRaftRunsOnTheLogStore(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		nodes := startCluster(t, 3)
		lead := waitForLeader(t, nodes)

		for i := range 60 {
			require.NoError(t, lead.raft.Apply(fmt.Appendf(nil, "line %d", i), 5*time.Second).Error())
		}
		for _, n := range nodes {
			testwait.Until(t, "all lines everywhere", func() bool { return n.fsm.count() == 60 })
		}

		snap := lead.raft.Snapshot()
		require.NoError(t, snap.Error())
		first, err := lead.store.LogStore().FirstIndex()
		require.NoError(t, err)
		assert.GreaterOrEqual(t, first, uint64(40))

		state := []byte("one\ntwo\nthree")
		meta := &raft.SnapshotMeta{Version: 1, Size: int64(len(state)), Index: 500, Term: 1}
		require.NoError(t, lead.raft.Restore(meta, bytes.NewReader(state), 10*time.Second))
		require.NoError(t, lead.raft.Apply([]byte("four"), 5*time.Second).Error())
		for _, n := range nodes {
			testwait.Until(t, "the restored lines everywhere", func() bool { return n.fsm.count() == 4 })
			first, err1 := n.store.log.FirstIndex()
			last, err2 := n.store.log.LastIndex()
			require.NoError(t, err1, "%d", last)
			require.NoError(t, err2)
			require.Greater(t, first, uint64(500))
			assertLog(t, n.store.log, first, last)
			assert.NoError(t, n.store.Err(), "a sound store was broken")
		}
	})
}

// TestALeaderWithAHungLogIsReplaced checks that the latch stops a leader whose log hangs while its
// heartbeats continue. Disconnecting the node simulates the process exit.
func TestALeaderWithAHungLogIsReplaced(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		nodes := startCluster(t, 3)
		lead := waitForLeader(t, nodes)
		require.NoError(t, lead.raft.Apply([]byte("before"), 5*time.Second).Error())
		release := make(chan struct{})
		lead.fault.set(func(string) error { <-release; return nil }, nil)
		hung := lead.raft.Apply([]byte("hung"), 5*time.Second)
		lead.fatal.wait(t)
		lead.trans.DisconnectAll()
		var rest []*testNode
		for _, n := range nodes {
			if n != lead {
				n.trans.Disconnect(lead.trans.LocalAddr())
				rest = append(rest, n)
			}
		}
		next := waitForLeader(t, rest)
		assert.NoError(t, next.raft.Apply([]byte("after"), 5*time.Second).Error(), "write at the new leader")
		close(release)
		assert.Error(t, hung.Error(), "the leader acknowledged a write that it could not store in time")
	})
}

// TestALeaderWithEIOIsNotElectedAgain checks that the first error disables the store, so the node cannot
// even store a vote for itself.
func TestALeaderWithEIOIsNotElectedAgain(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		nodes := startCluster(t, 3)
		lead := waitForLeader(t, nodes)
		lead.fault.set(func(op string) error {
			if op == "store" {
				return io.ErrUnexpectedEOF
			}
			return nil
		}, nil)

		err := lead.raft.Apply([]byte("lost"), 5*time.Second).Error()
		assert.Error(t, err, "a write that could not be stored was acknowledged")
		lead.fatal.wait(t)
		writes := lead.fault.writes.Load()

		var rest []*testNode
		for _, n := range nodes {
			if n != lead {
				rest = append(rest, n)
			}
		}
		next := waitForLeader(t, rest)
		assert.NoError(t, next.raft.Apply([]byte("after"), 5*time.Second).Error(), "write at the new leader")

		if n := lead.fault.writes.Load(); n != writes {
			t.Errorf("%d writes reached the broken disk", n-writes)
		}
		assert.EqualValues(t, 1, lead.fatal.calls.Load())
	})
}
