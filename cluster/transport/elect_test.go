package transport_test

import (
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestRaftRunsOnTheTransport checks that three real nodes elect a leader and replicate when heartbeats go through the
// normal queue.
func TestRaftRunsOnTheTransport(t *testing.T) {
	t.Parallel()
	cluster := newCluster(t, "c1")
	var servers []raft.Server
	var trans []*transport.RaftTransport
	for _, node := range []string{"n1", "n2", "n3"} {
		tr, err := transport.NewRaft(listen(t, cluster.config(t, node)).RaftLayer(), transport.RaftConfig{})
		require.NoError(t, err)
		trans = append(trans, tr)
		servers = append(servers, raft.Server{ID: raft.ServerID(node), Address: tr.LocalAddr()})
	}

	var nodes []*raft.Raft
	for i, tr := range trans {
		cfg := raft.DefaultConfig()
		cfg.LocalID = servers[i].ID
		cfg.Logger = hclog.NewNullLogger()
		cfg.NoLegacyTelemetry = true

		store := raft.NewInmemStore()
		r, err := raft.NewRaft(cfg, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), tr)
		require.NoError(t, err)
		t.Cleanup(func() {
			assert.NoError(t, r.Shutdown().Error(), "shutdown")
		})
		require.NoError(t, r.BootstrapCluster(raft.Configuration{Servers: servers}).Error())
		nodes = append(nodes, r)
	}

	leader := func() *raft.Raft {
		for _, r := range nodes {
			if r.State() == raft.Leader {
				return r
			}
		}
		return nil
	}

	testwait.Until(t, "a leader", func() bool { return leader() != nil })
	testwait.Until(t, "a write", func() bool {
		r := leader() // look up again: a slow machine may elect twice
		return r != nil && r.Apply([]byte("x"), wait).Error() == nil
	})

	for _, r := range nodes {
		testwait.Until(t, "the write at every node", func() bool {
			l := leader()
			return l != nil && r.AppliedIndex() >= l.CommitIndex() && l.CommitIndex() > 1
		})
	}

	// Without a write followers hear of their leader by heartbeats alone.
	quiet := time.Now()
	for _, r := range nodes {
		testwait.Until(t, "a heartbeat", func() bool { return r.State() == raft.Leader || r.LastContact().After(quiet) })
	}
}
