package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// TestRemovedNodesHaveALimit adds and removes many nodes, as an autoscaler does. Only the newest
// removals keep their records.
func TestRemovedNodesHaveALimit(t *testing.T) {
	t.Parallel()
	const removals = maxRemovedNodes + 3
	const want = maxRemovedNodes
	n := newBootedNode(t)
	for i := removals; i > 0; i-- { // the order of the IDs differs from the order of the removals
		id := fmt.Sprintf("x%03d", i)
		n.now++
		n.must(&command.PutJoinToken{Hash: digest(id), Token: &state.JoinToken{ExpiresAt: t0 + 60_000}})
		n.must(&command.Join{Hash: digest(id), CaVersion: 1, Node: &state.Node{Id: id, PublicKey: digest(id)}})
		n.must(&command.RemoveNode{Id: id})
	}
	nodes := n.View().Nodes()
	require.Len(t, nodes, want+1)
	assert.Equal(t, "n1", nodes[0].GetId())
	assert.Equal(t, fmt.Sprintf("x%03d", want), nodes[want].GetId())
}
