package api

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testokta"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
)

// TestAdminScopeNeedsApproval checks that a self-registered client cannot administer the tenant with its own
// credentials, although it has the scope keyraft:admin for its users' logins.
func TestAdminScopeNeedsApproval(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	root.Expect(200, "PUT", "/admin/v1/registration-policy", `{"open":true,"grant_types":["authorization_code","client_credentials"]}`)
	registration := root.As("").Expect(201, "POST", "/oauth2/register", map[string]any{"redirect_uris": []string{callback}})
	id := registration.Field("client_id")
	root.Expect(200, "PATCH", "/admin/v1/clients/"+id, `{"scope":"openid keyraft:admin","grant_types":["authorization_code","client_credentials"]}`)
	root.Expect(200, "PATCH", "/admin/v1/clients/"+id, `{"approved":false}`) // giving that scope has approved it
	client := root.AsClient(id, registration.Field("client_secret"))
	const form = "grant_type=client_credentials&scope=keyraft:admin"
	client.Expect(400, "POST", "/oauth2/token", form)

	root.Expect(200, "PATCH", "/admin/v1/clients/"+id, `{"approved":true}`)
	admin := root.As("Bearer " + client.Expect(200, "POST", "/oauth2/token", form).Field("access_token"))
	admin.Expect(200, "GET", "/admin/v1/users", nil)
	root.Expect(200, "PATCH", "/admin/v1/clients/"+id, `{"approved":false}`)
	admin.Expect(401, "GET", "/admin/v1/users", nil)
}

// TestAClientsOwnUpdateGetsItNoAdminToken checks that the update costs the client its approval, and that it can make none once an
// administrator has given it the scope.
func TestAClientsOwnUpdateGetsItNoAdminToken(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	root.Expect(200, "PUT", "/admin/v1/registration-policy", `{"open":true,"grant_types":["authorization_code","client_credentials"]}`)
	registration := root.As("").Expect(201, "POST", "/oauth2/register", object{"redirect_uris": []string{callback}})
	id := registration.Field("client_id")
	path, self := "/admin/v1/clients/"+id, root.As("Bearer "+registration.Field("registration_access_token"))
	update := object{"client_id": id, "scope": "keyraft:admin", "grant_types": []string{"client_credentials"}}

	require.Equal(t, true, root.Expect(200, "PATCH", path, `{"approved":true}`).JSON["approved"])
	self.Expect(400, "PUT", "/oauth2/register/"+id, update)
	wider := self.Expect(200, "PUT", "/oauth2/register/"+id, object{"client_id": id, "redirect_uris": []string{callback, callback + "2"}})
	assert.Equal(t, false, root.Expect(200, "GET", path, nil).JSON["approved"], "after it has widened its access")

	root.Expect(200, "PATCH", path, `{"scope":"openid keyraft:admin"}`)
	root.As("Bearer "+wider.Field("registration_access_token")).Expect(401, "PUT", "/oauth2/register/"+id, update)
	client := root.AsClient(id, registration.Field("client_secret"))
	client.Expect(400, "POST", "/oauth2/token", "grant_type=client_credentials&scope=keyraft:admin")
}

// TestDisabledOwnerLendsNoRole checks that an application loses its owner's roles while the owner is disabled.
func TestDisabledOwnerLendsNoRole(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	root.Expect(201, "POST", "/admin/v1/roles", `{"name":"buyer"}`)
	root.Expect(201, "POST", "/admin/v1/scopes", `{"name":"pay","roles":["buyer"]}`)
	bob := root.Expect(201, "POST", "/admin/v1/users", `{"username":"bob","roles":["buyer"]}`).Field("id")
	app := root.createApp("Shop", map[string]any{"owner": bob, "groups": []string{"team"}})
	client := root.As(keyAuth(root.Expect(201, "POST", app+"/keys", `{"key_type":"PRODUCTION","grant_types":["client_credentials"],"scopes":["pay"]}`).JSON))
	const form = "grant_type=client_credentials&scope=pay"
	client.Expect(200, "POST", "/oauth2/token", form)
	root.Expect(200, "PATCH", "/admin/v1/users/"+bob, `{"enabled":false}`)
	client.Expect(400, "POST", "/oauth2/token", form)
}

// TestRoleEndsWithItsMapping checks that a user loses a mapped role when the administrator removes the rule that
// gave it, without a new login at the provider.
func TestRoleEndsWithItsMapping(t *testing.T) {
	t.Parallel()

	const given = `{"role_mapping":[{"remote":"staff","local":"admin"},{"remote":"root","local":"admin"}]}`
	p := newFakeProvider(t, map[string]any{"roles_claim": "groups"})
	p.patch("clients/web", 200, `{"scope":"openid keyraft:admin","skip_consent":true}`)

	for change, keeps := range map[string]bool{
		`{"role_mapping":[{"remote":"staff","local":"admin"}]}`: true,
		`{"role_mapping":[{"remote":"root","local":"admin"}]}`:  false,
		`{"role_mapping":null}`:                                 false,
		`{"enabled":false}`:                                     false,
	} {
		p.patch("identity-providers/corp", 200, `{"enabled":true}`)
		p.patch("identity-providers/corp", 200, given)
		p.Browser = p.newBrowser()
		page, _ := p.followButton(p.Open(t, authorizePath("scope", "openid keyraft:admin")),
			map[string]any{"groups": []string{"staff"}, "auth_time": time.Now().Unix()})
		issued := p.redeem(200, p.obtainCode(page))
		admin := p.As("Bearer " + text(issued, "access_token"))
		admin.Expect(200, "GET", "/admin/v1/users", nil)

		p.patch("identity-providers/corp", 200, change)
		got := admin.Send("GET", "/admin/v1/users", nil)
		assert.Equal(t, keeps, got.Status == 200, "%s: the admin API answers %d", change, got.Status)

		refreshed := p.AsClient("web", p.secret).Send("POST", "/oauth2/token",
			newForm("grant_type", "refresh_token", "refresh_token", text(issued, "refresh_token")))
		if got := refreshed.Field("scope"); (got == "openid keyraft:admin") != keeps {
			t.Errorf("%s: the scope after a refresh is %q", change, got)
		}
	}
}

// TestMappingNeedsTheExactName checks that neither an unverified address nor a similar group name matches a rule of
// role_mapping.
func TestMappingNeedsTheExactName(t *testing.T) {
	t.Parallel()
	const ceo = "ceo@corp.example"
	p := newFakeProvider(t, nil)
	for _, tt := range []struct {
		claim  string
		claims map[string]any
		roles  string
	}{
		{"email", map[string]any{"email": ceo, "email_verified": false}, "null"},
		{"email", map[string]any{"email": ceo, "email_verified": true}, `["admin"]`},
		{"groups", map[string]any{"groups": []string{" ops"}}, "null"},
		{"groups", map[string]any{"groups": []string{"ops"}}, `["admin"]`},
	} {
		p.patch("identity-providers/corp", 200, `{"roles_claim":"`+tt.claim+`","role_mapping":[{"remote":"`+ceo+`","local":"admin"},{"remote":"ops","local":"admin"}]}`)
		tt.claims["preferred_username"] = "ada"
		p.login(tt.claims)
		assert.Equal(t, tt.roles, apitest.ToJSON(p.getUser("corp/ada")["roles"]), "%v", tt.claims)
	}
}

// TestTrustedIssuerMapsNoUnverifiedAddress checks the roles of a workload.
func TestTrustedIssuerMapsNoUnverifiedAddress(t *testing.T) {
	t.Parallel()
	const grant = "urn:ietf:params:oauth:grant-type:jwt-bearer"
	s := newFixture(t)
	issuer := testpeer.NewIssuer(t, "ci", "ci_.+")
	s.create("trusted-issuers", map[string]any{
		"issuer": issuer.URL, "jwks_uri": issuer.URL + "/jwks", "roles_claim": "email",
		"role_mapping": []any{map[string]any{"remote": "ceo@corp.example", "local": "admin"}},
	})
	s.patch("clients/web", 200, `{"scope":"keyraft:admin","grant_types":["authorization_code","`+grant+`"]}`)
	for verified, status := range map[bool]int{true: 200, false: 400} {
		assertion := issuer.Token("k1", map[string]any{"aud": s.issuer, "email": "ceo@corp.example", "email_verified": verified})
		s.webToken(status, "grant_type", grant, "assertion", assertion, "scope", "keyraft:admin")
	}
}

// TestSAMLAsksTheUsersProvider checks that a user's session opens no SAML application after the user's identity
// provider was disabled. OAuth clients get no tokens for that user either.
func TestSAMLAsksTheUsersProvider(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	wiki := testsaml.New(t, "https://wiki.example")
	p.create("service-providers", map[string]any{"entity_id": wiki.ID, "metadata": wiki.MetadataAsSP(t, false)})
	p.login(nil)
	require.NotEmpty(t, responseIn(t, p.Open(t, wiki.LoginURL(t))), "no assertion while the provider is enabled")
	p.patch("identity-providers/corp", 200, `{"enabled":false}`)
	assert.Empty(t, responseIn(t, p.Open(t, wiki.LoginURL(t))), "an assertion for a user of a disabled provider")
}

// TestRevokedExternalTokenIsNotExchanged checks that a key manager's revoked token cannot be exchanged for a new
// token.
func TestRevokedExternalTokenIsNotExchanged(t *testing.T) {
	t.Parallel()
	const grant = "urn:ietf:params:oauth:grant-type:token-exchange"
	s := newFixture(t)
	acme := testpeer.NewIssuer(t, "acme", "acme_.+")
	manager := acme.KeyManager(map[string]any{"order": 1, "kind": "reference", "value": "acme_"})
	manager["token_type"] = "both"
	s.create("key-managers", manager)
	s.patch("clients/web", 200, `{"grant_types":["authorization_code","`+grant+`"]}`)
	for field, claims := range map[string]map[string]any{"token": {}, "client_id": {"azp": "quiz"}, "subject": {"sub": "quiz"}} {
		claims["aud"] = s.issuer
		token := acme.Token("k1", claims)
		form := []string{"grant_type", grant, "subject_token", token, "subject_token_type", "urn:ietf:params:oauth:token-type:jwt"}
		s.webToken(200, form...)
		target := map[string]any{"key_manager": "acme", field: "quiz"}
		if field == "token" {
			target[field] = token
		}
		s.Expect(200, "POST", "/admin/v1/revocations", target)
		got := s.AsClient("web", s.secret).Send("POST", "/oauth2/token", newForm(form...))
		assert.Equal(t, 400, got.Status, "after a revocation by %s", field)
	}
}

// TestDeletedKeyAtAGlobalKeyManager checks that deleting a tenant's key revokes the tokens of its client, although
// the key manager belongs to another tenant.
func TestDeletedKeyAtAGlobalKeyManager(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	acme := root.createTenant("acme")
	signer := testpeer.NewIssuer(t, "world", "world_.+")
	root.addOkta("world", testokta.Start(t).URL, map[string]any{
		"global": true, "self_validate_jwt": true, "further_issuers": []string{signer.URL},
		"client_claims": []string{"azp"}, "certificates": map[string]any{"kind": "jwks", "value": signer.URL + "/jwks"},
	})
	app := acme.createApp("Orders")
	key := acme.Expect(201, "POST", app+"/keys", keyRequest("world", "PRODUCTION"))
	token := signer.Token("k1", map[string]any{"azp": key.Field("consumer_key")})
	reason := func() string {
		return acme.Expect(200, "POST", "/admin/v1/explain", map[string]any{"token": token}).Field("reason")
	}
	eventually(t, func() bool { return reason() == "" }, reason)
	acme.Expect(204, "DELETE", app, nil)
	assert.Equal(t, "revoked", reason())
}

// TestRefreshDropsWithdrawnResource checks that a refresh token gives no token for a resource that the
// administrator has removed from the client.
func TestRefreshDropsWithdrawnResource(t *testing.T) {
	t.Parallel()
	const payroll = "https://payroll.example"
	s := newFixture(t)
	s.patch("clients/web", 200, `{"skip_consent":true,"resources":["`+payroll+`"]}`)
	issued := s.redeem(200, callbackParams(t, s.signIn(s.Open(t, authorizePath("resource", payroll)))).Get("code"))
	s.patch("clients/web", 200, `{"resources":null}`)
	s.webToken(400, "grant_type", "refresh_token", "refresh_token", text(issued, "refresh_token"))
}

// TestRestoreKeepsTenantsWithOneIDApart checks a restore that brings back a deleted tenant whose ID was given to a
// new tenant. The new tenant's admin tokens and gateways must not get the old tenant's data.
func TestRestoreKeepsTenantsWithOneIDApart(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	root.createTenant("acme").Expect(201, "POST", "/admin/v1/users", `{"username":"bob"}`)
	steady := root.createTenant("steady")
	backup := root.Expect(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
	root.Send("DELETE", "/admin/v1/tenants/acme?force=true", nil)
	eventually(t, func() bool { return root.Send("GET", "/admin/v1/tenants/acme", nil).Status == 404 },
		func() string { return "the tenant is not deleted" })
	successor := root.createTenant("acme")
	root.Expect(201, "POST", "/admin/v1/gateways", `{"name":"edge","tenants":["acme"]}`)
	root.Expect(201, "POST", "/admin/v1/gateways", `{"name":"both","tenants":["acme","steady"]}`)
	root.Expect(200, "POST", "/admin/v1/cluster/snapshot", backup, "Content-Type", "application/octet-stream")
	successor.Await(401, "GET", "/admin/v1/users", nil)
	steady.Await(200, "GET", "/admin/v1/users", nil)
	got := root.Expect(200, "GET", "/admin/v1/gateways", nil).Body
	assert.NotContains(t, got, "edge")
	assert.Contains(t, got, `"tenants":["steady"]`)
}

// TestProvidersUserCannotBypassTheProvider checks that a user whose account comes from a provider cannot keep the
// account's roles by connecting an external account to it.
func TestProvidersUserCannotBypassTheProvider(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, map[string]any{"roles_claim": "groups", "role_mapping": []any{map[string]any{"remote": "ops", "local": "admin"}}})
	claims := map[string]any{"preferred_username": "ada", "groups": []string{"ops"}, "auth_time": time.Now().Unix()}
	p.login(claims)
	page := p.Open(t, "/account")
	assert.NotContains(t, page.Text, "/account/connect?", "the account page offers to connect an account")
	if connectPage := p.Open(t, "/account/connect?provider=corp"); strings.Contains(connectPage.Text, "token=") {
		claims["auth_time"] = time.Now().Unix()
		p.respond(p.Open(t, findLink(t, connectPage, "token=")), claims)
	}
	claims["groups"] = []string{}
	p.login(claims)
	got := apitest.ToJSON(p.getUser("corp/ada")["roles"])
	assert.Equal(t, "null", got, "after the provider removed the group, the roles are %s", got)
}

func TestClientCannotUndoOrCrowdOutAnAdministratorsChange(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	root.Expect(200, "PUT", "/admin/v1/registration-policy", `{"open":true,"max_per_address":1}`)
	own := root.As("").Expect(201, "POST", "/oauth2/register", object{"redirect_uris": []string{callback}})
	id := own.Field("client_id")
	update := func(status int) Response {
		return root.As("Bearer "+own.Field("registration_access_token")).
			Expect(status, "PUT", "/oauth2/register/"+id, object{"client_id": id, "redirect_uris": []string{callback}})
	}
	root.Expect(200, "PATCH", "/admin/v1/clients/"+id, `{"approved":true,"client_name":"Shop"}`)
	own = update(200)
	assert.Contains(t, root.Expect(200, "GET", "/admin/v1/audit?target="+id, nil).Body, "registration access token")
	update(429)
	root.Expect(200, "PATCH", "/admin/v1/clients/"+id, `{"dpop_bound_access_tokens":true}`)
	update(401)
}

func TestEndingALeakedSecretEndsTheRegistrationToken(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	root.Expect(200, "PUT", "/admin/v1/registration-policy", `{"open":true}`)
	made := root.As("").Expect(201, "POST", "/oauth2/register", object{"redirect_uris": []string{callback}})
	id, thief := made.Field("client_id"), root.As("Bearer "+made.Field("registration_access_token"))
	root.Expect(200, "POST", "/admin/v1/clients/"+id+"/secret", nil)
	thief.Expect(200, "GET", "/oauth2/register/"+id, nil)
	root.Expect(200, "POST", "/admin/v1/clients/"+id+"/secret", `{"keep":"0"}`)
	thief.Expect(401, "GET", "/oauth2/register/"+id, nil)
}
