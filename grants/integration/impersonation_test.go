package integration

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

const jwtType = string(oauth.TypeJWT)

// takeAuditRows returns the rows that were proposed by themselves since the last call.
func (w *testEnv) takeAuditRows() (rows []map[string]any) {
	for _, c := range w.writes {
		if appended, ok := c.(*command.AppendAudit); ok {
			rows = append(rows, nil)
			require.NoError(w.t, json.Unmarshal(appended.GetRows()[0], &rows[len(rows)-1]))
		}
	}
	w.writes = nil
	return rows
}

func newImpersonationEnv(t *testing.T) *testEnv {
	w := newExchangeEnv(t)
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.TokenExchange, i.MapToUser = true, false })
	return w
}

func TestAPersonWhoActsForAnotherLeavesARow(t *testing.T) {
	t.Parallel()
	w := newImpersonationEnv(t)
	alice := string(w.login("front", "read", "resource", api).Token)

	token := w.expectClaims(w.requestToken("front", exchange,
		"subject_token", w.signAssertion("sub", "84211"), "subject_token_type", jwtType, "actor_token", alice, "actor_token_type", access))
	rows := w.takeAuditRows()
	require.Len(t, rows, 1)
	assert.Subset(t, rows[0], map[string]any{
		"action": "impersonate", "actor": "user alice", "actor_id": "u1", "client": "front", "kind": "subject", "target": token["sub"],
	})
	assert.Subset(t, rows[0]["after"], map[string]any{"jti": token["jti"], "scope": token["scope"], "subject_issuer": "https://idp.example"})

	w.expectClaims(w.requestExchange("front", alice, "actor_token", w.signAssertion("sub", "clerk-7"), "actor_token_type", jwtType))
	rows = w.takeAuditRows()
	require.Len(t, rows, 1, "a clerk without an account")
	assert.Subset(t, rows[0], map[string]any{"actor": "subject clerk-7", "kind": "user", "target": "alice"})
}

func TestProgramsAndOneselfLeaveNoRow(t *testing.T) {
	t.Parallel()
	w := newImpersonationEnv(t)
	alice := string(w.login("front", "read", "resource", api).Token)
	for name, actor := range map[string]string{
		"the service":      string(must(w.requestToken("front", "client_credentials"))(t).Token),
		"she herself":      alice,
		"a pod":            w.signAssertion("sub", "system:serviceaccount:shop:orders"),
		"another's client": w.signAssertion("sub", "batch", "client_id", "batch"),
	} {
		w.expectClaims(w.requestExchange("front", alice, "actor_token", actor, "actor_token_type", jwtType))
		assert.Empty(t, w.takeAuditRows(), name)
	}

	w.expectClaims(w.requestExchange("front", alice))
	assert.Empty(t, w.takeAuditRows(), "no actor")
}

func TestWithoutItsRowAPersonGetsNoTokenForAnother(t *testing.T) {
	t.Parallel()
	w := newImpersonationEnv(t)
	alice := string(w.login("front", "read", "resource", api).Token)
	actAs := func(subject string) error {
		_, err := w.requestExchange("front", alice, "actor_token", w.signAssertion("sub", subject), "actor_token_type", jwtType)
		return err
	}
	require.NoError(t, actAs("clerk-7"))
	require.NoError(t, actAs("spiffe://shop/orders"))

	w.writeErr = command.ErrUnavailable
	assert.ErrorIs(t, actAs("clerk-7"), command.ErrUnavailable)
	assert.NoError(t, actAs("spiffe://shop/orders"), "it needs no write")
}

func TestOtherServersParametersForImpersonationAreRefused(t *testing.T) {
	t.Parallel()
	w := newImpersonationEnv(t)
	own, alice := must(w.requestToken("front", "client_credentials"))(t), w.login("front", "read", "resource", api)
	for name, advice := range map[string]string{
		"requested_subject": "actor_token", "requested_issuer": "ID-JAG", "requested_token_use": "subject_token",
	} {
		for what, form := range map[string][]string{
			"an exchange":          {exchange, "subject_token", string(alice.Token), "subject_token_type", access},
			"a renewal":            {exchange, "subject_token", string(own.Token), "subject_token_type", access},
			"no subject token":     {exchange},
			"the JWT bearer grant": {string(oauth.GrantJWTBearer), "assertion", w.signAssertion()},
		} {
			_, err := w.requestToken("front", form[0], append(form[1:], name, "bob")...)
			assert.ErrorIs(t, err, oauth.InvalidRequest, "%s in %s", name, what)
			assert.ErrorContains(t, err, name+" is not supported", what)
			assert.ErrorContains(t, err, advice, what)
		}
	}

	_, err := w.requestToken("front", exchange, "subject_token", "u1", "subject_token_type", "urn:zitadel:params:oauth:token-type:user_id")
	assert.ErrorContains(t, err, "send a token of that user as subject_token")
}
