package integration

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/oauth"
)

// grantCases returns the valid uses of each grant type. Each case builds a request for the client "app" to
// send later. A missing grant type fails TestEveryGrantPassesTheWholeGate.
func grantCases() map[oauth.GrantType]map[string]grantCase {
	return map[oauth.GrantType]map[string]grantCase{
		oauth.GrantClientCredentials: {"itself": {make: func(*testEnv) []string { return []string{"scope", "read"} }}},
		oauth.GrantAuthorizationCode: {"a code": {user: true, make: func(w *testEnv) []string {
			return []string{"code", w.newCode("app", "read"), "redirect_uri", "https://app.example/cb"}
		}}},
		oauth.GrantRefreshToken: {"a refresh token": {user: true, make: func(w *testEnv) []string {
			return []string{"refresh_token", string(w.login("app", "read offline_access").Refresh)}
		}}},
		oauth.GrantDeviceCode: {
			"a device": {
				user: true, lockable: true, make: func(w *testEnv) []string { return []string{"device_code", w.approvedDeviceCode("app", "read")} },
			},
		},
		oauth.GrantCIBA: {
			"a back channel": {
				user: true, lockable: true, make: func(w *testEnv) []string {
					return []string{"auth_req_id", w.approvedCIBARequest("app", "openid read")}
				},
			},
		},
		oauth.GrantPassword: {"a password": {user: true, lockable: true, make: func(*testEnv) []string {
			return []string{"username", "alice", "password", phrase, "scope", "read"}
		}}},
		oauth.GrantKerberos: {"a ticket": {user: true, externalUser: true, make: func(w *testEnv) []string {
			svc := w.createRealm()
			return []string{"kerberos_realm", svc.Realm, "kerberos_token", svc.Token(w.t, "carol", w.Now()), "scope", "read"}
		}}},
		oauth.GrantNTLM: {"an answer": {user: true, externalUser: true, make: func(w *testEnv) []string {
			w.createRealm()
			return []string{"windows_token", "Y2Fyb2w=", "scope", "read"}
		}}},
		oauth.GrantJWTBearer: {
			"of a user": {
				user: true, issuer: true, make: func(w *testEnv) []string { return []string{"assertion", w.signAssertion(), "scope", "read"} },
			},
			"of an issuer's own name": {issuer: true, make: func(w *testEnv) []string {
				w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.MapToUser = false })
				return []string{"assertion", w.signAssertion("sub", "build-17"), "scope", "read"}
			}},
		},
		oauth.GrantSAML2Bearer: {
			"of a user": {user: true, issuer: true, make: func(w *testEnv) []string {
				w.trustSAML(func(*state.TrustedIssuer) {})
				return []string{"assertion", w.samlAssertion(), "scope", "read"}
			}},
			"of an issuer's own name": {issuer: true, make: func(w *testEnv) []string {
				w.trustSAML(func(i *state.TrustedIssuer) { i.MapToUser = false })
				return []string{"assertion", w.samlAssertion(func(g *saml.Grant) { g.Subject.Value = "build-17" }), "scope", "read"}
			}},
		},
		oauth.GrantTokenExchange: {
			"a user's token": {user: true, make: func(w *testEnv) []string {
				return []string{"subject_token", string(w.login("app", "read").Token), "subject_token_type", access}
			}},
			"a user's ID token": {user: true, make: func(w *testEnv) []string {
				return []string{"subject_token", string(w.login("app", "openid read").ID), "subject_token_type", idToken, "scope", "read"}
			}},
			"a user's opaque token": {user: true, make: func(w *testEnv) []string {
				w.createClient("opaque", func(r *clients.Registration) { r.AccessTokenFormat = "opaque" })
				w.putDefaultConsent("opaque")
				return []string{"subject_token", string(w.login("opaque", "read", "resource", api).Token), "subject_token_type", access}
			}},
			"another issuer's token": {user: true, issuer: true, make: func(w *testEnv) []string {
				return []string{"subject_token", w.signAssertion(), "subject_token_type", plainJWT, "scope", "read"}
			}},
			"a client's own token": {make: func(w *testEnv) []string {
				return []string{
					"subject_token", string(must(w.requestToken("app", "client_credentials", "scope", "read"))(w.t).Token), "subject_token_type", access,
				}
			}},
		},
	}
}

// grantCase is one valid use of a grant type.
type grantCase struct {
	user, issuer bool // authorized by a user of the tenant; asserted by a trusted issuer
	externalUser bool // the user comes from an external store, which recreates a deleted row
	lockable     bool // blocked when unauthenticated password guesses lock the user
	make         func(w *testEnv) []string
}

// condition is a state change that must make certain grants fail.
type condition struct {
	name      string
	appliesTo func(grantCase) bool
	apply     func(w *testEnv)
	want      []oauth.Code
}

func anyGrantCase(grantCase) bool   { return true }
func hasUser(x grantCase) bool      { return x.user }
func hasLocalUser(x grantCase) bool { return x.user && !x.externalUser }
func hasIssuer(x grantCase) bool    { return x.issuer }
func isLockable(x grantCase) bool   { return x.lockable }

// putDefaultConsent stores alice's consent to a client.
func (w *testEnv) putDefaultConsent(client string) {
	w.t.Helper()
	w.putConsent(client, "read", "openid", "offline_access")
}

func (w *testEnv) putConsent(client string, scopes ...string) {
	w.t.Helper()
	old, _ := w.FSM.View().Consent("default", w.userID, client)
	w.MustPropose(w.t, &command.PutConsent{
		Expect: old.GetGeneration(), Consent: &state.Consent{Tenant: "default", User: w.userID, ClientId: client, Scopes: scopes},
	})
}

// lockUser returns a function that locks alice with failed attempts of the given class.
func lockUser(class string) func(w *testEnv) {
	return func(w *testEnv) {
		for range 3 {
			w.MustPropose(w.t, &command.RecordAttempt{Tenant: "default", User: w.userID, Class: class, Limit: 3, Window: 600_000, Lock: 600_000})
		}
	}
}

func gateConditions() []condition {
	grantsLeft := func(w *testEnv, keep ...string) {
		w.updateTenant(func(t *state.Tenant) { t.Settings = &state.TenantSettings{GrantTypes: keep} })
	}
	person := []oauth.Code{oauth.InvalidGrant, oauth.InvalidRequest} // token exchange returns invalid_request

	return []condition{
		{"a suspended tenant", anyGrantCase, func(w *testEnv) { w.updateTenant(func(t *state.Tenant) { t.Disabled = true }) },
			[]oauth.Code{oauth.InvalidClient}},
		{"a disabled client", anyGrantCase, func(w *testEnv) {
			w.updateClient("app", func(c *state.Client) { c.Disabled = true })
		}, []oauth.Code{oauth.InvalidClient}},
		{"a client without the grant", anyGrantCase, func(w *testEnv) {
			w.updateClient("app", func(c *state.Client) { c.GrantTypes = []string{"none"} })
		}, []oauth.Code{oauth.UnauthorizedClient}},
		{"a tenant without the grant", anyGrantCase, func(w *testEnv) { grantsLeft(w, "none") }, []oauth.Code{oauth.UnauthorizedClient}},
		{"a disabled user", hasUser, func(w *testEnv) { w.putUser(func(u *state.User) { u.Disabled = true }) }, person},
		{"a deleted user", hasLocalUser, func(w *testEnv) {
			w.MustPropose(w.t, &command.DeleteUser{Tenant: "default", Id: w.userID, RevokeUntil: w.Now().Unix() + 7200})
		}, person},
		{"a user whose directory lets them in no more", hasLocalUser, func(w *testEnv) { w.putUser(func(u *state.User) { u.Store = "gone" }) }, person},
		{"a user who needs a second factor", hasUser, func(w *testEnv) { w.putUser(func(u *state.User) { u.SecondFactor = true }) }, person},
		{"a user whom strangers have locked", isLockable, lockUser(""), person},
		{"a consent that was taken back", hasUser, func(w *testEnv) {
			w.updateClient("app", func(c *state.Client) { c.SkipConsent = false })
			w.MustPropose(w.t, &command.DeleteConsent{Tenant: "default", User: w.userID, ClientId: "app"})
		}, person},
		{"a consent to another scope", hasUser, func(w *testEnv) {
			w.updateClient("app", func(c *state.Client) { c.SkipConsent = false })
			w.putConsent("app", "write")
		}, person},
		{"a disabled issuer", hasIssuer, func(w *testEnv) { w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.Disabled = true }) }, person},
		{"a deleted issuer", hasIssuer, func(w *testEnv) {
			w.MustPropose(w.t, &command.DeleteTrustedIssuer{Tenant: "default", Issuer: w.idp.issuer})
		}, person},
	}
}

// updateClient modifies a client's stored record directly.
func (w *testEnv) updateClient(id string, change func(*state.Client)) {
	w.t.Helper()
	old := w.FSM.View().Client("default", id)
	next := proto.CloneOf(old) // the view may share the record
	change(next)
	w.MustPropose(w.t, &command.PutClient{Client: next, Expect: old.GetGeneration()})
}

// TestEveryGrantPassesTheWholeGate checks that a valid request of every grant type is rejected after each
// condition that applies to it. New grant types must be added to
// grantCases.
func TestEveryGrantPassesTheWholeGate(t *testing.T) {
	t.Parallel()
	all := grantCases()
	for _, g := range grants.SupportedTypes() {
		assert.NotEmpty(t, all[g], "no way of using the grant %s is known to this test: add one to grantCases", g)

		for name, how := range all[g] {
			t.Run(string(g)+" by "+name, func(t *testing.T) {
				t.Parallel()
				ready := func() (*testEnv, []string) {
					w := newTestEnv(t)
					w.allowPassword()
					w.createClient("app", func(r *clients.Registration) { r.ExchangeSubjects = []string{api} })
					w.putDefaultConsent("app")
					return w, how.make(w)
				}

				w, pairs := ready()
				_, err := w.requestToken("app", string(g), pairs...)
				require.NoError(t, err, "a good request")

				for _, c := range gateConditions() {
					if !c.appliesTo(how) {
						continue
					}

					w, pairs := ready()
					c.apply(w)
					_, err := w.requestToken("app", string(g), pairs...)
					if !hasAnyCode(err, c.want) {
						t.Errorf("%s: %v, want one of %v", c.name, err, c.want)
					}
				}
			})
		}
	}
}

// TestFailedLoginsElsewhereBlockNoGrant checks that failed logins in one browser block none of the user's codes
// or tokens. Failures by unauthenticated callers block no grant started in a browser.
func TestFailedLoginsElsewhereBlockNoGrant(t *testing.T) {
	t.Parallel()
	for g, ways := range grantCases() {
		for name, how := range ways {
			if !how.user {
				continue
			}
			t.Run(string(g)+" by "+name, func(t *testing.T) {
				t.Parallel()
				w := newTestEnv(t)
				w.allowPassword()
				w.createClient("app", func(r *clients.Registration) { r.ExchangeSubjects = []string{api} })
				w.putDefaultConsent("app")
				pairs := how.make(w)
				lockUser("known:a browser")(w)
				if !how.lockable {
					lockUser("")(w)
				}
				_, err := w.requestToken("app", string(g), pairs...)
				assert.NoError(t, err, "guesses at another browser refuse it")
			})
		}
	}
}

func hasAnyCode(err error, codes []oauth.Code) bool {
	return slices.ContainsFunc(codes, func(c oauth.Code) bool { return errors.Is(err, c) })
}
