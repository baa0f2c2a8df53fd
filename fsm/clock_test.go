package fsm

import (
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
)

// applyAt applies an entry with the given timestamp and elapsed time, and returns the cluster clock.
func (n *testNode) applyAt(stamp int64, elapsed uint64, cmds ...command.Command) int64 {
	n.t.Helper()
	if cmds == nil {
		cmds = []command.Command{&command.TermStart{}}
	}
	var envelopes [][]byte
	for i, c := range cmds {
		envelopes = append(envelopes, mustEncode(n.t, c, key(fmt.Sprint("at ", n.index, i)), [8]byte{}, false))
	}
	n.applyRaw(entry(command.Header{Stamp: stamp, Elapsed: elapsed, Epoch: n.View().Epoch()}, envelopes...))
	return n.View().Clock()
}

// TestClusterClockAdvancesInBoundedSteps checks that the clock never goes back. An entry advances it by at most
// the leader's elapsed time plus a minute, except with ClockAdvance.
func TestClusterClockAdvancesInBoundedSteps(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	const year = 365 * 86_400_000
	for _, step := range []struct {
		name    string
		stamp   int64
		elapsed uint64
		want    int64
		clamped uint64
	}{
		{"forward", t0 + 10, 10, t0 + 10, 0},
		{"back", t0 - year, 10, t0 + 10, 0},
		{"before 1970", math.MinInt64, 0, t0 + 10, 0},
		{"just within", t0 + 10 + maxStep, 0, t0 + 10 + maxStep, 0},
		{"one too far", t0 + 10 + 2*maxStep + 1, 0, t0 + 10 + 2*maxStep, 1},
		{"within the time that passed", t0 + 10 + 3*maxStep + 500, 500, t0 + 10 + 3*maxStep + 500, 1},
		{"a year ahead", t0 + year, 40, t0 + 10 + 4*maxStep + 540, 2},
		{"the leader's time overflows", t0 + 10 + 4*maxStep + 541, math.MaxUint64, t0 + 10 + 4*maxStep + 541, 2},
	} {
		got := n.applyAt(step.stamp, step.elapsed)
		assert.Equal(t, step.want, got, "%s: the clock", step.name)
		assert.Equal(t, step.clamped, n.View().Counters().Clamped, "%s: the clamps", step.name)
	}

	now := n.View().Clock()
	n.now = now
	n.mustReject(&command.ClockAdvance{To: now}, command.Stale)
	n.mustReject(&command.ClockAdvance{To: now - 1}, command.Stale)
	n.mustReject(&command.ClockAdvance{To: math.MaxInt64}, command.Invalid)

	if got := n.applyAt(now, 0, &command.ClockAdvance{To: now + year}); got != now+year {
		t.Errorf("ClockAdvance: %+d ms", got-now)
	}
	if got := n.applyAt(now, 0); got != now+year {
		t.Errorf("the clock went back to %+d ms", got-now)
	}
}

// TestClockAdvanceCountsAtOnce checks that ClockAdvance affects later commands in the same entry.
func TestClockAdvanceCountsAtOnce(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	got := rejectCodes(n.do(&command.ClockAdvance{To: t0 + 100_000}, consumeCode("x")))
	assert.Equal(t, command.AlreadyExpired, got[1], "a value of 60 s is taken after an advance of 100 s")
}

// TestTheFirstEntryMaySetAnyTime checks that the first entry can set the clock to any time in the valid
// range.
func TestTheFirstEntryMaySetAnyTime(t *testing.T) {
	t.Parallel()
	assert.EqualValues(t, maxClock, newEmptyNode(t).applyAt(math.MaxInt64, 0))
	assert.Zero(t, newEmptyNode(t).applyAt(-5, 0))
}

func TestFeatureLevelNeverFalls(t *testing.T) {
	t.Parallel()
	n := newNodeAtLevel(t, 1)
	n.must(&command.SetFeatureLevel{Level: command.Level})
	n.mustReject(&command.SetFeatureLevel{Level: command.Level - 1}, command.Invalid)
	assert.EqualValues(t, command.Level, n.View().Counters().Level)
}
