package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func useOf(client string, createdAt int64, credential string, at int64) *command.RecordUses {
	return &command.RecordUses{Uses: []*command.CredentialUse{
		{Tenant: "default", Client: client, ClientCreatedAt: createdAt, Credential: credential, UsedAt: at},
	}}
}

func TestLastUseMovesForwardAndEndsWithItsObject(t *testing.T) {
	t.Parallel()
	n := newNodeForAPIKeys(t)
	read := func(kind, id string) *state.LastUse {
		use, err := n.View().LastUse("default", kind, id)
		require.NoError(t, err)
		return use
	}
	n.must(&command.PutClient{Client: client("shop")})
	shop := n.View().Client("default", "shop")
	secret := shop.GetSecrets()[0].GetId()
	n.must(useOf("shop", shop.GetCreatedAt()-1, secret, 9))
	assert.Nil(t, read(state.UseOfClient, "shop"), "an earlier client of that name")
	n.must(useOf("shop", shop.GetCreatedAt(), secret, 7))
	n.must(useOf("shop", shop.GetCreatedAt(), secret, 5))
	n.must(useOf("shop", shop.GetCreatedAt(), "gone", 2*t0))
	assert.EqualValues(t, 7, read(state.UseOfClient, "shop").OfSecret(secret))
	assert.Equal(t, n.View().Clock(), read(state.UseOfClient, "shop").GetUsedAt(), "a time in the future")
	n.must(&command.DeleteClient{Tenant: "default", Id: "shop"})
	assert.Nil(t, read(state.UseOfClient, "shop"))

	n.must(putAPIKeyCommand("k1"))
	n.must(useOf("", 0, "k1", 7))
	n.must(useOf("", 0, "k1", 5))
	assert.EqualValues(t, 7, read(state.UseOfAPIKey, "k1").GetUsedAt())
	next := putAPIKeyCommand("k2")
	next.Key.Replaces = "k1"
	n.must(next)
	n.must(useOf("", 0, "k1", 9))
	assert.Nil(t, read(state.UseOfAPIKey, "k1"))
}
