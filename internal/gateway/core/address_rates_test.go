package core

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/match"
)

func TestARateRefillsAndSurvivesAFloodOfAddresses(t *testing.T) {
	var rates addressRates
	now := time.Now()
	key := rateKey{rate: match.Rate{Limit: 5, Per: "minute"}, network: netip.MustParseAddr("192.0.2.1")}
	for want := int64(4); want >= 0; want-- {
		assert.Equal(t, want, rates.take(key, now).Remaining)
	}

	other, refused := key, 0
	for range 2 * rateShards * ratesInShard {
		other.network = other.network.Next()
		if rates.take(other, now).RetryAfter > 0 {
			refused++
		}
	}
	assert.Zero(t, refused, "new addresses")
	for i := range rates.shards {
		assert.LessOrEqual(t, len(rates.shards[i].fullAt), ratesInShard)
	}

	assert.Equal(t, 12*time.Second, rates.take(key, now).RetryAfter)
	assert.Zero(t, rates.take(key, now.Add(12*time.Second)).RetryAfter)
	assert.NotZero(t, rates.take(key, now.Add(12*time.Second)).RetryAfter)
}
