package api

import (
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

const (
	grantedAPI   = "/admin/v1/apis/orders"
	readsOrders  = "GET"
	grantsScopes = "?grant_new_scopes=true"
)

// grantFixture has the API orders, at which GET needs orders:read. The application Shop and the client job are approved for it.
type grantFixture struct {
	*gatewayFixture
	app, subscription, apiKey string
	key, job                  *Client
}

func newGrantFixture(t *testing.T) *grantFixture {
	f := &grantFixture{gatewayFixture: newGatewayFixture(t)}
	f.patch("tenants/default", 200, `{"refuse_unknown_scopes":true}`)
	for _, name := range []string{"orders:read", "orders:admin", "orders:view"} {
		f.create("scopes", object{"name": name})
	}
	f.create("apis", object{"name": "orders", "context": "/orders", "operations": operationsFor("GET=orders:read")})

	f.app = f.createApp("Shop")
	f.subscription = f.subscribe("orders", object{"application": path.Base(f.app)})
	f.key = f.createSubscriberKey(f.app)
	f.apiKey = f.Await(201, "POST", f.app+"/api-keys", object{}).Field("key")
	f.job = f.createMachine("job", object{"scope": ""})
	f.subscribe("orders", object{"client_id": "job"})
	return f
}

// operationsFor takes rules of the form METHOD=SCOPE.
func operationsFor(rules ...string) (operations []object) {
	for _, rule := range rules {
		method, scope, _ := strings.Cut(rule, "=")
		operations = append(operations, object{"method": method, "path": "/*", "scopes": []string{scope}})
	}
	return operations
}

func withDeletion() object {
	return object{"operations": operationsFor("GET=orders:read", "DELETE=orders:admin")}
}

// methodsOf returns the methods that the gateway allows r at an API whose context is its name.
func (f *grantFixture) methodsOf(api string, r core.Request) string {
	f.awaitChanges()
	var allowed []string
	for _, r.Method = range []string{"GET", "DELETE"} {
		if r.API, r.URL = api, "/"+api+"/1"; f.reason(r) == "" {
			allowed = append(allowed, r.Method)
		}
	}
	return strings.Join(allowed, " ")
}

func (f *grantFixture) methodsOfClient(api string, client *Client) string {
	return f.methodsOf(api, core.Request{Token: ownToken(client, "")})
}

// expectMethods checks the old API key and new tokens of both subscribers.
func (f *grantFixture) expectMethods(api, want string) {
	f.t.Helper()
	assert.Equal(f.t, want, f.methodsOf(api, core.Request{APIKey: f.apiKey}), "the API key")
	assert.Equal(f.t, want, f.methodsOfClient(api, f.key), "the application's key")
	assert.Equal(f.t, want, f.methodsOfClient(api, f.job), "the client")
}

func TestAnApprovedSubscriptionGetsNoLaterScope(t *testing.T) {
	t.Parallel()
	f := newGrantFixture(t)
	assert.Equal(t, true, f.Expect(200, "GET", f.subscription, nil).JSON["all_scopes"])
	assert.Equal(t, "new_scopes", f.Expect(409, "PATCH", grantedAPI+"?ask_new_scopes=true", withDeletion()).Field("code"))

	assert.Contains(t, f.Await(200, "PATCH", grantedAPI, withDeletion()).Body, "approved subscribers do not get orders:admin")
	f.expectMethods("orders", readsOrders)
	f.key.Expect(400, "POST", "/oauth2/token", newForm("grant_type", "client_credentials", "scope", "orders:admin"))
	assert.Subset(t, f.Expect(200, "GET", f.subscription, nil).JSON, object{"all_scopes": false, "scopes": []any{"orders:read"}})
	f.Await(200, "PATCH", grantedAPI+grantsScopes, object{"description": "It brings no scope"})
	f.expectMethods("orders", readsOrders)

	f.Await(200, "PATCH", f.subscription, object{"all_scopes": true})
	assert.Equal(t, "GET DELETE", f.methodsOf("orders", core.Request{APIKey: f.apiKey}))
	assert.Equal(t, readsOrders, f.methodsOfClient("orders", f.job))
}

func TestAScopeThatIsNoLongerAssignedOnlyIsALaterOne(t *testing.T) {
	t.Parallel()
	f := newGrantFixture(t)
	f.Await(200, "PATCH", grantedAPI+grantsScopes, withDeletion())
	f.expectMethods("orders", "GET DELETE")

	for _, isAssignedOnly := range []bool{true, false} {
		f.Await(200, "PATCH", "/admin/v1/scopes/orders:admin", object{"assigned_only": isAssignedOnly})
		f.expectMethods("orders", readsOrders)
	}
}

func TestNewScopesGoToThoseWhoseScopesNobodyHasNamed(t *testing.T) {
	t.Parallel()
	f := newGrantFixture(t)
	named, registered := f.createMachine("named", object{"scope": ""}), f.createMachine("registered", object{"scope": "orders:read"})
	f.subscribe("orders", object{"client_id": "named", "scopes": []string{"orders:read"}})
	f.subscribe("orders", object{"client_id": "registered"})
	f.Expect(400, "PATCH", grantedAPI+grantsScopes+"&withhold_new_scopes=true", withDeletion())

	f.expectCLI(0, "api", "update", "orders", "--operation", "DELETE /*=orders:admin", "--grant-new-scopes", "--yes")
	f.expectMethods("orders", "GET DELETE")
	assert.Equal(t, readsOrders, f.methodsOfClient("orders", named))
	assert.Equal(t, readsOrders, f.methodsOfClient("orders", registered))

	f.Await(200, "PATCH", "/admin/v1/clients/registered", object{"scope": "orders:read orders:admin"})
	assert.Equal(t, "GET DELETE", f.methodsOfClient("orders", registered))
	f.Await(200, "PATCH", "/admin/v1/clients/registered", object{"scope": ""})
	assert.Empty(t, f.methodsOfClient("orders", registered), "none, and not all")

	f.Await(200, "PATCH", grantedAPI, object{"operations": operationsFor("GET=orders:read")})
	f.Await(200, "PATCH", grantedAPI, withDeletion())
	f.expectMethods("orders", readsOrders)
}

func TestASelfServiceSubscriptionFollowsItsAPI(t *testing.T) {
	t.Parallel()
	f := newGrantFixture(t)
	f.Await(200, "PATCH", grantedAPI, object{"subscription": "self_service"})
	dev := f.createDeveloper()
	app := dev.createApp("Till")
	dev.Await(201, "POST", subscriptions, object{"api": "orders", "application": path.Base(app)})
	key := f.As(keyAuth(dev.expectJSON(201, "POST", app+"/keys", object{"key_type": "PRODUCTION"})))

	f.Await(200, "PATCH", grantedAPI, withDeletion())
	assert.Equal(t, "GET DELETE", f.methodsOfClient("orders", key))
	f.expectMethods("orders", readsOrders)
}

func TestAWriteThatWouldCostSubscribersACallNeedsAnAnswer(t *testing.T) {
	t.Parallel()
	f := newGrantFixture(t)
	renamed := object{"operations": operationsFor("GET=orders:view")}
	refusal := f.Expect(409, "PATCH", grantedAPI, renamed)
	assert.Contains(t, refusal.Field("detail"), "?grant_new_scopes=true")
	assert.Equal(t, "GET /*", refusal.Field("operation"))
	f.Expect(409, "POST", grantedAPI+"/versions", object{"name": "next", "context": "/next", "operations": renamed["operations"]})
	result := f.runCLI("api", "update", "orders", "--operation", "GET /*=orders:view", "--yes")
	assert.NotZero(t, result.code)
	assert.Contains(t, result.err, "--grant-new-scopes")
	f.expectMethods("orders", readsOrders)

	f.Await(200, "PATCH", grantedAPI+grantsScopes, renamed)
	f.expectMethods("orders", readsOrders)
	f.Await(200, "PATCH", grantedAPI+"?withhold_new_scopes=true", object{"operations": operationsFor("GET=orders:admin")})
	f.expectMethods("orders", "")
}

func TestANewVersionGivesItsNewScopesOnlyIfItSaysSo(t *testing.T) {
	t.Parallel()
	f := newGrantFixture(t)
	version := func(name string, members object) object {
		members["name"], members["context"] = name, "/"+name
		return members
	}

	f.Await(201, "POST", grantedAPI+"/versions", version("silent", withDeletion()))
	f.expectMethods("silent", readsOrders)

	later := version("later", withDeletion())
	later["enabled"] = false
	f.Await(201, "POST", grantedAPI+"/versions"+grantsScopes, later)
	f.Await(200, "PATCH", "/admin/v1/apis/later", object{"enabled": true})
	f.expectMethods("later", "GET DELETE")
	f.expectMethods("silent", readsOrders)
}

func TestADevelopersAnswerAboutNewScopesWaitsWithHerImport(t *testing.T) {
	t.Parallel()
	f := newScopeFixture(t)
	_, at := f.ask(nil)
	f.decide(at, object{"state": "active"})
	renamed := object{"document": strings.ReplaceAll(ledgerDocument, "ledger:write", "ledger:book"), "name": "ledger"}

	assert.Equal(t, "new_scopes", f.publisher.Expect(409, "POST", apiImports, renamed).Field("code"))
	f.publisher.Await(200, "POST", apiImports+grantsScopes, renamed)
	f.publisher.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"description": "Her draft waits"})
	assert.Equal(t, []any{"ledger:read", "ledger:write"}, f.Expect(200, "GET", at, nil).JSON["scopes"])

	f.confirmAPIs("ledger")
	f.awaitChanges()
	assert.Equal(t, "GET POST", f.listMethods(core.Request{Token: f.key.getLedgerToken()}))
}

func TestASubscriptionInAFileWithoutScopesGetsNewOnesAndThePlanSaysSo(t *testing.T) {
	t.Parallel()
	f := newGrantFixture(t)
	apply := f.applyFolder()
	files := func(rules ...string) string {
		var operations []string
		for _, operation := range operationsFor(rules...) {
			operations = append(operations, fmt.Sprintf("{method: %s, path: /*, scopes: %q}", operation["method"], operation["scopes"]))
		}
		return "kind: API\nname: orders\nspec: {context: /orders, operations: [" + strings.Join(operations, ", ") + "]}\n" +
			"---\nkind: Subscription\nspec: {api: orders, client_id: job}\n"
	}
	expectApplied := func(text string, flags ...string) {
		t.Helper()
		result := apply(text, append(flags, "--yes")...)
		require.Zero(t, result.code, result.err)
		again := apply(text, "--dry-run")
		assert.Zero(t, again.code, again.out)
	}
	expectApplied(files("GET=orders:read"))

	wider := files("GET=orders:read", "DELETE=orders:admin")
	assert.Contains(t, apply(wider, "--dry-run").out, "it gains the scopes orders:admin")
	expectApplied(wider)
	assert.Equal(t, "GET DELETE", f.methodsOfClient("orders", f.job))
	assert.Equal(t, readsOrders, f.methodsOfClient("orders", f.key), "no file describes it")

	renamed := files("GET=orders:view", "DELETE=orders:admin")
	assert.Contains(t, apply(renamed, "--yes").err, "--grant-new-scopes")
	expectApplied(renamed, "--grant-new-scopes")
	assert.Equal(t, "GET DELETE", f.methodsOfClient("orders", f.job))
	assert.Equal(t, readsOrders, f.methodsOfClient("orders", f.key))
}

func TestADeletedScopeLeavesItsHoldersWhoThenHaveNone(t *testing.T) {
	t.Parallel()
	for door, scopes := range map[string]string{"admin API": "/admin/v1/scopes/", "WSO2": "/api/identity/oauth2/v1.0/scopes/name/"} {
		t.Run(door, func(t *testing.T) {
			t.Parallel()
			f := newGrantFixture(t)
			f.patch("tenants/default", 200, `{"wso2_compatibility":true}`)
			f.Await(200, "PATCH", grantedAPI+grantsScopes, object{"operations": operationsFor("GET=orders:read", "DELETE=orders:view")})
			onlyView := object{"scopes": []string{"orders:view"}}
			app := f.createApp("Viewer")
			f.subscribe("orders", object{"application": path.Base(app)})
			apiKey := core.Request{APIKey: f.Await(201, "POST", app+"/api-keys", onlyView).Field("key")}
			onlyView["key_type"] = "PRODUCTION"
			key := f.As(keyAuth(f.expectJSON(201, "POST", app+"/keys", onlyView)))
			viewer := f.createMachine("viewer", object{"scope": "orders:view"})
			f.subscribe("orders", object{"client_id": "viewer"})
			expect := func(want string) {
				t.Helper()
				assert.Equal(t, want, f.methodsOf("orders", apiKey))
				assert.Equal(t, want, f.methodsOfClient("orders", key))
				assert.Equal(t, want, f.methodsOfClient("orders", viewer))
			}
			expect("DELETE")

			f.Await(200, "PATCH", grantedAPI, object{"operations": operationsFor("GET=orders:read")})
			expect("")
			require.Less(t, f.Send("DELETE", scopes+"orders:view", nil).Status, 300)
			assert.Empty(t, f.Expect(200, "GET", "/admin/v1/clients/viewer", nil).Field("scope"))
			expect("")

			f.create("scopes", object{"name": "orders:view"})
			f.Await(200, "PATCH", grantedAPI+grantsScopes, object{"operations": operationsFor("GET=orders:read", "DELETE=orders:view")})
			expect("")
			f.expectMethods("orders", "GET DELETE")
		})
	}
}

func TestNoScopeOfADeletedOnesNameComesBackFromTheBin(t *testing.T) {
	t.Parallel()
	for _, isBinnedFirst := range []bool{true, false} {
		f := newGrantFixture(t)
		app := f.createApp("Viewer")
		f.subscribe("orders", object{"application": path.Base(app)})
		key := f.As(keyAuth(f.expectJSON(201, "POST", app+"/keys", object{"key_type": "PRODUCTION", "scopes": []string{"orders:view"}})))

		deletions := []string{"/admin/v1/scopes/orders:view", app}
		if isBinnedFirst {
			slices.Reverse(deletions)
		}
		for _, at := range deletions {
			require.Less(t, f.Send("DELETE", at, nil).Status, 300)
		}
		f.clock.putForward(time.Second)
		f.create("scopes", object{"name": "orders:view"})
		f.Await(200, "POST", app+"/undelete", nil)
		f.Await(200, "PATCH", app, object{"enabled": true})

		assert.Empty(t, f.methodsOfClient("orders", key), "it has none")
		key.Expect(400, "POST", "/oauth2/token", newForm("grant_type", "client_credentials", "scope", "orders:view"))
	}
}

func TestAKeyWithoutScopesMayAskForAnOpenAPIsBesideThoseOfItsSubscriptions(t *testing.T) {
	t.Parallel()
	f := newGrantFixture(t)
	f.create("roles", object{"name": "reader"})
	f.create("scopes", object{"name": "maps:read"})
	f.create("apis", object{
		"name": "maps", "context": "/maps", "subscription": "open", "audience": "urn:maps", "operations": operationsFor("GET=maps:read"),
	})
	dev := f.createDeveloper()
	app := dev.createApp("Till")
	key := f.As(keyAuth(dev.expectJSON(201, "POST", app+"/keys", object{"key_type": "PRODUCTION"})))
	f.subscribe("orders", object{"application": path.Base(app)})
	ask := newForm("grant_type", "client_credentials", "scope", "maps:read")

	both := core.Request{Token: ownToken(key, "maps:read orders:read")}
	assert.Equal(t, "GET", f.methodsOf("maps", both))
	assert.Equal(t, "GET", f.methodsOf("orders", both))
	f.expectMethods("maps", "")
	f.job.Expect(400, "POST", "/oauth2/token", ask)
	narrow := object{"key_type": "SANDBOX", "scopes": []string{"orders:read"}}
	f.As(keyAuth(dev.expectJSON(201, "POST", app+"/keys", narrow))).Expect(400, "POST", "/oauth2/token", ask)

	for _, restriction := range []object{{"assigned_only": true}, {"roles": []string{"reader"}}} {
		f.Await(200, "PUT", "/admin/v1/scopes/maps:read", object{})
		held := core.Request{Token: ownToken(key, "maps:read")}
		require.Equal(t, "GET", f.methodsOf("maps", held))
		f.Await(200, "PATCH", "/admin/v1/scopes/maps:read", restriction)
		assert.Empty(t, f.methodsOf("maps", held), restriction)
		key.Expect(400, "POST", "/oauth2/token", ask)
	}
}

func TestAtLevel2ASubscriptionStillFollowsItsAPI(t *testing.T) {
	t.Parallel()
	s := newFixtureWith(t, apitest.DevAtLevel(2), http.DefaultClient)
	s.create("apis", object{"name": "orders", "operations": operationsFor("GET=orders:read")})
	at := s.subscribe("orders", object{"client_id": "web"})
	s.create("scopes", object{"name": "unused"})
	s.patch("tenants/default", 200, `{"refuse_unknown_scopes":true}`)
	for _, name := range []string{"orders:read", "orders:admin"} {
		s.create("scopes", object{"name": name})
	}
	s.createMachine("bank", object{"scope": "unused"})

	assert.Equal(t, "feature_level", s.Expect(409, "PATCH", grantedAPI+"?withhold_new_scopes=true", withDeletion()).Field("code"))
	s.Await(200, "PATCH", grantedAPI+grantsScopes, withDeletion())
	s.Await(200, "PATCH", grantedAPI, object{"sandbox": true, "sandbox_backend": "proxy"})
	s.Await(204, "DELETE", "/admin/v1/scopes/unused", nil)
	developer := s.createAPIDeveloper("ann")
	developer.Expect(201, "POST", "/admin/v1/apis", object{"name": "notes"})
	assert.Contains(t, developer.Expect(403, "POST", "/admin/v1/scopes", object{"name": "unused", "api": "notes"}).Body, "former clients")
	assert.Subset(t, s.Expect(200, "GET", at, nil).JSON, object{"all_scopes": true, "scopes": []any{"orders:admin", "orders:read"}})
}
