package core_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

const (
	shopHolder        = "app/shop"
	needsSubscription = `"subscription":{"required":true}`
	// untilResting is simulated time after which a stream that nothing has disturbed rests.
	untilResting = 2 * time.Second
)

// streamBed is a gateway before the API orders, to which the application shop is subscribed. That has a client and an API key.
type streamBed struct {
	*witness
	key   string
	keyID string
}

func newStreamBed(t *testing.T) *streamBed {
	t.Helper()
	c := newFakeCluster(t, "c1")
	b := &streamBed{witness: &witness{fakeCluster: c}, key: match.FormatAPIKey([32]byte{1})}
	c.putAPI("orders", needsSubscription)
	c.putAPI("open", `"requires":[]`)
	b.tell(wire.KindSubscriber, subscription.OfClient(0, "orders"), match.Subscriber{Holder: shopHolder})
	b.tell(wire.KindSubscription, subscription.Name("orders", shopHolder), match.Subscription{Access: subscription.AllKeys})
	b.putKey(func(*match.APIKey) {})

	b.witness = startWitness(t, c)
	return b
}

func (b *streamBed) tell(kind, name string, value any) uint64 {
	data, ok := wire.EncodeData(value)
	require.True(b.t, ok)
	return b.append(wire.Event{Tenant: "default", Kind: kind, Target: name, Data: data})
}

func (b *streamBed) putKey(change func(*match.APIKey)) uint64 {
	hash, _ := match.HashAPIKey(b.key)
	b.keyID = hash.ID()
	key := match.APIKey{Hash: hash, Tenant: "default", Application: "shop", CreatedAt: time.Now().Unix()}
	change(&key)
	return b.tell(wire.KindAPIKeyHash, b.keyID, key)
}

func (b *streamBed) withJWT() core.Request {
	return core.Request{Token: b.mint(map[string]any{"app": "shop"}), API: "orders", Method: "GET", URL: "/orders"}
}

func (b *streamBed) withKey() core.Request {
	return core.Request{APIKey: b.key, API: "orders", Method: "GET", URL: "/orders"}
}

func (b *streamBed) withoutClient() core.Request {
	return core.Request{Token: b.mint(map[string]any{"client_id": nil}), API: "open", Method: "GET", URL: "/orders"}
}

func (b *streamBed) withoutCredential() core.Request {
	return core.Request{API: "orders", Method: "GET", URL: "/health"}
}

// watchAtRest returns the channel that gets the reason for the end of a stream, which rests by then.
func watchAtRest(t *testing.T, g *core.Gateway, r core.Request) <-chan core.Reason {
	t.Helper()
	stopped := make(chan core.Reason, 1)
	release, err := g.Watch(t.Context(), r, func(r *core.Refusal) { stopped <- r.Reason })
	require.NoError(t, err)
	t.Cleanup(release)

	time.Sleep(untilResting)
	require.Empty(t, stopped, "the stream has ended by itself")
	return stopped
}

func TestEachEventEndsARestingStreamBeforeItIsConfirmed(t *testing.T) {
	t.Parallel()
	revoke := func(kind, target string) func(*streamBed) uint64 {
		return func(b *streamBed) uint64 { return b.revoke(kind, target) }
	}
	tell := func(kind, name string, value any) func(*streamBed) uint64 {
		return func(b *streamBed) uint64 { return b.tell(kind, name, value) }
	}
	unsubscribe := tell(wire.KindSubscription, subscription.Name("orders", shopHolder), match.Subscription{})
	deleteAPI := tell(wire.KindAPI, "orders", nil)
	blocked := match.Subscription{Access: subscription.Blocked}
	client := subscription.OfClient(0, "orders")
	blockAtOpenAPI := tell(wire.KindSubscription, subscription.Name("open", client), blocked)
	jwt, key := (*streamBed).withJWT, (*streamBed).withKey

	for name, c := range map[string]struct {
		request func(*streamBed) core.Request
		event   func(*streamBed) uint64
	}{
		"its client is revoked":              {jwt, revoke("client", "orders")},
		"its user is revoked":                {jwt, revoke("subject", "alice")},
		"its grant is revoked":               {jwt, revoke("grant", "g1")},
		"its application unsubscribes":       {jwt, unsubscribe},
		"its client is blocked":              {jwt, tell(wire.KindSubscription, subscription.Name("orders", client), blocked)},
		"its client leaves the application":  {jwt, tell(wire.KindSubscriber, client, match.Subscriber{})},
		"its API is deleted":                 {jwt, deleteAPI},
		"its key manager is disabled":        {jwt, tell(wire.KindManager, match.Resident, wire.Manager{})},
		"its key's application is revoked":   {key, revoke("application", "shop")},
		"its key's application unsubscribes": {key, unsubscribe},
		"its key is revoked":                 {key, func(b *streamBed) uint64 { return b.revoke("apikey", b.keyID) }},
		"its key is suspended": {key, func(b *streamBed) uint64 {
			return b.putKey(func(k *match.APIKey) { k.Suspended = true })
		}},
		"it has no client, and one is blocked": {(*streamBed).withoutClient, blockAtOpenAPI},
		"it is public, and its API is deleted": {(*streamBed).withoutCredential, deleteAPI},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.RunInProcess(t, func(t *testing.T) {
				b := newStreamBed(t)
				stopped := watchAtRest(t, b.g, c.request(b))

				b.fileAt(c.event(b))
				assert.Len(t, stopped, 1)
			})
		})
	}
}

func TestARestingStreamEndsAtItsTime(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		prepare func(b *streamBed, at int64) core.Request
		want    core.Reason
	}{
		"its token expires": {want: core.Expired, prepare: func(b *streamBed, at int64) core.Request {
			return core.Request{Token: b.mint(map[string]any{"exp": at - int64(b.g.Skew().Seconds())})}
		}},
		"its key expires": {want: core.Expired, prepare: func(b *streamBed, at int64) core.Request {
			b.fileAt(b.putKey(func(k *match.APIKey) { k.ExpiresAt = at }))
			return b.withKey()
		}},
		"its API is retired": {want: core.APISunset, prepare: func(b *streamBed, at int64) core.Request {
			b.putAPI("orders", fmt.Sprintf(`"deprecation":{"since":1,"sunset":%d}`, at))
			b.fileAt(b.revoke("client", "other"))
			return b.withoutCredential()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.RunInProcess(t, func(t *testing.T) {
				b := newStreamBed(t)
				at := time.Now().Add(5 * time.Minute).Truncate(time.Second)
				stopped := watchAtRest(t, b.g, c.prepare(b, at.Unix()))

				time.Sleep(time.Until(at) - time.Second)
				require.Empty(t, stopped)
				time.Sleep(2 * time.Second)
				require.Len(t, stopped, 1)
				assert.Equal(t, c.want, <-stopped)
			})
		})
	}
}

func TestARestingStreamEndsWhenItsIntrospectionFails(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		c.opaque["kr1_a"] = map[string]any{"active": true, "client_id": "orders", "exp": time.Now().Unix() + 3600}
		cfg := c.config(c.start())
		cfg.OpaqueTTL = 10 * time.Second
		g, _ := startGateway(t, cfg)
		waitForSync(t, g, c)
		stopped := watchAtRest(t, g, core.Request{Token: "kr1_a"})
		time.Sleep(3 * cfg.OpaqueTTL)
		require.Empty(t, stopped)

		c.mu.Lock()
		delete(c.opaque, "kr1_a")
		c.mu.Unlock()
		time.Sleep(cfg.OpaqueTTL + time.Second)

		require.Len(t, stopped, 1)
		assert.Equal(t, core.Inactive, <-stopped)
	})
}

func TestARestingStreamEndsWhenTheDataIsStale(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newFakeCluster(t, "c1")
		node := c.start()
		cfg := c.config(node)
		cfg.MaxStaleness = 20 * time.Second
		g, _ := startGateway(t, cfg)
		waitForSync(t, g, c)
		stopped := watchAtRest(t, g, core.Request{Token: c.mint(nil)})

		node.stop()
		time.Sleep(cfg.MaxStaleness + time.Second)

		require.Len(t, stopped, 1)
		assert.Equal(t, core.Stale, <-stopped)
	})
}

// TestRestingStreamsAreNotChecked counts readings of the clock, since each check needs one.
func TestRestingStreamsAreNotChecked(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		const streams = 1000
		var readings atomic.Int64
		c := newFakeCluster(t, "c1")
		cfg := c.config(c.start())
		cfg.Clock.Now = func() time.Time {
			readings.Add(1)
			return time.Now()
		}
		g, _ := startGateway(t, cfg)
		waitForSync(t, g, c)
		request := core.Request{Token: c.mint(nil)}
		for range streams {
			release, err := g.Watch(t.Context(), request, func(r *core.Refusal) { t.Errorf("a stream has ended: %v", r) })
			require.NoError(t, err)
			defer release()
		}
		time.Sleep(untilResting)

		readings.Store(0)
		c.revoke("client", "somebody-else")
		c.putAPI("another", needsSubscription)
		waitForSync(t, g, c)
		time.Sleep(5 * time.Second)

		assert.Less(t, readings.Load(), int64(streams))
	})
}
