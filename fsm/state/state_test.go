package state

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/keyraft/keyraft/storage"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func open(t testing.TB) *storage.DB {
	t.Helper()
	db, err := storage.Open(t.TempDir(), storage.Options{MemTableBytes: 256 << 10, CacheBytes: 1 << 20})
	require.NoError(t, err)
	t.Cleanup(func() { _ = db.CloseDirty() })
	return db
}

func load(t testing.TB, db *storage.DB) *View {
	t.Helper()
	v, err := Load(db)
	require.NoError(t, err)
	return v
}

// mustCommit commits the writes of fn as the next entry after v.
func mustCommit(t testing.TB, v *View, fn func(b *Batch)) *View {
	t.Helper()
	b := NewBatch(v)
	defer b.Close()
	fn(b)
	next, err := b.Commit(v.Index()+1, 1)
	require.NoError(t, err)
	return next
}

// TestABatchIsSeenByItselfFirst checks that a batch sees its own writes, other views do not, and a discarded
// batch has no effect.
func TestABatchIsSeenByItselfFirst(t *testing.T) {
	t.Parallel()
	db := open(t)
	v := load(t, db)
	b := NewBatch(v)
	b.PutTenant(&Tenant{Id: "t"})
	b.PutConsumed("t", "code", "x", &Consumed{ExpiresAt: 60})
	assert.NotNil(t, b.Tenant("t"), "the batch doesn't see its tenant")
	assert.NotNil(t, b.ConsumedValue("t", "code", "x"), "the batch doesn't see its consumed value")
	assert.Nil(t, v.Tenant("t"), "the view before it sees the tenant")
	b.Close()
	assert.NoError(t, v.CheckMemory(), "a batch that was given up left something")
	next := mustCommit(t, v, func(b *Batch) { b.PutTenant(&Tenant{Id: "t"}) })
	assert.NoError(t, next.CheckMemory())
	assert.Error(t, v.CheckMemory(), "CheckMemory finds no difference between a view and a store that went on")
}

// TestTheChainTellsChangesApart checks that the chain differs for different rows, order or history, and is
// otherwise equal.
func TestTheChainTellsChangesApart(t *testing.T) {
	t.Parallel()
	put := func(ids ...string) func(*Batch) {
		return func(b *Batch) {
			for _, id := range ids {
				b.PutTenant(&Tenant{Id: id})
			}
		}
	}

	seen := map[[32]byte]string{}
	for _, changes := range [][]func(*Batch){
		{put("a", "b")}, {put("b", "a")}, {put("a"), put("b")}, {put("a")}, {put("a"), put()},
		{put("a"), func(b *Batch) { b.DeleteClient("a", "b") }}, {func(b *Batch) { b.SetClock(5) }},
		{func(b *Batch) { b.SkipTo(5) }}, {func(b *Batch) { b.CountClamp() }},
	} {
		var sums [2][32]byte
		for i := range sums {
			v := load(t, open(t))
			for _, c := range changes {
				v = mustCommit(t, v, c)
			}
			sums[i] = v.Applied().Chain
		}

		assert.Equal(t, sums[1], sums[0], "equal changes give different chains")
		if other, ok := seen[sums[0]]; ok {
			t.Errorf("changes %d have the chain of %s", len(seen), other)
		}
		seen[sums[0]] = fmt.Sprint(len(seen))
	}
}

func TestExpiryMinuteRoundsUp(t *testing.T) {
	t.Parallel()
	for seconds, want := range map[int64]uint64{-1: 0, 0: 0, 1: 1, 59: 1, 60: 1, 61: 2, 1<<63 - 1: (1<<63 - 1 + 59) / 60} {
		assert.Equal(t, want, ExpiryMinute(seconds), "%d", seconds)
	}
	for ms, want := range map[int64]int64{0: 0, 1: 1, 999: 1, 1000: 1, 1001: 2, 1<<63 - 1: (1<<63-1)/1000 + 1} {
		assert.Equal(t, want, wholeSeconds(ms), "%d", ms)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(tableRevocations, Revocation{Seq: 1, IssuedBefore: 2, ExpiresAt: 3}.encode(), []byte("\x00\x01t\x00\x00\x00\x01k\x00\x01x\x00\x01a"))
	f.Add(tableClients, encode(&Client{Id: "a", Secrets: []*SecretHash{{Id: "s"}}}), []byte("\x00\x01t"))
	f.Add(tableMeta, Applied{Index: 1}.encode(), []byte{})
	f.Add(tableMeta, Counters{Clock: 1}.encode(), []byte{})
	f.Fuzz(func(t *testing.T, table byte, value, rest []byte) {
		if row, err := decodeInMemory(append([]byte{table}, rest...), value); err == nil {
			switch r := row.(type) {
			case Revocation:
				assert.True(t, bytes.Equal(r.encode(), value), "%+v is written otherwise than it was read", r)
				_ = new(Event).parseTarget(string(rest))
			case interface{ GetId() string }:
				_ = r.GetId()
			}
		}
		if a, err := decodeApplied(value); err == nil && !bytes.Equal(a.encode(), value) {
			t.Errorf("%+v is written otherwise than it was read", a)
		}
		if c, err := decodeCounters(value); err == nil && !bytes.Equal(c.encode(), value[:countersSize]) {
			t.Errorf("%+v is written otherwise than it was read", c)
		}
		for tbl := tableMeta; tbl <= lastTable; tbl++ {
			_, _, _ = decodeExpiring(tbl, value, nil)
		}
	})
}

// FuzzLoad checks that a store with one arbitrary row either opens or reports corruption.
func FuzzLoad(f *testing.F) {
	f.Add([]byte{tableClients, 0, 1, 'a'}, []byte("x"))
	f.Add([]byte{tableGatewaysByCred}, []byte("x"))
	f.Add(keyApplied, Applied{Index: 3}.encode())
	f.Add(keyApplied, []byte{})

	db := open(f)
	f.Fuzz(func(t *testing.T, key, value []byte) {
		if len(key) == 0 {
			t.Skip("the store takes no row without a key")
		}

		b := db.NewBatch()
		b.DeleteRange([]byte{0}, []byte{0xff})
		b.Set(key, value)
		require.NoError(t, b.Commit())
		b.Close()

		v, err := Load(db)
		if err != nil {
			return
		}

		_ = v.ListClients("a", "", 5)
		_ = v.SigningKeys("")
		_ = v.EachRevocation("", func(*Event) {})
		_ = v.GatewayByCredential([32]byte{})
		v.AdminTokens(func([32]byte, *AdminToken) {})
		_, _, _ = v.DueMinute()
		_ = v.CheckMemory()
	})
}
