package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func TestOnlyAPauseEndsByItself(t *testing.T) {
	t.Parallel()
	const directory = state.ByProvider + "corp"
	switchOwner := func(n *testNode, author string, isDisabled bool) {
		user, err := n.View().User("default", "u1")
		require.NoError(t, err)
		user.SetDisabledBy(author, isDisabled)
		n.must(&command.PutUser{User: user, Expect: user.GetGeneration(), PauseAgents: isDisabled && author == directory})
	}

	for name, c := range map[string]struct {
		meanwhile func(*testNode)
		running   []string
	}{
		"nothing":                  {func(*testNode) {}, []string{"a", "b", "c", "other"}},
		"a stop":                   {func(n *testNode) { n.must(&command.StopAgent{Tenant: "default", Id: "b"}) }, []string{"a", "other"}},
		"a stop of all her agents": {func(n *testNode) { n.must(&command.StopUserAgents{Tenant: "default", User: "u1"}) }, nil},
		"an administrator's disabling": {func(n *testNode) {
			switchOwner(n, state.ByAdministrator, true)
			switchOwner(n, state.ByAdministrator, false)
		}, nil},
	} {
		n := newAgentNode(t)
		listRunning := func() (ids []string) {
			for _, id := range []string{"a", "b", "c", "other"} {
				if !n.mustGetClient("default", id).GetDisabled() {
					ids = append(ids, id)
				}
			}
			return ids
		}

		switchOwner(n, directory, true)
		assert.Empty(t, listRunning(), name)
		c.meanwhile(n)
		switchOwner(n, directory, false)
		assert.Equal(t, c.running, listRunning(), name)
	}
}
