package integration

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

// putConsent stores u1's consent to the client "asks".
func (w *testEnv) putConsent(scopes ...string) {
	w.t.Helper()
	expect := uint64(0)
	if old, err := teststate.Required(w.FSM.View().Consent("default", "u1", "asks")); err == nil {
		expect = old.GetGeneration()
	}
	w.MustPropose(w.t, &command.PutConsent{
		Expect: expect, Consent: &state.Consent{Tenant: "default", User: "u1", ClientId: "asks", Scopes: scopes},
	})
}

// TestFreshConsentIsNotAskedAgain checks that a consent just given satisfies a client that always
// prompts. This applies only to that request, while the consent is unchanged.
func TestFreshConsentIsNotAskedAgain(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.MustPropose(t, &command.PutClient{Client: &state.Client{
		Tenant: "default", Id: "asks", AuthMethod: "none", GrantTypes: []string{"authorization_code"},
		RedirectUris: []string{callback}, Scopes: []string{"read", "openid"},
	}})
	r := must(w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default",
		validRequest("client_id", "asks", "scope", "read", "prompt", "consent")))(t)
	w.putConsent("read")
	require.Equal(t, authorize.Consent, w.mustNextStep(r, w.who), "prompt=consent asks nobody")
	require.NoError(t, w.svc.Engine.MarkConsented(w.FSM.View(), r, w.who.User))
	assert.Equal(t, authorize.Done, w.mustNextStep(r, w.who), "what was just allowed is asked once more")
	other := must(w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default",
		validRequest("client_id", "asks", "scope", "read", "prompt", "consent")))(t)
	assert.Equal(t, authorize.Consent, w.mustNextStep(other, w.who), "another request is not asked about")
	w.MustPropose(t, &command.DeleteConsent{Tenant: "default", User: "u1", ClientId: "asks"})
	assert.Equal(t, authorize.Consent, w.mustNextStep(r, w.who), "what was taken back is given")
	w.AdvanceClock(time.Second)
	w.putConsent("read")
	assert.Equal(t, authorize.Consent, w.mustNextStep(r, w.who), "an answer of before the consent was taken back counts for a later one")
	require.NoError(t, w.svc.Engine.MarkConsented(w.FSM.View(), r, w.who.User))
	r.Scope = "read openid"
	r.ScopeGiven = true
	assert.Equal(t, authorize.Consent, w.mustNextStep(r, w.who), "more than was allowed is given")
}

// TestAPasswordThatMustBeChangedAtTheGate checks that no grant completes a login with a password that
// must be changed. Refreshes and passkey logins still work.
func TestAPasswordThatMustBeChangedAtTheGate(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	before := must(w.redeem("spa", w.mustGetCode()))(t)
	begun := w.mustGetCode()
	must := func(must bool) {
		t.Helper()
		old, err := w.FSM.View().User("default", "u1")
		require.NoError(t, err)
		require.NotNil(t, old)
		user := proto.CloneOf(old)
		user.MustChangePassword = must
		w.MustPropose(t, &command.PutUser{User: user, Expect: old.GetGeneration()})
		w.who.User, err = w.FSM.View().User("default", "u1")
		require.NoError(t, err)
		require.NotNil(t, w.who.User)
	}

	must(true)
	_, err := w.redeem("spa", begun)
	w.assertError("a code from before", err, oauth.InvalidGrant)
	_, err = w.refresh("spa", string(before.Refresh))
	assert.NoError(t, err, "a refresh token from before")

	parse := func(pairs ...string) *state.AuthorizationRequest {
		t.Helper()
		r, err := w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", validRequest(pairs...))
		require.NoError(t, err)
		return r
	}

	assert.Equal(t, authorize.Login, w.mustNextStep(parse(), w.who), "a session by that password is enough")
	assert.Equal(t, authorize.Login, w.mustNextStep(w.svc.Engine.NewPageRequest(w.FSM.View(), "default", "/account", -1), w.who),
		"a session by that password is enough")
	_, err = w.svc.Engine.Next(w.FSM.View(), parse("prompt", "none"), w.who)
	w.assertError("prompt=none", err, oauth.LoginRequired)

	w.who = w.signInWith("pop", "mfa")
	assert.Equal(t, authorize.Done, w.mustNextStep(parse(), w.who), "a passkey alone is not enough")
}
