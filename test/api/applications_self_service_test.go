package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
)

func TestAClientForUsersWithARole(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	const bearer, exchange = "urn:ietf:params:oauth:grant-type:jwt-bearer", "urn:ietf:params:oauth:grant-type:token-exchange"
	grants := []string{"authorization_code", "refresh_token", "password", "client_credentials", bearer, exchange}
	s.Await(200, "PATCH", "/admin/v1/tenants/default", object{"grant_types": grants})
	s.Await(200, "PATCH", "/admin/v1/clients/web", object{"grant_types": grants, "skip_consent": true})
	s.Expect(400, "PATCH", "/admin/v1/clients/web", object{"only_roles": []string{"boss"}})
	s.create("roles", object{"name": "boss"})
	s.create("apis", object{"name": "ledger", "subscription": "open", "audience": []string{ledger}})
	partner := testpeer.NewIssuer(t, "acme", "acme_.+")
	s.create("trusted-issuers", object{"issuer": partner.URL, "kind": "jwt", "jwks_uri": partner.URL + "/jwks"})
	asWorkload := func() []string {
		return []string{"grant_type", bearer, "assertion", partner.Token("k1", object{"aud": s.issuer})}
	}
	s.webToken(200, asWorkload()...)

	s.Await(200, "PATCH", "/admin/v1/clients/web", object{"only_roles": []string{"boss"}})
	s.patchUser("alice", object{"roles": []string{"boss"}})
	first, _ := s.authorizeAlice("scope", "openid profile offline_access")
	tokens := s.redeem(200, first.Get("code"))
	second, _ := s.authorizeAlice("scope", "openid")
	s.patchUser("alice", object{"roles": []string{}})

	params, _ := s.authorizeAlice("scope", "openid", "resource", ledger)
	assert.Equal(t, "access_denied", params.Get("error"))
	want := text(s.redeem(400, second.Get("code")), "error_description")
	for _, form := range [][]string{
		{"grant_type", "refresh_token", "refresh_token", text(tokens, "refresh_token")},
		{"grant_type", "password", "username", "alice", "password", phrase},
		asWorkload(),
	} {
		if got := text(s.webToken(400, form...), "error_description"); got != want {
			t.Errorf("%s: got %q, want %q", form[1], got, want)
		}
	}
	assert.True(t, s.isRevoked(text(tokens, "access_token")))
	s.webToken(200, "grant_type", "client_credentials")
}

func TestAUserIsNoDeveloper(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("roles", object{"name": "developer"})
	s.Await(200, "PATCH", "/admin/v1/tenants/default", object{"scope_patterns": []string{".*"}})
	s.signInToPortal(s.Browser)
	status, answer := sendAsPortal(t, s.Browser, "GET", apps, "")
	assert.Equal(t, 403, status, "%v", answer)
	browser := s.newBrowser()
	s.patchUser("alice", object{"roles": []string{"developer"}})
	s.signInToPortal(browser)
	status, answer = sendAsPortal(t, browser, "GET", apps, "")
	assert.Equal(t, 200, status, "%v", answer)
	s.patchUser("alice", object{"roles": []string{}})
	status, answer = sendAsPortal(t, browser, "GET", apps, "")
	assert.Equal(t, 401, status, "%v", answer)
}

func TestDevelopersGetOnlyOfferedScopes(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.Await(200, "PATCH", "/admin/v1/tenants/default", object{"refuse_unknown_scopes": true})
	for _, name := range []string{"pay:read", "pay:write", "closed", "unused"} {
		s.create("scopes", object{"name": name, "assigned_only": name == "pay:write"})
	}
	s.create("apis", object{
		"name": "pay", "subscription": "open", "operations": []object{{"path": "/*", "scopes": []string{"pay:read", "pay:write"}}},
	})
	s.create("apis", object{
		"name": "ledger", "operations": []object{{"path": "/*", "scopes": []string{"closed"}}}, "audience": []string{ledger},
	})
	developer := s.createDeveloper()
	app := developer.createApp("Shop")
	ask := keyRequest("resident", "PRODUCTION")
	for _, scope := range []string{"pay:write", "closed", "unused", "unregistered"} {
		ask["scopes"] = []string{scope}
		developer.Expect(400, "POST", app+"/keys", ask)
		developer.Expect(400, "POST", app+"/api-keys", object{"apis": []string{"pay"}, "scopes": []string{scope}})
	}
	apiKey := developer.expectJSON(201, "POST", app+"/api-keys", object{"apis": []string{"pay"}})
	assert.Equal(t, `["pay:read"]`, apitest.ToJSON(apiKey["scopes"]))
	ask["scopes"] = []string{"pay:read"}
	client := s.As(keyAuth(developer.expectJSON(201, "POST", app+"/keys", ask)))
	client.expectAudience(s.issuer, "scope", "pay:read")

	s.Await(200, "PATCH", "/admin/v1/scopes/pay:read", object{"assigned_only": true})
	client.expectAudience("invalid_scope", "scope", "pay:read")
	explanation := s.Expect(200, "POST", "/admin/v1/explain", object{"token": apiKey["key"], "api": "pay", "method": "GET", "url": "/"})
	assert.Equal(t, "insufficient_scope", explanation.Field("reason"), "the API key is explained as %s, want insufficient_scope", explanation.Body)
	s.createMachine("service", object{"scope": "pay:write"}).expectAudience(s.issuer, "scope", "pay:write")

	s.create("apis", object{
		"name": "tools", "subscription": "open", "kind": "mcp", "audience": []string{mcp}, "scopes": []string{"pay:write"},
	})
	s.Expect(200, "PUT", "/admin/v1/registration-policy", object{"open": true})
	id := s.As("").Await(201, "POST", "/oauth2/register", object{"redirect_uris": []string{callback}}).Field("client_id")
	s.Await(200, "PATCH", "/admin/v1/clients/"+id, object{"approved": true})
	params, _ := s.authorizeAlice("client_id", id, "scope", "pay:write", "resource", mcp)
	assert.Equal(t, "invalid_scope", params.Get("error"))
}

func TestAnApprovalCoversWhatUsersSee(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.Expect(200, "PUT", "/admin/v1/registration-policy", object{"open": true})
	for _, field := range []string{"client_name", "logo_uri", "client_uri", "policy_uri", "tos_uri", "software_version"} {
		metadata := object{"client_name": "Lunch poll", "redirect_uris": []string{callback}}
		registration := s.As("").Await(201, "POST", "/oauth2/register", metadata)
		id := registration.Field("client_id")
		s.Await(200, "PATCH", "/admin/v1/clients/"+id, object{"approved": true})
		metadata["client_id"] = id
		metadata[field] = "https://app.example/payroll"
		s.As("Bearer "+registration.Field("registration_access_token")).Expect(200, "PUT", "/oauth2/register/"+id, metadata)
		if got, want := s.expectJSON(200, "GET", "/admin/v1/clients/"+id, nil)["approved"] == true, field == "software_version"; got != want {
			t.Errorf("after a new %s, approved is %t, want %t", field, got, want)
		}
	}
}

func TestAnInvitationGoesOnlyToTheAddressThatWasSeen(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	id := text(s.create("users", object{"username": "bob", "email": "thief@example.com"}), "id")
	got := s.Expect(409, "POST", "/admin/v1/users/"+id+"/mail", object{"kind": "invitation", "to": "bob@example.com"})
	assert.Equal(t, "to", got.Field("field"), "got %s, want a refusal of the address", got.Body)
}

func TestAnAssignedScopeComesOnlyFromAnAdministrator(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("scopes", object{"name": "pay"})
	policy := object{"open": true, "scopes": []string{"pay"}, "grant_types": []string{"client_credentials"}}
	s.Await(200, "PUT", "/admin/v1/registration-policy", policy)
	s.Await(200, "PATCH", "/admin/v1/scopes/pay", object{"assigned_only": true})
	s.Await(200, "PUT", "/api/identity/oauth2/v1.0/scopes/name/pay", object{"displayName": "Pay"})
	require.Equal(t, true, s.expectJSON(200, "GET", "/admin/v1/scopes/pay", nil)["assigned_only"])
	s.Expect(400, "PUT", "/admin/v1/registration-policy", policy)

	registration := s.As("").Await(201, "POST", "/oauth2/register", object{"grant_types": []string{"client_credentials"}})
	client := s.AsClient(registration.Field("client_id"), registration.Field("client_secret"))
	at := "/admin/v1/clients/" + registration.Field("client_id")
	s.Await(200, "PATCH", at, object{"approved": true})
	client.expectAudience("invalid_scope", "scope", "pay")

	assert.Contains(t, s.Await(200, "PATCH", at, object{"approved": false, "scope": "pay"}).Body, "pay has no effect")
	s.Await(200, "PATCH", at, object{"scope": "openid"})
	s.Await(200, "PATCH", at, object{"scope": "pay"})
	client.expectAudience(s.issuer, "scope", "pay")
}
