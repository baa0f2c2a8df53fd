package integration

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

// vendor declares fields of every kind.
var vendor = keymanagers.Vendor{
	Type: "acme", DisplayName: "Acme Identity",
	Connection: []keymanagers.Field{
		{Name: "client_id", Kind: keymanagers.KindText, Required: true, Help: "a client that may register others"},
		{Name: "client_secret", Kind: keymanagers.KindText, Secret: true},
		{Name: "admin_url", Kind: keymanagers.KindURL},
		{Name: "flows", Kind: keymanagers.KindMultiple, Values: []string{"code", "implicit"}, Default: []string{"code"}},
		{Name: "pages", Kind: keymanagers.KindNumber},
		{Name: "strict", Kind: keymanagers.KindFlag},
		{Name: "realm", Kind: keymanagers.KindText, Fixed: true},
	},
	Application: []keymanagers.Field{
		{Name: "access_token_lifetime", Kind: keymanagers.KindNumber}, {Name: "colour", Kind: keymanagers.KindText},
	},
	New: func(c keymanagers.Config) (keymanagers.Connector, error) {
		if c.Endpoints.Token == "" {
			return nil, validation.Errorf("endpoints.token", "it is needed to get tokens")
		}
		return refusingConnector{}, nil
	},
}

// refusingConnector can introspect, and creates no clients.
type refusingConnector struct {
	keymanagers.Connector
	keymanagers.Introspector
}

func (refusingConnector) Create(context.Context, keymanagers.Client) (keymanagers.Client, error) {
	return keymanagers.Client{}, keymanagers.ErrRefused
}

const acme = `{"name":"acme","type":"acme","issuer":"https://idp.acme.example","endpoints":{"token":"https://idp.acme.example/token","jwks":"https://idp.acme.example/jwks"},
	"connection":{"client_id":"keyraft","client_secret":"wrench-7","pages":3,"strict":true},"permissions":{"kind":"allow","roles":["clerk"]},
"token_handling":[{"kind":"reference","value":"acme_"}],
"claim_mappings":[{"remote":"dept","local":"department"}],
	"constraints":{"access_token_lifetime":{"kind":"max","values":[3600]}}}`

func TestKeyManagerLifeCycle(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"clerk"}`)
	const at = "/admin/v1/key-managers/acme"
	resp := w.call("POST", "/admin/v1/key-managers", acme)
	require.Equal(t, 201, resp.status, "%v %s", resp.header, resp.body)
	require.Equal(t, at, resp.header.Get("Location"))
	require.NotEmpty(t, resp.header.Get("Etag"))
	for _, text := range []string{
		string(resp.body), string(w.call("GET", at, "").body), string(w.call("GET", "/admin/v1/key-managers", "").body),
	} {
		assert.NotContains(t, text, "wrench", "the secret")
		assert.Contains(t, text, `"client_secret":{"set":true}`, "the secret")
	}
	got := w.expectJSON(200, "GET", at, "")
	connection, _ := got["connection"].(map[string]any)
	assert.Equal(t, true, got["enabled"])
	assert.Equal(t, "direct", got["token_type"])
	assert.Equal(t, []any{"client_id", "azp"}, got["client_claims"])
	assert.Equal(t, 3.0, connection["pages"])
	assert.Equal(t, true, connection["strict"])
	assert.Equal(t, "code", connection["flows"].([]any)[0])
	w.expectProblem(409, "exists", "name", "POST", "/admin/v1/key-managers", acme)
	w.expectProblem(409, "taken", "issuer", "POST", "/admin/v1/key-managers", strings.Replace(acme, `"name":"acme"`, `"name":"other"`, 1))

	// A GET response can be sent back. The secret is preserved and not sent elsewhere.
	body := string(w.call("GET", at, "").body)
	body = body[:strings.Index(body, `,"created_at"`)] + "}"
	w.expectJSON(200, "PUT", at, body, "If-Match", resp.header.Get("Etag"))
	w.expectProblem(412, "precondition_failed", "If-Match", "PUT", at, body, "If-Match", resp.header.Get("Etag"))
	w.expectProblem(400, "invalid_request", "connection.client_secret", "PATCH", at, `{"endpoints":{"token":"https://evil.example/token"}}`)
	w.expectJSON(200, "PATCH", at, `{"endpoints":{"token":"https://other.example/token"},"connection":{"client_secret":"new"}}`)
	patched := w.expectJSON(200, "PATCH", at, `{"enabled":false,"permissions":{"kind":"public"},"connection":{"client_secret":""}}`)
	_, set := patched["connection"].(map[string]any)["client_secret"]
	assert.False(t, set)
	assert.Equal(t, false, patched["enabled"])
	resp = w.call("DELETE", at, "")
	assert.Equal(t, 204, resp.status, "%s", resp.body)
	w.expectProblem(404, "not_found", "", "GET", at, "")
}

func TestKeyManagersNameWhatIsWrong(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	tests := []struct{ name, from, to, field string }{
		{"the name of the built-in one", `"name":"acme"`, `"name":"resident"`, "name"},
		{"no issuer", `"issuer":"https://idp.acme.example",`, ``, "issuer"},
		{"what the connector needs", `"token":"https://idp.acme.example/token",`, ``, "endpoints.token"},
		{"an unknown field", `"pages":3`, `"leaves":3`, "connection.leaves"},
		{"an object for a value", `"pages":3`, `"pages":{"a":1}`, "connection.pages"},
		{"a constraint without a value", `"values":[3600]`, `"values":[]`, "constraints.access_token_lifetime"},
		{"a server-owned member", `"type":"acme"`, `"type":"acme","generation":7`, "generation"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			body := strings.Replace(acme, tt.from, tt.to, 1)
			require.NotEqual(t, acme, body, "nothing was changed")
			w.expectProblem(400, "invalid_request", tt.field, "POST", "/admin/v1/key-managers", body)
		})
	}
	w.expectProblem(422, "refused_target", "endpoints.token", "POST", "/admin/v1/key-managers",
		strings.Replace(acme, "https://idp.acme.example/token", "https://0.0.0.0:0/token", 1))
}

func TestResidentKeyManagerAllowsFewChanges(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"guest"}`)
	const at = "/admin/v1/key-managers/resident"
	got := w.expectJSON(200, "GET", at, "")
	assert.Equal(t, "resident", got["type"])
	assert.Equal(t, true, got["enabled"])
	assert.NotNil(t, got["issuer"])
	w.expectProblem(409, "built_in", "name", "DELETE", at, "")
	w.expectProblem(400, "invalid_request", "issuer", "PATCH", at, `{"issuer":"https://other.example"}`)
	w.expectProblem(400, "invalid_request", "alias", "PATCH", at, `{"alias":"x"}`)
	changed := w.expectJSON(200, "PATCH", at, `{"display_name":"Ours","permissions":{"kind":"deny","roles":["guest"]}}`)
	assert.Equal(t, "Ours", changed["display_name"])
	assert.Equal(t, got["issuer"], changed["issuer"])
	secondResp := w.expectJSON(200, "PATCH", at, `{"enabled":false}`)
	assert.Equal(t, false, secondResp["enabled"])
	assert.Equal(t, "Ours", secondResp["display_name"])
	other := w.expectJSON(200, "GET", "/t/acme"+at, "")
	assert.Equal(t, true, other["enabled"], "another tenant's")
	assert.Equal(t, "Keyraft", other["display_name"], "another tenant's")
	w.expectProblem(409, "built_in", "name", "DELETE", at, "")
}

// TestOnlyOperatorsChangeAGlobalKeyManager checks that all tenants can use a global key manager, but only cluster
// operators can change it.
func TestOnlyOperatorsChangeAGlobalKeyManager(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"clerk"}`)
	w.expectJSON(201, "POST", "/t/acme/admin/v1/roles", `{"name":"clerk"}`)
	const acmePath = "/t/acme/admin/v1/key-managers"
	global := strings.Replace(acme, `"name":"acme"`, `"name":"common","global":true`, 1)
	w.expectProblem(403, "forbidden", "global", "POST", acmePath, global, "Authorization", "Bearer "+acmeToken)
	w.expectProblem(400, "invalid_request", "global", "POST", acmePath, global)
	w.expectJSON(201, "POST", "/admin/v1/key-managers", global)
	assert.Equal(t, true, w.expectJSON(200, "GET", acmePath+"/common", "", "Authorization", "Bearer "+acmeToken)["global"])
	for method, body := range map[string]string{"PATCH": `{"enabled":false}`, "DELETE": ""} {
		w.expectProblem(403, "forbidden", "name", method, acmePath+"/common", body, "Authorization", "Bearer "+acmeToken)
	}
	w.expectProblem(409, "taken", "issuer", "POST", acmePath, acme)
	w.expectJSON(200, "PATCH", "/admin/v1/tenants/acme", `{"hosts":["login.acme.example"]}`)
	// the tenant itself
	w.expectProblem(409, "taken", "issuer", "POST", acmePath,
		strings.Replace(acme, "https://idp.acme.example\"", "https://login.acme.example\"", 1))
	w.expectProblem(409, "taken", "name", "POST", acmePath,
		strings.NewReplacer("idp.acme", "own.acme", `"name":"acme"`, `"name":"common"`, "acme_", "own_").Replace(acme))
}

// TestOwnHostCannotBeAnExternalIssuer checks that a tenant cannot both own a host and trust an external issuer on it, in
// either order.
func TestOwnHostCannotBeAnExternalIssuer(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"clerk"}`)
	w.expectJSON(201, "POST", "/t/acme/admin/v1/roles", `{"name":"clerk"}`)
	jwks, _, _ := issuerKeys(t)
	trusted := func(host string) string { return `{"issuer":"https://` + host + `","jwks":` + jwks + `}` }
	own := strings.NewReplacer("https://idp.acme.example\"", "https://login.acme.example\"").Replace(acme)
	w.expectJSON(201, "POST", "/t/acme/admin/v1/key-managers", own)
	w.expectJSON(201, "POST", "/admin/v1/key-managers",
		strings.NewReplacer(`"name":"acme"`, `"name":"common","global":true`, "idp.acme", "idp.all", "acme_",
			"all_").Replace(acme))
	w.expectJSON(201, "POST", "/t/acme/admin/v1/trusted-issuers", trusted("partner.example"))
	for host, names := range map[string]string{
		"login.acme.example": "key manager acme", "idp.all.example": "key manager common", "partner.example": "trusted issuer https://partner.example",
	} {
		resp := w.call("PATCH", "/admin/v1/tenants/acme", `{"hosts":["id.acme.example","`+host+`"]}`)
		assert.Equal(t, 409, resp.status, "%s: %s", host, resp.body)
		assert.Contains(t, string(resp.body), `"hosts"`, host)
		assert.Contains(t, string(resp.body), names, host)
	}
	w.expectJSON(200, "PATCH", "/admin/v1/tenants/acme", `{"hosts":["id.acme.example"]}`)
	w.expectProblem(400, "invalid_request", "issuer", "POST", "/t/acme/admin/v1/trusted-issuers", trusted("id.acme.example"))
	w.expectProblem(409, "taken", "hosts", "POST", "/admin/v1/tenants", `{"id":"globex","hosts":["login.acme.example"]}`)
	w.expectJSON(201, "POST", "/admin/v1/tenants", `{"id":"globex","hosts":["partner.example"]}`) // acme then takes only its ID-JAGs
	w.expectProblem(409, "taken", "issuer", "PATCH", "/t/acme/admin/v1/key-managers/acme", `{"issuer":"https://partner.example"}`)
}

// TestOverlappingTokenHandlingIsRefused tests overlapping token handling rules of two key managers.
func TestOverlappingTokenHandlingIsRefused(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expectJSON(201, "POST", "/t/acme/admin/v1/roles", `{"name":"clerk"}`)
	w.expectJSON(201, "POST", "/admin/v1/roles", `{"name":"clerk"}`)
	w.expectJSON(201, "POST", "/admin/v1/key-managers", acme)

	other := strings.NewReplacer(`"name":"acme"`, `"name":"other"`, "idp.acme", "idp.other").Replace(acme)
	for _, tt := range []struct{ handling, field, detail string }{
		{`{"kind":"reference","value":"acme_x"}`, "token_handling", "acme_x"},
		{`{"kind":"custom","value":"[a-z_]{9}"}`, "token_handling", "acme_"},
		{`{"kind":"custom","value":"^.*$"}`, "token_handling", "empty"},
		{`{"kind":"custom","value":".+"}`, "token_handling", "kr1_"},
	} {
		body := strings.Replace(other, `{"kind":"reference","value":"acme_"}`, tt.handling, 1)
		resp := w.call("POST", "/admin/v1/key-managers", body)
		assert.Contains(t, []int{400, 409}, resp.status, tt.handling)
		assert.Contains(t, strings.ReplaceAll(string(resp.body), `\"`, `"`), tt.detail, tt.handling)
	}

	w.expectJSON(201, "POST", "/admin/v1/key-managers",
		strings.NewReplacer(`"value":"acme_"`, `"value":"other_"`).Replace(other))

	third := strings.NewReplacer(`"name":"acme"`, `"name":"third"`, "idp.acme", "idp.third", `"value":"acme_"`,
		`"value":"third_"`).Replace(acme)
	w.expectJSON(201, "POST", "/t/acme/admin/v1/key-managers", third)
	resp := w.call("POST", "/admin/v1/key-managers",
		strings.NewReplacer(`"name":"third"`, `"name":"common","global":true`, "idp.third", "idp.all").Replace(third))
	assert.Equal(t, 409, resp.status, "one for all tenants: %s", resp.body)
	assert.Contains(t, string(resp.body), "a key manager of the tenant acme matches such tokens too", "one for all tenants")
}

func TestConnectorsAreListed(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	resp := w.call("GET", "/admin/v1/connectors", "")
	for _, part := range []string{`"type":"acme"`, `"secret":true`, `"abilities":[]`, `"fixed_after_creation":true`, `"default":["code"]`} {
		assert.Equal(t, 200, resp.status, "%s: %s", part, resp.body)
		assert.Contains(t, string(resp.body), part, part)
	}
}
