package api

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testokta"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// TestDevelopersSeeOwnAndGroupApplications checks that users see their own and their groups' applications. Roles control
// access to key managers, and a key cannot exceed its developer's scopes.
func TestDevelopersSeeOwnAndGroupApplications(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	d, other := adminOf(t, s.node), testokta.Start(t)
	d.expectJSON(200, "PATCH", "/admin/v1/clients/web", map[string]any{"scope": "openid keyraft:applications", "skip_consent": true})
	for _, role := range []string{"guest", "boss"} {
		s.create("roles", map[string]any{"name": role})
	}
	s.create("groups", map[string]any{"name": "staff"})
	s.create("scopes", map[string]any{"name": "pay", "roles": []string{"boss"}})
	d.addOkta("corp", other.URL, map[string]any{"permissions": map[string]any{"kind": "deny", "roles": []string{"guest"}}})
	users := d.expectJSON(200, "GET", "/admin/v1/users", nil)["items"].([]any)
	d.expectJSON(200, "PATCH", "/admin/v1/users/"+text(users[0].(map[string]any), "id"), map[string]any{"groups": []string{"staff"}})
	bob := s.create("users", map[string]any{"username": "bob", "password": phrase, "roles": []string{"guest"}})

	developer := func(name string) *Client {
		b := s.newBrowser()
		p := b.SubmitForm(t, b.Open(t, authorizePath("scope", "openid keyraft:applications")), "username", name, "password", phrase)
		token, _ := s.redeem(200, callbackParams(t, p).Get("code"))["access_token"].(string)
		return NewClient(t, d.BaseURL, "Bearer "+token)
	}
	alice, bobby := developer("alice"), developer("bob")
	app := alice.createApp("Orders", map[string]any{"groups": []string{"staff"}})
	own := bobby.createApp("Other")
	bobby.expectJSON(404, "GET", app, nil)
	bobby.expectJSON(404, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	alice.expectJSON(404, "DELETE", own, nil)
	bobby.expectJSON(400, "POST", apps, map[string]any{"name": "Mine", "groups": []string{"staff"}}) // not one of theirs
	bobby.expectJSON(403, "POST", apps, map[string]any{"name": "Mine", "tenants": []string{"acme"}})
	assert.Len(t, bobby.expectJSON(200, "GET", apps, nil)["items"].([]any), 1)
	assert.Len(t, d.expectJSON(200, "GET", apps, nil)["items"].([]any), 2)

	for who, want := range map[*Client]int{alice: 2, bobby: 1} {
		at := map[*Client]string{alice: app, bobby: own}[who]
		assert.Len(t, who.expectJSON(200, "GET", at+"/key-managers", nil)["items"].([]any), want)
	}
	refusal := bobby.expectJSON(403, "POST", own+"/keys", keyRequest("corp", "PRODUCTION"))
	assert.Equal(t, "forbidden", text(refusal, "code"), "a key manager that bob's role may not use: %v", refusal)
	key := alice.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "PRODUCTION"))

	ask := keyRequest("resident", "PRODUCTION")
	for _, scope := range []string{"keyraft:admin", "pay"} { // roles are not checked without a user
		ask["scopes"] = []string{scope}
		alice.expectJSON(400, "POST", app+"/keys", ask)
	}
	ask["grant_types"], ask["redirect_uris"] = []string{"authorization_code"}, []string{"https://app.example/cb"}
	s.create("scopes", object{"name": "narrow"})
	s.create("scopes", object{"name": "wide", "roles": []string{"boss"}, "includes": []string{"narrow"}})
	alice.expectJSON(400, "POST", app+"/keys", testproof.WithChanges(maps.Clone(ask), object{"scopes": []string{"wide"}}))
	alice.expectJSON(201, "POST", app+"/keys", ask)

	bobby.expectJSON(403, "PATCH", own, map[string]any{"owner": text(users[0].(map[string]any), "id")})
	d.expectJSON(400, "PATCH", own, map[string]any{"owner": "nobody"})
	d.expectJSON(200, "PATCH", own, map[string]any{"owner": text(users[0].(map[string]any), "id")})
	alice.expectJSON(200, "GET", own, nil)
	bobby.expectJSON(404, "GET", own, nil)

	d.expectJSON(200, "PATCH", "/admin/v1/users/"+text(bob, "id"), map[string]any{"groups": []string{"staff"}})
	bobby.expectJSON(200, "GET", app+"/keys/"+text(key, "id"), nil)
	bobby.expectJSON(200, "POST", app+"/keys/"+text(key, "id")+"/regenerate-secret", nil) // roles restrict only new keys
	assert.Len(t, bobby.expectJSON(200, "GET", apps, nil)["items"].([]any), 1)
	bobby.expectJSON(403, "PATCH", app, object{"name": "Partner"})
	assert.Nil(t, bobby.expectJSON(200, "GET", app, nil)["own"])
	assert.Equal(t, true, alice.expectJSON(200, "PATCH", app, object{"name": "Sales"})["own"])
	left := bobby.expectJSON(200, "PATCH", app, map[string]any{"groups": []string{}})
	assert.Equal(t, "alice", text(left, "owner_name"), "bob ends the sharing that he sees it by, and is told %v", left)
	bobby.expectJSON(404, "GET", app, nil)
}
