package cluster

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func unitOf(c command.Command, at time.Time) *unit {
	u := newUnit(tenantOf(c), 0, 1, []byte{1})
	u.caller = callerOf(c)
	u.at = at
	return u
}

func issueFor(client string) command.Command {
	return &command.IssueOpaque{Token: &state.OpaqueToken{Tenant: "a", ClientId: client}}
}

// TestTinyWritesOfOneClientKeepNobodyOut fills the queue from one client. Another client and the revocations
// of the same tenant still get into the next log entry.
func TestTinyWritesOfOneClientKeepNobodyOut(t *testing.T) {
	q := newQueue()
	begun := time.Now()
	for q.push(unitOf(issueFor("flood"), begun)) {
	}
	if q.queuedCommands() != maxQueued {
		t.Fatalf("the flood was refused at %d commands", q.queuedCommands())
	}

	audited, err := command.WithAudit("a", []byte("{}"), &command.Revoke{Tenant: "a"})
	require.NoError(t, err)
	assert.Equal(t, callerOf(&command.Revoke{}), callerOf(audited), "an administrator's revocation does not wait with the other revocations")

	others := map[*unit]bool{}
	for _, c := range []command.Command{issueFor("orders"), audited, &command.Consume{Tenant: "a"}, &command.Revoke{Tenant: "b"}} {
		u := unitOf(c, begun.Add(2*maxAge))
		others[u] = true
		assert.True(t, q.push(u), "%T was refused", c)
	}

	batch := q.popBatch(5, command.MaxEntry)
	for _, u := range batch {
		delete(others, u)
	}
	require.Len(t, batch, 5)
	assert.Empty(t, others)

	q.rejectAll(errNotDone)
	assert.Zero(t, q.queuedCommands())
	assert.Zero(t, q.bytes)
	assert.Empty(t, q.byTenant)
}

// TestManyClientsLeaveRoomForRevocations fills the queue with one flood and with many modest clients.
func TestManyClientsLeaveRoomForRevocations(t *testing.T) {
	q := newQueue()
	now := time.Now()
	for q.push(unitOf(issueFor("flood"), now)) {
	}
	for i := 0; q.push(unitOf(issueFor(strconv.Itoa(i)), now)); i++ {
	}
	for range 50 {
		for _, c := range []command.Command{&command.Revoke{Tenant: "a"}, &command.EndGrant{Tenant: "a"}, &command.EndSession{Tenant: "a"}} {
			require.True(t, q.push(unitOf(c, now)), "%T was refused", c)
		}
	}
}

func TestACallerWithAnOldWriteIsRefused(t *testing.T) {
	q := newQueue()
	begun := time.Now()
	assert.True(t, q.push(unitOf(issueFor("orders"), begun)), "a write was refused too early")
	assert.True(t, q.push(unitOf(issueFor("orders"), begun.Add(maxAge))), "a write was refused too early")
	assert.False(t, q.push(unitOf(issueFor("orders"), begun.Add(maxAge+time.Millisecond))), "a write joins a queue that is stuck")
}
