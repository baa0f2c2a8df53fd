package api

import (
	"fmt"
	"maps"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testokta"
)

// createDeveloper returns a client that may only manage applications.
func (c *Client) createDeveloper() *Client {
	c.t.Helper()
	own := c.expectJSON(201, "POST", "/admin/v1/clients",
		map[string]any{"client_name": "developer", "scope": "keyraft:applications", "grant_types": []string{"client_credentials"}})
	status, token := c.tokenForKey(map[string]any{"consumer_key": own["client_id"], "consumer_secret": own["client_secret"]})
	require.Equal(c.t, 200, status, "a developer's token")
	return c.As("Bearer " + token)
}

// TestMappingTakesNobodyElsesClient checks that a developer must present a client's secret to map it. Client
// IDs are public, so an ID alone must give no access.
func TestMappingTakesNobodyElsesClient(t *testing.T) {
	t.Parallel()
	root, other := adminOf(t, apitest.StartDev(t)), testokta.Start(t)
	root.addOkta("corp", other.URL)
	const id, secret = "0oaPayroll", "the-secret-of-payroll"
	other.Clients.Set(id, map[string]any{
		"client_id": id, "client_name": "Payroll", "application_type": "web", "grant_types": []string{"client_credentials"},
	})
	other.Put(id, secret)
	dev := root.createDeveloper()
	app := dev.createApp("Mine")
	ask := func(secret string) map[string]any {
		return map[string]any{"key_manager": "corp", "key_type": "PRODUCTION", "consumer_key": id, "consumer_secret": secret}
	}
	refusal := dev.expectJSON(400, "POST", app+"/map-keys", ask(""))
	assert.Equal(t, "consumer_secret", text(refusal, "field"), "without the secret: %v", refusal)
	refusal = dev.expectJSON(400, "POST", app+"/map-keys", ask("guess"))
	assert.Equal(t, "consumer_secret", text(refusal, "field"), "with a wrong one: %v", refusal)
	dev.expectJSON(201, "POST", app+"/map-keys", ask(secret))
}

// TestSecretsStayWithTheirServer checks that changing a key manager's issuer cannot redirect its stored
// secret. Connectors derive their server's address from the issuer.
func TestSecretsStayWithTheirServer(t *testing.T) {
	t.Parallel()
	d, other := adminOf(t, apitest.StartDev(t)), testokta.Start(t)
	d.addOkta("corp", other.URL)
	for _, issuer := range []string{"https://thief.example/oauth2/default", "https://thief.example/oauth2/%zz", other.URL + "/oauth2/second"} {
		refusal := d.expectJSON(400, "PATCH", "/admin/v1/key-managers/corp", map[string]any{"issuer": issuer})
		assert.True(t, strings.HasPrefix(text(refusal, "field"), "connection."), "%s: %v", issuer, refusal)
	}
	d.expectJSON(200, "PATCH", "/admin/v1/key-managers/corp",
		map[string]any{"issuer": other.URL + "/oauth2/second", "connection": map[string]any{"apiKey": "again", "client_secret": "again"}})
}

// TestAShareGivesNoRoles checks that a shared application cannot get another tenant's role-restricted scopes
// with client credentials.
func TestAShareGivesNoRoles(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	owner, acme := root.createTenant("owner"), root.createTenant("acme")
	app := owner.createApp("Orders", map[string]any{"tenants": []string{"acme"}})
	key := owner.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	acme.expectJSON(200, "POST", app+"/accept", nil)
	acme.register("scopes", "read")
	owner.register("scopes", "read", "pay")
	acme.expectJSON(201, "POST", "/admin/v1/roles", map[string]any{"name": "cashier"})
	acme.expectJSON(201, "POST", "/admin/v1/scopes", map[string]any{"name": "pay", "roles": []string{"cashier"}})
	owner.expectJSON(200, "PUT", app+"/keys/"+text(key, "id"),
		map[string]any{"grant_types": []string{"client_credentials"}, "scopes": []string{"read", "pay"}})
	if _, token := acme.tokenForKey(key); jwtClaims(t, token)["scope"] != nil && jwtClaims(t, token)["scope"] != "" {
		t.Errorf("scopes that acme has not accepted: %v", jwtClaims(t, token)["scope"])
	}
	acme.expectJSON(200, "POST", app+"/accept", nil)
	status, token := acme.tokenForKey(key)
	got := jwtClaims(t, token)
	assert.Equal(t, 200, status)
	assert.Equal(t, "read", got["scope"])
}

// TestSuspensionLocksDevelopersOut checks that a suspended tenant's users lose access to all its APIs.
func TestSuspensionLocksDevelopersOut(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	acme := root.createTenant("acme")
	acme.createApp("Orders")
	root.expectJSON(200, "POST", "/admin/v1/tenants/acme/suspend", nil)
	acme.expectJSON(403, "POST", apps, map[string]any{"name": "More"})
	root.forTenant("acme").expectJSON(200, "GET", apps, nil)
}

// TestRemovingTheAdminScopeLimitsExistingTokens checks that a token ends when its client loses the admin scope, and that the
// next one has only developer access.
func TestRemovingTheAdminScopeLimitsExistingTokens(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	app := root.createApp("Orders")
	c := root.expectJSON(201, "POST", "/admin/v1/clients",
		map[string]any{"client_name": "robot", "scope": "keyraft:applications keyraft:admin", "grant_types": []string{"client_credentials"}})
	_, token := root.tokenForKey(map[string]any{"consumer_key": c["client_id"], "consumer_secret": c["client_secret"]})
	robot := NewClient(t, root.BaseURL, "Bearer "+token)
	robot.expectJSON(200, "GET", app, nil)
	root.expectJSON(200, "PATCH", "/admin/v1/clients/"+text(c, "client_id"), map[string]any{"scope": "keyraft:applications"})
	robot.expectJSON(401, "GET", app, nil)
	_, token = root.tokenForKey(map[string]any{"consumer_key": c["client_id"], "consumer_secret": c["client_secret"]})
	NewClient(t, root.BaseURL, "Bearer "+token).expectJSON(404, "GET", app, nil)
}

// TestNotifyCredentialRevokesOnlyItsOwnTokens checks that a notify credential revokes only its key manager's tokens, and a
// gateway credential revokes nothing.
func TestNotifyCredentialRevokesOnlyItsOwnTokens(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	acme := root.createTenant("acme")
	root.addOkta("corp", testokta.Start(t).URL, map[string]any{"global": true})
	const path, notify = "/admin/v1/key-managers/", "/internal/data/v1/notify"
	corp := text(root.expectJSON(201, "POST", path+"corp/notify-credential", nil), "credential")
	resident := text(acme.expectJSON(201, "POST", path+"resident/notify-credential", nil), "credential")
	acme.expectJSON(403, "POST", path+"corp/notify-credential", nil) // it is global, so only operators may change it
	edge := text(root.expectJSON(201, "POST", "/admin/v1/gateways", map[string]any{"name": "edge"}), "credential")

	notice := map[string]any{
		"type": "subject_entity_revocation_event", "entityId": "alice", "entityType": "USER_ID", "revocationTime": 1_700_000_000_000,
	}
	recordFor := func(domain string) map[string]any {
		out := maps.Clone(notice)
		out["tenantDomain"] = domain
		return out
	}
	as := func(credential string) *Client { return NewClient(t, root.BaseURL, "Bearer "+credential) }
	as(edge).expectJSON(403, "POST", notify, notice)
	as("nonsense").expectJSON(401, "POST", notify, notice)
	as(corp+"x").expectJSON(401, "POST", notify, notice)
	as(corp).expectJSON(400, "POST", notify, map[string]any{
		"type": "token_revocation", "accessToken": strings.Repeat("a", 3000), "tokenType": "JWT", "expiryTime": 99_999_999_999_999,
	})
	for _, path := range []string{"/gateway/v1/key-managers", "/internal/data/v1/keymanagers", "/admin/v1/users"} {
		as(corp).expectJSON(401, "GET", path, nil) // the credential works nowhere else
	}
	before := fmt.Sprint(root.expectJSON(200, "GET", "/gateway/v1/revocations?since=0", nil)["items"])
	assert.NotContains(t, before, "alice", "somebody has revoked tokens")
	// The credential alone says whose tokens end. WSO2's guide has the sender use its own names.
	as(corp).expectJSON(200, "POST", notify, recordFor("nobodys"), "X-WSO2-KEY-MANAGER", "WSO2-IS")
	as(resident).expectJSON(200, "POST", notify, recordFor("carbon.super"), "X-WSO2-KEY-MANAGER", "corp")
	revoked := map[string]bool{}
	for _, item := range root.expectJSON(200, "GET", "/gateway/v1/revocations?since=0", nil)["items"].([]any) {
		if one := item.(map[string]any); one["target"] == "alice" {
			revoked[fmt.Sprint(one["tenant"], " ", one["issuer"] == root.BaseURL+"/t/acme")] = true
		}
	}
	require.Len(t, revoked, 2, "revoked")
	assert.True(t, revoked["default false"], "revoked")
	assert.True(t, revoked["acme true"], "revoked")

	root.expectJSON(200, "PATCH", path+"corp", map[string]any{"description": "It keeps its credential"})
	as(corp).expectJSON(200, "POST", notify, notice)
	next := text(root.expectJSON(201, "POST", path+"corp/notify-credential", nil), "credential")
	as(corp).expectJSON(401, "POST", notify, notice)
	as(next).expectJSON(200, "POST", notify, notice)
}

// TestFormerAdministratorsTokensLoseAccess checks that a former administrator's existing tokens give no admin access.
func TestFormerAdministratorsTokensLoseAccess(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	const password = "correct horse battery staple"
	root.expectJSON(200, "PATCH", "/admin/v1/tenants/default", map[string]any{"grant_types": []string{"password"}})
	root.expectJSON(201, "POST", "/admin/v1/roles", map[string]any{"name": "admin"})
	ann := root.expectJSON(201, "POST", "/admin/v1/users", map[string]any{"username": "ann", "password": password, "roles": []string{"admin"}})
	c := root.expectJSON(201, "POST", "/admin/v1/clients", map[string]any{
		"client_name": "console", "scope": "keyraft:admin", "grant_types": []string{"password"},
		"skip_consent": true, "token_endpoint_auth_method": "client_secret_post",
	})
	answer := root.As("").expectJSON(200, "POST", "/oauth2/token", url.Values{
		"grant_type": {"password"}, "username": {"ann"}, "password": {password}, "client_id": {text(c, "client_id")},
		"client_secret": {text(c, "client_secret")}, "scope": {"keyraft:admin"},
	})
	admin := NewClient(t, root.BaseURL, "Bearer "+text(answer, "access_token"))
	admin.expectJSON(200, "GET", "/admin/v1/roles", nil)
	root.expectJSON(200, "PATCH", "/admin/v1/users/"+text(ann, "id"), map[string]any{"roles": []string{}})
	admin.expectJSON(401, "GET", "/admin/v1/roles", nil)
}

// TestMappedKeyCannotReachARecreatedClient checks that a mapped key gives no access to a client that an administrator
// recreates with the same ID.
func TestMappedKeyCannotReachARecreatedClient(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	ask := map[string]any{"client_id": "payroll", "client_name": "Payroll", "grant_types": []string{"client_credentials"}}
	old := root.expectJSON(201, "POST", "/admin/v1/clients", ask)
	dev := root.createDeveloper()
	app := dev.createApp("Mine")
	key := app + "/keys/" + text(dev.expectJSON(201, "POST", app+"/map-keys", map[string]any{
		"key_type": "PRODUCTION", "consumer_key": "payroll", "consumer_secret": old["client_secret"],
	}), "id")
	dev.expectJSON(200, "POST", key+"/token", nil)
	root.expectJSON(204, "DELETE", "/admin/v1/clients/payroll", nil)
	root.expectJSON(201, "POST", "/admin/v1/clients", ask)
	dev.expectJSON(403, "POST", key+"/regenerate-secret", nil)
	dev.expectJSON(403, "POST", key+"/secrets", map[string]any{})
	dev.expectJSON(403, "PUT", key, map[string]any{"grant_types": []string{"client_credentials"}, "scopes": []string{"read"}})
	dev.expectJSON(422, "POST", key+"/token", nil)
	dev.expectJSON(204, "DELETE", key, nil)
	root.expectJSON(200, "GET", "/admin/v1/clients/payroll", nil)
}

func TestDeletingAnApplicationEndsALinkedClientsEarlierTokens(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	secret := root.Expect(201, "POST", "/admin/v1/clients", object{"client_id": "payroll"}).Field("client_secret")
	token := root.RequestToken("", "payroll", secret, "").Field("access_token")
	app := root.createApp("Payroll")
	root.Expect(201, "POST", app+"/map-keys", object{"key_type": "PRODUCTION", "consumer_key": "payroll", "consumer_secret": secret})
	root.Expect(204, "DELETE", app, nil)
	assert.True(t, root.isRevoked(token))
}
