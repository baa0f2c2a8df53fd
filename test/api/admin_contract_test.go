package api

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// expectFields is like Expect, and also checks that the response has the named fields.
func (c *Client) expectFields(status int, method, path, body string, members ...string) Response {
	c.t.Helper()
	w := c.Expect(status, method, path, body)
	checkFields(c.t, w, method+" "+path, members...)
	return w
}

// checkFields checks that the response has the named fields. The prefix "items." selects each item of
// a list.
func checkFields(t *testing.T, r Response, description string, members ...string) {
	t.Helper()
	for _, name := range members {
		inner, listed := strings.CutPrefix(name, "items.")
		if !listed {
			_, ok := r.JSON[name]
			assert.True(t, ok, "%s: no %s in %s", description, name, r.Body)
			continue
		}
		items, _ := r.JSON["items"].([]any)
		assert.NotEmpty(t, items, "%s: no items in %s", description, r.Body)
		for _, item := range items {
			_, ok := item.(map[string]any)[inner]
			assert.True(t, ok, "%s: an item without %s in %s", description, inner, r.Body)
		}
	}
}

// TestContract checks one node against each item of the public API contract.
func TestContract(t *testing.T) {
	t.Parallel()
	node := apitest.StartDev(t)
	for _, member := range []string{"msg", "issuer", "admin_token", "client_id", "client_secret", "gateway_credential"} {
		assert.NotEmpty(t, node.Ready[member], "the ready line has no %s", member)
	}
	base := adminOf(t, node)
	base.expectFields(201, "POST", "/admin/v1/tenants", `{"id":"acme","display_name":"Acme","hosts":["login.acme.example"],"settings":{"refresh_grace":5}}`, "id", "display_name", "hosts", "settings")
	t.Run("WSO2's gateways", func(t *testing.T) { // alone, because it compares whole lists
		NewClient(t, base.BaseURL, base.Auth).checkWSO2Gateways(node)
	})
	for name, part := range map[string]func(*Client, *apitest.Node){
		"paths": (*Client).checkPaths, "clients": (*Client).checkClients, "revocations": (*Client).checkRevocations,
		"gateways": (*Client).checkGateways,
		"people":   (*Client).checkUsers, "cluster": (*Client).checkCluster, "tenants": (*Client).checkTenants,
		"key managers": (*Client).checkKeyManagers,
		"applications": (*Client).checkApplications, "events": (*Client).checkEvents,
		"operations": (*Client).checkOperations,
		"answers":    (*Client).checkResponses,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			part(NewClient(t, base.BaseURL, base.Auth), node)
		})
	}
}

func (c *Client) checkPaths(*apitest.Node) {
	for _, tenant := range []string{"", "/t/acme"} {
		for path, method := range map[string]string{
			"/oauth2/token": "POST", "/oauth2/authorize": "GET", "/oauth2/par": "POST", "/oauth2/introspect": "POST", "/oauth2/revoke": "POST",
			"/oauth2/userinfo": "GET", "/oauth2/jwks": "GET", "/oauth2/device_authorization": "POST",
			"/oauth2/device": "GET", "/oauth2/logout": "GET",
			"/oauth2/register": "POST", "/.well-known/openid-configuration": "GET", "/.well-known/oauth-authorization-server": "GET",
		} {
			w := c.As("").Send(method, tenant+path, nil)
			assert.NotEqual(c.t, 404, w.Status, "%s %s%s: %s", method, tenant, path, w.Body)
			assert.NotEqual(c.t, 405, w.Status, "%s %s%s: %s", method, tenant, path, w.Body)
			assert.Less(c.t, w.Status, 500, "%s %s%s: %s", method, tenant, path, w.Body)
		}
	}
}

func (c *Client) checkClients(*apitest.Node) {
	const whole = `{"client_id":"orders","client_name":"Orders","grant_types":["client_credentials"],"scope":"read write","token_endpoint_auth_method":"client_secret_basic",
		"access_token_format":"jwt","access_token_lifetime":"10m","user_access_token_lifetime":300,"refresh_token_lifetime":86400,"refresh_grace":5,"access_token_signed_response_alg":"ES256","enabled":true}`
	client := c.expectFields(201, "POST", "/admin/v1/clients", whole, "client_id", "client_secret", "access_token_lifetime")
	assert.Equal(c.t, 600.0, client.JSON["access_token_lifetime"], "durations: %s", client.Body)
	assert.Equal(c.t, 5.0, client.JSON["refresh_grace"], "durations")

	w := c.RequestToken("", "orders", client.Field("client_secret"), "&scope=read")
	assert.Equal(c.t, 600.0, w.JSON["expires_in"], "its token")
	assert.Equal(c.t, "read", w.Field("scope"), "its token")

	c.expectFields(409, "POST", "/admin/v1/clients", whole, "title", "detail", "status", "field")
	c.expectFields(400, "POST", "/admin/v1/clients", `{"grant_types":7}`, "field")

	for _, w := range []Response{
		c.expectFields(200, "GET", "/admin/v1/clients/orders", "", "client_id", "enabled"),
		c.Expect(200, "PUT", "/admin/v1/clients/orders", whole),
		c.expectFields(200, "PATCH", "/admin/v1/clients/orders", `{"access_token_format":"opaque"}`, "access_token_format"),
		c.expectFields(200, "GET", "/admin/v1/clients?limit=1", "", "items.client_id", "next_cursor"),
	} {
		assert.NotContains(c.t, w.Body, "client_secret\"", "a secret is shown again")
	}

	first := c.Expect(200, "GET", "/admin/v1/clients?limit=1", nil)
	next := c.expectFields(200, "GET", "/admin/v1/clients?limit=1&cursor="+url.QueryEscape(first.Field("next_cursor")), "", "items.client_id")
	assert.NotEqual(c.t, first.Body, next.Body, "the cursor leads nowhere")

	second := c.expectFields(200, "POST", "/admin/v1/clients/orders/secret", "", "client_secret").Field("client_secret")
	w = c.RequestToken("", "orders", second, "")
	assert.NotContains(c.t, w.Field("access_token"), ".", "an opaque token has dots")

	// A retry with the same idempotency key has no further effect.
	var ids []string
	for range 2 {
		w := c.Send("POST", "/admin/v1/clients", `{"client_name":"Once"}`, "Idempotency-Key", "k-1")
		ids = append(ids, w.Field("client_id")+w.Field("client_secret"))
	}
	assert.NotEmpty(c.t, ids[0], "an Idempotency-Key makes two clients")
	assert.Equal(c.t, ids[1], ids[0], "an Idempotency-Key makes two clients")

	c.Expect(204, "DELETE", "/admin/v1/clients/orders", nil)
	c.Expect(404, "GET", "/admin/v1/clients/orders", nil)
}

func (c *Client) checkRevocations(*apitest.Node) {
	client := c.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"revoked","application":"shop","scope":"read","introspection":"any"}`)
	active := func(token string) bool {
		w := c.AsClient("revoked", client.Field("client_secret")).Send("POST", "/oauth2/introspect", "token="+url.QueryEscape(token))
		return w.JSON["active"] == true
	}
	for _, target := range []string{`"token":"%s"`, `"client_id":"revoked"`, `"subject":"revoked"`, `"application":"shop"`} {
		token := c.RequestToken("", "revoked", client.Field("client_secret"), "").Field("access_token")
		assert.True(c.t, active(token), "before %s the token is good for nothing", target)
		c.expectFields(200, "POST", "/admin/v1/revocations", "{"+strings.Replace(target, "%s", token, 1)+"}", "seq", "head")
		assert.False(c.t, active(token), "after %s the token is good yet", target)
	}
	c.expectFields(200, "POST", "/admin/v1/revocations", `{"root":"r1","issued_before":1700000000}`, "seq", "head")
	c.expectFields(404, "POST", "/admin/v1/revocations", `{"subject":"nobody"}`, "code", "detail")
	w := c.expectFields(200, "POST", "/admin/v1/revocations?wait=gateways&timeout=5s", `{"subject":"revoked"}`, "seq", "head", "found", "receipt", "complete")
	_, ok := w.JSON["receipt"].([]any)
	assert.True(c.t, ok, "the receipt is no list: %s", w.Body)
	for _, bad := range []string{`{}`, `{"token":"a","client_id":"b"}`, `{"subject":"a","issued_before":-1}`, `{"subject":"a","issued_before":"now"}`} {
		c.Expect(400, "POST", "/admin/v1/revocations", bad)
	}
	keys := c.expectFields(200, "GET", "/admin/v1/keys", "", "items.kid")
	assert.NotContains(c.t, keys.Body, `"d":`, "a private key is shown")
	c.Expect(200, "POST", "/admin/v1/keys/rotate", nil)
}

func (c *Client) checkGateways(*apitest.Node) {
	edge := c.expectFields(201, "POST", "/admin/v1/gateways", `{"name":"edge","tenants":["default"]}`, "id", "credential", "gossip_key")
	w := c.As("Bearer "+edge.Field("credential")).Send("GET", "/gateway/v1/revocations?since=0", nil)
	assert.Equal(c.t, 200, w.Status, "a poll with the credential: %s", w.Body)
	c.expectFields(200, "GET", "/gateway/v1/revocations?since=0", "", "head") // --dev: the admin token serves too
	c.expectFields(200, "GET", "/gateway/v1/revocations?since=0&wait=1", "", "head")
	list := c.expectFields(200, "GET", "/admin/v1/gateways", "", "items.id", "items.addr", "items.head",
		"items.head_age_ms", "items.epoch", "items.last_seen_ms")
	assert.NotContains(c.t, list.Body, `"id":""`, "a gateway without a name")
	assert.NotContains(c.t, list.Body, edge.Field("credential"), "the credential is shown again")
}

func (c *Client) checkUsers(*apitest.Node) {
	c.expectFields(201, "POST", "/t/acme/admin/v1/users", `{"username":"kim","password":"correct horse battery staple","email":"kim@acme.example","name":"Kim Doe","given_name":"Kim","family_name":"Doe","roles":["admin"],"groups":["staff"],"claims":{"floor":3}}`,
		"id", "username", "email", "name", "given_name", "family_name", "roles", "groups", "claims", "enabled")
	c.Expect(200, "PATCH", "/t/acme/admin/v1/tenants/acme", `{"grant_types":["password","client_credentials","refresh_token"]}`)
	secret := c.Expect(201, "POST", "/t/acme/admin/v1/clients", `{"client_id":"console","grant_types":["password"],"scope":"keyraft:admin keyraft:applications","skip_consent":true}`).Field("client_secret")
	w := c.AsClient("console", secret).Send("POST", "/t/acme/oauth2/token", "grant_type=password&username=kim&password=correct+horse+battery+staple&scope=keyraft:admin")
	assert.Equal(c.t, 200, w.Status, "an administrator's token: %s", w.Body)
	kim := c.As("Bearer " + w.Field("access_token"))
	kim.expectFields(200, "GET", "/t/acme/admin/v1/users", "", "items.username")
	kim.Expect(404, "GET", "/admin/v1/users", nil)

	token := c.expectFields(201, "POST", "/admin/v1/initial-access-tokens", `{"ttl":"1h","uses":1}`, "token").Field("token")
	w = c.As("Bearer "+token).Send("POST", "/oauth2/register", `{"client_name":"App","redirect_uris":["https://app.example/cb"]}`)
	assert.Equal(c.t, 201, w.Status, "registration: %s", w.Body)
	const jwk = `{"kty":"EC","crv":"P-256","kid":"k","alg":"ES256","x":"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU","y":"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"}`
	for i, keys := range []string{`"jwks_uri":"https://idp.example/jwks"`, `"jwks":{"keys":[` + jwk + `]}`} {
		c.expectFields(201, "POST", "/admin/v1/trusted-issuers",
			`{"issuer":"https://idp`+string(rune('0'+i))+`.example","kind":"jwt",`+keys+
				`,"audiences":["https://sts.example"],"subject_claim":"sub","claim_mapping":[{"remote":"mail","local":"email"}]}`, "issuer", "kind", "audiences", "subject_claim", "claim_mapping")
	}
	c.expectFields(200, "GET", "/admin/v1/audit", "", "items.kind")
	c.Expect(201, "POST", "/admin/v1/roles", `{"name":"clerk"}`)
	c.Expect(201, "POST", "/admin/v1/scopes", `{"name":"orders","roles":["clerk"]}`)
}

func (c *Client) checkCluster(*apitest.Node) {
	c.expectFields(200, "GET", "/admin/v1/cluster/members", "", "items.id", "items.role", "items.suffrage",
		"items.state", "items.api_addr", "items.cluster_addr", "items.applied_index", "items.last_contact_ms")
	status := c.expectFields(200, "GET", "/admin/v1/cluster/status", "", "node_id", "state", "leader_id",
		"term", "applied_index", "commit_index", "revocation_head", "feature_level", "healthy")
	assert.Equal(c.t, true, status.JSON["healthy"], "a lone node: %s", status.Body)
	assert.Equal(c.t, status.Field("node_id"), status.Field("leader_id"), "a lone node")
	c.expectFields(201, "POST", "/admin/v1/cluster/join-tokens", `{"ttl":"10m","suffrage":"nonvoter"}`, "token", "expires_at", "command")
	c.expectFields(201, "POST", "/admin/v1/cluster/join-tokens", `{"ttl":600,"suffrage":"voter"}`, "token")
	c.expectFields(200, "GET", "/admin/v1/cluster/checksum", "", "applied_index", "checksum")
	w := c.Send("GET", "/admin/v1/cluster/snapshot", nil)
	assert.Equal(c.t, 200, w.Status, "a snapshot")
	assert.GreaterOrEqual(c.t, len(w.Body), 1000, "a snapshot")
	c.Expect(404, "DELETE", "/admin/v1/cluster/members/nobody", nil)
	c.Expect(404, "POST", "/admin/v1/cluster/members/nobody/promote", nil)
}

func (c *Client) checkTenants(*apitest.Node) {
	c.Expect(201, "POST", "/admin/v1/tenants", `{"id":"globex"}`)
	token := c.expectFields(201, "POST", "/admin/v1/tenants/globex/admin-tokens", "", "token").Field("token")
	tenantAdmin := c.As("Bearer " + token)
	tenantAdmin.expectFields(200, "GET", "/t/globex/admin/v1/clients", "", "items")
	tenantAdmin.expectFields(201, "POST", "/t/globex/devportal/v1/applications", `{"name":"Shop"}`, "id")
	for _, path := range []string{
		"/admin/v1/clients", "/t/acme/admin/v1/clients", "/t/acme/devportal/v1/applications", "/devportal/v1/applications",
	} {
		tenantAdmin.Expect(404, "GET", path, nil)
	}
	tenantAdmin.Expect(403, "GET", "/admin/v1/cluster/members", nil)
	c.Expect(409, "DELETE", "/admin/v1/tenants/globex", nil)
	c.expectFields(200, "POST", "/admin/v1/tenants/globex/suspend", "", "enabled")
	w := c.As(tenantAdmin.Auth).Send("GET", "/t/globex/admin/v1/clients", nil)
	assert.GreaterOrEqual(c.t, w.Status, 400, "a suspended tenant's own token")
	assert.Less(c.t, w.Status, 500, "a suspended tenant's own token")
	w = c.Expect(200, "POST", "/admin/v1/tenants/globex/resume", nil)
	assert.Equal(c.t, true, w.JSON["enabled"], "resumed: %s", w.Body)
	tenantAdmin.Expect(200, "GET", "/t/globex/admin/v1/clients", nil)
	if w := c.Send("DELETE", "/admin/v1/tenants/globex?force=true", nil); w.Status != 202 && w.Status != 204 {
		c.t.Errorf("delete by force: %d %s", w.Status, w.Body)
	}
}

func (c *Client) checkKeyManagers(node *apitest.Node) {
	w := c.Send("GET", "/admin/v1/connectors", nil)
	var kinds []map[string]any
	require.NoError(c.t, json.Unmarshal([]byte(w.Body), &kinds), "the connectors: %s", w.Body)
	require.Equal(c.t, 200, w.Status, "the connectors: %s", w.Body)
	var types []string
	for _, k := range kinds {
		types = append(types, k["type"].(string))
		checkFields(c.t, Response{JSON: k, Body: k["type"].(string)}, "connector", "display_name", "connection", "application", "abilities")
		for _, list := range []string{"connection", "application"} {
			for _, f := range k[list].([]any) {
				checkFields(c.t, Response{JSON: f.(map[string]any), Body: w.Body}, "field", "name", "label", "kind",
					"required", "secret", "multiple", "fixed_after_creation")
			}
		}
	}
	for _, kind := range []string{
		"resident", "oidc", "keycloak", "wso2is", "wso2is7", "okta", "entra", "forgerock", "auth0", "pingfederate", "plugin",
	} {
		assert.Contains(c.t, types, kind)
	}
	idp := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		at := "http://" + r.Host
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w,
			`{"issuer":"`+at+`","token_endpoint":"`+at+`/token","authorization_endpoint":"`+at+`/authorize","jwks_uri":"`+at+
				`/jwks","introspection_endpoint":"`+at+`/introspect","response_types_supported":["code"],"grant_types_supported":["client_credentials"],"keys":[]}`)
	}))
	c.t.Cleanup(idp.Close)
	found := c.expectFields(200, "POST", "/admin/v1/key-managers/discover",
		`{"url":"`+idp.URL+`/.well-known/openid-configuration","type":"oidc"}`, "issuer", "endpoints", "recognised", "warnings", "type", "grant_types")
	found.JSON["name"] = "found" // send the discovered values
	c.expectFields(201, "POST", "/admin/v1/key-managers", apitest.ToJSON(found.JSON), "name", "issuer")
	c.register("roles", "guest")
	c.Expect(201, "POST", "/admin/v1/key-managers", `{"name":"partner","display_name":"Partner","description":"Theirs","type":"oidc","enabled":true,"issuer":"https://partner.example","alias":"us",
		"well_known_url":"https://partner.example/.well-known/openid-configuration","endpoints":{"token":"https://partner.example/token","authorize":"https://partner.example/authorize",
		"introspect":"https://partner.example/introspect","revoke":"https://partner.example/revoke","userinfo":"https://partner.example/userinfo","register":"https://partner.example/register",
		"scopes":"https://partner.example/scopes","jwks":"https://partner.example/jwks"},"certificates":{"kind":"jwks","value":"https://partner.example/jwks"},"grant_types":["client_credentials"],
		"client_claims":["azp"],"scope_claims":["scope"],"claim_mappings":[{"remote":"mail","local":"email"}],"token_handling":[{"order":1,"kind":"reference","value":"ptr_"},{"order":2,"kind":"custom","value":"p-[0-9]{9}"}],"jwts_without_iss":true,
		"self_validate_jwt":true,"registration":true,"token_generation":true,"out_of_band":true,"token_type":"both","permissions":{"kind":"deny","roles":["guest"]},
		"connection":{"client_id":"us","client_secret":"s3cret-of-the-connection","initial_access_token":"t0ken-of-the-connection"},"global":false}`)
	got := c.expectFields(200, "GET", "/admin/v1/key-managers/partner", "", "name", "display_name",
		"description", "type", "enabled", "issuer", "alias", "well_known_url", "endpoints", "certificates", "grant_types",
		"client_claims", "scope_claims", "claim_mappings", "token_handling", "self_validate_jwt",
		"registration", "token_generation", "out_of_band", "token_type", "permissions", "connection", "global")
	assert.NotContains(c.t, got.Body, "-of-the-connection", "a secret of the connection is shown")
	c.expectFields(200, "GET", "/admin/v1/key-managers/resident", "", "type")
	c.expectFields(200, "GET", "/admin/v1/key-managers", "", "items.name")
	w = c.Send("POST", "/admin/v1/key-managers/found/check", nil)
	assert.Equal(c.t, 200, w.Status, "the report: %s", w.Body)
	assert.True(c.t, strings.HasPrefix(w.Body, `[{"step":`), "the report: %s", w.Body)
	c.expectFields(200, "POST", "/admin/v1/key-managers/partner/permissions/preview", `{"kind":"allow","roles":["clerk"]}`, "loses_access", "admin_locked_out")
	c.expectFields(422, "POST", "/admin/v1/key-managers", `{"name":"inside","type":"oidc","issuer":"https://inside.example","endpoints":{"token":"http://0.0.0.0:0/token"},"certificates":{"kind":"jwks","value":"https://inside.example/jwks"}}`, "field", "detail")

	for name, lists := range map[string]string{"apia": `"key_managers":"all","audience":"https://api.example"`, "apib": `"key_managers":["partner","resident"],"audience":["https://api.example"]`} {
		c.expectFields(201, "POST", "/admin/v1/apis",
			`{"name":"`+name+`","version":"v1","subscription":"open","context":"/`+name+`",`+lists+`,"operations":[{"method":"GET","path":"/orders/*","scopes":["read"]}]}`,
			"name", "version", "context", "key_managers", "audience", "operations")
	}
	c.expectFields(409, "DELETE", "/admin/v1/key-managers/partner", "", "used_by")
	c.expectFields(200, "PATCH", "/admin/v1/apis/apia", `{"enabled":false}`, "enabled")
	token := c.RequestToken("", node.Ready["client_id"], node.Ready["client_secret"], "").Field("access_token")
	explanation := c.expectFields(200, "POST", "/admin/v1/explain", `{"token":"`+token+`","api":"apia"}`, "accepted",
		"rule", "key_manager", "reason", "applied_index")
	assert.Equal(c.t, false, explanation.JSON["accepted"], "at a disabled API: %s", explanation.Body)
	assert.NotEmpty(c.t, explanation.Field("reason"), "at a disabled API")
	explanation = c.Expect(200, "POST", "/admin/v1/explain", `{"token":"`+token+`"}`)
	assert.Equal(c.t, true, explanation.JSON["accepted"], "anywhere: %s", explanation.Body)
	assert.Equal(c.t, "resident", explanation.Field("key_manager"), "anywhere")
	c.Expect(204, "DELETE", "/admin/v1/key-managers/partner?force=true", nil)
}
