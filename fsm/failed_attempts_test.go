package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

// TestRepeatedFailuresLockAnAccount checks that failures within the window lock an account, a success resets the
// count, the lock expires, and names are counted separately.
func TestRepeatedFailuresLockAnAccount(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	locked := func(id string) bool {
		a, err := teststate.Required(n.View().FailedAttempts("default", id, ""))
		return err == nil && a.GetLockedUntil() > n.now
	}
	n.do(attemptCommand("u1", false), attemptCommand("u1", false))
	require.False(t, locked("u1"), "locked too early")
	n.must(attemptCommand("u1", true))
	n.do(attemptCommand("u1", false), attemptCommand("u1", false))
	require.False(t, locked("u1"), "a success did not clear the count")
	n.must(attemptCommand("u1", false))
	require.True(t, locked("u1"), "the third failure in a row must lock this account and no other")
	require.False(t, locked("u2"), "the third failure in a row must lock this account and no other")
	n.now += 300_000
	assert.False(t, locked("u1"), "the lock does not end")
	n.must(attemptCommand("u1", false))
	assert.False(t, locked("u1"), "an old count goes on after its time")
	n.now += 600_000
	n.must(&command.Expire{UpTo: n.now, Limit: 100})
	_, err := teststate.Required(n.View().FailedAttempts("default", "u1", ""))
	assert.Error(t, err, "a counter stays for ever")
}
