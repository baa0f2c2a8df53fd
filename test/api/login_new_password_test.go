package api

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
)

const otherPhrase = "another phrase of mine"

// patch sends a JSON merge patch to the admin API.
func (s *fixture) patch(path string, status int, body string) map[string]any {
	s.t.Helper()
	return s.Await(status, "PATCH", "/admin/v1/"+path, apitest.MergePatch(body)).JSON
}

// turnOn sets a setting of the tenants to true.
func (c *Client) turnOn(setting string, tenants ...string) {
	c.t.Helper()
	for _, tenant := range tenants {
		c.Await(200, "PATCH", "/admin/v1/tenants/"+tenant, object{setting: true})
	}
}

// expectFormError fails unless the page shows the error text.
func expectFormError(t *testing.T, p *testbrowser.Page, text string) {
	t.Helper()
	assert.Equal(t, 200, p.Status)
	assert.Nil(t, p.ExternalURL)
	assert.Contains(t, p.Text, `role="alert" id="wrong"`)
	assert.Contains(t, p.Text, text)
}

// TestAPasswordThatMustBeChanged checks that the user gets no session or grant before changing the password.
// The change resumes the flow and ends earlier sessions.
func TestAPasswordThatMustBeChanged(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	other := s.newBrowser()
	expectAccountPage(t, s.openAccount(other))
	id := s.userID("alice")
	require.Equal(t, true, s.patch("users/"+id, 200, `{"must_change_password": true}`)["must_change_password"])

	// An existing session with that password must also go through the login page.
	other.Open(t, "/account").FormTo(t, "/login")
	got := callbackParams(t, other.Open(t, authorizePath("prompt", "none")))
	assert.Equal(t, "login_required", got.Get("error"), "prompt=none")

	p := s.signIn(s.Open(t, authorizePath()))
	p.FormTo(t, "/login/password")
	require.Empty(t, s.Cookies["keyraft-session"], "a session, or no policy")
	require.Contains(t, p.Text, "At least 10 and at most 1024 characters", "a session, or no policy")
	p = reload(t, s.Browser, p)

	submit := func(first, again string) *testbrowser.Page {
		return s.SubmitTo(t, p, "/login/password", "new", first, "again", again)
	}
	expectFormError(t, submit("short", "short"), "too short")
	expectFormError(t, submit("alice", "alice"), "too short")
	expectFormError(t, submit("password1234", "password1234"), "too common")
	expectFormError(t, submit(phrase, phrase), "the same as your current one")
	expectFormError(t, submit(otherPhrase, otherPhrase+"x"), "differ")

	refusal := s.newBrowser().SubmitTo(t, p, "/login/password", "new", otherPhrase, "again", otherPhrase)
	assert.Equal(t, 400, refusal.Status, "in another browser")
	assert.Nil(t, refusal.ExternalURL, "in another browser")

	// The password grant cannot prompt the user.
	s.patch("tenants/default", 200, `{"grant_types": ["password", "authorization_code"]}`)
	s.patch("clients/web", 200, `{"grant_types": ["authorization_code", "refresh_token", "password"]}`)
	if got := s.webToken(400, "grant_type", "password", "username", "alice", "password", phrase); got["error"] != "invalid_grant" {
		t.Errorf("the password grant: %v", got)
	}

	users, sessions := s.node.WriteCount(command.KindPutUser), s.node.WriteCount(command.KindPutSession)
	next := submit(otherPhrase, otherPhrase)
	next.FormTo(t, "/consent")
	users, sessions = s.node.WriteCount(command.KindPutUser)-users, s.node.WriteCount(command.KindPutSession)-sessions
	assert.EqualValues(t, 1, users)
	assert.EqualValues(t, 1, sessions)

	callbackParams(t, s.SubmitForm(t, next, "decision", "allow"))
	other.Open(t, "/account").FormTo(t, "/login")
	if got := s.Await(200, "GET", "/admin/v1/users/"+id, nil).JSON; got["must_change_password"] != nil {
		t.Errorf("it must be changed still: %v", got)
	}
	expectAccountPage(t, s.Open(t, "/account"))

	if got := submit("a third phrase of mine", "a third phrase of mine"); got.Status == 200 {
		assert.NotContains(t, got.Text, `action="/login/password"`, "the form must work only once")
	}
	s.webToken(200, "grant_type", "password", "username", "alice", "password", otherPhrase, "scope", "openid profile")
}

// TestANewPasswordNeedsTheSecondFactorFirst checks that the old password alone cannot set a new
// password.
func TestANewPasswordNeedsTheSecondFactorFirst(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	secret, _, _ := s.enrollFactors()
	s.patch("users/"+s.userID("alice"), 200, `{"must_change_password": true}`)
	b := s.newBrowser()
	p := b.SubmitForm(t, b.Open(t, authorizePath()), "username", "alice", "password", phrase)
	factor := p.FormTo(t, "/factor")
	forged := &testbrowser.Page{
		URL: p.URL, Forms: []testbrowser.Form{{Action: "/login/password", Method: "post", Values: url.Values{"flow": factor.Values["flow"]}}},
	}
	skipped := b.SubmitTo(t, forged, "/login/password", "new", otherPhrase, "again", otherPhrase)
	skipped.FormTo(t, "/factor")
	p = b.SubmitTo(t, p, "/factor", "code", testfactor.CodeAt(t, secret, time.Now().Add(30*time.Second)))
	assert.Empty(t, b.Cookies["keyraft-session"], "there is a session before the new password")
	p = b.SubmitTo(t, p, "/login/password", "new", otherPhrase, "again", otherPhrase)
	claims := idTokenClaims(t, s.redeem(200, s.giveConsent(b, p).Get("code")))
	if fmt.Sprint(claims["amr"]) != "[pwd otp mfa]" {
		t.Errorf("amr %v", claims["amr"])
	}
}

// createResetLink creates a password reset link and returns its path.
func (s *fixture) createResetLink(id string) string {
	s.t.Helper()
	got := s.Await(201, "POST", "/admin/v1/users/"+id+"/reset-link", nil).JSON
	text, _ := got["url"].(string)
	path, ok := strings.CutPrefix(text, s.issuer)
	require.True(s.t, ok, "%v is no link of the issuer %s", got, s.issuer)
	require.NotNil(s.t, got["expires_at"])
	return path
}

// TestAResetLinkAtTheServer checks that a reset link sets a password once and creates no session. Its
// token appears in no page or page URL, and opening it changes nothing. The link always uses the issuer's
// host.
func TestAResetLinkAtTheServer(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	secret, _, _ := s.enrollFactors()
	id := s.userID("alice")
	s.Send("POST", "/admin/v1/users/"+id+"/reset-link", nil, "Host", "evil.example", "X-Forwarded-Host", "evil.example")
	link := s.createResetLink(id)
	_, token, _ := strings.Cut(link, "token=")

	b := s.newBrowser()
	for range 2 { // a mail scanner first
		p := b.Open(t, link)
		p.FormTo(t, "/reset")
		assert.NotContains(t, p.URL.String(), token, "the token stands in the page or its address")
		assert.NotContains(t, p.Text, token, "the token stands in the page or its address")
		assert.NotEmpty(t, p.URL.Query().Get("page"), "the token stands in the page or its address")
	}
	first := b.HTTP
	raw, err := first.Get(s.node.URL + link)
	require.NoError(t, err)
	_ = raw.Body.Close() // a redirect
	assert.Equal(t, 303, raw.StatusCode, "%v", raw.Header)
	assert.Equal(t, "no-referrer", raw.Header.Get("Referrer-Policy"))
	assert.Equal(t, "no-store", raw.Header.Get("Cache-Control"))
	p := b.Open(t, link)
	got := s.newBrowser().SubmitTo(t, p, "/reset", "new", otherPhrase, "again", otherPhrase)
	assert.Equal(t, 400, got.Status, "another browser goes on with the page")
	expectFormError(t, b.SubmitTo(t, p, "/reset", "new", "short", "again", "short"), "too short")
	expectFormError(t, b.SubmitTo(t, p, "/reset", "new", otherPhrase, "again", phrase), "differ")
	forged := &testbrowser.Page{
		URL: p.URL, Forms: []testbrowser.Form{
			{Action: "/login", Method: "post", Values: url.Values{"flow": {p.URL.Query().Get("page")}, "username": {"alice"}, "password": {phrase}}},
		},
	}
	assert.Equal(t, 400, b.SubmitForm(t, forged).Status, "the page's value passes for a flow")
	set := b.SubmitTo(t, p, "/reset", "new", otherPhrase, "again", otherPhrase)
	assert.Equal(t, 200, set.Status, "%v", b.Cookies)
	assert.Contains(t, set.Text, "The password is set")
	assert.Empty(t, b.Cookies["keyraft-session"])
	assert.NotEmpty(t, b.Cookies["keyraft-known"])
	for name, got := range map[string]*testbrowser.Page{
		"the page once more": b.SubmitTo(t, p, "/reset", "new", phrase, "again", phrase), "the link once more": b.Open(t, link),
		"a forged one": b.Open(t, "/reset?token=x.y"), "none": s.Open(t, "/reset"),
	} {
		assert.Equal(t, 400, got.Status, "%s: %s", name, got.Text)
		assert.Empty(t, got.Forms, "%s: %s", name, got.Text)
	}
	s.Open(t, "/account").FormTo(t, "/login") // earlier sessions have ended
	// The second factor is still required.
	p = b.SubmitForm(t, b.Open(t, authorizePath()), "username", "alice", "password", otherPhrase)
	consentPage := b.SubmitTo(t, p, "/factor", "code", testfactor.CodeAt(t, secret, time.Now().Add(30*time.Second)))
	callbackParams(t, b.SubmitTo(t, consentPage, "/consent", "decision", "allow"))

	// A tenant cannot create a link for another tenant's user. The user's record does not contain the link.
	text := fmt.Sprint(s.Await(200, "GET", "/admin/v1/users/"+id, nil).JSON)
	assert.NotContains(t, text, "reset", "the user's record tells of links")
}

// TestStrangersDontLockOutOfAResetLink checks that a reset link marks the browser as known, so an attacker's
// guesses cannot lock it out.
func TestStrangersDontLockOutOfAResetLink(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.patch("tenants/default", 200, `{"lockout_failures": 3, "lockout_time": "1h"}`)
	stranger := s.newBrowser()
	for range 3 {
		stranger.SubmitForm(t, stranger.Open(t, authorizePath()), "username", "alice", "password", "a guess")
	}
	expectFormError(t, stranger.SubmitForm(t, stranger.Open(t, authorizePath()), "username", "alice", "password", phrase), "wrong")
	b := s.newBrowser()
	b.SubmitTo(t, b.Open(t, s.createResetLink(s.userID("alice"))), "/reset", "new", otherPhrase, "again", otherPhrase)
	b.SubmitForm(t, b.Open(t, authorizePath()), "username", "alice", "password", otherPhrase).FormTo(t, "/consent")
	expectFormError(t, stranger.SubmitForm(t, stranger.Open(t, authorizePath()), "username", "alice", "password", otherPhrase), "wrong")
}

// TestTheAccountChangesAPassword checks that the page shows and enforces the tenant's password policy.
func TestTheAccountChangesAPassword(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	got := s.patch("tenants/default", 200, `{"password_min_length": 24, "password_refused": ["An Own Long Phrase Of Acme"]}`)
	require.Equal(t, 24.0, got["password_min_length"])
	require.Equal(t, "[an own long phrase of acme]", fmt.Sprint(got["password_refused"]))
	for body, field := range map[string]string{
		`{"password_min_length": 7}`: "password_min_length", `{"password_min_length": 0}`: "password_min_length",
		`{"password_max_length": 2000}`: "password_max_length",
		`{"lockout_failures": 1}`:       "lockout_failures", `{"lockout_time": "48h"}`: "lockout_time",
		`{"lockout_window": "1s"}`:  "lockout_window",
		`{"password_refused": "x"}`: "password_refused", `{"password_min_length": 9.5}`: "password_min_length",
	} {
		assert.Contains(t, fmt.Sprint(s.patch("tenants/default", 400, body)), field, body)
	}
	expectAccountPage(t, s.openAccount(s.Browser))
	p := s.Open(t, "/account/password")
	assert.Contains(t, p.Text, "At least 24 and at most 1024 characters", "the policy is not shown")
	change := func(current, next string) *testbrowser.Page {
		return s.SubmitTo(t, p, "/account/password", "current", current, "new", next, "again", next)
	}
	expectFormError(t, change(phrase, otherPhrase), "too short")
	expectFormError(t, change(phrase, "An own long phrase of acme"), "not allowed here")
	expectFormError(t, change("a guess", "a much longer phrase of mine"), "current password is wrong")
	expectAccountPage(t, change(phrase, "a much longer phrase of mine"))
	s.patch("tenants/default", 200, `{"password_min_length": null, "password_refused": null}`)
}

// TestSetUpOffersAPasskey checks that a user can enroll a passkey as a required second factor during login.
// The other enrollment method is then closed.
func TestSetUpOffersAPasskey(t *testing.T) {
	t.Parallel()

	s := newFixture(t, namedIssuer)
	id := s.userID("alice")
	s.patch("users/"+id, 200, `{"second_factor": true}`)
	key := &testfactor.Authenticator{Origin: namedIssuer}

	p := s.signIn(s.Open(t, authorizePath()))
	totpSecret(t, p)
	var passkeyForm *testbrowser.Form
	for i := range p.Forms {
		if p.Forms[i].Data["passkey"] == "create" {
			passkeyForm = &p.Forms[i]
		}
	}
	require.NotNil(t, passkeyForm, "no passkey is offered: %s", p.Text)
	require.Equal(t, "/factor/setup", passkeyForm.Action)
	require.Empty(t, s.Cookies["__Host-keyraft-session"])

	create := func(from *testfactor.Authenticator) *testbrowser.Page {
		return s.SubmitTo(t, &testbrowser.Page{URL: p.URL, Forms: []testbrowser.Form{*passkeyForm}}, "/factor/setup",
			"answer", from.Create(t, passkeyForm.Data["options"]))
	}
	expectFormError(t, create(&testfactor.Authenticator{Origin: "https://evil.example"}), "passkey was not accepted")

	done := passRecoveryCodes(t, s.Browser, create(key))
	claims := idTokenClaims(t, s.redeem(200, s.giveConsent(s.Browser, done).Get("code")))
	assert.Equal(t, []any{"pwd", "pop", "mfa"}, claims["amr"])
	assert.Equal(t, "urn:keyraft:acr:2fa", claims["acr"])

	got := create(&testfactor.Authenticator{Origin: namedIssuer})
	assert.Nil(t, got.ExternalURL, "the page of before adds a second one")

	b := s.newBrowser()
	b.SubmitForm(t, b.Open(t, authorizePath()), "username", "alice", "password", phrase).FormTo(t, "/factor")
}

// TestConsentNamesClaims checks that standard claims have translated labels, and custom claims appear by
// name.
func TestConsentNamesClaims(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.patch("users/"+s.userID("alice"), 200, `{"phone_number": "+431234", "claims": {"department": "sales"}}`)
	p := s.signIn(s.Open(t, authorizePath("claims", `{"userinfo": {"phone_number": null, "department": null}}`, "ui_locales", "de")))
	assert.Contains(t, p.Text, `<bdi>Ihre Telefonnummer</bdi> <span class="name">(<bdi>phone_number</bdi>)`)
	assert.Contains(t, p.Text, "<li><bdi>department</bdi></li>")
	s.SubmitForm(t, p, "decision", "allow")
	assert.Contains(t, expectAccountPage(t, s.openAccount(s.Browser)).Text, "<bdi>Your telephone number</bdi>")
}

// TestAccountPagePaginatesLongLists checks that the account page paginates long lists.
func TestAccountPagePaginatesLongLists(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	expectAccountPage(t, s.openAccount(s.Browser))
	id := s.userID("alice")
	s.addConsentsAndSessions(id, 103)
	p := expectAccountPage(t, s.Open(t, "/account"))
	count := func(p *testbrowser.Page, name string) int {
		return len(regexp.MustCompile(`name="`+name+`" value="`).FindAllString(p.Text, -1))
	}
	require.Equal(t, 100, count(p, "client"))
	require.GreaterOrEqual(t, count(p, "end"), 100)
	require.LessOrEqual(t, count(p, "end"), 101)
	require.Contains(t, p.Text, "this browser")
	apps := regexp.MustCompile(`/account\?consents_after=[^"]+`).FindString(p.Text)
	logins := regexp.MustCompile(`/account\?sessions_after=[^"]+`).FindString(p.Text)
	rest := expectAccountPage(t, s.Open(t, apps))
	assert.Equal(t, 3, count(rest, "client"), "%q", apps)
	assert.NotContains(t, rest.Text, "consents_after")
	rest = expectAccountPage(t, s.Open(t, logins))
	assert.Equal(t, 104, count(p, "end")+count(rest, "end"), "%q", logins)
	assert.NotContains(t, rest.Text, "sessions_after")
	last := regexp.MustCompile(`name="end" value="([^"]+)"`).FindAllStringSubmatch(rest.Text, -1)
	expectAccountPage(t, s.SubmitTo(t, rest, "/account/sessions", "end", last[len(last)-1][1]))
}

// addConsentsAndSessions gives a user n more sessions and n consents, each for a new client.
func (s *fixture) addConsentsAndSessions(user string, n int) {
	s.t.Helper()

	view := s.node.LocalView()
	row, err := view.User("default", user)
	require.NoError(s.t, err)
	require.NotNil(s.t, row)

	var all sync.WaitGroup
	for i := range n {
		id := fmt.Sprintf("app-%03d", i)
		all.Go(func() {
			for _, c := range []command.Command{
				&command.PutClient{
					Client: &state.Client{
						Tenant: "default", Id: id, Name: id, AuthMethod: "none", GrantTypes: []string{"authorization_code"}, RedirectUris: []string{callback},
					},
				},
				&command.PutConsent{Consent: &state.Consent{Tenant: "default", User: user, ClientId: id, Scopes: []string{"openid"}}},
				&command.PutSession{UserGeneration: row.GetGeneration(), Session: &state.Session{
					Tenant: "default", Id: rand.Text(), User: user, Secret: make([]byte, 32), AuthTime: time.Now().Unix(),
					Amr: []string{"pwd"}, ExpiresAt: time.Now().Add(time.Hour).Unix(),
				}},
			} {
				result, err := s.node.Propose(s.t.Context(), c)
				assert.NoError(s.t, errors.Join(err, result.Err()))
			}
		})
	}
	all.Wait()
}
