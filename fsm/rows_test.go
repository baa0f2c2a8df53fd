package fsm

import (
	"fmt"
	"maps"
	"math"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// tableSizes counts, in small batches, the rows of each table with expiring rows.
func (n *testNode) tableSizes() map[string]int {
	n.t.Helper()
	out := map[string]int{}
	for _, table := range state.ExpiringTables() {
		for after, first := []byte(nil), true; first || after != nil; first = false {
			got, last, err := n.View().Count(table, after, 3)
			require.NoError(n.t, err, "count %s", table.Name)
			require.LessOrEqual(n.t, got, 3, "count %s", table.Name)
			out[table.Name], after = out[table.Name]+got, last
		}
	}
	return out
}

// TestRowCountsReturnAfterExpiry checks that the store, including indexes and the expiry queue, returns to its
// original size after everything expires. Each command deletes a limited number of rows. The test runs
// several rounds.
func TestRowCountsReturnAfterExpiry(t *testing.T) {
	t.Parallel()
	n, generation := newNodeWithUser(t)
	app := n.View().Client("default", "app")
	decided := &command.Decided{Client: app.GetGeneration(), Tenant: 1}
	before, idle := rowsOnly(n.dump()), n.tableSizes()

	const limit = 16
	for round := range 2 {
		now := n.now / 1000
		for i := range 10 {
			id := fmt.Sprintf("%d-%d", round, i)
			issue := issueOpaqueCommand(id)
			issue.Token.ExpiresAt = now + int64(60+i)
			login, sid := testSession("s"+id, id), "s"+id
			login.AuthTime = now
			login.ExpiresAt = now + 7200
			device, backchannel := startDevice("d"+id, "BCD"+id), startBackchannel("b"+id)
			device.Request.ExpiresAt = now + 600
			backchannel.Request.ExpiresAt = now + 300

			n.must(issue)
			n.must(&command.Consume{Tenant: "default", ValueKind: "jti", Id: id, ExpiresAt: now + 90})
			n.must(&command.PutSession{Session: login, UserGeneration: generation})
			n.must(&command.Redeem{
				ValueKind: "code", ValueId: id, ValueExpiresAt: now + 60,
				Authorization: &state.Authorization{Tenant: "default", ClientId: "app", Subject: "u1", User: "u1", Session: sid, Grant: "g" + id},
				Family:        &state.RefreshFamily{Id: "g" + id, Hash: digest(id), ExpiresAt: now + 3600}, Decided: decided,
			})
			n.must(device)
			n.must(backchannel)
			n.must(revocation("subject", id, 0, now+120))
			n.must(&command.PutJoinToken{Hash: digest("j" + id), Token: &state.JoinToken{ExpiresAt: (now + 600) * 1000}})

			initial := initialToken(1)
			initial.Token.Id = "t" + id
			initial.Token.ExpiresAt = now + 600
			n.must(initial)
			n.applyWithKey(&command.Consume{Tenant: "default", ValueKind: "jti", Id: "k" + id, ExpiresAt: now + 90}, id, "body")
		}
		n.must(attemptCommand("u1", false))

		for name, rows := range n.tableSizes() {
			assert.Greater(t, rows, idle[name], "round %d: nothing is in %s", round, name)
		}

		n.now += 90_000_000 // 25 hours, longer than all lifetimes and stored results
		commands := 0
		for took := uint64(limit); took == limit; commands++ {
			took = n.must(&command.Expire{UpTo: math.MaxInt64, Limit: limit}).Generation
			require.LessOrEqual(t, took, uint64(limit), "one command took %d rows, of at most %d", took, limit)
		}

		assert.GreaterOrEqual(t, commands, 6, "round %d", round)
		got := n.tableSizes()
		assert.True(t, maps.Equal(got, idle), "round %d: rows are %v, were %v", round, got, idle)
		assert.Equal(t, before, rowsOnly(n.dump()), "round %d", round)
	}
}
