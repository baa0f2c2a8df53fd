package integration

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// requireRoleForRead restricts the scope "read" to the role clerk.
func (w *testEnv) requireRoleForRead() {
	w.t.Helper()
	w.MustPropose(w.t, &command.PutRole{Role: &state.Role{Tenant: "default", Name: "clerk"}})
	w.MustPropose(w.t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "read", Roles: []string{"clerk"}}})
}

// grantsReadScope reports whether a grant currently gives the scope "read". Any error other than
// invalid_scope, or the refusal of an ended subject token, fails the test.
func (w *testEnv) grantsReadScope(grant string, pairs []string) bool {
	w.t.Helper()
	out, err := w.requestToken("app", grant, pairs...)
	if errors.Is(err, oauth.InvalidScope) || grant == exchange && errors.Is(err, oauth.InvalidRequest) {
		return false
	}
	require.NoError(w.t, err)
	return slices.Contains(strings.Fields(out.Scope), "read")
}

// TestAScopeThatGetsRolesLater checks that once a scope requires a role, new tokens contain it only if the
// user has that role. This includes tokens from older codes, refresh tokens and exchanged tokens.
func TestAScopeThatGetsRolesLater(t *testing.T) {
	t.Parallel()
	for g, ways := range grantCases() {
		for name, how := range ways {
			if !how.user && !how.issuer { // the client acts for itself
				continue
			}
			t.Run(string(g)+" by "+name, func(t *testing.T) {
				t.Parallel()
				for _, role := range []bool{false, true} {
					w := newTestEnv(t)
					w.allowPassword()
					w.createClient("app", func(r *clients.Registration) { r.ExchangeSubjects = []string{api} })
					w.putDefaultConsent("app")
					pairs := how.make(w)
					w.requireRoleForRead()
					if role && how.user {
						w.putUser(func(u *state.User) { u.Roles = []string{"clerk"} })
					}
					hasEnded := name == "a user's token" || name == "a user's opaque token" // with the scope that it had
					assert.Equal(t, role && how.user && !hasEnded, w.grantsReadScope(string(g), pairs), "has the role: %v", role)
				}
			})
		}
	}
}

// TestAClientsOwnScopeThatGetsRolesLater checks that a client created by an administrator keeps its
// registered scopes. A developer's client gets the scope only while the application's owner has the role.
func TestAClientsOwnScopeThatGetsRolesLater(t *testing.T) {
	t.Parallel()
	itself := []string{"scope", "read"}
	for name, tt := range map[string]struct {
		owner       string
		application bool
		role, want  bool
	}{
		"of an administrator":               {want: true},
		"of an administrators' application": {application: true, want: true},
		"of a user's, without the role":     {application: true, owner: "u1"},
		"of a user's, with the role":        {application: true, owner: "u1", role: true, want: true},
		"of a program's":                    {application: true, owner: "client robot"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			w.createClient("app", func(r *clients.Registration) { r.Application = "shop" })
			w.createClient("robot", func(*clients.Registration) {})
			if tt.application {
				w.MustPropose(t, &command.PutApplication{Application: &state.Application{Tenant: "default", Id: "shop", Name: "Shop", Owner: tt.owner}})
			}

			require.True(t, w.grantsReadScope("client_credentials", itself), "a scope without roles is not given")
			before := string(must(w.requestToken("app", "client_credentials", "scope", "read write"))(t).Token)

			if tt.role {
				w.putUser(func(u *state.User) { u.Roles = []string{"clerk"} })
			}
			w.requireRoleForRead()

			if got := w.grantsReadScope("client_credentials", itself); got != tt.want {
				t.Errorf("it gets the scope: %v, want %v", got, tt.want)
			}
			out := must(w.requestToken("app", "client_credentials"))(t)
			assert.Equal(t, tt.want, strings.Contains(out.Scope, "read"), "what it gets without asking: %q", out.Scope)
			assert.Contains(t, out.Scope, "write", "what it gets without asking")
			if got := w.grantsReadScope(exchange, []string{"subject_token", before, "subject_token_type", access}); got != tt.want {
				t.Errorf("a token of before gives it by exchange: %v, want %v", got, tt.want)
			}
		})
	}
}
