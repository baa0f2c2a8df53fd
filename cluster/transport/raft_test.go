package transport_test

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// newHeartbeatRequest returns the empty AppendEntries request that raft uses as a heartbeat.
func newHeartbeatRequest(from raft.ServerAddress) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n1"), Addr: []byte(from)},
		Term:      7,
	}
}

// raftNodes returns three wrapped transports, each with handler set.
func raftNodes(t *testing.T, handler func(raft.RPC)) []*transport.RaftTransport {
	t.Helper()
	cluster := newCluster(t, "c1")
	var all []*transport.RaftTransport
	for _, node := range []string{"n1", "n2", "n3"} {
		trans, err := transport.NewRaft(listen(t, cluster.config(t, node)).RaftLayer(), transport.RaftConfig{Timeout: wait})
		require.NoError(t, err)
		t.Cleanup(func() { _ = trans.Close() })
		raft.Transport(trans).SetHeartbeatHandler(handler) // as raft.NewRaft does
		all = append(all, trans)
	}
	return all
}

// TestHeartbeatsWaitLikeEveryMessage checks that heartbeats do not take raft's fast path.
func TestHeartbeatsWaitLikeEveryMessage(t *testing.T) {
	t.Parallel()
	nodes := raftNodes(t, func(rpc raft.RPC) {
		t.Error("a heartbeat took the fast path")
		rpc.Respond(&raft.AppendEntriesResponse{}, nil)
	})
	for i, from := range nodes {
		to := nodes[(i+1)%len(nodes)]
		answered := make(chan error, 1)
		go func() {
			var got raft.AppendEntriesResponse
			err := from.AppendEntries("x", to.LocalAddr(), newHeartbeatRequest(from.LocalAddr()), &got)
			if err == nil && got.Term != 8 {
				err = errors.New("the answer is not the main loop's")
			}
			answered <- err
		}()

		select {
		case rpc := <-to.Consumer():
			got, ok := rpc.Command.(*raft.AppendEntriesRequest)
			require.True(t, ok, "received %#v", rpc.Command)
			assert.EqualValues(t, 7, got.Term)
			rpc.Respond(&raft.AppendEntriesResponse{Term: 8, Success: true}, nil)
		case err := <-answered:
			t.Fatalf("the heartbeat was answered past the main loop: %v", err)
		case <-time.After(wait):
			t.Fatal("the heartbeat did not arrive")
		}

		err := <-answered
		assert.NoError(t, err)
	}
}

// TestTheLibraryAloneTakesTheFastPath shows that the wrapper is needed. If it fails, the library has changed
// and the ban on the fast path can be reconsidered.
func TestTheLibraryAloneTakesTheFastPath(t *testing.T) {
	t.Parallel()
	cluster := newCluster(t, "c1")
	var bare []*raft.NetworkTransport
	for _, node := range []string{"n1", "n2"} {
		trans := raft.NewNetworkTransport(listen(t, cluster.config(t, node)).RaftLayer(), 1, wait, io.Discard)
		t.Cleanup(func() { _ = trans.Close() })
		bare = append(bare, trans)
	}
	taken := make(chan raft.RPC, 1)
	bare[1].SetHeartbeatHandler(func(rpc raft.RPC) {
		taken <- rpc
		rpc.Respond(&raft.AppendEntriesResponse{Term: 9}, nil)
	})
	var got raft.AppendEntriesResponse
	require.NoError(t, bare[0].AppendEntries("x", bare[1].LocalAddr(), newHeartbeatRequest(bare[0].LocalAddr()), &got))
	require.Len(t, taken, 1, "the bare transport did not use the handler")
	assert.EqualValues(t, 9, got.Term, "the bare transport did not use the handler")
	select {
	case <-bare[1].Consumer():
		t.Error("the bare transport queued the heartbeat too")
	default:
	}
}

// TestOptionalInterfacesSurvive checks that the wrapper passes the type assertions that raft makes on its
// transport.
func TestOptionalInterfacesSurvive(t *testing.T) {
	t.Parallel()
	var trans raft.Transport = raftNodes(t, nil)[0]
	_, ok := trans.(raft.WithPreVote)
	assert.True(t, ok, "raft would turn pre-vote off")
	_, ok = trans.(raft.WithClose)
	assert.True(t, ok, "raft would not close the transport")
}

func TestSnapshotGoesThrough(t *testing.T) {
	t.Parallel()
	nodes := raftNodes(t, nil)
	data := bytes.Repeat([]byte("snapshot"), 100_000)
	received := make(chan []byte, 1)
	go func() {
		rpc := <-nodes[1].Consumer()
		b, err := io.ReadAll(rpc.Reader)
		rpc.Respond(&raft.InstallSnapshotResponse{Success: true}, err)
		received <- b
	}()
	var got raft.InstallSnapshotResponse
	err := nodes[0].InstallSnapshot("x", nodes[1].LocalAddr(), &raft.InstallSnapshotRequest{
		RPCHeader: newHeartbeatRequest(nodes[0].LocalAddr()).RPCHeader, Size: int64(len(data)),
	}, &got, bytes.NewReader(data))
	require.NoError(t, err, "install")
	require.True(t, got.Success, "install")
	assert.True(t, bytes.Equal(<-received, data), "the snapshot changed on its way")
}

// TestASnapshotOnItsWayIsKnown checks the signal that makes a leader keep its log for a follower.
func TestASnapshotOnItsWayIsKnown(t *testing.T) {
	t.Parallel()
	nodes := raftNodes(t, nil)
	for _, accepted := range []bool{false, true} {
		go func() {
			rpc := <-nodes[1].Consumer()
			_, err := io.ReadAll(rpc.Reader) // the request alone can arrive before the sender has begun with the data
			assert.NoError(t, err)
			assert.True(t, nodes[0].HasSentSnapshot(0), "the sender knows of no snapshot while it sends one")
			rpc.Respond(&raft.InstallSnapshotResponse{Success: accepted}, nil)
		}()
		request := &raft.InstallSnapshotRequest{RPCHeader: newHeartbeatRequest(nodes[0].LocalAddr()).RPCHeader, Size: 1}
		data := bytes.NewReader([]byte{1})
		require.NoError(t, nodes[0].InstallSnapshot("x", nodes[1].LocalAddr(), request, &raft.InstallSnapshotResponse{}, data))
		assert.Equal(t, accepted, nodes[0].HasSentSnapshot(time.Hour), "accepted")
		assert.False(t, nodes[0].HasSentSnapshot(0), "accepted")
	}
}

// TestMalformedRaftFramesCloseOnlyTheirConnection checks that a member that sends invalid frames over TLS only
// loses its connection.
func TestMalformedRaftFramesCloseOnlyTheirConnection(t *testing.T) {
	t.Parallel()
	cluster := newCluster(t, "c1")
	server := listen(t, cluster.config(t, "n1"))
	trans, err := transport.NewRaft(server.RaftLayer(), transport.RaftConfig{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = trans.Close() })
	peer := listen(t, cluster.config(t, "n2"))

	for name, frame := range map[string][]byte{
		"an unknown kind of message":   {99, 1, 2, 3},
		"a 4 GiB string":               {0, 0xdb, 0xff, 0xff, 0xff, 0xff, 'a'},
		"a 4 GiB byte string as field": {0, 0x81, 0xa4, 'T', 'e', 'r', 'm', 0xc6, 0xff, 0xff, 0xff, 0xff, 1},
		"a 4 GiB list of entries":      {0, 0x81, 0xa7, 'E', 'n', 't', 'r', 'i', 'e', 's', 0xdd, 0xff, 0xff, 0xff, 0xff, 1},
		"a map of 4 GiB keys":          {1, 0xdf, 0xff, 0xff, 0xff, 0xff},
		"a bomb of nested lists":       append([]byte{2, 0x81, 0xa1, 'x'}, bytes.Repeat([]byte{0x91}, 1<<20)...),
		"half a message":               {0, 0x82, 0xa4},
	} {
		c, err := peer.RaftLayer().Dial(raft.ServerAddress(server.Addr().String()), wait)
		require.NoError(t, err, name)
		require.NoError(t, c.SetDeadline(time.Now().Add(wait)))

		if _, err := c.Write(frame); err != nil && name != "a bomb of nested lists" {
			t.Fatalf("%s: %v", name, err)
		}
		if half, ok := c.(interface{ CloseWrite() error }); ok {
			_ = half.CloseWrite()
		}

		if b, err := io.ReadAll(c); len(b) != 0 {
			t.Errorf("%s: answered with %d bytes (%v)", name, len(b), err)
		} else if err != nil && errors.Is(err, io.ErrNoProgress) {
			t.Errorf("%s: %v", name, err)
		}
		_ = c.Close()
	}

	select {
	case rpc := <-trans.Consumer():
		t.Errorf("rubbish reached raft as %#v", rpc.Command)
	default:
	}
}

func TestNewRaftRefusesABadConfig(t *testing.T) {
	t.Parallel()
	_, err := transport.NewRaft(nil, transport.RaftConfig{})
	assert.Error(t, err, "no stream layer is accepted")
	layer := listen(t, newCluster(t, "c1").config(t, "n1")).RaftLayer()
	for _, n := range []int{-1, 65} {
		_, err := transport.NewRaft(layer, transport.RaftConfig{MaxPool: n})
		assert.Error(t, err, "a pool of %d is accepted", n)
	}
}

// TestHeartbeatsWhileASnapshotIsInstalled checks that the leader's heartbeats get responses while the main
// loop installs a snapshot, including one already queued. Heartbeats from another term or leader must wait.
func TestHeartbeatsWhileASnapshotIsInstalled(t *testing.T) {
	t.Parallel()
	nodes := raftNodes(t, func(raft.RPC) {})
	from, other, to := nodes[0], nodes[1], nodes[2]
	beat := func(sender *raft.NetworkTransport, req *raft.AppendEntriesRequest) <-chan error {
		done := make(chan error, 1)
		go func() { done <- sender.AppendEntries("x", to.LocalAddr(), req, &raft.AppendEntriesResponse{}) }()
		return done
	}

	installed := make(chan error, 1)
	go func() {
		req := &raft.InstallSnapshotRequest{RPCHeader: newHeartbeatRequest(from.LocalAddr()).RPCHeader, Term: 7, Size: 3}
		installed <- from.InstallSnapshot("x", to.LocalAddr(), req, &raft.InstallSnapshotResponse{}, bytes.NewReader([]byte("abc")))
	}()
	snapshot := mustReceiveRPC(t, to)
	_, ok := snapshot.Command.(*raft.InstallSnapshotRequest)
	require.True(t, ok, "received %T", snapshot.Command)

	select {
	case err := <-beat(from.NetworkTransport, newHeartbeatRequest(from.LocalAddr())):
		assert.NoError(t, err, "the leader's heartbeat")
	case <-time.After(wait):
		t.Fatal("the leader's heartbeat waits for the snapshot")
	}

	later := newHeartbeatRequest(from.LocalAddr())
	later.Term = 8
	foreignBeats := []<-chan error{beat(from.NetworkTransport, later), beat(other.NetworkTransport, newHeartbeatRequest(other.LocalAddr()))}
	for range foreignBeats { // they reach the main loop, and only that answers them
		rpc := mustReceiveRPC(t, to)
		_, ok := rpc.Command.(*raft.AppendEntriesRequest)
		assert.True(t, ok, "received %T", rpc.Command)
		rpc.Respond(&raft.AppendEntriesResponse{Term: 9}, nil)
	}
	for _, s := range foreignBeats {
		err := <-s
		assert.NoError(t, err)
	}

	_, err := io.Copy(io.Discard, snapshot.Reader)
	assert.NoError(t, err)
	snapshot.Respond(&raft.InstallSnapshotResponse{Term: 7, Success: true}, nil)
	err = <-installed
	assert.NoError(t, err, "the snapshot")

	after := beat(from.NetworkTransport, newHeartbeatRequest(from.LocalAddr()))
	rpc := mustReceiveRPC(t, to) // as before: through the main loop
	rpc.Respond(&raft.AppendEntriesResponse{Term: 7, Success: true}, nil)
	err = <-after
	assert.NoError(t, err)
}

func mustReceiveRPC(t *testing.T, at *transport.RaftTransport) raft.RPC {
	t.Helper()
	return testwait.Receive(t, "a message", at.Consumer())
}
