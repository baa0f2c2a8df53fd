package cluster_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestInterruptedGossipKeyRotation restores the state that a leader leaves when it fails between activating
// the new key and retiring the old key.
func TestInterruptedGossipKeyRotation(t *testing.T) {
	t.Parallel()
	c := testcluster.StartWith(t, 1, testcluster.Options{Gossip: true, Write: testwait.Patience, Staleness: testwait.Patience})
	n := c.AwaitLeader()
	old := n.LocalView().ClusterKeys("gateway-gossip")[0]
	retired := func() bool { return n.LocalView().ClusterKeys("gateway-gossip")[0].GetStatus() == "retired" }
	_, err := n.RotateGossipKey(t.Context(), "gateways")
	require.NoError(t, err)
	c.WaitFor("the rotation", retired)
	want, err := n.GatewayGossipKey()
	require.NoError(t, err)

	result, err := n.Propose(t.Context(), &command.PutClusterKey{Key: old})
	require.NoError(t, err)
	require.NoError(t, result.Err())
	got, err := n.GatewayGossipKey()
	require.NoError(t, err, "gateways do not get the newer active key")
	assert.Equal(t, string(want), string(got), "gateways do not get the newer active key")
	c.WaitFor("the old key to be retired", retired)
}
