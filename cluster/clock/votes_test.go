package clock

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

const (
	rightTime = 1_800_000_000_000 // the true time when the monotonic clock shows 0
	hour      = 3_600_000
)

// judgeRound records one reading of each voter but n1, and judges the clock of n1. offsets holds the error of each
// voter's clock; a missing voter does not answer.
func judgeRound(c *clockVotes, now int64, voters []string, offsets map[string]int64) verdict {
	for id, offset := range offsets {
		if id != "n1" {
			c.record(id, rightTime+now+offset, now, now)
		}
	}
	return c.judge("n1", voters, spanOf(rightTime+now+offsets["n1"], now, now), now)
}

// TestAClockIsWrongIfItLeavesTheMajority checks the verdict on n1 in a cluster whose clocks were right before, and
// after a start of n1.
func TestAClockIsWrongIfItLeavesTheMajority(t *testing.T) {
	t.Parallel()
	type offsets = map[string]int64
	three := []string{"n1", "n2", "n3"}

	for _, c := range []struct {
		name               string
		voters             []string
		offsets            offsets
		running, restarted bool // n1 finds its clock wrong
	}{
		{"small differences", three, offsets{"n1": 4000, "n2": 0, "n3": -4000}, false, false},
		{"ahead", three, offsets{"n1": 6000, "n2": 0, "n3": 0}, true, true},
		{"behind", three, offsets{"n1": -hour, "n2": 0, "n3": 0}, true, true},
		{"another node is wrong", three, offsets{"n1": 0, "n2": hour, "n3": 0}, false, false},
		{"wrong while a voter is down", three, offsets{"n1": hour, "n2": 0}, true, true},
		{"right while a voter is down and one is wrong", three, offsets{"n1": 0, "n2": hour}, false, true},
		{"wrong, but the median of three different clocks", three, offsets{"n1": hour, "n2": 2 * hour, "n3": 0}, true, true},
		{"one of two voters", three[:2], offsets{"n1": hour, "n2": 0}, true, true},
		{"a non-voter", three[1:2], offsets{"n1": hour, "n2": 0}, true, true},
		{"a non-voter is no witness", three, offsets{"n1": hour, "n2": 0, "x1": hour, "x2": hour}, true, true},
		{"all are corrected a little", three, offsets{"n1": 30_000, "n2": 30_000, "n3": 30_000}, false, false},
	} {
		var votes clockVotes
		judgeRound(&votes, 0, c.voters, offsets{"n1": 0, "n2": 0, "n3": 0})

		later := int64(sampleLife + 1)
		got := judgeRound(&votes, later, c.voters, c.offsets)
		assert.Equal(t, c.running, got.IsWrong(), "%s: %+v", c.name, got)

		got = judgeRound(new(clockVotes), later, c.voters, c.offsets)
		assert.Equal(t, c.restarted, got.IsWrong(), "%s, after a start: %+v", c.name, got)
	}
}

// TestAJumpOfAllClocksMustLast checks that even a single voter ignores a jump of five seconds' duration, and
// follows a jump that lasts.
func TestAJumpOfAllClocksMustLast(t *testing.T) {
	t.Parallel()
	for _, voters := range [][]string{{"n1"}, {"n1", "n2", "n3"}} {
		var votes clockVotes
		for second := range int64(40) {
			offset := int64(0)
			if second >= 1 && second <= 6 || second >= 20 {
				offset = 2 * hour
			}
			got := judgeRound(&votes, second*1000, voters, map[string]int64{"n1": offset, "n2": offset, "n3": offset})
			followed := second >= 20+jumpProbation/1000
			waits := offset != 0 && !followed
			moment := fmt.Sprintf("%d voters, second %d", len(voters), second)
			assert.Equal(t, waits, got.IsWrong(), "%s: the clock is wrong", moment)
			assert.Equal(t, waits, got.Jumped, "%s: the jump is on probation", moment)
			assert.Equal(t, followed, got.agreed.lo > rightTime+hour, "%s: the agreed time has followed", moment)
		}
	}
}

// TestDelaysNeverMakeAClockWrong delays questions, answers and the node itself by up to 20 seconds. A right
// clock must never look wrong, and a clock that is an hour off must never look right.
func TestDelaysNeverMakeAClockWrong(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		voters := []string{"n1", "n2", "n3", "n4", "n5"}[:rapid.IntRange(2, 5).Draw(t, "voters")]
		offset := rapid.SampledFrom([]int64{0, 0, hour, -hour}).Draw(t, "offset")
		var votes clockVotes
		now := int64(0)
		wait := func() int64 {
			now += rapid.Int64Range(0, 20_000).Draw(t, "delay")
			return now
		}
		for range 20 {
			sent := now
			read := wait()
			votes.record(rapid.SampledFrom(voters[1:]).Draw(t, "voter"), rightTime+read, sent, wait())
			before := now
			own := rightTime + offset + wait()
			got := votes.judge("n1", voters, spanOf(own, before, wait()), now)
			compared := got.agreed != nil || len(votes.samples) > 0
			require.Equal(t, offset != 0 && compared, got.IsWrong(), "%+v", got)
		}
	})
}
