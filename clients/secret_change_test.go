package clients_test

import (
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/internal/oauth"
)

func (k *registryEnv) updateSecrets(t *testing.T, change clients.SecretChange) *clients.Registered {
	t.Helper()
	client, err := k.registry.UpdateSecrets(t.Context(), k.view(), "default", "orders", change, 0)
	require.NoError(t, err)
	return client
}

func TestRepeatingARotationNeitherEndsNorExtendsTheOverlap(t *testing.T) {
	t.Parallel()
	k := newRegistryEnv(t)
	first := k.create(t, post).Secret()
	rotated := k.updateSecrets(t, clients.SecretChange{Chosen: clients.Secret{Text: wso2Secret}, Keep: new(time.Hour)})
	assert.Empty(t, rotated.Secret())
	assert.True(t, rotated.PreviousSecretValid)

	k.advanceClock(40 * time.Minute)
	for _, same := range []clients.Secret{{Text: wso2Secret}, {SHA256: wso2Digest}} {
		repeated := k.updateSecrets(t, clients.SecretChange{Chosen: same, Generate: true, Keep: new(time.Hour)})
		assert.Equal(t, rotated.PreviousSecretExpiresAt, repeated.PreviousSecretExpiresAt)
	}
	assert.True(t, k.acceptsSecret(t, k.view(), "orders", first))

	k.advanceClock(21 * time.Minute)
	assert.False(t, k.acceptsSecret(t, k.view(), "orders", first))
	assert.True(t, k.acceptsSecret(t, k.view(), "orders", wso2Secret))
	stored := k.view().Client("default", "orders")
	assert.False(t, clients.Describe(k.view(), stored, k.now()).PreviousSecretValid)
}

func TestAnExpiredSecretStaysExpired(t *testing.T) {
	t.Parallel()
	for name, attempt := range map[string]func(t *testing.T, k *registryEnv, secret string, restore func()){
		"sent again": func(t *testing.T, k *registryEnv, secret string, _ func()) {
			assert.NotEmpty(t, k.updateSecrets(t, clients.SecretChange{Chosen: clients.Secret{Text: secret}}).Warnings)
		},
		"kept in a rotation": func(t *testing.T, k *registryEnv, _ string, _ func()) {
			next := k.updateSecrets(t, clients.SecretChange{Generate: true, Keep: new(time.Hour)})
			assert.True(t, k.acceptsSecret(t, k.view(), "orders", next.Secret()))
		},
		"client replaced": func(t *testing.T, k *registryEnv, _ string, _ func()) {
			_, err := k.registry.Update(t.Context(), k.view(), "default", "orders", &clients.Registration{}, 0)
			require.NoError(t, err)
		},
		"backup restored": func(_ *testing.T, _ *registryEnv, _ string, restore func()) { restore() },
	} {
		t.Run(name, func(t *testing.T) {
			k := newRegistryEnv(t)
			secret := k.create(t, post).Secret()
			backup := k.Backup(t)

			k.updateSecrets(t, clients.SecretChange{ExpiresAt: new(k.now().Unix() + 600)})
			require.True(t, k.acceptsSecret(t, k.view(), "orders", secret))

			k.advanceClock(10 * time.Minute)
			attempt(t, k, secret, func() { k.Restore(t, backup) })
			assert.ErrorContains(t, k.authenticate(clients.Request{Tenant: "default", ID: "orders", Secret: secret}), "has expired")
		})
	}
}

func TestAChosenSecretSignsAssertionsUntilItExpires(t *testing.T) {
	t.Parallel()
	k := newRegistryEnv(t)
	k.create(t, clients.Registration{ClientID: "orders", AuthMethod: "client_secret_jwt"})
	k.updateSecrets(t, clients.SecretChange{Chosen: clients.Secret{Text: wso2Digest}, ExpiresAt: new(k.now().Unix() + 600)})
	send := func(jti string) error {
		assertion := k.macAssertion(t, jose.HS256, "orders", wso2Digest, jti)
		return k.authenticate(clients.Request{Tenant: "default", AssertionType: oauth.ClientAssertionJWT, Assertion: assertion})
	}
	require.NoError(t, send("1"))
	k.advanceClock(10 * time.Minute)
	assert.ErrorContains(t, send("2"), "secret has expired")
}
