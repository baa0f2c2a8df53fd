package api

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// openRegistration opens dynamic registration as the plan requires. Client assertions may name the
// token endpoint.
func (p *relyingParty) openRegistration(policy string) {
	p.t.Helper()
	p.Await(200, "PUT", "/admin/v1/registration-policy", policy)
}

const openPolicy = `{"open":true,"assertion_audience_token_endpoint":true,"grant_types":["authorization_code","refresh_token","implicit"]}`

// registerDynamically registers the relying party at the registration endpoint. A nil value omits a
// field.
func (p *relyingParty) registerDynamically(status int, change map[string]any) map[string]any {
	p.t.Helper()
	members := map[string]any{
		"grant_types": []string{"authorization_code"}, "response_types": []string{"code"}, "redirect_uris": []string{p.redirect},
		"token_endpoint_auth_method": "private_key_jwt", "contacts": []string{"certification@party.example"},
		"client_name": "party " + rand.Text(),
	}
	maps.Copy(members, change)
	maps.DeleteFunc(members, func(_ string, v any) bool { return v == nil })
	got := p.As("").Await(status, "POST", "/oauth2/register", apitest.ToJSON(members)).JSON
	if status == 201 {
		p.id = fmt.Sprint(got["client_id"])
		p.secret, _ = got["client_secret"].(string)
	}
	return got
}

// signAssertion signs a client assertion with kid ("": none) in its header.
func (p *relyingParty) signAssertion(key *testproof.Key, kid string, change map[string]any) string {
	p.t.Helper()
	header := map[string]any{"alg": key.Alg}
	if kid != "" {
		header["kid"] = kid
	}
	now := time.Now().Unix()
	return key.Sign(p.t, header, testproof.WithChanges(map[string]any{
		"iss": p.id, "sub": p.id, "aud": p.node.URL + "/oauth2/token", "jti": rand.Text(), "iat": now, "exp": now + 60,
	}, change))
}

// withAssertion adds a client assertion to a form.
func withAssertion(f url.Values, assertion string) url.Values {
	f.Set("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
	f.Set("client_assertion", assertion)
	return f
}

func (p *relyingParty) post(path string, status int, f url.Values) map[string]any {
	p.t.Helper()
	return p.As("").Await(status, "POST", path, f).JSON
}

// TestConformanceDynamic follows the Dynamic OP plan, which covers client registration.
func TestConformanceDynamic(t *testing.T) {
	t.Parallel()

	p := newRelyingParty(t)
	for _, m := range []struct {
		name string
		run  func(*relyingParty)
	}{
		{"registration is closed until it is opened", func(p *relyingParty) {
			text := `{"redirect_uris":["` + p.redirect + `"],"token_endpoint_auth_method":"none"}`
			p.As("").Await(401, "POST", "/oauth2/register", text)
			p.openRegistration(`{"open":false}`)
			p.As("").Await(401, "POST", "/oauth2/register", text)
			p.openRegistration(openPolicy)
			p.As("Bearer kri_x.y").Await(401, "POST", "/oauth2/register", text) // a presented token must be valid
			p.As("").Await(201, "POST", "/oauth2/register", text)
		}},
		{"oidcc-server: keys by value without kid, an assertion for the token endpoint", dynamicServer},
		{"oidcc-registration-jwks-uri, oidcc-refresh-token-rp-key-rotation", dynamicKeys},
		{"oidcc-registration-sector-uri, -sector-bad", dynamicSector},
		{"oidcc-registration-logo-uri, -policy-uri, -tos-uri: the login page names what the client published", dynamicLinks},
		{"the consent page says that nobody has checked the client", func(p *relyingParty) {
			const said = "This application has registered itself. Nobody here has checked it."
			p.registerDynamically(201, map[string]any{"token_endpoint_auth_method": "client_secret_basic", "client_name": "Keyraft login"})
			assert.Contains(p.t, p.openAuthorize(p.authParams("prompt", "consent")).Text, said)
			p.registerByAdmin(nil)
			page := p.openAuthorize(p.authParams("prompt", "consent"))
			assert.NotContains(p.t, page.Text, said, "a client of the operator's")
			assert.Contains(p.t, page.Text, "Party", "a client of the operator's")
		}},
		{"oidcc-redirect-uri-query-ok, -query-mismatch, -query-added, -regfrag", dynamicRedirects},
		{"oidcc-userinfo-rs256: a signed answer of userinfo", func(p *relyingParty) {
			key := testproof.New(p.t)
			p.registerDynamically(201, map[string]any{"jwks": json.RawMessage(key.JWKS(p.t, "k")), "userinfo_signed_response_alg": "RS256"})
			got := p.post("/oauth2/token", 200, withAssertion(p.codeForm(p.runFlow(p.authParams()).Get("code")), p.signAssertion(key, "k", nil)))
			status, text := statusAndBody(p.As("Bearer "+got["access_token"].(string)).Send("GET", "/oauth2/userinfo", nil))
			c := jwtClaims(p.t, text)
			assert.Equal(p.t, 200, status)
			assert.Equal(p.t, p.node.URL, c["iss"])
			assert.Equal(p.t, p.id, c["aud"])
			assert.NotNil(p.t, c["sub"])
		}},
		{"oidcc-request-uri-unsigned, -signed", dynamicRequestURI},
		{"oidcc-ensure-client-assertion-with-iss-aud-succeeds", func(p *relyingParty) {
			key := testproof.New(p.t)
			p.registerDynamically(201, map[string]any{"jwks": json.RawMessage(key.JWKS(p.t, "k"))})
			p.post("/oauth2/token", 200,
				withAssertion(p.codeForm(p.runFlow(p.authParams()).Get("code")), p.signAssertion(key, "k", map[string]any{"aud": p.node.URL})))
		}},
		{"oidcc-idtoken-unsigned: alg none is none of ours, and refused", func(p *relyingParty) {
			p.registerDynamically(400, map[string]any{"id_token_signed_response_alg": "none", "token_endpoint_auth_method": "client_secret_basic"})
		}},
		{"oidcc-server-rotate-keys: a new key is published before it signs", func(p *relyingParty) {
			kids := func() (all []string) {
				keys, _ := p.As("").Await(200, "GET", "/oauth2/jwks", nil).JSON["keys"].([]any)
				for _, k := range keys {
					all = append(all, fmt.Sprint(k.(map[string]any)["kid"]))
				}
				return all
			}
			old := kids()
			status, text := statusAndBody(p.Send("POST", "/admin/v1/keys/rotate", `{}`))
			now := kids()
			assert.Equal(p.t, 2, status/100, "%d %s: %v after %v", status, text, now, old)
			assert.True(p.t, slices.ContainsFunc(now, func(k string) bool { return !slices.Contains(old, k) }),
				"%d %s: %v after %v", status, text, now, old)
		}},
	} {
		t.Run(m.name, func(t *testing.T) {
			own := *p
			own.fixture = p.forTest(t)
			m.run(&own)
		})
	}
}

func dynamicServer(p *relyingParty) {
	for _, key := range []*testproof.Key{testproof.NewRSA(p.t, "RS256"), testproof.NewRSA(p.t, "PS256"), testproof.New(p.t)} {
		dynamicServerWith(p, key)
	}
}

func dynamicServerWith(p *relyingParty, key *testproof.Key) {
	var set struct {
		Keys []map[string]any `json:"keys"`
	}
	require.NoError(p.t, json.Unmarshal(key.JWKS(p.t, ""), &set))
	delete(set.Keys[0], "kid")
	delete(set.Keys[0], "alg") // like a general-purpose client key
	registration := p.registerDynamically(201, map[string]any{"jwks": set, "token_endpoint_auth_signing_alg": key.Alg})
	absentFields := missingFields(registration, "client_id", "registration_access_token", "registration_client_uri",
		"redirect_uris", "grant_types", "response_types", "contacts")
	assert.Empty(p.t, absentFields)
	q := p.authParams()
	tokenForm := withAssertion(p.codeForm(p.runFlow(q).Get("code")), p.signAssertion(key, "", nil))
	p.checkIDToken(p.post("/oauth2/token", 200, tokenForm)["id_token"], q)
}

func dynamicKeys(p *relyingParty) {
	first, second := testproof.NewRSA(p.t, "RS256"), testproof.NewRSA(p.t, "RS256")
	p.publish("/jwks", string(first.JWKS(p.t, "one")))
	p.registerDynamically(201, map[string]any{"jwks_uri": p.at.URL + "/jwks", "grant_types": []string{"authorization_code", "refresh_token"}})
	q := p.authParams("scope", "openid offline_access", "prompt", "consent")
	got := p.post("/oauth2/token", 200, withAssertion(p.codeForm(p.runFlow(q).Get("code")), p.signAssertion(first, "one", nil)))
	assert.Equal(p.t, 1, len(p.requestsTo("/jwks")))
	refresh := url.Values{"grant_type": {"refresh_token"}, "refresh_token": {fmt.Sprint(got["refresh_token"])}}
	p.publish("/jwks", string(second.JWKS(p.t, "two")))
	// The new key is not fetched during the cool-down. The plan waits; package verify tests this with a fake
	// clock.
	p.post("/oauth2/token", 401, withAssertion(maps.Clone(refresh), p.signAssertion(second, "two", nil)))
	assert.Equal(p.t, 1, len(p.requestsTo("/jwks")), "a stranger's kid makes the server fetch")
	p.post("/oauth2/token", 200, withAssertion(maps.Clone(refresh), p.signAssertion(first, "one", nil)))
	for uri, reason := range map[string]string{
		"http://127.0.0.1.evil.example/k": "another host", "http://0.0.0.0:0/": "plain HTTP",
		"https://0.0.0.0:0/k": "a refused address", "file:///etc/passwd": "not HTTP",
	} {
		got := p.registerDynamically(400, map[string]any{"jwks_uri": uri})
		assert.Equal(p.t, "invalid_client_metadata", got["error"], "%s (%s)", uri, reason)
	}
}

func dynamicSector(p *relyingParty) {
	p.publish("/redirect_uris.json", `["`+p.redirect+`","https://other.example/cb"]`)
	sector := map[string]any{
		"token_endpoint_auth_method": "client_secret_basic", "subject_type": "pairwise",
		"sector_identifier_uri": p.at.URL + "/redirect_uris.json",
	}
	p.registerDynamically(201, sector)
	public := *p
	public.registerDynamically(201, map[string]any{"token_endpoint_auth_method": "client_secret_basic"})
	a := p.requestTokens(200, p.codeForm(p.runFlow(p.authParams()).Get("code")))
	b := public.requestTokens(200, public.codeForm(public.runFlow(public.authParams()).Get("code")))
	assert.NotEqual(p.t, jwtClaims(p.t, b["id_token"])["sub"], jwtClaims(p.t, a["id_token"])["sub"], "a pairwise subject is the public one")
	for _, list := range []string{`["https://other.example/cb"]`, `{"redirect_uris":[]}`, `[]`, `no JSON`} {
		p.publish("/redirect_uris.json", list)
		assert.Equal(p.t, "invalid_client_metadata", p.registerDynamically(400, sector)["error"], "the list %s", list)
	}
	sector["sector_identifier_uri"] = "https://0.0.0.0:0/"
	assert.Equal(p.t, "invalid_client_metadata", p.registerDynamically(400, sector)["error"])
}

func dynamicLinks(p *relyingParty) {
	p.registerDynamically(201, map[string]any{
		"token_endpoint_auth_method": "client_secret_basic", "logo_uri": p.at.URL + "/logo.png",
		"policy_uri": p.at.URL + "/policy", "tos_uri": p.at.URL + "/tos",
	})
	page := p.openAuthorize(p.authParams("prompt", "login"))
	for _, path := range []string{"/policy", "/tos"} {
		assert.Contains(p.t, page.Text, `href="`+p.at.URL+path+`"`, "no link to %s", path)
	}
}

func dynamicRedirects(p *relyingParty) {
	plain := p.redirect
	p.redirect = plain + "?foo=bar"
	p.registerDynamically(201, map[string]any{"token_endpoint_auth_method": "client_secret_basic"})
	q := p.authParams()
	page := p.completeLogin(p.openAuthorize(q))
	require.NotNil(p.t, page.ExternalURL)
	require.Equal(p.t, "bar", page.ExternalURL.Query().Get("foo"))
	require.NotEmpty(p.t, page.ExternalURL.Query().Get("code"))
	p.requestTokens(200, p.codeForm(page.ExternalURL.Query().Get("code")))
	for _, uri := range []string{plain + "?foo=baz", plain + "?foo=bar&a=b", plain} {
		page := p.openAuthorize(p.authParams("redirect_uri", uri))
		assert.Nil(p.t, page.ExternalURL, uri)
		assert.Equal(p.t, 400, page.Status, uri)
	}
	p.redirect = plain
	metadata := object{"redirect_uris": []string{plain + "#foobar"}, "token_endpoint_auth_method": "client_secret_basic"}
	assert.Contains(p.t, []any{"invalid_redirect_uri", "invalid_client_metadata"}, p.registerDynamically(400, metadata)["error"])
}

func dynamicRequestURI(p *relyingParty) {
	path := "/requesturi/" + rand.Text()
	uri := p.at.URL + path
	p.registerDynamically(201, map[string]any{"token_endpoint_auth_method": "client_secret_basic", "request_uris": []string{uri}})
	q := p.authParams()
	p.publish(path, unsignedObject(p.t, q))
	outside := url.Values{
		"client_id": {p.id}, "response_type": {"code"}, "scope": {"openid"}, "request_uri": {uri},
		"redirect_uri": {p.redirect}, "state": {"outside"},
	}
	params, _ := p.authResponse(p.completeLogin(p.openAuthorize(outside)))
	assert.Equal(p.t, q.Get("state"), params.Get("state"), "the state is %v, and what is inside counts", params)
	c := jwtClaims(p.t, p.requestTokens(200, p.codeForm(params.Get("code")))["id_token"])
	assert.Equal(p.t, q.Get("nonce"), c["nonce"])
	outside.Set("request_uri", uri+"x")
	assert.Equal(p.t, "invalid_request_uri", p.authError(p.openAuthorize(outside)), "a URI that is not registered")
	assert.Zero(p.t, len(p.requestsTo(path+"x")))
	p.publish(path, "<html>")
	outside.Set("request_uri", uri)
	assert.Equal(p.t, "invalid_request_object", p.authError(p.openAuthorize(outside)), "no JWT at all")

	key := testproof.NewRSA(p.t, "PS256")
	p.registerDynamically(201, map[string]any{
		"jwks": json.RawMessage(key.JWKSWithoutAlg(p.t, "k")), "request_uris": []string{uri},
		"request_object_signing_alg": "PS256", "token_endpoint_auth_signing_alg": "PS256",
	})
	outside.Set("client_id", p.id)
	q = p.authParams()
	p.publish(path, unsignedObject(p.t, q))
	got := p.authError(p.openAuthorize(outside))
	assert.Equal(p.t, "invalid_request_object", got, "unsigned where the client signs")
	object := paramsToClaims(q)
	object["iss"], object["aud"] = p.id, p.node.URL
	p.publish(path, key.Sign(p.t, map[string]any{"alg": "PS256", "kid": "k"}, object))
	params, _ = p.authResponse(p.completeLogin(p.openAuthorize(outside)))
	p.post("/oauth2/token", 200, withAssertion(p.codeForm(params.Get("code")), p.signAssertion(key, "k", nil)))
	assert.Equal(p.t, http.MethodGet, p.requestsTo(path)[0].Method, "not by GET")
}
