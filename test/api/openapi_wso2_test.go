package api

import "github.com/keyraft/keyraft/test/testutil/apitest"

func (h *openAPISuite) checkWSO2Protocol() {
	token := h.checkAdmin("POST", "initial-access-tokens", map[string]any{"uses": 0}, 201).Field("token")

	send := func(method, path, token string, body any, status int) Response {
		h.t.Helper()
		return h.check(apiCall{method: method, path: path, body: body, auth: apitest.BasicAuth("admin", token), status: status})
	}
	const old, dcr = "/client-registration/v0.17/register", "/api/identity/oauth2/dcr/v1.1/register"
	oauth := func(path, body string, status int) Response {
		h.t.Helper()
		return h.check(apiCall{
			method: "POST", path: path, body: body,
			auth: apitest.BasicAuth(h.node.Ready["client_id"], h.node.Ready["client_secret"]), status: status,
		})
	}

	send("POST", old, token, map[string]any{"clientName": "rest_api", "grantType": "client_credentials"}, 404)
	oauth("/token", "grant_type=client_credentials", 404)
	oauth("/revoke", "token=x", 404)
	h.check(apiCall{method: "GET", path: "/services/Version", status: 404})

	h.checkAdmin("PATCH", "tenants/default", map[string]any{"wso2_compatibility": true}, 200)
	oauth("/revoke", "token="+oauth("/token", "grant_type=client_credentials", 200).Field("access_token"), 200)
	oauth("/revoke", "", 400)

	send("POST", old, token, map[string]any{
		"clientName": "rest_api", "owner": "admin", "grantType": "client_credentials", "saasApp": true,
	}, 200)
	h.check(apiCall{method: "GET", path: "/services/Version", status: 200})
	h.check(apiCall{
		method: "POST", path: "/gateway/v1/names", body: "tenant=default&user=nobody&holder=app/none",
		auth: "Bearer " + h.node.Ready["gateway_credential"], status: 200,
	})
	send("POST", old, token, map[string]any{"clientName": 7}, 400)
	send("POST", old, "admin", map[string]any{"clientName": "rest_api"}, 401)

	client := send("POST", dcr, token, map[string]any{
		"redirect_uris": []string{""}, "client_name": "application_1", "grant_types": []string{"client_credentials"}, "ext_pkce_mandatory": true,
	}, 201)
	send("POST", dcr, token, map[string]any{"client_name": "application_1", "ext_param_client_id": "provided_client_id0001"}, 400)

	own, id := client.Field("registration_access_token"), "/"+client.Field("client_id")
	send("GET", dcr+id, own, nil, 200)
	send("GET", dcr+id, "admin", nil, 401)
	send("PUT", dcr+id, own, map[string]any{"client_id": "other"}, 400)
	own = send("PUT", dcr+id, own, map[string]any{"client_name": "application_2"}, 200).Field("registration_access_token")
	send("DELETE", dcr+id, own, nil, 204)
	send("DELETE", dcr+id, own, nil, 401)

	for _, path := range []string{"/oauth2/token", "/oauth2/oidcdiscovery"} {
		h.check(apiCall{method: "GET", path: path + "/.well-known/openid-configuration", status: 200})
		h.check(apiCall{method: "GET", path: path + "/.well-known/openid-configuration", header: []string{"Content_Length", "1"}, status: 400})
	}

	page := h.newSession().page
	page("GET", "/oidc/logout", "", 200)
	page("GET", "/oidc/logout?post_logout_redirect_uri=https://evil.example", "", 400)
	page("POST", "/oidc/logout", "post_logout_redirect_uri=https://evil.example", 400)
	page("POST", "/oidc/logout", "client_id=web", 200)
}
