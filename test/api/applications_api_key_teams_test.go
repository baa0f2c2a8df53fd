package api

import (
	"net/http"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/testokta"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// awaitTenantReceipt returns once the gateways know all earlier changes.
func (s *fixture) awaitTenantReceipt() {
	s.t.Helper()
	require.Equal(s.t, true, s.Expect(200, "GET", "/admin/v1/receipt?timeout="+testwait.Patience.String(), nil).JSON["complete"])
}

// listKnownSecrets returns who has left an application's team, and the names of its API keys and the types of its keys that they
// could know.
func listKnownSecrets(c *Client, app string) (words []string) {
	known, _ := c.Expect(200, "GET", app, nil).JSON["known_secrets"].(object)
	for _, list := range []string{"left", "keys", "api_keys"} {
		items, _ := known[list].([]any)
		for _, item := range items {
			o := item.(object)
			words = append(words, text(o, "username")+text(o, "group")+text(o, "key_type")+text(o, "name"))
		}
	}
	return words
}

func TestOneAPIKeyFollowsAllSubscriptions(t *testing.T) {
	t.Parallel()
	b := newAPIKeyFixture(t)
	for _, name := range []string{"stock", "prices"} {
		b.create("apis", object{"name": name, "context": "/" + name, "sandbox": true, "audience": []string{"urn:" + name}, "operations": []object{
			{"method": "GET", "path": "/*", "scopes": []string{name + ":read"}},
			{"method": "PUT", "path": "/*", "scopes": []string{name + ":write"}},
		}})
	}
	id, key := b.newKey(&b.Client, b.app, object{})
	_, sandboxKey := b.newKey(&b.Client, b.app, object{"key_type": "SANDBOX"})
	expect := func(when string, r core.Request, api string, want core.Reason, scope string) {
		t.Helper()
		b.awaitTenantReceipt()
		b.checkKey(when, keyAt(r, api), want)
		if who, err := b.g.Validate(t.Context(), keyAt(r, api)); err == nil {
			assert.Equal(t, scope, who.Scope, when)
		}
	}
	expect("an open API", key, "orders", "", "")
	expect("an open API without a sandbox", sandboxKey, "orders", core.NoSandbox, "")
	expect("before an approval", key, "stock", core.NotSubscribed, "")
	stock := b.subscribe("stock", object{"application": path.Base(b.app), "key_type": "SANDBOX"})
	expect("approved for the sandbox", key, "stock", core.NotSubscribed, "")
	expect("approved for the sandbox", sandboxKey, "stock", "", "stock:read stock:write")
	b.Await(200, "PATCH", stock, object{"key_type": "PRODUCTION"})
	narrowID, narrow := b.newKey(&b.Client, b.app, object{"apis": []string{"stock"}})
	b.subscribe("prices", object{"application": path.Base(b.app)})
	expect("the first API", key, "stock", "", "stock:read stock:write")
	expect("a later API", key, "prices", "", "prices:read prices:write")
	expect("made for fewer", narrow, "prices", core.WrongAPI, "")
	assert.Len(t, b.Expect(200, "GET", "/admin/v1/api-keys?api=prices", nil).JSON["items"], 2)

	both := object{
		"grant_types": []string{agentExchange}, "scope": "stock:read prices:read", "token_exchange_subjects": []string{"urn:stock", "urn:prices"},
	}
	service := b.createMachine("service", both)
	exchange := func(status int, r core.Request, more ...string) Response {
		more = append(more, "subject_token_type", "urn:keyraft:params:oauth:token-type:api-key")
		return service.Expect(status, "POST", "/oauth2/token", agentExchangeForm(r.APIKey, more...))
	}
	assert.Equal(t, "invalid_target", exchange(400, key).Field("error"), "it could be for either")
	assert.Equal(t, "prices:read", exchange(200, key, "resource", "urn:prices").Field("scope"))
	exchange(400, narrow, "resource", "urn:prices")

	b.Await(201, "POST", "/admin/v1/apis/stock/versions", object{"name": "stock2", "context": "/stock2", "audience": []string{"urn:stock2"}})
	both["token_exchange_subjects"] = []string{"urn:stock", "urn:stock2"}
	ofVersions := b.createMachine("versions", both)
	for api, resource := range map[string][]string{"stock": nil, "stock2": {"resource", "urn:stock2"}} {
		form := agentExchangeForm(narrow.APIKey, append(resource, "subject_token_type", "urn:keyraft:params:oauth:token-type:api-key")...)
		token := ofVersions.Expect(200, "POST", "/oauth2/token", form).Field("access_token")
		b.awaitTenantReceipt()
		assert.Empty(t, b.reason(core.Request{Token: token, API: api, Method: "GET", URL: "/" + api + "/1"}), api)
	}
	b.Await(204, "DELETE", "/admin/v1/apis/stock2", nil)

	b.Await(200, "PATCH", stock, object{"scopes": []string{"stock:read"}})
	expect("narrowed", key, "stock", "", "stock:read")
	b.Await(200, "PATCH", stock, object{"state": "blocked"})
	expect("blocked", key, "stock", core.SubscriptionBlocked, "")
	expect("blocked elsewhere", key, "prices", "", "prices:read prices:write")
	exchange(400, key, "resource", "urn:stock")
	assert.Equal(t, "active", b.Expect(200, "GET", b.app+"/api-keys/"+id, nil).Field("state"))
	replaced := b.Expect(200, "POST", b.app+"/api-keys/"+narrowID+"/regenerate", nil)
	assert.Equal(t, "apis", replaced.Field("suspended_by"))
	b.Await(200, "PATCH", stock, object{"state": "active"})
	expect("unblocked", key, "stock", "", "stock:read")
	expect("replaced during the block", core.Request{APIKey: replaced.Field("key")}, "stock", "", "stock:read")

	token := exchange(200, key, "resource", "urn:prices").Field("access_token")
	b.Await(204, "DELETE", "/admin/v1/apis/prices", nil)
	expect("deleted", key, "prices", core.APIDisabled, "")
	b.Await(204, "DELETE", "/admin/v1/apis/prices?purge=true", nil)
	expect("purged", key, "prices", core.UnknownAPI, "")
	assert.True(t, b.isRevoked(token))
}

func TestATeamsAPIKeysGoOnWhenSomebodyLeaves(t *testing.T) {
	t.Parallel()
	type team struct {
		teamFixture
		app, owner, member string
	}
	for name, c := range map[string]struct {
		leave func(team)
		who   string
	}{
		"the owner is disabled":     {func(b team) { b.patch("users/"+b.owner, 200, `{"enabled":false}`) }, "olga"},
		"the owner is deleted":      {func(b team) { b.Await(204, "DELETE", "/admin/v1/users/"+b.owner, nil) }, "olga"},
		"the owner hands it over":   {func(b team) { b.Await(200, "PATCH", b.app, object{"owner": b.member}) }, "olga"},
		"a member is disabled":      {func(b team) { b.patch("users/"+b.member, 200, `{"enabled":false}`) }, "mia"},
		"a member leaves the group": {func(b team) { b.patch("users/"+b.member, 200, `{"groups":[]}`) }, "mia"},
		"a group is taken off":      {func(b team) { b.Await(200, "PATCH", b.app, object{"groups": []string{"team"}}) }, "temps"},
		"a group is deleted":        {func(b team) { b.Await(204, "DELETE", "/admin/v1/groups/temps", nil) }, "temps"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := team{teamFixture: newTeamFixture(t)}
			b.create("groups", object{"name": "temps"})
			owner, ownerID := b.addBoss("olga")
			member, memberID := b.addBoss("mia", "temps")
			colleague, _ := b.addBoss("carl", "team")
			b.app = b.createApp("Till", object{"owner": ownerID, "groups": []string{"team", "temps"}})
			b.owner = ownerID
			b.member = memberID
			client := colleague.Await(201, "POST", b.app+"/keys", keyRequest("resident", "PRODUCTION")).Field("id")
			ownersID, owners := b.newKey(owner, b.app, object{"name": "nightly"})
			membersID, members := b.newKey(member, b.app, object{"name": "till"})
			assert.Empty(t, listKnownSecrets(colleague, b.app))

			c.leave(b)
			b.clock.putForward(time.Millisecond) // a secret from the very millisecond of a departure counts as known
			b.awaitTenantReceipt()
			b.checkKey("the owner's", owners, "")
			b.checkKey("the member's", members, "")
			_, fresh := b.newKey(colleague, b.app, object{"name": "fresh"})
			b.checkKey("a new one", fresh, "")
			assert.ElementsMatch(t, []string{c.who, "PRODUCTION", "nightly", "till"}, listKnownSecrets(colleague, b.app))

			colleague.Expect(200, "POST", b.app+"/api-keys/"+ownersID+"/regenerate", nil)
			colleague.Expect(204, "DELETE", b.app+"/api-keys/"+membersID, nil)
			assert.Equal(t, []string{c.who, "PRODUCTION"}, listKnownSecrets(colleague, b.app))
			colleague.Expect(200, "POST", b.app+"/keys/"+client+"/regenerate-secret", object{})
			assert.Empty(t, listKnownSecrets(colleague, b.app))
		})
	}
}

func TestWhoIsStillInTheTeamHasNotLeft(t *testing.T) {
	t.Parallel()
	b := newTeamFixture(t)
	_, ownerID := b.addBoss("olga", "team")
	_, memberID := b.addBoss("mia", "team")
	app := b.createApp("Till", object{"owner": ownerID, "groups": []string{"team"}})
	b.addOkta("corp", testokta.Start(t).URL)
	key := b.Await(201, "POST", app+"/keys", keyRequest("corp", "PRODUCTION")).Field("id")
	b.patch("users/"+ownerID, 200, `{"groups":[]}`)
	assert.Empty(t, listKnownSecrets(&b.Client, app), "she still owns it")
	b.patch("users/"+memberID, 200, `{"enabled":false}`)
	assert.Equal(t, []string{"mia", "PRODUCTION"}, listKnownSecrets(&b.Client, app))
	b.patch("users/"+memberID, 200, `{"enabled":true}`)
	assert.Empty(t, listKnownSecrets(&b.Client, app), "she is back")
	b.patch("users/"+memberID, 200, `{"groups":[]}`)
	assert.NotEmpty(t, listKnownSecrets(&b.Client, app))
	b.Await(200, "POST", app+"/keys/"+key+"/regenerate-secret", object{})
	assert.Empty(t, listKnownSecrets(&b.Client, app), "the other server has a new secret")
}

func TestAPauseSuspendsAnAPIKey(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	grant, _ := f.loginAtCorp(nil)
	owner := subjectOf(t, grant)
	app := f.createApp("Shop", object{"owner": owner})
	made := f.Await(201, "POST", app+"/api-keys", object{})
	key := keyAt(core.Request{APIKey: made.Field("key")}, "orders")
	for _, pause := range []struct{ path, off, on, why string }{
		{"/admin/v1/" + corpProvider, `{"enabled":false}`, `{"enabled":true}`, "owner"},
		{"/admin/v1/users/" + owner, `{"enabled":false}`, `{"enabled":true}`, "owner"},
		{app, `{"enabled":false}`, `{"enabled":true}`, "application"},
		{"/admin/v1/tenants/default", `{"grant_types":["authorization_code"]}`, `{"grant_types":null}`, "tenant"},
	} {
		f.Await(200, "PATCH", pause.path, pause.off)
		f.awaitTenantReceipt()
		assert.Equal(t, core.APIKeySuspended, f.reason(key), pause.path)
		shown := f.Expect(200, "GET", app+"/api-keys/"+made.Field("id"), nil)
		assert.Equal(t, "suspended "+pause.why, shown.Field("state")+" "+shown.Field("suspended_by"), pause.path)

		f.Await(200, "PATCH", pause.path, pause.on)
		f.awaitTenantReceipt()
		assert.Empty(t, f.reason(key), pause.path)
		f.close()
		f.startGateway()
		f.awaitReason("", key)
	}
}

func TestATeamGetsOneMailWhenSomebodyLeaves(t *testing.T) {
	testsuite.Join(t, "mail")
	t.Parallel()
	smtp := testpeer.StartSMTP(t)
	flags := smtpFlags(smtp)
	flags["issuer"] = namedIssuer
	s := &mailFixture{newFixtureWith(t, flags, http.DefaultClient), smtp}
	s.create("groups", object{"name": "team"})
	owner, leaver := s.addUser("olga", object{}), s.addUser("mia", object{"groups": []string{"team"}})
	s.addUser("carl", object{"groups": []string{"team"}})
	s.addUser("stranger", object{})
	var apps []string
	for _, name := range []string{"Till", "Shop", "Without secrets"} {
		apps = append(apps, s.createApp(name, object{"owner": path.Base(owner), "groups": []string{"team"}}))
	}
	s.Await(201, "POST", apps[0]+"/api-keys", object{})
	s.Await(201, "POST", apps[1]+"/keys", keyRequest("resident", "PRODUCTION"))

	s.patch(leaver, 200, `{"groups":[]}`)
	for _, to := range []string{"olga@example.com", "carl@example.com"} {
		m := smtp.Next(t, to)
		assert.Contains(t, m.Subject, "left your team")
		for i, app := range apps {
			assert.Equal(t, i < 2, strings.Contains(m.Body, s.issuer+"/portal/applications/"+path.Base(app)), "%s in %s", app, m.Body)
		}
	}
	s.patch(owner, 200, `{"enabled":false}`)
	assert.Contains(t, smtp.Next(t, "carl@example.com").Subject, "left your team")
	s.expectNoMail("olga@example.com", "carl@example.com", "mia@example.com", "stranger@example.com")
}

func TestABlockedSubscriptionGivesAnAPIKeyNoScopeAtAnotherAPI(t *testing.T) {
	t.Parallel()
	b := newAPIKeyFixture(t)
	b.create("scopes", object{"name": "read"})
	for _, name := range []string{"ledger", "vault"} {
		b.create("apis", object{"name": name, "subscription": "open", "operations": []object{{"path": "/*", "scopes": []string{"read"}}}})
	}
	vault := b.subscribe("vault", object{"application": path.Base(b.app)})
	_, key := b.newKey(&b.Client, b.app, object{})
	b.awaitTenantReceipt()
	b.checkKey("subscribed", keyAt(key, "ledger"), "")
	b.Await(200, "PATCH", vault, object{"state": "blocked"})
	b.awaitTenantReceipt()
	b.checkKey("blocked", keyAt(key, "ledger"), core.InsufficientScope)
}
