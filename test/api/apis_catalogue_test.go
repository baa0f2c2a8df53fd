package api

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testokta"
)

// listAll follows a list through all its pages, and returns one field of each item.
func (c *Client) listAll(path, field string) []string {
	c.t.Helper()
	var values []string
	for cursor := ""; ; {
		page := c.expectJSON(200, "GET", path+cursor, nil)
		for _, item := range page["items"].([]any) {
			values = append(values, text(item.(object), field))
		}
		if text(page, "next_cursor") == "" {
			return values
		}
		cursor = "&cursor=" + url.QueryEscape(text(page, "next_cursor"))
	}
}

// TestCatalogueShowsOnlyUsableAPIs checks that developers see only the APIs that they may use, and nothing about other
// people.
func TestCatalogueShowsOnlyUsableAPIs(t *testing.T) {
	t.Parallel()
	const catalogue = "/devportal/v1/apis?limit=2"
	s := newFixture(t)
	admin := adminOf(t, s.node)
	admin.expectJSON(200, "PATCH", "/admin/v1/clients/web", object{"scope": "openid keyraft:applications", "skip_consent": true})
	s.create("roles", object{"name": "treasurer"})
	s.create("groups", object{"name": "finance", "roles": []string{"treasurer"}})
	s.create("users", object{"username": "bob", "password": phrase, "groups": []string{"finance"}})
	s.create("scopes", object{"name": "pay", "display_name": "Pay bills", "roles": []string{"treasurer"}})
	admin.addOkta("corp", testokta.Start(t).URL, object{"permissions": object{"kind": "allow", "roles": []string{"treasurer"}}})
	developer := func(name string) *Client {
		b := s.newBrowser()
		p := b.SubmitForm(t, b.Open(t, authorizePath("scope", "openid keyraft:applications")), "username", name, "password", phrase)
		return NewClient(t, admin.BaseURL, "Bearer "+text(s.redeem(200, callbackParams(t, p).Get("code")), "access_token"))
	}
	alice, bob := developer("alice"), developer("bob")
	for _, api := range []object{
		{"name": "orders", "version": "v2", "subscription": "open", "context": "/orders/{version}", "operations": []object{
			{"method": "GET", "path": "/*", "scopes": []string{"read"}}, {"method": "POST", "path": "/pay", "scopes": []string{"pay"}}}},
		{"name": "by-role", "audience": []string{"https://role.example"}, "subscription": "self_service", "subscription_role": "treasurer"},
		{"name": "by-approval"},
		{"name": "at-corp", "key_managers": []string{"corp"}},
		{"name": "off", "enabled": false},
		{
			"name": "tools", "kind": "mcp", "audience": []string{"https://tools.example/mcp"}, "scopes": []string{"use"},
			"operations": []object{{"tool": "wipe", "scopes": []string{"wipe"}}},
		},
	} {
		s.create("apis", api)
	}
	expect := func(who string, c *Client, query, want string) {
		t.Helper()
		assert.Equal(t, want, strings.Join(c.listAll(catalogue+query, "name"), " "), "%s %q", who, query)
	}
	expect("the administrator", admin, "", "at-corp by-approval by-role orders tools")
	expect("alice", alice, "", "by-approval by-role orders tools")
	expect("bob", bob, "", "at-corp by-approval by-role orders tools")
	expect("alice", alice, "&search=corp", "")
	expect("bob", bob, "&search=BY", "by-approval by-role")

	for _, tt := range []struct {
		who       *Client
		api, want string
	}{
		{alice, "orders", `"context":"/orders/v2","key_managers":["resident"],"self_service":true`},
		{alice, "orders", `"scopes":[{"name":"pay","display_name":"Pay bills","restricted":true},{"name":"read"}]`},
		{alice, "orders", `{"method":"POST","target":"/pay","scopes":["pay"]}`},
		{bob, "orders", `"scopes":[{"name":"pay","display_name":"Pay bills"},{"name":"read"}]`},
		{alice, "by-approval", `"self_service":false`},
		{alice, "by-role", `"self_service":false`},
		{bob, "by-role", `"self_service":true`},
		{alice, "tools", `"operations":[{"method":"*","target":"*","scopes":["use"]},{"method":"tools/call","target":"wipe","scopes":["wipe"]}]`},
	} {
		body := tt.who.Expect(200, "GET", "/devportal/v1/apis/"+tt.api, nil).Body
		assert.Contains(t, body, tt.want, tt.api)
		assert.NotContains(t, body, "treasurer", tt.api)
	}
}

// TestUsersInNameOrder pages through users whose names differ in length, because the store sorts by length first.
func TestUsersInNameOrder(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	admin := adminOf(t, s.node)
	want := []string{"alice"}
	for _, name := range []string{
		"zoe", "b", "al", "alicea", "Bob", "bo", "bob.smith", "y", "ali", "aaaaaaaaaaaa", "carl", "cora", "cleo", "cyd",
	} {
		s.create("users", object{"username": name})
		want = append(want, strings.ToLower(name))
	}
	slices.Sort(want)
	for _, limit := range []int{1, 2, 3, 15, 100} {
		got := strings.Join(admin.listAll(fmt.Sprint("/admin/v1/users?order=name&limit=", limit), "username"), " ")
		if !strings.EqualFold(got, strings.Join(want, " ")) {
			t.Errorf("pages of %d give %s, want %s", limit, got, want)
		}
	}
	got := admin.listAll("/admin/v1/users?order=name&limit=2&search=ali", "username")
	require.GreaterOrEqual(t, len(got), 3)
	assert.Equal(t, []string{"ali", "alice", "alicea"}, got[:3])
	byID := admin.Expect(200, "GET", "/admin/v1/users?limit=1", nil).Field("next_cursor")
	admin.Expect(400, "GET", "/admin/v1/users?order=name&cursor="+url.QueryEscape(byID), nil)
	admin.Expect(400, "GET", "/admin/v1/users?order=age", nil)
}
