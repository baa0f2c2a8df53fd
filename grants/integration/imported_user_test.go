package integration

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

const importedID = "c88e1944-a795-4045-9564-af4676e8519f"

func (w *testEnv) importAnn() *state.User {
	w.t.Helper()
	ann := &identity.Profile{Username: "ann", PasswordHash: must(phraseHash())(w.t)}
	return must(w.svc.Factors.ImportUser(w.t.Context(), w.FSM.View(), "default", ann, identity.ImportedID{ID: importedID}, ""))(w.t)
}

// TestDeletedUserIsImportedAgain checks that the logins of a deleted user stay invalid when the user's ID comes
// back (ADR 43).
func TestDeletedUserIsImportedAgain(t *testing.T) {
	t.Parallel()
	t.Run("a refresh token that outlives the revocation", func(t *testing.T) {
		w := newTestEnv(t)
		w.allowPassword()
		w.createClient("app", func(*clients.Registration) {})
		login := func(name string) string {
			return string(must(w.requestToken("app", "password", "username", name, "password", phrase, "scope", "offline_access read"))(t).Refresh)
		}
		w.importAnn()
		deleted := login("ann")
		untouched := login("alice")
		// The deletion's revocation usually lasts as long as the token, and would hide a defect. Without
		// RevokeUntil, it lasts one hour.
		w.MustPropose(t, &command.DeleteUser{Tenant: "default", Id: importedID})
		w.AdvanceClock(2 * time.Hour)
		w.MustPropose(t, &command.Expire{UpTo: w.Now().UnixMilli(), Limit: 100})
		_, revoked := w.FSM.View().IsRevoked("default", "", "subject", importedID, 0, 0)
		require.False(t, revoked, "the revocation is still stored, so this test would prove nothing")
		w.importAnn()

		out, err := w.requestToken("app", "refresh_token", "refresh_token", deleted)
		w.expectError("the deleted user's refresh token", out, err, oauth.InvalidGrant)
		w.expectClaims(w.requestToken("app", "refresh_token", "refresh_token", untouched)) // tokens of this age have not expired
		w.AdvanceClock(time.Second)
		w.expectClaims(w.requestToken("app", "refresh_token", "refresh_token", login("ann")))
	})

	t.Run("a session between the writes of the import", func(t *testing.T) {
		check := func() {}
		w := newTestEnvWithHook(t, func(command.Command) { check() })
		w.MustPropose(t, &command.PutSession{UserGeneration: w.importAnn().GetGeneration(), Session: &state.Session{
			Tenant: "default", Id: "old", User: importedID, Secret: make([]byte, 32), AuthTime: w.Now().Unix(), ExpiresAt: w.Now().Unix() + 7200,
		}})
		w.MustPropose(t, &command.DeleteUser{Tenant: "default", Id: importedID})
		w.AdvanceClock(time.Second)
		check = func() { // the import may stop before any write
			v := w.FSM.View()
			user, err := teststate.Required(v.User("default", importedID))
			if err == nil && !user.GetDisabled() && must(teststate.Required(v.Session("default", "old")))(t).GetCreatedAt() > v.SessionsAfter(user) {
				t.Error("the deleted user's session is valid again")
			}
		}
		assert.False(t, w.importAnn().GetDisabled(), "the user is still disabled")
		check()
	})
}

// TestAnImportedUserIsCompleteOrAbsent looks at the state before each write, because the import may stop there.
func TestAnImportedUserIsCompleteOrAbsent(t *testing.T) {
	t.Parallel()
	check := func() {}
	w := newTestEnvWithHook(t, func(command.Command) { check() })
	check = func() {
		v := w.FSM.View()
		if user, err := teststate.Required(v.User("default", importedID)); err == nil {
			assert.True(t, user.GetDisabled(), "the user is disabled")
			assert.Len(t, must(v.CredentialsOf("default", importedID))(t), 1, "her credentials")
		}
	}
	ann := &identity.Profile{Username: "ann", Enabled: new(false)}
	must(w.svc.Factors.ImportUser(t.Context(), w.FSM.View(), "default", ann, identity.ImportedID{ID: importedID}, "MFRGGZDFMZTWQ2LK"))(t)
	check()
}
