package clients_test

import (
	"context"
	"errors"
	"testing"

	"github.com/go-jose/go-jose/v4"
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
	require.NoError(t, k.authenticate(request))

	replay, err := k.auth.Authenticate(context.Background(), k.view(), &request)
	require.NoError(t, err)
	other := request
	other.Assertion = k.macAssertion(t, jose.HS256, "mac", made.Secret(), "2")
	unused, err := k.auth.Authenticate(context.Background(), k.view(), &other)
	require.NoError(t, err)
	k.Restore(t, backup)
	if err := k.auth.ConsumeAssertion(context.Background(), &replay); !errors.Is(err, oauth.InvalidClient) {
		t.Errorf("the replay ends with %v, want invalid_client", err) // the restore keeps the record of the first use
	}
	if err := k.auth.ConsumeAssertion(context.Background(), &unused); !errors.Is(err, command.EpochChanged) {
		t.Errorf("the unused assertion ends with %v, want a request to check it again", err)
	}
	if err := k.auth.Reauthenticate(context.Background(), k.view(), &other, &unused); !errors.Is(err, oauth.InvalidClient) {
		t.Errorf("the second check ends with %v, want invalid_client", err)
	}
}
