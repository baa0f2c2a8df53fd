package clients_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
)

// TestNamingAClientProvesNothing checks who may use a client's share of an overloaded node.
func TestNamingAClientProvesNothing(t *testing.T) {
	t.Parallel()
	k := newRegistryEnv(t)
	var proven []string
	k.auth.SetProven(func(_ context.Context, client *state.Client, bySecret bool) {
		proven = append(proven, fmt.Sprint(client.GetId(), " ", bySecret))
	})
	secret := k.create(t, post).Secret()
	k.create(t, clients.Registration{ClientID: "app", AuthMethod: "none", GrantTypes: []string{}})
	require.False(t, k.acceptsSecret(t, k.view(), "orders", "wrong"), "the wrong clients are accepted")
	require.False(t, k.acceptsSecret(t, k.view(), "orders", ""), "the wrong clients are accepted")
	require.True(t, k.acceptsSecret(t, k.view(), "app", ""), "the wrong clients are accepted")
	assert.True(t, k.acceptsSecret(t, k.view(), "orders", secret), "proven: %v", proven)
	assert.Equal(t, "[orders true]", fmt.Sprint(proven), "proven")
}
