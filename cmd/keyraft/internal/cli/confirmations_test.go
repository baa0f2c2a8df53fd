package cli

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// atBothLevels runs a test on a new node of each feature level that is served.
func atBothLevels(t *testing.T, test func(t *testing.T, e *applyEnv)) {
	t.Parallel()
	for level := command.ServedLevel; level <= command.Level; level++ {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			t.Parallel()
			test(t, watchNode(t, apitest.Start(t, apitest.DevAtLevel(level))).newEnv(t))
		})
	}
}

// publishOrders creates an API that the client job may read.
func (e *applyEnv) publishOrders() {
	e.line(0, "api create orders --context /orders --backend http://shop.internal/orders --create-missing --operation GET|/*=read "+
		"--closed GET|/internal")
	e.line(0, "client create --id job")
	e.line(0, "subscription create orders --client-id job")
}

func TestUsualChangesNeedNoYes(t *testing.T) {
	atBothLevels(t, func(_ *testing.T, e *applyEnv) {
		e.publishOrders()
		e.line(0, "api create stock --create-missing --operation GET|/items=read")
		e.line(0, "subscription create stock --client-id job")

		for _, line := range []string{
			"api update orders --description Sells --title Orders",
			"api update orders --allowed-origin https://shop.example",
			"api update orders --allowed-origin https://till.example",
			"api update orders --backend-timeout 30s",
			"api update orders --backend http://new.internal/orders",
			"api update orders --address https://api.example/orders",
			"api update orders --keep-host --claim-header sub --backend-jwt",
			"api update stock --operation GET|/items/{id}=read",
			"api deprecate orders --sunset " + time.Now().AddDate(1, 0, 0).Format(time.DateOnly),
			"api update orders --deprecated=false",
			"api new-version orders orders2 --context /v2/orders",
			"client update job --scope read",
		} {
			assert.NotContains(e.t, e.line(0, line).text, "needs a yes")
		}
	})
}

func TestALossOrAnOpeningNeedsAYes(t *testing.T) {
	atBothLevels(t, func(_ *testing.T, e *applyEnv) {
		e.publishOrders()
		e.line(0, "scope create audit --role auditor --create-missing")

		for line, listed := range map[string]string{
			"api update orders --operation DELETE|/*=read":                                          `client "job" gains access to "orders": it can now call DELETE /*`,
			"api update orders --operation GET|/internal=read":                                      `GET /internal is closed at the API "orders", and opens`,
			"api update orders --public GET|/list":                                                  "anybody can then call GET /list",
			"api update orders --subscription open":                                                 "then needs no subscription",
			"api update orders --backend http://shop.internal/":                                     "reaches more of its backend",
			"scope update audit --replace-role=":                                                    "every user can get it",
			"api update orders --closed GET|/list":                                                  `client "job" loses access`,
			"api update orders --context /elsewhere":                                                `callers that lose calls at the API "orders": 1`,
			"client delete job --purge":                                                             `the client "job" is erased`,
			"api deprecate orders --sunset " + inDays(7):                                            "the API ends at its sunset",
			"api create all --context /all --public GET|/* --backend http://shop.internal/orders/7": `the API orders has guarded`,
		} {
			e.line(1, line).says(listed, "add --yes").wroteNothing()
		}
		e.line(0, "api update orders --operation DELETE|/*=read --yes").says("needs a yes")
	})
}

func TestRemovingAClientsLastScopeNeedsAYesIfThatGivesItMore(t *testing.T) {
	t.Parallel()
	e := watchNode(t, apitest.Start(t, apitest.DevAtLevel(2))).newEnv(t) // at level 3 it gets none
	e.line(0, "api create orders --create-missing --operation GET|/*=read --operation POST|/*=write")
	e.line(0, "client create --id job --scope read")
	e.line(0, "subscription create orders --client-id job")

	e.line(1, "client update job --remove-scope read").says("it can now call POST /*", "add --yes").wroteNothing()
	e.line(0, "client update job --scope write")
}

func TestANewScopeNeedsAYesOnlyIfNobodyHasGrantedIt(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	files := func(operations string) string {
		return joinDocuments("{kind: Scope, name: read}", "{kind: Scope, name: admin}", "{kind: Scope, name: write}", "{kind: Client, name: job}",
			"{kind: API, name: orders, spec: {operations: [{method: GET, path: /*, scopes: [read]}"+operations+"]}}",
			"{kind: Subscription, spec: {api: orders, client_id: job}}")
	}
	e.apply(0, files(""))

	deletes := files(", {method: DELETE, path: /*, scopes: [admin]}")
	e.apply(1, deletes).says("it can now call DELETE /*", "add --yes").wroteNothing()
	e.apply(0, deletes, "--grant-new-scopes")
	e.line(0, "api update orders --operation POST|/*=write --grant-new-scopes").says("it can now call POST /*")
}

func inDays(n int) string { return time.Now().AddDate(0, 0, n).Format(time.DateOnly) }

func TestWhatOpensInADisabledAPINeedsAYesWhenItIsWritten(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.publishOrders()
	e.line(0, "api disable orders")

	e.line(1, "api update orders --operation DELETE|/*=read").says(`client "job" gains access`).wroteNothing()
	e.line(1, "api update orders --public GET|/list").says("anybody can then call").wroteNothing()
	e.line(0, "api enable orders")
}

func TestShuttingOutAndApprovingNeverAsk(t *testing.T) {
	atBothLevels(t, func(t *testing.T, e *applyEnv) {
		e.publishOrders()
		// The scope that job has by its subscription also opens this one.
		e.line(0, "api create wiki --subscription open --operation GET|/*=read")
		e.line(0, "client create --id late")
		e.line(0, "tenant create acme")

		for _, line := range []string{
			"subscription create orders --client-id late", "subscription block orders --client-id job",
			"subscription unblock orders --client-id job", "token revoke --client-id job", "client disable late", "api disable orders",
			"tenant suspend acme", "token revoke --all",
		} {
			got := e.answer("n", line)
			assert.Zero(t, got.code, "%s: %s", line, got.err)
			assert.NotContains(t, got.err, "Go on?", line)
		}
	})
}

func TestEndingAClientsTokensNeedsAYes(t *testing.T) {
	atBothLevels(t, func(_ *testing.T, e *applyEnv) {
		const ends = `the access tokens of the client "job" end`
		e.line(0, "client create --id job --scope read --scope unused --create-missing")

		e.line(1, "client update job --remove-scope unused").says(ends, "add --yes").wroteNothing()
		e.apply(1, "{kind: Client, name: job, spec: {scope: read}}").says(ends).wroteNothing()

		e.line(0, "scope create admin --include read --create-missing")
		e.line(1, "scope update admin --replace-include=").says(`the access tokens of the scope "admin" end`).wroteNothing()

		e.line(0, "client update job --scope write --create-missing")
		e.line(0, "client update job --remove-scope unused --yes")
	})
}

func TestEachDoorShowsTheSameOpening(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	const gain = `callers that gain calls at the API "orders"`
	importWith := func(code int, methods ...string) applyResult {
		file := filepath.Join(t.TempDir(), "api.yaml")
		writeTestFile(t, file, fmt.Sprintf(`{openapi: 3.0.0, info: {title: orders, version: "1"}, paths: {/a: {%s: {}}}, security: [{o: []}],
  components: {securitySchemes: {o: {type: http, scheme: bearer}}}}`, strings.Join(methods, ": {}, ")))
		return e.run(code, "api", "import", file)
	}
	importWith(0, "get")
	e.line(0, "client create --id job")
	e.line(0, "subscription create orders --client-id job")

	importWith(1, "get", "delete").says(gain).wroteNothing()
	e.line(1, "api update orders --operation DELETE|/a").says(gain).wroteNothing()
	e.apply(1, "{kind: API, name: orders, spec: {operations: [{method: GET, path: /a}, {method: DELETE, path: /a}]}}").says(gain).wroteNothing()

	const patch = `{"operations":[{"method":"*","path":"/a"}]}`
	tried := e.Expect(200, "PATCH", "/admin/v1/apis/orders?dry_run=true", patch).Body
	assert.Contains(t, tried,
		`"confirmations":[{"effect":"opening","reason":"callers_gain","kind":"api","name":"orders","title":"orders 1","count":1,`)
	e.Expect(200, "PATCH", "/admin/v1/apis/orders", patch) // the route itself asks nothing
}

func TestFreeingAGuardedPathNeedsAYes(t *testing.T) {
	atBothLevels(t, func(t *testing.T, e *applyEnv) {
		const opens = `the API "site" gets requests that the API admin has guarded`
		e.line(0, "api create admin --context /manage --backend http://web.internal/admin")
		e.line(0, "api create site --context /site --backend http://web.internal/ --public *|/*")

		e.line(1, "api update admin --backend http://other.internal/admin").says(opens).wroteNothing()
		e.line(1, "api delete admin --purge").says(opens).wroteNothing()
		e.line(0, "api update admin --context /administer")

		if strings.HasSuffix(t.Name(), "2") { // there, its entry in the bin expires
			e.line(1, "api delete admin").says(`the API "site" gets the requests of the API admin once that leaves the bin`).wroteNothing()
			e.line(0, "api delete admin --yes")
		} else {
			e.line(0, "api delete admin")
		}
		e.line(1, "api delete admin --purge").says(opens).wroteNothing()
	})
}

func TestEndingALeakedSecretSaysWhichOneStillWorks(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.line(0, "client create --id job")
	e.line(0, "client rotate-secret job")
	e.line(0, "application create Shop")
	e.line(0, "application key create Shop --grant client_credentials")
	e.line(0, "application key rotate-secret Shop production")

	for update, rotation := range map[string]string{
		"client update job --leaked":                              "keyraft client rotate-secret job --leaked",
		"application key update Shop production --leaked -o json": "keyraft application key rotate-secret Shop production --leaked",
	} {
		got := e.line(0, update).says("The old secret and its tokens have ended", rotation)
		assert.Regexp(t, `The current secret, from 20\S+, still works`, got.text)
	}
}

func TestAWayRoundAnotherAPIsRulesNeedsAYes(t *testing.T) {
	atBothLevels(t, func(_ *testing.T, e *applyEnv) {
		e.publishOrders()
		const backend = " --backend http://shop.internal/orders"
		for line, reason := range map[string]string{
			"api create same --context /same --public GET|/*" + backend:                                  "the API orders has guarded",
			"api create same --context /same --public GET|/list" + backend:                               "the API orders has guarded",
			"api create same --context /same --subscription open" + backend:                              "the API orders has guarded",
			"api create orders2 --succeeds orders --context /v2 --operation *|/*=read" + backend:         "/internal is closed",
			"api create orders2 --succeeds orders --context /v2 --operation GET|/*=read" + backend + "2": "/internal is closed",
		} {
			e.line(1, line).says(reason, "--yes").wroteNothing()
		}

		e.line(0, "api create hooks --context /hooks --public POST|/hook"+backend)
		e.line(0, "api create staff --context /staff"+backend)
		e.line(0, "api create site --context /site --public GET|/* --backend http://shop.internal/site")
		e.line(1, "api update site"+backend).says("has guarded")
	})
}

func TestDeletingASubscriptionNamesItsLoss(t *testing.T) {
	atBothLevels(t, func(_ *testing.T, e *applyEnv) {
		e.publishOrders()
		e.line(0, "subscription delete orders --client-id job")
	})
}
