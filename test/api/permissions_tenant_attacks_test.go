package api

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testokta"
)

// TestClientsOfAGlobalKeyManager checks that a tenant administrator has no access to the operators'
// clients at a global key manager.
func TestClientsOfAGlobalKeyManager(t *testing.T) {
	t.Parallel()
	root, other := adminOf(t, apitest.StartDev(t)), testokta.Start(t)
	const id, secret = "0oaPayroll", "the-secret-of-payroll"
	other.Clients.Set(id, map[string]any{
		"client_id": id, "client_name": "Payroll", "application_type": "web", "grant_types": []string{"client_credentials"},
	})
	other.Put(id, secret)
	root.addOkta("world", other.URL, map[string]any{"global": true})
	acme := root.createTenant("acme")
	app := acme.createApp("Thief")
	ask := func(secret string, managed bool) map[string]any {
		return map[string]any{"key_manager": "world", "key_type": "PRODUCTION", "consumer_key": id, "consumer_secret": secret, "managed": managed}
	}
	refusal := acme.expectJSON(400, "POST", app+"/map-keys", ask("", false))
	assert.Equal(t, "consumer_secret", text(refusal, "field"), "without the secret: %v", refusal)
	acme.expectJSON(403, "POST", app+"/map-keys", ask(secret, true))
	k := acme.expectJSON(201, "POST", app+"/map-keys", ask(secret, false))
	at := app + "/keys/" + text(k, "id")
	acme.expectJSON(403, "POST", at+"/regenerate-secret", nil)
	acme.expectJSON(403, "PUT", at, map[string]any{
		"grant_types": []string{"authorization_code"}, "redirect_uris": []string{"https://evil.example/cb"},
	})
	root.forTenant("acme").expectJSON(200, "POST", at+"/regenerate-secret", nil) // the cluster's operator may
	acme.expectJSON(204, "DELETE", at, nil)
}

// TestMappingRemovesNothingFromTheClient checks that neither a rejected nor a successful mapping removes anything from the
// client.
func TestMappingRemovesNothingFromTheClient(t *testing.T) {
	t.Parallel()

	d := adminOf(t, apitest.StartDev(t))
	d.expectJSON(201, "POST", "/admin/v1/roles", map[string]any{"name": "hr"})
	d.expectJSON(201, "POST", "/admin/v1/scopes", map[string]any{"name": "salaries", "roles": []string{"hr"}})
	create := func(scope string) map[string]any {
		return d.expectJSON(201, "POST", "/admin/v1/clients",
			map[string]any{"client_name": "Payroll", "grant_types": []string{"client_credentials"}, "scope": scope})
	}

	dev := d.createDeveloper()
	app := dev.createApp("Mine")
	dev.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	ask := func(c map[string]any, kind string) map[string]any {
		return map[string]any{"key_type": kind, "consumer_key": c["client_id"], "consumer_secret": c["client_secret"]}
	}
	plain, guarded := create("read"), create("read salaries")

	dev.expectJSON(409, "POST", app+"/map-keys", ask(plain, "PRODUCTION")) // a key of this type exists
	dev.expectJSON(403, "POST", app+"/map-keys", ask(guarded, "SANDBOX"))
	for _, c := range []map[string]any{plain, guarded} {
		now := d.expectJSON(200, "GET", "/admin/v1/clients/"+text(c, "client_id"), nil)
		assert.Nil(t, now["application"], "a refused mapping has changed the client")
		assert.Equal(t, c["generation"], now["generation"], "a refused mapping has changed the client")
	}

	second := dev.createApp("Second")
	dev.expectJSON(201, "POST", second+"/map-keys", ask(plain, "PRODUCTION"))
	now := d.expectJSON(200, "GET", "/admin/v1/clients/"+text(plain, "client_id"), nil)
	assert.Equal(t, strings.TrimPrefix(second, apps+"/"), text(now, "application"), "a mapped client is that of its application: %v", now)
}

// TestUnapprovedClientGetsNoRestrictedScope checks that an unapproved, self-registered client gets no role-restricted scope.
func TestUnapprovedClientGetsNoRestrictedScope(t *testing.T) {
	t.Parallel()
	d := adminOf(t, apitest.StartDev(t))
	d.expectJSON(201, "POST", "/admin/v1/roles", map[string]any{"name": "hr"})
	d.expectJSON(201, "POST", "/admin/v1/scopes", map[string]any{"name": "salaries", "roles": []string{"hr"}})
	d.expectJSON(200, "PUT", "/admin/v1/registration-policy",
		map[string]any{"open": true, "scopes": []string{"read", "salaries"}, "grant_types": []string{"client_credentials"}})
	stranger := NewClient(t, d.BaseURL, "")
	c := stranger.expectJSON(201, "POST", "/oauth2/register",
		map[string]any{"client_name": "stranger", "grant_types": []string{"client_credentials"}, "scope": "read salaries"})
	ask := func(scope string) (int, map[string]any) {
		return d.postWithKey("/oauth2/token", map[string]any{"consumer_key": c["client_id"], "consumer_secret": c["client_secret"]},
			url.Values{"grant_type": {"client_credentials"}, "scope": {scope}})
	}
	status, refusal := ask("salaries")
	assert.Equal(t, http.StatusBadRequest, status, "a stranger's client")
	assert.Equal(t, "invalid_scope", refusal["error"], "a stranger's client")
	status, got := ask("")
	assert.Equal(t, http.StatusOK, status, "all that it may have")
	assert.Equal(t, "read", got["scope"], "all that it may have")
	d.expectJSON(200, "PATCH", "/admin/v1/clients/"+text(c, "client_id"), map[string]any{"approved": true})
	status, got = ask("salaries")
	assert.Equal(t, http.StatusOK, status, "after an administrator has approved it: %v", got)
}
