package api

import "github.com/keyraft/keyraft/test/testutil/apitest"

// checkAgents covers agents and the three stops.
func (h *openAPISuite) checkAgents() {
	h.checkAdmin("POST", "users", map[string]any{"username": "owner"}, 201)
	body := map[string]any{
		"client_id": "planner", "name": "Planner", "owner": "owner", "purpose": "Plans", "expires_at": "2099-01-01T00:00:00Z", "scope": "read",
	}
	auth := apitest.BasicAuth("planner", h.checkAdmin("POST", "agents", body, 201).Field("client_secret"))
	h.checkAdmin("POST", "agents", body, 409)

	h.check(apiCall{method: "POST", path: "/oauth2/token", body: "grant_type=client_credentials", auth: auth, status: 200})
	child := h.check(apiCall{
		method: "POST", path: "/oauth2/agents", body: "name=helper&expires_in=60", auth: auth, status: 201,
	}).Field("client_id")
	h.check(apiCall{method: "POST", path: "/oauth2/agents", body: "scope=write", auth: auth, status: 400, code: "invalid_scope"})
	h.check(apiCall{method: "POST", path: "/oauth2/agents/stop", body: "agent_id=" + child, auth: auth, status: 200})
	h.check(apiCall{method: "POST", path: "/oauth2/agents/stop", body: "agent_id=nobody", auth: auth, status: 400})

	h.checkAdmin("GET", "agents?owner=owner&limit=1", nil, 200)
	h.checkAdmin("GET", "agents?limit=x", nil, 400)
	tag := h.checkAdmin("GET", "agents/planner", nil, 200).Header.Get("ETag")
	h.checkAdmin("PATCH", "agents/planner", map[string]any{"purpose": "Books"}, 200, "If-Match", tag)
	h.checkAdmin("PATCH", "agents/planner", map[string]any{"purpose": "Pays"}, 412, "If-Match", tag)

	h.checkAdmin("POST", "stops", map[string]any{"user": "owner"}, 200)
	h.checkAdmin("POST", "stops", map[string]any{"user": "nobody"}, 404)

	for _, status := range []int{200, 404} {
		h.checkAdmin("GET", "agents/planner", nil, status)
		h.checkAdmin("GET", "agents/planner/tree", nil, status)
		h.checkAdmin("POST", "agents/planner/resume", nil, status)
		h.checkAdmin("POST", "agents/planner/stop?wait=gateways&timeout=1ms", nil, status)
		h.checkAdmin("DELETE", "agents/planner", nil, max(status, 204))
	}
}
