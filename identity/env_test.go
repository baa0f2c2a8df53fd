package identity_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testkey"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

func TestMain(m *testing.M) { testnode.Main(m) }

const (
	tenant       = "default"
	testPassword = "a long phrase of mine"
)

// testEnv is a node with a user service. Its clock moves only when the test advances it.
type testEnv struct {
	*testnode.Node
	t        testing.TB
	users    *identity.Users
	before   func(command.Command) error // called before each proposal
	during   func()                      // called once, when a login has checked its password
	mu       sync.Mutex
	proposed []command.Command // in order; guarded by mu during concurrent proposals
}

func newTestEnv(t testing.TB) *testEnv {
	t.Helper()
	return newTestEnvWith(t, testkey.PasswordCost)
}

func newTestEnvWith(t testing.TB, cost seal.PasswordCost) *testEnv {
	t.Helper()
	w := &testEnv{t: t}
	w.Node = testnode.New(t, testnode.Options{Before: func(c command.Command) error {
		w.mu.Lock()
		w.proposed = append(w.proposed, c)
		w.mu.Unlock()
		if w.before != nil {
			return w.before(c)
		}
		return nil
	}})
	passwords, err := seal.NewPasswords(2, 16, cost)
	require.NoError(t, err)
	w.users, err = identity.NewUsers(identity.UsersConfig{
		Propose: w.Propose, View: w.hookedView, Passwords: passwords, Now: w.Now,
		TokensEnd: func(*state.View, string) int64 { return w.Now().Add(time.Hour).Unix() },
		Policy:    identity.Policy{Failures: 3, Window: 10 * time.Minute, Lock: 5 * time.Minute},
	})
	require.NoError(t, err)
	return w
}

// hookedView returns a view. It runs the during hook before the first linearizable read.
func (w *testEnv) hookedView(ctx context.Context, f state.Freshness) (*state.View, error) {
	if during := w.during; during != nil && f.IsLinearizable() {
		w.during = nil
		during()
	}
	return w.View(ctx, f)
}

func (w *testEnv) mustCreateUser(name string) *state.User {
	w.t.Helper()
	u, err := w.users.Create(context.Background(), tenant, &identity.Profile{Username: name, Password: testPassword})
	require.NoError(w.t, err)
	return u
}

func (w *testEnv) view() *state.View { return w.FSM.View() }

func (w *testEnv) check(name, password string, browser string) (*state.User, error) {
	return w.users.Check(context.Background(), w.view(), tenant, name, password, browser)
}

// assertLoginSucceeds checks that the login is accepted.
func (w *testEnv) assertLoginSucceeds(name, password string, browser string) {
	w.t.Helper()
	_, err := w.check(name, password, browser)
	assert.NoError(w.t, err, "%q with the right password (browser %q)", name, browser)
}

// assertLoginFails checks that the login fails with invalid_grant, and returns the error text.
func (w *testEnv) assertLoginFails(name, password string, browser string) string {
	w.t.Helper()
	u, err := w.check(name, password, browser)
	var refusal *oauth.Error
	require.Nil(w.t, u, "login of %q", name)
	require.ErrorAs(w.t, err, &refusal, "login of %q", name)
	require.ErrorIs(w.t, err, oauth.InvalidGrant, "login of %q", name)
	return err.Error()
}

// countAttempts counts the attempts that were proposed since the last call.
func (w *testEnv) countAttempts() int {
	n := 0
	for _, c := range w.proposed {
		if _, ok := c.(*command.RecordAttempt); ok {
			n++
		}
	}
	w.proposed = nil
	return n
}
