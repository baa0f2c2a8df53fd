package api

import (
	"context"
	"encoding/json"
	"errors"
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/apis/counts"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func perMonth(n int) object { return object{"limit": n, "per": "month"} }

// newPlanFixture has the open API ledger, with the default plan free of three calls, and gold of five.
func newPlanFixture(t *testing.T) *gatewayFixture {
	b := newLedgerFixture(t)
	b.create("plans", object{"name": "free", "quota": perMonth(3)})
	b.create("plans", object{"name": "gold", "quota": perMonth(5), "model_tokens": perMonth(100)})
	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"plans": []string{"free", "gold"}, "sandbox": true})
	return b
}

// awaitChanges waits until the gateway has all changes so far.
func (b *gatewayFixture) awaitChanges() {
	b.t.Helper()
	testwait.Until(b.t, "the gateway has every event", func() bool {
		status := b.g.Status()
		return !status.Refusing && status.Head == b.node.LocalView().Head()
	})
}

// countAdmitted calls the ledger until a call is refused, which must be for its quota.
func (b *gatewayFixture) countAdmitted(token string) (n int) {
	b.t.Helper()
	b.awaitChanges()
	for ; n < 100; n++ {
		if reason := b.reason(core.Request{Token: token, API: "ledger"}); reason != "" {
			require.Equal(b.t, core.QuotaExceeded, reason)
			break
		}
	}
	return n
}

// awaitUsage returns the usage at a path once it has these figures.
func (c *Client) awaitUsage(at string, want plans.Figures) (usage counts.SubscriptionUsage) {
	c.t.Helper()
	testwait.Poll(func() bool {
		usage = counts.SubscriptionUsage{}
		require.NoError(c.t, json.Unmarshal([]byte(c.Await(200, "GET", at+"/usage", nil).Body), &usage))
		return usage.Total.Figures == want
	})
	require.Equal(c.t, want, usage.Total.Figures)
	return usage
}

func TestQuotaCountsForEachSubscriptionAndKeyType(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	b.closeLedger()
	app := b.createApp("Shop")
	own, _ := b.linkOwnClient(&b.Client, app, "shop", "PRODUCTION")
	b.linkAtAcme(app, "PRODUCTION", "shop-at-acme")
	b.linkAtAcme(app, "SANDBOX", "shop-sandbox")
	one := b.subscribe("ledger", object{"application": path.Base(app)})
	first := own.getLedgerToken()
	b.awaitChanges()

	require.Empty(t, b.reason(core.Request{Token: first, API: "ledger"}))
	require.Empty(t, b.reason(core.Request{Token: own.getLedgerToken(), API: "ledger"}))
	assert.Equal(t, 1, b.countAdmitted(b.getAcmeToken("shop-at-acme")), "all its tokens share a count, whoever has issued them")
	assert.Equal(t, 3, b.countAdmitted(b.getAcmeToken("shop-sandbox")), "the sandbox has its own")

	assert.Equal(t, "gold", b.Await(200, "PATCH", one, object{"plan": "gold"}).Field("plan"))
	assert.Equal(t, 2, b.countAdmitted(first), "another plan applies to what is counted")
	b.Await(200, "PATCH", "/admin/v1/plans/gold", object{"quota": perMonth(6)})
	assert.Equal(t, 1, b.countAdmitted(first), "so does another limit")
	b.Await(204, "POST", one+"/reset", nil)
	assert.Equal(t, 6, b.countAdmitted(first), "after a reset")

	usage := b.awaitUsage(one, plans.Figures{Accepted: 15, Throttled: 5})
	require.Len(t, usage.Limits, 4)
	end := plans.Month.End(time.Now().Unix())
	want := counts.Limit{KeyType: "PRODUCTION", Kind: "quota", Amount: 6, Per: "month", Used: 6, ResetsAt: end, CountOf: "subscription"}
	assert.Equal(t, want, usage.Limits[0])
	assert.EqualValues(t, 6, usage.Limits[2].Remaining, "the reset covers the sandbox")
	assert.Len(t, usage.Intervals, 48)

	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"plans": nil})
	assert.Equal(t, 100, b.countAdmitted(first), "without a plan")
}

func TestUsedUpQuotaReachesAGatewayThatHasNotSeenItsCaller(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	token := b.createMachine("shop", nil).getLedgerToken()
	require.Equal(t, 3, b.countAdmitted(token))
	b.close()
	b.startGateway()
	b.awaitChanges()
	testwait.Until(t, "the gateway holds the count", func() bool { return b.g.Status().Counts.Meters == 1 })
	_, err := b.g.Validate(t.Context(), core.Request{Token: token, API: "ledger"})
	refusal, _ := errors.AsType[*core.Refusal](err)
	require.NotNil(t, refusal)
	assert.Equal(t, 429, refusal.Status)
	assert.Equal(t, time.Unix(plans.Month.End(time.Now().Unix()), 0), refusal.Limit.Reset)
}

func TestOpenAPICountsForEachApplicationElseUserElseClient(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	app := b.createApp("Shop")
	b.linkAtAcme(app, "PRODUCTION", "linked")
	b.Await(200, "PATCH", "/admin/v1/key-managers/acme", object{"user_marks": []string{"email"}})
	forUser := func(client, user string) string {
		return b.partners["acme"].Token("k1", object{"aud": ledger, "azp": client, "sub": user, "email": user + "@example.com"})
	}
	assert.Equal(t, 3, b.countAdmitted(forUser("linked", "ann")))
	assert.Equal(t, 0, b.countAdmitted(forUser("linked", "bob")), "another user of the application")
	assert.Equal(t, 3, b.countAdmitted(forUser("editor", "ann")))
	assert.Equal(t, 0, b.countAdmitted(forUser("terminal", "ann")), "the same user with another client")
	assert.Equal(t, 3, b.countAdmitted(forUser("editor", "bob")), "another user with the same client")
	job := b.createMachine("job", nil)
	assert.Equal(t, 3, b.countAdmitted(job.getLedgerToken()))
	assert.Equal(t, 0, b.countAdmitted(job.getLedgerToken()), "another token of the client")

	b.awaitUsage("/admin/v1/apis/ledger", plans.Figures{Accepted: 12, Throttled: 7})
	usage := b.expectJSON(200, "GET", "/admin/v1/apis/ledger/usage?by=month", nil)
	subscribers := usage["subscribers"].([]any)
	require.Len(t, subscribers, 1, "only the application has a row")
	assert.Subset(t, subscribers[0], object{"application_name": "Shop", "served": 3.0, "throttled": 2.0})
	assert.Subset(t, usage["others"], object{"served": 9.0, "throttled": 5.0})

	require.NoError(t, b.node.Counts.Log(t.Context()))
	busy := b.expectJSON(200, "GET", "/admin/v1/usage", nil)["items"].([]any)
	require.Len(t, busy, 1)
	assert.Subset(t, busy[0], object{"api": "ledger", "served": 12.0, "throttled": 7.0})
	assert.Empty(t, b.createAPIDeveloper("tom").Expect(200, "GET", "/admin/v1/usage", nil).JSON["items"], "the API is not his")
}

func TestBudgetRefusesTheCallAfterTheAnswerThatUsesItUp(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	token := b.createMachine("shop", nil).getLedgerToken()
	one := b.subscribe("ledger", object{"client_id": "shop", "plan": "gold"})
	b.awaitChanges()
	check := func() core.Call {
		call, err := b.g.Check(context.Background(), core.Request{Token: token, API: "ledger"})
		require.NoError(t, err)
		return call
	}
	for _, isEstimate := range []bool{false, true} {
		call := check()
		require.NoError(t, call.Count(1))
		assert.True(t, call.HasBudget())
		call.ChargeModelTokens("", core.Tokens{Output: 60}, isEstimate)
	}
	assert.Equal(t, core.BudgetExceeded, core.ReasonOf(check().Count(1)))
	assert.NoError(t, check().Count(0), "what does not count is never refused")
	assert.EqualValues(t, 3, check().Limit().Remaining)
	usage := b.awaitUsage(one, plans.Figures{Accepted: 2, Throttled: 1, ModelTokens: 120, EstimatedTokens: 60})
	assert.EqualValues(t, 120, usage.Limits[1].Used)
}

func TestDeveloperSeesWhyHerCallsWereRefused(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	b.closeLedger()
	dev := b.createDeveloper()
	app := dev.createApp("Shop")
	b.linkAtAcme(app, "PRODUCTION", "shop")
	id := dev.Await(201, "POST", subscriptions, object{"api": "ledger", "application": path.Base(app)}).Field("id")
	b.awaitChanges()
	require.Equal(t, core.NotSubscribed, b.reason(core.Request{Token: b.getAcmeToken("shop"), API: "ledger"}))
	expired := b.partners["acme"].Token("k1", object{"aud": ledger, "azp": "shop", "exp": time.Now().Add(-time.Hour).Unix()})
	require.Equal(t, core.Expired, b.reason(core.Request{Token: expired, API: "ledger"}))
	require.Equal(t, core.NoToken, b.reason(core.Request{API: "ledger"}))

	usage := dev.awaitUsage(subscriptions+"/"+id, plans.Figures{Refused: 2})
	require.Len(t, usage.Refusals, 2)
	assert.Equal(t, "expired", usage.Refusals[0].Reason)
	assert.Contains(t, usage.Refusals[1].Message, "needs an active subscription")
	b.awaitUsage("/admin/v1/apis/ledger", plans.Figures{Refused: 3})
}

func TestSubscriberCannotEscapeHerPlanBySubscribingAgain(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"subscription": "self_service", "default_plan": "gold"})
	dev := b.createDeveloper()
	app := dev.createApp("Shop")
	b.linkAtAcme(app, "PRODUCTION", "shop")
	request := object{"api": "ledger", "application": path.Base(app)}
	id := dev.Await(201, "POST", subscriptions, request).Field("id")
	require.Equal(t, 5, b.countAdmitted(b.getAcmeToken("shop")))
	dev.Await(204, "DELETE", subscriptions+"/"+id, nil)
	dev.Await(201, "POST", subscriptions, request)
	assert.Equal(t, 0, b.countAdmitted(b.getAcmeToken("shop")))

	b.Await(200, "PATCH", "/admin/v1/subscriptions/"+id, object{"plan": "free"})
	assert.Equal(t, "free", dev.Await(200, "POST", subscriptions, request).Field("plan"))
	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"subscription": "open"})
	dev.Await(403, "DELETE", subscriptions+"/"+id, nil)

	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"subscription": "self_service"})
	dev.Await(204, "DELETE", subscriptions+"/"+id, nil)
	assert.Equal(t, "requested", dev.Await(201, "POST", subscriptions, request).Field("state"))
}

func TestUsageStillNamesASubscriberWhoHasLeft(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"subscription": "self_service"})
	dev := b.createDeveloper()
	app := dev.createApp("Shop")
	b.linkAtAcme(app, "PRODUCTION", "shop")
	one := subscriptions + "/" + dev.Await(201, "POST", subscriptions, object{"api": "ledger", "application": path.Base(app)}).Field("id")
	require.Equal(t, 3, b.countAdmitted(b.getAcmeToken("shop")))
	b.awaitUsage("/admin/v1/apis/ledger", plans.Figures{Accepted: 3, Throttled: 1})

	assert.Nil(t, dev.Await(200, "GET", one, nil).JSON["api_disabled"])
	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"enabled": false})
	assert.Equal(t, true, dev.Await(200, "GET", one, nil).JSON["api_disabled"])
	dev.Await(204, "DELETE", one, nil)
	subscribers := b.expectJSON(200, "GET", "/admin/v1/apis/ledger/usage?by=month", nil)["subscribers"].([]any)
	require.Len(t, subscribers, 1)
	assert.Subset(t, subscribers[0], object{"application_name": "Shop", "accepted": 3.0})
}

func TestGatewayReportsOnlyForItsOwnTenants(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	b.createTenant("other")
	report := func(tenants []string, name string) {
		credential := text(b.create("gateways", object{"name": name, "tenants": tenants}), "credential")
		item := object{"tenant": "default", "api": "ledger", "hour": time.Now().Unix(), "figures": object{"accepted": 7}}
		for range 2 { // a repetition adds nothing
			b.As("Bearer "+credential).Await(200, "POST", "/gateway/v1/counts", object{"reporter": "a", "number": 1, "items": []object{item}})
		}
	}
	report([]string{"other"}, "foreign")
	b.awaitUsage("/admin/v1/apis/ledger", plans.Figures{})
	report([]string{"default"}, "own")
	b.awaitUsage("/admin/v1/apis/ledger", plans.Figures{Accepted: 7})
}

func (h *openAPISuite) checkPlanRoutes() {
	plan := jsonObject{"name": "gold", "rate": object{"limit": 5, "per": "second"}, "quota": perMonth(9), "model_tokens": perMonth(99)}
	h.checkAdmin("POST", "plans", plan, 201)
	h.checkAdmin("POST", "plans", plan, 409)
	h.checkAdmin("POST", "plans", jsonObject{"name": "weekly", "quota": object{"limit": 5, "per": "week"}}, 400)
	h.checkAdmin("GET", "plans?limit=1", nil, 200)
	h.checkAdmin("GET", "plans?limit=x", nil, 400)
	tag := h.checkAdmin("GET", "plans/gold", nil, 200).Header.Get("ETag")
	h.checkAdmin("PUT", "plans/gold", plan, 200, "If-Match", tag)
	h.checkAdmin("PUT", "plans/gold", plan, 412, "If-Match", tag)
	h.checkAdmin("PATCH", "plans/gold", jsonObject{"description": "For partners"}, 200)
	h.checkAdmin("PATCH", "plans/gold", jsonObject{"rate": object{"limit": 0}}, 400)

	h.checkAdmin("POST", "apis", jsonObject{"name": "metered", "plans": []string{"silver"}}, 400)
	h.checkAdmin("POST", "apis", jsonObject{"name": "metered", "plans": []string{"gold"}}, 201)
	h.checkAdmin("POST", "clients", jsonObject{"client_id": "partner"}, 201)
	h.checkAdmin("POST", "subscriptions", jsonObject{"api": "metered", "client_id": "partner", "plan": "silver"}, 400)
	picked := jsonObject{"api": "metered", "client_id": "partner", "plan": "gold"}
	one := "subscriptions/" + h.checkAdmin("POST", "subscriptions", picked, 201).Field("id")
	edge := h.checkAdmin("POST", "gateways", jsonObject{"name": "counter"}, 201)
	now := time.Now().Unix()
	item := object{
		"tenant": "default", "api": "metered", "caller": "0/partner", "hour": now, "plan": "gold", "calls": 1,
		"figures": plans.Figures{Accepted: 1, Refused: 1}, "refusals": []object{{"reason": "expired", "at": now}},
	}
	for number, status := range map[int]int{1: 200, 0: 400} {
		report := object{"reporter": "a", "number": number, "items": []object{item}}
		h.check(apiCall{method: "POST", path: "/gateway/v1/counts", body: report, auth: "Bearer " + edge.Field("credential"), status: status})
	}
	h.checkAdmin("GET", one+"/usage", nil, 200)
	h.checkAdmin("GET", one+"/usage?key_type=test", nil, 400)
	h.checkAdmin("GET", "apis/metered/usage?by=day&limit=5", nil, 200)
	h.checkAdmin("GET", "usage?limit=5", nil, 200)
	h.checkAdmin("GET", "usage?cursor=none", nil, 400)
	h.checkAdmin("GET", "apis/nothing/usage", nil, 404)
	h.checkAdmin("GET", "apis/metered/statement?month="+time.Now().UTC().Format("2006-01"), nil, 200)
	h.checkAdmin("GET", "apis/metered/statement?month=January", nil, 400)
	h.checkAdmin("GET", "apis/metered/access", nil, 200)
	h.checkAdmin("GET", "apis/metered/access?format=xml", nil, 400)
	h.checkAdmin("GET", "usage/deleted-apis", nil, 200)
	h.checkAdmin("GET", "usage/deleted-apis?limit=x", nil, 400)
	h.checkAdmin("POST", one+"/reset", nil, 204)
	h.checkAdmin("POST", "subscriptions/none/reset", nil, 404)

	h.checkAdmin("DELETE", "plans/gold", nil, 409)
	h.checkAdmin("DELETE", "apis/metered?purge=true", nil, 204)
	h.checkAdmin("DELETE", "plans/gold", nil, 204)
	h.checkAdmin("GET", "plans/gold", nil, 404)
	h.checkAdmin("DELETE", "clients/partner", nil, 204)
	h.checkAdmin("DELETE", "gateways/"+edge.Field("id"), nil, 204)
}
