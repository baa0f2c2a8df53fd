package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/outside"
)

// expectEventLife checks for how many seconds from now a revocation is stored, not counting the grace.
func (n *testNode) expectEventLife(kind, target string, want int64) {
	n.t.Helper()
	row := n.View().Revocation("default", "", kind, target, 0)
	got := row.ExpiresAt - n.View().Clock()/1000 - state.RevocationGrace
	require.NotZero(n.t, row.Seq, "the revocation of the %s %s exists", kind, target)
	assert.Equal(n.t, want, got, "the revocation of the %s %s exists", kind, target)
}

// signInToApp gives alice a session, a consent and a refresh token of a month at the client "app".
func (n *testNode) signInToApp() {
	alice := n.must(&command.PutUser{User: testUser("u1", "alice")}).Generation
	n.must(&command.PutSession{Session: testSession("s1", "cookie"), UserGeneration: alice})
	n.must(&command.PutConsent{Consent: testConsent("read")})
	tenant := n.View().Tenant("default")
	n.must(&command.Redeem{
		Authorization: &state.Authorization{Tenant: "default", ClientId: "app", User: "u1", Subject: "u1", Session: "s1", Grant: "g1"},
		Family:        &state.RefreshFamily{Id: "g1", Hash: digest("r1"), ExpiresAt: seconds(30 * 86_400)},
		Decided:       &command.Decided{Client: n.mustGetClient("default", "app").GetGeneration(), Tenant: tenant.GetGeneration()},
	})
}

func TestNoRefreshTokenIsStoredAfterAnEndingThatItsNodeHasMissed(t *testing.T) {
	t.Parallel()
	for name, revocation := range map[string]command.Command{
		"nothing":     nil,
		"the consent": &command.DeleteConsent{Tenant: "default", User: "u1", ClientId: "app"},
		"the client":  revocation("client", "app", 0, seconds(3600)),
		"the subject": revocation("subject", "u1", 0, seconds(3600)),
		"every token": revocation("keymanager", state.ResidentKeyManager, 0, seconds(3600)),
	} {
		n := newBootedNode(t)
		if n.View().Client("default", "app") == nil {
			n.must(&command.PutClient{Client: client("app")})
		}
		n.must(&command.PutUser{User: testUser("u1", "alice")})
		n.must(&command.PutConsent{Consent: testConsent("read")})

		head, want := n.View().Head(), command.Accepted
		if revocation != nil {
			n.must(revocation)
			want = command.Stale
		}

		tenant := n.View().Tenant("default")
		assert.Equal(t, want, n.do(&command.Redeem{
			Authorization: &state.Authorization{Tenant: "default", ClientId: "app", User: "u1", Subject: "u1", Grant: "g1"},
			Family:        &state.RefreshFamily{Id: "g1", Hash: digest("r1"), ExpiresAt: seconds(30 * 86_400), Offline: true},
			Decided:       &command.Decided{Client: n.mustGetClient("default", "app").GetGeneration(), Tenant: tenant.GetGeneration(), Head: head},
		})[0].Reject, name)
	}
}

func TestEventsLastAsLongAsTheirTokens(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		lifetimes [][2]int64 // of access and ID tokens, in the order in which they are set
		want      int64
	}{
		"the defaults":             {nil, 3600},
		"a long access token":      {[][2]int64{{7200, 0}}, 7200},
		"a long ID token":          {[][2]int64{{60, 9000}}, 9000},
		"a lifetime that was long": {[][2]int64{{86_400, 0}, {60, 0}}, 86_400},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newBootedNode(t)
			if n.View().Client("default", "app") == nil {
				n.must(&command.PutClient{Client: client("app")})
			}
			for _, life := range tt.lifetimes {
				c := client("app")
				c.AccessTokenLifetime = life[0]
				c.IdTokenLifetime = life[1]
				n.must(&command.PutClient{Client: c, Expect: n.mustGetClient("default", "app").GetGeneration()})
			}
			n.signInToApp()
			n.must(&command.EndSession{Tenant: "default", Id: "s1"})
			n.expectEventLife("session", "s1", tt.want)
			n.expectEventLife("grant", "g1", tt.want)
			n.must(&command.DeleteConsent{Tenant: "default", User: "u1", ClientId: "app"})
			n.expectEventLife("grant", state.ConsentMarker("u1", "app"), tt.want)

			n.addRole("b")
			corp := identityProvider("corp")
			n.must(&command.PutIdentityProvider{Provider: corp})
			n.must(&command.DeleteIdentityProvider{Tenant: "default", Name: "corp"})
			n.expectEventLife("grant", state.ProviderMarker(corp.GetId()), 30*86_400) // a restore may bring it back

			paused := identityProvider("paused")
			expect := n.must(&command.PutIdentityProvider{Provider: paused}).Generation
			paused.Disabled = true
			n.must(&command.PutIdentityProvider{Provider: paused, Expect: expect})
			n.expectEventLife("grant", state.ProviderMarker(paused.GetId()), n.mustGetClient("default", "app").GetLongestLifetime())
		})
	}
}

func TestAnIssuersEventLastsAsLongAsItsTokens(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutTrustedIssuer{Issuer: testIssuer("https://short.example", 600)})
	n.must(&command.DeleteTrustedIssuer{Tenant: "default", Issuer: "https://short.example"})
	n.expectEventLife("grant", state.IssuerMarker("https://short.example"), 600)

	expect := n.must(&command.PutTrustedIssuer{Issuer: testIssuer("https://lowered.example", 86_400)}).Generation
	n.must(&command.ClockAdvance{To: n.View().Clock() + 1000})
	n.must(&command.PutTrustedIssuer{Issuer: testIssuer("https://lowered.example", 600), Expect: expect})
	n.must(&command.DeleteTrustedIssuer{Tenant: "default", Issuer: "https://lowered.example"})
	n.expectEventLife("grant", state.IssuerMarker("https://lowered.example"), 86_400)
}

func TestAnotherIssuersLaterTokensStayValid(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	now := n.View().Clock() / 1000
	scope := outside.InTenant("default", n.changeWorld(func(*state.KeyManager) {}).GetId())
	for _, kind := range []string{"subject", "client"} {
		n.must(&command.Revoke{Tenant: "default", KeyManager: "world", TargetKind: kind, Target: "x", ExpiresAt: now + 86_400})
		for iat, want := range map[int64]bool{0: true, now: true, now + 2: false} {
			if _, got := n.View().IsRevoked("default", scope.Issuer, kind, "x", 0, iat); got != want {
				t.Errorf("a token of the %s with iat %d is revoked: %t, want %t", kind, iat, got, want)
			}
		}
	}
}

// TestADeletedUserComesBackWithoutSessions uses the same ID again, as a directory or a provider does.
func TestADeletedUserComesBackWithoutSessions(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(revocation("token", "j1", 0, seconds(600)))
	n.must(&command.PutSession{
		Session: testSession("old", "cookie"), UserGeneration: n.must(&command.PutUser{User: testUser("u1", "alice")}).Generation,
	})
	n.must(&command.DeleteUser{Tenant: "default", Id: "u1"})
	n.must(&command.PutSession{
		Session: testSession("new", "cookie"), UserGeneration: n.must(&command.PutUser{User: testUser("u1", "alice")}).Generation,
	})
	user, _ := n.View().User("default", "u1")
	for id, want := range map[string]bool{"old": true, "new": false} {
		if session, _ := n.View().Session("default", id); n.View().HasSessionEnded(session, user) != want {
			t.Errorf("the %s session has ended: %t", id, !want)
		}
	}
}

func TestNoSessionStartsAtAProviderThatHasEnded(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.addRole("b")
	n.must(&command.PutIdentityProvider{Provider: identityProvider("corp")})
	login := &command.PutSession{
		Session: testSession("s1", "cookie"), UserGeneration: n.must(&command.PutUser{User: testUser("u1", "alice")}).Generation,
	}
	login.Session.IdentityProvider = identityProvider("corp").GetId()
	n.must(&command.DeleteIdentityProvider{Tenant: "default", Name: "corp"})
	n.mustReject(login, command.Disabled)
}

// TestASessionEndsByTheOrderOfWrites starts a session between two revocations, all in one millisecond. The session must
// stay ended after their events have expired.
func TestASessionEndsByTheOrderOfWrites(t *testing.T) {
	t.Parallel()
	user := func(n *testNode) *state.User {
		found, _ := n.View().User("default", "u1")
		return found
	}
	revocations := map[string]func(n *testNode){
		"tenant":         func(n *testNode) { n.must(revocation("keymanager", state.ResidentKeyManager, 0, seconds(600))) },
		"user":           func(n *testNode) { n.must(revocation("subject", "u1", 0, seconds(600))) },
		"user until now": func(n *testNode) { n.must(revocation("subject", "u1", seconds(600), seconds(600))) },
		"password": func(n *testNode) {
			n.must(&command.PutUser{User: testUser("u1", "alice"), Expect: user(n).GetGeneration(), EndLogins: true})
		},
		"deletion": func(n *testNode) {
			n.must(&command.DeleteUser{Tenant: "default", Id: "u1"})
			n.must(&command.PutUser{User: testUser("u1", "alice")})
		},
	}
	for first, before := range revocations {
		for second, after := range revocations {
			n := newBootedNode(t)
			n.must(&command.PutUser{User: testUser("u1", "alice")})
			n.must(&command.ClockAdvance{To: n.View().Clock() + 30_000}) // the cluster's time stands until the leader's has caught up
			before(n)
			n.must(&command.PutSession{Session: testSession("between", "cookie"), UserGeneration: user(n).GetGeneration()})
			after(n)
			n.must(&command.PutSession{Session: testSession("later", "cookie"), UserGeneration: user(n).GetGeneration()})

			tenant := n.View().Tenant("default")
			n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "default"}, Expect: tenant.GetGeneration()})
			n.must(&command.PutUser{User: testUser("u1", "alice"), Expect: user(n).GetGeneration()})
			n.must(&command.ClockAdvance{To: seconds(5000) * 1000})
			n.must(&command.Expire{UpTo: n.View().Clock(), Limit: expireLimit})
			for id, want := range map[string]bool{"between": true, "later": false} {
				if session, _ := n.View().Session("default", id); n.View().HasSessionEnded(session, user(n)) != want {
					t.Errorf("%s, then %s: the session %q has ended: %t, want %t", first, second, id, !want, want)
				}
			}
		}
	}
}

func TestAProvidersEndOutlivesSessionsOfAnEarlierLifetime(t *testing.T) {
	t.Parallel()
	const month = 30 * 86_400
	n := newBootedNode(t)
	setLifetime := func(lifetime int64) {
		old := n.View().Tenant("default")
		next := &state.Tenant{Id: "default", Settings: &state.TenantSettings{SessionLifetime: lifetime}}
		n.must(&command.PutTenant{Tenant: next, Expect: old.GetGeneration()})
	}

	n.addRole("b")
	provider := identityProvider("corp")
	generation := n.must(&command.PutIdentityProvider{Provider: provider}).Generation

	setLifetime(month)
	session := testSession("s1", "cookie")
	session.IdentityProvider = provider.GetId()
	session.ExpiresAt = seconds(month)
	n.must(&command.PutSession{Session: session, UserGeneration: n.must(&command.PutUser{User: testUser("u1", "alice")}).Generation})

	setLifetime(60)
	setLifetime(0)
	for _, provider.Disabled = range []bool{true, false} {
		generation = n.must(&command.PutIdentityProvider{Provider: provider, Expect: generation}).Generation
	}

	n.must(&command.ClockAdvance{To: seconds(month-1) * 1000})
	n.must(&command.Expire{UpTo: n.View().Clock(), Limit: expireLimit})

	user, _ := n.View().User("default", "u1")
	stored, err := n.View().Session("default", "s1")
	require.NoError(t, err)
	require.NotNil(t, stored)
	assert.True(t, n.View().HasSessionEnded(stored, user))
}
