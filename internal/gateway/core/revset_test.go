package core

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/internal/verify"
)

func testHasher() *hasher {
	h := new(hasher)
	for i := range h.key {
		h.key[i] = byte(i * 7)
	}
	return h
}

// TestRevsetIsTheUnion compares the set with a plain list. After any inserts and sweeps, a token is revoked
// if any live revocation covers it.
func TestRevsetIsTheUnion(t *testing.T) {
	t.Parallel()
	h := testHasher()
	rapid.Check(t, func(t *rapid.T) {
		set, now := newRevset(), int64(600)
		var model []record
		for range rapid.IntRange(1, 400).Draw(t, "steps") {
			if rapid.IntRange(0, 30).Draw(t, "sweep") == 0 {
				now += 60 * rapid.Int64Range(0, 5).Draw(t, "minutes")
				set.sweepExpired(now)
				continue
			}

			id := h.hashTarget("t", "", "token", fmt.Sprint(rapid.IntRange(0, 40).Draw(t, "target")))
			r := newRecord(id, rapid.Uint64Range(1, 50).Draw(t, "seq"), rapid.Int64Range(0, 5).Draw(t, "before"),
				now+rapid.Int64Range(60, 900).Draw(t, "life"))
			set.insertRecord(r)
			model = append(model, r)
		}

		for n := range 40 {
			id := h.hashTarget("t", "", "token", fmt.Sprint(n))
			for head := uint64(0); head < 50; head += 7 {
				for iat := range int64(6) {
					c := &verify.Claims{JTI: "x", Own: true, Head: head, IssuedAt: iat}
					must, may := false, false
					for _, r := range model {
						coversTime := r.issuedBefore == 0 || iat <= int64(r.issuedBefore)
						if r.id == id && head < r.seq && coversTime {
							may = true
							must = must || !r.isExpired(now)
						}
					}
					got := set.coversTarget(id, &target{kind: verify.KindToken, value: "x"}, &claims{Claims: *c})
					if must == may { // otherwise only expired revocations cover the token, and either answer is right
						require.Equal(t, must, got, "target %d, head %d, iat %d", n, head, iat)
					}
				}
			}
		}
	})
}

func TestRecordNarrowsToRefuseMore(t *testing.T) {
	t.Parallel()
	far := newRecord(digest{}, 1, math.MaxInt64, math.MaxInt64)
	assert.EqualValues(t, math.MaxUint32, far.issuedBefore, "times beyond 32 bits")
	assert.Zero(t, far.expires, "times beyond 32 bits")
	r := newRecord(digest{}, 1, 0, 601)
	assert.False(t, r.isExpired(601), "an end at 601 s")
	assert.True(t, r.isExpired(660), "an end at 601 s")
}

func TestTargetDigestKeepsPartsApart(t *testing.T) {
	t.Parallel()
	h := testHasher()
	seen := make(map[digest]string)
	for _, p := range [][4]string{
		{"ab", "c", "d", "e"}, {"a", "bc", "d", "e"}, {"ab", "", "cd", "e"}, {"", "abc", "d", "e"}, {"ab", "c", "", "de"}, {"ab", "c", "de", ""},
	} {
		id := h.hashTarget(p[0], p[1], p[2], p[3])
		other, twice := seen[id]
		assert.False(t, twice, "%q and %q have one digest", p, other)
		seen[id] = fmt.Sprint(p)
	}
}

// TestASweepHidesNothingFromASearch rebuilds the table during a search, without the target's first record.
// The search must still find the second.
func TestASweepHidesNothingFromASearch(t *testing.T) {
	t.Parallel()
	h, set := testHasher(), newRevset()
	id := h.hashTarget("t", "", "client", "c")
	set.insertRecord(newRecord(id, 1, 0, 60))     // covers tokens with a head below 1; expires soon
	set.insertRecord(newRecord(id, 2, 100, 6000)) // and those issued until 100
	of := set.newSearch(id)
	r, ok := of.next()
	require.True(t, ok)
	require.EqualValues(t, 1, r.seq)
	set.sweepExpired(1200)
	r, ok = of.next()
	require.True(t, ok, "second %+v, %v: a live revocation was passed over", r, ok)
	assert.EqualValues(t, 2, r.seq, "second %+v, %v: a live revocation was passed over", r, ok)
	r, ok = of.next()
	assert.False(t, ok, "third %+v", r)
}

// TestRevocationSetIsReadableDuringWrites checks that readers find everything up to a published head while the tables grow
// and are swept.
func TestRevocationSetIsReadableDuringWrites(t *testing.T) {
	t.Parallel()
	h, set := testHasher(), newRevset()
	var head atomic.Uint64
	ids := make([]digest, 60_000)
	for i := range ids {
		ids[i] = h.hashTarget("t", "", "token", fmt.Sprint(i))
	}

	var wg sync.WaitGroup
	for reader := range 4 {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(1, uint64(reader)))
			for {
				at := head.Load()
				if at == uint64(len(ids)) {
					return
				}
				if at == 0 {
					runtime.Gosched()
					continue
				}
				n := rng.Uint64N(at)
				of := set.newSearch(ids[n])
				if r, ok := of.next(); !ok || r.seq != n+1 {
					t.Errorf("at head %d the revocation %d is not there", at, n+1)
					return
				}
			}
		})
	}

	for i, id := range ids {
		set.insertRecord(newRecord(id, uint64(i+1), 0, 0))
		if i%3 == 0 {
			set.insertRecord(newRecord(h.hashTarget("t", "", "token", fmt.Sprint("gone", i)), uint64(i+1), 0, 60))
		}
		if i%10_000 == 9_999 {
			set.sweepExpired(100_000)
		}
		head.Store(uint64(i + 1))
	}
	wg.Wait()

	set.sweepExpired(100_000)
	got := set.len()
	assert.GreaterOrEqual(t, got, len(ids))
	assert.LessOrEqual(t, got, len(ids)*9/8)
}

// TestRevocationMemoryIsBounded checks that a revocation uses at most 64 bytes at any fill level.
func TestRevocationMemoryIsBounded(t *testing.T) {
	var worst float64
	set, before := newRevset(), heapBytes()
	rng := rand.New(rand.NewPCG(1, 2))
	for n := 1; n <= 1_000_000; n++ {
		set.insertRecord(record{id: digest{rng.Uint64(), rng.Uint64()}, seq: uint64(n)})
		if n >= 200_000 && n%100_000 == 0 {
			each := float64(heapBytes()-before) / float64(n)
			worst = max(worst, each)
		}
	}
	t.Logf("worst of nine fills from 200 thousand to 1 million: %.1f bytes a revocation", worst)
	assert.LessOrEqual(t, worst, float64(64))
	runtime.KeepAlive(set)
}

func heapBytes() uint64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

func newMillionRevset() (*revset, []digest) {
	set, ids := newRevset(), make([]digest, 1_000_000)
	rng := rand.New(rand.NewPCG(1, 2))
	for n := range ids {
		ids[n] = digest{rng.Uint64(), rng.Uint64()}
		set.insertRecord(record{id: ids[n], seq: uint64(n + 1)})
	}
	return set, ids
}

func BenchmarkSetMissAMillion(b *testing.B) {
	set, _ := newMillionRevset()
	rng := rand.New(rand.NewPCG(3, 4))
	b.ReportAllocs()
	b.ResetTimer()
	for range b.N {
		of := set.newSearch(digest{rng.Uint64(), rng.Uint64()})
		if _, ok := of.next(); ok {
			b.Fatal("found")
		}
	}
}

func BenchmarkSetHitAMillion(b *testing.B) {
	set, ids := newMillionRevset()
	rng := rand.New(rand.NewPCG(3, 4))
	b.ReportAllocs()
	b.ResetTimer()
	for range b.N {
		of := set.newSearch(ids[rng.IntN(len(ids))])
		if _, ok := of.next(); !ok {
			b.Fatal("missed")
		}
	}
}

func BenchmarkTargetDigest(b *testing.B) {
	h := testHasher()
	b.ReportAllocs()
	for b.Loop() {
		h.hashTarget("default", "https://sts.example", "token", "n1-1f2e3d4c5b6a7988-1234567")
	}
}

func TestSweepRemovesOneExpiredRevocationAmongMany(t *testing.T) {
	t.Parallel()
	set := newRevset()
	for i := range uint64(20) {
		set.insertRecord(newRecord(digest{0, i}, 1, 1, 0))
	}
	set.insertRecord(newRecord(digest{0, 20}, 1, 1, 60))
	set.sweepExpired(600)
	require.Equal(t, 20, set.len())
}
