package api

import (
	"fmt"
	"net/http"
	"net/http/httptest"
)

// checkKeyManagers uses the node itself as the external key manager.
func (h *openAPISuite) checkKeyManagers() {
	const path = "key-managers"
	h.checkAdmin("GET", "connectors", nil, 200)
	h.checkAdmin("GET", "connectors?x=1", nil, 400)

	found := h.checkAdmin("POST", path+"/discover", map[string]any{"url": h.node.URL, "type": "oidc"}, 200)
	h.checkAdmin("POST", path+"/discover", map[string]any{"url": "https://0.0.0.0:0/"}, 422)

	body := found.JSON
	delete(body, "recognised")
	delete(body, "warnings")
	body["name"], body["issuer"] = "partner", "https://partner.example"
	body["connection"] = map[string]any{"client_id": "keyraft", "client_secret": "s3cret-of-the-partner"}
	body["token_handling"] = []any{map[string]any{"kind": "reference", "value": "partner_"}}
	body["permissions"] = map[string]any{"kind": "deny", "roles": []string{"guest"}}
	h.checkAdmin("POST", path, body, 201)
	h.checkAdmin("POST", path, body, 409)
	h.checkAdmin("POST", path, map[string]any{"name": "x", "type": "oidc"}, 400)

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintf(w, `{"issuer":"http://%s","jwks_uri":"http://%[1]s/keys"}`, r.Host)
	}))
	defer server.Close()
	h.checkAdmin("POST", path, object{"name": "near", "type": "oidc", "issuer": server.URL, "endpoints": object{"jwks": server.URL}}, 201)
	h.checkAdmin("GET", path+"/near/discovery", nil, 200)
	h.checkAdmin("GET", path+"/none/discovery", nil, 404)
	h.checkAdmin("DELETE", path+"/near?purge=true", nil, 204)

	h.checkAdmin("GET", path+"?limit=1", nil, 200)
	h.checkAdmin("GET", path+"?limit=x", nil, 400)
	got := h.checkAdmin("GET", path+"/partner", nil, 200)
	h.checkAdmin("GET", path+"/none", nil, 404)

	h.checkAdmin("PUT", path+"/partner", body, 200, "If-Match", got.Header.Get("ETag"))
	h.checkAdmin("PUT", path+"/partner", body, 412, "If-Match", got.Header.Get("ETag"))
	h.checkAdmin("PATCH", path+"/partner?confirm_lockout=true", map[string]any{"enabled": false}, 200)
	h.checkAdmin("PATCH", path+"/partner", map[string]any{"colour": "red"}, 400)

	h.checkAdmin("POST", path+"/partner/check", nil, 200)
	h.checkAdmin("POST", path+"/none/check", nil, 404)
	h.checkAdmin("POST", path+"/partner/check/sign-in", map[string]any{"client_id": "shop", "client_secret": "s"}, 200)
	h.checkAdmin("POST", path+"/partner/check/sign-in", map[string]any{"redirect_uri": "back"}, 400)

	h.checkAdmin("POST", path+"/partner/permissions/preview", map[string]any{"kind": "allow", "roles": []string{"clerk"}}, 200)
	h.checkAdmin("POST", path+"/partner/permissions/preview", map[string]any{"kind": "allow"}, 400)

	blocked := map[string]any{"key_manager": "partner", "client_id": "shop"}
	h.checkAdmin("POST", "revocations/preview", blocked, 200)
	h.checkAdmin("POST", "revocations", blocked, 200)
	h.checkAdmin("GET", path+"/partner/usage", nil, 200)
	h.checkAdmin("GET", path+"/none/usage", nil, 404)

	h.checkAdmin("POST", "claims/preview", map[string]any{"type": "oidc", "claims": map[string]any{"sub": "x"}}, 200)
	dryRun := "dry-runs/" + h.checkAdmin("POST", "dry-runs", nil, 201).Field("id")
	h.checkAdmin("GET", dryRun+"/access-changes", nil, 200)
	h.checkAdmin("DELETE", dryRun, nil, 204)
	h.checkAdmin("DELETE", dryRun, nil, 404)
	h.checkAdmin("GET", dryRun+"/access-changes", nil, 410)

	h.checkAdmin("DELETE", path+"/partner?dry_run=true", nil, 200)
	h.checkAdmin("POST", "claims/preview", map[string]any{"claims": "x"}, 400)
	h.checkAdmin("DELETE", path+"/partner", nil, 204)
	h.checkAdmin("DELETE", path+"/resident", nil, 409)
}
