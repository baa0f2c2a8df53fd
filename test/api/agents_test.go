package api

import (
	"encoding/base64"
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/tokens"
)

const (
	agentExchange = "urn:ietf:params:oauth:grant-type:token-exchange"
	agentAccess   = "urn:ietf:params:oauth:token-type:access_token"
	agentJWT      = "urn:ietf:params:oauth:token-type:jwt"
)

// testAgent is an agent or another client. Its Client sends its credentials.
type testAgent struct {
	*Client
	id string
}

func (c *Client) asAgent(record map[string]any) testAgent {
	id := text(record, "client_id")
	return testAgent{c.AsClient(id, text(record, "client_secret")), id}
}

// newAgent creates an agent with the scopes read and write, and the fields in more.
func (c *Client) newAgent(id, owner string, more map[string]any) testAgent {
	c.t.Helper()
	body := map[string]any{
		"client_id": id, "owner": owner, "purpose": "Tests", "expires_at": time.Now().Unix() + 86_400, "scope": "read write",
	}
	for name, value := range more {
		body[name] = value
	}
	return c.asAgent(c.Await(201, "POST", "/admin/v1/agents", body).JSON)
}

func (a testAgent) startChild(pairs ...string) testAgent {
	a.t.Helper()
	return a.asAgent(a.Await(201, "POST", "/oauth2/agents", newForm(append(pairs, "name", "helper")...)).JSON)
}

func (a testAgent) ownToken(pairs ...string) string {
	a.t.Helper()
	return a.Await(200, "POST", "/oauth2/token", newForm(append(pairs, "grant_type", "client_credentials")...)).Field("access_token")
}

func agentExchangeForm(token string, pairs ...string) url.Values {
	return overrideForm(newForm("grant_type", agentExchange, "subject_token", token, "subject_token_type", agentAccess), pairs)
}

func (a testAgent) exchange(token string, pairs ...string) string {
	a.t.Helper()
	return a.Await(200, "POST", "/oauth2/token", agentExchangeForm(token, pairs...)).Field("access_token")
}

// expectRefusal checks that a request fails with the OAuth error code.
func (a testAgent) expectRefusal(code, path string, form url.Values) {
	a.t.Helper()
	got := a.Send("POST", path, form)
	assert.Equal(a.t, code, got.Field("error"), "%s at %s: %d %.200s", a.id, path, got.Status, got.Body)
}

func (a testAgent) expectNoTokens() {
	a.t.Helper()
	a.expectRefusal("invalid_client", "/oauth2/token", newForm("grant_type", "client_credentials"))
}

// agentFixture is a node with a gateway that accepts every audience.
type agentFixture struct{ *gatewayFixture }

func (f agentFixture) introspect(token string) map[string]any {
	f.t.Helper()
	return f.Await(200, "POST", "/oauth2/introspect", url.Values{"token": {token}}).JSON
}

// expectTokens checks what the node and the gateway say of tokens. It does not wait for the gateway.
func (f agentFixture) expectTokens(want core.Reason, all ...string) {
	f.t.Helper()
	for i, token := range all {
		got := f.reason(core.Request{Token: token})
		if got == core.Inactive { // an opaque token that the gateway has not cached
			got = core.Revoked
		}
		active := f.introspect(token)["active"] == true
		assert.Equal(f.t, want, got, "token %d", i)
		assert.Equal(f.t, want == "", active, "token %d: %q", i, want)
	}
}

// stop makes a revocation or a stop, and requires the gateway's receipt.
func (f agentFixture) stop(path string, body any) {
	f.t.Helper()
	got := f.Await(200, "POST", "/admin/v1/"+path+"?wait=gateways&timeout=60s", body)
	receipt, _ := got.JSON["receipt"].([]any)
	assert.Equal(f.t, true, got.JSON["complete"], "no receipt: %s", got.Body)
	assert.Len(f.t, receipt, 1, "no receipt")
}

// expectActors checks the chain of actors in introspection and at the gateway.
func (f agentFixture) expectActors(token string, want ...string) {
	f.t.Helper()
	var seen []string
	for act, _ := f.introspect(token)["act"].(map[string]any); act != nil; act, _ = act["act"].(map[string]any) {
		seen = append(seen, text(act, "sub"))
	}
	who, err := f.g.Validate(f.t.Context(), core.Request{Token: token})
	chain := strings.Join(want, " ")
	require.NoError(f.t, err, "%v %v", seen, want)
	assert.Equal(f.t, chain, who.Actors)
	assert.Equal(f.t, chain, strings.Join(seen, " "))
}

// userToken returns a token of a user that the client web holds, without a login. mayAct may be "".
func (f agentFixture) userToken(user, mayAct string, audience ...string) string {
	f.t.Helper()
	return f.userTokenWithScope(user, "read write", mayAct, audience...)
}

func (f agentFixture) userTokenWithScope(user, scope, mayAct string, audience ...string) string {
	f.t.Helper()
	c := &tokens.Claims{
		Tenant: "default", Subject: f.userID(user), ClientID: "web", Scope: scope, Audience: audience,
		Grant: tokens.NewGrantID(), IssuedAt: time.Now().Unix(), Expires: time.Now().Unix() + 600,
	}
	if mayAct != "" {
		c.Extra = []tokens.Claim{{Name: "may_act", JSON: []byte(`{"sub":"` + mayAct + `"}`)}}
	}
	token, err := f.node.Minter.AppendJWT(f.t.Context(), nil, f.node.LocalView(), c)
	require.NoError(f.t, err)
	return string(token)
}

// newPerson creates a user, and returns the name.
func (f agentFixture) newPerson(name string) string {
	f.t.Helper()
	f.create("users", map[string]any{"username": name})
	return name
}

func TestAgents(t *testing.T) {
	t.Parallel()

	shared := newGatewayFixture(t)
	shared.close()
	shared.audience = []string{"*"}
	shared.startGateway()
	shared.awaitReason("", core.Request{Token: agentFixture{shared}.newAgent("first", "alice", nil).ownToken()})

	for _, tt := range []struct {
		name string
		run  func(*testing.T, agentFixture)
	}{
		{"creation", testAgentCreation}, {"a client becomes an agent", testAgentAdoption}, {"the end", testAgentEnd},
		{"act", testAgentActClaim}, {"who may exchange", testAgentExchanges}, {"audiences", testAgentAudiences}, {"children", testAgentChildren},
		{"stop an agent", testStopAgent}, {"stop a person", testStopPerson}, {"stop a tree", testStopTree},
		{"third parties", testAgentsOfThirdParties}, {"trusted issuers", testAgentsOfTrustedIssuers}, {"account page", testOwnAgents},
		{"Keyraft's own scopes", testAgentOwnScopes}, {"an ID-JAG with actors", testAgentActClaimOfIDJAG},
		{"agents are told", testAgentsAreTold}, {"agents with keys are told", testAgentsWithKeysAreTold}, {"consent", testAgentConsent},
		{"an agent keeps its name", testAgentKeepsItsName}, {"stop by address", testStopByAddress},
		{"a child has its parent's client rule", testChildKeepsTheClientRule}, {"revoke a parent", testRevokeParent},
		{"an ID token only narrows", testAgentNarrowsItsIDToken},
	} {
		t.Run(tt.name, func(t *testing.T) {
			own := *shared
			own.fixture = shared.forTest(t)
			tt.run(t, agentFixture{&own})
		})
	}
}

func testAgentCreation(t *testing.T, f agentFixture) {
	body := map[string]any{"name": "Planner", "owner": "alice", "purpose": "Plans trips", "expires_at": "2099-01-01T00:00:00Z"}
	key := []string{"Idempotency-Key", "the-same"}
	creation := f.Expect(201, "POST", "/admin/v1/agents", body, key...)
	planner := f.asAgent(creation.JSON)
	assert.Equal(t, planner.id, creation.Field("id"), "created: %s", creation.Body)
	assert.Equal(t, "alice", creation.Field("owner_name"), "created")
	assert.Equal(t, 4070908800.0, creation.JSON["expires_at"], "created")
	f.expectActors(planner.exchange(planner.ownToken())) // it acts for nobody
	again := f.Expect(201, "POST", "/admin/v1/agents", body, key...)
	assert.Equal(t, creation.Field("client_secret"), again.Field("client_secret"), "a retry made another secret")
	at := creation.Header.Get("Location")
	read := f.Expect(200, "GET", at, nil)
	last, _ := read.JSON["last_token"].(map[string]any)
	assert.Equal(t, agentExchange, last["grant_type"], "read: %s", read.Body)
	assert.Empty(t, read.Field("client_secret"), "read")
	f.Expect(200, "PATCH", at, read.Body)
	f.Expect(400, "PATCH", at, `{"parent":"first"}`)
	f.Expect(404, "DELETE", "/admin/v1/agents/web", nil, key...)
	f.Expect(204, "DELETE", at, nil, key...)
	f.Expect(204, "DELETE", at, nil, key...)
	f.Expect(200, "GET", "/admin/v1/clients/web", nil)

	body["client_id"] = "named"
	key[1] = "another"
	first := f.Expect(201, "POST", "/admin/v1/agents", body, key...)
	again = f.Expect(201, "POST", "/admin/v1/agents", body, key...)
	assert.Equal(t, first.Field("client_secret"), again.Field("client_secret"), "a retry with a client_id lost the secret")
	f.Await(409, "POST", "/admin/v1/agents", body)
	delete(body, "client_id")
	for field, bad := range map[string]any{"owner": "nobody", "purpose": " ", "name": "a\nb", "expires_at": time.Now().UnixMilli()} {
		good := body[field]
		for _, body[field] = range []any{bad, nil} {
			assert.Equal(t, field, f.Expect(400, "POST", "/admin/v1/agents", body).Field("field"))
		}
		body[field] = good
	}
}

func testAgentAdoption(t *testing.T, f agentFixture) {
	invitation := f.create("initial-access-tokens", map[string]any{})
	f.Expect(200, "PUT", "/admin/v1/registration-policy", `{"grant_types":["client_credentials"],"scopes":["read"]}`)
	self := f.asAgent(f.As("Bearer "+text(invitation, "token")).Expect(201, "POST", "/oauth2/register", `{"client_name":"Desk","grant_types":["client_credentials"]}`).JSON)
	before := self.ownToken()
	creation := f.Expect(201, "POST", "/admin/v1/agents",
		map[string]any{"client_id": self.id, "owner": "alice", "purpose": "Mail", "expires_at": time.Now().Unix() + 60})
	assert.Equal(t, "Desk", creation.Field("name"), "adopted: %s", creation.Body)
	assert.Equal(t, false, creation.JSON["approved"], "adopted")
	assert.Empty(t, creation.Field("client_secret"), "adopted")
	assert.NotEqual(t, true, f.introspect(before)["active"], "a token outlives the new agent")
	assert.Equal(t, creation.JSON["expires_at"], f.introspect(self.ownToken())["exp"], "a token outlives the new agent")
	self.expectRefusal("unauthorized_client", "/oauth2/agents", newForm("name", "helper"))
}

// testAgentEnd also checks act for the grants with a login.
func testAgentEnd(t *testing.T, f agentFixture) {
	end := time.Now().Unix() + 300
	agent := f.newAgent("short", "alice", map[string]any{
		"expires_at": end, "redirect_uris": []string{callback}, "scope": "openid read", "skip_consent": true,
		"id_token_signed_response_alg": "ES256",
	})

	code := callbackParams(t, f.signIn(f.Open(t, authorizePath("client_id", agent.id, "scope", "openid read")))).Get("code")
	first := agent.Await(200, "POST", "/oauth2/token",
		newForm("grant_type", "authorization_code", "code", code, "redirect_uri", callback, "code_verifier", verifier))
	next := agent.Await(200, "POST", "/oauth2/token", newForm("grant_type", "refresh_token", "refresh_token", first.Field("refresh_token")))
	fromLogin := agent.exchange(first.Field("id_token"), "subject_token_type", "urn:ietf:params:oauth:token-type:id_token")

	for _, token := range []string{first.Field("access_token"), next.Field("access_token"), fromLogin} {
		f.expectActors(token, agent.id)
	}

	for i, token := range []string{
		first.Field("access_token"), first.Field("id_token"), next.Field("access_token"), next.Field("id_token"), agent.ownToken(),
	} {
		var claims struct{ Exp int64 }
		payload, _ := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
		err := json.Unmarshal(payload, &claims)
		require.NoError(t, err, "%d", i)
		assert.Equal(t, end, claims.Exp, "%d", i)
	}

	family, err := f.node.Revoker.FindFamily(f.node.LocalView(), "default", next.Field("refresh_token"))
	require.NoError(t, err)
	assert.Equal(t, end, family.GetExpiresAt())

	f.Expect(200, "PATCH", "/admin/v1/agents/short", map[string]any{"expires_at": end - 100})
	f.awaitReason(core.Revoked, core.Request{Token: next.Field("access_token")})
	agent.ownToken()

	got := f.Expect(200, "PATCH", "/admin/v1/agents/short", map[string]any{"expires_at": end - 300})
	assert.Equal(t, "ended", got.Field("status"), "after its end: %s", got.Body)
	agent.expectNoTokens()
	agent.expectRefusal("invalid_client", "/oauth2/agents", newForm("name", "helper"))
}

func testAgentActClaim(_ *testing.T, f agentFixture) {
	for _, format := range []string{"jwt", "opaque"} {
		agent := f.newAgent("act-"+format, "alice",
			map[string]any{"access_token_format": format, "token_exchange_impersonation": true, "token_exchange_subjects": []string{f.issuer}})
		service := f.asAgent(f.create("clients", map[string]any{
			"scope": "read", "grant_types": []string{"client_credentials", agentExchange}, "skip_consent": true, "access_token_format": format,
			"token_exchange_subjects": []string{f.issuer}, "token_exchange_impersonation": true,
		}))
		child, user := agent.startChild(), f.userToken("alice", "", f.issuer)
		held := agent.exchange(user)
		f.expectActors(held, agent.id)
		f.expectActors(agent.exchange(held), agent.id)
		f.expectActors(child.exchange(held), child.id, agent.id)
		f.expectActors(service.exchange(child.exchange(held)), child.id, agent.id)
		f.expectActors(agent.exchange(user, "actor_token", service.ownToken(), "actor_token_type", agentAccess), service.id, agent.id)
	}
}

// testAgentActClaimOfIDJAG checks that another server's actors do not hide the agent.
func testAgentActClaimOfIDJAG(t *testing.T, f agentFixture) {
	s := idJAGReceiver{fixture: f.fixture, key: testproof.New(t)}
	s.turnOn("id_jag", "default")
	f.create("trusted-issuers", jsonObject{"issuer": corpIssuer, "jwks": json.RawMessage(s.key.JWKS(t, "k1"))})
	agent := f.newAgent("receiver", "alice",
		map[string]any{"grant_types": []oauth.GrantType{oauth.GrantJWTBearer}, "resources": []string{chatAPI}})
	jag := s.sign(jsonObject{"client_id": agent.id, "act": jsonObject{"sub": "web"}})
	token := agent.Await(200, "POST", "/oauth2/token", assertionForm(jag)).Field("access_token")
	expectMembers(t, "token", jwtClaims(t, token),
		jsonObject{"act": jsonObject{"sub": agent.id, "act": jsonObject{"iss": corpIssuer, "sub": "web"}}})
}

// testAgentOwnScopes checks that an agent needs its owner's consent for the scopes of Keyraft's own APIs.
func testAgentOwnScopes(_ *testing.T, f agentFixture) {
	const scope = "read keyraft:admin"
	f.create("users", map[string]any{"username": "boss", "roles": []string{"admin"}})
	agent := f.newAgent("deputy", "boss", map[string]any{"scope": scope})
	user := f.userTokenWithScope("boss", scope, "", f.issuer)
	agent.exchange(user, "scope", "read")
	agent.expectRefusal("invalid_grant", "/oauth2/token", agentExchangeForm(user, "scope", scope))
}

func testAgentExchanges(_ *testing.T, f agentFixture) {
	agent, other := f.newAgent("taker", "alice", nil), f.newAgent("bystander", "alice", nil)
	child, sibling := agent.startChild(), agent.startChild()
	held := agent.exchange(f.userToken("alice", "", agent.id), "scope", "read")
	agent.exchange(f.userToken("alice", agent.id, "orders"))
	plain := f.userToken("alice", "", f.issuer)
	f.expectActors(other.exchange(agent.exchange(plain)), other.id, agent.id)
	child.expectRefusal("invalid_request", "/oauth2/token", agentExchangeForm(plain))
	for _, stolen := range []string{
		f.userToken("alice", "", "orders"), f.userToken("alice", other.id, f.issuer), f.userToken("alice", other.id, "orders"),
		f.userToken(f.newPerson("passer-by"), "", f.issuer), other.ownToken(), child.ownToken(),
	} {
		agent.expectRefusal("invalid_request", "/oauth2/token", agentExchangeForm(stolen))
	}
	sibling.expectRefusal("invalid_request", "/oauth2/token", agentExchangeForm(child.ownToken()))
	child.expectRefusal("invalid_scope", "/oauth2/token", agentExchangeForm(held, "scope", "write"))
	got, from := f.introspect(child.exchange(held)), f.introspect(held)
	assert.Equal(f.t, "read", got["scope"])
	assert.Equal(f.t, from["exp"], got["exp"])
	// Only the owner need not consent.
	agent.expectRefusal("invalid_grant", "/oauth2/token", agentExchangeForm(f.userToken(f.newPerson("stranger"), "", agent.id)))
}

func testAgentAudiences(t *testing.T, f agentFixture) {
	agent := f.newAgent("router", "alice",
		map[string]any{"resources": []string{"mcp", "orders", "mail"}, "token_exchange_audiences": []string{"mcp", "orders"}})
	server := f.asAgent(f.create("clients", map[string]any{
		"scope": "read", "grant_types": []string{agentExchange}, "skip_consent": true, "resources": []string{"orders", "payroll"},
		"token_exchange_subjects": []string{"mcp"}, "token_exchange_audiences": []string{"orders", "payroll"},
	}))
	user := f.userToken("alice", "", agent.id)
	held := agent.exchange(user, "audience", "mcp")
	agent.expectRefusal("invalid_target", "/oauth2/token", agentExchangeForm(user, "audience", "mail"))
	assert.Contains(t, agent.Expect(400, "POST", "/oauth2/token", agentExchangeForm(user, "audience", "mail")).Body,
		"add it to both the client's resources and its token_exchange_audiences")
	agent.expectRefusal("invalid_target", "/oauth2/token", agentExchangeForm(held, "audience", "orders"))
	agent.startChild().expectRefusal("invalid_target", "/oauth2/token", agentExchangeForm(held, "audience", "orders"))
	server.exchange(held, "audience", "orders")
	server.expectRefusal("invalid_target", "/oauth2/token", agentExchangeForm(held, "audience", "payroll")) // a confused deputy
	server.exchange(f.userToken("alice", "", "mcp"), "audience", "payroll")                                 // no agent takes part
}

func testAgentChildren(t *testing.T, f agentFixture) {
	agent := f.newAgent("parent", "alice", map[string]any{"scope": "read write keyraft:admin", "resources": []string{"orders"}})
	child := agent.startChild("expires_in", "999999999")
	got, above := f.Expect(200, "GET", "/admin/v1/agents/"+child.id, nil).JSON, f.Expect(200, "GET", "/admin/v1/agents/parent", nil).JSON
	assert.Equal(t, "read write", got["scope"])
	assert.Equal(t, agent.id, got["parent"])
	assert.Equal(t, above["owner"], got["owner"])
	assert.Equal(t, above["expires_at"], got["expires_at"])
	agent.expectRefusal("invalid_scope", "/oauth2/agents", newForm("scope", "keyraft:admin"))
	agent.expectRefusal("invalid_target", "/oauth2/agents", newForm("audience", "payroll"))
	agent.expectRefusal("invalid_request", "/oauth2/agents", newForm("name", "a\u202eb"))
	agent.startChild("scope", "read").expectRefusal("invalid_scope", "/oauth2/agents", newForm("scope", "write"))
	f.newAgent("alone", "alice", map[string]any{"may_start_agents": false}).expectRefusal("unauthorized_client",
		"/oauth2/agents", newForm("name", "x"))
	f.Expect(400, "PATCH", "/admin/v1/clients/"+child.id, `{"scope":"read pay"}`)
	child.expectRefusal("invalid_request", "/oauth2/agents/stop", newForm("agent_id", agent.id))
	agent.Expect(200, "POST", "/oauth2/agents/stop", newForm("agent_id", child.id))
	child.expectNoTokens()
	log := f.Expect(200, "GET", "/admin/v1/audit?kind=agent&target="+child.id, nil).Body
	for _, want := range []string{`"action":"create"`, `"action":"stop"`, `"actor":"client parent"`} {
		assert.Contains(t, log, want, "the audit log lacks %s", want)
	}
}

func testChildKeepsTheClientRule(t *testing.T, f agentFixture) {
	const issuer = "https://pods.example"
	parent, key := f.newAgent("mapped", "alice", nil), testproof.New(t)
	f.create("trusted-issuers", object{
		"issuer": issuer, "jwks": json.RawMessage(key.JWKS(t, "k1")), "token_exchange": true,
		"client_mapping": []object{{"client_id": parent.id, "bound_claims": object{"sub": []string{"own-pod"}}}},
	})
	sign := func(subject string) string {
		now := time.Now().Unix()
		claims := object{"iss": issuer, "sub": subject, "aud": f.issuer, "iat": now, "exp": now + 900}
		return key.Sign(t, object{"alg": "ES256", "kid": "k1"}, claims)
	}
	child := parent.startChild()
	for _, agent := range []testAgent{parent, child, child.startChild()} {
		agent.exchange(sign("own-pod"), "subject_token_type", agentJWT)
		agent.expectRefusal("invalid_request", "/oauth2/token", agentExchangeForm(sign("other-pod"), "subject_token_type", agentJWT))
	}
}

func testRevokeParent(_ *testing.T, f agentFixture) {
	top := f.newAgent("top", "alice", nil)
	middle := top.startChild()
	child := middle.startChild()
	above, below := top.ownToken(), []string{child.ownToken(), child.startChild().ownToken()}
	f.stop("revocations", object{"client_id": middle.id})
	f.expectTokens(core.Revoked, below...)
	f.expectTokens("", above, child.ownToken())
}

func testAgentNarrowsItsIDToken(_ *testing.T, f agentFixture) {
	agent := f.newAgent("narrowing", "alice", object{
		"redirect_uris": []string{callback}, "scope": "openid read", "skip_consent": true,
		"resources": []string{chatAPI, filesAPI}, "token_exchange_audiences": []string{filesAPI},
	})
	code := idJAGProvider{f.fixture}.signInAs(f.newBrowser(), "alice", "client_id", agent.id, "scope", "openid read", "resource", chatAPI)
	id, kind := agent.Await(200, "POST", "/oauth2/token", codeForm(code)).Field("id_token"), "urn:ietf:params:oauth:token-type:id_token"
	agent.exchange(id, "subject_token_type", kind, "resource", chatAPI)
	agent.expectRefusal("invalid_target", "/oauth2/token", agentExchangeForm(id, "subject_token_type", kind, "resource", filesAPI))
}

func testOwnAgents(t *testing.T, f agentFixture) {
	own := f.newAgent("mine", "alice", object{"purpose": "Waters plants"})
	foreign := f.newAgent("theirs", f.newPerson("neighbour"), object{"purpose": "Feeds cats"})
	b := f.newBrowser()
	page := b.SubmitForm(t, b.Open(t, "/account"), "username", "alice", "password", phrase)
	assert.Contains(t, page.Text, "Waters plants", "the account page")
	assert.NotContains(t, page.Text, "Feeds cats", "the account page")
	b.SubmitTo(t, page, "/account/agents", "stop", foreign.id)
	foreign.ownToken()
	expectTexts(t, b.SubmitTo(t, page, "/account/agents", "stop", own.id), "stopped since")
	own.expectNoTokens()

	signsIn := object{"grant_types": []string{"authorization_code"}, "redirect_uris": []string{callback}}
	f.Expect(200, "PATCH", "/admin/v1/clients/"+foreign.id, signsIn)
	b.SubmitForm(t, b.Open(t, authorizePath("client_id", foreign.id, "scope", "read")), "decision", "allow")
	page = b.Open(t, "/account")
	expectTexts(t, page, "Feeds cats", "Another person")
	assert.NotContains(t, b.SubmitTo(t, page, "/account/consents", "client", foreign.id).Text, "Feeds cats")
}
