package cluster_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// tcpLayer is a plain TCP stream layer. The fast path that package transport disables is in raft's own transport.
type tcpLayer struct{ net.Listener }

func (tcpLayer) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(addr), timeout)
}

type noopFSM struct{}

func (noopFSM) Apply(*raft.Log) any                 { return nil }
func (noopFSM) Snapshot() (raft.FSMSnapshot, error) { return nil, io.EOF }
func (noopFSM) Restore(r io.ReadCloser) error       { return r.Close() }

func openTestTransport(t *testing.T) *transport.RaftTransport {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	trans, err := transport.NewRaft(tcpLayer{l}, transport.RaftConfig{})
	require.NoError(t, err)
	return trans
}

// TestDeposedLeaderNeverStoresUnderTheNextTerm sends a heartbeat of term T+1 to a leader of term T during a
// write. The write may be lost. It must not be stored under term T+1, where other nodes may have a different
// entry (hashicorp/raft #695).
func TestDeposedLeaderNeverStoresUnderTheNextTerm(t *testing.T) {
	t.Parallel()
	rounds := 10
	if n, err := strconv.Atoi(os.Getenv("KEYRAFT_SEEDS")); err == nil && n > rounds {
		rounds = n
	}
	for round := range rounds {
		deposeDuringWrite(t, round)
	}
}

func deposeDuringWrite(t *testing.T, round int) {
	t.Helper()
	config := raft.DefaultConfig()
	config.LocalID = "a"
	config.Logger = hclog.NewNullLogger()
	config.HeartbeatTimeout = 100 * time.Millisecond
	config.ElectionTimeout = 100 * time.Millisecond
	config.LeaderLeaseTimeout = 100 * time.Millisecond

	store, snaps, trans, other := raft.NewInmemStore(), raft.NewInmemSnapshotStore(), openTestTransport(t), openTestTransport(t)
	defer func() { _ = other.Close() }()
	err := raft.BootstrapCluster(config, store, store, snaps, trans,
		raft.Configuration{Servers: []raft.Server{{ID: "a", Address: trans.LocalAddr()}}})
	require.NoError(t, err)

	a, err := raft.NewRaft(config, noopFSM{}, store, store, snaps, trans)
	require.NoError(t, err)
	defer func() { _ = a.Shutdown().Error() }()
	testwait.Until(t, "a leader", func() bool { return a.State() == raft.Leader && a.Barrier(0).Error() == nil })

	term := a.CurrentTerm()
	before := a.LastIndex()
	heartbeat := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("b"), Addr: []byte(other.LocalAddr())},
		Term:      term + 1, Leader: []byte(other.LocalAddr()),
	}
	require.NoError(t, other.AppendEntries("a", trans.LocalAddr(), heartbeat, &raft.AppendEntriesResponse{}))
	_ = a.Apply([]byte(fmt.Sprint(round)), 50*time.Millisecond).Error() // lost or refused

	last, err := store.LastIndex()
	require.NoError(t, err)
	for i := before + 1; i <= last; i++ {
		var l raft.Log
		isWrite := store.GetLog(i, &l) == nil && l.Type == raft.LogCommand
		if isWrite && l.Term > term && a.State() != raft.Leader {
			t.Errorf("round %d: the leader of term %d stored a write under term %d", round, term, l.Term)
		}
	}
}
