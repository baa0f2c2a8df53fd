package integration

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

// TestOldRefreshTokensStayOldWhateverTheClockSays checks that a rotated token stays invalid after the
// clock moves in either direction. It must also stay invalid after restoring a backup in which it was
// current.
func TestOldRefreshTokensStayOldWhateverTheClockSays(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(w *testEnv, backup []byte){
		"the clock steps back an hour": func(w *testEnv, _ []byte) { w.AdvanceClock(-time.Hour) },
		"the clock steps back a month": func(w *testEnv, _ []byte) { w.AdvanceClock(-31 * 24 * time.Hour) },
		"the clock leaps and comes back": func(w *testEnv, _ []byte) {
			w.AdvanceClock(time.Hour)
			w.syncClusterClock()
			w.AdvanceClock(-time.Hour)
		},
		"a backup is restored": func(w *testEnv, backup []byte) { w.Restore(t, backup) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			w.disableRefreshGrace()
			first := string(must(w.redeem("spa", w.mustGetCode()))(t).Refresh)
			other := string(must(w.redeem("spa", w.mustGetCode()))(t).Refresh)
			backup := w.Backup(t)

			w.AdvanceClock(time.Second)
			second := string(must(w.refresh("spa", first))(t).Refresh)
			change(w, backup)

			_, err := w.refresh("spa", first)
			w.assertError("the token that was replaced", err, oauth.InvalidGrant)
			_, err = w.refresh("spa", second)
			w.assertError("the newest of a family that was reused, or forgotten", err, oauth.InvalidGrant)

			_, err = w.refresh("spa", other)
			restored := w.FSM.View().Epoch() > 1
			assert.Equal(t, restored, err != nil, "a token that was not replaced: %v", err)

			if w.FSM.View().Epoch() > 1 { // grants created after a restore work
				w.AdvanceClock(time.Second)
				w.signInAgain()
				again := string(must(w.redeem("spa", w.mustGetCode()))(t).Refresh)
				must(w.refresh("spa", again))(t)
			}
		})
	}
}

// signInAgain makes another session.
func (w *testEnv) signInAgain() {
	w.t.Helper()
	w.MustPropose(w.t, &command.PutSession{UserGeneration: w.who.User.GetGeneration(), Session: &state.Session{
		Tenant: "default", Id: "s2", User: "u1", Secret: make([]byte, 32), AuthTime: w.Now().Unix(),
		Amr: []string{"pwd"}, Acr: authorize.ACRPassword, ExpiresAt: w.Now().Unix() + 7200,
	}})
	w.who.Session = must(teststate.Required(w.FSM.View().Session("default", "s2")))(w.t)
}

// disableRefreshGrace sets the refresh grace period of the client "spa" to zero.
func (w *testEnv) disableRefreshGrace() {
	w.t.Helper()
	have := w.FSM.View().Client("default", "spa")
	strict := proto.CloneOf(have)
	strict.RefreshGrace = new(int64)
	w.MustPropose(w.t, &command.PutClient{Client: strict, Expect: have.GetGeneration()})
}

// syncClusterClock applies a command so that the cluster clock catches up.
func (w *testEnv) syncClusterClock() {
	w.t.Helper()
	w.MustPropose(w.t, &command.Expire{UpTo: 1, Limit: 1})
}
