package api

import (
	"fmt"
	"maps"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// routeFixture is a node with a reverse proxy that may reach two backends.
type routeFixture struct {
	*fixture
	proxy    *Client
	one, two string
}

func newRouteFixture(t *testing.T) *routeFixture {
	f := &routeFixture{fixture: newFixture(t), one: startBackend(t, "one"), two: startBackend(t, "two")}
	f.proxy = f.runGateway(map[string]string{"proxy-listen": "127.0.0.1:0", "allow-backend": f.one + "," + f.two})["proxy_listen"]
	return f
}

// publicAPI returns an API that anybody may call.
func publicAPI(name string, members object) object {
	api := object{"name": name, "operations": []object{{"path": "/*", "public": true}}}
	maps.Copy(api, members)
	return api
}

// get returns the backend and its path, or else the reason for the refusal.
func (f *routeFixture) get(host, path string) string {
	f.awaitTenantReceipt()
	got := f.proxy.Send("GET", path, nil, "Host", host)
	if got.Status != 200 {
		return got.Header.Get("X-Keyraft-Reason")
	}
	return got.Body[:len(got.Body)-1]
}

func TestTheHostDecidesBetweenAPIsAtOneContext(t *testing.T) {
	t.Parallel()
	f := newRouteFixture(t)
	f.create("apis", publicAPI("orders", object{"context": "/v1", "address": "https://orders.example/v1", "backend": f.one}))
	assert.Equal(t, "one /v1/a", f.get("gateway.example", "/v1/a"), "alone at its context")

	stock := publicAPI("stock", object{"context": "/v1", "address": "https://stock.example/v1", "backend": f.two})
	assert.Equal(t, []string{"-* orders host_taken"}, listChanges(f.tryWrite("POST", "/admin/v1/apis", stock)))
	f.create("apis", stock)
	assert.Equal(t, "one /v1/a", f.get("Orders.example:8080", "/v1/a"))
	assert.Equal(t, "two /v1/a", f.get("stock.example", "/v1/a"))
	assert.Equal(t, "unknown_api", f.get("gateway.example", "/v1/a"))

	rest := publicAPI("rest", object{"context": "/v1", "backend": f.one})
	assert.Empty(t, listChanges(f.tryWrite("POST", "/admin/v1/apis", rest)))
	f.create("apis", rest)
	assert.Equal(t, "one /v1/a", f.get("gateway.example", "/v1/a"))

	f.Await(200, "PATCH", "/admin/v1/apis/stock", object{"enabled": false})
	assert.Equal(t, "no_token", f.get("stock.example", "/v1/a"), "it keeps its host, and nothing of it is public")
}

func TestAWriteThatLeavesTwoAPIsUndecidedIsRefused(t *testing.T) {
	t.Parallel()
	f := newRouteFixture(t)
	f.create("apis", publicAPI("orders", object{"context": "/{version}", "version": "v1", "backend": f.one}))
	f.create("apis", object{"name": "shop", "context": "/shop", "address": "https://shop.example/shop"})
	f.create("apis", object{"name": "root", "kind": "mcp", "audience": "https://root.example"})
	refused := func(other, method, path string, body any) {
		t.Helper()
		assert.Contains(t, f.Expect(409, method, path, body).Field("detail"), "the API "+other+" is served at")
	}

	refused("orders", "POST", "/admin/v1/apis", object{"name": "stock", "context": "/v1/"})
	refused("orders", "POST", "/admin/v1/apis?dry_run=true", object{"name": "stock", "context": "/v1"})
	refused("orders", "PATCH", "/admin/v1/apis/shop", object{"context": "/v1", "address": nil})
	refused("shop", "POST", "/admin/v1/apis", object{"name": "stock", "context": "/shop", "address": "http://SHOP.example:80/"})
	refused("shop", "POST", "/admin/v1/apis", object{"name": "tools", "kind": "mcp", "audience": "https://shop.example/shop"})
	refused("root", "POST", "/admin/v1/apis", object{"name": "stock", "context": "/", "address": "https://root.example"})
	document := `{"openapi":"3.0.0","info":{"title":"Stock","version":"1"},"servers":[{"url":"/v1"}],"paths":{"/a":{"get":{}}}}`
	refused("orders", "POST", "/admin/v1/api-imports", object{"document": document, "dry_run": true})

	planned := f.applyFolder()("kind: API\nname: stock\nspec: {context: /v1}\n", "--dry-run")
	assert.Equal(t, 2, planned.code)
	assert.Contains(t, planned.err, "the API orders is served at /v1")

	f.create("apis", publicAPI("spare", object{"context": "/v1", "backend": f.two, "enabled": false}))
	assert.Equal(t, "one /v1/a", f.get("gateway.example", "/v1/a"), "a disabled API takes nothing")
	refused("orders", "PATCH", "/admin/v1/apis/spare", object{"enabled": true})

	f.Await(204, "DELETE", "/admin/v1/apis/shop", nil)
	f.create("apis", object{"name": "store", "context": "/shop", "address": "https://shop.example/shop"})
	refused("store", "POST", "/admin/v1/apis/shop/undelete", nil)
	f.Await(200, "PATCH", "/admin/v1/apis/store", object{"address": "https://store.example/shop"})
	f.Await(200, "POST", "/admin/v1/apis/shop/undelete", nil)
}

func TestADraftIsNotConfirmedOntoARouteThatWasTakenMeanwhile(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	pat := s.createAPIDeveloper("pat")
	pat.Await(201, "POST", "/admin/v1/apis", object{"name": "orders", "context": "/v1"})
	s.confirmAPIs("orders")
	pat.Expect(409, "POST", "/admin/v1/apis", object{"name": "twin", "context": "/v1"})

	pat.Await(200, "PATCH", "/admin/v1/apis/orders", object{"context": "/v2"})
	s.create("apis", object{"name": "stock", "context": "/v2"})
	pat.Await(200, "PATCH", "/admin/v1/apis/orders", object{"description": "Her free changes go on"})
	seen := s.Await(200, "GET", "/admin/v1/apis/orders/confirmation", nil)
	got := s.Expect(409, "POST", "/admin/v1/apis/orders/confirmation", object{}, "If-Match", fmt.Sprintf(`"%v"`, seen.JSON["generation"]))
	assert.Contains(t, got.Field("detail"), "the API stock is served at /v2")
}

func TestDevelopersShareAContextOnlyOnHostsOfTheirOwn(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	pat, kim := s.createAPIDeveloper("pat"), s.createAPIDeveloper("kim")
	pat.Await(201, "POST", "/admin/v1/apis", object{"name": "orders", "context": "/v1", "address": "https://orders.example/v1"})
	kim.Await(201, "POST", "/admin/v1/apis", object{"name": "stock", "context": "/v1", "address": "https://stock.example/v1"})

	kim.Expect(403, "PATCH", "/admin/v1/apis/stock", object{"address": "https://orders.example/v1"})
	kim.Expect(403, "PATCH", "/admin/v1/apis/stock", object{"address": nil})
	kim.Expect(403, "PATCH", "/admin/v1/apis/stock", object{"context": "/v1/stock"})
}

func TestOnlyOneOfManyWritesGetsARoute(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	var writers sync.WaitGroup
	for i := range 8 {
		writers.Go(func() { s.Send("POST", "/admin/v1/apis", object{"name": fmt.Sprint("api-", i), "context": "/v1"}) })
	}
	writers.Wait()
	assert.Len(t, s.listAll("/admin/v1/apis", "name"), 1)
}

func TestTheNarrowerBackendKeepsItsPaths(t *testing.T) {
	t.Parallel()
	f := newRouteFixture(t)
	f.create("apis", publicAPI("orders", object{"context": "/orders", "backend": f.one}))

	stock := publicAPI("stock", object{"context": "/stock", "backend": f.one + "/"})
	assert.Empty(t, listChanges(f.tryWrite("POST", "/admin/v1/apis", stock)))
	f.create("apis", stock)
	f.create("apis", publicAPI("twin", object{"context": "/twin", "backend": f.one + "/"}))
	assert.Equal(t, "one /orders/1", f.get("a", "/orders/1"))
	assert.Equal(t, "one /1", f.get("a", "/stock/1"))
	assert.Equal(t, "one /1", f.get("a", "/twin/1"))
	assert.Equal(t, "ambiguous_path", f.get("a", "/stock/orders/1"))

	admin := object{"name": "admin", "context": "/admin", "backend": f.one + "/orders/admin"}
	assert.Equal(t, []string{"-* orders path_taken /admin"}, listChanges(f.tryWrite("POST", "/admin/v1/apis", admin)))
	f.Await(200, "PATCH", "/admin/v1/apis/orders", object{"operations": []object{{"path": "/list", "public": true}}})
	assert.Empty(t, listChanges(f.tryWrite("POST", "/admin/v1/apis", admin)), "no operation lies there")
}

func TestAnAPIWithoutAContextIsServedAtTheRoot(t *testing.T) {
	t.Parallel()
	f := &routeFixture{fixture: newFixture(t), one: startBackend(t, "one"), two: startBackend(t, "two")}
	flags := map[string]string{"proxy-listen": "127.0.0.1:0", "backend": "wiki=" + f.one, "allow-backend": f.two}
	f.proxy = f.runGateway(flags)["proxy_listen"]
	f.create("apis", publicAPI("wiki", nil))
	f.create("apis", publicAPI("orders", object{"context": "/orders", "backend": f.two}))

	assert.Equal(t, "one /page", f.get("a", "/page"))
	assert.Equal(t, "two /orders/1", f.get("a", "/orders/1"))
}

func TestALongerContextListsTheCallersOfTheWiderAPI(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", object{"name": "wiki", "context": "/", "backend": "http://wiki.internal"})
	s.createMachine("job", nil)
	s.subscribe("wiki", object{"client_id": "job"})

	got := s.runCLI("api", "create", "orders", "--context", "/orders", "--backend", "http://orders.internal")
	require.Equal(t, 1, got.code)
	assert.Contains(t, got.err, `client "job" may lose access to "wiki": the API "orders" takes its paths below /orders`)
}
