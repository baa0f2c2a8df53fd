package counts

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/plans"
)

// statement returns the lines of a month's statement, without their columns month and api.
func (f *fixture) statement(monthsAgo int) []string { return f.statementOf(f.round, monthsAgo) }

func (f *fixture) statementOf(createdAt int64, monthsAgo int) (lines []string) {
	found, err := f.ReadStatement(f.t.Context(), API{"default", "orders"}, createdAt, plans.Month.Shift(f.now.Unix(), -monthsAgo))
	require.NoError(f.t, err)

	var text strings.Builder
	require.NoError(f.t, found.WriteCSV(&text))
	for line := range strings.Lines(text.String()) {
		lines = append(lines, strings.SplitN(strings.TrimSpace(line), ",", 3)[2])
	}
	return lines
}

func TestStatementHasOneMonthWithItsPlansAndModels(t *testing.T) {
	f := newFixture(t)
	f.node.MustPropose(t, &command.PutApplication{Application: &state.Application{Tenant: "default", Id: "a1", Name: "=Shop"}})
	earlier := f.calls("app/a1", 9)
	earlier.Hour = plans.Month.Start(f.now.Unix()) - 1
	earlier.Figures.Failed = 2
	sandbox := f.calls("app/a1", 1)
	sandbox.Sandbox = true
	chat := f.calls("app/a1", 2)
	chat.Figures.ModelTokens = 21
	chat.Models.Add("small", plans.Tokens{Input: 1, Output: 2, Cached: 3, CacheWrite: 1})
	chat.Models.Add(plans.OtherModels, plans.Tokens{Input: 4, Output: 5, Cached: 6, CacheWrite: 3})
	f.report(f.Service, "a", 1, earlier, sandbox, chat, f.calls("user/ann", 4))

	const columns = "name,owner,plan,key_type,served,failed,refused,throttled,application,owner_id,shared_by,client_id,key_manager"
	for range 2 { // from the leader's memory, and then from the store
		assert.Equal(t, []string{columns}, f.statement(2))
		assert.Equal(t, []string{columns, "'=Shop,,free,PRODUCTION,7,2,0,0,a1,,,,"}, f.statement(1))
		assert.Equal(t, []string{
			columns + ",model_tokens,estimated_tokens,input_tokens,output_tokens,cached_tokens," +
				"input_tokens:small,output_tokens:small,cached_tokens:small," +
				"input_tokens:(other models),output_tokens:(other models),cached_tokens:(other models)," +
				"cache_write_tokens:small,cache_write_tokens:(other models),cache_write_tokens",
			"'=Shop,,free,PRODUCTION,2,0,0,0,a1,,,,,21,0,5,7,9,1,2,3,4,5,6,1,3,4",
			"'=Shop,,free,SANDBOX,1,0,0,0,a1,,,,,0,0,0,0,0,0,0,0,0,0,0,0,0,0",
			"(all other callers),,,PRODUCTION,4,0,0,0,,,,,,0,0,0,0,0,0,0,0,0,0,0,0,0,0",
		}, f.statement(0))
		require.NoError(t, f.Log(t.Context()))
	}
}

func TestStatementHasAnIdleSubscriberWithoutTellingWhoseItIs(t *testing.T) {
	f := newFixture(t)
	f.node.MustPropose(t, &command.PutUser{User: &state.User{Tenant: "default", Id: "u1", Username: "ann", Key: "ann"}})
	f.node.MustPropose(t, &command.PutApplication{Application: &state.Application{Tenant: "default", Id: "a1", Name: "Shop", Owner: "u1"}})
	f.node.MustPropose(t, &command.PutSubscription{
		Subscription: &state.Subscription{Tenant: "default", Api: "orders", Holder: "app/a1", Granted: &state.Terms{}},
	})
	assert.Empty(t, f.statement(1)[1:])
	assert.Equal(t, []string{"Shop,,free,PRODUCTION,0,0,0,0,a1,,,,"}, f.statement(0)[1:])

	f.report(f.Service, "a", 1, f.calls("app/a1", 1))
	assert.Equal(t, []string{"Shop,ann,free,PRODUCTION,1,0,0,0,a1,u1,,,"}, f.statement(0)[1:])
}

func TestStatementHasARowForEachPlan(t *testing.T) {
	f := newFixture(t)
	f.node.MustPropose(t, &command.PutApplication{Application: &state.Application{Tenant: "default", Id: "a1", Name: "Shop"}})
	f.node.MustPropose(t, &command.PutSubscription{
		Subscription: &state.Subscription{Tenant: "default", Api: "orders", Holder: "app/a1", Granted: &state.Terms{}},
	})
	onGold := f.calls("app/a1", 9)
	onGold.Plan = "gold"
	f.report(f.Service, "a", 1, onGold)
	require.NoError(t, f.Log(t.Context()))

	stopped := f.calls("app/a1", 0)
	stopped.Figures = plans.Figures{Refused: 1, Throttled: 2}
	f.report(f.Service, "a", 2, stopped)
	for range 2 { // from the leader's memory, and then from the store
		assert.Equal(t, []string{"Shop,,free,PRODUCTION,0,0,1,2,a1,,,,", "Shop,,gold,PRODUCTION,9,0,0,0,a1,,,,"}, f.statement(0)[1:])
		require.NoError(t, f.Log(t.Context()))
	}

	failed := f.calls("app/a1", 0) // admitted before the change
	failed.Figures.Failed = 1
	failed.UsagePlan = "gold"
	beforePlans := wire.Count{CountKey: keyOf("app/a1"), Hour: f.now.Unix(), Figures: plans.Figures{Accepted: 3}, APICreatedAt: f.round}
	f.report(f.Service, "a", 3, f.calls("app/a1", 1), onGold, failed, beforePlans)
	for range 2 {
		assert.Equal(t, []string{
			"Shop,,,PRODUCTION,3,0,0,0,a1,,,,", "Shop,,free,PRODUCTION,1,0,1,2,a1,,,,", "Shop,,gold,PRODUCTION,17,1,0,0,a1,,,,",
		}, f.statement(0)[1:])
		require.NoError(t, f.Log(t.Context()))
	}
}

func TestRefusalsWithoutAPlanMakeNoRowOfTheirOwn(t *testing.T) {
	f := newFixture(t)
	f.node.MustPropose(t, &command.PutApplication{Application: &state.Application{Tenant: "default", Id: "a1", Name: "Shop"}})
	refused := wire.Count{CountKey: keyOf("app/a1"), Hour: f.now.Unix(), Figures: plans.Figures{Refused: 3}, APICreatedAt: f.round}
	f.report(f.Service, "a", 1, f.calls("app/a1", 1), refused)
	assert.Equal(t, []string{"Shop,,free,PRODUCTION,1,0,3,0,a1,,,,"}, f.statement(0)[1:])
}

func TestLateReportGoesToTheAPIThatWasCalled(t *testing.T) {
	f := newFixture(t)
	f.node.MustPropose(t, &command.PutApplication{Application: &state.Application{Tenant: "default", Id: "a1", Name: "Shop"}})
	f.report(f.Service, "a", 1, f.calls("app/a1", 1))
	f.node.MustPropose(t, &command.DeleteAPI{Tenant: "default", Name: "orders", Purge: true})
	f.report(f.Service, "a", 2, f.calls("app/a1", 2))

	f.node.MustPropose(t, &command.PutAPI{Api: &state.API{
		Tenant: "default", Name: "orders", Subscription: state.Open, Plans: []string{"free"}, DefaultPlan: "free",
	}})
	api, err := f.node.LocalView().API("default", "orders")
	require.NoError(t, err)
	later := f.calls("app/a1", 8)
	later.Round = api.GetCreatedAt()
	later.APICreatedAt = api.GetCreatedAt()
	totals := f.report(f.Service, "a", 3, f.calls("app/a1", 4), later)
	assert.EqualValues(t, 8, totals.Items[0].Used.MonthCalls)

	for range 2 { // from the leader's memory, and then from the store
		assert.Equal(t, []string{"Shop,,free,PRODUCTION,7,0,0,0,a1,,,,"}, f.statement(0)[1:])
		assert.Equal(t, []string{"Shop,,free,PRODUCTION,8,0,0,0,a1,,,,"}, f.statementOf(api.GetCreatedAt(), 0)[1:])
		require.NoError(t, f.Log(t.Context()))
	}
}

func TestCellsHoldNoFormulas(t *testing.T) {
	for text, want := range map[string]string{
		"e-mail + shop": "e-mail + shop",
		"=1+1":          "'=1+1",
		" @SUM(A1)":     " '@SUM(A1)",
		"a;-2":          "a;'-2",
		`a;"+2`:         `a;"'+2`,
		"\t=1\r\n=2":    " '=1  =2",
		"\x1b[2J":       " [2J",
	} {
		assert.Equal(t, want, DefuseCell(text))
	}
}
