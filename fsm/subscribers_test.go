package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func TestAnUpgradePublishesSubscriptions(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.SetFeatureLevel{Level: state.SubscriptionLevel - 1})
	n.must(&command.PutApplication{Application: testApplication("a1")})
	shop := client("shop")
	shop.Application = "a1"
	n.must(&command.PutClient{Client: shop})
	n.must(&command.PutAPI{
		Api: &state.API{Tenant: "default", Name: "closed", AudienceAccess: &state.AudienceAccess{Applications: []string{"a1"}}},
	})
	for _, want := range []bool{false, true} {
		api, err := n.View().API("default", "closed")
		require.NoError(t, err)
		subscriber, _ := n.View().Subscriber("default", "0/shop")
		assert.Equal(t, want, api.GetRolesHead() != 0, "got the API %v and the subscriber %v; want them published", api, subscriber)
		assert.Equal(t, want, subscriber.GetApplication() == "a1", "got the API %v and the subscriber %v; want them published", api, subscriber)
		n.must(&command.SetFeatureLevel{Level: state.SubscriptionLevel})
	}
}
