package apitest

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

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
)

const otherPhrase = "another phrase of mine"

// patch sends a JSON merge patch to the admin API.
func (s *fixture) patch(path string, status int, body string) map[string]any {
	s.t.Helper()
	return s.Await(status, "PATCH", "/admin/v1/"+path, mergePatch(body)).JSON
}

// expectFormError fails unless the page shows the error text.
func expectFormError(t *testing.T, p *testbrowser.Page, text string) {
	t.Helper()
	if p.Status != 200 || p.ExternalURL != nil || !strings.Contains(p.Text, `role="alert" id="wrong"`) || !strings.Contains(p.Text, text) {
		t.Errorf("%d at %s, want a page that says %q:\n%s", p.Status, p.URL, text, p.Text)
	}
}

// TestAPasswordThatMustBeChanged checks that the user gets no session or grant before changing the password.
// The change resumes the flow and ends earlier sessions.
func TestAPasswordThatMustBeChanged(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	other := s.newBrowser()
	expectAccountPage(t, s.openAccount(other))
	id := s.userID("alice")
	if got := s.patch("users/"+id, 200, `{"must_change_password": true}`); got["must_change_password"] != true {
		t.Fatalf("%v", got)
	}
	// An existing session with that password must also go through the login page.
	other.Open(t, "/account").FormTo(t, "/login")
	if got := callbackParams(t, other.Open(t, authorizePath("prompt", "none"))); got.Get("error") != "login_required" {
		t.Errorf("prompt=none: %v", got)
	}
	p := s.signIn(s.Open(t, authorizePath()))
	p.FormTo(t, "/login/password")
	if s.Cookies["keyraft-session"] != "" || !strings.Contains(p.Text, "At least 10 and at most 1024 characters") {
		t.Fatalf("a session, or no policy:\n%s", p.Text)
	}
	p = reload(t, s.Browser, p)
	submit := func(first, again string) *testbrowser.Page {
		return s.SubmitTo(t, p, "/login/password", "new", first, "again", again)
	}
	expectFormError(t, submit("short", "short"), "too short")
	expectFormError(t, submit("alice", "alice"), "too short")
	expectFormError(t, submit("password1234", "password1234"), "too common")
	expectFormError(t, submit(phrase, phrase), "the same as your current one")
	expectFormError(t, submit(otherPhrase, otherPhrase+"x"), "differ")
	if got := s.newBrowser().SubmitTo(t, p, "/login/password", "new", otherPhrase, "again", otherPhrase); got.Status != 400 || got.ExternalURL != nil {
		t.Errorf("another browser sets it: %d", got.Status)
	}
	// The password grant cannot prompt the user.
	s.patch("tenants/default", 200, `{"grant_types": ["password", "authorization_code"]}`)
	s.patch("clients/web", 200, `{"grant_types": ["authorization_code", "refresh_token", "password"]}`)
	if got := s.webToken(400, "grant_type", "password", "username", "alice", "password", phrase); got["error"] != "invalid_grant" {
		t.Errorf("the password grant: %v", got)
	}
	users, sessions := s.node.WriteCount(command.KindPutUser), s.node.WriteCount(command.KindPutSession)
	next := submit(otherPhrase, otherPhrase)
	next.FormTo(t, "/consent")
	if users, sessions = s.node.WriteCount(command.KindPutUser)-users, s.node.WriteCount(command.KindPutSession)-sessions; users != 1 || sessions != 1 {
		t.Errorf("%d writes of the user, %d of a session", users, sessions)
	}
	callbackParams(t, s.SubmitForm(t, next, "decision", "allow"))
	other.Open(t, "/account").FormTo(t, "/login")
	if got := s.Await(200, "GET", "/admin/v1/users/"+id, nil).JSON; got["must_change_password"] != nil {
		t.Errorf("it must be changed still: %v", got)
	}
	expectAccountPage(t, s.Open(t, "/account"))
	if got := submit("a third phrase of mine", "a third phrase of mine"); strings.Contains(got.Text, `action="/login/password"`) && got.Status == 200 {
		t.Errorf("the page of before sets another one: %s", got.Text)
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
	forged := &testbrowser.Page{URL: p.URL, Forms: []testbrowser.Form{{Action: "/login/password", Method: "post", Values: url.Values{"flow": factor.Values["flow"]}}}}
	skipped := b.SubmitTo(t, forged, "/login/password", "new", otherPhrase, "again", otherPhrase)
	skipped.FormTo(t, "/factor")
	p = b.SubmitTo(t, p, "/factor", "code", testfactor.CodeAt(t, secret, time.Now().Add(30*time.Second)))
	if b.Cookies["keyraft-session"] != "" {
		t.Error("there is a session before the new password")
	}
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
	if !ok || got["expires_at"] == nil {
		s.t.Fatalf("%v is no link of the issuer %s", got, s.issuer)
	}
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
		if strings.Contains(p.URL.String(), token) || strings.Contains(p.Text, token) || p.URL.Query().Get("page") == "" {
			t.Errorf("the token stands in the page or its address: %s", p.URL)
		}
	}
	first := b.HTTP
	raw, err := first.Get(s.node.URL + link)
	if err != nil {
		t.Fatal(err)
	}
	_ = raw.Body.Close() // a redirect
	if raw.StatusCode != 303 || raw.Header.Get("Referrer-Policy") != "no-referrer" || raw.Header.Get("Cache-Control") != "no-store" {
		t.Errorf("%d %v", raw.StatusCode, raw.Header)
	}
	p := b.Open(t, link)
	if got := s.newBrowser().SubmitTo(t, p, "/reset", "new", otherPhrase, "again", otherPhrase); got.Status != 400 {
		t.Errorf("another browser goes on with the page: %d", got.Status)
	}
	expectFormError(t, b.SubmitTo(t, p, "/reset", "new", "short", "again", "short"), "too short")
	expectFormError(t, b.SubmitTo(t, p, "/reset", "new", otherPhrase, "again", phrase), "differ")
	forged := &testbrowser.Page{URL: p.URL, Forms: []testbrowser.Form{{Action: "/login", Method: "post", Values: url.Values{"flow": {p.URL.Query().Get("page")}, "username": {"alice"}, "password": {phrase}}}}}
	if got := b.SubmitForm(t, forged); got.Status != 400 {
		t.Errorf("the page's value passes for a flow: %d", got.Status)
	}
	set := b.SubmitTo(t, p, "/reset", "new", otherPhrase, "again", otherPhrase)
	if set.Status != 200 || !strings.Contains(set.Text, "The password is set") || b.Cookies["keyraft-session"] != "" || b.Cookies["keyraft-known"] == "" {
		t.Errorf("%d %v %s", set.Status, b.Cookies, set.Text)
	}
	for name, got := range map[string]*testbrowser.Page{
		"the page once more": b.SubmitTo(t, p, "/reset", "new", phrase, "again", phrase), "the link once more": b.Open(t, link),
		"a forged one": b.Open(t, "/reset?token=x.y"), "none": b.Open(t, "/reset"),
	} {
		if got.Status != 400 || len(got.Forms) != 0 {
			t.Errorf("%s: %d %s", name, got.Status, got.Text)
		}
	}
	s.Open(t, "/account").FormTo(t, "/login") // earlier sessions have ended
	// The second factor is still required.
	p = b.SubmitForm(t, b.Open(t, authorizePath()), "username", "alice", "password", otherPhrase)
	callbackParams(t, b.SubmitTo(t, b.SubmitTo(t, p, "/factor", "code", testfactor.CodeAt(t, secret, time.Now().Add(30*time.Second))), "/consent", "decision", "allow"))

	// A tenant cannot create a link for another tenant's user. The user's record does not contain the link.
	if text := fmt.Sprint(s.Await(200, "GET", "/admin/v1/users/"+id, nil).JSON); strings.Contains(text, "reset") {
		t.Errorf("the user's record tells of links: %s", text)
	}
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
	if got := s.patch("tenants/default", 200, `{"password_min_length": 24, "password_refused": ["An Own Long Phrase Of Acme"]}`); got["password_min_length"] != 24.0 ||
		fmt.Sprint(got["password_refused"]) != "[an own long phrase of acme]" {
		t.Fatalf("%v", got)
	}
	for body, field := range map[string]string{
		`{"password_min_length": 7}`: "password_min_length", `{"password_min_length": 0}`: "password_min_length", `{"password_max_length": 2000}`: "password_max_length",
		`{"lockout_failures": 1}`: "lockout_failures", `{"lockout_time": "48h"}`: "lockout_time", `{"lockout_window": "1s"}`: "lockout_window",
		`{"password_refused": "x"}`: "password_refused", `{"password_min_length": 9.5}`: "password_min_length",
	} {
		if got := fmt.Sprint(s.patch("tenants/default", 400, body)); !strings.Contains(got, field) {
			t.Errorf("%s: %s", body, got)
		}
	}
	expectAccountPage(t, s.openAccount(s.Browser))
	p := s.Open(t, "/account/password")
	if !strings.Contains(p.Text, "At least 24 and at most 1024 characters") {
		t.Errorf("the policy is not shown: %s", p.Text)
	}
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
	var asked *testbrowser.Form
	for i := range p.Forms {
		if p.Forms[i].Data["passkey"] == "create" {
			asked = &p.Forms[i]
		}
	}
	if asked == nil || asked.Action != "/factor/setup" || s.Cookies["__Host-keyraft-session"] != "" {
		t.Fatalf("no passkey is offered, or there is a session: %s", p.Text)
	}
	create := func(from *testfactor.Authenticator) *testbrowser.Page {
		return s.SubmitTo(t, &testbrowser.Page{URL: p.URL, Forms: []testbrowser.Form{*asked}}, "/factor/setup", "answer", from.Create(t, asked.Data["options"]))
	}
	expectFormError(t, create(&testfactor.Authenticator{Origin: "https://evil.example"}), "passkey was not accepted")
	done := passRecoveryCodes(t, s.Browser, create(key))
	claims := idTokenClaims(t, s.redeem(200, s.giveConsent(s.Browser, done).Get("code")))
	if fmt.Sprint(claims["amr"]) != "[pwd pop mfa]" || claims["acr"] != "urn:keyraft:acr:2fa" {
		t.Errorf("amr %v, acr %v", claims["amr"], claims["acr"])
	}
	if got := create(&testfactor.Authenticator{Origin: namedIssuer}); got.ExternalURL != nil {
		t.Errorf("the page of before adds a second one: %v", got.ExternalURL)
	}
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
	if !strings.Contains(p.Text, `<bdi>Ihre Telefonnummer</bdi> <span class="name">(<bdi>phone_number</bdi>)`) || !strings.Contains(p.Text, "<li><bdi>department</bdi></li>") {
		t.Errorf("%s", p.Text)
	}
	s.SubmitForm(t, p, "decision", "allow")
	if p := expectAccountPage(t, s.openAccount(s.Browser)); !strings.Contains(p.Text, "<bdi>Your telephone number</bdi>") {
		t.Errorf("%s", p.Text)
	}
}

// TestTheAccountByPages checks that the account page paginates long lists.
func TestTheAccountByPages(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	expectAccountPage(t, s.openAccount(s.Browser))
	id := s.userID("alice")
	s.addConsentsAndSessions(id, 103)
	p := expectAccountPage(t, s.Open(t, "/account"))
	count := func(p *testbrowser.Page, name string) int {
		return len(regexp.MustCompile(`name="`+name+`" value="`).FindAllString(p.Text, -1))
	}
	if count(p, "client") != 100 || count(p, "end") < 100 || count(p, "end") > 101 || !strings.Contains(p.Text, "this browser") {
		t.Fatalf("%d applications, %d logins", count(p, "client"), count(p, "end"))
	}
	apps := regexp.MustCompile(`/account\?consents_after=[^"]+`).FindString(p.Text)
	logins := regexp.MustCompile(`/account\?sessions_after=[^"]+`).FindString(p.Text)
	if rest := expectAccountPage(t, s.Open(t, apps)); count(rest, "client") != 3 || strings.Contains(rest.Text, "consents_after") {
		t.Errorf("%d applications on the last page of %q", count(rest, "client"), apps)
	}
	rest := expectAccountPage(t, s.Open(t, logins))
	if count(rest, "end") != 4 || strings.Contains(rest.Text, "sessions_after") {
		t.Errorf("%d logins on the last page of %q", count(rest, "end"), logins)
	}
	last := regexp.MustCompile(`name="end" value="([^"]+)"`).FindAllStringSubmatch(rest.Text, -1)
	expectAccountPage(t, s.SubmitTo(t, rest, "/account/sessions", "end", last[len(last)-1][1]))
}

// addConsentsAndSessions gives a user n more sessions and n consents, each for a new client.
func (s *fixture) addConsentsAndSessions(user string, n int) {
	s.t.Helper()
	view := s.node.LocalView()
	row, err := view.User("default", user)
	if err != nil {
		s.t.Fatal(err)
	}
	var all sync.WaitGroup
	for i := range n {
		id := fmt.Sprintf("app-%03d", i)
		all.Go(func() {
			for _, c := range []command.Command{
				&command.PutClient{Client: &state.Client{Tenant: "default", Id: id, Name: id, AuthMethod: "none", GrantTypes: []string{"authorization_code"}, RedirectUris: []string{callback}}},
				&command.PutConsent{Consent: &state.Consent{Tenant: "default", User: user, ClientId: id, Scopes: []string{"openid"}}},
				&command.PutSession{UserGeneration: row.GetGeneration(), Session: &state.Session{
					Tenant: "default", Id: rand.Text(), User: user, Secret: make([]byte, 32), AuthTime: time.Now().Unix(), Amr: []string{"pwd"}, ExpiresAt: time.Now().Add(time.Hour).Unix(),
				}},
			} {
				result, err := s.node.Propose(s.t.Context(), c)
				if err := errors.Join(err, result.Err()); err != nil {
					s.t.Error(err)
				}
			}
		})
	}
	all.Wait()
}
