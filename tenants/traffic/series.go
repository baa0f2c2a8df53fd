package traffic

import (
	"slices"
)

// How far back the counts reach, and the lengths of their intervals, in seconds.
const (
	span       = 24 * 3600
	tenantStep = 300
	clientStep = 3600
)

// Counts holds the numbers of successful token requests and of refused requests.
type Counts struct {
	Tokens  uint64 `json:"tokens"`
	Refused uint64 `json:"refused"`
}

func (c *Counts) add(more Counts) {
	c.Tokens += more.Tokens
	c.Refused += more.Refused
}

// Interval holds the counts from Start, in Unix seconds, to the start of the next interval.
type Interval struct {
	Start int64 `json:"start"`
	Counts
}

// series holds only the intervals in which something happened, so that a rarely used client costs little.
type series struct {
	buckets   []bucket // oldest first
	lastToken int64
}

// bucket is an Interval in half the memory. Its number is the start divided by the step.
type bucket struct{ number, tokens, refused uint32 }

func (s *series) add(now, step int64, c Counts) {
	number := uint32(now / 1000 / step)
	if n := len(s.buckets); n == 0 || s.buckets[n-1].number-number > 1 { // a request may arrive just after its interval
		// The difference wraps for buckets from the future, which remain when a clock is set back.
		s.buckets = slices.DeleteFunc(s.buckets, func(b bucket) bool { return number-b.number >= uint32(span/step) })
		s.buckets = append(s.buckets, bucket{number: number})
	}
	last := &s.buckets[len(s.buckets)-1]
	last.tokens += uint32(c.Tokens)
	last.refused += uint32(c.Refused)
	if c.Tokens > 0 {
		s.lastToken = now
	}
}

func (s *series) read(step int64) (intervals []Interval, lastToken int64) {
	for _, b := range s.buckets {
		intervals = append(intervals, Interval{int64(b.number) * step, Counts{uint64(b.tokens), uint64(b.refused)}})
	}
	return intervals, s.lastToken
}
