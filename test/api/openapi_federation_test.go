package api

import (
	"slices"
	"strings"

	"github.com/stretchr/testify/assert"
)

// checkFederation covers identity providers and SAML service providers.
func (h *openAPISuite) checkFederation() {
	const idp, one = "identity-providers", "identity-providers/corp"
	body := map[string]any{
		"name": "corp", "issuer": h.node.URL, "client_id": "x", "client_secret": "a secret", "provision": true,
		"roles_claim": "groups", "role_mapping": []map[string]string{{"remote": "a", "local": "b"}},
	}
	h.checkAdmin("POST", idp, body, 400) // it is this server
	body["issuer"] = "https://127.0.0.1:1"
	h.checkAdmin("POST", idp, body, 201)
	h.checkAdmin("POST", idp, body, 409)
	h.checkAdmin("GET", idp+"?limit=1", nil, 200)
	h.checkAdmin("GET", idp+"?limit=x", nil, 400)
	got := h.checkAdmin("GET", one, nil, 200)
	_, isShown := got.JSON["client_secret"]
	assert.False(h.t, isShown, "an identity provider shows its client secret")
	h.checkAdmin("PUT", one, map[string]any{"issuer": "https://127.0.0.1:1", "client_id": "y"}, 200, "If-Match", got.Header.Get("ETag"))
	h.checkAdmin("PUT", one, map[string]any{"issuer": "https://127.0.0.1:1", "client_id": "y"}, 412, "If-Match", got.Header.Get("ETag"))
	h.checkAdmin("PATCH", one, map[string]any{"display_name": "Corp"}, 200)
	h.checkAdmin("PATCH", one, map[string]any{"kind": "ldap"}, 400)
	h.checkAdmin("POST", one+"/check", nil, 200)
	h.checkAdmin("POST", idp+"/none/check", nil, 404)
	h.checkAdmin("GET", one+"/signals", nil, 200)
	h.checkAdmin("GET", idp+"/none/signals", nil, 404)
	h.checkAdmin("POST", "key-managers", map[string]any{
		"name": "sender", "type": "oidc", "issuer": "https://sender.example", "endpoints": map[string]any{"jwks": "https://127.0.0.1:1"},
		"registration": false, "signals": map[string]any{"client_id": "x", "client_secret": "y", "logout_audiences": []string{"*"}},
	}, 201)
	h.checkAdmin("GET", "key-managers/sender/signals", nil, 200)
	h.checkAdmin("GET", "key-managers/resident/signals", nil, 404)
	h.checkAdmin("DELETE", "key-managers/sender", nil, 204)
	h.checkAdmin("DELETE", one, nil, 204)
	h.checkAdmin("DELETE", one, nil, 404)
	h.checkAdmin("GET", one, nil, 404)

	h.checkAdmin("GET", "saml-keys", nil, 200)
	h.checkAdmin("GET", "saml-keys?limit=x", nil, 400)
	h.checkAdmin("POST", "saml-keys/rotate", map[string]any{"emergency": true}, 200)
	h.checkAdmin("POST", "saml-keys/rotate", nil, 200)
	h.checkAdmin("POST", "saml-keys/rotate", nil, 409)
	h.checkAdmin("GET", "saml-keys", nil, 200)

	const sp, app = "service-providers", "service-providers/urn:wiki"
	metadata := h.check(apiCall{method: "GET", path: "/saml/metadata", status: 200}).Body
	metadata = strings.Replace(metadata, `entityID="`+h.node.URL+`/saml/metadata"`, `entityID="urn:wiki"`, 1)
	wiki := map[string]any{"entity_id": "urn:wiki", "metadata": metadata, "encrypt_assertions": true, "name_format": "email"}
	h.checkAdmin("POST", sp, wiki, 201)
	h.checkAdmin("POST", sp, wiki, 409)
	h.checkAdmin("POST", sp, map[string]any{"entity_id": "urn:x", "metadata": metadata}, 400)
	h.checkAdmin("GET", sp+"?limit=1", nil, 200)
	h.checkAdmin("GET", sp+"?limit=x", nil, 400)
	got = h.checkAdmin("GET", app, nil, 200)
	h.checkAdmin("PUT", app, map[string]any{"metadata": metadata}, 200, "If-Match", got.Header.Get("ETag"))
	h.checkAdmin("PUT", app, map[string]any{"metadata": metadata}, 412, "If-Match", got.Header.Get("ETag"))
	h.checkAdmin("PATCH", app, map[string]any{"roles": []string{"staff"}}, 200)
	h.checkAdmin("PATCH", app, map[string]any{"colour": "red"}, 400)
	report := h.checkAdmin("POST", app+"/check", nil, 200).Body
	assert.NotContains(h.t, report, `"ok":false`)
	assert.Contains(h.t, report, "notified when its users sign out")
	h.checkAdmin("POST", sp+"/none/check", nil, 404)
	h.checkAdmin("DELETE", app, nil, 204)
	h.checkAdmin("DELETE", app, nil, 404)
	h.checkAdmin("GET", app, nil, 404)

	for _, path := range []string{
		"/saml/metadata?x=1&x=2", "/login/provider", "/login/left?state=x", "/account/connect?provider=x&provider=y",
		"/login/callback/corp?state=x&code=y", "/saml/sso?SAMLRequest=x", "/saml/continue?request=x", "/saml/slo?SAMLRequest=x",
	} {
		h.check(apiCall{method: "GET", path: path, status: 400})
	}
	h.check(apiCall{method: "POST", path: "/login/callback/corp", body: "state=x&code=y", status: 400})
	h.check(apiCall{
		method: "POST", path: "/login/callback/corp", body: "state=x", header: []string{"Sec-Fetch-Site", "cross-site"}, status: 303,
	})
	h.check(apiCall{method: "POST", path: "/login/ended/corp", body: "logout_token=x", status: 400})
	for _, path := range []string{"key-managers/x/logout", "key-managers/x/events", "identity-providers/x/events"} {
		h.check(apiCall{method: "POST", path: "/signals/" + path, body: "logout_token=x", status: 400})
	}
	h.check(apiCall{method: "POST", path: "/account/connect", body: "remove=x", header: []string{"Sec-Fetch-Site", "cross-site"}, status: 403})
	for _, path := range []string{"/saml/acs", "/saml/sso", "/saml/slo"} {
		h.check(apiCall{method: "POST", path: path, body: "SAMLRequest=x&again=yes", status: 400})
		h.check(apiCall{method: "POST", path: path, body: "SAMLRequest=x", header: []string{"Sec-Fetch-Site", "cross-site"}, status: 200})
	}
}

// needsExternalLogin reports whether an operation succeeds only during an external login.
// federation_test.go and federation_signals_test.go cover these operations.
func needsExternalLogin(id string) bool {
	return slices.Contains([]string{
		"leaveForProvider", "returnFromProvider", "loginEndedElsewhere", "returnFromLogout", "connectAccount",
		"disconnectAccount", "samlLogin", "samlVouch", "samlLogout",
		"receiveKeyManagerLogout", "receiveKeyManagerEvent", "receiveIdentityProviderEvent",
	}, id)
}
