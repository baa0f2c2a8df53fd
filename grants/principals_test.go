package grants_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/sdk/verify"
	"github.com/keyraft/keyraft/tokens"
)

// TestAClientUnderTheNameOfAUser tests legacy data in which a client has a user's ID. The client's token must
// never act as the user or carry the user's claims.
func TestAClientUnderTheNameOfAUser(t *testing.T) {
	t.Parallel()
	w := newTestEnvAtLevel(t, 1, func(command.Command) {})
	w.createClient("bob-id", func(*clients.Registration) {})
	w.createClient("front", func(r *clients.Registration) {
		r.ExchangeSubjects, r.ExchangeAudiences = []string{api}, []string{orders}
		r.AccessTokenClaims = []clients.ClaimRule{{Claim: "mail", Source: "email"}}
	})
	w.MustPropose(t, &command.PutUser{
		User: &state.User{Tenant: "default", Id: "bob-id", Username: "bob", Key: "bob", Email: "bob@example.com"},
	})

	own := must(w.requestToken("bob-id", "client_credentials", "scope", "read", "audience", api))(t)
	exchanged := must(w.requestExchange("front", string(own.Token), "audience", orders))(t)
	c := decodePayload(t, string(exchanged.Token))
	assert.Equal(t, "bob-id", c["sub"])
	assert.Nil(t, c["mail"])
	for name, token := range map[string]string{"its own": string(own.Token), "the exchanged one": string(exchanged.Token)} {
		w.assertPrincipal(name, token, verify.PrincipalClient)
	}
}

// TestAWorkloadUnderTheNameOfALaterUser checks that an external subject's token does not belong to a user
// created later with the same ID.
func TestAWorkloadUnderTheNameOfALaterUser(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.MapToUser = false })
	byAssertion := must(w.requestToken("app", jwtBearer, "assertion", w.signAssertion("sub", "later"), "scope", "read", "resource", api))(t)
	byExchange := must(w.requestToken("front", exchange, "subject_token", w.signAssertion("sub", "later"),
		"subject_token_type", plainJWT, "scope", "read"))(t)
	w.MustPropose(t, &command.PutUser{User: &state.User{Tenant: "default", Id: "later", Username: "late", Key: "late"}})
	for name, token := range map[string]string{"by an assertion": string(byAssertion.Token), "by exchange": string(byExchange.Token)} {
		w.assertPrincipal(name, token, verify.PrincipalWorkload)
	}
	out, err := w.requestExchange("front", string(byAssertion.Token))
	w.expectError("the token of a workload is exchanged as that of a user", out, err, oauth.InvalidRequest)
}

// assertPrincipal checks that token is active, has the principal kind want, and belongs to no user.
func (w *testEnv) assertPrincipal(name, token string, want verify.Principal) {
	w.t.Helper()
	v := w.FSM.View()
	s, err := w.svc.Introspector.SubjectOf(v, token)
	require.NoError(w.t, err, name)
	require.NotNil(w.t, s, name)
	require.Equal(w.t, want, s.Principal, name)
	user, err := w.svc.Introspector.UserOf(v, s)
	assert.NoError(w.t, err, name)
	assert.Nil(w.t, user, "%s: the token is taken for a user's", name)
	assert.Empty(w.t, must(w.svc.Introspector.Introspect(v, &tokens.Caller{}, token))(w.t).Username, name)
}
