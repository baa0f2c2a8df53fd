package apitest

import (
	"strings"
	"testing"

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
	made := c.expectJSON(201, "POST", "/admin/v1/tenants/"+id+"/admin-tokens", map[string]any{"name": "test"})
	theirs := c.forTenant(id)
	theirs.auth = "Bearer " + text(made, "token")
	return theirs
}

// TestAFederatedApplication uses one consumer key in several tenants, each of which signs its own tokens.
// Each tenant can end its share, and the owner can end all shares.
func TestAFederatedApplication(t *testing.T) {
	t.Parallel()
	root := StartDev(t).Admin(t)
	owner, acme, beta, stranger := root.createTenant("owner"), root.createTenant("acme"), root.createTenant("beta"), root.createTenant("stranger")
	app := owner.createApp("Orders", map[string]any{"tenants": []string{"acme", "beta"}})
	key := owner.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	if status, _ := acme.tokenForKey(key); status != 401 {
		t.Errorf("a client that acme has not accepted: %d", status)
	}
	stranger.expectJSON(404, "POST", app+"/accept", nil)
	stranger.expectJSON(404, "GET", app, nil)
	for _, d := range []*Client{acme, beta} {
		offered := d.expectJSON(200, "GET", apps, nil)["items"].([]any)
		if len(offered) != 1 || offered[0].(map[string]any)["share"] != "offered" || offered[0].(map[string]any)["owner_tenant"] != "owner" {
			t.Fatalf("offered: %v", offered)
		}
		if taken := d.expectJSON(200, "POST", app+"/accept", nil); text(taken, "share") != "active" {
			t.Errorf("accepted: %v", taken)
		}
		d.expectJSON(403, "PATCH", app, map[string]any{"name": "Mine"})
		d.expectJSON(403, "GET", app+"/keys", nil)
		d.expectJSON(403, "POST", app+"/keys", keyRequest("resident", "SANDBOX"))
	}
	tokens := map[*Client]string{}
	for _, d := range []*Client{owner, acme, beta} {
		status, token := d.tokenForKey(key)
		if status != 200 {
			t.Fatalf("%s gives no token: %d", d.base, status)
		}
		if c := jwtClaims(t, token); c["iss"] != d.base || c["client_id"] != text(key, "consumer_key") {
			t.Errorf("a token of %s: %v", d.base, c)
		}
		tokens[d] = token
	}
	if status, _ := stranger.tokenForKey(key); status != 401 {
		t.Errorf("a tenant that it is not shared with: %d", status)
	}

	next := owner.expectJSON(200, "POST", app+"/keys/"+text(key, "id")+"/regenerate-secret", nil)
	for _, d := range []*Client{owner, acme, beta} {
		old, _ := d.tokenForKey(key)
		if fresh, _ := d.tokenForKey(next); old != 401 || fresh != 200 {
			t.Errorf("%s after a new secret: the old one %d, the new one %d", d.base, old, fresh)
		}
	}

	acme.expectJSON(204, "DELETE", app, nil)         // ends its own share
	acme.expectJSON(409, "POST", app+"/accept", nil) // which only the owner can offer again
	if status, _ := acme.tokenForKey(next); status != 401 {
		t.Errorf("acme after it ended its share: %d", status)
	}
	if status, _ := beta.tokenForKey(next); status != 200 {
		t.Errorf("beta after acme ended its share: %d", status)
	}
	if !acme.isRevoked(tokens[acme]) || beta.isRevoked(tokens[beta]) || owner.isRevoked(tokens[owner]) {
		t.Error("ending a share must end that tenant's tokens, and no others")
	}
	if shown := owner.expectJSON(200, "GET", app, nil); toJSON(shown["shares"]) != `[{"state":"ended","tenant":"acme"},{"state":"active","tenant":"beta"}]` {
		t.Errorf("the owner sees %v", shown["shares"])
	}
	if kept := owner.expectJSON(200, "PATCH", app, map[string]any{"description": "sold"}); toJSON(kept["shares"]) != `[{"state":"ended","tenant":"acme"},{"state":"active","tenant":"beta"}]` {
		t.Errorf("after another change the owner sees %v", kept["shares"])
	}
	if again := owner.expectJSON(200, "PATCH", app, map[string]any{"tenants": []string{"acme", "beta"}}); toJSON(again["shares"]) != `[{"state":"offered","tenant":"acme"},{"state":"active","tenant":"beta"}]` {
		t.Errorf("who has ended their share is to be asked again, and it is %v", again["shares"])
	}

	owner.expectJSON(204, "DELETE", app, nil)
	for _, d := range []*Client{owner, beta} {
		if status, _ := d.tokenForKey(next); status != 401 || !d.isRevoked(tokens[d]) {
			t.Errorf("%s after the owner ended all: %d", d.base, status)
		}
	}
	beta.expectJSON(404, "GET", app, nil)
}

// TestAClientThatCantBeShared checks that a key update and its preview report the same error if a recreated
// client's ID is in use in a sharing tenant.
func TestAClientThatCantBeShared(t *testing.T) {
	t.Parallel()
	root := StartDev(t).Admin(t)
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
	looked := owner.expectJSON(409, "POST", app+"/keys/preview", keyRequest("resident", "PRODUCTION"))
	if says := text(changed, "detail"); !strings.Contains(says, "tenant acme") || text(looked, "detail") != says {
		t.Errorf("the change is told %q, its preview %q", says, text(looked, "detail"))
	}
	acme.expectJSON(204, "DELETE", "/admin/v1/clients/"+id, nil)
	owner.expectJSON(200, "POST", app+"/keys/preview", keyRequest("resident", "PRODUCTION"))
}

// isRevoked reports whether introspection at the tenant finds a token inactive.
func (c *Client) isRevoked(token string) bool {
	c.t.Helper()
	caller := c.Expect(201, "POST", "/admin/v1/clients", `{"client_name":"gateway","introspection":"any","grant_types":["client_credentials"]}`)
	r := c.As(BasicAuth(caller.Field("client_id"), caller.Field("client_secret"))).Send("POST", "/oauth2/introspect", "token="+token)
	active, ok := r.JSON["active"].(bool)
	if !ok {
		c.t.Fatalf("introspection: %d %s", r.Status, r.Body)
	}
	return !active
}

// TestMappedClients checks that mapping requires an existing remote client and its secret. Deleting the key
// keeps the client.
func TestMappedClients(t *testing.T) {
	t.Parallel()
	d, other := StartDev(t).Admin(t), testokta.Start(t)
	d.addOkta("corp", other.URL)
	d.addOkta("closed", testokta.Start(t).URL, map[string]any{"out_of_band": false})
	const id, secret = "0oaPayroll", "the-secret-of-payroll"
	other.Clients.Set(id, map[string]any{"client_id": id, "client_name": "Payroll", "application_type": "web", "grant_types": []string{"client_credentials"}})
	other.Put(id, secret)
	app, second := d.createApp("Payroll"), d.createApp("Other")
	ask := func(manager, consumerKey, secret string) map[string]any {
		return map[string]any{"key_manager": manager, "key_type": "PRODUCTION", "consumer_key": consumerKey, "consumer_secret": secret}
	}
	d.expectJSON(409, "POST", app+"/map-keys", ask("closed", id, secret))
	if no := d.expectJSON(400, "POST", app+"/map-keys", ask("corp", id, "wrong")); strings.Contains(toJSON(no), "wrong") || text(no, "key_manager") != "corp" {
		t.Errorf("a wrong secret: %v", no)
	}
	d.expectJSON(422, "POST", app+"/map-keys", ask("corp", "0oaNobody", ""))
	d.expectJSON(400, "POST", app+"/map-keys", ask("corp", "", ""))
	k := d.expectJSON(201, "POST", app+"/map-keys", ask("corp", id, secret))
	if k["mapped"] != true || text(k, "consumer_key") != id || k["consumer_secret"] != nil || toJSON(k["grant_types"]) != `["client_credentials"]` {
		t.Errorf("the key: %v", k)
	}
	d.expectJSON(409, "POST", second+"/map-keys", ask("corp", id, secret)) // a client belongs to one application
	if token := d.expectJSON(200, "POST", app+"/keys/"+text(k, "id")+"/token", nil); text(token, "access_token") == "" {
		t.Errorf("a test token: %v", token)
	}
	d.expectJSON(204, "DELETE", app+"/keys/"+text(k, "id"), nil)
	if _, there := other.Clients.Get(id); !there {
		t.Error("a client that was there before went with its key")
	}
	payroll, _ := other.Clients.Get(id)
	payroll["redirect_uris"] = []string{"https://payroll.example/*"}
	other.Clients.Replace(id, payroll)
	k = d.expectJSON(201, "POST", second+"/map-keys", ask("corp", id, ""))
	d.expectJSON(409, "POST", second+"/keys/"+text(k, "id")+"/token", nil) // its secret was not provided
	// An existing wildcard redirect URI may stay, but new wildcards are rejected.
	d.expectJSON(200, "PUT", second+"/keys/"+text(k, "id"), map[string]any{"grant_types": []string{"client_credentials", "refresh_token"}})
	d.expectJSON(400, "PUT", second+"/keys/"+text(k, "id"), map[string]any{"redirect_uris": []string{"https://payroll.example/*", "https://other.example/*"}})
}

// TestTwoWorldsInStep checks that reconciliation finds clients that exist on one side only, and repairs them
// on request. It never changes clients that Keyraft did not create.
func TestTwoWorldsInStep(t *testing.T) {
	t.Parallel()
	d, other := StartDev(t).Admin(t), testokta.Start(t)
	d.addOkta("corp", other.URL)
	app := d.createApp("Orders")
	kept, lost := d.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "PRODUCTION")), d.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "SANDBOX"))
	const path = "/admin/v1/key-managers/corp/reconcile"
	if same := d.expectJSON(200, "GET", path, nil); len(same["items"].([]any)) != 0 || same["both_sides"] != true {
		t.Errorf("both sides are the same: %v", same)
	}
	other.Clients.Delete(text(lost, "consumer_key"))
	stray, _ := other.Clients.Get(text(kept, "consumer_key"))
	name := stray["client_name"].(string)
	stray["client_id"], stray["client_name"] = "0oaStray", name[:strings.LastIndex(name, "_")]+"_kgone" // created by Keyraft for a key that no longer exists
	other.Clients.Set("0oaStray", stray)

	for _, method := range []string{"GET", "POST", "GET"} {
		found := d.expectJSON(200, method, path, nil)["items"].([]any)
		if method == "GET" && len(found) == 0 {
			break // after the repair
		}
		if len(found) != 2 {
			t.Fatalf("%s found %v", method, found)
		}
		for _, f := range found {
			f := f.(map[string]any)
			want := map[string]string{"here": text(lost, "consumer_key"), "there": "0oaStray"}[text(f, "only")]
			if text(f, "consumer_key") != want || f["repaired"] != (method == "POST") {
				t.Errorf("%s found %v", method, f)
			}
		}
	}
	if _, there := other.Clients.Get("0oaStray"); there {
		t.Error("the stray client was not removed")
	}
	if _, there := other.Clients.Get("0oaOther"); !there {
		t.Error("a client of others was removed")
	}
	one := app + "/keys/" + text(lost, "id")
	if k := d.expectJSON(200, "GET", one, nil); text(k, "state") != "failed" {
		t.Errorf("the key without its client: %v", k)
	}
	again := d.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "SANDBOX"))
	if text(again, "id") != text(lost, "id") || !keyWorks(t, other.URL+"/oauth2/default/v1/token", again) || !keyWorks(t, other.URL+"/oauth2/default/v1/token", kept) {
		t.Errorf("made again: %v", again)
	}
	if same := d.expectJSON(200, "GET", "/admin/v1/key-managers/resident/reconcile", nil); len(same["items"].([]any)) != 0 {
		t.Errorf("the built-in one: %v", same)
	}
}

// TestAGlobalKeyManager checks that each tenant has its own keys and does not treat other tenants' clients as
// orphans.
func TestAGlobalKeyManager(t *testing.T) {
	t.Parallel()
	root, other := StartDev(t).Admin(t), testokta.Start(t)
	acme, beta := root.createTenant("acme"), root.createTenant("beta")
	root.addOkta("world", other.URL, map[string]any{"global": true})
	paths, keys := map[*Client]string{}, map[*Client]map[string]any{}
	for _, d := range []*Client{root, acme, beta} {
		paths[d] = d.createApp("Orders")
		keys[d] = d.expectJSON(201, "POST", paths[d]+"/keys", keyRequest("world", "PRODUCTION"))
	}
	for d, k := range keys {
		if !keyWorks(t, other.URL+"/oauth2/default/v1/token", k) {
			t.Errorf("the key of %s", d.base)
		}
	}
	root.forTenant("acme").expectJSON(409, "POST", acme.createApp("Thief")+"/map-keys", map[string]any{"key_manager": "world", "key_type": "PRODUCTION", "consumer_key": text(keys[beta], "consumer_key")})
	if found := root.expectJSON(200, "POST", "/admin/v1/key-managers/world/reconcile", nil); len(found["items"].([]any)) != 0 {
		t.Errorf("strays: %v", found)
	}
	acme.expectJSON(204, "DELETE", paths[acme], nil)
	acme.awaitPendingChanges(0)
	if made := oktaClientIDs(other, "Orders"); len(made) != 2 {
		t.Errorf("the clients are %v", made)
	}
	for _, method := range []string{"GET", "POST"} {
		if status, answer := beta.sendJSON(method, "/admin/v1/key-managers/world/reconcile", nil); status == 200 && len(answer["items"].([]any)) != 0 {
			t.Errorf("%s by a tenant: %v", method, answer)
		}
	}
	if made := oktaClientIDs(other, "Orders"); len(made) != 2 {
		t.Errorf("after a tenant compared, the clients are %v", made)
	}
}
