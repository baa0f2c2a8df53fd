package core

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/plans"
)

// reserveUntilRefused returns the calls that may run at once, and the refusal of the next.
func (c *meteredCaller) reserveUntilRefused(now time.Time) (running []*Reservation, refusal *Refusal) {
	for range 10_000 {
		r, refusal := c.reserve(&c.account, 0, now)
		if refusal != nil {
			return running, refusal
		}
		running = append(running, r)
	}
	return running, nil
}

func usedTokens(now time.Time, tokens, mean int64) wire.Total {
	total := wire.Total{MeanTokens: mean}
	total.Used.Add(now.Unix(), 0, tokens)
	return total
}

var dailyBudget = match.Plan{ModelTokens: plans.Limit{Limit: 40_000, Per: plans.Day}}

func TestRunningCallsCountAtTheCallersMean(t *testing.T) {
	c, now := newMeteredCaller(t, dailyBudget), lastMinuteOfJanuary
	c.hear(now, wire.Total{}, false)
	running, refusal := c.reserveUntilRefused(now)
	require.Len(t, running, firstCalls)
	assert.Equal(t, TokensReserved, refusal.Reason)
	assert.Equal(t, time.Second, refusal.Limit.RetryAfter)

	running[0].Release(0)
	running[0].Release(0)
	more, _ := c.reserveUntilRefused(now)
	assert.Len(t, more, 1, "a call without a cost frees its place once, and tells nothing of the next")

	running[1].Release(500)
	running[2].Release(1500)
	c.hear(now, usedTokens(now, 2000, 0), false)
	more, _ = c.reserveUntilRefused(now)
	assert.Len(t, more, 38-2)

	c.hear(now, usedTokens(now, 40_000, 0), false)
	_, refusal = c.reserveUntilRefused(now)
	assert.Equal(t, BudgetExceeded, refusal.Reason, "waiting for the running calls would not help")
}

func TestLongPromptsAfterAShortCallCountAtTheirSize(t *testing.T) {
	c, now := newMeteredCaller(t, dailyBudget), lastMinuteOfJanuary
	c.hear(now, usedTokens(now, 100, 100), false)

	var long []*Reservation
	for range 100 {
		if r, refusal := c.reserve(&c.account, 10_000, now); refusal == nil {
			long = append(long, r)
		}
	}
	assert.Len(t, long, 4)

	for _, r := range long {
		r.Release(0)
	}
	short, _ := c.reserveUntilRefused(now)
	assert.Len(t, short, 399)
}

func TestEachGatewaySetsAsideOnlyItsPartOfABudget(t *testing.T) {
	for used, want := range map[int64]int{10_000: 6, 39_999: 1} {
		c, now := newMeteredCaller(t, dailyBudget), lastMinuteOfJanuary
		c.gateways.Store(5)
		c.hear(now, usedTokens(now, used, 1000), false)
		running, _ := c.reserveUntilRefused(now)
		assert.Len(t, running, want)
	}
}

func TestMeterStaysWhileACallRuns(t *testing.T) {
	c, now := newMeteredCaller(t, dailyBudget), lastMinuteOfJanuary
	r, refusal := c.reserve(&c.account, 0, now)
	require.Nil(t, refusal)
	c.hear(now, wire.Total{}, false)

	c.sweep(c.table, now.Add(time.Hour))
	assert.Equal(t, 1, c.countMeters())
	r.Release(0)
	c.sweep(c.table, now.Add(time.Hour))
	assert.Zero(t, c.countMeters())
}

func TestTokenRateWaitsUntilItHasRoomForAMeanCall(t *testing.T) {
	rate := plans.Limit{Limit: 6000, Per: plans.Minute}
	c, now := newMeteredCaller(t, match.Plan{ModelTokenRate: rate}), lastMinuteOfJanuary
	c.hear(now, wire.Total{TokenRate: rate, MeanTokens: 1000}, false)
	running, refusal := c.reserveUntilRefused(now)
	assert.Len(t, running, 6)
	assert.Equal(t, TokensReserved, refusal.Reason)
	for _, r := range running {
		r.Release(1000)
	}

	c.hear(now, wire.Total{TokenRate: rate, TokensFullInUS: (90 * time.Second).Microseconds()}, false)
	_, refusal = c.reserveUntilRefused(now)
	assert.Equal(t, TokenRateLimited, refusal.Reason)
	assert.Equal(t, 40*time.Second, refusal.Limit.RetryAfter, "other gateways have run into debt")

	running, _ = c.reserveUntilRefused(now.Add(40 * time.Second))
	assert.Len(t, running, 1)
}
