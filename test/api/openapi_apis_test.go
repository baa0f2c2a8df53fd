package api

import (
	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func (h *openAPISuite) checkAPIs() {
	const path, one = "apis", "apis/orders"
	body := map[string]any{
		"name": "orders", "version": "v1", "context": "/orders/{version}", "key_managers": []string{"resident"},
		"audience":   []string{"https://api.example"},
		"operations": []map[string]any{{"method": "GET", "path": "/{id}", "scopes": []string{"read", "admin"}}, {"path": "/health"}},
	}

	h.checkAdmin("POST", path, body, 201)
	h.checkAdmin("POST", path, body, 409)
	a := h.checkAdmin("POST", path, map[string]any{"name": "x", "key_managers": []string{"okta"}}, 400)
	assert.Equal(h.t, "key_managers", a.Field("field"), "an unknown key manager: %s", a.Body)

	h.checkAdmin("POST", path, map[string]any{
		"name": "inner", "subscription": "open", "operations": []map[string]any{{"path": "/*", "scopes": []string{"admin"}}},
	}, 201)
	token := h.check(apiCall{
		method: "POST", path: "/oauth2/token", body: "grant_type=client_credentials&scope=read",
		auth: apitest.BasicAuth(h.node.Ready["client_id"], h.node.Ready["client_secret"]), status: 200,
	}).Field("access_token")
	a = h.checkAdmin("POST", "explain", map[string]any{"token": token, "api": "inner", "method": "GET", "url": "/5"}, 200)
	assert.Equal(h.t, "insufficient_scope", a.Field("reason"), "why a scope is missing: %s", a.Body)
	assert.Equal(h.t, "admin", a.Field("scope"), "why a scope is missing")

	h.checkAdmin("GET", path+"?limit=1", nil, 200)
	h.checkAdmin("GET", path+"?limit=x", nil, 400)

	got := h.checkAdmin("GET", one, nil, 200)
	h.checkAdmin("PUT", one, map[string]any{"key_managers": "all", "enabled": false}, 200, "If-Match", got.Header.Get("ETag"))
	h.checkAdmin("PUT", one, map[string]any{}, 412, "If-Match", got.Header.Get("ETag"))
	h.checkAdmin("PATCH", one, map[string]any{"enabled": nil}, 200)
	h.checkAdmin("PATCH", one, map[string]any{"colour": "red"}, 400)

	h.checkAdmin("DELETE", one, nil, 204)
	h.checkAdmin("DELETE", one, nil, 404)
	h.checkAdmin("GET", one, nil, 404)
}
