package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func crossAppRule(name, client string) *state.CrossAppRule {
	return &state.CrossAppRule{
		Tenant: "default", Name: name, ClientId: client, Audience: "https://auth.chat.example", Scopes: []string{"read"}, AllUsers: true,
	}
}

// idJAGRouteCommand returns the command that records a route from the default tenant to the tenant acme.
func idJAGRouteCommand() *command.Consume {
	kind, id, end := state.IDJAGRoute{Provider: "default", Receiver: "acme"}.Row(seconds(300))
	return &command.Consume{Tenant: "default", ValueKind: kind, Id: id, ExpiresAt: end}
}

func TestCrossAppRulesAreIndexedAndLimited(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	expectRules := func(client string, want int) {
		t.Helper()
		rules, err := n.View().CrossAppRulesOf("default", client)
		assert.NoError(t, err)
		assert.Len(t, rules, want, client)
	}
	first := n.must(&command.PutCrossAppRule{Rule: crossAppRule("chat", "a")}).Generation
	n.mustReject(&command.PutCrossAppRule{Rule: crossAppRule("chat", "a")}, command.Exists)
	n.mustReject(&command.PutCrossAppRule{Rule: crossAppRule("other", "")}, command.Invalid)
	n.must(&command.PutCrossAppRule{Rule: crossAppRule("chat", "b"), Expect: first})
	expectRules("a", 0)
	expectRules("b", 1)
	n.mustReject(&command.DeleteCrossAppRule{Tenant: "default", Name: "chat", Expect: first}, command.Stale)
	n.must(&command.DeleteCrossAppRule{Tenant: "default", Name: "chat"})

	var all []command.Command
	for i := range state.MaxCrossAppRules {
		all = append(all, &command.PutCrossAppRule{Rule: crossAppRule(fmt.Sprint(i), "a")})
	}
	n.do(all...)
	expectRules("a", state.MaxCrossAppRules)
	n.mustReject(&command.PutCrossAppRule{Rule: crossAppRule("one more", "a")}, command.NotReady)
}
