package clock

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// The limits of the comparison of clocks, in milliseconds (ADR 12).
const (
	// clockTolerance is how far two clocks may differ and still agree.
	clockTolerance = 5_000
	// maxClockJump is the largest change of the agreed time that a node accepts at once. A larger change must
	// last for jumpProbation, so that a short fault of a time service does not move the cluster time.
	maxClockJump  = 60_000
	jumpProbation = 10_000
	// sampleLife is how long a reading of another node's clock counts.
	sampleLife = 30_000
	// keepNarrow is how long a precise reading is preferred to newer readings that were delayed.
	keepNarrow = 10_000
)

// span describes a wall clock by its distance from this node's monotonic clock, in milliseconds. The distance
// changes only when that wall clock jumps. The true distance lies between lo and hi. A delayed message makes
// a span wider, but never wrong.
type span struct{ lo, hi int64 }

// spanOf returns the span of a wall clock that showed `clock` at some moment between two monotonic times.
func spanOf(clock, from, to int64) span { return span{lo: clock - to - 1, hi: clock - from + 1} }

// offsetFrom returns how far s is certainly ahead of other (positive) or behind it (negative). It returns 0
// if the spans overlap.
func (s span) offsetFrom(other span) int64 { return max(s.lo-other.hi, 0) - max(other.lo-s.hi, 0) }

func (s span) isWithin(limit int64, other span) bool { return abs(s.offsetFrom(other)) <= limit }

func abs(x int64) int64 { return max(x, -x) }

// sample is one reading of another node's wall clock. sent is the monotonic time of the request.
type sample struct {
	span
	sent int64
}

// agreedTime is the median clock of the voters, at a moment when a majority of them agreed. It is immutable.
type agreedTime struct {
	span
	votes []span // the clocks of all voters that were known
}

// clockVotes finds the time on which a majority of the voters agrees. That time stays valid while no majority
// agrees, because it follows the monotonic clock. The zero value is ready, and is safe for concurrent use.
type clockVotes struct {
	agreed atomic.Pointer[agreedTime] // nil until a majority has agreed for the first time

	mu        sync.Mutex
	samples   map[string]sample // by node ID
	jump      *agreedTime       // a large change that is on probation
	jumpSince int64
}

// record stores the wall clock that a node reported. sent and received are monotonic times.
func (c *clockVotes) record(id string, clock, sent, received int64) {
	next := sample{span: spanOf(clock, sent, received), sent: sent}
	c.mu.Lock()
	defer c.mu.Unlock()
	old, ok := c.samples[id]
	narrower := old.hi-old.lo < next.hi-next.lo && old.isWithin(0, next.span) && sent-old.sent < keepNarrow
	if ok && (narrower || sent < old.sent) {
		return
	}
	if c.samples == nil {
		c.samples = map[string]sample{}
	}
	c.samples[id] = next
}

// verdict is the result of comparing this node's clock with the clocks of the voters.
type verdict struct {
	agreed *agreedTime // nil if no majority has agreed yet
	Offset int64       // how far this node's clock is ahead of the agreed time, or else of the voter `other`
	other  string      // the voter whose clock differs most; set only if agreed is nil
	Jumped bool        // this node's clock jumped together with the majority, and the jump is on probation
}

// IsWrong reports whether this node's clock differs by more than the tolerance.
func (v verdict) IsWrong() bool { return abs(v.Offset) > clockTolerance }

// judge updates the agreed time and compares this node's clock, own, with it. self is this node's ID, which
// counts only if it is among the voters. now is the monotonic time.
func (c *clockVotes) judge(self string, voters []string, own span, now int64) verdict {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.samples, func(_ string, s sample) bool { return now-s.sent > sampleLife })
	var votes []span
	var worst verdict
	for _, id := range voters {
		if id == self {
			votes = append(votes, own)
		} else if s, ok := c.samples[id]; ok {
			votes = append(votes, s.span)
			if offset := own.offsetFrom(s.span); abs(offset) > abs(worst.Offset) {
				worst = verdict{Offset: offset, other: id}
			}
		}
	}
	c.adopt(findAgreement(votes, len(voters)/2+1), now)
	agreed := c.agreed.Load()
	if agreed == nil {
		return worst
	}
	jumped := c.jump != nil && own.isWithin(clockTolerance, c.jump.span)
	return verdict{agreed: agreed, Offset: own.offsetFrom(agreed.span), Jumped: jumped}
}

// adopt makes next the agreed time, unless next is nil or a jump that is still on probation.
func (c *clockVotes) adopt(next *agreedTime, now int64) {
	old := c.agreed.Load()
	if next != nil && old != nil && !next.isWithin(maxClockJump, old.span) {
		if c.jump == nil || !next.isWithin(clockTolerance, c.jump.span) {
			c.jump = next
			c.jumpSince = now
		}
		if now-c.jumpSince < jumpProbation {
			return
		}
	}
	c.jump = nil
	if next != nil {
		c.agreed.Store(next)
	}
}

// findAgreement returns the median of the voters' clocks, or nil unless `need` of them agree. If some voters
// are missing, the result covers every median that their clocks could give.
func findAgreement(votes []span, need int) *agreedTime {
	agrees := func(latest span) bool {
		count := 0
		for _, v := range votes {
			if v.lo <= latest.lo && latest.lo-v.hi <= clockTolerance {
				count++
			}
		}
		return count >= need
	}
	if !slices.ContainsFunc(votes, agrees) {
		return nil
	}
	var lows, highs []int64
	for _, v := range votes {
		lows = append(lows, v.lo)
		highs = append(highs, v.hi)
	}
	slices.Sort(lows)
	slices.Sort(highs)
	return &agreedTime{span: span{lo: lows[len(lows)-need], hi: highs[need-1]}, votes: votes}
}
