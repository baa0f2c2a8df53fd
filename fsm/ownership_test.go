package fsm

import (
	"strings"
	"testing"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func ownership(name string) *state.Ownership {
	return &state.Ownership{Tenant: "default", Name: name, Owner: "platform", ObjectCreatedAt: 1_700_000_000, Marks: []string{"a"}}
}

func TestAnObjectHasOneOwner(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	first := n.must(&command.PutOwnership{Ownership: ownership("Role/a")}).Generation
	n.mustReject(&command.PutOwnership{Ownership: ownership("Role/a")}, command.Exists)
	n.must(&command.PutOwnership{Ownership: ownership("Role/a"), Expect: first})
	n.mustReject(&command.PutOwnership{Ownership: ownership("Role/a"), Expect: first}, command.Stale)
	n.mustReject(&command.DeleteOwnership{Tenant: "default", Name: "Role/a", Expect: first}, command.Stale)
	n.must(&command.DeleteOwnership{Tenant: "default", Name: "Role/a"})
	n.mustReject(&command.DeleteOwnership{Tenant: "default", Name: "Role/a"}, command.NotFound)

	large := ownership("Role/b")
	large.Marks = []string{strings.Repeat("x", 17<<10)}
	n.mustReject(&command.PutOwnership{Ownership: large}, command.Invalid)
}
