package match

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/subscription"
)

func TestAHopAdmitsOnlyItsOwnClientAtItsAPI(t *testing.T) {
	t.Parallel()
	marker := "grant:" + subscription.HopMarker(subscription.OfClient(0, "orders"), "pay", "terms") + " "
	for name, tt := range map[string]struct {
		token Token
		api   string
		isOwn bool
		want  Verdict
	}{
		"its token":              {Token{ClientID: "orders", Behind: []string{"shop"}, Hops: marker}, "pay", true, Allowed},
		"another API":            {Token{ClientID: "orders", Hops: marker}, "books", true, NotSubscribed},
		"a later client":         {Token{ClientID: "pay", Behind: []string{"orders"}, Hops: marker}, "pay", true, NotSubscribed},
		"another server's":       {Token{ClientID: "orders", Hops: marker}, "pay", false, NotSubscribed},
		"a client named like it": {Token{ClientID: "orders", Behind: []string{marker}}, "pay", true, NotSubscribed},
	} {
		table, api := new(Table), &API{Tenant: "default", Name: tt.api}
		api.Subscription.Required = true
		caller := table.FindCaller("default", &Manager{Own: tt.isOwn}, tt.token, func() bool { return true })
		assert.Equal(t, tt.want, table.CheckSubscription(api, &caller), name)
	}
}
