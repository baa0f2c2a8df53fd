package api

import (
	"maps"
	"net/http"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
)

// loseAnswer returns a copy of the fixture's browser. What that sends reaches the server, but its answers do not reach the original.
func (s *fixture) loseAnswer() *testbrowser.Browser {
	b := s.newBrowser()
	b.Cookies = maps.Clone(s.Cookies)
	return b
}

func (s *fixture) alice() string {
	return "/admin/v1/users/" + s.Expect(200, "GET", "/admin/v1/users?username=alice", nil).JSON["items"].([]any)[0].(object)["id"].(string)
}

func (s *fixture) countSessions() int {
	items, _ := s.Expect(200, "GET", s.alice()+"/sessions", nil).JSON["items"].([]any)
	return len(items)
}

func recoveryCodesOn(p *testbrowser.Page) []string {
	return regexp.MustCompile(`<code>[A-Z2-7]{5}-[A-Z2-7-]+</code>`).FindAllString(p.Text, -1)
}

func TestAFormThatReachesThreeNodesAtOnceCountsOnce(t *testing.T) {
	t.Parallel()
	nodes := apitest.StartCluster(t)
	user := nodes[0].Await(201, "POST", "/admin/v1/users", object{"username": "alice", "password": phrase}).Field("id")
	at := func(i int) *testbrowser.Browser {
		return testbrowser.New(http.DefaultClient, nodes[0].BaseURL, func() string { return nodes[i].BaseURL })
	}
	b := at(1)
	sendToAll := func(p *testbrowser.Page, pairs ...string) {
		cookies := maps.Clone(b.Cookies)
		var taps sync.WaitGroup
		for i := range nodes {
			tap := at(i)
			tap.Cookies = maps.Clone(cookies)
			b.Cookies = tap.Cookies
			taps.Go(func() {
				assert.Contains(t, tap.SubmitForm(t, p, pairs...).Text, "Where you are signed in", "node %d", i)
			})
		}
		taps.Wait()
		assert.Len(t, nodes[0].Expect(200, "GET", "/admin/v1/users/"+user+"/sessions", nil).JSON["items"], 1)
	}

	sendToAll(b.Open(t, "/account"), "username", "alice", "password", phrase)
	sendToAll(b.Open(t, "/account/password"), "current", phrase, "new", otherPhrase, "again", otherPhrase)
}

func TestARepeatGetsOnlyWhatIsStillItsBrowsers(t *testing.T) {
	t.Parallel()
	s := newFixtureWith(t, apitest.DevAtLevel(2), http.DefaultClient) // level 2 will do
	s.openAccount(s.Browser)
	form := s.Open(t, "/account/password")
	change := func(b *testbrowser.Browser, next string) *testbrowser.Page {
		return b.SubmitForm(t, form, "current", phrase, "new", next, "again", next)
	}
	expectAccountPage(t, change(s.loseAnswer(), otherPhrase))

	stranger := s.newBrowser()
	stranger.Open(t, "/account")
	assert.NotContains(t, change(stranger, otherPhrase).Text, "Where you are signed in", "another browser")
	withoutSession := s.loseAnswer()
	delete(withoutSession.Cookies, "keyraft-session")
	require.Len(t, withoutSession.Cookies, len(s.Cookies)-1)
	assert.Equal(t, 400, change(withoutSession, otherPhrase).Status, "without the session that the form has needed")
	assert.Contains(t, change(s.loseAnswer(), "yet another phrase").Text, "nothing was changed", "other input")
	expectAccountPage(t, change(s.loseAnswer(), otherPhrase))

	s.Expect(204, "DELETE", s.alice()+"/logins", nil)
	assert.Contains(t, change(s.Browser, otherPhrase).Text, "Your login has ended meanwhile")
	assert.Zero(t, s.countSessions())
}

func TestARepeatedConsentGivesTheSameCodeUntilThatIsUsed(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	consent := s.signIn(s.Open(t, authorizePath()))
	code := s.giveConsent(s.Browser, consent).Get("code")
	require.Equal(t, code, s.giveConsent(s.Browser, consent).Get("code"))

	first := s.redeem(200, code)
	s.redeem(200, s.giveConsent(s.Browser, consent).Get("code"))
	s.webToken(200, "grant_type", "refresh_token", "refresh_token", first["refresh_token"].(string))
}

func TestAnOldPageStillEndsWhatHasBegunSince(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	account := s.openAccount(s.Browser)
	for range 2 {
		s.openAccount(s.newBrowser())
		s.SubmitTo(t, account, "/account/sessions", "others", "yes")
		assert.Equal(t, 1, s.countSessions())
	}
}

func TestRecoveryCodesAreShownWhileTheyAreNewAndNeverReplacedUnasked(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.openAccount(s.Browser)
	setUp := s.Open(t, "/account/authenticator")
	secret := totpSecret(t, setUp)
	require.Equal(t, secret, totpSecret(t, s.Open(t, "/account/authenticator")), "after a reload")
	banner := s.SubmitForm(t, setUp, "code", testfactor.CodeAt(t, secret, s.clock.now()))
	require.NotEqual(t, secret, totpSecret(t, s.Open(t, "/account/authenticator")), "once it is in use")

	shown := s.SubmitTo(t, banner, "/account/recovery")
	codes := recoveryCodesOn(shown)
	require.Len(t, codes, 10)
	assert.Equal(t, codes, recoveryCodesOn(s.SubmitTo(t, banner, "/account/recovery")), "the form again")
	assert.Equal(t, codes, recoveryCodesOn(s.Open(t, shown.URL.RequestURI())), "a reload")
	afterLogout := s.loseAnswer()
	delete(afterLogout.Cookies, "keyraft-flow")
	assert.Empty(t, recoveryCodesOn(afterLogout.Open(t, shown.URL.RequestURI())))

	s.clock.putForward(5 * time.Minute)
	s.Await(201, "POST", "/admin/v1/roles", object{"name": "later"}) // the cluster's time has followed
	late := s.SubmitTo(t, banner, "/account/recovery")
	assert.Empty(t, recoveryCodesOn(late))
	assert.Contains(t, late.Text, "They still work")
	b := s.newBrowser()
	code := regexp.MustCompile(`[A-Z2-7-]{20,}`).FindString(codes[0])
	expectAccountPage(t, b.SubmitForm(t, s.openAccount(b), "code", code))
}

func TestSigningInAgainStartsWithTheUsersName(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.openAccount(s.Browser)
	for prompt, want := range map[string]string{"login": "alice", "select_account": ""} {
		assert.Equal(t, want, s.Open(t, authorizePath("prompt", prompt)).FormTo(t, "/login").Values.Get("username"), prompt)
	}
	assert.Equal(t, "alice", s.Open(t, authorizePath("max_age", "0")).FormTo(t, "/login").Values.Get("username"))
}

func TestAPageThatCannotGoOnLeadsBack(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	login := s.Open(t, authorizePath())
	clear(s.Cookies)
	assert.Equal(t, "https://app.example/bye", linkNamed(t, s.signIn(login), "Back to the application"))
	assert.Equal(t, "/account", linkNamed(t, s.Open(t, authorizePath("client_id", "unknown")), "Your account"))
	assert.Equal(t, "/account", linkNamed(t, s.Open(t, "/account/nowhere"), "Your account"))
}
