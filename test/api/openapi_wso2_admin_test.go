package api

import (
	"bytes"
	"mime/multipart"
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// checkWSO2Admin covers the calls from WSO2 API Manager to an identity server, and the WSO2 admin API.
func (h *openAPISuite) checkWSO2Admin() {
	call := func(method, path string, body any, status int) Response {
		h.t.Helper()
		return h.check(apiCall{method: method, path: path, body: body, auth: apitest.BasicAuth("admin", h.node.AdminToken()), status: status})
	}
	const (
		dcr      = "/keymanager-operations/dcr/register"
		scopes   = "/api/identity/oauth2/v1.0/scopes"
		claims   = "/keymanager-operations/user-info/claims"
		managers = "/api/am/admin/v4/key-managers"
	)
	const id, secret = "provided_client_id0001", "provided_client_secret0001"
	client := call("POST", dcr, map[string]any{
		"client_name": "admin_1b2c_PRODUCTION", "application_display_name": "Shop", "ext_param_client_id": id,
		"ext_param_client_secret": secret, "grant_types": []string{"client_credentials", "device_code"},
		"redirect_uris": []string{""}, "ext_application_owner": "admin", "application_scopes": []string{"read"},
		"token_type_extension": "JWT", "ext_application_token_lifetime": 900, "ext_param_sp_template": "x",
	}, 201)
	assert.Equal(h.t, id, client.Field("client_id"), "an imported client: %s", client.Body)
	assert.Equal(h.t, secret, client.Field("client_secret"), "an imported client")
	token := h.check(apiCall{
		method: "POST", path: "/oauth2/token", body: "grant_type=client_credentials", auth: apitest.BasicAuth(id, secret), status: 200,
	})
	assert.Equal(h.t, 900.0, token.JSON["expires_in"])
	call("POST", dcr, map[string]any{"client_name": "again", "ext_param_client_id": id}, 409)
	call("POST", dcr, map[string]any{"client_name": "short", "ext_param_client_secret": "secret"}, 400)
	call("POST", dcr, map[string]any{"redirect_uris": []string{}}, 400)
	one := dcr + "/" + id
	got := call("GET", one, nil, 200)
	assert.Empty(h.t, got.Field("client_secret"), "the client: %s", got.Body)
	assert.Equal(h.t, "Shop", got.Field("application_display_name"), "the client")
	call("GET", dcr+"/cHJvdmlkZWRfY2xpZW50X2lkMDAwMQ==", nil, 200) // as later versions send it
	call("GET", dcr+"/none", nil, 404)
	call("PUT", one, map[string]any{
		"client_name": "admin_1b2c_PRODUCTION", "client_id": secret, "grant_types": []string{"client_credentials"},
	}, 200)
	call("PUT", one, map[string]any{"client_name": "x", "grant_types": []string{"telepathy"}}, 400)
	call("POST", one+"/change-owner?applicationOwner=kim", nil, 200)
	call("POST", dcr+"/none/change-owner?applicationOwner=kim", nil, 404)
	again := call("POST", one+"/regenerate-consumer-secret", nil, 200)
	assert.NotEmpty(h.t, again.Field("client_secret"), "no new secret was made")
	assert.NotEqual(h.t, secret, again.Field("client_secret"), "no new secret was made")
	call("POST", dcr+"/none/regenerate-consumer-secret", nil, 404)
	call("DELETE", one, nil, 204)
	call("DELETE", one, nil, 404)

	pizza := map[string]any{"name": "pizza:order", "displayName": "Order", "description": "", "bindings": []string{"Internal/subscriber"}}
	call("POST", scopes, pizza, 201)
	call("POST", scopes, pizza, 409)
	call("GET", scopes+"?startIndex=1&count=1", nil, 200)
	call("GET", scopes+"?count=x", nil, 400)
	at := scopes + "/name/pizza:order"
	call("GET", at, nil, 200)
	call("GET", scopes+"/name/none", nil, 404)
	call("PUT", at, map[string]any{"displayName": "Order pizza", "bindings": nil}, 200)
	call("PUT", at, map[string]any{"displayName": 7}, 400)
	call("DELETE", at, nil, 200)
	call("DELETE", at, nil, 404)
	call("POST", scopes, map[string]any{"name": "two words", "displayName": "Order", "bindings": []string{"half-made"}}, 400)
	client = h.checkAdmin("GET", "roles?search=half-made", nil, 200)
	assert.NotContains(h.t, client.Body, "half-made", "a refused scope has left a role")

	h.checkAdmin("POST", "users",
		map[string]any{"username": "maria", "email": "maria@example.com", "email_verified": true, "claims": map[string]any{"floor": 3}}, 201)
	got = call("GET", claims+"?username=maria@carbon.super", nil, 200)
	assert.Contains(h.t, got.Body, `{"uri":"http://wso2.org/claims/emailaddress","value":"maria@example.com"}`, "her claims")
	call("GET", claims+"?username=nobody", nil, 404)
	got = call("POST", claims+"/generate",
		map[string]any{"username": "PRIMARY/maria", "dialect": "http://wso2.org/oidc/claim", "accessToken": "x"}, 200)
	assert.Contains(h.t, got.Body, `{"uri":"floor","value":"3"}`, "her claims of OpenID Connect")
	call("POST", claims+"/generate", map[string]any{"username": ""}, 400)

	corp := map[string]any{
		"name": "wso2-corp", "displayName": "Corp", "type": "KeyCloak", "issuer": "https://wso2-corp.example/realms/shop",
		"consumerKeyClaim": "azp", "scopesClaim": "scope", "enabled": true, "tokenType": "DIRECT",
		"endpoints": []map[string]string{
			{"name": "token_endpoint", "value": "https://wso2-corp.example/realms/shop/protocol/openid-connect/token"}, {
				"name": "client_registration_endpoint", "value": "https://wso2-corp.example/realms/shop/clients-registrations/openid-connect",
			},
		},
		"certificates":          map[string]string{"type": "JWKS", "value": "https://wso2-corp.example/jwks"},
		"introspectionEndpoint": "https://wso2-corp.example/introspect",
		"tokenValidation":       []map[string]any{{"id": 1, "enable": true, "type": "REFERENCE", "value": "wso2corp_[0-9a-f]{32}"}},
		"additionalProperties":  map[string]any{"client_id": "us", "client_secret": "a secret of theirs"},
		"permissions":           map[string]any{"permissionType": "DENY", "roles": []string{"guest"}},
	}
	view := call("POST", managers, corp, 201)
	assert.Equal(h.t, "KeyCloak", view.Field("type"), "the key manager")
	assert.Equal(h.t, "wso2-corp", view.Field("id"), "the key manager")
	assert.NotContains(h.t, view.Body, "a secret of theirs", "the key manager")
	call("POST", managers, corp, 409)
	call("GET", managers, nil, 200)
	call("GET", managers+"?limit=1", nil, 400)
	call("GET", managers+"/wso2-corp", nil, 200)
	call("GET", managers+"/none", nil, 404)
	call("PUT", managers+"/wso2-corp", view.JSON, 200) // as a script sends it back
	call("PUT", managers+"/wso2-corp", map[string]any{"type": "Okta"}, 400)
	call("DELETE", managers+"/wso2-corp", nil, 200)
	call("DELETE", managers+"/wso2-corp", nil, 404)
	form := func(at string, status int) {
		var body bytes.Buffer
		w := multipart.NewWriter(&body)
		for name, value := range map[string]string{"url": at, "type": "WSO2-IS"} {
			require.NoError(h.t, w.WriteField(name, value))
		}
		_ = w.Close() // into memory
		h.check(apiCall{
			method: "POST", path: managers + "/discover", body: body.Bytes(),
			header: []string{"Content-Type", w.FormDataContentType()}, auth: apitest.BasicAuth("admin", h.node.AdminToken()), status: status,
		})
	}
	form(h.node.URL, 200)
	form("", 400)
}

// TestWSO2ConnectorManagesOurClients: the connector for WSO2's identity server manages the
// clients of a tenant here, as WSO2 API Manager would.
func TestWSO2ConnectorManagesOurClients(t *testing.T) {
	t.Parallel()

	root := adminOf(t, apitest.StartDev(t))
	root.expectJSON(201, "POST", "/admin/v1/tenants", map[string]any{"id": "acme"})
	token := text(root.expectJSON(201, "POST", "/admin/v1/tenants/acme/admin-tokens", nil), "token")
	at := root.BaseURL + "/t/acme"
	root.expectJSON(201, "POST", "/admin/v1/key-managers", map[string]any{
		"name": "wso2", "type": "wso2is", "issuer": "https://elsewhere.example",
		"certificates": map[string]string{"kind": "jwks", "value": at + "/oauth2/jwks"},
		"endpoints": map[string]string{
			"token": at + "/oauth2/token", "introspect": at + "/oauth2/introspect", "revoke": at + "/oauth2/revoke",
			"register": at + "/keymanager-operations/dcr/register",
		},
		"connection": map[string]any{"Username": "admin", "Password": token, "enable_application_scopes": "true"},
	})

	app := root.createApp("Shop")
	ask := keyRequest("wso2", "PRODUCTION")
	ask["scopes"] = []string{"read"}
	key := root.expectJSON(201, "POST", app+"/keys", ask)
	assert.True(t, keyWorks(t, at+"/oauth2/token", key), "the key is no client of the tenant")

	one := app + "/keys/" + text(key, "id")
	ask["scopes"] = []string{"read", "write"}
	root.expectJSON(200, "PUT", one, ask)
	renewed := root.expectJSON(200, "POST", one+"/regenerate-secret", nil)
	assert.False(t, keyWorks(t, at+"/oauth2/token", key), "the old secret is good, or the new one is not")
	assert.True(t, keyWorks(t, at+"/oauth2/token", renewed), "the old secret is good, or the new one is not")
	c := root.forTenant("acme").expectJSON(200, "GET", "/admin/v1/clients/"+url.PathEscape(text(key, "consumer_key")), nil)
	assert.Equal(t, "read write", c["scope"])

	root.expectJSON(http.StatusNoContent, "DELETE", one, nil)
	root.forTenant("acme").expectJSON(404, "GET", "/admin/v1/clients/"+url.PathEscape(text(key, "consumer_key")), nil)
}
