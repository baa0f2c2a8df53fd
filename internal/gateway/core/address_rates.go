package core

import (
	"fmt"
	"hash/maphash"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/match"
)

// A gateway keeps up to 131,072 counts of addresses, in about 6 MB.
const (
	rateShards   = 64
	ratesInShard = 2048
	evictAmong   = 16 // a full shard forgets the least used of this many counts
)

// addressRates counts the calls of network addresses at public operations. The zero value is ready to use.
type addressRates struct {
	once   sync.Once
	seed   maphash.Seed
	shards [rateShards]rateShard
}

type rateShard struct {
	mu     sync.Mutex
	fullAt map[uint64]time.Time // by the hash of a rateKey: when its bucket is full again
}

type rateKey struct {
	tenant, api, method, path string
	rate                      match.Rate
	network                   netip.Addr
}

// take counts one call if the rate has room for it. Otherwise the result has a RetryAfter.
func (r *addressRates) take(key rateKey, now time.Time) Limit {
	r.once.Do(func() { r.seed = maphash.MakeSeed() })
	id := maphash.Comparable(r.seed, key)
	shard := &r.shards[id%rateShards]
	shard.mu.Lock()
	defer shard.mu.Unlock()

	interval := key.rate.Interval()
	capacity := interval * time.Duration(key.rate.Limit)
	fullAt, isKnown := shard.fullAt[id]
	fullAt = latest(fullAt, now)
	limit := Limit{Reason: RateLimited, Limit: key.rate.Limit, Per: string(key.rate.Per), Reset: fullAt}
	room := capacity - fullAt.Sub(now) - interval
	if room < 0 {
		limit.RetryAfter = -room
		return limit
	}

	if !isKnown {
		shard.makeRoom()
	}
	limit.Remaining = int64(room / interval)
	limit.Reset = fullAt.Add(interval)
	shard.fullAt[id] = limit.Reset
	return limit
}

// makeRoom forgets a count if the shard is full. A flood of new addresses thus locks nobody out, and pushes out its own counts
// before those of an address that has used up its rate.
func (s *rateShard) makeRoom() {
	if s.fullAt == nil {
		s.fullAt = map[uint64]time.Time{}
	}
	if len(s.fullAt) < ratesInShard {
		return
	}

	var victim uint64
	var earliest time.Time
	seen := 0
	for id, fullAt := range s.fullAt {
		if seen == 0 || fullAt.Before(earliest) {
			victim = id
			earliest = fullAt
		}
		if seen++; seen == evictAmong {
			break
		}
	}
	delete(s.fullAt, victim)
}

// findRated returns the public operations against whose rates an accepted request counts, or nil. a may be nil.
func (g *Gateway) findRated(a *account, r *Request) *ratedCall {
	var api *match.API
	switch {
	case r.isPreflight():
		return nil
	case a != nil:
		api = a.api
	case r.API != "":
		_, api = g.findCountedAPI(r)
	}

	if !api.HasRates() {
		return nil
	}
	if operations := api.FindRated(g.apiRequest(r)); operations != nil {
		return &ratedCall{api, operations}
	}
	return nil
}

type ratedCall struct {
	api        *match.API
	operations []*match.Operation
}

// HasAddressRate reports whether the request is for a public operation with a rate for each network address.
func (c Call) HasAddressRate() bool { return c.rated != nil }

// CountAddress counts the request against that rate, at this gateway alone, and returns what is left of it. An IPv6 address counts as
// its /64. If there is no room, the error is a *Refusal with the status 429. Otherwise go on with Count.
func (c Call) CountAddress(address netip.Addr) (Limit, error) {
	if c.rated == nil {
		return Limit{}, nil
	}
	network := address.Unmap().WithZone("")
	if network.Is6() {
		network = netip.PrefixFrom(network, 64).Masked().Addr()
	}

	var tightest Limit
	for i, operation := range c.rated.operations {
		key := rateKey{c.rated.api.Tenant, c.rated.api.Name, operation.Method, operation.Path, operation.RatePerAddress, network}
		limit := c.g.addressRates.take(key, c.at)
		if limit.RetryAfter > 0 {
			return Limit{}, c.refuseAddress(limit)
		}
		if i == 0 || limit.Remaining < tightest.Remaining {
			tightest = limit
		}
	}
	return tightest, nil
}

func (c Call) refuseAddress(limit Limit) *Refusal {
	refusal := &Refusal{
		Reason: RateLimited, Status: http.StatusTooManyRequests, Limit: &limit,
		Message: fmt.Sprintf("the rate limit of %d per %s for your network address is reached; try again shortly", limit.Limit, limit.Per),
	}
	c.g.counts.countDecision(refusal)

	if c.account != nil {
		m := c.g.ledger.lockMeter(c.account, c.at)
		defer m.mu.Unlock()
		m.noteThrottled(RateLimited, c.at)
	}
	return refusal.withClient(c.Identity.Tenant, c.Identity.ClientID)
}
