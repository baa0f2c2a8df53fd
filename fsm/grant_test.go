package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

// newNodeWithCode returns a node with one client, and a command that redeems a code.
func newNodeWithCode(t *testing.T) (*testNode, *command.Redeem) {
	t.Helper()
	n := newBootedNode(t)
	app := n.View().Client("default", "app")
	generation := app.GetGeneration()
	return n, &command.Redeem{
		ValueKind: "code", ValueId: "c1", ValueExpiresAt: seconds(60), RevokeOnReuse: true,
		Authorization: &state.Authorization{Tenant: "default", ClientId: "app", Subject: "u1", Grant: "g1"},
		Family:        &state.RefreshFamily{Id: "g1", Hash: digest("r1"), ExpiresAt: seconds(3600)},
		Decided:       &command.Decided{Client: generation, Tenant: 1},
	}
}

func rotateCommand(decided *command.Decided, presented, next string, grace int64) *command.RotateRefresh {
	return &command.RotateRefresh{Tenant: "default", Family: "g1", Presented: digest(presented), Next: digest(next),
		Successor: []byte("sealed " + next), Grace: grace, ExpiresAt: seconds(3600), Decided: decided}
}

func (n *testNode) family(t *testing.T) *state.RefreshFamily {
	t.Helper()
	f, err := teststate.Required(n.View().RefreshFamily("default", "g1"))
	if err != nil {
		return nil
	}
	return f
}

func (n *testNode) grantRevoked() bool {
	_, isRevoked := n.View().IsRevoked("default", "", "grant", "g1", 0, 0)
	return isRevoked
}

// TestACodeIsRedeemedOnce checks that a second use of a code is rejected and revokes the tokens of the first.
// A retry of the same proposal is not a second use.
func TestACodeIsRedeemedOnce(t *testing.T) {
	t.Parallel()
	n, redeem := newNodeWithCode(t)
	first := mustEncode(t, redeem, key("first"), [8]byte{}, false)
	for range 2 {
		require.Equal(t, command.Accepted, n.applyRaw(entry(n.header(), first))[0].Reject, "redeem")
	}
	require.NotNil(t, n.family(t), "the first use started no family, or its retry took it back")
	require.False(t, n.grantRevoked(), "the first use started no family, or its retry took it back")
	r := n.applyOne(redeem)
	assert.Equal(t, command.AlreadyUsed, r.Reject, "second use")
	assert.NotZero(t, r.Seq, "second use")
	assert.Nil(t, n.family(t), "the second use took nothing back")
	assert.True(t, n.grantRevoked(), "the second use took nothing back")
}

// TestRedeemRefusesWhatHasChanged checks that a redemption is rejected, without consuming the code, if the
// client, tenant, user or session has changed since validation.
func TestRedeemRefusesWhatHasChanged(t *testing.T) {
	t.Parallel()
	n, redeem := newNodeWithCode(t)
	for name, change := range map[string]func(c *command.Redeem){
		"client":  func(c *command.Redeem) { c.Decided.Client++ },
		"tenant":  func(c *command.Redeem) { c.Decided.Tenant++ },
		"user":    func(c *command.Redeem) { c.Decided.User = 7 },
		"consent": func(c *command.Redeem) { c.Decided.Consent = 7 },
		"session": func(c *command.Redeem) { c.Authorization.Session = "ended" },
	} {
		c := cloneOf(redeem)
		change(c)
		t.Log(name)
		n.mustReject(c, command.Stale)
	}
	offline := cloneOf(redeem)
	offline.Authorization.Session = "ended"
	offline.Family.Offline = true
	n.must(offline) // offline_access outlives the session
	n.now += 60_000
	other := cloneOf(redeem)
	other.ValueId = "c2"
	n.mustReject(other, command.AlreadyExpired)
}

// TestARefreshTokenHasOneSuccessor checks that a refresh token has one successor, which is returned again only
// within the grace period. Reuse revokes the family by generation, never by a past timestamp.
func TestARefreshTokenHasOneSuccessor(t *testing.T) {
	t.Parallel()
	n, redeem := newNodeWithCode(t)
	n.must(redeem)
	d := redeem.Decided
	n.must(rotateCommand(d, "r1", "r2", 10_000))
	n.mustReject(rotateCommand(d, "r1", "other", 10_000), command.InGrace)
	f := n.family(t)
	assert.EqualValues(t, 2, f.GetNumber())
	assert.Equal(t, "sealed r2", string(f.GetSuccessor()))
	n.must(rotateCommand(d, "r2", "r3", 10_000)) // the successor's first use ends the window
	r := n.applyOne(rotateCommand(d, "r1", "x", 10_000))
	assert.Equal(t, command.AlreadyUsed, r.Reject, "a token of two rotations ago")
	assert.Nil(t, n.family(t), "a token of two rotations ago")
	assert.True(t, n.grantRevoked(), "a token of two rotations ago")
	n.mustReject(rotateCommand(d, "r3", "r4", 0), command.NotFound)
}

// TestRefreshWithoutGraceSucceedsOnce checks that only one of several uses of a token gets the successor.
func TestRefreshWithoutGraceSucceedsOnce(t *testing.T) {
	t.Parallel()
	n, redeem := newNodeWithCode(t)
	n.must(redeem)
	got := rejectCodes(n.do(rotateCommand(redeem.Decided, "r1", "a", 0), rotateCommand(redeem.Decided, "r1", "b", 0),
		rotateCommand(redeem.Decided, "a", "c", 0)))
	assert.Equal(t, command.Accepted, got[0])
	assert.Equal(t, command.AlreadyUsed, got[1])
	assert.Equal(t, command.NotFound, got[2])
	assert.True(t, n.grantRevoked(), "a reuse revoked nothing")
}

// TestReuseAfterTheGraceRevokesTheFamily checks that reuse one millisecond after the grace period revokes the family.
func TestReuseAfterTheGraceRevokesTheFamily(t *testing.T) {
	t.Parallel()
	n, redeem := newNodeWithCode(t)
	n.must(redeem)
	n.must(rotateCommand(redeem.Decided, "r1", "r2", 10_000))
	n.now += 9_999
	n.mustReject(rotateCommand(redeem.Decided, "r1", "x", 0), command.InGrace)
	n.now++
	r := n.applyOne(rotateCommand(redeem.Decided, "r1", "x", 0))
	assert.Equal(t, command.AlreadyUsed, r.Reject)
	assert.Nil(t, n.family(t))
}

func TestOnlyTheFirstConfirmationOfTheCurrentTokenCounts(t *testing.T) {
	t.Parallel()
	n, redeem := newNodeWithCode(t)
	n.must(redeem)
	rotation := rotateCommand(redeem.Decided, "r1", "r2", 0)
	rotation.Provisional = true
	n.must(rotation)
	n.mustReject(&command.ConfirmRefresh{Tenant: "default", Family: "g1", Number: 1}, command.AlreadyUsed)
	require.True(t, n.family(t).GetUnconfirmed())

	confirmation := &command.ConfirmRefresh{Tenant: "default", Family: "g1", Number: 2}
	proposal := mustEncode(t, confirmation, key("first"), [8]byte{}, false)
	for range 2 {
		require.Equal(t, command.Accepted, n.applyRaw(entry(n.header(), proposal))[0].Reject)
	}
	n.mustReject(confirmation, command.AlreadyUsed)
	assert.Empty(t, n.family(t).GetSuccessor(), "without a grace period, nobody needs it any more")
}

// TestFamiliesExpire checks that a family and its indexes are deleted at its final expiry.
func TestFamiliesExpire(t *testing.T) {
	t.Parallel()
	n, redeem := newNodeWithCode(t)
	redeem.Authorization.User = "u1"
	redeem.Authorization.Session = "s1"
	redeem.Family.Offline = true
	redeem.Family.ExpiresAt = seconds(60)
	n.must(redeem)
	next := rotateCommand(redeem.Decided, "r1", "r2", 0)
	next.ExpiresAt = seconds(600)
	n.must(next)
	n.now += 300_000
	n.must(&command.Expire{UpTo: n.now, Limit: 100})
	require.NotNil(t, n.family(t), "a family went before its end")
	n.now += 600_000
	n.must(&command.Expire{UpTo: n.now, Limit: 100})
	assert.Nil(t, n.family(t), "a family stays for ever")
	v := n.View()
	userFamilies, err1 := v.FamiliesOf("default", "u1", "", 9)
	in, err2 := v.FamiliesOfSession("default", "s1", "", 9)
	require.NoError(t, err1, "indexes stay: %v %v", userFamilies, in)
	require.NoError(t, err2, "indexes stay")
	assert.Zero(t, len(userFamilies)+len(in), "indexes stay")
}

// TestAFamilyLengthensItsClientsRevocations checks that a client's revocations are stored for the lifetime of
// its longest refresh token.
func TestAFamilyLengthensItsClientsRevocations(t *testing.T) {
	t.Parallel()
	n, redeem := newNodeWithCode(t)
	redeem.Family.ExpiresAt = seconds(90 * 86_400)
	n.must(redeem)
	c := n.View().Client("default", "app")
	assert.GreaterOrEqual(t, c.GetLongestLifetime(), int64(90*86_400-1))
}

func TestAPairwiseGrantIsDecidedAgainIfItsUserHasLostARoleMeanwhile(t *testing.T) {
	t.Parallel()
	n, redeem := newNodeWithCode(t)
	redeem.Authorization.User = "u1"
	redeem.Authorization.Sector = "app.example"
	redeem.Authorization.Subject = "pairwise"
	redeem.Decided.Head = n.View().Head()
	n.must(revocation(state.MarkerKind, state.AnyNeed.MarkerOf("u1"), 0, seconds(600)))
	n.mustReject(redeem, command.Stale)
	redeem.Decided.Head = n.View().Head()
	n.must(redeem)
}
