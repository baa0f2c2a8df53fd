package api

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
)

const (
	otherMCP = "https://other.example.com/mcp"
	shopAPI  = `{"name":"shop","subscription":"open","pass_preflights":true,"kind":"mcp","audience":"` + mcp + `","scopes":["orders:read"],"operations":[
		{"tool":"delete_order","scopes":["orders:admin"]},{"tool":"add_order","scopes":["orders:write"]},
		{"mcp_method":"resources/read","mcp_name":"file:///staff/*","scopes":["staff","teams"]},{"method":"GET","path":"/health","public":true}]}`
	otherAPI = `{"name":"other","subscription":"open","kind":"mcp","audience":"` + otherMCP + `","scopes":["other:use"]}`
)

func TestMCPServersAreValidated(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	b.expectSaying(400, "POST", "/admin/v1/apis", `{"name":"bad","kind":"mcp","audience":"`+b.issuer+`/"}`, "Keyraft itself")
	creation := b.Await(201, "POST", "/admin/v1/apis", shopAPI)
	again := b.Await(200, "PUT", "/admin/v1/apis/shop", creation.Body)
	assert.Equal(t, "/mcp", creation.Field("context"))
	assert.Equal(t, creation.Body, again.Body)

	var list struct{ Items []wire.API }
	err := json.Unmarshal([]byte(b.As("Bearer "+b.credential).Await(200, "GET", "/gateway/v1/apis", nil).Body), &list)
	require.NoError(t, err)
	assert.Contains(t, list.Items[0].Requires, "mcp", "a gateway without rules for tools would serve the API")

	b.openToAll("shop")
	token := b.partners["acme"].Token("k1", map[string]any{"aud": mcp + "/", "scp": "orders:read"})
	deletion := core.Request{Token: token, API: "shop", Method: "POST", URL: mcp, MCP: match.NewMCPRequest("tools/call", "delete_order")}
	for range 2 { // the second start reads the cache file
		b.awaitReason(core.InsufficientScope, deletion)
		b.checkDecision("the server-wide rule", core.Request{Token: token, API: "shop", Method: "GET", URL: mcp}, "")
		b.checkDecision("an unknown call", core.Request{Token: token, API: "shop", Method: "POST", URL: mcp}, core.InsufficientScope)
		b.checkDecision("another path", core.Request{Token: token, API: "shop", Method: "POST", URL: "/admin"}, core.UnknownOperation)
		b.close()
		b.startGateway()
	}
	b.awaitReason(core.InsufficientScope, deletion)
	explanation := b.Await(200, "POST", "/admin/v1/explain", map[string]any{"token": token, "api": "shop", "tool": "delete_order"})
	here := b.g.Explain(t.Context(), deletion)
	assert.Equal(t, "orders:read orders:admin", explanation.Field("scope"), explanation.Body)
	assert.Equal(t, here.Detail, explanation.Field("detail"))
	explanation = b.Await(200, "POST", "/admin/v1/explain", map[string]any{"token": token, "api": "shop", "mcp_method": "tools/call"})
	assert.Equal(t, "bad_mcp_request", explanation.Field("reason"), "a call without a name: %s", explanation.Body)
	metadata := b.g.BuildMetadata(core.MetadataRequest{Method: "GET", Path: core.MetadataPath})
	var document struct {
		Servers []string `json:"authorization_servers"`
	}
	err = json.Unmarshal(metadata.Body, &document)
	require.NoError(t, err, "the metadata of a server that accepts all key managers: %s", metadata.Body)
	require.Len(t, document.Servers, 4, "the metadata of a server that accepts all key managers")
	assert.Equal(t, b.issuer, document.Servers[0], "the metadata of a server that accepts all key managers")

	moved := b.Await(200, "PATCH", "/admin/v1/apis/shop", `{"audience":"https://mcp.example.com/v2/"}`)
	assert.Equal(t, "/v2", moved.Field("context"), "after a new address: %s", moved.Body)
	b.awaitReason(core.WrongAudience, deletion)
}

func TestMCPScopesOfSelfRegisteredClients(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("roles", map[string]any{"name": "staff"})
	s.create("scopes", map[string]any{"name": "staff", "roles": []string{"staff"}})
	s.create("scopes", map[string]any{"name": "teams", "claims": []string{"team"}})
	s.create("scopes", map[string]any{"name": "orders:write"})
	s.create("scopes", map[string]any{"name": "orders:admin", "includes": []string{"orders:write"}})
	s.Await(201, "POST", "/admin/v1/apis", shopAPI)
	s.Await(201, "POST", "/admin/v1/apis", otherAPI)
	s.create("apis", map[string]any{"name": "plain", "subscription": "open", "audience": "https://plain.example"})
	grants := []string{"authorization_code", "refresh_token", "client_credentials", "urn:ietf:params:oauth:grant-type:device_code"}
	s.expectJSON(200, "PUT", "/admin/v1/registration-policy", map[string]any{"open": true, "grant_types": grants})
	register := func(status int, scope any) Response {
		return s.As("").Await(status, "POST", "/oauth2/register",
			map[string]any{"redirect_uris": []string{callback}, "grant_types": grants, "scope": scope})
	}
	register(400, "unknown")
	register(400, "orders:read keyraft:admin")
	b := s.newBrowser()
	authorize := func(id, scope string, resources ...string) (params url.Values, consent string) {
		form := authorizeForm("client_id", id, "scope", scope)
		form["resource"] = resources
		p := b.Open(t, "/oauth2/authorize?"+form.Encode())
		if !isRedirect(p) && strings.Contains(p.Text, `name="password"`) {
			p = b.SubmitForm(t, p, "username", "alice", "password", phrase)
		}
		if !isRedirect(p) {
			consent = p.Text
			if !strings.Contains(p.Text, `name="decision"`) { // an error for an unapproved client is shown, not sent
				return url.Values{}, consent
			}
			p = b.SubmitForm(t, p, "decision", "allow")
		}
		return callbackParams(t, p), consent
	}

	var id string
	var client *Client
	for _, scope := range []any{nil, "orders:read", "orders:read offline_access", "openid orders:read"} {
		registration := register(201, scope)
		assert.NotContains(t, registration.Field("scope"), "orders", "the client has a server's scope for every audience: %s", registration.Body)
		id = registration.Field("client_id")
		client = s.AsClient(id, registration.Field("client_secret"))
		for _, step := range []struct{ asked, want, shown string }{
			{"", "orders:read", mcp},
			{"orders:read orders:admin offline_access", "orders:read orders:admin offline_access orders:write", "orders:write"},
		} {
			params, consent := authorize(id, step.asked, mcp+"/")
			got := client.Await(200, "POST", "/oauth2/token",
				newForm("grant_type", "authorization_code", "code", params.Get("code"), "redirect_uri", callback,
					"code_verifier", verifier, "resource", mcp))
			again := client.Await(200, "POST", "/oauth2/token", newForm("grant_type", "refresh_token", "refresh_token", got.Field("refresh_token")))
			assert.Equal(t, step.want, got.Field("scope"), "registered with %v, asked for %q", scope, step.asked)
			assert.Equal(t, step.want, again.Field("scope"), "registered with %v, asked for %q", scope, step.asked)
			assert.Equal(t, mcp+"/", audienceOf(t, again.JSON), "registered with %v, asked for %q", scope, step.asked)
			assert.Contains(t, consent, step.shown, "registered with %v, asked for %q", scope, step.asked)
			client.Await(400, "POST", "/oauth2/token",
				newForm("grant_type", "refresh_token", "refresh_token", again.Field("refresh_token"), "resource", otherMCP))
		}
	}

	for name, r := range map[string][]string{
		"no audience":             {id, "orders:read"},
		"another MCP server":      {id, "orders:read", otherMCP},
		"a second MCP server":     {id, "orders:read", mcp, otherMCP},
		"a second API":            {id, "orders:read", mcp, "https://plain.example"},
		"a missing role":          {id, "staff", mcp},
		"a scope with claims":     {id, "teams", mcp},
		"an administrator's list": {"web", "orders:read", mcp},
	} {
		if params, page := authorize(r[0], r[1], r[2:]...); params.Get("error") != "invalid_scope" && !strings.Contains(page, "invalid_scope") {
			t.Errorf("%s: %v %s", name, params, page)
		}
	}
	client.expectAudience("invalid_scope", "scope", "orders:read", "resource", mcp)
	client.Await(200, "POST", "/oauth2/device_authorization", newForm("scope", "orders:read", "resource", mcp))
	client.Await(400, "POST", "/oauth2/device_authorization", newForm("scope", "orders:read"))

	const lacking = `(?s)lacks a role for the following[^<]*<br><strong><bdi>staff</bdi></strong></p>`
	_, consent := authorize(register(201, nil).Field("client_id"), "orders:read", mcp)
	assert.NotContains(t, consent, "lacks a role")
	_, consent = authorize(register(201, nil).Field("client_id"), "orders:read staff", mcp)
	assert.Regexp(t, lacking, consent, "with a session")
	b = s.newBrowser()
	_, consent = authorize(register(201, nil).Field("client_id"), "orders:read staff", mcp)
	assert.Regexp(t, lacking, consent, "after a login")

	params, _ := authorize(id, "orders:read staff", mcp)
	narrowed := client.Await(200, "POST", "/oauth2/token",
		newForm("grant_type", "authorization_code", "code", params.Get("code"), "redirect_uri", callback, "code_verifier", verifier))
	assert.Equal(t, "orders:read", narrowed.Field("scope"), "the user lacks the role for staff")

	params, _ = authorize(id, "orders:read orders:write", mcp)
	s.Await(200, "PATCH", "/admin/v1/apis/shop", `{"operations":[]}`)
	got := client.Await(200, "POST", "/oauth2/token",
		newForm("grant_type", "authorization_code", "code", params.Get("code"), "redirect_uri", callback, "code_verifier", verifier))
	assert.Equal(t, "orders:read", got.Field("scope"), "after the server has lost a scope")
}
