package fsm

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"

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

func newMeteredNode(t *testing.T) *testNode { return newBootedNode(t).addMeteredAPI() }

func (n *testNode) addMeteredAPI() *testNode {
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

func (n *testNode) meteredUsage() *state.RunningUsage {
	usage, err := n.View().RunningUsage(meteredKey)
	require.NoError(n.t, err)
	return usage
}

// finishedUsage returns the earlier hours, days or months.
func (n *testNode) finishedUsage(by plans.Period) (all []state.Interval) {
	reader, err := n.View().OpenUsage()
	require.NoError(n.t, err)
	defer reader.Close()

	err = reader.EachFinished("default", "metered", "", by, func(_ plans.Key, found []state.Interval) { all = append(all, found...) })
	require.NoError(n.t, err)
	return all
}

func TestReportIsLoggedOnce(t *testing.T) {
	n := newMeteredNode(t)
	n.must(recordCalls(0, 3, callsAt(t0/1000, 2)))
	n.mustReject(recordCalls(0, 3, callsAt(t0/1000, 2)), command.Stale)
	n.mustReject(recordCalls(2, 4, callsAt(t0/1000, 2)), command.Stale)
	n.must(recordCalls(3, 4, callsAt(t0/1000, 1)))
	assert.EqualValues(t, 3, n.meteredCount().GetDayCalls())
	assert.EqualValues(t, 3, n.meteredUsage().GetHour().GetAccepted())
}

func TestLateCallsBelongToTheirOwnDay(t *testing.T) {
	n := newMeteredNode(t)
	yesterday := plans.Day.Start(t0/1000) - 1
	n.must(recordCalls(0, 1, callsAt(t0/1000, 2), callsAt(yesterday, 7)))
	assert.EqualValues(t, 2, n.meteredCount().GetDayCalls())
	want := []state.Interval{{Start: plans.Day.Start(yesterday), Figures: plans.Figures{Accepted: 7}}}
	assert.Equal(t, want, n.finishedUsage(plans.Day))
}

func TestEachLaneOfAReportIsLoggedOnce(t *testing.T) {
	n := newMeteredNode(t)
	first := recordCalls(0, 3, callsAt(t0/1000, 2))
	first.LanesLeft = 40
	n.must(first)
	n.mustReject(first, command.Stale)
	n.mustReject(recordCalls(0, 3, callsAt(t0/1000, 2)), command.Stale)

	rest := recordCalls(0, 3, callsAt(t0/1000, 1))
	rest.Reports[0].Ahead = first.LoggedAfter(first.GetReports()[0]).GetAhead()
	n.must(rest)
	n.mustReject(rest, command.Stale)
	n.must(recordCalls(3, 4))
	assert.EqualValues(t, 3, n.meteredUsage().GetMonth().GetAccepted())
}

func TestFinishedIntervalKeepsEveryField(t *testing.T) {
	n := newMeteredNode(t)
	old := state.Interval{
		Start:   plans.Month.Shift(t0/1000, -1),
		Figures: plans.Figures{Accepted: 1, Failed: 2, Refused: 3, Throttled: 4, ModelTokens: 5, EstimatedTokens: 6},
		Models:  plans.Models{{Model: "small", Tokens: plans.Tokens{Input: 7, Output: 8, Cached: 9, CacheWrite: 2}}},
		Plan:    "gold",
	}
	fields := 0
	old.Record().ProtoReflect().Range(func(protoreflect.FieldDescriptor, protoreflect.Value) bool { fields++; return true })
	require.Equal(t, old.Record().ProtoReflect().Descriptor().Fields().Len(), fields, "a new field needs a value here, and in its decoder")

	n.must(recordCalls(0, 1, &state.CountChange{Caller: "app/a1", Hour: old.Record()}, callsAt(t0/1000, 1)))
	assert.Equal(t, []state.Interval{old}, n.finishedUsage(plans.Month))
}

func TestUsageKeepsTheNameOfAnApplicationThatWasPurgedBeforeItsReport(t *testing.T) {
	n := newMeteredNode(t)
	app, err := n.View().Application("default", "a1")
	require.NoError(t, err)
	require.NotNil(t, app)
	n.must(&command.DeleteApplication{Tenant: "default", Id: "a1", Purge: true})
	n.must(recordCalls(0, 1, callsAt(t0/1000, 1)))
	assert.Equal(t, app.GetName(), n.meteredUsage().GetName())
	assert.Equal(t, app.GetOwner(), n.meteredUsage().GetOwner())
}

func TestCallsFromBeforeAResetCountOnlyAsUsage(t *testing.T) {
	n := newMeteredNode(t)
	n.must(recordCalls(0, 1, callsAt(t0/1000, 2)))
	n.must(&command.ResetCount{Tenant: "default", Api: "metered", Holder: "app/a1"})
	after := callsAt(t0/1000, 1)
	after.Round = n.meteredCount().GetRound()
	n.must(recordCalls(1, 2, callsAt(t0/1000, 4), after))
	assert.EqualValues(t, 1, n.meteredCount().GetDayCalls())
	assert.EqualValues(t, 7, n.meteredUsage().GetHour().GetAccepted())

	n.must(&command.DeleteSubscription{Tenant: "default", Api: "metered", Holder: "app/a1"})
	n.must(subscribeToPlans())
	later := callsAt(t0/1000, 2)
	later.Round = after.GetRound() // the count keeps it, and gateways hear it with the total
	n.must(recordCalls(2, 3, later))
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
			line := b.AuditLine("default", seq)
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
	require.NotNil(t, api)
	assert.Empty(t, api.GetPlans())
}

func TestAtLevel1UsageLastsAsLongAsItsAPICanComeBack(t *testing.T) {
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
		n := newNodeAtLevel(t, 1).addMeteredAPI()
		n.must(recordCalls(0, 1, callsAt(t0/1000, 2)))
		remove(n, false)
		n.must(recordCalls(1, 2, callsAt(t0/1000, 7))) // nothing is counted for a deleted API

		c.afterDeletion(n)
		assert.Equal(t, c.accepted, n.meteredUsage().GetHour().GetAccepted(), name)
	}
}

func TestUsageKeepsHoursDaysAndMonthsForTheirTimes(t *testing.T) {
	n := newMeteredNode(t)
	var changes []*state.CountChange
	for ago := int64(3*366*2 - 1); ago >= 0; ago-- {
		changes = append(changes, callsAt(t0/1000-ago*12*3600, 1))
	}
	n.must(recordCalls(0, 1, changes...))

	assert.Len(t, n.finishedUsage(plans.Hour), 4-1, "one is running")
	assert.Len(t, n.finishedUsage(plans.Day), 90-1)
	assert.Len(t, n.finishedUsage(plans.Month), 24-1)
	assert.EqualValues(t, 2, n.finishedUsage(plans.Day)[0].Figures.Accepted)
}
