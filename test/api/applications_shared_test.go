package api

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testokta"
)

// tokenForKey requests an access token with an application key.
func (c *Client) tokenForKey(key map[string]any) (int, string) {
	c.t.Helper()
	status, got := c.postWithKey("/oauth2/token", key, newForm("grant_type", "client_credentials"))
	return status, text(got, "access_token")
}

// createTenant creates a tenant and returns a client for its administrator.
func (c *Client) createTenant(id string) *Client {
	c.t.Helper()
	c.expectJSON(201, "POST", "/admin/v1/tenants", map[string]any{"id": id})
	adminToken := c.expectJSON(201, "POST", "/admin/v1/tenants/"+id+"/admin-tokens", map[string]any{"name": "test"})
	tenantAdmin := c.forTenant(id)
	tenantAdmin.Auth = "Bearer " + text(adminToken, "token")
	return tenantAdmin
}

// TestSharedApplicationUsesOneKeyInSeveralTenants uses one consumer key in several tenants, each of which signs its own
// tokens. Each tenant can end its share, and the owner can end all shares.
func TestSharedApplicationUsesOneKeyInSeveralTenants(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	owner, stranger := root.createTenant("owner"), root.createTenant("stranger")
	acme, beta := root.createTenant("acme"), root.createTenant("beta")
	app := owner.createApp("Orders", map[string]any{"tenants": []string{"acme", "beta"}})
	key := owner.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	status, _ := acme.tokenForKey(key)
	assert.Equal(t, 401, status, "a client that acme has not accepted")
	stranger.expectJSON(404, "POST", app+"/accept", nil)
	stranger.expectJSON(404, "GET", app, nil)
	for _, d := range []*Client{acme, beta} {
		offered := d.expectJSON(200, "GET", apps, nil)["items"].([]any)
		require.Len(t, offered, 1, "offered")
		require.Equal(t, "offered", offered[0].(map[string]any)["share"], "offered")
		require.Equal(t, "owner", offered[0].(map[string]any)["owner_tenant"], "offered")
		taken := d.expectJSON(200, "POST", app+"/accept", nil)
		assert.Equal(t, "active", text(taken, "share"), "accepted: %v", taken)
		d.expectJSON(403, "PATCH", app, map[string]any{"name": "Mine"})
		d.expectJSON(403, "GET", app+"/keys", nil)
		d.expectJSON(403, "POST", app+"/keys", keyRequest("resident", "SANDBOX"))
	}
	tokens := map[*Client]string{}
	for _, d := range []*Client{owner, acme, beta} {
		status, token := d.tokenForKey(key)
		if status != 200 {
			t.Fatalf("%s gives no token: %d", d.BaseURL, status)
		}
		c := jwtClaims(t, token)
		assert.Equal(t, d.BaseURL, c["iss"], "a token of %s", d.BaseURL)
		assert.Equal(t, text(key, "consumer_key"), c["client_id"], "a token of %s", d.BaseURL)
		tokens[d] = token
	}
	status, _ = stranger.tokenForKey(key)
	assert.Equal(t, 401, status, "a tenant that it is not shared with")

	next := owner.expectJSON(200, "POST", app+"/keys/"+text(key, "id")+"/regenerate-secret", nil)
	for _, d := range []*Client{owner, acme, beta} {
		old, _ := d.tokenForKey(key)
		status, _ := d.tokenForKey(next)
		assert.Equal(t, 401, old, "the old secret at %s", d.BaseURL)
		assert.Equal(t, 200, status, "the new secret at %s", d.BaseURL)
	}

	acme.expectJSON(204, "DELETE", app, nil)         // ends its own share
	acme.expectJSON(409, "POST", app+"/accept", nil) // which only the owner can offer again
	status, _ = acme.tokenForKey(next)
	assert.Equal(t, 401, status, "acme after it ended its share")
	status, _ = beta.tokenForKey(next)
	assert.Equal(t, 200, status, "beta after acme ended its share")
	assert.True(t, acme.isRevoked(tokens[acme]), "ending a share must end that tenant's tokens, and no others")
	assert.False(t, beta.isRevoked(tokens[beta]), "ending a share must end that tenant's tokens, and no others")
	assert.False(t, owner.isRevoked(tokens[owner]), "ending a share must end that tenant's tokens, and no others")
	if view := owner.expectJSON(200, "GET", app, nil); apitest.ToJSON(view["shares"]) != `[{"state":"ended","tenant":"acme"},{"state":"active","tenant":"beta"}]` {
		t.Errorf("the owner sees %v", view["shares"])
	}
	shares := owner.expectJSON(200, "PATCH", app, object{"description": "sold"})["shares"]
	assert.JSONEq(t, `[{"state":"ended","tenant":"acme"},{"state":"active","tenant":"beta"}]`, apitest.ToJSON(shares))
	// A tenant that has ended its share is asked again.
	shares = owner.expectJSON(200, "PATCH", app, object{"tenants": []string{"acme", "beta"}})["shares"]
	assert.JSONEq(t, `[{"state":"offered","tenant":"acme"},{"state":"active","tenant":"beta"}]`, apitest.ToJSON(shares))

	owner.expectJSON(204, "DELETE", app, nil)
	for _, d := range []*Client{owner, beta} {
		status, _ := d.tokenForKey(next)
		assert.Equal(t, 401, status, "%s after the owner ended all", d.BaseURL)
		assert.True(t, d.isRevoked(tokens[d]), "%s after the owner ended all", d.BaseURL)
	}
	beta.expectJSON(404, "GET", app, nil)
}

// TestUpdateAndPreviewReportAClientIDConflict checks that a key update and its preview report the same error if a recreated
// client's ID is in use in a sharing tenant.
func TestUpdateAndPreviewReportAClientIDConflict(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	owner, acme := root.createTenant("owner"), root.createTenant("acme")
	app := owner.createApp("Orders", map[string]any{"tenants": []string{"acme"}})
	key := owner.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	acme.expectJSON(200, "POST", app+"/accept", nil)
	id := text(key, "consumer_key")
	owner.expectJSON(204, "DELETE", "/admin/v1/clients/"+id, nil)
	for _, d := range []*Client{acme, owner} {
		d.expectJSON(201, "POST", "/admin/v1/clients", map[string]any{"client_id": id, "grant_types": []string{"client_credentials"}})
	}
	changed := owner.expectJSON(409, "PUT", app+"/keys/"+text(key, "id"), keyRequest("", ""))
	preview := owner.expectJSON(409, "POST", app+"/keys/preview", keyRequest("resident", "PRODUCTION"))
	says := text(changed, "detail")
	assert.Contains(t, says, "tenant acme")
	assert.Equal(t, says, text(preview, "detail"))
	acme.expectJSON(204, "DELETE", "/admin/v1/clients/"+id, nil)
	owner.expectJSON(200, "POST", app+"/keys/preview", keyRequest("resident", "PRODUCTION"))
}

func TestADeveloperCreatesALostKeyAnewOnlyWithWhatSheMayChoose(t *testing.T) {
	t.Parallel()
	root, other := adminOf(t, apitest.StartDev(t)), testokta.Start(t)
	root.addOkta("corp", other.URL)
	dev := root.createDeveloper()
	keys, request := dev.createApp("Quiz")+"/keys", keyRequest("corp", "PRODUCTION")
	request["scopes"] = []string{"ledger"}
	other.Clients.Delete(text(root.expectJSON(201, "POST", keys, request), "consumer_key"))
	root.expectJSON(200, "POST", "/admin/v1/key-managers/corp/reconcile", nil)
	dev.Expect(400, "POST", keys, request)
	root.Expect(201, "POST", keys, request)
}

func TestOnlyAKeysOwnClientIsShared(t *testing.T) {
	t.Parallel()
	clock := &nodeClock{}
	root := adminOf(t, apitest.StartWith(t, map[string]string{"dev": "true"}, clock.install))
	owner, acme := root.createTenant("owner"), root.createTenant("acme")
	app := owner.createApp("Orders", object{"tenants": []string{"acme"}})
	register := func(id string) {
		owner.expectJSON(201, "POST", "/admin/v1/clients", object{"client_id": id, "grant_types": []string{"client_credentials"}})
	}
	mapAs := func(status int, keyType, id string) object {
		return owner.expectJSON(status, "POST", app+"/map-keys", object{"key_manager": "resident", "key_type": keyType, "consumer_key": id})
	}
	first := owner.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	sameID := "/admin/v1/clients/" + text(first, "consumer_key")
	owner.expectJSON(204, "DELETE", sameID, nil)
	register(text(first, "consumer_key"))
	acme.expectJSON(200, "POST", app+"/accept", nil)
	acme.Expect(404, "GET", sameID, nil)
	owner.expectJSON(204, "DELETE", app+"/keys/"+text(first, "id"), nil)
	owner.Expect(200, "GET", sameID, nil)

	const document = "https://app.example/client.json"
	register(document)
	mapAs(400, "SANDBOX", document)
	assert.NotContains(t, acme.Expect(200, "GET", "/admin/v1/clients", nil).Body, "app.example")

	clock.stop()
	register("desk")
	other, mapping := owner.createApp("Desk")+"/map-keys", object{"key_manager": "resident", "key_type": "SANDBOX", "consumer_key": "desk"}
	owner.expectJSON(201, "POST", other, mapping, "Idempotency-Key", "once")
	owner.expectJSON(204, "DELETE", "/admin/v1/clients/desk", nil)
	register("desk")
	owner.expectJSON(409, "POST", other, mapping, "Idempotency-Key", "once")

	register("shop")
	key := mapAs(201, "SANDBOX", "shop")
	acme.Expect(200, "GET", "/admin/v1/clients/shop", nil)
	owner.expectJSON(204, "DELETE", app+"/keys/"+text(key, "id"), nil)
	acme.Expect(404, "GET", "/admin/v1/clients/shop", nil)
}

// isRevoked reports whether introspection at the tenant finds a token inactive.
func (c *Client) isRevoked(token string) bool {
	c.t.Helper()
	caller := c.Expect(201, "POST", "/admin/v1/clients", `{"client_name":"gateway","introspection":"any","grant_types":["client_credentials"]}`)
	r := c.AsClient(caller.Field("client_id"), caller.Field("client_secret")).Send("POST", "/oauth2/introspect", "token="+token)
	active, ok := r.JSON["active"].(bool)
	require.True(c.t, ok, "introspection: %d %s", r.Status, r.Body)
	return !active
}

// TestMappingNeedsTheClientAndItsSecret checks that mapping requires an existing remote client and its secret. Deleting
// the key keeps the client.
func TestMappingNeedsTheClientAndItsSecret(t *testing.T) {
	t.Parallel()

	d, other := adminOf(t, apitest.StartDev(t)), testokta.Start(t)
	d.addOkta("corp", other.URL)
	d.addOkta("closed", testokta.Start(t).URL, map[string]any{"out_of_band": false})
	const id, secret = "0oaPayroll", "the-secret-of-payroll"
	other.Clients.Set(id, map[string]any{
		"client_id": id, "client_name": "Payroll", "application_type": "web", "grant_types": []string{"client_credentials"},
	})
	other.Put(id, secret)

	app, second := d.createApp("Payroll"), d.createApp("Other")
	ask := func(manager, consumerKey, secret string) map[string]any {
		return map[string]any{"key_manager": manager, "key_type": "PRODUCTION", "consumer_key": consumerKey, "consumer_secret": secret}
	}

	d.expectJSON(409, "POST", app+"/map-keys", ask("closed", id, secret))
	refusal := d.expectJSON(400, "POST", app+"/map-keys", ask("corp", id, "wrong"))
	assert.NotContains(t, apitest.ToJSON(refusal), "wrong", "a wrong secret: %v", refusal)
	assert.Equal(t, "corp", text(refusal, "key_manager"), "a wrong secret")
	d.expectJSON(422, "POST", app+"/map-keys", ask("corp", "0oaNobody", ""))
	d.expectJSON(400, "POST", app+"/map-keys", ask("corp", "", ""))

	k := d.expectJSON(201, "POST", app+"/map-keys", ask("corp", id, secret))
	assert.Equal(t, true, k["mapped"], "the key")
	assert.Equal(t, id, text(k, "consumer_key"), "the key")
	assert.Nil(t, k["consumer_secret"], "the key")
	assert.Equal(t, `["client_credentials"]`, apitest.ToJSON(k["grant_types"]), "the key")
	d.expectJSON(409, "POST", second+"/map-keys", ask("corp", id, secret)) // a client belongs to one application

	token := d.expectJSON(200, "POST", app+"/keys/"+text(k, "id")+"/token", nil)
	assert.NotEmpty(t, text(token, "access_token"), "a test token: %v", token)

	d.expectJSON(204, "DELETE", app+"/keys/"+text(k, "id"), nil)
	_, ok := other.Clients.Get(id)
	assert.True(t, ok, "a client that was there before went with its key")

	payroll, _ := other.Clients.Get(id)
	payroll["redirect_uris"] = []string{"https://payroll.example/*"}
	other.Clients.Replace(id, payroll)
	k = d.expectJSON(201, "POST", second+"/map-keys", ask("corp", id, ""))
	d.expectJSON(409, "POST", second+"/keys/"+text(k, "id")+"/token", nil) // its secret was not provided

	// An existing wildcard redirect URI may stay, but new wildcards are rejected.
	d.expectJSON(200, "PUT", second+"/keys/"+text(k, "id"), map[string]any{"grant_types": []string{"client_credentials", "refresh_token"}})
	d.expectJSON(400, "PUT", second+"/keys/"+text(k, "id"),
		map[string]any{"redirect_uris": []string{"https://payroll.example/*", "https://other.example/*"}})
}

// TestReconciliationFindsAndRepairsDifferences checks that reconciliation finds clients that exist on one side only,
// and repairs them on request. It never changes clients that Keyraft did not create.
func TestReconciliationFindsAndRepairsDifferences(t *testing.T) {
	t.Parallel()
	node := apitest.StartDev(t)
	d, other := adminOf(t, node), testokta.Start(t)
	d.addOkta("corp", other.URL)
	app := d.createApp("Orders")
	kept := d.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "PRODUCTION"))
	lost := d.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "SANDBOX"))
	const path = "/admin/v1/key-managers/corp/reconcile"
	same := d.expectJSON(200, "GET", path, nil)
	assert.Empty(t, same["items"].([]any), "both sides are the same")
	assert.Equal(t, true, same["both_sides"], "both sides are the same")
	other.Clients.Delete(text(lost, "consumer_key"))
	stray, _ := other.Clients.Get(text(kept, "consumer_key"))
	name := stray["client_name"].(string)
	// created by Keyraft for a key that no longer exists
	stray["client_id"], stray["client_name"] = "0oaStray", name[:strings.LastIndex(name, "_")]+"_kgone"
	other.Clients.Set("0oaStray", stray)

	for _, method := range []string{"GET", "POST", "GET"} {
		found := d.expectJSON(200, method, path, nil)["items"].([]any)
		if method == "GET" && len(found) == 0 {
			break // after the repair
		}
		require.Len(t, found, 2, method)
		for _, f := range found {
			f := f.(map[string]any)
			want := map[string]string{"here": text(lost, "consumer_key"), "there": "0oaStray"}[text(f, "only")]
			assert.Equal(t, want, text(f, "consumer_key"), method)
			assert.Equal(t, method == "POST", f["repaired"], method)
		}
	}
	_, ok := other.Clients.Get("0oaStray")
	assert.False(t, ok, "the stray client was not removed")
	_, ok = other.Clients.Get("0oaOther")
	assert.True(t, ok, "a client of others was removed")
	one := app + "/keys/" + text(lost, "id")
	k := d.expectJSON(200, "GET", one, nil)
	assert.Equal(t, "failed", text(k, "state"), "the key without its client: %v", k)
	stored, err := node.LocalView().ApplicationKey("default", app[len(apps)+1:], text(lost, "id"))
	require.NoError(t, err)
	require.NotNil(t, stored)
	assert.Equal(t, lost["consumer_key"], stored.GetConsumerKey(), "revocations and suspensions must still find it")
	again := d.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "SANDBOX"))
	assert.Equal(t, text(lost, "id"), text(again, "id"), "made again: %v", again)
	assert.True(t, keyWorks(t, other.URL+"/oauth2/default/v1/token", again), "made again: %v", again)
	assert.True(t, keyWorks(t, other.URL+"/oauth2/default/v1/token", kept), "made again")
	same = d.expectJSON(200, "GET", "/admin/v1/key-managers/resident/reconcile", nil)
	assert.Empty(t, same["items"].([]any), "the built-in one")
}

// TestGlobalKeyManagerKeepsTenantsApart checks that each tenant has its own keys and does not treat other tenants'
// clients as orphans.
func TestGlobalKeyManagerKeepsTenantsApart(t *testing.T) {
	t.Parallel()

	root, other := adminOf(t, apitest.StartDev(t)), testokta.Start(t)
	acme, beta := root.createTenant("acme"), root.createTenant("beta")
	root.addOkta("world", other.URL, map[string]any{"global": true})

	paths, keys := map[*Client]string{}, map[*Client]map[string]any{}
	for _, d := range []*Client{root, acme, beta} {
		paths[d] = d.createApp("Orders")
		keys[d] = d.expectJSON(201, "POST", paths[d]+"/keys", keyRequest("world", "PRODUCTION"))
	}

	for d, k := range keys {
		if !keyWorks(t, other.URL+"/oauth2/default/v1/token", k) {
			t.Errorf("the key of %s", d.BaseURL)
		}
	}

	root.forTenant("acme").expectJSON(409, "POST", acme.createApp("Thief")+"/map-keys",
		map[string]any{"key_manager": "world", "key_type": "PRODUCTION", "consumer_key": text(keys[beta], "consumer_key")})
	found := root.expectJSON(200, "POST", "/admin/v1/key-managers/world/reconcile", nil)
	assert.Empty(t, found["items"].([]any), "strays")

	acme.expectJSON(204, "DELETE", paths[acme], nil)
	acme.awaitPendingChanges(0)
	assert.Len(t, oktaClientIDs(other, "Orders"), 2)

	stray, _ := other.Clients.Get(text(keys[root], "consumer_key"))
	name := stray["client_name"].(string)
	stray["client_id"], stray["client_name"] = "0oaStray", "Merger"+name[len("Orders"):strings.LastIndex(name, "_")]+"_kgone"
	other.Clients.Set("0oaStray", stray)

	for _, method := range []string{"GET", "POST"} {
		if status, answer := beta.sendJSON(method, "/admin/v1/key-managers/world/reconcile", nil); status == 200 && len(answer["items"].([]any)) != 0 {
			t.Errorf("%s by a tenant: %v", method, answer)
		}
	}
	clientIDs := oktaClientIDs(other, "Orders")
	assert.Len(t, clientIDs, 2, "after a tenant compared, the clients are %v", clientIDs)
	assert.Len(t, root.expectJSON(200, "GET", "/admin/v1/key-managers/world/reconcile", nil)["items"], 1)

	root.expectJSON(201, "POST", root.createApp("Rescued")+"/map-keys",
		map[string]any{"key_manager": "world", "key_type": "PRODUCTION", "consumer_key": "0oaStray"})
	assert.Empty(t, root.expectJSON(200, "POST", "/admin/v1/key-managers/world/reconcile", nil)["items"], "a mapped client is in use")
}

func TestNoToolTakesASharedClientForTheTenantsOwn(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	partner := s.createTenant("partner")
	app := partner.createApp("Orders", object{"tenants": []string{"default"}})
	id := text(partner.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION")), "consumer_key")
	s.expectJSON(200, "POST", app+"/accept", nil)
	file := filepath.Join(t.TempDir(), "client.yaml")
	require.NoError(t, os.WriteFile(file, []byte("{kind: Client, name: '"+id+"', spec: {introspection: any}}"), 0o600))
	assert.Contains(t, s.runCLI("apply", "-f", file).err, "which shares it")
	assert.Contains(t, s.runCLI("application", "get", "Orders").err, "need not come from an administrator")
	assert.Contains(t, s.runCLI("client", "get", "Orders").err, "need not come from an administrator")
}
