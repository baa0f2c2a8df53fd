package integration

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

// enrollTOTP advances the clock and adds a TOTP authenticator to the user.
func (w *testEnv) enrollTOTP() {
	w.t.Helper()
	w.AdvanceClock(time.Second)
	w.MustPropose(w.t, &command.PutCredential{
		Credential: &state.Credential{Tenant: "default", User: "u1", Id: "t1", Kind: state.KindTOTP, Sealed: []byte("sealed")},
	})
	w.AdvanceClock(time.Second)
}

// signInWith updates the user's session to a new login with the methods amr.
func (w *testEnv) signInWith(amr ...string) authorize.CurrentLogin {
	w.t.Helper()
	s := proto.CloneOf(must(teststate.Required(w.FSM.View().Session("default", "s1")))(w.t))
	s.Amr, s.AuthTime, s.Secret = amr, w.Now().Unix(), append([]byte{s.GetSecret()[0] + 1}, s.GetSecret()[1:]...)
	user := must(teststate.Required(w.FSM.View().User("default", "u1")))(w.t)
	s.Factors = identity.MarkOf("t1")
	w.MustPropose(w.t, &command.PutSession{Session: s, Expect: s.GetGeneration(), UserGeneration: user.GetGeneration()})
	return authorize.CurrentLogin{Session: must(teststate.Required(w.FSM.View().Session("default", "s1")))(w.t), User: user}
}

func (w *testEnv) mustNextStep(r *state.AuthorizationRequest, who authorize.CurrentLogin) authorize.Step {
	w.t.Helper()
	return must(w.svc.Engine.Next(w.FSM.View(), r, who))(w.t)
}

// TestNoGrantCompletesLoginWithoutSecondFactor checks that once a user has a second factor, no grant completes a login made
// without it. Older refresh tokens still work, unless an administrator requires two factors.
func TestNoGrantCompletesLoginWithoutSecondFactor(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	before := must(w.redeem("spa", w.mustGetCode()))(t)
	begun := w.mustGetCode()
	w.enrollTOTP()
	_, err := w.redeem("spa", begun)
	w.assertError("a code from before", err, oauth.InvalidGrant)
	again := must(w.refresh("spa", string(before.Refresh)))(t)
	r := must(w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", validRequest()))(t)
	assert.Equal(t, authorize.Factor, w.mustNextStep(r, w.who), "a login by a password alone")
	quiet := must(w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", validRequest("prompt", "none")))(t)
	_, err = w.svc.Engine.Next(w.FSM.View(), quiet, w.who)
	w.assertError("prompt=none", err, oauth.InteractionRequired)

	w.who = w.signInWith("pwd", "otp", "mfa")
	two := must(w.redeem("spa", w.mustGetCode("acr_values", authorize.ACRFactors)))(t)

	user := proto.CloneOf(w.who.User)
	user.SecondFactor = true
	w.MustPropose(t, &command.PutUser{User: user, Expect: user.GetGeneration()})
	_, err = w.refresh("spa", string(again.Refresh))
	w.assertError("a refresh token of one factor where an administrator wants two", err, oauth.InvalidGrant)
	must(w.refresh("spa", string(two.Refresh)))(t)
}

// TestRemovedFactorNoLongerCounts checks that a deleted factor is no longer required, unless the client
// requests a second factor.
func TestRemovedFactorNoLongerCounts(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.enrollTOTP()
	w.MustPropose(t, &command.DeleteCredential{Tenant: "default", User: "u1", Id: "t1"})
	must(w.redeem("spa", w.mustGetCode()))(t)
	r := must(w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", validRequest("acr_values", "other "+authorize.ACRFactors)))(t)
	assert.Equal(t, authorize.Factor, w.mustNextStep(r, w.who), "a client that asks for two factors")
	assert.Equal(t, authorize.Done, w.mustNextStep(r, w.signInWith("pop", "mfa")), "after two factors")
}

// TestChangingLoginMethodsNeedsRecentLogin checks that changing login methods requires recent authentication, with the second factor
// if the user has one.
func TestChangingLoginMethodsNeedsRecentLogin(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	own := func(maxAge int64, who authorize.CurrentLogin) authorize.Step {
		t.Helper()
		return w.mustNextStep(w.svc.Engine.NewPageRequest(w.FSM.View(), "default", "/account", maxAge), who)
	}
	wants := func(what string, got, want authorize.Step) {
		t.Helper()
		assert.Equal(t, want, got, what)
	}

	wants("nobody", own(-1, authorize.CurrentLogin{}), authorize.Login)
	wants("a login", own(300, w.who), authorize.Done)

	w.AdvanceClock(6 * time.Minute)
	wants("a login from before", own(300, w.who), authorize.Login)
	wants("a page that changes nothing", own(-1, w.who), authorize.Done)

	w.enrollTOTP()
	wants("one factor of two", own(-1, w.who), authorize.Factor)
	who := w.signInWith("pwd", "otp", "mfa")
	wants("two factors", own(300, who), authorize.Done)

	w.AdvanceClock(6 * time.Minute)
	wants("two factors from before", own(300, who), authorize.Factor)
	wants("a fresh password in place of the second factor", own(-1, w.signInWith("pwd")), authorize.Factor)

	r := w.svc.Engine.NewPageRequest(w.FSM.View(), "default", "/account", -1)
	w.AdvanceClock(2 * time.Hour)
	_, err := w.svc.Engine.Next(w.FSM.View(), r, who)
	w.assertError("a page of long ago", err, oauth.InvalidRequest)
}

// TestFirstFactorIsValidForTenMinutes checks that a completed first factor is valid for ten minutes, unless the user is
// blocked or the user's logins are revoked.
func TestFirstFactorIsValidForTenMinutes(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	r := w.svc.Engine.NewPageRequest(w.FSM.View(), "default", "/account", -1)
	first := func() bool {
		t.Helper()
		u := must(w.svc.Engine.FirstFactorUser(w.FSM.View(), r))(t)
		return u.GetId() == "u1"
	}

	assert.False(t, first(), "nobody has proved anything")

	w.svc.Engine.RecordFirstFactor(w.FSM.View(), r, w.who.User, []string{"pwd"})
	assert.True(t, first(), "the first proof is not there, or counts for a login")
	assert.Equal(t, authorize.Login, w.mustNextStep(r, authorize.CurrentLogin{}), "the first proof is not there, or counts for a login")

	w.AdvanceClock(6 * time.Minute)
	w.svc.Engine.RecordFirstFactor(w.FSM.View(), r, w.who.User, []string{"pwd", "otp"})
	w.AdvanceClock(5 * time.Minute)
	assert.False(t, first(), "it waits for ever, or a later step has renewed it")

	authorize.ForgetFirstFactor(r)
	w.svc.Engine.RecordFirstFactor(w.FSM.View(), r, w.who.User, []string{"pwd"})
	w.AdvanceClock(time.Second)
	user := proto.CloneOf(must(teststate.Required(w.FSM.View().User("default", "u1")))(t))
	w.MustPropose(t, &command.PutUser{User: user, Expect: user.GetGeneration(), EndLogins: true, RevokeUntil: w.Now().Unix() + 3600})
	assert.False(t, first(), "it outlives what ended the user's logins")

	user = proto.CloneOf(must(teststate.Required(w.FSM.View().User("default", "u1")))(t))
	authorize.ForgetFirstFactor(r)
	w.svc.Engine.RecordFirstFactor(w.FSM.View(), r, user, []string{"pwd"})
	assert.True(t, first(), "a proof after that, within the same second, is none")

	user.Disabled = true
	w.MustPropose(t, &command.PutUser{User: user, Expect: user.GetGeneration()})
	assert.False(t, first(), "a disabled user goes on")
}

func TestFirstFactorEndsWithTheLoginAtItsProvider(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	r := w.svc.Engine.NewPageRequest(w.FSM.View(), "default", "/account", -1)
	isThere := func() bool { return must(w.svc.Engine.FirstFactorUser(w.FSM.View(), r))(t) != nil }
	login := &state.ProviderLogin{Tenant: "default", User: "u1", Id: "l1", Provider: "corp", Subject: "a"}
	w.MustPropose(t, &command.PutProviderLogin{Login: login})
	r.ProviderLogin = "l1"
	r.ProviderEnds = w.Now().Unix() + 60
	w.svc.Engine.RecordFirstFactor(w.FSM.View(), r, w.who.User, []string{"ext"})
	assert.True(t, isThere())
	w.AdvanceClock(time.Minute)
	assert.False(t, isThere(), "its session has expired")
	r.ProviderEnds = 0
	assert.True(t, isThere())
	w.MustPropose(t, &command.EndProviderLogin{Tenant: "default", User: "u1", Id: "l1"})
	assert.False(t, isThere(), "she has signed out there")
}

func TestAForcedLoginForAPageIsAskedForOnce(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	force := func() *state.AuthorizationRequest {
		r := w.svc.Engine.NewPageRequest(w.FSM.View(), "default", "/account", 0)
		r.Prompt = []string{"login"}
		return r
	}
	answered := force()
	w.AdvanceClock(2 * time.Second)
	assert.Equal(t, authorize.Done, w.mustNextStep(answered, w.who))
	assert.Equal(t, authorize.Login, w.mustNextStep(force(), w.who), "a request that is newer than the login")
}
