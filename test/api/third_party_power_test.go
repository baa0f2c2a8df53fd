package api

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"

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
		"oidc":         {"registration_scope": "register manage"},
	} {
		connection["client_id"] = "keyraft"
		connection["client_secret"] = "s3cret"
		root.Expect(201, "POST", "/admin/v1/key-managers", map[string]any{
			"name": vendor, "type": vendor, "issuer": server.URL + "/" + vendor, "connection": connection, "registration": true,
			"endpoints": map[string]any{"token": server.URL + "/token", "register": server.URL + "/as/clients.oauth2", "jwks": server.URL + "/jwks"},
		})
	}
	dev := root.createDeveloper()
	app := dev.createApp("Quiz")
	for _, tt := range []struct {
		vendor, members string
		field           string // that is refused; "" if the request is fine
	}{
		{"auth0", `"scopes":["update:users"],"additional_properties":{"audience_of_api":"` + server.URL + `/api/v2/"}`, "audience_of_api"},
		{"auth0", `"additional_properties":{"audience_of_api":"https://acme.eu.auth0.com/API/v2"}`, "audience_of_api"},
		{"auth0", `"additional_properties":{"audience_of_api":"https://orders.example/api/v2/"}`, ""},
		{"pingfederate", `"additional_properties":{"bypassApprovalPage":true}`, "bypassApprovalPage"},
		{"pingfederate", `"scopes":["read"]`, ""},
		{"forgerock", `"scopes":["dynamic_client_registration"]`, "scopes"},
		{"forgerock", `"scopes":["am-introspect-all-tokens"]`, "scopes"},
		{"forgerock", `"additional_properties":{"default_scopes":["fr:idm:*"]}`, "scopes"},
		{"forgerock", `"additional_properties":{"default_scopes":["pay"]}`, "scopes"},
		{"forgerock", `"additional_properties":{"default_scopes":["read pay"]}`, "scopes"},
		{"forgerock", `"additional_properties":{"default_scopes":["read"]}`, ""},
		{"oidc", `"scopes":["manage"]`, "scopes"},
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
