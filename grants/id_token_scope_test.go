package grants_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// TestAnIDTokenGivesNoMoreThanItsLogin checks that exchanging an ID token gives no scope beyond its login's,
// even if the client skips consent or the token lists no scopes.
func TestAnIDTokenGivesNoMoreThanItsLogin(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	w.MustPropose(t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "read"}})
	w.MustPropose(t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "write", Includes: []string{"read"}}})
	ask := func(token []byte, pairs ...string) (*grants.Response, error) {
		return w.requestToken("app", exchange, append([]string{"subject_token", string(token), "subject_token_type", idToken}, pairs...)...)
	}
	granted := w.login("app", "openid read offline_access")
	for name, id := range map[string][]byte{
		"the login's":   granted.ID,
		"the refresh's": must(w.requestToken("app", "refresh_token", "refresh_token", string(granted.Refresh)))(t).ID,
		"a narrowed refresh's": must(w.requestToken("app", "refresh_token", "refresh_token",
			string(w.login("app", "openid read write offline_access").Refresh), "scope", "openid read"))(t).ID,
	} {
		assert.Equal(t, "read", w.expectClaims(ask(id))["scope"], name)
		out, err := ask(id, "scope", "read write")
		w.expectError("more than "+name, out, err, oauth.InvalidScope)
	}
	c := w.expectClaims(ask(w.login("app", "openid write").ID, "scope", "read"))
	assert.Equal(t, "read", c["scope"], "what the granted scope includes")
	u := must(w.FSM.View().User("default", "u1"))(t)
	for name, extra := range map[string][]tokens.Claim{
		"that does not tell":          nil,
		"of a user who says it":       {{Name: "Login_Scope", JSON: []byte(`"read write"`)}},
		"with an access token's word": {{Name: "scope", JSON: []byte(`"read write"`)}},
	} {
		id := must(w.svc.Minter.AppendIDToken(t.Context(), nil, w.FSM.View(), &tokens.IDClaims{
			Tenant: "default", Subject: u.GetId(), ClientID: "app", IssuedAt: w.Now().Unix(),
			Expires: w.Now().Unix() + 60, Alg: "ES256", Extra: extra,
			ID: must(tokens.SealLogin(w.svc.Sealer, w.FSM.View(), "default", tokens.NewGrantID(), "", ""))(t),
		}))(t)
		assert.Nil(t, w.expectClaims(ask(id))["scope"], name)
		out, err := ask(id, "scope", "read")
		w.expectError("one "+name, out, err, oauth.InvalidScope)
	}
	assert.False(t, w.isActive(granted.ID), "an ID token is active as an access token")
}

func TestAnIDTokenPassesNoScopeOnThatDetailsHaveLimited(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	w.updateTenant(func(t *state.Tenant) { t.Settings = &state.TenantSettings{DetailsTypes: []string{"pay"}} })
	w.updateClient("app", func(c *state.Client) { c.DetailsTypes = []string{"pay"} })
	v, a := w.FSM.View(), w.newAuthorization("app", "openid read")
	a.Details = []byte(`[{"type":"pay","max":5}]`)
	c, _ := v.Client("default", "app")
	code := must(grants.SealCode(w.svc.Sealer, v, &state.AuthorizationCode{
		Id: a.GetGrant(), ExpiresAt: w.Now().Unix() + 60, ClientCreatedAt: c.GetCreatedAt(), Epoch: v.Epoch(), Authorization: a,
	}))(t)
	login := must(w.requestToken("app", "authorization_code", "code", code))(t)
	assert.Nil(t, w.expectClaims(w.requestToken("app", exchange, "subject_token", string(login.ID), "subject_token_type", idToken))["scope"])
}

// TestIDTokenNeedsItsOwnSealedLogin checks that an ID token is not exchanged if its jti was not sealed for
// the tenant.
func TestIDTokenNeedsItsOwnSealedLogin(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	v := w.FSM.View()
	exchangeWith := func(jti string) (*grants.Response, error) {
		id := must(w.svc.Minter.AppendIDToken(t.Context(), nil, v, &tokens.IDClaims{
			Tenant: "default", Subject: "u1", ClientID: "app", IssuedAt: w.Now().Unix(), Expires: w.Now().Unix() + 60, Alg: "ES256", ID: jti,
		}))(t)
		return w.requestToken("app", exchange, "subject_token", string(id), "subject_token_type", idToken)
	}
	c := w.expectClaims(exchangeWith(must(tokens.SealLogin(w.svc.Sealer, v, "default", tokens.NewGrantID(), "read", ""))(t)))
	assert.Equal(t, "read", c["scope"])
	for _, jti := range []string{"", "plain", must(tokens.SealLogin(w.svc.Sealer, v, "other", tokens.NewGrantID(), "read", ""))(t)} {
		_, err := exchangeWith(jti)
		assert.Error(t, err, "an ID token with the jti %q was exchanged", jti)
	}
}
