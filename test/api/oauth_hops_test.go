package api

import (
	"maps"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

const ordersHop = "keyraft hop create orders --from orders:write --to pay:charge"

// hopFixture has the closed APIs orders, pay and books, the app shop, which is subscribed to the first, and clients for two services.
type hopFixture struct {
	*gatewayFixture
	shop, orders, pay *Client
}

func newHopFixture(t *testing.T) *hopFixture {
	f := &hopFixture{gatewayFixture: newGatewayFixture(t)}
	f.patch("tenants/default", 200, `{"grant_types":["password","client_credentials","`+string(oauth.GrantTokenExchange)+`"]}`)
	f.create("users", object{"username": "ann", "password": phrase})
	f.createAPIWithScopes(object{"name": "orders", "audience": "https://orders.example"}, "orders:write", "orders:read")
	f.createAPIWithScopes(object{"name": "pay", "audience": "https://pay.example"}, "pay:charge", "pay:refund")
	f.createAPIWithScopes(object{"name": "books", "audience": "https://books.example"}, "books:add")

	f.shop = f.createCaller("shop", nil)
	f.orders, f.pay = f.createMachine("orders", nil), f.createMachine("pay", nil)
	return f
}

func (f *hopFixture) createCaller(id string, more object) *Client {
	members := object{"grant_types": []string{"password", "client_credentials"}, "scope": "openid orders:write orders:read", "skip_consent": true}
	maps.Copy(members, more)
	caller := f.createMachine(id, members)
	f.subscribe("orders", object{"client_id": id})
	return caller
}

// allow replaces a client's hops by these pairs of scopes.
func (f *hopFixture) allow(client string, pairs ...string) {
	f.t.Helper()
	hops := []object{}
	for i := 0; i < len(pairs); i += 2 {
		hops = append(hops, object{"from": pairs[i], "to": pairs[i+1]})
	}
	f.Expect(200, "PATCH", "/admin/v1/clients/"+client, object{"hops": hops})
}

func (f *hopFixture) signInAnn(scope string) string {
	return passwordGrant(f.shop, "ann", scope).Field("access_token")
}

func (c *Client) sendHop(token string, pairs ...string) Response {
	form := newForm("grant_type", string(oauth.GrantTokenExchange), "subject_token_type", string(oauth.TypeAccessToken))
	form.Set("subject_token", token)
	return c.Send("POST", "/oauth2/token", overrideForm(form, pairs))
}

func (c *Client) takeHop(token string, pairs ...string) string {
	c.t.Helper()
	got := c.sendHop(token, pairs...)
	require.Equal(c.t, 200, got.Status, got.Body)
	return got.Field("access_token")
}

// reasonAt returns the gateway's verdict on a call of the operation that needs scope, after a complete receipt.
func (f *hopFixture) reasonAt(scope, token string) core.Reason {
	f.t.Helper()
	f.awaitTenantReceipt()
	api, _, _ := strings.Cut(scope, ":")
	return f.reason(core.Request{Token: token, API: api, Method: "GET", URL: "/" + scope})
}

func TestTheCommandThatARefusalNamesAllowsTheHop(t *testing.T) {
	t.Parallel()
	f := newHopFixture(t)
	token := f.signInAnn("orders:write")
	assert.Contains(t, f.orders.sendHop(token, "scope", "pay:charge").Field("error_description"), ordersHop)
	assert.Contains(t, f.orders.sendHop(token, "audience", "https://pay.example").Field("error_description"), ordersHop)

	assert.Contains(t, f.expectCLI(0, strings.Fields(ordersHop)[1:]...), "pay:charge at the API pay")
	f.expectCLI(0, strings.Fields(ordersHop)[1:]...)
	assert.JSONEq(t, `{"items":[{"client_id":"orders","from":"orders:write","from_api":"orders","to":"pay:charge","to_api":"pay"}]}`,
		f.expectCLI(0, "hop", "list", "--output", "json"))

	for _, asked := range [][]string{{"scope", "pay:charge"}, {"audience", "https://pay.example"}, {"resource", "https://pay.example"}, nil} {
		next := f.orders.takeHop(token, asked...)
		assert.Subset(t, jwtClaims(t, next), object{
			"sub": jwtClaims(t, token)["sub"], "aud": "https://pay.example", "scope": "pay:charge", "act": object{"sub": "orders"},
		}, asked)
		assert.Empty(t, f.reasonAt("pay:charge", next), asked)
	}

	next := f.orders.takeHop(token)
	f.expectCLI(0, "hop", "delete", "orders", "--from", "orders:write", "--to", "pay:charge", "--wait", "gateways", "--timeout", "30s")
	assert.Equal(t, core.Revoked, f.reason(core.Request{Token: next, API: "pay"}))
	f.expectCLI(1, "hop", "delete", "orders", "--from", "orders:write", "--to", "pay:charge")
}

func TestEachRefusalThatAHopWouldCureNamesIt(t *testing.T) {
	t.Parallel()
	f := newHopFixture(t)
	token := f.signInAnn("orders:write")
	for _, setting := range []object{
		{"grant_types": []oauth.GrantType{oauth.GrantTokenExchange}},
		{"token_exchange_subjects": []string{"https://orders.example"}},
		{"resources": []string{"https://pay.example"}, "token_exchange_audiences": []string{"https://pay.example"}},
		{"scope": "pay:charge"},
		{"hops": []object{{"from": "orders:read", "to": "books:add"}}},
	} {
		f.Expect(200, "PATCH", "/admin/v1/clients/orders", setting)
		refusal := f.orders.sendHop(token, "scope", "pay:charge", "audience", "https://pay.example")
		assert.Contains(t, refusal.Field("error_description"), ordersHop, setting)
	}

	f.createAPIWithScopes(object{"name": "pay-eu", "audience": "https://eu.example"}, "pay:charge")
	assert.Contains(t, f.orders.sendHop(token, "scope", "pay:charge", "audience", "https://eu.example").Body, ordersHop+" --to-api pay-eu")

	f.create("roles", object{"name": "cashier"})
	f.patch("scopes/pay:refund", 200, `{"roles":["cashier"]}`)
	assert.NotContains(t, f.orders.sendHop(token, "scope", "pay:refund").Body, "keyraft hop", "she lacks the role")
	assert.NotContains(t, f.orders.sendHop(token, "scope", "keyraft:admin").Body, "keyraft hop")
	assert.NotContains(t, f.orders.sendHop(testproof.Tamper(token), "scope", "pay:charge").Body, "keyraft hop")
}

func TestAHopWidensNothingElse(t *testing.T) {
	t.Parallel()
	f := newHopFixture(t)
	f.allow("orders", "orders:write", "pay:charge")
	f.createAPIWithScopes(object{"name": "copy", "audience": "https://copy.example", "subscription": "open"}, "orders:write")
	f.patch("clients/orders", 200, `{"scope":"orders:write","grant_types":["client_credentials"]}`)
	f.subscribe("orders", object{"client_id": "orders"})
	login := passwordGrant(f.shop, "ann", "openid orders:write")
	token := login.Field("access_token")
	forCopy := f.shop.askOwnToken("scope", "orders:write", "resource", "https://copy.example")

	for what, got := range map[string]Response{
		"another scope":             f.orders.sendHop(token, "scope", "pay:refund"),
		"a further scope":           f.orders.sendHop(token, "scope", "pay:charge pay:refund"),
		"the caller's scope":        f.orders.sendHop(token, "scope", "orders:write"),
		"another audience":          f.orders.sendHop(token, "scope", "pay:charge", "audience", "https://copy.example"),
		"a token without its scope": f.orders.sendHop(f.signInAnn("orders:read"), "scope", "pay:charge"),
		"a token for another API":   f.orders.sendHop(forCopy, "scope", "pay:charge"),
		"an ID token":               f.orders.sendHop(login.Field("id_token"), "subject_token_type", string(oauth.TypeIDToken)),
		"the service's own token":   f.orders.sendHop(f.orders.askOwnToken("scope", "orders:write"), "scope", "pay:charge"),
		"an ID-JAG":                 f.orders.sendHop(token, "requested_token_type", string(oauth.TypeIDJAG), "audience", "https://as.example"),
		"another service":           f.pay.sendHop(token, "scope", "pay:charge"),
		"the first client":          f.shop.sendHop(token, "scope", "pay:charge"),
	} {
		assert.Equal(t, 400, got.Status, "%s: %s", what, got.Body)
	}

	for _, client := range []*Client{f.shop, f.orders} {
		client.Expect(400, "POST", "/oauth2/token", newForm("grant_type", "client_credentials", "scope", "pay:charge"))
		client.Expect(400, "POST", "/oauth2/token", newForm("grant_type", "client_credentials", "resource", "https://pay.example"))
	}
	assert.NotEmpty(t, f.reasonAt("pay:refund", f.orders.takeHop(token)))
}

func TestAHopTakesEveryKindOfAccessToken(t *testing.T) {
	t.Parallel()
	f := newHopFixture(t)
	f.allow("orders", "orders:write", "pay:charge")
	opaque := passwordGrant(f.createCaller("opaque", object{"access_token_format": "opaque"}), "ann", "orders:write")
	wide := f.createCaller("wide", object{"scope": "orders:write books:add"})
	f.subscribe("books", object{"client_id": "wide"})
	form := newForm("grant_type", "password", "username", "ann", "password", phrase, "scope", "orders:write")
	bound := requestWithProof(f.shop, testproof.New(t), form)
	require.Equal(t, "DPoP", bound.Field("token_type"))

	for what, token := range map[string]string{
		"opaque": opaque.Field("access_token"), "bound": bound.Field("access_token"), "a client's": f.shop.askOwnToken("scope", "orders:write"),
		"for several APIs": passwordGrant(wide, "ann", "orders:write books:add").Field("access_token"),
	} {
		next := f.orders.takeHop(token, "scope", "pay:charge")
		assert.Subset(t, jwtClaims(t, next), object{"aud": "https://pay.example", "scope": "pay:charge"}, what)
		assert.Empty(t, f.reasonAt("pay:charge", next), what)
	}

	f.patch("clients/orders", 200, `{"access_token_format":"opaque"}`)
	assert.Empty(t, f.reasonAt("pay:charge", f.orders.takeHop(f.signInAnn("orders:write"))), "an opaque result")

	f.Expect(200, "PATCH", "/admin/v1/clients/orders", object{
		"grant_types": []oauth.GrantType{oauth.GrantTokenExchange}, "token_exchange_subjects": []string{"https://orders.example"},
		"scope": "orders:write", "skip_consent": true,
	})
	f.orders.takeHop(f.signInAnn("orders:write"), "scope", "orders:write")
	refusal := f.orders.sendHop(bound.Field("access_token"), "scope", "orders:write", "audience", "https://orders.example")
	assert.Contains(t, refusal.Body, "keyraft hop create", "only a hop does without the key")
	assert.Equal(t, "orders:write", f.orders.sendHop(f.signInAnn("orders:write")).Field("scope"), "what worked without the hop")
}

func TestAHopNeedsTheRolesAndRespectsBlocks(t *testing.T) {
	t.Parallel()
	f := newHopFixture(t)
	f.allow("orders", "orders:write", "pay:charge")
	token, ofClient := f.signInAnn("orders:write"), f.shop.askOwnToken("scope", "orders:write")
	earlier := []string{f.orders.takeHop(token), f.orders.takeHop(ofClient)}

	f.create("roles", object{"name": "buyer"})
	f.patch("scopes/pay:charge", 200, `{"roles":["buyer"]}`)
	for _, next := range earlier {
		assert.Equal(t, core.Revoked, f.reasonAt("pay:charge", next))
	}
	assert.Contains(t, f.orders.sendHop(token).Body, "a role")
	assert.Contains(t, f.orders.sendHop(ofClient).Body, "a role")

	f.patchUser("ann", object{"roles": []string{"buyer"}})
	next := f.orders.takeHop(token)
	f.patchUser("ann", object{"roles": []string{}})
	assert.Equal(t, core.Revoked, f.reasonAt("pay:charge", next))

	f.patchUser("ann", object{"roles": []string{"buyer"}})
	next = f.orders.takeHop(token)
	f.subscribe("pay", object{"client_id": "shop", "state": "blocked"})
	assert.NotEmpty(t, f.reasonAt("pay:charge", next))
	assert.Contains(t, f.orders.sendHop(token).Body, "blocked")
}

func TestAnAgentsTokenHopsOnlyWhereTheAgentMayGo(t *testing.T) {
	t.Parallel()
	f := newHopFixture(t)
	f.allow("orders", "orders:write", "pay:charge")
	agent := object{
		"client_id": "helper", "name": "Helper", "owner": "ann", "purpose": "Orders supplies", "expires_at": time.Now().Unix() + 86_400,
		"scope": "orders:write",
	}
	helper := f.AsClient("helper", text(f.create("agents", agent), "client_secret"))
	f.subscribe("orders", object{"client_id": "helper"})
	assert.Contains(t, f.orders.sendHop(helper.askOwnToken("scope", "orders:write")).Body, "an agent that may not reach")

	f.patch("clients/helper", 200,
		`{"resources":["https://orders.example","https://pay.example"],"token_exchange_audiences":["https://pay.example"]}`)
	f.orders.takeHop(helper.askOwnToken("scope", "orders:write"))
	assert.Contains(t, f.Send("PATCH", "/admin/v1/clients/helper", `{"hops":[{"from":"orders:write","to":"pay:charge"}]}`).Body, "an agent")
}

// deleteScope first takes the scope out of its API, which would keep it in use.
func (f *hopFixture) deleteScope(api, scope string) {
	f.patch("apis/"+api, 200, `{"operations":[{"path":"/other"}]}`)
	f.Expect(204, "DELETE", "/admin/v1/scopes/"+scope, nil)
}

func TestEveryWayToRemoveAHopEndsItsTokens(t *testing.T) {
	t.Parallel()
	for door, remove := range map[string]func(f *hopFixture){
		"an update":        func(f *hopFixture) { f.allow("orders", "orders:read", "pay:refund") },
		"its first scope":  func(f *hopFixture) { f.deleteScope("orders", "orders:write") },
		"its second scope": func(f *hopFixture) { f.deleteScope("pay", "pay:charge") },
		"its first API":    func(f *hopFixture) { f.Expect(204, "DELETE", "/admin/v1/apis/orders", nil) },
		"its second API":   func(f *hopFixture) { f.Expect(204, "DELETE", "/admin/v1/apis/pay", nil) },
		"its client":       func(f *hopFixture) { f.Expect(204, "DELETE", "/admin/v1/clients/orders", nil) },
	} {
		t.Run(door, func(t *testing.T) {
			t.Parallel()
			f := newHopFixture(t)
			f.allow("orders", "orders:write", "pay:charge", "orders:read", "pay:refund")
			f.allow("pay", "pay:charge", "books:add")
			first := f.signInAnn("orders:write orders:read")
			second, other := f.orders.takeHop(first, "scope", "pay:charge"), f.orders.takeHop(first, "scope", "pay:refund")
			third := f.pay.takeHop(second)
			require.Empty(t, f.reasonAt("books:add", third))

			remove(f)
			assert.Equal(t, core.Revoked, f.reasonAt("books:add", third))
			assert.NotContains(t, f.Send("GET", "/admin/v1/clients/orders", nil).Body, "pay:charge")
			if door == "an update" {
				assert.Equal(t, core.Revoked, f.reasonAt("pay:charge", second))
				assert.Empty(t, f.reasonAt("pay:refund", other))
				assert.Empty(t, f.reasonAt("orders:write", first))
			}
		})
	}
}

func TestNoHopComesBackForAnotherAPIOfTheSameName(t *testing.T) {
	t.Parallel()
	f := newHopFixture(t)
	backup := f.takeBackup()
	f.allow("orders", "orders:write", "pay:charge", "orders:write", "books:add")
	f.Expect(204, "DELETE", "/admin/v1/clients/orders", nil)
	f.Expect(204, "DELETE", "/admin/v1/apis/pay?purge=true", nil)
	f.createAPIWithScopes(object{"name": "pay", "audience": "https://pay.example"}, "pay:charge")
	f.Expect(200, "POST", "/admin/v1/clients/orders/undelete", nil)
	client := f.patch("clients/orders", 200, `{"enabled":true}`)
	assert.Equal(t, []any{object{"from": "orders:write", "from_api": "orders", "to": "books:add", "to_api": "books"}}, client["hops"])

	next := f.orders.takeHop(f.signInAnn("orders:write"))
	f.restoreBackup(backup, "")
	assert.Equal(t, core.Revoked, f.reasonAt("books:add", next))
	assert.Nil(t, f.Expect(200, "GET", "/admin/v1/clients/orders", nil).JSON["hops"])
}

func TestFilesKeepAndRemoveHops(t *testing.T) {
	t.Parallel()
	f := newHopFixture(t)
	apply := f.applyFolder()
	const client = "kind: Client\nname: orders\nspec:\n  hops: "
	require.Zero(t, apply(client+"[{from: orders:write, to: pay:charge}]\n", "--yes").code)
	generation := f.Expect(200, "GET", "/admin/v1/clients/orders", nil).JSON["generation"]
	require.Zero(t, apply(client+"[{from: orders:write, to: pay:charge}]\n").code)
	assert.Equal(t, generation, f.Expect(200, "GET", "/admin/v1/clients/orders", nil).JSON["generation"], "the same file has changed it")

	next := f.orders.takeHop(f.signInAnn("orders:write"))
	require.Zero(t, apply(client+"[]\n", "--yes").code)
	assert.Equal(t, core.Revoked, f.reasonAt("pay:charge", next))
}

func TestAHopLetsTheGatewayPassTheCallersToken(t *testing.T) {
	t.Parallel()
	f := newHopFixture(t)
	backend := startBackend(t, "orders")
	f.Expect(200, "PATCH", "/admin/v1/apis/orders", object{"context": "/orders", "backend": backend})
	proxy := f.runGateway(map[string]string{"proxy-listen": "127.0.0.1:0", "allow-backend": backend})["proxy_listen"]
	token := f.signInAnn("orders:write")
	caller := proxy.As("Bearer " + token)
	assert.Equal(t, "orders /orders/orders:write ", f.getCurrent(caller, "/orders/orders:write"))

	f.allow("orders", "orders:write", "pay:charge")
	assert.Equal(t, "orders /orders/orders:write Bearer "+token, f.getCurrent(caller, "/orders/orders:write"))
	f.allow("orders")
	assert.Equal(t, "orders /orders/orders:write ", f.getCurrent(caller, "/orders/orders:write"))
}

func TestBadHopsAreRefused(t *testing.T) {
	t.Parallel()
	f := newHopFixture(t)
	f.createAPIWithScopes(object{"name": "pay-eu", "audience": "https://eu.example"}, "pay:refund")
	f.create("scopes", object{"name": "loose"})
	for hop, want := range map[string]string{
		`"from":"orders:write"`:                                    "one in to",
		`"from":"orders:write","to":"pay:charge pay:refund"`:       "one scope",
		`"from":"orders:write","to":"keyraft:admin"`:               "of Keyraft itself",
		`"from":"openid","to":"pay:charge"`:                        "of OpenID Connect",
		`"from":"orders:write","to":"loose"`:                       "no API uses the scope loose",
		`"from":"orders:write","to":"pay:refund"`:                  "the field to_api",
		`"from":"orders:write","to":"pay:charge","to_api":"books"`: "no API books that uses",
	} {
		assert.Contains(t, f.Expect(400, "PATCH", "/admin/v1/clients/orders", `{"hops":[{`+hop+`}]}`).Body, want)
	}

	f.allow("orders", "orders:write", "pay:charge")
	public := `{"token_endpoint_auth_method":"none","grant_types":[]}`
	assert.Contains(t, f.Expect(400, "PATCH", "/admin/v1/clients/orders", public).Body, "a public client")
}

func TestADeveloperKeepsHerKeysHopsButSetsNone(t *testing.T) {
	t.Parallel()
	f := newHopFixture(t)
	developer := f.signInAsDeveloper("dora", object{})
	app := developer.createApp("Orders")
	key := developer.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	id, service, keyPath := text(key, "consumer_key"), f.As(keyAuth(key)), app+"/keys/"+path.Base(text(key, "id"))
	hops := []object{{"from": "orders:write", "to": "pay:charge"}}

	assert.Equal(t, 403, developer.Send("PATCH", "/admin/v1/clients/"+id, object{"hops": hops}).Status)
	developer.Send("PUT", keyPath, object{"grant_types": []string{"client_credentials"}, "additional_properties": object{"hops": hops}})
	assert.Nil(t, f.Expect(200, "GET", "/admin/v1/clients/"+id, nil).JSON["hops"])

	f.allow(id, "orders:write", "pay:charge")
	developer.Expect(200, "PUT", keyPath, object{"grant_types": []string{"client_credentials"}})
	assert.Equal(t, false, f.Expect(200, "GET", "/admin/v1/clients/"+id, nil).JSON["approved"], "an approval would give it more")
	assert.Empty(t, f.reasonAt("pay:charge", service.takeHop(f.signInAnn("orders:write"))))
}

func TestEndingAHopByAnotherRecordNeedsAYes(t *testing.T) {
	t.Parallel()
	f := newHopFixture(t)
	f.allow("orders", "orders:write", "pay:charge")
	f.allow("pay", "pay:charge", "books:add")
	listHops := func(method, target string, body any) (hops []string) {
		for _, c := range f.tryWrite(method, "/admin/v1/"+target, body).Confirmations {
			if c.Reason == "hops_end" {
				hops = append(hops, c.Name+": "+c.About)
			}
		}
		return hops
	}

	const withoutScopes = `{"operations":[{"path":"/other"}]}`
	both := []string{"orders: orders:write -> pay:charge", "pay: pay:charge -> books:add"}
	assert.ElementsMatch(t, both, listHops("DELETE", "apis/pay", nil))
	assert.ElementsMatch(t, both, listHops("PATCH", "apis/pay", withoutScopes))
	assert.Empty(t, listHops("PATCH", "apis/pay", `{"enabled":false}`))
	assert.Empty(t, listHops("PATCH", "clients/pay", `{"hops":[]}`))
	assert.Empty(t, listHops("DELETE", "clients/pay", nil))

	stopped := f.runCLI("api", "delete", "pay")
	assert.Equal(t, 1, stopped.code)
	assert.Contains(t, stopped.err, `needs a yes: the client "orders" loses these hops: orders:write -> pay:charge`)

	f.patch("apis/pay", 200, withoutScopes)
	assert.Contains(t, f.orders.sendHop(f.signInAnn("orders:write")).Body, "the API pay no longer takes the scope pay:charge")
	assert.ElementsMatch(t, both, listHops("DELETE", "scopes/pay:charge", nil))
}

func TestTheAccessReportListsCallersByHop(t *testing.T) {
	t.Parallel()
	f := newHopFixture(t)
	f.allow("orders", "orders:write", "pay:charge", "orders:read", "pay:charge")
	rows := f.Expect(200, "GET", "/admin/v1/apis/pay/access", nil).JSON["items"].([]any)
	require.Len(t, rows, 1)
	assert.Subset(t, rows[0], object{"client_id": "orders", "granted_by": "hop", "user_scopes": []any{"pay:charge"}})

	f.subscribe("pay", object{"client_id": "orders", "state": "blocked"})
	assert.Empty(t, f.Expect(200, "GET", "/admin/v1/apis/pay/access", nil).JSON["items"])
}

func TestARefusalGuessesNoHopThatItCannotKnow(t *testing.T) {
	t.Parallel()
	f := newHopFixture(t)
	token := f.signInAnn("orders:write")
	assert.Contains(t, f.orders.sendHop(token).Body, "keyraft hop create CLIENT --from SCOPE --to SCOPE")

	f.allow("orders", "orders:write", "pay:charge")
	assert.NotContains(t, f.orders.sendHop(f.orders.takeHop(token), "scope", "pay:charge").Body, "keyraft hop")
}
