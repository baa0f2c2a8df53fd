// Package plans holds the arithmetic of rates, quotas and budgets (ADR 49). Gateways, the leader and the state machine all count by
// it. Times are Unix seconds, and days and months are those of UTC.
package plans

import (
	"strings"
	"time"
)

// Period is the time for which a limit counts.
type Period string

// The periods.
const (
	Second Period = "second"
	Minute Period = "minute"
	Hour   Period = "hour"
	Day    Period = "day"
	Month  Period = "month"
)

// Length returns the length of a period other than Month.
func (p Period) Length() time.Duration {
	switch p {
	case Second:
		return time.Second
	case Minute:
		return time.Minute
	case Hour:
		return time.Hour
	}
	return 24 * time.Hour
}

// Start returns the start of the period that holds the time at.
func (p Period) Start(at int64) int64 { return p.Shift(at, 0) }

// End returns the start of the period after the one that holds the time at.
func (p Period) End(at int64) int64 { return p.Shift(at, 1) }

// Shift returns the start of the nth period after the one that holds the time at. n may be negative.
func (p Period) Shift(at int64, n int) int64 {
	if p == Month {
		year, month, _ := time.Unix(at, 0).UTC().Date()
		return time.Date(year, month+time.Month(n), 1, 0, 0, 0, 0, time.UTC).Unix()
	}
	length := int64(p.Length() / time.Second)
	return (at/length + int64(n)) * length
}

// Retention returns for how many hours, days or months usage is kept, with the running one.
func (p Period) Retention() int {
	switch p {
	case Hour:
		return 48
	case Day:
		return 90
	}
	return 24
}

// The largest limits. Every count stays a number that JSON holds exactly.
const (
	MaxRate   = 1_000_000
	MaxAmount = 1_000_000_000_000_000
)

// Limit allows a number of calls or model tokens in each period. The zero value is no limit.
type Limit struct {
	Limit int64  `json:"limit"`
	Per   Period `json:"per"`
}

// IsSet reports whether l limits anything.
func (l Limit) IsSet() bool { return l.Limit > 0 }

// IsRate reports whether l is valid as a rate.
func (l Limit) IsRate() bool {
	return l.IsSet() && l.Limit <= MaxRate && (l.Per == Second || l.Per == Minute || l.Per == Hour)
}

// IsQuota reports whether l is valid as a quota or a budget.
func (l Limit) IsQuota() bool {
	return l.IsSet() && l.Limit <= MaxAmount && (l.Per == Day || l.Per == Month)
}

// Interval returns the time in which a rate that is set gains room for one call.
func (l Limit) Interval() time.Duration {
	return max(l.Per.Length()/time.Duration(l.Limit), time.Nanosecond)
}

// Plan names the limits of a subscription.
type Plan struct {
	Name        string `json:"name"`
	Rate        Limit  `json:"rate,omitzero"`
	Quota       Limit  `json:"quota,omitzero"`
	ModelTokens Limit  `json:"model_tokens,omitzero"`
	PerUser     bool   `json:"per_user,omitempty"` // each user of a subscriber has the limits to herself

	ModelTokenRate Limit    `json:"model_token_rate,omitzero"`
	Models         []string `json:"models,omitempty"` // that a call's body may name; empty: any
}

// HasAmount reports whether the plan has a quota or a budget.
func (p *Plan) HasAmount() bool { return p.Quota.IsSet() || p.ModelTokens.IsSet() }

// IsUsedUp reports whether u leaves nothing of the plan's quota or budget at the time now.
func (p *Plan) IsUsedUp(u Used, now int64) bool {
	u = u.At(now)
	return p.Quota.IsSet() && u.Calls(p.Quota.Per) >= p.Quota.Limit ||
		p.ModelTokens.IsSet() && u.Tokens(p.ModelTokens.Per) >= p.ModelTokens.Limit
}

// Used holds the calls and model tokens of one day and of its month. Both are always counted, so that a plan can change its period.
type Used struct {
	Day         int64 `json:"day,omitempty"` // its start
	DayCalls    int64 `json:"day_calls,omitempty"`
	DayTokens   int64 `json:"day_tokens,omitempty"`
	MonthCalls  int64 `json:"month_calls,omitempty"`
	MonthTokens int64 `json:"month_tokens,omitempty"`
}

const secondsPerDay = 24 * 3600

// At returns what is left of u at the time now. A time before u's day changes nothing.
func (u Used) At(now int64) Used {
	if now < u.Day+secondsPerDay {
		return u
	}
	next := Used{Day: Day.Start(now)}
	if (u.MonthCalls != 0 || u.MonthTokens != 0) && u.Day >= Month.Start(now) {
		next.MonthCalls = u.MonthCalls
		next.MonthTokens = u.MonthTokens
	}
	return next
}

// Add counts calls and model tokens of the time at. Late ones count only for the periods that they belong to. Calls that are
// given back are negative.
func (u *Used) Add(at, calls, tokens int64) {
	*u = u.At(at)
	if at >= u.Day {
		u.DayCalls = Sum(u.DayCalls, calls)
		u.DayTokens = Sum(u.DayTokens, tokens)
	}
	if at >= u.Day || at >= Month.Start(u.Day) {
		u.MonthCalls = Sum(u.MonthCalls, calls)
		u.MonthTokens = Sum(u.MonthTokens, tokens)
	}
}

// Plus returns the sum of u and other, for the later of their days.
func (u Used) Plus(other Used) Used { return u.combine(other, Sum) }

// Max returns the larger of each count of u and other, for the later of their days.
func (u Used) Max(other Used) Used {
	return u.combine(other, func(a, b int64) int64 { return max(a, b) })
}

func (u Used) combine(other Used, with func(a, b int64) int64) Used {
	day := max(u.Day, other.Day)
	a, b := u.At(day), other.At(day)
	return Used{
		day, with(a.DayCalls, b.DayCalls), with(a.DayTokens, b.DayTokens), with(a.MonthCalls, b.MonthCalls), with(a.MonthTokens, b.MonthTokens),
	}
}

// Calls returns the calls of the Day or Month.
func (u Used) Calls(per Period) int64 {
	if per == Day {
		return u.DayCalls
	}
	return u.MonthCalls
}

// Tokens returns the model tokens of the Day or Month.
func (u Used) Tokens(per Period) int64 {
	if per == Day {
		return u.DayTokens
	}
	return u.MonthTokens
}

// Sum adds two counts of at most MaxAmount, and stops at MaxAmount.
func Sum(a, b int64) int64 { return min(a+b, MaxAmount) }

// AreCounts reports whether all numbers are from 0 to MaxAmount.
func AreCounts(numbers ...int64) bool {
	for _, n := range numbers {
		if n < 0 || n > MaxAmount {
			return false
		}
	}
	return true
}

// MaxReasons is for how many reasons a count remembers the latest refusal.
const MaxReasons = 5

// Others is the caller under which an API's usage lists all that have no subscription.
const Others = ""

// OwnerPrefix begins the name of the count that an owner's applications share. The rest is the owner, as the application names her.
const OwnerPrefix = "owner/"

// UserPrefix begins the name of a caller that is a user. Callers without one of these prefixes are holders of subscriptions.
const UserPrefix = "user/"

// IsUser reports whether a caller is a user.
func IsUser(caller string) bool { return strings.HasPrefix(caller, UserPrefix) }

// Key identifies a count.
type Key struct {
	Tenant  string `json:"tenant"`
	API     string `json:"api"`
	Caller  string `json:"caller,omitempty"`
	Sandbox bool   `json:"sandbox,omitempty"`
}
