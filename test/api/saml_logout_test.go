package api

import (
	"encoding/base64"
	"html"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
)

// signInWithSAML signs the browser in to a SAML service provider.
func (s *fixture) signInWithSAML(x *testsaml.Server) {
	s.t.Helper()
	page := s.Open(s.t, x.LoginURL(s.t))
	if strings.Contains(page.Text, `name="password"`) {
		page = s.signIn(page)
	}
	if !strings.Contains(responseIn(s.t, page), ">alice<") {
		s.t.Fatalf("%s learns nothing: %d %s", x.ID, page.Status, page.Text)
	}
}

// findLogoutRequest returns the LogoutRequest that a page sends to x in a frame or a form, and how it
// is sent.
func (s *fixture) findLogoutRequest(p *testbrowser.Page, x *testsaml.Server) (*saml.Request, string) {
	s.t.Helper()
	metadata, err := saml.ReadMetadata([]byte(s.getText("/saml/metadata")), "", time.Now().Unix())
	require.NoError(s.t, err)
	keys := saml.PublicKeys(metadata.IDP.Signing)

	for _, f := range p.Forms {
		if f.Action != x.ID+"/slo" {
			continue
		}
		data, err := base64.StdEncoding.DecodeString(f.Values.Get("SAMLRequest"))
		require.NoError(s.t, err)
		r, err := saml.ReadRequest(data)
		if err == nil {
			r, err = r.Open(keys)
		}
		require.NoError(s.t, err)
		return r, f.Values.Get("RelayState")
	}

	frame := regexp.MustCompile(`<iframe src="(` + regexp.QuoteMeta(x.ID) + `/slo\?[^"]*)"`).FindStringSubmatch(p.Text)
	if frame == nil {
		return nil, ""
	}

	to, err := url.Parse(html.UnescapeString(frame[1]))
	require.NoError(s.t, err)
	if err := saml.VerifyQuery(to.RawQuery, "SAMLRequest", keys); err != nil {
		s.t.Errorf("the logout request to %s: %v", x.ID, err)
	}

	data, err := saml.DecodeRedirect(to.Query().Get("SAMLRequest"))
	require.NoError(s.t, err)
	r, err := saml.ReadRequest(data)
	require.NoError(s.t, err)
	return r, to.Query().Get("RelayState")
}

func (s *fixture) getText(path string) string {
	s.t.Helper()
	return s.As("").Await(200, "GET", path, nil).Body
}

// awaitSAMLKey creates the node's SAML key. Otherwise the first SAML login generates it, and may time out on
// a busy machine.
func (s *fixture) awaitSAMLKey() {
	s.t.Helper()
	s.getText("/saml/metadata")
}

// logoutStatus returns the status of a LogoutResponse.
func logoutStatus(t *testing.T, to *url.URL) string {
	t.Helper()
	require.NotNil(t, to, "the application is not answered")
	data, err := saml.DecodeRedirect(to.Query().Get("SAMLResponse"))
	require.NoError(t, err)
	var out []string
	for _, m := range regexp.MustCompile(`status:([A-Za-z]+)"`).FindAllStringSubmatch(string(data), -1) {
		out = append(out, m[1])
	}
	return strings.Join(out, " ")
}

// TestSingleLogout checks that a logout notifies the session's other SAML applications, each with its own
// name and session index. The initiator learns whether all confirmed (core §3.7.3.2).
func TestSingleLogout(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	wiki, shop := testsaml.New(t, "https://wiki.example"), testsaml.New(t, "https://shop.example")
	desk, deaf := testsaml.New(t, "https://desk.example"), testsaml.New(t, "https://deaf.example")
	s.addServiceProvider(wiki, true)
	s.addServiceProvider(shop, true)
	s.addServiceProvider(desk, true, saml.BindingPost)
	s.addServiceProvider(deaf, true, "urn:oasis:names:tc:SAML:2.0:bindings:SOAP")

	s.signInWithSAML(wiki)
	p := s.Open(t, wiki.LogoutURL(t, "alice"))
	assert.Equal(t, "Success", logoutStatus(t, p.ExternalURL), "nobody else was signed in to")

	for _, x := range []*testsaml.Server{wiki, shop, desk} {
		s.signInWithSAML(x)
		s.signInWithSAML(x) // the replay is detected
	}
	page := s.Open(t, wiki.LogoutURL(t, "alice"))
	r, _ := s.findLogoutRequest(page, wiki)
	assert.Nil(t, r, "the application that has ended the session is told of it")
	var sessions []string
	for _, x := range []*testsaml.Server{shop, desk} {
		r, relay := s.findLogoutRequest(page, x)
		require.NotNil(t, r, "no logout request for %s in\n%s", x.ID, page.Text)
		require.True(t, r.Logout, x.ID)
		require.Equal(t, "alice", r.Subject.Value, x.ID)
		require.Len(t, r.Sessions, 1, x.ID)
		require.Equal(t, x.ID+"/slo", r.Destination)
		require.Equal(t, s.issuer+"/saml/metadata", r.Issuer, x.ID)
		sessions = append(sessions, r.Sessions[0])
		confirm := func(by *testsaml.Server, m *saml.LogoutResponse) *testbrowser.Page {
			m.Issuer = x.ID
			m.Now = time.Now().Unix()
			m.InResponseTo = r.ID
			if x == desk { // by POST, from a page of its own, without our cookies
				data, err := by.Sign(m)
				require.NoError(t, err)
				return s.PostCrossSite(t, "/saml/slo", url.Values{"SAMLResponse": {base64.StdEncoding.EncodeToString(data)}, "RelayState": {relay}})
			}
			to, err := by.RedirectURL("/saml/slo", "SAMLResponse", m, relay)
			require.NoError(t, err)
			return s.Open(t, to)
		}
		confirmation := confirm(x, &saml.LogoutResponse{})
		assert.Equal(t, 200, confirmation.Status, x.ID)
		assert.Contains(t, confirmation.Text, "<main data-confirmed>", x.ID)
		assert.Equal(t, "SAMEORIGIN", confirmation.Header.Get("X-Frame-Options"), x.ID)
		for name, p := range map[string]*testbrowser.Page{
			"signed by another": confirm(wiki, &saml.LogoutResponse{}), "not everybody there has": confirm(x, &saml.LogoutResponse{Partial: true}),
		} {
			assert.Equal(t, 400, p.Status, name)
			assert.NotContains(t, p.Text, "data-confirmed", name)
			assert.Equal(t, "DENY", p.Header.Get("X-Frame-Options"), name)
		}
	}
	assert.NotEqual(t, sessions[1], sessions[0], "two applications can tell that they have a session in common")
	match := regexp.MustCompile(`data-whole="([^"]*)"`).FindStringSubmatch(page.Text)
	if match == nil {
		t.Fatalf("nothing leads on once all have confirmed:\n%s", page.Text)
	}
	got := logoutStatus(t, s.Open(t, html.UnescapeString(match[1])).ExternalURL)
	assert.Equal(t, "Success", got, "all have confirmed")
	got = logoutStatus(t, s.Open(t, findLink(t, page, "/saml/continue")).ExternalURL)
	assert.Equal(t, "Success PartialLogout", got, "not all have confirmed")
	assert.Contains(t, s.Open(t, "/account").Text, `name="password"`, "the session goes on")

	s.signInWithSAML(wiki)
	s.signInWithSAML(deaf)
	got = logoutStatus(t, s.Open(t, wiki.LogoutURL(t, "alice")).ExternalURL)
	assert.Equal(t, "Success PartialLogout", got, "one can't be told")

	s.signInWithSAML(shop)
	s.giveConsent(s.Browser, s.Open(t, authorizePath()))
	page = s.SubmitForm(t, s.Open(t, "/oauth2/logout?client_id=web&post_logout_redirect_uri="+url.QueryEscape("https://app.example/bye")), "confirm", "yes")
	shopRequest, _ := s.findLogoutRequest(page, shop)
	assert.NotNil(t, shopRequest, "a logout by OpenID Connect must reach SAML partners: %s", page.Text)
	assert.NotEmpty(t, findLink(t, page, "https://app.example/bye"), page.Text)
}

func TestAnApplicationsLogoutNeedsNoCookie(t *testing.T) {
	t.Parallel()
	s, wiki, shop := newFixture(t), testsaml.New(t, "https://wiki.example"), testsaml.New(t, "https://shop.example")
	s.addServiceProvider(wiki, true)
	s.addServiceProvider(shop, true)
	isSignedIn := func() bool { return !strings.Contains(s.Open(t, "/account").Text, `name="password"`) }
	signOutAt := func(at time.Time, x *testsaml.Server, index string) string {
		m := &saml.LogoutRequest{ID: saml.NewID(), Issuer: x.ID, Now: at.Unix(), Subject: saml.Name{Value: "alice"}, Session: index}
		to, err := x.RedirectURL("/saml/slo", "SAMLRequest", m, "r")
		require.NoError(t, err)
		return logoutStatus(t, s.newBrowser().Open(t, to).ExternalURL)
	}
	signOut := func(x *testsaml.Server, index string) string { return signOutAt(time.Now(), x, index) }
	earlier := time.Now().Add(-5 * time.Minute)
	response := responseIn(t, s.signIn(s.Open(t, wiki.LoginURL(t))))
	index := regexp.MustCompile(`SessionIndex="([^"]+)"`).FindStringSubmatch(response)[1]

	signOut(shop, "")
	assert.True(t, isSignedIn(), "after a logout at an application that she has not used")
	signOutAt(earlier, wiki, "")
	assert.True(t, isSignedIn(), "after the replay of an earlier logout")
	signOut(wiki, "another")
	assert.True(t, isSignedIn(), "after the logout of another session")
	assert.Equal(t, "Success", signOut(wiki, index))
	assert.False(t, isSignedIn())

	slowClock := time.Now().Add(-2 * time.Second)
	s.signInWithSAML(wiki)
	s.signInWithSAML(shop)
	assert.Equal(t, "Success PartialLogout", signOutAt(slowClock, wiki, ""), "only her browser could have told the shop")
	assert.False(t, isSignedIn())
}

func TestAnApplicationsLogoutMayUseAnEarlierNameID(t *testing.T) {
	t.Parallel()
	s, wiki := newFixture(t), testsaml.New(t, "https://wiki.example")
	s.addServiceProvider(wiki, true)
	s.signInWithSAML(wiki)
	s.patch("users/"+s.userID("alice"), 200, `{"username":"alicia"}`)
	require.Contains(t, responseIn(t, s.Open(t, wiki.LoginURL(t))), ">alicia<")
	assert.Equal(t, "Success", logoutStatus(t, s.Open(t, wiki.LogoutURL(t, "alice")).ExternalURL))
	assert.Contains(t, s.Open(t, "/account").Text, `name="password"`)
}

// waitingLogin is a tenant in which ada, who has an authenticator, signs in at one of two SAML providers.
type waitingLogin struct {
	*fixture
	providers map[string]*testsaml.Server
	secret    string
}

func newWaitingLogin(t *testing.T) *waitingLogin {
	w := &waitingLogin{fixture: newFixture(t), providers: map[string]*testsaml.Server{}}
	for _, name := range []string{"corp", "other"} {
		w.providers[name] = testsaml.New(t, "https://"+name+".example")
		w.create("identity-providers", object{"name": name, "kind": "saml", "metadata": w.providers[name].MetadataAsIDP(t), "provision": true})
	}
	w.arrive(findLink(t, w.Open(t, "/account"), "provider=corp"), "corp", 0)
	p := w.Open(t, "/account/authenticator")
	w.secret = totpSecret(t, p)
	expectAccountPage(t, w.SubmitTo(t, p, "/account/authenticator", "code", testfactor.CodeAt(t, w.secret, time.Now())))
	w.Browser = w.newBrowser()
	return w
}

// arrive follows a link to a provider, and comes back with a login that is age seconds old.
func (w *waitingLogin) arrive(link, provider string, age int64) *testbrowser.Page {
	id, x := w.Open(w.t, link).ExternalURL.Query().Get("RelayState"), w.providers[provider]
	g := x.NewGrant(w.issuer, id)
	g.Login.At -= age
	return w.SubmitForm(w.t, w.PostCrossSite(w.t, "/saml/acs", url.Values{"SAMLResponse": {x.EncodeResponse(w.t, g)}, "RelayState": {id}}))
}

func (w *waitingLogin) signOutAtCorp(at int64) {
	corp := w.providers["corp"]
	m := &saml.LogoutRequest{ID: "_1", Issuer: corp.ID, Subject: saml.Name{Value: "ada"}, Now: at}
	to, err := corp.RedirectURL("/saml/slo", "SAMLRequest", m, "r")
	require.NoError(w.t, err)
	w.newBrowser().Open(w.t, to)
}

func TestAnAssertionFromBeforeALogoutStartsNoSession(t *testing.T) {
	t.Parallel()
	corp := testsaml.New(t, "https://corp.example")
	w := &waitingLogin{fixture: newFixture(t), providers: map[string]*testsaml.Server{"corp": corp}}
	w.create("identity-providers", object{"name": "corp", "kind": "saml", "metadata": corp.MetadataAsIDP(t), "provision": true})
	id := w.Open(t, findLink(t, w.Open(t, "/account"), "provider=corp")).ExternalURL.Query().Get("RelayState")
	held := corp.EncodeResponse(t, corp.NewGrant(w.issuer, id))
	w.signOutAtCorp(time.Now().Unix() - 3)
	w.SubmitForm(t, w.PostCrossSite(t, "/saml/acs", url.Values{"SAMLResponse": {held}, "RelayState": {id}}))
	assert.Empty(t, w.Cookies["keyraft-session"])
	assert.NotContains(t, w.Await(200, "GET", "/admin/v1/users", nil).Body, "corp/ada")
}

func TestALoginThatWaitsForASecondFactorEndsWithItsProvider(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(w *waitingLogin, flow url.Values){
		"nothing":  func(*waitingLogin, url.Values) {},
		"a logout": func(w *waitingLogin, _ url.Values) { w.signOutAtCorp(time.Now().Unix() - 3) },
		"a disabled provider": func(w *waitingLogin, _ url.Values) {
			w.patch("identity-providers/corp", 200, `{"enabled":false}`)
			w.patch("identity-providers/corp", 200, `{"enabled":true}`)
		},
		"a refused login at another": func(w *waitingLogin, flow url.Values) {
			p := w.arrive("/login/provider?provider=other&flow="+url.QueryEscape(flow.Get("flow")), "other", 3600)
			flow["flow"] = p.FormTo(t, "/login").Values["flow"]
		},
	} {
		w := newWaitingLogin(t)
		p := w.arrive(findLink(t, w.Open(t, authorizePath("max_age", "300")), "provider=corp"), "corp", 0)
		end(w, p.FormTo(t, "/factor").Values)
		w.SubmitTo(t, p, "/factor", "code", testfactor.CodeAt(t, w.secret, time.Now().Add(30*time.Second)))
		assert.Equal(t, name == "nothing", w.Cookies["keyraft-session"] != "", name)
	}
}

func TestASecondSAMLLoginThatEndsSoonerReplacesTheSession(t *testing.T) {
	t.Parallel()
	s, corp := newFixture(t), testsaml.New(t, "https://corp.example")
	s.create("identity-providers", object{"name": "corp", "kind": "saml", "metadata": corp.MetadataAsIDP(t), "provision": true})
	now := time.Now().Unix()
	signIn := func(ends int64) string {
		link := findLink(t, s.Open(t, authorizePath("prompt", "login")), "provider=corp")
		id := s.Open(t, link).ExternalURL.Query().Get("RelayState")
		g := corp.NewGrant(s.issuer, id)
		g.Login.Ends = ends
		s.SubmitForm(t, s.PostCrossSite(t, "/saml/acs", url.Values{"SAMLResponse": {corp.EncodeResponse(t, g)}, "RelayState": {id}}))
		page := s.SubmitForm(t, s.Open(t, authorizePath("prompt", "consent")), "decision", "allow")
		return text(s.redeem(200, callbackParams(t, page).Get("code")), "access_token")
	}
	first := signIn(now + 7200)
	signIn(now + 7200)
	assert.False(t, s.isRevoked(first))
	assert.InDelta(t, now+600, jwtClaims(t, signIn(now+600))["exp"], 5)
	assert.True(t, s.isRevoked(first))
}

func TestASAMLLogoutFindsSessionsByTheNameIDAlone(t *testing.T) {
	t.Parallel()
	corp := testsaml.New(t, "https://corp.example")
	w := &waitingLogin{fixture: newFixture(t), providers: map[string]*testsaml.Server{"corp": corp, "second": corp}}
	browsers := map[string]*testbrowser.Browser{}
	for name := range w.providers {
		w.create("identity-providers", object{"name": name, "kind": "saml", "metadata": corp.MetadataAsIDP(t), "provision": true})
		w.Browser = w.newBrowser()
		expectAccountPage(t, w.arrive(findLink(t, w.Open(t, "/account"), "provider="+name), name, 0))
		browsers[name] = w.Browser
	}
	w.signOutAtCorp(time.Now().Unix())
	for name, b := range browsers {
		assert.Contains(t, b.Open(t, "/account").Text, `name="password"`, name)
	}
}

// TestAProviderOfSAMLEndsLogins checks that a provider's logout works in a frame without cookies and ends
// only the matching login. A provider that supports only POST gets its logout request by form.
func TestAProviderOfSAMLEndsLogins(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	corp, evil := testsaml.New(t, "https://corp.example"), testsaml.New(t, "https://evil.example")
	for name, x := range map[string]*testsaml.Server{"corp": corp, "evil": evil} {
		s.create("identity-providers", map[string]any{
			"name": name, "kind": "saml", "issuer": x.ID, "metadata": x.MetadataAsIDP(t), "provision": true,
		})
	}
	s.addServiceProvider(corp, true) // some servers are both
	arrive := func(index string) {
		t.Helper()
		at := s.Open(t, findLink(t, s.Open(t, authorizePath("prompt", "login")), "provider=corp"))
		if at.ExternalURL == nil {
			t.Fatalf("no redirect to the provider: %d %s", at.Status, at.Text)
		}
		id := at.ExternalURL.Query().Get("RelayState")
		g := corp.NewGrant(s.issuer, id)
		g.Login.Session = index
		p := s.SubmitForm(t, s.PostCrossSite(t, "/saml/acs", url.Values{"SAMLResponse": {corp.EncodeResponse(t, g)}, "RelayState": {id}}))
		require.Contains(t, p.Text, "corp/ada", "%d", p.Status)
	}
	signedIn := func() bool {
		return callbackParams(t, s.Open(t, authorizePath("prompt", "none"))).Get("error") != "login_required"
	}
	end := func(x *testsaml.Server, m *saml.LogoutRequest) *testbrowser.Page {
		m.ID, m.Issuer = "_1", x.ID
		if m.Now == 0 {
			m.Now = time.Now().Unix()
		}
		to, err := x.RedirectURL("/saml/slo", "SAMLRequest", m, "r")
		require.NoError(t, err)
		return s.newBrowser().Open(t, to) // no cookie
	}
	arrive("s")
	ada := saml.Name{Value: "ada"}
	end(evil, &saml.LogoutRequest{Subject: ada})
	end(corp, &saml.LogoutRequest{Subject: saml.Name{Value: "bob"}})
	end(corp, &saml.LogoutRequest{Subject: ada, Session: "another"})
	end(corp, &saml.LogoutRequest{Subject: ada, Now: time.Now().Unix() - 200}) // issued before this login
	require.True(t, signedIn(), "a logout that is not about it has ended the session")
	p := end(corp, &saml.LogoutRequest{Subject: ada, Session: "s", Now: time.Now().Unix() - 90}) // its clock is behind
	require.NotEmpty(t, p.Forms, "the provider is answered %d %s", p.Status, p.Text)
	assert.Equal(t, corp.ID+"/slo", p.Forms[0].Action)
	assert.Contains(t, responseIn(t, p), "status:Success")
	assert.False(t, signedIn(), "the login goes on after the provider has ended it")

	arrive("first")
	arrive("second")
	end(corp, &saml.LogoutRequest{Subject: ada, Session: "first"})
	assert.False(t, signedIn(), "a second login has hidden the first")

	arrive("s")
	p = s.SubmitForm(t, s.Open(t, "/oauth2/logout"), "confirm", "yes")
	r, relay := s.findLogoutRequest(p, corp)
	require.NotNil(t, r, "no logout request for the provider in\n%s", p.Text)
	require.Equal(t, "ada", r.Subject.Value)
	require.Equal(t, "s", r.Sessions[0])
	data, err := corp.Sign(&saml.LogoutResponse{Issuer: corp.ID, InResponseTo: r.ID, Now: time.Now().Unix()})
	require.NoError(t, err)
	resultPage := s.SubmitForm(t, s.PostCrossSite(t, "/saml/slo", url.Values{
		"SAMLResponse": {base64.StdEncoding.EncodeToString(data)}, "RelayState": {relay},
	}))
	assert.Contains(t, resultPage.Text, "You can close this window", "back from there: %d", resultPage.Status)
}

func TestASAMLLogoutEndsALoginWithoutANameID(t *testing.T) {
	t.Parallel()
	s, corp := newFixture(t), testsaml.New(t, "https://corp.example")
	s.create("identity-providers", object{
		"name": "corp", "kind": "saml", "metadata": corp.MetadataAsIDP(t), "provision": true, "subject_claim": "employee",
	})
	employee := "e16"
	begin := func() (finish func()) {
		s.Browser = s.newBrowser()
		id := s.Open(t, findLink(t, s.Open(t, "/account"), "provider=corp")).ExternalURL.Query().Get("RelayState")
		g := corp.NewGrant(s.issuer, id)
		g.Subject = saml.Name{}
		g.Login.Session = "s"
		g.Attributes = []saml.Attribute{{Name: "employee", Values: []string{employee}}}
		form := url.Values{"SAMLResponse": {corp.EncodeResponse(t, g)}, "RelayState": {id}}
		return func() { s.SubmitForm(t, s.PostCrossSite(t, "/saml/acs", form)) }
	}
	signOut := func(name, index string) {
		m := &saml.LogoutRequest{ID: "_1", Issuer: corp.ID, Subject: saml.Name{Value: name}, Session: index, Now: time.Now().Unix()}
		to, err := corp.RedirectURL("/saml/slo", "SAMLRequest", m, "r")
		require.NoError(t, err)
		s.newBrowser().Open(t, to)
	}
	begin()()
	employee = "e17"
	for name, index := range map[string]string{"e17": "", "unknown": "s"} {
		begin()()
		signOut("e16", "s") // a colleague with the same index
		signOut("e18", "")
		signOut("e17", "other")
		expectAccountPage(t, s.Open(t, "/account"))
		signOut(name, index)
		assert.True(t, asksPassword(s.Open(t, "/account")), name)

		finish := begin()
		signOut(name, index)
		finish()
		assert.True(t, asksPassword(s.Open(t, "/account")), "%s, while the login is under way", name)
	}
	begin()()
	page := s.SubmitForm(t, s.Open(t, "/oauth2/logout"), "confirm", "yes")
	assert.NotContains(t, page.Text, "SAMLRequest", "the provider knows no NameID of this login")
}
