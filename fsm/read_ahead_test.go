package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// readAheadAndWait returns when the readers have prepared the entry, as they have if a commit takes longer than they do.
func (n *testNode) readAheadAndWait(index uint64, data []byte) {
	require.True(n.t, n.ReadAhead(index, data))
	n.ahead.mu.Lock()
	at, _ := n.ahead.find(index, data)
	e := n.ahead.waiting[at]
	n.ahead.mu.Unlock()
	<-e.ready
}

// randomRequest returns a command for one of a few users. Many are accepted, and each changes rows that its neighbors read.
func (c *population) randomRequest(rt *rapid.T) command.Command {
	user := rapid.IntRange(0, len(c.users)-1).Draw(rt, "user")
	switch rapid.IntRange(0, 11).Draw(rt, "request") {
	case 0, 1, 2:
		return c.rotate(user)
	case 3, 4:
		return c.confirm(user)
	case 5:
		return c.startSession(user)
	case 6, 7:
		return c.redeemCode(user)
	case 8:
		return &command.EndSession{Tenant: "default", Id: c.idOf("session", user)}
	case 9:
		return &command.Expire{UpTo: c.now, Limit: rapid.Uint32Range(1, 5).Draw(rt, "limit")}
	default:
		return commandGen{T: rt}.command()
	}
}

// A node reads ahead at random distances, also of entries that are never committed, and installs snapshots and restarts meanwhile. It
// must go through the same states as a node that does none of that.
func TestReadingAheadChangesNoResult(t *testing.T) {
	t.Parallel()
	checkFromEachLevel(t, func(rt *rapid.T, first []byte) {
		plain, eager := newMemoryNode(rt, t), newMemoryNode(rt, t)
		for _, n := range []*testNode{plain, eager} {
			n.applyRaw(first)
			n.must(&command.PutClient{Client: client("app")})
		}
		users, start := newPopulation(plain, 3), newPopulation(eager, 3).index

		type applied struct {
			data, snapshot []byte
			results        []command.Result
			at             state.Applied
		}
		log := make([]applied, rapid.IntRange(1, 16).Draw(rt, "entries"))
		for i := range log {
			plain.now += rapid.SampledFrom([]int64{0, 5, 11_000, 1_000_000, 2_500_000}).Draw(rt, "pause")
			e := &log[i]
			e.data = plain.entryFor(rapid.SliceOfN(rapid.Custom(users.randomRequest), 1, 8).Draw(rt, "commands")...)
			e.results, e.at = plain.applyRaw(bytes.Clone(e.data)), plain.View().Applied()
			if rapid.IntRange(0, 7).Draw(rt, "snapshot") == 0 {
				e.snapshot = plain.snapshot()
			}
		}

		for i, e := range log {
			for j := i; j < min(i+rapid.IntRange(0, 6).Draw(rt, "distance"), len(log)); j++ {
				index := start + 1 + uint64(j)
				switch rapid.IntRange(0, 4).Draw(rt, "timing") {
				case 0:
					eager.ReadAhead(index, rapid.SampledFrom(log).Draw(rt, "uncommitted").data)
				case 1:
					eager.readAheadAndWait(index, log[j].data)
				default:
					eager.ReadAhead(index, log[j].data)
				}
			}

			if e.snapshot != nil {
				eager.mustRestore(bytes.NewReader(e.snapshot))
			} else {
				require.Equal(rt, e.results, eager.applyRaw(e.data))
			}
			require.Equal(rt, e.at, eager.View().Applied())

			if rapid.IntRange(0, 15).Draw(rt, "restart") == 0 {
				require.NoError(rt, eager.Close())
				require.NoError(rt, eager.open())
			}
		}
		require.Equal(rt, plain.mustChecksum(), eager.mustChecksum())
	})
}

// pebbleReads collects the tables that are read from Pebble.
type pebbleReads struct {
	mu     sync.Mutex
	tables []string
}

func (p *pebbleReads) note(table byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if t := state.TableByNumber(table); t != nil {
		p.tables = append(p.tables, t.Name)
	}
}

func (p *pebbleReads) take() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	tables := p.tables
	p.tables = nil
	return tables
}

func newWatchedPopulation(t *testing.T, users int) (*population, *pebbleReads) {
	reads := &pebbleReads{}
	o := smallStoreOptions()
	o.FS = vfs.NewMem()
	o.OnPebbleRead = reads.note
	n := openNodeIn(t, t.TempDir(), o)
	n.must(bootstrap())
	n.must(&command.PutClient{Client: client("app")})
	return newPopulation(n, users), reads
}

// forgetRows empties the caches.
func (n *testNode) forgetRows() {
	require.NoError(n.t, n.Close())
	require.NoError(n.t, n.open())
}

// If this fails, a handler reads a row that readRows lacks.
func TestApplyFindsItsRowsReady(t *testing.T) {
	t.Parallel()
	c, reads := newWatchedPopulation(t, 3)
	check := func(cmd command.Command, allowed ...string) command.Result {
		t.Helper()
		c.forgetRows()
		data := entry(c.header(), mustEncode(t, cmd, key(fmt.Sprint(c.index)), [8]byte{}, true))
		c.readAheadAndWait(c.index+1, data)
		reads.take()
		r := c.applyRaw(data)[0]
		assert.Equal(t, allowed, reads.take(), "%T reads from Pebble", cmd)
		require.Equal(t, command.Accepted, r.Reject, "%T", cmd)
		assert.Zero(t, c.ahead.heldBytes.Load())
		return r
	}
	user := scatteredID("user", 0, 0)

	check(c.rotate(0))
	check(c.confirm(0))
	check(c.rotate(0)) // within the grace period

	check(&command.RecordAttempt{Tenant: "default", User: user, Class: "factor", Limit: 5, Window: 1000, Lock: 1000})
	c.must(&command.PutCredential{Credential: testCredential(user, "c1", "totp")})
	check(&command.UseCredential{
		Tenant: "default", User: user, Id: "c1", Counter: 7, Attempts: "factor", Challenge: "c", ChallengeEndsAt: seconds(60),
	})
	check(&command.Consume{Tenant: "default", ValueKind: "login", Id: "l1", ExpiresAt: seconds(60)})
	check(&command.PutProviderLogin{Login: &state.ProviderLogin{Tenant: "default", User: user, Id: "p1", Provider: "idp", Subject: "s"}})
	check(&command.RecheckProviderLogin{Tenant: "default", User: user, Id: "p1", Confirm: true})
	check(&command.AppendAudit{Tenant: "default", Rows: [][]byte{[]byte(`{"action":"login"}`)}})
	check(c.startSession(1))
	check(joinSession(c.idOf("session", 1), "urn:a"))
	consent := check(&command.PutConsent{
		Consent: &state.Consent{Tenant: "default", User: scatteredID("user", 1, 0), ClientId: "app", Scopes: []string{"read"}},
	}, "consent") // a user's first consent to a client is followed by a scan that must see it

	redeem := c.redeemCode(1).(*command.Redeem)
	redeem.Decided.Consent = consent.Generation
	redeem.Authorization.Sector, redeem.Authorization.Subject = "app.example", "pairwise"
	check(revocation("token", "t1", 0, seconds(600)))
	check(redeem)
	check(c.startSession(2))
	blind := c.redeemCode(2).(*command.Redeem)
	blind.ListsClientBlindly = true
	check(blind)
	assert.Contains(t, c.dump(), fmt.Sprintf(`client of session "default" %q "app"`, c.idOf("session", 2)))
	opaque := issueOpaqueCommand("x")
	opaque.ClientGeneration = c.decided(0).GetClient()
	check(opaque)

	check(&command.EndGrant{Tenant: "default", ClientId: "app", Grant: c.idOf("grant", 1)})
	assert.NotZero(t, check(&command.EndSession{Tenant: "default", Id: c.idOf("session", 2)}).Seq)

	c.now += 100 * 3600_000
	swept := check(&command.Expire{UpTo: c.now, Limit: 128}, "expiry") // one scan of the queue, whose blocks are warm
	assert.Greater(t, swept.Generation, uint64(20))
	assert.NotContains(t, c.dump(), "session ")
}

func TestASweepIsReadAheadOfThePreviousOne(t *testing.T) {
	t.Parallel()
	c, reads := newWatchedPopulation(t, 40)
	c.forgetRows()
	c.now += 100 * 3600_000
	sweep := c.entryFor(&command.Expire{UpTo: c.now, Limit: 40})
	for i := range uint64(3) {
		c.readAheadAndWait(c.index+1+i, sweep)
	}

	reads.take()
	for range 3 {
		assert.EqualValues(t, 40, c.applyRaw(sweep)[0].Generation)
	}
	assert.Equal(t, []string{"expiry", "expiry", "expiry"}, reads.take())
	assert.NotContains(t, c.dump(), "session ")
}

// A sweep begins behind the rows of earlier ones. A row that is written below that point must still go.
func TestASweepFindsRowsBehindIt(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	putRows := func(id string) {
		n.must(&command.Consume{Tenant: "default", ValueKind: "jti", Id: id, ExpiresAt: n.now/1000 + 1})
		opaque := issueOpaqueCommand(id)
		opaque.Token.ExpiresAt = n.now/1000 + 1
		n.must(opaque)
	}
	sweep := func() {
		n.now += 120_000
		n.must(&command.Expire{UpTo: n.now, Limit: 100})
		for _, table := range []string{"consumed ", "opaque ", "expiry "} {
			require.NotContains(t, n.dump(), table)
		}
	}

	n.now += 3600_000
	putRows("late")
	sweep()

	b := state.NewBatch(n.View())
	defer b.Close()
	b.SetClockBack(t0)
	n.index, n.now = n.index+1, t0
	v, err := b.Commit(n.index, 1)
	require.NoError(t, err)
	n.view.Store(v)
	putRows("early")
	sweep()
}

func TestAnErasureFindsRowsBehindIt(t *testing.T) {
	t.Parallel()
	b := state.NewBatch(newEmptyNode(t).View())
	defer b.Close()
	put := func(ids ...string) {
		for _, id := range ids {
			b.PutSessionClient("gone", id, "app")
			b.PutSessionClient("a", id, "app")
		}
	}

	put("b", "c", "d")
	assert.Equal(t, 2, b.EraseTenant("gone", 2, false))
	put("a")
	assert.Equal(t, 2, b.EraseTenant("gone", 5, false))
	assert.Equal(t, 0, b.EraseTenant("gone", 5, false))
	assert.Equal(t, 4, b.EraseTenant("a", 5, false))
}

func TestReadingAheadIsBounded(t *testing.T) {
	t.Parallel()
	c := newPopulation(newBootedNode(t), 4)
	cmds := slices.Repeat([]command.Command{c.confirm(0)}, 512)
	data := c.entryFor(cmds...)
	taken := uint64(0)
	for c.ReadAhead(c.index+1+taken, data) {
		taken++
	}
	assert.EqualValues(t, maxAheadCommands/len(cmds), taken)
	assert.False(t, c.CanReadAhead())

	c.applyRaw(data)
	assert.True(t, c.CanReadAhead())
	c.index += taken // as a snapshot would
	c.applyRaw(data)
	assert.Empty(t, c.ahead.waiting)
}

func TestReadingAheadLeavesBadEntriesToApply(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	tooLong := n.entryFor(&command.Consume{Tenant: "default", ValueKind: "jti", Id: strings.Repeat("x", 1<<16), ExpiresAt: seconds(60)})
	n.readAheadAndWait(n.index+1, tooLong)
	assert.Equal(t, command.Invalid, n.applyRaw(tooLong)[0].Reject)

	unknown := mustEncode(t, &command.TermStart{}, key("k"), [8]byte{}, false)
	unknown[0] = 0x7f
	n.readAheadAndWait(n.index+1, entry(n.header(), unknown))
	require.NoError(t, n.haltedBy(), "the entry may never be committed")
	assert.Nil(t, n.Apply(n.index+1, 1, entry(n.header(), unknown)))
	assert.ErrorIs(t, n.haltedBy(), command.ErrNewer)
}
