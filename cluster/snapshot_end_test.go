package cluster_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster/transport"
)

// TestAnUncommittedEntryAfterTheSnapshotIsReplaced starts a follower with a snapshot up to index 907, and a log
// that holds only an uncommitted entry 908. hashicorp/raft v1.7 alone refuses the next leader's entries for
// ever. The simulation found this with seed 210156.
func TestAnUncommittedEntryAfterTheSnapshotIsReplaced(t *testing.T) {
	t.Parallel()
	trans := openTestTransport(t)
	leader := openTestTransport(t)
	defer func() { _ = leader.Close() }()
	members := raft.Configuration{Servers: []raft.Server{{ID: "a", Address: trans.LocalAddr()}, {ID: "b", Address: leader.LocalAddr()}}}
	snapshots := raft.NewInmemSnapshotStore()
	sink, err := snapshots.Create(raft.SnapshotVersionMax, 907, 26, members, 1, trans)
	require.NoError(t, err)
	require.NoError(t, sink.Close())
	store := raft.NewInmemStore()
	require.NoError(t, store.StoreLog(&raft.Log{Index: 908, Term: 27, Type: raft.LogNoop}))
	config := raft.DefaultConfig()
	config.LocalID = "a"
	config.Logger = hclog.NewNullLogger()
	config.HeartbeatTimeout = time.Hour
	config.ElectionTimeout = time.Hour
	follower, err := raft.NewRaft(config, noopFSM{}, store, store, snapshots, trans)
	require.NoError(t, err)
	defer func() { _ = follower.Shutdown().Error() }()
	trans.Attach(follower)

	for _, tt := range []struct {
		prevIndex, prevTerm uint64
		accepted            bool
		storedTerm          uint64 // of entry 908 afterwards
	}{{907, 25, false, 27}, {906, 26, false, 27}, {907, 26, true, 28}} {
		var response raft.AppendEntriesResponse
		require.NoError(t, leader.AppendEntries("a", trans.LocalAddr(), &raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("b"), Addr: []byte(leader.LocalAddr())},
			Term:      28, PrevLogEntry: tt.prevIndex, PrevLogTerm: tt.prevTerm,
			Entries: []*raft.Log{{Index: 908, Term: 28, Type: raft.LogNoop}},
		}, &response))
		var stored raft.Log
		require.NoError(t, store.GetLog(908, &stored))
		assert.Equal(t, tt.accepted, response.Success, "after %d in term %d", tt.prevIndex, tt.prevTerm)
		assert.Equal(t, tt.storedTerm, stored.Term, "after %d in term %d", tt.prevIndex, tt.prevTerm)
	}
}

// TestAnOlderSnapshotDeletesNoEntry sends a follower a snapshot that ends within its log. hashicorp/raft v1.7 alone installs it, and
// with a monotonic log store deletes the entries that follow.
func TestAnOlderSnapshotDeletesNoEntry(t *testing.T) {
	t.Parallel()
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	trans, err := transport.NewRaft(tcpLayer{l}, transport.RaftConfig{Log: store})
	require.NoError(t, err)
	leader := openTestTransport(t)
	defer func() { _ = leader.Close() }()
	members := raft.Configuration{Servers: []raft.Server{{ID: "a", Address: trans.LocalAddr()}, {ID: "b", Address: leader.LocalAddr()}}}
	config := raft.DefaultConfig()
	config.LocalID = "a"
	config.Logger = hclog.NewNullLogger()
	config.HeartbeatTimeout = time.Hour
	config.ElectionTimeout = time.Hour
	require.NoError(t, raft.BootstrapCluster(config, store, store, snapshots, trans, members))
	require.NoError(t, store.StoreLogs([]*raft.Log{{Index: 2, Term: 1, Type: raft.LogNoop}, {Index: 3, Term: 1, Type: raft.LogNoop}}))
	follower, err := raft.NewRaft(config, noopFSM{}, store, store, snapshots, trans)
	require.NoError(t, err)
	defer func() { _ = follower.Shutdown().Error() }()
	trans.Attach(follower)

	for _, tt := range []struct{ index, installed int }{{2, 0}, {4, 1}} {
		var response raft.InstallSnapshotResponse
		require.NoError(t, leader.InstallSnapshot("a", trans.LocalAddr(), &raft.InstallSnapshotRequest{
			RPCHeader:       raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("b"), Addr: []byte(leader.LocalAddr())},
			SnapshotVersion: raft.SnapshotVersionMax, Term: 1, LastLogIndex: uint64(tt.index), LastLogTerm: 1, Size: 3,
			Configuration: raft.EncodeConfiguration(members), ConfigurationIndex: 1,
		}, &response, strings.NewReader("abc")))
		assert.True(t, response.Success, "up to %d", tt.index)
		installed, err := snapshots.List()
		require.NoError(t, err)
		assert.Len(t, installed, tt.installed, "up to %d", tt.index)
	}
}
