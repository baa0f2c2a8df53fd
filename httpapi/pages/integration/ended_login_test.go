package integration

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp/fasthttputil"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/pages"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/testserver"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

const phrase = "a long phrase that nobody guesses"

// site serves the pages to a browser in which alice has given her password.
type site struct {
	*testnode.Node
	*testbrowser.Browser
	t         *testing.T
	user      string
	first     *testbrowser.Page      // what followed her password
	meanwhile atomic.Pointer[func()] // runs once, between a page's checks and its change to the account
}

func newSite(t *testing.T, mustHaveFactor bool) *site {
	s := &site{t: t}
	s.Node = testnode.New(t, testnode.Options{Before: func(c command.Command) error {
		switch c.(type) {
		case *command.PutCredential, *command.DeleteCredential, *command.PutUser, *command.PutSession:
			if do := s.meanwhile.Swap(nil); do != nil {
				(*do)()
			}
		}
		return nil
	}})
	services, err := testserver.Assemble(s.Node, testserver.Config{Now: s.Now})
	require.NoError(t, err)
	routes, err := pages.Routes(services.PageDeps())
	require.NoError(t, err)
	user, err := services.Users.Create(t.Context(), "default", &identity.Profile{Username: "alice", Password: phrase})
	require.NoError(t, err)
	s.user = user.GetId()
	user.SecondFactor = mustHaveFactor
	s.MustPropose(t, &command.PutUser{User: user, Expect: user.GetGeneration()})
	ln := fasthttputil.NewInmemoryListener()
	client := testnode.Serve(t, ln, ln.Dial, httpapi.Config{Routes: routes, View: s.View})
	s.Browser = testbrowser.New(client, testnode.Issuer, func() string { return "http://node" })
	s.first = s.SubmitForm(t, s.Open(t, "/account"), "username", "alice", "password", phrase)
	return s
}

// account returns what alice can sign in with.
func (s *site) account() (ways []string) {
	v := s.FSM.View()
	user, err := v.User("default", s.user)
	require.NoError(s.t, err)
	require.NotNil(s.t, user)
	all, err := v.CredentialsOf("default", s.user)
	require.NoError(s.t, err)
	for _, c := range all {
		ways = append(ways, c.GetId())
	}
	return append(ways, user.GetPassword())
}

func (s *site) addPasskey(p *testbrowser.Page, path string) {
	for _, f := range p.Forms {
		if f.Action == path && f.Data["options"] != "" {
			key := &testfactor.Authenticator{Origin: testnode.Issuer}
			s.SubmitForm(s.t, &testbrowser.Page{URL: p.URL, Forms: []testbrowser.Form{f}}, "answer", key.Create(s.t, f.Data["options"]))
		}
	}
}

func (s *site) addAuthenticator(p *testbrowser.Page, path string) {
	secret := regexp.MustCompile(`<code>([A-Z2-7]{32})</code>`).FindStringSubmatch(p.Text)
	require.NotNil(s.t, secret, p.Text)
	s.SubmitTo(s.t, p, path, "code", testfactor.CodeAt(s.t, secret[1], s.Now()))
}

func (s *site) commit(c command.Command) {
	assert.NoError(s.t, command.Propose(s.Propose).Commit(context.Background(), c))
}

func (s *site) revoke(kind, target string) {
	s.commit(&command.Revoke{Tenant: "default", TargetKind: kind, Target: target, ExpiresAt: s.Now().Unix() + 3600})
}

func (s *site) suspendTenant() {
	tenant := s.FSM.View().Tenant("default")
	tenant = proto.CloneOf(tenant)
	tenant.Disabled = true
	s.commit(&command.PutTenant{Tenant: tenant, Expect: tenant.GetGeneration()})
}

func (s *site) endSessions() {
	ids, err := s.FSM.View().SessionsOf("default", s.user, "", 10)
	assert.NoError(s.t, err)
	for _, id := range ids {
		s.commit(&command.EndSession{Tenant: "default", Id: id})
	}
}

func TestAnAccountDoesNotChangeAfterItsLoginHasEnded(t *testing.T) {
	t.Parallel()
	addPasskey := func(s *site) { s.addPasskey(s.Open(s.t, "/account/passkey"), "/account/passkey") }
	changes := []struct {
		name            string
		isDuringLogin   bool
		prepare, submit func(*site)
	}{
		{name: "passkey", submit: addPasskey},
		{name: "authenticator", submit: func(s *site) { s.addAuthenticator(s.Open(s.t, "/account/authenticator"), "/account/authenticator") }},
		{name: "recovery codes", prepare: addPasskey, submit: func(s *site) {
			s.SubmitTo(s.t, s.Open(s.t, "/account/recovery"), "/account/recovery")
		}},
		{name: "removal", prepare: addPasskey, submit: func(s *site) {
			s.SubmitTo(s.t, s.Open(s.t, "/account/remove?id="+s.account()[0]), "/account/remove")
		}},
		{name: "password", submit: func(s *site) {
			s.SubmitTo(s.t, s.Open(s.t, "/account/password"), "/account/password", "current", phrase, "new", phrase+"!", "again", phrase+"!")
		}},
		{name: "first passkey", isDuringLogin: true, submit: func(s *site) { s.addPasskey(s.first, "/factor/setup") }},
	}

	revocations := map[string]func(*site){
		"nothing": func(*site) {},
		"session": (*site).endSessions,
		"user":    func(s *site) { s.revoke("subject", s.user) },
		"all":     func(s *site) { s.revoke("keymanager", state.ResidentKeyManager) },
		"tenant":  (*site).suspendTenant,
	}

	for _, change := range changes {
		for revocation, end := range revocations {
			if change.isDuringLogin && revocation == "session" {
				continue
			}
			t.Run(change.name+"/"+revocation, func(t *testing.T) {
				t.Parallel()
				s := newSite(t, change.isDuringLogin)
				if change.prepare != nil {
					change.prepare(s)
				}

				before := s.account()
				s.meanwhile.Store(new(func() { end(s) }))
				change.submit(s)

				require.Nil(t, s.meanwhile.Load(), "the page has proposed nothing")
				if revocation == "nothing" {
					assert.NotEqual(t, before, s.account())
				} else {
					assert.Equal(t, before, s.account())
				}
			})
		}
	}
}

func TestAPasswordAloneAddsNoFactorBesideOneThatHasJustCome(t *testing.T) {
	t.Parallel()
	s := newSite(t, false)
	s.meanwhile.Store(new(func() {
		s.commit(&command.PutCredential{Credential: &state.Credential{
			Tenant: "default", User: s.user, Id: "hers", Kind: state.KindTOTP, Sealed: []byte("secret"),
		}})
	}))
	password := s.account()[0]
	s.addPasskey(s.Open(t, "/account/passkey"), "/account/passkey")
	assert.Equal(t, []string{"hers", password}, s.account())
}

func TestAnEnrolmentStartsNoSessionBesideTheOneThatItBuildsOn(t *testing.T) {
	t.Parallel()
	s := newSite(t, false)
	sessions := func() []string {
		ids, err := s.FSM.View().SessionsOf("default", s.user, "", 10)
		assert.NoError(t, err)
		return ids
	}
	before := sessions()
	s.meanwhile.Store(new(func() { // another request of this browser steps up, and so replaces the cookie
		session, errSession := teststate.Required(s.FSM.View().Session("default", before[0]))
		user, errUser := teststate.Required(s.FSM.View().User("default", s.user))
		assert.NoError(t, errors.Join(errSession, errUser))
		session.Secret = make([]byte, 32)
		s.commit(&command.PutSession{Session: session, Expect: session.GetGeneration(), UserGeneration: user.GetGeneration()})
	}))
	s.addPasskey(s.Open(t, "/account/passkey"), "/account/passkey")
	assert.Len(t, s.account(), 2)
	assert.Equal(t, before, sessions())
}

func TestASuspendedTenantServesOnlyLogouts(t *testing.T) {
	t.Parallel()
	s := newSite(t, false)
	s.suspendTenant()
	for _, path := range []string{"/account", "/account/passkey", "/reset?token=a.b", "/forgot", "/device", "/saml/sso"} {
		assert.Equal(t, 403, s.Open(t, path).Status, path)
	}
	s.SubmitForm(t, s.Open(t, "/oauth2/logout"), "confirm", "yes")
	ids, err := s.FSM.View().SessionsOf("default", s.user, "", 10)
	require.NoError(t, err)
	assert.Empty(t, ids)
}

func TestAFirstFactorDoesNotReturnWithADeletedUsersID(t *testing.T) {
	t.Parallel()
	s := newSite(t, true)
	user, err := s.FSM.View().User("default", s.user)
	require.NoError(t, err)
	require.NotNil(t, user)
	s.commit(&command.DeleteUser{Tenant: "default", Id: s.user, RevokeUntil: s.Now().Unix() + 3600})
	s.commit(&command.PutUser{User: user})
	before := s.account()
	s.addPasskey(s.first, "/factor/setup")
	assert.Equal(t, before, s.account())
}

func TestALoginThatIsOvertakenByAnEndingGetsNoSession(t *testing.T) {
	t.Parallel()
	s := newSite(t, false)
	s.endSessions()
	clear(s.Cookies)
	form := s.Open(t, "/account")
	s.meanwhile.Store(new(func() { s.revoke("keymanager", state.ResidentKeyManager) }))
	s.SubmitForm(t, form, "username", "alice", "password", phrase)
	require.Nil(t, s.meanwhile.Load(), "the page has proposed nothing")
	ids, err := s.FSM.View().SessionsOf("default", s.user, "", 10)
	require.NoError(t, err)
	assert.Empty(t, ids)
	s.Open(t, "/account").FormTo(t, "/login")
}

func TestAnOldLoginRepeatsItsSecondFactorForAChange(t *testing.T) {
	t.Parallel()
	s := newSite(t, false)
	s.addAuthenticator(s.Open(t, "/account/authenticator"), "/account/authenticator")
	s.AdvanceClock(20 * time.Minute)
	token := s.Open(t, "/account").FormTo(t, "/account/sessions").Values
	for _, path := range []string{"/account/authenticator", "/account/passkey", "/account/recovery", "/account/remove", "/account/password"} {
		page := s.Open(t, path)
		page.FormTo(t, "/factor")
		sent := &testbrowser.Page{URL: page.URL, Forms: []testbrowser.Form{{Action: path, Method: "post", Values: token}}}
		s.SubmitTo(t, sent, path, "new", phrase+"!", "again", phrase+"!", "current", phrase, "id", "x").FormTo(t, "/factor")
	}
}

func TestANewPasswordDoesNotRenewASecondFactor(t *testing.T) {
	t.Parallel()
	s := newSite(t, false)
	s.addAuthenticator(s.Open(t, "/account/authenticator"), "/account/authenticator")
	s.AdvanceClock(4 * time.Minute)
	before := s.account()
	s.SubmitTo(t, s.Open(t, "/account/password"), "/account/password", "new", phrase+"!", "again", phrase+"!", "current", phrase)
	require.NotEqual(t, before, s.account())
	s.AdvanceClock(4 * time.Minute)
	s.Open(t, "/account/password").FormTo(t, "/factor")
}

func TestAnUnfinishedLoginLosesARemovedFactor(t *testing.T) {
	t.Parallel()
	for _, isReplaced := range []bool{false, true} {
		s := newSite(t, true)
		user, err := s.FSM.View().User("default", s.user)
		require.NoError(t, err)
		require.NotNil(t, user)
		user.MustChangePassword = true
		s.commit(&command.PutUser{User: user, Expect: user.GetGeneration()})
		secret := regexp.MustCompile(`<code>([A-Z2-7]{32})</code>`).FindStringSubmatch(s.first.Text)[1]
		page := s.SubmitTo(t, s.first, "/factor/setup", "code", testfactor.CodeAt(t, secret, s.Now()))
		page = s.Open(t, regexp.MustCompile(`/continue\?flow=[\w-]+`).FindString(page.Text)) // past the recovery codes
		if isReplaced {
			for _, id := range s.account()[:2] { // the codes may have gone with the authenticator
				_, err := s.Propose(t.Context(), &command.DeleteCredential{Tenant: "default", User: s.user, Id: id})
				require.NoError(t, err)
			}
			s.commit(&command.PutCredential{Credential: &state.Credential{
				Tenant: "default", User: s.user, Id: "hers", Kind: state.KindTOTP, Sealed: []byte("secret"),
			}})
		}
		before := s.account()
		s.SubmitForm(t, page, "new", phrase+"!", "again", phrase+"!")
		assert.Equal(t, isReplaced, slices.Contains(s.account(), before[len(before)-1]), "whether the old password stays")
	}
}

func TestASessionLosesAFactorThatIsReplacedAtTheSameTime(t *testing.T) {
	t.Parallel()
	s := newSite(t, false)
	s.addAuthenticator(s.Open(t, "/account/authenticator"), "/account/authenticator")
	s.Open(t, "/account/password").FormTo(t, "/account/password")
	s.commit(&command.PutCredential{Replaces: s.account()[0], Credential: &state.Credential{
		Tenant: "default", User: s.user, Id: "hers", Kind: state.KindTOTP, Sealed: []byte("secret"),
	}})
	s.Open(t, "/account/password").FormTo(t, "/factor")
}

func TestASessionCountsOnlyTheFactorsThatItHasPassed(t *testing.T) {
	t.Parallel()
	for name, pass := range map[string]func(s *site, secret string){
		"an enrolment": func(s *site, _ string) { s.addPasskey(s.Open(s.t, "/account/passkey"), "/account/passkey") },
		"a login": func(s *site, secret string) {
			s.AdvanceClock(20 * time.Minute)
			s.SubmitTo(s.t, s.Open(s.t, "/account/password"), "/factor", "code", testfactor.CodeAt(s.t, secret, s.Now()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, false)
			page := s.Open(t, "/account/authenticator")
			s.addAuthenticator(page, "/account/authenticator")
			s.commit(&command.PutCredential{
				Credential: &state.Credential{Tenant: "default", User: s.user, Id: "hers", Kind: state.KindPasskey, Public: []byte(`{"id":"AQ=="}`)},
				Challenge:  "hers", ChallengeEndsAt: s.Now().Unix() + 60,
			})

			pass(s, regexp.MustCompile(`<code>([A-Z2-7]{32})</code>`).FindStringSubmatch(page.Text)[1])

			all, err := s.FSM.View().CredentialsOf("default", s.user)
			require.NoError(t, err)
			for _, c := range all {
				if c.GetId() != "hers" {
					s.Open(t, "/account/password").FormTo(t, "/account/password")
					s.commit(&command.DeleteCredential{Tenant: "default", User: s.user, Id: c.GetId()})
				}
			}
			s.Open(t, "/account/password").FormTo(t, "/factor")
		})
	}
}
