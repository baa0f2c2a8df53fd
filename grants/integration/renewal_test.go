package integration

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

func onlyClientCredentials(r *clients.Registration) {
	r.GrantTypes = []string{"client_credentials"}
	r.RedirectURIs = nil
	r.Scope = "read write"
}

func TestExchangingItsOwnTokenGivesAClientAFreshOne(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*clients.Registration){
		"only client credentials": onlyClientCredentials,
		"also token exchange":     func(*clients.Registration) {},
		"opaque tokens":           func(r *clients.Registration) { r.AccessTokenFormat = "opaque" },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			w.createClient("app", change)
			first := must(w.requestToken("app", "client_credentials", "scope", "read", "resource", api))(t)

			newest := first
			for range 3 {
				w.AdvanceClock(time.Duration(first.ExpiresIn-5) * time.Second)
				newest = must(w.requestExchange("app", string(newest.Token)))(t)
				assert.Equal(t, first.ExpiresIn, newest.ExpiresIn)
				assert.Equal(t, oauth.TypeAccessToken, newest.IssuedTokenType)
			}

			info := must(w.svc.Introspector.AccessToken(w.FSM.View(), string(newest.Token)))(t)
			assert.Equal(t, "read", info.Scope)
			assert.Equal(t, []string{api}, info.Audience)
			assert.Equal(t, "app", info.Subject)

			out, err := w.requestExchange("app", string(newest.Token), "scope", "write")
			w.expectError("a wider scope", out, err, oauth.InvalidScope)
		})
	}
}

func TestOnlyAClientWithoutTheExchangeGrantRenewsAnExpiredToken(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", onlyClientCredentials)
	w.createClient("exchanger", func(*clients.Registration) {})
	own := must(w.requestToken("app", "client_credentials"))(t)
	other := must(w.requestToken("exchanger", "client_credentials"))(t)
	w.AdvanceClock(5 * time.Hour)
	assert.Equal(t, own.ExpiresIn, must(w.requestExchange("app", string(own.Token)))(t).ExpiresIn)
	out, err := w.requestExchange("exchanger", string(other.Token))
	w.expectError("an ordinary exchange", out, err, oauth.InvalidRequest)
}

func TestRenewalOpensNoOtherExchange(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(r *clients.Registration) { r.GrantTypes = []string{"client_credentials", "authorization_code"} })
	w.createClient("other", onlyClientCredentials)
	issue := func(client string) string { return string(must(w.requestToken(client, "client_credentials"))(t).Token) }
	own, revoked := issue("app"), issue("app")
	w.MustPropose(t, &command.Revoke{
		Tenant: "default", TargetKind: "token", Target: decodePayload(t, revoked)["jti"].(string), ExpiresAt: w.Now().Unix() + 7200,
	})
	for name, request := range map[string][]string{
		"another client's token": {issue("other")},
		"a user's token":         {string(w.login("app", "read").Token)},
		"a revoked token":        {revoked},
		"a forged token":         {own[:len(own)-20] + revoked[len(revoked)-20:]},
		"an actor":               {own, "actor_token", own, "actor_token_type", access},
		"another audience":       {own, "audience", api},
	} {
		out, err := w.requestExchange("app", request[0], request[1:]...)
		w.expectError(name, out, err, oauth.UnauthorizedClient)
	}
	out, err := w.requestWithoutSecret(exchange, "client_id", "app", "subject_token", own, "subject_token_type", access)
	w.expectError("no secret", out, err, oauth.InvalidClient)

	w.useDPoPKey(testproof.New(t))
	bound := issue("app")
	w.useDPoPKey(nil)
	out, err = w.requestExchange("app", bound)
	w.expectError("a bound token without its key", out, err, oauth.InvalidRequest)
}

func TestARenewedTokenKeepsTheAudienceOfItsScope(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.MustPropose(t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "read", Audiences: []string{"lake"}}})
	w.createClient("app", onlyClientCredentials)
	first := must(w.requestToken("app", "client_credentials", "scope", "read"))(t)
	assert.Equal(t, "lake", w.expectClaims(w.requestExchange("app", string(first.Token)))["aud"])
}
