package api

import (
	"crypto/rand"
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// idJAGReceiver is a node that trusts another server's ID-JAGs, with no setting beyond an ordinary trusted issuer.
type idJAGReceiver struct {
	*fixture
	key    *testproof.Key
	editor string // Authorization header of the client "editor"
}

const (
	corpIssuer     = "urn:corp"
	corpIssuerPath = "trusted-issuers/" + corpIssuer
)

// sign returns a valid ID-JAG with some claims changed. A nil value removes a claim.
func (s idJAGReceiver) sign(change jsonObject) string { return s.signAs(oauth.TypIDJAG, change) }

func (s idJAGReceiver) signAs(typ string, change jsonObject) string {
	now := time.Now().Unix()
	return s.key.Sign(s.t, jsonObject{"alg": "ES256", "kid": "k1", "typ": typ}, testproof.WithChanges(jsonObject{
		"iss": corpIssuer, "sub": "U1", "aud": s.issuer, "client_id": "editor", "jti": rand.Text(), "iat": now, "exp": now + 300,
		"resource": chatAPI, "scope": "read write",
	}, change))
}

// addClient registers a client for the JWT bearer grant and returns its Authorization header.
func (s idJAGReceiver) addClient(id string, more jsonObject) string {
	return apitest.BasicAuth(id, text(s.create("clients", testproof.WithChanges(jsonObject{
		"client_id": id, "scope": "openid offline_access read write delete keyraft:admin", "resources": []string{chatAPI, filesAPI},
		"grant_types": []oauth.GrantType{oauth.GrantJWTBearer, oauth.GrantTokenExchange, oauth.GrantRefreshToken},
	}, more)), "client_secret"))
}

// TestIDJAGAsReceiver checks which ID-JAGs are accepted, and that their tokens get nothing more.
func TestIDJAGAsReceiver(t *testing.T) {
	t.Parallel()
	s := idJAGReceiver{fixture: newFixture(t), key: testproof.New(t)}
	s.patch("tenants/default", 200, `{"settings":{"id_jag":true,"authorization_details_types":["channel"]}}`)
	s.editor = s.addClient("editor", jsonObject{"authorization_details_types": []string{"channel"}})
	s.create("trusted-issuers", jsonObject{
		"issuer": corpIssuer, "jwks": json.RawMessage(s.key.JWKS(t, "k1")), "audiences": []string{"keyraft"}, "token_exchange": true,
	})
	for _, step := range []struct {
		name string
		run  func(idJAGReceiver)
	}{
		{"tokens", checkTokensOfIDJAGs}, {"attacks", checkBadIDJAGs}, {"keys", checkBoundIDJAGs}, {"workloads", checkIDJAGIsNoWorkloadToken},
		{"revocations", checkRevokedIDJAGs}, {"users", checkIDJAGsOfUsers},
	} {
		t.Run(step.name, func(t *testing.T) { step.run(idJAGReceiver{s.forTest(t), s.key, s.editor}) })
	}
}

func checkTokensOfIDJAGs(s idJAGReceiver) {
	editor, jag := s.As(s.editor), s.sign(nil)
	for range 2 { // the draft lets a client present an ID-JAG again
		got := editor.Await(200, "POST", "/oauth2/token", assertionForm(jag)).JSON
		expectMembers(s.t, "response", got, jsonObject{"token_type": "Bearer", "scope": "read write", "resource": chatAPI, "refresh_token": nil})
		expectMembers(s.t, "token", jwtClaims(s.t, got["access_token"]),
			jsonObject{"sub": "U1", "aud": chatAPI, "exp": jwtClaims(s.t, jag)["exp"]})
	}

	both := jsonObject{"resource": []string{chatAPI, filesAPI}}
	news, sport := jsonObject{"type": "channel", "name": "news"}, jsonObject{"type": "channel", "name": "sport"}
	details := jsonObject{"authorization_details": []any{news, sport}}
	for name, c := range map[string]struct {
		form url.Values
		want jsonObject
	}{
		"aud as an array": {assertionForm(s.sign(jsonObject{"aud": []string{s.issuer}})), jsonObject{"aud": chatAPI}},
		"two resources":   {assertionForm(s.sign(both)), jsonObject{"aud": both["resource"]}},
		"one of two":      {assertionForm(s.sign(both), "resource", filesAPI), jsonObject{"aud": filesAPI}},
		"no resource":     {assertionForm(s.sign(jsonObject{"resource": nil})), jsonObject{"aud": s.issuer}},
		"less scope":      {assertionForm(jag, "scope", "read"), jsonObject{"scope": "read"}},
		"more scope":      {assertionForm(jag, "scope", "read delete"), jsonObject{"scope": "read"}},
		"no scope":        {assertionForm(s.sign(jsonObject{"scope": nil})), jsonObject{"scope": nil}},
		"our policy":      {assertionForm(s.sign(jsonObject{"scope": "openid offline_access keyraft:admin unknown read"})), jsonObject{"scope": "read"}},
		"details":         {assertionForm(s.sign(details)), details},
		"fewer details": {assertionForm(s.sign(details), "authorization_details", apitest.ToJSON([]any{news})),
			jsonObject{"authorization_details": []any{news}}},
		"an actor": {assertionForm(s.sign(jsonObject{"act": jsonObject{"sub": "web", "iss": ""}})),
			jsonObject{"act": jsonObject{"iss": corpIssuer, "sub": "web"}}},
		"the login elsewhere": {assertionForm(s.sign(jsonObject{"auth_time": 5, "amr": []string{"mfa"}})),
			jsonObject{"auth_time": nil, "amr": nil}},
		"a plain assertion": {assertionForm(s.signAs("JWT", details), "scope", "read"),
			jsonObject{"aud": s.issuer, "authorization_details": nil}},
	} {
		got := editor.Send("POST", "/oauth2/token", c.form)
		if got.Status != 200 {
			s.t.Errorf("%s: %s", name, got.Body)
			continue
		}
		expectMembers(s.t, name, jwtClaims(s.t, got.Field("access_token")), c.want)
	}

	token := editor.Expect(200, "POST", "/oauth2/token", assertionForm(s.sign(jsonObject{"sub": "U2"}))).Field("access_token")
	s.Expect(200, "POST", "/admin/v1/revocations", jsonObject{"subject": "U2"})
	expectMembers(s.t, "a revoked subject", editor.Expect(200, "POST", "/oauth2/introspect", newForm("token", token)).JSON,
		jsonObject{"active": false})
}

func checkBadIDJAGs(s idJAGReceiver) {
	editor, now := s.As(s.editor), time.Now().Unix()

	for name, change := range map[string]jsonObject{
		"another server": {"aud": chatServer}, "another tenant": {"aud": s.issuer + "/t/acme"},
		"two audiences":      {"aud": []string{s.issuer, chatServer}},
		"the token endpoint": {"aud": s.issuer + "/oauth2/token"}, "an audience for plain assertions": {"aud": "keyraft"},
		"another client": {"client_id": "web"}, "no client": {"client_id": nil}, "another issuer": {"iss": "urn:other"},
		"this issuer": {"iss": s.issuer},
		"no jti":      {"jti": nil}, "no iat": {"iat": nil}, "no exp": {"exp": nil}, "no sub": {"sub": nil},
		"a local user's sub": {"sub": s.userID("alice")},
		"expired":            {"iat": now - 301, "exp": now - 1}, "early": {"nbf": now + 3000}, "too long": {"exp": now + 7200},
		"no resources": {"resource": []string{}}, "a name as resource": {"resource": "chat"}, "a number as resource": {"resource": 1},
		"a bad actor": {"act": "web"}, "an unknown binding": {"cnf": jsonObject{"kid": "k"}},
	} {
		expectTokenError(editor, name, "invalid_grant", assertionForm(s.sign(change)))
	}

	forger := idJAGReceiver{fixture: s.fixture, key: testproof.New(s.t)}
	expectTokenError(editor, "another key", "invalid_grant", assertionForm(forger.sign(nil)))
	expectTokenError(editor, "another spelling of typ", "invalid_grant",
		assertionForm(s.signAs("application/OAUTH-ID-JAG+JWT", jsonObject{"client_id": "web"})))

	expectTokenError(editor, "a wider resource", "invalid_target", assertionForm(s.sign(nil), "resource", filesAPI))
	expectTokenError(editor, "a wider audience", "invalid_target", assertionForm(s.sign(nil), "audience", filesAPI))
	expectTokenError(editor, "a resource that the client lacks", "invalid_target",
		assertionForm(s.sign(jsonObject{"resource": "https://other.example"})))
	expectTokenError(editor, "a wider scope", "invalid_scope", assertionForm(s.sign(nil), "scope", "delete"))
	expectTokenError(editor, "a scope without a claim", "invalid_scope", assertionForm(s.sign(jsonObject{"scope": nil}), "scope", "read"))
	expectTokenError(editor, "wider details", "invalid_authorization_details",
		assertionForm(s.sign(nil), "authorization_details", `[{"type":"channel"}]`))
	expectTokenError(editor, "unknown details", "invalid_authorization_details",
		assertionForm(s.sign(jsonObject{"authorization_details": []any{jsonObject{"type": "payment"}}})))

	for _, kind := range []oauth.TokenType{oauth.TypeAccessToken, oauth.TypeIDToken, oauth.TypeJWT, oauth.TypeIDJAG} {
		expectTokenError(editor, string(kind), "invalid_request",
			newForm("grant_type", string(oauth.GrantTokenExchange), "subject_token", s.sign(nil), "subject_token_type", string(kind)))
	}

	s.patch(corpIssuerPath, 200, `{"clients":["web"]}`)
	expectTokenError(editor, "a client that the issuer is not trusted for", "invalid_grant", assertionForm(s.sign(nil)))
	s.patch(corpIssuerPath, 200, `{"clients":null}`)
}

func checkBoundIDJAGs(s idJAGReceiver) {
	key, editor, anybody := testproof.New(s.t), s.As(s.editor), s.As("")
	cnf := jsonObject{"jkt": key.Thumbprint}
	bound := assertionForm(s.sign(jsonObject{"cnf": cnf}))
	expectTokenError(editor, "no proof", "invalid_grant", bound)
	expectMembers(s.t, "another key", requestWithProof(editor, testproof.New(s.t), bound).JSON, jsonObject{"error": "invalid_grant"})
	expectMembers(s.t, "its key", jwtClaims(s.t, requestWithProof(editor, key, bound).Field("access_token")), jsonObject{"cnf": cnf})

	s.addClient("desktop", jsonObject{"token_endpoint_auth_method": "none", "scope": "read"})
	unbound := assertionForm(s.sign(jsonObject{"client_id": "desktop"}), "client_id", "desktop")
	expectTokenError(anybody, "a public client", "invalid_grant", unbound)
	bound = assertionForm(s.sign(jsonObject{"client_id": "desktop", "cnf": cnf}), "client_id", "desktop")
	expectMembers(s.t, "a public client with a key", requestWithProof(anybody, key, bound).JSON, jsonObject{"token_type": "DPoP"})
	s.patch(corpIssuerPath, 200, `{"clients":["desktop"]}`)
	anybody.Expect(200, "POST", "/oauth2/token", unbound)
	s.patch(corpIssuerPath, 200, `{"clients":null}`)
}

// checkIDJAGIsNoWorkloadToken checks that an ID-JAG never replaces client authentication, although the issuer's
// other JWTs do.
func checkIDJAGIsNoWorkloadToken(s idJAGReceiver) {
	s.patch(corpIssuerPath, 200, `{"client_id":"editor"}`)
	defer s.patch(corpIssuerPath, 200, `{"client_id":null}`)
	anybody := s.As("")
	anybody.Expect(200, "POST", "/oauth2/token", assertionForm(s.signAs("JWT", nil), "scope", "read"))
	expectTokenError(anybody, "no client", "invalid_grant", assertionForm(s.sign(nil)))
	expectTokenError(anybody, "no secret", "invalid_grant", assertionForm(s.sign(nil), "client_id", "editor"))
	expectTokenError(anybody, "as a client assertion", "invalid_client",
		assertionForm(s.sign(nil), "client_assertion", s.sign(nil), "client_assertion_type", oauth.ClientAssertionJWT))
}

// checkRevokedIDJAGs checks that a token stays linked to its ID-JAG, whose issuer is also a key manager here.
func checkRevokedIDJAGs(s idJAGReceiver) {
	editor, peer := s.As(s.editor), testpeer.NewIssuer(s.t, "corp", "corp_.+")
	s.create("key-managers", peer.KeyManager(jsonObject{"order": 1, "kind": "reference", "value": "corp_"}))
	at := s.Await(201, "POST", "/admin/v1/trusted-issuers",
		jsonObject{"issuer": peer.URL, "jwks": json.RawMessage(s.key.JWKS(s.t, "k1"))}).Header.Get("Location")

	redeem := func(subject string) (jag, token string) {
		jag = s.sign(jsonObject{"iss": peer.URL, "sub": subject})
		return jag, editor.Await(200, "POST", "/oauth2/token", assertionForm(jag)).Field("access_token")
	}
	expectActive := func(name, token string, want bool) {
		expectMembers(s.t, name, editor.Expect(200, "POST", "/oauth2/introspect", newForm("token", token)).JSON, jsonObject{"active": want})
	}

	_, kept := redeem("bystander")
	for _, tt := range []struct{ subject, path, body string }{
		{"s1", "revocations", `{"key_manager":"corp","subject":"s1"}`},
		{"s2", "revocations", `{"key_manager":"corp","token":"$token"}`},
		{"s3", "stops", `{"token":"$token"}`},
		{"s4", "stops", `{"user":"s4"}`},
	} {
		jag, token := redeem(tt.subject)
		s.Await(200, "POST", "/admin/v1/"+tt.path, strings.ReplaceAll(tt.body, "$token", jag))
		expectActive(tt.body, token, false)
		expectTokenError(editor, tt.body, "invalid_grant", assertionForm(jag))
	}

	expectActive("another subject", kept, true)
	s.Expect(204, "DELETE", at, nil)
	expectActive("a deleted issuer", kept, false)
}

// checkDocumentIDJAGs checks that a client by document gets an MCP server's scopes for an ID-JAG, but only if the
// trusted issuer lists the client.
func checkDocumentIDJAGs(t *testing.T, w *documentWorld) {
	s, id := idJAGReceiver{fixture: w.fixture, key: testproof.New(t)}, w.publish("/enterprise", `{}`)
	s.turnOn("id_jag", "default")
	w.create("apis", jsonObject{"name": "chat", "kind": "mcp", "audience": chatAPI, "scopes": []string{"chat.read"}, "subscription": "open"})
	w.create("trusted-issuers", jsonObject{"issuer": corpIssuer, "jwks": json.RawMessage(s.key.JWKS(t, "k1"))})
	claims := jsonObject{"client_id": id, "scope": "chat.read chat.unknown"}
	present := func(status int, assertion string, want jsonObject) Response {
		t.Helper()
		got := w.post(status, "token", id, "grant_type", string(oauth.GrantJWTBearer), "assertion", assertion)
		expectMembers(t, "response", got.JSON, want)
		return got
	}
	refused := jsonObject{"error": "unauthorized_client"}
	present(400, s.sign(claims), refused)
	w.patch(corpIssuerPath, 200, apitest.ToJSON(jsonObject{"clients": []string{id}}))
	present(400, s.signAs("JWT", claims), refused)
	present(400, s.sign(nil), jsonObject{"error": "invalid_grant"}) // it names another client
	w.Expect(404, "GET", urlClientPath(id), nil)

	for range 2 { // the first request stores the client
		w.expectActive(present(200, s.sign(claims), jsonObject{"scope": "chat.read", "resource": chatAPI}), true)
	}
	w.Await(200, "GET", urlClientPath(id), nil)
	present(400, s.sign(jsonObject{"client_id": id, "scope": "chat.read", "resource": nil}), jsonObject{"error": "invalid_scope"})
	w.patch(corpIssuerPath, 200, `{"clients":null}`)
	present(400, s.sign(claims), refused)
}

func checkIDJAGsOfUsers(s idJAGReceiver) {
	s.patch(corpIssuerPath, 200, `{"map_to_user":true,"one_time":true}`)
	s.create("roles", jsonObject{"name": "admin"})
	s.patchUser("alice", jsonObject{"roles": []string{"admin"}})
	editor, alice := s.As(s.editor), jsonObject{"sub": "alice"}
	jag, kept := s.sign(alice), s.sign(alice)
	got := editor.Expect(200, "POST", "/oauth2/token", assertionForm(jag)) // needs no consent
	expectMembers(s.t, "token", jwtClaims(s.t, got.Field("access_token")), jsonObject{"sub": s.userID("alice")})
	expectTokenError(editor, "a replay with one_time", "invalid_grant", assertionForm(jag))
	expectTokenError(editor, "a plain assertion without consent", "invalid_grant", assertionForm(s.signAs("JWT", alice), "scope", "read"))
	expectTokenError(editor, "the admin API without consent", "invalid_grant",
		assertionForm(s.sign(jsonObject{"sub": "alice", "scope": "keyraft:admin"})))
	stranger := s.As(s.addClient("stranger", jsonObject{"approved": false, "scope": "read"}))
	expectTokenError(stranger, "an unapproved client without consent", "invalid_grant",
		assertionForm(s.sign(jsonObject{"sub": "alice", "client_id": "stranger"})))
	s.Expect(200, "POST", "/admin/v1/revocations", jsonObject{"subject": "alice"})
	expectTokenError(editor, "an ID-JAG from before the user's revocation", "invalid_grant", assertionForm(kept))
}

// checkCrossAppRuleRoutes covers the endpoints for cross-app rules.
func (h *openAPISuite) checkCrossAppRuleRoutes() {
	const path, one = "cross-app-rules", "cross-app-rules/chat"
	h.checkAdmin("POST", "clients", jsonObject{"client_id": "editor"}, 201)
	rule := jsonObject{
		"name": "chat", "client_id": "editor", "audience": chatServer, "resources": []string{chatAPI},
		"scopes": []string{"read"}, "all_users": true,
	}
	h.checkAdmin("POST", path, rule, 201)
	h.checkAdmin("POST", path, rule, 409)
	h.checkAdmin("POST", path, jsonObject{"name": "empty"}, 400)
	h.checkAdmin("GET", path+"?limit=1", nil, 200)
	h.checkAdmin("GET", path+"?limit=x", nil, 400)
	tag := h.checkAdmin("GET", one, nil, 200).Header.Get("ETag")
	h.checkAdmin("PUT", one, rule, 200, "If-Match", tag)
	h.checkAdmin("PUT", one, rule, 412, "If-Match", tag)
	h.checkAdmin("PATCH", one, jsonObject{"include_email": true}, 200)
	h.checkAdmin("PATCH", one, jsonObject{"colour": "red"}, 400)
	h.checkAdmin("DELETE", one, nil, 204)
	h.checkAdmin("DELETE", one, nil, 404)
	h.checkAdmin("GET", one, nil, 404)
	h.checkAdmin("DELETE", "clients/editor", nil, 204)
}
