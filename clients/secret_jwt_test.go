package clients_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// macAssertion returns a client_secret_jwt assertion.
func (k *registryEnv) macAssertion(t testing.TB, alg jose.SignatureAlgorithm, id, secret, jti string) string {
	t.Helper()
	// go-jose requires a key as long as the hash. HS384 is used for the rejected cases.
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: alg, Key: []byte(secret)}, nil)
	require.NoError(t, err)
	now := k.now()
	text, err := jwt.Signed(signer).Claims(map[string]any{
		"iss": id, "sub": id, "aud": testnode.Issuer, "jti": jti, "iat": now.Unix(), "exp": now.Add(time.Minute).Unix(),
	}).Serialize()
	require.NoError(t, err)
	return text
}

func (k *registryEnv) authenticate(r clients.Request) error {
	r.Tenant = "default"
	proof, err := k.auth.Authenticate(context.Background(), k.view(), &r)
	if err != nil {
		return err
	}
	return k.auth.ConsumeAssertion(context.Background(), &proof)
}

func TestClientSecretJWT(t *testing.T) {
	k := newRegistryEnv(t)
	made := k.create(t, clients.Registration{ClientID: "mac", AuthMethod: "client_secret_jwt"})
	hashed := k.create(t, clients.Registration{ClientID: "basic"})
	asserts := func(text string) clients.Request {
		return clients.Request{Assertion: text, AssertionType: oauth.ClientAssertionJWT}
	}
	err := k.authenticate(asserts(k.macAssertion(t, jose.HS256, "mac", made.Secret(), "1")))
	assert.NoError(t, err, "a good assertion is refused")
	stored := k.view().Client("default", "mac")
	row := stored.GetSecrets()[0]
	require.NotEmpty(t, row.GetSealed(), "the secret is not kept sealed")
	assert.NotContains(t, string(row.GetSealed()), made.Secret(), "the secret is not kept sealed")
	for name, r := range map[string]clients.Request{
		"a replay":                asserts(k.macAssertion(t, jose.HS256, "mac", made.Secret(), "1")),
		"another secret":          asserts(k.macAssertion(t, jose.HS256, "mac", strings.Repeat("x", 43), "2")),
		"another client's":        asserts(k.macAssertion(t, jose.HS256, "mac", hashed.Secret(), "3")),
		"HS384":                   asserts(k.macAssertion(t, jose.HS384, "mac", made.Secret()+"12345", "4")),
		"a hashed secret":         asserts(k.macAssertion(t, jose.HS256, "basic", hashed.Secret(), "5")),
		"the secret itself":       {ID: "mac", Secret: made.Secret()},
		"an unknown client":       asserts(k.macAssertion(t, jose.HS256, "nobody", made.Secret(), "6")),
		"the id and nothing else": {ID: "mac"},
	} {
		assert.ErrorIs(t, k.authenticate(r), oauth.InvalidClient, name)
	}
}

// TestASecretIsSealedForItsMethodOnly checks that a client that switches to client_secret_jwt gets a
// recoverable secret. A client that switches away keeps its secret, but only the hash is stored.
func TestASecretIsSealedForItsMethodOnly(t *testing.T) {
	k := newRegistryEnv(t)
	first := k.create(t, clients.Registration{ClientID: "a"})
	ctx := context.Background()
	second, err := k.registry.Update(ctx, k.view(), "default", "a", &clients.Registration{AuthMethod: "client_secret_jwt"}, 0)
	require.NoError(t, err, "no new secret")
	require.NotEmpty(t, second.Secret(), "no new secret")
	require.NotEqual(t, first.Secret(), second.Secret(), "no new secret")
	text := k.macAssertion(t, jose.HS256, "a", second.Secret(), "1")
	assert.NoError(t, k.authenticate(clients.Request{Assertion: text, AssertionType: oauth.ClientAssertionJWT}))
	rotated, err := k.registry.RotateSecret(ctx, k.view(), "default", "a", clients.UntilNext, 0)
	require.NoError(t, err)
	for jti, secret := range map[string]string{"2": second.Secret(), "3": rotated.Secret()} { // both are live
		text := k.macAssertion(t, jose.HS256, "a", secret, jti)
		assert.NoError(t, k.authenticate(clients.Request{Assertion: text, AssertionType: oauth.ClientAssertionJWT}))
	}
	back, err := k.registry.Update(ctx, k.view(), "default", "a", &clients.Registration{AuthMethod: "client_secret_post"}, 0)
	require.NoError(t, err, "another secret")
	require.Empty(t, back.Secret(), "another secret")
	stored := k.view().Client("default", "a")
	for _, s := range stored.GetSecrets() {
		assert.Empty(t, s.GetSealed(), "a secret is kept sealed that nobody needs so")
	}
	assert.NoError(t, k.authenticate(clients.Request{ID: "a", Secret: rotated.Secret()}))
}

// Tokens name their secret by this ID, so a leak would miss those from before the change of the method.
func TestASecretKeepsItsIDWhenItIsSealed(t *testing.T) {
	k := newRegistryEnv(t)
	secret := k.create(t, clients.Registration{ClientID: "a"}).Secret()
	identify := func(r clients.Request) string {
		r.Tenant = "default"
		proof, err := k.auth.Authenticate(t.Context(), k.view(), &r)
		require.NoError(t, err)
		return proof.SecretID
	}
	before := identify(clients.Request{ID: "a", Secret: secret})
	require.NotEmpty(t, before)

	sealed := &clients.Registration{AuthMethod: "client_secret_jwt", SecretChange: clients.SecretChange{Chosen: clients.Secret{Text: secret}}}
	_, err := k.registry.Update(t.Context(), k.view(), "default", "a", sealed, 0)
	require.NoError(t, err)
	text := k.macAssertion(t, jose.HS256, "a", secret, "1")
	assert.Equal(t, before, identify(clients.Request{Assertion: text, AssertionType: oauth.ClientAssertionJWT}))
}
