package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func TestARestrictedAPIPublishesItsSubscribers(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutApplication{Application: testApplication("a1")})
	shop := client("shop")
	shop.Application = "a1"
	n.must(&command.PutClient{Client: shop})
	n.must(&command.PutAPI{
		Api: &state.API{Tenant: "default", Name: "closed", AudienceAccess: &state.AudienceAccess{Applications: []string{"a1"}}},
	})
	api, err := n.View().API("default", "closed")
	require.NoError(t, err)
	subscriber, _ := n.View().Subscriber("default", "0/shop")
	assert.NotZero(t, api.GetRolesHead())
	assert.Equal(t, "a1", subscriber.GetApplication())
}
