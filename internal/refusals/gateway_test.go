package refusals

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAGatewayCrowdsOutOnlyItself(t *testing.T) {
	var recent Recent
	recent.Add(&Record{RequestID: "of-node"})
	for i := range 500 {
		recent.AddReported(&Record{GatewayID: "quiet", Tenant: "quiet", RequestID: strconv.Itoa(i), Reason: "expired"})
	}
	for i := range 5 * maxOfGateways {
		recent.AddReported(&Record{GatewayID: "loud", RequestID: "of-node", At: 1, Remote: strconv.Itoa(i), Reason: "expired"})
		recent.AddReported(&Record{GatewayID: "loud", Client: strconv.Itoa(i), IsRegistered: true})
	}
	assert.Len(t, recent.Find(Filter{Limit: 100_000}), maxOfGateways+1)
	assert.Len(t, recent.Find(Filter{Tenant: "quiet", Limit: 1000}), 500)
	sameID := recent.Find(Filter{RequestID: "of-node", Limit: 50})
	require.Len(t, sameID, maxSameID+1)
	assert.Empty(t, sameID[maxSameID].GatewayID)
}

func TestDeletedGatewaysTakeNoRoomForEver(t *testing.T) {
	var recent Recent
	for i := range maxOfGateways + 10 {
		recent.AddReported(&Record{GatewayID: strconv.Itoa(i)})
	}
	assert.Len(t, recent.gateways, maxOfGateways)
}

func TestAFloodInTheOutboxDelaysOnlyItself(t *testing.T) {
	var outbox Outbox
	rare, ofClient := &Record{Remote: "proxy", Reason: "malformed"}, ofClient("shop", "expired")
	outbox.Add(rare)
	outbox.Add(ofClient)
	for i := range 10 * maxWaiting {
		outbox.Add(&Record{Remote: "proxy", Reason: "no_token", API: strconv.Itoa(i % 5)})
	}
	first, more := outbox.Take(2)
	assert.Equal(t, []*Record{ofClient, rare}, first)
	assert.True(t, more)
	rest, more := outbox.Take(10 * maxWaiting)
	assert.Len(t, rest, maxWaiting-2)
	assert.False(t, more)
}

func TestOnlyThePathOfAURLIsKept(t *testing.T) {
	for _, target := range []string{"/x", "/x?password=hunter2", "/x#hunter2", "https://bob:hunter2@host/x"} {
		assert.Equal(t, "/x", PlainPath(target), target)
	}
}

func TestOnlyPlainWordsOfAPathAreKept(t *testing.T) {
	for target, want := range map[string]string{
		"/v1/orders/42/": "/v1/orders/42/", "/keys/a~b.C9/rest": "/keys/REDACTED", "/keys/abcdefghijklmnopqrst": "/keys/REDACTED",
	} {
		assert.Equal(t, want, PlainPath(target))
	}
}
