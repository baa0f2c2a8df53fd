package api

import (
	"maps"
	"net/http"
	"path"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const (
	ordersAudience     = "https://orders.example"
	ordersConfirmation = "/admin/v1/apis/orders/confirmation"
)

// prepareFixture is a tenant whose key manager corp is a habitServer, with a developer and her application.
type prepareFixture struct {
	*fixture
	server    *habitServer
	developer *Client
	app       string
}

// newPrepareFixture adds the members to the key manager, and the settings to its connection.
func newPrepareFixture(t *testing.T, h habits, members, settings object) *prepareFixture {
	f := &prepareFixture{fixture: newFixture(t), server: startHabitServer(t, h)}
	m := f.expectJSON(200, "POST", "/admin/v1/key-managers/discover", object{"url": f.server.URL})
	delete(m, "recognised")
	delete(m, "warnings")
	connection := object{"client_id": "keyraft", "client_secret": "keyraft-secret"}
	maps.Copy(connection, settings)
	maps.Copy(m, members)
	m["name"], m["connection"], m["self_validate_jwt"] = "corp", connection, false
	f.create("key-managers", m)
	f.developer = f.createDeveloper()
	f.app = f.developer.createApp("Shop")
	return f
}

func ordersAPI(scopes ...string) object {
	return object{"name": "orders", "key_managers": []string{"corp"}, "operations": []object{{"path": "/*", "scopes": scopes}}}
}

// approve subscribes the application to the API orders, and returns the answer to the approval.
func (f *prepareFixture) approve(approver *Client) Response {
	f.t.Helper()
	return approver.Expect(201, "POST", "/admin/v1/subscriptions", object{"api": "orders", "application": path.Base(f.app)})
}

func (f *prepareFixture) createKey(scopes ...string) (at string, key Response) {
	f.t.Helper()
	key = f.developer.Expect(201, "POST", f.app+"/keys", habitKey(scopes...))
	return f.app + "/keys/" + key.Field("id"), key
}

// registered returns a member of the key's client at the server.
func (f *prepareFixture) registered(key Response, member string) (value any) {
	f.server.change(func() { value = f.server.clients[key.Field("consumer_key")][member] })
	return value
}

func TestAnApprovalGivesScopesToAKeyAtAnotherServer(t *testing.T) {
	t.Parallel()
	f := newPrepareFixture(t, habits{}, nil, object{"add_scopes": true})
	f.create("scopes", object{"name": "refund", "assigned_only": true})
	f.create("roles", object{"name": "clerk"})
	f.create("scopes", object{"name": "audit", "roles": []string{"clerk"}})
	f.create("apis", ordersAPI("read", "write", "refund", "audit"))
	at, key := f.createKey()
	f.developer.Expect(201, "POST", "/devportal/v1/subscriptions", object{"api": "orders", "application": path.Base(f.app)})
	assert.Nil(t, f.registered(key, "scope"), "a request gives nothing")

	request := f.expectJSON(200, "GET", "/admin/v1/subscriptions", nil)["items"].([]any)[0].(map[string]any)
	f.Expect(200, "PATCH", "/admin/v1/subscriptions/"+text(request, "id"), object{"state": "active"})
	testwait.Until(t, "the key is ready", func() bool { return f.developer.Expect(200, "GET", at, nil).JSON["not_ready"] == nil })
	assert.Equal(t, "read write", f.registered(key, "scope"), "only those that she could have named")
	assert.True(t, f.server.accepts(t, key.Field("consumer_key"), key.Field("consumer_secret")), "the secret stays")

	updated := f.developer.Expect(200, "PUT", at, object{"redirect_uris": []string{"https://shop.example/cb"}})
	assert.Equal(t, "read write", f.registered(key, "scope"), "an update keeps them")
	assert.Equal(t, []any{"read", "write"}, updated.JSON["subscribed_scopes"])
	assert.Empty(t, updated.JSON["scopes"], "and the key still names none")

	narrowed := f.developer.Expect(200, "PUT", at, object{"scopes": []string{"read"}})
	assert.Contains(t, apitest.ToJSON(narrowed.JSON["warnings"]), "unless you name them too: write")
	f.developer.Expect(200, "POST", at+"/prepare", nil)
	assert.Equal(t, "read", f.registered(key, "scope"), "a key that names scopes has only those")
}

func TestAnApprovalHoldsIfTheOtherServerFails(t *testing.T) {
	t.Parallel()
	f := newPrepareFixture(t, habits{}, nil, object{"add_scopes": true})
	f.create("apis", ordersAPI("read"))
	at, key := f.createKey()
	f.server.change(func() { f.server.firewall = http.StatusForbidden })
	approval := f.approve(&f.Client)
	assert.Equal(t, "active", approval.Field("state"))
	assert.Contains(t, apitest.ToJSON(approval.JSON["warnings"]), "at corp is not ready")
	assert.Equal(t, []any{"read"}, f.developer.Expect(200, "GET", at, nil).JSON["missing_scopes"])
	assert.Contains(t, f.developer.Expect(200, "POST", at+"/prepare", nil).Field("not_ready"), "403")

	f.server.change(func() { f.server.firewall = 0 })
	assert.NotContains(t, f.developer.Expect(200, "POST", at+"/prepare", nil).JSON, "not_ready")
	assert.Equal(t, "read", f.registered(key, "scope"))
}

func TestAnApprovalRisksNoSecret(t *testing.T) {
	t.Parallel()
	f := newPrepareFixture(t, habits{renewsSecret: true}, nil, nil)
	f.create("apis", ordersAPI("read"))
	at, key := f.createKey()
	f.approve(&f.Client)
	lacking := f.developer.Expect(200, "POST", at+"/prepare", nil)
	assert.True(t, f.server.accepts(t, key.Field("consumer_key"), key.Field("consumer_secret")))
	assert.Equal(t, []any{"read"}, lacking.JSON["missing_scopes"])
	assert.Contains(t, lacking.Field("not_ready"), "whether its check proposes add_scopes")

	f.server.change(func() { f.server.clients[key.Field("consumer_key")]["scope"] = "read" })
	assert.NotContains(t, f.developer.Expect(200, "POST", at+"/prepare", nil).JSON, "not_ready", "a token shows that it is there now")
}

func TestADevelopersAPIReachesAnotherServerOnlyAsConfirmed(t *testing.T) {
	t.Parallel()
	f := newPrepareFixture(t, habits{}, nil, object{"add_scopes": true})
	pia := f.createAPIDeveloper("pia")
	for _, name := range []string{"read", "write", "root"} {
		pia.Expect(201, "POST", "/admin/v1/scopes", object{"name": name, "api": "orders"})
	}
	assert.Contains(t, pia.Expect(201, "POST", "/admin/v1/apis", ordersAPI("read")).Body, "admits nobody until")
	f.approve(pia)
	f.developer.Expect(400, "POST", f.app+"/keys", habitKey("read"))
	at, key := f.createKey()
	assert.Equal(t, []any{"orders"}, key.JSON["unconfirmed_apis"])
	pia.Expect(403, "POST", ordersConfirmation, nil)
	f.Expect(200, "PATCH", "/admin/v1/apis/orders", object{"description": "Orders", "owner": nil})
	f.Expect(200, "PATCH", "/admin/v1/apis/orders", object{"owner": "pia"})
	f.developer.Expect(200, "POST", at+"/prepare", nil)
	require.Nil(t, f.registered(key, "scope"), "an administrator's edit is no confirmation")

	seen := f.Expect(200, "GET", ordersConfirmation, nil).Header.Get("ETag")
	pia.Expect(200, "PATCH", "/admin/v1/apis/orders"+grantsScopes, object{"operations": ordersAPI("read", "write")["operations"]})
	f.Expect(412, "POST", ordersConfirmation, nil, "If-Match", seen)
	assert.Equal(t, []any{"corp"}, f.Expect(200, "POST", ordersConfirmation, nil).JSON["confirmed_for"])
	assert.Equal(t, "read write", f.registered(key, "scope"), "the confirmation prepares the subscribers")

	pia.Expect(200, "PATCH", "/admin/v1/apis/orders", object{"description": "All orders"})
	assert.NotContains(t, f.developer.Expect(200, "GET", at, nil).JSON, "not_ready", "a description needs no confirmation")
	pia.Expect(200, "PATCH", "/admin/v1/apis/orders", object{"operations": ordersAPI("read", "write", "root")["operations"]})
	assert.NotContains(t, f.developer.Expect(200, "POST", at+"/prepare", nil).JSON, "not_ready", "the API works as before")
	f.developer.Expect(200, "PUT", at, object{"redirect_uris": []string{"https://shop.example/cb"}})
	assert.Equal(t, "read write", f.registered(key, "scope"), "what was confirmed stays, and nothing is added")
}

func TestOnlyAnOperatorConfirmsAnAPIForAGlobalKeyManager(t *testing.T) {
	t.Parallel()
	f := newPrepareFixture(t, habits{}, object{"global": true}, object{"add_scopes": true})
	acme := f.createTenant("acme")
	f.developer = acme
	f.app = acme.createApp("Shop")
	acme.Expect(201, "POST", "/admin/v1/apis", ordersAPI("read"))
	f.approve(acme)
	_, key := f.createKey()
	assert.Contains(t, key.Field("not_ready"), "ask an operator")
	acme.Expect(403, "POST", ordersConfirmation, object{"key_managers": []string{"corp"}})
	assert.Equal(t, []any{"corp"}, acme.Expect(200, "POST", ordersConfirmation, nil).JSON["waiting_for"])
	assert.Nil(t, f.registered(key, "scope"))
	f.forTenant("acme").Expect(200, "POST", ordersConfirmation, nil)
	assert.Equal(t, "read", f.registered(key, "scope"))
}

func TestFixedMembersGiveTokensAnAudience(t *testing.T) {
	t.Parallel()
	f := newPrepareFixture(t, habits{wantsAudience: true}, nil, nil)
	f.create("apis", object{"name": "orders", "audience": ordersAudience})
	f.approve(&f.Client)
	at, key := f.createKey()
	assert.Equal(t, []any{ordersAudience}, key.JSON["missing_audiences"])

	for field, wrong := range map[string]string{"registration_members": `{"scope":"root"}`, "token_parameters": "client_id=root"} {
		assert.Contains(t, f.Expect(400, "PATCH", corpManager, object{"connection": object{field: wrong}}).Body, "leave it out")
	}
	f.Expect(200, "PATCH", corpManager, object{"connection": object{
		"registration_members": `{"audience":["` + ordersAudience + `"]}`, "token_parameters": "audience=" + ordersAudience,
	}})
	f.server.change(func() { f.server.clients[key.Field("consumer_key")]["metadata"] = "theirs" })
	f.developer.Expect(200, "PUT", at, object{"redirect_uris": []string{"https://shop.example/cb"}})
	assert.Equal(t, "theirs", f.registered(key, "metadata"), "an update keeps what the server shows")
	assert.NotContains(t, f.developer.Expect(200, "POST", at+"/prepare", nil).JSON, "not_ready", "an update sends the members")

	f.developer.Expect(204, "DELETE", at, nil)
	_, key = f.createKey()
	assert.NotContains(t, key.JSON, "not_ready", "and so does a registration")
	offered := f.developer.Expect(200, "GET", f.app+"/key-managers?search=corp", nil).Body
	assert.Contains(t, offered, `"token_parameters":{"audience":"`+ordersAudience+`"}`)
}

func TestAskingForAnOpenAPIPreparesTheKeys(t *testing.T) {
	t.Parallel()
	f := newPrepareFixture(t, habits{}, nil, object{"add_scopes": true})
	api := ordersAPI("read")
	api["subscription"] = "open"
	f.create("apis", api)
	at, key := f.createKey()
	assert.Nil(t, f.registered(key, "scope"), "or each key would be for every open API")
	f.developer.Expect(201, "POST", "/devportal/v1/subscriptions", object{"api": "orders", "application": path.Base(f.app)})
	testwait.Until(t, "the key is ready", func() bool { return f.developer.Expect(200, "GET", at, nil).JSON["not_ready"] == nil })
	assert.Equal(t, "read", f.registered(key, "scope"))
}

func TestAnOpaqueTokenOfAKeyIsRevokedAtItsServerToo(t *testing.T) {
	t.Parallel()
	f := newPrepareFixture(t, habits{}, nil, nil)
	at, _ := f.createKey()
	newToken := func() string { return f.developer.Expect(200, "POST", at+"/token", object{}).Field("access_token") }
	revoked, other := newToken(), newToken()
	f.Expect(200, "POST", "/admin/v1/revocations", object{"key_manager": "corp", "token": revoked})
	f.server.change(func() {
		assert.NotContains(t, f.server.tokens, revoked)
		assert.Contains(t, f.server.tokens, other)
	})
}

func TestAKeysEditCountsOnlyForTheVersionThatItNames(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.patch("tenants/default", 200, `{"grant_types":["password","client_credentials"]}`)
	ann := s.signInAsDeveloper("ann", object{})
	keys := ann.createApp("Shop") + "/keys"
	made := ann.Expect(201, "POST", keys, object{"key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}})
	key := keys + "/" + made.Field("id")
	seen := ann.Expect(200, "GET", key, nil).Header.Get("ETag")

	ann.Expect(200, "PUT", key, object{"scopes": []string{"read"}}, "If-Match", seen)
	ann.Expect(412, "PUT", key, object{"scopes": []string{"write"}}, "If-Match", seen)
	assert.Equal(t, []any{"read"}, ann.Expect(200, "GET", key, nil).JSON["scopes"])
}

func TestABuiltInKeyThatNamesAScopeIsToldWhatItLoses(t *testing.T) {
	t.Parallel()
	f := newPrepareFixture(t, habits{}, nil, nil)
	api := ordersAPI("read", "write")
	delete(api, "key_managers")
	f.create("apis", api)
	f.approve(&f.Client)
	key := f.developer.Expect(201, "POST", f.app+"/keys", object{"key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}})
	update := func() any {
		return f.developer.Expect(200, "PUT", f.app+"/keys/"+key.Field("id"), object{"scopes": []string{"read"}}).JSON["warnings"]
	}
	assert.Contains(t, apitest.ToJSON(update()), "unless you name them too: write")
	assert.Nil(t, update(), "a key that has named its scopes before")
}

func TestCheckProposesToAddScopesOnlyWhereThatHelps(t *testing.T) {
	t.Parallel()
	for h, want := range map[habits]map[string]any{
		{}: {"connection": map[string]any{"add_scopes": true}}, {ignoresScope: true}: nil, {renewsSecret: true}: nil,
	} {
		f := newHabitFixture(t, h)
		assert.Equal(t, want, f.check(nil)["added_scope"].Settings, "%+v", h)
		assert.Empty(t, f.server.created())
	}
}

func TestAKeyShowsOnlyWhatItStillLacks(t *testing.T) {
	t.Parallel()
	f := newPrepareFixture(t, habits{wantsAudience: true, refusesScope: true}, nil, object{"token_parameters": "audience=" + ordersAudience})
	api := ordersAPI("read")
	api["audience"] = ordersAudience
	f.create("apis", api)
	f.approve(&f.Client)
	at, key := f.createKey()
	require.Equal(t, []any{ordersAudience}, key.JSON["missing_audiences"])
	f.Expect(200, "PATCH", corpManager, object{"connection": object{"registration_members": `{"audience":["` + ordersAudience + `"]}`}})
	assert.NotContains(t, f.developer.Expect(200, "PUT", at, object{"scopes": []string{"read"}}).JSON, "not_ready", "after an update")

	f.developer.Expect(204, "DELETE", at, nil)
	_, key = f.createKey()
	assert.Equal(t, []any{"read"}, key.JSON["missing_scopes"])
	assert.Empty(t, key.JSON["missing_audiences"], "although the server refuses a token with the scope")
}

func TestALeakedSecretThatCannotBeReplacedLosesItsTokens(t *testing.T) {
	t.Parallel()
	f := newPrepareFixture(t, habits{}, object{"token_handling": []object{{"kind": "custom", "value": "[A-Z2-7]{26}"}}}, nil)
	at, _ := f.createKey()
	token := f.developer.Expect(200, "POST", at+"/token", object{}).Field("access_token")
	refusal := f.developer.Send("POST", at+"/regenerate-secret", object{"leaked": true})
	assert.Contains(t, refusal.Field("detail"), "until you delete the key")
	assert.Equal(t, "revoked", f.Expect(200, "POST", "/admin/v1/explain", object{"token": token, "audience": "*"}).Field("reason"))
}
