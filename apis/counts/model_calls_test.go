package counts

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
)

// newModelFixture has a plan of 6,000 model tokens a minute.
func newModelFixture(t *testing.T) *fixture {
	f := newFixture(t)
	old, err := f.node.LocalView().Plan("default", "free")
	require.NoError(t, err)
	plan := &state.Plan{Tenant: "default", Name: "free", ModelTokenRate: &state.Limit{Limit: 6000, Per: "minute"}}
	f.node.MustPropose(t, &command.PutPlan{Plan: plan, Expect: old.GetGeneration()})
	return f
}

func (f *fixture) charges(calls, tokens, mean int64) wire.Count {
	c := f.calls("0/shop", calls)
	c.ModelTokens = tokens
	c.MeanTokens = mean
	return c
}

func TestGatewaysShareTheBucketOfModelTokens(t *testing.T) {
	f := newModelFixture(t)
	f.report(f.Service, "a", 1, f.charges(3, 3000, 1000))
	assert.Empty(t, f.report(f.Service, "c", 0).Items)

	f.report(f.Service, "b", 1, f.charges(3, 2500, 1000))
	totals := f.report(f.Service, "c", 0)
	require.Len(t, totals.Items, 1, "no call of the mean cost fits")
	assert.Equal(t, (55 * time.Second).Microseconds(), totals.Items[0].TokensFullInUS)

	old := f.charges(9, 9000, 1000)
	old.FirstAgeUS = (5 * time.Minute).Microseconds()
	totals = f.report(f.Service, "d", 1, old)
	assert.Equal(t, (55 * time.Second).Microseconds(), totals.Items[0].TokensFullInUS, "tokens from an outage")
}

func TestCallersMeanOutlastsGatewaysAndLeaders(t *testing.T) {
	f := newModelFixture(t)
	assert.Zero(t, f.report(f.Service, "a", 1, f.charges(4, 0, 0)).Items[0].MeanTokens)

	f.report(f.Service, "a", 2, f.charges(0, 1000, 1000))
	assert.EqualValues(t, 1000, f.report(f.Service, "b", 1, f.charges(1, 0, 0)).Items[0].MeanTokens, "running calls do not lower it")

	f.report(f.Service, "a", 3, f.charges(0, 3000, 900))
	require.NoError(t, f.Log(t.Context()))
	f.report(f.Service, "b", 2, f.charges(20, 0, 0))
	require.NoError(t, f.Log(t.Context()))
	assert.EqualValues(t, 900, f.report(f.newLeader(), "c", 1, f.charges(1, 0, 0)).Items[0].MeanTokens, "free calls do not lower it")
}
