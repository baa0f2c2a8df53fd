package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// TestARoleInUseStays checks that a role in use can only be deleted by force. References to it remain, so the
// deletion grants no access.
func TestARoleInUseStays(t *testing.T) {
	t.Parallel()
	n := newNodeWithScopes(t)
	n.mustReject(&command.DeleteRole{Tenant: "default", Name: "clerk"}, command.Conflict)
	read := n.View().Scope("default", "read")
	n.must(&command.PutScope{Scope: testScope("read"), Expect: read.GetGeneration()})
	n.mustReject(&command.DeleteRole{Tenant: "default", Name: "clerk"}, command.Conflict) // the group
	n.must(&command.DeleteRole{Tenant: "default", Name: "clerk", Force: true})
	g := n.View().Group("default", "staff")
	assert.Len(t, g.GetRoles(), 1)
	closed := testScope("closed")
	closed.Roles = []string{"clerk"}
	n.mustReject(&command.PutScope{Scope: closed}, command.Invalid)
	n.mustReject(&command.PutGroup{Group: &state.Group{Tenant: "default", Name: "g", Roles: []string{"clerk"}}}, command.Invalid)
	n.must(&command.DeleteGroup{Tenant: "default", Name: "staff"})
	n.mustReject(&command.DeleteGroup{Tenant: "default", Name: "staff"}, command.NotFound)
}
