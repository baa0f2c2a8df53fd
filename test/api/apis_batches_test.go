package api

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestARequestWaitsForTheLastBatchOfAnAPIsChange checks that each request finds the one before it done, though none fits one batch.
func TestARequestWaitsForTheLastBatchOfAnAPIsChange(t *testing.T) {
	t.Parallel()
	const subscribers, orders = 250, "/admin/v1/apis/orders"
	s := newFixture(t)
	s.create("apis", object{"name": "orders", "context": "/orders", "audience": []string{"https://orders.example"}})
	for i := range subscribers {
		id := fmt.Sprint("caller-", i)
		s.create("clients", object{"client_id": id, "grant_types": []string{"client_credentials"}})
		s.create("subscriptions", object{"api": "orders", "client_id": id})
	}
	subscriptionsTo := func(api string) int {
		items, _ := s.expectJSON(200, "GET", "/admin/v1/subscriptions?limit=500&api="+api, nil)["items"].([]any)
		return len(items)
	}

	s.Expect(200, "PATCH", orders, object{"audience": []string{"https://shop.example"}})
	s.Expect(204, "DELETE", orders, nil)
	s.Expect(404, "GET", orders, nil)

	s.Expect(200, "POST", orders+"/undelete", nil)
	assert.Equal(t, subscribers, subscriptionsTo("orders"))
	s.Expect(200, "PATCH", orders, object{"enabled": true})

	s.Expect(201, "POST", orders+"/versions", object{"name": "orders-2", "context": "/orders-2"})
	assert.Equal(t, subscribers, subscriptionsTo("orders-2"))
	assert.Equal(t, true, s.expectJSON(200, "GET", "/admin/v1/receipt", nil)["complete"])
}
