package integration

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// TestPasswordGrant checks that both tenant and client must enable the grant, which then follows the rules of
// the login page.
func TestPasswordGrant(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(*clients.Registration) {})
	w.createClient("other", func(r *clients.Registration) { r.GrantTypes = []string{"client_credentials"} })
	signIn := func(client, name, secret string, pairs ...string) error {
		_, err := w.requestToken(client, "password", append([]string{"username", name, "password", secret}, pairs...)...)
		return err
	}

	w.expectError("a tenant that does not allow it", nil, signIn("app", "alice", phrase), oauth.UnauthorizedClient)

	w.allowPassword()
	w.expectError("a client that is not registered for it", nil, signIn("other", "alice", phrase), oauth.UnauthorizedClient)

	out, err := w.requestToken("app", "password", "username", "alice", "password", phrase, "scope", "openid read")
	claims := w.expectClaims(out, err)
	assert.Equal(t, "u1", claims["sub"])
	assert.Equal(t, "openid read", claims["scope"])
	require.NotEmpty(t, out.Refresh)
	assert.NotEmpty(t, out.ID)
	w.expectClaims(w.requestToken("app", "refresh_token", "refresh_token", string(out.Refresh)))

	w.expectError("no password", nil, signIn("app", "alice", ""), oauth.InvalidRequest)
	w.expectError("no name", nil, signIn("app", "", phrase), oauth.InvalidRequest)
	w.expectError("a scope that it may not have", nil, signIn("app", "alice", phrase, "scope", "admin"), oauth.InvalidScope)

	wrongPasswordErr, unknownUserErr := signIn("app", "alice", "wrong"), signIn("app", "mallory", phrase)
	require.Error(t, wrongPasswordErr)
	require.Error(t, unknownUserErr)
	assert.Equal(t, unknownUserErr.Error(), wrongPasswordErr.Error())

	for range 2 {
		w.expectError("a wrong password", nil, signIn("app", "alice", "wrong"), oauth.InvalidGrant)
	}
	lockedErr := signIn("app", "alice", phrase)
	require.Error(t, lockedErr)
	assert.Equal(t, wrongPasswordErr.Error(), lockedErr.Error())
}

func TestAPasswordsRefreshTokenKeepsItsResource(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(*clients.Registration) {})
	w.allowPassword()
	login := must(w.requestToken("app", "password", "username", "alice", "password", phrase, "scope", "read", "resource", orders))(t)
	_, err := w.requestToken("app", "refresh_token", "refresh_token", string(login.Refresh), "resource", api)
	w.expectError("another resource", nil, err, oauth.InvalidTarget)
	claims := w.expectClaims(w.requestToken("app", "refresh_token", "refresh_token", string(login.Refresh)))
	assert.Equal(t, orders, claims["aud"])
}

func TestAPasswordsResourceIsNoConsent(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(r *clients.Registration) { r.SkipConsent, r.Resources = false, []string{api, orders} })
	w.allowPassword()
	w.MustPropose(t, &command.PutAPI{Api: &state.API{
		Tenant: "default", Name: "orders", Subscription: state.Open, EveryKeyManager: true,
		Audience: []string{orders}, NormalAudience: []string{oauth.NormalizeAudience(orders)},
	}})
	w.MustPropose(t, &command.PutConsent{Consent: &state.Consent{Tenant: "default", User: "u1", ClientId: "app", Scopes: []string{"read"}}})
	login := must(w.requestToken("app", "password", "username", "alice", "password", phrase, "scope", "read", "resource", orders))(t)
	stored := w.FSM.View().Client("default", "app")
	client := proto.CloneOf(stored)
	client.Resources = []string{api}
	client.Approval = nil
	w.MustPropose(t, &command.PutClient{Client: client, Expect: client.GetGeneration()})
	_, err := w.requestToken("app", "refresh_token", "refresh_token", string(login.Refresh))
	assert.ErrorContains(t, err, "has not consented to "+orders)

	stored = w.FSM.View().Client("default", "app")
	client = proto.CloneOf(stored)
	client.Resources = []string{api, orders}
	w.MustPropose(t, &command.PutClient{Client: client, Expect: client.GetGeneration()})
	_, err = w.requestToken("app", "refresh_token", "refresh_token", string(login.Refresh))
	assert.ErrorContains(t, err, "has not consented to "+orders, "listed in its resources")
}

func TestAGrantedScopesAudienceCountsAsConsent(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(r *clients.Registration) { r.SkipConsent, r.Resources = false, []string{api, orders} })
	w.allowPassword()
	old := w.FSM.View().Scope("default", "write")
	scope := &state.Scope{Tenant: "default", Name: "write", Audiences: []string{orders}}
	w.MustPropose(t, &command.PutScope{Scope: scope, Expect: old.GetGeneration()})
	consent := &state.Consent{Tenant: "default", User: "u1", ClientId: "app", Scopes: []string{"read", "write"}}
	w.MustPropose(t, &command.PutConsent{Consent: consent})
	login := must(w.requestToken("app", "password", "username", "alice", "password", phrase, "scope", "read write", "resource", orders))(t)
	stored := w.FSM.View().Client("default", "app")
	client := proto.CloneOf(stored)
	client.Application = "shop"
	client.Approval = nil
	w.MustPropose(t, &command.PutClient{Client: client, Expect: client.GetGeneration()})

	_, err := w.requestToken("app", "refresh_token", "refresh_token", string(login.Refresh), "scope", "read")
	assert.ErrorContains(t, err, "has not consented to "+orders)
	claims := w.expectClaims(w.requestToken("app", "refresh_token", "refresh_token", string(login.Refresh), "scope", "write"))
	assert.Equal(t, orders, claims["aud"])
}

// TestPasswordGrantAsksForNoSecondFactor checks that the password grant cannot bypass a second factor.
func TestPasswordGrantAsksForNoSecondFactor(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(*clients.Registration) {})
	w.allowPassword()
	w.putUser(func(u *state.User) { u.SecondFactor = true })
	_, err := w.requestToken("app", "password", "username", "alice", "password", phrase)
	w.expectError("a user who needs a second factor", nil, err, oauth.InvalidGrant)
}
