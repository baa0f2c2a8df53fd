package api

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// newShop returns a client for a new tenant with the default settings, the role boss and its scope pay.
func newShop(t *testing.T) *Client {
	root := adminOf(t, apitest.StartDev(t))
	root.Await(201, "POST", "/admin/v1/tenants", `{"id":"shop"}`)
	shop := NewClient(t, root.BaseURL+"/t/shop", root.Auth)
	shop.Expect(201, "POST", "/admin/v1/roles", `{"name":"boss"}`)
	shop.Expect(201, "POST", "/admin/v1/scopes", `{"name":"pay","roles":["boss"]}`)
	return shop
}

func (c *Client) expectSaying(status int, method, path, body, want string) {
	c.t.Helper()
	got := c.Send(method, path, body)
	assert.Equal(c.t, status, got.Status, "%s %s %s: %s", method, path, body, got.Body)
	assert.Contains(c.t, got.Body, want, "%s %s %s", method, path, body)
}

// addShopper returns a client with the given further members, and the form that gets a token for a user without roles.
func (c *Client) addShopper(members string) (*Client, string) {
	const grants = `"grant_types":["password","client_credentials"]`
	c.Expect(200, "PATCH", "/admin/v1/tenants/shop", `{`+grants+`}`)
	c.Expect(201, "POST", "/admin/v1/users", `{"username":"bob","password":"a-long-enough-phrase"}`)
	client := c.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"app","skip_consent":true,`+grants+`,`+members+`}`)
	return c.AsClient("app", client.Field("client_secret")), "grant_type=password&username=bob&password=a-long-enough-phrase"
}

func TestUnknownScopesNeedAPattern(t *testing.T) {
	t.Parallel()
	shop := newShop(t)
	app, asBob := shop.addShopper(`"scope":"email pay pya"`)
	agent := shop.Expect(201, "POST", "/admin/v1/agents", `{"client_id":"bot","owner":"bob","purpose":"Pays","expires_at":4102444800,"scope":"pya"}`)
	bot := shop.AsClient("bot", agent.Field("client_secret"))
	shop.expectSaying(400, "PATCH", "/admin/v1/agents/bot", `{"scope":""}`, "keep one scope")
	shop.expectSaying(200, "GET", "/admin/v1/clients/app", "", `"unknown_scopes":["pya"]`)
	shop.Expect(201, "POST", "/admin/v1/apis", `{"name":"orders","subscription":"open"}`)
	keys := "/devportal/v1/applications/" + shop.Expect(201, "POST", "/devportal/v1/applications", `{"name":"Shop"}`).Field("id") + "/api-keys"
	ask := func(tokenStatus, keyStatus int, want string) {
		t.Helper()
		app.expectSaying(tokenStatus, "POST", "/oauth2/token", asBob+"&scope=pya", want)
		app.expectSaying(tokenStatus, "POST", "/oauth2/token", "grant_type=client_credentials&scope=pya", want)
		bot.expectSaying(tokenStatus, "POST", "/oauth2/token", "grant_type=client_credentials&scope=pya", want)
		shop.expectSaying(keyStatus, "POST", keys, `{"apis":["orders"],"scopes":["pya"]}`, want)
	}
	ask(400, 400, "no scope pya")
	app.expectSaying(200, "POST", "/oauth2/token", asBob, `"scope":"email"`)
	app.expectSaying(200, "POST", "/oauth2/token", "grant_type=client_credentials", `"scope":"email pay"`)

	shop.Expect(200, "PATCH", "/admin/v1/tenants/shop", `{"scope_patterns":["p.*"]}`)
	ask(200, 201, `"pya"`)
	app.expectSaying(400, "POST", "/oauth2/token", asBob+"&scope=pay", "invalid_scope")
	shop.expectSaying(409, "DELETE", "/admin/v1/scopes/pay", "", "lift its restriction")
	shop.Expect(200, "PATCH", "/admin/v1/scopes/pay", `{"roles":[],"assigned_only":true}`)
	shop.expectSaying(409, "DELETE", "/admin/v1/scopes/pay", "", "lift its restriction")
	shop.expectSaying(200, "PATCH", "/admin/v1/tenants/shop", `{"refuse_unknown_scopes":null}`, `"refuse_unknown_scopes":true`)
}

func TestRulesThatCannotWorkAreRefused(t *testing.T) {
	t.Parallel()
	shop := newShop(t)
	const mcp = `"kind":"mcp","audience":"https://mcp.example/mcp"`
	for members, want := range map[string]string{
		mcp + `,"operations":[{"tool":"delete_order","scopes":["pya"]}]`: `"missing":[{"kind":"scope","name":"pya","api":"a"}]`,
		mcp + `,"scopes":["pya"]`:                                 `"missing"`,
		`"subscription":"self_service","subscription_role":"bos"`: `"missing"`,
		`"operations":[{"method":"DELTE","path":"/"}]`:            "DELETE",
	} {
		shop.expectSaying(400, "POST", "/admin/v1/apis", `{"name":"a",`+members+`}`, want)
	}
	shop.expectSaying(201, "POST", "/admin/v1/apis", `{"name":"a",`+mcp+`}`, "give the server a scope")
	shop.expectSaying(400, "PATCH", "/admin/v1/key-managers/resident", `{"permissions":{"kind":"deny","roles":["bos"]}}`, `"missing"`)
	shop.expectSaying(400, "PUT", "/admin/v1/registration-policy", `{"scopes":["pya"]}`, `"missing"`)
}

func TestDeletingAndDisablingGiveNoAccess(t *testing.T) {
	t.Parallel()
	shop := newShop(t)
	app, asBob := shop.addShopper(`"resources":["bank"]`)
	shop.Expect(201, "POST", "/admin/v1/apis", `{"name":"bank","context":"/bank","audience":"bank","subscription":"self_service","subscription_role":"boss","operations":[{"path":"/*","scopes":["pay"]}]}`)
	shop.Expect(201, "POST", "/admin/v1/apis", `{"name":"vault","context":"/bank/vault"}`)
	shop.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"teller"}`)
	for _, api := range []string{"bank", "vault"} { // a new API without subscribers can be taken back
		shop.Expect(201, "POST", "/admin/v1/subscriptions", object{"api": api, "client_id": "teller"})
	}
	shop.Expect(201, "POST", "/admin/v1/groups", `{"name":"bosses","roles":["boss"]}`)
	shop.Expect(200, "PATCH", "/admin/v1/key-managers/resident", `{"permissions":{"kind":"deny","roles":["boss"]}}`)
	for path, user := range map[string]string{
		"scopes/pay": "bank", "roles/boss": "bank", "groups/bosses": "resident", "apis/bank": "app", "apis/vault": "bank",
	} {
		shop.expectSaying(409, "DELETE", "/admin/v1/"+path, "", `"name":"`+user+`"`)
	}
	shop.expectSaying(409, "DELETE", "/api/identity/oauth2/v1.0/scopes/name/pay", "", "bank")
	shop.Expect(204, "DELETE", "/admin/v1/roles/boss?force=true", nil)
	shop.Expect(200, "PATCH", "/admin/v1/apis/bank", `{"enabled":false}`)
	app.expectSaying(400, "POST", "/oauth2/token", asBob+"&audience=bank", "invalid_target")
}

// register creates roles or scopes that have only a name.
func (c *Client) register(collection string, names ...string) {
	c.t.Helper()
	for _, name := range names {
		c.Await(201, "POST", "/admin/v1/"+collection, map[string]string{"name": name})
	}
}
