package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

const (
	apiImports    = "/admin/v1/api-imports"
	tasksDocument = `openapi: 3.0.3
info: {title: Tasks, version: 1, description: Runs tasks.}
servers: [url: 'https://tasks.example/v1']
components: {securitySchemes: {o: {type: oauth2, flows: {clientCredentials: {scopes: {run: Start a task}}}}, key: {type: apiKey}}}
paths:
  /{id}: {post: {security: [o: [run]]}}
  /{id}:cancel: {post: {security: [o: [run, stop], o: [boss]]}}
  /purge: {post: {security: [key: []]}}
`
)

func newImportFixture(t *testing.T) *gatewayFixture {
	b := newGatewayFixture(t)
	b.Await(200, "PATCH", "/admin/v1/tenants/default", object{"refuse_unknown_scopes": true})
	return b
}

func (b *gatewayFixture) expectAtTasks(want core.Reason, path, scope string) {
	b.t.Helper()
	request := core.Request{API: "tasks", Method: "POST", URL: "/v1" + path, Token: b.partners["acme"].Token("k1", object{"scp": scope})}
	b.awaitReason(want, request)
	b.checkDecision(scope+" at "+path, request, want)
}

func TestGatewaysEnforceAnImportedDocument(t *testing.T) {
	t.Parallel()
	b := newImportFixture(t)
	b.Await(200, "POST", apiImports, object{"document": tasksDocument})
	b.expectAtTasks(core.NotSubscribed, "/5", "run")
	b.Await(200, "PATCH", "/admin/v1/apis/tasks", object{"subscription": "open"})
	b.openToAll("tasks")
	for range 2 { // the second time from the cache file
		b.expectAtTasks("", "/5", "run")
		b.expectAtTasks("", "/5:cancel", "stop run")
		b.expectAtTasks("", "/5:cancel", "boss")
		b.expectAtTasks(core.InsufficientScope, "/5:cancel", "run")
		b.expectAtTasks(core.UnknownOperation, "/purge", "run stop boss")
		b.close()
		b.startGateway()
	}
	assert.Equal(t, "tasks", b.Await(200, "GET", "/admin/v1/scopes/stop", nil).Field("api"))
	b.createMachine("worker", object{"scope": "stop"}).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials&scope=stop")
	catalogue := b.Await(200, "GET", "/devportal/v1/apis/tasks", nil).Body
	for _, want := range []string{"Runs tasks.", "https://tasks.example/v1", "Start a task", `[["boss"],["run","stop"]]`} {
		assert.Contains(t, catalogue, want)
	}
	assert.Contains(t, b.Await(200, "GET", "/admin/v1/audit?limit=100", nil).Body, "new_scopes")
}

func TestARefusedImportAndADryRunStoreNothing(t *testing.T) {
	t.Parallel()
	b := newImportFixture(t)
	assert.Equal(t, "created", b.Await(200, "POST", apiImports, object{"document": tasksDocument, "dry_run": true}).Field("result"))
	refusal := b.Await(400, "POST", apiImports, object{"document": tasksDocument + "  /last: {get: {security: 5}}"})
	assert.Contains(t, refusal.Field("detail"), "line 9, paths./last.get.security")
	b.Await(400, "POST", apiImports, object{"document": tasksDocument, "key_managers": []string{"nobody"}})
	b.register("roles", "former")
	b.create("scopes", object{"name": "locked", "roles": []string{"former"}})
	b.Await(204, "DELETE", "/admin/v1/roles/former?force=true", nil)
	withRole := strings.Replace(tasksDocument, "{scopes:", "{x-scopes-bindings: {run: 'clerk,former'}, scopes:", 1)
	assert.Contains(t, b.Await(400, "POST", apiImports, object{"document": withRole}).Field("detail"), "former")
	for _, path := range []string{"apis/tasks", "scopes/boss", "roles/clerk"} {
		b.Await(404, "GET", "/admin/v1/"+path, nil)
	}
}

func TestAnImportAppliesOnlyWhatItsPreviewHasShown(t *testing.T) {
	t.Parallel()
	b := newImportFixture(t)
	b.Await(200, "POST", apiImports, object{"document": tasksDocument})
	request := object{"document": tasksDocument + "  /new: {get: {}}", "overwrite": true, "dry_run": true}
	preview := func() {
		request["dry_run"], request["expect"] = true, ""
		request["expect"] = b.Await(200, "POST", apiImports, request).Field("fingerprint")
		request["dry_run"] = false
	}

	preview()
	b.Await(200, "PATCH", "/admin/v1/apis/tasks", object{"operations": []object{{"method": "POST", "path": "/{id}", "closed": true}}})
	closed := b.Await(200, "GET", "/admin/v1/apis/tasks", nil).Body
	assert.Equal(t, "expect", b.Await(412, "POST", apiImports, request).Field("field"))
	assert.Equal(t, closed, b.Await(200, "GET", "/admin/v1/apis/tasks", nil).Body)

	preview()
	assert.Equal(t, "updated", b.Await(200, "POST", apiImports, request).Field("result"))
	assert.Equal(t, "unchanged", b.Await(200, "POST", apiImports, request).Field("result"), "a repeat")
}

func TestAnImportedAddressEndsInTheChosenContext(t *testing.T) {
	t.Parallel()
	b := newImportFixture(t)
	importAt := func(server string, options object) string {
		options["document"] = strings.Replace(tasksDocument, "https://tasks.example/v1", server, 1)
		options["name"] = "tasks"
		b.Await(200, "POST", apiImports, options)
		return b.Await(200, "GET", "/admin/v1/apis/tasks", nil).Field("address")
	}

	assert.Equal(t, "https://a.example/yard", importAt("https://a.example/depot", object{"context": "/yard"}))
	assert.Equal(t, "https://a.example/yard", importAt("https://a.example/depot", object{}), "the context stays")
	assert.Equal(t, "https://b.example/yard", importAt("https://b.example/depot", object{"overwrite": true, "context": "/yard"}))
	assert.Equal(t, "https://b.example/yard", importAt("https://b.example", object{"overwrite": true, "context": "/yard"}))
	assert.Equal(t, "https://b.example/depot", importAt("https://b.example/depot", object{"overwrite": true}))
	assert.Equal(t, "https://c.example/own", importAt("https://b.example", object{"context": "/yard", "address": "https://c.example/own"}))
}

func TestAnImportBindsOnlyNewScopesToRoles(t *testing.T) {
	t.Parallel()
	b := newImportFixture(t)
	b.create("scopes", object{"name": "stop"})
	document := strings.Replace(tasksDocument, "{scopes:", "{x-scopes-bindings: {run: clerk, stop: head}, scopes:", 1)
	assert.Contains(t, b.Await(200, "POST", apiImports, object{"document": document}).Body, "limits the scope stop to the roles head")
	assert.Equal(t, []any{"clerk"}, b.Await(200, "GET", "/admin/v1/scopes/run", nil).JSON["roles"])
	assert.Nil(t, b.Await(200, "GET", "/admin/v1/scopes/stop", nil).JSON["roles"])
}

const longScope = "https://auth.tasks.example/scopes/"

func newLargeDocument() string {
	var document strings.Builder
	document.WriteString(tasksDocument)
	for i := range 2000 {
		fmt.Fprintf(&document, "  /projects/{project}/locations/{location}/collection%d/{id}:cancel:\n", i)
		fmt.Fprintf(&document, "    post: {security: [o: ['%sall'], o: ['%[1]srun', '%[1]sarea%d']]}\n", longScope, i)
	}
	return document.String()
}

func TestAnAPICanHaveThousandsOfOperations(t *testing.T) {
	t.Parallel()
	b := newImportFixture(t)
	b.Await(200, "POST", apiImports, object{
		"document": newLargeDocument(), "subscription": "open", "open_to": []string{"acme"}, "any_audience": true,
	})
	const last = "/projects/p/locations/l/collection1999/5:cancel"
	for range 2 { // the second time from the cache file
		b.expectAtTasks("", last, longScope+"run "+longScope+"area1999")
		b.expectAtTasks(core.InsufficientScope, last, longScope+"run "+longScope+"area1998")
		b.close()
		b.startGateway()
	}
	stored := b.Await(200, "GET", "/admin/v1/apis/tasks", nil).Body
	b.Await(200, "PUT", "/admin/v1/apis/tasks", strings.Replace(stored, "collection1500", "renamed", 1))
	assert.Contains(t, b.Await(200, "GET", "/admin/v1/audit?limit=100", nil).Body, "/renamed/")
	b.Await(200, "PATCH", "/admin/v1/apis/tasks", object{"enabled": false})
	b.expectAtTasks(core.APIDisabled, last, longScope+"all")
}

func TestEveryNodeTakesALargeImport(t *testing.T) {
	t.Parallel()
	nodes := apitest.StartCluster(t)
	for i, node := range nodes {
		name := fmt.Sprint("tasks", i)
		node.Await(200, "POST", apiImports, object{"document": newLargeDocument(), "name": name, "context": "/" + name})
		assert.Len(t, nodes[(i+1)%len(nodes)].Await(200, "GET", "/admin/v1/apis/"+name, nil).JSON["operations"], 2003)
	}
}

func TestAnImportTrustsARecreatedKeyManagerOnlyIfAsked(t *testing.T) {
	t.Parallel()
	b := newImportFixture(t)
	named := object{"document": tasksDocument, "key_managers": []string{"acme"}}
	b.Await(200, "POST", apiImports, named)
	b.Await(204, "DELETE", "/admin/v1/key-managers/acme?force=true", nil)
	b.create("key-managers", b.partners["acme"].KeyManager(object{"order": 1, "kind": "reference", "value": "acme_"}))
	b.Await(200, "POST", apiImports, object{"document": strings.Replace(tasksDocument, "Runs", "Starts", 1)})
	assert.Equal(t, []any{}, b.Await(200, "GET", "/admin/v1/apis/tasks", nil).JSON["key_managers"])
	assert.Equal(t, "updated", b.Await(200, "POST", apiImports, named).Field("result"))
}

func TestAnImportKeepsVersionsApart(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	importShop := func(version string) string {
		project := "{type: api, data: {name: Shop, context: /shop, version: " + version + ", operations: [{verb: GET, target: /a}]}}"
		report := s.Await(200, "POST", apiImports, object{"document": project})
		return report.Field("name") + " " + report.Field("result")
	}
	assert.Equal(t, "Shop created", importShop("1.0.0"))
	assert.Equal(t, "Shop-2.0.0 created", importShop("2.0.0"))
	assert.Equal(t, "Shop unchanged", importShop("1.0.0"))
	s.Await(204, "DELETE", "/admin/v1/apis/Shop", nil)
	assert.Equal(t, "Shop-2.0.0 unchanged", importShop("2.0.0"))

	s.Await(200, "POST", apiImports, object{"document": tasksDocument, "context": "/own"})
	edited := strings.Replace(tasksDocument, "version: 1", "version: 1.1", 1)
	assert.Equal(t, "updated", s.Await(200, "POST", apiImports, object{"document": edited}).Field("result"))
	moved := strings.NewReplacer("version: 1", "version: 2", "/v1", "/v2").Replace(tasksDocument)
	assert.Contains(t, s.Await(409, "POST", apiImports, object{"document": moved}).Field("detail"), "tasks-2")
	assert.Equal(t, "updated", s.Await(200, "POST", apiImports, object{"document": moved, "name": "tasks"}).Field("result"))
}

func TestAnImportAdoptsNothingOfADevelopersUnawares(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	developer := s.As("Bearer " + ownToken(s.createMachine("ci", object{"scope": "keyraft:apis"}), "keyraft:apis"))
	developer.Expect(201, "POST", "/admin/v1/apis", object{"name": "tasks"})
	developer.Expect(201, "POST", "/admin/v1/scopes", object{"name": "run", "api": "tasks"})
	assert.Equal(t, "owner", s.Expect(409, "POST", apiImports, object{"document": tasksDocument}).Field("field"))
	assert.Contains(t, s.Expect(409, "POST", apiImports, object{"document": tasksDocument, "name": "other"}).Body, "the scope run")
	s.Expect(200, "POST", apiImports, object{"document": tasksDocument, "owner": "client ci"})
	developer.Expect(200, "POST", apiImports, object{"document": tasksDocument})
}

func TestAnImportReplacesNoOtherService(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	document := func(title, version, server string, paths ...string) object {
		return object{"document": "{openapi: 3.0.1, info: {title: " + title + ", version: " + version + "}, servers: [url: '" + server +
			"'], paths: {" + strings.Join(paths, ": {get: {}}, ") + ": {get: {}}}}"}
	}
	for title, other := range map[string][]string{
		"base":    {"v0", "http://h/billing", "/a", "/b", "/health"},
		"root":    {"v0", "http://h", "/a", "/b", "/health"},
		"version": {"v2", "http://h/orders", "/v2/a"},
		"port":    {"v0", "http://h:8082/orders", "/invoices", "/health"},
	} {
		s.Await(200, "POST", apiImports, document(title, "v0", "http://h/orders", "/a", "/b", "/health"))
		second := document(title, other[0], other[1], other[2:]...)
		assert.Equal(t, "name", s.Await(409, "POST", apiImports, second).Field("field"), title)
		edited := document(title, "v0", "https://staging/orders", "/a", "/b", "/c")
		assert.Equal(t, "updated", s.Await(200, "POST", apiImports, edited).Field("result"), title)
		second["name"] = title
		assert.Equal(t, "updated", s.Await(200, "POST", apiImports, second).Field("result"), title)
		s.Await(204, "DELETE", "/admin/v1/apis/"+title, nil) // the next one needs its route
	}
}
