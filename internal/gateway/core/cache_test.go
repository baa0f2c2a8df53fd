package core_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/faketime"
)

func TestCacheHoldsOnlyTokensInUse(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		const minutes, perMinute = 9, 10
		c := newFakeCluster(t, "c1")
		g, _ := startGateway(t, c.config(c.start()))
		waitForSync(t, g, c)
		steady, revoked := c.mint(nil), c.mint(map[string]any{"client_id": "gone"})
		c.revoke("client", "gone")
		time.Sleep(time.Second)
		assertReason(t, g, revoked, "revoked")
		for range minutes {
			assertReason(t, g, steady, "")
			for range perMinute {
				assertReason(t, g, c.mint(nil), "")
			}
			time.Sleep(time.Minute)
		}
		counts := g.Status().Counts
		assert.EqualValues(t, 1+4*perMinute, counts.CachedTokens)
		assert.EqualValues(t, 2+minutes*perMinute, counts.CacheMisses, "each token is verified once")
		assertReason(t, g, revoked, "revoked")
	})
}
