package api

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/keymanagers/contract"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// TestDeveloperGetsNoPrivilegeAtAKeyManager checks that a developer cannot use Keyraft's connection to a key
// manager to get what only administrators may have there.
func TestDeveloperGetsNoPrivilegeAtAKeyManager(t *testing.T) {
	t.Parallel()

	server := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(server.Close)
	root := adminOf(t, apitest.StartDev(t))
	root.Expect(201, "POST", "/admin/v1/roles", `{"name":"buyer"}`)
	root.Expect(201, "POST", "/admin/v1/scopes", `{"name":"pay","roles":["buyer"]}`)

	for vendor, connection := range map[string]map[string]any{
		"auth0":        {"audience": server.URL + "/api/v2/"},
		"pingfederate": {"username": "admin", "password": "s3cret"},
		"forgerock":    {},
		"openam":       {"username": "admin", "password": "s3cret"},
		"wso2is7":      {"Username": "admin", "Password": "s3cret"},
		"oidc":         {"registration_scope": "register manage"},
	} {
		if vendor != "openam" && vendor != "wso2is7" {
			connection["client_id"], connection["client_secret"] = "keyraft", "s3cret"
		}
		root.Expect(201, "POST", "/admin/v1/key-managers", map[string]any{
			"name": vendor, "type": vendor, "issuer": server.URL + "/" + vendor, "connection": connection, "registration": true,
			"endpoints": map[string]any{
				"token": server.URL + "/oauth2/access_token", "register": server.URL + "/api/identity/register", "jwks": server.URL + "/jwks",
			},
		})
	}

	// An API developer could offer all of these.
	offered := []string{
		"read", "manage", "update:users", "fr:idm:*", "am-introspect-all-tokens", "dynamic_client_registration",
		"dynamic_client_registration|Register", "pay|", "internal_user_mgt_create", "SYSTEM", "console:users", "ssf.manage",
	}
	for _, name := range offered {
		root.Expect(201, "POST", "/admin/v1/scopes", map[string]any{"name": name})
	}
	root.Expect(201, "POST", "/admin/v1/apis", map[string]any{
		"name": "orders", "key_managers": "all", "subscription": "open", "operations": []any{map[string]any{"path": "/*", "scopes": offered}},
		"audience": []string{
			"https://orders.example/api/v2/", "https://acme.eu.auth0.com/API/v2", server.URL + "/api/v2/", "https://login.example/me/",
		},
	})

	dev := root.createDeveloper()
	app := dev.createApp("Quiz")

	for _, tt := range []struct {
		vendor, members string
		field           string // that is refused; "" if the request is fine
	}{
		{"auth0", `"scopes":["update:users"],"additional_properties":{"audience_of_api":"` + server.URL + `/api/v2/"}`, "audience_of_api"},
		{"auth0", `"additional_properties":{"audience_of_api":"https://acme.eu.auth0.com/API/v2"}`, "audience_of_api"},
		{"auth0", `"additional_properties":{"audience_of_api":"https://orders.example/api/v2/"}`, ""},
		{"auth0", `"additional_properties":{"audience_of_api":"https://login.example/me/"}`, "audience_of_api"},
		{"auth0", `"additional_properties":{"skip_consent":true}`, "skip_consent"},
		{"pingfederate", `"additional_properties":{"bypassApprovalPage":true}`, "bypassApprovalPage"},
		{"pingfederate", `"scopes":["read"]`, ""},
		{"forgerock", `"scopes":["dynamic_client_registration"]`, "scopes"},
		{"forgerock", `"scopes":["am-introspect-all-tokens"]`, "scopes"},
		{"forgerock", `"additional_properties":{"default_scopes":["fr:idm:*"]}`, "scopes"},
		{"forgerock", `"additional_properties":{"default_scopes":["pay"]}`, "scopes"},
		{"forgerock", `"additional_properties":{"default_scopes":["read pay"]}`, "scopes"},
		{"forgerock", `"additional_properties":{"default_scopes":["read"]}`, ""},
		{"forgerock", `"scopes":["dynamic_client_registration|Register"]`, "scopes"},
		{"forgerock", `"scopes":["pay|"]`, "scopes"},
		{"openam", `"scopes":["am-introspect-all-tokens"]`, "scopes"},
		{"openam", `"scopes":["dynamic_client_registration|Register"]`, "scopes"},
		{"openam", `"scopes":["read"]`, ""},
		{"wso2is7", `"scopes":["internal_user_mgt_create"]`, "scopes"},
		{"wso2is7", `"scopes":["SYSTEM"]`, "scopes"},
		{"wso2is7", `"scopes":["console:users"]`, "scopes"},
		{"wso2is7", `"scopes":["read"]`, ""},
		{"oidc", `"scopes":["manage"]`, "scopes"},
		{"oidc", `"scopes":["ssf.manage"]`, "scopes"},
		{"oidc", `"scopes":["read"]`, ""},
	} {
		body := `{"key_manager":"` + tt.vendor + `","key_type":"PRODUCTION","grant_types":["client_credentials"],` + tt.members + `}`
		problems := apitest.ToJSON(dev.Expect(200, "POST", app+"/keys/preview", body).JSON["problems"])
		if tt.field == "" {
			assert.Equal(t, "[]", problems, "%s %s", tt.vendor, tt.members)
		} else if assert.Contains(t, problems, tt.field+`"`, "%s %s", tt.vendor, tt.members) {
			dev.Expect(400, "POST", app+"/keys", body)
		}
	}

	body := `{"key_manager":"pingfederate","key_type":"PRODUCTION","grant_types":["client_credentials"],"additional_properties":{"bypassApprovalPage":true}}`
	problems := apitest.ToJSON(root.Expect(200, "POST", app+"/keys/preview", body).JSON["problems"])
	assert.Equal(t, "[]", problems, "an administrator is refused")
}

// startAgreeableServer returns the URL of a server that registers any client, as OpenAM, as Auth0 or by RFC 7591. In the last
// case, it adds a scope of its own. It remembers only Auth0's client grants.
func startAgreeableServer(t *testing.T) string {
	var grants sync.Map // by subject type
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := map[string]any{}
		_ = json.NewDecoder(r.Body).Decode(&answer) // most calls have no JSON

		list := []any{}
		switch call := r.Method + " " + r.URL.Path; {
		case call == "POST /api/v2/client-grants":
			answer["id"] = "grant-" + text(answer, "subject_type")
			grants.Store(answer["id"], maps.Clone(answer))
		case strings.HasPrefix(call, "DELETE /api/v2/client-grants/"):
			grants.Delete(path.Base(call))
		case call == "GET /api/v2/client-grants":
			for _, grant := range grants.Range {
				list = append(list, grant)
			}
			fallthrough
		case call == "GET /api/v2/clients":
			contract.WriteJSON(w, http.StatusOK, list)
			return
		}

		if scope, ok := answer["scope"].(string); ok && !strings.Contains(scope, "basic") {
			answer["scope"] = scope + " basic"
		}
		answer["client_id"], answer["client_secret"], answer["_id"] = "quiz", "s3cret", path.Base(r.URL.Path)
		answer["access_token"], answer["token_type"], answer["cookieName"], answer["tokenId"] = "token", "Bearer", "session", "token"
		contract.WriteJSON(w, http.StatusOK, answer)
	}))

	t.Cleanup(server.Close)
	return server.URL
}

func agreeableManager(at, vendor string, connection map[string]any) map[string]any {
	return map[string]any{
		"name": vendor, "type": vendor, "issuer": at + "/" + vendor, "connection": connection, "registration": true,
		"endpoints": map[string]any{"token": at + "/oauth2/access_token", "register": at + "/register", "jwks": at + "/jwks"},
	}
}

func TestDeveloperGetsOnlyOfferedScopesAtAnotherKeyManager(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	root.Expect(201, "POST", "/admin/v1/key-managers", agreeableManager(startAgreeableServer(t), "oidc", nil))
	dev := root.createDeveloper()
	app := dev.createApp("Quiz")
	const forUsers = `"key_manager":"oidc","key_type":"PRODUCTION","grant_types":["authorization_code"],"redirect_uris":["https://app.example/cb"]`
	refusal := dev.Expect(400, "POST", app+"/keys", `{`+forUsers+`,"scopes":["ledger"]}`)
	assert.Contains(t, apitest.ToJSON(refusal.JSON), "no subscription of this application gives")

	key := app + "/keys/" + dev.Expect(201, "POST", app+"/keys", `{`+forUsers+`,"scopes":["openid"]}`).Field("id")
	dev.Expect(400, "PUT", key, `{"scopes":["openid","ledger"]}`)
	dev.Expect(200, "PUT", key, `{"redirect_uris":["https://app.example/next"]}`) // the server's own scope is no obstacle
	dev.Expect(200, "PUT", key, `{"grant_types":["authorization_code","refresh_token"]}`)
	dev.Expect(200, "PUT", key, `{"scopes":["openid","basic","email"]}`)

	root.Expect(200, "PUT", key, `{"scopes":["openid","ledger"]}`)
	dev.Expect(200, "PUT", key, `{"scopes":["openid","ledger","email"]}`)
	dev.Expect(400, "PUT", key, `{"grant_types":["client_credentials"],"scopes":["ledger"]}`)
	root.Expect(201, "POST", "/admin/v1/scopes", `{"name":"basic","assigned_only":true}`)
	dev.Expect(200, "PUT", key, `{}`)
}

func TestOperatorReservesAScopeAtAGlobalKeyManager(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	manager := agreeableManager(startAgreeableServer(t), "oidc", nil)
	manager["global"] = true
	root.Expect(201, "POST", "/admin/v1/key-managers", manager)
	root.Expect(201, "POST", "/admin/v1/scopes", `{"name":"payroll","assigned_only":true}`)
	acme := root.createTenant("acme")
	keys := acme.createApp("Quiz") + "/keys"
	const request = `{"key_manager":"oidc","key_type":"PRODUCTION","grant_types":["client_credentials"],"scopes":["payroll"]}`
	assert.Contains(t, acme.Expect(400, "POST", keys, request).Body, "an operator")
	assert.Contains(t, acme.Expect(400, "POST", keys, keyRequest("oidc", "PRODUCTION")).Body, "name at least one")
	root.forTenant("acme").Expect(201, "POST", keys, request)
}

func TestKeyUpdateBringsNothingBackThatOnlyItsServerOrAnAdministratorGave(t *testing.T) {
	t.Parallel()
	var client atomic.Pointer[object] // as an RFC 7592 server has it
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if sent := (object{}); json.NewDecoder(r.Body).Decode(&sent) == nil {
			if sent["client_id"], sent["client_secret"] = "quiz", "s3cret"; r.Method == http.MethodPost {
				sent["scope"] = text(sent, "scope") + " audit vault"
				sent["grant_types"] = []string{"client_credentials", "password"}
			}
			client.Store(&sent)
		}
		contract.WriteJSON(w, http.StatusOK, client.Load())
	}))
	t.Cleanup(server.Close)
	setThere := func(name string, value any) {
		changed := maps.Clone(*client.Load())
		changed[name] = value
		client.Store(&changed)
	}
	there := func() string { return apitest.ToJSON(client.Load()) }
	root := adminOf(t, apitest.StartDev(t))
	manager := agreeableManager(server.URL, "oidc", nil)
	manager["grant_types"] = []string{"client_credentials"}
	root.Expect(201, "POST", "/admin/v1/key-managers", manager)
	root.Expect(201, "POST", "/admin/v1/scopes", `{"name":"vault","assigned_only":true}`)
	dev := root.createDeveloper()
	app := dev.createApp("Quiz")
	const request = `{"key_manager":"oidc","key_type":"PRODUCTION","grant_types":["client_credentials"],"scopes":["email"]}`
	key := app + "/keys/" + dev.Expect(201, "POST", app+"/keys", request).Field("id")

	setThere("scope", "email")
	setThere("grant_types", []string{"client_credentials"})
	dev.Expect(400, "PUT", key, `{"grant_types":["client_credentials","password"],"scopes":["email"]}`)
	dev.Expect(400, "PUT", key, `{"scopes":["email","vault"]}`)
	dev.Expect(200, "PUT", key, `{"scopes":["email","audit"]}`)
	assert.NotRegexp(t, "audit|vault|password", there())

	root.Expect(200, "PUT", key, `{"scopes":["email","ledger"]}`)
	dev.Expect(200, "PUT", key, `{}`)
	assert.Contains(t, there(), "ledger")
	setThere("scope", "email")
	dev.Expect(409, "POST", key+"/regenerate-secret", nil)
	dev.Expect(400, "PUT", key, `{"scopes":["email","ledger"]}`)
	dev.Expect(200, "PUT", key, `{}`)
	assert.NotContains(t, there(), "ledger")
}

func TestDeveloperNamesOnlyAnOfferedAudienceAtAuth0(t *testing.T) {
	t.Parallel()
	root, at := adminOf(t, apitest.StartDev(t)), startAgreeableServer(t)
	connection := map[string]any{"client_id": "keyraft", "client_secret": "s3cret", "audience": at + "/api/v2/"}
	root.Expect(201, "POST", "/admin/v1/key-managers", agreeableManager(at, "auth0", connection))
	for _, api := range []string{
		`"name":"orders","audience":["https://orders.example"],"key_managers":["auth0"],"subscription":"open"`,
		`"name":"closed","audience":["https://closed.example","https://shared.example"],"key_managers":"all"`,
		`"name":"shared","audience":["https://shared.example"],"key_managers":"all","subscription":"open"`,
		`"name":"ours","audience":["https://ours.example"],"key_managers":["resident"],"subscription":"open"`,
	} {
		root.Expect(201, "POST", "/admin/v1/apis", "{"+api+"}")
	}
	dev := root.createDeveloper()
	app := dev.createApp("Quiz")
	ask := func(grant, audience string) map[string]any {
		return map[string]any{
			"key_manager": "auth0", "key_type": "PRODUCTION", "grant_types": []string{grant}, "redirect_uris": []string{"https://app.example/cb"},
			"additional_properties": map[string]any{"audience_of_api": "https://" + audience},
		}
	}
	for _, audience := range []string{"ledger.example", "closed.example", "ours.example", "orders.example/"} {
		problems := dev.Expect(200, "POST", app+"/keys/preview", ask("client_credentials", audience)).JSON["problems"]
		assert.Contains(t, apitest.ToJSON(problems), "audience_of_api", audience)
	}
	assert.Empty(t, dev.Expect(200, "POST", app+"/keys/preview", ask("client_credentials", "shared.example")).JSON["problems"])
	key := app + "/keys/" + dev.Expect(201, "POST", app+"/keys", ask("authorization_code", "orders.example")).Field("id")
	dev.Expect(400, "PUT", key, ask("authorization_code", "ledger.example"))
	root.Expect(200, "PUT", key, ask("authorization_code", "ledger.example"))
	dev.Expect(200, "PUT", key, ask("authorization_code", "ledger.example"))
	dev.Expect(400, "PUT", key, ask("client_credentials", "ledger.example"))
	wider := ask("authorization_code", "ledger.example")
	wider["scopes"] = []string{"email"}
	assert.Contains(t, dev.Expect(400, "PUT", key, wider).Body, "audience_of_api")

	given := ask("authorization_code", "ledger.example")
	given["scopes"] = []string{"vault"}
	root.Expect(200, "PUT", key, given)
	assert.Contains(t, dev.Expect(400, "PUT", key, ask("authorization_code", "orders.example")).Body, "vault")
	given["scopes"] = []string{"email"}
	root.Expect(200, "PUT", key, given)

	removal, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, at+"/api/v2/client-grants/grant-user", nil)
	require.NoError(t, err)
	answer, err := http.DefaultClient.Do(removal)
	require.NoError(t, err)
	require.NoError(t, answer.Body.Close())
	dev.Expect(400, "PUT", key, ask("authorization_code", "ledger.example"))
}

func TestKeyWarnsOfGrantTypesThatItsServerIgnores(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	connection := map[string]any{"username": "admin", "password": "s3cret"}
	root.Expect(201, "POST", "/admin/v1/key-managers", agreeableManager(startAgreeableServer(t), "openam", connection))
	app := root.createApp("Quiz")
	key := root.Expect(201, "POST", app+"/keys", keyRequest("openam", "PRODUCTION"))
	assert.Contains(t, apitest.ToJSON(key.JSON["warnings"]), "grant_types")
	assert.Contains(t, apitest.ToJSON(root.Expect(200, "GET", app+"/keys/"+key.Field("id"), nil).JSON["warnings"]), "grant_types")
}

func TestDeveloperGetsNoClientThatWSO2sAdministratorWouldOwn(t *testing.T) {
	t.Parallel()

	root, at := adminOf(t, apitest.StartDev(t)), startAgreeableServer(t)
	dev := root.createDeveloper()
	app := dev.createApp("Quiz")
	const extension = "/keymanager-operations/dcr/register"

	for name, tt := range map[string]struct{ owner, register string }{
		"none":     {"", extension},
		"same":     {"PRIMARY/Admin@carbon.super", extension},
		"standard": {"nobody", "/api/identity/oauth2/dcr/v1.1/register"},
		"safe":     {"nobody", extension},
	} {
		root.Expect(201, "POST", "/admin/v1/key-managers", object{
			"name": name, "type": "wso2is", "issuer": at + "/" + name, "registration": true,
			"connection": object{"Username": "admin", "Password": "s3cret", "client_owner": tt.owner},
			"endpoints":  object{"token": at + "/oauth2/token", "register": at + tt.register, "jwks": at + "/jwks"},
		})

		problemsOf := func(who *Client) string {
			return apitest.ToJSON(who.Expect(200, "POST", app+"/keys/preview", keyRequest(name, "PRODUCTION")).JSON["problems"])
		}
		assert.Equal(t, "[]", problemsOf(root), name)
		if name == "safe" {
			assert.Equal(t, "[]", problemsOf(dev))
		} else if assert.Contains(t, problemsOf(dev), "client_owner", name) {
			dev.Expect(400, "POST", app+"/keys", keyRequest(name, "PRODUCTION"))
		}
	}

	key := app + "/keys/" + root.Expect(201, "POST", app+"/keys", keyRequest("none", "PRODUCTION")).Field("id")
	for _, path := range []string{"/regenerate-secret", "/token"} {
		assert.Contains(t, dev.Expect(400, "POST", key+path, object{}).Body, "client_owner", path)
	}
}

func TestWSO2sClientPathsGiveNothingThatAnAdministratorWithholds(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.patch("tenants/default", 200, `{"wso2_compatibility":true}`)
	const register = "/keymanager-operations/dcr/register/"
	f.createMachine("deployer", object{"scope": "keyraft:admin"})
	f.Expect(400, "POST", register+"deployer/regenerate-consumer-secret", nil)

	f.create("scopes", object{"name": "pay", "assigned_only": true})
	f.createMachine("abcdef", object{"approved": false})
	f.Expect(200, "PUT", register+"abcdef", object{"client_name": "m", "application_scopes": []string{"pay"}})
	assert.Equal(t, false, f.Expect(200, "GET", "/admin/v1/clients/abcdef", nil).JSON["approved"])

	f.createMachine("YWJjZGVm", nil) // abcdef in base64
	f.Expect(409, "DELETE", register+"YWJjZGVm", nil)
}

func TestASettingThatLeavesAKeyLeavesItsClientOrStaysVisible(t *testing.T) {
	t.Parallel()

	root := adminOf(t, apitest.StartDev(t))
	var stored atomic.Pointer[object]
	var merges atomic.Bool // against RFC 7592 §2.2, it keeps what an update omits
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		client := object{}
		if old := stored.Load(); old != nil && (r.Method == http.MethodGet || merges.Load()) {
			client = maps.Clone(*old)
		}
		_ = json.NewDecoder(r.Body).Decode(&client) // a read has no body
		maps.Copy(client, object{
			"client_id": "quiz", "client_secret": "s3cret",
			"registration_access_token": "token", "registration_client_uri": "http://" + r.Host + "/register/quiz",
		})
		if strings.HasPrefix(r.URL.Path, "/register") {
			stored.Store(&client)
		}
		contract.WriteJSON(w, http.StatusOK, client)
	}))
	t.Cleanup(server.Close)

	root.Expect(201, "POST", "/admin/v1/key-managers", agreeableManager(server.URL, "oidc", nil))
	app := root.createApp("Quiz")
	key := app + "/keys/" + root.Expect(201, "POST", app+"/keys", keyRequest("oidc", "PRODUCTION")).Field("id")

	for _, stays := range []bool{false, true} {
		merges.Store(stays)
		root.Expect(200, "PUT", key, object{"additional_properties": object{"jwks_uri": "https://app.example/jwks"}})
		root.Expect(200, "PUT", key, object{})
		require.Contains(t, *stored.Load(), "jwks_uri", "an update that does not speak of settings")

		changed := root.Expect(200, "PUT", key, object{"additional_properties": object{}}).JSON
		places := map[string]any{"client": stored.Load(), "key": changed["additional_properties"], "warning": changed["warnings"]}
		for what, shown := range places {
			assert.Equal(t, stays, strings.Contains(apitest.ToJSON(shown), "jwks_uri"), what)
		}
	}
}
