package cluster_test

import (
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestAnUncommittedEntryAfterTheSnapshotIsReplaced starts a follower with a snapshot up to index 907, and a log
// that holds only an uncommitted entry 908. hashicorp/raft v1.8.0 alone refuses the next leader's entries for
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
