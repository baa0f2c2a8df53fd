package accesschange

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/state"
)

func TestALimitIsLowerIfItRefusesACallThatPassed(t *testing.T) {
	limit := func(n int64, per string) *state.Limit { return &state.Limit{Limit: n, Per: per} }
	for _, c := range []struct {
		old, next *state.Limit
		want      bool
	}{
		{nil, nil, false},
		{nil, limit(1000, "second"), true},
		{limit(10, "second"), nil, false},
		{limit(10, "second"), limit(10, "second"), false},
		{limit(10, "second"), limit(9, "second"), true},
		{limit(10, "second"), limit(600, "minute"), false},
		{limit(10, "second"), limit(599, "minute"), true},
		{limit(600, "minute"), limit(10, "second"), true},
		{limit(600, "minute"), limit(600, "second"), false},
	} {
		assert.Equal(t, c.want, isLower(c.old, c.next), "from %v to %v", c.old, c.next)
	}
}

func TestANewRateIsNoLossIfTheOldQuotaWasBelowIt(t *testing.T) {
	free := &state.Plan{Quota: &state.Limit{Limit: 20, Per: "day"}}
	gold := &state.Plan{Rate: &state.Limit{Limit: 100, Per: "second"}, Quota: &state.Limit{Limit: 100_000, Per: "day"}}
	assert.False(t, lowersLimit(free, gold))
	assert.True(t, lowersLimit(gold, free))
	assert.True(t, lowersLimit(nil, gold))
}

func TestFewerModelsOrTokensAMinuteAreALoss(t *testing.T) {
	one, two := &state.Plan{Models: []string{"small"}}, &state.Plan{Models: []string{"large", "small"}}
	assert.True(t, lowersLimit(nil, two))
	assert.True(t, lowersLimit(two, one))
	assert.False(t, lowersLimit(one, two))
	assert.False(t, lowersLimit(one, nil))
	assert.True(t, lowersLimit(nil, &state.Plan{ModelTokenRate: &state.Limit{Limit: 1000, Per: "minute"}}))
}
