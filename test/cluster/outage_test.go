package cluster_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

func TestOnlyANodeThatMissesItsRemovalStaysOnReceipts(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 2})
		leader, near, far := c.Nodes()[0], c.Nodes()[1], c.Nodes()[2]
		tenant := &state.Tenant{Id: "acme", Settings: &state.TenantSettings{OutageBound: 60}}
		_, err := leader.Propose(t.Context(), &command.PutTenant{Tenant: tenant})
		require.NoError(t, err)
		c.Net.IsolateNode(far.Name)
		require.NoError(t, leader.Remove(t.Context(), near.Name, false))
		require.NoError(t, leader.Remove(t.Context(), far.Name, false))
		record := leader.LocalView().Cluster()
		require.Len(t, record.GetDepartures(), 1)
		assert.Equal(t, far.Name, record.GetDepartures()[0].GetNode())
		_, _, err = near.AgedView(t.Context())
		assert.ErrorContains(t, err, "removed")
	})
}
