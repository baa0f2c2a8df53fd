package integration

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tokens"
)

// TestSubjectsOfOtherIssuersAreNoted checks that external subjects are recorded, so a revocation can tell
// them from typos. Later tokens must cause no further write.
func TestSubjectsOfOtherIssuersAreNoted(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.MapToUser, i.SubjectClaim = false, "workload" })
	const subject = "repo:acme/web"
	known := func() bool {
		t.Helper()
		is, err := tokens.IsKnownExternalSubject(w.FSM.View(), "default", subject)
		require.NoError(t, err)
		return is
	}
	require.False(t, known(), "a subject is known that got no token")
	w.expectClaims(w.requestJWTBearer(w.signAssertion("workload", subject), "scope", "read"))
	assert.True(t, known(), "a revocation would say that there is no such subject")
	before := len(w.writes)
	w.expectClaims(w.requestJWTBearer(w.signAssertion("workload", subject), "scope", "read"))
	assert.Zero(t, len(w.writes)-before)
}
