package api

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tokens"
)

// namedIssuer has a host name, which passkeys require. The tests connect to the node's real address.
const namedIssuer = "https://id.example"

// openAccount opens the account page and signs in if necessary.
func (s *fixture) openAccount(b *testbrowser.Browser) *testbrowser.Page {
	s.t.Helper()
	p := b.Open(s.t, "/account")
	if p.Status == 200 && len(p.Forms) > 0 && p.Forms[0].Action == "/login" {
		p = b.SubmitForm(s.t, p, "username", "alice", "password", phrase)
	}
	return p
}

// expectAccountPage fails unless p is the account page.
func expectAccountPage(t *testing.T, p *testbrowser.Page) *testbrowser.Page {
	t.Helper()
	require.Equal(t, 200, p.Status, "%d at %s, not the account", p.Status, p.URL)
	require.Equal(t, "/account", p.URL.Path, "%d at %s, not the account", p.Status, p.URL)
	require.Contains(t, p.Text, "Where you are signed in", "%d at %s, not the account", p.Status, p.URL)
	return p
}

// totpSecret returns the authenticator secret that a page displays.
func totpSecret(t *testing.T, p *testbrowser.Page) string {
	t.Helper()
	m := regexp.MustCompile(`<code>([A-Z2-7]{32})</code>`).FindStringSubmatch(p.Text)
	require.NotNil(t, m, "%d at %s shows no secret:\n%s", p.Status, p.URL, p.Text)
	require.Contains(t, p.Text, "<svg", "the QR code")
	return m[1]
}

// enrollFactors sets up an authenticator and recovery codes for alice. used is the code that confirmed
// the setup.
func (s *fixture) enrollFactors() (secret, used string, codes []string) {
	s.t.Helper()
	expectAccountPage(s.t, s.openAccount(s.Browser))
	p := s.Open(s.t, "/account/authenticator")
	secret = totpSecret(s.t, p)
	refusal := s.SubmitTo(s.t, p, "/account/authenticator", "code", "12")
	require.Contains(s.t, refusal.Text, `role="alert"`, "a wrong first code")
	require.Equal(s.t, secret, totpSecret(s.t, refusal), "a wrong first code")
	used = testfactor.CodeAt(s.t, secret, time.Now())
	expectAccountPage(s.t, s.SubmitTo(s.t, refusal, "/account/authenticator", "code", used))
	p = s.SubmitTo(s.t, s.Open(s.t, "/account/recovery"), "/account/recovery")
	for _, m := range regexp.MustCompile(`<code>([A-Z2-7-]{20,})</code>`).FindAllStringSubmatch(p.Text, -1) {
		codes = append(codes, m[1])
	}
	if len(codes) != 10 {
		s.t.Fatalf("%d recovery codes: %s", len(codes), p.Text)
	}
	return secret, used, codes
}

// idTokenClaims returns the claims of the ID token in a token response.
func idTokenClaims(t *testing.T, answer map[string]any) map[string]any {
	t.Helper()
	return jwtClaims(t, answer["id_token"])
}

// giveConsent confirms the consent page, if shown, and returns the authorization response.
func (s *fixture) giveConsent(b *testbrowser.Browser, p *testbrowser.Page) url.Values {
	s.t.Helper()
	if p.ExternalURL == nil {
		p = b.SubmitTo(s.t, p, "/consent", "decision", "allow")
	}
	return callbackParams(s.t, p)
}

// TestSessionNeedsTheSecondFactor checks that a password alone creates no session. The second factor creates the session
// and is reported to the client. Each code works once.
func TestSessionNeedsTheSecondFactor(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	secret, used, codes := s.enrollFactors()
	b := s.newBrowser()
	p := b.SubmitForm(t, b.Open(t, authorizePath()), "username", "alice", "password", phrase)
	p.FormTo(t, "/factor")
	require.Empty(t, b.Cookies["keyraft-session"], "a password alone has made a session")
	for _, path := range []string{"/account", "/account/authenticator", authorizePath()} {
		b.Open(t, path).FormTo(t, "/login")
	}
	got := callbackParams(t, b.Open(t, authorizePath("prompt", "none")))
	assert.Equal(t, "login_required", got.Get("error"), "prompt=none after a password alone")
	b.SubmitTo(t, p, "/factor", "code", "000 000").FormTo(t, "/factor")
	refusal := b.SubmitTo(t, p, "/factor", "code", used)
	assert.Nil(t, refusal.ExternalURL, "the code that set the authenticator up")
	assert.Contains(t, refusal.Text, `role="alert"`, "the code that set the authenticator up")
	// Neither consent nor enrolling another authenticator skips a step.
	flow := url.Values{"flow": p.FormTo(t, "/factor").Values["flow"], "decision": {"allow"}, "code": {"1"}, "enrolment": {"x"}}
	for _, path := range []string{"/consent", "/factor/setup"} {
		got := b.SubmitTo(t, &testbrowser.Page{URL: p.URL, Forms: []testbrowser.Form{{Action: path, Method: "post", Values: flow}}}, path)
		assert.Nil(t, got.ExternalURL, "%s skips the second step", path)
		assert.Empty(t, b.Cookies["keyraft-session"], "%s skips the second step", path)
		got.FormTo(t, "/factor")
	}
	next := testfactor.CodeAt(t, secret, time.Now().Add(30*time.Second))
	p = b.SubmitTo(t, p, "/factor", "code", next[:3]+" "+next[3:])
	answer := s.giveConsent(b, p)
	claims := idTokenClaims(t, s.redeem(200, answer.Get("code")))
	assert.Equal(t, []any{"pwd", "otp", "mfa"}, claims["amr"])
	assert.Equal(t, "urn:keyraft:acr:2fa", claims["acr"])
	expectAccountPage(t, b.Open(t, "/account"))

	other := s.newBrowser() // a recovery code stands in for the app, once
	p = other.SubmitForm(t, other.Open(t, authorizePath()), "username", "alice", "password", phrase)
	other.SubmitTo(t, p, "/factor", "code", next).FormTo(t, "/factor")
	s.giveConsent(other, other.SubmitTo(t, p, "/factor", "code", strings.ToLower(codes[0])))
	third := s.newBrowser()
	p = third.SubmitForm(t, third.Open(t, authorizePath()), "username", "alice", "password", phrase)
	third.SubmitTo(t, p, "/factor", "code", codes[0]).FormTo(t, "/factor")
	cancelled := callbackParams(t, third.SubmitTo(t, p, "/factor", "cancel", "yes"))
	assert.Equal(t, "access_denied", cancelled.Get("error"), "cancelled")
}

func TestALogoutEndsAnIdleSession(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	expectAccountPage(t, s.openAccount(s.Browser))
	sessions := "/admin/v1/users/" + s.userID("alice") + "/sessions"
	s.patch("tenants/default", 200, `{"settings":{"session_idle_lifetime":1}}`)
	time.Sleep(2 * time.Second) // a visit would keep it from going idle
	s.Open(t, "/account").FormTo(t, "/login")
	assert.Len(t, s.Await(200, "GET", sessions, nil).JSON["items"], 1)
	s.SubmitForm(t, s.Open(t, "/oauth2/logout"), "confirm", "yes")
	assert.Empty(t, s.Await(200, "GET", sessions, nil).JSON["items"])
}

func TestALogoutEndsTheBrowsersUnfinishedLogins(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ hasSession, signsOut bool }{
		"with a session": {true, true}, "without one": {false, true}, "no logout": {false, false},
	} {
		s := newFixture(t)
		left := s.signIn(s.Open(t, authorizePath("acr_values", "urn:keyraft:acr:2fa")))
		delete(s.Cookies, "keyraft-session")
		if c.hasSession {
			expectAccountPage(t, s.openAccount(s.Browser))
			s.SubmitForm(t, s.Open(t, "/oauth2/logout"), "confirm", "yes")
		} else if c.signsOut {
			s.Open(t, "/oauth2/logout")
		}
		s.SubmitTo(t, left, "/factor/setup", "code", testfactor.CodeAt(t, totpSecret(t, left), time.Now()))
		assert.Equal(t, c.signsOut, s.Cookies["keyraft-session"] == "", name)
	}
}

func TestAFactorThatIsSetUpAtALoginIsAudited(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	p := s.signIn(s.Open(t, authorizePath("acr_values", "urn:keyraft:acr:2fa")))
	s.SubmitTo(t, p, "/factor/setup", "code", testfactor.CodeAt(t, totpSecret(t, p), time.Now()))
	rows := s.Await(200, "GET", "/admin/v1/audit?"+newForm("actor", "user alice", "kind", "credential").Encode(), nil)
	assert.NotEmpty(t, rows.JSON["items"])
}

// TestWrongCodesLockTheSecondFactor checks that wrong codes lock the second factor across all login attempts. A
// correct password does not lift the lock.
func TestWrongCodesLockTheSecondFactor(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	secret, _, codes := s.enrollFactors()
	b := s.newBrowser()
	p := b.SubmitForm(t, b.Open(t, authorizePath()), "username", "alice", "password", phrase)
	for range 10 {
		p = b.SubmitTo(t, p, "/factor", "code", "000000")
	}
	b = s.newBrowser()
	p = b.SubmitForm(t, b.Open(t, authorizePath()), "username", "alice", "password", phrase)
	for _, right := range []string{testfactor.CodeAt(t, secret, time.Now().Add(30*time.Second)), codes[0]} {
		p = b.SubmitTo(t, p, "/factor", "code", right)
		p.FormTo(t, "/factor")
	}
	expectAccountPage(t, s.Open(t, "/account")) // existing sessions stay valid
	users := s.Await(200, "GET", "/admin/v1/users?username=alice", nil).JSON
	id := users["items"].([]any)[0].(map[string]any)["id"].(string)
	s.Await(204, "DELETE", "/admin/v1/users/"+id+"/lockout", nil)
	s.giveConsent(b, b.SubmitTo(t, p, "/factor", "code", codes[0]))
}

// TestClientCanRequireStepUp checks that a client can require two factors within the same session (RFC 9470). A user without
// a second factor must set one up.
func TestClientCanRequireStepUp(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	const two = "urn:keyraft:acr:2fa"
	first := idTokenClaims(t, s.redeem(200, s.giveConsent(s.Browser, s.signIn(s.Open(t, authorizePath()))).Get("code")))
	assert.Equal(t, []any{"pwd"}, first["amr"])
	assert.Equal(t, "urn:keyraft:acr:1fa", first["acr"])
	old := s.Cookies["keyraft-session"]

	got := callbackParams(t, s.Open(t, authorizePath("acr_values", two, "prompt", "none")))
	assert.Equal(t, "interaction_required", got.Get("error"), "prompt=none")

	p := s.Open(t, authorizePath("acr_values", two))
	secret := totpSecret(t, p)

	other := s.newBrowser() // an attacker who knows the password and waits
	otherPage := other.SubmitForm(t, other.Open(t, authorizePath("acr_values", two)), "username", "alice", "password", phrase)
	theirSecret := totpSecret(t, otherPage)

	p = s.SubmitTo(t, p, "/factor/setup", "code", "x")
	assert.Equal(t, secret, totpSecret(t, p), "a wrong first code makes another secret")
	codesPage := s.SubmitTo(t, p, "/factor/setup", "code", testfactor.CodeAt(t, secret, time.Now()))
	params := callbackParams(t, passRecoveryCodes(t, s.Browser, codesPage))
	up := idTokenClaims(t, s.redeem(200, params.Get("code")))
	assert.Equal(t, []any{"pwd", "otp", "mfa"}, up["amr"])
	assert.Equal(t, two, up["acr"])
	assert.Equal(t, first["sid"], up["sid"])

	late := other.SubmitTo(t, otherPage, "/factor/setup", "code", testfactor.CodeAt(t, theirSecret, time.Now()))
	late.FormTo(t, "/factor")
	assert.Empty(t, other.Cookies["keyraft-session"], "a second factor was replaced with a password alone")
	other.SubmitTo(t, late, "/factor", "code", testfactor.CodeAt(t, theirSecret, time.Now().Add(30*time.Second))).FormTo(t, "/factor")

	assert.NotEqual(t, old, s.Cookies["keyraft-session"], "the cookie of before the step up is good after it")
	again := idTokenClaims(t, s.redeem(200, callbackParams(t, s.Open(t, authorizePath("acr_values", two, "prompt", "none"))).Get("code")))
	assert.Equal(t, two, again["acr"], "a second visit")

	s.Cookies["keyraft-session"] = old
	s.Open(t, authorizePath()).FormTo(t, "/login")
}

// TestPasskeyWorksAloneAndAsSecondFactor adds a passkey, uses it alone and as a second factor, and removes it. Each
// assertion works once.
func TestPasskeyWorksAloneAndAsSecondFactor(t *testing.T) {
	t.Parallel()
	s := newFixture(t, namedIssuer)
	key := &testfactor.Authenticator{Origin: namedIssuer}
	expectAccountPage(t, s.openAccount(s.Browser))
	p := s.Open(t, "/account/passkey")
	form := p.FormTo(t, "/account/passkey")
	evil := &testfactor.Authenticator{Origin: "https://evil.example"}
	refusal := s.SubmitTo(t, p, "/account/passkey", "answer", evil.Create(t, form.Data["options"]))
	assert.Contains(t, refusal.Text, `role="alert" id="wrong"`, "a passkey of another origin")
	p = expectAccountPage(t, s.SubmitTo(t, p, "/account/passkey", "answer", key.Create(t, form.Data["options"]), "name", "my <b>phone"))
	assert.Contains(t, p.Text, "my &lt;b&gt;phone", "the account lacks it")

	b := s.newBrowser()
	p = b.Open(t, authorizePath())
	assert.NotContains(t, p.Text, "allowCredentials", "the login page tells of passkeys")
	login := p.FormTo(t, "/passkey")
	answer := key.Get(t, login.Data["options"])
	got := s.newBrowser().SubmitTo(t, p, "/passkey", "answer", answer)
	assert.Nil(t, got.ExternalURL, "another browser shows it")
	assert.Equal(t, 400, got.Status, "another browser shows it")
	claims := idTokenClaims(t, s.redeem(200, s.giveConsent(b, b.SubmitTo(t, p, "/passkey", "answer", answer)).Get("code")))
	assert.Equal(t, []any{"pop", "mfa"}, claims["amr"])
	assert.Equal(t, "urn:keyraft:acr:2fa", claims["acr"])
	b.SubmitTo(t, b.Open(t, "/account"), "/account/sessions", "others", "yes")
	delete(b.Cookies, "__Host-keyraft-session")
	again := b.SubmitTo(t, p, "/passkey", "answer", answer, "once", "") // not as a repeat, which gets the first session
	assert.Nil(t, again.ExternalURL, "the same answer once more")
	assert.Contains(t, again.Text, `role="alert" id="wrong"`, "the same answer once more")

	p = b.SubmitForm(t, b.Open(t, authorizePath()), "username", "alice", "password", phrase)
	second := p.FormTo(t, "/factor")
	assert.False(t, second.Values.Has("code"), "a code is asked for, and there is none")
	var passkeyForm *testbrowser.Form
	for i := range p.Forms {
		if p.Forms[i].Data["options"] != "" {
			passkeyForm = &p.Forms[i]
		}
	}
	if passkeyForm == nil {
		t.Fatalf("no passkey is asked for: %s", p.Text)
	}
	touch := func(a *testfactor.Response) { a.Verified = false }
	passkeyPage := &testbrowser.Page{URL: p.URL, Forms: []testbrowser.Form{*passkeyForm}}
	p = b.SubmitTo(t, passkeyPage, "/factor", "answer", key.Get(t, passkeyForm.Data["options"], touch))
	claims = idTokenClaims(t, s.redeem(200, callbackParams(t, p).Get("code")))
	if fmt.Sprint(claims["amr"]) != "[pwd pop mfa]" {
		t.Errorf("amr %v", claims["amr"])
	}

	remove := regexp.MustCompile(`/account/remove\?id=[A-Za-z0-9_-]+`).FindString(expectAccountPage(t, b.Open(t, "/account")).Text)
	p = expectAccountPage(t, b.SubmitTo(t, b.Open(t, remove), "/account/remove"))
	assert.NotContains(t, p.Text, "phone", "it is still there")
	c := s.newBrowser()
	p = c.Open(t, authorizePath())
	got = c.SubmitTo(t, p, "/passkey", "answer", key.Get(t, p.FormTo(t, "/passkey").Data["options"]))
	assert.Nil(t, got.ExternalURL, "a passkey that was removed signs in")
}

// TestUsersListAndEndTheirSessions checks that users can list and end their sessions.
func TestUsersListAndEndTheirSessions(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	b, c := s.newBrowser(), s.newBrowser()
	for _, one := range []*testbrowser.Browser{s.Browser, b, c} {
		expectAccountPage(t, s.openAccount(one))
	}

	p := s.Open(t, "/account")
	ends := slices.DeleteFunc(slices.Clone(p.FormTo(t, "/account/sessions").Buttons),
		func(b string) bool { return !strings.HasPrefix(b, "end=") })
	require.Len(t, ends, 3)
	refresh, _ := s.redeem(200, s.giveConsent(b, b.Open(t, authorizePath())).Get("code"))["refresh_token"].(string)

	expectAccountPage(t, s.SubmitTo(t, p, "/account/sessions", "others", "yes"))
	for _, one := range []*testbrowser.Browser{b, c} {
		one.Open(t, "/account").FormTo(t, "/login")
	}
	assert.Equal(t, "invalid_grant", s.webToken(400, "grant_type", "refresh_token", "refresh_token", refresh)["error"],
		"a refresh token outlives its session")

	// A user cannot end another user's session.
	s.create("users", map[string]any{"username": "bob", "password": phrase})
	bobs := b.SubmitForm(t, b.Open(t, "/account"), "username", "bob", "password", phrase)
	mine := slices.IndexFunc(s.Open(t, "/account").FormTo(t, "/account/sessions").Buttons,
		func(b string) bool { return strings.HasPrefix(b, "end=") })
	sid := strings.TrimPrefix(s.Open(t, "/account").FormTo(t, "/account/sessions").Buttons[mine], "end=")
	expectAccountPage(t, b.SubmitTo(t, bobs, "/account/sessions", "end", sid))

	p = expectAccountPage(t, s.Open(t, "/account"))
	out := s.SubmitTo(t, p, "/account/sessions", "end", sid)
	assert.Empty(t, s.Cookies["keyraft-session"], "ending one's own")
	assert.Contains(t, out.Text, "signed out", "ending one's own")
}

// TestForgetAConsentAtTheAccount checks that a client loses access when consent is revoked.
func TestForgetAConsentAtTheAccount(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	got := s.redeem(200, s.giveConsent(s.Browser, s.signIn(s.Open(t, authorizePath()))).Get("code"))
	p := s.Open(t, "/account")
	require.Contains(t, p.Text, "Shop &lt;b&gt;", "the consent is not listed")
	expectAccountPage(t, s.SubmitTo(t, p, "/account/consents", "client", "web"))
	assert.Equal(t, "invalid_grant",
		s.webToken(400, "grant_type", "refresh_token", "refresh_token", got["refresh_token"].(string))["error"], "the refresh token is good")
	active := s.AsClient("web", s.secret).Await(200, "POST", "/oauth2/introspect", "token="+got["access_token"].(string)).JSON
	assert.Equal(t, false, active["active"], "the access token is active")
	s.Open(t, authorizePath()).FormTo(t, "/consent")
}

// TestPasswordChangeEndsOtherSessions checks that a password change ends all other sessions.
func TestPasswordChangeEndsOtherSessions(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	b := s.newBrowser()
	expectAccountPage(t, s.openAccount(b))
	expectAccountPage(t, s.openAccount(s.Browser))
	const next = "another phrase of mine"
	p := s.Open(t, "/account/password")
	for name, pairs := range map[string][]string{
		"a wrong one": {"current", "wrong", "new", next, "again", next}, "two that differ": {"current", phrase, "new", next, "again", next + "x"},
		"a weak one": {"current", phrase, "new", "short", "again", "short"}, "none": {"current", phrase},
		"the user's name": {"current", phrase, "new", "alice", "again", "alice"},
	} {
		assert.Contains(t, s.SubmitTo(t, p, "/account/password", pairs...).Text, `role="alert"`, name)
	}
	old := s.Cookies["keyraft-session"]
	expectAccountPage(t, s.SubmitTo(t, p, "/account/password", "current", phrase, "new", next, "again", next))
	b.Open(t, "/account").FormTo(t, "/login")
	now := s.Cookies["keyraft-session"]
	s.Cookies["keyraft-session"] = old
	s.Open(t, "/account").FormTo(t, "/login")
	s.Cookies["keyraft-session"] = now
	expectAccountPage(t, s.Open(t, "/account"))
	b.SubmitForm(t, b.Open(t, "/account"), "username", "alice", "password", phrase).FormTo(t, "/login")
	expectAccountPage(t, b.SubmitForm(t, b.Open(t, "/account"), "username", "alice", "password", next))
}

// TestAccountFormsNeedTheSessionsToken checks that a form requires the token of this session and browser.
func TestAccountFormsNeedTheSessionsToken(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	s.enrollFactors()
	p := expectAccountPage(t, s.Open(t, "/account"))
	token := p.FormTo(t, "/account/sessions").Values.Get("token")
	remove := regexp.MustCompile(`/account/remove\?id=([A-Za-z0-9_-]+)`).FindStringSubmatch(p.Text)[1]

	s.create("users", map[string]any{"username": "bob", "password": phrase})
	b := s.newBrowser()
	bobs := expectAccountPage(t, b.SubmitForm(t, b.Open(t, "/account"), "username", "bob", "password", phrase)).FormTo(t,
		"/account/sessions").Values.Get("token")
	require.NotEmpty(t, token, "two logins have one token")
	require.NotEqual(t, bobs, token, "two logins have one token")

	for path, form := range map[string]url.Values{
		"/account/sessions": {"others": {"yes"}}, "/account/consents": {"client": {"web"}},
		"/account/remove": {"id": {remove}}, "/account/recovery": {},
		"/account/password":      {"current": {phrase}, "new": {"another phrase of mine"}, "again": {"another phrase of mine"}},
		"/account/authenticator": {"code": {"000000"}, "enrolment": {"x"}}, "/account/passkey": {"answer": {"{}"}},
	} {
		for name, forged := range map[string]string{"none": "", "another login's": bobs, "a changed one": token[1:] + "A"} {
			form.Set("token", forged)
			got := s.SubmitTo(t, &testbrowser.Page{URL: p.URL, Forms: []testbrowser.Form{{Action: path, Method: "post", Values: form}}}, path)
			assert.Equal(t, 403, got.Status, "POST %s with a token that is %s", path, name)
		}
		form.Set("token", token)
		assert.Equal(t, 403, s.PostCrossSite(t, path, form).Status, "POST %s by another site", path)
	}

	p = expectAccountPage(t, s.Open(t, "/account"))
	assert.Contains(t, p.Text, remove, "a forged form has removed the second factor")
	p = s.Open(t, "/account?done=yes")
	assert.Equal(t, "no-store", p.Header.Get("Cache-Control"), "the account is kept by caches")
}

// newPasskeyCommand gives a user a passkey with which nobody can sign in.
func newPasskeyCommand(tenant, user string) *command.PutCredential {
	return &command.PutCredential{
		Credential: &state.Credential{Tenant: tenant, User: user, Id: rand.Text(), Kind: state.KindPasskey, Public: []byte("{}")},
	}
}

// setOldSession gives a browser a session in which alice authenticated age ago.
func (s *fixture) setOldSession(b *testbrowser.Browser, age time.Duration, amr ...string) {
	s.t.Helper()
	view := s.node.LocalView()
	user, err := view.UserByName("default", "alice")
	require.NoError(s.t, err)
	require.NotNil(s.t, user)
	secret := []byte(rand.Text())
	hashes, err := s.node.ClusterKeys.HashSecret(view, secret)
	require.NoError(s.t, err)
	row := &state.Session{
		Tenant: "default", Id: rand.Text(), User: user.GetId(), Secret: hashes[0][:],
		AuthTime: time.Now().Add(-age).Unix(), Amr: amr, ExpiresAt: time.Now().Add(time.Hour).Unix(),
	}
	result, err := s.node.Propose(s.t.Context(), &command.PutSession{Session: row, UserGeneration: user.GetGeneration()})
	require.NoError(s.t, errors.Join(err, result.Err()))
	plain := []byte(apitest.ToJSON(map[string]any{"t": "default", "i": row.GetId(), "s": secret, "u": time.Now().Unix(), "l": 3600}))
	cookie, err := tokens.NewSealer(s.node.ClusterKeys, tokens.KeyCode).Seal(view, "session cookie", plain)
	require.NoError(s.t, err)
	b.Cookies["keyraft-session"] = cookie
}

// TestCredentialFormsNeedARecentLogin checks that viewing or submitting credential forms requires a recent
// login. A user with a second factor must present it, even after a fresh password.
func TestCredentialFormsNeedARecentLogin(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	changes := []string{"/account/authenticator", "/account/passkey", "/account/recovery", "/account/remove", "/account/password"}
	wants := func(b *testbrowser.Browser, form string) {
		t.Helper()
		token := expectAccountPage(t, b.Open(t, "/account")).FormTo(t, "/account/sessions").Values
		for _, path := range changes {
			b.Open(t, path).FormTo(t, form)
			sent := &testbrowser.Page{URL: &url.URL{}, Forms: []testbrowser.Form{{Action: path, Method: "post", Values: token}}}
			password := "another phrase of mine"
			b.SubmitTo(t, sent, path, "new", password, "again", password, "current", phrase, "id", "x").FormTo(t, form)
		}
	}
	b := s.newBrowser()
	s.setOldSession(b, 20*time.Minute, "pwd")
	wants(b, "/login")
	s.enrollFactors()
	c := s.newBrowser()
	s.setOldSession(c, time.Second, "pwd")
	for _, path := range append(changes, "/account") {
		c.Open(t, path).FormTo(t, "/factor")
	}
	c = s.newBrowser() // the password in place of the second factor
	c.SubmitForm(t, c.Open(t, "/account/password"), "username", "alice", "password", phrase).FormTo(t, "/factor")
}

// createAcme creates the tenant "acme" with its own user alice.
func (s *fixture) createAcme() {
	s.t.Helper()
	result, err := s.node.Propose(s.t.Context(), &command.PutTenant{Tenant: &state.Tenant{Id: "acme", DisplayName: "ACME"}})
	require.NoError(s.t, errors.Join(err, result.Err()))
	s.Await(201, "POST", "/t/acme/admin/v1/users", `{"username":"alice","password":"`+phrase+`"}`)
}

// openAcmeAccount opens the account page of acme as soon as the tenant has keys.
func (s *fixture) openAcmeAccount() *testbrowser.Page {
	s.t.Helper()
	var p *testbrowser.Page
	testwait.Until(s.t, "the keys of the tenant", func() bool {
		p = s.Open(s.t, "/t/acme/account")
		return p.Status != 503
	})
	return p
}

// TestAccountPagesStayInTheirTenant checks that account pages and sessions stay within their tenant.
func TestAccountPagesStayInTheirTenant(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.createAcme()
	p := s.openAcmeAccount()
	p = s.SubmitTo(t, p, "/t/acme/login", "username", "alice", "password", phrase)
	require.Equal(t, "/t/acme/account", p.URL.Path, "%d at %s: %s", p.Status, p.URL, p.Text)
	p.FormTo(t, "/t/acme/account/sessions")
	s.Open(t, "/account").FormTo(t, "/login")
	totpSecret(t, s.Open(t, "/t/acme/account/authenticator"))
}

// TestLoginFormWorksOnlyAtItsStep checks that a login form works only at its own step. The second factor alone gives
// no fresh login, and an old login cannot enroll a factor.
func TestLoginFormWorksOnlyAtItsStep(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	old := s.newBrowser()
	s.setOldSession(old, 20*time.Minute, "pwd")
	step := func(b *testbrowser.Browser, p *testbrowser.Page, path string, pairs ...string) *testbrowser.Page {
		t.Helper()
		flow := url.Values{"flow": p.FormTo(t, "/login").Values["flow"]}
		return b.SubmitTo(t, &testbrowser.Page{
			URL: p.URL, Forms: []testbrowser.Form{{Action: path, Method: "post", Values: flow}},
		}, path, pairs...)
	}
	p := old.Open(t, authorizePath("acr_values", "urn:keyraft:acr:2fa"))
	step(old, p, "/factor/setup", "enrolment", "x", "code", "000000").FormTo(t, "/login")
	step(old, p, "/factor", "code", "000000").FormTo(t, "/login")

	_, _, codes := s.enrollFactors()
	p = s.Open(t, authorizePath("prompt", "login"))
	step(s.Browser, p, "/factor", "code", codes[0]).FormTo(t, "/login")
	p = s.signIn(p)
	require.Nil(t, p.ExternalURL, "a password alone is enough")
	s.giveConsent(s.Browser, s.SubmitTo(t, p, "/factor", "code", codes[0])) // it was not used up
}

func TestAConsentWithDetailsCoversNoRequestWithout(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.patch("tenants/default", 200, `{"settings":{"authorization_details_types":["pay"]}}`)
	s.patch("clients/web", 200, `{"authorization_details_types":["pay"],"resources":["https://pay.example"]}`)
	params, _ := s.authorizeAlice("authorization_details", `[{"type":"pay","max":5}]`, "resource", "https://pay.example")
	s.redeem(200, params.Get("code"))
	_, page := s.authorizeAlice()
	assert.NotEmpty(t, page, "she was not asked")
	_, page = s.authorizeAlice()
	assert.Empty(t, page, "she was asked again")
	_, page = s.authorizeAlice("resource", "https://pay.example")
	assert.NotEmpty(t, page, "she was not asked about the resource")
}

func TestOneUsersLoginDoesNotMakeAnothersRecent(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("users", object{"username": "mallory", "password": phrase})
	b := s.newBrowser()
	p := b.SubmitForm(t, b.Open(t, authorizePath("acr_values", "urn:keyraft:acr:2fa")), "username", "mallory", "password", phrase)
	consent := testbrowser.Form{Action: "/consent", Method: "post", Values: url.Values{"flow": p.FormTo(t, "/factor/setup").Values["flow"]}}
	s.setOldSession(b, 20*time.Minute, "pwd") // alice's
	p = b.SubmitTo(t, &testbrowser.Page{URL: p.URL, Forms: []testbrowser.Form{consent}}, "/consent", "decision", "allow")
	assert.Contains(t, p.Text, "your last login was too long ago")
}

// TestADeviceNeedsBothFactors checks that device approval requires the user's second factor, even with
// an existing password-only session. The tokens list both factors.
func TestADeviceNeedsBothFactors(t *testing.T) {
	t.Parallel()
	s := newDeviceFixture(t)
	_, _, codes := s.enrollFactors()
	for i, b := range []*testbrowser.Browser{s.newBrowser(), s.newBrowser()} {
		device, code, _ := s.beginDeviceFlow()
		p := b.Open(t, "/device")
		if i == 0 {
			p = b.SubmitForm(t, b.SubmitForm(t, p, "user_code", code), "username", "alice", "password", phrase)
		} else {
			s.setOldSession(b, time.Minute, "pwd")
			p = b.SubmitForm(t, p, "user_code", code)
		}
		skip := testbrowser.Form{Action: "/device", Method: "post", Values: url.Values{"flow": p.FormTo(t, "/factor").Values["flow"]}}
		got := b.SubmitTo(t, &testbrowser.Page{URL: p.URL, Forms: []testbrowser.Form{skip}}, "/device", "decision", "allow")
		assert.NotContains(t, got.Text, "Access allowed", "a device is allowed in place of the second step")
		ask := b.SubmitTo(t, p, "/factor", "code", codes[i])
		expectTexts(t, b.SubmitForm(t, ask, "decision", "allow"), "Access allowed")
		if claims := idTokenClaims(t, s.poll(device, 200)); fmt.Sprint(claims["amr"]) != "[pwd otp mfa]" {
			t.Errorf("amr %v", claims["amr"])
		}
	}
}

func TestALoginLosesARemovedFactor(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.enrollFactors()
	login := s.redeem(200, s.giveConsent(s.Browser, s.Open(t, authorizePath())).Get("code"))
	require.Contains(t, idTokenClaims(t, login)["amr"], "mfa")
	user := "/admin/v1/users/" + text(itemAt(s.Await(200, "GET", "/admin/v1/users?username=alice", nil), 0), "id")
	for _, c := range s.Expect(200, "GET", user+"/credentials", nil).JSON["items"].([]any) {
		if c := c.(object); c["kind"] == "totp" {
			s.Await(204, "DELETE", user+"/credentials/"+text(c, "id"), nil)
		}
	}
	expectAccountPage(t, s.Open(t, "/account"))
	login = s.webToken(200, "grant_type", "refresh_token", "refresh_token", text(login, "refresh_token"))
	assert.Equal(t, "urn:keyraft:acr:1fa", jwtClaims(t, login["access_token"])["acr"], "with no factor left")
	stepUp := callbackParams(t, s.Open(t, authorizePath("acr_values", "urn:keyraft:acr:2fa", "prompt", "none")))
	assert.Equal(t, "interaction_required", stepUp.Get("error"))
	assert.NotContains(t, s.Expect(200, "GET", user+"/sessions", nil).Body, "acr:2fa")

	thief := s.Browser
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second))) // logins are dated in seconds
	s.Browser = s.newBrowser()
	s.enrollFactors()
	thief.Open(t, "/account").FormTo(t, "/factor")
	refreshed := s.webToken(200, "grant_type", "refresh_token", "refresh_token", text(login, "refresh_token"))
	assert.Equal(t, "urn:keyraft:acr:1fa", jwtClaims(t, refreshed["access_token"])["acr"])
	expectAccountPage(t, s.Open(t, "/account"))
}

func TestAnExchangeCountsOnlyTheFactorThatItsLoginHasPassed(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.patch("tenants/default", 200, `{"grant_types":null}`)
	s.patch("clients/web", 200, `{"grant_types":["authorization_code","`+agentExchange+`"]}`)
	exchange := func(status int, token any, kind string) any {
		t.Helper()
		return s.webToken(status, "grant_type", agentExchange, "subject_token", token.(string),
			"subject_token_type", "urn:ietf:params:oauth:token-type:"+kind)["access_token"]
	}
	_, _, codes := s.enrollFactors()
	hers := s.redeem(200, s.giveConsent(s.Browser, s.Open(t, authorizePath())).Get("code"))
	thief := s.newBrowser()
	page := thief.SubmitForm(t, thief.Open(t, authorizePath()), "username", "alice", "password", phrase)
	stolen := s.redeem(200, callbackParams(t, thief.SubmitTo(t, page, "/factor", "code", codes[0])).Get("code"))
	exchanged := exchange(200, exchange(200, stolen["id_token"], "id_token"), "access_token")
	withHerAsActor := s.webToken(200, "grant_type", agentExchange, "subject_token", exchanged.(string), "subject_token_type", agentAccess,
		"actor_token", text(hers, "access_token"), "actor_token_type", agentAccess)["access_token"]
	exchange(200, withHerAsActor, "access_token")

	s.SubmitTo(t, s.Open(t, "/account/recovery"), "/account/recovery")
	exchange(400, exchanged, "access_token")
	exchange(400, withHerAsActor, "access_token")
	for _, kind := range []string{"access_token", "id_token"} {
		exchange(400, stolen[kind], kind)
		assert.Equal(t, "urn:keyraft:acr:2fa", jwtClaims(t, exchange(200, hers[kind], kind))["acr"], kind)
	}
}
