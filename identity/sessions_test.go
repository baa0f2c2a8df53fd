package identity_test

import (
	"testing"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/tokens"
)

// newTestSessions returns a session service for node n.
func newTestSessions(t *testing.T, n *testnode.Node) *identity.Sessions {
	t.Helper()
	shared := tokens.NewClusterKeys(n.Ring)
	boxes := tokens.NewSealer(shared, tokens.KeyCode)
	s, err := identity.NewSessions(identity.SessionsConfig{
		Propose: n.Propose, View: n.View, Now: n.Now, Seal: boxes.Seal, Open: boxes.Open,
		Hashes: shared.HashSecret,
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestSessions checks that a cookie is valid only in its tenant, until the session idles out or ends, or the
// user's logins are revoked.
func TestSessions(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	s := newTestSessions(t, w.Node)
	user := w.mustCreateUser("alice")
	start := func() string {
		started, err := s.Start(t.Context(), w.FSM.View(), "default", user, identity.Authentication{AMR: []string{"pwd"}, ACR: "1"})
		value, made := started.Cookie, started.Session
		if err != nil || made.GetUser() != user.GetId() || made.GetCreatedAt() == 0 {
			t.Fatalf("%v, %v", made, err)
		}
		return value
	}
	signedIn := func(tenant, value string) bool {
		found, err := s.FromCookie(w.FSM.View(), tenant, value)
		if err != nil {
			t.Fatal(err)
		}
		return found.Session != nil && found.User.GetId() == user.GetId()
	}
	value := start()
	if !signedIn("default", value) {
		t.Fatal("a fresh session is none")
	}
	if signedIn("acme", value) || signedIn("default", value[:len(value)-1]) || signedIn("default", value+"A") || signedIn("default", "") {
		t.Error("a cookie of another tenant, a changed one or none is good")
	}
	w.AdvanceClock(90 * time.Minute)
	used, err := s.FromCookie(w.FSM.View(), "default", value)
	renewed := used.Cookie
	if err != nil || renewed == "" {
		t.Fatalf("a session that is used is not renewed: %v", err)
	}
	w.AdvanceClock(time.Hour)
	if signedIn("default", value) || !signedIn("default", renewed) {
		t.Error("the idle time is not that of the last use")
	}
	for range 20 { // it expires despite activity
		w.AdvanceClock(time.Hour)
		if again, _ := s.FromCookie(w.FSM.View(), "default", renewed); again.Cookie != "" {
			renewed = again.Cookie
		}
	}
	if signedIn("default", renewed) {
		t.Error("a session outlives its lifetime")
	}
	value = start()
	found, _ := s.FromCookie(w.FSM.View(), "default", value)
	for range 2 { // the second time is no error
		if err := s.EndSession(t.Context(), "default", found.Session.GetId()); err != nil {
			t.Fatal(err)
		}
	}
	if signedIn("default", value) {
		t.Error("an ended session is good")
	}
	value = start()
	if err := w.users.EndLogins(t.Context(), w.FSM.View(), "default", user.GetId()); err != nil {
		t.Fatal(err)
	}
	if signedIn("default", value) {
		t.Error("a session outlives the end of all logins")
	}
}

// TestLoginsEndWithARestore checks that only sessions created after a restore are valid. The backup may
// contain sessions that have since ended.
func TestLoginsEndWithARestore(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	s := newTestSessions(t, w.Node)
	user := w.mustCreateUser("alice")
	start := func() (string, *state.Session) {
		started, err := s.Start(t.Context(), w.FSM.View(), "default", user, identity.Authentication{AMR: []string{"pwd"}, ACR: "1"})
		value, made := started.Cookie, started.Session
		if err != nil {
			t.Fatal(err)
		}
		return value, made
	}
	signedIn := func(value string) bool {
		found, err := s.FromCookie(w.FSM.View(), "default", value)
		if err != nil {
			t.Fatal(err)
		}
		return found.Session != nil
	}
	ended, made := start()
	backup := w.Backup(t)
	if err := s.EndSession(t.Context(), "default", made.GetId()); err != nil || signedIn(ended) {
		t.Fatalf("it has not ended: %v", err)
	}
	w.AdvanceClock(time.Second)
	w.Restore(t, backup)
	if signedIn(ended) {
		t.Error("a session that was ended is good again")
	}
	w.AdvanceClock(time.Second)
	if fresh, _ := start(); !signedIn(fresh) {
		t.Error("after a restore nobody can sign in")
	}
}

// TestConsentsAddUp checks that a new consent is added to earlier ones.
func TestConsentsAddUp(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	user := w.mustCreateUser("alice")
	c := &identity.Consents{Propose: w.Propose, View: w.View}
	w.MustPropose(t, &command.PutClient{Client: &state.Client{Tenant: "default", Id: "web"}})
	for _, scopes := range [][]string{{"openid"}, {"openid", "email"}} {
		if err := c.AddConsent(t.Context(), &state.Consent{Tenant: "default", User: user.GetId(), ClientId: "web", Scopes: scopes, Resources: []string{"https://api.example"}}); err != nil {
			t.Fatal(err)
		}
	}
	got, err := w.FSM.View().Consent("default", user.GetId(), "web")
	if err != nil || len(got.GetScopes()) != 2 || len(got.GetResources()) != 1 {
		t.Errorf("%v, %v", got, err)
	}
	index := w.FSM.View().Index()
	if err := c.AddConsent(t.Context(), &state.Consent{Tenant: "default", User: user.GetId(), ClientId: "web", Scopes: []string{"email"}}); err != nil {
		t.Fatal(err)
	}
	if w.FSM.View().Index() != index {
		t.Error("what was allowed before was written once more")
	}
}
