package api

import (
	"fmt"
	"maps"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// addVersion publishes shop-NAME at /NAME/shop.
func (f *sunsetFixture) addVersion(of, name string, more ...object) {
	body := object{"name": "shop-" + name, "context": "/" + name + "/shop"}
	for _, members := range more {
		maps.Copy(body, members)
	}
	f.Await(201, "POST", "/admin/v1/apis/"+of+"/versions"+grantsScopes, body)
}

// askWithKey returns the answer of the gateway's proxy, once that has every change.
func (f *sunsetFixture) askWithKey(key, path string) Response {
	f.awaitTenantReceipt()
	return f.listeners["proxy_listen"].Send("GET", path, nil, "X-API-Key", key)
}

func TestAPIKeyFollowsTheVersionsToWhichItsApplicationIsSubscribed(t *testing.T) {
	t.Parallel()
	f := newSunsetFixture(t)
	app := f.createApp("Kiosk")
	f.subscribe("shop", object{"application": path.Base(app)})
	made := f.Await(201, "POST", app+"/api-keys", object{"apis": []string{"shop"}})
	key, record := made.Field("key"), app+"/api-keys/"+made.Field("id")

	f.create("scopes", object{"name": "shop:read"})
	f.addVersion("shop", "v2")
	f.addVersion("shop-v2", "v3", object{"operations": []object{{"path": "/*", "scopes": []string{"shop:read"}}}})
	f.create("apis", object{"name": "other"})
	f.subscribe("other", object{"application": path.Base(app)})
	assert.Equal(t, 200, f.askWithKey(key, "/v2/shop/1").Status)
	assert.Equal(t, 200, f.askWithKey(key, "/v3/shop/1").Status)
	assert.Subset(t, f.Await(200, "GET", record, nil).JSON, object{"apis": []any{"shop"}, "successors": []any{"shop-v2", "shop-v3"}})
	assert.Contains(t, f.Await(200, "GET", "/admin/v1/api-keys?api=shop-v3", nil).Body, made.Field("id"))

	f.expectCLI(0, "subscription", "delete", "shop-v2", "--application", "Kiosk", "--yes")
	f.Await(200, "PATCH", "/admin/v1/apis/shop-v2", object{"subscription": "open"})
	assert.Equal(t, "wrong_api", f.askWithKey(key, "/v2/shop/1").Header.Get("X-Keyraft-Reason"))

	f.Await(204, "DELETE", "/admin/v1/apis/shop", nil)
	f.Await(204, "DELETE", "/admin/v1/apis/shop-v2", nil)
	key = f.Await(200, "POST", record+"/regenerate", nil).Field("key")
	f.addVersion("shop-v3", "v4")
	assert.Equal(t, 200, f.askWithKey(key, "/v3/shop/1").Status, "the earlier versions are deleted")
	assert.Equal(t, 200, f.askWithKey(key, "/v4/shop/1").Status)

	f.Await(200, "PATCH", "/admin/v1/apis/shop-v4", object{"succeeds": nil})
	assert.Equal(t, "wrong_api", f.askWithKey(key, "/v4/shop/1").Header.Get("X-Keyraft-Reason"))
}

func TestAPIKeyHasAllScopesOfItsSubscription(t *testing.T) {
	t.Parallel()
	f := newSunsetFixture(t)
	const count = 1200
	var document strings.Builder
	document.WriteString(`{"openapi":"3.0.3","info":{"title":"shop","version":"1"},"components":{"securitySchemes":{"o":` +
		`{"type":"oauth2","flows":{"clientCredentials":{"tokenUrl":"https://a.example","scopes":{}}}}}},"paths":{"/none":{}`)
	for i := range count {
		fmt.Fprintf(&document, `,"/%d":{"get":{"security":[{"o":["shop:%04[1]d"]}]}}`, i)
	}
	f.Await(200, "POST", apiImports+grantsScopes, object{"name": "shop", "document": document.String() + "}}"})
	f.awaitTenantReceipt()

	for _, i := range []int{0, count - 1} {
		got := f.listeners["listen"].Expect(204, "GET", "/validate?api=shop", nil,
			"X-API-Key", f.key, "X-Forwarded-Method", "GET", "X-Forwarded-Uri", fmt.Sprint("/shop/", i))
		assert.Equal(t, fmt.Sprintf("shop:%04d", i), got.Header.Get("X-Keyraft-Scope"), "all of them would not fit a backend's headers")
	}
}

func TestARetiredVersionNamesTheNewestLiveOne(t *testing.T) {
	t.Parallel()
	f := newSunsetFixture(t)
	f.addVersion("shop", "v2")
	f.addVersion("shop-v2", "v3")
	f.addVersion("shop-v3", "v4")
	ended := object{"deprecated": true, "sunset_at": time.Now().Unix() - 60}
	f.change(ended)
	dev := f.createDeveloper()

	for _, step := range []struct {
		api    string
		change object
		want   string
	}{
		{"shop-v2", ended, "shop-v4"},
		{"shop-v2", object{"enabled": false}, "shop-v4"},
		{"shop-v2", object{"visibility": "subscribers"}, "shop-v4"},
		{"shop-v4", ended, "shop-v3"},
	} {
		f.Await(200, "PATCH", "/admin/v1/apis/"+step.api, step.change)
		assert.Contains(t, f.askWithKey(f.key, "/shop/1").Body, "use "+step.want, step)
		assert.Equal(t, step.want, dev.Await(200, "GET", "/devportal/v1/apis/shop", nil).Field("successor"), step)
	}
}

func TestALineOfVersionsClosesOverADeletedOne(t *testing.T) {
	t.Parallel()
	f := newSunsetFixture(t)
	f.create("apis", object{"name": "blog", "context": "/blog"})
	app := f.createApp("Kiosk")
	keyFor := func(api string) string {
		f.subscribe(api, object{"application": path.Base(app)})
		return f.Await(201, "POST", app+"/api-keys", object{"apis": []string{api}}).Field("key")
	}
	ofShop, ofBlog := keyFor("shop"), keyFor("blog")
	f.addVersion("shop", "v2")
	f.addVersion("shop-v2", "v3")
	ended := object{"deprecated": true, "sunset_at": time.Now().Unix() - 60}
	f.change(ended)
	dev := f.createDeveloper()
	expectLine := func(when string) {
		assert.Equal(t, 200, f.askWithKey(ofShop, "/v3/shop/1").Status, when)
		assert.Equal(t, 403, f.askWithKey(ofBlog, "/v3/shop/1").Status, when)
		assert.Contains(t, f.askWithKey(ofShop, "/shop/1").Body, "use shop-v3", when)
		assert.Equal(t, "shop-v3", dev.Await(200, "GET", "/devportal/v1/apis/shop", nil).Field("successor"), when)
	}

	f.Await(204, "DELETE", "/admin/v1/apis/shop-v2", nil)
	expectLine("in the bin")
	f.Await(200, "POST", "/admin/v1/apis/shop-v2/undelete", nil)
	expectLine("undeleted")
	assert.Equal(t, "shop-v2", f.Await(200, "GET", "/admin/v1/apis/shop-v3", nil).Field("succeeds"))

	f.Await(204, "DELETE", "/admin/v1/apis/shop-v2?purge=true", nil)
	expectLine("purged")
	f.addVersion("blog", "v2")
	f.Await(200, "PATCH", "/admin/v1/apis/shop-v3", object{"description": "edited"})
	f.addVersion("shop-v2", "blog3") // a new subscription makes the keys look for their successors anew
	expectLine("another line has the name")
}

func TestDeprecateListsWhoCannotMove(t *testing.T) {
	t.Parallel()
	f := newSunsetFixture(t)
	f.addVersion("shop", "v2")
	late := f.createApp("Late")
	f.subscribe("shop", object{"application": path.Base(late)})
	f.Await(201, "POST", late+"/api-keys", object{"apis": []string{"shop"}})
	deprecate := func() string {
		got := f.runCLI("api", "deprecate", "shop")
		assert.Zero(t, got.code, got.err)
		return got.err
	}

	listed := deprecate()
	assert.Regexp(t, `application "Late" \S+ cannot move from "shop" to "shop-v2": it has no subscription`, listed)
	assert.Equal(t, 1, strings.Count(listed, "cannot move"), listed)

	f.Await(200, "PATCH", "/admin/v1/apis/shop-v2", object{"subscription": "open"})
	assert.Contains(t, deprecate(), "an API key of it names only other APIs")
	f.subscribe("shop-v2", object{"application": path.Base(late)})
	assert.NotContains(t, deprecate(), "cannot move")

	f.create("roles", object{"name": "buyer"})
	f.create("scopes", object{"name": "buy", "roles": []string{"buyer"}})
	f.Await(200, "PATCH", "/admin/v1/apis/shop-v2"+grantsScopes, object{"operations": []object{{"path": "/*", "scopes": []string{"buy"}}}})
	assert.Contains(t, deprecate(), `client "job" cannot move from "shop" to "shop-v2": it may not call`)
}

func TestAddressFollowsTheContext(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", object{"name": "stock", "context": "/stock", "version": "v1", "address": "https://api.example/eu/stock"})
	for _, step := range []struct {
		change object
		want   string
	}{
		{object{"context": "/store/{version}"}, "https://api.example/eu/store/v1"},
		{object{"version": "v2"}, "https://api.example/eu/store/v2"},
		{object{"context": "/eu/store/v2"}, "https://api.example/eu/store/v2"},
		{object{"context": "/a", "address": "https://a.example/b"}, "https://a.example/b"},
		{object{"context": "/c"}, "https://a.example/b"},
	} {
		assert.Equal(t, step.want, s.Await(200, "PATCH", "/admin/v1/apis/stock", step.change).Field("address"), step.change)
	}

	apply := s.applyFolder()
	const file = "kind: API\nname: filed\nspec: {context: %s, address: 'https://api.example/old'}\n"
	assert.Zero(t, apply(fmt.Sprintf(file, "/old")).code)
	assert.Zero(t, apply(fmt.Sprintf(file, "/new"), "--yes").code)
	assert.Equal(t, "https://api.example/old", s.Await(200, "GET", "/admin/v1/apis/filed", nil).Field("address"), "the file names it")
}

func TestNewVersionWithOtherPlansGetsAnotherDefault(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for _, plan := range []string{"free", "gold"} {
		s.create("plans", object{"name": plan})
	}
	s.create("apis", object{"name": "shop", "context": "/shop", "plans": []string{"free"}})
	s.expectCLI(0, "api", "new-version", "shop", "shop-v2", "--context", "/v2/shop", "--plan", "gold")
	assert.Equal(t, "gold", s.Await(200, "GET", "/admin/v1/apis/shop-v2", nil).Field("default_plan"))
}

func TestAdministratorsHearOfEachAPIThatWaits(t *testing.T) {
	testsuite.Join(t, "mail")
	t.Parallel()
	s := newSignUpFixture(t, `{"grant_types":["password","client_credentials"]}`)
	s.addUser("boss", object{"roles": []string{"admin"}})
	ann := s.createAPIDeveloper("ann")
	for i := range 7 {
		name := fmt.Sprint("draft", i)
		ann.Await(201, "POST", "/admin/v1/apis", object{"name": name, "context": "/" + name})
		assert.Contains(t, s.smtp.Next(t, "boss@example.com").Body, name)
	}
}
