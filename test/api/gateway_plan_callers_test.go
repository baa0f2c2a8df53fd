package api

import (
	"path"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/plans"
)

func TestAPIKeysShareTheCountOfTheirApplication(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	b.closeLedger()
	app := b.createApp("Shop")
	b.linkAtAcme(app, "PRODUCTION", "shop")
	one := b.subscribe("ledger", object{"application": path.Base(app)})
	withKey := core.Request{APIKey: b.Await(201, "POST", app+"/api-keys", object{}).Field("key"), API: "ledger"}
	b.awaitChanges()
	require.Empty(t, b.reason(withKey))
	assert.Equal(t, 2, b.countAdmitted(b.getAcmeToken("shop")))
	assert.Equal(t, core.QuotaExceeded, b.reason(withKey))

	b.Await(200, "PATCH", one, object{"state": "blocked"})
	b.awaitChanges()
	require.Equal(t, core.SubscriptionBlocked, b.reason(withKey))
	b.awaitUsage(one, plans.Figures{Accepted: 3, Refused: 1, Throttled: 2})
}

func TestAgentSharesItsCountWithItsChildren(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	b.closeLedger()
	parent := b.newAgent("planner", "alice", nil)
	one := b.subscribe("ledger", object{"client_id": "planner"})
	token := parent.startChild().ownToken("resource", ledger)
	b.awaitChanges()
	require.Empty(t, b.reason(core.Request{Token: token, API: "ledger"}))
	assert.Equal(t, 2, b.countAdmitted(parent.ownToken("resource", ledger)))
	b.awaitUsage(one, plans.Figures{Accepted: 3, Throttled: 1})
}

func TestRestoreSetsPlansBackButNotCounts(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	app := b.createApp("Shop")
	b.linkAtAcme(app, "PRODUCTION", "shop")
	one := b.subscribe("ledger", object{"application": path.Base(app)})
	backup := b.takeBackup()
	b.Await(200, "PATCH", "/admin/v1/plans/free", object{"quota": perMonth(2)})
	require.Equal(t, 2, b.countAdmitted(b.getAcmeToken("shop")))
	b.awaitUsage(one, plans.Figures{Accepted: 2, Throttled: 1})
	require.NoError(t, b.node.Counts.Log(t.Context()))
	b.awaitMetric(`keyraft_api_calls_total{api="ledger",result="accepted",tenant="default"} 2`)

	b.restoreBackup(backup, "")
	assert.Equal(t, 1, b.countAdmitted(b.getAcmeToken("shop")))
	assert.EqualValues(t, 3, b.awaitUsage(one, plans.Figures{Accepted: 3, Throttled: 2}).Limits[0].Used)
}
