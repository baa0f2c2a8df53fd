package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/tokens"
)

// TestRecreatedClientInheritsNothing checks that a client registered with a deleted client's ID inherits
// no refresh tokens or consents.
func TestRecreatedClientInheritsNothing(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(*clients.Registration) {})
	w.createClient("asks", func(r *clients.Registration) { r.SkipConsent = false })
	consents := &identity.Consents{Propose: w.Propose, View: w.View}
	consent := func(scope string) {
		t.Helper()
		err := consents.AddConsent(t.Context(), &state.Consent{Tenant: "default", User: "u1", ClientId: "asks", Scopes: []string{scope}})
		require.NoError(t, err)
	}
	consent("read")
	old := w.login("app", "read offline_access")

	for _, id := range []string{"app", "asks"} {
		w.AdvanceClock(time.Second)
		w.MustPropose(t, &command.DeleteClient{Tenant: "default", Id: id})
		w.AdvanceClock(time.Second)
	}
	w.createClient("app", func(*clients.Registration) {})
	w.createClient("asks", func(r *clients.Registration) { r.SkipConsent = false })

	out, err := w.requestToken("app", "refresh_token", "refresh_token", string(old.Refresh))
	w.expectError("a refresh token of the client before", out, err, oauth.InvalidGrant)
	out, err = w.requestToken("asks", "authorization_code", "code", w.newCode("asks", "read"), "redirect_uri", "https://app.example/cb")
	w.expectError("a consent to the client before", out, err, oauth.InvalidGrant)

	consent("write")
	out, err = w.requestToken("asks", "authorization_code", "code", w.newCode("asks", "read write"), "redirect_uri", "https://app.example/cb")
	w.expectError("a consent that adds up with one to the client before", out, err, oauth.InvalidGrant)
	w.expectClaims(w.requestToken("asks", "authorization_code", "code", w.newCode("asks", "write"), "redirect_uri", "https://app.example/cb"))
	w.expectClaims(w.requestToken("app", "refresh_token", "refresh_token", string(w.login("app", "read offline_access").Refresh)))
}

// TestARevocationReachesRefreshTokens checks that revoking a subject, client or application also invalidates
// its existing refresh tokens.
func TestARevocationReachesRefreshTokens(t *testing.T) {
	t.Parallel()
	for _, target := range []tokens.Target{{Subject: "u1"}, {ClientID: "app"}, {Application: "shop"}} {
		for _, fixed := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s%s%s fixed %v", target.Subject, target.ClientID, target.Application, fixed), func(t *testing.T) {
				t.Parallel()
				w := newTestEnv(t)
				w.createClient("app", func(r *clients.Registration) { r.Application, r.RefreshRotation = "shop", new(!fixed) })
				w.createClient("other", func(*clients.Registration) {})
				before, other := w.login("app", "read offline_access"), w.login("other", "read offline_access")
				w.AdvanceClock(time.Second)
				_, err := w.svc.Revoker.RevokeTarget(t.Context(), w.FSM.View(), "default", &target)
				require.NoError(t, err)
				w.AdvanceClock(time.Second)
				out, err := w.requestToken("app", "refresh_token", "refresh_token", string(before.Refresh))
				w.expectError("the refresh token", out, err, oauth.InvalidGrant)
				w.expectClaims(w.requestToken("app", "refresh_token", "refresh_token", string(w.login("app", "read offline_access").Refresh)))
				if target.Subject == "" {
					w.expectClaims(w.requestToken("other", "refresh_token", "refresh_token", string(other.Refresh)))
				}
			})
		}
	}
}

// TestARevocationReachesIDTokens checks that the ID token of a revoked login cannot be exchanged for an
// access token.
func TestARevocationReachesIDTokens(t *testing.T) {
	t.Parallel()
	for name, revoke := range map[string]func(w *testEnv, login *loginResult) error{
		"of the subject": func(w *testEnv, _ *loginResult) error {
			_, err := w.svc.Revoker.RevokeTarget(t.Context(), w.FSM.View(), "default", &tokens.Target{Subject: "u1"})
			return err
		},
		"of the client": func(w *testEnv, _ *loginResult) error {
			_, err := w.svc.Revoker.RevokeTarget(t.Context(), w.FSM.View(), "default", &tokens.Target{ClientID: "app"})
			return err
		},
		"of the grant": func(w *testEnv, l *loginResult) error {
			c := w.FSM.View().Client("default", "app")
			return w.svc.Revoker.RevokeToken(t.Context(), w.FSM.View(), c, l.refresh)
		},
		"by the code's second use": func(w *testEnv, l *loginResult) error {
			_, _ = w.requestToken("app", "authorization_code", "code", l.code, "redirect_uri", "https://app.example/cb")
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newExchangeEnv(t)
			code := w.newCode("app", "openid read")
			out, err := w.requestToken("app", "authorization_code", "code", code, "redirect_uri", "https://app.example/cb")
			w.expectClaims(out, err)
			w.expectClaims(w.requestToken("app", exchange, "subject_token", string(out.ID), "subject_token_type", idToken))

			require.NoError(t, revoke(w, &loginResult{code, string(out.Refresh)}))
			require.False(t, w.isActive(out.Token), "the access token is active")

			w.AdvanceClock(time.Second)
			got, err := w.requestToken("app", exchange, "subject_token", string(out.ID), "subject_token_type", idToken)
			w.expectError("the ID token", got, err, oauth.InvalidRequest)

			after, err := w.requestToken("app", "authorization_code", "code", w.newCode("app", "openid read"),
				"redirect_uri", "https://app.example/cb")
			w.expectClaims(after, err)
			w.expectClaims(w.requestToken("app", exchange, "subject_token", string(after.ID), "subject_token_type", idToken))
		})
	}
}

type loginResult struct{ code, refresh string }

// TestAssertionCannotBeReplayedDuringRestore replays a client assertion, first used after the backup,
// during the restore. The resulting token is based on the old state and must already be revoked when issued.
func TestAssertionCannotBeReplayedDuringRestore(t *testing.T) {
	t.Parallel()
	var w *testEnv
	var backup []byte
	var ask func() (*grants.Response, error)
	restore := false
	w = newTestEnvWithHook(t, func(c command.Command) {
		if _, ok := c.(*command.Consume); ok && restore {
			restore = false
			w.expectClaims(ask()) // the first use overtakes the replay
			w.AdvanceClock(time.Minute)
			w.Restore(t, backup)
		}
	})

	key := testproof.New(t)
	w.createClient("app", func(r *clients.Registration) {
		r.AuthMethod = "private_key_jwt"
		r.JWKS = key.JWKS(t, "k1")
		r.GrantTypes = []string{"client_credentials"}
	})

	backup = w.Backup(t)
	w.AdvanceClock(time.Minute)
	assertion := key.Sign(t, map[string]any{"alg": "ES256", "kid": "k1"}, map[string]any{
		"iss": "app", "sub": "app", "aud": testnode.Issuer, "iat": w.Now().Unix(), "exp": w.Now().Unix() + 600, "jti": "one",
	})

	ask = func() (*grants.Response, error) {
		out := new(grants.Response)
		return out, w.svc.Pipeline.Token(t.Context(), w.FSM.View(), &grants.Request{
			Credentials: clients.Request{Tenant: "default", AssertionType: oauth.ClientAssertionJWT, Assertion: assertion},
			GrantType:   "client_credentials", Form: form{},
		}, out)
	}

	restore = true
	out, err := ask()
	require.False(t, restore, "nothing was restored")
	if err == nil && w.isActive(out.Token) {
		t.Errorf("it gave %v", decodePayload(t, string(out.Token)))
	}

	w.AdvanceClock(time.Minute)
	out, err = ask()
	w.expectError("an assertion of before the restore", out, err, oauth.InvalidClient)
}

// TestTicketCannotBeReplayedAfterRestore checks that a ticket used after a backup cannot be replayed during
// or after the restore.
func TestTicketCannotBeReplayedAfterRestore(t *testing.T) {
	t.Parallel()
	for _, during := range []bool{false, true} {
		var w *testEnv
		var useAndRestore func()
		restore := false
		w = newTestEnvWithHook(t, func(c command.Command) {
			if _, ok := c.(*command.Redeem); ok && restore {
				restore = false
				useAndRestore()
			}
		})

		w.createClient("app", func(*clients.Registration) {})
		svc := w.createRealm()
		backup := w.Backup(t)
		w.AdvanceClock(time.Minute)

		ask := func(ticket string) (*grants.Response, error) {
			return w.requestToken("app", string(oauth.GrantKerberos), "kerberos_realm", svc.Realm, "kerberos_token", ticket, "scope", "read")
		}
		ticket := svc.Token(t, "carol", w.Now())
		useAndRestore = func() {
			w.expectClaims(ask(ticket))
			w.Restore(t, backup)
		}

		if restore = during; !during {
			useAndRestore()
		}
		out, err := ask(ticket)
		require.False(t, restore, "nothing was restored")
		if err == nil && w.isActive(out.Token) { // a token based on the old state must already be revoked
			t.Errorf("during the restore it gives %v", decodePayload(t, string(out.Token)))
		}

		out, err = ask(ticket)
		w.expectError("a ticket of before the restore", out, err, oauth.InvalidGrant)

		w.AdvanceClock(12 * time.Minute) // more than the allowed clock skew
		w.expectClaims(ask(svc.Token(t, "carol", w.Now())))
	}
}

// TestExternalSubjectHasNoLocalRoles checks that an external subject without a local user gets no scope
// that requires a role.
func TestExternalSubjectHasNoLocalRoles(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(*clients.Registration) {})
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.MapToUser = false })
	w.MustPropose(t, &command.PutRole{Role: &state.Role{Tenant: "default", Name: "clerk"}})
	w.MustPropose(t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "write", Roles: []string{"clerk"}}})
	out, err := w.requestJWTBearer(w.signAssertion("sub", "somebody"), "scope", "read write")
	w.expectError("a scope of a role", out, err, oauth.InvalidScope)
	assert.Equal(t, "read", w.expectClaims(w.requestJWTBearer(w.signAssertion("sub", "somebody")))["scope"])
	out, err = w.requestToken("app", exchange, "subject_token", w.signAssertion("sub", "somebody"),
		"subject_token_type", plainJWT, "scope", "write")
	w.expectError("a scope of a role, by exchange", out, err, oauth.InvalidScope)
}

// TestUsersNeedARoleToAdminister checks that users do not become administrators by logging in to a client
// that may use the admin API.
func TestUsersNeedARoleToAdminister(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("console", func(r *clients.Registration) { r.Scope = "openid read keyraft:admin" })
	has := func() any {
		t.Helper()
		out := must(w.requestToken("console", "authorization_code", "code", w.newCode("console", "read keyraft:admin"),
			"redirect_uri", "https://app.example/cb"))(t)
		return decodePayload(t, string(out.Token))["scope"]
	}
	assert.Equal(t, "read", has())
	made := w.MustPropose(t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "keyraft:admin"}})
	scope := has()
	assert.Equal(t, "read", scope, "a registered scope without roles gives %v", scope)
	w.MustPropose(t, &command.PutRole{Role: &state.Role{Tenant: "default", Name: "admin"}})
	w.putUser(func(u *state.User) { u.Roles = []string{"admin"} })
	assert.Equal(t, "read keyraft:admin", has(), "with the role admin")
	w.MustPropose(t, &command.PutRole{Role: &state.Role{Tenant: "default", Name: "admins"}})
	w.MustPropose(t, &command.PutScope{
		Scope: &state.Scope{Tenant: "default", Name: "keyraft:admin", Roles: []string{"admins"}}, Expect: made.Generation,
	})
	assert.Equal(t, "read", has(), "without the role")
	w.putUser(func(u *state.User) { u.Roles = []string{"admins"} })
	assert.Equal(t, "read keyraft:admin", has(), "with the role")
	c := w.expectClaims(w.requestToken("console", "client_credentials", "scope", "keyraft:admin"))
	assert.Equal(t, "keyraft:admin", c["scope"], "for itself")
}

// TestNoTokenIsTooLongToBeRevoked checks that the server never issues a token too long to parse, because it
// could not be revoked.
func TestNoTokenIsTooLongToBeRevoked(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	var asked []string
	w.createClient("app", func(r *clients.Registration) {
		for i := range 16 {
			r.Resources = append(r.Resources, fmt.Sprintf("https://%d.example/%s", i, strings.Repeat("x", 1900)))
			asked = append(asked, "resource", r.Resources[i])
		}
	})
	out, err := w.requestToken("app", "client_credentials", asked...)
	if err != nil {
		w.expectError("a token that nobody reads", nil, err, oauth.InvalidRequest)
	} else if c := w.FSM.View().Client("default", "app"); !w.isActive(out.Token) {
		t.Errorf("a token of %d bytes is not active, and revoking it says %v", len(out.Token), w.svc.Revoker.RevokeToken(t.Context(), w.FSM.View(), c, string(out.Token)))
	}
	out, err = w.requestToken("app", "client_credentials", asked[:8]...)
	require.NoError(t, err, "four of them")
	assert.True(t, w.isActive(out.Token), "four of them")
}

// TestKerberosLoginTimeComesFromTheKDC checks that the login time is the time of authentication at the KDC, because
// service tickets are issued without the user.
func TestKerberosLoginTimeComesFromTheKDC(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(*clients.Registration) {})
	svc := w.createRealm()
	for age, want := range map[time.Duration]time.Duration{time.Hour: time.Hour, -time.Minute: 0} {
		now := w.Now()
		c := w.expectClaims(w.requestToken("app", string(oauth.GrantKerberos), "kerberos_realm", svc.Realm,
			"kerberos_token", svc.TokenWithAuthTime(t, "carol", now, now.Add(-age)), "scope", "read"))
		if got, _ := c["auth_time"].(float64); int64(got) != now.Add(-want).Unix() {
			t.Errorf("a proof %s ago gives the auth_time %v, now %d", age, c["auth_time"], now.Unix())
		}
		w.AdvanceClock(time.Second)
	}
}

func TestATicketsRefreshTokenKeepsItsResource(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(*clients.Registration) {})
	svc := w.createRealm()
	login := must(w.requestToken("app", string(oauth.GrantKerberos), "kerberos_realm", svc.Realm,
		"kerberos_token", svc.Token(t, "carol", w.Now()), "scope", "read", "resource", orders))(t)
	out, err := w.requestToken("app", "refresh_token", "refresh_token", string(login.Refresh), "resource", api)
	w.expectError("another resource", out, err, oauth.InvalidTarget)
	claims := w.expectClaims(w.requestToken("app", "refresh_token", "refresh_token", string(login.Refresh)))
	assert.Equal(t, orders, claims["aud"])
}
