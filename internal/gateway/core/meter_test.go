package core

import (
	"encoding/json"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/plans"
)

var lastMinuteOfJanuary = time.Date(2030, 1, 31, 23, 59, 0, 0, time.UTC)

// meteredCaller is one caller at a gateway whose only API has one plan.
type meteredCaller struct {
	ledger
	account
	table *match.Table
}

func newMeteredCaller(t *testing.T, plan match.Plan) *meteredCaller {
	c := &meteredCaller{}
	c.init()
	plan.Name = "free"
	keys, err := newKeyring(nil)
	require.NoError(t, err)
	api := &match.API{Tenant: "default", Name: "orders", Plans: match.Plans{Offered: []match.Plan{plan}, Default: "free"}}
	c.table, err = keys.table.WithChange(match.Change{APIs: []*match.API{api}})
	require.NoError(t, err)
	c.key = plans.Key{Tenant: "default", API: "orders", Caller: "0/shop"}
	c.plan = &plan
	return c
}

// callUntilRefused returns how many calls pass at one time, and the refusal of the next.
func (c *meteredCaller) callUntilRefused(now time.Time) (n int, refusal *Refusal) {
	for ; n < 10_000; n++ {
		if refusal = c.count(&c.account, 1, now); refusal != nil {
			break
		}
	}
	return n, refusal
}

// hear reports what is new, and gets this total.
func (c *meteredCaller) hear(now time.Time, total wire.Total, isPartial bool) {
	_, from := c.collect(now)
	total.CountKey = c.key
	total.Plan = c.plan.Name
	total.Rate = c.plan.Rate
	c.lockAccount(&c.account).mu.Unlock() // or it would have no use for the total
	c.settle(c.table, from, &wire.Totals{Items: []wire.Total{total}, Partial: isPartial}, now)
}

func usedCalls(now time.Time, n int64) (t wire.Total) {
	t.Used.Add(now.Unix(), n, 0)
	return t
}

func TestRateOfAnHourOutlastsAnIdleMeter(t *testing.T) {
	c, now := newMeteredCaller(t, match.Plan{Rate: plans.Limit{Limit: 10, Per: plans.Hour}}), lastMinuteOfJanuary
	n, _ := c.callUntilRefused(now)
	assert.Equal(t, 10, n)
	c.hear(now, wire.Total{}, false)
	now = now.Add(12 * time.Minute)
	c.sweep(c.table, now)
	n, _ = c.callUntilRefused(now)
	assert.Equal(t, 2, n)
}

func TestRateAdmitsABucketAndThenOneCallForEachInterval(t *testing.T) {
	c, now := newMeteredCaller(t, match.Plan{Rate: plans.Limit{Limit: 5, Per: plans.Minute}}), lastMinuteOfJanuary
	n, refusal := c.callUntilRefused(now)
	assert.Equal(t, 5, n)
	assert.Equal(t, []Header{
		{"X-RateLimit-Limit", "5"}, {"X-RateLimit-Remaining", "0"}, {"X-RateLimit-Reset", "1896134400"}, {"Retry-After", "12"},
	}, refusal.Limit.Headers())
	n, refusal = c.callUntilRefused(now.Add(12*time.Second - time.Millisecond))
	assert.Zero(t, n)
	assert.Equal(t, Header{"Retry-After", "1"}, refusal.Limit.Headers()[3])
	n, _ = c.callUntilRefused(now.Add(12 * time.Second))
	assert.Equal(t, 1, n, "refused calls take nothing")

	c.hear(now.Add(12*time.Second), wire.Total{FullInUS: (2 * time.Minute).Microseconds()}, false)
	_, refusal = c.callUntilRefused(now.Add(12 * time.Second))
	assert.Equal(t, 72*time.Second, refusal.Limit.RetryAfter, "other gateways have run into debt")
}

func TestRefusalNamesTheLimitWithTheLongestWait(t *testing.T) {
	c := newMeteredCaller(t, match.Plan{Rate: plans.Limit{Limit: 2, Per: plans.Second}, Quota: plans.Limit{Limit: 2, Per: plans.Month}})
	_, refusal := c.callUntilRefused(lastMinuteOfJanuary)
	assert.Equal(t, QuotaExceeded, refusal.Reason)
	assert.Equal(t, time.Minute, refusal.Limit.RetryAfter)
	n, _ := c.callUntilRefused(lastMinuteOfJanuary.Add(time.Minute))
	assert.Equal(t, 2, n, "in February")
	reports, _ := c.collect(lastMinuteOfJanuary.Add(time.Minute))
	items := slices.Concat(reports...)
	require.Len(t, items, 2)
	assert.Equal(t, items[0].Hour+3600, items[1].Hour, "each call is reported for its own hour")
}

func TestNewLeadersPartialTotalOpensNoQuota(t *testing.T) {
	c, now := newMeteredCaller(t, match.Plan{Quota: plans.Limit{Limit: 100, Per: plans.Day}}), lastMinuteOfJanuary
	c.hear(now, usedCalls(now, 90), false)
	c.hear(now, usedCalls(now, 40), true)
	n, _ := c.callUntilRefused(now)
	assert.Equal(t, 10, n)
}

func TestCutOffGatewayTakesItsShare(t *testing.T) {
	now := lastMinuteOfJanuary
	x := &countReporter{g: &Gateway{cfg: Config{Clock: Clock{Now: func() time.Time { return now }}}}, gateways: 5}
	x.g.ledger.init()
	x.noteResult(now.Add(-time.Second), errBehind)
	assert.EqualValues(t, 1, x.g.ledger.share.Load(), "during an election")
	now = now.Add(cutOffAfter)
	x.noteResult(now, errBehind)
	assert.EqualValues(t, 5, x.g.ledger.share.Load())

	for want, plan := range map[int]match.Plan{
		12: {Quota: plans.Limit{Limit: 100, Per: plans.Day}}, 20: {Rate: plans.Limit{Limit: 100, Per: plans.Second}},
	} {
		c := newMeteredCaller(t, plan)
		c.hear(now, usedCalls(now, 40), false)
		c.share.Store(5)
		n, refusal := c.callUntilRefused(now)
		assert.Equal(t, want, n, "%+v", plan)
		assert.Contains(t, refusal.Message, "try again shortly")
		assert.LessOrEqual(t, refusal.Limit.RetryAfter, 30*time.Second)
	}
	x.noteResult(now, nil)
	assert.EqualValues(t, 1, x.g.ledger.share.Load())
}

func TestIdleMeterStaysOnlyWhileItsQuotaIsUsedUp(t *testing.T) {
	c := newMeteredCaller(t, match.Plan{Quota: plans.Limit{Limit: 100, Per: plans.Day}})
	now := lastMinuteOfJanuary.Add(-time.Hour)
	for _, used := range []int64{99, 100} {
		require.Nil(t, c.count(&c.account, 1, now))
		c.hear(now, usedCalls(now, used), false)
		now = now.Add(meterIdleTime)
		c.sweep(c.table, now)
		assert.EqualValues(t, used-99, c.countMeters())
	}
	c.sweep(c.table, lastMinuteOfJanuary.Add(time.Minute))
	assert.Zero(t, c.countMeters(), "on the next day")
}

func TestHoursOfALongOutageFitTheirReports(t *testing.T) {
	c := newMeteredCaller(t, match.Plan{})
	for hour := range 720 {
		require.Nil(t, c.count(&c.account, 1, lastMinuteOfJanuary.Add(time.Duration(hour)*time.Hour)))
	}
	reports, _ := c.collect(lastMinuteOfJanuary.AddDate(0, 2, 0))
	assert.Len(t, slices.Concat(reports...), 720)
	for _, items := range reports {
		text, err := json.Marshal(items)
		require.NoError(t, err)
		assert.LessOrEqual(t, len(text), wire.MaxCountBytes+2)
	}
}

func TestCallsWithoutAPlanAreReportedOnceWhateverRunsBeside(t *testing.T) {
	c := newMeteredCaller(t, match.Plan{})
	c.plan = nil

	var callers sync.WaitGroup
	for range 4 {
		callers.Go(func() {
			for i := range 20_000 {
				c.count(&c.account, 1, lastMinuteOfJanuary.Add(time.Duration(i)*time.Second))
			}
		})
	}
	done := make(chan struct{})
	go func() { callers.Wait(); close(done) }()

	var reported int64
	for isDone := false; !isDone; {
		select {
		case <-done:
			isDone = true
		default:
		}
		reports, _ := c.collect(lastMinuteOfJanuary)
		for _, item := range slices.Concat(reports...) {
			reported += item.Figures.Accepted
		}
		c.sweep(c.table, lastMinuteOfJanuary.AddDate(1, 0, 0))
	}

	assert.EqualValues(t, 80_000, reported)
}
