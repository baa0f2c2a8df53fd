package api

import (
	"fmt"
	"maps"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testokta"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const apps = "/devportal/v1/applications"

// createApp creates an application and returns its path.
func (c *Client) createApp(name string, members ...map[string]any) string {
	c.t.Helper()
	body := map[string]any{"name": name}
	for _, m := range members {
		maps.Copy(body, m)
	}
	return apps + "/" + c.expectJSON(201, "POST", apps, body)["id"].(string)
}

// addOkta registers the Okta organization at a URL as a key manager.
func (c *Client) addOkta(name, at string, more ...map[string]any) {
	c.t.Helper()
	issuer := at + "/oauth2/default"
	body := map[string]any{
		"name": name, "type": "okta", "issuer": issuer, "self_validate_jwt": false,
		"token_handling": []any{map[string]any{"kind": "reference", "value": name + "_"}},
		"endpoints": map[string]any{
			"token": issuer + "/v1/token", "introspect": issuer + "/v1/introspect", "revoke": issuer + "/v1/revoke",
			"register": at + "/oauth2/v1/clients",
		},
		"connection": map[string]any{"apiKey": testokta.APIKey, "client_id": testokta.ClientID, "client_secret": testokta.ClientSecret},
	}
	for _, m := range more {
		maps.Copy(body, m)
	}
	c.expectJSON(201, "POST", "/admin/v1/key-managers", body)
}

// TestConstraintsBindEmptyFields checks that the administrator's limit applies if an omitted field's default
// would violate it.
func TestConstraintsBindEmptyFields(t *testing.T) {
	t.Parallel()

	d := adminOf(t, apitest.StartDev(t))
	const own, users, refresh = "application_access_token_expiry_time", "user_access_token_expiry_time", "refresh_token_expiry_time"
	bind := func(field, kind string, values ...any) {
		d.expectJSON(200, "PATCH", "/admin/v1/key-managers/resident", map[string]any{"constraints": nil})
		d.expectJSON(200, "PATCH", "/admin/v1/key-managers/resident",
			map[string]any{"constraints": map[string]any{field: map[string]any{"kind": kind, "values": values}}})
	}

	app := d.createApp("Orders")
	key := d.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	change := func(status int, given map[string]any) map[string]any {
		return d.expectJSON(status, "PUT", app+"/keys/"+text(key, "id"),
			map[string]any{"grant_types": []string{"client_credentials"}, "additional_properties": given})
	}

	d.expectJSON(200, "PATCH", "/admin/v1/tenants/default", map[string]any{"allow_never_expires": true, "refresh_token_lifetime": -1})
	for _, tt := range []struct {
		field, kind string
		values      []any
		given       map[string]any
		want        any
	}{
		{own, "max", []any{900}, nil, "900"},
		{own, "max", []any{7200}, nil, nil},                            // the tenant's default of one hour is lower
		{users, "max", []any{3600}, map[string]any{own: 9000}, "3600"}, // else it is the application's
		{refresh, "max", []any{86400}, nil, "86400"},
		{"pkceMandatory", "enum", []any{"true"}, nil, "true"},
	} {
		bind(tt.field, tt.kind, tt.values...)
		got, _ := change(200, tt.given)["additional_properties"].(map[string]any)
		if fmt.Sprint(got[tt.field]) != fmt.Sprint(tt.want) {
			t.Errorf("%s %s %v, left out: %v, want %v", tt.field, tt.kind, tt.values, got[tt.field], tt.want)
		}
	}

	bind("token_endpoint_auth_method", "enum", "private_key_jwt")
	for _, given := range []map[string]any{nil, {"bypassClientCredentials": true}} {
		refusal := change(400, given)
		assert.Equal(t, "additional_properties.token_endpoint_auth_method", text(refusal, "field"), "without the authentication that is allowed: %v", refusal)
		assert.Contains(t, text(refusal, "detail"), "private_key_jwt", "without the authentication that is allowed")
	}
}

func keyRequest(manager, kind string) map[string]any {
	return map[string]any{"key_manager": manager, "key_type": kind, "grant_types": []string{"client_credentials"}}
}

func text(fields map[string]any, member string) string { s, _ := fields[member].(string); return s }

// keyWorks reports whether the token endpoint at a URL issues a token for the key.
func keyWorks(t *testing.T, at string, key map[string]any) bool {
	t.Helper()
	return NewClient(t, at, keyAuth(key)).Send("POST", "", "grant_type=client_credentials").Status == http.StatusOK
}

func keyAuth(key map[string]any) string {
	return apitest.BasicAuth(text(key, "consumer_key"), text(key, "consumer_secret"))
}

// TestKeysAtSeveralKeyManagers checks that production and sandbox keys at each key manager are updated,
// rotated and deleted independently.
func TestKeysAtSeveralKeyManagers(t *testing.T) {
	t.Parallel()

	d, other := adminOf(t, apitest.StartDev(t)), testokta.Start(t)
	d.addOkta("corp", other.URL)
	app := d.createApp("Orders")
	tokens := map[string]string{"corp": other.URL + "/oauth2/default/v1/token", "resident": d.BaseURL + "/oauth2/token"}

	for manager, at := range tokens {
		for _, kind := range []string{"PRODUCTION", "SANDBOX"} {
			k := d.expectJSON(201, "POST", app+"/keys", keyRequest(manager, kind))
			require.Equal(t, "created", text(k, "state"), "a %s key of %s: %v", kind, manager, k)
			require.Equal(t, kind, text(k, "key_type"), "a %s key of %s", kind, manager)
			require.True(t, keyWorks(t, at, k), "a %s key of %s: %v", kind, manager, k)
			d.expectJSON(409, "POST", app+"/keys", keyRequest(manager, kind))

			one := app + "/keys/" + text(k, "id")
			assert.Nil(t, d.expectJSON(200, "GET", one, nil)["consumer_secret"], "the secret is shown again")

			changed := d.expectJSON(200, "PUT", one, map[string]any{
				"grant_types": []string{"client_credentials", "authorization_code"}, "redirect_uris": []string{"https://app.example/cb"},
			})
			assert.Equal(t, "created", text(changed, "state"), "changed")
			assert.Nil(t, changed["consumer_secret"], "changed")
			assert.True(t, keyWorks(t, at, k), "changed")

			token := d.expectJSON(200, "POST", one+"/token", nil)
			assert.NotEmpty(t, text(token, "access_token"), "a test token: %v", token)

			next := d.expectJSON(200, "POST", one+"/regenerate-secret", nil)
			assert.False(t, keyWorks(t, at, k), "after a new secret %v the old one works, or the new one doesn't", next)
			assert.True(t, keyWorks(t, at, next), "after a new secret %v the old one works, or the new one doesn't", next)
			assert.Equal(t, text(k, "consumer_key"), text(next, "consumer_key"))

			if kind == "PRODUCTION" {
				continue
			}
			d.expectJSON(204, "DELETE", one, nil)
			assert.False(t, keyWorks(t, at, next), "the client of %s works after its key was deleted", manager)
			d.expectJSON(404, "GET", one, nil)
		}
	}

	// with the organisation's own
	n := len(other.Clients.All())
	assert.Equal(t, 2, n, "%d clients are at the third party", n)
	assert.Len(t, d.expectJSON(200, "GET", app+"/keys", nil)["items"].([]any), 2)

	d.expectJSON(204, "DELETE", app, nil)
	d.awaitPendingChanges(0)
	n = len(other.Clients.All())
	assert.Equal(t, 1, n, "%d clients are at the third party after the application went", n)
}

// TestRetryWithIdempotencyKeyHasNoFurtherEffect checks that a retry with the same Idempotency-Key has no further effect and
// returns the same response, including the secret.
func TestRetryWithIdempotencyKeyHasNoFurtherEffect(t *testing.T) {
	t.Parallel()

	d, other := adminOf(t, apitest.StartDev(t)), testokta.Start(t)
	d.addOkta("corp", other.URL)
	tokens := map[string]string{"corp": other.URL + "/oauth2/default/v1/token", "resident": d.BaseURL + "/oauth2/token"}

	twice := func(at, method, path string, body any) map[string]any {
		t.Helper()
		key := method + path + apitest.ToJSON(body)
		first, one := d.sendJSON(method, path, body, "Idempotency-Key", key)
		second, again := d.sendJSON(method, path, body, "Idempotency-Key", key)
		assert.Equal(t, second, first, "%s %s", method, path)
		assert.Less(t, first, 300, "%s %s", method, path)
		assert.Equal(t, text(again, "id"), text(one, "id"), "%s %s", method, path)
		assert.Equal(t, again["consumer_secret"], one["consumer_secret"], "%s %s", method, path)
		if at != "" && !keyWorks(t, at, again) {
			t.Errorf("%s %s: the secret is not the client's", method, path)
		}
		return again
	}

	app := apps + "/" + text(twice("", "POST", apps, map[string]any{"name": "Orders"}), "id")
	for manager, at := range tokens {
		one := app + "/keys/" + text(twice(at, "POST", app+"/keys", keyRequest(manager, "PRODUCTION")), "id")
		twice(at, "POST", one+"/regenerate-secret", nil)
		twice("", "PUT", one, map[string]any{"grant_types": []string{"client_credentials"}})
		twice("", "DELETE", one, nil)
	}

	own := d.expectJSON(201, "POST", "/admin/v1/clients", map[string]any{"client_name": "there before"})
	twice("", "POST", app+"/map-keys", map[string]any{
		"key_type": "SANDBOX", "consumer_key": text(own, "client_id"), "consumer_secret": text(own, "client_secret"),
	})

	twice("", "DELETE", app, nil)
	n := len(other.Clients.All())
	assert.Equal(t, 1, n, "%d clients are at the third party", n)
}

func TestMappingASecondClientSaysHowToKeepBoth(t *testing.T) {
	t.Parallel()
	d := adminOf(t, apitest.StartDev(t))
	app := text(d.expectJSON(201, "POST", apps, object{"name": "Search"}), "id")
	mapClient := func(status int, id string) map[string]any {
		secret := text(d.expectJSON(201, "POST", "/admin/v1/clients", object{"client_id": id}), "client_secret")
		return d.expectJSON(status, "POST", apps+"/"+app+"/map-keys",
			object{"key_type": "PRODUCTION", "consumer_key": id, "consumer_secret": secret})
	}
	mapClient(201, "first")
	refusal := mapClient(409, "second")
	assert.Equal(t, "exists", refusal["code"])
	assert.Contains(t, refusal["detail"], "set the client's application to "+app)
}

// TestApplicationKeysSurviveEmergencyRotation checks that key manager connections and application keys stay readable
// after an emergency rotation of the cluster's sealing key.
func TestApplicationKeysSurviveEmergencyRotation(t *testing.T) {
	t.Parallel()
	d, other := adminOf(t, apitest.StartDev(t)), testokta.Start(t)
	d.addOkta("corp", other.URL)
	app := d.createApp("Orders")
	one := app + "/keys/" + text(d.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "PRODUCTION")), "id")
	d.expectJSON(200, "POST", "/admin/v1/cluster/keys/code/rotate", map[string]any{"emergency": true})
	d.expectJSON(200, "POST", one+"/token", nil)
	d.expectJSON(201, "POST", app+"/keys", keyRequest("corp", "SANDBOX"))
	d.expectJSON(204, "DELETE", one, nil)
}

// awaitPendingChanges waits until the number of pending changes is want, and returns them.
func (c *Client) awaitPendingChanges(want int) []any {
	c.t.Helper()
	var items []any
	eventually(c.t, func() bool {
		items = c.expectJSON(200, "GET", "/admin/v1/pending-changes", nil)["items"].([]any)
		return len(items) == want
	}, func() string { return "owed to key managers: " + apitest.ToJSON(items) })
	return items
}

// eventually polls a condition for up to a minute.
func eventually(t *testing.T, is func() bool, what func() string) {
	t.Helper()
	if !testwait.Poll(is) {
		t.Fatalf("waited in vain: %s", what())
	}
}

// TestScopesAreCopiedToAKeyManager checks that scopes are copied to a key manager on request, and that its other
// scopes remain. Not every tenant may write scopes to a global key manager.
func TestScopesAreCopiedToAKeyManager(t *testing.T) {
	t.Parallel()

	d, other := adminOf(t, apitest.StartDev(t)), testokta.Start(t)
	d.addOkta("corp", other.URL, map[string]any{"global": true})
	acme := d.createTenant("acme")
	d.expectJSON(201, "POST", "/admin/v1/scopes", map[string]any{"name": "orders:read", "description": "See orders"})

	const path = "/admin/v1/key-managers/corp/scopes"
	for _, tt := range []struct{ method, want string }{
		{"GET", `[{"name":"orders:read","there":false}]`}, {"POST", `[{"name":"orders:read","there":true}]`}, {"GET", `[{"name":"orders:read","there":true}]`},
	} {
		assert.Equal(t, tt.want, apitest.ToJSON(d.expectJSON(200, tt.method, path, nil)["items"]), tt.method)
	}

	// One forbidden scope does not block the other scopes.
	for _, name := range []string{"okta.apps", "users:read"} {
		d.expectJSON(201, "POST", "/admin/v1/scopes", map[string]any{"name": name})
	}
	written := apitest.ToJSON(d.expectJSON(200, "POST", path, nil)["items"])
	assert.Contains(t, written, `{"name":"users:read","there":true}`, "one scope may not be written")
	assert.Contains(t, written, "do not have permission", "one scope may not be written")

	d.expectJSON(201, "POST", "/admin/v1/users", map[string]any{"username": "eve"})
	d.expectJSON(201, "POST", "/admin/v1/apis", map[string]any{"name": "users", "owner": "eve"})
	d.expectJSON(200, "PATCH", "/admin/v1/scopes/users:read", map[string]any{"api": "users"})
	d.expectJSON(200, "PATCH", "/admin/v1/scopes/users:read", map[string]any{"description": "Hers"})
	assert.Contains(t, apitest.ToJSON(d.expectJSON(200, "POST", path, nil)["items"]), `{"name":"users:read","there":true}`, "it exists")
	assert.NotEqual(t, "Hers", other.DescriptionOf("users:read"), "she overwrites none")

	acme.expectJSON(200, "GET", path, nil)
	acme.expectJSON(403, "POST", path, nil)
	refusal := d.expectJSON(409, "POST", "/admin/v1/key-managers/resident/scopes", nil)
	assert.Equal(t, "not_supported", text(refusal, "code"), "the built-in one: %v", refusal)
}
