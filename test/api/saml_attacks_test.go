package api

import (
	"bytes"
	"compress/flate"
	"encoding/base64"
	"html"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
)

// addServiceProvider registers x as a SAML service provider.
func (s *fixture) addServiceProvider(x *testsaml.Server, signed bool, logout ...string) {
	s.t.Helper()
	s.create("service-providers", map[string]any{
		"entity_id": x.ID, "metadata": x.MetadataAsSP(s.t, signed, logout...), "name_format": "username",
	})
}

// unsignedRedirect encodes an unsigned SAML request for the redirect binding.
func unsignedRedirect(t *testing.T, xml string) string {
	t.Helper()
	var packed bytes.Buffer
	w, err := flate.NewWriter(&packed, flate.DefaultCompression)
	if err == nil {
		_, err = w.Write([]byte(xml))
	}
	if err == nil {
		err = w.Close()
	}
	require.NoError(t, err)
	return "/saml/sso?" + url.Values{"SAMLRequest": {base64.StdEncoding.EncodeToString(packed.Bytes())}}.Encode()
}

// responseIn returns the XML of the SAML response that a page posts, or "".
func responseIn(t *testing.T, p *testbrowser.Page) string {
	t.Helper()
	if len(p.Forms) == 0 || p.Forms[0].Values.Get("SAMLResponse") == "" {
		return ""
	}
	data, err := base64.StdEncoding.DecodeString(p.Forms[0].Values.Get("SAMLResponse"))
	require.NoError(t, err)
	return string(data)
}

// TestSAMLResponsesGoOnlyToRegisteredURLs checks that responses go only to URLs in the application's metadata.
func TestSAMLResponsesGoOnlyToRegisteredURLs(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	wiki, strict := testsaml.New(t, "https://wiki.example"), testsaml.New(t, "https://strict.example")
	s.addServiceProvider(wiki, false)
	s.addServiceProvider(strict, true)

	ask := func(members string) string {
		return `<p:AuthnRequest xmlns:p="urn:oasis:names:tc:SAML:2.0:protocol" ID="_1" Version="2.0" IssueInstant="` + time.Now().UTC().Format(time.RFC3339) + `" ` + members +
			`><i:Issuer xmlns:i="urn:oasis:names:tc:SAML:2.0:assertion">https://wiki.example</i:Issuer></p:AuthnRequest>`
	}

	for _, row := range []struct {
		name, xml string
		good      bool
	}{
		{"no address", ask(""), true},
		{"one that is registered", ask(`AssertionConsumerServiceURL="https://wiki.example/other"`), true},
		{"one that is not", ask(`AssertionConsumerServiceURL="https://evil.example/acs"`), false},
		{"a script", ask(`AssertionConsumerServiceURL="javascript:alert(1)"`), false},
		{"one of another application", ask(`AssertionConsumerServiceURL="https://strict.example/acs"`), false},
		{"the second by its number", ask(`AssertionConsumerServiceIndex="1"`), true},
		{"a number that there is not", ask(`AssertionConsumerServiceIndex="2"`), false},
		{"no number", ask(`AssertionConsumerServiceIndex="x"`), false},
		{"by another binding", ask(`ProtocolBinding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-Artifact"`), false},
		{"a request for another server", ask(`Destination="https://other.example/sso"`), false},
		{"an old one", strings.Replace(ask(""), time.Now().UTC().Format("2006-"), "2001-", 1), false},
		{"of nobody here", strings.Replace(ask(""), "wiki.example<", "nobody.example<", 1), false},
		{"of one that signs", strings.Replace(ask(""), "wiki.example<", "strict.example<", 1), false},
		{"no request", "<x/>", false},
	} {
		p := s.Open(t, unsignedRedirect(t, row.xml))
		if row.good {
			assert.Contains(t, p.Text, `name="password"`, row.name)
		} else {
			assert.NotContains(t, p.Text, `name="password"`, row.name)
			assert.Equal(t, 400, p.Status, row.name)
		}
	}

	signed := func(x *testsaml.Server, as string) string {
		to, err := x.RedirectURL("/saml/sso", "SAMLRequest",
			&saml.AuthnRequest{ID: "_2", Issuer: as, Consumer: as + "/acs", Now: time.Now().Unix()}, "")
		require.NoError(t, err)
		return to
	}
	p := s.Open(t, signed(strict, strict.ID))
	assert.Contains(t, p.Text, `name="password"`, "a signed request: %d", p.Status)
	assert.Equal(t, 400, s.Open(t, signed(wiki, strict.ID)).Status, "signed by another application")

	got := responseIn(t, s.Open(t, unsignedRedirect(t, ask(`IsPassive="true"`))))
	assert.Contains(t, got, "status:NoPassive", "IsPassive without a login is answered with %s", got)

	assert.Contains(t, responseIn(t, s.signIn(s.Open(t, unsignedRedirect(t, ask(""))))), ">alice<", "after the login")
	assert.Contains(t, responseIn(t, s.Open(t, unsignedRedirect(t, ask("")))), ">alice<", "with a login")

	for second := time.Now().Unix(); time.Now().Unix() == second; <-time.After(50 * time.Millisecond) {
	} // a login in the same second as the request counts
	p = s.Open(t, unsignedRedirect(t, ask(`ForceAuthn="true"`)))
	assert.Contains(t, p.Text, `name="password"`, "ForceAuthn is ignored: %d", p.Status)
}

// TestSAMLLogoutEndsOnlyTheSendersSession checks that a LogoutRequest ends only the session issued to its sender, in the
// browser that delivers it.
func TestSAMLLogoutEndsOnlyTheSendersSession(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	wiki, evil := testsaml.New(t, "https://wiki.example"), testsaml.New(t, "https://evil.example")
	s.addServiceProvider(wiki, true)
	s.addServiceProvider(evil, true)

	login, err := wiki.RedirectURL("/saml/sso", "SAMLRequest", &saml.AuthnRequest{ID: "_1", Issuer: wiki.ID, Now: time.Now().Unix()}, "")
	require.NoError(t, err)
	response := responseIn(t, s.signIn(s.Open(t, login)))
	index := regexp.MustCompile(`SessionIndex="([^"]*)"`).FindStringSubmatch(response)
	require.NotNil(t, index, "the application is told no SessionIndex: %s", response)

	end := func(x *testsaml.Server, m *saml.LogoutRequest) *testbrowser.Page {
		m.ID = "_2"
		m.Now = time.Now().Unix()
		to, err := x.RedirectURL("/saml/slo", "SAMLRequest", m, "r")
		require.NoError(t, err)
		return s.Open(t, to)
	}

	alice := saml.Name{Value: "alice"}
	for name, p := range map[string]*testbrowser.Page{
		"another user":                    end(wiki, &saml.LogoutRequest{Issuer: wiki.ID, Subject: saml.Name{Value: "bob"}}),
		"another session":                 end(wiki, &saml.LogoutRequest{Issuer: wiki.ID, Subject: alice, Session: "x"}),
		"the session as another was told": end(evil, &saml.LogoutRequest{Issuer: evil.ID, Subject: alice, Session: index[1]}),
		"signed by another":               end(evil, &saml.LogoutRequest{Issuer: wiki.ID, Subject: alice, Session: index[1]}),
		"a request for another server": end(wiki,
			&saml.LogoutRequest{Issuer: wiki.ID, Subject: alice, Session: index[1], Destination: "https://other.example/slo"}),
		"a login request at the same door": s.Open(t, strings.Replace(login, "/saml/sso", "/saml/slo", 1)),
	} {
		assert.Equal(t, 400, p.Status, "%s: %s", name, p.Text)
	}
	require.Contains(t, s.Open(t, "/account").Text, "Where you are signed in", "one of them has ended the session")

	logoutPage := end(wiki, &saml.LogoutRequest{Issuer: wiki.ID, Subject: alice, Session: html.UnescapeString(index[1])})
	requirePrefix(t, wiki.ID+"/slo?SAMLResponse=", logoutPage.Redirect(t))
	assert.Equal(t, "r", logoutPage.RedirectQuery(t).Get("RelayState"))
	assert.Contains(t, s.Open(t, "/account").Text, `name="password"`, "the session goes on")
}

// TestUnsolicitedSAMLResponseIsRejected checks that a response is accepted once, and only for a login that this browser
// started at that provider. The provider must still be enabled.
func TestUnsolicitedSAMLResponseIsRejected(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	corp, evil := testsaml.New(t, "https://corp.example"), testsaml.New(t, "https://evil.example")
	for name, x := range map[string]*testsaml.Server{"corp": corp, "evil": evil} {
		s.create("identity-providers", map[string]any{
			"name": name, "kind": "saml", "issuer": x.ID, "metadata": x.MetadataAsIDP(t), "provision": true,
		})
	}

	begin := func() string { // the id of a login at corp
		at := s.Open(t, findLink(t, s.Open(t, authorizePath("prompt", "login")), "provider=corp"))
		if at.ExternalURL == nil {
			t.Fatalf("%d %s", at.Status, at.Text)
		}
		return at.ExternalURL.Query().Get("RelayState")
	}

	answer := func(x *testsaml.Server, request, relay string, changes ...func(*saml.Grant)) *testbrowser.Page {
		g := x.NewGrant(s.issuer, request)
		for _, change := range changes {
			change(g)
		}
		return s.SubmitForm(t, s.PostCrossSite(t, "/saml/acs", url.Values{"SAMLResponse": {x.EncodeResponse(t, g)}, "RelayState": {relay}}))
	}

	refused := func(name string, p *testbrowser.Page) {
		t.Helper()
		assert.Equal(t, 400, p.Status, name)
		assert.Nil(t, p.ExternalURL, name)
	}

	refused("a response that nobody asked for", answer(corp, "", ""))
	refused("RelayState is an address", answer(corp, "", "https://evil.example/"))

	id := begin()
	refused("a response without InResponseTo", answer(corp, "", id))
	refused("another request's", answer(corp, "_other", id))
	refused("another provider's", answer(evil, id, id))
	refused("another provider's in this one's name", answer(&testsaml.Server{Signer: evil.Signer, ID: corp.ID}, id, id))
	refused("for another audience", answer(corp, id, id, func(g *saml.Grant) { g.Audience = "https://other.example" }))
	refused("for another address", answer(corp, id, id, func(g *saml.Grant) { g.Recipient = s.issuer + "/oauth2/token" }))
	refused("one that has ended", answer(corp, id, id, func(g *saml.Grant) { g.Now -= 3600 }))
	refused("one of tomorrow", answer(corp, id, id, func(g *saml.Grant) { g.Now += 86_400 }))
	refused("a name for this login alone", answer(corp, id, id, func(g *saml.Grant) { g.Subject.Format = saml.NameTransient }))

	p := answer(corp, id, id)
	assert.Contains(t, p.Text, "corp/ada", "the honest answer: %d", p.Status)
	refused("another answer to the same request", answer(corp, id, id))

	id = begin()
	s.patch("identity-providers/corp", 200, `{"enabled":false}`)
	refused("of a provider that was disabled meanwhile", answer(corp, id, id))
	assert.NotContains(t, s.Open(t, authorizePath("prompt", "login")).Text, "provider=corp", "it is still offered")
}

func TestSAMLRequestEndsWhenItsApplicationChanges(t *testing.T) {
	t.Parallel()
	s, wiki := newFixture(t), testsaml.New(t, "https://wiki.example")
	s.addServiceProvider(wiki, false)
	login := s.Open(t, wiki.LoginURL(t))
	s.patch("service-providers/"+pathName(wiki.ID), 200, `{"signed_requests":true}`)
	page := s.signIn(login)
	assert.Empty(t, responseIn(t, page))
	assert.Equal(t, 400, page.Status, page.Text)
}

func TestSuspendedTenantIssuesNoSAMLAssertion(t *testing.T) {
	t.Parallel()
	s, wiki := newFixture(t), testsaml.New(t, "https://wiki.example")
	s.addServiceProvider(wiki, false)
	require.NotEmpty(t, responseIn(t, s.signIn(s.Open(t, wiki.LoginURL(t)))))
	waiting := s.Open(t, wiki.LoginURL(t)).URL.RequestURI()
	require.Contains(t, waiting, "/saml/continue")
	tenant := s.node.LocalView().Tenant("default")
	tenant = proto.CloneOf(tenant)
	tenant.Disabled = true
	result, err := s.node.Propose(t.Context(), &command.PutTenant{Tenant: tenant, Expect: tenant.GetGeneration()})
	require.NoError(t, err)
	require.NoError(t, result.Err())
	assert.Empty(t, responseIn(t, s.Open(t, wiki.LoginURL(t))))
	assert.Empty(t, responseIn(t, s.Open(t, waiting)))
}

func TestATenantWithoutSAMLReadsNoRequest(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for _, path := range []string{"/saml/sso?SAMLRequest=AAAA", "/saml/slo?SAMLRequest=AAAA"} {
		assert.Contains(t, s.As("").Await(400, "GET", path, nil).Body, "not registered", path)
	}
}
