package apitest

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
)

// expectFields is like Expect, and also checks that the response has the named fields.
func (c *Client) expectFields(status int, method, path, body string, members ...string) Response {
	c.t.Helper()
	w := c.Expect(status, method, path, body)
	w.checkFields(c.t, method+" "+path, members...)
	return w
}

// checkFields checks that the response has the named fields. The prefix "items." selects each item of
// a list.
func (r Response) checkFields(t *testing.T, of string, members ...string) {
	t.Helper()
	for _, name := range members {
		inner, listed := strings.CutPrefix(name, "items.")
		if !listed {
			if _, ok := r.JSON[name]; !ok {
				t.Errorf("%s: no %s in %s", of, name, r.Body)
			}
			continue
		}
		items, _ := r.JSON["items"].([]any)
		if len(items) == 0 {
			t.Errorf("%s: no items in %s", of, r.Body)
		}
		for _, item := range items {
			if _, ok := item.(map[string]any)[inner]; !ok {
				t.Errorf("%s: an item without %s in %s", of, inner, r.Body)
			}
		}
	}
}

// TestContract checks one node against each item of the public API contract.
func TestContract(t *testing.T) {
	t.Parallel()
	node := StartDev(t)
	for _, member := range []string{"msg", "issuer", "admin_token", "client_id", "client_secret", "gateway_credential"} {
		if node.ready[member] == "" {
			t.Errorf("the ready line has no %s", member)
		}
	}
	base := node.Admin(t)
	base.expectFields(201, "POST", "/admin/v1/tenants", `{"id":"acme","display_name":"Acme","hosts":["login.acme.example"],"settings":{"refresh_grace":5}}`, "id", "display_name", "hosts", "settings")
	for name, part := range map[string]func(*Client, *Node){
		"paths": (*Client).checkPaths, "clients": (*Client).checkClients, "revocations": (*Client).checkRevocations, "gateways": (*Client).checkGateways,
		"people": (*Client).checkUsers, "cluster": (*Client).checkCluster, "tenants": (*Client).checkTenants, "key managers": (*Client).checkKeyManagers,
		"applications": (*Client).checkApplications, "events": (*Client).checkEvents, "WSO2's gateways": (*Client).checkWSO2Gateways, "operations": (*Client).checkOperations,
		"answers": (*Client).checkResponses,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			part(NewClient(t, base.base, base.auth), node)
		})
	}
}

func (c *Client) checkPaths(*Node) {
	for _, tenant := range []string{"", "/t/acme"} {
		for path, method := range map[string]string{
			"/oauth2/token": "POST", "/oauth2/authorize": "GET", "/oauth2/par": "POST", "/oauth2/introspect": "POST", "/oauth2/revoke": "POST",
			"/oauth2/userinfo": "GET", "/oauth2/jwks": "GET", "/oauth2/device_authorization": "POST", "/oauth2/device": "GET", "/oauth2/logout": "GET",
			"/oauth2/register": "POST", "/.well-known/openid-configuration": "GET", "/.well-known/oauth-authorization-server": "GET",
		} {
			if w := c.As("").Send(method, tenant+path, nil); w.Status == 404 || w.Status == 405 || w.Status >= 500 {
				c.t.Errorf("%s %s%s: %d %s", method, tenant, path, w.Status, w.Body)
			}
		}
	}
}

func (c *Client) checkClients(*Node) {
	const whole = `{"client_id":"orders","client_name":"Orders","grant_types":["client_credentials"],"scope":"read write","token_endpoint_auth_method":"client_secret_basic",
		"access_token_format":"jwt","access_token_lifetime":"10m","user_access_token_lifetime":300,"refresh_token_lifetime":86400,"refresh_grace":5,"access_token_signed_response_alg":"ES256","enabled":true}`
	made := c.expectFields(201, "POST", "/admin/v1/clients", whole, "client_id", "client_secret", "access_token_lifetime")
	if made.JSON["access_token_lifetime"] != 600.0 || made.JSON["refresh_grace"] != 5.0 {
		c.t.Errorf("durations: %s", made.Body)
	}
	if w := c.RequestToken("", "orders", made.Field("client_secret"), "&scope=read"); w.JSON["expires_in"] != 600.0 || w.Field("scope") != "read" {
		c.t.Errorf("its token: %v", w.JSON["expires_in"])
	}
	c.expectFields(409, "POST", "/admin/v1/clients", whole, "title", "detail", "status", "field")
	c.expectFields(400, "POST", "/admin/v1/clients", `{"grant_types":7}`, "field")
	for _, w := range []Response{
		c.expectFields(200, "GET", "/admin/v1/clients/orders", "", "client_id", "enabled"), c.Expect(200, "PUT", "/admin/v1/clients/orders", whole),
		c.expectFields(200, "PATCH", "/admin/v1/clients/orders", `{"access_token_format":"opaque"}`, "access_token_format"), c.expectFields(200, "GET", "/admin/v1/clients?limit=1", "", "items.client_id", "next_cursor"),
	} {
		if strings.Contains(w.Body, "client_secret\"") {
			c.t.Error("a secret is shown again")
		}
	}
	first := c.Expect(200, "GET", "/admin/v1/clients?limit=1", nil)
	next := c.expectFields(200, "GET", "/admin/v1/clients?limit=1&cursor="+url.QueryEscape(first.Field("next_cursor")), "", "items.client_id")
	if next.Body == first.Body {
		c.t.Error("the cursor leads nowhere")
	}
	second := c.expectFields(200, "POST", "/admin/v1/clients/orders/secret", "", "client_secret").Field("client_secret")
	if w := c.RequestToken("", "orders", second, ""); strings.Contains(w.Field("access_token"), ".") {
		c.t.Error("an opaque token has dots")
	}
	// A retry with the same idempotency key has no further effect.
	var ids []string
	for range 2 {
		w := c.Send("POST", "/admin/v1/clients", `{"client_name":"Once"}`, "Idempotency-Key", "k-1")
		ids = append(ids, w.Field("client_id")+w.Field("client_secret"))
	}
	if ids[0] == "" || ids[0] != ids[1] {
		c.t.Error("an Idempotency-Key makes two clients")
	}
	c.Expect(204, "DELETE", "/admin/v1/clients/orders", nil)
	c.Expect(404, "GET", "/admin/v1/clients/orders", nil)
}

func (c *Client) checkRevocations(*Node) {
	client := c.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"revoked","application":"shop","scope":"read","introspection":"any"}`)
	active := func(token string) bool {
		w := c.As(BasicAuth("revoked", client.Field("client_secret"))).Send("POST", "/oauth2/introspect", "token="+url.QueryEscape(token))
		return w.JSON["active"] == true
	}
	for _, target := range []string{`"token":"%s"`, `"client_id":"revoked"`, `"subject":"revoked"`, `"application":"shop"`} {
		token := c.RequestToken("", "revoked", client.Field("client_secret"), "").Field("access_token")
		if !active(token) {
			c.t.Errorf("before %s the token is good for nothing", target)
		}
		c.expectFields(200, "POST", "/admin/v1/revocations", "{"+strings.Replace(target, "%s", token, 1)+"}", "seq", "head")
		if active(token) {
			c.t.Errorf("after %s the token is good yet", target)
		}
	}
	c.expectFields(200, "POST", "/admin/v1/revocations", `{"root":"r1","issued_before":1700000000}`, "seq", "head")
	c.expectFields(404, "POST", "/admin/v1/revocations", `{"subject":"nobody"}`, "code", "detail")
	w := c.expectFields(200, "POST", "/admin/v1/revocations?wait=gateways&timeout=5s", `{"subject":"revoked"}`, "seq", "head", "found", "receipt", "complete")
	if _, ok := w.JSON["receipt"].([]any); !ok {
		c.t.Errorf("the receipt is no list: %s", w.Body)
	}
	for _, bad := range []string{`{}`, `{"token":"a","client_id":"b"}`, `{"subject":"a","issued_before":-1}`, `{"subject":"a","issued_before":"now"}`} {
		c.Expect(400, "POST", "/admin/v1/revocations", bad)
	}
	keys := c.expectFields(200, "GET", "/admin/v1/keys", "", "items.kid")
	if strings.Contains(keys.Body, `"d":`) {
		c.t.Error("a private key is shown")
	}
	c.Expect(200, "POST", "/admin/v1/keys/rotate", nil)
}

func (c *Client) checkGateways(*Node) {
	made := c.expectFields(201, "POST", "/admin/v1/gateways", `{"name":"edge","tenants":["default"]}`, "id", "credential", "gossip_key")
	if w := c.As("Bearer "+made.Field("credential")).Send("GET", "/gateway/v1/revocations?since=0", nil); w.Status != 200 {
		c.t.Errorf("a poll with the credential: %d %s", w.Status, w.Body)
	}
	c.expectFields(200, "GET", "/gateway/v1/revocations?since=0", "", "head") // --dev: the admin token serves too
	c.expectFields(200, "GET", "/gateway/v1/revocations?since=0&wait=1", "", "head")
	list := c.expectFields(200, "GET", "/admin/v1/gateways", "", "items.id", "items.addr", "items.head", "items.head_age_ms", "items.epoch", "items.last_seen_ms")
	if strings.Contains(list.Body, `"id":""`) {
		c.t.Errorf("a gateway without a name: %s", list.Body)
	}
	if strings.Contains(list.Body, made.Field("credential")) {
		c.t.Error("the credential is shown again")
	}
}

func (c *Client) checkUsers(*Node) {
	c.expectFields(201, "POST", "/t/acme/admin/v1/users", `{"username":"kim","password":"correct horse battery staple","email":"kim@acme.example","name":"Kim Doe","given_name":"Kim","family_name":"Doe","roles":["admin"],"groups":["staff"],"claims":{"floor":3}}`,
		"id", "username", "email", "name", "given_name", "family_name", "roles", "groups", "claims", "enabled")
	c.Expect(200, "PATCH", "/t/acme/admin/v1/tenants/acme", `{"grant_types":["password","client_credentials","refresh_token"]}`)
	secret := c.Expect(201, "POST", "/t/acme/admin/v1/clients", `{"client_id":"console","grant_types":["password"],"scope":"keyraft:admin keyraft:applications","skip_consent":true}`).Field("client_secret")
	w := c.As(BasicAuth("console", secret)).Send("POST", "/t/acme/oauth2/token", "grant_type=password&username=kim&password=correct+horse+battery+staple&scope=keyraft:admin")
	if w.Status != 200 {
		c.t.Errorf("an administrator's token: %d %s", w.Status, w.Body)
	}
	kim := c.As("Bearer " + w.Field("access_token"))
	kim.expectFields(200, "GET", "/t/acme/admin/v1/users", "", "items.username")
	kim.Expect(404, "GET", "/admin/v1/users", nil)

	token := c.expectFields(201, "POST", "/admin/v1/initial-access-tokens", `{"ttl":"1h","uses":1}`, "token").Field("token")
	if w := c.As("Bearer "+token).Send("POST", "/oauth2/register", `{"client_name":"App","redirect_uris":["https://app.example/cb"]}`); w.Status != 201 {
		c.t.Errorf("registration: %d %s", w.Status, w.Body)
	}
	const jwk = `{"kty":"EC","crv":"P-256","kid":"k","alg":"ES256","x":"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU","y":"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"}`
	for i, keys := range []string{`"jwks_uri":"https://idp.example/jwks"`, `"jwks":{"keys":[` + jwk + `]}`} {
		c.expectFields(201, "POST", "/admin/v1/trusted-issuers", `{"issuer":"https://idp`+string(rune('0'+i))+`.example","kind":"jwt",`+keys+`,"audiences":["https://sts.example"],"subject_claim":"sub","claim_mapping":[{"remote":"mail","local":"email"}]}`, "issuer", "kind", "audiences", "subject_claim", "claim_mapping")
	}
	c.expectFields(200, "GET", "/admin/v1/audit", "", "items.kind")
	c.Expect(201, "POST", "/admin/v1/roles", `{"name":"clerk"}`)
	c.Expect(201, "POST", "/admin/v1/scopes", `{"name":"orders","roles":["clerk"]}`)
}

func (c *Client) checkCluster(*Node) {
	c.expectFields(200, "GET", "/admin/v1/cluster/members", "", "items.id", "items.role", "items.suffrage", "items.state", "items.api_addr", "items.cluster_addr", "items.applied_index", "items.last_contact_ms")
	status := c.expectFields(200, "GET", "/admin/v1/cluster/status", "", "node_id", "state", "leader_id", "term", "applied_index", "commit_index", "revocation_head", "feature_level", "healthy")
	if status.JSON["healthy"] != true || status.Field("leader_id") != status.Field("node_id") {
		c.t.Errorf("a lone node: %s", status.Body)
	}
	c.expectFields(201, "POST", "/admin/v1/cluster/join-tokens", `{"ttl":"10m","suffrage":"nonvoter"}`, "token", "expires_at", "command")
	c.expectFields(201, "POST", "/admin/v1/cluster/join-tokens", `{"ttl":600,"suffrage":"voter"}`, "token")
	c.expectFields(200, "GET", "/admin/v1/cluster/checksum", "", "applied_index", "checksum")
	if w := c.Send("GET", "/admin/v1/cluster/snapshot", nil); w.Status != 200 || len(w.Body) < 1000 {
		c.t.Errorf("a snapshot: %d of %d bytes", w.Status, len(w.Body))
	}
	c.Expect(404, "DELETE", "/admin/v1/cluster/members/nobody", nil)
	c.Expect(404, "POST", "/admin/v1/cluster/members/nobody/promote", nil)
}

func (c *Client) checkTenants(*Node) {
	c.Expect(201, "POST", "/admin/v1/tenants", `{"id":"globex"}`)
	token := c.expectFields(201, "POST", "/admin/v1/tenants/globex/admin-tokens", "", "token").Field("token")
	theirs := c.As("Bearer " + token)
	theirs.expectFields(200, "GET", "/t/globex/admin/v1/clients", "", "items")
	theirs.expectFields(201, "POST", "/t/globex/devportal/v1/applications", `{"name":"Shop"}`, "id")
	for _, path := range []string{"/admin/v1/clients", "/t/acme/admin/v1/clients", "/t/acme/devportal/v1/applications", "/devportal/v1/applications"} {
		theirs.Expect(404, "GET", path, nil)
	}
	theirs.Expect(403, "GET", "/admin/v1/cluster/members", nil)
	c.Expect(409, "DELETE", "/admin/v1/tenants/globex", nil)
	c.expectFields(200, "POST", "/admin/v1/tenants/globex/suspend", "", "enabled")
	if w := c.As(theirs.auth).Send("GET", "/t/globex/admin/v1/clients", nil); w.Status < 400 || w.Status >= 500 {
		c.t.Errorf("a suspended tenant's own token: %d", w.Status)
	}
	if w := c.Expect(200, "POST", "/admin/v1/tenants/globex/resume", nil); w.JSON["enabled"] != true {
		c.t.Errorf("resumed: %s", w.Body)
	}
	theirs.Expect(200, "GET", "/t/globex/admin/v1/clients", nil)
	if w := c.Send("DELETE", "/admin/v1/tenants/globex?force=true", nil); w.Status != 202 && w.Status != 204 {
		c.t.Errorf("delete by force: %d %s", w.Status, w.Body)
	}
}

func (c *Client) checkKeyManagers(node *Node) {
	w := c.Send("GET", "/admin/v1/connectors", nil)
	var kinds []map[string]any
	if json.Unmarshal([]byte(w.Body), &kinds) != nil || w.Status != 200 {
		c.t.Fatalf("the connectors: %d %s", w.Status, w.Body)
	}
	var types []string
	for _, k := range kinds {
		types = append(types, k["type"].(string))
		Response{JSON: k, Body: k["type"].(string)}.checkFields(c.t, "connector", "display_name", "connection", "application", "abilities")
		for _, list := range []string{"connection", "application"} {
			for _, f := range k[list].([]any) {
				Response{JSON: f.(map[string]any), Body: w.Body}.checkFields(c.t, "field", "name", "label", "kind", "required", "secret", "multiple", "fixed_after_creation")
			}
		}
	}
	for _, kind := range []string{"resident", "oidc", "keycloak", "wso2is", "wso2is7", "okta", "entra", "forgerock", "auth0", "pingfederate", "plugin"} {
		if !slices.Contains(types, kind) {
			c.t.Errorf("no connector %s in %v", kind, types)
		}
	}
	idp := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		at := "http://" + r.Host
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"issuer":"`+at+`","token_endpoint":"`+at+`/token","authorization_endpoint":"`+at+`/authorize","jwks_uri":"`+at+`/jwks","introspection_endpoint":"`+at+`/introspect","response_types_supported":["code"],"grant_types_supported":["client_credentials"],"keys":[]}`)
	}))
	c.t.Cleanup(idp.Close)
	found := c.expectFields(200, "POST", "/admin/v1/key-managers/discover", `{"url":"`+idp.URL+`/.well-known/openid-configuration","type":"oidc"}`, "issuer", "endpoints", "recognised", "warnings", "type", "grant_types")
	found.JSON["name"] = "found" // send the discovered values
	c.expectFields(201, "POST", "/admin/v1/key-managers", toJSON(found.JSON), "name", "issuer")
	c.register("roles", "guest")
	c.Expect(201, "POST", "/admin/v1/key-managers", `{"name":"partner","display_name":"Partner","description":"Theirs","type":"oidc","enabled":true,"issuer":"https://partner.example","alias":"us",
		"well_known_url":"https://partner.example/.well-known/openid-configuration","endpoints":{"token":"https://partner.example/token","authorize":"https://partner.example/authorize",
		"introspect":"https://partner.example/introspect","revoke":"https://partner.example/revoke","userinfo":"https://partner.example/userinfo","register":"https://partner.example/register",
		"scopes":"https://partner.example/scopes","jwks":"https://partner.example/jwks"},"certificates":{"kind":"jwks","value":"https://partner.example/jwks"},"grant_types":["client_credentials"],
		"consumer_key_claim":"azp","scopes_claim":"scope","claim_mappings":[{"remote":"mail","local":"email"}],"token_handling":[{"order":1,"kind":"reference","value":"ptr_"},{"order":2,"kind":"custom","value":"p-[0-9]{9}"},{"order":3,"kind":"jwt","value":{"tid":"7"}}],
		"self_validate_jwt":true,"registration":true,"token_generation":true,"out_of_band":true,"token_type":"both","permissions":{"kind":"deny","roles":["guest"]},
		"connection":{"client_id":"us","client_secret":"s3cret-of-the-connection","initial_access_token":"t0ken-of-the-connection"},"global":false}`)
	got := c.expectFields(200, "GET", "/admin/v1/key-managers/partner", "", "name", "display_name", "description", "type", "enabled", "issuer", "alias", "well_known_url", "endpoints", "certificates", "grant_types",
		"consumer_key_claim", "scopes_claim", "claim_mappings", "token_handling", "self_validate_jwt", "registration", "token_generation", "out_of_band", "token_type", "permissions", "connection", "global")
	if strings.Contains(got.Body, "-of-the-connection") {
		c.t.Error("a secret of the connection is shown")
	}
	c.expectFields(200, "GET", "/admin/v1/key-managers/resident", "", "type")
	c.expectFields(200, "GET", "/admin/v1/key-managers", "", "items.name")
	if w := c.Send("POST", "/admin/v1/key-managers/found/check", nil); w.Status != 200 || !strings.HasPrefix(w.Body, `[{"step":`) {
		c.t.Errorf("the report: %d %s", w.Status, w.Body)
	}
	c.expectFields(200, "POST", "/admin/v1/key-managers/partner/permissions/preview", `{"kind":"allow","roles":["clerk"]}`, "loses_access", "admin_locked_out")
	c.expectFields(422, "POST", "/admin/v1/key-managers", `{"name":"inside","type":"oidc","issuer":"https://inside.example","endpoints":{"token":"http://169.254.169.254/token"},"certificates":{"kind":"jwks","value":"https://inside.example/jwks"}}`, "field", "detail")

	for name, lists := range map[string]string{"apia": `"key_managers":"all","audience":"https://api.example"`, "apib": `"key_managers":["partner","resident"],"audience":["https://api.example"]`} {
		c.expectFields(201, "POST", "/admin/v1/apis", `{"name":"`+name+`","version":"v1","context":"/`+name+`",`+lists+`,"resources":[{"method":"GET","path":"/orders/*","scopes":["read"]}]}`, "name", "version", "context", "key_managers", "audience", "resources")
	}
	c.expectFields(409, "DELETE", "/admin/v1/key-managers/partner", "", "used_by")
	c.expectFields(200, "PATCH", "/admin/v1/apis/apia", `{"enabled":false}`, "enabled")
	token := c.RequestToken("", node.ready["client_id"], node.ready["client_secret"], "").Field("access_token")
	why := c.expectFields(200, "POST", "/admin/v1/explain", `{"token":"`+token+`","api":"apia"}`, "accepted", "rule", "key_manager", "reason", "applied_index")
	if why.JSON["accepted"] != false || why.Field("reason") == "" {
		c.t.Errorf("at a disabled API: %s", why.Body)
	}
	if why := c.Expect(200, "POST", "/admin/v1/explain", `{"token":"`+token+`"}`); why.JSON["accepted"] != true || why.Field("key_manager") != "resident" {
		c.t.Errorf("anywhere: %s", why.Body)
	}
	c.Expect(204, "DELETE", "/admin/v1/key-managers/partner?force=true", nil)
}
