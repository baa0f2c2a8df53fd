package main

import (
	"io"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	metrics "github.com/hashicorp/go-metrics/compat"
	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster/logstore"
	"github.com/keyraft/keyraft/internal/net/gossip"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestLibraryMetricsAreExported(t *testing.T) {
	t.Parallel()
	sink := &librarySink{series: map[string]*librarySeries{}}
	for range 3 {
		sink.IncrCounter([]string{"raft", "apply"}, 2)
		sink.SetGauge([]string{"raft", "last-index"}, 7)
		sink.AddSampleWithLabels([]string{"raft", "rpc.time"}, 1.5, []metrics.Label{{Name: "peer_id", Value: "b\xff"}})
	}
	sink.AddSampleWithLabels([]string{"raft", "rpc.time"}, 4, []metrics.Label{{Name: "peer_id", Value: "c"}})
	sink.EmitKey([]string{"nothing"}, 1)

	want := `
# HELP raft_apply Metric reported by raft, raft-boltdb or memberlist.
# TYPE raft_apply counter
raft_apply 6
# HELP raft_last_index Metric reported by raft, raft-boltdb or memberlist.
# TYPE raft_last_index gauge
raft_last_index 7
# HELP raft_rpc_time Metric reported by raft, raft-boltdb or memberlist.
# TYPE raft_rpc_time summary
raft_rpc_time_sum{peer_id="b?"} 4.5
raft_rpc_time_count{peer_id="b?"} 3
raft_rpc_time_sum{peer_id="c"} 4
raft_rpc_time_count{peer_id="c"} 1
`
	reg := prometheus.NewPedanticRegistry()
	require.NoError(t, reg.Register(sink))
	assert.NoError(t, testutil.GatherAndCompare(reg, strings.NewReader(want)))
}

// TestTheRealLibrariesReportToOurSink fails if a library reports through another package than the one that has our sink. Its
// metrics would then vanish without an error.
func TestTheRealLibrariesReportToOurSink(t *testing.T) {
	sink, err := collectLibraryMetrics()
	require.NoError(t, err)
	reg := prometheus.NewRegistry()
	require.NoError(t, reg.Register(sink))
	has := func(name string) bool {
		count, err := testutil.GatherAndCount(reg, name)
		require.NoError(t, err)
		return count > 0
	}
	await := func(name string) { testwait.Until(t, "the metric "+name, func() bool { return has(name) }) }

	node, at, peer := startRaft(t)
	testwait.Until(t, "a leader", func() bool { return node.State() == raft.Leader })
	require.NoError(t, node.Apply([]byte("x"), 0).Error())
	await("raft_apply")
	await("raft_boltdb_storeLogs")

	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("b"), Addr: []byte("b")}
	require.NoError(t, peer.RequestPreVote("a", at, &raft.RequestPreVoteRequest{RPCHeader: header}, &raft.RequestPreVoteResponse{}))
	await("raft_rpc_requestPreVote")
	assert.False(t, has("raft_rpc_requestVote"), "a pre-vote counts as a vote")
	require.NoError(t, peer.RequestVote("a", at, &raft.RequestVoteRequest{RPCHeader: header}, &raft.RequestVoteResponse{}))
	await("raft_rpc_requestVote")

	_, err = startGossip(t, "a").Join([]string{startGossip(t, "b").Addr()})
	require.NoError(t, err)
	await("memberlist_tcp_connect")
}

// startRaft returns the only voter of a cluster, its address, and a transport that reaches it.
func startRaft(t *testing.T) (*raft.Raft, raft.ServerAddress, *raft.InmemTransport) {
	t.Helper()
	store, err := logstore.Open(filepath.Join(t.TempDir(), "raft.db"), logstore.Options{UnsafeNoSync: true})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, store.Close()) })
	at, own := raft.NewInmemTransport("a")
	_, peer := raft.NewInmemTransportWithTimeout("b", testwait.Patience)
	peer.Connect(at, own)

	c := raft.DefaultConfig()
	c.LocalID, c.LogOutput = "a", io.Discard
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = 50*time.Millisecond, 50*time.Millisecond, 50*time.Millisecond
	node, err := raft.NewRaft(c, &raft.MockFSM{}, store.LogStore(), store.StableStore(), raft.NewInmemSnapshotStore(), own)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, node.Shutdown().Error()) })
	require.NoError(t, node.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: at}}}).Error())
	return node, at, peer
}

func startGossip(t *testing.T, name string) *gossip.Pool {
	t.Helper()
	pool, err := gossip.Start(gossip.Config{
		Label: "c1", Name: name, BindAddr: "127.0.0.1:0", Keys: [][]byte{make([]byte, 32)}, Logger: slog.New(slog.DiscardHandler),
		Info: func() member.Info { return member.Info{ID: name, Kind: member.KindNode} },
	})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, pool.Close()) })
	return pool
}
