package fsm

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
)

var meteredKey = plans.Key{Tenant: "default", API: "metered", Caller: "app/a1"}

func testPlan(name string) *state.Plan {
	return &state.Plan{Tenant: "default", Name: name, Rate: &state.Limit{Limit: 5, Per: "second"}, Quota: &state.Limit{Limit: 10, Per: "day"}}
}

func apiWithPlans(names ...string) *state.API {
	return &state.API{Tenant: "default", Name: "metered", EveryKeyManager: true, Plans: names, DefaultPlan: names[0]}
}

func subscribeToPlans() *command.PutSubscription {
	return &command.PutSubscription{
		Subscription: &state.Subscription{Tenant: "default", Api: "metered", Holder: "app/a1", Granted: &state.Terms{}},
	}
}

// callsAt returns n accepted calls under the plan gold, in the first round of an API that was created at t0.
func callsAt(seconds, n int64) *state.CountChange {
	return &state.CountChange{
		Caller: "app/a1", Hour: &state.UsageInterval{Start: plans.Hour.Start(seconds), Accepted: n}, Plan: "gold", Round: t0, Calls: n,
	}
}

func recordCalls(after, last uint64, changes ...*state.CountChange) *command.RecordCounts {
	return &command.RecordCounts{
		Reports: []*command.ReportRange{{Reporter: "edge/1", After: after, Last: last}},
		Apis:    []*command.APICounts{{Tenant: "default", Api: "metered", Changes: changes}},
	}
}

func newMeteredNode(t *testing.T) *testNode {
	n := newBootedNode(t)
	app := testApplication("a1")
	app.Name = "The \"Shop\"\\\n"
	n.must(&command.PutApplication{Application: app})
	n.must(&command.PutPlan{Plan: testPlan("gold")})
	n.must(&command.PutAPI{Api: apiWithPlans("gold")})
	n.must(subscribeToPlans())
	return n
}

func (n *testNode) meteredCount() *state.Count {
	count, err := n.View().CountOf(meteredKey)
	require.NoError(n.t, err)
	return count
}

func TestReportIsLoggedOnce(t *testing.T) {
	n := newMeteredNode(t)
	n.must(recordCalls(0, 3, callsAt(t0/1000, 2)))
	n.mustReject(recordCalls(0, 3, callsAt(t0/1000, 2)), command.Stale)
	n.mustReject(recordCalls(2, 4, callsAt(t0/1000, 2)), command.Stale)
	n.must(recordCalls(3, 4, callsAt(t0/1000, 1)))
	assert.EqualValues(t, 3, n.meteredCount().GetDayCalls())
	assert.EqualValues(t, 3, n.meteredCount().GetHour().GetAccepted())
}

func TestLateCallsBelongToTheirOwnDay(t *testing.T) {
	n := newMeteredNode(t)
	yesterday := plans.Day.Start(t0/1000) - 1
	n.must(recordCalls(0, 1, callsAt(t0/1000, 2), callsAt(yesterday, 7)))
	assert.EqualValues(t, 2, n.meteredCount().GetDayCalls())
	usage, err := n.View().Usage(meteredKey)
	require.NoError(t, err)
	require.Len(t, usage.GetDays(), 1)
	assert.Equal(t, plans.Day.Start(yesterday), usage.GetDays()[0].GetStart())
	assert.EqualValues(t, 7, usage.GetDays()[0].GetAccepted())
}

func TestCallsFromBeforeAResetCountOnlyAsUsage(t *testing.T) {
	n := newMeteredNode(t)
	n.must(recordCalls(0, 1, callsAt(t0/1000, 2)))
	n.must(&command.ResetCount{Tenant: "default", Api: "metered", Holder: "app/a1"})
	after := callsAt(t0/1000, 1)
	after.Round = n.meteredCount().GetRound()
	n.must(recordCalls(1, 2, callsAt(t0/1000, 4), after))
	assert.EqualValues(t, 1, n.meteredCount().GetDayCalls())
	assert.EqualValues(t, 7, n.meteredCount().GetHour().GetAccepted())

	n.must(&command.DeleteSubscription{Tenant: "default", Api: "metered", Holder: "app/a1"})
	n.must(subscribeToPlans())
	n.must(recordCalls(2, 3, callsAt(t0/1000, 2)))
	assert.EqualValues(t, 3, n.meteredCount().GetDayCalls(), "subscribing again neither resets the count nor stops it")
}

func TestAuditLogIsToldOnceThatAQuotaIsNearlyAndWhollyUsed(t *testing.T) {
	n := newMeteredNode(t)
	var told []string
	record := func(number uint64, at, calls int64) {
		before, err := n.View().AuditHead("default")
		require.NoError(t, err)
		n.must(recordCalls(number-1, number, callsAt(at, calls)))
		after, err := n.View().AuditHead("default")
		require.NoError(t, err)
		b := state.NewBatch(n.View())
		defer b.Close()
		for seq := before.GetSeq() + 1; seq <= after.GetSeq(); seq++ {
			line, err := b.AuditLine("default", seq)
			require.NoError(t, err)
			var row struct {
				Action string
				After  map[string]any
			}
			require.NoError(t, json.Unmarshal(line, &row))
			assert.Equal(t, "The \"Shop\"\\\n", row.After["application_name"])
			told = append(told, row.Action)
		}
	}
	record(1, t0/1000, 7)
	assert.Empty(t, told)
	record(2, t0/1000, 1)
	record(3, t0/1000, 1)
	assert.Equal(t, []string{"nearly_used"}, told)
	record(4, t0/1000, 1)
	record(5, t0/1000, 1)
	assert.Equal(t, []string{"nearly_used", "used_up"}, told)
	record(6, plans.Day.End(t0/1000), 10)
	assert.Equal(t, []string{"nearly_used", "used_up", "nearly_used", "used_up"}, told, "the next day")
}

func TestOfferedPlanMustExistAndCannotBeDeleted(t *testing.T) {
	n := newMeteredNode(t)
	other := apiWithPlans("gold", "missing")
	other.Name = "other"
	n.mustReject(&command.PutAPI{Api: other}, command.Stale)
	n.mustReject(&command.DeletePlan{Tenant: "default", Name: "gold"}, command.Conflict)

	n.must(&command.DeleteAPI{Tenant: "default", Name: "metered"})
	n.must(&command.DeletePlan{Tenant: "default", Name: "gold"})
	n.undelete("default", state.BinAPI, "metered")
	api, err := n.View().API("default", "metered")
	require.NoError(t, err)
	assert.Empty(t, api.GetPlans())
}

func TestCountsLastAsLongAsTheirAPICanComeBack(t *testing.T) {
	remove := func(n *testNode, purge bool) {
		n.must(&command.DeleteAPI{Tenant: "default", Name: "metered", Purge: purge})
	}
	create := func(n *testNode) { n.must(&command.PutAPI{Api: apiWithPlans("gold")}) }
	purge := func(n *testNode) {
		entry := n.binEntry("default", state.BinAPI, "metered")
		n.must(&command.Purge{Tenant: "default", RecordKind: state.BinAPI, Id: "metered", Expect: entry.GetGeneration()})
	}
	for name, c := range map[string]struct {
		afterDeletion func(*testNode)
		accepted      int64
	}{
		"undeleted": {func(n *testNode) { n.undelete("default", state.BinAPI, "metered") }, 2},
		"purged":    {purge, 0},
		"undeleted, and purged at once": {func(n *testNode) {
			n.undelete("default", state.BinAPI, "metered")
			remove(n, true)
		}, 0},
		"another takes its name": {create, 0},
		"purged beside another of its name": {func(n *testNode) {
			create(n)
			n.must(recordCalls(2, 3, callsAt(t0/1000, 5)))
			purge(n)
		}, 5},
	} {
		n := newMeteredNode(t)
		n.must(recordCalls(0, 1, callsAt(t0/1000, 2)))
		remove(n, false)
		n.must(recordCalls(1, 2, callsAt(t0/1000, 7))) // nothing is counted for a deleted API
		c.afterDeletion(n)
		assert.Equal(t, c.accepted, n.meteredCount().GetHour().GetAccepted(), name)
	}
}

func TestUsageKeepsHoursDaysAndMonthsForTheirTimes(t *testing.T) {
	var u state.Usage
	now := t0 / 1000
	for range 3 * 366 * 2 {
		now += 12 * 3600
		u.Add(&state.UsageInterval{Start: plans.Hour.Start(now), Accepted: 1}, now)
	}
	assert.Len(t, u.GetHours(), 4)
	assert.Len(t, u.GetDays(), 90)
	assert.Len(t, u.GetMonths(), 24)
	assert.EqualValues(t, 2, u.GetDays()[0].GetAccepted())
}
