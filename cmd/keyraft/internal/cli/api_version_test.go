package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestANewVersionIsOneCommand(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	ann := root.asUser("ann", "api-developer", "keyraft:apis")
	ann.line(0, "api create orders --context /orders/{version} --version v1 --audience urn:orders")
	root.line(0, "api confirm orders")
	ann.line(0, "subscription create orders --client-id of-ann")

	ann.line(0, "api new-version orders orders-v2 --version v2").says("urn:orders", "keyraft api confirm orders-v2")
	root.line(0, "api confirm orders-v2").says("succeeds: orders")
	ann.line(0, "subscription list --api orders-v2").says("of-ann")
}

func TestAnImportedVersionSaysWhichBackendItUses(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.line(0, "api create orders --context /v1 --backend http://old.internal")
	document := filepath.Join(t.TempDir(), "openapi.yaml")
	text := "{openapi: 3.0.3, info: {title: Orders, version: '2'}, servers: [{url: /v2}], paths: {/a: {get: {}}}}"
	require.NoError(t, os.WriteFile(document, []byte(text), 0o600))
	command := "api import " + document + " --name next --succeeds orders"

	root.line(0, command+" --dry-run").says("uses the backend of orders, http://old.internal", "--backend")
	root.line(0, command+" --backend http://new.internal").says("backend: http://old.internal -> http://new.internal")
	root.line(0, command)
	assert.Equal(t, "http://new.internal", root.object("api get next")["backend"], "a later import keeps it")
}

func TestANewVersionIsOneFieldInAFile(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	first := joinDocuments("{kind: Owner, name: shop}", "{kind: API, name: v1}", "{kind: Plan, name: gold}",
		"{kind: Application, name: Shop}", "{kind: Subscription, spec: {api: v1, application: Shop}}",
		"{kind: Application, name: Till}", "{kind: Subscription, spec: {api: v1, application: Till}}")
	root.apply(0, first)

	second := joinDocuments(first, "{kind: API, name: a2, spec: {succeeds: v1, plans: [gold]}}",
		"{kind: Subscription, spec: {api: a2, application: Till, plan: gold}}")
	root.apply(0, second, "--prune")
	root.apply(0, second, "--prune").says("the cluster matches the files")
	root.line(0, "subscription list --api a2").says("Shop", "Till")
	root.line(0, "subscription list --api a2 --application Till --output json").says(`"plan": "gold"`)

	root.line(0, "subscription delete a2 --application Shop --yes")
	exported := root.line(0, "export --kind Plan,Application,API,Subscription").out
	assert.Contains(t, exported, "succeeds: v1")
	other := startWatchedNode(t).newEnv(t)
	other.shortenOpenAPI(t)
	other.apply(0, exported)
	assert.Equal(t, exported, other.line(0, "export --kind Plan,Application,API,Subscription").out)
}

// The first update already moves both versions, because an audience has one owner.
func TestAFileGivesAllVersionsToAnotherOwner(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	root.Expect(201, "POST", "/admin/v1/users", `{"username":"alice"}`)
	root.Expect(201, "POST", "/admin/v1/users", `{"username":"bob"}`)
	versionsOf := func(owner string) string {
		return joinDocuments("{kind: Owner, name: shop}",
			"{kind: API, name: v1, spec: {audience: orders, owner: "+owner+"}}",
			"{kind: API, name: v2, spec: {audience: orders, owner: "+owner+"}}")
	}

	root.apply(0, versionsOf("alice"))
	root.apply(0, versionsOf("bob"), "--take-over")
	root.apply(0, versionsOf("bob")).says("No changes")
}

func TestADeveloperRetiresAVersionFromHerFiles(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	ann := root.asUser("ann", "api-developer", "keyraft:apis")
	const operations = "operations: [{path: /*, scopes: ['st:r']}]"
	const first = "{kind: API, name: st1, spec: {" + operations + "}}"
	scopeOf := func(api string) string {
		return joinDocuments("{kind: Owner, name: ann}", "{kind: Scope, name: 'st:r', spec: {api: "+api+"}}",
			"{kind: API, name: st2, spec: {"+operations+"}}")
	}
	ann.apply(0, joinDocuments(scopeOf("st1"), first))
	root.line(0, "api confirm st1")
	ann.apply(1, scopeOf("st2"), "--prune", "--yes").says("only to a confirmed API with the same owner")
	root.line(0, "api confirm st2")

	root.line(0, "api create theirs")
	ann.apply(1, joinDocuments(scopeOf("theirs"), first)).says("only to a confirmed API with the same owner")
	ann.apply(2, scopeOf("st1"), "--prune", "--yes").says("--prune would delete", "write 'api: st2'")

	ann.apply(0, scopeOf("st2"), "--prune", "--yes")
	ann.apply(0, scopeOf("st2"), "--prune").says("the cluster matches the files")
	ann.apply(2, scopeOf("st1")).says(`there is no API "st1"`, "write 'api: st2'")
}

func TestANewVersionGetsTheSameCopiesInOneRunAsInTwo(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	first := joinDocuments("{kind: API, name: z1, spec: {deprecated: true}}",
		"{kind: Application, name: Shop}", "{kind: Subscription, spec: {api: z1, application: Shop}}",
		"{kind: Application, name: Thief}", "{kind: Subscription, spec: {api: z1, application: Thief, state: blocked}}",
		"{kind: Application, name: Till}", "{kind: Subscription, spec: {api: z1, application: Till}}")
	files := joinDocuments(first, "{kind: API, name: a2, spec: {succeeds: z1}}", "{kind: Subscription, spec: {api: a2, application: Till}}")

	root.apply(0, files)
	root.apply(0, files).says("the cluster matches the files")
	inOneRun := root.listStates("a2")
	assert.Equal(t, map[string]string{"Shop": "active", "Thief": "blocked", "Till": "active"}, inOneRun)

	split := root.inTenant(t, "split")
	split.apply(0, strings.ReplaceAll(first, "deprecated: true", ""))
	split.apply(0, files, "--yes")
	assert.Equal(t, inOneRun, split.listStates("a2"))

	t.Log("an export does not bring back a copy that was deleted")
	split.line(0, "subscription delete a2 --application Shop --yes")
	export := split.line(0, "export --kind API,Application,Subscription").out
	rebuilt := root.inTenant(t, "rebuilt")
	rebuilt.apply(0, strings.ReplaceAll(export, "tenant: split", "tenant: rebuilt"), "--yes")
	assert.Equal(t, map[string]string{"Thief": "blocked", "Till": "active"}, rebuilt.listStates("a2"))
}

func TestAKeepDocumentLeavesOutTheCopyOfAnEarlierSubscription(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	first := joinDocuments("{kind: Owner, name: shop}", "{kind: API, name: v1}",
		"{kind: Application, name: Desk}", "{kind: Subscription, spec: {api: v1, application: Desk}}",
		"{kind: Application, name: Till}", "{kind: Subscription, spec: {api: v1, application: Till}}")
	root.apply(0, first)
	files := joinDocuments(first, "{kind: API, name: v2, spec: {succeeds: v1}}", "{kind: API, name: v3, spec: {succeeds: v2}}",
		"{kind: Keep, name: Subscription/v2/application/Desk}", "{kind: Keep, name: Subscription/v3/application/Till}",
		"{kind: Keep, name: Subscription/v2/application/Unknown}", "{kind: Keep, name: Subscription/v2/client/resident/c}")

	root.apply(0, files).says("set left_out", "v1 has no such subscriber", "application/Unknown, client/resident/c")

	assert.Empty(t, root.listStates("v3"))
	assert.Equal(t, map[string]string{"Till": "active"}, root.listStates("v2"))
	assert.Equal(t, map[string]string{"Desk": "active", "Till": "active"}, root.listStates("v1"))

	root.apply(0, files).says("the cluster matches the files")

	t.Log("one that somebody adds later stays")
	root.line(0, "subscription create v2 --application Desk")
	root.apply(0, files, "--prune").says("No changes")
	assert.Len(t, root.listStates("v2"), 2)

	t.Log("a version that is enabled later gets its copies then")
	later := joinDocuments(files, "{kind: API, name: v4, spec: {succeeds: v2, enabled: false}}",
		"{kind: Keep, name: Subscription/v4/application/Till}")
	root.apply(0, later)
	root.apply(0, strings.Replace(later, "enabled: false", "enabled: true", 1), "--yes")
	assert.Equal(t, map[string]string{"Desk": "active"}, root.listStates("v4"))
}

func TestAKeepDocumentLeavesOutNoBlock(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	first := joinDocuments("{kind: API, name: v1}", "{kind: Application, name: Thief}",
		"{kind: Subscription, spec: {api: v1, application: Thief, state: blocked}}")
	root.apply(0, first)

	files := joinDocuments(first, "{kind: API, name: v2, spec: {succeeds: v1}}", "{kind: Keep, name: Subscription/v2/application/Thief}")
	root.apply(0, files, "--yes")

	assert.Equal(t, map[string]string{"Thief": "blocked"}, root.listStates("v2"))
}

func TestADevelopersNewVersionLeavesOutACopy(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	ann := root.asUser("ann", "api-developer", "keyraft:apis")
	const first = "{kind: API, name: v1}"
	ann.apply(0, first)
	root.line(0, "api confirm v1")
	root.apply(0, joinDocuments("{kind: Application, name: Desk}", "{kind: Subscription, spec: {api: v1, application: Desk}}",
		"{kind: Client, name: till}", "{kind: Subscription, spec: {api: v1, client_id: till}}"))
	files := joinDocuments(first, "{kind: API, name: v2, spec: {succeeds: v1}}", "{kind: Keep, name: Subscription/v2/client/resident/till}")

	ann.apply(0, files)
	root.line(0, "api confirm v2")

	assert.Equal(t, map[string]string{"Desk": "active"}, root.listStates("v2"))
	ann.apply(0, files).says("No changes")
}

func TestAnExportLeavesOutNoCopyThatHasYetToCome(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	ann := root.asUser("ann", "api-developer", "keyraft:apis")
	ann.line(0, "api create v1")
	root.line(0, "api confirm v1")
	root.apply(0, joinDocuments("{kind: Application, name: Thief}",
		"{kind: Subscription, spec: {api: v1, application: Thief, state: blocked}}"))
	ann.line(0, "api create waiting --succeeds v1")
	root.apply(0, "{kind: API, name: disabled, spec: {succeeds: v1, enabled: false}}")
	const export = "export --kind API,Application,Subscription"

	assert.NotContains(t, root.line(0, export).out, "Keep", "a cluster from these files would lack the block")
	assert.NotContains(t, root.line(0, export).out, "awaits_subscribers")

	root.line(0, "api confirm waiting")
	root.line(0, "subscription delete waiting --application Thief --yes")
	assert.Contains(t, root.line(0, export).out, "Subscription/waiting/application/Thief")
}

// listStates returns the states of an API's subscriptions, by application.
func (e *applyEnv) listStates(api string) map[string]string {
	var page struct {
		Items []struct {
			Name  string `json:"application_name"`
			State string
		}
	}
	require.NoError(e.t, json.Unmarshal([]byte(e.line(0, "subscription list --output json --api "+api).out), &page))
	states := map[string]string{}
	for _, s := range page.Items {
		states[s.Name] = s.State
	}
	return states
}

func TestAScriptEndsRolesByNameOnlyWithYes(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	issuer := func(more string) string {
		const spec = "issuer: 'https://ci.example', jwks_uri: 'https://ci.example/keys', roles_claim: roles"
		return joinDocuments("{kind: Owner, name: shared}", "{kind: TrustedIssuer, name: ci, spec: {"+spec+more+"}}")
	}
	root.apply(0, issuer(", roles_by_name: true"))

	assert.Empty(t, root.apply(1, issuer("")).says("roles_by_name: true", "--yes").writes)
	root.apply(0, issuer(""), "--yes")
}

func TestAScriptPrunesOnlyWithYes(t *testing.T) {
	t.Parallel()
	root := startWatchedNode(t).newEnv(t)
	root.shortenOpenAPI(t)
	const owner = "{kind: Owner, name: shared}"
	root.apply(0, joinDocuments(owner, "{kind: Role, name: first}"))
	second := joinDocuments(owner, "{kind: Role, name: second}")

	assert.Empty(t, root.apply(1, second, "--prune").says("deletes 1", "--yes").writes)
	root.line(0, "role get first")
	root.apply(0, second, "--prune", "--yes")
	root.line(1, "role get first")
}
