package api

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// waitingChanges returns what a confirmation of the API shows.
func (c *Client) waitingChanges(api string) (lines []string) {
	for _, item := range c.Expect(200, "GET", "/admin/v1/apis/"+api+"/confirmation", nil).JSON["changes"].([]any) {
		change := item.(object)
		before, _ := change["before"].(string)
		after, _ := change["after"].(string)
		lines = append(lines, fmt.Sprintf("%s: %s -> %s", change["name"], before, after))
	}
	return lines
}

func (s *fixture) storedAPI(name string) *state.API {
	api, err := s.node.LocalView().API("default", name)
	require.NoError(s.t, err)
	require.NotNil(s.t, api)
	return api
}

// newDraftFixture returns the developer of the confirmed API orders. It has the scope read, and the scope write is hers too.
func newDraftFixture(t *testing.T, members object) (s *fixture, ann *Client) {
	s = newFixture(t)
	ann = s.createAPIDeveloper("ann")
	for _, name := range []string{"read", "write"} {
		ann.Expect(201, "POST", "/admin/v1/scopes", object{"name": name, "api": "orders"})
	}
	operations := []object{needs("GET", "/{id}", "read")}
	ann.Expect(201, "POST", "/admin/v1/apis", object{"name": "orders", "context": "/orders", "operations": operations})
	ann.Expect(200, "PATCH", draftedAPI, members)
	s.confirmAPIs("orders")
	return s, ann
}

const draftedAPI = "/admin/v1/apis/orders"

func needs(method, path string, scopes ...string) object {
	return object{"method": method, "path": path, "scopes": append([]string{}, scopes...)}
}

// fieldEdit is a request by which a developer changes a field of an API's record.
type fieldEdit struct {
	field  protoreflect.Name
	isFree bool
	patch  object
	start  object // what an administrator sets first
}

// ratedLogin returns a public operation that each address may call so often in an hour.
func ratedLogin(limit int) object {
	return object{"method": "POST", "path": "/login", "public": true, "rate_per_address": object{"limit": limit, "per": "hour"}}
}

// fieldEdits needs a row for each field. The free ones are those that the reference lists.
func fieldEdits() []fieldEdit {
	const free, waits = true, false
	const address = "https://other.example/mcp"
	asMCP := object{"kind": "mcp", "audience": address, "context": nil, "operations": nil}
	return []fieldEdit{
		{"description", free, object{"description": "Tea"}, nil},
		{"version", free, object{"version": "2"}, nil},
		{"contact_name", free, object{"contact_name": "Ann"}, nil},
		{"contact_email", free, object{"contact_email": "ann@example.com"}, nil},
		{"contact_url", free, object{"contact_url": "https://help.example"}, nil},
		{"title", free, object{"title": "Orders"}, nil},
		{"documentation_url", free, object{"documentation_url": "https://docs.example"}, nil},
		{"visibility", free, object{"visibility": "subscribers"}, nil},
		{"visible_roles", free, object{"visibility": "roles", "visible_roles": []string{"developer"}}, nil},
		{"operations", free, object{"operations": []object{needs("", "/*", "read")}}, nil},
		{"plans", free, object{"plans": []string{"gold"}}, nil},
		{"default_plan", free, object{"default_plan": "silver"}, object{"plans": []string{"gold", "silver"}}},
		{"subscription", free, object{"subscription": "self_service"}, nil},
		{"subscription", free, object{"subscription": "approval"}, object{"subscription": "open"}},
		{"subscription_role", free, object{"subscription": "self_service", "subscription_role": "developer"}, nil},
		{"deprecated_at", free, object{"deprecated": true}, nil},
		{"sunset_at", free, object{"deprecated": true, "sunset_at": 4102444800}, nil},
		{"backend_timeout", free, object{"backend_timeout": 30}, nil},
		{"allowed_origins", free, object{"allowed_origins": []string{"https://app.example"}}, nil},
		{"public_docs", free, object{"public_docs": false}, object{"public_docs": true, "partners": true}},
		{"allow_cookies", free, object{"allow_cookies": false}, object{"allow_cookies": true}},
		{"operations", free, object{"operations": []object{ratedLogin(9)}}, object{"operations": []object{ratedLogin(5)}}},
		{"disabled", free, object{"enabled": false}, nil},

		{"version", waits, object{"version": "2"}, object{"context": "/orders/{version}", "version": "1"}},
		{"operations", waits, object{"operations": []object{needs("GET", "/{id}", "write")}}, nil},
		{"operations", waits, object{"operations": []object{{"method": "GET", "path": "/{id}", "public": true}}}, nil},
		{"subscription", waits, object{"subscription": "open"}, nil},
		{
			"allowed_origins", waits, object{"allowed_origins": []string{"https://thief.example"}},
			object{"allow_cookies": true, "allowed_origins": []string{"https://app.example"}},
		},
		{
			"subscription_role", waits, object{"subscription": "open", "subscription_role": nil},
			object{"subscription": "self_service", "subscription_role": "developer"},
		},
		{"kind", waits, asMCP, nil},
		{"scopes", waits, object{"scopes": []string{"write"}}, asMCP},
		{"context", waits, object{"context": "/other"}, nil},
		{"address", waits, object{"address": "https://thief.example"}, nil},
		{"left_out", free, object{"left_out": []string{"client/resident/web"}}, object{"succeeds": "earlier", "enabled": false}},
		{"succeeds", waits, object{"succeeds": "earlier"}, nil},
		{"owner", waits, object{"owner": "group team"}, nil},
		{"every_key_manager", waits, object{"key_managers": []string{"resident"}}, nil},
		{"key_managers", waits, object{"key_managers": []string{"resident"}}, nil},
		{"audience", waits, object{"audience": address}, nil},
		{"normal_audience", waits, object{"audience": address}, nil},
		{"access_token_typ", waits, object{"access_token_typ": "JWT"}, object{"audience": "urn:orders"}},
		{"backend", waits, object{"backend": "http://payroll.internal"}, nil},
		{"sandbox_backend", waits, object{"sandbox_backend": "http://payroll.internal"}, nil},
		{"keep_host", waits, object{"keep_host": true}, nil},
		{"keep_origin", waits, object{"keep_origin": true}, nil},
		{"encoded_slashes", waits, object{"encoded_slashes": true}, nil},
		{"sandbox", waits, object{"sandbox": true}, nil},
		{"partners", waits, object{"partners": true}, nil},
		{"public_docs", waits, object{"public_docs": true, "partners": true}, nil},
		{"allow_cookies", waits, object{"allow_cookies": true}, nil},
		{"keys_off", waits, object{"api_keys": false}, nil},
		{"key_header", waits, object{"api_key_header": "X-Other"}, nil},
		{"key_query", waits, object{"api_key_query": "key"}, nil},
		{"tokens_off", waits, object{"access_tokens": false}, nil},
		{"token_header", waits, object{"token_header": "X-Token"}, nil},
		{"websocket_token", waits, object{"websocket_token": true}, nil},
		{"claim_headers", waits, object{"claim_headers": []string{"email"}}, nil},
		{"backend_jwt", waits, object{"backend_jwt": true}, nil},
		{"backend_audience", waits, object{"backend_audience": "https://payroll.internal"}, nil},
		{"pass_token", waits, object{"pass_token": true}, nil},
		{"hides_caller", waits, object{"pass_identity": true}, nil},
		{"checks_preflights", waits, object{"pass_preflights": true}, nil},
		{"open_to", waits, object{"open_to": []string{"corp"}, "any_audience": true}, object{"subscription": "open"}},
		{
			"operations", waits, object{"operations": []object{{"path": "/feed", "public": true, "websocket": true}}},
			object{"operations": []object{{"path": "/feed", "public": true}}},
		},
		{
			"operations", waits, object{"operations": []object{{"path": "/", "public": true}}},
			object{"operations": []object{{"path": "/", "public": true, "without_slash": true}}},
		},
		{
			"operations", waits, object{"operations": []object{{"path": "/files", "beyond_budget": true}}},
			object{"operations": []object{{"path": "/files"}}},
		},
	}
}

func TestEachFieldOfAnAPIWaitsOrIsMarkedFree(t *testing.T) {
	t.Parallel()
	s, ann := newDraftFixture(t, object{})
	s.create("groups", object{"name": "team"})
	s.Expect(200, "PATCH", "/admin/v1/users/"+s.storedAPI("orders").GetOwner(), object{"groups": []string{"team"}})
	for _, name := range []string{"gold", "silver"} {
		s.create("plans", object{"name": name})
	}
	s.create("key-managers", testpeer.NewIssuer(t, "corp", "corp_.+").KeyManager(object{"order": 1, "kind": "reference", "value": "corp_"}))
	ann.Expect(201, "POST", "/admin/v1/apis", object{"name": "earlier"})
	original := s.Expect(200, "GET", draftedAPI, nil).JSON

	fields := (*state.API)(nil).ProtoReflect().Descriptor().Fields()
	isTried := map[protoreflect.Name]bool{"last_import": true} // only an import writes it
	for _, edit := range fieldEdits() {
		field := fields.ByName(edit.field)
		isTried[edit.field] = true
		s.Expect(200, "PUT", draftedAPI, original)
		if edit.start != nil {
			s.Expect(200, "PATCH", draftedAPI, edit.start)
		}
		before := s.storedAPI("orders").ProtoReflect().Get(field)
		hasChanged := func() bool { return !before.Equal(s.storedAPI("orders").ProtoReflect().Get(field)) }

		answer := ann.Expect(200, "PATCH", draftedAPI, edit.patch)
		assert.Equal(t, edit.isFree, hasChanged(), "%s is in force at once", edit.field)
		if edit.isFree {
			assert.Contains(t, []state.Change{state.Change_FREE, state.Change_PARTLY_FREE}, state.ChangeOf(field), edit.field)
			assert.NotContains(t, answer.JSON, "unconfirmed", edit.field)
			continue
		}

		assert.Contains(t, answer.Body, "waits for an administrator", edit.field)
		assert.NotEmpty(t, s.waitingChanges("orders"), "the confirmation shows %s", edit.field)
		s.confirmAPIs("orders")
		assert.True(t, hasChanged(), "%s is in force after the confirmation", edit.field)
	}

	for i := range fields.Len() {
		if field := fields.Get(i); state.ChangeOf(field) != state.Change_BOOKKEEPING {
			assert.True(t, isTried[field.Name()], "fieldEdits needs a row for %s", field.Name())
		}
	}
}

func TestOperationsWaitWhole(t *testing.T) {
	t.Parallel()
	confirmed := operationsOf("GET /invoices/{id} read, GET /old read")
	s, ann := newDraftFixture(t, object{"operations": confirmed})
	inForce := func() string { return apitest.ToJSON(s.Expect(200, "GET", draftedAPI, nil).JSON["operations"]) }
	written := operationsOf("GET /invoices/* write, GET /new read")

	ann.Expect(200, "PATCH", draftedAPI, object{"operations": written})
	assert.JSONEq(t, apitest.ToJSON(confirmed), inForce())
	ann.Expect(204, "DELETE", draftedAPI+"/draft", nil)
	assert.JSONEq(t, apitest.ToJSON(confirmed), inForce())

	ann.Expect(200, "PATCH", draftedAPI, object{"operations": written})
	ann.Expect(200, "PATCH", draftedAPI, object{"description": "Tea"})
	s.confirmAPIs("orders")
	assert.JSONEq(t, apitest.ToJSON(written), inForce())
}

// waits reports whether a list of operations waits that the client writes, and withdraws it if so.
func (c *Client) waits(operations string) bool {
	_, waits := c.Expect(200, "PATCH", draftedAPI, object{"operations": operationsOf(operations)}).JSON["unconfirmed"]
	c.Expect(204, "DELETE", draftedAPI+"/draft", nil)
	return waits
}

func TestADeveloperOpensOnlyWhatSheHasClosed(t *testing.T) {
	t.Parallel()
	s, ann := newDraftFixture(t, object{})
	s.Expect(200, "PATCH", draftedAPI, object{"operations": operationsOf("* /* read, * /admin/* closed")})
	for _, written := range []string{"* /* read", "* /* read, * /admin/* read", "* /* read, * /admin/* closed, GET /admin/users read"} {
		assert.True(t, ann.waits(written), written)
	}

	assert.False(t, ann.waits("* /* read, * /admin/* closed, * /beta closed"))
	s.Expect(200, "PATCH", draftedAPI, object{"description": "Tea"})
	assert.False(t, ann.waits("* /* read, * /admin/* closed"))
}

func TestOnlyConfirmedOriginsGetCookies(t *testing.T) {
	t.Parallel()
	confirmed := []string{"https://a.example", "https://b.example"}
	s, ann := newDraftFixture(t, object{"allow_cookies": true, "allowed_origins": confirmed})
	for _, origins := range [][]string{{"https://a.example", "https://thief.example"}, {}} {
		ann.Expect(200, "PATCH", draftedAPI, object{"allowed_origins": origins})
		ann.Expect(200, "PATCH", draftedAPI, object{"description": "Tea"})
		assert.Equal(t, confirmed, s.storedAPI("orders").GetAllowedOrigins())
		assert.Len(t, s.waitingChanges("orders"), 1)
		ann.Expect(204, "DELETE", draftedAPI+"/draft", nil)
	}

	assert.NotContains(t, ann.Expect(200, "PATCH", draftedAPI, object{"allowed_origins": confirmed[:1]}).JSON, "unconfirmed")
}

func TestAWiderListWaitsWhereAGatewayGivesTheBackendACredential(t *testing.T) {
	t.Parallel()
	s, ann := newDraftFixture(t, object{"subscription": "open"})
	assert.False(t, ann.waits("GET /{id} read, GET /reports/* read"))

	s.runGateway(map[string]string{
		"proxy-listen": "127.0.0.1:0", "backend": "orders=" + startBackend(t, "orders"),
		"backend-credential-file": "orders=" + s.writeFile("paid"),
	})
	testwait.Until(t, "the gateway's record", func() bool {
		instances, _ := s.node.LocalView().GatewayInstances()
		return len(instances) > 0
	})
	assert.True(t, ann.waits("GET /{id} read, GET /reports/* read, * /* read"))
	assert.True(t, ann.waits("* /{id} read, GET /reports/* read"))
	assert.False(t, ann.waits("GET /{id} read"))
	assert.True(t, ann.waits("GET /{id} read, GET /reports/* read"))
}

func TestADocumentCanBeImportedAgainAfterItsDraftIsGone(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	ann := s.createAPIDeveloper("ann")
	document := func(paths string) object {
		return object{"name": "orders", "document": "{openapi: 3.0.1, info: {title: Orders, version: v1}, " +
			"servers: [url: 'http://h/orders'], " +
			"components: {securitySchemes: {o: {type: oauth2, flows: {clientCredentials: {scopes: {read: Read, write: Write}}}}}}, " +
			"paths: {/a: {get: {security: [o: [read]]}}" + paths + "}}"}
	}
	ann.Expect(200, "POST", apiImports, document(""))
	s.confirmAPIs("orders")
	wider := document(", /b: {put: {security: [o: [write]]}}")

	for _, discard := range []func(){
		func() { s.Expect(200, "PATCH", draftedAPI+"?discard_draft=true", object{"keep_host": true}) },
		func() { ann.Expect(204, "DELETE", draftedAPI+"/draft", nil) },
		func() { s.confirmAPIs("orders") },
	} {
		assert.Equal(t, "updated", ann.Expect(200, "POST", apiImports, wider).Field("result"))
		require.NotEmpty(t, s.waitingChanges("orders"))
		discard()
	}
	assert.Len(t, s.storedAPI("orders").GetOperations(), 2)
	assert.Equal(t, "unchanged", ann.Expect(200, "POST", apiImports, wider).Field("result"))
}

func TestAnAdministratorsWriteDiscardsADraftOnlyIfItChangesWhatWaits(t *testing.T) {
	t.Parallel()
	s, ann := newDraftFixture(t, object{"backend": "http://one.internal"})
	ann.Expect(200, "PATCH", draftedAPI, object{"backend": "http://two.internal"})
	ann.Expect(200, "PATCH", draftedAPI, object{"address": "https://orders.example"})
	want := []string{"address:  -> https://orders.example", "backend: http://one.internal -> http://two.internal"}
	require.Equal(t, want, s.waitingChanges("orders"))

	for _, as := range []*Client{&s.Client, ann} {
		as.Expect(200, "PUT", draftedAPI, as.Expect(200, "GET", draftedAPI, nil).JSON)
	}
	s.Expect(200, "PATCH", draftedAPI, object{"subscription": "self_service", "operations": []object{needs("", "/*", "read")}})
	assert.Equal(t, want, s.waitingChanges("orders"), "a confirmation would undo none of this")
	assert.Equal(t, "http://one.internal", s.createAPIDeveloper("bob").Expect(200, "GET", draftedAPI, nil).Field("backend"))

	refused := s.Expect(409, "PATCH", draftedAPI, object{"audience": "urn:orders"})
	assert.Equal(t, "discards_draft", refused.Field("code"))
	assert.Equal(t, "address, backend", refused.Field("settings"))
	assert.Equal(t, want, s.waitingChanges("orders"))

	changed := s.Expect(200, "PATCH", draftedAPI+"?discard_draft=true", object{"audience": "urn:orders"})
	assert.Contains(t, changed.Body, "discards the draft")
	assert.Equal(t, []string{"urn:orders"}, s.storedAPI("orders").GetAudience())
	assert.Equal(t, "http://one.internal", ann.Expect(200, "GET", draftedAPI, nil).Field("backend"))
}

func TestADraftCanBeWithdrawn(t *testing.T) {
	t.Parallel()
	s, ann := newDraftFixture(t, object{})
	before := ann.Expect(200, "GET", draftedAPI, nil).JSON
	for _, as := range []*Client{ann, &s.Client} {
		operations := []object{needs("GET", "/{id}", "read"), needs("POST", "/", "write")}
		seen := ann.Expect(200, "PATCH", draftedAPI, object{"subscription": "open", "operations": operations}).Header.Get("ETag")
		as.Expect(204, "DELETE", draftedAPI+"/draft", nil)

		assert.Equal(t, before, ann.Expect(200, "GET", draftedAPI, nil).JSON)
		s.Expect(412, "POST", draftedAPI+"/confirmation", nil, "If-Match", seen)
	}

	ann.Expect(201, "POST", "/admin/v1/apis", object{"name": "new"})
	ann.Expect(409, "DELETE", "/admin/v1/apis/new/draft", nil)
}

func TestADraftIsCheckedAgainWhenItIsConfirmed(t *testing.T) {
	t.Parallel()
	s, ann := newDraftFixture(t, object{})
	ann.Expect(200, "PATCH", draftedAPI, object{"subscription": "open"})
	s.Expect(200, "PATCH", draftedAPI, object{"visibility": "subscribers"})
	assert.Contains(t, s.Expect(400, "POST", draftedAPI+"/confirmation", nil).Body, "open API")
}

func TestADraftWhoseRouteHasBeenTakenIsNotConfirmed(t *testing.T) {
	t.Parallel()
	s, ann := newDraftFixture(t, object{"backend": "http://orders.internal"})
	ann.Expect(200, "PATCH", draftedAPI, object{"context": "/stock"})
	s.create("apis", object{"name": "stock", "context": "/stock", "backend": "http://stock.internal"})
	assert.Contains(t, s.Expect(409, "POST", draftedAPI+"/confirmation", nil).Body, "stock")

	ann.Expect(200, "PATCH", draftedAPI, object{"description": "Tea"})
	ann.Expect(200, "PATCH", draftedAPI, object{"enabled": false})
	ann.Expect(200, "PATCH", draftedAPI, object{"enabled": true})
	ann.Expect(204, "DELETE", draftedAPI+"/draft", nil)
}

func TestADeveloperUndoesOnlyHerOwnDisabling(t *testing.T) {
	t.Parallel()
	s, ann := newDraftFixture(t, object{})
	off, on := object{"enabled": false}, object{"enabled": true}
	ann.Expect(200, "PATCH", draftedAPI, off)
	s.Expect(200, "PATCH", draftedAPI, object{"description": "Tea"})
	ann.Expect(200, "PATCH", draftedAPI, on)

	for _, isDisabledAlready := range []bool{false, true} {
		ann.Expect(200, "PATCH", draftedAPI, object{"enabled": !isDisabledAlready})
		s.Expect(200, "PATCH", draftedAPI, off)
		ann.Expect(403, "PATCH", draftedAPI, on)

		assert.Contains(t, ann.Expect(200, "PATCH", draftedAPI, off).Body, "only an administrator can enable it")
		ann.Expect(204, "DELETE", draftedAPI, nil)
		ann.Expect(200, "POST", draftedAPI+"/undelete", nil)
		ann.Expect(403, "PATCH", draftedAPI, on)
		s.Expect(200, "PATCH", draftedAPI, on)
	}
}

func TestAnAdministratorsChangeReachesTheKeysAtAnotherServer(t *testing.T) {
	t.Parallel()
	f := newPrepareFixture(t, habits{}, nil, object{"add_scopes": true})
	pia := f.createAPIDeveloper("pia")
	for _, name := range []string{"read", "write"} {
		pia.Expect(201, "POST", "/admin/v1/scopes", object{"name": name, "api": "orders"})
	}
	pia.Expect(201, "POST", "/admin/v1/apis", ordersAPI("read"))
	f.confirmAPIs("orders")
	f.approve(pia)
	_, key := f.createKey()

	f.Expect(200, "PATCH", draftedAPI+grantsScopes, object{"operations": ordersAPI("read", "write")["operations"]})
	assert.Equal(t, "read write", f.registered(key, "scope"))
}

func TestAGatewayWarnsOfACredentialAtADevelopersAPI(t *testing.T) {
	t.Parallel()
	s, _ := newDraftFixture(t, object{"subscription": "open", "operations": nil})
	s.create("apis", object{"name": "stock", "context": "/stock", "subscription": "open"})
	log, err := os.Create(s.writeFile(""))
	require.NoError(t, err)
	t.Cleanup(func() { _ = log.Close() })
	for _, name := range []string{"stock", "orders"} {
		flags := map[string]string{
			"proxy-listen": "127.0.0.1:0", "backend": name + "=" + startBackend(t, name),
			"backend-credential-file": name + "=" + s.writeFile("paid"),
		}
		proxy := s.runGatewayLoggingTo(log, flags)["proxy_listen"].As("Bearer " + ownToken(s.createMachine("for-"+name, object{}), ""))
		for range 2 {
			require.Contains(t, s.getCurrent(proxy, "/"+name+"/5"), "Bearer paid")
		}
	}

	const warning = "an API developer can call every path"
	var logged []byte
	testwait.Until(t, "the warning", func() bool {
		logged, _ = os.ReadFile(log.Name())
		return strings.Contains(string(logged), warning)
	})
	assert.Equal(t, 1, strings.Count(string(logged), warning), "%s", logged)
}

// operationsOf reads a list such as "GET /* public, * /admin/* read". The last word is public, closed or a scope.
func operationsOf(list string) (operations []object) {
	for item := range strings.SplitSeq(list, ", ") {
		words := strings.Fields(item)
		o := needs(words[0], words[1], words[2])
		if words[2] == "public" || words[2] == "closed" {
			o = object{"method": words[0], "path": words[1], words[2]: true}
		}
		operations = append(operations, o)
	}
	return operations
}

func TestADeveloperMakesNoRequestPublicByHerself(t *testing.T) {
	t.Parallel()
	s, ann := newDraftFixture(t, object{})
	isPublic := func(request string) bool {
		method, path, _ := strings.Cut(request, " ")
		form := gatewayform.API(s.storedAPI("orders"))
		table, err := new(match.Table).WithChange(match.Change{APIs: []*match.API{form.BuildRules()}})
		require.NoError(t, err)
		api := table.API("default", "orders")
		return api.IsPublic(match.Request{Method: method, URL: "/orders" + path})
	}
	const site = "GET /* public, GET /admin/* read"
	const items = "GET /items/* public, GET /items/{id}/cost read"

	for _, c := range []struct{ before, written, opened string }{
		{site, "GET /* public", "GET /admin/users"},
		{site, "GET /* public, GET /other/* read", "GET /admin/users"},
		{site, "GET /* public, POST /admin/* read", "GET /admin/users"},
		{site, "GET /* public, GET /admin/{id} read", "GET /admin/users/5"},
		{site, site + ", GET /Admin/users public", "GET /Admin/users"},
		{site, site + ", GET /%61dmin/users public", "GET /admin/users"},
		{"* /* public, GET /admin read", "* /* public, GET /admin read, HEAD /admin public", "HEAD /admin"},
		{"GET /* public, * /admin closed", "GET /* public", "GET /admin"},
		{"* /a public, POST /a read", "* /a public", "POST /a"},
		{"GET /{id} public, GET /{id}:cost read", "GET /{id} public", "GET /5:cost"},
		{items, items + ", GET /items/5/cost public", "GET /items/5/cost"},
		{items, "GET /items/5/* public", "GET /items/5/cost"},
		{items, "GET /items/{id}/cost read, GET /items/5/cost write", ""},
		{"GET /health public, * /* read", "GET /health public", ""},
	} {
		s.Expect(204, "DELETE", draftedAPI+"/draft", nil)
		s.Expect(200, "PATCH", draftedAPI, object{"operations": operationsOf(c.before)})
		answer := ann.Expect(200, "PATCH", draftedAPI, object{"operations": operationsOf(c.written)})
		assert.Contains(t, answer.Body, "waits for an administrator", c.written)
		assert.False(t, isPublic(cmp.Or(c.opened, "GET /items/5/cost")), c.written)

		s.confirmAPIs("orders")
		assert.Equal(t, c.opened != "", isPublic(cmp.Or(c.opened, "GET /items/5/cost")), "%s, once confirmed", c.written)
	}

	for _, c := range []struct{ before, written string }{
		{"GET /health public, * /* read", "GET /health public, * /* read, GET /list read"},
		{site, site + ", GET /secret closed, POST /list read"},
		{site, "GET /* public, GET /admin/* closed"},
		{site, "GET /other read"},
	} {
		s.Expect(200, "PATCH", draftedAPI, object{"operations": operationsOf(c.before)})
		answer := ann.Expect(200, "PATCH", draftedAPI, object{"operations": operationsOf(c.written)})
		assert.NotContains(t, answer.JSON, "unconfirmed", c.written)
	}
}

func TestADraftWhoseAudienceHasBeenTakenStopsOnlyTheConfirmation(t *testing.T) {
	t.Parallel()
	s, ann := newDraftFixture(t, object{})
	ann.Expect(200, "PATCH", draftedAPI, object{"audience": "urn:hr", "operations": operationsOf("GET /a read, PUT /a write")})
	s.create("apis", object{"name": "hr", "audience": "urn:hr"})
	s.Expect(204, "DELETE", "/admin/v1/scopes/write", nil)

	for _, free := range []object{{"description": "Tea"}, {"enabled": false}, {"enabled": true}} {
		ann.Expect(200, "PATCH", draftedAPI, free)
	}
	assert.Contains(t, s.Expect(409, "POST", draftedAPI+"/confirmation", nil).Body, "belongs to the API hr")
	assert.Empty(t, s.storedAPI("orders").GetAudience())
}

func TestAConfirmationSaysWhatItHasPutInForce(t *testing.T) {
	t.Parallel()
	s, ann := newDraftFixture(t, object{})
	ann.Expect(200, "PATCH", draftedAPI, object{"backend": "http://one.internal"})
	seen := s.Expect(200, "GET", draftedAPI+"/confirmation", nil).Header.Get("ETag")
	ann.Expect(200, "PATCH", draftedAPI, object{"backend": "http://two.internal"})
	s.Expect(412, "POST", draftedAPI+"/confirmation", nil, "If-Match", seen)

	waiting := s.Expect(200, "GET", draftedAPI+"/confirmation", nil).JSON["changes"]
	require.NotEmpty(t, waiting)
	assert.Equal(t, waiting, s.Expect(200, "POST", draftedAPI+"/confirmation", nil).JSON["confirmed_changes"])
}

func TestAChangeOfOwnerNamesTheAPIsThatMoveToo(t *testing.T) {
	t.Parallel()
	s, ann := newDraftFixture(t, object{"audience": "urn:orders"})
	owner := s.storedAPI("orders").GetOwner()
	s.create("groups", object{"name": "team"})
	s.Expect(200, "PATCH", "/admin/v1/users/"+owner, object{"groups": []string{"team"}})
	s.create("apis", object{"name": "v2", "audience": []string{"urn:orders", "urn:books"}, "owner": owner})
	s.create("apis", object{"name": "v3", "audience": "urn:books", "owner": owner})

	ann.Expect(201, "POST", "/admin/v1/apis", object{"name": "new", "audience": "urn:orders"})
	ann.Expect(403, "PATCH", "/admin/v1/apis/new", object{"owner": "group team"})
	ann.Expect(204, "DELETE", "/admin/v1/apis/new", nil)

	ann.Expect(200, "PATCH", draftedAPI, object{"owner": "group team"})
	want := []string{"owner: ann -> group team", "owner of v2: ann -> group team", "owner of v3: ann -> group team"}
	assert.Equal(t, want, s.waitingChanges("orders"))
	assert.Contains(t, s.Expect(200, "PATCH", draftedAPI, object{"owner": "group team"}).Body, "new owner too: v2, v3")
}

func TestAWriteWarnsOfWhatItChangesUnasked(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for _, name := range []string{"big", "small"} {
		s.create("plans", object{"name": name})
	}
	s.create("apis", object{
		"name": "orders", "context": "/v1", "plans": []string{"big", "small"},
		"backend": "http://one.internal", "sandbox": true, "sandbox_backend": "http://test.internal",
	})

	assert.Contains(t, s.Expect(200, "PATCH", draftedAPI, object{"plans": []string{"big"}}).Body, "who had small now have the plan big")
	next := s.Expect(201, "POST", draftedAPI+"/versions", object{"name": "v2", "context": "/v2", "backend": "http://two.internal"})
	assert.Contains(t, next.Body, "sandbox calls still go to the sandbox backend of orders")
}
