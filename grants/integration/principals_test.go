package integration

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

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
