package clients_test

import (
	"context"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/oauth"
)

// TestAssertionIsReplayedDuringARestore replays a used assertion. A restore happens after the replay was
// checked, and before the replay is marked as used. "make chaos" found this with the seeds 100 and 101.
// An unused assertion that was checked before the restore must be checked again.
func TestAssertionIsReplayedDuringARestore(t *testing.T) {
	k := newRegistryEnv(t)
	made := k.create(t, clients.Registration{ClientID: "mac", AuthMethod: "client_secret_jwt"})
	backup := k.Backup(t)
	request := clients.Request{Tenant: "default", AssertionType: oauth.ClientAssertionJWT}
	request.Assertion = k.macAssertion(t, jose.HS256, "mac", made.Secret(), "1")
	replay, err := k.auth.Authenticate(context.Background(), k.view(), &request)
	require.NoError(t, err)
	require.NoError(t, k.authenticate(request))
	_, err = k.auth.Authenticate(context.Background(), k.view(), &request)
	assert.ErrorContains(t, err, "used before", "a later replay gets as far as a user's password")

	other := request
	other.Assertion = k.macAssertion(t, jose.HS256, "mac", made.Secret(), "2")
	unused, err := k.auth.Authenticate(context.Background(), k.view(), &other)
	require.NoError(t, err)
	k.Restore(t, backup)
	// the restore keeps the record of the first use
	assert.ErrorIs(t, k.auth.ConsumeAssertion(context.Background(), &replay), oauth.InvalidClient)
	assert.ErrorIs(t, k.auth.ConsumeAssertion(context.Background(), &unused), command.EpochChanged)
	assert.ErrorIs(t, k.auth.Reauthenticate(context.Background(), k.view(), &other, &unused), oauth.InvalidClient)
}
