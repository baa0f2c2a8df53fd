package fsm

import (
	"math"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func revocation(kind, target string, before, end int64) *command.Revoke {
	return &command.Revoke{Tenant: "default", TargetKind: kind, Target: target, IssuedBefore: before, ExpiresAt: end}
}

func (n *testNode) events() (out []*state.Event) {
	n.t.Helper()
	require.NoError(n.t, n.View().EachEvent(0, func(e *state.Event) bool { out = append(out, e); return true }))
	return out
}

func TestIncompleteRevocationsAreRejected(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.mustReject(revocation("colour", "x", 0, seconds(60)), command.Invalid)
	n.mustReject(revocation("subject", "", 0, seconds(60)), command.Invalid)
	n.mustReject(revocation("subject", "x", -1, seconds(60)), command.Invalid)
	n.mustReject(revocation("subject", "x", 0, seconds(0)), command.AlreadyExpired)
	n.mustReject(&command.Revoke{TargetKind: "subject", Target: "x", ExpiresAt: seconds(60)}, command.Invalid)
	n.must(revocation("subject", "x", 0, seconds(1)))
	n.must(revocation("subject", "for ever", 0, math.MaxInt64))
	n.now += 3_600_000
	n.must(&command.Expire{UpTo: n.now, Limit: 10})
	_, ok := n.View().IsRevoked("default", "", "subject", "for ever", 0, 0)
	assert.True(t, ok, "a revocation without an end has ended")
}

// TestASecondRevocationWidensTheFirst checks that a second revocation of a target replaces the first, with the wider
// coverage of the two and a new sequence number.
func TestASecondRevocationWidensTheFirst(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	first := n.must(revocation("subject", "alice", 0, seconds(1000))).Seq
	second := n.must(revocation("subject", "alice", 0, seconds(500))).Seq
	require.Equal(t, first+1, second, "%d", first)
	e := n.events()
	require.Len(t, e, 1)
	assert.Equal(t, second, e[0].GetSeq())
	assert.Equal(t, seconds(1000), e[0].GetExpiresAt())
	_, ok := n.View().IsRevoked("default", "", "subject", "alice", first, 0)
	assert.True(t, ok, "a token decided between the two is not revoked")
	token := n.must(revocation("token", "j", 0, seconds(500))).Seq
	again := n.must(revocation("token", "j", 0, seconds(400)))
	assert.Equal(t, token, again.Seq, "the same token once more")
	assert.Equal(t, token, again.Head, "the same token once more")
	assert.Equal(t, token+1, n.must(revocation("token", "j", 0, seconds(501))).Seq, "the same token for longer")
}

// TestACutoffNeverNarrowsARevocation checks that a revocation with a cutoff time is stored separately and never
// narrows a plain revocation, in either order. Future tokens cannot be revoked.
func TestACutoffNeverNarrowsARevocation(t *testing.T) {
	t.Parallel()
	for name, order := range map[string][]int64{"plain first": {0, seconds(-100)}, "moment first": {seconds(-100), 0}} {
		n := newBootedNode(t)
		var seq [2]uint64
		for i, before := range order {
			seq[i] = n.must(revocation("subject", "alice", before, seconds(1000))).Seq
		}
		plain := seq[0]
		if order[0] != 0 {
			plain = seq[1]
		}

		v := n.View()
		for _, c := range []struct {
			head uint64
			iat  int64
			want bool
		}{
			{plain - 1, seconds(50), true}, // decided before the plain one
			{2, seconds(50), false},        // decided after both
			{1, seconds(-100), true},
			{1, seconds(-99), plain == 2},
		} {
			if _, got := v.IsRevoked("default", "", "subject", "alice", c.head, c.iat); got != c.want {
				t.Errorf("%s: head %d iat %d: revoked %v, want %v", name, c.head, c.iat-seconds(0), got, c.want)
			}
		}
	}

	n := newBootedNode(t)
	n.must(revocation("subject", "bob", seconds(1e6), seconds(1e7)))
	if e := n.events(); e[0].GetIssuedBefore() != seconds(0) {
		t.Errorf("issued_before %d lies beyond the cluster clock %d", e[0].GetIssuedBefore(), seconds(0))
	}

	n.must(revocation("subject", "bob", seconds(-5), seconds(60)))
	e := n.events()
	require.Len(t, e, 1, "an earlier moment narrowed the first")
	assert.Equal(t, seconds(0), e[0].GetIssuedBefore(), "an earlier moment narrowed the first")
	assert.Equal(t, seconds(1e7), e[0].GetExpiresAt(), "an earlier moment narrowed the first")
}

// TestRevocationsOnlyGrow checks that later revocations never make a revoked token valid, and that every
// sequence number is new (I5).
func TestRevocationsOnlyGrow(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		n := newMemoryNode(rt, t)
		n.applyRaw(bootstrapEntry(t))

		type token struct {
			head uint64
			iat  int64
		}
		covered := map[token]int64{} // until when
		last := uint64(0)

		for range rapid.IntRange(1, 8).Draw(rt, "revocations") {
			c := revocation("subject", "x", rapid.SampledFrom([]int64{0, seconds(-20), seconds(-10), seconds(9000)}).Draw(rt, "before"),
				n.now/1000+rapid.Int64Range(1, 300).Draw(rt, "life"))
			r := n.must(c)
			require.Equal(rt, last+1, r.Seq, "%d", last)
			last = r.Seq

			for head := range last + 1 {
				for _, iat := range []int64{seconds(-20), seconds(-15), seconds(-10), seconds(0)} {
					at := token{head, iat}
					_, now := n.View().IsRevoked("default", "", "subject", "x", head, iat)
					if head < last && (c.GetIssuedBefore() == 0 || iat <= min(c.GetIssuedBefore(), n.now/1000)) {
						covered[at] = max(covered[at], c.GetExpiresAt())
					}
					if !now && covered[at] > n.now/1000 {
						rt.Fatalf("token %+v was revoked until %d and is not at %d", at, covered[at], n.now/1000)
					}
				}
			}

			n.now += rapid.Int64Range(0, 40_000).Draw(rt, "time passes")
			n.must(&command.Expire{UpTo: math.MaxInt64, Limit: 100})
		}
	})
}

func TestRevokingASigningKey(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutSigningKey{Key: signingKey("k1", "ES256")})
	n.must(&command.PutSigningKey{Key: signingKey("k2", "ES256")})
	n.mustReject(revocation("key", "k1", 0, seconds(60)), command.NotReady)
	other := revocation("key", "k1", 0, seconds(60))
	other.KeyManager = n.changeWorld(func(*state.KeyManager) {}).GetName()
	n.must(other)
	k := n.View().SigningKey("default", "k1")
	assert.Equal(t, statusActive, k.GetStatus(), "the key of another issuer took ours away")
	n.must(revocation("key", "k2", 0, math.MaxInt64))
	k = n.View().SigningKey("default", "k2")
	assert.Equal(t, statusRevoked, k.GetStatus(), "revoked key")
	assert.GreaterOrEqual(t, k.GetGoneAt(), n.now, "revoked key")
	assert.Equal(t, n.index, k.GetGeneration(), "revoked key")
}

// TestChangesAreCompleteUpToTheirHead checks that Events stops at the view's head. Changes must be complete up to
// the head it returns, even if a revocation was replaced meanwhile.
func TestChangesAreCompleteUpToTheirHead(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(revocation("subject", "a", 0, seconds(60)))
	n.must(revocation("subject", "b", 0, seconds(60)))
	old := n.View()
	n.must(revocation("subject", "a", 0, seconds(60)))
	read := func(since uint64) (seqs []uint64, epoch, head uint64) {
		epoch, head, err := old.EachChange(since, func(e *state.Event) bool { seqs = append(seqs, e.GetSeq()); return true })
		require.NoError(t, err)
		return seqs, epoch, head
	}
	seqs, epoch, head := read(0)
	require.Len(t, seqs, 2)
	assert.EqualValues(t, 2, seqs[0])
	assert.EqualValues(t, 3, seqs[1])
	assert.EqualValues(t, 3, head)
	assert.EqualValues(t, 1, epoch)
	seqs, _, head = read(3)
	assert.Nil(t, seqs, "changes since the head")
	assert.EqualValues(t, 3, head, "changes since the head")
	var targets []string
	err := old.EachRevocation("", func(e *state.Event) { targets = append(targets, e.GetTarget()) })
	require.NoError(t, err, "the old view lost a revocation")
	assert.Len(t, targets, 2, "the old view lost a revocation")
}
