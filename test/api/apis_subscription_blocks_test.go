package api

import (
	"fmt"
	"path"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testokta"
)

// linkOwnClient lets somebody make a new client of Keyraft a key of the application. It returns the client and the key's path.
func (b *gatewayFixture) linkOwnClient(by *Client, app, id, keyType string) (*Client, string) {
	b.t.Helper()
	secret := text(b.create("clients", object{"client_id": id}), "client_secret")
	link := object{"key_type": keyType, "consumer_key": id, "consumer_secret": secret}
	return b.AsClient(id, secret), app + "/keys/" + by.Await(201, "POST", app+"/map-keys", link).Field("id")
}

func (b *gatewayFixture) blockAtLedger(app string) string {
	b.t.Helper()
	return b.subscribe("ledger", object{"application": path.Base(app), "state": "blocked"})
}

func (c *Client) expectBlockAtLedger(what string) {
	c.t.Helper()
	refusal := c.Send("POST", "/oauth2/token", newForm("grant_type", "client_credentials", "resource", ledger))
	assert.Contains(c.t, refusal.Body, "is blocked", what)
}

func TestABlockStaysWithAClientThatLeavesItsApplication(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	for way, leave := range map[string]func(app, key, backup string){
		"unlinked": func(_, key, _ string) { b.Await(204, "DELETE", key, nil) },
		"deleted":  func(app, _, _ string) { b.Await(204, "DELETE", app, nil) },
		"restored": func(_, _, backup string) { b.restoreBackup(backup, "") },
	} {
		backup := b.takeBackup()
		app := b.createApp(way)
		key := b.linkAtAcme(app, "PRODUCTION", way)
		b.blockAtLedger(app)
		leave(app, key, backup)
		later := b.partners["acme"].Token("k1", object{"aud": ledger, "azp": way, "iat": b.node.LocalView().Clock()/1000 + 5})
		b.expectAtLedger(way, core.SubscriptionBlocked, later)
	}
	app := b.createApp("Shop")
	assigned := b.createMachine("assigned", object{"application": path.Base(app)})
	b.blockAtLedger(app)
	b.Await(204, "DELETE", app, nil)
	assigned.expectBlockAtLedger("a client without a key")
}

func TestABlockHoldsWhenASuspendedApplicationIsSharedAgain(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	acme, developer := b.createTenant("acme"), b.createDeveloper()
	acme.createOpenAPI(object{"name": "ledger", "subscription": "open"})
	app := developer.createApp("Shop")
	b.linkOwnClient(developer, app, "till", "PRODUCTION")
	b.Await(200, "PATCH", app, object{"tenants": []string{"acme"}})
	acme.subscribe("ledger", object{"application": path.Base(app), "state": "blocked"})
	for _, change := range []object{{"tenants": []string{}}, {"enabled": false}, {"tenants": []string{"acme"}}} {
		b.Await(200, "PATCH", app, change)
	}
	assert.Contains(t, acme.Await(200, "GET", "/admin/v1/subscriptions?state=blocked", nil).Body, `"client_id":"till"`)
	b.Await(204, "DELETE", app, nil)
	assert.Contains(t, acme.Await(200, "GET", "/admin/v1/subscriptions?state=blocked", nil).Body, path.Base(app), "it may be restored")
}

func TestAClientInTheMiddleOfAChainGetsRoundNoLimit(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	exchanger := func(id, next string) string {
		return text(b.create("clients", object{
			"client_id": id, "grant_types": []string{agentExchange}, "resources": []string{next}, "token_exchange_audiences": []string{next},
			"token_exchange_subjects": []string{"https://" + id + ".example"},
		}), "client_secret")
	}
	middleSecret := exchanger("middle", "https://last.example")
	middle, last := b.AsClient("middle", middleSecret), b.AsClient("last", exchanger("last", ledger))
	exchange := func(status int, by *Client, token, resource string) Response {
		return by.Await(status, "POST", "/oauth2/token", newForm("grant_type", agentExchange, "subject_token", token,
			"subject_token_type", "urn:ietf:params:oauth:token-type:access_token", "resource", resource))
	}
	first := b.createMachine("first", object{"default_audience": "https://middle.example"}).
		Await(200, "POST", "/oauth2/token", newForm("grant_type", "client_credentials")).Field("access_token")
	second := exchange(200, middle, first, "https://last.example").Field("access_token")
	third := exchange(200, last, second, ledger).Field("access_token")
	block := b.subscribe("ledger", object{"client_id": "middle", "state": "blocked"})
	assert.True(t, b.isRevoked(third))
	assert.Contains(t, exchange(400, last, second, ledger).Body, "is blocked")

	b.Await(204, "DELETE", block, nil)
	link := object{"key_type": "SANDBOX", "consumer_key": "middle", "consumer_secret": middleSecret}
	b.Await(201, "POST", b.createApp("Shop")+"/map-keys", link)
	assert.Contains(t, exchange(400, last, second, ledger).Body, "sandbox key")
}

func TestAStaleKeyLeavesANewClientOfItsIDInItsApplication(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	_, key := b.linkOwnClient(&b.Client, b.createApp("Shop"), "till", "PRODUCTION")
	b.Await(204, "DELETE", "/admin/v1/clients/till", nil)
	other := path.Base(b.createApp("Other"))
	b.create("clients", object{"client_id": "till", "application": other})
	b.Await(204, "DELETE", key, nil)
	assert.Equal(t, other, b.Expect(200, "GET", "/admin/v1/clients/till", nil).Field("application"))
}

func TestSuspendingAnApplicationLiftsNoLimitOfALinkedClient(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	developer := b.createDeveloper()
	early, late := developer.createApp("Early"), developer.createApp("Late")
	blockedBefore, _ := b.linkOwnClient(developer, early, "early", "PRODUCTION")
	blockedAfter, _ := b.linkOwnClient(developer, late, "late", "PRODUCTION")
	sandbox, _ := b.linkOwnClient(developer, late, "sandbox", "SANDBOX")
	earlyBlock := b.blockAtLedger(early)
	for _, app := range []string{early, late} {
		b.Await(200, "PATCH", app, object{"enabled": false})
	}
	blockedBefore.expectBlockAtLedger("blocked, then suspended")
	refusal := sandbox.Send("POST", "/oauth2/token", newForm("grant_type", "client_credentials", "resource", ledger))
	assert.Contains(t, refusal.Body, "has no sandbox")
	blockedAfter.getLedgerToken()
	lateBlock := b.blockAtLedger(late)
	blockedAfter.expectBlockAtLedger("suspended, then blocked")

	b.Await(200, "PATCH", lateBlock, object{"state": "active"})
	blockedAfter.getLedgerToken()
	b.subscribe("ledger", object{"client_id": "late", "state": "blocked"})
	blockedAfter.expectBlockAtLedger("by its own ID")
	b.Await(200, "PATCH", early, object{"enabled": true})
	assert.NotContains(t, b.Await(200, "GET", "/admin/v1/subscriptions", nil).Body, `"client_id":"early"`, "its application's block is enough")
	blockedBefore.expectBlockAtLedger("resumed")
	b.Await(200, "PATCH", earlyBlock, object{"state": "active"})
	blockedBefore.getLedgerToken()
}

func TestARestoreLiftsNoBlockThatADeletionHasTaken(t *testing.T) {
	t.Parallel()
	for way, restore := range map[string]func(b *gatewayFixture, backup string){
		"whole":        func(b *gatewayFixture, backup string) { b.restoreBackup(backup, "") },
		"from the bin": func(b *gatewayFixture, _ string) { b.undelete("/admin/v1/apis/ledger") },
	} {
		b := newLedgerFixture(t)
		app := b.createApp("Shop")
		stays, _ := b.linkOwnClient(&b.Client, app, "stays", "PRODUCTION")
		key := b.linkAtAcme(app, "PRODUCTION", "leaves")
		backup := b.takeBackup()
		b.blockAtLedger(app)
		b.Await(204, "DELETE", "/admin/v1/apis/ledger", nil)
		b.Await(204, "DELETE", key, nil)
		restore(b, backup)
		b.patch("apis/ledger", 200, `{"enabled":true}`)
		stays.expectBlockAtLedger(way)
		b.expectAtLedger(way, core.SubscriptionBlocked, b.getAcmeToken("leaves"))
		assert.NotContains(t, b.Await(200, "GET", "/admin/v1/subscriptions", nil).Body, `"client_id":"stays"`, way)
	}
}

func TestARestoreKeepsTheLinksOfADisabledApplication(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	stopped := b.createApp("Stopped")
	secret := text(b.create("clients", object{"client_id": "linked"}), "client_secret")
	backup := b.takeBackup()
	b.Await(201, "POST", stopped+"/map-keys", object{"key_type": "PRODUCTION", "consumer_key": "linked", "consumer_secret": secret})
	for client, at := range map[string]string{"in-older": stopped, "in-newer": b.createApp("Newer")} {
		b.linkAtAcme(at, "PRODUCTION", client)
		b.Await(200, "PATCH", at, object{"enabled": false})
	}
	b.restoreBackup(backup, "")
	refusal := b.AsClient("linked", secret).Send("POST", "/oauth2/token", newForm("grant_type", "client_credentials"))
	assert.Empty(t, refusal.Field("access_token"))
	for _, client := range []string{"in-older", "in-newer"} {
		later := b.partners["acme"].Token("k1", object{"aud": ledger, "azp": client, "iat": b.node.LocalView().Clock()/1000 + 5})
		b.expectAtLedger(client, core.Revoked, later)
	}
}

func TestABlockCountsForWhatIsIssuedForAnotherServersToken(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"token_type": "both", "alias": "sts"})
	f.createOpenAPI(object{"name": "ledger", "audience": ledger, "subscription": "open"})
	const bearer = "urn:ietf:params:oauth:grant-type:jwt-bearer"
	gate := f.createMachine("gate", object{
		"grant_types": []string{agentExchange, bearer}, "resources": []string{ledger}, "token_exchange_audiences": []string{ledger},
		"skip_consent": true,
	})
	subject := f.jwt(object{"azp": nil, "scp": nil, "aud": []string{"sts", "other"}})
	unnamed := agentExchangeForm(subject, "subject_token_type", agentJWT, "resource", ledger)
	exchanged := gate.Await(200, "POST", "/oauth2/token", unnamed).Field("access_token")
	f.subscribe("ledger", object{"client_id": "shop", "key_manager": "world", "state": "blocked"})
	assert.Contains(t, gate.Expect(400, "POST", "/oauth2/token", unnamed).Body, "is blocked")
	f.awaitReason(core.SubscriptionBlocked, core.Request{Token: exchanged, API: "ledger"})

	f.create("trusted-issuers", object{"issuer": f.world.URL, "jwks_uri": f.world.URL + "/jwks", "map_to_user": true, "token_exchange": true})
	of := func(client any) string {
		return f.jwt(object{"sub": "alice", "azp": client, "aud": f.issuer, "scp": nil})
	}
	for client, status := range map[any]int{"shop": 400, "till": 200, nil: 200} {
		gate.Expect(status, "POST", "/oauth2/token", newForm("grant_type", bearer, "assertion", of(client), "resource", ledger))
	}
	exchangeAfter := func(client string, more ...string) string {
		first := gate.Await(200, "POST", "/oauth2/token", newForm("grant_type", bearer, "assertion", of(client))).Field("access_token")
		more = append(more, "grant_type", agentExchange, "subject_token", first, "resource", ledger,
			"subject_token_type", "urn:ietf:params:oauth:token-type:access_token")
		return gate.Send("POST", "/oauth2/token", newForm(more...)).Body
	}
	assert.Contains(t, exchangeAfter("till"), "access_token")
	assert.Contains(t, exchangeAfter("shop"), "is blocked")
	assert.Contains(t, exchangeAfter("till", "actor_token", of("shop"), "actor_token_type", agentJWT), "is blocked")
}

func TestABlockCountsForAClientAssertionFromAnotherServer(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	f.createOpenAPI(object{"name": "ledger", "audience": ledger, "subscription": "open"})
	f.subscribe("ledger", object{"client_id": "shop", "key_manager": "world", "state": "blocked"})
	f.createMachine("job", object{"resources": []string{ledger}})
	f.create("trusted-issuers", object{
		"issuer": f.world.URL, "jwks_uri": f.world.URL + "/jwks", "client_id": "job", "bound_claims": object{"sub": []string{"job"}},
	})
	for client, want := range map[string]string{"shop": "is blocked", "till": "access_token"} {
		assertion := f.jwt(object{"sub": "job", "azp": client, "aud": f.issuer, "scp": nil})
		form := newForm("grant_type", "client_credentials", "resource", ledger, "client_assertion", assertion,
			"client_assertion_type", oauth.ClientAssertionJWT)
		assert.Contains(t, f.As("").Send("POST", "/oauth2/token", form).Body, want)
	}
}

func TestNothingIsIssuedForAnAccessTokenThatNamesNoClient(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	f.createOpenAPI(object{"name": "ledger", "audience": ledger, "subscription": "open"})
	f.createMachine("job", object{"resources": []string{ledger}})
	f.create("trusted-issuers", object{
		"issuer": f.world.URL, "jwks_uri": f.world.URL + "/jwks", "client_id": "job", "bound_claims": object{"sub": []string{"job"}},
	})
	form := newForm("grant_type", "client_credentials", "resource", ledger, "client_assertion_type", oauth.ClientAssertionJWT,
		"client_assertion", f.jwt(object{"sub": "job", "azp": nil, "aud": f.issuer, "scope": "read"}))
	assert.Contains(t, f.As("").Expect(401, "POST", "/oauth2/token", form).Body, "invalid_client")
}

func TestADeveloperCannotReleaseAClientThatAnAdministratorHasPlaced(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	developer := b.createDeveloper()
	linked, assigned, own := developer.createApp("Linked"), developer.createApp("Assigned"), developer.createApp("Own")
	_, key := b.linkOwnClient(&b.Client, linked, "linked", "PRODUCTION")
	secret := text(b.create("clients", object{"client_id": "assigned", "application": path.Base(assigned)}), "client_secret")
	developer.Expect(403, "POST", assigned+"/map-keys", object{"key_type": "SANDBOX", "consumer_key": "assigned", "consumer_secret": secret})
	for _, at := range []string{key, linked, assigned} {
		assert.Contains(t, developer.Expect(403, "DELETE", at, nil).Body, "ask one to take it out")
	}
	developer.Await(201, "POST", own+"/keys", keyRequest("resident", "PRODUCTION"))
	b.linkOwnClient(developer, own, "hers", "SANDBOX")
	assert.Contains(t, b.Expect(400, "PUT", "/admin/v1/clients/hers", object{"client_name": "Hers"}).Body, "is a key of the application")
	developer.Await(204, "DELETE", own, nil)
}

func TestABlockEndsTheTokensFromBeforeALink(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	secret := text(b.create("clients", object{"client_id": "shop"}), "client_secret")
	token, app := b.AsClient("shop", secret).getLedgerToken(), b.createApp("Shop")
	b.Await(201, "POST", app+"/map-keys", object{"key_type": "PRODUCTION", "consumer_key": "shop", "consumer_secret": secret})
	assert.False(t, b.isRevoked(token))
	assigned := b.createMachine("assigned", nil).getLedgerToken()
	b.patch("clients/assigned", 200, `{"application":"`+path.Base(app)+`"}`)
	late := b.createMachine("late", nil).getLedgerToken()
	b.blockAtLedger(app)
	assert.True(t, b.isRevoked(token))
	assert.True(t, b.isRevoked(assigned))
	assert.False(t, b.isRevoked(late))
	b.patch("clients/late", 200, `{"application":"`+path.Base(app)+`"}`)
	assert.True(t, b.isRevoked(late))
}

func TestAnAPIComesBackWithTheBlockOfAClientWhoseApplicationHasGoneSince(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	app := b.createApp("Shop")
	client := b.createMachine("till", object{"application": path.Base(app)})
	b.blockAtLedger(app)
	b.Await(204, "DELETE", "/admin/v1/apis/ledger", nil)
	b.Await(204, "DELETE", app, nil)
	b.undelete("/admin/v1/apis/ledger")
	client.expectBlockAtLedger("assigned")
}

func TestDeletingAnAPIEndsItsSubscribersTokens(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	shop := b.createMachine("shop", nil)
	b.subscribe("ledger", object{"client_id": "shop"})
	token := shop.getLedgerToken()
	b.Await(204, "DELETE", "/admin/v1/apis/ledger", nil)
	assert.True(t, b.isRevoked(token))
}

func TestATokenThatNamesNoClientEscapesNoBlock(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.expectAtLedger("no client", core.Malformed, b.partners["acme"].Token("k1", object{"aud": ledger, "azp": nil}))
}

func TestASandboxTokenSaysSo(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.patch("apis/ledger", 200, `{"sandbox":true}`)
	app := b.createApp("Shop")
	for keyType, want := range map[string]any{"SANDBOX": "SANDBOX", "PRODUCTION": nil} {
		client, _ := b.linkOwnClient(&b.Client, app, "shop-"+keyType, keyType)
		for _, format := range []string{"jwt", "opaque"} {
			b.patch("clients/shop-"+keyType, 200, `{"access_token_format":"`+format+`"}`)
			for _, token := range []string{client.getLedgerToken(), client.askOwnToken()} {
				answer := client.Expect(200, "POST", "/oauth2/introspect", newForm("token", token)).JSON
				assert.Equal(t, []any{true, want}, []any{answer["active"], answer["key_type"]}, "%s %s", keyType, format)
			}
		}
	}
}

func TestOnlyADecisionFreesASubscriptionFromItsRole(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.patch("apis/ledger", 200, `{"subscription":"self_service","subscription_role":"boss","sandbox":true}`)
	ann := text(b.create("users", object{"username": "ann"}), "id")
	for i, step := range []struct{ patch, want string }{
		{`{}`, "requested"}, {`{"key_type":"SANDBOX"}`, "requested"}, {`{"state":"active"}`, "active"},
	} {
		b.patch("users/"+ann, 200, `{"roles":["boss"]}`)
		app := b.createApp(fmt.Sprint("Shop ", i), object{"owner": ann})
		id := b.Send("POST", subscriptions, object{"api": "ledger", "application": path.Base(app)}).Field("id")
		b.patch("subscriptions/"+id, 200, step.patch)
		b.patch("users/"+ann, 200, `{"roles":[]}`)
		assert.Equal(t, step.want, b.Expect(200, "GET", "/admin/v1/subscriptions/"+id, nil).Field("state"), step.patch)
	}
}

func TestAnAPIDeveloperOpensNoScopeOfAnother(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("users", object{"username": "ann", "password": phrase, "roles": []string{"api-developer"}})
	s.patch("tenants/default", 200, `{"grant_types":["password","client_credentials"],"refuse_unknown_scopes":true}`)
	tool := s.createMachine("tool", object{"grant_types": []string{"password"}, "scope": "keyraft:apis", "skip_consent": true})
	ann := s.As("Bearer " + passwordGrant(tool, "ann", "keyraft:apis").Field("access_token"))
	s.create("scopes", object{"name": "pay"})
	s.createMachine("bank", object{"scope": "pay"})
	s.Await(204, "DELETE", "/admin/v1/scopes/pay", nil)
	ann.Expect(201, "POST", "/admin/v1/apis", object{"name": "notes"})
	ann.Expect(201, "POST", "/admin/v1/scopes", object{"name": "pay", "api": "notes"})
	assert.Empty(t, s.Expect(200, "GET", "/admin/v1/clients/bank", nil).Field("scope"), "hers is not the one that it had")

	ann.Expect(201, "POST", "/admin/v1/scopes", object{"name": "hers", "api": "notes"})
	s.patch("clients/bank", 200, `{"scope":"hers"}`)
	ann.Await(204, "DELETE", "/admin/v1/scopes/hers", nil)
	ann.Expect(201, "POST", "/admin/v1/scopes", object{"name": "hers", "api": "notes", "assigned_only": true})
	s.create("scopes", object{"name": "salary"})
	s.patch("scopes/hers", 200, `{"includes":["salary"]}`)
	ann.Expect(403, "PATCH", "/admin/v1/scopes/hers", `{"assigned_only":false}`)
}

func TestAnAPIDeveloperCannotOpenAnothersAPI(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	kim := b.createAPIDeveloper("kim")
	b.create("scopes", object{"name": "pay", "roles": []string{"boss"}})
	b.patch("apis/ledger", 200, `{"operations":[{"path":"/*","scopes":["pay"]}]}`)
	kim.Await(201, "POST", "/admin/v1/apis", object{"name": "till"})
	b.patch("scopes/pay", 200, `{"api":"till"}`)
	kim.Expect(403, "PATCH", "/admin/v1/scopes/pay", object{"roles": []string{}})
	kim.Expect(200, "PATCH", "/admin/v1/scopes/pay", object{"description": "Pays"})
	kim.Await(201, "POST", "/admin/v1/scopes", object{"name": "manage", "api": "till", "roles": []string{"boss"}})
	b.patch("scopes/manage", 200, `{"includes":["pay"]}`)
	kim.Expect(403, "PATCH", "/admin/v1/scopes/manage", object{"roles": []string{}})

	b.patch("scopes/manage", 200, `{"includes":[]}`)
	b.patch("apis/ledger", 200, `{"key_managers":["acme"]}`)
	assert.Contains(t, b.Expect(409, "DELETE", "/admin/v1/scopes/pay", nil).Body, "ledger")

	b.Await(204, "DELETE", "/admin/v1/apis/ledger", nil)
	assert.Contains(t, kim.Expect(403, "PATCH", "/admin/v1/scopes/pay", object{"roles": []string{}}).Body, "the deleted API ledger")
	kim.Expect(403, "DELETE", "/admin/v1/scopes/pay", nil)
	for _, api := range []object{{"name": "ledger"}, {"name": "LEDGER"}, {"name": "books", "audience": []string{ledger}}} {
		assert.Contains(t, kim.Expect(403, "POST", "/admin/v1/apis", api).Body, "the deleted API ledger")
	}
	for range 2 {
		kim.Await(201, "POST", "/admin/v1/apis", object{"name": "hers"})
		kim.Await(204, "DELETE", "/admin/v1/apis/hers", nil)
	}
}

func TestAMembersKeyWithoutScopesHasNoRestrictedOnes(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	other := testokta.Start(t)
	b.addOkta("corp", other.URL)
	b.create("scopes", object{"name": "pay", "roles": []string{"boss"}})
	b.create("scopes", object{"name": "audit", "assigned_only": true})
	b.createOpenAPI(object{"name": "bank", "subscription": "open", "operations": []object{{"path": "/*", "scopes": []string{"pay"}}}})
	b.create("groups", object{"name": "team"})
	b.create("users", object{"username": "ann", "password": phrase, "roles": []string{"developer"}, "groups": []string{"team"}})
	b.patch("tenants/default", 200, `{"grant_types":["password","client_credentials","authorization_code"]}`)
	tool := b.createMachine("tool", object{"grant_types": []string{"password"}, "scope": "keyraft:applications", "skip_consent": true})
	member := b.As("Bearer " + passwordGrant(tool, "ann", "keyraft:applications").Field("access_token"))
	app := b.createApp("Shop", object{"groups": []string{"team"}})
	rowOf := func(key Response) *state.Subscriber {
		v := b.node.LocalView()
		m := v.KeyManager("default", "corp")
		row, err := v.Subscriber(state.ClientRef{Tenant: "default", KeyManager: m.GetId(), ID: key.Field("consumer_key")})
		require.NoError(t, err)
		return row
	}
	ids := map[string]string{}
	withheldFrom := func(by *Client, keyType string) []string {
		key := by.Await(201, "POST", app+"/keys", keyRequest("corp", keyType))
		ids[keyType] = key.Field("id")
		return rowOf(key).GetWithheld()
	}
	assert.ElementsMatch(t, []string{"audit", "pay"}, withheldFrom(member, "PRODUCTION"))
	assert.Empty(t, withheldFrom(&b.Client, "SANDBOX"))
	edited := b.Await(200, "PUT", app+"/keys/"+ids["PRODUCTION"], object{"redirect_uris": []string{callback}})
	assert.ElementsMatch(t, []string{"audit", "pay"}, rowOf(edited).GetWithheld(), "after an administrator's edit")
	hers := b.createApp("Till", object{"owner": b.userID("ann")})
	assert.Contains(t, rowOf(b.Await(201, "POST", hers+"/keys", keyRequest("corp", "PRODUCTION"))).GetWithheld(), "audit")

	forUsers := object{"grant_types": []string{"authorization_code"}, "redirect_uris": []string{callback}, "scopes": []string{"pay"}}
	row := rowOf(member.Await(200, "PUT", app+"/keys/"+ids["PRODUCTION"], forUsers))
	assert.Equal(t, []string{"pay"}, row.GetForUsers(), "her earlier tokens have no user")
}

func TestAClientGetsItsOwnSubscriptionBackAfterItsApplicationsBlock(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.closeLedger()
	developer := b.createDeveloper()
	for way, isResumed := range map[string]bool{"suspended": false, "resumed": true} {
		app, secret := developer.createApp(way), text(b.create("clients", object{"client_id": way}), "client_secret")
		b.subscribe("ledger", object{"client_id": way})
		developer.Await(201, "POST", app+"/map-keys", object{"key_type": "PRODUCTION", "consumer_key": way, "consumer_secret": secret})
		block := b.blockAtLedger(app)
		b.Await(200, "PATCH", app, object{"enabled": false})
		b.Await(200, "PATCH", app, object{"enabled": isResumed})
		b.AsClient(way, secret).expectBlockAtLedger(way)
		b.Await(204, "DELETE", block, nil)
		got := b.AsClient(way, secret).Expect(200, "POST", "/oauth2/token", newForm("grant_type", "client_credentials", "resource", ledger))
		b.expectAtLedger(way, "", got.Field("access_token"))
	}
}

func TestAnAPIDeveloperTakesNothingThatAnotherAPIHasLeft(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	kim := b.createAPIDeveloper("kim")
	b.create("apis", object{"name": "pay", "context": "/pay/{version}", "version": "v1", "audience": []string{"urn:pay"}})
	b.patch("apis/pay", 200, `{"version":"v2","audience":["urn:payments"]}`)
	kim.Expect(403, "POST", "/admin/v1/apis", object{"name": "hers", "context": "/pay/v1/x"})
	b.create("apis", object{"name": "bills", "context": "/bills"})
	kim.Expect(403, "POST", "/admin/v1/apis", object{"name": "hers", "context": "/b%C4%B1lls"}) // in capitals, ı is I
	kim.Expect(403, "POST", "/admin/v1/apis", object{"name": "hers", "audience": []string{"urn:pay"}})

	b.patch("apis/pay", 200, `{"owner":"`+b.userID("kim")+`"}`)
	kim.Expect(200, "PATCH", "/admin/v1/apis/pay", object{"audience": []string{"urn:pay"}})
}
