package api

import (
	"encoding/base64"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
)

// pathName returns a name that is a URL as the admin API takes it in a path.
func pathName(name string) string { return "~" + base64.RawURLEncoding.EncodeToString([]byte(name)) }

func samlGrantForm(xml string) url.Values {
	assertion := base64.StdEncoding.EncodeToString([]byte(xml))
	return newForm("grant_type", string(oauth.GrantSAML2Bearer), "assertion", assertion, "scope", "openid")
}

// samlApplications is a tenant whose users sign in to a wiki and a shop by SAML. Each has a client of its name.
type samlApplications struct {
	*fixture
	wiki, shop *testsaml.Server
	clients    map[string]*Client
}

func newSAMLApplications(t *testing.T) *samlApplications {
	s := &samlApplications{fixture: newFixture(t), clients: map[string]*Client{}}
	s.wiki, s.shop = testsaml.New(t, "https://wiki.example"), testsaml.New(t, "https://shop.example")
	var rules []object
	for id, x := range map[string]*testsaml.Server{"wiki": s.wiki, "shop": s.shop} {
		s.create("service-providers", object{"entity_id": x.ID, "metadata": x.MetadataAsSP(t, false), "name_format": "transient"})
		s.clients[id] = s.AsClient(id, text(s.create("clients", object{
			"client_id": id, "grant_types": []oauth.GrantType{oauth.GrantSAML2Bearer}, "scope": "openid", "skip_consent": true,
		}), "client_secret"))
		rules = append(rules, object{"client_id": id, "bound_claims": object{"aud": []string{x.ID}}})
	}
	s.create("trusted-issuers", object{
		"issuer": s.issuer + saml.MetadataPath, "kind": "saml", "audiences": []string{s.wiki.ID, s.shop.ID}, "client_mapping": rules,
	})
	return s
}

// responseFor returns the response that x gets for alice, who signs in if she has to.
func (s *samlApplications) responseFor(x *testsaml.Server) string {
	page := s.Open(s.t, x.LoginURL(s.t))
	if asksPassword(page) {
		page = s.signIn(page)
	}
	return responseIn(s.t, page)
}

func (s *samlApplications) exchange(status int, client, xml string) Response {
	s.t.Helper()
	return s.clients[client].Await(status, "POST", "/oauth2/token", samlGrantForm(xml))
}

func (s *samlApplications) expectRefusal(client, xml, reason string) {
	s.t.Helper()
	assert.Contains(s.t, s.exchange(400, client, xml).Field("error_description"), reason)
}

func TestOwnAssertionIsOnlyForItsApplicationsClient(t *testing.T) {
	t.Parallel()
	s := newSAMLApplications(t)
	response := s.responseFor(s.wiki)
	s.expectRefusal("shop", response, "another client's application")
	for _, id := range []string{"", "wiki"} {
		form := samlGrantForm(response)
		form.Set("client_id", id)
		s.As("").Await(401, "POST", "/oauth2/token", form)
	}
	s.expectRefusal("shop", strings.ReplaceAll(response, ">"+s.wiki.ID+"<", ">"+s.shop.ID+"<"), "changed after")
	assertion := regexp.MustCompile(`<saml:Assertion .*</saml:Assertion>`).FindString(response) // as WSO2's agent sends it
	login := idTokenClaims(t, s.exchange(200, "wiki", assertion).JSON)
	assert.Equal(t, s.Await(200, "GET", "/admin/v1/users?username=alice", nil).JSON["items"].([]any)[0].(map[string]any)["id"], login["sub"])
	assert.Equal(t, []any{"pwd"}, login["amr"])
	s.expectRefusal("wiki", response, "used before")
	s.exchange(200, "shop", s.responseFor(s.shop))

	record := "trusted-issuers/" + pathName(s.issuer+saml.MetadataPath)
	assert.NotContains(t, s.Await(200, "POST", "/admin/v1/"+record+"/check", nil).Body, `"ok":false`)
	s.patch(record, 200, apitest.ToJSON(object{"audiences": []string{s.wiki.ID}, "client_mapping": nil, "clients": []string{"wiki"}}))
	s.expectRefusal("wiki", s.responseFor(s.shop), "audiences")
	s.patch(record, 200, `{"clients":null}`)
	s.expectRefusal("wiki", s.responseFor(s.wiki), "has no client here")
	assert.Contains(t, s.Await(200, "POST", "/admin/v1/"+record+"/check", nil).Body, "belong to no client")
}

func TestOwnAssertionEndsWithItsKeyAndRole(t *testing.T) {
	t.Parallel()
	s := newSAMLApplications(t)
	response := s.responseFor(s.shop)
	s.create("roles", object{"name": "buyer"})
	s.patch("service-providers/"+pathName(s.shop.ID), 200, `{"roles":["buyer"]}`)
	s.expectRefusal("shop", response, "limited to fewer roles")
	s.patchUser("alice", object{"roles": []string{"buyer"}})
	response = s.responseFor(s.shop)
	s.patchUser("alice", object{"roles": []string{}})
	s.expectRefusal("shop", response, "may no longer use")

	stranger := testsaml.New(t, s.issuer+saml.MetadataPath)
	s.patch("trusted-issuers/"+pathName(stranger.ID), 200, apitest.ToJSON(object{"metadata": stranger.MetadataAsIDP(t), "map_to_user": true}))
	g := stranger.NewGrant(s.issuer, "")
	g.Audience = s.wiki.ID
	g.Subject.Value = "alice"
	forged, err := stranger.SignAssertion(g)
	require.NoError(t, err)
	s.expectRefusal("wiki", string(forged), "current SAML key")

	first, second := s.responseFor(s.wiki), s.responseFor(s.wiki)
	s.expectCLI(0, "operator", "key", "rotate", "saml")
	s.exchange(200, "wiki", first)
	s.expectCLI(0, "operator", "key", "rotate", "saml", "--emergency", "--yes")
	s.expectRefusal("wiki", second, "current SAML key")
	s.exchange(200, "wiki", s.responseFor(s.wiki))
}

func TestTokenForOwnAssertionEndsWithTheAdmittingRole(t *testing.T) {
	t.Parallel()
	s := newSAMLApplications(t)
	s.create("roles", object{"name": "buyer"})
	s.patchUser("alice", object{"roles": []string{"buyer"}})
	s.patch("service-providers/"+pathName(s.shop.ID), 200, `{"roles":["buyer"]}`)
	s.Await(200, "PATCH", "/admin/v1/clients/shop", object{"grant_types": []string{string(oauth.GrantSAML2Bearer), agentExchange}})
	login := s.exchange(200, "shop", s.responseFor(s.shop))
	forShop, forWiki := login.Field("access_token"), s.exchange(200, "wiki", s.responseFor(s.wiki)).Field("access_token")
	byIDToken := newForm("grant_type", agentExchange, "subject_token", login.Field("id_token"),
		"subject_token_type", "urn:ietf:params:oauth:token-type:id_token")
	s.clients["shop"].Await(200, "POST", "/oauth2/token", byIDToken)
	s.As("Bearer "+forShop).Await(200, "GET", "/oauth2/userinfo", nil)
	s.patchUser("alice", object{"roles": []string{}})
	s.clients["shop"].Await(400, "POST", "/oauth2/token", byIDToken)
	s.As("Bearer "+forShop).Await(401, "GET", "/oauth2/userinfo", nil)
	s.As("Bearer "+forWiki).Await(200, "GET", "/oauth2/userinfo", nil)
}

func TestOwnAssertionKeepsTheSecondFactor(t *testing.T) {
	t.Parallel()
	s := newSAMLApplications(t)
	byPassword := s.responseFor(s.wiki)
	p := s.askSAML(s.wiki, requestedContext("exact", classMFA))
	p = passRecoveryCodes(t, s.Browser, s.SubmitTo(t, p, "/factor/setup", "code", testfactor.CodeAt(t, totpSecret(t, p), time.Now())))
	assert.Contains(t, idTokenClaims(t, s.exchange(200, "wiki", responseIn(t, p)).JSON)["amr"], "otp")
	s.expectRefusal("wiki", byPassword, "has ended")
}

func TestOwnAssertionPassesForNoLaterLoginAtAProvider(t *testing.T) {
	t.Parallel()
	s, corp := newSAMLApplications(t), testpeer.NewProvider(t)
	s.create("identity-providers", object{
		"name": "corp", "issuer": corp.URL, "client_id": "keyraft", "client_secret": "s3cret", "provision": true,
	})
	button := findLink(t, s.Open(t, authorizePath()), "provider=corp")
	signIn := func(sid string) string { // without an auth_time, which would tell the logins apart
		s.Open(t, corp.Authorize(s.Open(t, button).ExternalURL.Query(), object{"sid": sid}))
		return s.responseFor(s.wiki)
	}
	earlier, later := signIn("s1"), signIn("s2")
	s.expectRefusal("wiki", earlier, "has ended")
	s.exchange(200, "wiki", later)
}

func TestAnotherTenantsProviderCannotBeTrusted(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("tenants", object{"id": "acme"})
	acme := testsaml.New(t, s.issuer+"/t/acme"+saml.MetadataPath)
	refusal := s.Await(400, "POST", "/admin/v1/trusted-issuers", object{"issuer": acme.ID, "kind": "saml", "metadata": acme.MetadataAsIDP(t)})
	assert.Contains(t, refusal.Body, "another tenant")
}

func TestClientThatCannotAskForConsentGetsAWarning(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for _, grant := range []oauth.GrantType{oauth.GrantKerberos, oauth.GrantNTLM, oauth.GrantSAML2Bearer} {
		client := object{"grant_types": []oauth.GrantType{grant}}
		assert.Contains(t, apitest.ToJSON(s.create("clients", client)["warnings"]), "skip_consent", grant)
		client["skip_consent"] = true
		assert.Empty(t, s.create("clients", client)["warnings"], grant)
	}
}
