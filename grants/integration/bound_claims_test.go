package integration

import (
	"testing"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/oauth"
)

// TestBoundClaimsAreEnforcedEverywhere checks that bound claims are enforced wherever a trusted issuer's token is accepted.
func TestBoundClaimsAreEnforcedEverywhere(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	w.putTrustedIssuer(func(i *state.TrustedIssuer) {
		i.BoundClaims = []*state.BoundClaim{{Name: "/job/team", Patterns: []string{"acme/*"}}, {Name: "protected", Patterns: []string{"true"}}}
	})

	good := []any{"job", map[string]any{"team": "acme/web"}, "protected", true}
	stranger := []any{"job", map[string]any{"team": "acme-evil/web"}, "protected", true}
	half := []any{"job", map[string]any{"team": "acme/web"}}
	login := w.login("app", "read", "resource", api)
	actor := func(pairs ...any) []string {
		return []string{"actor_token", w.signAssertion(pairs...), "actor_token_type", plainJWT}
	}
	foreign := func(pairs ...any) []string {
		return []string{"subject_token", w.signAssertion(pairs...), "subject_token_type", plainJWT}
	}

	w.expectClaims(w.requestJWTBearer(w.signAssertion(good...)))
	w.expectClaims(w.requestToken("front", exchange, foreign(good...)...))
	w.expectClaims(w.requestExchange("front", string(login.Token), actor(good...)...))

	for name, claims := range map[string][]any{"a stranger": stranger, "one condition of two": half, "none": nil} {
		out, err := w.requestJWTBearer(w.signAssertion(claims...))
		w.expectError("jwt-bearer: "+name, out, err, oauth.InvalidGrant)
		out, err = w.requestToken("front", exchange, foreign(claims...)...)
		w.expectError("subject token: "+name, out, err, oauth.InvalidRequest)
		out, err = w.requestExchange("front", string(login.Token), actor(claims...)...)
		w.expectError("actor token: "+name, out, err, oauth.InvalidRequest)
	}
}

// TestBoundClaimsAreEnforcedForSAML checks that bound claims are enforced for SAML issuers.
func TestBoundClaimsAreEnforcedForSAML(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	w.trustSAML(func(i *state.TrustedIssuer) {
		i.BoundClaims = []*state.BoundClaim{{Name: "urn:oid:2.5.4.11", Patterns: []string{"sales", "support"}}}
	})
	w.expectClaims(w.requestSAMLBearer(w.samlAssertion()))
	out, err := w.requestSAMLBearer(w.samlAssertion(func(g *saml.Grant) { g.Attributes[0].Values = []string{"guests"} }))
	w.expectError("another value", out, err, oauth.InvalidGrant)
	out, err = w.requestSAMLBearer(w.samlAssertion(func(g *saml.Grant) { g.Attributes = nil }))
	w.expectError("no value", out, err, oauth.InvalidGrant)
}

// TestKindsOfForeignTokens checks that the token endpoint does not accept one kind of external token as
// another.
func TestKindsOfForeignTokens(t *testing.T) {
	t.Parallel()
	w := newExchangeEnv(t)
	for _, tt := range []struct {
		name                string
		claims              []any
		grant, jwt, idToken bool
	}{
		{"says nothing", nil, true, true, true},
		{"Keycloak access token", []any{"typ", "Bearer", "azp", "web", "scope", "read"}, false, true, false},
		{"Keycloak ID token", []any{"typ", "ID", "azp", "web", "at_hash", "x"}, false, true, true},
		{"Keycloak refresh token", []any{"typ", "Refresh", "azp", "web"}, false, false, false},
		{"ForgeRock refresh token", []any{"tokenName", "refresh_token"}, false, false, false},
		{"Okta access token", []any{"cid", "0oa", "scp", []string{"read"}}, true, true, false},
		{"ID token with a nonce", []any{"nonce", "n", "email", "a@b"}, false, true, true},
		{"logout token", []any{"events", map[string]any{"http://schemas.openid.net/event/backchannel-logout": map[string]any{}}}, false, false, false},
		{"request object", []any{"response_type", "code", "client_id", "web"}, false, false, false},
		{"software statement", []any{"software_id", "s", "client_name", "App"}, false, false, false},
		{"assertion with a scope", []any{"scope", "read"}, true, true, false},
	} {
		check := func(place string, fits bool, grant string, code oauth.Code, pairs ...string) {
			out, err := w.requestToken("front", grant, pairs...)
			if !fits {
				w.expectError(tt.name+" as "+place, out, err, code)
			} else if err != nil {
				t.Errorf("%s as %s: %v", tt.name, place, err)
			}
		}

		check("an assertion", tt.grant, jwtBearer, oauth.InvalidGrant, "assertion", w.signAssertion(tt.claims...))
		check("a JWT to exchange", tt.jwt, exchange, oauth.InvalidRequest, "subject_token",
			w.signAssertion(tt.claims...), "subject_token_type", plainJWT)
		check("an ID token to exchange", tt.idToken, exchange, oauth.InvalidRequest, "subject_token",
			w.signAssertion(tt.claims...), "subject_token_type", idToken)
	}
}
