package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func (n *testNode) setOutageBound(bound int64) *state.Tenant {
	old := n.View().Tenant("default")
	next := &state.Tenant{Id: "default", Settings: &state.TenantSettings{OutageBound: bound}}
	n.must(&command.PutTenant{Tenant: next, Expect: old.GetGeneration()})
	t := n.View().Tenant("default")
	return t
}

func TestALoweredOutageBoundCountsUntilItHasRunOut(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.setOutageBound(7200)
	n.setOutageBound(60)
	tenant := n.setOutageBound(0)
	assert.EqualValues(t, 7_200_000, tenant.OutageReach(n.now))
	assert.Zero(t, tenant.OutageReach(n.now+(7200+state.RevocationGrace)*1000))
}

func TestRevocationsAndKeysOutlastTheTokensOfAnOutage(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.setOutageBound(7200)
	tenant := n.setOutageBound(0)
	assert.EqualValues(t, 7200+state.OutageLifetime, state.LongestLifetime(tenant, nil), "how long a retired key stays published")
	for kind, want := range map[string]int64{"subject": seconds(7200 + state.OutageLifetime + state.RevocationGrace), "token": seconds(600)} {
		n.must(&command.Revoke{Tenant: "default", TargetKind: kind, Target: "x", ExpiresAt: seconds(600)})
		row := n.View().Revocation("default", "", kind, "x", 0)
		assert.Equal(t, want, row.ExpiresAt, kind)
	}
}

func TestADepartureOutlivesASuccessorWithTheSameID(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.setOutageBound(60)
	for _, machine := range []string{"cut off", "successor"} {
		n.now++
		n.must(&command.PutJoinToken{Hash: digest(machine), Token: &state.JoinToken{ExpiresAt: t0 + 60_000}})
		n.must(&command.Join{Hash: digest(machine), CaVersion: 1, Node: &state.Node{Id: "n2", PublicKey: digest(machine)}})
		n.must(&command.RemoveNode{Id: "n2"})
	}
	n.must(&command.RemoveNode{Id: "n2", HasStopped: true})
	cluster := n.View().Cluster()
	assert.Len(t, cluster.GetDepartures(), 1)
}

func TestARebuiltClusterKeepsTheOldNodesOnReceipts(t *testing.T) {
	t.Parallel()
	old, rebuilt := newBootedNode(t), newEmptyNode(t)
	old.setOutageBound(60)
	first := bootstrap()
	first.Cluster.Id = "c2"
	rebuilt.must(first)
	rebuilt.restoreWith(t, old.snapshot(), func(p *RestorePlan) { p.Foreign = true })
	cluster := rebuilt.View().Cluster()
	assert.Len(t, cluster.GetDepartures(), 1)
}

func TestATenantThatARestoreRemovesKeepsItsOutageBound(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	backup := n.snapshot()
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme", Settings: &state.TenantSettings{OutageBound: 60}}})
	n.restoreWith(t, backup, func(*RestorePlan) {})
	cluster := n.View().Cluster()
	require.Len(t, cluster.GetRemovedTenants(), 1)
	assert.EqualValues(t, 60_000, cluster.GetRemovedTenants()[0].OutageReach(n.now))
}
