package identity_test

import (
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// testBrowser identifies the browser in these tests.
const testBrowser = "hash of a cookie"

// factorEnv extends testEnv with second factors.
type factorEnv struct {
	*testEnv
	*identity.Factors
	user   *state.User
	issuer string
}

func newFactorEnv(t testing.TB) *factorEnv {
	t.Helper()
	w := newTestEnv(t)
	made := &factorEnv{testEnv: w, issuer: "https://id.example:8443/t/acme"}
	shared := tokens.NewClusterKeys(w.Ring)
	boxes := tokens.NewSealer(shared, tokens.KeyCode)
	f, err := identity.NewFactors(identity.FactorsConfig{
		Propose: w.Propose, View: w.View, Now: w.Now, Users: w.users, Seal: boxes.Seal, Open: boxes.Open, OpenKept: boxes.ForStorage().Open,
		Hashes: shared.HashSecret,
		Issuer: func(*state.View, string) (string, error) { return made.issuer, nil },
	})
	require.NoError(t, err)
	made.Factors = f
	made.user = w.mustCreateUser("alice")
	return made
}

// enrollTOTP adds an authenticator to user and returns its secret.
func (f *factorEnv) enrollTOTP(user *state.User) []byte {
	f.t.Helper()
	e, err := f.BeginTOTP(f.view(), user, testBrowser)
	require.NoError(f.t, err)
	secret, err := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(e.Secret())
	require.NoError(f.t, err)
	_, err = f.ConfirmTOTP(f.t.Context(), f.view(), user, testBrowser, e.Value, f.totpCode(secret, 0), false)
	require.NoError(f.t, err)
	return secret
}

// totpCode returns the code for the given number of time steps from now.
func (f *factorEnv) totpCode(secret []byte, steps int) string {
	return identity.HOTP(secret, uint64(f.Now().Unix()/30+int64(steps)))
}

// assertCodeAccepted checks that code is accepted for the user.
func (f *factorEnv) assertCodeAccepted(code string) {
	f.t.Helper()
	assert.NoError(f.t, errorOf(f.CheckCode(f.t.Context(), f.view(), f.user, code)), "code %q", code)
}

func (f *factorEnv) assertCodeRejected(why, code string) {
	f.t.Helper()
	assert.ErrorIs(f.t, errorOf(f.CheckCode(f.t.Context(), f.view(), f.user, code)), oauth.InvalidGrant, why)
}

// TestHOTP checks the test vectors of RFC 4226, appendix D.
func TestHOTP(t *testing.T) {
	t.Parallel()
	for i, want := range strings.Fields("755224 287082 359152 969429 338314 254676 287922 162583 399871 520489") {
		assert.Equal(t, want, identity.HOTP([]byte("12345678901234567890"), uint64(i)), "counter %d", i)
	}
}

// TestACodeIsGoodOnce checks that a TOTP code, with or without spaces, is accepted once. Codes of
// earlier or out-of-range steps are rejected.
func TestACodeIsGoodOnce(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	secret := f.enrollTOTP(f.user)
	f.assertCodeRejected("the code that set it up", f.totpCode(secret, 0))
	f.assertCodeRejected("a code of the step before", f.totpCode(secret, -1))
	next := f.totpCode(secret, 1)
	f.assertCodeAccepted(next[:3] + " " + next[3:])
	f.assertCodeRejected("the same code with other gaps", next+" ")
	f.AdvanceClock(30 * time.Second)
	f.assertCodeRejected("the same code when its step has come", next)
	f.AdvanceClock(90 * time.Second)
	code := f.totpCode(secret, 0)
	for why, wrong := range map[string]string{
		"two steps ahead": f.totpCode(secret, 2), "two steps ago": f.totpCode(secret, -2), "seven digits": code + "0", "five digits": code[:5],
		"none": "", "no digits": "abcdef", "another script's digits": "１２３４５６", "a minus": "-" + code[1:],
		"very long": strings.Repeat(code, 1000),
	} {
		f.assertCodeRejected(why, wrong)
		f.unlock()
	}
	f.assertCodeAccepted(code)
}

// unlock clears the user's failed attempts.
func (f *factorEnv) unlock() {
	f.t.Helper()
	require.NoError(f.t, f.users.Unlock(f.t.Context(), tenant, f.user.GetId()))
}

// TestOnlyOneConcurrentUseOfACodeSucceeds checks that only one of many concurrent uses of a code succeeds.
func TestOnlyOneConcurrentUseOfACodeSucceeds(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	code := f.totpCode(f.enrollTOTP(f.user), 1)
	v := f.view() // all have seen the same state
	var wg sync.WaitGroup
	results := make(chan error, 20)
	for range cap(results) {
		wg.Go(func() { results <- errorOf(f.CheckCode(t.Context(), v, f.user, code)) })
	}
	wg.Wait()
	close(results)
	good := 0
	for err := range results {
		if err == nil {
			good++
		} else if !errors.Is(err, oauth.InvalidGrant) {
			t.Error(err)
		}
	}
	assert.Equal(t, 1, good)
}

// TestWrongCodesLockTOTPAndRecovery checks that wrong codes lock both TOTP and recovery codes, even on a stale view. A
// correct password does not unlock them, and further failures do not extend the lock.
func TestWrongCodesLockTOTPAndRecovery(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	secret := f.enrollTOTP(f.user)
	codes, err := f.NewRecoveryCodes(t.Context(), f.view(), f.user)
	require.NoError(t, err)
	f.AdvanceClock(time.Minute)
	before := f.view()
	for range 3 {
		f.assertCodeRejected("a guess", "000000")
	}
	f.assertLoginSucceeds("alice", testPassword, "")
	f.assertCodeRejected("a right code", f.totpCode(secret, 0))
	f.assertCodeRejected("a recovery code", codes[0])
	_, err = f.CheckCode(t.Context(), before, f.user, f.totpCode(secret, 0))
	assert.ErrorIs(t, err, oauth.InvalidGrant, "a right code on a view of before")
	f.AdvanceClock(4 * time.Minute)
	f.assertCodeRejected("a guess during the lock", "000000")
	f.AdvanceClock(2 * time.Minute)
	f.assertCodeAccepted(f.totpCode(secret, 0))
	f.assertCodeAccepted(codes[0])
}

// TestEachRecoveryCodeWorksOnce checks that each code works once, in any common formatting, until the set is replaced.
// Removing the last factor removes the codes.
func TestEachRecoveryCodeWorksOnce(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	secret := f.enrollTOTP(f.user)
	first, err := f.NewRecoveryCodes(t.Context(), f.view(), f.user)
	require.NoError(t, err)
	require.Len(t, first, 10)

	f.assertCodeAccepted(strings.ToLower(first[3]))
	f.assertCodeRejected("the same code", first[3])
	f.assertCodeAccepted(strings.ReplaceAll(first[9], "-", ""))
	have, err := f.ListEnrolled(f.view(), f.user)
	require.NoError(t, err)
	assert.Equal(t, 8, have.Codes)

	second, err := f.NewRecoveryCodes(t.Context(), f.view(), f.user)
	require.NoError(t, err)
	f.assertCodeRejected("a code of the old set", first[0])
	f.assertCodeAccepted(second[0])

	rows, err := f.view().CredentialsOf(tenant, f.user.GetId())
	require.NoError(t, err)
	require.Len(t, rows, 2)
	for _, row := range rows { // stored rows contain neither secret nor code
		assert.NotContains(t, string(row.GetSealed()), string(secret), row.GetKind())
		assert.NotContains(t, string(row.GetSealed()), second[1][:5], row.GetKind())
	}

	have, _ = f.ListEnrolled(f.view(), f.user)
	require.NoError(t, f.Remove(t.Context(), f.user, have.TOTP.GetId()))
	have, err = f.ListEnrolled(f.view(), f.user)
	require.NoError(t, err)
	assert.False(t, have.HasAny())
	assert.Nil(t, have.Recovery)
	f.assertCodeRejected("a code without a factor", second[1])
}

// TestEnrolmentIsBoundToItsBrowser checks that a TOTP secret is stored only after the same browser and user
// confirm it in time. A new secret replaces the old.
func TestEnrolmentIsBoundToItsBrowser(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	bob := f.mustCreateUser("bob")
	f.proposed = nil

	e, err := f.BeginTOTP(f.view(), f.user, testBrowser)
	require.NoError(t, err)
	secret, _ := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(e.Secret())

	u, err := url.Parse(e.URI())
	require.NoError(t, err)
	assert.Equal(t, "otpauth", u.Scheme)
	assert.Equal(t, "totp", u.Host)
	assert.Equal(t, "/id.example:alice", u.Path)
	assert.Equal(t, e.Secret(), u.Query().Get("secret"))
	assert.Equal(t, "id.example", u.Query().Get("issuer"))

	confirm := func(user *state.User, browser, value, code string) error {
		return errorOf(f.ConfirmTOTP(t.Context(), f.view(), user, browser, value, code, false))
	}
	assert.ErrorIs(t, confirm(f.user, testBrowser, e.Value, "000000"), oauth.InvalidGrant, "a wrong code")
	again, err := f.ResumeTOTP(f.view(), f.user, testBrowser, e.Value)
	require.NoError(t, err, "the page again")
	assert.Equal(t, e.Secret(), again.Secret(), "the page again")
	assert.Equal(t, e.URI(), again.URI(), "the page again")

	for why, err := range map[string]error{
		"another browser": confirm(f.user, "another", e.Value, f.totpCode(secret, 0)), "another user": confirm(bob,
			testBrowser, e.Value, f.totpCode(secret, 0)),
		"another value": confirm(f.user, testBrowser, e.Value+"A", f.totpCode(secret, 0)), "none": confirm(f.user, testBrowser, "", ""),
	} {
		assert.ErrorIs(t, err, oauth.InvalidRequest, why)
	}
	if len(f.proposed) != 0 {
		t.Errorf("%d writes before an authenticator is confirmed", len(f.proposed))
	}

	old := f.enrollTOTP(f.user)
	f.AdvanceClock(15 * time.Minute) // exactly the lifetime
	err = confirm(f.user, testBrowser, e.Value, f.totpCode(secret, 0))
	assert.ErrorIs(t, err, oauth.InvalidRequest, "after its time")

	f.enrollTOTP(f.user)
	f.assertCodeRejected("a code of the authenticator of before", f.totpCode(old, 1))
	have, _ := f.ListEnrolled(f.view(), f.user)
	assert.NotNil(t, have.TOTP, "no authenticator is there")
}

// TestFactorIsNeededIfDemandedOrEnrolled checks that a second factor is required if an administrator demands it or the user
// has enrolled one. Recovery codes alone do not count.
func TestFactorIsNeededIfDemandedOrEnrolled(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	needed := func(user *state.User, amr ...string) bool {
		yes, err := identity.FactorNeeded(f.view(), user, amr)
		require.NoError(t, err)
		return yes
	}
	_, err := f.NewRecoveryCodes(t.Context(), f.view(), f.user)
	require.ErrorIs(t, err, command.Stale, "recovery codes without a factor")
	assert.False(t, needed(f.user, "pwd"), "a user without a factor needs one")
	f.enrollTOTP(f.user)
	assert.True(t, needed(f.user, "pwd"), "a user's own factor does not count")
	assert.True(t, needed(f.user), "a user's own factor does not count")
	assert.False(t, needed(f.user, "pwd", "otp", "mfa"), "a user's own factor does not count")
	bob, err := f.users.Create(t.Context(), tenant, &identity.Profile{Username: "bob", SecondFactor: true})
	require.NoError(t, err, "an administrator's wish does not count")
	assert.True(t, needed(bob, "pwd"), "an administrator's wish does not count")
	assert.False(t, needed(bob, "mfa"), "an administrator's wish does not count")
}

func TestALinkedAccountDoesNotStandInForARemovedFactor(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	link := &state.Credential{Tenant: f.user.GetTenant(), User: f.user.GetId(), Id: "same", Kind: state.KindExternal, Public: []byte("{}")}
	f.MustPropose(t, &command.PutCredential{Credential: link})
	hasLost, err := identity.HasLostFactor(f.view(), f.user, []string{identity.AMRFactors}, identity.MarkOf("same"))
	require.NoError(t, err)
	assert.True(t, hasLost)
}

// TestStepUpReplacesSecretAndKeepsSessionID checks that a step-up changes the session's secret and authentication time but not its ID.
// The old cookie becomes invalid.
func TestStepUpReplacesSecretAndKeepsSessionID(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	s := newTestSessions(t, w.Node)
	user := w.mustCreateUser("alice")
	started, err := s.Start(t.Context(), w.view(), tenant, user,
		identity.Authentication{AMR: []string{"pwd"}, ACR: "1", UserAgent: "a browser"})
	old, session := started.Cookie, started.Session
	require.NoError(t, err)

	w.AdvanceClock(time.Hour)
	stepped, err := s.StepUp(t.Context(), w.view(), session, user,
		identity.Authentication{AMR: []string{"pwd", "otp", "mfa"}, ACR: "2", UserAgent: "a browser"})
	renewed, up := stepped.Cookie, stepped.Session
	require.NoError(t, err)
	require.Equal(t, session.GetId(), up.GetId())
	require.Equal(t, session.GetAuthTime()+3600, up.GetAuthTime())
	require.Equal(t, "2", up.GetAcr())
	require.Equal(t, "a browser", up.GetUserAgent())
	assert.Equal(t, session.GetExpiresAt(), up.GetExpiresAt(), "a further proof moved the absolute end")

	found, err := s.FromCookie(w.view(), tenant, old)
	assert.Nil(t, found.Session, "the cookie of before is good")
	assert.NoError(t, err, "the cookie of before is good")
	found, err = s.FromCookie(w.view(), tenant, renewed)
	require.NoError(t, err, "the new cookie is not")
	assert.Equal(t, []string{"pwd", "otp"}, found.Session.GetAmr(), "the account has no second factor")

	_, err = s.StepUp(t.Context(), w.view(), session, user, identity.Authentication{})
	assert.ErrorIs(t, err, oauth.InvalidGrant, "a proof for the session of before")

	require.NoError(t, s.EndSession(t.Context(), tenant, up.GetId()))
	_, err = s.StepUp(t.Context(), w.view(), up, user, identity.Authentication{})
	assert.ErrorIs(t, err, oauth.InvalidGrant, "a proof for a session that has ended")
}

// TestEndingOtherSessionsKeepsTheCallers checks that ending the other sessions keeps the caller's session.
func TestEndingOtherSessionsKeepsTheCallers(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	s := newTestSessions(t, w.Node)
	user := w.mustCreateUser("alice")
	var kept *state.Session
	for range 5 {
		started, err := s.Start(t.Context(), w.view(), tenant, user, identity.Authentication{AMR: []string{"pwd"}})
		require.NoError(t, err)
		kept = started.Session
	}
	page, err := s.ListActive(w.view(), user, "", identity.MaxSessions)
	require.NoError(t, err)
	require.Len(t, page.Sessions, 5)
	require.NoError(t, s.EndOthers(t.Context(), w.view(), user, kept.GetId()))
	page, err = s.ListActive(w.view(), user, "", identity.MaxSessions)
	require.NoError(t, err)
	require.Len(t, page.Sessions, 1)
	assert.Equal(t, kept.GetId(), page.Sessions[0].GetId())
	w.AdvanceClock(13 * time.Hour)
	page, err = s.ListActive(w.view(), user, "", identity.MaxSessions)
	require.NoError(t, err, "a session of long ago is listed")
	assert.Empty(t, page.Sessions, "a session of long ago is listed")
}

// TestRevokingConsentEndsOnlyItsGrants checks that revoking a consent revokes only that client's grants for that user.
func TestRevokingConsentEndsOnlyItsGrants(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	alice, bob := w.mustCreateUser("alice"), w.mustCreateUser("bob")
	consents := &identity.Consents{Propose: w.Propose, View: w.View}
	for _, client := range []string{"app", "other"} {
		_, err := w.Propose(t.Context(), &command.PutClient{
			Client: &state.Client{Tenant: tenant, Id: client, GrantTypes: []string{"authorization_code"}},
		})
		require.NoError(t, err)
	}

	family := func(user *state.User, client, id string) {
		t.Helper()
		v := w.view()
		c := v.Client(tenant, client)
		at := v.Tenant(tenant)
		hash := sha256.Sum256([]byte(id))
		result, err := w.Propose(t.Context(), &command.Redeem{
			Authorization: &state.Authorization{
				Tenant: tenant, ClientId: client, User: user.GetId(), Subject: user.GetId(), Grant: id, Scope: "openid",
			},
			Family:  &state.RefreshFamily{Id: id, Hash: hash[:], ExpiresAt: w.Now().Add(time.Hour).Unix()},
			Decided: &command.Decided{Client: c.GetGeneration(), Tenant: at.GetGeneration(), User: user.GetGeneration()},
		})
		if err == nil {
			err = result.Err()
		}
		require.NoError(t, err, "family %s", id)
	}

	for _, u := range []*state.User{alice, bob} {
		for _, client := range []string{"app", "other"} {
			err := consents.AddConsent(t.Context(), &state.Consent{Tenant: tenant, User: u.GetId(), ClientId: client, Scopes: []string{"openid"}})
			require.NoError(t, err)
		}
	}
	for i := range 300 { // more than one command can revoke
		family(alice, "app", fmt.Sprintf("a%03d", i))
	}
	family(alice, "other", "b")
	family(bob, "app", "c")

	require.NoError(t, consents.RevokeConsent(t.Context(), tenant, alice.GetId(), "app"))
	ids, err := w.view().FamiliesOf(tenant, alice.GetId(), "", 10)
	require.NoError(t, err)
	require.Len(t, ids, 1)
	assert.Equal(t, "b", ids[0])
	ids, _ = w.view().FamiliesOf(tenant, bob.GetId(), "", 10)
	assert.Len(t, ids, 1)
	assert.GreaterOrEqual(t, w.view().Head(), uint64(300))

	ids, err = w.view().ConsentsOf(tenant, alice.GetId(), "", 10)
	require.NoError(t, err)
	require.Len(t, ids, 1)
	assert.Equal(t, "other", ids[0])
	ids, _ = w.view().ConsentsOf(tenant, bob.GetId(), "", 10)
	assert.Len(t, ids, 2)

	assert.ErrorIs(t, consents.RevokeConsent(t.Context(), tenant, alice.GetId(), "unknown"), command.NotFound)
}

func errorOf(_ []byte, err error) error { return err }
