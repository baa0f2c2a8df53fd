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
	if err != nil {
		t.Fatal(err)
	}
	made.Factors, made.user = f, w.mustCreateUser("alice")
	return made
}

// enrollTOTP adds an authenticator to user and returns its secret.
func (f *factorEnv) enrollTOTP(user *state.User) []byte {
	f.t.Helper()
	e, err := f.BeginTOTP(f.view(), user, testBrowser)
	if err != nil {
		f.t.Fatal(err)
	}
	secret, err := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(e.Secret())
	if err != nil {
		f.t.Fatal(err)
	}
	if err := f.ConfirmTOTP(f.t.Context(), f.view(), user, testBrowser, e.Value, f.totpCode(secret, 0), false); err != nil {
		f.t.Fatal(err)
	}
	return secret
}

// totpCode returns the code for the given number of time steps from now.
func (f *factorEnv) totpCode(secret []byte, steps int) string {
	return identity.HOTP(secret, uint64(f.Now().Unix()/30+int64(steps)))
}

// assertCodeAccepted checks that code is accepted for the user.
func (f *factorEnv) assertCodeAccepted(code string) {
	f.t.Helper()
	if err := f.CheckCode(f.t.Context(), f.view(), f.user, code); err != nil {
		f.t.Errorf("code %q: %v", code, err)
	}
}

func (f *factorEnv) assertCodeRejected(why, code string) {
	f.t.Helper()
	if err := f.CheckCode(f.t.Context(), f.view(), f.user, code); !errors.Is(err, oauth.InvalidGrant) {
		f.t.Errorf("%s: %v, want invalid_grant", why, err)
	}
}

// TestHOTP checks the test vectors of RFC 4226, appendix D.
func TestHOTP(t *testing.T) {
	t.Parallel()
	for i, want := range strings.Fields("755224 287082 359152 969429 338314 254676 287922 162583 399871 520489") {
		if got := identity.HOTP([]byte("12345678901234567890"), uint64(i)); got != want {
			t.Errorf("counter %d: %s, want %s", i, got, want)
		}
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
		"none": "", "no digits": "abcdef", "another script's digits": "１２３４５６", "a minus": "-" + code[1:], "very long": strings.Repeat(code, 1000),
	} {
		f.assertCodeRejected(why, wrong)
		f.unlock()
	}
	f.assertCodeAccepted(code)
}

// unlock clears the user's failed attempts.
func (f *factorEnv) unlock() {
	f.t.Helper()
	if err := f.users.Unlock(f.t.Context(), tenant, f.user.GetId()); err != nil {
		f.t.Fatal(err)
	}
}

// TestOneOfManyAtOnce checks that only one of many concurrent uses of a code succeeds.
func TestOneOfManyAtOnce(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	code := f.totpCode(f.enrollTOTP(f.user), 1)
	v := f.view() // all have seen the same state
	var wg sync.WaitGroup
	results := make(chan error, 20)
	for range cap(results) {
		wg.Go(func() { results <- f.CheckCode(t.Context(), v, f.user, code) })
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
	if good != 1 {
		t.Errorf("%d of the tries counted", good)
	}
}

// TestGuessesLock checks that wrong codes lock both TOTP and recovery codes, even on a stale view. A
// correct password does not unlock them, and further failures do not extend the lock.
func TestGuessesLock(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	secret := f.enrollTOTP(f.user)
	codes, err := f.NewRecoveryCodes(t.Context(), f.view(), f.user)
	if err != nil {
		t.Fatal(err)
	}
	f.AdvanceClock(time.Minute)
	before := f.view()
	for range 3 {
		f.assertCodeRejected("a guess", "000000")
	}
	f.assertLoginSucceeds("alice", testPassword, "")
	f.assertCodeRejected("a right code", f.totpCode(secret, 0))
	f.assertCodeRejected("a recovery code", codes[0])
	if err := f.CheckCode(t.Context(), before, f.user, f.totpCode(secret, 0)); !errors.Is(err, oauth.InvalidGrant) {
		t.Errorf("a right code on a view of before: %v", err)
	}
	f.AdvanceClock(4 * time.Minute)
	f.assertCodeRejected("a guess during the lock", "000000")
	f.AdvanceClock(2 * time.Minute)
	f.assertCodeAccepted(f.totpCode(secret, 0))
	f.assertCodeAccepted(codes[0])
}

// TestRecoveryCodes checks that each code works once, in any common formatting, until the set is replaced.
// Removing the last factor removes the codes.
func TestRecoveryCodes(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	secret := f.enrollTOTP(f.user)
	first, err := f.NewRecoveryCodes(t.Context(), f.view(), f.user)
	if err != nil || len(first) != 10 {
		t.Fatalf("%d codes, %v", len(first), err)
	}
	f.assertCodeAccepted(strings.ToLower(first[3]))
	f.assertCodeRejected("the same code", first[3])
	f.assertCodeAccepted(strings.ReplaceAll(first[9], "-", ""))
	if have, err := f.ListEnrolled(f.view(), f.user); err != nil || have.Codes != 8 {
		t.Errorf("%d codes are left, %v", have.Codes, err)
	}
	second, err := f.NewRecoveryCodes(t.Context(), f.view(), f.user)
	if err != nil {
		t.Fatal(err)
	}
	f.assertCodeRejected("a code of the old set", first[0])
	f.assertCodeAccepted(second[0])
	rows, err := f.view().CredentialsOf(tenant, f.user.GetId())
	if err != nil || len(rows) != 2 {
		t.Fatalf("%d rows, %v", len(rows), err)
	}
	for _, row := range rows { // stored rows contain neither secret nor code
		if stored := string(row.GetSealed()); strings.Contains(stored, string(secret)) || strings.Contains(stored, second[1][:5]) {
			t.Errorf("row %s holds a secret", row.GetKind())
		}
	}
	have, _ := f.ListEnrolled(f.view(), f.user)
	if err := f.Remove(t.Context(), f.view(), f.user, have.TOTP.GetId()); err != nil {
		t.Fatal(err)
	}
	if have, err = f.ListEnrolled(f.view(), f.user); err != nil || have.HasAny() || have.Recovery != nil {
		t.Errorf("after the last factor there is %+v, %v", have, err)
	}
	f.assertCodeRejected("a code without a factor", second[1])
}

// TestEnrolmentIsOfItsBrowser checks that a TOTP secret is stored only after the same browser and user
// confirm it in time. A new secret replaces the old.
func TestEnrolmentIsOfItsBrowser(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	bob := f.mustCreateUser("bob")
	f.proposed = nil
	e, err := f.BeginTOTP(f.view(), f.user, testBrowser)
	if err != nil {
		t.Fatal(err)
	}
	secret, _ := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(e.Secret())
	u, err := url.Parse(e.URI())
	if err != nil || u.Scheme != "otpauth" || u.Host != "totp" || u.Path != "/id.example:alice" || u.Query().Get("secret") != e.Secret() || u.Query().Get("issuer") != "id.example" {
		t.Errorf("%s, %v", u, err)
	}
	confirm := func(user *state.User, browser, value, code string) error {
		return f.ConfirmTOTP(t.Context(), f.view(), user, browser, value, code, false)
	}
	if err := confirm(f.user, testBrowser, e.Value, "000000"); !errors.Is(err, oauth.InvalidGrant) {
		t.Errorf("a wrong code: %v", err)
	}
	if again, err := f.ResumeTOTP(f.view(), f.user, testBrowser, e.Value); err != nil || again.Secret() != e.Secret() || again.URI() != e.URI() {
		t.Errorf("the page again: %v", err)
	}
	for why, err := range map[string]error{
		"another browser": confirm(f.user, "another", e.Value, f.totpCode(secret, 0)), "another user": confirm(bob, testBrowser, e.Value, f.totpCode(secret, 0)),
		"another value": confirm(f.user, testBrowser, e.Value+"A", f.totpCode(secret, 0)), "none": confirm(f.user, testBrowser, "", ""),
	} {
		if !errors.Is(err, oauth.InvalidRequest) {
			t.Errorf("%s: %v", why, err)
		}
	}
	if len(f.proposed) != 0 {
		t.Errorf("%d writes before an authenticator is confirmed", len(f.proposed))
	}
	old := f.enrollTOTP(f.user)
	f.AdvanceClock(15 * time.Minute) // exactly the lifetime
	if err := confirm(f.user, testBrowser, e.Value, f.totpCode(secret, 0)); !errors.Is(err, oauth.InvalidRequest) {
		t.Errorf("after its time: %v", err)
	}
	f.enrollTOTP(f.user)
	f.assertCodeRejected("a code of the authenticator of before", f.totpCode(old, 1))
	if have, _ := f.ListEnrolled(f.view(), f.user); have.TOTP == nil {
		t.Error("no authenticator is there")
	}
}

// TestFactorNeeded checks that a second factor is required if an administrator demands it or the user
// has enrolled one. Recovery codes alone do not count.
func TestFactorNeeded(t *testing.T) {
	t.Parallel()
	f := newFactorEnv(t)
	needed := func(user *state.User, amr ...string) bool {
		yes, err := identity.FactorNeeded(f.view(), user, amr)
		if err != nil {
			t.Fatal(err)
		}
		return yes
	}
	if _, err := f.NewRecoveryCodes(t.Context(), f.view(), f.user); err != nil {
		t.Fatal(err)
	}
	if needed(f.user, "pwd") {
		t.Error("a user without a factor needs one")
	}
	f.enrollTOTP(f.user)
	if !needed(f.user, "pwd") || !needed(f.user) || needed(f.user, "pwd", "otp", "mfa") {
		t.Error("a user's own factor does not count")
	}
	bob, err := f.users.Create(t.Context(), tenant, &identity.Profile{Username: "bob", SecondFactor: true})
	if err != nil || !needed(bob, "pwd") || needed(bob, "mfa") {
		t.Errorf("an administrator's wish does not count: %v", err)
	}
}

// TestStepUp checks that a step-up changes the session's secret and authentication time but not its ID.
// The old cookie becomes invalid.
func TestStepUp(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	s := newTestSessions(t, w.Node)
	user := w.mustCreateUser("alice")
	started, err := s.Start(t.Context(), w.view(), tenant, user, identity.Authentication{AMR: []string{"pwd"}, ACR: "1", UserAgent: "a browser"})
	old, session := started.Cookie, started.Session
	if err != nil {
		t.Fatal(err)
	}
	w.AdvanceClock(time.Hour)
	stepped, err := s.StepUp(t.Context(), w.view(), session, user, identity.Authentication{AMR: []string{"pwd", "otp", "mfa"}, ACR: "2", UserAgent: "a browser"})
	renewed, up := stepped.Cookie, stepped.Session
	if err != nil || up.GetId() != session.GetId() || up.GetAuthTime() != session.GetAuthTime()+3600 || up.GetAcr() != "2" || up.GetUserAgent() != "a browser" {
		t.Fatalf("%v, %v", up, err)
	}
	if up.GetExpiresAt() != session.GetExpiresAt() {
		t.Error("a further proof moved the absolute end")
	}
	if found, err := s.FromCookie(w.view(), tenant, old); found.Session != nil || err != nil {
		t.Errorf("the cookie of before is good: %v", err)
	}
	if found, err := s.FromCookie(w.view(), tenant, renewed); err != nil || len(found.Session.GetAmr()) != 3 {
		t.Errorf("the new cookie is not: %v, %v", found.Session, err)
	}
	if _, err := s.StepUp(t.Context(), w.view(), session, user, identity.Authentication{}); !errors.Is(err, oauth.InvalidGrant) {
		t.Errorf("a proof for the session of before: %v", err)
	}
	if err := s.EndSession(t.Context(), tenant, up.GetId()); err != nil {
		t.Fatal(err)
	}
	if _, err := s.StepUp(t.Context(), w.view(), up, user, identity.Authentication{}); !errors.Is(err, oauth.InvalidGrant) {
		t.Errorf("a proof for a session that has ended: %v", err)
	}
}

// TestEndOthers checks that ending the other sessions keeps the caller's session.
func TestEndOthers(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	s := newTestSessions(t, w.Node)
	user := w.mustCreateUser("alice")
	var kept *state.Session
	for range 5 {
		started, err := s.Start(t.Context(), w.view(), tenant, user, identity.Authentication{AMR: []string{"pwd"}})
		if err != nil {
			t.Fatal(err)
		}
		kept = started.Session
	}
	if page, err := s.ListActive(w.view(), user, "", identity.MaxSessions); err != nil || len(page.Sessions) != 5 {
		t.Fatalf("%d sessions, %v", len(page.Sessions), err)
	}
	if err := s.EndOthers(t.Context(), w.view(), user, kept.GetId()); err != nil {
		t.Fatal(err)
	}
	if page, err := s.ListActive(w.view(), user, "", identity.MaxSessions); err != nil || len(page.Sessions) != 1 || page.Sessions[0].GetId() != kept.GetId() {
		t.Errorf("%d sessions are left, %v", len(page.Sessions), err)
	}
	w.AdvanceClock(13 * time.Hour)
	if page, err := s.ListActive(w.view(), user, "", identity.MaxSessions); err != nil || len(page.Sessions) != 0 {
		t.Errorf("a session of long ago is listed: %v", err)
	}
}

// TestForgetAConsent checks that revoking a consent revokes only that client's grants for that user.
func TestForgetAConsent(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	alice, bob := w.mustCreateUser("alice"), w.mustCreateUser("bob")
	consents := &identity.Consents{Propose: w.Propose, View: w.View}
	for _, client := range []string{"app", "other"} {
		if _, err := w.Propose(t.Context(), &command.PutClient{Client: &state.Client{Tenant: tenant, Id: client, GrantTypes: []string{"authorization_code"}}}); err != nil {
			t.Fatal(err)
		}
	}
	family := func(user *state.User, client, id string) {
		t.Helper()
		v := w.view()
		c, _ := v.Client(tenant, client)
		at, _ := v.Tenant(tenant)
		hash := sha256.Sum256([]byte(id))
		result, err := w.Propose(t.Context(), &command.Redeem{
			Authorization: &state.Authorization{Tenant: tenant, ClientId: client, User: user.GetId(), Subject: user.GetId(), Grant: id, Scope: "openid"},
			Family:        &state.RefreshFamily{Id: id, Hash: hash[:], ExpiresAt: w.Now().Add(time.Hour).Unix()},
			Decided:       &command.Decided{Client: c.GetGeneration(), Tenant: at.GetGeneration(), User: user.GetGeneration()},
		})
		if err == nil {
			err = result.Err()
		}
		if err != nil {
			t.Fatalf("family %s: %v", id, err)
		}
	}
	for _, u := range []*state.User{alice, bob} {
		for _, client := range []string{"app", "other"} {
			if err := consents.AddConsent(t.Context(), &state.Consent{Tenant: tenant, User: u.GetId(), ClientId: client, Scopes: []string{"openid"}}); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i := range 300 { // more than one command can revoke
		family(alice, "app", fmt.Sprintf("a%03d", i))
	}
	family(alice, "other", "b")
	family(bob, "app", "c")
	if err := consents.RevokeConsent(t.Context(), tenant, alice.GetId(), "app"); err != nil {
		t.Fatal(err)
	}
	if ids, err := w.view().FamiliesOf(tenant, alice.GetId(), "", 10); err != nil || len(ids) != 1 || ids[0] != "b" {
		t.Errorf("refresh tokens %v, %v", ids, err)
	}
	if ids, _ := w.view().FamiliesOf(tenant, bob.GetId(), "", 10); len(ids) != 1 {
		t.Errorf("another user's refresh tokens %v", ids)
	}
	if head := w.view().Head(); head < 300 {
		t.Errorf("gateways have heard of %d events", head)
	}
	if ids, err := w.view().ConsentsOf(tenant, alice.GetId(), "", 10); err != nil || len(ids) != 1 || ids[0] != "other" {
		t.Errorf("consents %v, %v", ids, err)
	}
	if ids, _ := w.view().ConsentsOf(tenant, bob.GetId(), "", 10); len(ids) != 2 {
		t.Errorf("another user's consents %v", ids)
	}
	if err := consents.RevokeConsent(t.Context(), tenant, alice.GetId(), "app"); !errors.Is(err, command.NotFound) {
		t.Errorf("once more: %v", err)
	}
}
