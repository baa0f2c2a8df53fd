package api

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
)

const feedRequest = "/gateway/v1/feed?instance=web&process=0123456789abcdef&kinds=token&bound_ms=1000"

func TestCredentialForRevocationsReadsNothingElse(t *testing.T) {
	t.Parallel()

	f := newFixture(t)
	created := f.create("gateways", object{"name": "orders", "revocations_only": true})
	assert.NotContains(t, created, "gossip_key")
	service := f.As("Bearer " + text(created, "credential"))

	service.Await(200, "GET", feedRequest, nil)
	for _, path := range []string{"revocations?since=0", "revocations/snapshot", "jwks", "members"} {
		service.Await(200, "GET", "/gateway/v1/"+path, nil)
	}

	for _, path := range []string{
		"apis", "key-managers", "events?since=0", "revocations?since=0&kinds=apikey_hash", "revocations?since=0&also=manager,api",
		"revocations/snapshot?also=manager,api",
	} {
		service.Await(403, "GET", "/gateway/v1/"+path, nil)
	}

	const ghost = "/gateway/v1/revocations?since=0&instance=ghost"
	service.Await(400, "GET", ghost, nil)
	service.Await(400, "GET", ghost, nil, wire.HeaderFailMode, "open", wire.HeaderBound, "1000")
	service.Await(400, "GET", ghost, nil, wire.HeaderFailMode, "closed", wire.HeaderBound, "86400001")
	assert.NotContains(t, f.Expect(200, "GET", "/admin/v1/gateways", nil).Body, "ghost")
	service.Await(200, "GET", ghost, nil, wire.HeaderFailMode, "closed", wire.HeaderBound, "1000")

	service.Await(403, "GET", "/internal/data/v1/keymanagers", nil)
	service.Await(403, "POST", "/gateway/v1/introspect", "token=x")
	service.Await(403, "POST", "/gateway/v1/usage", object{})
	service.Await(403, "POST", "/gateway/v1/refusals", object{})
	service.Await(401, "POST", "/oauth2/introspect", "token=x")
}

func TestChosenGatewayCredentialCanBeReplaced(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	first, second := strings.Repeat("a1", 16), strings.Repeat("b2", 16)
	f.Await(400, "POST", "/admin/v1/gateways", object{"name": "orders", "credential": "short"})
	assert.NotContains(t, f.create("gateways", object{"name": "orders", "credential": first, "revocations_only": true}), "credential")
	f.Await(409, "POST", "/admin/v1/gateways", object{"name": "other", "credential": first})
	f.As("Bearer "+first).Await(200, "GET", feedRequest, nil)
	f.Await(400, "PATCH", "/admin/v1/gateways/orders", object{"credential": second, "revocations_only": false})
	f.Await(412, "PATCH", "/admin/v1/gateways/orders", object{"credential": second}, "If-Match", `"1"`)
	f.Await(200, "PATCH", "/admin/v1/gateways/orders", object{"credential": second})
	f.Await(200, "PATCH", "/admin/v1/gateways/orders", object{"credential": second})
	f.Await(400, "PATCH", "/admin/v1/gateways/orders", object{"credential": first})
	f.Await(400, "POST", "/admin/v1/gateways", object{"name": "other", "credential": first})
	f.As("Bearer "+first).Await(401, "GET", feedRequest, nil)
	f.As("Bearer "+second).Await(403, "GET", "/gateway/v1/apis", nil)
	assert.NotContains(t, f.Await(200, "GET", "/admin/v1/audit", nil).Body, second)
}

func TestFeedNamesOnlyIssuersWhoseTokensAreGood(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.create("tenants", object{"id": "acme"})
	f.Await(200, "POST", "/t/acme/admin/v1/keys/rotate", object{"emergency": true})
	service := f.As("Bearer " + text(f.create("gateways", object{"name": "orders", "tenants": []string{"acme"}}), "credential"))
	cursor := ""
	issuers := func() any {
		page := service.Await(200, "GET", feedRequest+"&cursor="+cursor, nil)
		cursor = page.Field("cursor")
		return page.JSON["issuers"]
	}
	require.Len(t, issuers(), 1)
	f.Await(200, "POST", "/admin/v1/tenants/acme/suspend", nil)
	assert.Equal(t, object{}, issuers(), "suspended")
	f.Await(200, "POST", "/admin/v1/tenants/acme/resume", nil)
	assert.Len(t, issuers(), 1, "resumed")

	head := service.Await(200, "GET", "/gateway/v1/jwks", nil).JSON["head"]
	f.Await(200, "PATCH", "/t/acme/admin/v1/key-managers/resident", object{"enabled": false})
	assert.Equal(t, object{}, issuers(), "with its key manager disabled")
	assert.Contains(t, service.Await(200, "GET", fmt.Sprint("/gateway/v1/revocations?since=", head), nil).Body, `"disabled":true`)
}

func TestTokenForAnAPIKeyIsLimitedByItAndEndsWithIt(t *testing.T) {
	t.Parallel()
	const stock = "https://stock.example"
	b := newAPIKeyFixture(t)
	operations := []object{{"method": "GET", "path": "/*", "scopes": []string{"read"}}}
	b.create("apis", object{"name": "stock", "audience": stock, "subscription": "open", "operations": operations})
	newClient := func(subjects ...string) testAgent {
		return b.asAgent(b.create("clients", object{
			"grant_types": []string{agentExchange}, "scope": "read write", "token_exchange_subjects": subjects, "resources": []string{"urn:other"},
		}))
	}
	form := func(key string, pairs ...string) url.Values {
		return agentExchangeForm(key, append(pairs, "subject_token_type", "urn:keyraft:params:oauth:token-type:api-key")...)
	}
	service, f := newClient(stock), agentFixture{b.gatewayFixture}
	id, key := b.newKey(&b.Client, b.app, object{"apis": []string{"stock"}})
	_, local := b.newKey(&b.Client, b.app, object{"apis": []string{"stock"}, "networks": []string{"192.0.2.0/24"}})

	got := service.Await(200, "POST", "/oauth2/token", form(key.APIKey))
	token := got.Field("access_token")
	assert.Equal(t, "read", got.Field("scope"))
	assert.LessOrEqual(t, got.JSON["expires_in"], 300.0)
	assert.Contains(t, f.introspect(token)["aud"], stock)

	newClient("urn:other").expectRefusal("invalid_request", "/oauth2/token", form(key.APIKey))
	service.expectRefusal("invalid_scope", "/oauth2/token", form(key.APIKey, "scope", "write"))
	service.expectRefusal("invalid_target", "/oauth2/token", form(key.APIKey, "resource", "urn:other"))
	service.expectRefusal("invalid_request", "/oauth2/token", agentExchangeForm(token))
	for _, bad := range []string{"x", match.FormatAPIKey([32]byte{}), local.APIKey} {
		service.expectRefusal("invalid_request", "/oauth2/token", form(bad))
	}
	blocked := newClient(stock)
	earlier := blocked.Await(200, "POST", "/oauth2/token", form(key.APIKey)).Field("access_token")
	b.create("subscriptions", object{"api": "stock", "client_id": jwtClaims(t, earlier)["client_id"], "state": "blocked"})
	assert.True(t, b.isRevoked(earlier))
	blocked.expectRefusal("invalid_target", "/oauth2/token", form(key.APIKey))
	b.Await(200, "PATCH", "/admin/v1/apis/stock", object{"api_keys": false})
	service.expectRefusal("invalid_request", "/oauth2/token", form(key.APIKey))
	b.Await(200, "PATCH", "/admin/v1/apis/stock", object{"api_keys": true})

	b.Await(200, "POST", "/admin/v1/revocations?wait=gateways&timeout=30", object{"api_key": id})
	f.expectTokens("revoked", token)
	service.expectRefusal("invalid_request", "/oauth2/token", form(key.APIKey))
}

func TestTokenForAnAPIKeyOpensNoMoreThanTheKey(t *testing.T) {
	t.Parallel()
	b := newAPIKeyFixture(t)
	b.create("scopes", object{"name": "audit"})
	b.create("scopes", object{"name": "count", "includes": []string{"audit"}})
	b.create("apis", object{
		"name": "stock", "audience": "urn:stock", "subscription": "open",
		"operations": []object{{"method": "GET", "path": "/*", "scopes": []string{"count"}}},
	})
	b.create("apis", object{"name": "stock-v2", "audience": []string{"urn:stock", "urn:payroll"}, "subscription": "open"})
	service := b.asAgent(b.create("clients", object{
		"grant_types": []string{agentExchange}, "scope": "count audit", "token_exchange_subjects": []string{"urn:stock"},
	}))
	_, key := b.newKey(&b.Client, b.app, object{"apis": []string{"stock"}})
	form := agentExchangeForm(key.APIKey, "subject_token_type", "urn:keyraft:params:oauth:token-type:api-key")

	claims := agentFixture{b.gatewayFixture}.introspect(service.Await(200, "POST", "/oauth2/token", form).Field("access_token"))
	assert.Equal(t, "count", claims["scope"])
	assert.Contains(t, claims["aud"], "urn:stock")
	assert.NotContains(t, claims["aud"], "urn:payroll")

	_, forAll := b.newKey(&b.Client, b.app, object{"scopes": []string{"count"}})
	service.Await(200, "POST", "/oauth2/token", agentExchangeForm(forAll.APIKey, "subject_token_type", form.Get("subject_token_type")))

	b.Await(200, "PATCH", "/admin/v1/tenants/default", object{"default_audience": "urn:stock"})
	service.expectRefusal("invalid_target", "/oauth2/token", form)
}
