package api

import (
	"encoding/json"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

const (
	chatServer = "https://auth.chat.example"
	chatAPI    = "https://mcp.chat.example/mcp"
	filesAPI   = "https://files.chat.example"
)

type jsonObject = map[string]any

// idJAGProvider is a node whose default tenant issues ID-JAGs to the client "web".
type idJAGProvider struct{ *fixture }

func newIDJAGProvider(t *testing.T) idJAGProvider {
	s := idJAGProvider{newFixture(t)}
	s.turnOn("id_jag", "default")
	s.patch("clients/web", 200, apitest.ToJSON(jsonObject{"grant_types": []oauth.GrantType{
		oauth.GrantAuthorizationCode, oauth.GrantRefreshToken, oauth.GrantTokenExchange, oauth.GrantJWTBearer,
	}}))
	return s
}

func (s idJAGProvider) web() *Client { return s.AsClient("web", s.secret) }

// signInAs signs a user in with the browser b and returns the authorization code.
func (s idJAGProvider) signInAs(b *testbrowser.Browser, user string, pairs ...string) string {
	s.t.Helper()
	p := b.Open(s.t, authorizePath(pairs...))
	if !isRedirect(p) && strings.HasSuffix(p.Forms[0].Action, "/login") {
		p = b.SubmitForm(s.t, p, "username", user, "password", phrase)
	}
	if !isRedirect(p) {
		p = b.SubmitForm(s.t, p, "decision", "allow")
	}
	return callbackParams(s.t, p).Get("code")
}

// addLoginClient registers a client that can sign users in and exchange tokens. It returns its secret.
func (s idJAGProvider) addLoginClient(id string, more jsonObject) string {
	s.t.Helper()
	return text(s.create("clients", testproof.WithChanges(jsonObject{
		"client_id": id, "redirect_uris": []string{callback}, "response_types": []string{"code"}, "scope": "openid profile",
		"grant_types": []oauth.GrantType{oauth.GrantAuthorizationCode, oauth.GrantRefreshToken, oauth.GrantTokenExchange},
	}, more)), "client_secret")
}

func codeForm(code string, pairs ...string) url.Values {
	return overrideForm(newForm("grant_type", "authorization_code", "code", code, "redirect_uri", callback, "code_verifier", verifier), pairs)
}

// idJAGForm returns a request for an ID-JAG for chatServer. The subject token is an ID token or a refresh token.
func idJAGForm(subjectToken string, pairs ...string) url.Values {
	kind := oauth.TypeIDToken
	if strings.HasPrefix(subjectToken, "krr1_") {
		kind = oauth.TypeRefreshToken
	}
	return overrideForm(newForm(
		"grant_type", string(oauth.GrantTokenExchange), "requested_token_type", string(oauth.TypeIDJAG),
		"subject_token", subjectToken, "subject_token_type", string(kind), "audience", chatServer, "resource", chatAPI,
	), pairs)
}

func assertionForm(assertion string, pairs ...string) url.Values {
	return overrideForm(newForm("grant_type", string(oauth.GrantJWTBearer), "assertion", assertion), pairs)
}

// expectTokenError reports an error unless the token endpoint answers with the OAuth error code.
func expectTokenError(c *Client, name, code string, form url.Values) {
	c.t.Helper()
	got := c.Send("POST", "/oauth2/token", form)
	assert.Equal(c.t, code, got.Field("error"), "%s: %d %s", name, got.Status, got.Body)
}

// expectMembers reports the members of got that differ from want. A nil value means that the member is absent.
func expectMembers(t *testing.T, name string, got, want jsonObject) {
	t.Helper()
	for member, value := range want {
		assert.Equal(t, apitest.ToJSON(value), apitest.ToJSON(got[member]), "%s: %s", name, member)
	}
}

// requestWithProof sends a token request with a DPoP proof, and repeats it with the server's nonce.
func requestWithProof(c *Client, key *testproof.Key, form url.Values) Response {
	c.t.Helper()
	claims := testproof.NewClaims("POST", c.BaseURL+"/oauth2/token", time.Now().Unix())
	got := c.Send("POST", "/oauth2/token", form, "DPoP", key.SignProof(c.t, claims))
	if got.Field("error") != "use_dpop_nonce" {
		return got
	}
	claims["nonce"] = got.Header.Get("DPoP-Nonce")
	return c.Send("POST", "/oauth2/token", form, "DPoP", key.SignProof(c.t, claims))
}

// TestIDJAGAsProvider checks who gets an ID-JAG, and what it contains.
func TestIDJAGAsProvider(t *testing.T) {
	t.Parallel()
	s := newIDJAGProvider(t)
	login := s.redeem(200, s.signInAs(s.Browser, "alice"))
	id := text(login, "id_token")
	expectTokenError(s.web(), "without a rule", "invalid_target", idJAGForm(id))

	s.create("roles", jsonObject{"name": "writer"})
	s.create("groups", jsonObject{"name": "staff"})
	s.create("cross-app-rules", jsonObject{
		"name": "read", "client_id": "web", "audience": chatServer, "audience_client_id": "web-at-chat", "groups": []string{"staff"},
		"resources": []string{chatAPI, filesAPI}, "scopes": []string{"chat.read"},
		"authorization_details_types": []string{"channel"}, "include_email": true,
	})
	s.create("cross-app-rules", jsonObject{
		"name": "write", "client_id": "web", "audience": chatServer, "audience_client_id": "web-at-chat", "roles": []string{"writer"},
		"resources": []string{chatAPI}, "scopes": []string{"chat.write"},
	})
	expectTokenError(s.web(), "a user outside the rules", "invalid_target", idJAGForm(id))
	s.patchUser("alice", jsonObject{"groups": []string{"staff"}, "email": "alice@example.com"})

	for _, step := range []struct {
		name string
		run  func(s idJAGProvider, login jsonObject)
	}{
		{"claims", checkIDJAGClaims}, {"refusals", checkIDJAGRefusals}, {"rules", checkCrossAppRules}, {"confusion", checkIDJAGConfusion},
		{"pairwise", checkIDJAGPairwise}, {"public client", checkIDJAGPublicClient}, {"refresh and logout", checkIDJAGRefresh},
	} {
		t.Run(step.name, func(t *testing.T) { step.run(idJAGProvider{s.forTest(t)}, login) })
	}
}

func checkIDJAGClaims(s idJAGProvider, login jsonObject) {
	t, id := s.t, text(login, "id_token")
	// The MCP SDK adds a slash to the issuer, and asks for all scopes of the server.
	got := s.web().Await(200, "POST", "/oauth2/token", idJAGForm(id, "audience", chatServer+"/", "scope", "chat.read chat.write")).JSON
	expectMembers(t, "response", got, jsonObject{
		"token_type": "N_A", "issued_token_type": oauth.TypeIDJAG, "expires_in": 300, "scope": "chat.read", "refresh_token": nil, "id_token": nil,
	})
	claims, from := jwtClaims(t, got["access_token"]), jwtClaims(t, id)
	expectMembers(t, "claims", claims, jsonObject{
		"iss": s.issuer, "sub": from["sub"], "aud": chatServer, "client_id": "web-at-chat", "resource": chatAPI, "scope": "chat.read",
		"auth_time": from["auth_time"], "acr": from["acr"], "amr": []string{"pwd"}, "exp": claims["iat"].(float64) + 300,
		"email": nil, "cnf": nil,
	})
	verifyJWT(t, text(got, "access_token"), "RS256", oauth.TypIDJAG, s.getText("/oauth2/jwks"))

	s.patchUser("alice", jsonObject{"roles": []string{"writer"}, "email_verified": true})
	const details = `[{"type":"channel","name":"news"}]`
	for name, c := range map[string]struct {
		pairs []string
		want  jsonObject
	}{
		"rules add up":         {nil, jsonObject{"scope": "chat.read chat.write", "email": "alice@example.com", "email_verified": true}},
		"another resource":     {[]string{"resource", filesAPI}, jsonObject{"scope": "chat.read", "resource": filesAPI}},
		"no resource is named": {[]string{"resource", ""}, jsonObject{"scope": "chat.read", "resource": []string{chatAPI, filesAPI}}},
		"details": {[]string{"authorization_details", details},
			jsonObject{"authorization_details": []jsonObject{{"type": "channel", "name": "news"}}}},
	} {
		next := jwtClaims(t, s.web().Expect(200, "POST", "/oauth2/token", idJAGForm(id, c.pairs...)).Field("access_token"))
		expectMembers(t, name, next, c.want)
		assert.NotEqual(t, claims["jti"], next["jti"], "%s: the jti is not new", name)
	}
	expectMembers(t, "metadata", s.expectJSON(200, "GET", "/.well-known/oauth-authorization-server", nil), jsonObject{
		"identity_chaining_requested_token_types_supported": []any{oauth.TypeIDJAG}, "authorization_grant_profiles_supported": []any{oauth.ProfileIDJAG},
	})
}

func checkIDJAGRefusals(s idJAGProvider, login jsonObject) {
	id, access := text(login, "id_token"), text(login, "access_token")
	two := idJAGForm(id)
	two.Add("audience", "https://other.example")
	for code, forms := range map[string]map[string]url.Values{
		"invalid_target": {
			"another server":   idJAGForm(id, "audience", "https://other.example"),
			"this server":      idJAGForm(id, "audience", s.issuer),
			"another resource": idJAGForm(id, "resource", chatAPI+"/admin"),
		},
		"invalid_scope": {
			"a scope of no rule":          idJAGForm(id, "scope", "chat.admin"),
			"a scope of another resource": idJAGForm(id, "scope", "chat.write", "resource", filesAPI),
		},
		"invalid_authorization_details": {"another type": idJAGForm(id, "authorization_details", `[{"type":"payment"}]`)},
		"invalid_request": {
			"no audience": idJAGForm(id, "audience", ""), "two audiences": two, "no subject token": idJAGForm(""),
			"an access token":                idJAGForm(access, "subject_token_type", string(oauth.TypeAccessToken)),
			"an access token as an ID token": idJAGForm(access),
			"an ID token as a refresh token": idJAGForm(id, "subject_token_type", string(oauth.TypeRefreshToken)),
			"an actor":                       idJAGForm(id, "actor_token", access, "actor_token_type", string(oauth.TypeAccessToken)),
		},
	} {
		for name, form := range forms {
			expectTokenError(s.web(), name, code, form)
		}
	}

	other := s.AsClient("other", s.addLoginClient("other", nil))
	own := other.Await(200, "POST", "/oauth2/token", codeForm(s.signInAs(s.Browser, "alice", "client_id", "other"))).Field("id_token")
	expectTokenError(other, "the rule of another client", "invalid_target", idJAGForm(own))

	s.create("cross-app-rules", jsonObject{
		"name": "other", "client_id": "other", "audience": chatServer, "resources": []string{chatAPI}, "all_users": true,
	})
	expectMembers(s.t, "defaults", jwtClaims(s.t, other.Expect(200, "POST", "/oauth2/token", idJAGForm(own)).Field("access_token")),
		jsonObject{"client_id": "other", "scope": nil, "email": nil})
	expectTokenError(other, "another client's ID token", "invalid_request", idJAGForm(id))
	expectTokenError(other, "another client's refresh token", "invalid_request", idJAGForm(text(login, "refresh_token")))

	s.create("cross-app-rules", jsonObject{
		"name": "other-again", "client_id": "other", "audience": chatServer, "audience_client_id": "other-at-chat",
		"resources": []string{chatAPI}, "all_users": true,
	})
	expectTokenError(other, "rules that name two clients at the other server", "invalid_target", idJAGForm(own))
	s.Expect(204, "DELETE", "/admin/v1/cross-app-rules/other-again", nil)

	s.patch("cross-app-rules/other", 200, `{"enabled":false}`)
	expectTokenError(other, "a disabled rule", "invalid_target", idJAGForm(own))
	s.patch("cross-app-rules/other", 200, `{"enabled":true}`)
	s.Expect(204, "DELETE", "/admin/v1/cross-app-rules/other", nil)
	expectTokenError(other, "a deleted rule", "invalid_target", idJAGForm(own))
}

func checkCrossAppRules(s idJAGProvider, _ jsonObject) {
	s.addLoginClient("unapproved", jsonObject{"approved": false})
	for i, c := range []struct {
		field  string
		change jsonObject
	}{
		{"client_id", jsonObject{"client_id": "nobody"}}, {"client_id", jsonObject{"client_id": "unapproved"}},
		{"sso_client_id", jsonObject{"sso_client_id": "nobody"}},
		{"audience", jsonObject{"audience": s.issuer + "/"}}, {"audience", jsonObject{"audience": "chat"}},
		{"resources", jsonObject{"resources": []string{"chat"}}},
		{"all_users", jsonObject{"all_users": nil}}, {"all_users", jsonObject{"roles": []string{"writer"}}},
		{"scopes", jsonObject{"scopes": []string{"a b"}}},
		{"groups", jsonObject{"all_users": nil, "groups": []string{"nobody"}}}, {"roles",
			jsonObject{"all_users": nil, "roles": []string{"nobody"}}},
	} {
		rule := testproof.WithChanges(jsonObject{
			"name": fmt.Sprint("bad", i), "client_id": "web", "audience": chatServer, "all_users": true,
		}, c.change)
		got := s.Send("POST", "/admin/v1/cross-app-rules", rule)
		assert.Equal(s.t, 400, got.Status, "%v: %s", c.change, got.Body)
		assert.Equal(s.t, c.field, got.Field("field"), "%v", c.change)
	}
	log := s.Expect(200, "GET", "/admin/v1/audit?limit=100", nil).Body
	assert.Contains(s.t, log, "cross app rule", "the audit log has no rule")
}

// checkIDJAGConfusion presents an ID-JAG where other kinds of token belong.
func checkIDJAGConfusion(s idJAGProvider, login jsonObject) {
	jag := s.web().Expect(200, "POST", "/oauth2/token", idJAGForm(text(login, "id_token"))).Field("access_token")
	s.As("Bearer "+jag).Expect(401, "GET", "/oauth2/userinfo", nil)
	got := s.Expect(200, "POST", "/oauth2/introspect", newForm("token", jag))
	assert.Equal(s.t, false, got.JSON["active"], "introspection says %s", got.Body)
	expectTokenError(s.web(), "as a subject token", "invalid_request", idJAGForm(jag))
	expectTokenError(s.web(), "at its own issuer", "invalid_grant", assertionForm(jag))
	for _, kind := range []oauth.TokenType{oauth.TypeAccessToken, oauth.TypeIDToken, oauth.TypeJWT} {
		expectTokenError(s.web(), string(kind), "invalid_request",
			newForm("grant_type", string(oauth.GrantTokenExchange), "subject_token", jag, "subject_token_type", string(kind)))
	}
	p := s.Open(s.t, authorizePath("prompt", "none", "id_token_hint", jag))
	assert.Empty(s.t, callbackParams(s.t, p).Get("code"), "an ID-JAG passes as id_token_hint")
}

func checkIDJAGPairwise(s idJAGProvider, _ jsonObject) {
	editor := s.AsClient("editor", s.addLoginClient("editor", jsonObject{"subject_type": "pairwise"}))
	const chatCallback = "https://app.example.chat.example/cb"
	chat := s.AsClient("chat",
		s.addLoginClient("chat", jsonObject{"subject_type": "pairwise", "redirect_uris": []string{chatCallback}, "skip_consent": true}))

	rule := jsonObject{"name": "editor", "client_id": "editor", "audience": chatServer, "resources": []string{chatAPI}, "all_users": true}
	s.Expect(400, "POST", "/admin/v1/cross-app-rules", rule) // the ID-JAG would show the user's ID to the editor
	rule["sso_client_id"] = "chat"
	s.create("cross-app-rules", rule)
	id := editor.Await(200, "POST", "/oauth2/token", codeForm(s.signInAs(s.Browser, "alice", "client_id", "editor"))).Field("id_token")
	sub := jwtClaims(s.t, editor.Expect(200, "POST", "/oauth2/token", idJAGForm(id)).Field("access_token"))["sub"]
	code := s.Open(s.t, authorizePath("client_id", "chat", "redirect_uri", chatCallback)).ExternalURL.Query().Get("code")
	known := jwtClaims(s.t, chat.Await(200, "POST", "/oauth2/token", codeForm(code, "redirect_uri", chatCallback)).Field("id_token"))["sub"]
	assert.Equal(s.t, known, sub)
	assert.NotEqual(s.t, jwtClaims(s.t, id)["sub"], sub)
	assert.NotEqual(s.t, s.userID("alice"), sub)
}

func checkIDJAGPublicClient(s idJAGProvider, _ jsonObject) {
	s.addLoginClient("desktop", jsonObject{"token_endpoint_auth_method": "none"})
	s.create("cross-app-rules", jsonObject{
		"name": "desktop", "client_id": "desktop", "audience": chatServer, "resources": []string{chatAPI}, "all_users": true,
	})
	anybody, key := s.As(""), testproof.New(s.t)
	unbound := anybody.Await(200, "POST", "/oauth2/token",
		codeForm(s.signInAs(s.Browser, "alice", "client_id", "desktop"), "client_id", "desktop"))
	for _, kind := range []string{"id_token", "refresh_token"} {
		got := requestWithProof(anybody, key, idJAGForm(unbound.Field(kind), "client_id", "desktop"))
		assert.Equal(s.t, "unauthorized_client", got.Field("error"), "an unbound %s: %s", kind, got.Body)
	}
	bound := requestWithProof(anybody, key, codeForm(s.signInAs(s.Browser, "alice", "client_id", "desktop"), "client_id", "desktop"))
	form := idJAGForm(bound.Field("refresh_token"), "client_id", "desktop")
	expectTokenError(anybody, "without a proof", "invalid_request", form)
	got := requestWithProof(anybody, testproof.New(s.t), form)
	assert.Equal(s.t, "invalid_request", got.Field("error"), "with another key: %s", got.Body)
	got = requestWithProof(anybody, key, form)
	expectMembers(s.t, "response", got.JSON, jsonObject{"token_type": "N_A", "error": nil})
	expectMembers(s.t, "claims", jwtClaims(s.t, got.Field("access_token")), jsonObject{"cnf": jsonObject{"jkt": key.Thumbprint}})
}

func checkIDJAGRefresh(s idJAGProvider, login jsonObject) {
	first := text(login, "refresh_token")
	for range 2 { // the exchange does not use the token up
		s.web().Expect(200, "POST", "/oauth2/token", idJAGForm(first))
	}
	second := text(s.webToken(200, "grant_type", "refresh_token", "refresh_token", first), "refresh_token")
	expectTokenError(s.web(), "a replaced refresh token", "invalid_request", idJAGForm(first))
	s.web().Expect(200, "POST", "/oauth2/token", idJAGForm(second))
	noLogin := s.redeem(200, s.signInAs(s.Browser, "alice", "scope", "read"))
	expectTokenError(s.web(), "a grant without openid", "invalid_request", idJAGForm(text(noLogin, "refresh_token")))

	offline := text(s.redeem(200, s.signInAs(s.Browser, "alice", "scope", "openid offline_access", "prompt", "consent")), "refresh_token")
	s.PostCrossSite(s.t, "/oauth2/logout",
		url.Values{"id_token_hint": {text(login, "id_token")}, "post_logout_redirect_uri": {"https://app.example/bye"}})
	for name, token := range map[string]string{"ID token": text(login, "id_token"), "refresh token": second} {
		got := s.web().Send("POST", "/oauth2/token", idJAGForm(token))
		assert.Equal(s.t, 400, got.Status, "the %s of an ended session", name)
	}
	s.web().Expect(200, "POST", "/oauth2/token", idJAGForm(offline))
	s.web().Expect(200, "POST", "/oauth2/revoke", newForm("token", offline))
	expectTokenError(s.web(), "a revoked refresh token", "invalid_request", idJAGForm(offline))
}

func TestAnIDJAGRequestNoticesTheReuseOfARefreshToken(t *testing.T) {
	t.Parallel()
	s := newIDJAGProvider(t)
	s.patch("clients/web", 200, `{"refresh_grace":0}`)
	refresh := func(status int, token string) string {
		return text(s.webToken(status, "grant_type", "refresh_token", "refresh_token", token), "refresh_token")
	}
	first := text(s.redeem(200, s.signInAs(s.Browser, "alice")), "refresh_token")
	latest := refresh(200, refresh(200, first))
	expectTokenError(s.web(), "a replaced refresh token", "invalid_request", idJAGForm(first))
	refresh(400, latest)
}

func TestWithdrawingEndsTheTokensOfAClientThatNeedsNoConsent(t *testing.T) {
	t.Parallel()
	s := newIDJAGProvider(t)
	client := s.AsClient("own", s.addLoginClient("own", jsonObject{"skip_consent": true, "grant_types": []string{"authorization_code"}}))
	signIn := func() *Client {
		code := s.signInAs(s.Browser, "alice", "client_id", "own", "scope", "openid")
		return s.As("Bearer " + client.Await(200, "POST", "/oauth2/token", codeForm(code)).Field("access_token"))
	}
	earlier, consents := signIn(), "/admin/v1/users/"+s.userID("alice")+"/consents/"
	s.Expect(404, "DELETE", consents+"unknown", nil)
	s.Expect(204, "DELETE", consents+"own", nil)
	earlier.Expect(401, "GET", "/oauth2/userinfo", nil)
	signIn().Expect(200, "GET", "/oauth2/userinfo", nil)
}

// TestIDJAGBetweenTenants runs both halves in one cluster, up to a gateway. Revoking the user or stopping
// the agent at the provider ends the other tenant's tokens.
func TestIDJAGBetweenTenants(t *testing.T) {
	t.Parallel()
	s := newIDJAGProvider(t)
	s.redeem(200, s.signInAs(s.Browser, "alice")) // creates the RSA key
	keys := json.RawMessage(s.getText("/oauth2/jwks"))
	receivers := map[string]*Client{}
	for _, name := range []string{"acme", "globex"} {
		s.create("tenants", jsonObject{"id": name, "id_jag": true})
		admin := s.forTenant(name)
		admin.register("scopes", "read", "write")
		secret := admin.Await(201, "POST", "/admin/v1/clients", jsonObject{
			"client_id": "editor", "grant_types": []oauth.GrantType{oauth.GrantJWTBearer}, "scope": "read write", "resources": []string{chatAPI},
		}).Field("client_secret")
		admin.Await(201, "POST", "/admin/v1/trusted-issuers", jsonObject{"issuer": s.issuer, "jwks": keys})
		receivers[name] = admin.AsClient("editor", secret)
	}
	acme := receivers["acme"]
	s.create("cross-app-rules", jsonObject{
		"name": "acme", "client_id": "web", "audience": acme.BaseURL, "audience_client_id": "editor",
		"resources": []string{chatAPI}, "scopes": []string{"read"}, "all_users": true,
	})
	edge := &gatewayFixture{fixture: s.fixture, audience: []string{chatAPI}, file: filepath.Join(t.TempDir(), "gateway.cache")}
	edge.credential = text(s.create("gateways", jsonObject{"name": "edge"}), "credential")
	edge.startGateway()
	t.Cleanup(func() { edge.close() })

	type chain struct{ id, refresh, jag, token string }
	walk := func(user string) (c chain) {
		login := s.redeem(200, s.signInAs(s.newBrowser(), user))
		c.id = text(login, "id_token")
		c.refresh = text(login, "refresh_token")
		c.jag = s.web().Await(200, "POST", "/oauth2/token", idJAGForm(c.id, "audience", acme.BaseURL)).Field("access_token")
		c.token = acme.Await(200, "POST", "/oauth2/token", assertionForm(c.jag)).Field("access_token")
		edge.awaitReason("", core.Request{Token: c.token})
		return c
	}
	isActive := func(token string) bool {
		return acme.Expect(200, "POST", "/oauth2/introspect", newForm("token", token)).JSON["active"] == true
	}
	alice := walk("alice")
	expectMembers(t, "token", jwtClaims(t, alice.token),
		jsonObject{"iss": acme.BaseURL, "sub": s.userID("alice"), "aud": chatAPI, "scope": "read", "client_id": "editor"})
	expectTokenError(receivers["globex"], "another tenant's ID-JAG", "invalid_grant", assertionForm(alice.jag))
	edge.awaitReason(core.WrongType, core.Request{Token: alice.jag})

	var c chain
	for user, end := range map[string]func(id string){
		"revoked":   func(id string) { s.Expect(200, "POST", "/admin/v1/revocations", jsonObject{"subject": id}) },
		"stopped":   func(id string) { s.Expect(200, "POST", "/admin/v1/stops", jsonObject{"user": id}) },
		"disabled":  func(id string) { s.patch("users/"+id, 200, `{"enabled":false}`) },
		"deleted":   func(id string) { s.Expect(204, "DELETE", "/admin/v1/users/"+id, nil) },
		"unwilling": func(id string) { s.Expect(204, "DELETE", "/admin/v1/users/"+id+"/consents/web", nil) },
		"signed-out": func(string) {
			s.Expect(200, "POST", "/admin/v1/revocations", jsonObject{"session": jwtClaims(t, c.id)["sid"]})
		},
	} {
		id := text(s.create("users", jsonObject{"username": user, "password": phrase}), "id")
		c = walk(user)
		end(id)
		require.False(t, isActive(c.token), "%s: the user's token is active, or another user's token is not", user)
		require.True(t, isActive(alice.token), "%s: the user's token is active, or another user's token is not", user)
		edge.awaitReason(core.Revoked, core.Request{Token: c.token})
		expectTokenError(acme, user+": the ID-JAG", "invalid_grant", assertionForm(c.jag))
		expectTokenError(s.web(), user+": the ID token", "invalid_request", idJAGForm(c.id, "audience", acme.BaseURL))
		expectTokenError(s.web(), user+": the refresh token", "invalid_request", idJAGForm(c.refresh, "audience", acme.BaseURL))
	}
	for _, list := range []string{"roles", "groups"} { // of a further rule, which adds a scope
		s.create(list, jsonObject{"name": "writers"})
		s.create("cross-app-rules", jsonObject{
			"name": "by-" + list, "client_id": "web", "audience": acme.BaseURL, "audience_client_id": "editor",
			"resources": []string{chatAPI}, "scopes": []string{"write"}, list: []string{"writers"},
		})
		id := text(s.create("users", jsonObject{"username": list, "password": phrase, list: []string{"writers"}}), "id")
		c = walk(list)
		require.Equal(t, "read write", jwtClaims(t, c.token)["scope"], list)
		s.patch("users/"+id, 200, `{"`+list+`":[]}`)
		assert.False(t, isActive(c.token), list)
		expectTokenError(acme, list, "invalid_grant", assertionForm(c.jag))
	}
	for name, end := range map[string]func(){
		"the jti is stopped":      func() { s.Expect(200, "POST", "/admin/v1/stops", jsonObject{"root": jwtClaims(t, c.jag)["jti"]}) },
		"the ID-JAG is stopped":   func() { s.Expect(200, "POST", "/admin/v1/stops", jsonObject{"token": c.jag}) },
		"the ID token is revoked": func() { s.web().Expect(200, "POST", "/oauth2/revoke", newForm("token", c.id)) },
	} {
		c = walk("alice")
		s.Expect(200, "POST", "/admin/v1/revocations/preview", jsonObject{"token": c.id})
		end()
		assert.False(t, isActive(c.token), name)
		expectTokenError(acme, name, "invalid_grant", assertionForm(c.jag))
	}
	s.create("cross-app-rules", jsonObject{
		"name": "chat", "client_id": "web", "audience": chatServer, "resources": []string{chatAPI}, "all_users": true,
	})
	forOutsider := s.web().Await(200, "POST", "/oauth2/token", idJAGForm(alice.id)).Field("access_token")
	assert.Contains(t, s.Expect(400, "POST", "/admin/v1/stops", jsonObject{"token": forOutsider}).Body, "outside the cluster")
	checkIDJAGsOfAgents(s, s.forTenant("acme"), edge)
	for _, tenant := range []string{"acme", "globex"} {
		silent := s.create("gateways", jsonObject{"name": tenant, "tenants": []string{tenant}})
		s.As("Bearer "+text(silent, "credential")).Await(200, "GET", "/gateway/v1/revocations?since=0&instance=of-"+tenant, nil)
	}
	receipt := s.Expect(200, "GET", "/admin/v1/receipt?timeout=1ms", nil)
	assert.Contains(t, receipt.Body, "of-acme")
	assert.NotContains(t, receipt.Body, "of-globex")
	assert.True(t, isActive(alice.token), "the stop of an agent has ended the token of another client")
	acme.Expect(200, "POST", "/oauth2/token", assertionForm(alice.jag))
	s.Expect(200, "POST", "/admin/v1/revocations", jsonObject{"client_id": "web"})
	expectTokenError(acme, "the ID-JAG of a revoked client", "invalid_grant", assertionForm(alice.jag))
	assert.False(t, isActive(alice.token), "the token for the ID-JAG of a revoked client is active")
}

func TestANewTenantInheritsNothingFromADeletedOneOfItsName(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.turnOn("id_jag", "default")
	receiver := s.createMachine("editor", object{"grant_types": []oauth.GrantType{oauth.GrantJWTBearer}, "resources": []string{chatAPI}})
	acme := s.forTenant("acme")
	createAcme := func() *Client {
		grants := []oauth.GrantType{oauth.GrantPassword, oauth.GrantRefreshToken, oauth.GrantTokenExchange}
		s.create("tenants", object{"id": "acme", "grant_types": grants, "id_jag": true})
		client := object{"client_id": "web", "grant_types": grants, "skip_consent": true}
		secret := acme.expectJSON(201, "POST", "/admin/v1/clients", client, "Idempotency-Key", "the-same")
		acme.Await(201, "POST", "/admin/v1/users", object{"username": "ann", "password": phrase})
		acme.Await(201, "POST", "/admin/v1/cross-app-rules", object{
			"name": "home", "client_id": "web", "audience": s.issuer, "audience_client_id": "editor",
			"resources": []string{chatAPI}, "all_users": true,
		})
		return acme.AsClient("web", text(secret, "client_secret"))
	}
	createAcme()
	s.create("trusted-issuers", object{"name": "acme", "issuer": acme.BaseURL, "jwks_uri": acme.BaseURL + "/oauth2/jwks"})
	s.create("identity-providers", object{"name": "acme", "issuer": acme.BaseURL, "client_id": "web"})
	s.Await(202, "DELETE", "/admin/v1/tenants/acme?force=true", nil)
	eventually(t, func() bool { return s.Send("GET", "/admin/v1/tenants/acme", nil).Status == 404 },
		func() string { return "the tenant is not deleted" })

	web := createAcme()
	assert.Equal(t, false, s.Expect(200, "GET", "/admin/v1/identity-providers/acme", nil).JSON["enabled"])
	login := web.Await(200, "POST", "/oauth2/token",
		newForm("grant_type", "password", "username", "ann", "password", phrase, "scope", "openid"))
	redeem := func() Response {
		jag := web.Await(200, "POST", "/oauth2/token", idJAGForm(login.Field("id_token"), "audience", s.issuer))
		return receiver.Send("POST", "/oauth2/token", assertionForm(jag.Field("access_token")))
	}
	s.patch("trusted-issuers/acme", 200, `{}`)
	assert.Equal(t, "invalid_grant", redeem().Field("error"))
	s.patch("trusted-issuers/acme", 200, `{"enabled":true}`)
	eventually(t, func() bool { return redeem().Status == 200 }, func() string { return "the administrator cannot renew the trust" })
}

func TestIDJAGsAreOffUntilATenantTurnsThemOn(t *testing.T) {
	t.Parallel()
	s := newIDJAGProvider(t)
	receiver := idJAGReceiver{fixture: s.fixture, key: testproof.New(t)}
	editor := s.As(receiver.addClient("editor", nil))
	s.create("trusted-issuers", jsonObject{"issuer": corpIssuer, "jwks": json.RawMessage(receiver.key.JWKS(t, "k1"))})
	s.create("cross-app-rules", jsonObject{
		"name": "chat", "client_id": "web", "audience": chatServer, "resources": []string{chatAPI}, "all_users": true,
	})
	issue := idJAGForm(text(s.redeem(200, s.signInAs(s.Browser, "alice")), "id_token"))
	accept := assertionForm(receiver.sign(nil))
	s.web().Expect(200, "POST", "/oauth2/token", issue)
	editor.Expect(200, "POST", "/oauth2/token", accept)

	s.patch("tenants/default", 200, `{"id_jag":null}`)
	assert.Contains(t, s.web().Expect(400, "POST", "/oauth2/token", issue).Body, "turn on its setting id_jag")
	assert.Contains(t, editor.Expect(400, "POST", "/oauth2/token", accept).Body, "turn on its setting id_jag")
	assert.NotContains(t, s.getText("/.well-known/oauth-authorization-server"), "id-jag")
}
