package core

import (
	"cmp"
	"net/http"
	"strconv"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/plans"
)

const (
	// firstCalls is how many calls to a model may run at once while nobody knows what their caller's calls cost.
	firstCalls = 4
	// recentCalls is about how many calls make up a caller's mean cost.
	recentCalls = 8
)

// modelCalls is the part of a meter that knows a caller's running calls to a model, and her rate of tokens. The meter's lock guards it.
type modelCalls struct {
	running int64
	excess  int64 // tokens by which the prompts of the running calls exceed the mean

	// The mean tokens of a call, or 0 while that is unknown.
	ownMean   int64 // at this gateway
	heardMean int64 // by the leader
	samples   int64 // in ownMean, up to recentCalls

	rate   plans.Limit
	fullAt time.Time // when the rate's bucket is full again
}

func (c *modelCalls) mean() int64 { return cmp.Or(c.ownMean, c.heardMean) }

func (c *modelCalls) noteCost(tokens int64) {
	c.samples = min(c.samples+1, recentCalls)
	c.ownMean += (tokens - c.ownMean) / c.samples
}

// follow fills the bucket when the rate has changed, or the count was reset.
func (c *modelCalls) follow(rate plans.Limit, isReset bool) {
	if rate != c.rate || isReset {
		c.rate = rate
		c.fullAt = time.Time{}
	}
}

// take takes charged tokens from this gateway's share of the bucket. That may run into debt, since the answer is already given.
func (c *modelCalls) take(tokens, share int64, now time.Time) {
	if c.rate.IsSet() {
		c.fullAt = latest(c.fullAt, now).Add(c.rate.RefillTime(tokens * share))
	}
}

// settle takes the leader's total, which lacks the unreported tokens.
func (c *modelCalls) settle(t *wire.Total, unreported int64, askedAt time.Time) {
	c.heardMean = cmp.Or(t.MeanTokens, c.heardMean)
	if t.TokenRate == c.rate && c.rate.IsSet() {
		wait := time.Duration(t.TokensFullInUS)*time.Microsecond + c.rate.RefillTime(unreported)
		c.fullAt = latest(c.fullAt, askedAt.Add(wait))
	}
}

// describeRate returns the state of the rate. RetryAfter is set unless the bucket has room for a call of the caller's mean cost.
func (c *modelCalls) describeRate(share int64, now time.Time) Limit {
	if !c.rate.IsSet() {
		return Limit{}
	}

	full := latest(c.fullAt, now)
	room := time.Minute - full.Sub(now)
	needed := min(c.rate.RefillTime(max(c.mean(), 1)*share), time.Minute)
	return Limit{
		Reason:     TokenRateLimited,
		Limit:      c.rate.Limit,
		Per:        string(c.rate.Per),
		Remaining:  max(int64(float64(c.rate.Limit)*room.Minutes())/share, 0),
		Reset:      full,
		RetryAfter: max(needed-room, 0),
	}
}

// findReserved returns the limit of which the running calls leave nothing for another, or the zero value. A gateway does not hear of the
// calls that run at the others, so it sets aside no more than its part of the budget.
func (m *meter) findReserved(plan *match.Plan, share, gateways int64, now time.Time) Limit {
	if m.models.running == 0 {
		return Limit{}
	}

	mean := m.models.mean()
	for _, l := range [...]Limit{m.describeBudget(plan, max(share, gateways), now), m.models.describeRate(share, now)} {
		left := l.Remaining - m.models.excess
		room := int64(firstCalls)
		switch {
		case mean == 0:
		case gateways > 1: // or each of them would round up
			room = left / mean
		default:
			room = (left + mean - 1) / mean
		}
		if l.Limit != 0 && m.models.running >= room {
			return l
		}
	}
	return Limit{}
}

// Reservation stands for a running call to a model. It holds a part of the caller's budget until it is released.
type Reservation struct {
	meter      *meter
	excess     int64 // its part of modelCalls.excess
	isReleased bool  // guarded by the meter's lock
}

// Reserve sets aside the recent mean cost of the caller's calls to a model, or the estimated tokens of this call's prompt if those are
// more. Call it before Count. It returns nil if the plan does not limit model tokens. If the plan has no room, or the running calls may
// use up what is left, the error is a *Refusal with the status 429, and Count must not follow. Otherwise call Release however the call
// ends, also if Count refuses it.
func (c Call) Reserve(prompt int64) (*Reservation, error) {
	if !c.HasBudget() {
		return nil, nil
	}

	c.g.ledger.learn(c.account, c.at)
	r, refusal := c.g.ledger.reserve(c.account, min(prompt, plans.MaxAmount), c.at)
	if refusal != nil {
		c.g.counts.countDecision(refusal)
		return nil, refusal.withClient(c.Identity.Tenant, c.Identity.ClientID)
	}
	return r, nil
}

func (l *ledger) reserve(a *account, prompt int64, now time.Time) (*Reservation, *Refusal) {
	if a.shared != nil {
		r, refusal := l.reserve(a.shared, prompt, now)
		if refusal != nil {
			m := l.lockMeter(a, now)
			defer m.mu.Unlock()
			m.noteThrottled(refusal.Reason, now)
		}
		return r, refusal
	}

	m := l.lockMeter(a, now)
	defer m.mu.Unlock()

	share := l.share.Load()
	if refusal := m.refuse(a.plan, 1, share, now); refusal != nil { // its wait is the true one
		return nil, refusal
	}

	if reserved := m.findReserved(a.plan, share, l.gateways.Load(), now); reserved.Limit != 0 {
		reserved.Plan = a.plan.Name
		m.noteThrottled(TokensReserved, now)
		return nil, newReservedRefusal(reserved, now)
	}

	r := &Reservation{meter: m, excess: max(prompt-m.models.mean(), 0)}
	m.models.running++
	m.models.excess += r.excess
	return r, nil
}

// newReservedRefusal invites a retry, since the running calls may cost less than is set aside for them.
func newReservedRefusal(l Limit, now time.Time) *Refusal {
	l.Reason = TokensReserved
	l.Remaining = 0
	l.RetryAfter = time.Second
	l.Reset = now.Add(l.RetryAfter)
	return &Refusal{
		Reason: TokensReserved, Status: http.StatusTooManyRequests, Limit: &l,
		Message: "your running calls may need all model tokens that are left; try again shortly, or make fewer calls at once",
	}
}

// Release ends the reservation. cost is the sum of the tokens that ChargeModelTokens has got for the call, and 0 leaves the caller's mean
// as it is. Only the first call counts. r may be nil.
func (r *Reservation) Release(cost int64) {
	if r == nil {
		return
	}

	m := r.meter
	m.mu.Lock()
	defer m.mu.Unlock()
	if r.isReleased {
		return
	}

	r.isReleased = true
	m.models.running--
	m.models.excess -= r.excess
	if cost > 0 {
		m.models.noteCost(min(cost, plans.MaxAmount))
	}
}

// Models returns the only models that the caller's plan allows, or nil if it allows any. Do not modify the result.
func (c Call) Models() []string {
	if c.account == nil || c.account.plan == nil {
		return nil
	}
	return c.account.plan.Models
}

// TokenHeaders describes the caller's budget or rate of model tokens, whichever leaves fewer, in OpenAI's headers
// X-RateLimit-Limit-Tokens, X-RateLimit-Remaining-Tokens and X-RateLimit-Reset-Tokens. The last is a duration such as 6m0s. Running calls
// are not deducted. It returns nil if there is neither, or if the gateway does not know what is left of the budget.
func (c Call) TokenHeaders() []Header {
	if !c.HasBudget() {
		return nil
	}

	m := c.g.ledger.lockMeter(c.account.limited(), c.at)
	known := c.g.ledger.knowsTotal(m, c.at)
	share := c.g.ledger.share.Load()
	l := m.describeBudget(c.account.plan, share, c.at)
	rate := m.models.describeRate(share, c.at)
	m.mu.Unlock()

	if l.Limit != 0 && !known {
		return nil
	}
	if l.Limit == 0 || rate.Limit != 0 && rate.Remaining < l.Remaining {
		l = rate
	}
	return []Header{
		{"X-RateLimit-Limit-Tokens", strconv.FormatInt(l.Limit, 10)},
		{"X-RateLimit-Remaining-Tokens", strconv.FormatInt(l.Remaining, 10)},
		{"X-RateLimit-Reset-Tokens", (l.Reset.Sub(c.at) + time.Second - 1).Truncate(time.Second).String()},
	}
}
