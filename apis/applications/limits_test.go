package applications_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// assertLimitError checks that err is a limit error that names the setting to raise.
func assertLimitError(t *testing.T, err error, setting string) {
	t.Helper()
	var r *applications.Refused
	require.ErrorAs(t, err, &r, "one more")
	assert.Equal(t, applications.CodeLimit, r.Code, "one more")
	assert.Contains(t, r.Detail, setting, "one more")
}

// TestApplicationsAndKeysAreLimited checks the limits on applications per owner and keys per application.
func TestApplicationsAndKeysAreLimited(t *testing.T) {
	t.Parallel()
	s := newTestEnv(t)
	s.node.MustPropose(t, &command.PutUser{User: &state.User{Tenant: "default", Id: "u1", Username: "alice", Key: "alice"}})
	tenant := s.view().Tenant("default")
	s.node.MustPropose(t, &command.PutTenant{
		Expect: tenant.GetGeneration(), Tenant: &state.Tenant{
			Id: "default", Settings: &state.TenantSettings{MaxApplications: 3, MaxApplicationKeys: 1},
		},
	})
	alice, robot, operator := &applications.Developer{Tenant: "default",
		Owner: "u1"}, &applications.Developer{Tenant: "default", Owner: "client robot"}, &applications.Developer{Tenant: "default", Admin: true}
	make := func(dev *applications.Developer) (string, error) {
		return s.apps.Create(t.Context(), s.view(), dev, &applications.Input{Name: "Shop"})
	}
	app := ""
	for range 3 {
		for _, dev := range []*applications.Developer{alice, robot, operator} {
			id, err := make(dev)
			require.NoError(t, err)
			if dev == alice {
				app = id
			}
		}
	}
	_, err := make(alice)
	assertLimitError(t, err, "max_applications")
	for _, dev := range []*applications.Developer{robot, operator} {
		if _, err := make(dev); err != nil {
			t.Errorf("%q: %v", dev.Owner, err)
		}
	}
	err = s.apps.Update(t.Context(), s.view(), alice, app, &applications.Input{Name: "Other"}, 0)
	assert.NoError(t, err, "a change of one of them")

	ask := func(kind string) *applications.KeyInput {
		return &applications.KeyInput{KeyManager: "corp", KeyType: kind, GrantTypes: []string{"client_credentials"}}
	}
	_, err = s.apps.GenerateKey(t.Context(), s.view(), alice, app, ask("PRODUCTION"))
	require.NoError(t, err)
	_, err = s.apps.GenerateKey(t.Context(), s.view(), alice, app, ask("SANDBOX"))
	assertLimitError(t, err, "max_application_keys")
	_, err = s.apps.MapKey(t.Context(), s.view(), alice, app, ask("SANDBOX"), "client-9", "secret")
	assertLimitError(t, err, "max_application_keys")
	assert.Len(t, s.clients, 1)

	require.NoError(t, s.apps.Delete(t.Context(), s.view(), alice, app, 0))
	_, err = make(alice)
	assert.NoError(t, err, "after one was deleted")
}
