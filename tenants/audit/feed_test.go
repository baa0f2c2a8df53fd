package audit_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tenants/audit"
)

// follower reads a feed in small pages.
type follower struct {
	node          *logNode
	log, position string
	missed        int
}

func (n *logNode) follow(log string) *follower {
	return &follower{node: n, log: log, position: audit.Start}
}

func (f *follower) readPage() (audit.FeedPage, error) {
	return audit.ReadFeed(f.node.LocalView(), audit.FeedQuery{Log: f.log, After: f.position, Limit: 2})
}

// catchUp returns the tenant and sequence number of each new row.
func (f *follower) catchUp() (rows []string) {
	for more := true; more; {
		p, err := f.readPage()
		require.NoError(f.node.t, err)
		for _, entry := range p.Items {
			var row struct{ Seq int }
			require.NoError(f.node.t, json.Unmarshal(entry.Row, &row))
			rows = append(rows, fmt.Sprint(entry.Tenant, row.Seq))
		}
		f.position, more = p.Position, p.More
		f.missed += int(p.Missed)
	}
	return rows
}

func (f *follower) assertFails(want error) {
	f.node.t.Helper()
	_, err := f.readPage()
	assert.ErrorIs(f.node.t, err, want)
}

func TestTheFeedHasEveryRowOnce(t *testing.T) {
	t.Parallel()
	n := newLogNode(t)
	n.write("acme", 3)
	n.write("default", 2)
	n.index()
	all := n.follow(state.AuditFeed)
	assert.Equal(t, []string{"acme1", "acme2", "acme3", "default1", "default2"}, all.catchUp(), "rows that are older than the feed")
	assert.Empty(t, all.catchUp())
	n.write("default", 1)
	n.write("acme", 1)
	n.write("default", 1)
	assert.Equal(t, []string{"default3", "acme4", "default4"}, all.catchUp())
	assert.Zero(t, all.missed)
	assert.Equal(t, []string{"acme1", "acme2", "acme3", "acme4"}, n.follow("acme").catchUp())
}

func TestAPositionSurvivesARestore(t *testing.T) {
	t.Parallel()
	n := newLogNode(t)
	backup := n.backUp()
	n.index()
	n.write("acme", 2)
	all := n.follow(state.AuditFeed)
	all.catchUp()
	n.write("acme", 1)
	n.restore(backup)
	assert.Equal(t, []string{"acme3", "acme4", "default1"}, all.catchUp())
}

func TestAPositionFromALostHistoryIsRefused(t *testing.T) {
	t.Parallel()
	n := newLogNode(t)
	n.index()
	n.write("acme", 2)
	early, late := n.follow(state.AuditFeed), n.follow(state.AuditFeed)
	early.catchUp()
	other := newLogNode(t)
	require.NoError(t, other.FSM.Restore(n.backUp()))
	n.write("acme", 1)
	late.catchUp()
	early.node = other
	late.node = other
	late.assertFails(audit.ErrOtherHistory)
	other.write("acme", 2)
	late.assertFails(audit.ErrOtherHistory)
	assert.Equal(t, []string{"acme3", "acme4"}, early.catchUp())
}

func TestTheFeedCountsTheRowsOfALogThatIsGone(t *testing.T) {
	t.Parallel()
	n := newLogNode(t)
	n.index()
	n.write("acme", 1)
	all, own := n.follow(state.AuditFeed), n.follow("acme")
	all.catchUp()
	own.catchUp()
	n.write("acme", 3)
	backup := n.backUp()
	n.deleteAcme()
	n.createAcme()
	n.write("acme", 2)
	assert.Equal(t, []string{"acme1", "acme2"}, all.catchUp())
	assert.Equal(t, 3, all.missed)
	own.assertFails(audit.ErrOtherHistory)

	n.write("acme", 1)
	n.restore(backup)
	assert.Equal(t, []string{"acme5", "default1"}, all.catchUp(), "only the rows about the restore")
	assert.Equal(t, 4, all.missed)
}

func TestOnlyAReaderWhoIsBehindTheRetentionIsRefused(t *testing.T) {
	t.Parallel()
	for _, log := range []string{state.AuditFeed, "acme"} {
		n := newLogNode(t)
		n.index()
		slow, quick := n.follow(log), n.follow(log)
		n.write("acme", 1)
		slow.catchUp()
		n.write("acme", 1)
		quick.catchUp()
		n.AdvanceClock(2 * time.Hour)
		n.write("acme", 1)
		require.NoError(t, (&audit.Trimmer{View: n.View, Propose: n.Propose, Keep: time.Hour}).Run(t.Context()))
		slow.assertFails(audit.ErrExpired)
		assert.Equal(t, []string{"acme3", "acme4"}, quick.catchUp())
		assert.Equal(t, []string{"acme3", "acme4"}, n.follow(log).catchUp())
	}
}

func FuzzPosition(f *testing.F) {
	n := newLogNode(f)
	n.write("acme", 3)
	for _, seed := range []string{"", "now", "2-0123456789abcdef0123", "999999999999999999-00000000000000000000", "-1-"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, position string) {
		_, err := (&follower{node: n, log: "acme", position: position}).readPage()
		assert.Contains(t, []error{nil, audit.ErrBadPosition, audit.ErrOtherHistory}, err)
	})
}
