package grants_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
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
