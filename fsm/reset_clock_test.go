package fsm

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

// TestResetClockEndsWhatTheWrongTimeIssued checks that ResetClock sets the cluster time back, that nothing from
// the wrong time stays valid, and that nothing from the wrong time blocks new logins.
func TestResetClockEndsWhatTheWrongTimeIssued(t *testing.T) {
	t.Parallel()
	const ahead = 2 * 3_600_000
	n := newBootedNode(t)
	n.mustReject(&command.ResetClock{To: t0}, command.Stale)
	n.must(&command.PutUser{User: testUser("u1", "alice")})
	n.must(revocation("token", "stolen", 0, seconds(600)))
	const partner = "https://partner.example"
	n.must(&command.PutKeyManager{KeyManager: &state.KeyManager{Tenant: "default", Name: "partner", Type: "oidc", Issuer: partner}})

	n.now = t0 + ahead
	n.must(&command.Expire{UpTo: n.now, Limit: 100}) // forgets the revocation of a token that has not expired
	n.must(revocation("subject", "u1", 0, seconds(20_000)))
	n.must(revocation("keymanager", "resident", 0, seconds(20_000)))
	n.must(attemptCommand("u1", false))
	n.must(&command.PutSigningKey{Key: signingKey("k1", "ES256")})
	next := signingKey("k2", "ES256")
	next.SignsFrom = n.now + 600_000
	n.must(&command.PutSigningKey{Key: next})
	login := func(id string) *state.Session {
		user, _ := n.View().User("default", "u1")
		session := testSession(id, id)
		session.ExpiresAt = seconds(30_000)
		n.must(&command.PutSession{Session: session, UserGeneration: user.GetGeneration()})
		session, _ = n.View().Session("default", id)
		return session
	}
	login("future")
	tenant := n.View().Tenant("default")
	for _, idle := range []int64{60, 600} {
		tenant = cloneOf(tenant)
		tenant.Settings = &state.TenantSettings{SessionIdleLifetime: idle}
		n.must(&command.PutTenant{Tenant: tenant, Expect: tenant.GetGeneration()})
		tenant = n.View().Tenant("default")
	}
	before := n.View().Head()

	n.now = t0 + 5000
	n.mustReject(&command.ResetClock{}, command.Invalid)
	n.must(&command.ResetClock{To: n.now})
	v := n.View()
	assert.Equal(t, n.now, v.Clock(), "the cluster time")
	assert.True(t, v.PredatesRestore(n.now), "older assertions must be rejected")
	_, ok := v.IsRevoked("default", "", "keymanager", "resident", before, seconds(0))
	assert.True(t, ok, "a token from before the reset is valid, although its revocation may be forgotten")
	assert.True(t, n.isEnded("default", "partner", "keymanager", "*"), "another server's earlier token is valid")
	for issuedAt, want := range map[int64]bool{n.now / 1000: true, n.now/1000 + 1: false} {
		_, ok = v.IsRevoked("default", "", state.MarkerKind, state.StopAllMarker, 0, issuedAt)
		assert.Equal(t, want, ok, "an assertion's stop may be forgotten too")
	}
	tenant = v.Tenant("default")
	assert.Zero(t, tenant.GetIdleBefore(), "every new session would count as timed out")
	assert.Equal(t, v.Head(), v.Counters().Floor, "gateways need not load a snapshot, and keep the wrong cluster time")
	for line := range strings.Lines(n.dump()) {
		assert.False(t, strings.HasPrefix(line, "session"), "a row from the wrong time stays: %s", line)
		assert.False(t, strings.HasPrefix(line, "attempts"), "a row from the wrong time stays: %s", line)
	}
	for id, want := range map[string]int64{"k1": n.now, "k2": n.now + 600_000} {
		k := v.SigningKey("default", id)
		assert.Equal(t, want, k.GetSignsFrom(), "the key %s is dated in the future", id)
		assert.Equal(t, n.now, k.GetCreatedAt(), "the key %s is dated in the future", id)
	}
	n.now++
	if got := login("new").GetCreatedAt(); got != n.now {
		t.Errorf("a new session is dated %+d ms", got-n.now)
	}
	n.must(consumeCode("new"))
	n.mustReject(&command.ResetClock{To: n.now - 1}, command.Stale)
	assert.NoError(t, n.View().CheckMemory())
}

func TestResetClockDeletesTheCredentialsThatMayLastTooLong(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.now = t0 + 7_200_000
	initial := initialToken(1)
	initial.Token.ExpiresAt = n.now/1000 + 600
	n.must(initial)
	n.must(&command.PutJoinToken{Hash: digest("join"), Token: &state.JoinToken{ExpiresAt: n.now + 600_000}})
	n.now = t0 + 5000
	n.must(&command.ResetClock{To: n.now})
	assert.Nil(t, n.View().JoinToken([32]byte(digest("join"))))
	assert.Empty(t, n.View().InitialAccessTokens("default"))
}

func TestResetClockDelaysNoRecheckAndOutdatesNoSignal(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutUser{User: testUser("u1", "alice")})
	n.now = t0 + 2*3_600_000
	put := providerLogin("default", "u1", "l1")
	put.Login.IssuedAt = n.now / 1000
	n.must(put)

	n.now = t0 + 5000
	n.must(&command.ResetClock{To: n.now})
	login, err := n.View().ProviderLogin("default", "u1", "l1")
	require.NoError(t, err)
	assert.Equal(t, n.now, login.GetCheckedAt())
	assert.Equal(t, n.now/1000, login.GetIssuedAt())
	accounts, err := n.View().ProviderAccounts("default", "u1", "corp")
	require.NoError(t, err)
	require.Len(t, accounts, 1)
	assert.Equal(t, n.now/1000, accounts[0].GetKnownAt())
}

func TestResetClockLetsAnAuthenticatorWorkAgain(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutUser{User: testUser("u1", "alice")})
	useCode := func() {
		n.must(&command.UseCredential{Tenant: "default", User: "u1", Id: "app", Counter: uint64(n.now / 30_000)})
	}
	n.now = t0 + 2*3_600_000
	n.must(&command.PutCredential{Credential: testCredential("u1", "app", "totp")})
	useCode()

	n.now = t0 + 5000
	n.must(&command.ResetClock{To: n.now})
	assert.Equal(t, n.now, recordOnly(n.View().CredentialsOf("default", "u1"))[0].GetCreatedAt())
	n.now += 30_000
	useCode()
}

func TestAfterAResetOfTheClockOnlyANewConsentCounts(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutUser{User: testUser("u1", "alice")})
	consent := testConsent("read")
	consent.ClientId = "new"
	n.now = t0 + 2*3_600_000
	n.must(&command.PutClient{Client: &state.Client{Tenant: "default", Id: "new"}})
	n.must(&command.PutConsent{Consent: consent})

	n.now = t0 + 5000
	n.must(&command.ResetClock{To: n.now})
	_, err := teststate.Required(n.View().ValidConsent("default", "u1", "new"))
	assert.ErrorIs(t, err, storage.ErrNotFound)
	n.must(&command.PutConsent{Consent: consent})
	_, err = teststate.Required(n.View().ValidConsent("default", "u1", "new"))
	assert.NoError(t, err)
}
