package api

func (h *openAPISuite) checkAPIKeys() {
	dev := func(method, path string, body any, status int) Response {
		h.t.Helper()
		return h.check(apiCall{
			method: method, path: "/devportal/v1/applications" + path, body: body, auth: "Bearer " + h.node.AdminToken(), status: status,
		})
	}

	h.checkAdmin("POST", "apis", map[string]any{
		"name": "keyed", "subscription": "open", "context": "/keyed", "api_keys": true, "api_key_header": "X-Shop-Key",
	}, 201)
	h.checkAdmin("POST", "api-imports", map[string]any{"document": tasksDocument, "name": "keyed-tasks"}, 200)
	h.checkAdmin("POST", "api-imports", map[string]any{"document": "{"}, 400)
	h.checkAdmin("GET", "apis/keyed-tasks/document", nil, 200)
	h.checkAdmin("GET", "apis/none/document", nil, 404)

	h.check(apiCall{method: "GET", path: "/portal/cli-login", status: 200})
	h.checkAdmin("PATCH", "clients/keyraft-cli", map[string]any{"enabled": false}, 200)
	h.check(apiCall{method: "GET", path: "/portal/cli-login", status: 403})

	at := "/" + dev("POST", "", map[string]any{"name": "Keyed"}, 201).Field("id")
	for query, status := range map[string]int{"search=keyed": 200, "limit=x": 400} {
		h.check(apiCall{method: "GET", path: "/devportal/v1/apis?" + query, auth: "Bearer " + h.node.AdminToken(), status: status})
	}
	for path, status := range map[string]int{"keyed-tasks": 200, "none": 404, "keyed-tasks/document": 200, "keyed/document": 404} {
		h.check(apiCall{method: "GET", path: "/devportal/v1/apis/" + path, auth: "Bearer " + h.node.AdminToken(), status: status})
	}
	dev("GET", at+"/apis", nil, 200)
	dev("GET", "/none/apis", nil, 404)

	keys := at + "/api-keys"
	record := dev("POST", keys, object{"apis": []string{"keyed"}, "name": "ci", "expires_in": 600, "networks": []string{"192.0.2.0/24"}}, 201)
	dev("POST", keys, map[string]any{"apis": []string{"keyed"}, "networks": []string{"everywhere"}}, 400)
	dev("GET", keys, nil, 200)
	dev("GET", "/none/api-keys", nil, 404)
	dev("GET", keys+"/"+record.Field("id"), nil, 200)
	dev("GET", keys+"/none", nil, 404)

	h.checkAdmin("GET", "api-keys?api=keyed", nil, 200)
	h.checkAdmin("GET", "api-keys?limit=x", nil, 400)
	h.checkAdmin("POST", "explain", map[string]any{"token": record.Field("key"), "api": "keyed", "address": "10.0.0.1"}, 200)

	record = dev("POST", keys+"/"+record.Field("id")+"/regenerate?wait=gateways&timeout=10ms", nil, 200)
	dev("POST", keys+"/none/regenerate", nil, 404)
	dev("DELETE", keys+"/"+record.Field("id")+"?wait=gateways&timeout=10ms", nil, 200)
	dev("DELETE", keys+"/none", nil, 404)

	dev("DELETE", at, nil, 204)
	h.checkAdmin("DELETE", "apis/keyed", nil, 204)
}
