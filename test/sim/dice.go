package sim

import (
	"math/rand/v2"
	"sync"
	"time"
)

// dice is a seeded source of random choices. It is safe for concurrent use.
type dice struct {
	mu     sync.Mutex
	source *rand.Rand
}

func newDice(seed, stream uint64) *dice { return &dice{source: rand.New(rand.NewPCG(seed, stream))} }

// fork returns independent dice, so that one user's number of choices does not change another's choices.
func (d *dice) fork() *dice { return newDice(uint64(d.below(1<<31-1)), uint64(d.below(1<<31-1))) }

// below returns a number from 0 to n-1.
func (d *dice) below(n int) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.source.IntN(n)
}

func (d *dice) chance(percent int) bool { return d.below(100) < percent }

// between returns a duration from low to high, in whole microseconds.
func (d *dice) between(low, high time.Duration) time.Duration {
	return low + time.Duration(d.below(int((high-low)/time.Microsecond)+1))*time.Microsecond
}

func pick[T any](d *dice, from []T) T { return from[d.below(len(from))] }

// pickWeighted returns an element with a probability that is proportional to its weight.
func pickWeighted[T any](d *dice, from []T, weight func(T) int) T {
	total := 0
	for _, x := range from {
		total += weight(x)
	}
	at := d.below(total)
	for _, x := range from {
		at -= weight(x)
		if at < 0 {
			return x
		}
	}
	return from[0]
}
