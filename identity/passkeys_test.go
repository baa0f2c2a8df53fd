package identity_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
)

const origin = "https://id.example:8443"

// mustRegisterPasskey registers a passkey from authenticator a for user.
func (f *factorEnv) mustRegisterPasskey(user *state.User, a *testfactor.Authenticator, name string, forge ...func(*testfactor.Response)) {
	f.t.Helper()
	c, err := f.BeginRegistration(f.view(), user, testBrowser)
	require.NoError(f.t, err)
	_, err = f.Register(f.t.Context(), f.view(), user, testBrowser, c.Value, a.Create(f.t, c.Options, forge...), name, false)
	require.NoError(f.t, err)
}

// loginWithPasskey starts a passkey login without a username and submits the authenticator's response.
func (f *factorEnv) loginWithPasskey(a *testfactor.Authenticator, forge ...func(*testfactor.Response)) (*state.User, error) {
	f.t.Helper()
	c, err := f.BeginLogin(f.view(), tenant, testBrowser)
	require.NoError(f.t, err)
	user, _, err := f.FinishLogin(f.t.Context(), f.view(), tenant, testBrowser, c.Value, a.Get(f.t, c.Options, forge...))
	return user, err
}

func TestPasskeyAloneAndAsAFactor(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	a := &testfactor.Authenticator{Origin: origin}
	f.mustRegisterPasskey(f.user, a, "my phone")

	for range 3 { // an authenticator without a signature counter
		user, err := f.loginWithPasskey(a)
		require.NoError(t, err)
		require.Equal(t, f.user.GetId(), user.GetId())
	}

	c, err := f.BeginFactor(f.view(), f.user, testBrowser)
	require.NoError(t, err)
	unverified := func(w *testfactor.Response) { w.Verified = false } // a touch, after a password
	_, err = f.CheckPasskey(t.Context(), f.view(), f.user, testBrowser, c.Value, a.Get(t, c.Options, unverified))
	assert.NoError(t, err)

	have, err := f.ListEnrolled(f.view(), f.user)
	require.NoError(t, err)
	require.Len(t, have.Passkeys, 1)
	require.Equal(t, "my phone", have.Passkeys[0].GetName())
	require.NotZero(t, have.Passkeys[0].GetUsedAt())

	second := &testfactor.Authenticator{Origin: origin, Counts: true}
	f.mustRegisterPasskey(f.user, second, "my key")
	for range 3 {
		_, err := f.loginWithPasskey(second)
		assert.NoError(t, err)
	}

	require.NoError(t, f.Remove(t.Context(), f.user, have.Passkeys[0].GetId()))
	_, err = f.loginWithPasskey(a)
	assert.ErrorIs(t, err, oauth.InvalidGrant, "a passkey that was removed")
	_, err = f.loginWithPasskey(second)
	assert.NoError(t, err)
}

func TestAPasskeyMayHaveTheLongestID(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	a := &testfactor.Authenticator{Origin: origin}
	f.mustRegisterPasskey(f.user, a, "", func(w *testfactor.Response) { w.ID = make([]byte, 1023) })
	_, err := f.loginWithPasskey(a)
	assert.NoError(t, err, "alone")
	c, err := f.BeginFactor(f.view(), f.user, testBrowser)
	require.NoError(t, err)
	assert.NoError(t, errorOf(f.CheckPasskey(t.Context(), f.view(), f.user, testBrowser, c.Value, a.Get(t, c.Options))), "as a second factor")
}

// TestForgedPasskeyLoginsAreRefusedAlike checks that all forged passkey responses are rejected with the same message.
func TestForgedPasskeyLoginsAreRefusedAlike(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	a := &testfactor.Authenticator{Origin: origin, Counts: true}
	f.mustRegisterPasskey(f.user, a, "")
	bob := f.mustCreateUser("bob")

	forged := map[string]func(*testfactor.Response){
		"another origin":                 func(w *testfactor.Response) { w.Origin = "https://evil.example" },
		"another port":                   func(w *testfactor.Response) { w.Origin = "https://id.example" },
		"a sibling's origin":             func(w *testfactor.Response) { w.Origin = "https://id.example:8443.evil.example" },
		"a frame of another origin":      func(w *testfactor.Response) { w.CrossOrigin = true },
		"the parent domain":              func(w *testfactor.Response) { w.Party = "example" },
		"no user verification":           func(w *testfactor.Response) { w.Verified = false },
		"no user presence":               func(w *testfactor.Response) { w.Present = false },
		"another challenge":              func(w *testfactor.Response) { w.Challenge = strings.Repeat("A", 43) },
		"a registration":                 func(w *testfactor.Response) { w.Type = "webauthn.create" },
		"another user's handle":          func(w *testfactor.Response) { w.Handle = []byte(bob.GetId()) },
		"no handle":                      func(w *testfactor.Response) { w.Handle = nil },
		"an id that is nobody's":         func(w *testfactor.Response) { w.ID = []byte("nobody's passkey") },
		"a bad signature":                func(w *testfactor.Response) { w.BadSignature = true },
		"a signature count that is back": func(w *testfactor.Response) { w.Count = 1 },
		"a count of none":                func(w *testfactor.Response) { w.Count = 0 },
	}

	for range 3 {
		_, err := f.loginWithPasskey(a)
		require.NoError(t, err)
	}

	var text string
	for why, forge := range forged {
		user, err := f.loginWithPasskey(a, forge)
		if !assert.ErrorIs(t, err, oauth.InvalidGrant, "%s: signed in as %q", why, user.GetId()) {
			continue
		}
		if text == "" {
			text = err.Error()
		}
		assert.Equal(t, text, err.Error(), why)
	}

	for why, answer := range map[string]string{
		"no JSON": "{", "none": "", "an array": "[]", "very long": `{"id":"` + strings.Repeat("A", 70_000) + `"}`,
	} {
		c, _ := f.BeginLogin(f.view(), tenant, testBrowser)
		_, _, err := f.FinishLogin(t.Context(), f.view(), tenant, testBrowser, c.Value, answer)
		assert.ErrorIs(t, err, oauth.InvalidGrant, why)
	}

	_, err := f.loginWithPasskey(a)
	assert.NoError(t, err, "after all that the right one")

	disabled := false
	_, err = f.users.Update(t.Context(), f.view(), tenant, f.user.GetId(), &identity.Profile{Username: "alice", Enabled: &disabled}, 0)
	require.NoError(t, err)
	_, err = f.loginWithPasskey(a)
	assert.ErrorIs(t, err, oauth.InvalidGrant, "a disabled user")
}

// TestPasskeyChallengeWorksOnceInItsBrowser checks that a response is accepted once, before it expires, and only
// for the browser and page that got the challenge.
func TestPasskeyChallengeWorksOnceInItsBrowser(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	a := &testfactor.Authenticator{Origin: origin}
	f.mustRegisterPasskey(f.user, a, "")
	c, err := f.BeginLogin(f.view(), tenant, testBrowser)
	require.NoError(t, err)
	assert.NotContains(t, c.Options, "allowCredentials", "the page tells of passkeys")
	answer, v := a.Get(t, c.Options), f.view()
	login := func(browser, value string) error {
		_, _, err := f.FinishLogin(t.Context(), v, tenant, browser, value, answer)
		return err
	}
	assert.ErrorIs(t, login("another browser", c.Value), oauth.InvalidRequest, "another browser")
	assert.ErrorIs(t, login(testBrowser, "A"+c.Value), oauth.InvalidRequest, "a changed value")
	_, err = f.CheckPasskey(t.Context(), v, f.user, testBrowser, c.Value, answer)
	assert.ErrorIs(t, err, oauth.InvalidRequest, "as the answer to another page")
	assert.NoError(t, login(testBrowser, c.Value))
	assert.ErrorIs(t, login(testBrowser, c.Value), oauth.InvalidGrant, "once more, on the view of before")
	c, _ = f.BeginLogin(f.view(), tenant, testBrowser)
	late := a.Get(t, c.Options)
	f.AdvanceClock(5 * time.Minute) // exactly the lifetime
	_, _, err = f.FinishLogin(t.Context(), f.view(), tenant, testBrowser, c.Value, late)
	assert.ErrorIs(t, err, oauth.InvalidRequest, "after its time")
}

// TestForgedPasskeysAreNotStored checks that forged registrations are not stored, and that a passkey belongs to
// one user.
func TestForgedPasskeysAreNotStored(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	bob := f.mustCreateUser("bob")
	a := &testfactor.Authenticator{Origin: origin}
	var bobsID []byte
	f.mustRegisterPasskey(bob, a, "", func(w *testfactor.Response) { bobsID = w.ID })
	taken, err := f.ListEnrolled(f.view(), bob)
	require.NoError(t, err)
	bobs := taken.Passkeys[0].GetId()

	for why, forge := range map[string]func(*testfactor.Response){
		"another origin":            func(w *testfactor.Response) { w.Origin = "https://evil.example" },
		"a frame of another origin": func(w *testfactor.Response) { w.CrossOrigin = true },
		"another party":             func(w *testfactor.Response) { w.Party = "evil.example" },
		"no user presence":          func(w *testfactor.Response) { w.Present = false },
		"another challenge":         func(w *testfactor.Response) { w.Challenge = strings.Repeat("A", 43) },
		"a login":                   func(w *testfactor.Response) { w.Type = "webauthn.get" },
		"another user's passkey":    func(w *testfactor.Response) { w.ID = bobsID },
		"a very long id":            func(w *testfactor.Response) { w.ID = make([]byte, 1024) },
		"CBOR that nests deeply":    func(w *testfactor.Response) { w.Padding = 9000 },
	} {
		c, err := f.BeginRegistration(f.view(), f.user, testBrowser)
		require.NoError(t, err)
		forger := &testfactor.Authenticator{Origin: origin}
		_, err = f.Register(t.Context(), f.view(), f.user, testBrowser, c.Value, forger.Create(t, c.Options, forge), "", false)
		assert.ErrorIs(t, err, oauth.InvalidGrant, why)
	}

	have, err := f.ListEnrolled(f.view(), f.user)
	require.NoError(t, err, "a forged passkey is stored")
	assert.False(t, have.HasAny(), "a forged passkey is stored")

	c, _ := f.BeginRegistration(f.view(), f.user, testBrowser)
	answer := a.Create(t, c.Options)
	_, err = f.Register(t.Context(), f.view(), bob, testBrowser, c.Value, answer, "", false)
	assert.ErrorIs(t, err, oauth.InvalidRequest, "for another user")
	_, err = f.Register(t.Context(), f.view(), f.user, "another", c.Value, answer, "", false)
	assert.ErrorIs(t, err, oauth.InvalidRequest, "another browser")
	var field *validation.FieldError
	_, err = f.Register(t.Context(), f.view(), f.user, testBrowser, c.Value, answer, "a\u202ename", false)
	assert.ErrorAs(t, err, &field, "a name that turns round")

	require.NoError(t, errorOf(f.Register(t.Context(), f.view(), f.user, testBrowser, c.Value, answer, "mine", false)))
	have, _ = f.ListEnrolled(f.view(), f.user)
	require.NoError(t, f.Remove(t.Context(), f.user, have.Passkeys[0].GetId()))
	_, err = f.Register(t.Context(), f.view(), f.user, testBrowser, c.Value, answer, "again", false)
	assert.ErrorIs(t, err, oauth.InvalidGrant, "an answer of before brings a removed passkey back")

	assert.ErrorIs(t, f.Remove(t.Context(), f.user, bobs), command.NotFound, "removing another user's")
}

// A relying party must be a domain (WebAuthn L2 §5.1.2), and its pages a secure context.
func TestPasskeysAreOfferedOnlyWhereBrowsersHaveThem(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	for issuer, isOffered := range map[string]bool{
		"http://127.0.0.1:8080": false, "https://[::1]": false, "http://id.example": false,
		"http://localhost:8080": true, "https://ID.Example:443/t/acme": true, "https://login": true,
	} {
		f.issuer = issuer
		login, err := f.BeginLogin(f.view(), tenant, testBrowser)
		require.NoError(t, err, issuer)
		registration, err := f.BeginRegistration(f.view(), f.user, testBrowser)
		require.NoError(t, err, issuer)
		assert.Equal(t, isOffered, login != nil, issuer)
		assert.Equal(t, isOffered, registration != nil, issuer)
	}
}

func TestAnAuthenticatorNeedNotSortItsKeys(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	a := &testfactor.Authenticator{Origin: origin}
	f.mustRegisterPasskey(f.user, a, "", func(w *testfactor.Response) { w.Unsorted = true })
	_, err := f.loginWithPasskey(a)
	assert.NoError(t, err)
}

// FuzzPasskeyAnswers checks that only responses signed by the authenticator log a user in or add a passkey.
func FuzzPasskeyAnswers(f *testing.F) {
	w := newFactorEnv(f)
	a := &testfactor.Authenticator{Origin: origin}
	w.mustRegisterPasskey(w.user, a, "")
	login, err1 := w.BeginLogin(w.view(), tenant, testBrowser)
	adding, err2 := w.BeginRegistration(w.view(), w.user, testBrowser)
	require.NoError(f, errors.Join(err1, err2))
	f.Add(a.Get(f, login.Options, func(w *testfactor.Response) { w.Verified = false }))
	f.Add((&testfactor.Authenticator{Origin: origin}).Create(f, adding.Options, func(w *testfactor.Response) { w.Present = false }))
	f.Add("{}")
	f.Fuzz(func(t *testing.T, answer string) {
		if user, _, err := w.FinishLogin(t.Context(), w.view(), tenant, testBrowser, login.Value, answer); err == nil {
			t.Errorf("%q signs %v in", answer, user.GetId())
		}
		_, err := w.Register(t.Context(), w.view(), w.user, testBrowser, adding.Value, answer, "", false)
		assert.Error(t, err, "%q adds a passkey", answer)
	})
}

// FuzzCodes checks that only the current TOTP code or a recovery code is accepted.
func FuzzCodes(f *testing.F) {
	w := newFactorEnv(f)
	secret := w.enrollTOTP(w.user)
	f.Add("000000")
	f.Add(" 12-34 56")
	f.Add("ABCDE-FGHIJ")
	f.Fuzz(func(t *testing.T, code string) {
		require.NoError(t, w.users.Unlock(t.Context(), tenant, w.user.GetId()))
		plain := strings.NewReplacer(" ", "", "-", "").Replace(code)
		if _, err := w.CheckCode(t.Context(), w.view(), w.user, code); err == nil && plain != w.totpCode(secret, 1) {
			t.Errorf("%q counts", code)
		}
	})
}

func TestAPasskeyOutlivesAChangeOfItsBackupFlag(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	a := &testfactor.Authenticator{Origin: origin}
	deviceBound := func(w *testfactor.Response) { w.DeviceBound = true }
	f.mustRegisterPasskey(f.user, a, "my manager", deviceBound)

	_, err := f.loginWithPasskey(a)
	require.NoError(t, err, "alone, with the flag on")

	c, err := f.BeginFactor(f.view(), f.user, testBrowser)
	require.NoError(t, err)
	_, err = f.CheckPasskey(t.Context(), f.view(), f.user, testBrowser, c.Value, a.Get(t, c.Options, deviceBound))
	assert.NoError(t, err, "as a second factor, with the flag off again")
}
