package cli

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// asUser creates a user with a role, and returns an environment with her access token.
func (e *applyEnv) asUser(name, role, scope string) *applyEnv {
	e.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"grant_types":["password","client_credentials"]}`)
	e.Expect(201, "POST", "/admin/v1/users", map[string]any{"username": name, "password": shopperPassword, "roles": strings.Fields(role)})
	client := map[string]any{"client_id": "of-" + name, "grant_types": []string{"password"}, "skip_consent": true, "scope": scope}
	secret := e.Expect(201, "POST", "/admin/v1/clients", client).Field("client_secret")
	form := url.Values{"grant_type": {"password"}, "username": {name}, "password": {shopperPassword}, "scope": {scope}}
	return e.with("KEYRAFT_TOKEN", e.AsClient("of-"+name, secret).Await(200, "POST", "/oauth2/token", form).Field("access_token"))
}

// answer runs a command line in a terminal.
func (e *applyEnv) answer(reply, line string) cliResult {
	return cliCall{args: strings.Fields(line), env: e.env, terminal: true, stdin: reply + "\n"}.run(e.t)
}

func TestThreeRolesManageSubscriptions(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	ann, dev := root.asUser("ann", "api-developer", "keyraft:apis"), root.asUser("dev", "developer", "keyraft:applications")
	both := root.asUser("both", "developer api-developer", "keyraft:applications keyraft:apis")
	has := func(got map[string]any, state, keyType string) {
		t.Helper()
		assert.Subset(t, got, map[string]any{"state": state, "key_type": keyType})
	}
	ann.line(0, "api create orders --audience urn:orders --sandbox").says("admits nobody until")
	ann.line(0, "api list").says("approval")
	ann.line(1, "api confirm orders")
	root.line(0, "api confirm orders")
	shop := dev.object("application create Shop")["id"].(string)
	has(dev.object("subscription request orders --application Shop"), "requested", "PRODUCTION")
	dev.line(1, "subscription approve orders --application Shop")
	has(ann.object("subscription approve orders --application Shop --key-type sandbox"), "active", "SANDBOX")
	dev.line(0, "api-key create Shop --api orders --key-type sandbox").says("SANDBOX")
	for _, e := range []*applyEnv{root, ann, dev} {
		e.line(0, "subscription list --state requested --application Shop").says(shop)
		e.line(0, "subscription list --state blocked").says("no such subscriptions")
	}
	both.line(0, "subscription list").says("no such subscriptions")
	has(ann.object("subscription approve orders --application Shop"), "active", "PRODUCTION")
	ann.line(1, "subscription create orders --application Shop --key-type sandbox").says("subscription update")
	ann.line(1, "subscription approve orders --application Shop").says("no request").wroteNothing()

	ann.line(0, "subscription block orders --application Shop --wait gateways").says("revoked\n")
	dev.line(1, "subscription delete orders --application Shop").says("is blocked")
	dev.line(1, "application delete Shop --yes").says("has blocked this application")
	ann.line(1, "subscription create orders --application Shop").says("is blocked")
	ann.line(1, "subscription approve orders --application Shop").says("subscription unblock").wroteNothing()
	has(ann.object("subscription unblock orders --application Shop"), "active", "PRODUCTION")
	ann.line(0, "subscription update orders --application Shop --set key_type=SANDBOX --yes")
	has(dev.object("subscription get orders --application Shop"), "active", "SANDBOX")
	has(ann.object("subscription update orders --application Shop --key-type production"), "active", "PRODUCTION")

	// Developers choose names, and may take another application's name or ID.
	other := both.object("application create Shop")["id"].(string)
	both.line(0, "subscription request orders --application Shop --key-type sandbox")
	ann.line(1, "subscription approve orders --application Shop").says("ambiguous", shop, other).wroteNothing()
	has(ann.object("subscription approve orders --application="+other), "active", "SANDBOX")
	dev.line(0, "subscription delete orders --application Shop --wait gateways --yes").says("revoked\n")
	both.line(0, "application update Shop --name="+shop)
	assert.Equal(t, shop, ann.object("subscription create orders --application=" + shop)["application"])
	both.line(0, "subscription delete orders --yes --application="+other)

	root.line(0, `key-manager create kc --type oidc --issuer https://kc.example --set registration=false --set endpoints={"jwks":"https://kc.example/k"}`)
	assert.Equal(t, "blocked", ann.object("subscription block orders --client-id batch --key-manager kc")["state"])
	ann.line(0, "subscription unblock orders --client-id batch --key-manager kc").says("nothing is granted")
	ann.line(1, "subscription delete orders --client-id batch --key-manager kc").says("no such subscription")
	ann.line(2, "subscription create orders").says("either --application or --client-id")
}

func TestAnApproverGivesSomeScopes(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	ann, dev := root.asUser("ann", "api-developer", "keyraft:apis"), root.asUser("dev", "developer", "keyraft:applications")
	ann.line(0, "api create orders --create-missing --operation GET|/*=read --operation POST|/*=write")
	ann.line(0, "api create a-v2 --operation GET|/*=read")
	root.line(0, "api confirm orders --yes")
	dev.line(0, "application create Shop")
	assert.Equal(t, []any{"read", "write"}, dev.object("subscription request orders --application Shop")["scopes"])
	ann.line(1, "subscription approve orders --application Shop --scope raed").says("it has read, write")
	assert.Equal(t, []any{"read"}, ann.object("subscription approve orders --application Shop --scope read")["scopes"])
	assert.Equal(t, []any{"write"}, dev.object("subscription request orders --application Shop --scope write")["requested_scopes"])
	ann.line(0, "subscription list --state requested").says("Shop", "write")
	assert.Equal(t, []any{"read", "write"}, ann.object("subscription approve orders --application Shop")["scopes"])
	assert.Equal(t, true, ann.object("subscription update orders --application Shop --all-scopes")["all_scopes"])
	ann.line(0, "subscription update orders --application Shop --scope read --wait gateways --yes").says("revoked\n")
	assert.Equal(t, []any{"read"}, ann.object("subscription get orders --application Shop")["scopes"])

	asks := joinDocuments("{kind: Application, name: Till}", "{kind: Subscription, spec: {api: orders, application: Till, scopes: [write, read]}}")
	dev.apply(0, asks).says("waits for the approval")
	dev.apply(0, asks).says("No changes")
	const grant = "{kind: Subscription, spec: {api: orders, client_id: of-dev%s}}"
	ann.apply(0, fmt.Sprintf(grant, ""))
	ann.apply(0, fmt.Sprintf(grant, ", scopes: [read]"), "--yes").says("Applied 1 of 1")
	expectFields(t, root.Client, "subscriptions?client_id=of-dev", `"scopes":["read"],"all_scopes":false`)
	ann.apply(0, fmt.Sprintf(grant, "")).says("change all_scopes from false to true")
	root.apply(2, "{kind: Scope, name: read, spec: {description: Ours}}").says("belongs to a developer's API").wroteNothing()

	exported := root.run(0, "export", "--kind", "Scope,API").out
	other := startWatchedNode(t).newEnv(t)
	other.shortenOpenAPI(t)
	other.Expect(201, "POST", "/admin/v1/users", `{"username":"ann"}`)
	other.apply(0, exported)
	other.apply(0, exported).says("No changes")
}

func TestApproveGrantsOnlyTheRequestThatWasSeen(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	dev := root.asUser("dev", "developer", "keyraft:applications")
	root.line(0, "api create orders --sandbox --create-missing --operation GET|/*=read --operation POST|/*=write")
	dev.line(0, "application create Shop")
	const approve = "subscription approve orders --application Shop"
	ask := func(flags string) (generation string) {
		id := dev.object("subscription request orders --application Shop " + flags)["id"].(string)
		return fmt.Sprint(root.Expect(200, "GET", "/admin/v1/subscriptions/"+id, nil).JSON["generation"])
	}
	first := ask("--key-type sandbox --scope read")
	root.line(0, "subscription list --state requested").says("GENERATION", first)
	second := ask("--scope write")

	for _, flags := range []string{"", " --yes", " --key-type sandbox", " --generation " + first} {
		root.line(1, approve+flags).says("production keys and the scopes write", "--generation "+second).wroteNothing()
	}
	assert.Contains(t, root.answer("n", approve).err, "production keys and the scopes write")
	assert.Subset(t, root.object(approve+" --generation "+second), map[string]any{"state": "active", "scopes": []any{"write"}})
}

func TestAnApprovalGrantsNoScopeThatCameAfterItsRequestWasSeen(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	dev := root.asUser("dev", "developer", "keyraft:applications")
	root.line(0, "api create orders --create-missing --operation GET|/*=read")
	dev.line(0, "application create Shop")
	id := dev.object("subscription request orders --application Shop")["id"].(string)
	seen := fmt.Sprint(root.Expect(200, "GET", "/admin/v1/subscriptions/"+id, nil).JSON["generation"])

	root.line(0, "api update orders --create-missing --operation DELETE|/*=erase")
	root.line(1, "subscription approve orders --application Shop --generation "+seen).says("erase").wroteNothing()
}

func TestAnApprovalCanBeHeldToTheReviewedClient(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.line(0, "client create --id quiz --set approved=false")
	review := func() string {
		generation := fmt.Sprint(e.Expect(200, "GET", "/admin/v1/clients/quiz", nil).JSON["generation"])
		e.line(0, "client get quiz").says("generation", generation)
		return "client approve quiz --generation " + generation
	}
	outdated := review()
	e.line(0, "client update quiz --name Bank")
	e.line(1, outdated)
	assert.NotEqual(t, true, e.object("client get quiz")["approved"])
	e.line(0, review())
}

func TestDevelopersApplyFiles(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	ann, dev := root.asUser("ann", "api-developer", "keyraft:apis"), root.asUser("dev", "developer", "keyraft:applications")
	other := root.asUser("other", "api-developer", "keyraft:apis")
	const grant = "{kind: Subscription, spec: {api: a/b, client_id: of-dev}}"
	hers := joinDocuments(ownerA, "{kind: Scope, name: pay, spec: {api: a/b}}", grant,
		"{kind: API, name: a/b, spec: {sandbox: true, operations: [{path: /*, scopes: [pay]}]}}")
	ann.apply(0, hers).says("Applied 3 of 3")
	ann.apply(0, hers).says("No changes").wroteNothing()
	root.line(0, "api confirm a/b")
	other.apply(1, grant).wroteNothing()
	stranger := root.As("Bearer " + other.env["KEYRAFT_TOKEN"])
	expectFields(t, stranger, "ownerships", "!of-dev")
	stranger.Expect(403, "POST", "/admin/v1/ownerships", `{"name":"Subscription/a%2Fb/client/resident/of-ann","owner":"x"}`)
	root.run(0, "export", "--kind", "API,Scope").says("owner: ann")

	asks := func(more string) string {
		return joinDocuments("{kind: Application, name: Shop}", "{kind: Subscription, spec: {api: a/b, application: Shop, "+more+"}}")
	}
	dev.apply(2, asks("state: active")).says("leave it out to ask").wroteNothing()
	dev.apply(2, joinDocuments(ownerB, asks(""))).says("remove the Owner")
	dev.apply(0, asks("key_type: SANDBOX")).says("waits for the approval")
	ann.line(0, "subscription approve a/b --application Shop --key-type sandbox")
	dev.apply(0, asks("key_type: SANDBOX")).says("No changes").wroteNothing()
	dev.apply(0, asks("key_type: PRODUCTION")).says("waits for the approval")
	dev.apply(0, asks("key_type: PRODUCTION")).says("No changes").wroteNothing()
	expectFields(t, root.Client, "subscriptions", `"key_type":"SANDBOX"`, `"production_requested":true`)

	exported := ann.run(0, "export", "--kind", "Scope,API,Subscription").says("client_id: of-dev", "APIs that are not yours", "the owner").out
	ann.apply(0, exported).says("No changes")
	ann.apply(0, ownerA, "--prune", "--yes").says("Applied 3 of 3")
	expectFields(t, root.Client, "ownerships", "!team-a")
}

func TestDeveloperRevokesTheTokensOfHerKey(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	dev := root.asUser("dev", "developer", "keyraft:applications")
	dev.line(0, "application create Shop")
	dev.line(0, "application key create Shop --grant client_credentials")
	for _, line := range []string{"revoke", "revoke --wait gateways", "rotate-secret --leaked", "rotate-secret --leaked --wait gateways"} {
		token := dev.object("application key token Shop production")["access_token"].(string)
		root.line(0, "token introspect "+token)
		dev.line(0, "application key "+line+" Shop production").says("revoked")
		root.line(1, "token introspect "+token)
	}
	assert.Contains(t, dev.object("application key rotate-secret Shop production --leaked"), "revocation")
	dev.line(2, "application key rotate-secret Shop production --leaked --keep 1h").wroteNothing()
	dev.line(2, "application key rotate-secret Shop production --wait gateways").wroteNothing()
}

func TestALeakFailsWhileTokensMayBeValid(t *testing.T) {
	t.Parallel()
	for _, revocation := range []string{`{"error":"the tokens are not revoked"}`, `{"not_ended":[{"key_manager":"kc","kind":"client"}]}`, `null`} {
		n := newFakeNode(t, map[string][]fakeResponse{
			"POST /devportal/v1/applications/a1/keys/k1/regenerate-secret": {{200, `{"consumer_secret":"fresh","revocation":` + revocation + `}`, nil}},
		})
		for _, format := range []string{"table", "json"} {
			got := n.runCLI(t, cliCall{args: strings.Fields("application key rotate-secret a1 k1 --leaked -o " + format)})
			assert.Equal(t, 1, got.code, revocation)
			assert.Contains(t, got.out, "fresh", revocation)
		}
	}
}

func TestAChangeFirstSaysWhomItLocksOut(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	const loss = `client "job" loses access`
	document := filepath.Join(t.TempDir(), "api.yaml")
	writeTestFile(t, document, `{openapi: 3.0.0, info: {title: orders, version: "1"}, paths: {/a: {get: {security: [{o: []}]}}},
  components: {securitySchemes: {o: {type: http, scheme: bearer}}}}`)
	e.line(0, "client create --id job")
	for _, line := range []string{
		"api update orders --subscription approval", "api update orders --enabled=false", "api update orders --closed GET|/a",
		"api import " + document + " --subscription approval", "api delete orders",
	} {
		e.line(0, "api import "+document+" --subscription open --overwrite --yes")
		assert.NotContains(t, e.line(0, "api update orders --description Sells --enabled").text, "loses access")
		isDisabling := strings.Contains(line, "--enabled=false")
		if !strings.Contains(line, "|") && !isDisabling {
			got := e.answer("n", line)
			assert.Contains(t, got.err, loss, line)
			assert.Equal(t, 1, got.code, line)
			expectFields(t, e.Client, "apis/orders", `"subscription":"open"`, `"enabled":true`)
		}
		if !isDisabling {
			e.line(1, line).says(loss, "add --yes").wroteNothing()
			line += " --yes"
		}
		assert.NotContains(t, e.line(0, line).says(loss).out, loss)
	}

	e.line(0, "client create --id batch --set resources=[\"ledger\"]")
	e.line(1, "api create ledger --audience ledger").says(`client "batch" loses access`, "add --yes").wroteNothing()
	e.line(0, "api create ledger --audience ledger --yes").says("Only subscribers can call it")
	e.line(0, "subscription create ledger --client-id job").says(`client "job" gains access to "ledger"`)
	e.line(1, "subscription delete ledger --client-id job").says(loss, "add --yes").wroteNothing()
	e.line(0, "subscription block ledger --client-id job").says(loss)
	e.line(0, "subscription delete ledger --client-id job")
	e.line(0, "api delete ledger --yes").says(`client "batch" gains access`)

	e.line(0, `key-manager create kc --type oidc --issuer https://kc.example --set registration=false --set endpoints={"jwks":"https://kc.example/k"}`)
	e.line(0, "api create stock")
	e.line(0, "subscription create stock --client-id till --key-manager kc")
	assert.Contains(t, e.answer("n", "key-manager update kc --set subject_claim=employee").err, "has issued so far are refused")
	expectFields(t, e.Client, "key-managers/kc", `!"employee"`)
}

func TestDeletingAnAPIDeveloperNamesHerAPIsAndHerFilesStillApply(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.Expect(201, "POST", "/admin/v1/users", map[string]any{"username": "pub", "roles": []string{"api-developer"}})
	const file = "{kind: API, name: orders, spec: {owner: pub, description: Sells}}"
	e.apply(0, file)
	e.line(0, "user delete pub").says("Their APIs (1)", "orders")
	e.apply(0, file).says("who is deleted", "No changes")
	e.apply(0, strings.Replace(file, "Sells", "Buys", 1))
	expectFields(t, e.Client, "apis/orders", `"description":"Buys"`)

	e.Expect(201, "POST", "/admin/v1/users", map[string]any{"username": "pub"})
	e.apply(2, file).says("somebody else")
}

func TestAUsersDepartureSaysWhatItCannotEnd(t *testing.T) {
	t.Parallel()
	n := newFakeNode(t, map[string][]fakeResponse{
		"POST /admin/v1/revocations/preview": {{200, `{"ended":[{"key_manager":"corp","kind":"subject","target":"s1"}],
			"shared_applications":{"count":1,"names":["Team"]},
			"suspends":{"count":1,"names":["Shop"],
			"not_ended":[{"key_manager":"kc","kind":"client","target":"c1","detail":"its tokens name no client"}]}}`, nil}},
		"DELETE /admin/v1/users/u1": {{204, "", nil}},
		"PATCH /admin/v1/users/u1":  {{200, "{}", nil}},
	})
	for _, line := range []string{"user delete u1", "user update u1 --enabled=false"} {
		warning := n.runCLI(t, cliCall{args: strings.Fields(line)}).err
		assert.Contains(t, warning, "takes them over: Shop.\n", line)
		assert.Contains(t, warning, "go on working, even if no member is left: Team.", line)
		assert.Contains(t, warning, "\nNOT ended at kc: client c1", line)
		assert.Contains(t, warning, "ends their tokens at corp too", line)
	}
}

func TestAStaleDecisionLiftsNoBlock(t *testing.T) {
	t.Parallel()
	w := startWatchedNode(t)
	e, direct := w.newEnv(t), w.node.Admin(t)
	e.line(0, "api create orders")
	for verb, method := range map[string]string{"approve": "POST", "create": "PATCH", "delete": "DELETE"} {
		e.line(0, "client create --id "+verb)
		request := map[string]any{"api": "orders", "client_id": verb, "state": "requested"}
		id := direct.Expect(201, "POST", "/admin/v1/subscriptions", request).Field("id")
		w.interfere(method+" /admin/v1/subscriptions/", func() bool {
			direct.Send("PATCH", "/admin/v1/subscriptions/"+id, `{"state":"blocked"}`)
			return false
		})
		e.line(1, "subscription "+verb+" orders --yes --client-id "+verb)
		assert.Equal(t, "blocked", direct.Expect(200, "GET", "/admin/v1/subscriptions/"+id, nil).Field("state"))
	}
}
