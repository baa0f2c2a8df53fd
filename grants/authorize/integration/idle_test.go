package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

func TestIdleClientGoesAfterItsLastGrant(t *testing.T) {
	t.Parallel()
	const day, offline = 24 * time.Hour, "read offline_access"
	for name, tt := range map[string]struct {
		scopes      []string // one for each login
		revocation  *command.Revoke
		stays, goes time.Duration
	}{
		"the session ends":     {[]string{"read"}, nil, 90 * time.Minute, 2 * time.Hour},
		"the grant expires":    {[]string{offline}, nil, 29 * day, 3 * day},
		"the user is revoked":  {[]string{offline}, &command.Revoke{Tenant: "default", TargetKind: "subject", Target: "u1"}, day, day},
		"an old grant of many": {append([]string{offline}, slices.Repeat([]string{"read"}, 9)...), nil, 29 * day, 3 * day},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			w.setTenantSettings(&state.TenantSettings{Registration: &state.RegistrationPolicy{UnusedLifetime: 60}})
			model := w.FSM.View().Client("default", "spa")
			client := proto.CloneOf(model)
			client.Id = "own"
			client.UnusedUntil = w.Now().Unix() + 60
			w.MustPropose(t, &command.PutClient{Client: client})
			consents := identity.Consents{Propose: w.Propose, View: w.View}
			require.NoError(t, consents.AddConsent(t.Context(), &state.Consent{Tenant: "default", User: "u1", ClientId: "own"}))
			for _, scope := range tt.scopes {
				must(w.redeem("own", w.mustGetCode("client_id", "own", "scope", scope)))(t)
			}
			existsAfter := func(pause time.Duration) bool {
				w.AdvanceClock(pause)
				w.MustPropose(t, &command.Expire{UpTo: w.Now().UnixMilli(), Limit: 1000})
				return w.FSM.View().Client("default", "own") != nil
			}
			require.True(t, existsAfter(tt.stays))
			if tt.revocation != nil {
				tt.revocation.ExpiresAt = w.Now().Add(30 * day).Unix()
				w.MustPropose(t, tt.revocation)
			}
			require.False(t, existsAfter(tt.goes))

			assert.Empty(t, must(w.FSM.View().ConsentsOf("default", "u1", "", 1))(t))
			require.NoError(t, consents.AddConsent(t.Context(), &state.Consent{Tenant: "default", User: "u1", ClientId: "spa"}))
			_, err := teststate.Required(w.FSM.View().Consent("default", "u1", "own"))
			assert.ErrorIs(t, err, storage.ErrNotFound)
		})
	}
}
