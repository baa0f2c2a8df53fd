package clients_test

import (
	"context"
	"fmt"
	"testing"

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
	if k.acceptsSecret(t, k.view(), "orders", "wrong") || k.acceptsSecret(t, k.view(), "orders", "") || !k.acceptsSecret(t, k.view(), "app", "") {
		t.Fatal("the wrong clients are accepted")
	}
	if !k.acceptsSecret(t, k.view(), "orders", secret) || fmt.Sprint(proven) != "[orders true]" {
		t.Errorf("proven: %v", proven)
	}
}
