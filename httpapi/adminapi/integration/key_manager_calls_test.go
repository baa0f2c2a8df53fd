package integration

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tokens"
)

// newFakeIDP starts a server that publishes a discovery document and a key set.
func newFakeIDP(t *testing.T) *httptest.Server {
	t.Helper()
	mux := http.NewServeMux()
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	answer := func(body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = fmt.Fprint(w, strings.ReplaceAll(body, "HERE", s.URL))
		}
	}
	mux.HandleFunc("/.well-known/openid-configuration", answer(`{"issuer":"HERE","token_endpoint":"HERE/token","jwks_uri":"HERE/jwks","grant_types_supported":["implicit","client_credentials"],
		"revocation_endpoint":"https://0.0.0.0:0/revoke"}`))
	mux.HandleFunc("/jwks", answer(`{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"k1","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`))
	mux.HandleFunc("/html", func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, "<html>") })
	mux.HandleFunc("/away", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/jwks", http.StatusFound) })
	return s
}

func TestDiscoverKeyManager(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	server := newFakeIDP(t)
	w.loopback = true
	w.serve()
	const at = "/admin/v1/key-managers/discover"
	for _, url := range []string{server.URL, server.URL + "/", server.URL + "/.well-known/openid-configuration"} {
		got := w.expectJSON(200, "POST", at, `{"url":"`+url+`","type":"acme","display_name":"Typed"}`)
		endpoints, _ := got["endpoints"].(map[string]any)
		warnings := fmt.Sprint(got["warnings"])
		assert.Equal(t, server.URL, got["issuer"], url)
		assert.Equal(t, []any{"client_credentials"}, got["grant_types"], "implicit is not preselected")
		assert.Equal(t, server.URL+"/token", endpoints["token"], url)
		assert.Equal(t, "acme", got["type"], url)
		assert.Equal(t, "Typed", got["display_name"], url)
		assert.Nil(t, endpoints["revoke"], url)
		assert.Contains(t, warnings, "endpoints.revoke was left out", url)
		assert.Equal(t, "", got["recognised"], url)
	}
	w.expectProblem(422, "refused_target", "url", "POST", at, `{"url":"https://0.0.0.0:0/","type":"acme"}`)
	w.expectProblem(422, "unreachable", "url", "POST", at, `{"url":"`+server.URL+`/none","type":"acme"}`)
	w.expectProblem(422, "unreachable", "url", "POST", at, `{"url":"`+server.URL+`/html/.well-known/x","type":"acme"}`)
	w.expectProblem(400, "invalid_request", "url", "POST", at, `{"type":"acme"}`)
	w.expectProblem(400, "invalid_request", "type", "POST", at, `{"url":"`+server.URL+`","type":"x"}`)
}

func TestCheckKeyManager(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"clerk"}`)
	server := newFakeIDP(t)
	w.loopback = true
	w.serve()
	body := strings.NewReplacer("https://idp.acme.example/jwks", server.URL+"/jwks",
		`"issuer":"https://idp.acme.example"`, `"issuer":"https://other.example","well_known_url":"`+server.URL+`/.well-known/openid-configuration"`).Replace(acme)
	w.expectJSON(201, "POST", "/admin/v1/key-managers", body)
	resp := w.call("POST", "/admin/v1/key-managers/acme/check", "")
	for _, part := range []string{
		`{"step":"discovery","ok":true`, `{"step":"issuer","ok":false`, `"fix":"set issuer to exactly the published value`,
		`{"step":"keys","ok":true,"detail":"1 for signatures: EdDSA"}`, `{"step":"clock","ok":true`,
	} {
		assert.Equal(t, 200, resp.status, "%s: %s", part, resp.body)
		assert.Contains(t, string(resp.body), part, part)
	}
	w.expectJSON(200, "PATCH", "/admin/v1/key-managers/acme", `{"endpoints":{"jwks":"`+server.URL+`/away"},"connection":{"client_secret":"x"}}`)
	assert.Contains(t, string(w.call("POST", "/admin/v1/key-managers/acme/check", "").body), "302 Found", "a redirect")
	w.expectProblem(404, "not_found", "", "POST", "/admin/v1/key-managers/none/check", "")
}

// TestKeyManagerLockoutNeedsConfirmation checks that a preview lists the users who would lose access, and that an
// affected administrator must confirm the change.
func TestKeyManagerLockoutNeedsConfirmation(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"clerk"}`)
	w.createSigningKey("")
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"admin"}`)
	for name, role := range map[string]string{"ann": "admin", "bob": "clerk", "cat": "guest"} {
		w.mustApply(&command.PutUser{User: &state.User{Tenant: "default", Id: "id-" + name, Username: name, Key: name, Roles: []string{role}}})
	}
	w.mustApply(putConsoleClient())
	ann := "Bearer " + w.mintToken(&tokens.Claims{
		Tenant: "default", Subject: "id-ann", ClientID: "console", Scope: "keyraft:admin", Audience: []string{issuer},
		AuthTime: time.Now().Unix(),
	})
	const at = "/admin/v1/key-managers/resident"
	const clerks = `{"kind":"allow","roles":["clerk"]}`
	got := w.expectJSON(200, "POST", at+"/permissions/preview", clerks, "Authorization", ann)
	assert.Equal(t, "[ann cat]", fmt.Sprint(got["loses_access"]))
	assert.Equal(t, true, got["admin_locked_out"])
	assert.Equal(t, 2.0, got["count"])
	w.expectProblem(409, "locks_you_out", "permissions", "PATCH", at, `{"permissions":`+clerks+`}`, "Authorization", ann)
	w.expectProblem(400, "invalid_request", "confirm_lockout", "PATCH", at+"?confirm_lockout=perhaps",
		`{"permissions":`+clerks+`}`, "Authorization", ann)
	w.expectJSON(200, "PATCH", at+"?confirm_lockout=true", `{"permissions":`+clerks+`}`, "Authorization", ann)
	w.expectJSON(200, "PATCH", at, `{"display_name":"Nothing more is lost"}`, "Authorization", ann)
	w.expectProblem(400, "invalid_request", "permissions.roles", "POST", at+"/permissions/preview", `{"kind":"allow"}`)
}

// TestKeyManagerInWSO2FormatIsAccepted checks that a document in the format of WSO2's admin API is accepted unchanged.
func TestKeyManagerInWSO2FormatIsAccepted(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"clerk"}`)
	got := w.expectJSON(201, "POST", "/admin/v1/key-managers", `{"id":"8d26","name":"acme","displayName":"Acme","type":"acme","issuer":"https://a.example","enabled":true,
		"endpoints":[{"name":"token_endpoint","value":"https://a.example/token"}],"introspectionEndpoint":"https://a.example/introspect",
"certificates":{"type":"JWKS","value":"https://a.example/jwks"}, "availableGrantTypes":["password"],
"enableTokenGeneration":false, "enableSelfValidationJWT":true, "consumerKeyClaim":"cid",
"scopesClaim":"scp", "claimMapping":[{"remoteClaim":"a","localClaim":"b"}], "tokenType":"DIRECT",
"enableTokenHashing":false, "allowedOrganizations":["ALL"],
		"tokenValidation":[{"id":1,"enable":true,"type":"REFERENCE","value":"[0-9a-f]{8}-[0-9a-f]{4}"},{"id":2,"enable":false,"type":"CUSTOM","value":".*"},{"id":3,"enable":true,"type":"JWT","value":{"body":{"iss":"https://b.example"}}}],
		"permissions":{"permissionType":"ALLOW","roles":["clerk"]},
		"additionalProperties":{"client_id":"x","self_validate_jwt":true,"constraints":{"access_token_lifetime":{"type":"RANGE","value":{"min":60,"max":3600}}}}}`)
	text := fmt.Sprint(got)
	for _, part := range []string{"display_name:Acme", "introspect:https://a.example/introspect",
		"token:https://a.example/token", "kind:jwks", "client_claims:[cid client_id azp]", "token_generation:false",
		"kind:custom", "kind:allow", "local:b", "client_id:x", "values:[60 3600]", "token_type:direct"} {
		assert.Contains(t, text, part)
	}
	w.expectProblem(400, "invalid_request", "displayName", "PATCH", "/admin/v1/key-managers/acme", `{"displayName":"a","display_name":"b"}`)
}

// TestRemovingOwnAccessNeedsConfirmation checks that administrators cannot remove their own access by
// accident, which protects the last administrator.
func TestRemovingOwnAccessNeedsConfirmation(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createSigningKey("")
	w.mustApply(&command.PutRole{Role: &state.Role{Tenant: "default", Name: "admin"}})
	w.mustApply(&command.PutGroup{Group: &state.Group{Tenant: "default", Name: "heads", Roles: []string{"admin"}}})
	for name, user := range map[string]*state.User{
		"ann": {Roles: []string{"admin"}}, "bob": {Groups: []string{"heads"}}, "cat": {Groups: []string{"heads"}},
	} {
		user.Tenant = "default"
		user.Id = "id-" + name
		user.Username = name
		user.Key = name
		w.mustApply(&command.PutUser{User: user})
	}
	w.mustApply(putConsoleClient())

	as := func(name string) []string {
		return []string{
			"Authorization", "Bearer " + w.mintToken(&tokens.Claims{
				Tenant: "default", Subject: "id-" + name, ClientID: "console", Scope: "keyraft:admin",
				Audience: []string{issuer}, AuthTime: time.Now().Unix(),
			}),
		}
	}

	const ann, bob = "/admin/v1/users/id-ann", "/admin/v1/users/id-bob"
	for _, tt := range []struct{ caller, method, path, body string }{
		{"ann", "PATCH", ann, `{"roles":["clerk"]}`}, {"ann", "PATCH", ann, `{"enabled":false}`}, {"ann",
			"PUT", ann, `{"username":"ann"}`}, {"ann", "DELETE", ann, ""}, {"bob", "PATCH", bob, `{"groups":null}`},
	} {
		w.expectProblem(409, "locks_you_out", "roles", tt.method, tt.path, tt.body, as(tt.caller)...)
	}

	const heads = "/admin/v1/groups/heads"
	for method, body := range map[string]string{"PATCH": `{"roles":null}`, "PUT": `{}`, "DELETE": ""} {
		w.expectProblem(409, "locks_you_out", "roles", method, heads, body, as("bob")...)
	}
	w.expectJSON(200, "PATCH", heads, `{"description":"They lead"}`, as("bob")...)

	w.expectJSON(200, "PATCH", ann, `{"name":"Ann","roles":["admin","clerk"]}`, as("ann")...)
	w.expectJSON(200, "PATCH", ann, `{"groups":["heads"],"roles":null}`, as("ann")...) // still an administrator through the group
	w.expectJSON(200, "PATCH", ann, `{"groups":null}`, as("bob")...)

	for _, end := range [][2]string{{"bob", bob}, {"cat", heads}} {
		if resp := w.call("DELETE", end[1]+"?confirm_lockout=true", "", as(end[0])...); resp.status != 204 {
			t.Errorf("%s ends their own rights: %d %s", end[0], resp.status, resp.body)
		}
	}
}
