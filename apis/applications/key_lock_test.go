package applications_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

// renewingConnector is a rotatingConnector that also gives out new secrets.
type renewingConnector struct {
	rotatingConnector
	losesAnswer bool // to the first attempt at each write
}

func (c *renewingConnector) Update(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	if c.losesAnswer {
		defer keymanagers.ReportUnansweredWrite(ctx)
	}
	return c.rotatingConnector.Update(ctx, want)
}

func (c *renewingConnector) RotateSecret(ctx context.Context, client keymanagers.Client) (keymanagers.Client, error) {
	got, err := c.Update(ctx, client)
	got.Secret = "renewed"
	return got, err
}

// keyFixture is an application with a key at a renewingConnector.
type keyFixture struct {
	*testEnv
	server   *renewingConnector
	admin    *applications.Developer
	app, key string
}

func newKeyFixture(t *testing.T) *keyFixture {
	t.Helper()
	f := &keyFixture{testEnv: newTestEnv(t), server: &renewingConnector{}, admin: &applications.Developer{Tenant: "default", Admin: true}}
	f.connector, f.server.onUpdate = f.server, func() {}
	app, err := f.apps.Create(t.Context(), f.view(), f.admin, &applications.Input{Name: "Orders"})
	require.NoError(t, err)
	in := &applications.KeyInput{KeyManager: "corp", KeyType: applications.Production}
	key, err := f.apps.MapKey(t.Context(), f.view(), f.admin, app, in, "orders", "")
	require.NoError(t, err)
	f.app = app
	f.key = key.GetId()
	return f
}

func (f *keyFixture) update() error {
	_, err := f.apps.UpdateKey(f.t.Context(), f.view(), f.admin, f.app, f.key, &applications.KeyInput{Settings: keymanagers.Settings{}})
	return err
}

func (f *keyFixture) renew() error {
	_, err := f.apps.RegenerateSecret(f.t.Context(), f.view(), f.admin, f.app, f.key)
	return err
}

func TestKeyStaysLockedAfterAnUnansweredWrite(t *testing.T) {
	t.Parallel()
	writes := map[string]func(*keyFixture) error{"update": (*keyFixture).update, "secret": (*keyFixture).renew}
	for name, write := range writes {
		for _, secondAttempt := range []error{nil, keymanagers.ErrRefused, keymanagers.ErrUnreachable} {
			t.Run(fmt.Sprintf("%s, then %v", name, secondAttempt), func(t *testing.T) {
				t.Parallel()
				f := newKeyFixture(t)
				f.server.updateErr, f.server.onUpdate = keymanagers.ErrUnreachable, func() { f.node.AdvanceClock(25 * time.Second) }
				require.ErrorIs(t, f.update(), keymanagers.ErrUnreachable)
				require.Empty(t, f.view().PendingChanges(""), "an update is not queued")

				f.server.updateErr = secondAttempt
				f.server.losesAnswer = true
				require.NotErrorIs(t, write(f), applications.ErrKeyBusy, "slow work alone leaves no lock")
				f.server.updateErr = nil
				f.node.AdvanceClock(19 * time.Second)
				require.ErrorIs(t, f.update(), applications.ErrKeyBusy)
				f.node.AdvanceClock(time.Second)
				require.NoError(t, f.update())
			})
		}
	}
}

// flakyCreator gets no answer to its first creation.
type flakyCreator struct {
	*fakeConnector
	hasFailed bool
}

func (c *flakyCreator) Create(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	if c.hasFailed {
		return c.fakeConnector.Create(ctx, want)
	}
	c.hasFailed = true
	keymanagers.ReportUnansweredWrite(ctx)
	return keymanagers.Client{}, keymanagers.ErrUnreachable
}

func TestNewKeyStaysLockedAfterAnUnansweredCreation(t *testing.T) {
	t.Parallel()
	f := &keyFixture{testEnv: newTestEnv(t), admin: &applications.Developer{Tenant: "default", Admin: true}}
	f.connector = &flakyCreator{fakeConnector: &fakeConnector{f.testEnv}}
	app, err := f.apps.Create(t.Context(), f.view(), f.admin, &applications.Input{Name: "Orders"})
	require.NoError(t, err)
	in := &applications.KeyInput{KeyManager: "corp", KeyType: applications.Production}
	_, err = f.apps.GenerateKey(t.Context(), f.view(), f.admin, app, in)
	require.ErrorIs(t, err, keymanagers.ErrUnreachable)
	other := &applications.KeyInput{KeyManager: "corp", KeyType: applications.Production, Scopes: []string{"read"}}
	_, err = f.apps.GenerateKey(t.Context(), f.view(), f.admin, app, other)
	require.ErrorIs(t, err, applications.ErrKeyBusy)
	key, err := f.apps.GenerateKey(t.Context(), f.view(), f.admin, app, in)
	require.NoError(t, err)

	f.app = app
	f.key = key.GetId()
	require.ErrorIs(t, f.update(), applications.ErrKeyBusy)
	f.node.AdvanceClock(20 * time.Second)
	require.NoError(t, f.update())
}

func TestRegistrationTokenOutlivesAConflictOverANewSecret(t *testing.T) {
	t.Parallel()
	f := newKeyFixture(t)
	f.server.onUpdate = func() {
		if k, err := teststate.Required(f.view().ApplicationKey("default", f.app, f.key)); err == nil {
			f.node.MustPropose(t, &command.PutApplicationKey{Key: k, Expect: k.GetGeneration()})
		}
	}
	require.Error(t, f.renew())
	f.server.onUpdate = func() {}
	require.NoError(t, f.renew())
}
