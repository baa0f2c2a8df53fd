package api

import (
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/tenants/audit"
)

func (h *openAPISuite) checkTenants() {
	tenant := h.checkAdmin("POST", "tenants", map[string]any{
		"id": "globex", "hosts": []string{"login.globex.example"}, "branding": map[string]any{"accent": "#0a7d32"},
		"settings": map[string]any{"access_token_lifetime": "10m"},
	}, 201)

	h.checkAdmin("PATCH", "tenants/default", map[string]any{"branding": map[string]any{"accent": "#0a7d32"}}, 200)
	assert.Contains(h.t, h.check(apiCall{method: "GET", path: "/branding.css", status: 200}).Body, "#0a7d32")
	assert.Contains(h.t, h.check(apiCall{method: "GET", path: "/branding.svg", status: 200}).Body, "#0a7d32")
	h.check(apiCall{method: "GET", path: "/branding.svg", header: []string{"Content_Length", "1"}, status: 400})
	h.check(apiCall{method: "GET", path: "/branding.css", header: []string{"Content_Length", "1"}, status: 400})

	for _, path := range []string{"/.well-known/oauth-authorization-server/t/", "/.well-known/openid-configuration/t/"} {
		h.check(apiCall{method: "GET", path: path + "globex", status: 200})
		h.check(apiCall{method: "GET", path: path + "nobody", status: 404})
	}

	h.checkAdmin("POST", "tenants", map[string]any{"id": "Globex"}, 400)
	h.checkAdmin("PUT", "tenants/globex", map[string]any{"display_name": "Globex"}, 200, "If-Match", tenant.Header.Get("ETag"))
	h.checkAdmin("PUT", "tenants/globex", map[string]any{"display_name": "Globex"}, 412, "If-Match", tenant.Header.Get("ETag"))
	for _, verb := range []string{"suspend", "resume"} {
		h.checkAdmin("POST", "tenants/globex/"+verb, nil, 200)
		h.checkAdmin("POST", "tenants/nobody/"+verb, nil, 404)
	}

	token := h.checkAdmin("POST", "tenants/globex/admin-tokens", map[string]any{"name": "CI", "ttl": "1h"}, 201)
	h.checkAdmin("POST", "tenants/globex/admin-tokens", map[string]any{"ttl": "soon"}, 400)
	h.checkAdmin("GET", "tenants/globex/admin-tokens", nil, 200)
	h.checkAdmin("GET", "tenants/nobody/admin-tokens", nil, 404)
	h.checkAdmin("DELETE", "tenants/globex/admin-tokens/"+token.Field("id"), nil, 204)
	h.checkAdmin("DELETE", "tenants/globex/admin-tokens/none", nil, 404)

	operator := h.checkAdmin("POST", "admin-tokens", map[string]any{"name": "ops"}, 201)
	h.checkAdmin("POST", "admin-tokens", map[string]any{"ttl": 0}, 400)
	h.checkAdmin("GET", "admin-tokens", nil, 200)
	h.checkAdmin("GET", "admin-tokens?limit=x", nil, 400)
	h.checkAdmin("DELETE", "admin-tokens/"+operator.Field("id"), nil, 204)
	h.checkAdmin("DELETE", "admin-tokens/bootstrap", nil, 409)

	h.checkAdmin("DELETE", "tenants/default", nil, 409)
	h.checkAdmin("DELETE", "tenants/globex?force=true", nil, 202)
}

// checkAudit reads the audit log of the earlier steps.
func (h *openAPISuite) checkAudit() {
	for _, query := range []string{"", "?kind=client&limit=1", "?since=2026-01-01T00:00:00Z&until=4000000000&actor=token&action=create&target=orders"} {
		h.checkAdmin("GET", "audit"+query, nil, 200)
	}
	h.checkAdmin("GET", "audit?since=yesterday", nil, 400)
	log := h.checkAdmin("GET", "audit/export", nil, 200)
	v, err := audit.Verify(strings.NewReader(log.Body))
	require.NoError(h.t, err)
	assert.GreaterOrEqual(h.t, v.Rows, 50)
	h.checkAdmin("GET", "audit/export?since=1&until=4000000000&actor=token&action=create&kind=client&target=orders", nil, 200)
	h.checkAdmin("GET", "audit/export?since=yesterday", nil, 400)
	for _, feed := range []string{"audit/feed", "cluster/audit/feed"} {
		page := h.checkAdmin("GET", feed+"?limit=2", nil, 200)
		h.checkAdmin("GET", feed+"?wait=1s&kind=client&after="+page.Field("position"), nil, 200)
		h.checkAdmin("GET", feed+"?after=yesterday", nil, 400)
		h.checkAdmin("GET", feed+"?after=1-0123456789abcdef0123", nil, 410)
	}
}
