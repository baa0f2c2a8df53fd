package api

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
)

const (
	classPrefix   = "urn:oasis:names:tc:SAML:2.0:ac:classes:"
	classPassword = classPrefix + "PasswordProtectedTransport"
	classMFA      = "https://refeds.org/profile/mfa"
)

// authnRequest returns an unsigned AuthnRequest of x with the given attributes and child elements.
func authnRequest(x *testsaml.Server, attributes, children string) string {
	return `<p:AuthnRequest xmlns:p="urn:oasis:names:tc:SAML:2.0:protocol" xmlns:a="urn:oasis:names:tc:SAML:2.0:assertion" ID="_1" Version="2.0" IssueInstant="` +
		time.Now().UTC().Format(time.RFC3339) + `" ` + attributes + `><a:Issuer>` + x.ID + `</a:Issuer>` + children + `</p:AuthnRequest>`
}

// askSAML opens an AuthnRequest of x with the given child elements.
func (s *fixture) askSAML(x *testsaml.Server, children string) *testbrowser.Page {
	s.t.Helper()
	return s.Open(s.t, unsignedRedirect(s.t, authnRequest(x, "", children)))
}

func requestedContext(comparison string, classes ...string) string {
	return `<p:RequestedAuthnContext Comparison="` + comparison + `"><a:AuthnContextClassRef>` + strings.Join(classes, `</a:AuthnContextClassRef><a:AuthnContextClassRef>`) +
		`</a:AuthnContextClassRef></p:RequestedAuthnContext>`
}

// samlOutcome returns the class of a successful SAML response, or the status of a failure. It returns "page"
// if the page sends no response.
func samlOutcome(t *testing.T, p *testbrowser.Page) string {
	t.Helper()
	for _, pattern := range []string{`AuthnContextClassRef>([^<]+)<`, `status:Responder"><samlp:StatusCode Value="[^"]*:(\w+)"`} {
		if m := regexp.MustCompile(pattern).FindStringSubmatch(responseIn(t, p)); m != nil {
			return m[1]
		}
	}
	return "page"
}

func (s *fixture) expectSAMLOutcome(what string, p *testbrowser.Page, want string) {
	s.t.Helper()
	if got := samlOutcome(s.t, p); got != want {
		s.t.Errorf("%s: %s, want %s\n%d %.1500s", what, got, want, p.Status, p.Text)
	}
}

// nameIn returns the NameID of the SAML response that a page posts.
func nameIn(t *testing.T, p *testbrowser.Page) saml.Name {
	t.Helper()
	m := regexp.MustCompile(`<saml:NameID Format="([^"]*)">([^<]*)<`).FindStringSubmatch(responseIn(t, p))
	if m == nil {
		t.Fatalf("no NameID: %d %s", p.Status, p.Text)
	}
	return saml.Name{Format: m[1], Value: m[2]}
}

// TestRequestedAuthnContext checks that an application gets the kind of login that it asks for, or
// NoAuthnContext.
func TestRequestedAuthnContext(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	wiki := testsaml.New(t, "https://wiki.example")
	s.addServiceProvider(wiki, false)
	mfa := requestedContext("exact", classMFA)
	s.expectSAMLOutcome("an unknown class, before any login", s.askSAML(wiki, requestedContext("exact", classPrefix+"Smartcard")), "NoAuthnContext")
	setupPage := s.signIn(s.askSAML(wiki, mfa))
	require.Equal(t, "page", samlOutcome(t, setupPage), "a password alone must not pass for two factors")
	require.NotEmpty(t, totpSecret(t, setupPage))

	s.signInWithSAML(wiki)
	for _, row := range []struct{ asked, want string }{
		{"", classPassword},
		{requestedContext("", classMFA), "page"},
		{requestedContext("exact", classPrefix+"Kerberos"), "NoAuthnContext"},
		{`<p:RequestedAuthnContext><a:AuthnContextDeclRef>urn:x</a:AuthnContextDeclRef></p:RequestedAuthnContext>`, "NoAuthnContext"},
		{requestedContext("exact", classMFA, classPassword), classPassword},
	} {
		s.expectSAMLOutcome("after a password, "+row.asked, s.askSAML(wiki, row.asked), row.want)
	}
	s.expectSAMLOutcome("IsPassive", s.Open(t, unsignedRedirect(t, authnRequest(wiki, `IsPassive="true"`, mfa))), "NoPassive")
	assert.Equal(t, 400, s.askSAML(wiki, requestedContext("roughly", classMFA)).Status, "an unknown comparison")

	p := s.askSAML(wiki, mfa)
	s.expectSAMLOutcome("after the step-up",
		passRecoveryCodes(t, s.Browser, s.SubmitTo(t, p, "/factor/setup", "code", testfactor.CodeAt(t, totpSecret(t, p), time.Now()))), classMFA)
	s.expectSAMLOutcome("at most a password", s.askSAML(wiki, requestedContext("maximum", classPassword)), classPassword)
}

// signInAtSAMLProvider follows the button of the provider corp on a login page and posts the provider's
// response. encode, if not nil, changes the base64 text.
func (s *fixture) signInAtSAMLProvider(
	login *testbrowser.Page, corp *testsaml.Server, change func(*saml.Grant), encode func(string) string,
) *testbrowser.Page {
	s.t.Helper()
	at := s.Open(s.t, findLink(s.t, login, "provider=corp"))
	if at.ExternalURL == nil {
		s.t.Fatalf("no redirect to the provider: %d %s", at.Status, at.Text)
	}
	id := at.ExternalURL.Query().Get("RelayState")
	g := corp.NewGrant(s.issuer, id)
	if change != nil {
		change(g)
	}
	response := corp.EncodeResponse(s.t, g)
	if encode != nil {
		response = encode(response)
	}
	p := s.PostCrossSite(s.t, "/saml/acs", url.Values{"SAMLResponse": {response}, "RelayState": {id}})
	if p.Status != 200 {
		return p
	}
	return s.SubmitForm(s.t, p)
}

// TestSAMLRequestNeedsAnotherLogin checks that a session of the wrong kind or user leads to one new login,
// and then to a failure response.
func TestSAMLRequestNeedsAnotherLogin(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	wiki, corp := testsaml.New(t, "https://wiki.example"), testsaml.New(t, "https://corp.example")
	s.addServiceProvider(wiki, false)
	s.create("identity-providers", map[string]any{
		"name": "corp", "kind": "saml", "issuer": corp.ID, "metadata": corp.MetadataAsIDP(t), "provision": true,
	})
	s.expectSAMLOutcome("an external login", s.signInAtSAMLProvider(s.askSAML(wiki, ""), corp, nil, nil), classPrefix+"unspecified")
	p := s.askSAML(wiki, requestedContext("exact", classPassword))
	require.Contains(t, p.Text, "needs a login with your password", "an external login passes for a password")
	s.expectSAMLOutcome("another external login", s.signInAtSAMLProvider(p, corp, nil, nil), "NoAuthnContext")
	s.expectSAMLOutcome("a password", s.signIn(s.askSAML(wiki, requestedContext("exact", classPassword))), classPassword)

	subject := func(name string) string { return `<a:Subject><a:NameID>` + name + `</a:NameID></a:Subject>` }
	s.expectSAMLOutcome("the signed-in user", s.askSAML(wiki, subject("alice")), classPassword)
	p = s.askSAML(wiki, subject("bob"))
	require.Contains(t, p.Text, "asks for a different account", "alice passes for bob")
	s.expectSAMLOutcome("the wrong user again", s.signIn(p), "UnknownPrincipal")
}

// TestSAMLNameAndAttributeFormats checks the NameID formats and the formats of attribute names.
func TestSAMLNameAndAttributeFormats(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.patch("users/"+s.userID("alice"), 200, `{"email":"alice@example.com","email_verified":true}`)
	wiki, shop := testsaml.New(t, "https://wiki.example"), testsaml.New(t, "https://shop.example")
	desk := testsaml.New(t, "https://desk.example")
	s.create("service-providers", map[string]any{"entity_id": wiki.ID, "metadata": wiki.MetadataAsSP(t, false)})
	s.create("service-providers", map[string]any{
		"entity_id": shop.ID, "metadata": shop.MetadataAsSP(t, false), "name_format": "persistent",
		"claim_mapping": []map[string]string{
			{"remote": "http://schemas.xmlsoap.org/ws/2005/05/identity/claims/name", "local": "name"}, {"remote": "Full name", "local": "name"},
		},
	})
	const consumer = "<AssertionConsumerService"
	deskMetadata := strings.Replace(desk.MetadataAsSP(t, false), consumer, "<NameIDFormat>"+saml.NameEmail+"</NameIDFormat>"+consumer, 1)
	s.create("service-providers", object{"entity_id": desk.ID, "metadata": deskMetadata})
	policy := func(format string) string { return `<p:NameIDPolicy Format="` + format + `"/>` }

	first := s.signIn(s.askSAML(wiki, policy(saml.NameTransient)))
	transient := nameIn(t, first)
	other := s.forTest(t)
	other.Browser = s.newBrowser()
	again := nameIn(t, other.signIn(other.askSAML(wiki, policy(saml.NameTransient))))
	assert.Equal(t, saml.NameTransient, transient.Format)
	assert.NotEqual(t, transient, again)
	assert.Equal(t, saml.NameEmail, nameIn(t, other.askSAML(desk, "")).Format, "as its metadata asks")
	s.expectSAMLOutcome("an address instead of the configured opaque name", s.askSAML(shop, policy(saml.NameEmail)), "InvalidNameIDPolicy")
	s.expectSAMLOutcome("another application's name", s.askSAML(wiki, `<p:NameIDPolicy SPNameQualifier="`+shop.ID+`"/>`), "InvalidNameIDPolicy")

	sent := responseIn(t, first) + responseIn(t, other.askSAML(shop, ""))
	for name, format := range map[string]string{
		"urn:oid:0.9.2342.19200300.100.1.3": "uri", "email": "basic", "http://schemas.xmlsoap.org/ws/2005/05/identity/claims/name": "uri", "Full name": "unspecified",
	} {
		assert.True(t, regexp.MustCompile(` Name="`+regexp.QuoteMeta(name)+`"[^>]*attrname-format:`+format+`"`).MatchString(sent),
			"%s is not sent with the format %s:\n%s", name, format, sent)
	}
	r, _ := s.findLogoutRequest(s.SubmitForm(t, s.Open(t, "/oauth2/logout"), "confirm", "yes"), wiki)
	require.NotNil(t, r)
	assert.Equal(t, transient, r.Subject)
}

// TestSAMLKeyOutlivesItsCertificate checks that a partner's key works after its certificate has expired.
func TestSAMLKeyOutlivesItsCertificate(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	x := testsaml.New(t, "https://corp.example")
	x.RenewCertificate(t, time.Now().Add(-24*time.Hour))
	s.create("identity-providers", map[string]any{
		"name": "corp", "kind": "saml", "issuer": x.ID, "metadata": x.MetadataAsIDP(t), "provision": true,
	})
	s.create("service-providers", map[string]any{
		"entity_id": x.ID, "metadata": strings.Replace(x.MetadataAsSP(t, true), ` use="signing"`, "", 1), "encrypt_assertions": true,
	})
	if p := s.signInAtSAMLProvider(s.Open(t, x.LoginURL(t)), x, nil, nil); !strings.Contains(responseIn(t, p), "EncryptedAssertion") {
		t.Errorf("as application and as provider: %d %s", p.Status, p.Text)
	}
}

// wrapLines breaks text into lines of 76 characters, as MIME encoders do.
func wrapLines(text, lineEnd string) string {
	return regexp.MustCompile(`.{1,76}`).ReplaceAllString(text, "${0}"+lineEnd)
}

// TestUnusualSAMLMessagesAreAccepted checks line-wrapped messages, assertions without a NameID, and
// documents with a byte order mark.
func TestUnusualSAMLMessagesAreAccepted(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	corp, wiki := testsaml.New(t, "https://corp.example"), testsaml.New(t, "https://wiki.example")
	const mark = "\ufeff" + `<?xml version="1.0" encoding="utf-8"?>`
	documents := map[string]string{"/corp": mark + corp.MetadataAsIDP(t), "/wiki": mark + wiki.MetadataAsSP(t, false)}
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/samlmetadata+xml")
		w.Write([]byte(documents[r.URL.Path]))
	}))
	t.Cleanup(site.Close)
	s.create("identity-providers", map[string]any{
		"name": "corp", "kind": "saml", "issuer": corp.ID, "metadata": site.URL + "/corp", "provision": true,
	})
	s.create("service-providers", map[string]any{"entity_id": wiki.ID, "metadata": site.URL + "/wiki", "name_format": "username"})
	s.create("trusted-issuers", map[string]any{"issuer": corp.ID, "kind": "saml", "metadata": documents["/corp"]})
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(`<?xml version="1.0" encoding="utf-16"?>` + wiki.MetadataAsSP(t, false))) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	for _, content := range [][]byte{[]byte(documents["/wiki"]), wide} {
		file := filepath.Join(t.TempDir(), "metadata.xml")
		require.NoError(t, os.WriteFile(file, content, 0o600))
		s.expectCLI(0, "service-provider", "update", wiki.ID, "--metadata", file)
	}

	signIn := func(change func(*saml.Grant), encode func(string) string) *testbrowser.Page {
		s.Browser = s.newBrowser()
		request := wrapLines(base64.StdEncoding.EncodeToString([]byte(mark+authnRequest(wiki, "", ""))), "\r\n")
		ssoPage := s.PostCrossSite(t, "/saml/sso", url.Values{"SAMLRequest": {request}})
		return s.signInAtSAMLProvider(s.SubmitForm(t, ssoPage), corp, change, encode)
	}
	for name, encode := range map[string]func(string) string{
		"CRLF":           func(text string) string { return wrapLines(text, "\r\n") },
		"indented lines": func(text string) string { return wrapLines(text, "\n\t ") },
		"a mark":         func(text string) string { return base64.StdEncoding.EncodeToString([]byte("\ufeff")) + text },
	} {
		assert.Equal(t, "corp/ada", nameIn(t, signIn(nil, encode)).Value, name)
	}
	p := s.PostCrossSite(t, "/saml/acs", url.Values{"SAMLResponse": {"eA=="}, "RelayState": {"a\nb"}})
	assert.Equal(t, 400, p.Status, "a line break in another parameter")

	nameless := func(g *saml.Grant) {
		g.Subject = saml.Name{}
		g.Attributes = []saml.Attribute{{Name: "employee", Values: []string{"e17"}}, {Name: "sub", Values: []string{"ada"}}}
	}
	assert.Equal(t, 400, signIn(nameless, nil).Status, "neither a NameID nor subject_claim")
	s.patch(cutOffCorp, 200, `{"subject_claim":"employee"}`)
	assert.Equal(t, "corp/e17", nameIn(t, signIn(nameless, nil)).Value, "no NameID, but subject_claim")
}

func TestApplicationComesFromAFederationsFile(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	var file strings.Builder
	file.WriteString(`<EntitiesDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata">`)
	for i := range 6000 {
		fmt.Fprintf(&file, `<EntityDescriptor entityID="urn:app%d">
			<SPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol">
			<AssertionConsumerService Binding=%q Location="http://app.example/acs" index="0" isDefault="true"/>
			<AssertionConsumerService Binding=%[2]q Location="https://app.example/acs" index="1"/>
			</SPSSODescriptor></EntityDescriptor>`, i, saml.BindingPost)
	}
	file.WriteString(`</EntitiesDescriptor>`)
	path := filepath.Join(t.TempDir(), "federation.xml")
	require.NoError(t, os.WriteFile(path, []byte(file.String()), 0o600))
	site := httptest.NewServer(http.FileServer(http.Dir(filepath.Dir(path))))
	t.Cleanup(site.Close)
	s.expectCLI(0, "service-provider", "create", "urn:app7", "--metadata", path)
	s.expectCLI(0, "service-provider", "create", "urn:app8", "--metadata", site.URL+"/federation.xml")

	app := &testsaml.Server{ID: "urn:app7"}
	assert.Contains(t, responseIn(t, s.signIn(s.askSAML(app, ""))), `Destination="https://app.example/acs"`)
	for _, choice := range []string{`AssertionConsumerServiceURL="http://app.example/acs"`, `AssertionConsumerServiceIndex="0"`} {
		assert.Equal(t, 400, s.Open(t, unsignedRedirect(t, authnRequest(app, choice, ""))).Status, choice)
	}
}
