package api

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func newSignUpFixture(t *testing.T, settings string) *mailFixture {
	smtp := testpeer.StartSMTP(t)
	flags := smtpFlags(smtp)
	flags["issuer"] = namedIssuer
	s := &mailFixture{newFixtureWith(t, flags, http.DefaultClient), smtp}
	s.patch("tenants/default", 200, settings)
	return s
}

func (s *mailFixture) askForAccount(address string) *testbrowser.Page {
	b := s.newBrowser()
	return b.SubmitForm(s.t, b.Open(s.t, "/sign-up"), "email", address)
}

// chooseAccountPassword opens the link in the next mail to address, and returns the page that follows the form.
func (s *mailFixture) chooseAccountPassword(b *testbrowser.Browser, address string) *testbrowser.Page {
	link := s.nextLink(address, "Create your account")
	done := b.SubmitForm(s.t, b.Open(s.t, link), "name", "Pat Partner", "new", phrase, "again", phrase)
	expectDeadLink(s.t, s.newBrowser(), "a used link", link)
	return done
}

func TestAPartnerSignsUpAndArrivesWhereSheWasGoing(t *testing.T) {
	testsuite.Join(t, "mail")
	t.Parallel()
	const pat, page = "pat@partner.example", "/catalogue/orders?tab=operations&api=a"
	s := newSignUpFixture(t, `{"sign_up":"open"}`)
	b := s.newBrowser()
	_, visitor := sendAsPortal(t, b, "GET", "/portal/session", "")
	assert.Equal(t, true, visitor["sign_up"])

	login := b.Open(t, "/portal/login?to="+url.QueryEscape(page))
	b.SubmitForm(t, b.Open(t, linkNamed(t, login, "Create an account")), "email", pat)
	assert.Empty(t, s.Expect(200, "GET", "/admin/v1/users?username="+pat, nil).JSON["items"], "before she has opened the link")
	done := s.chooseAccountPassword(b, pat)
	arrived := b.SubmitForm(t, b.Open(t, linkNamed(t, done, "Sign in")), "username", pat, "password", phrase)
	assert.Equal(t, "/portal"+page, arrived.URL.RequestURI())

	for i, want := range []int{201, 201, 201, 201, 201, 409} {
		status, answer := sendAsPortal(t, b, "POST", "/devportal/v1/applications", fmt.Sprintf(`{"name":"App %d"}`, i))
		assert.Equal(t, want, status, answer)
	}

	user := "users/" + s.Expect(200, "GET", "/admin/v1/users?username="+pat, nil).JSON["items"].([]any)[0].(object)["id"].(string)
	refusal := func() string { return callbackParams(t, b.Open(t, authorizePath("prompt", "none"))).Get("error") }
	assert.Equal(t, "access_denied", refusal(), "at a client for all users")
	s.patch("clients/web", 200, `{"only_roles":["developer"]}`)
	assert.Equal(t, "access_denied", refusal(), "at a client for the staff's developers")
	s.patch("clients/web", 200, `{"only_roles":["partner"]}`)
	assert.NotEqual(t, "access_denied", refusal(), "at a client that names her role")

	s.patch("clients/web", 200, `{"only_roles":[]}`)
	s.Expect(200, "PUT", "/admin/v1/"+user, object{"username": pat})
	assert.Equal(t, "access_denied", refusal(), "after an update that takes the role, and does not name the mark")
	s.patch(user, 200, `{"signed_up":false,"roles":["partner"]}`)
	assert.Equal(t, "access_denied", refusal(), "with the role alone")
	s.patch(user, 200, `{"roles":[]}`)
	assert.NotEqual(t, "access_denied", refusal(), "as an ordinary user")
}

func TestAPartnerWaitsForHerApproval(t *testing.T) {
	testsuite.Join(t, "mail")
	t.Parallel()
	const pat, desk = "pat@partner.example", "desk@example.com"
	s := newSignUpFixture(t, `{"sign_up":"approval","sign_up_notify":"`+desk+`"}`)
	b := s.newBrowser()
	b.SubmitForm(t, b.Open(t, "/sign-up?to=/catalogue"), "email", pat)
	assert.Contains(t, s.chooseAccountPassword(b, pat).Text, "has to approve it")
	refused := b.SubmitForm(t, b.Open(t, "/portal/login?to=/catalogue"), "username", pat, "password", phrase)
	assert.Equal(t, "/portal/catalogue?error=unapproved", refused.URL.RequestURI())

	waiting := s.Expect(200, "GET", "/admin/v1/users?unapproved=true", nil).JSON["items"].([]any)
	require.Len(t, waiting, 1)
	user := "users/" + waiting[0].(object)["id"].(string)
	assert.Equal(t, "/portal/"+user, s.nextLink(desk, "waits for approval"))
	s.patch(user, 200, `{"roles":["partner"]}`)
	assert.Equal(t, "/portal", s.nextLink(pat, "is approved"))
	assert.Equal(t, "/portal/catalogue", b.Open(t, "/portal/login?to=/catalogue").URL.RequestURI())
}

func TestWhoCannotSignUp(t *testing.T) {
	testsuite.Join(t, "mail")
	t.Parallel()
	s := newSignUpFixture(t, `{"sign_up":"open","sign_up_domains":["Example.com"]}`)
	for address, want := range map[string]string{
		"pat@partner.example": "this domain", "pat@sub.example.com": "this domain", "corp/pat@example.com": "address", "pat": "address",
	} {
		assert.Regexp(t, `role="alert"[^<]*`+want, s.askForAccount(address).Text, address)
	}

	s.addUser("erin", object{"email_verified": true})
	known, unknown := s.askForAccount("erin@example.com"), s.askForAccount("new@example.com")
	assert.Equal(t, unknown.Text, known.Text, "the page tells who has an account")
	assert.Equal(t, "/portal", s.nextLink("erin@example.com", "already have an account"))

	link, b := s.nextLink("new@example.com", "Create your account"), s.newBrowser()
	for _, password := range []string{"", "short"} {
		assert.Contains(t, b.SubmitForm(t, b.Open(t, link), "new", password, "again", password).Text, `role="alert"`)
	}
	s.patch("tenants/default", 200, `{"sign_up":"off"}`)
	expectDeadLink(t, b, "after the tenant has turned it off", link)
	assert.Empty(t, b.Open(t, "/sign-up").Forms)

	// The limit counts by the hour of the clock, which may end once during this test.
	s.patch("tenants/default", 200, `{"sign_up":"open","sign_up_limit":5}`)
	sent := 2
	for ; sent <= 10 && s.askForAccount(fmt.Sprintf("p%d@example.com", sent)).URL.Query().Has("sent"); sent++ {
		continue
	}
	assert.GreaterOrEqual(t, sent, 5)
	assert.LessOrEqual(t, sent, 10)
}

func TestAnOfficeSignsUpFromOneAddress(t *testing.T) {
	testsuite.Join(t, "mail")
	t.Parallel()
	s := newSignUpFixture(t, `{"sign_up":"open"}`)
	for i := range 20 {
		assert.True(t, s.askForAccount(fmt.Sprintf("p%d@example.com", i)).URL.Query().Has("sent"), i)
	}
	s.patch("tenants/default", 400, `{"sign_up_limit":1001}`)
}

func TestAnAPIDeveloperOwnsAtMostMaxAPIs(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	ann, bob := s.createAPIDeveloper("ann"), s.createAPIDeveloper("bob")
	s.patch("tenants/default", 200, `{"max_apis":2}`)
	ann.Expect(201, "POST", "/admin/v1/apis", object{"name": "a"})
	bob.Expect(201, "POST", "/admin/v1/apis", object{"name": "b"})
	ann.Expect(201, "POST", "/admin/v1/apis", object{"name": "c"})
	assert.Contains(t, ann.Expect(403, "POST", "/admin/v1/apis", object{"name": "d"}).Body, "max_apis")
	ann.Expect(200, "PATCH", "/admin/v1/apis/a", object{"description": "A"})
	ann.Expect(204, "DELETE", "/admin/v1/apis/a", nil)
	ann.Expect(201, "POST", "/admin/v1/apis", object{"name": "d"})
	ann.Expect(403, "POST", "/admin/v1/apis/a/undelete", nil)
}

func TestAProvidersUserBecomesADeveloperAtHerFirstLogin(t *testing.T) {
	t.Parallel()
	p := newFederationFixture(t, "oidc", object{"make_developers": true})
	login := func() (user string) {
		p.Browser = p.newBrowser()
		page := p.returnFromProvider(p.signInAtProvider(p.Open(t, authorizePath("prompt", "consent"))))
		return "users/" + subjectOf(t, p.redeem(200, callbackParams(t, p.SubmitForm(t, page, "decision", "allow")).Get("code")))
	}
	login()
	user := login()
	assert.Contains(t, p.Expect(200, "GET", "/admin/v1/"+user, nil).JSON["roles"], "developer")
	p.patch(user, 200, `{"roles":[]}`)
	assert.NotContains(t, p.Expect(200, "GET", "/admin/v1/"+login(), nil).Body, "developer", "an administrator has taken it")
}
