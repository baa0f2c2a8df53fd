package integration

import (
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

// TestAHintSignsNobodyIn checks that an invalid ID token hint is ignored, and counts as not logged in
// with prompt=none. A valid hint selects a user but never logs that user in.
func TestAHintSignsNobodyIn(t *testing.T) {
	t.Parallel()
	w, foreign := newTestEnv(t), newTestEnv(t)
	answer := must(w.redeem("spa", w.mustGetCode()))(t)
	good := string(answer.ID)
	others := string(must(w.redeem("other", w.mustGetCode("client_id", "other")))(t).ID)
	strange := string(must(foreign.redeem("spa", foreign.mustGetCode()))(t).ID)
	parts := strings.Split(good, ".")
	none := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none","typ":"JWT"}`)) + "." + parts[1] + "."
	forged := parts[0] + "." +
		base64.RawURLEncoding.EncodeToString([]byte(strings.Replace(payloadOf(t, parts[1]), `"sub":"`, `"sub":"x`, 1))) + "." + parts[2]

	w.MustPropose(t, &command.PutUser{User: &state.User{Tenant: "default", Id: "u2", Username: "bob", Key: "bob"}})
	bob := must(teststate.Required(w.FSM.View().User("default", "u2")))(t)
	w.MustPropose(t, &command.PutSession{UserGeneration: bob.GetGeneration(), Session: &state.Session{
		Tenant: "default", Id: "s9", User: "u2", Secret: make([]byte, 32), AuthTime: w.Now().Unix(),
		Amr: []string{"pwd"}, Acr: authorize.ACRPassword, ExpiresAt: w.Now().Unix() + 9000,
	}})
	other := authorize.CurrentLogin{Session: must(teststate.Required(w.FSM.View().Session("default", "s9")))(t), User: bob}

	step := func(who authorize.CurrentLogin, hint string, pairs ...string) (authorize.Step, error) {
		v := w.FSM.View()
		r, err := w.svc.Engine.Parse(t.Context(), v, "default", validRequest(append(pairs, "id_token_hint", hint)...))
		if err != nil {
			return 0, err
		}
		return w.svc.Engine.Next(v, r, who)
	}
	bad := map[string]string{
		"of another issuer": strange, "of alg none": none, "that is forged": forged, "of another client": others,
		"that is cut": good[:len(good)-2], "that is no JWT": "alice",
		"that is an access token": string(answer.Token), "that is a refresh token": string(answer.Refresh),
	}
	for name, hint := range bad {
		got, err := step(w.who, hint)
		require.NoError(t, err, "a hint %s is not ignored", name)
		assert.Equal(t, authorize.Done, got, "a hint %s is not ignored", name)
		got, err = step(authorize.CurrentLogin{}, hint)
		require.NoError(t, err, "a hint %s signs in", name)
		assert.Equal(t, authorize.Login, got, "a hint %s signs in", name)
		_, err = step(w.who, hint, "prompt", "none")
		w.assertError("prompt=none with a hint "+name, err, oauth.LoginRequired)
	}
	hold := func(when string) {
		got, err := step(w.who, good, "prompt", "none")
		require.NoError(t, err, when)
		assert.Equal(t, authorize.Done, got, when)
		got, err = step(authorize.CurrentLogin{}, good)
		require.NoError(t, err, when)
		assert.Equal(t, authorize.Login, got, when)
		got, err = step(other, good)
		require.NoError(t, err, when)
		assert.Equal(t, authorize.Login, got, when)
		_, err = step(other, good, "prompt", "none")
		w.assertError(when+": a hint of another user, and no page", err, oauth.LoginRequired)
		_, err = step(authorize.CurrentLogin{}, good, "prompt", "none")
		w.assertError(when+": nobody, and no page", err, oauth.LoginRequired)
	}
	hold("fresh")
	w.AdvanceClock(90 * time.Minute)
	hold("expired")
	_, err := w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default",
		validRequest("id_token_hint", good, "claims", `{"id_token":{"sub":{"value":"u2"}}}`))
	w.assertError("a hint and claims that name two users", err, oauth.LoginRequired)
}

func payloadOf(t *testing.T, part string) string {
	t.Helper()
	return string(must(base64.RawURLEncoding.DecodeString(part))(t))
}
