package core

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/plans"
)

// meter counts the calls of one caller at one API, with one key type (ADR 66).
type meter struct {
	key plans.Key

	// A call without a plan takes no lock. It adds to plain, and has counted if hour and API are right and plain was not negative.
	hour, apiCreatedAt, plain atomic.Int64

	mu        sync.Mutex
	isRetired bool // the ledger has forgotten it
	isListed  bool // in ledger.changed
	usedAt    time.Time
	open      wire.Count   // not yet reported, without its key
	firstAt   time.Time    // of open.Calls or open.ModelTokens
	closed    []wire.Count // of earlier hours or plans, not yet reported

	round int64
	known plans.Used // at all gateways, by the last answer
	sent  plans.Used // here, in the report that awaits its answer
	fresh plans.Used // here, since that report
	rate  plans.Limit
	// fullAt is when the rate's bucket is full again. Each call adds an interval.
	fullAt time.Time

	models modelCalls

	plan     string    // under which it has last counted or heard
	heardAt  time.Time // when the leader last told its total in this round; see ledger.isInformed
	leader   int64     // and ledger.leader then
	question *question // nil unless it has asked, and has not heard since
}

// disarmed is the value of meter.plain that sends calls to the lock, however many add to it.
const disarmed = math.MinInt64 / 2

// begin prepares the meter to count for a at the time now.
func (m *meter) begin(a *account, now time.Time) {
	hour := plans.Hour.Start(now.Unix())
	changesPlan := a.plan != nil && m.open.Plan != "" && (m.open.Plan != a.plan.Name || m.open.Round != max(a.round, m.round))
	changesBill := a.apiCreatedAt != m.open.APICreatedAt || !a.isRefused && a.usagePlan != m.open.UsagePlan
	if hour != m.open.Hour || changesPlan || changesBill {
		m.closeCount()
		m.open = wire.Count{Hour: hour, APICreatedAt: a.apiCreatedAt, UsagePlan: a.usagePlan}
		m.hour.Store(hour)
		m.apiCreatedAt.Store(a.apiCreatedAt)
	}
	if m.plain.Load() < 0 {
		m.plain.Store(0)
	}
	if m.usedAt = now; a.plan != nil {
		m.follow(a.plan, a.round)
		m.open.Plan = a.plan.Name
		m.open.Round = m.round
		m.open.Holder = a.holder
	}
}

// follow forgets what a reset or another rate has made void.
func (m *meter) follow(plan *match.Plan, round int64) {
	m.models.follow(plan.ModelTokenRate, round > m.round)
	m.plan = plan.Name
	if round > m.round {
		m.round = round
		m.known = plans.Used{}
		m.sent = plans.Used{}
		m.fresh = plans.Used{}
		m.fullAt = time.Time{}
		m.heardAt = time.Time{}
	}
	if plan.Rate != m.rate {
		m.rate = plan.Rate
		m.fullAt = time.Time{}
	}
}

// closeCount moves what is not yet reported to m.closed.
func (m *meter) closeCount() {
	m.closed = m.appendOpen(m.closed, m.plain.Swap(disarmed))
	m.open = wire.Count{Hour: m.open.Hour, APICreatedAt: m.open.APICreatedAt}
}

// appendOpen appends m.open as the item of a report, unless it is empty. plain is the value of m.plain.
func (m *meter) appendOpen(counts []wire.Count, plain int64) []wire.Count {
	c := m.open
	c.Figures.Accepted += max(plain, 0)
	if c.Figures == (plans.Figures{}) {
		return counts
	}

	c.CountKey = m.key
	c.MeanTokens = m.models.ownMean
	if c.UsagePlan == c.Plan {
		c.UsagePlan = ""
	}
	if c.Holder != "" { // its count has the usage
		c.Figures = plans.Figures{}
		c.Models = nil
		c.Refusals = nil
	}
	return append(counts, c)
}

// count counts n calls, or returns the limit that has no room for them. share is the number of gateways among which this one divides
// what is left.
func (m *meter) count(plan *match.Plan, n, share int64, now time.Time) *Refusal {
	if plan == nil {
		m.open.Figures.Accepted += n
		return nil
	}
	if refusal := m.refuse(plan, n, share, now); refusal != nil {
		return refusal
	}
	m.admit(n, share, now)
	return nil
}

// admit counts n calls for which the plan has room.
func (m *meter) admit(n, share int64, now time.Time) {
	if m.firstAt.IsZero() {
		m.firstAt = now
	}
	m.open.Figures.Accepted += n
	m.open.Calls += n
	m.fresh.Add(now.Unix(), n, 0)
	if m.rate.IsSet() {
		interval, _ := m.bucket(share)
		m.fullAt = latest(m.fullAt, now).Add(interval * time.Duration(n))
	}
}

// refuse notes and returns the refusal of n calls, or returns nil if the plan has room for them.
func (m *meter) refuse(plan *match.Plan, n, share int64, now time.Time) *Refusal {
	var worst Limit
	for _, l := range [...]Limit{m.describeRate(share, now), m.describeQuota(plan, share, now), m.describeBudget(plan, share, now)} {
		if l.Limit == 0 || l.Remaining >= n || l.Reason == BudgetExceeded && l.Remaining > 0 {
			continue
		}
		if l.RetryAfter = l.Reset.Sub(now); l.Reason == RateLimited {
			interval, room := m.bucket(share)
			l.RetryAfter = max(l.RetryAfter-interval*time.Duration(max(room-n, 0)), time.Nanosecond)
		}
		if l.RetryAfter > worst.RetryAfter {
			worst = l
		}
	}
	if l := m.models.describeRate(share, now); l.RetryAfter > worst.RetryAfter {
		worst = l
	}

	if worst.Limit != 0 {
		worst.Plan = plan.Name
		m.noteThrottled(worst.Reason, now)
		if worst.Reason != RateLimited && worst.Reason != TokenRateLimited && m.hasRoomBeyondShare(plan, n, now) {
			return newShareRefusal(worst, now)
		}
		return newLimitRefusal(worst)
	}
	return nil
}

// hasRoomBeyondShare reports whether the whole quota and budget, as far as this gateway knows their use, have room for n calls.
func (m *meter) hasRoomBeyondShare(plan *match.Plan, n int64, now time.Time) bool {
	quota := m.describeAmount(QuotaExceeded, plan.Quota, plans.Used.Calls, 1, now.Unix())
	budget := m.describeAmount(BudgetExceeded, plan.ModelTokens, plans.Used.Tokens, 1, now.Unix())
	return (quota.Limit == 0 || quota.Remaining >= n) && (budget.Limit == 0 || budget.Remaining > 0)
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// bucket returns the time that one call takes from this gateway's share of the rate, and how many calls its bucket holds.
func (m *meter) bucket(share int64) (interval time.Duration, room int64) {
	return m.rate.Interval() * time.Duration(share), max(m.rate.Limit/share, 1)
}

func (m *meter) describeRate(share int64, now time.Time) Limit {
	if !m.rate.IsSet() {
		return Limit{}
	}
	interval, room := m.bucket(share)
	full := latest(m.fullAt, now)
	taken := int64((full.Sub(now) + interval - 1) / interval)
	return Limit{Reason: RateLimited, Limit: m.rate.Limit, Per: string(m.rate.Per), Remaining: max(room-taken, 0), Reset: full}
}

func (m *meter) describeQuota(plan *match.Plan, share int64, now time.Time) Limit {
	return m.describeAmount(QuotaExceeded, plan.Quota, plans.Used.Calls, m.divisor(share), now.Unix())
}

func (m *meter) describeBudget(plan *match.Plan, share int64, now time.Time) Limit {
	return m.describeAmount(BudgetExceeded, plan.ModelTokens, plans.Used.Tokens, m.divisor(share), now.Unix())
}

// divisor returns among how many gateways this one divides what is left. An open question leaves it only its share.
func (m *meter) divisor(share int64) int64 {
	if m.question != nil {
		return max(share, m.question.gateways)
	}
	return share
}

func (m *meter) describeAmount(reason Reason, l plans.Limit, amount func(plans.Used, plans.Period) int64, share, now int64) Limit {
	if !l.IsSet() {
		return Limit{}
	}
	own := amount(m.sent.At(now), l.Per) + amount(m.fresh.At(now), l.Per)
	left := (l.Limit-amount(m.known.At(now), l.Per)+share-1)/share - own
	return Limit{Reason: reason, Limit: l.Limit, Per: string(l.Per), Remaining: max(left, 0), Reset: time.Unix(l.Per.End(now), 0)}
}

// describeTightest returns the rate or the quota, whichever leaves fewer calls.
func (m *meter) describeTightest(plan *match.Plan, share int64, now time.Time) Limit {
	l, quota := m.describeRate(share, now), m.describeQuota(plan, share, now)
	if l.Limit == 0 || quota.Limit != 0 && quota.Remaining <= l.Remaining {
		l = quota
	}
	if l.Limit != 0 {
		l.Plan = plan.Name
	}
	return l
}

func (m *meter) noteThrottled(reason Reason, now time.Time) {
	m.open.Figures.Throttled++
	m.noteReason(reason, now)
}

// noteReason remembers the latest refusal for each of the latest reasons, oldest first.
func (m *meter) noteReason(reason Reason, now time.Time) {
	others := slices.DeleteFunc(m.open.Refusals, func(r wire.LatestRefusal) bool { return r.Reason == string(reason) })
	m.open.Refusals = append(others[max(len(others)+1-plans.MaxReasons, 0):], wire.LatestRefusal{Reason: string(reason), At: now.Unix()})
}

// take returns what is not yet reported. It counts as sent from now on.
func (m *meter) take(now time.Time) []wire.Count {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closeCount()
	counts := m.closed
	for i := range counts {
		if counts[i].Calls > 0 || counts[i].ModelTokens > 0 {
			counts[i].FirstAgeUS = max(now.Sub(m.firstAt).Microseconds(), 0)
		}
	}
	m.closed = nil
	m.isListed = false
	m.firstAt = time.Time{}
	m.sent = m.sent.Plus(m.fresh)
	m.fresh = plans.Used{}
	return counts
}

// settle takes the leader's total, which includes all that was sent. t is nil if the answer has none. A partial total can only raise
// what is known. askedAt is when the gateway has sent its request.
func (m *meter) settle(t *wire.Total, isPartial bool, askedAt time.Time) {
	m.known = m.known.Plus(m.sent)
	m.sent = plans.Used{}
	if t == nil || t.Round != m.round {
		return
	}
	if isPartial {
		m.known = m.known.Max(t.Used)
	} else {
		m.known = t.Used
	}
	m.models.settle(t, m.open.ModelTokens, askedAt)
	if t.Rate == m.rate && m.rate.IsSet() {
		wait := time.Duration(t.FullInUS)*time.Microsecond + m.rate.Interval()*time.Duration(m.open.Calls)
		m.fullAt = latest(m.fullAt, askedAt.Add(wait))
	}
}
