package counts

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/plans"
)

const crowd = 2000

func crowdMember(i int) string { return fmt.Sprintf("app/%036d", i) }

// reportCrowd sends a gateway's reports up to the number last. Each twenty have one call of every member of the crowd.
func (f *fixture) reportCrowd(to *Service, gateway string, last uint64) {
	for number := f.report(to, gateway, 0).Received + 1; number <= last; number++ {
		var items []wire.Count
		for i := range 100 {
			items = append(items, f.calls(crowdMember((int(number)*100+i)%crowd), 1))
		}
		f.report(to, gateway, number, items...)
	}
}

// checkCrowd asserts that the usage has so many calls of each member.
func (f *fixture) checkCrowd(at *Service, calls int64) {
	usage, err := at.Read(f.t.Context(), &Query{Tenant: "default", API: "orders", By: plans.Day, Limit: crowd})
	require.NoError(f.t, err)
	require.Equal(f.t, calls*crowd, usage.Total.Served)
	require.Equal(f.t, calls, usage.Subscribers[0].Served, "the most")
}

func TestReportsAreSummedAndLoggedInSmallCommands(t *testing.T) {
	f := newFixture(t)
	f.reportCrowd(f.Service, "a", 60)
	changes := 0
	f.after = func(c command.Command) {
		record := c.(*command.RecordCounts)
		assert.Less(t, proto.Size(record), entrySize+1000)
		changes += len(record.GetApis()[0].GetChanges())
		f.checkCrowd(f.Service, 3) // these lanes are both stored and in memory
	}

	require.NoError(t, f.Log(t.Context()))
	assert.Equal(t, crowd, changes)
	assert.EqualValues(t, 60, f.report(f.Service, "a", 0).Logged)
	assert.Equal(t, plans.Figures{Accepted: 3 * crowd}, f.ListLogged(f.node.LocalView())[API{"default", "orders"}])

	f.writes = 0
	require.NoError(t, f.Log(t.Context()))
	assert.Zero(t, f.writes, "nothing has changed")
}

func TestLeadersFinishWhatOthersHaveLoggedInPart(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct {
		ofA, ofB uint64 // the reports that the leader gets
		commands int    // that it logs before it ends
	}{{40, 20, 3}, {20, 40, 1}, {60, 7, 4}, {50, 40, 2}} {
		leader := f.newLeader()
		f.reportCrowd(leader, "a", c.ofA)
		f.reportCrowd(leader, "b", c.ofB)
		f.writes = 0
		f.outcome = nil
		f.after = func(command.Command) {
			if f.writes == c.commands {
				f.outcome = command.ErrUnavailable
			}
		}
		_ = leader.Log(t.Context()) // it may have less to log
	}

	f.outcome = nil
	last := f.newLeader()
	f.reportCrowd(last, "a", 60)
	f.reportCrowd(last, "b", 40)
	f.after = func(command.Command) { f.checkCrowd(last, 5) }
	f.checkCrowd(last, 5)
	require.NoError(t, last.Log(t.Context()))
	for i := range crowd {
		require.EqualValues(t, 5, f.storedCalls(crowdMember(i)))
	}
}
