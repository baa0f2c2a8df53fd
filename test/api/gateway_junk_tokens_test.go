package api

import (
	"context"
	"crypto/rand"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// countAsks makes world give an answer for a token, and returns how often it was asked.
func (f *foreignFixture) countAsks(token string, answer object) *atomic.Int64 {
	asks := new(atomic.Int64)
	f.answers.Store(token, lateAnswer(func() object {
		asks.Add(1)
		return answer
	}))
	return asks
}

// askNode sends the request with which a gateway has a token of world introspected, and reports whether the token is active.
func (f *foreignFixture) askNode(token string, hasPassed string) bool {
	form := url.Values{"tenant": {"default"}, "key_manager": {"world"}, "token": {token}, "has_passed": {hasPassed}}
	answer := f.As("Bearer "+f.credential).Send("POST", "/gateway/v1/introspect", form)
	return answer.JSON["active"] == true
}

func TestAMadeUpTokenIsAskedAboutOnce(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	var token string
	testwait.Until(t, "neither gateway nor node asks twice", func() bool { // on a slow machine, they may have forgotten
		token = "world_" + rand.Text()
		asks, before := f.countAsks(token, object{"active": false}), f.g.Status().Counts.Introspections
		for range 30 {
			assert.NotEmpty(t, f.reason(core.Request{Token: token}))
		}
		assert.False(t, f.askNode(token, "false"))
		return asks.Load() == 1 && f.g.Status().Counts.Introspections == before+1
	})
	f.countAsks(token, object{"active": true, "client_id": "shop", "scope": "read"})
	f.awaitReason("", core.Request{Token: token}) // as at a server whose replica was behind
}

func TestATokenThatHasPassedGoesBeforeJunk(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	f.close()
	f.foreignTTL = time.Second
	f.startGateway()
	valid := object{"active": true, "client_id": "shop", "scope": "read"}
	asks := f.countAsks("world_known", valid)
	f.countAsks("world_elsewhere", valid)
	f.awaitReason("", core.Request{Token: "world_known"})

	var flood sync.WaitGroup
	defer flood.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var held atomic.Int64
	for range 120 {
		flood.Go(func() {
			for ctx.Err() == nil {
				junk := "world_" + rand.Text()
				f.answers.Store(junk, lateAnswer(func() object {
					held.Add(1)
					<-ctx.Done()
					return object{"active": false}
				}))
				assert.NotEmpty(t, f.reason(core.Request{Token: junk}))
			}
		})
	}
	testwait.Until(t, "the junk has taken all calls that it can", func() bool { return held.Load() >= 16 })

	before := asks.Load()
	testwait.Until(t, "the token passes after a new introspection", func() bool {
		return f.reason(core.Request{Token: "world_known"}) == "" && asks.Load() > before
	})
	testwait.Until(t, "a token that only the node knows passes", func() bool { return f.askNode("world_known", "false") })
	testwait.Until(t, "a token that only a gateway knows passes", func() bool { return f.askNode("world_elsewhere", "true") })
}
