package api

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// createAPIWithScopes creates an API whose operation /SCOPE needs each of the scopes, and those scopes if they are missing.
func (s *fixture) createAPIWithScopes(api object, scopes ...string) {
	s.t.Helper()
	var operations []object
	for _, scope := range scopes {
		s.Send("POST", "/admin/v1/scopes", object{"name": scope})
		operations = append(operations, object{"path": "/" + scope, "scopes": []string{scope}})
	}
	api["operations"] = operations
	s.create("apis", api)
}

func TestASubscriptionGivesAClientItsScopes(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	b.create("roles", object{"name": "boss"})
	b.create("scopes", object{"name": "erase", "assigned_only": true})
	b.create("scopes", object{"name": "audit", "api": "ledger", "roles": []string{"boss"}})
	b.createAPIWithScopes(object{"name": "ledger", "audience": ledger}, "read", "write", "erase", "audit")
	job := b.createMachine("job", object{"scope": "profile"})
	listScopes := func() string {
		return job.Await(200, "POST", "/oauth2/token", newForm("grant_type", "client_credentials")).Field("scope")
	}
	job.expectAudience("invalid_scope", "scope", "read")

	at := b.subscribe("ledger", object{"client_id": "job"})
	assert.Equal(t, "profile read write", listScopes())
	b.awaitReason("", core.Request{Token: ownToken(job, "write"), API: "ledger", URL: "/write"})
	job.expectAudience("invalid_scope", "scope", "erase")

	b.Await(200, "PATCH", at, object{"scopes": []string{"read", "erase", "audit"}})
	assert.Equal(t, "profile erase read", listScopes(), "it has no owner who could have the role for audit")
	job.expectAudience("invalid_scope", "scope", "audit")
	b.patch("clients/job", 200, `{"scope":"audit"}`)
	job.expectAudience(ledger, "scope", "audit")

	b.Await(200, "PATCH", at, object{"state": "blocked"})
	assert.Equal(t, "audit", listScopes())
}

func TestAClientThatIsRegisteredForSomeScopesOfAnAPIKeepsToThose(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("scopes", object{"name": "write", "api": "ledger"})
	s.createAPIWithScopes(object{"name": "ledger", "audience": ledger}, "read", "write")
	reader := s.createMachine("reader", object{"scope": "read"})

	at := s.subscribe("ledger", object{"client_id": "reader"})
	reader.expectAudience("invalid_scope", "scope", "write")

	s.Await(200, "PATCH", at, object{"scopes": []string{"read", "write"}})
	reader.expectAudience(ledger, "scope", "write")
}

func TestAClientsTokenEndsWithTheAssignedScopeOfItsSubscription(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("scopes", object{"name": "erase", "assigned_only": true})
	s.createAPIWithScopes(object{"name": "ledger", "subscription": "open"}, "read", "erase")
	job := s.createMachine("job", nil)
	at := s.subscribe("ledger", object{"client_id": "job", "scopes": []string{"read", "erase"}})
	reading, erasing := ownToken(job, "read"), ownToken(job, "erase")

	s.Await(204, "DELETE", at, nil)
	assert.True(t, s.isRevoked(erasing))
	assert.False(t, s.isRevoked(reading))
}

func TestWhichAudiencesANamedScopeBrings(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for scope, api := range map[string]string{"orders": "orders", "news": "news", "wiki": "wiki", "pay": "payroll"} {
		s.create("scopes", object{"name": scope, "api": api})
	}
	s.createAPIWithScopes(object{"name": "orders", "audience": "urn:orders"}, "orders", "read", "write")
	s.createAPIWithScopes(object{"name": "stock", "audience": "urn:stock"}, "read", "write")
	s.createAPIWithScopes(object{"name": "news", "audience": "urn:news", "subscription": "open"}, "news")
	s.createAPIWithScopes(object{"name": "wiki"}, "wiki")
	s.createAPIWithScopes(object{"name": "payroll", "audience": "urn:payroll"}, "read", "pay")
	s.createAPIWithScopes(object{"name": "retired", "audience": "urn:retired", "enabled": false}, "orders")
	job := s.createMachine("job", object{"scope": "news pay", "default_audience": "kafka"})
	for _, api := range []string{"orders", "wiki", "retired"} {
		s.subscribe(api, object{"client_id": "job"})
	}
	s.subscribe("stock", object{"client_id": "job", "scopes": []string{"read"}})

	for scope, want := range map[string]string{
		"":            `["kafka","` + s.issuer + `","urn:news","urn:orders"]`,
		"orders":      "urn:orders",
		"read":        `["kafka","urn:stock","urn:orders"]`,
		"read write":  `["kafka","urn:orders"]`,
		"orders news": `["urn:orders","urn:news"]`,
		"orders wiki": `["kafka","` + s.issuer + `","urn:orders"]`,
		"wiki":        `["kafka","` + s.issuer + `"]`,
		"pay":         "kafka",
	} {
		job.expectAudience(want, "scope", scope)
	}
	job.expectAudience("urn:news", "scope", "orders news", "resource", "urn:news")
}

func TestARequestOfWhichASubscriptionLeavesNoScopeIsRefused(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.createAPIWithScopes(object{"name": "ledger", "audience": ledger}, "read", "write")
	s.create("users", object{"username": "nora", "password": phrase})
	s.patch("tenants/default", 200, `{"grant_types":["password","client_credentials"]}`)
	tool := s.createMachine("tool", object{"grant_types": []string{"password"}, "scope": "read write", "skip_consent": true})
	s.subscribe("ledger", object{"client_id": "tool", "scopes": []string{"read"}})
	ask := func(scope string) Response {
		return tool.Send("POST", "/oauth2/token",
			newForm("grant_type", "password", "username", "nora", "password", phrase, "scope", scope, "resource", ledger))
	}

	assert.Equal(t, "read", ask("read write").Field("scope"))
	assert.Equal(t, "invalid_scope", ask("write").Field("error"))
}

func TestTooManyAudiencesOfAScopeNeedAResource(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	job := s.createMachine("job", object{"scope": "read"})
	form := newForm("grant_type", "client_credentials", "scope", "read")
	for i := range 17 {
		s.createAPIWithScopes(object{"name": fmt.Sprint("api-", i), "audience": fmt.Sprint("urn:", i), "subscription": "open"}, "read")
		if i == 15 {
			assert.Len(t, jwtClaims(t, ownToken(job, "read"))["aud"], 16)
		}
	}

	assert.Contains(t, job.Expect(400, "POST", "/oauth2/token", form).Body, "name a resource")
	job.expectAudience("urn:3", "scope", "read", "resource", "urn:3")
}

func TestAWebAppNeedsToKnowOnlyItsScopes(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	b.createAPIWithScopes(object{"name": "ledger", "audience": ledger}, "ledger")
	b.create("clients", object{
		"client_id": "spa", "token_endpoint_auth_method": "none", "redirect_uris": []string{callback},
		"grant_types": []string{"authorization_code", "refresh_token"},
	})
	b.subscribe("ledger", object{"client_id": "spa"})
	refresh := func(answer object) object {
		form := newForm("grant_type", "refresh_token", "client_id", "spa", "refresh_token", text(answer, "refresh_token"))
		return b.As("").Await(200, "POST", "/oauth2/token", form).JSON
	}

	params, _ := b.authorizeAlice("client_id", "spa", "scope", "openid profile ledger")
	first := b.redeemAs(200, "spa", params)
	params, _ = b.authorizeAlice("client_id", "spa", "scope", "")
	unnamed := b.redeemAs(200, "spa", params)
	for _, answer := range []object{first, refresh(first), unnamed, refresh(unnamed)} {
		assert.Equal(t, apitest.ToJSON([]string{b.issuer, ledger}), audienceOf(t, answer))
		b.awaitReason("", core.Request{Token: text(answer, "access_token"), API: "ledger", URL: "/ledger"})
	}
	b.As("Bearer "+text(first, "access_token")).Expect(200, "GET", "/oauth2/userinfo", nil)
}
