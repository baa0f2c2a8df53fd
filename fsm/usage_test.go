package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
)

// acceptedByBook returns this month's calls in each book of the API metered, oldest first.
func (n *testNode) acceptedByBook() (accepted []int64) {
	books, err := n.View().UsageBooks("default", "metered")
	require.NoError(n.t, err)
	for _, book := range books {
		key := meteredKey
		key.API = book.RowName(key.API)
		usage, err := n.View().RunningUsage(key)
		require.NoError(n.t, err)
		accepted = append(accepted, usage.GetMonth().GetAccepted())
	}
	return accepted
}

func TestUsageOutlivesItsAPIAndIsNeverMerged(t *testing.T) {
	for _, c := range []struct {
		firstLevel uint32
		purge      bool
	}{{command.Level, false}, {command.Level, true}, {1, false}, {1, true}} {
		n := newNodeAtLevel(t, c.firstLevel).addMeteredAPI()
		n.must(recordCalls(0, 1, callsAt(t0/1000, 2)))
		n.must(&command.SetFeatureLevel{Level: command.Level})
		n.must(&command.DeleteAPI{Tenant: "default", Name: "metered", Purge: c.purge})
		n.must(&command.PutAPI{Api: apiWithPlans("gold")}) // in the same millisecond
		assert.Nil(t, n.meteredCount())

		late := recordCalls(1, 2, callsAt(t0/1000, 1))
		late.Apis[0].ApiCreatedAt = t0
		n.must(late)
		assert.Nil(t, n.meteredCount(), "the earlier API's calls use up nothing")

		n.must(recordCalls(2, 3, callsAt(t0/1000, 7)))
		unknown := recordCalls(3, 4, callsAt(t0/1000, 100))
		unknown.Apis[0].ApiCreatedAt = t0 - 1
		n.must(unknown)
		assert.Equal(t, []int64{3, 7}, n.acceptedByBook())
	}
}

func TestUsageOutlivesThePurgeOfItsAPIFromTheBin(t *testing.T) {
	n := newMeteredNode(t)
	n.must(recordCalls(0, 1, callsAt(t0/1000, 2)))
	n.must(&command.DeleteAPI{Tenant: "default", Name: "metered"})
	entry := n.binEntry("default", state.BinAPI, "metered")
	n.must(&command.Purge{Tenant: "default", RecordKind: state.BinAPI, Id: "metered", Expect: entry.GetGeneration()})

	assert.Nil(t, n.meteredCount())
	assert.Equal(t, []int64{2}, n.acceptedByBook())
}

func TestUndeletedAPIGoesOnWithItsOwnUsage(t *testing.T) {
	n := newMeteredNode(t)
	n.must(recordCalls(0, 1, callsAt(t0/1000, 2)))
	n.must(&command.DeleteAPI{Tenant: "default", Name: "metered"})
	n.must(&command.PutAPI{Api: apiWithPlans("gold")})
	n.must(recordCalls(1, 2, callsAt(t0/1000, 7)))
	n.must(&command.DeleteAPI{Tenant: "default", Name: "metered", Purge: true})

	n.undelete("default", state.BinAPI, "metered")
	n.must(recordCalls(2, 3, callsAt(t0/1000, 1)))
	assert.Equal(t, []int64{3, 7}, n.acceptedByBook())
}

func TestUsageOfADeletedAPIGetsABookFromTheUpgradeOrARestore(t *testing.T) {
	n := newNodeAtLevel(t, 1).addMeteredAPI()
	n.must(recordCalls(0, 1, callsAt(t0/1000, 2)))
	n.must(&command.DeleteAPI{Tenant: "default", Name: "metered"})
	backup := n.snapshot()
	require.Empty(t, n.acceptedByBook())

	n.must(&command.SetFeatureLevel{Level: 2})
	fresh := newEmptyNode(t)
	other := bootstrap()
	other.Cluster.Id = "c2"
	fresh.must(other)
	fresh.restoreWith(t, backup, func(p *RestorePlan) { p.Foreign = true })

	for _, n := range []*testNode{n, fresh} {
		n.must(&command.PutAPI{Api: apiWithPlans("gold")})
		assert.Equal(t, []int64{2}, n.acceptedByBook())
	}
}

func TestRestoreKeepsTheUsageOfBothNamesakes(t *testing.T) {
	n := newMeteredNode(t)
	backup := n.snapshot()
	n.must(recordCalls(0, 1, callsAt(t0/1000, 2)))
	n.must(&command.DeleteAPI{Tenant: "default", Name: "metered", Purge: true})
	n.must(&command.PutAPI{Api: apiWithPlans("gold")})
	n.must(recordCalls(1, 2, callsAt(t0/1000, 7)))

	n.restoreWith(t, backup, nil)
	n.must(recordCalls(2, 3, callsAt(t0/1000, 1)))
	assert.Equal(t, []int64{3, 7}, n.acceptedByBook())
}

func TestUsageBookLastsAsLongAsItsMonths(t *testing.T) {
	n := newMeteredNode(t)
	n.must(recordCalls(0, 1, callsAt(t0/1000, 2)))
	n.must(&command.DeleteAPI{Tenant: "default", Name: "metered", Purge: true})

	book, err := n.View().UsageBook("default", "metered", t0)
	require.NoError(t, err)
	assert.Equal(t, plans.Month.Shift(t0/1000, 24), book.GetExpiresAt())
	assert.Equal(t, n.meteredUsage().GetExpiresAt(), book.GetExpiresAt())
}

func TestMonthKeepsItsPlansApartFromLevel2(t *testing.T) {
	for level, want := range map[uint32]map[string]int64{1: {"cheap": 15}, command.Level: {"dear": 5, "cheap": 10}} {
		n := newNodeAtLevel(t, level).addMeteredAPI()
		for i, plan := range []string{"dear", "cheap", "dear", "cheap"} {
			calls := callsAt(t0/1000, 1<<i)
			calls.Hour.Plan = plan
			n.must(recordCalls(uint64(i), uint64(i+1), calls))
		}

		got := map[string]int64{}
		for _, month := range append(n.finishedUsage(plans.Month), *n.meteredUsage().GetMonth().Interval()) {
			got[month.Plan] += month.Figures.Accepted
		}
		assert.Equal(t, want, got)
		assert.Empty(t, n.finishedUsage(plans.Day))
	}
}
