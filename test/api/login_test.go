package api

import (
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const (
	callback = "https://app.example/cb"
	verifier = "a-verifier-of-forty-three-characters-or-more-0123456789"
	phrase   = "a long phrase of mine"
)

// authorizePath returns a valid authorization request of the client "web". pairs override parameters,
// and an empty value removes a parameter.
func authorizePath(pairs ...string) string {
	return "/oauth2/authorize?" + authorizeForm(pairs...).Encode()
}

func authorizeForm(pairs ...string) url.Values {
	sum := sha256.Sum256([]byte(verifier))
	q := url.Values{
		"client_id": {"web"}, "redirect_uri": {callback}, "response_type": {"code"}, "scope": {"openid profile"}, "state": {"s&t"},
		"nonce": {"n1"}, "code_challenge": {base64.RawURLEncoding.EncodeToString(sum[:])}, "code_challenge_method": {"S256"},
	}
	return overrideForm(q, pairs)
}

// fixture is a node with the user "alice", the OAuth client "web" and a browser. Its Client sends the
// admin token.
type fixture struct {
	Client
	node   *apitest.Node
	clock  *nodeClock
	issuer string
	secret string
	*testbrowser.Browser
}

// newBrowser returns a browser without cookies.
func (s *fixture) newBrowser() *testbrowser.Browser {
	return testbrowser.New(s.HTTPClient, s.issuer, func() string { return s.node.URL })
}

// forTest returns a copy of s that reports failures to a subtest.
func (s *fixture) forTest(t *testing.T) *fixture {
	sub := *s
	sub.Client = *NewClient(t, s.BaseURL, s.Auth).Via(s.HTTPClient)
	return &sub
}

// newFixture starts a node. The optional issuer replaces the node's own URL as issuer.
func newFixture(t *testing.T, issuer ...string) *fixture {
	t.Helper()
	settings := map[string]string{"dev": "true"}
	if len(issuer) > 0 {
		settings["issuer"] = issuer[0]
	}
	return newFixtureWith(t, settings, http.DefaultClient)
}

// newFixtureWith is newFixture with flags and an HTTP client that trusts the node.
func newFixtureWith(t *testing.T, settings map[string]string, client *http.Client) *fixture {
	t.Helper()
	clock := &nodeClock{}
	node := apitest.StartWith(t, settings, clock.install)
	s := &fixture{Client: *adminOf(t, node).Via(client), node: node, clock: clock, issuer: node.URL}
	if settings["issuer"] != "" {
		s.issuer = settings["issuer"]
	}
	s.Browser = s.newBrowser()
	s.create("users", map[string]any{"username": "alice", "password": phrase, "name": "Alice"})
	registration := s.create("clients", map[string]any{
		"client_id": "web", "client_name": "Shop <b>", "grant_types": []string{"authorization_code", "refresh_token"},
		"response_types": []string{"code"},
		"redirect_uris":  []string{callback}, "post_logout_redirect_uris": []string{"https://app.example/bye"},
		"scope": "openid profile offline_access read",
	})
	s.secret, _ = registration["client_secret"].(string)
	return s
}

func (s *fixture) create(path string, body map[string]any) map[string]any {
	s.t.Helper()
	if path == "service-providers" || path == "identity-providers" && body["kind"] == "saml" {
		s.awaitSAMLKey()
	}
	if path == "key-managers" || path == "identity-providers" { // tests add a deleted server again on purpose
		path += "?ignore_bin=true"
	}
	return s.Await(201, "POST", "/admin/v1/"+path, body).JSON
}

// webToken calls the token endpoint as the client "web".
func (s *fixture) webToken(status int, pairs ...string) map[string]any {
	s.t.Helper()
	return s.AsClient("web", s.secret).Await(status, "POST", "/oauth2/token", newForm(pairs...)).JSON
}

func (s *fixture) redeem(status int, code string) map[string]any {
	s.t.Helper()
	return s.webToken(status, "grant_type", "authorization_code", "code", code, "redirect_uri", callback, "code_verifier", verifier)
}

func (s *fixture) signIn(p *testbrowser.Page) *testbrowser.Page {
	s.t.Helper()
	return s.SubmitForm(s.t, p, "username", "alice", "password", phrase)
}

// callbackParams returns the parameters of the redirect to the client's callback.
func callbackParams(t *testing.T, p *testbrowser.Page) url.Values {
	t.Helper()
	requirePrefix(t, callback, p.Redirect(t))
	return p.ExternalURL.Query()
}

// TestSignIn runs login, consent and code redemption without JavaScript. A second visit needs no interaction.
func TestSignIn(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	p := s.Open(t, authorizePath())
	require.Equal(t, 200, p.Status)
	require.Contains(t, p.Text, "Shop &lt;b&gt;")
	refusal := s.SubmitForm(t, p, "username", "alice", "password", "wrong")
	require.Nil(t, refusal.ExternalURL, "a wrong password")
	require.Contains(t, refusal.Text, `role="alert"`, "a wrong password")
	p = s.signIn(refusal)
	require.Contains(t, p.Text, "Your name and profile", "no consent page")
	answer := callbackParams(t, s.SubmitForm(t, p, "decision", "allow"))
	assert.Equal(t, "s&t", answer.Get("state"))
	assert.Equal(t, s.node.URL, answer.Get("iss"))
	got := s.redeem(200, answer.Get("code"))
	require.NotNil(t, got["id_token"])
	assert.NotNil(t, got["refresh_token"])
	info := s.As("Bearer "+got["access_token"].(string)).Await(200, "GET", "/oauth2/userinfo", nil).JSON
	assert.Equal(t, "Alice", info["name"])
	s.redeem(400, answer.Get("code"))
	again := callbackParams(t, s.Open(t, authorizePath("prompt", "none")))
	refresh, _ := s.redeem(200, again.Get("code"))["refresh_token"].(string)

	denied := s.Open(t, authorizePath("scope", "openid read"))
	denial := callbackParams(t, s.SubmitForm(t, denied, "decision", "deny"))
	assert.Equal(t, "access_denied", denial.Get("error"))
	assert.Empty(t, denial.Get("code"))
	fresh := s.Open(t, authorizePath("prompt", "login"))
	require.NotEmpty(t, fresh.Forms, "prompt=login shows %s", fresh.Text)
	require.True(t, strings.HasSuffix(fresh.Forms[0].Action, "/login"))
	old := s.Cookies["keyraft-session"]
	callbackParams(t, s.signIn(fresh))
	assert.NotEqual(t, old, s.Cookies["keyraft-session"], "the cookie of before the login is good after it")
	assert.NotNil(t, s.webToken(200, "grant_type", "refresh_token", "refresh_token", refresh)["access_token"], "a fresh login has ended what lives by the session")
}

// TestCrossSitePostWorksOnlyForAuthorization checks that a cross-site authorization POST uses the existing session
// (OpenID Connect Core §3.1.2.1). Other cross-site forms have no effect.
func TestCrossSitePostWorksOnlyForAuthorization(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	login := s.Open(t, authorizePath())
	p := s.PostCrossSite(t, "/login", url.Values{"flow": login.Forms[0].Values["flow"], "username": {"alice"}, "password": {phrase}})
	assert.Equal(t, 403, p.Status, "a login form of another site")
	assert.Nil(t, p.ExternalURL, "a login form of another site")
	callbackParams(t, s.SubmitForm(t, s.signIn(login), "decision", "allow"))
	s.redeem(200, callbackParams(t, s.PostCrossSite(t, "/oauth2/authorize", authorizeForm())).Get("code"))
	stranger := testbrowser.New(http.DefaultClient, s.node.URL, func() string { return s.node.URL })
	p = stranger.SubmitForm(t, login, "username", "alice", "password", phrase)
	assert.Nil(t, p.ExternalURL, "another browser goes on with the login")
	assert.Equal(t, 400, p.Status, "another browser goes on with the login")
}

// TestLogoutNeedsConfirmationOrIDToken checks that logout requires confirmation unless the request has an ID token of
// this session.
func TestLogoutNeedsConfirmationOrIDToken(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	first := s.redeem(200, callbackParams(t, s.SubmitForm(t, s.signIn(s.Open(t, authorizePath())), "decision", "allow")).Get("code"))

	p := s.Open(t, "/oauth2/logout")
	require.NotEmpty(t, p.Forms, "nobody was asked: %s", p.Text)
	require.NotEmpty(t, s.Cookies["keyraft-session"], "nobody was asked")
	s.PostCrossSite(t, "/oauth2/logout", url.Values{"confirm": {"yes"}, "browser": p.Forms[0].Values["browser"]})
	require.NotEmpty(t, s.Cookies["keyraft-session"], "a form of another site must not sign out")

	s.SubmitForm(t, s.Open(t, "/oauth2/logout"))
	require.Empty(t, s.Cookies["keyraft-session"], "signed in after signing out")
	require.Nil(t, s.Open(t, authorizePath()).ExternalURL, "signed in after signing out")
	refusal := s.webToken(400, "grant_type", "refresh_token", "refresh_token", first["refresh_token"].(string))
	assert.Equal(t, "invalid_grant", refusal["error"], "a refresh token outlives its login")

	second := s.redeem(200, callbackParams(t, s.signIn(s.Open(t, authorizePath()))).Get("code"))
	hint := second["id_token"].(string)
	for _, bad := range []url.Values{
		{"id_token_hint": {hint}, "post_logout_redirect_uri": {"https://evil.example"}},
		{"id_token_hint": {hint}, "client_id": {"other"}},
		{"post_logout_redirect_uri": {"https://app.example/bye"}},
	} {
		p := s.Open(t, "/oauth2/logout?"+bad.Encode())
		assert.Equal(t, 400, p.Status, "%v", bad)
		assert.Nil(t, p.ExternalURL, "%v", bad)
		assert.NotEmpty(t, s.Cookies["keyraft-session"], "%v", bad)
	}

	bye := s.PostCrossSite(t, "/oauth2/logout",
		url.Values{"id_token_hint": {hint}, "post_logout_redirect_uri": {"https://app.example/bye"}, "state": {"x y"}})
	assert.Equal(t, "https://app.example/bye?state=x+y", bye.Redirect(t))
	assert.Empty(t, s.Cookies["keyraft-session"])

	p = s.Open(t, authorizePath("id_token_hint", hint, "prompt", "none"))
	got := callbackParams(t, p)
	assert.Equal(t, "login_required", got.Get("error"), "a hint for somebody who is signed out")
}

// TestPushedRequestsAtTheServer tests RFC 9126 end to end.
func TestPushedRequestsAtTheServer(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	push := func(status int, f url.Values) string {
		t.Helper()
		uri, _ := s.AsClient("web", s.secret).Await(status, "POST", "/oauth2/par", f).JSON["request_uri"].(string)
		return uri
	}
	push(400, authorizeForm("redirect_uri", "https://evil.example"))
	push(400, authorizeForm("scope", "admin"))
	uri := push(201, authorizeForm())
	p := s.Open(t, "/oauth2/authorize?"+url.Values{"client_id": {"web"}, "request_uri": {uri}}.Encode())
	s.redeem(200, callbackParams(t, s.SubmitForm(t, s.signIn(p), "decision", "allow")).Get("code"))
	got := callbackParams(t, s.Open(t, "/oauth2/authorize?"+url.Values{"client_id": {"web"}, "request_uri": {uri}}.Encode()))
	assert.Equal(t, "invalid_request_uri", got.Get("error"), "a request_uri that was used")
}

// TestFormPostResponseMode tests the Form Post Response Mode. An invalid redirect URI must give an error page
// instead.
func TestFormPostResponseMode(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	p := s.SubmitForm(t, s.signIn(s.Open(t, authorizePath("response_mode", "form_post"))), "decision", "allow")
	require.Equal(t, 200, p.Status, p.Text)
	require.Len(t, p.Forms, 1)
	require.Equal(t, callback, p.Forms[0].Action)
	s.redeem(200, p.Forms[0].Values.Get("code"))

	for _, path := range []string{
		authorizePath("redirect_uri", "https://evil.example"), authorizePath("client_id", "nobody"),
		authorizePath("redirect_uri", ""), "/oauth2/authorize",
	} {
		p := s.Open(t, path)
		assert.Equal(t, 400, p.Status, path)
		assert.Nil(t, p.ExternalURL, path)
		assert.Contains(t, p.Text, "<h1>", path)
		assert.NotContains(t, p.Text, "evil", path)
	}

	if p := s.Open(t, "/t/nobody"+authorizePath()); p.Status != 404 && p.Status != 400 {
		t.Errorf("no such tenant: %d", p.Status)
	}
	p = s.PostCrossSite(t, "/continue?ui_locales=de", url.Values{})
	assert.Equal(t, 405, p.Status, "POST /continue")
	assert.Contains(t, p.Text, "<h1>405 So nicht erreichbar</h1><p>Diese Adresse lässt sich nicht direkt öffnen.")

	for path, want := range map[string]string{ // the error is translated
		"/account/nowhere?ui_locales=de":                                           "<h1>404 ",
		authorizePath("redirect_uri", "https://evil.example/", "ui_locales", "de"): `</summary><p lang="en">redirect_uri does not exactly match`,
		authorizePath("client_id", "nobody", "ui_locales", "de"):                   `<p class="wrong">Diese Anwendung ist hier nicht registriert oder abgeschaltet.</p>`,
	} {
		p := s.Open(t, path)
		assert.Contains(t, p.Text, want, path)
		assert.Contains(t, p.Text, `<html lang="de">`, path)
	}
}

// TestApplicationsAreToldOfALogout checks back-channel logout tokens and front-channel frames. Only the
// logout page may load the frames.
func TestApplicationsAreToldOfALogout(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	notices := make(chan url.Values, 4)
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = r.ParseForm() // a malformed form has no token
		notices <- r.PostForm
	}))
	defer app.Close()
	s.patch("clients/web", 200,
		`{"backchannel_logout_uri": "`+app.URL+`/back", "frontchannel_logout_uri": "https://app.example/front?x=1"}`)
	first := s.redeem(200, callbackParams(t, s.SubmitForm(t, s.signIn(s.Open(t, authorizePath())), "decision", "allow")).Get("code"))
	hint := url.Values{"id_token_hint": {first["id_token"].(string)}, "post_logout_redirect_uri": {"https://app.example/bye"}}
	p := s.Open(t, "/oauth2/logout?"+hint.Encode())
	assert.Equal(t, 200, p.Status)
	assert.Contains(t, p.Text, `<iframe src="https://app.example/front?iss=`)
	assert.Contains(t, p.Text, `href="https://app.example/bye"`)
	assert.Regexp(t, "; frame-src https: http:$", p.Header.Get("Content-Security-Policy"))
	select {
	case form := <-notices:
		assert.Equal(t, 2, strings.Count(form.Get("logout_token"), "."))
	case <-time.After(testwait.Patience):
		t.Error("nobody was told by back channel")
	}
}
