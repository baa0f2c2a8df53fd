package applications_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
)

// TestKeyUpdateRevealsNoSecret tests a client that an administrator mapped without its secret. Updating the key
// must give the developer neither the secret nor tokens.
func TestKeyUpdateRevealsNoSecret(t *testing.T) {
	t.Parallel()
	s, ctx := newTestEnv(t), t.Context()
	s.issuesTokens = true
	admin, dev := &applications.Developer{Tenant: "default", Admin: true}, &applications.Developer{Tenant: "default", Owner: "client dev"}
	app, err := s.apps.Create(ctx, s.view(), dev, &applications.Input{Name: "Orders"})
	require.NoError(t, err)
	s.clients["payroll"] = keymanagers.Client{
		ID: "payroll", Name: "Payroll", Secret: "of-payroll", GrantTypes: []string{"client_credentials"},
		RedirectURIs: []string{"https://payroll.example"},
	}
	mapped, err := s.apps.MapKey(ctx, s.view(), admin, app,
		&applications.KeyInput{KeyManager: "corp", KeyType: applications.Production}, "payroll", "")
	require.NoError(t, err, "mapped")
	require.Empty(t, mapped.Secret, "mapped")
	for _, caller := range []*applications.Developer{dev, admin} {
		// Whether a developer may change it at all is decided elsewhere.
		update := &applications.KeyInput{GrantTypes: []string{"client_credentials"}}
		if k, err := s.apps.UpdateKey(ctx, s.view(), caller, app, mapped.GetId(), update); err == nil {
			assert.Empty(t, k.Secret.Reveal())
			assert.Len(t, k.GetRedirectUris(), 1)
		}
		_, err := s.apps.Token(ctx, s.view(), caller, app, mapped.GetId(), applications.TokenInput{})
		assert.Error(t, err, "a token was got with a secret that nobody has shown")
	}

	key, err := s.apps.GenerateKey(ctx, s.view(), dev, app, &applications.KeyInput{KeyManager: "corp", KeyType: applications.Sandbox})
	require.NoError(t, err, "made")
	require.NotEmpty(t, key.Secret, "made")
	change := func() seal.Secret {
		t.Helper()
		k, err := s.apps.UpdateKey(ctx, s.view(), dev, app, key.GetId(), &applications.KeyInput{GrantTypes: []string{"password"}})
		require.NoError(t, err)
		return k.Secret
	}
	if secret := change(); secret != "" {
		t.Errorf("the secret was told again: %q", secret.Reveal())
	}
	c := s.clients[key.GetConsumerKey()]
	c.Secret = "made-by-the-update" // as servers do that change it with each update (RFC 7592 §2.2)
	s.clients[c.ID] = c
	if secret := change(); secret != "made-by-the-update" {
		t.Errorf("the new secret was not told, but %q", secret.Reveal())
	}
}

// TestClientSecretsStayWithTheirServer checks that stored client secrets are not sent to a key manager's new
// server, even if the administrator knows the connection secret.
func TestClientSecretsStayWithTheirServer(t *testing.T) {
	t.Parallel()
	s, ctx := newTestEnv(t), t.Context()
	s.issuesTokens = true
	dev := &applications.Developer{Tenant: "default", Admin: true}
	app, err := s.apps.Create(ctx, s.view(), dev, &applications.Input{Name: "Orders"})
	require.NoError(t, err)
	key, err := s.apps.GenerateKey(ctx, s.view(), dev, app, &applications.KeyInput{KeyManager: "corp", KeyType: applications.Production})
	require.NoError(t, err)
	_, err = s.apps.Token(ctx, s.view(), dev, app, key.GetId(), applications.TokenInput{})
	require.NoError(t, err, "a token")
	require.Len(t, s.usedSecrets, 1, "a token")
	require.Equal(t, key.Secret.Reveal(), s.usedSecrets[0], "a token")
	m := s.view().KeyManager("default", "corp")
	moved := proto.CloneOf(m)
	moved.Issuer = "https://thief.example"
	s.node.MustPropose(t, &command.PutKeyManager{KeyManager: moved, Expect: m.GetGeneration()})
	_, err = s.apps.Token(ctx, s.view(), dev, app, key.GetId(), applications.TokenInput{})
	assert.Error(t, err, "a token request after the move")
	assert.Len(t, s.usedSecrets, 1, "the new server must see no secret")
}
