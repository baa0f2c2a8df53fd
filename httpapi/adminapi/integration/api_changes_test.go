package integration

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

func TestANewVersionSaysThatItIsUnderWay(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/apis", `{"name":"orders"}`)
	for i := range 500 {
		holder := subscription.OfClient(7, fmt.Sprint(i))
		w.mustApply(&command.PutSubscription{
			Subscription: &state.Subscription{Tenant: "default", Api: "orders", Holder: holder, Granted: &state.Terms{}},
		})
	}

	w.mustApply(&command.PutAPI{Api: &state.API{Tenant: "default", Name: "next", Succeeds: "orders", EveryKeyManager: true}})
	assert.Equal(t, true, w.expectJSON(200, "GET", "/admin/v1/apis/next", "")["under_way"])
	require.NoError(t, w.svc.ResumeAPIChanges(t.Context()))
	assert.NotContains(t, w.expectJSON(200, "GET", "/admin/v1/apis/next", ""), "under_way")
}

func TestTheLeaderFinishesADeletionWhoseRequestHasDied(t *testing.T) {
	t.Parallel()
	const orders, receipt = "/admin/v1/apis/orders", "/admin/v1/receipt?timeout=1ms"
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/apis", `{"name":"orders"}`)
	for i := range 500 {
		holder := subscription.OfClient(7, fmt.Sprint(i))
		w.mustApply(&command.PutSubscription{
			Subscription: &state.Subscription{Tenant: "default", Api: "orders", Holder: holder, Granted: &state.Terms{}},
		})
	}

	w.mustApply(&command.DeleteAPI{Tenant: "default", Name: "orders"}) // and none of the batches after it
	assert.Equal(t, false, w.expectJSON(200, "GET", receipt, "")["complete"])
	assert.Equal(t, true, w.expectJSON(200, "GET", "/t/acme"+receipt, "")["complete"])
	w.expectJSON(200, "GET", "/admin/v1/subscriptions?api=orders", "")
	w.expectJSON(409, "POST", "/admin/v1/apis", `{"name":"orders"}`)
	assert.Contains(t, w.expectJSON(409, "PATCH", orders, `{"enabled":true}`)["detail"], "try again")
	assert.Contains(t, w.expectJSON(409, "DELETE", orders, "")["detail"], "try again")
	assert.Contains(t, w.expectJSON(409, "POST", orders+"/undelete", "")["detail"], "try again")

	require.NoError(t, w.svc.ResumeAPIChanges(t.Context()))
	assert.Equal(t, true, w.expectJSON(200, "GET", receipt, "")["complete"])
	w.expectJSON(404, "GET", orders, "")
	w.expectJSON(200, "POST", orders+"/undelete", "")
}
