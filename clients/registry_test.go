package clients_test

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// registryEnv extends testEnv with a client registry and an authenticator.
type registryEnv struct {
	*testEnv
	registry  *clients.Registry
	auth      *clients.Authenticator
	cas       *atomic.Pointer[x509.CertPool] // CAs trusted for tls_client_auth
	jwksByURL *sync.Map                      // URL → []byte: key sets that clients publish
}

func newRegistryEnv(t testing.TB) *registryEnv {
	t.Helper()
	w := newTestEnv(t)
	shared := tokens.NewClusterKeys(w.ring)
	keys := clients.Keys{
		Newest: func(v *state.View) (*seal.Key, uint32, error) { return shared.NewestKeyAndVersion(v, tokens.KeyHash) },
		Version: func(v *state.View, version uint32) (*seal.Key, error) {
			return shared.KeyByVersion(v, tokens.KeyHash, version)
		},
	}
	boxes := tokens.NewSealer(shared, tokens.KeyCode)
	keys.Seal = boxes.Seal
	keys.Open = boxes.Open

	cas := new(atomic.Pointer[x509.CertPool])
	signing := tokens.NewSigningKeys(w.ring)
	keysAt := new(sync.Map)
	registry, err := clients.NewRegistry(clients.RegistryConfig{
		Propose: w.Propose, View: w.View, Keys: keys, Now: w.now, Grants: []oauth.GrantType{oauth.GrantClientCredentials}, Issuer: signing.Issuer,
		OutboundURL: func(string) error { return nil },
	})
	require.NoError(t, err)

	auth, err := clients.NewAuthenticator(clients.AuthenticatorConfig{
		Propose: w.Propose, View: w.View, Keys: keys, Now: w.now, Issuer: signing.Issuer, TokenPath: "/oauth2/token",
		ClientCAs: cas.Load,
		Remote: &verify.RemoteSets{Now: w.now, Fetch: func(_ context.Context, url string, _ int64) ([]byte, error) {
			if set, ok := keysAt.Load(url); ok {
				return set.([]byte), nil
			}
			return nil, errors.New("nobody answers")
		}},
	})
	require.NoError(t, err)

	return &registryEnv{w, registry, auth, cas, keysAt}
}

func (k *registryEnv) create(t testing.TB, r clients.Registration) *clients.Registered {
	t.Helper()
	c, err := k.registry.Create(context.Background(), k.view(), "default", &r)
	require.NoError(t, err)
	return c
}

// acceptsSecret reports whether id and secret authenticate a client in view v.
func (k *registryEnv) acceptsSecret(t testing.TB, v *state.View, id, secret string) bool {
	t.Helper()
	_, err := k.auth.Authenticate(context.Background(), v, &clients.Request{Tenant: "default", ID: id, Secret: secret})
	if err != nil && !errors.Is(err, oauth.InvalidClient) {
		t.Fatal(err)
	}
	return err == nil
}

var post = clients.Registration{ClientID: "orders", AuthMethod: "client_secret_post", Scope: "read"}

func TestTwoSecretsAreLive(t *testing.T) {
	t.Parallel()
	k := newRegistryEnv(t)
	first := k.create(t, post).Secret()
	rotate := func(keep time.Duration) string {
		r, err := k.registry.RotateSecret(context.Background(), k.view(), "default", "orders", keep, 0)
		require.NoError(t, err)
		return r.Secret()
	}

	second := rotate(clients.UntilNext)
	assert.True(t, k.acceptsSecret(t, k.view(), "orders", first), "one of two live secrets is refused")
	assert.True(t, k.acceptsSecret(t, k.view(), "orders", second), "one of two live secrets is refused")

	third := rotate(time.Minute)
	assert.False(t, k.acceptsSecret(t, k.view(), "orders", first), "after two rotations the last two secrets are good, the first is not")
	assert.True(t, k.acceptsSecret(t, k.view(), "orders", second), "after two rotations the last two secrets are good, the first is not")
	assert.True(t, k.acceptsSecret(t, k.view(), "orders", third), "after two rotations the last two secrets are good, the first is not")

	k.advanceClock(61 * time.Second)
	assert.False(t, k.acceptsSecret(t, k.view(), "orders", second), "a secret with an end outlived it, or took the other one along")
	assert.True(t, k.acceptsSecret(t, k.view(), "orders", third), "a secret with an end outlived it, or took the other one along")

	fourth := rotate(0)
	assert.False(t, k.acceptsSecret(t, k.view(), "orders", third), "a secret that was to end at once is still taken")
	assert.True(t, k.acceptsSecret(t, k.view(), "orders", fourth), "a secret that was to end at once is still taken")

	third = fourth
	for _, wrong := range []string{"", third[:len(third)-1], third + "A", strings.Repeat("a", 5000)} {
		if k.acceptsSecret(t, k.view(), "orders", wrong) {
			t.Errorf("a wrong secret of %d bytes is taken", len(wrong))
		}
	}
}

// TestSecretUnderAnIdempotencyKey checks that a retry returns the same ID and secret without storing them in
// plaintext. A different key gives different values.
func TestSecretUnderAnIdempotencyKey(t *testing.T) {
	t.Parallel()
	k := newRegistryEnv(t)
	under := func(key byte, body byte) (*clients.Registered, error) {
		ctx := command.WithKey(context.Background(), command.Key{key}, [8]byte{body})
		return k.registry.Create(ctx, k.view(), "default", &clients.Registration{})
	}
	one, err := under(1, 1)
	require.NoError(t, err)
	again, err := under(1, 1)
	require.NoError(t, err, "a retry made another client or secret")
	require.Equal(t, one.ClientID, again.ClientID, "a retry made another client or secret")
	require.Equal(t, one.Secret(), again.Secret(), "a retry made another client or secret")
	require.NotEmpty(t, one.Secret(), "a retry made another client or secret")
	other, err := under(2, 1)
	require.NoError(t, err, "another key made the same client or secret")
	assert.NotEqual(t, one.ClientID, other.ClientID, "another key made the same client or secret")
	assert.NotEqual(t, one.Secret(), other.Secret(), "another key made the same client or secret")
	_, err = under(1, 2)
	assert.ErrorIs(t, err, command.KeyReused, "the key with another body")
	for range 2 { // drops the first secret
		_, err := k.registry.RotateSecret(context.Background(), k.view(), "default", one.ClientID, clients.UntilNext, 0)
		require.NoError(t, err)
	}
	_, err = under(1, 1)
	assert.ErrorIs(t, err, command.Stale, "a retry after the secret was rotated away")
}

func TestSecretsAreRedacted(t *testing.T) {
	t.Parallel()
	k := newRegistryEnv(t)
	r := k.create(t, post)
	plain, err := json.Marshal(r)
	require.NoError(t, err)
	for _, text := range []string{fmt.Sprint(r), fmt.Sprint(*r), string(plain), fmt.Sprint(clients.Request{ID: "a", Secret: r.Secret()})} {
		assert.NotContains(t, text, r.Secret())
	}
	shown, err := r.MarshalWithSecret()
	require.NoError(t, err)
	assert.Contains(t, string(shown), `"client_secret":"`+r.Secret()+`"`)
	assert.Contains(t, string(shown), `"client_id":"orders"`)
}

func TestUpdate(t *testing.T) {
	t.Parallel()
	k := newRegistryEnv(t)
	made := k.create(t, post)
	ctx := context.Background()

	next := made.Registration
	next.Scope = "read write"
	got, err := k.registry.Update(ctx, k.view(), "default", "orders", &next, made.Generation)
	require.NoError(t, err)
	require.Equal(t, "read write", got.Scope)
	require.Empty(t, got.Secret())
	require.Greater(t, got.Generation, made.Generation)
	assert.True(t, k.acceptsSecret(t, k.view(), "orders", made.Secret()), "an update lost the secret")

	_, err = k.registry.Update(ctx, k.view(), "default", "orders", &next, made.Generation)
	assert.ErrorIs(t, err, command.Stale, "an old generation")
	_, err = k.registry.Update(ctx, k.view(), "default", "nobody", &next, 0)
	assert.ErrorIs(t, err, command.NotFound, "an unknown client")

	var field *validation.FieldError
	renamed := next
	renamed.ClientID = "other"
	_, err = k.registry.Update(ctx, k.view(), "default", "orders", &renamed, 0)
	require.ErrorAs(t, err, &field, "another id")
	assert.Equal(t, "client_id", field.Field, "another id")

	_, err = k.registry.Create(ctx, k.view(), "default", &post)
	assert.ErrorIs(t, err, command.Exists, "the same id again")

	public := next
	public.AuthMethod = "none"
	public.GrantTypes = []string{}
	_, err = k.registry.Update(ctx, k.view(), "default", "orders", &public, 0)
	require.NoError(t, err)
	_, err = k.registry.RotateSecret(ctx, k.view(), "default", "orders", clients.UntilNext, 0)
	assert.ErrorAs(t, err, &field, "a secret for a public client")

	back, err := k.registry.Update(ctx, k.view(), "default", "orders", &next, 0)
	require.NoError(t, err, "confidential again")
	assert.NotEmpty(t, back.Secret(), "confidential again")
	assert.NotEqual(t, made.Secret(), back.Secret(), "confidential again")
	assert.False(t, k.acceptsSecret(t, k.view(), "orders", made.Secret()), "confidential again")

	seq, err := k.registry.Delete(ctx, "default", "orders", 0)
	require.NoError(t, err, "delete")
	assert.NotZero(t, seq, "delete")
	_, err = k.registry.Delete(ctx, "default", "orders", 0)
	assert.ErrorIs(t, err, command.NotFound, "delete again")
}

// TestRefusalIsCheckedOnceMore checks that a failed authentication is retried on the latest state, to find
// changes made on other nodes. An unchanged record is not verified twice.
func TestRefusalIsCheckedOnceMore(t *testing.T) {
	t.Parallel()
	k := newRegistryEnv(t)
	before := k.view()
	secret := k.create(t, post).Secret()
	assert.True(t, k.acceptsSecret(t, before, "orders", secret), "a client that another node made is refused")
	old := k.view()
	rotated, err := k.registry.RotateSecret(context.Background(), old, "default", "orders", clients.UntilNext, 0)
	require.NoError(t, err)
	assert.True(t, k.acceptsSecret(t, old, "orders", rotated.Secret()), "a secret that another node made is refused")
	k.reads.Store(0)
	assert.False(t, k.acceptsSecret(t, k.view(), "orders", "wrong"))
	assert.EqualValues(t, 1, k.reads.Load())
	k.reads.Store(0)
	_, err = k.auth.Authenticate(context.Background(), k.view(),
		&clients.Request{Tenant: "default", ID: "orders", Secret: "wrong", Linearizable: true})
	assert.ErrorIs(t, err, oauth.InvalidClient)
	assert.Zero(t, k.reads.Load())
}

// TestRefusalsCostTheSame checks that an unknown client causes as many allocations as a wrong secret.
// TestTimingRevealsNoClientOrSecret compares their times, on an idle machine.
func TestRefusalsCostTheSame(t *testing.T) {
	k := newRegistryEnv(t)
	k.create(t, post)
	v := k.view()
	cost := func(id string) float64 {
		r := &clients.Request{Tenant: "default", ID: id, Secret: "wrong", Linearizable: true}
		return testing.AllocsPerRun(200, func() { _, _ = k.auth.Authenticate(context.Background(), v, r) })
	}
	known, unknown := cost("orders"), cost("nobody")
	assert.Equal(t, unknown, known, "%v allocations for a known client, %v for an unknown one", known, unknown)
}

func BenchmarkAuthenticate(b *testing.B) {
	k := newRegistryEnv(b)
	secret := k.create(b, post).Secret()
	v := k.view()
	for name, r := range map[string]*clients.Request{
		"right":   {Tenant: "default", ID: "orders", Secret: secret, Linearizable: true},
		"wrong":   {Tenant: "default", ID: "orders", Secret: "." + secret[1:], Linearizable: true},
		"unknown": {Tenant: "default", ID: "nobody", Secret: secret, Linearizable: true},
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				_, _ = k.auth.Authenticate(context.Background(), v, r)
			}
		})
	}
}
