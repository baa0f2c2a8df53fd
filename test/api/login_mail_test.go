package api

import (
	"fmt"
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/teststate"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// mailFixture is a fixture whose node sends mail to a real SMTP server.
type mailFixture struct {
	*fixture
	smtp *testpeer.MailServer
}

func smtpFlags(smtp *testpeer.MailServer) map[string]string {
	return map[string]string{
		"dev": "true", "smtp-addr": smtp.StartTLS, "smtp-from": "login@id.example", "smtp-ca-file": smtp.CAFile,
		"smtp-username": testpeer.SMTPUsername, "smtp-password-file": smtp.PasswordFile,
	}
}

// TestEveryMailArrivesAndItsLinkWorks follows every kind of mail from its cause to the use of its link.
func TestEveryMailArrivesAndItsLinkWorks(t *testing.T) {
	testsuite.Join(t, "mail")
	t.Parallel()
	smtp := testpeer.StartSMTP(t)
	flags := smtpFlags(smtp)
	flags["issuer"], flags["smtp-tenants"], flags["smtp-tenant-limit"] = namedIssuer, "default", "20"
	s := newFixtureWith(t, flags, http.DefaultClient)
	for _, step := range []struct {
		name string
		run  func(*testing.T, *mailFixture)
	}{
		{"forgotten password", checkForgottenPassword}, {"who gets no reset mail", checkResetRecipients}, {"invitation", checkInvitation},
		{"verification", checkVerification}, {"alerts", checkAlerts}, {"refusals", checkMailRefusals},
		{"help", checkPasswordHelp}, {"floods", checkMailFloods},
	} {
		t.Run(step.name, func(t *testing.T) { step.run(t, &mailFixture{s.forTest(t), smtp}) })
	}
}

// addUser creates a user with the address NAME@example.com, and returns the user's path in the admin API.
func (s *mailFixture) addUser(name string, fields map[string]any) string {
	s.t.Helper()
	fields["username"] = name
	if fields["email"] == nil {
		fields["email"] = name + "@example.com"
	}
	return "users/" + s.create("users", fields)["id"].(string)
}

// nextLink waits for a mail with this subject, and returns the path of the link in it.
func (s *mailFixture) nextLink(to, subject string) string {
	s.t.Helper()
	m := s.smtp.Next(s.t, to)
	link := regexp.MustCompile(`(?m)^` + s.issuer + `(/\S+)`).FindStringSubmatch(m.Body)
	require.Contains(s.t, m.Subject, subject, m.Raw)
	require.NotNil(s.t, link)
	require.Len(s.t, m.To, 1)
	return link[1]
}

// expectNoMail waits until the node has sent everything, and checks that these addresses got nothing more.
func (s *mailFixture) expectNoMail(addresses ...string) {
	s.t.Helper()
	testwait.Until(s.t, "an empty queue", func() bool { return s.node.Mail.Stats().Queued == 0 })
	s.Expect(204, "POST", "/admin/v1/cluster/test-mail", `{"to":"last@example.com"}`) // the server reports mails in order
	s.smtp.Next(s.t, "last@example.com")
	for _, address := range addresses {
		for _, m := range s.smtp.Unread(s.t, address) {
			s.t.Errorf("%s got %q", address, m.Subject)
		}
	}
}

func (s *mailFixture) forget(login string) Response {
	s.t.Helper()
	return s.As("").Send("POST", "/forgot", newForm("username", login), "Host", "evil.example", "X-Forwarded-Host", "evil.example")
}

func (s *mailFixture) sendMail(status int, user, kind string) Response {
	s.t.Helper()
	return s.Expect(status, "POST", "/admin/v1/"+user+"/mail", map[string]any{"kind": kind})
}

func (s *mailFixture) signInAs(login, password string) (*testbrowser.Browser, *testbrowser.Page) {
	b := s.newBrowser()
	return b, b.SubmitForm(s.t, b.Open(s.t, "/account"), "username", login, "password", password)
}

// linkNamed returns the target of the link with this text.
func linkNamed(t *testing.T, p *testbrowser.Page, text string) string {
	t.Helper()
	m := regexp.MustCompile(`href="([^"]+)"[^>]*>` + regexp.QuoteMeta(text) + `</a>`).FindStringSubmatch(p.Text)
	if m == nil {
		t.Fatalf("%d at %s has no link %q:\n%s", p.Status, p.URL, text, p.Text)
	}
	return html.UnescapeString(m[1])
}

// passRecoveryCodes checks that p shows new recovery codes during a login, and continues the login.
func passRecoveryCodes(t *testing.T, b *testbrowser.Browser, p *testbrowser.Page) *testbrowser.Page {
	t.Helper()
	if n := strings.Count(p.Text, "<li><code>"); n != 10 {
		t.Fatalf("%d recovery codes after the setup:\n%s", n, p.Text)
	}
	return b.Open(t, linkNamed(t, p, "I have saved the codes"))
}

func expectDeadLink(t *testing.T, b *testbrowser.Browser, why, link string) {
	t.Helper()
	p := b.Open(t, link)
	assert.Equal(t, 400, p.Status, why)
	assert.Empty(t, p.Forms, why)
	assert.Contains(t, p.Text, "This link does not work", why)
}

func checkForgottenPassword(t *testing.T, s *mailFixture) {
	secret, _, _ := s.enrollFactors()
	s.patch("users/"+s.userID("alice"), 200, `{"email":"alice@example.org","email_verified":true}`)
	b := s.newBrowser()
	form := b.Open(t, linkNamed(t, b.Open(t, authorizePath()), "Forgot password?"))
	expectFormError(t, b.SubmitForm(t, form), "Enter your user name")
	sent := b.SubmitForm(t, form, "username", "ALICE@example.org")
	first := s.nextLink("alice@example.org", "Reset your password at id.example")
	s.forget("alice") // a stranger's request must not end the first link
	second := s.nextLink("alice@example.org", "Reset your password")

	s.newBrowser().Open(t, first).FormTo(t, "/reset") // a mail scanner
	set := b.SubmitTo(t, b.Open(t, first), "/reset", "new", otherPhrase, "again", otherPhrase)
	expectTexts(t, set, "The password is set")
	assert.NotContains(t, set.Text, "Open the developer portal", "she has no role for it")
	s.nextLink("alice@example.org", "Your password at id.example was changed")
	expectDeadLink(t, b, "the used link", first)
	expectDeadLink(t, b, "the other link", second)
	s.Open(t, "/account").FormTo(t, "/login") // the earlier session has ended

	// The user returns to the application's login, and still needs the second factor.
	p := b.SubmitForm(t, b.Open(t, linkNamed(t, sent, "Back to sign-in")), "username", "alice@example.org", "password", otherPhrase)
	s.giveConsent(b, b.SubmitTo(t, p, "/factor", "code", testfactor.CodeAt(t, secret, time.Now().Add(30*time.Second))))
}

func checkResetRecipients(t *testing.T, s *mailFixture) {
	s.addUser("unverified", map[string]any{"password_hash": oldHash})
	s.addUser("disabled", map[string]any{"password_hash": oldHash, "email_verified": true, "enabled": false})
	s.addUser("kiosk", map[string]any{"email_verified": true})
	for _, name := range []string{"twin1", "twin2"} {
		s.addUser(name, map[string]any{"password_hash": oldHash, "email": "twins@example.com", "email_verified": true})
	}
	s.addUser("twins@example.com", map[string]any{
		"password_hash": oldHash, "email": "other@example.com", "email_verified": true, "locale": "de_AT",
	})

	want := s.forget("nobody")
	for _, login := range []string{
		"unverified", "unverified@example.com", "disabled", "kiosk", "twins@example.com,x@example.com", "twins@example.com",
	} {
		got := s.forget(login)
		assert.Equal(t, want.Status, got.Status, "%q gets another answer than an unknown name: %v", login, got.Header)
		assert.Equal(t, want.Body, got.Body, "%q gets another answer than an unknown name", login)
		assert.Equal(t, want.Header.Get("Location"), got.Header.Get("Location"), "%q gets another answer than an unknown name", login)
	}
	pages := ""
	for range 2 {
		pages += s.newBrowser().Open(t, s.nextLink("twins@example.com", "Reset")).Text
	}
	assert.Contains(t, pages, "twin1", "each account of an address needs its own link")
	assert.Contains(t, pages, "twin2", "each account of an address needs its own link")
	s.nextLink("other@example.com", "Neues Passwort für id.example")
	s.expectNoMail("unverified@example.com", "disabled@example.com", "kiosk@example.com", "twins@example.com", "x@example.com")
}

func checkInvitation(t *testing.T, s *mailFixture) {
	const bait = "win.evil.example"
	s.patch("tenants/default", 200, `{"display_name":"`+bait+`"}`)
	user := s.addUser(bait, map[string]any{"email": "new@example.com", "name": bait, "roles": []string{"partner"}})
	got := s.sendMail(200, user, "invitation")
	assert.Equal(t, "new@example.com", got.Field("to"), "the answer")
	assert.NotContains(t, got.Body, "token", "the answer")
	replaced := s.nextLink("new@example.com", "Your new account")
	s.sendMail(200, user, "invitation")
	testwait.Until(t, "the second invitation", func() bool { return len(s.smtp.Unread(t, "new@example.com")) > 0 })
	m := s.smtp.Unread(t, "new@example.com")[0]
	assert.NotContains(t, m.Subject+m.Body, bait, "the mail has the tenant's text: %s", m.Body)
	link := s.nextLink("new@example.com", "Your new account")
	b := s.newBrowser()
	expectDeadLink(t, b, "the replaced invitation", replaced)
	p := b.Open(t, link)
	assert.NotEqual(t, true, s.Expect(200, "GET", "/admin/v1/"+user, nil).JSON["email_verified"], "opening the link verifies the address")
	set := b.SubmitTo(t, p, "/reset", "new", phrase, "again", phrase)
	assert.Contains(t, linkNamed(t, set, "Open the developer portal"), "/portal/login")
	expectDeadLink(t, b, "the used invitation", link)
	_, p = s.signInAs("new@example.com", phrase)
	expectTexts(t, expectAccountPage(t, p), ">verified<", "Open the developer portal")
	log := s.Expect(200, "GET", "/admin/v1/audit/export", nil).Body
	assert.Contains(t, log, `"invitation mail"`, "the audit log lacks the invitation or its use")
	assert.Contains(t, log, `"password reset link"`, "the audit log lacks the invitation or its use")
}

func checkVerification(t *testing.T, s *mailFixture) {
	user := s.addUser("vera", map[string]any{"password": phrase})
	s.addUser("mallory", map[string]any{"password": phrase})
	s.sendMail(200, user, "verification")
	link := s.nextLink("vera@example.com", "Verify your e-mail address")
	other, _ := s.signInAs("mallory", phrase)
	expectDeadLink(t, other, "in another user's session", link)
	expectDeadLink(t, other, "as a password reset link", strings.Replace(link, "/account/verify?link=", "/reset?token=", 1))

	b := s.newBrowser()
	p := b.SubmitTo(t, b.Open(t, link), "/login", "username", "vera", "password", phrase)
	assert.NotEqual(t, true, s.Expect(200, "GET", "/admin/v1/"+user, nil).JSON["email_verified"], "opening the link verifies the address")
	p = b.SubmitTo(t, p, "/account/verify")
	expectTexts(t, p, "E-mail address verified.")
	expectTexts(t, b.Open(t, link), "E-mail address verified.") // as after Back
	delete(b.Cookies, "__Host-keyraft-link")                    // as after five minutes
	expectDeadLink(t, b, "the used link", link)

	form := b.Open(t, linkNamed(t, p, "Use another e-mail address"))
	expectFormError(t, b.SubmitForm(t, form, "email", "a@example.com,b@example.com"), "Enter an address")
	expectTexts(t, b.SubmitForm(t, form, "email", "vera@example.net"), "A link is on its way", "vera@example.com")
	p = b.SubmitTo(t, b.Open(t, s.nextLink("vera@example.net", "Verify")), "/account/verify")
	expectTexts(t, p, "vera@example.net")
	s.nextLink("vera@example.com", "Your e-mail address at id.example was changed")
}

func checkAlerts(t *testing.T, s *mailFixture) {
	const to = "anna@example.com"
	user := s.addUser("anna", map[string]any{"password": phrase, "email_verified": true})
	b, _ := s.signInAs("anna", phrase)
	p := b.Open(t, "/account/authenticator")
	secret := totpSecret(t, p)
	link := linkNamed(t, p, "Open the authenticator app on this device")
	assert.True(t, strings.HasPrefix(link, "otpauth://totp/id.example:anna?"), "the link for the phone is %s", link)
	assert.Contains(t, link, secret)
	p = b.SubmitTo(t, p, "/account/authenticator", "code", testfactor.CodeAt(t, secret, time.Now()))
	s.nextLink(to, "An authenticator was added")
	expectTexts(t, b.SubmitTo(t, p, "/account/recovery"), "They are not shown again.") // offered at once
	s.nextLink(to, "New recovery codes")
	p = b.Open(t, "/account/passkey")
	authenticator := &testfactor.Authenticator{Origin: namedIssuer}
	b.SubmitTo(t, p, "/account/passkey", "answer", authenticator.Create(t, p.FormTo(t, "/account/passkey").Data["options"]))
	s.nextLink(to, "A passkey was added")

	credentials := s.Expect(200, "GET", "/admin/v1/"+user+"/credentials", nil)
	for i := range 3 {
		if c := itemAt(credentials, i); c["kind"] != "recovery" {
			s.Expect(204, "DELETE", fmt.Sprint("/admin/v1/", user, "/credentials/", c["id"]), nil)
			s.nextLink(to, "was removed")
		}
	}
	s.patch(user, 200, `{"name":"Anna"}`)
	for range 2 { // the repeated request changes nothing
		s.Expect(200, "PATCH", "/admin/v1/"+user, map[string]any{"password_hash": oldHash}, "Idempotency-Key", "one-change")
	}
	s.nextLink(to, "Your password")
	s.patch(user, 200, `{"email_verified":false}`) // the first step of a silent change
	s.nextLink(to, "Your e-mail address")
	s.patch(user, 200, `{"password_hash":"`+oldHash+`"}`)
	s.expectNoMail(to)
}

func checkMailRefusals(t *testing.T, s *mailFixture) {
	user := s.addUser("otto", map[string]any{"password_hash": oldHash})
	s.sendMail(409, user, "invitation")
	s.sendMail(409, user, "password_reset")
	s.sendMail(400, user, "advertisement")
	s.sendMail(409, s.addUser("routed", map[string]any{"email": "a%evil.example@example.com"}), "invitation")
	got := s.sendMail(502, s.addUser("unknown", map[string]any{}), "invitation")
	// The request ID is random, so it can contain the mail server's status code by chance.
	assert.NotContains(t, strings.ReplaceAll(got.Body, got.Field("request_id"), ""), "550", "a tenant sees the mail server's answer: %s", got.Body)
	got = s.Expect(502, "POST", "/admin/v1/cluster/test-mail", `{"to":"unknown@example.com"}`)
	assert.Contains(t, got.Body, "no such mailbox", "the operator does not see the mail server's answer")

	s.Await(201, "POST", "/admin/v1/tenants", `{"id":"acme"}`) // not in smtp.tenants
	id := s.Await(201, "POST", "/t/acme/admin/v1/users", `{"username":"a","email":"acme@example.com"}`).Field("id")
	got = s.Expect(409, "POST", "/t/acme/admin/v1/users/"+id+"/mail", `{"kind":"invitation"}`)
	assert.Equal(t, "mail_off", got.Field("code"), "a tenant without mail: %s", got.Body)
	metrics := s.Expect(200, "GET", "/metrics", nil).Body
	assert.Contains(t, metrics, `keyraft_mails_total{result="failed"} 2`, "the metrics do not count the two failures")
}

func checkPasswordHelp(t *testing.T, s *mailFixture) {
	for _, bad := range []string{`{"password_help_url":"javascript:alert(1)"}`, `{"password_help_text":"a\nb"}`} {
		s.patch("tenants/default", 400, bad)
	}
	p := s.openAcmeAccount()
	assert.NotContains(t, p.Text, "Forgot password?", "a tenant without mail and without help offers a link")
	const help = `"password_help_url":"https://help.example/reset","password_help_text":"Call <b>123"`
	s.patch("tenants/acme", 200, `{`+help+`}`)
	s.patch("tenants/default", 200, `{"disable_forgot_password":true,`+help+`}`)
	for _, p := range []*testbrowser.Page{s.openAcmeAccount(), s.newBrowser().Open(t, "/account")} {
		assert.Equal(t, "https://help.example/reset", linkNamed(t, p, "Forgot password?"), "the help is missing")
		assert.Contains(t, p.Text, "Call &lt;b&gt;123", "the help is missing")
	}
	got := s.forget("twin1")
	assert.Equal(t, 200, got.Status, "a reset although it is disabled")
	assert.Contains(t, got.Body, "Ask your administrator", "a reset although it is disabled")
	s.patch("tenants/default", 200, `{"disable_forgot_password":null}`)
}

func checkMailFloods(t *testing.T, s *mailFixture) {
	began := time.Now()
	invite := func(name, address string) int {
		return s.Send("POST", "/admin/v1/"+s.addUser(name, map[string]any{"email": address})+"/mail", `{"kind":"invitation"}`).Status
	}
	var mailbox, tenant, requests []int
	for i := range 6 {
		mailbox = append(mailbox, invite(fmt.Sprint("a", i), fmt.Sprintf("Victim+%d@example.com", i)))
	}
	for i := range 21 {
		tenant = append(tenant, invite(fmt.Sprint("b", i), fmt.Sprintf("b%d@example.com", i)))
	}
	for range 41 { // more than two windows allow
		requests = append(requests, s.forget("nobody").Status)
	}
	if !time.Now().Truncate(time.Hour).Equal(began.Truncate(time.Hour)) {
		t.Skip("a new hour has reset the limits")
	}
	assert.Equal(t, "[200 200 200 200 200 429]", fmt.Sprint(mailbox), "one mailbox: %v", mailbox)
	assert.Equal(t, 200, tenant[0], "one mailbox")
	assert.Equal(t, 429, tenant[20], "one mailbox")
	assert.Equal(t, 303, requests[0], "one mailbox")
	assert.Contains(t, fmt.Sprint(requests), "200", "one mailbox")
}

// TestADirectoryNameWinsOverAnAddress uses a real OpenLDAP directory whose users sign in by address.
func TestADirectoryNameWinsOverAnAddress(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	corp := testpeer.StartLDAP(t, 0)
	s := &mailFixture{fixture: newFixture(t)}
	s.create("user-stores", map[string]any{
		"name": "CORP", "type": "ldap", "urls": []string{corp.URL}, "bind_dn": testpeer.ReaderDN, "bind_password": testpeer.ReaderPassword,
		"user_base": "ou=people," + testpeer.BaseDN, "login_attributes": []string{"uid", "mail"},
	})
	carol := s.addUser("carol", map[string]any{"password": otherPhrase, "email": "alice@example.com", "email_verified": true})
	s.signInAs("carol", "a wrong password")
	_, p := s.signInAs("alice@example.com", phrase)
	expectTexts(t, expectAccountPage(t, p), "CORP/alice")
	_, err := teststate.Required(s.node.LocalView().FailedAttempts("default", s.userID("carol"), ""))
	assert.NoError(t, err, "the directory user's login cleared carol's failed logins")
	s.patch(carol, 200, `{"email":"carol@example.net","email_verified":true}`)
	_, p = s.signInAs("carol@example.net", otherPhrase)
	expectAccountPage(t, p)
}

// TestForgotLeavesOutAFlowThatDoesNotFit sends a flow that grows when it is escaped. The redirect must stay short
// enough for servers and proxies.
func TestForgotLeavesOutAFlowThatDoesNotFit(t *testing.T) {
	t.Parallel()
	node := apitest.Start(t, map[string]string{
		"dev": "true", "smtp-addr": "127.0.0.1:1", "smtp-security": "none", "smtp-from": "login@id.example",
	})
	for flow, kept := range map[string]bool{strings.Repeat("a", 3000): true, strings.Repeat("<", 3000): false} {
		to := NewClient(t, node.URL, "").Await(303, "POST", "/forgot", newForm("username", "nobody", "flow", flow)).Header.Get("Location")
		if strings.Contains(to, "flow=") != kept {
			t.Errorf("a flow of %q leads to a URL of %d bytes", flow[:1], len(to))
		}
	}
}

// TestSignOutLeadsBack checks where a logout ends, and that only the portal's own ticket saves the question.
func TestSignOutLeadsBack(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.signInToPortal(s.Browser)
	logoutPage := s.Open(t, "/oauth2/logout?portal=forged")
	logoutPage.FormTo(t, "/oauth2/logout")
	require.NotEmpty(t, s.Cookies["keyraft-session"], "a forged ticket signs out")
	_, answer := sendAsPortal(t, s.Browser, "POST", "/portal/session/end", "")
	logout := strings.TrimPrefix(answer["logout"].(string), s.issuer)
	p := s.Open(t, logout)
	assert.Equal(t, "/portal", p.URL.Path)
	assert.Empty(t, s.Cookies["keyraft-session"])
	s.Open(t, "/account").FormTo(t, "/login")

	s.openAccount(s.Browser)
	p = s.SubmitForm(t, s.Open(t, "/oauth2/logout?portal=expired"))
	assert.Equal(t, "/portal", p.URL.Path, "a confirmed logout of the portal ends at %s", p.URL)
	to := linkNamed(t, s.Open(t, "/oauth2/logout?client_id=web"), "Back to the application")
	assert.Equal(t, "https://app.example/bye", to)
	linkNamed(t, s.Open(t, "/oauth2/logout"), "Sign in again")
}
