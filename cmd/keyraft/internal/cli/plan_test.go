package cli

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestThreeRolesUsePlans(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	ann, dev := root.asUser("ann", "api-developer", "keyraft:apis"), root.asUser("dev", "developer", "keyraft:applications")
	root.line(0, "plan create free --rate 5/min --quota 1000/day")
	root.line(0, "plan create gold --rate 100/s --model-tokens 1000000/month --quota none")
	for _, limit := range []string{"--rate 100", "--rate 5/day", "--quota 5/s", "--quota 0/day", "--model-tokens many/month", "--rate="} {
		root.line(2, "plan update gold "+limit).says("is no limit").wroteNothing()
	}
	assert.Equal(t, map[string]any{"limit": 100.0, "per": "hour"}, root.object("plan update free --rate 100/h")["rate"])
	assert.NotContains(t, root.object("plan update free --rate none"), "rate")
	ann.line(0, "plan list").says("1000/day", "100/second", "1000000/month")

	assert.Equal(t, "free", ann.object("api create orders --audience urn:orders --plan gold,free --default-plan free")["default_plan"])
	root.line(0, "api confirm orders")
	root.line(1, "plan delete gold --yes").says("orders")
	dev.line(0, "catalogue get orders").says("1000/day", "100/second")
	dev.line(0, "application create Shop")
	dev.line(1, "usage orders").says("no subscription")
	dev.line(0, "subscription request orders --application Shop")
	ann.line(1, "subscription approve orders --application Shop --plan silver").says("it offers gold, free", "add it to the API's plans")
	assert.Equal(t, "gold", ann.object("subscription approve orders --application Shop --plan gold")["plan"])
	dev.line(0, "subscription list").says("gold")
	subscribed := dev.object("application get Shop")["id"].(string)
	root.line(0, "tenant update default --set wso2_compatibility=true")
	developer := root.As("Bearer " + dev.env["KEYRAFT_TOKEN"])
	wso2 := developer.Expect(200, "GET", "/api/am/devportal/v3/subscriptions?applicationId="+subscribed, nil).Body
	assert.Contains(t, wso2, `"throttlingPolicy":"gold"`)
	assert.Contains(t, wso2, `"throttlingPolicies":["gold","free"]`)

	assert.NotContains(t, ann.object("subscription update orders --application Shop --plan="), "plan")
	ann.line(0, "subscription reset orders --application Shop").says("zero")
	dev.line(1, "subscription reset orders --application Shop")
	dev.line(0, "usage orders").says("no calls in the last 48 hours", "1000/day", "LEFT")
	assert.Equal(t, true, root.object("plan update free --per-user")["per_user"])
	dev.line(0, "usage orders").says("COUNT OF", "tokens without a user")
	assert.NotContains(t, root.object("plan update free --per-user=false --yes"), "per_user")
	ann.line(0, "usage orders --application Shop --by day --key-type production").says("90 days", "LEFT")
	month := time.Now().UTC().Format("2006-01")
	ann.line(0, "statement orders --month "+month).says("name,owner,plan,key_type,served", ",orders,Shop,")
	dev.line(1, "statement orders --month "+month)
	ann.line(2, "statement orders").says("--month " + month)
	ann.line(1, "statement orders --month 1999-01").says("a month from")
	ann.line(2, "usage orders --by week").says("hour, day or month")

	root.line(0, "statement --deleted").says("no deleted API")
	root.line(0, "api delete orders --purge --yes")
	root.line(0, "api create orders")
	deleted := root.object("statement --deleted")["items"].([]any)[0].(map[string]any)
	createdAt := fmt.Sprintf("--created-at-ms %.0f", deleted["created_at_ms"])
	root.line(0, "statement orders --month "+month).says(createdAt)
	root.line(0, "statement orders --month "+month+" "+createdAt).says("name,owner,plan")
	root.line(0, "usage orders "+createdAt).says("no calls")
	ann.line(1, "statement orders --month "+month+" "+createdAt)
}

func TestPlanLimitsModelsAndTheirTokensAMinute(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.line(0, "plan create chat --model-token-rate 20000/min --model small --model org/large:8b")
	root.line(0, "plan list").says("20000/minute", "small", "org/large:8b")
	root.line(2, "plan update chat --model-token-rate 5/s").says("is no limit")
	root.line(1, "plan update chat --model gpt-*").says("exactly as callers send it")
	assert.NotContains(t, root.object("plan update chat --model-token-rate none"), "model_token_rate")
	assert.NotContains(t, root.object("plan update chat --replace-model="), "models")
}

func TestUsageShowsModelTokensOnlyIfThereAreAny(t *testing.T) {
	t.Parallel()
	show := func(answer string) string {
		var out strings.Builder
		require.NoError(t, new(usageFlags).print(&api{out: printer{w: &out}}, json.RawMessage(answer)))
		return strings.Join(strings.Fields(out.String()), " ")
	}

	plain := show(`{"intervals":[{"start":3600,"accepted":7,"served":5,"failed":2}]}`)
	assert.Contains(t, plain, "SERVED FAILED")
	assert.NotContains(t, plain, "MODEL")

	models := show(`{"intervals":[{"start":3600,"model_tokens":21}],"total":{"model_tokens":21,"models":[
		{"model":"","input_tokens":1,"output_tokens":2,"cached_tokens":3},{"model":"small","input_tokens":4,"output_tokens":5,"cached_tokens":6}
	]}}`)
	assert.Contains(t, models, "MODEL TOKENS")
	assert.Contains(t, models, "MODEL INPUT OUTPUT CACHED small 4 5 6 (other models) 1 2 3")
}

func TestApplyCreatesAndPrunesPlans(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	const free = "{kind: Plan, name: free, spec: {quota: {limit: 10, per: day}}}"
	const client = "{kind: Client, name: shop}"
	both := joinDocuments(ownerA, "{kind: Subscription, spec: {api: orders, client_id: shop, plan: gold}}", client,
		"{kind: API, name: orders, spec: {plans: [free, gold]}}", free, "{kind: Plan, name: gold, spec: {rate: {limit: 9, per: second}}}")
	e.apply(0, both)
	e.apply(0, both).says("No changes")
	e.line(0, "export --kind Subscription").says("plan: gold")

	const subscription = "{kind: Subscription, spec: {api: orders, client_id: shop}}"
	e.apply(0, joinDocuments(ownerA, subscription, client, "{kind: API, name: orders, spec: {plans: [free]}}", free), "--prune", "--yes")
	e.Expect(404, "GET", "/admin/v1/plans/gold", nil)
	assert.NotContains(t, e.line(0, "export").out, "gold", "another cluster would refuse a pick that the API does not offer")

	e.apply(0, joinDocuments(ownerA, strings.Replace(subscription, "shop", `shop, plan: ""`, 1)))
	assert.NotContains(t, e.Expect(200, "GET", "/admin/v1/subscriptions", nil).Body, "gold")
	e.apply(0, joinDocuments(ownerA), "--prune", "--yes")
	e.Expect(404, "GET", "/admin/v1/plans/free", nil)
}

func TestTheTiersOfAProjectBecomePlans(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	file := filepath.Join(t.TempDir(), "api.yaml")
	writeTestFile(t, file, `{type: api, version: v4.2.0, data: {name: pizza, context: /pizza, version: "1", policies: [Unlimited, Gold],
  operations: [{target: /menu, verb: GET}]}}`)
	e.line(0, "plan create Gold --rate 5000/min")
	e.run(0, "api", "import", file, "--yes").says("no plans yet: Unlimited")
	assert.NotContains(t, e.object("api get pizza"), "plans")
	e.line(0, "plan create Unlimited")
	e.run(0, "api", "import", file, "--yes")
	assert.Subset(t, e.object("api get pizza"), map[string]any{"plans": []any{"Gold", "Unlimited"}, "default_plan": "Gold"})
}

func TestPickingAPlanOrScopesGrantsNothingElse(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	dev := root.asUser("dev", "developer", "keyraft:applications")
	root.line(0, "plan create gold --rate 100/s")
	root.line(0, "api create orders --audience urn:orders --plan gold --sandbox")
	dev.line(0, "application create Shop")
	dev.line(0, "subscription request orders --application Shop")
	root.line(0, "subscription approve orders --application Shop --key-type sandbox")

	const update = "subscription update orders --application Shop "
	for _, flag := range []string{"--plan gold", "--all-scopes"} {
		assert.Subset(t, root.object(update+flag), map[string]any{"key_type": "SANDBOX", "production_requested": true}, flag)
	}
	root.line(0, "subscription block orders --application Shop --yes")
	assert.Equal(t, "blocked", root.object(update + "--plan=")["state"])
	assert.Subset(t, root.object("subscription unblock orders --application Shop"), map[string]any{"state": "active", "key_type": "SANDBOX"})
}
