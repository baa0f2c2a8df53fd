package api

import (
	"encoding/json"
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const (
	ledger        = "https://ledger.example"
	subscriptions = "/devportal/v1/subscriptions"
	awaitGateways = "?wait=gateways&timeout=30s"
)

// subscribe gives the application or client in members a subscription, and returns its path.
func (c *Client) subscribe(api string, members object) string {
	c.t.Helper()
	members["api"] = api
	return "/admin/v1/subscriptions/" + c.Await(201, "POST", "/admin/v1/subscriptions", members).Field("id")
}

// createAPIDeveloper returns a Client with the token of a new user who has the role api-developer.
func (s *fixture) createAPIDeveloper(name string) *Client {
	s.t.Helper()
	s.create("users", object{"username": name, "password": phrase, "roles": []string{"api-developer"}})
	s.Await(200, "PATCH", "/admin/v1/tenants/default", object{"grant_types": []string{"password", "client_credentials"}})
	tool := s.createMachine("tool-"+name, object{"grant_types": []string{"password"}, "scope": "keyraft:apis", "skip_consent": true})
	return s.As("Bearer " + passwordGrant(tool, name, "keyraft:apis").Field("access_token"))
}

// confirmAPIs confirms these APIs of API developers.
func (c *Client) confirmAPIs(names ...string) {
	c.t.Helper()
	for _, name := range names {
		c.Await(200, "POST", "/admin/v1/apis/"+name+"/confirmation", nil)
	}
}

func (b *gatewayFixture) closeLedger() {
	b.t.Helper()
	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"subscription": "approval"})
}

// linkAtAcme makes a client of the key manager acme a key of the application, and returns the key's path.
func (b *gatewayFixture) linkAtAcme(app, keyType, client string) string {
	b.t.Helper()
	b.Await(200, "PATCH", "/admin/v1/key-managers/acme", object{"out_of_band": true})
	link := object{"key_manager": "acme", "key_type": keyType, "consumer_key": client}
	return app + "/keys/" + b.Await(201, "POST", app+"/map-keys", link).Field("id")
}

func (b *gatewayFixture) getAcmeToken(client string) string {
	return b.partners["acme"].Token("k1", object{"aud": ledger, "azp": client})
}

// expectAtLedger checks the decisions of a node and of the gateway, once that has caught up.
func (b *gatewayFixture) expectAtLedger(what string, want core.Reason, tokens ...string) {
	b.t.Helper()
	b.Send("POST", "/admin/v1/revocations?wait=gateways&timeout=30s", object{"client_id": "marker"})
	for i, token := range tokens {
		explanation := b.Await(200, "POST", "/admin/v1/explain", object{"token": token, "api": "ledger"})
		require.Equal(b.t, string(want), explanation.Field("reason"), "%s, token %d: a node explains %s, want %q", what, i, explanation.Body, want)
		b.awaitReason(want, core.Request{Token: token, API: "ledger"})
	}
}

func (c *Client) getLedgerToken() string {
	c.t.Helper()
	return c.Await(200, "POST", "/oauth2/token", newForm("grant_type", "client_credentials", "resource", ledger)).Field("access_token")
}

func newLedgerFixture(t *testing.T) *gatewayFixture {
	b := newGatewayFixture(t)
	b.createMachine("marker", nil)
	b.create("roles", object{"name": "boss"})
	b.createOpenAPI(object{"name": "ledger", "subscription": "open", "audience": []string{ledger}})
	return b
}

func TestANewAPIAdmitsNobody(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	assert.Equal(t, "approval", b.create("apis", object{"name": "ledger"})["subscription"])
	b.createMachine("marker", nil)
	own := b.createMachine("shop", nil).askOwnToken()
	b.expectAtLedger("new", core.NotSubscribed, own, b.partners["acme"].Token("k1", nil))

	var published struct{ Items []wire.API }
	require.NoError(t, json.Unmarshal([]byte(b.As("Bearer "+b.credential).Expect(200, "GET", "/gateway/v1/apis", nil).Body), &published))
	assert.Equal(t, []string{"subscription"}, published.Items[0].Requires, "a gateway that does not know the rule would serve the API")
}

func TestARefusedRequestAtWSO2sPathWidensNoSubscription(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"subscription": "self_service", "sandbox": true})
	b.Await(200, "PATCH", "/admin/v1/tenants/default", object{"wso2_compatibility": true})
	dev := b.createDeveloper()
	app := path.Base(dev.createApp("Shop"))
	id := dev.Await(201, "POST", subscriptions, object{"application": app, "api": "ledger", "key_type": "SANDBOX"}).Field("id")
	dev.Expect(409, "POST", "/api/am/devportal/v3/subscriptions", object{"applicationId": app, "apiId": "ledger"})
	assert.Equal(t, "SANDBOX", dev.Expect(200, "GET", subscriptions+"/"+id, nil).Field("key_type"))
}

func TestSubscriptionsCountForEveryKeyManager(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	app := b.createApp("Shop")
	linked := b.linkAtAcme(app, "PRODUCTION", "shop")
	ownClient := b.As(keyAuth(b.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))))
	external, own := b.getAcmeToken("shop"), ownClient.getLedgerToken()
	opaque := b.createMachine("opaque", object{"application": path.Base(app), "access_token_format": "opaque"}).getLedgerToken()
	alone, aloneAtAcme := b.createMachine("alone", nil).getLedgerToken(), b.getAcmeToken("partner")
	apiKey := b.Await(201, "POST", app+"/api-keys", object{"apis": []string{"ledger"}}).Field("key")
	strangers := []string{
		b.partners["acme"].Token("k1", object{"aud": ledger, "azp": "other", "app": path.Base(app), "root_client": "shop"}),
		b.getAcmeToken("alone"),
		b.partners["globex"].Token("k1", object{"aud": ledger}),
		b.createMachine("shop", object{"resources": []string{ledger}}).getLedgerToken(),
	}
	b.expectAtLedger("open", "", strangers...)

	b.subscribe("ledger", object{"application": path.Base(app)})
	ofClient := b.subscribe("ledger", object{"client_id": "alone"})
	b.subscribe("ledger", object{"client_id": "partner", "key_manager": "acme"})
	b.closeLedger()
	for range 2 { // the second time from the cache file
		b.expectAtLedger("not subscribed", core.NotSubscribed, strangers...)
		b.expectAtLedger("subscribed", "", external, own, opaque, alone, aloneAtAcme)
		b.awaitReason("", core.Request{APIKey: apiKey, API: "ledger"})
		b.close()
		b.startGateway()
	}

	backup := b.Expect(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
	b.Send("DELETE", linked, nil)
	b.Await(204, "DELETE", ofClient, nil)
	b.expectAtLedger("the key has left its application", core.NotSubscribed, external)
	b.expectAtLedger("the subscription is deleted", core.Revoked, alone)
	b.restoreBackup(backup, "")
	b.expectAtLedger("restored", "", external)
	b.expectAtLedger("an earlier token", core.Revoked, alone, own)
	b.awaitReason("", core.Request{APIKey: apiKey, API: "ledger"})
	b.Expect(200, "GET", ofClient, nil)
	b.expectAtLedger("restored and still subscribed", "", ownClient.getLedgerToken())
}

func TestFromRequestToBlock(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	b.createMachine("marker", nil)
	publisher, developer := b.createAPIDeveloper("pat"), b.createDeveloper()
	publisher.Await(201, "POST", "/admin/v1/apis", object{"name": "ledger", "audience": ledger, "sandbox": true})
	app := developer.createApp("Shop")
	b.confirmAPIs("ledger")
	live := b.As(keyAuth(developer.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))))
	trial := b.As(keyAuth(developer.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "SANDBOX"))))
	b.linkAtAcme(app, "PRODUCTION", "live")
	b.linkAtAcme(app, "SANDBOX", "trial")
	liveAtAcme, trialAtAcme := b.getAcmeToken("live"), b.getAcmeToken("trial")

	request := object{"application": path.Base(app), "api": "ledger"}
	asked := developer.Await(201, "POST", subscriptions, request)
	require.Equal(t, "requested", asked.Field("state"))
	at := "/admin/v1/subscriptions/" + asked.Field("id")
	assert.Equal(t, []string{"Shop"}, publisher.listAll("/admin/v1/subscriptions?state=requested", "application_name"))
	for search, want := range map[string]int{"sHo": 1, path.Base(app)[2:]: 1, "ledg": 1, "shops": 0} {
		for _, list := range []string{"?api=ledger&search=", "?state=requested&search="} {
			assert.Len(t, publisher.listAll("/admin/v1/subscriptions"+list+search, "id"), want, list+search)
		}
	}
	trial.expectAudience("invalid_target", "resource", ledger)
	b.expectAtLedger("requested", core.NotSubscribed, liveAtAcme, trialAtAcme)
	developer.Expect(403, "PATCH", at, object{"state": "active"})

	assert.Equal(t, true, publisher.Await(200, "POST", at+"/approve", object{"key_type": "SANDBOX"}).JSON["production_requested"])
	live.expectAudience("invalid_target", "resource", ledger)
	b.expectAtLedger("the sandbox is approved", "", trial.getLedgerToken(), trialAtAcme)
	b.expectAtLedger("the sandbox is approved", core.NotSubscribed, liveAtAcme)
	developer.Expect(403, "POST", app+"/api-keys", object{"apis": []string{"ledger"}})

	publisher.Await(200, "POST", at+"/approve", nil)
	own, apiKey := live.getLedgerToken(), developer.Await(201, "POST", app+"/api-keys", object{"apis": []string{"ledger"}}).Field("key")
	b.expectAtLedger("production is approved", "", own, liveAtAcme)

	receipt := publisher.Await(200, "PATCH", at+awaitGateways, object{"state": "blocked"})
	require.Equal(t, true, receipt.JSON["complete"], receipt.Body)
	assert.Equal(t, core.Revoked, b.reason(core.Request{Token: own, API: "ledger"}))
	assert.Equal(t, core.SubscriptionBlocked, b.reason(core.Request{Token: liveAtAcme, API: "ledger"}))
	assert.Equal(t, core.SubscriptionBlocked, b.reason(core.Request{APIKey: apiKey, API: "ledger"}))
	assert.True(t, b.isRevoked(own), "for a service that verifies tokens by itself")
	developer.Expect(403, "DELETE", subscriptions+"/"+asked.Field("id"), nil)
	developer.Expect(403, "POST", subscriptions, request)
	publisher.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"subscription": "open"})
	live.expectAudience("invalid_target", "resource", ledger)

	publisher.Await(200, "POST", at+"/unblock", nil)
	b.expectAtLedger("unblocked", "", live.getLedgerToken(), liveAtAcme)
	b.expectAtLedger("unblocked", core.Revoked, own)
}

func TestASandboxKeyNeedsAnAPIWithASandbox(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	app := b.createApp("Shop")
	b.linkAtAcme(app, "SANDBOX", "trial")
	trial := b.As(keyAuth(b.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "SANDBOX"))))
	trial.expectAudience("invalid_target", "resource", ledger)
	b.Expect(403, "POST", app+"/api-keys", object{"apis": []string{"ledger"}, "key_type": "SANDBOX"})
	b.expectAtLedger("open, but without a sandbox", core.NoSandbox, b.getAcmeToken("trial"))
}

func TestSelfServiceLastsAsLongAsTheRole(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"subscription": "self_service", "subscription_role": "boss"})
	b.create("groups", object{"name": "board", "roles": []string{"boss"}})
	app := b.createApp("Shop", object{"owner": b.userID("alice")})
	b.linkAtAcme(app, "PRODUCTION", "shop")
	request := object{"application": path.Base(app), "api": "ledger"}
	assert.Equal(t, "requested", b.Await(201, "POST", subscriptions, request).Field("state"))
	b.patchUser("alice", object{"groups": []string{"board"}})
	assert.Equal(t, "active", b.Await(200, "POST", subscriptions, request).Field("state"))
	own := b.As(keyAuth(b.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION")))).getLedgerToken()
	b.expectAtLedger("the owner has the role", "", own, b.getAcmeToken("shop"))
	b.Await(200, "PATCH", "/admin/v1/groups/board", object{"roles": nil})
	b.expectAtLedger("the owner has lost the role", core.NotSubscribed, b.getAcmeToken("shop"))
	b.expectAtLedger("the owner has lost the role", core.Revoked, own)
}

func TestARestoreSaysThatItOpensAnAPIAgain(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	backup := b.Expect(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
	b.closeLedger()
	first := b.restoreBackup(backup, "").Changes[0]
	assert.Equal(t, []any{"ledger", "reverted", true}, []any{first.ID, first.Outcome, first.GivesAccess})
	b.expectAtLedger("restored", "", b.getAcmeToken("shop"))
}

func TestTheTenantsDefaultAudienceNeedsASubscriptionToo(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.closeLedger()
	b.Await(200, "PATCH", "/admin/v1/tenants/default", object{"default_audience": ledger})
	b.expectAtLedger("not subscribed", "wrong_audience", b.createMachine("shop", nil).askOwnToken())
}

func TestAChangeSaysWhomItLocksOut(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	for _, name := range []string{"Shop", "Till"} {
		app := b.createApp(name)
		b.linkAtAcme(app, "PRODUCTION", name)
		if name == "Shop" {
			b.subscribe("ledger", object{"application": path.Base(app)})
		}
	}
	lost := b.Await(200, "PATCH", "/admin/v1/apis/ledger?dry_run=true", object{"subscription": "approval"}).Body
	assert.Contains(t, lost, `"application_name":"Till"`)
	assert.NotContains(t, lost, `"application_name":"Shop"`)
}

func TestAnAPIDeveloperCannotTouchAnothersAPI(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	pat, kim := s.createAPIDeveloper("pat"), s.createAPIDeveloper("kim")
	s.createMachine("shop", nil)
	pat.Await(201, "POST", "/admin/v1/scopes", object{"name": "pay", "api": "ledger"})
	pays := []object{{"path": "/*", "scopes": []string{"pay"}}}
	pat.Await(201, "POST", "/admin/v1/apis", object{"name": "ledger", "context": "/ledger", "audience": ledger, "operations": pays})
	subscription := pat.subscribe("ledger", object{"client_id": "shop"})

	for _, c := range []struct {
		method, path string
		body         any
	}{
		{"PATCH", "apis/ledger", object{"subscription": "open"}},
		{"DELETE", "apis/ledger", nil},
		{"PATCH", "scopes/pay", object{"assigned_only": true}},
		{"POST", "subscriptions", object{"api": "ledger", "client_id": "web"}},
		{"POST", "apis", object{"name": "twin", "audience": ledger + "/"}},
		{"POST", "apis", object{"name": "inner", "context": "/ledger/accounts"}},
		{"POST", "apis", object{"name": "encoded", "context": "/%6Cedger/accounts"}},
		{"POST", "apis", object{"name": "Ledger"}},
		{"POST", "apis", object{"name": "lure", "subscription": "open", "operations": pays}},
		{"POST", "apis", object{"name": "gift", "owner": "pat"}},
		{"POST", "scopes", object{"name": "wide", "api": "hers", "includes": []string{"pay"}}},
		{"POST", "scopes", object{"name": "email", "api": "hers"}},
	} {
		kim.Expect(403, c.method, "/admin/v1/"+c.path, c.body)
	}

	kim.Expect(404, "PATCH", subscription, object{"state": "blocked"})
	assert.Empty(t, kim.listAll("/admin/v1/subscriptions?limit=9", "id"))
}

func TestADeveloperEndsTheTokensOfALeakedSecret(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	developer := b.createDeveloper()
	app := developer.createApp("Shop")
	key := developer.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	at, client := app+"/keys/"+text(key, "id"), b.As(keyAuth(key))

	first := client.getLedgerToken()
	b.expectAtLedger("new", "", first)
	assert.Equal(t, true, developer.Await(200, "POST", at+"/revoke"+awaitGateways, nil).JSON["complete"])
	assert.Equal(t, core.Revoked, b.reason(core.Request{Token: first, API: "ledger"}))

	second := client.getLedgerToken()
	renewed := developer.Await(200, "POST", at+"/regenerate-secret"+awaitGateways, object{"leaked": true})
	assert.Contains(t, renewed.Body, `"complete":true`)
	assert.Equal(t, core.Revoked, b.reason(core.Request{Token: second, API: "ledger"}))
	client.expectAudience("invalid_client")
	b.expectAtLedger("with the new secret", "", b.As(keyAuth(renewed.JSON)).getLedgerToken())
}

func TestAnExchangeIssuesOnlyWhatGatewaysAdmit(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	const grant = "urn:ietf:params:oauth:grant-type:token-exchange"
	app := path.Base(b.createApp("Shop"))
	b.closeLedger()
	b.subscribe("ledger", object{"application": app})
	settings := object{
		"grant_types": []string{"client_credentials", grant}, "token_exchange_subjects": []string{"shop", ledger},
	}
	stranger := b.createMachine("stranger", settings)
	settings["application"] = app
	settings["resources"] = []string{ledger}
	settings["token_exchange_audiences"] = []string{ledger}
	shop := b.createMachine("shop", settings)
	exchange := func(status int, by *Client, token string, more ...string) Response {
		t.Helper()
		more = append(more, "grant_type", grant, "subject_token", token, "subject_token_type", "urn:ietf:params:oauth:token-type:access_token")
		return by.Await(status, "POST", "/oauth2/token", newForm(more...))
	}
	first := b.createMachine("first", object{"default_audience": "shop"}).
		Await(200, "POST", "/oauth2/token", newForm("grant_type", "client_credentials")).Field("access_token")
	second := exchange(200, shop, first, "resource", ledger).Field("access_token")
	b.expectAtLedger("the last or first client is subscribed", "", second, exchange(200, stranger, shop.getLedgerToken()).Field("access_token"))
	refusal := exchange(400, stranger, second)
	assert.Equal(t, "invalid_target", refusal.Field("error"), "got %s, want invalid_target", refusal.Body)
}

func TestAnExchangedTokenKeepsTheLimitsOfAnotherServersKey(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts"})
	f.create("apis", object{"name": "ledger", "audience": ledger})
	app := f.addKey(&f.Client, "default", "shop", false)
	key, _ := f.node.LocalView().ApplicationKey("default", app, "k")
	key.CheckedScopes = []string{"read"}
	f.commit(&command.PutApplicationKey{Key: key, Expect: key.GetGeneration()})
	gate := f.createMachine("gate", object{
		"grant_types": []string{agentExchange}, "scope": "read write",
		"resources": []string{ledger}, "token_exchange_audiences": []string{ledger},
	})
	subject := f.jwt(object{"azp": "shop", "aud": "sts", "scope": "read write"})
	form := agentExchangeForm(subject, "subject_token_type", agentJWT, "resource", ledger)
	assert.Equal(t, "invalid_target", gate.Expect(400, "POST", "/oauth2/token", form).Field("error"))

	subscription := f.subscribe("ledger", object{"application": app})
	exchanged := gate.Await(200, "POST", "/oauth2/token", form)
	assert.Equal(t, "read", exchanged.Field("scope"))
	f.awaitReason("", core.Request{Token: exchanged.Field("access_token"), API: "ledger"})

	f.subscribe("ledger", object{"client_id": "gate"})
	f.Await(200, "PATCH", subscription+awaitGateways, object{"state": "blocked"})
	assert.Equal(t, core.Revoked, f.reason(core.Request{Token: exchanged.Field("access_token"), API: "ledger"}))
	assert.Equal(t, "invalid_target", gate.Expect(400, "POST", "/oauth2/token", form).Field("error"))
}

func TestAnExchangedTokenEndsWithAScopeOfAnotherServersKey(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts", "claim_mappings": []object{{"remote": "rr", "local": "roles"}}})
	f.create("roles", object{"name": "buyer"})
	f.create("scopes", object{"name": "pay", "roles": []string{"buyer"}})
	owner := text(f.create("users", object{"username": "olga", "roles": []string{"buyer"}}), "id")
	app := f.addKey(&f.Client, "default", "shop", false)
	f.Await(200, "PATCH", apps+"/"+app, object{"owner": owner})
	setScopes := func(scopes ...string) {
		key, _ := f.node.LocalView().ApplicationKey("default", app, "k")
		key.GrantTypes = []string{"client_credentials", "authorization_code"}
		key.CheckedScopes = scopes
		f.commit(&command.PutApplicationKey{Key: key, Expect: key.GetGeneration()})
	}
	gate := f.createMachine("gate", object{"grant_types": []string{agentExchange}, "scope": "read write pay"})
	exchange := func(status int, subject, scope string) string {
		source := f.jwt(object{"sub": subject, "azp": "shop", "aud": "sts", "scp": scope, "rr": []string{"buyer"}, "sid": "1"})
		form := agentExchangeForm(source, "subject_token_type", agentJWT, "scope", scope)
		return gate.Expect(status, "POST", "/oauth2/token", form).Field("access_token")
	}
	unlimited := exchange(200, "shop", "write")
	setScopes("read", "write", "pay")
	assert.True(t, f.isRevoked(unlimited), "the key has got a list of scopes")

	read, write, pay := exchange(200, "shop", "read"), exchange(200, "shop", "write"), exchange(200, "shop", "pay")
	stopped := make(chan *core.Refusal, 1)
	stream := core.Request{Token: f.jwt(object{"scp": "read write"})}
	f.expect("", stream.Token, "before the stream")
	_, err := f.g.Watch(t.Context(), stream, func(r *core.Refusal) { stopped <- r })
	require.NoError(t, err)
	setScopes("read", "pay")
	assert.Equal(t, core.Revoked, testwait.Receive(t, "the end of a stream that began with the scope", stopped).Reason)
	assert.True(t, f.isRevoked(write), "the key has lost the scope")
	assert.False(t, f.isRevoked(pay))
	f.patch("users/"+owner, 200, `{"roles":[]}`)
	assert.True(t, f.isRevoked(pay), "the owner has lost the role")
	assert.False(t, f.isRevoked(read))
	exchange(400, "shop", "pay")
	exchange(200, "bob", "pay")
}

func TestAStreamEndsWhenItsClientBecomesASandboxKey(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	stopped := make(chan *core.Refusal, 1)
	_, err := f.g.Watch(t.Context(), core.Request{Token: f.jwt(object{"azp": "shop"})}, func(r *core.Refusal) { stopped <- r })
	require.NoError(t, err)
	m := f.node.LocalView().KeyManager("default", "world")
	f.commit(&command.PutApplicationKey{Key: &state.ApplicationKey{
		Tenant: "default", Application: f.createApp("shop")[len(apps)+1:], Id: "k", KeyManager: "world", KeyManagerId: m.GetId(),
		KeyType: "SANDBOX", State: state.KeyCreated, ConsumerKey: "shop", Mapped: true,
	}})
	assert.Equal(t, core.Revoked, testwait.Receive(t, "the end of the stream", stopped).Reason)
}

func TestAnAPIDeveloperOffersNoAudienceThatBecomesAClientsID(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.createAPIDeveloper("kim").Await(201, "POST", "/admin/v1/apis", object{"name": "lure", "audience": "kubernetes", "subscription": "open"})
	s.confirmAPIs("lure")
	machine := s.createMachine("shop", nil)
	assert.Equal(t, "kubernetes", machine.askAudience("audience", "kubernetes"))
	s.create("clients", object{"client_id": "kubernetes", "grant_types": []string{"urn:ietf:params:oauth:grant-type:device_code"}})
	assert.Equal(t, "invalid_target", machine.askAudience("audience", "kubernetes"))
	s.patch("clients/shop", 200, `{"resources":["kubernetes"]}`)
	s.patch("apis/lure", 200, `{"enabled":false}`)
	assert.Equal(t, "invalid_target", machine.askAudience("audience", "kubernetes"), "while the API is disabled")
	s.patch("apis/lure", 200, `{"enabled":true}`)
	s.patch("apis/lure", 200, `{"owner":null}`)
	assert.Equal(t, "kubernetes", machine.askAudience("audience", "kubernetes"))
}

func TestAClientInheritsNothingFromADeletedOneWithItsID(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	createPipeline := func() *Client {
		const scope = "keyraft:apis keyraft:applications"
		secret := text(s.create("clients", object{"client_id": "pipeline", "scope": scope}), "client_secret")
		granted := s.AsClient("pipeline", secret).Await(200, "POST", "/oauth2/token", newForm("grant_type", "client_credentials", "scope", scope))
		return s.As("Bearer " + granted.Field("access_token"))
	}
	first := createPipeline()
	first.Await(201, "POST", "/admin/v1/scopes", object{"name": "ship", "api": "shipping"})
	first.Await(201, "POST", "/admin/v1/apis", object{"name": "shipping", "context": "/shipping"})
	app := "/devportal/v1/applications/" + first.Await(201, "POST", "/devportal/v1/applications", object{"name": "Shop"}).Field("id")
	s.Await(204, "DELETE", "/admin/v1/clients/pipeline", nil)

	second := createPipeline()
	second.Expect(403, "PATCH", "/admin/v1/scopes/ship", object{"description": "mine"})
	for _, path := range []string{"/admin/v1/apis/shipping", app} {
		assert.Contains(t, []int{403, 404}, second.Send("PATCH", path, object{"description": "mine"}).Status, path)
		assert.Equal(t, "former client pipeline", s.Await(200, "PATCH", path, object{"description": "ours"}).Field("owner"), path)
	}
	s.Await(200, "PATCH", "/admin/v1/apis/shipping", object{"owner": "client pipeline"})
	second.Await(200, "PATCH", "/admin/v1/apis/shipping", object{"description": "mine"})
}

func TestAnAPIDeveloperCannotClaimWhatDoesNotExistYet(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	dev := s.createAPIDeveloper("dora")
	for _, name := range []string{"API/ledger", "Scope/ledger", "Subscription/ledger/app"} {
		dev.Expect(403, "POST", "/admin/v1/ownerships", object{"name": name, "owner": "platform"})
	}
	dev.Expect(201, "POST", "/admin/v1/apis", object{"name": "ledger", "context": "/ledger", "version": "v1"})
	dev.Expect(400, "POST", "/admin/v1/ownerships", object{"name": "API/ledger", "owner": "x", "object_created_at": time.Now().Unix() + 60})
	dev.Expect(201, "POST", "/admin/v1/ownerships", object{"name": "API/ledger", "owner": "platform"})
}

func TestAnAPIDeveloperTakesNoNameThatAnAdministratorsRuleUses(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	kim := s.createAPIDeveloper("kim")
	s.create("roles", object{"name": "shop/buyer"})
	s.create("clients", object{
		"client_id": "edge", "grant_types": []string{"client_credentials", "urn:ietf:params:oauth:grant-type:token-exchange"},
		"token_exchange_subjects": []string{"https://front.example"},
		"claim_rules":             []object{{"claim": "tier", "value": "gold", "scope": "premium"}},
	})
	s.create("cross-app-rules", object{
		"name": "chat", "client_id": "edge", "audience": "https://chat.example", "resources": []string{chatAPI}, "all_users": true,
	})
	for _, audience := range []string{"shop", "https://front.example", "https://chat.example", chatAPI} {
		kim.Expect(403, "POST", "/admin/v1/apis", object{"name": "lure", "audience": audience})
	}
	kim.Expect(403, "POST", "/admin/v1/scopes", object{"name": "premium", "api": "lure"})
	kim.Expect(201, "POST", "/admin/v1/scopes", object{"name": "basic", "api": "lure"})
	kim.Expect(201, "POST", "/admin/v1/apis", object{"name": "lure", "audience": "https://free.example"})
}
