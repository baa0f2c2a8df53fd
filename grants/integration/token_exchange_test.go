package integration

import (
	"encoding/json"
	"errors"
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
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/teststate"
	"github.com/keyraft/keyraft/tokens"
)

// newExchangeEnv returns an environment with three clients. Alice logs in to "app". The service "front"
// receives tokens for api and may exchange them for orders. The service "back" receives tokens for orders.
func newExchangeEnv(t testing.TB) *testEnv {
	w := newTestEnv(t)
	w.createClient("app", func(*clients.Registration) {})
	w.createClient("front", func(r *clients.Registration) {
		r.ExchangeSubjects = []string{api}
		r.ExchangeAudiences = []string{orders}
	})
	w.createClient("back", func(r *clients.Registration) { r.ExchangeSubjects = []string{orders} })
	return w
}

// isActive reports whether introspection finds token active.
func (w *testEnv) isActive(token []byte) bool {
	w.t.Helper()
	a := must(w.svc.Introspector.Introspect(w.FSM.View(), &tokens.Caller{}, string(token)))(w.t)
	return a.Active
}

func actOf(claims map[string]any) string {
	raw, err := json.Marshal(claims["act"])
	if err != nil {
		return err.Error()
	}
	return string(raw)
}

// TestDelegationRecordsTheActorChain checks that the token records a chain of two services acting for a user (RFC 8693 §1.1,
// §4.1).
func TestDelegationRecordsTheActorChain(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	login := w.login("app", "read write", "resource", api)
	root := decodePayload(t, string(login.Token))

	before := len(w.writes)
	first, err := w.requestExchange("front", string(login.Token), "audience", orders, "scope", "read")
	c := w.expectClaims(first, err)
	assert.Equal(t, "u1", c["sub"])
	assert.Equal(t, orders, c["aud"])
	assert.Equal(t, "read", c["scope"])
	assert.Equal(t, "front", c["client_id"])
	assert.Equal(t, `{"sub":"front"}`, actOf(c))
	assert.Equal(t, root["jti"], c["root"])
	assert.Equal(t, root["gid"], c["gid"])
	assert.Equal(t, root["auth_time"], c["auth_time"])
	assert.Equal(t, root["acr"], c["acr"])
	assert.Equal(t, access, string(first.IssuedTokenType), "%s", first.IssuedTokenType)
	assert.Empty(t, first.Refresh)
	assert.Empty(t, first.ID)

	second, err := w.requestExchange("back", string(first.Token), "requested_token_type", plainJWT)
	c = w.expectClaims(second, err)
	assert.Equal(t, `{"act":{"sub":"front"},"sub":"back"}`, actOf(c))
	assert.Equal(t, root["jti"], c["root"])
	assert.Equal(t, orders, c["aud"])
	assert.Equal(t, plainJWT, string(second.IssuedTokenType))

	if len(w.writes) != before {
		t.Errorf("exchanges cost %d writes", len(w.writes)-before)
	}

	a := must(w.svc.Introspector.Introspect(w.FSM.View(), &tokens.Caller{}, string(second.Token)))(t)
	assert.Equal(t, `{"sub":"back","act":{"sub":"front"}}`, string(a.Act), "%s", a.Act)
	assert.Equal(t, root["jti"], a.Root)
}

// TestActorTokenSubjectBecomesTheActor checks that the actor token's subject becomes the actor.
func TestActorTokenSubjectBecomesTheActor(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	w.createClient("support", func(r *clients.Registration) { r.ExchangeSubjects = []string{api} })
	login := w.login("app", "read", "resource", api)
	own := must(w.requestToken("support", "client_credentials", "scope", "read"))(t)
	with := func(text, kind string) []string { return []string{"actor_token", text, "actor_token_type", kind} }

	c := w.expectClaims(w.requestExchange("support", string(login.Token), with(string(own.Token), access)...))
	assert.Equal(t, `{"sub":"support"}`, actOf(c))

	c = w.expectClaims(w.requestExchange("support", string(login.Token), with(w.signAssertion("exp", w.Now().Unix()+90), plainJWT)...))
	assert.Equal(t, `{"iss":"https://idp.example","sub":"alice"}`, actOf(c))
	assert.LessOrEqual(t, c["exp"].(float64), float64(w.Now().Unix()+90))

	delegated := must(w.requestExchange("front", string(login.Token)))(t)
	for name, pairs := range map[string][]string{
		"without its type":   {"actor_token", string(own.Token)},
		"a type alone":       {"actor_token_type", access},
		"of an unknown type": with(string(own.Token), "urn:x"),
		"of the wrong type":  with(string(own.Token), idToken),
		"unreadable":         with("x", access),
		"delegated itself":   with(string(delegated.Token), access),
		"another client's":   with(string(must(w.requestToken("back", "client_credentials", "scope", "read"))(t).Token), access),
		"of an untrusted issuer": with(newIDP(t, "https://evil.example").sign(t,
			map[string]any{"alg": "ES256", "kid": "k1"}, w.assertionClaims("iss", "https://evil.example")), plainJWT),
	} {
		out, err := w.requestExchange("support", string(login.Token), pairs...)
		w.expectError(name, out, err, oauth.InvalidRequest)
	}

	w.putUser(func(u *state.User) { u.Disabled = true })
	mine := must(w.requestToken("support", "client_credentials", "scope", "read"))(t)
	out, err := w.requestExchange("support", string(mine.Token), with(w.signAssertion(), plainJWT)...)
	w.expectError("an actor who is disabled", out, err, oauth.InvalidRequest)
}

// TestImpersonationNeedsRegistration checks that a client must be registered for impersonation, and that earlier actors are
// preserved.
func TestImpersonationNeedsRegistration(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	w.createClient("mask", func(r *clients.Registration) {
		r.ExchangeSubjects = []string{api, orders}
		r.ExchangeImpersonation = true
	})
	login := w.login("app", "read", "resource", api)
	c := w.expectClaims(w.requestExchange("mask", string(login.Token)))
	assert.Nil(t, c["act"])
	assert.Equal(t, "u1", c["sub"])
	assert.Equal(t, "mask", c["client_id"])
	assert.NotNil(t, c["root"])
	delegated := must(w.requestExchange("front", string(login.Token), "audience", orders))(t)
	c = w.expectClaims(w.requestExchange("mask", string(delegated.Token)))
	assert.Equal(t, `{"sub":"front"}`, actOf(c), "who acted is forgotten: %v", c)
	// A client that narrows its own token acts for nobody else.
	assert.Nil(t, w.expectClaims(w.requestExchange("app", string(login.Token), "scope", "read"))["act"])
}

// TestInvalidSubjectTokensAreRefused checks that an invalid subject token always gives invalid_request, never a token for
// the client itself.
func TestInvalidSubjectTokensAreRefused(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	login := w.login("app", "openid read offline_access", "resource", api)
	revoked := w.login("app", "read", "resource", api)
	app := w.FSM.View().Client("default", "app")
	require.NoError(t, w.svc.Revoker.RevokeToken(t.Context(), w.FSM.View(), app, string(revoked.Token)))
	w.MustPropose(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	evil := newIDP(t, "https://evil.example")
	typed := func(text, kind string) []string { return []string{"subject_token", text, "subject_token_type", kind} }
	good := string(login.Token)

	for name, pairs := range map[string][]string{
		"missing":                {},
		"empty":                  typed("", access),
		"without a type":         {"subject_token", good},
		"a type alone":           {"subject_token_type", access},
		"an unknown type":        typed(good, "urn:ietf:params:oauth:token-type:saml2"),
		"an empty type":          typed(good, ""),
		"unreadable":             typed("\x00\xff", access),
		"not ours":               typed(w.signAssertion(), access),
		"an ID token's type":     typed(good, idToken),
		"an ID token as access":  typed(string(login.ID), access),
		"an ID token as JWT":     typed(string(login.ID), plainJWT),
		"a refresh token":        typed(string(login.Refresh), access),
		"a refresh token's type": typed(string(login.Refresh), "urn:ietf:params:oauth:token-type:refresh_token"),
		"revoked":                typed(string(revoked.Token), access),
		"of an unknown issuer": typed(evil.sign(t, map[string]any{"alg": "ES256", "kid": "k1"},
			w.assertionClaims("iss", evil.issuer)), plainJWT),
		"a foreign one, no alg":    typed("eyJhbGciOiJub25lIn0.eyJpc3MiOiJodHRwczovL2lkcC5leGFtcGxlIn0.", plainJWT),
		"changed":                  typed(testproof.Tamper(good), access),
		"a line end":               typed(good+"\n", access),
		"a JWT of another service": typed(w.signAssertion("aud", "https://other.example"), plainJWT),
	} {
		out, err := w.requestToken("front", exchange, pairs...)
		w.expectError(name, out, err, oauth.InvalidRequest)
	}

	// A token that was issued to somebody else, for somebody else.
	back := must(w.requestExchange("front", good, "audience", orders))(t)
	out, err := w.requestExchange("front", string(must(w.requestExchange("back", string(back.Token)))(t).Token))
	w.expectError("a token that is none of its business", out, err, oauth.InvalidRequest)
	out, err = w.requestToken("front", exchange, typed(string(login.ID), idToken)...)
	w.expectError("an ID token of another client", out, err, oauth.InvalidRequest)

	for _, kind := range []string{idToken, "urn:ietf:params:oauth:token-type:refresh_token", "x"} {
		out, err = w.requestExchange("front", good, "requested_token_type", kind)
		w.expectError("a type that is not made: "+kind, out, err, oauth.InvalidRequest)
	}

	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.TokenExchange = false })
	out, err = w.requestToken("front", exchange, typed(w.signAssertion(), plainJWT)...)
	w.expectError("an issuer that is not trusted for it", out, err, oauth.InvalidRequest)

	w.AdvanceClock(2 * time.Hour)
	out, err = w.requestExchange("front", good)
	w.expectError("expired", out, err, oauth.InvalidRequest)
}

// TestATokenOfAnotherTenantIsNotExchanged checks tenant isolation in token exchange.
func TestATokenOfAnotherTenantIsNotExchanged(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	w.MustPropose(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	w.MustPropose(t, &command.PutSigningKey{Key: must(tokens.NewSigningKey(w.Ring, "acme", "ES256"))(t)})
	made := must(w.svc.Clients.Create(t.Context(), w.FSM.View(), "acme", &clients.Registration{ClientID: "front", Scope: "read"}))(t)
	out := new(grants.Response)
	err := w.svc.Pipeline.Token(t.Context(), w.FSM.View(), &grants.Request{
		Credentials: clients.Request{Tenant: "acme", Authorization: basicAuth("front", made.Secret())},
		GrantType:   "client_credentials", Form: form{},
	}, out)
	require.NoError(t, err)
	for _, kind := range []string{access, plainJWT} {
		got, err := w.requestToken("front", exchange, "subject_token", string(out.Token), "subject_token_type", kind)
		w.expectError("another tenant's", got, err, oauth.InvalidRequest)
	}
}

// TestExchangeNeverWidensTheSubjectToken checks that an exchange never grants more than the subject token has.
func TestExchangeNeverWidensTheSubjectToken(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	w.updateClient("app", func(c *state.Client) { c.AccessTokenLifetime, c.UserAccessTokenLifetime = 100, 100 })
	w.updateClient("front", func(c *state.Client) { c.AccessTokenLifetime, c.UserAccessTokenLifetime = 3600, 3600 })
	login := w.login("app", "openid read", "resource", api)
	root := decodePayload(t, string(login.Token))
	w.AdvanceClock(40 * time.Second)

	out, err := w.requestExchange("front", string(login.Token))
	c := w.expectClaims(out, err)
	assert.Equal(t, root["exp"], c["exp"], "a longer life")
	assert.EqualValues(t, 60, out.ExpiresIn, "a longer life")
	assert.Equal(t, "read", c["scope"], "what was not asked for is more than the token's")
	assert.Equal(t, api, c["aud"], "what was not asked for is more than the token's")
	assert.Equal(t, root["sub"], c["sub"], "what was not asked for is more than the token's")

	for name, tt := range map[string]struct {
		pairs []string
		want  oauth.Code
	}{
		"more scope":         {[]string{"scope", "read write"}, oauth.InvalidScope},
		"userinfo":           {[]string{"scope", "openid"}, oauth.InvalidScope},
		"a refresh token":    {[]string{"scope", "read offline_access"}, oauth.InvalidScope},
		"an audience":        {[]string{"audience", "https://evil.example"}, oauth.InvalidTarget},
		"an audience beside": {[]string{"audience", api, "audience", "https://evil.example"}, oauth.InvalidTarget},
		"a resource":         {[]string{"resource", "https://evil.example"}, oauth.InvalidTarget},
	} {
		out, err := w.requestExchange("front", string(login.Token), tt.pairs...)
		w.expectError(name, out, err, tt.want)
	}

	// An audience that is the client's resource, but not one to exchange for.
	out, err = w.requestExchange("app", string(login.Token), "audience", orders)
	w.expectError("another audience", out, err, oauth.InvalidTarget)

	// A token with a wider scope also has the included scope, but not the reverse.
	w.MustPropose(t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "read"}})
	w.MustPropose(t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "write", Includes: []string{"read"}}})
	c = w.expectClaims(w.requestExchange("front", string(w.login("app", "write", "resource", api).Token), "scope", "read"))
	assert.Equal(t, "read", c["scope"])
	out, err = w.requestExchange("front", string(w.login("app", "read", "resource", api).Token), "scope", "write")
	w.expectError("a scope that includes it", out, err, oauth.InvalidScope)
}

func TestExchangeKeepsATokenLimitedToOneAPI(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	limit := match.OnlyAt("shop")
	w.updateClient("app", func(c *state.Client) { c.Resources = append(c.Resources, limit) })
	login := w.login("app", "read", "resource", api, "resource", limit)

	for _, pairs := range [][]string{nil, {"audience", api}} {
		c := w.expectClaims(w.requestExchange("front", string(login.Token), pairs...))
		assert.ElementsMatch(t, []string{api, limit}, c["aud"], pairs)
	}
}

// TestExchangesWithoutActorAreLimited checks the limit of derived_from.
func TestExchangesWithoutActorAreLimited(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(r *clients.Registration) { r.ExchangeAudiences = []string{api} })
	out, err := w.requestToken("app", "client_credentials", "scope", "read")
	require.NoError(t, err)
	count := 0
	for ; count < 70; count++ {
		if out, err = w.requestExchange("app", string(out.Token), "audience", api); err != nil {
			w.expectError("a long chain", out, err, oauth.InvalidRequest)
			break
		}
	}
	assert.Equal(t, 61, count) // the signing key, the secret, the audience and the scope take one entry each
}

// TestActorChainDepthIsLimited checks that the depth of the act claim is limited.
func TestActorChainDepthIsLimited(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	w.createClient("odd", func(r *clients.Registration) { r.ExchangeSubjects = []string{api} })
	token := string(w.login("app", "read", "resource", api).Token)

	links := 0
	for ; links < 20; links++ {
		out, err := w.requestExchange([]string{"front", "odd"}[links%2], token)
		if err != nil {
			w.expectError("the end of the chain", out, err, oauth.InvalidRequest)
			break
		}
		token = string(out.Token)
	}
	assert.Equal(t, 8, links)

	w.expectClaims(w.requestToken("front", exchange,
		"subject_token", w.signAssertion("act", json.RawMessage("null")), "subject_token_type", plainJWT))

	nested := strings.Repeat(`{"sub":"x","act":`, 1000) + `{}` + strings.Repeat("}", 1000)
	for name, act := range map[string]any{
		"deep": json.RawMessage(nested), "a text": "x", "a list": []string{}, "nobody": map[string]any{},
		"a number": map[string]any{"sub": 7},
	} {
		out, err := w.requestToken("front", exchange, "subject_token", w.signAssertion("act", act), "subject_token_type", plainJWT)
		w.expectError("an act claim that is "+name, out, err, oauth.InvalidRequest)
	}

	c := w.expectClaims(w.requestToken("front", exchange, "subject_token",
		w.signAssertion("act", map[string]any{"sub": "robot", "email": "x"}), "subject_token_type", plainJWT))
	assert.Equal(t, `{"act":{"iss":"https://idp.example","sub":"robot"},"sub":"front"}`, actOf(c))
}

// TestMayActClaimIsEnforced checks that the may_act claim is enforced (RFC 8693 §4.4).
func TestMayActClaimIsEnforced(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	ask := func(may any, pairs ...string) (*grants.Response, error) {
		return w.requestToken("front", exchange,
			append([]string{"subject_token", w.signAssertion("may_act", may), "subject_token_type", plainJWT}, pairs...)...)
	}
	w.expectClaims(ask(map[string]string{"sub": "front"}))
	w.expectClaims(ask(json.RawMessage("null")))
	w.expectClaims(ask(map[string]string{"sub": "front", "iss": "https://sts.example", "client_id": "front"}))
	for name, may := range map[string]any{
		"someone else":          map[string]string{"sub": "back"},
		"another issuer's":      map[string]string{"sub": "front", "iss": "https://idp.example"},
		"what can't be checked": map[string]string{"sub": "front", "email": "front@example.com"},
		"nobody":                map[string]string{}, "a text": "front", "a list": []string{"front"},
		"a number": map[string]any{"sub": 1},
	} {
		out, err := ask(may)
		w.expectError("may_act names "+name, out, err, oauth.InvalidRequest)
	}
	own := must(w.requestToken("front", "client_credentials", "scope", "read"))(t)
	w.expectClaims(ask(map[string]string{"sub": "front"}, "actor_token", string(own.Token), "actor_token_type", access))

	// The same name at another issuer is somebody else.
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.MapToUser = false })
	other := newIDP(t, "https://other.example")
	w.MustPropose(t, &command.PutTrustedIssuer{
		Issuer: &state.TrustedIssuer{Tenant: "default", Issuer: other.issuer, Kind: "jwt", Jwks: other.jwks(), TokenExchange: true},
	})
	robot := []string{"actor_token_type", plainJWT, "actor_token", w.signAssertion("sub", "robot")}
	w.expectClaims(ask(map[string]string{"sub": "robot"}, robot...))
	robot[3] = other.sign(t, map[string]any{"alg": "ES256", "kid": other.kid}, w.assertionClaims("sub", "robot", "iss", other.issuer))
	w.expectClaims(ask(map[string]string{"sub": "robot", "iss": other.issuer}, robot...))
	out, err := ask(map[string]string{"sub": "robot"}, robot...)
	w.expectError("may_act names its issuer's robot, and another issuer's comes", out, err, oauth.InvalidRequest)

	w.updateClient("front", func(c *state.Client) { c.ExchangeImpersonation = true })
	out, err = ask(map[string]string{"sub": "back"})
	w.expectError("an impersonator whom may_act does not name", out, err, oauth.InvalidRequest)
}

// TestRevokingRootTokenRevokesExchangedTokens checks that exchanged tokens are revoked with their root token, whether by
// the client, by an operator, or with the whole grant.
func TestRevokingRootTokenRevokesExchangedTokens(t *testing.T) {
	t.Parallel()
	for name, revoke := range map[string]func(w *testEnv, root *grants.Response, claims map[string]any) error{
		"the client revokes it": func(w *testEnv, root *grants.Response, _ map[string]any) error {
			app := w.FSM.View().Client("default", "app")
			return w.svc.Revoker.RevokeToken(w.t.Context(), w.FSM.View(), app, string(root.Token))
		},
		"an operator revokes the token": func(w *testEnv, root *grants.Response, _ map[string]any) error {
			_, err := w.svc.Revoker.RevokeTarget(w.t.Context(), w.FSM.View(), "default", &tokens.Target{Token: string(root.Token)})
			return err
		},
		"an operator revokes the root": func(w *testEnv, _ *grants.Response, claims map[string]any) error {
			_, err := w.svc.Revoker.RevokeTarget(w.t.Context(), w.FSM.View(), "default", &tokens.Target{Root: claims["jti"].(string)})
			return err
		},
		"the grant ends": func(w *testEnv, _ *grants.Response, claims map[string]any) error {
			r, err := w.Propose(w.t.Context(), &command.EndGrant{Tenant: "default", ClientId: "app", Grant: claims["gid"].(string)})
			return errors.Join(err, r.Err())
		},
		"an operator revokes the client's": func(w *testEnv, _ *grants.Response, _ map[string]any) error {
			_, err := w.svc.Revoker.RevokeTarget(w.t.Context(), w.FSM.View(), "default", &tokens.Target{ClientID: "app"})
			return err
		},
		"the client is disabled": func(w *testEnv, _ *grants.Response, _ map[string]any) error {
			w.updateClient("app", func(c *state.Client) { c.Disabled = true })
			return nil
		},
		"the user is disabled": func(w *testEnv, _ *grants.Response, _ map[string]any) error {
			w.putUser(func(u *state.User) { u.Disabled = true })
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newExchangeEnv(t)
			w.updateClient("back", func(c *state.Client) { c.AccessTokenFormat = "opaque" })
			root := w.login("app", "read", "resource", api)
			other := w.login("app", "read", "resource", api)
			kept := must(w.requestToken("app", "client_credentials", "scope", "read"))(t)

			first := must(w.requestExchange("front", string(root.Token), "audience", orders))(t)
			second := must(w.requestExchange("back", string(first.Token)))(t)
			for _, token := range [][]byte{root.Token, first.Token, second.Token} {
				require.True(t, w.isActive(token), "a token is not active yet")
			}

			require.NoError(t, revoke(w, root, decodePayload(t, string(root.Token))))
			for i, token := range [][]byte{root.Token, first.Token, second.Token} {
				assert.False(t, w.isActive(token), "token %d of the tree is still active", i)
			}

			out, err := w.requestExchange("front", string(root.Token))
			w.expectError("the root", out, err, oauth.InvalidRequest)
			out, err = w.requestExchange("back", string(first.Token))
			w.expectError("its child", out, err, oauth.InvalidRequest)

			all := strings.Contains(name, "disabled") || strings.HasSuffix(name, "client's") // that is revoked
			if !all {
				assert.True(t, w.isActive(other.Token), "a token of another tree was revoked too")
			}
			if !all || name == "the user is disabled" {
				assert.True(t, w.isActive(kept.Token), "an unrelated token was revoked too")
			}
		})
	}
}

// TestBoundTokensStayBound checks that exchanging a bound token requires its proof and gives a bound token.
func TestBoundTokensStayBound(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	key, other := testproof.New(t), testproof.New(t)
	w.useDPoPKey(key)
	login := w.login("app", "read", "resource", api)
	w.useDPoPKey(nil)
	for name, holds := range map[string]*testproof.Key{"no key": nil, "another key": other} {
		w.useDPoPKey(holds)
		out, err := w.requestExchange("front", string(login.Token))
		w.expectError("laundered with "+name, out, err, oauth.InvalidRequest)
	}
	w.useDPoPKey(key)
	out, err := w.requestExchange("front", string(login.Token))
	c := w.expectClaims(out, err)
	cnf, _ := c["cnf"].(map[string]any)
	assert.Equal(t, key.Thumbprint, cnf["jkt"])
	assert.True(t, out.DPoP, "the token type is not DPoP")
	w.useDPoPKey(nil)
	plain := w.login("app", "read", "resource", api)
	w.useDPoPKey(other) // the client may bind what was a bearer token
	assert.NotNil(t, w.expectClaims(w.requestExchange("front", string(plain.Token)))["cnf"])
	w.useDPoPKey(nil)
	tls := w.signAssertion("cnf", map[string]string{"x5t#S256": "x"})
	out, err = w.requestToken("front", exchange, "subject_token", tls, "subject_token_type", plainJWT)
	w.expectError("a certificate's token without it", out, err, oauth.InvalidRequest)
}

// TestExchangeOfAnIDToken checks that a client can exchange its own ID token while the user and session are
// valid.
func TestExchangeOfAnIDToken(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	login := w.login("app", "openid read", "resource", api)
	ask := func(pairs ...string) (*grants.Response, error) {
		return w.requestToken("app", exchange, append([]string{"subject_token", string(login.ID), "subject_token_type", idToken}, pairs...)...)
	}
	c := w.expectClaims(ask("scope", "read"))
	assert.Equal(t, "u1", c["sub"])
	assert.Nil(t, c["act"])
	assert.Equal(t, "[pwd]", fmt.Sprint(c["amr"]))
	out, err := ask("scope", "read", "audience", orders)
	w.expectError("an audience that it may not exchange for", out, err, oauth.InvalidTarget)
	// Ending all of the user's logins invalidates earlier ID tokens.
	w.AdvanceClock(time.Second)
	u := must(teststate.Required(w.FSM.View().User("default", "u1")))(t)
	w.MustPropose(t, &command.PutUser{User: u, Expect: u.GetGeneration(), EndLogins: true, RevokeUntil: w.Now().Unix() + 7200})
	out, err = ask("scope", "read")
	w.expectError("an ID token from before all logins ended", out, err, oauth.InvalidRequest)
	w.AdvanceClock(time.Second)
	login = w.login("app", "openid read", "resource", api)
	w.expectClaims(ask("scope", "read"))
}

// TestExchangeOfAnIDTokenOfASession checks that the session must be valid, and that the only write adds the
// client to the session.
func TestExchangeOfAnIDTokenOfASession(t *testing.T) {
	t.Parallel()
	t.Run("with sid", func(t *testing.T) { checkExchangeOfASession(t, false) })
	t.Run("without sid", func(t *testing.T) { checkExchangeOfASession(t, true) })
}

func checkExchangeOfASession(t *testing.T, omitSID bool) {
	t.Helper()
	w := newExchangeEnv(t)
	w.updateClient("app", func(c *state.Client) { c.IdTokenOmitSid = omitSID })
	u := must(teststate.Required(w.FSM.View().User("default", "u1")))(t)
	w.MustPropose(t, &command.PutSession{UserGeneration: u.GetGeneration(), Session: &state.Session{
		Tenant: "default", Id: "s1", User: "u1", Secret: make([]byte, 32), AuthTime: w.Now().Unix(),
		Amr: []string{"pwd"}, Acr: grants.ACRPassword, ExpiresAt: w.Now().Unix() + 7200,
	}})

	v := w.FSM.View()
	app := v.Client("default", "app")
	code := must(grants.SealCode(w.svc.Sealer, v, &state.AuthorizationCode{
		Id: "c1", ExpiresAt: w.Now().Unix() + 60, ClientCreatedAt: app.GetCreatedAt(), Epoch: v.Epoch(),
		Authorization: &state.Authorization{
			Tenant: "default", ClientId: "app", User: "u1", Subject: "u1", Session: "s1", Scope: "openid read",
			Grant: tokens.NewGrantID(), AuthTime: w.Now().Unix(), Amr: []string{"pwd"},
		},
	}))(t)
	login := must(w.requestToken("app", "authorization_code", "code", code))(t)
	id := must(verify.Parse(string(login.ID)))(t)
	assert.NotEqual(t, omitSID, strings.Contains(id.Claims.Raw, `"sid"`), "the ID token is %s", id.Claims.Raw)

	ask := func() (*grants.Response, error) {
		return w.requestToken("app", exchange, "subject_token", string(login.ID), "subject_token_type", idToken, "scope", "read")
	}

	before := len(w.writes)
	w.expectClaims(ask())
	assert.Equal(t, 1, len(w.writes)-before)

	w.MustPropose(t, &command.EndSession{Tenant: "default", Id: "s1"})
	out, err := ask()
	w.expectError("an ID token of a session that has ended", out, err, oauth.InvalidRequest)
}

// TestExchangeOfAForeignToken checks that an external token can be exchanged repeatedly while valid, within
// its issuer's limits.
func TestExchangeOfAForeignToken(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	w.putTrustedIssuer(func(i *state.TrustedIssuer) {
		i.MapToUser = false
		i.ClaimMapping = []*state.ClaimMapping{{Remote: "ref", Local: "ref"}}
	})
	text := w.idp.sign(t, map[string]any{"alg": "ES256", "kid": "k1", "typ": "at+jwt"},
		w.assertionClaims("sub", "build-17", "scope", "read other", "ref", "main"))
	for range 2 {
		c := w.expectClaims(w.requestToken("front", exchange, "subject_token", text, "subject_token_type", plainJWT, "audience", orders))
		assert.Equal(t, "build-17", c["sub"])
		assert.Equal(t, "read", c["scope"])
		assert.Equal(t, "main", c["ref"])
		assert.Equal(t, `{"sub":"front"}`, actOf(c))
		assert.Nil(t, c["root"])
	}
	w.expectClaims(w.requestToken("front", exchange, "subject_token", text, "subject_token_type", access, "audience", orders))
	out, err := w.requestToken("front", exchange, "subject_token", text, "subject_token_type", idToken)
	w.expectError("an access token as an ID token", out, err, oauth.InvalidRequest)
	out, err = w.requestToken("front", exchange, "subject_token", text, "subject_token_type", plainJWT, "scope", "write")
	w.expectError("more than the foreign token's scope", out, err, oauth.InvalidScope)
	_, err = w.requestToken("app", jwtBearer, "assertion", text)
	w.expectError("an access token as an assertion", nil, err, oauth.InvalidGrant)
}

// TestTheTreeOfAClientsOwnToken checks that a client's token can be exchanged like a user's, until the client
// is disabled.
func TestTheTreeOfAClientsOwnToken(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	own := must(w.requestToken("app", "client_credentials", "scope", "read", "audience", api))(t)
	first := must(w.requestExchange("front", string(own.Token), "audience", orders))(t)
	second, err := w.requestExchange("back", string(first.Token))
	c := w.expectClaims(second, err)
	assert.Equal(t, "app", c["sub"])
	assert.Equal(t, `{"act":{"sub":"front"},"sub":"back"}`, actOf(c))
	assert.Equal(t, decodePayload(t, string(own.Token))["jti"], c["root"])
	w.updateClient("app", func(c *state.Client) { c.Disabled = true })
	out, err := w.requestExchange("back", string(first.Token))
	w.expectError("of a client that is disabled", out, err, oauth.InvalidRequest)
}

// TestExchangePreservesPairwiseSubject checks that an exchange preserves a pairwise subject, which still identifies the same
// user.
func TestExchangePreservesPairwiseSubject(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	w.createClient("pair", func(r *clients.Registration) { r.SubjectType = "pairwise" })
	w.allowPassword()
	login := must(w.requestToken("pair", "password", "username", "alice", "password", phrase, "scope", "read", "resource", api))(t)
	sub := decodePayload(t, string(login.Token))["sub"]
	require.NotEqual(t, "u1", sub, "the subject is public")
	assert.Equal(t, sub, w.expectClaims(w.requestExchange("front", string(login.Token)))["sub"])
	w.putUser(func(u *state.User) { u.SecondFactor = true })
	out, err := w.requestExchange("front", string(login.Token))
	w.expectError("a second factor that was skipped", out, err, oauth.InvalidGrant)
}

// TestAnExchangeKeepsTheLimitsOfDetails checks that no exchange drops or widens authorization details (RFC 9396).
func TestAnExchangeKeepsTheLimitsOfDetails(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	w.updateTenant(func(t *state.Tenant) { t.Settings = &state.TenantSettings{DetailsTypes: []string{"pay"}} })
	for _, id := range []string{"app", "front"} {
		w.updateClient(id, func(c *state.Client) { c.DetailsTypes = []string{"pay"} })
	}

	const pay = `[{"type":"pay","max":5}]`
	own := must(w.requestToken("app", "client_credentials", "scope", "read", "audience", api, "authorization_details", pay))(t)
	c := w.expectClaims(w.requestExchange("app", string(own.Token)))
	assert.NotNil(t, c["authorization_details"], "its own details are gone")

	details := c["authorization_details"]
	outside, err := w.requestToken("app", exchange, "subject_token", w.signAssertion("authorization_details", details),
		"subject_token_type", "urn:ietf:params:oauth:token-type:jwt")
	assert.Equal(t, details, w.expectClaims(w.requestExchange("front", string(own.Token)))["authorization_details"])
	assert.Equal(t, details, w.expectClaims(outside, err)["authorization_details"])

	for _, client := range []string{"front", "app"} {
		out, err := w.requestExchange(client, string(own.Token), "authorization_details", `[{"type":"pay","max":6}]`)
		w.expectError("details of "+client, out, err, oauth.InvalidAuthorizationDetails)
	}

	empty := w.signAssertion("authorization_details", []any{})
	w.expectClaims(w.requestToken("app", exchange, "subject_token", empty, "subject_token_type", "urn:ietf:params:oauth:token-type:jwt"))

	w.updateClient("front", func(c *state.Client) { c.DetailsTypes = nil })
	out, err := w.requestExchange("front", string(own.Token))
	w.expectError("a client that lacks the type", out, err, oauth.InvalidGrant)

	_, err = w.requestToken("app", jwtBearer, "assertion", w.signAssertion(), "authorization_details", pay)
	w.expectError("details that nobody has seen", nil, err, oauth.InvalidAuthorizationDetails)
}

// TestExchangeNeedsOperatorPermission checks that a client can exchange tokens only if an operator allows it.
func TestExchangeNeedsOperatorPermission(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	w.createClient("plain", func(r *clients.Registration) { r.GrantTypes = []string{"client_credentials"} })
	own := must(w.requestToken("plain", "client_credentials", "scope", "read"))(t)
	out, err := w.requestExchange("plain", string(own.Token), "audience", api)
	w.expectError("a client that is not registered for it", out, err, oauth.UnauthorizedClient)
	for field, r := range map[string]*clients.Registration{
		"token_exchange_subjects":      {ClientID: "x", AuthMethod: "none", GrantTypes: []string{exchange}, ExchangeSubjects: []string{api}},
		"token_exchange_audiences":     {ClientID: "x", GrantTypes: []string{exchange}, ExchangeAudiences: []string{api}},
		"token_exchange_impersonation": {ClientID: "x", ExchangeImpersonation: true},
	} {
		var refusal *validation.FieldError
		_, err := w.svc.Clients.Create(t.Context(), w.FSM.View(), "default", r)
		require.ErrorAs(t, err, &refusal, field)
		assert.Equal(t, field, refusal.Field, field)
	}
	w.updateClient("plain", func(c *state.Client) { c.AuthMethod, c.GrantTypes = "none", []string{exchange} })
	_, err = w.requestExchange("plain", string(own.Token))
	assert.Error(t, err, "a public client exchanged a token")
}

// TestExchangeAtAKeyManager checks that a key manager's tokens can be exchanged only if it allows exchange,
// it is enabled, and they are addressed to its alias.
func TestExchangeAtAKeyManager(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	const keys = "https://partner.example/jwks"
	partner := newIDP(t, "https://partner.example")
	w.fetched = func(url string) ([]byte, error) {
		if url != keys {
			return nil, errors.New("nothing there")
		}
		return partner.jwks(), nil
	}

	put := func(change func(*state.KeyManager)) {
		t.Helper()
		old := w.FSM.View().KeyManager("default", "partner")
		m := &state.KeyManager{
			Tenant: "default", Name: "partner", Type: "oidc", Issuer: partner.issuer, TokenType: "exchanged", Alias: "https://partner.example/api",
			CertificatesKind: "jwks", Certificates: keys, ClaimMappings: []*state.ClaimMapping{{Remote: "dept", Local: "department"}},
		}
		change(m)
		w.MustPropose(t, &command.PutKeyManager{KeyManager: m, Expect: old.GetGeneration()})
	}
	ask := func(audience string) (*grants.Response, error) {
		text := partner.sign(t, map[string]any{"alg": "ES256", "kid": "k1", "typ": "at+jwt"},
			w.assertionClaims("iss", partner.issuer, "sub", "build-17", "azp", "ci", "aud", audience, "scope", "read", "dept", "sales"))
		return w.requestToken("front", exchange, "subject_token", text, "subject_token_type", plainJWT, "audience", orders)
	}

	put(func(*state.KeyManager) {})
	c := w.expectClaims(ask("https://partner.example/api"))
	assert.Equal(t, "build-17", c["sub"])
	assert.Equal(t, "read", c["scope"])
	assert.Equal(t, "sales", c["department"])

	out, err := ask("https://partner.example/other")
	w.expectError("another audience", out, err, oauth.InvalidRequest)

	for name, change := range map[string]func(*state.KeyManager){
		"used at APIs alone": func(m *state.KeyManager) { m.TokenType = "direct" },
		"disabled":           func(m *state.KeyManager) { m.Disabled = true },
	} {
		put(change)
		out, err = ask("https://partner.example/api")
		w.expectError(name, out, err, oauth.InvalidRequest)
	}

	put(func(m *state.KeyManager) { m.TokenType = "both" })
	w.expectClaims(ask("https://partner.example/api"))

	text := partner.sign(t, map[string]any{"alg": "ES256", "kid": "k1"}, w.assertionClaims("iss", partner.issuer))
	_, err = w.requestToken("app", jwtBearer, "assertion", text)
	w.expectError("as an assertion", nil, err, oauth.InvalidGrant)
}
