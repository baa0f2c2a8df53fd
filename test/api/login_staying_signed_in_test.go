package api

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

func (s *fixture) signInToWeb() (answer map[string]any) {
	s.t.Helper()
	return s.redeem(200, s.giveConsent(s.Browser, s.signIn(s.Open(s.t, authorizePath()))).Get("code"))
}

func TestOnlyAnotherUsersLoginEndsTheTokensOfAnIdleSession(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("users", object{"username": "bob", "password": phrase})
	first := s.signInToWeb()
	s.patch("tenants/default", 200, `{"settings":{"session_idle_lifetime":1}}`)
	time.Sleep(2 * time.Second)
	s.signIn(s.Open(t, "/account"))
	assert.False(t, s.isRevoked(text(first, "access_token")))
	next := s.webToken(200, "grant_type", "refresh_token", "refresh_token", text(first, "refresh_token"))

	time.Sleep(2 * time.Second)
	s.SubmitForm(t, s.Open(t, "/account"), "username", "bob", "password", phrase)
	assert.True(t, s.isRevoked(text(next, "access_token")))
}

func TestARefreshIsRecordedAsAUseOfItsSession(t *testing.T) {
	t.Parallel()
	for _, rotates := range []bool{true, false} {
		t.Run(fmt.Sprint("rotation ", rotates), func(t *testing.T) {
			t.Parallel()
			s := newFixture(t)
			s.patch("tenants/default", 200, fmt.Sprintf(`{"settings":{"refresh_token_rotation":%t}}`, rotates))
			answer, before := s.signInToWeb(), time.Now().Unix()
			s.webToken(200, "grant_type", "refresh_token", "refresh_token", text(answer, "refresh_token"))
			session, err := s.node.LocalView().Session("default", text(idTokenClaims(t, answer), "sid"))
			require.NoError(t, err)
			require.NotNil(t, session)
			assert.GreaterOrEqual(t, session.GetRefreshedAt(), before-1)
		})
	}
}

func TestRememberMeOutlastsAClosedBrowser(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	staysSignedIn := func(b *testbrowser.Browser) bool {
		expectAccountPage(t, b.Open(t, "/account"))
		b.Restart()
		return b.Open(t, "/account").URL.Path == "/account" && b.Cookies["keyraft-session"] != ""
	}
	for _, c := range []struct {
		mode, ticked string
		want         bool
	}{{"off", "yes", false}, {state.RememberAsk, "", false}, {state.RememberAsk, "yes", true}, {state.RememberAlways, "", true}} {
		s.patch("tenants/default", 200, `{"settings":{"remember_me":"`+c.mode+`"}}`)
		b := s.newBrowser()
		page := b.Open(t, "/account")
		assert.Equal(t, c.mode == state.RememberAsk, strings.Contains(page.Text, "Keep me signed in"), c)
		b.SubmitForm(t, page, "username", "alice", "password", phrase, "remember", c.ticked)
		assert.Equal(t, c.want, staysSignedIn(b), c)
	}
	s.patch("tenants/default", 400, `{"settings":{"remember_me":"yes"}}`)

	s.patch("tenants/default", 200, `{"settings":{"remember_me":"ask"}}`)
	_, _, codes := s.enrollFactors()
	b := s.newBrowser()
	page := b.SubmitForm(t, b.Open(t, "/account"), "username", "alice", "password", phrase, "remember", "yes")
	b.SubmitTo(t, page, "/factor", "code", codes[0])
	assert.True(t, staysSignedIn(b), "with a second factor")
}
