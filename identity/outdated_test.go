package identity_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestALaggingNodeAcceptsANewUser(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.during = func() { w.mustCreateUser("alice") }
	w.assertLoginSucceeds("alice", testPassword, "")
}

func TestALaggingNodeAcceptsANewPassword(t *testing.T) {
	t.Parallel()
	const newPassword = "another long phrase of hers"
	w := newTestEnv(t)
	alice := w.mustCreateUser("alice")
	w.during = func() {
		_, err := w.users.ChangePassword(t.Context(), w.view(), alice, newPassword)
		require.NoError(t, err)
	}
	w.assertLoginSucceeds("alice", newPassword, "")
}
