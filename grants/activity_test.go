package grants

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestActivityIsBounded(t *testing.T) {
	t.Parallel()
	var a Activity
	report := func(tenant, id string) *ActivityReport {
		return a.Report(&ActivityQuery{Tenant: tenant, Agents: []AgentKey{{ID: id}}, Recent: true})
	}
	const agents = 2 * maxActivityBytes / 512
	for i := range int64(agents) {
		for _, id := range []string{fmt.Sprint(i), "busy"} {
			a.add(activityKey{"acme", AgentKey{ID: id}}, &IssuedToken{At: i, ClientID: id})
		}
	}
	assert.LessOrEqual(t, a.bytes, maxActivityBytes)
	require.LessOrEqual(t, len(a.agents), agents/2)
	assert.Empty(t, report("acme", "0").Recent)
	busy := report("acme", "busy")
	require.Len(t, busy.Recent, maxRecentTokens)
	assert.EqualValues(t, agents-1, busy.Recent[0].At)
	assert.EqualValues(t, agents-1, busy.Last["busy"].At)
	assert.Empty(t, report("globex", "busy").Recent, "another tenant sees the tokens")
}

func TestTokensOfOneMillisecondAreListedNewestFirst(t *testing.T) {
	t.Parallel()
	var a Activity
	agents := []AgentKey{{ID: "one"}, {ID: "two"}}
	for i, id := range []string{"b", "d", "a", "c"} {
		a.add(activityKey{"acme", agents[i%2]}, &IssuedToken{At: 1, ID: id})
	}

	var got []string
	for _, token := range a.Report(&ActivityQuery{Tenant: "acme", Agents: agents, Recent: true}).Recent {
		got = append(got, token.ID)
	}
	assert.Equal(t, []string{"c", "a", "d", "b"}, got)
}
