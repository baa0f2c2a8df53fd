package identity_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// TestNobodyGetsTheIDOfAClient checks that the first login of a directory user whose ID matches a client's
// fails with a helpful error. No user may lose a username as a result.
func TestNobodyGetsTheIDOfAClient(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := &identity.ExternalUser{Tenant: tenant, Store: "corp-1", ID: "guid-7", Username: "CORP/ann"}
	put := func(c command.Command) {
		t.Helper()
		r, err := w.Propose(t.Context(), c)
		require.NoError(t, err)
		require.NoError(t, r.Err())
	}
	put(&command.PutClient{Client: &state.Client{Tenant: tenant, Id: identity.PersonID(p)}})
	_, err := w.users.ProvisionUser(t.Context(), w.view(), p)
	refusal := new(oauth.Error)
	require.ErrorAs(t, err, &refusal, "the first login")
	require.Equal(t, 409, refusal.Status(), "the first login")
	put(&command.DeleteClient{Tenant: tenant, Id: identity.PersonID(p)})
	u, err := w.users.ProvisionUser(t.Context(), w.view(), p)
	require.NoError(t, err, "once the client is gone")
	assert.Equal(t, identity.PersonID(p), u.GetId(), "once the client is gone")
}
