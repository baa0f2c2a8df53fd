package api

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// claimsOfLogin signs alice in at the client web, and returns what each target shows.
func (s *fixture) claimsOfLogin(scope string) map[string]map[string]any {
	s.t.Helper()
	params, _ := s.authorizeAlice("scope", scope)
	return s.claimsOfTokens(s.redeem(200, params.Get("code")))
}

func (s *fixture) claimsOfTokens(answer map[string]any) map[string]map[string]any {
	s.t.Helper()
	token := text(answer, "access_token")
	return map[string]map[string]any{
		"access_token": jwtClaims(s.t, token), "id_token": jwtClaims(s.t, answer["id_token"]),
		"userinfo":      s.As("Bearer "+token).Await(200, "GET", "/oauth2/userinfo", nil).JSON,
		"introspection": s.AsClient("web", s.secret).Await(200, "POST", "/oauth2/introspect", newForm("token", token)).JSON,
	}
}

func (c *Client) askOwnToken(pairs ...string) string {
	c.t.Helper()
	return c.Await(200, "POST", "/oauth2/token", newForm(append(pairs, "grant_type", "client_credentials")...)).Field("access_token")
}

func TestClaimRulesReachTheirTargetsAsPreviewed(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.patchUser("alice", map[string]any{"email": "a@example.com", "email_verified": true, "claims": map[string]any{"alias": "b@example.com"}})
	s.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"claim_rules":[{"claim":"x.access","value":["tenant"]},
		{"claim":"x.id","source":"username","targets":["id_token"]}]}`)
	s.Expect(201, "POST", "/admin/v1/scopes", `{"name":"lake","audiences":["lakekeeper"],"claim_rules":[{"claim":"x.access","value":["scope"]},
		{"claim":"x.info","source":"name","targets":["userinfo"]}]}`)
	s.Expect(200, "PATCH", "/admin/v1/clients/web", `{"scope":"openid email lake","claim_rules":[{"claim":"x.access","value":["client"]},
		{"claim":"x.hidden","source":"name","targets":["introspection"]},{"claim":"https://example.com/a.b","value":1},
		{"claim":"email","source":"attribute:alias","targets":["userinfo"]}]}`)
	got := s.claimsOfLogin("openid email lake")
	assert.Contains(t, got["access_token"], "https://example.com/a.b")
	assert.Equal(t, "lakekeeper", got["access_token"]["aud"])
	assert.Equal(t, "b@example.com", got["userinfo"]["email"])
	assert.Equal(t, false, got["userinfo"]["email_verified"], "only the other address is verified")

	const path = "/admin/v1/clients/web/token-preview"
	preview := s.Expect(200, "POST", path, `{"user":"@alice","scope":"openid email lake"}`).JSON
	for target, want := range map[string]string{
		"access_token": `{"access":["scope","client"]}`, "id_token": `{"id":"alice"}`, "userinfo": `{"info":"Alice"}`,
		"introspection": `{"access":["scope","client"],"hidden":"Alice"}`,
	} {
		assert.JSONEq(t, want, apitest.ToJSON(got[target]["x"]), target)
		for _, varying := range []string{"iat", "exp", "jti", "gid", "ev", "auth_time", "acr", "amr", "sid", "nonce", "at_hash", "derived_from"} {
			delete(got[target], varying)
			delete(preview[target].(map[string]any), varying)
		}
		assert.Equal(t, got[target], preview[target], target)
	}
	assert.NotContains(t, s.claimsOfLogin("openid")["userinfo"], "x")
	for _, body := range []string{`{}`, `{"user":"nobody"}`, `{"user":"@nobody"}`, `{"user":"@alice","scope":"keyraft:admin"}`} {
		s.Expect(400, "POST", path, body)
	}
	for _, path := range []string{"tenants/default", "scopes/lake", "clients/web"} {
		s.Expect(400, "PATCH", "/admin/v1/"+path, `{"claim_rules":[{"claim":"act.sub","value":"x"}]}`)
		s.Expect(400, "PATCH", "/admin/v1/"+path, `{"claim_rules":[{"claim":"a","value":"x","target":"userinfo"}]}`)
	}
}

func TestUnapprovedClientNeedsConsentForEveryTarget(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.Expect(200, "PATCH", "/admin/v1/clients/web", `{"approved":false,"access_token_profile":"keycloak"}`)
	params, _ := s.authorizeAlice()
	refresh := text(s.redeem(200, params.Get("code")), "refresh_token")
	s.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"claim_rules":[
		{"claim":"x.a","source":"username","targets":["access_token","id_token","userinfo"]},
		{"claim":"x.b","source":"username","targets":["introspection"]}]}`)
	for target, claims := range s.claimsOfTokens(s.webToken(200, "grant_type", "refresh_token", "refresh_token", refresh)) {
		assert.NotContains(t, claims, "x", target)
		assert.NotContains(t, claims, "azp", target)
	}
	got := s.claimsOfLogin("openid")
	for target, claims := range got {
		assert.Contains(t, claims["x"], "a", target)
	}
	assert.Contains(t, got["introspection"]["x"], "b")
}

func TestKeycloakProfileShapesTokens(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("roles", map[string]any{"name": "acme/admin", "keycloak_name": "admin"})
	s.create("roles", map[string]any{"name": "shop/buy"})
	s.create("groups", map[string]any{"name": "staff", "roles": []string{"acme/admin", "shop/buy"}})
	s.patchUser("alice", map[string]any{"email": "alice@example.com", "groups": []string{"staff"}})
	s.Expect(200, "PATCH", "/admin/v1/clients/web", `{"access_token_profile":"keycloak"}`)
	login := s.claimsOfLogin("openid")
	own := jwtClaims(t, s.createMachine("job", map[string]any{"access_token_profile": "keycloak", "groups": []string{"staff"}}).askOwnToken())
	for _, claims := range []map[string]any{login["access_token"], login["introspection"], own} {
		assert.JSONEq(t, `{"roles":["admin"]}`, apitest.ToJSON(claims["realm_access"]))
		assert.JSONEq(t, `{"shop":{"roles":["buy"]}}`, apitest.ToJSON(claims["resource_access"]))
		assert.Equal(t, claims["client_id"], claims["azp"])
		assert.Equal(t, "Bearer", claims["typ"])
	}
	assert.Equal(t, "service-account-job", own["preferred_username"])
	assert.Subset(t, login["id_token"], map[string]any{
		"typ": "ID", "azp": "web", "preferred_username": "alice", "email": "alice@example.com", "email_verified": false,
	})
}

func TestClientRolesOnlyFeedClaims(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.Send("POST", "/admin/v1/roles", `{"name":"admin"}`)
	s.Expect(400, "POST", "/admin/v1/clients", `{"roles":["missing"]}`)
	s.Expect(201, "POST", "/admin/v1/apis", `{"name":"vault","audience":"vault"}`)
	s.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"claim_rules":[{"claim":"roles","source":"roles"}]}`)
	job := s.createMachine("job", map[string]any{"roles": []string{"admin"}})
	token := job.askOwnToken()
	assert.Equal(t, []any{"admin"}, jwtClaims(t, token)["roles"])
	s.As("Bearer "+token).Expect(403, "GET", "/admin/v1/users", nil)
	job.expectAudience("invalid_scope", "scope", "keyraft:admin")
	job.expectAudience("invalid_target", "audience", "vault")
	s.Expect(200, "PATCH", "/admin/v1/clients/job", `{"approved":false}`)
	assert.NotContains(t, jwtClaims(t, job.askOwnToken()), "roles")

	s.Expect(200, "PUT", "/admin/v1/registration-policy", `{"open":true}`)
	wishes := map[string]any{
		"redirect_uris": []string{callback}, "roles": []string{"admin"}, "groups": []string{"staff"}, "attributes": map[string]any{"a": 1},
		"claim_rules": json.RawMessage(`[{"claim":"a","value":1}]`), "extra_audiences": []string{"vault"}, "access_token_profile": "keycloak",
	}
	stored := s.expectJSON(200, "GET", "/admin/v1/clients/"+s.As("").Await(201, "POST", "/oauth2/register", wishes).Field("client_id"), nil)
	delete(wishes, "redirect_uris")
	for name := range wishes {
		assert.NotContains(t, stored, name)
	}
}

func TestScopeBringsOnlyAudiencesThatAdmitTheClient(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.Expect(201, "POST", "/admin/v1/apis", `{"name":"vault","audience":"vault"}`)
	s.Expect(201, "POST", "/admin/v1/scopes", `{"name":"lake","audiences":["lakekeeper","vault"]}`)
	job := s.createMachine("job", map[string]any{"scope": "lake read keyraft:admin"})
	job.expectAudience("lakekeeper", "scope", "lake")
	job.expectAudience(s.issuer, "scope", "read")
	job.expectAudience(s.issuer, "scope", "lake keyraft:admin")
	s.create("subscriptions", object{"api": "vault", "client_id": "web"})
	s.Expect(409, "DELETE", "/admin/v1/apis/vault", nil)

	s.Expect(400, "PATCH", "/admin/v1/clients/job", `{"extra_audiences":["extra"]}`)
	s.Expect(200, "PATCH", "/admin/v1/clients/job", `{"resources":["vault","extra"],"extra_audiences":["extra"],"default_audience":"home"}`)
	job.expectAudience(`["home","extra","lakekeeper"]`, "scope", "lake")
	s.create("subscriptions", object{"api": "vault", "client_id": "job"})
	job.expectAudience(`["home","extra","lakekeeper","vault"]`, "scope", "lake")
	job.expectAudience("vault", "scope", "lake", "audience", "vault")
}
