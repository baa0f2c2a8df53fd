package applications_test

import (
	"context"
	"crypto/rand"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

// rotatingConnector replaces the registration access token on every read and update (RFC 7592 §2).
type rotatingConnector struct {
	keymanagers.Connector
	token     string
	updateErr error
	onUpdate  func()
}

func (c *rotatingConnector) Read(_ context.Context, client keymanagers.Client) (keymanagers.Client, error) {
	if client.Management["token"] != c.token {
		return keymanagers.Client{}, keymanagers.ErrNoClient
	}
	c.token = rand.Text()
	return keymanagers.Client{ID: client.ID, Management: map[string]string{"token": c.token}}, nil
}

func (c *rotatingConnector) Update(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	got, err := c.Read(ctx, want)
	if err != nil {
		return got, err
	}
	c.onUpdate()
	return got, c.updateErr
}

func TestRotatedRegistrationTokenIsStored(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		settings   keymanagers.Settings // nil makes UpdateKey read the client first
		updateErr  error
		concurrent bool
	}{
		"reconciliation":     {settings: keymanagers.Settings{}},
		"read before update": {},
		"rejected update":    {settings: keymanagers.Settings{}, updateErr: keymanagers.ErrRefused},
		"pending update":     {settings: keymanagers.Settings{}, updateErr: keymanagers.ErrUnreachable},
		"concurrent write":   {settings: keymanagers.Settings{}, concurrent: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, ctx := newTestEnv(t), t.Context()
			server := &rotatingConnector{updateErr: tt.updateErr}
			s.connector = server

			admin := &applications.Developer{Tenant: "default", Admin: true}
			app, err := s.apps.Create(ctx, s.view(), admin, &applications.Input{Name: "Orders"})
			require.NoError(t, err)
			in := &applications.KeyInput{KeyManager: "corp", KeyType: applications.Production, Settings: tt.settings}
			key, err := s.apps.MapKey(ctx, s.view(), admin, app, in, "orders", "")
			require.NoError(t, err)

			server.onUpdate = func() {
				if k, err := teststate.Required(s.view().ApplicationKey("default", app, key.GetId())); err == nil && tt.concurrent {
					s.node.MustPropose(t, &command.PutApplicationKey{Key: k, Expect: k.GetGeneration()})
				}
			}
			if _, err := s.apps.UpdateKey(ctx, s.view(), admin, app, key.GetId(), in); !tt.concurrent && !errors.Is(err, tt.updateErr) {
				require.NoError(t, err)
			}

			tt.concurrent = false
			for range 2 { // the first retry meets the same error
				if _, err := s.apps.RetryPending(ctx, s.view(), "default", app, key.GetId()); !errors.Is(err, command.NotFound) {
					require.NoError(t, err)
				}
				server.updateErr = nil
			}

			storedKey, err := s.apps.Key(s.view(), admin, app, key.GetId())
			require.NoError(t, err)
			require.Equal(t, state.KeyCreated, storedKey.GetState(), storedKey.GetError())

			for i := range 2 {
				found, _, err := s.apps.ReconcileKeys(ctx, s.view(), "default", "corp", false)
				require.NoError(t, err, "%d", i)
				require.Empty(t, found, "%d", i)
			}
		})
	}
}
