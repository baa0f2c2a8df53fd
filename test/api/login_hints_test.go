package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestSilentFailuresAreExplained checks that Keyraft names each cause that makes a login through oauth2-proxy
// fail, and stops naming the cause once it is fixed.
func TestSilentFailuresAreExplained(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	expect := func(text string, wants ...string) {
		t.Helper()
		for _, want := range wants {
			assert.Contains(t, text, want)
		}
	}
	const define = "create the scope groups with the claim groups"
	bob := s.Await(201, "POST", "/admin/v1/users", `{"username":"bob","email":"bob@example.com","groups":["staff"],"roles":["clerk"]}`)
	expect(bob.Body, "is not verified", "not registered (staff)", "not registered (clerk)")
	expect(callbackParams(t, s.Open(t, authorizePath("scope", "openid groups"))).Get("error_description"), define)
	expect(s.Await(200, "PATCH", "/admin/v1/clients/web", `{"scope":"openid profile groups"}`).Body, define)

	s.create("groups", map[string]any{"name": "staff"})
	s.create("roles", map[string]any{"name": "clerk"})
	s.create("scopes", map[string]any{"name": "groups", "claims": []string{"groups"}})
	for _, r := range []Response{
		s.Await(200, "PATCH", "/admin/v1/users/"+bob.Field("id"), `{"email_verified":true}`), s.Await(200, "GET", "/admin/v1/clients/web", nil),
	} {
		assert.Nil(t, r.JSON["warnings"], "warnings remain: %s", r.Body)
	}

	hint := s.redeem(200, s.giveConsent(s.Browser, s.signIn(s.Open(t, authorizePath()))).Get("code"))["id_token"].(string)
	logout := "/oauth2/logout?id_token_hint=" + hint
	expect(s.As("").Expect(400, "GET", logout, nil).Body, "the session has not ended")
	s.Open(t, logout)
	s.As("").Expect(200, "GET", logout, nil)
}
