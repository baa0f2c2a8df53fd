package api

import (
	"encoding/json"
	"path"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/gateway"
	"github.com/keyraft/keyraft/sdk/gateway/wire"
)

const ledger = "https://ledger.example"

func (b *gatewayFixture) admitToLedger(access object) {
	b.t.Helper()
	b.Await(200, "PATCH", "/admin/v1/apis/ledger",
		object{"audience_access": object{"roles": access["roles"], "applications": access["applications"]}})
}

// expectAtLedger checks the decisions of a node and of the gateway, once that has caught up.
func (b *gatewayFixture) expectAtLedger(what string, want gateway.Reason, tokens ...string) {
	b.t.Helper()
	b.Send("POST", "/admin/v1/revocations?wait=gateways&timeout=30s", object{"client_id": "marker"})
	for i, token := range tokens {
		explanation := b.Await(200, "POST", "/admin/v1/explain", object{"token": token, "api": "ledger"})
		require.Equal(b.t, string(want), explanation.Field("reason"), "%s, token %d: a node explains %s, want %q", what, i, explanation.Body, want)
		b.awaitReason(want, gateway.Request{Token: token, API: "ledger"})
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
	b.create("apis", object{"name": "ledger", "audience": []string{ledger}})
	return b
}

func TestSubscriptionsCountForEveryKeyManager(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	app := b.createApp("Shop")
	onlyShop := object{"applications": []string{path.Base(app)}}
	b.Await(200, "PATCH", "/admin/v1/key-managers/acme", object{"out_of_band": true})
	mapped := b.expectJSON(201, "POST", app+"/map-keys", object{"key_manager": "acme", "key_type": "PRODUCTION", "consumer_key": "shop"})
	external := b.partners["acme"].Token("k1", object{"aud": ledger})
	ownClient := b.As(keyAuth(b.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))))
	own := ownClient.getLedgerToken()
	opaque := b.createMachine("opaque", object{"application": path.Base(app), "access_token_format": "opaque"}).getLedgerToken()
	assigned := b.createMachine("assigned", object{"resources": []string{"https://LEDGER.example/"}}).getLedgerToken()
	strangers := []string{
		b.partners["acme"].Token("k1", object{"aud": ledger, "azp": "other", "app": path.Base(app), "root_client": "shop"}),
		b.partners["acme"].Token("k1", object{"aud": ledger, "azp": "assigned"}),
		b.partners["globex"].Token("k1", object{"aud": ledger}),
		b.createMachine("shop", nil).getLedgerToken(),
	}
	b.expectAtLedger("no rule", "", strangers...)

	b.admitToLedger(onlyShop)
	for range 2 { // the second time from the cache file
		b.expectAtLedger("not subscribed", gateway.NotSubscribed, strangers...)
		b.expectAtLedger("subscribed", "", external, own, opaque, assigned)
		b.close()
		b.startGateway()
	}
	var published struct{ Items []wire.API }
	require.NoError(t, json.Unmarshal([]byte(b.As("Bearer "+b.credential).Expect(200, "GET", "/gateway/v1/apis", nil).Body), &published))
	assert.Equal(t, []string{"subscription"}, published.Items[0].Requires, "a gateway that does not know the rule would serve the API")

	b.admitToLedger(object{"roles": []string{"boss"}})
	b.expectAtLedger("withdrawn", gateway.NotSubscribed, external, own, opaque)
	b.create("groups", object{"name": "board", "roles": []string{"boss"}})
	b.Await(200, "PATCH", app, object{"owner": b.userID("alice")})
	b.patchUser("alice", object{"groups": []string{"board"}})
	b.expectAtLedger("the owner has the role", "", external, own, opaque)
	b.Await(200, "PATCH", "/admin/v1/groups/board", object{"roles": nil})
	b.expectAtLedger("the owner has lost the role", gateway.NotSubscribed, external, own, opaque)

	b.admitToLedger(onlyShop)
	backup := b.Expect(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
	b.Send("DELETE", app+"/keys/"+text(mapped, "id"), nil)
	b.Await(200, "PATCH", "/admin/v1/clients/assigned", object{"resources": nil})
	b.expectAtLedger("the clients have left", gateway.NotSubscribed, external, assigned)
	b.restoreBackup(backup, "")
	b.expectAtLedger("restored", gateway.NotSubscribed, external)
	b.expectAtLedger("restored and still subscribed", "", ownClient.getLedgerToken())
}

func TestARestoreKeepsANewerSubscriptionRule(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	app := path.Base(b.createApp("Shop"))
	subscribed := b.createMachine("shop", object{"application": app})
	backup := b.Expect(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
	b.admitToLedger(object{"applications": []string{app}})
	b.restoreBackup(backup, "")
	b.expectAtLedger("subscribed", "", subscribed.getLedgerToken())
	b.expectAtLedger("not subscribed", gateway.NotSubscribed, b.partners["acme"].Token("k1", object{"aud": ledger}))
}

func TestAUserTokenMustBeNewerThanTheRoleRule(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	signIn := func() string {
		params, _ := b.authorizeAlice("scope", "openid", "resource", ledger)
		return text(b.redeem(200, params.Get("code")), "access_token")
	}
	unchecked := signIn()
	b.admitToLedger(object{"roles": []string{"boss"}})
	b.expectAtLedger("issued without the role", gateway.RoleUnchecked, unchecked)
	b.patchUser("alice", object{"roles": []string{"boss"}})
	checked := signIn()
	b.Await(200, "PATCH", "/admin/v1/clients/web", object{"access_token_format": "opaque"})
	opaque := signIn()
	b.create("roles", object{"name": "clerk"})
	b.admitToLedger(object{"roles": []string{"boss", "clerk"}})
	b.expectAtLedger("the rule is wider", "", checked, opaque)
	b.admitToLedger(object{"roles": []string{"clerk"}})
	b.expectAtLedger("the role is withdrawn", gateway.RoleUnchecked, checked, opaque)
}

func TestGatewaysEnforceListedButNotAll(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	const at = "/admin/v1/apis/ledger"
	assigned := b.createMachine("assigned", object{"resources": []string{ledger}}).getLedgerToken()
	for word, want := range map[string]gateway.Reason{"listed": gateway.NotSubscribed, "all": ""} {
		b.Await(200, "PATCH", at, object{"audience_access": word})
		assert.Equal(t, word, b.Await(200, "PUT", at, b.expectJSON(200, "GET", at, nil)).Field("audience_access"))
		b.expectAtLedger(word, want, b.partners["acme"].Token("k1", object{"aud": ledger}))
		b.expectAtLedger(word, "", assigned)
	}
}

func TestDefaultAudiencesBypassNoRule(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	onlyBoss := object{"roles": []string{"boss"}}
	for _, access := range []any{"listed", onlyBoss} {
		refusal := b.Expect(400, "PATCH", "/admin/v1/apis/ledger",
			object{"audience": []string{ledger, b.issuer + "/"}, "audience_access": access})
		assert.Equal(t, "audience", refusal.Field("field"), "%v: got %s, want an error about audience", access, refusal.Body)
	}
	b.admitToLedger(onlyBoss)
	b.Await(200, "PATCH", "/admin/v1/tenants/default", object{"default_audience": ledger})
	params, _ := b.authorizeAlice("scope", "openid")
	b.expectAtLedger("no role", "wrong_audience", text(b.redeem(200, params.Get("code")), "access_token"))
}

func TestAnExchangeIssuesOnlyWhatGatewaysAdmit(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	const grant = "urn:ietf:params:oauth:grant-type:token-exchange"
	app := path.Base(b.createApp("Shop"))
	b.admitToLedger(object{"applications": []string{app}})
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
