package counts

import (
	"cmp"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/plans"
)

// modelCalls is the part of a total that knows what a caller's calls to a model cost, and her rate of tokens.
type modelCalls struct {
	mean   int64 // tokens of a call, by the gateway that has reported last; 0 before her first charge
	rate   plans.Limit
	fullAt time.Time // of the rate's bucket
}

// add takes an item of a report, whose first call or charge was at the time first.
func (m *modelCalls) add(rate plans.Limit, c *wire.Count, first, now time.Time) {
	m.mean = cmp.Or(c.MeanTokens, m.mean)
	if rate != m.rate {
		m.rate = rate
		m.fullAt = time.Time{}
	}

	// A gateway that was cut off has kept to its share, and its old tokens must not stop the others now.
	if !rate.IsSet() || c.ModelTokens == 0 || now.Sub(first) > time.Minute+settleTime {
		return
	}
	if first.After(m.fullAt) {
		m.fullAt = first
	}
	m.fullAt = m.fullAt.Add(rate.RefillTime(c.ModelTokens))
}

// isDrained reports whether the bucket has no room for a call of the mean cost.
func (m *modelCalls) isDrained(now time.Time) bool {
	return m.fullAt.After(now) && m.fullAt.Sub(now)+m.rate.RefillTime(m.mean) > time.Minute
}

func (m *modelCalls) describe(out *wire.Total, now time.Time) {
	out.MeanTokens = m.mean
	out.TokenRate = m.rate
	if m.fullAt.After(now) {
		out.TokensFullInUS = m.fullAt.Sub(now).Microseconds()
	}
}
