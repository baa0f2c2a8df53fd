package api

import (
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/url"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

const mcp = "https://mcp.example.com/mcp"

// createMachine registers a client for the client credentials grant and returns a Client that sends its
// credentials.
func (s *fixture) createMachine(id string, members map[string]any) *Client {
	s.t.Helper()
	body := map[string]any{"client_id": id}
	maps.Copy(body, members)
	return s.AsClient(id, text(s.create("clients", body), "client_secret"))
}

// askAudience runs the client credentials grant with more parameters. It returns the token's aud, or the
// OAuth error.
func (c *Client) askAudience(pairs ...string) string {
	c.t.Helper()
	r := apitest.RetryUnavailable(200, func() Response {
		return c.Send("POST", "/oauth2/token", newForm(append([]string{"grant_type", "client_credentials"}, pairs...)...))
	})
	if r.Status != 200 {
		return r.Field("error")
	}
	return audienceOf(c.t, r.JSON)
}

func (c *Client) expectAudience(want string, pairs ...string) {
	c.t.Helper()
	assert.Equal(c.t, want, c.askAudience(pairs...), "%v", pairs)
}

func audienceOf(t *testing.T, answer map[string]any) string {
	t.Helper()
	aud := jwtClaims(t, answer["access_token"])["aud"]
	if one, ok := aud.(string); ok {
		return one
	}
	return apitest.ToJSON(aud)
}

func headerTyp(t *testing.T, jwt any) string {
	t.Helper()
	encoded, _, _ := strings.Cut(jwt.(string), ".")
	raw, _ := base64.RawURLEncoding.DecodeString(encoded)
	var header struct{ Typ string }
	require.NoError(t, json.Unmarshal(raw, &header))
	return header.Typ
}

// authorizeAlice runs an authorization request in a new browser, and allows it if asked. It returns the
// parameters of the callback and the text of the consent page.
func (s *fixture) authorizeAlice(pairs ...string) (params url.Values, consent string) {
	s.t.Helper()
	b := s.newBrowser()
	p := b.Open(s.t, authorizePath(pairs...))
	if !isRedirect(p) {
		p = b.SubmitForm(s.t, p, "username", "alice", "password", phrase)
	}
	if !isRedirect(p) {
		consent = p.Text
		p = b.SubmitForm(s.t, p, "decision", "allow")
	}
	return callbackParams(s.t, p), consent
}

// redeemAs redeems the code in params as a public client.
func (s *fixture) redeemAs(status int, client string, params url.Values, more ...string) map[string]any {
	s.t.Helper()
	form := newForm(append([]string{
		"grant_type", "authorization_code", "client_id", client, "code", params.Get("code"), "redirect_uri", callback, "code_verifier", verifier,
	}, more...)...)
	return s.As("").Await(status, "POST", "/oauth2/token", form).JSON
}

func TestTheAudienceOfAnAPIIsAResource(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.expectJSON(200, "PUT", "/admin/v1/registration-policy", map[string]any{"open": true})
	id := s.As("").Await(201, "POST", "/oauth2/register", map[string]any{
		"redirect_uris": []string{callback}, "token_endpoint_auth_method": "none", "grant_types": []string{"authorization_code", "refresh_token"},
		"default_audience": mcp, "access_token_typ": "JWT", "id_token_claims": []string{"email"},
	}).Field("client_id")
	c := s.expectJSON(200, "GET", "/admin/v1/clients/"+id, nil)
	assert.Nil(t, c["default_audience"], "a client has set for itself what only administrators may set")
	assert.Nil(t, c["access_token_typ"], "a client has set for itself what only administrators may set")
	assert.Nil(t, c["id_token_claims"], "a client has set for itself what only administrators may set")
	p := s.Open(t, authorizePath("client_id", id, "resource", mcp))
	assert.Contains(t, p.Text, "invalid_target", "before the API is registered")
	s.create("apis", map[string]any{"name": "mcp", "subscription": "open", "audience": mcp})

	params, _ := s.authorizeAlice("client_id", id)
	refusal := s.redeemAs(400, id, params, "resource", mcp)
	assert.Equal(t, "invalid_target", refusal["error"], "an API that the consent page did not show")
	params, consent := s.authorizeAlice("client_id", id, "resource", mcp)
	got := s.redeemAs(200, id, params, "resource", mcp)
	assert.Equal(t, mcp, audienceOf(t, got))
	assert.Contains(t, consent, mcp)

	refresh := newForm("grant_type", "refresh_token", "client_id", id, "refresh_token", text(got, "refresh_token"))
	for _, closed := range []string{
		`{"enabled":false}`, `{"subscription":"approval"}`, `{"subscription":"self_service"}`, `{"audience":"https://moved.example"}`,
	} {
		s.expectJSON(200, "PATCH", "/admin/v1/apis/mcp", closed)
		refusal := s.As("").Await(400, "POST", "/oauth2/token", refresh)
		assert.Equal(t, "invalid_target", refusal.Field("error"), "a refresh after %s: %s", closed, refusal.Body)
		s.expectJSON(200, "PUT", "/admin/v1/apis/mcp", map[string]any{"audience": mcp, "subscription": "open", "enabled": true})
	}
	again := s.As("").Await(200, "POST", "/oauth2/token", refresh).JSON
	assert.Equal(t, mcp, audienceOf(t, again), "a refresh: %v", again)
	machine := s.createMachine("machine", nil)
	machine.expectAudience(mcp, "resource", mcp)
	s.expectJSON(204, "DELETE", "/admin/v1/apis/mcp", nil)
	machine.expectAudience("invalid_target", "resource", mcp)

	s.create("tenants", map[string]any{"id": "acme"})
	s.forTenant("acme").expectJSON(201, "POST", "/admin/v1/apis", map[string]any{"name": "mcp", "subscription": "open", "audience": mcp})
	machine.expectAudience("invalid_target", "resource", mcp)
}

func TestAnAPIMustAdmitTheClientAtEachStepOfALogin(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", object{"name": "mcp", "audience": mcp})
	s.create("apis", object{"name": "open", "subscription": "open", "audience": "https://open.example"})
	s.expectJSON(200, "PATCH", "/admin/v1/clients/web", object{"resources": []string{mcp}})

	params, _ := s.authorizeAlice("resource", mcp)
	assert.Equal(t, "invalid_target", params.Get("error"), "its resources do not replace a subscription")
	params, _ = s.authorizeAlice()
	s.webToken(400, "grant_type", "authorization_code", "code", params.Get("code"), "redirect_uri", callback,
		"code_verifier", verifier, "resource", mcp)

	subscription := s.subscribe("mcp", object{"client_id": "web"})
	b := s.newBrowser()
	p := b.SubmitForm(t, b.Open(t, authorizePath("resource", mcp)+"&resource=https://open.example"), "username", "alice", "password", phrase)
	got := s.redeem(200, callbackParams(t, b.SubmitForm(t, p, "decision", "allow")).Get("code"))
	assert.Equal(t, apitest.ToJSON([]string{mcp, "https://open.example"}), audienceOf(t, got))

	s.Await(204, "DELETE", subscription, nil)
	s.webToken(400, "grant_type", "refresh_token", "refresh_token", text(got, "refresh_token"), "resource", mcp)
	aud := audienceOf(t, s.webToken(200, "grant_type", "refresh_token", "refresh_token", text(got, "refresh_token")))
	assert.Equal(t, "https://open.example", aud, "a refresh without the subscription")
}

func TestADeveloperCannotListHerWayIntoAnAPI(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", object{"name": "mcp", "subscription": "open", "audience": mcp})
	dev := s.createDeveloper()
	listing := keyRequest("resident", "PRODUCTION")
	listing["additional_properties"] = object{"resources": []string{mcp}}
	app := dev.createApp("Shop")
	client := s.As(keyAuth(dev.expectJSON(201, "POST", app+"/keys", listing)))
	s.expectJSON(200, "PATCH", "/admin/v1/apis/mcp", object{"subscription": "approval"})
	client.expectAudience("invalid_target", "resource", mcp)
	listing["key_type"] = "SANDBOX"
	dev.expectJSON(400, "POST", app+"/keys", listing)
	dev.expectJSON(400, "PATCH", app, object{"default_audience": mcp})

	// Another tenant chooses the settings of the application that it shares.
	s.create("tenants", object{"id": "acme"})
	acme := s.forTenant("acme")
	shared := acme.createApp("Shared", object{"tenants": []string{"default"}, "default_audience": mcp})
	key := acme.expectJSON(201, "POST", shared+"/keys", keyRequest("resident", "PRODUCTION"))
	acme.expectJSON(200, "PATCH", "/admin/v1/clients/"+text(key, "consumer_key"), object{"default_audience": mcp})
	s.expectJSON(200, "POST", shared+"/accept", nil)
	guest := s.As(keyAuth(key))
	guest.expectAudience(s.issuer)
	guest.expectAudience("invalid_target", "resource", mcp)
	s.subscribe("mcp", object{"application": path.Base(shared)})
	guest.expectAudience(mcp, "resource", mcp)
}

func TestURLsCompareByRFC3986(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	const api = "https://api.example"
	b.create("apis", map[string]any{"name": "orders", "audience": api, "subscription": "open"})
	const exchange = "urn:ietf:params:oauth:grant-type:token-exchange"
	client := b.createMachine("app", map[string]any{"resources": []string{api, "rabbitmq"}})
	server := b.createMachine("server", map[string]any{
		"resources": []string{api}, "introspection": "audience", "grant_types": []string{exchange}, "token_exchange_subjects": []string{api},
	})
	const resource = "HTTPS://API.example:443/"
	got := client.Await(200, "POST", "/oauth2/token", newForm("grant_type", "client_credentials", "resource", resource)).JSON
	token := text(got, "access_token")
	assert.Equal(t, resource, audienceOf(t, got))
	b.awaitReason("", core.Request{Token: token, API: "orders"})
	b.checkDecision(resource, core.Request{Token: token, API: "orders"}, "")
	seen := server.Await(200, "POST", "/oauth2/introspect", newForm("token", token)).JSON
	assert.Equal(t, resource, seen["aud"], "introspection of a token for %s", resource)
	server.Await(200, "POST", "/oauth2/token",
		newForm("grant_type", exchange, "subject_token", token, "subject_token_type", "urn:ietf:params:oauth:token-type:access_token", "resource", api))
	client.expectAudience("invalid_target", "resource", api+"/v1")

	b.expectJSON(200, "PATCH", "/admin/v1/clients/web", map[string]any{"resources": []string{api}})
	params, _ := b.authorizeAlice("resource", api)
	got = b.webToken(200, "grant_type", "authorization_code",
		"code", params.Get("code"), "redirect_uri", callback, "code_verifier", verifier, "resource", api+"/")
	_, consent := b.authorizeAlice("resource", api+"/")
	assert.Empty(t, consent)
	assert.Equal(t, api+"/", audienceOf(t, got))

	client.expectAudience("rabbitmq", "audience", "rabbitmq")
	refusal := client.Expect(400, "POST", "/oauth2/token", "grant_type=client_credentials&resource=rabbitmq")
	assert.Contains(t, refusal.Field("error_description"), "audience=rabbitmq", "a name as resource: %s", refusal.Body)
}

func TestDefaultAudience(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	dev := s.createDeveloper()
	app := dev.createApp("Orders")
	key := dev.expectJSON(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	client, at := s.As(keyAuth(key)), "/admin/v1/clients/"+text(key, "consumer_key")
	client.expectAudience(s.issuer)

	s.expectJSON(200, "PATCH", "/admin/v1/tenants/default", map[string]any{"default_audience": "of-tenant"})
	client.expectAudience("of-tenant")
	client.expectAudience("of-tenant", "audience", "of-tenant")
	s.createDeveloper().createApp("Still possible") // a token with a keyraft: scope stays a token for this server

	dev.expectJSON(400, "PATCH", app, map[string]any{"default_audience": "of-application"})
	s.create("apis", map[string]any{"name": "orders", "subscription": "open", "audience": "of-application"})
	dev.expectJSON(200, "PATCH", app, map[string]any{"default_audience": "of-application"})
	client.expectAudience("of-application")

	s.expectJSON(200, "PATCH", at, map[string]any{"default_audience": "of-client"})
	dev.expectJSON(200, "PUT", app+"/keys/"+text(key, "id"), keyRequest("resident", "PRODUCTION"))
	client.expectAudience("of-client")
	client.expectAudience("of-application", "audience", "of-application")
	client.expectAudience(s.issuer, "resource", s.issuer)

	s.expectJSON(200, "PATCH", at, map[string]any{"default_audience": nil})
	s.expectJSON(200, "PATCH", "/admin/v1/apis/orders",
		map[string]any{"audience": []string{"of-application", "of-tenant"}, "subscription": "approval"})
	client.expectAudience("invalid_target")
	dev.expectJSON(200, "PATCH", app, map[string]any{"default_audience": nil})
	client.expectAudience(s.issuer) // the tenant's default does not bypass the API's rule

	for _, path := range []string{at, app, "/admin/v1/tenants/default"} {
		refusal := s.expectJSON(400, "PATCH", path, map[string]any{"default_audience": "two words"})
		assert.Equal(t, "default_audience", refusal["field"], path)
	}
}

// A developer's choice of a default audience must not reach an API without the user's knowledge.
func TestTheConsentPageShowsTheDefaultAudienceOfAnUnapprovedApplication(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", map[string]any{"name": "mcp", "subscription": "open", "audience": mcp})
	dev := s.createDeveloper()
	at, key := createDeveloperKey(dev, map[string]any{
		"redirect_uris": []string{callback}, "additional_properties": map[string]any{"bypassClientCredentials": true},
	})
	app, _, _ := strings.Cut(at, "/keys/")
	id := text(key, "consumer_key")
	before, _ := s.authorizeAlice("client_id", id)
	dev.expectJSON(200, "PATCH", app, map[string]any{"default_audience": mcp})
	s.redeemAs(400, id, before)
	params, consent := s.authorizeAlice("client_id", id)
	aud := audienceOf(t, s.redeemAs(200, id, params))
	assert.Equal(t, mcp, aud)
	assert.Contains(t, consent, mcp)
}

func TestClaimsInIDTokens(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("groups", map[string]any{"name": "staff"})
	s.patchUser("alice", map[string]any{"email": "alice@example.com", "groups": []string{"staff"}})
	s.expectJSON(400, "PATCH", "/admin/v1/clients/web", map[string]any{"id_token_claims": []string{"client_id"}})
	params, _ := s.authorizeAlice()
	got := s.redeem(200, params.Get("code"))

	s.expectJSON(200, "PATCH", "/admin/v1/clients/web", map[string]any{"id_token_claims": []string{"name", "email", "groups", "unknown"}})
	claims := jwtClaims(t, s.webToken(200, "grant_type", "refresh_token", "refresh_token", text(got, "refresh_token"))["id_token"])
	assert.Equal(t, "Alice", claims["name"], "the user has consented only to the scope profile")
	assert.Nil(t, claims["email"], "the user has consented only to the scope profile")
	assert.Nil(t, claims["groups"], "the user has consented only to the scope profile")
	params, consent := s.authorizeAlice()
	claims = jwtClaims(t, s.redeem(200, params.Get("code"))["id_token"])
	assert.NotEmpty(t, consent)
	assert.Equal(t, "alice@example.com", claims["email"])
	assert.Equal(t, false, claims["email_verified"])
	assert.Equal(t, `["staff"]`, apitest.ToJSON(claims["groups"]))
}

func TestAccessTokenTyp(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for name, typ := range map[string]string{"spring": "JWT", "strict": "at+jwt", "any": ""} {
		api := s.create("apis", map[string]any{"name": name, "subscription": "open", "audience": name, "access_token_typ": typ})
		assert.Equal(t, typ == "JWT", strings.Contains(apitest.ToJSON(api["warnings"]), "ID tokens"), "the warnings of %v", api)
	}
	usual, plain := s.createMachine("usual", nil), s.createMachine("plain", map[string]any{"access_token_typ": "JWT"})
	c := s.expectJSON(200, "GET", "/admin/v1/clients/plain", nil)
	assert.Contains(t, apitest.ToJSON(c["warnings"]), "ID tokens", "no warning")
	for _, c := range []struct {
		client     *Client
		more, want string
	}{
		{usual, "", "at+jwt"}, {usual, "&audience=any", "at+jwt"}, {usual, "&audience=spring", "JWT"},
		{usual, "&audience=any&audience=spring", "JWT"}, {usual, "&audience=strict&audience=spring", "at+jwt"},
		{plain, "", "JWT"}, {plain, "&audience=any", "JWT"}, {plain, "&audience=strict", "at+jwt"},
	} {
		got := headerTyp(t, c.client.Await(200, "POST", "/oauth2/token", "grant_type=client_credentials"+c.more).JSON["access_token"])
		assert.Equal(t, c.want, got, c.more)
	}
	for _, path := range []string{"/admin/v1/clients/plain", "/admin/v1/apis/any"} {
		refusal := s.expectJSON(400, "PATCH", path, map[string]any{"access_token_typ": "logout+jwt"})
		assert.Equal(t, "access_token_typ", refusal["field"], path)
	}
}

// With the typ JWT and the client's ID as audience, an access token has the header and aud of an ID token.
func TestAPlainAccessTokenAndAnIDTokenStayApart(t *testing.T) {
	t.Parallel()

	b := newGatewayFixture(t)
	const exchange = "urn:ietf:params:oauth:grant-type:token-exchange"
	b.create("apis", map[string]any{"name": "web", "subscription": "open", "audience": "web"})
	b.expectJSON(200, "PATCH", "/admin/v1/clients/web", map[string]any{
		"access_token_typ": "JWT", "default_audience": "web", "userinfo_signed_response_alg": "RS256",
		"grant_types": []string{"authorization_code", exchange},
	})
	for _, name := range []string{"token_use", "client_id", "jti"} {
		b.expectJSON(400, "PATCH", "/admin/v1/users/"+text(b.getUser("alice"), "id"), map[string]any{"claims": map[string]any{name: "access"}})
	}

	params, _ := b.authorizeAlice()
	got := b.redeem(200, params.Get("code"))
	access, id := text(got, "access_token"), text(got, "id_token")
	require.Equal(t, headerTyp(t, id), headerTyp(t, access), "the tokens do not look alike")
	require.Equal(t, jwtClaims(t, id)["aud"], jwtClaims(t, access)["aud"], "the tokens do not look alike")

	web := b.AsClient("web", b.secret)
	isActive := func(token string) bool {
		return web.Await(200, "POST", "/oauth2/introspect", newForm("token", token)).JSON["active"] == true
	}
	exchangeAs := func(status int, token, kind string) {
		t.Helper()
		b.webToken(status, "grant_type", exchange, "subject_token", token, "subject_token_type", "urn:ietf:params:oauth:token-type:"+kind)
	}

	b.awaitReason("", core.Request{Token: access, API: "web"})
	userinfo := b.As("Bearer "+access).Await(200, "GET", "/oauth2/userinfo", nil).Body
	for _, other := range []string{id, userinfo} {
		b.awaitReason(core.WrongType, core.Request{Token: other, API: "web"})
		b.As("Bearer "+other).Expect(401, "GET", "/oauth2/userinfo", nil)
		exchangeAs(400, other, "access_token")
		if isActive(other) {
			t.Errorf("active: %v", jwtClaims(t, other))
		}
	}

	exchangeAs(200, access, "access_token")
	exchangeAs(200, id, "id_token")
	exchangeAs(400, access, "id_token")
	assert.True(t, isActive(access), "the access token is not active")

	web.Await(200, "POST", "/oauth2/revoke", newForm("token", access))
	b.awaitReason(core.Revoked, core.Request{Token: access, API: "web"})
}

// An API that was registered at one node is known at once at every node.
func TestANewAPIIsKnownAtEveryNode(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t)
	secret := nodes[0].Await(201, "POST", "/admin/v1/clients", map[string]any{"client_id": "app"}).Field("client_secret")
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		nodes[0].Await(201, "POST", "/admin/v1/apis", map[string]any{"name": name, "subscription": "open", "audience": name})
		for _, node := range nodes[1:] {
			node.AsClient("app", secret).expectAudience(name, "audience", name)
		}
	}
}

func TestADevelopersAudienceDoesNotOutliveItsOpenAPI(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", object{"name": "mcp", "subscription": "open", "audience": mcp})
	ofAdministrator := s.createMachine("of-an-administrator", object{"resources": []string{mcp}})
	dev := s.createDeveloper()
	app := dev.createApp("Shop")
	dev.Expect(200, "PUT", app, object{"name": "Shop", "default_audience": mcp})
	key := dev.Expect(201, "POST", app+"/keys", object{
		"key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}, "additional_properties": object{"resources": []string{mcp}},
	})
	id := key.Field("consumer_key")
	ofDeveloper := s.AsClient(id, key.Field("consumer_secret"))
	ofDeveloper.expectAudience(mcp)

	// An administrator's other changes do not make the audience his choice.
	s.patch("clients/"+id, 200, `{"approved":true,"resources":["`+mcp+`","urn:ledger"]}`)
	s.Expect(200, "PUT", app, object{"name": "Store", "default_audience": mcp})
	s.Expect(204, "DELETE", "/admin/v1/apis/mcp", nil)
	ofDeveloper.expectAudience(s.BaseURL)
	ofDeveloper.expectAudience("invalid_target", "resource", mcp)
	ofDeveloper.expectAudience("urn:ledger", "resource", "urn:ledger")
	ofAdministrator.expectAudience(mcp, "resource", mcp)

	s.Expect(200, "PUT", app, object{"name": "Store", "default_audience": "kafka"})
	dev.Expect(200, "PUT", app, object{"name": "Shop", "default_audience": "kafka"})
	ofDeveloper.expectAudience("kafka")

	s.patch("clients/"+id, 200, `{"introspection":"audience","extra_audiences":["`+mcp+`"]}`)
	ofDeveloper.expectAudience("kafka")
	s.patch("clients/of-an-administrator", 200, `{"resources":["`+mcp+`","urn:ledger"]}`)
	for audience, isVisible := range map[string]bool{mcp: false, "urn:ledger": true} {
		issued := ofAdministrator.Expect(200, "POST", "/oauth2/token", newForm("grant_type", "client_credentials", "resource", audience))
		answer := ofDeveloper.Expect(200, "POST", "/oauth2/introspect", newForm("token", issued.Field("access_token")))
		assert.Equal(t, isVisible, answer.JSON["active"], audience)
	}
}
