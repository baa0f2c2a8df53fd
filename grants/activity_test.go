package grants

import (
	"fmt"
	"testing"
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
	if a.bytes > maxActivityBytes || len(a.agents) > agents/2 || len(report("acme", "0").Recent) != 0 {
		t.Errorf("%d bytes for %d agents", a.bytes, len(a.agents))
	}
	if busy := report("acme", "busy"); len(busy.Recent) != maxRecentTokens || busy.Recent[0].At != agents-1 || busy.Last["busy"].At != agents-1 {
		t.Errorf("the busy agent has %d tokens", len(busy.Recent))
	}
	if len(report("globex", "busy").Recent) != 0 {
		t.Error("another tenant sees the tokens")
	}
}
