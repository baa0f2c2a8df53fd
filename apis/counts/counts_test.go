package counts

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// fixture is a leader with the open API orders, whose plan allows 60 calls a minute and 10 a month.
type fixture struct {
	*Service
	t       *testing.T
	node    *testnode.Node
	now     time.Time
	round   int64
	term    uint64
	writes  int
	after   func(command.Command) // runs when a command is applied, unless it is nil
	outcome error                 // replaces the result of a command, which is applied anyway
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, node: testnode.New(t, testnode.Options{})}
	f.node.MustPropose(t, &command.PutPlan{Plan: &state.Plan{
		Tenant: "default", Name: "free", Rate: &state.Limit{Limit: 60, Per: "minute"}, Quota: &state.Limit{Limit: 10, Per: "month"},
	}})
	f.node.MustPropose(t, &command.PutAPI{Api: &state.API{
		Tenant: "default", Name: "orders", Subscription: state.Open, Plans: []string{"free"}, DefaultPlan: "free",
	}})
	api, err := f.node.LocalView().API("default", "orders")
	require.NoError(t, err)
	require.NotNil(t, api)
	f.round, f.now = api.GetCreatedAt(), f.node.Now()
	f.Service = f.newLeader()
	return f
}

func (f *fixture) newLeader() *Service {
	f.term++
	term := f.term
	return New(Config{
		View: f.node.View, Now: func() time.Time { return f.now }, Leader: func() (string, bool, uint64) { return "n1", true, term },
		Propose: func(ctx context.Context, c command.Command) (command.Result, error) {
			f.writes++
			result, err := f.node.Propose(ctx, c)
			if f.after != nil {
				f.after(c)
			}
			if f.outcome != nil {
				return command.Result{}, f.outcome
			}
			return result, err
		},
	})
}

func keyOf(caller string) plans.Key {
	return plans.Key{Tenant: "default", API: "orders", Caller: caller}
}

func (f *fixture) calls(caller string, n int64) wire.Count {
	return wire.Count{
		CountKey: keyOf(caller), Hour: f.now.Unix(), Figures: plans.Figures{Accepted: n}, Plan: "free", Round: f.round, Calls: n,
		APICreatedAt: f.round,
	}
}

// report sends a report of a gateway that still holds all its earlier ones.
func (f *fixture) report(to *Service, gateway string, number uint64, items ...wire.Count) *wire.Totals {
	report := &wire.CountReport{Reporter: "process", Number: number, Oldest: min(number, 1), Items: slices.Clone(items)}
	totals, err := to.Exchange(f.t.Context(), &Report{CountReport: report, Gateway: gateway})
	require.NoError(f.t, err)
	return totals
}

func (f *fixture) storedCalls(caller string) int64 {
	count, err := f.node.LocalView().CountOf(keyOf(caller))
	require.NoError(f.t, err)
	return count.GetMonthCalls()
}

func TestNewLeaderAsksForWhatWasNotLogged(t *testing.T) {
	f := newFixture(t)
	f.report(f.Service, "a", 1, f.calls("0/shop", 1))
	require.NoError(t, f.Log(t.Context()))
	f.report(f.Service, "a", 2, f.calls("0/shop", 2))

	next := f.newLeader()
	totals := f.report(next, "a", 3, f.calls("0/shop", 4))
	assert.EqualValues(t, 1, totals.Received, "it must not skip a report")
	assert.EqualValues(t, 1, totals.Logged)
	assert.True(t, totals.Partial)
	f.report(next, "a", 1, f.calls("0/shop", 1))
	f.report(next, "a", 2, f.calls("0/shop", 2))
	assert.EqualValues(t, 7, f.report(next, "a", 3, f.calls("0/shop", 4)).Items[0].Used.MonthCalls)

	require.NoError(t, next.Log(t.Context()))
	require.NoError(t, f.Log(t.Context()), "the old leader's command may still arrive")
	assert.EqualValues(t, 7, f.storedCalls("0/shop"))
}

func TestLogWithAnUnknownOutcomeIsNotRepeated(t *testing.T) {
	f := newFixture(t)
	f.report(f.Service, "a", 1, f.calls("0/shop", 3))
	f.outcome = command.ErrUnavailable
	require.Error(t, f.Log(t.Context()))
	f.outcome = nil
	f.report(f.Service, "a", 2, f.calls("0/shop", 1))
	require.NoError(t, f.Log(t.Context()))
	assert.EqualValues(t, 1, f.report(f.Service, "a", 0).Received)
	f.report(f.Service, "a", 2, f.calls("0/shop", 1))
	require.NoError(t, f.Log(t.Context()))
	assert.EqualValues(t, 4, f.storedCalls("0/shop"))
}

func TestUsedUpCountIsToldOnceToEachGatewayByEveryLeader(t *testing.T) {
	f := newFixture(t)
	f.report(f.Service, "a", 1, f.calls("0/shop", 10), f.calls("0/modest", 9))
	require.NoError(t, f.Log(t.Context()))
	f.now = f.now.Add(2 * idleTime)
	require.NoError(t, f.Log(t.Context()))
	assert.Len(t, f.tally.Load().totals, 1, "the idle count is forgotten")
	for _, leader := range []*Service{f.Service, f.newLeader()} {
		totals := f.report(leader, "b", 0)
		require.Len(t, totals.Items, 1)
		assert.Equal(t, "0/shop", totals.Items[0].Caller)
		again, err := leader.Exchange(t.Context(), &Report{CountReport: &wire.CountReport{Reporter: "process", Cursor: totals.Cursor}})
		require.NoError(t, err)
		assert.Empty(t, again.Items)
		foreign, err := leader.Exchange(t.Context(), &Report{CountReport: &wire.CountReport{Reporter: "c"}, Tenants: []string{"acme"}})
		require.NoError(t, err)
		assert.Empty(t, foreign.Items)
	}
}

func TestRateTakesAllGatewaysCallsFromTheirOwnTime(t *testing.T) {
	f := newFixture(t)
	early := f.calls("0/shop", 2)
	early.FirstAgeUS = 500_000
	assert.EqualValues(t, 1_500_000, f.report(f.Service, "a", 1, early).Items[0].FullInUS)
	assert.EqualValues(t, 4_500_000, f.report(f.Service, "b", 1, f.calls("0/shop", 3)).Items[0].FullInUS)
	early.FirstAgeUS = time.Hour.Microseconds()
	assert.EqualValues(t, 4_500_000, f.report(f.Service, "c", 1, early).Items[0].FullInUS, "a gateway that was cut off")
	f.now = f.now.Add(2 * time.Second)
	assert.Equal(t, 3, f.report(f.Service, "a", 0).Gateways)
}

func TestDrainedRateOfAnHourIsToldToOtherGatewaysAfterAPause(t *testing.T) {
	f := newFixture(t)
	f.node.MustPropose(t, &command.PutPlan{Plan: &state.Plan{Tenant: "default", Name: "hourly", Rate: &state.Limit{Limit: 2, Per: "hour"}}})
	f.node.MustPropose(t, &command.PutAPI{Api: &state.API{
		Tenant: "default", Name: "stock", Subscription: state.Open, Plans: []string{"hourly"}, DefaultPlan: "hourly",
	}})
	api, err := f.node.LocalView().API("default", "stock")
	require.NoError(t, err)
	require.NotNil(t, api)
	calls := f.calls("0/shop", 2)
	calls.API = "stock"
	calls.Plan = "hourly"
	calls.Round = api.GetCreatedAt()
	f.report(f.Service, "a", 1, calls)
	f.now = f.now.Add(10 * time.Minute)
	require.NoError(t, f.Log(t.Context()))
	totals := f.report(f.Service, "b", 0)
	require.Len(t, totals.Items, 1)
	assert.Equal(t, (50 * time.Minute).Microseconds(), totals.Items[0].FullInUS)
}

func (f *fixture) ask(to *Service, gateway, caller string) wire.Total {
	request := &wire.CountReport{Reporter: "process", Questions: []wire.Question{{CountKey: keyOf(caller), Plan: "free", Round: f.round}}}
	totals, err := to.Exchange(f.t.Context(), &Report{CountReport: request, Gateway: gateway})
	require.NoError(f.t, err)
	require.Len(f.t, totals.Items, 1)
	return totals.Items[0]
}

func TestForgottenTotalIsAnsweredFromTheStateAndLogsNothing(t *testing.T) {
	f := newFixture(t)
	f.report(f.Service, "a", 1, f.calls("0/shop", 7))
	require.NoError(t, f.Flush(t.Context()))

	next := f.newLeader()
	assert.EqualValues(t, 7, f.ask(next, "b", "0/shop").Used.MonthCalls)
	require.NoError(t, next.Log(t.Context()))
	assert.Equal(t, 1, f.writes)
}

func TestUsedUpQuotaOfAUserStaysOutOfMemory(t *testing.T) {
	f := newFixture(t)
	f.report(f.Service, "a", 1, f.calls("user/1", 10))
	f.now = f.now.Add(2 * idleTime)
	require.NoError(t, f.Log(t.Context()))
	assert.Empty(t, f.tally.Load().totals)
	assert.Empty(t, f.report(f.newLeader(), "b", 0).Items)
	assert.EqualValues(t, 10, f.ask(f.Service, "b", "user/1").Used.MonthCalls)
}

func TestCallsLongAfterAResetCountWithoutItsRound(t *testing.T) {
	f := newFixture(t)
	afterReset := f.calls("owner/ann", 1)
	afterReset.Round++
	f.report(f.Service, "a", 1, f.calls("owner/ann", 5), afterReset)
	assert.EqualValues(t, 1, f.report(f.Service, "b", 1, f.calls("owner/ann", 2)).Items[0].Used.MonthCalls, "they may be from before")

	f.now = f.now.Add(time.Minute)
	f.report(f.Service, "b", 2, f.calls("owner/ann", 2))
	require.NoError(t, f.Log(t.Context()))
	assert.EqualValues(t, 3, f.storedCalls("owner/ann"))
}
