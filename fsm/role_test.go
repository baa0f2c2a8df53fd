package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// TestARoleInUseStays checks that a role in use can only be deleted by force. It leaves its groups, and
// nothing new can name it.
func TestARoleInUseStays(t *testing.T) {
	t.Parallel()
	n := newNodeWithScopes(t)
	n.mustReject(&command.DeleteRole{Tenant: "default", Name: "clerk"}, command.Conflict)
	read := n.View().Scope("default", "read")
	n.must(&command.PutScope{Scope: testScope("read"), Expect: read.GetGeneration()})
	n.mustReject(&command.DeleteRole{Tenant: "default", Name: "clerk"}, command.Conflict) // the group
	n.must(&command.DeleteRole{Tenant: "default", Name: "clerk", Force: true})
	assert.Empty(t, n.View().Group("default", "staff").GetRoles())
	closed := testScope("closed")
	closed.Roles = []string{"clerk"}
	n.mustReject(&command.PutScope{Scope: closed}, command.Invalid)
	n.mustReject(&command.PutGroup{Group: &state.Group{Tenant: "default", Name: "g", Roles: []string{"clerk"}}}, command.Invalid)
	n.must(&command.DeleteGroup{Tenant: "default", Name: "staff"})
	n.mustReject(&command.DeleteGroup{Tenant: "default", Name: "staff"}, command.NotFound)
}

func TestAtLevel1ADeletedRoleStaysInItsGroups(t *testing.T) {
	t.Parallel()
	n := newNodeAtLevel(t, 1)
	n.addRole("clerk")
	n.must(&command.PutGroup{Group: &state.Group{Tenant: "default", Name: "staff", Roles: []string{"clerk"}}})
	n.must(&command.DeleteRole{Tenant: "default", Name: "clerk", Force: true})
	assert.Equal(t, []string{"clerk"}, n.View().Group("default", "staff").GetRoles())
}
