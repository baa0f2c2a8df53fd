package cluster_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
	"github.com/keyraft/keyraft/test/testutil/testkey"
)

// newUserService returns a user service backed by node n.
func newUserService(t *testing.T, n *testcluster.Node) *identity.Users {
	t.Helper()
	passwords, err := seal.NewPasswords(1, 16, testkey.PasswordCost)
	require.NoError(t, err)
	users, err := identity.NewUsers(identity.UsersConfig{
		Propose: n.Propose, View: n.View, Passwords: passwords, Now: time.Now,
		TokensEnd: func(*state.View, string) int64 { return time.Now().Add(time.Hour).Unix() },
		Policy:    identity.Policy{Failures: 3},
	})
	require.NoError(t, err)
	return users
}

// TestFailedLoginsAddUpAcrossNodes checks that failed logins add up across nodes, spellings of the name, and leader
// failures.
func TestFailedLoginsAddUpAcrossNodes(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		ctx := timeoutContext(t, 60*time.Second)
		const phrase = "a long phrase of mine"
		_, err := newUserService(t, c.AwaitLeader()).Create(ctx, tenant, &identity.Profile{Username: "bob", Password: phrase})
		require.NoError(t, err)

		login := func(n *testcluster.Node, name, password, browser string) error {
			t.Helper()
			v, err := n.View(ctx, state.Linearizable)
			if err != nil {
				t.Fatalf("view of %s: %v", n.Name, err)
			}
			_, err = newUserService(t, n).Check(ctx, v, tenant, name, password, browser)
			if err != nil && !errors.Is(err, oauth.InvalidGrant) {
				t.Fatalf("login at %s: %v", n.Name, err)
			}
			return err
		}

		names := []string{"bob", "BOB", "ｂｏｂ"}
		for _, n := range c.LiveNodes() {
			if err := login(n, "bob", phrase, ""); err != nil {
				t.Fatalf("%s refuses the right password: %v", n.Name, err)
			}
		}

		for i, n := range c.LiveNodes() {
			if login(n, names[i], "another phrase", "") == nil {
				t.Fatalf("%s takes a wrong password", n.Name)
			}
		}

		locked := func(stage string) {
			t.Helper()
			for _, n := range c.LiveNodes() {
				if login(n, "bob", phrase, "") == nil {
					t.Errorf("%s lets a stranger in %s, after a wrong guess at each node", n.Name, stage)
				}
				if err := login(n, "bob", phrase, "a browser of bob"); err != nil {
					t.Errorf("%s locks out the browser that its owner is known at %s: %v", n.Name, stage, err)
				}
			}
		}
		locked("at once")

		c.AwaitLeader().Kill()
		// A read gives up after 3 s. The followers may need that long just to miss their leader.
		for _, n := range c.LiveNodes() {
			c.WaitFor("a new leader to answer "+n.Name, func() bool {
				_, err := n.View(ctx, state.Linearizable)
				return err == nil
			})
		}
		locked("after the leader died")
	})
}
