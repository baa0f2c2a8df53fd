package bounded

import (
	"iter"
	"time"

	"github.com/maypok86/otter/v2"
)

// store is the part of otter that a Map uses, with the hashes of its keys. No type of otter may be reachable from
// Map: Go would compile the whole library again for each kind of Map, in every package that can reach one.
type store interface {
	GetIfPresent(hash uint64) (any, bool)
	Set(hash uint64, entry any) (previous any, isNew bool)
	SetIfAbsent(hash uint64, entry any) (stored any, isNew bool)
	Invalidate(hash uint64) (any, bool)
	Values() iter.Seq[any]
	EstimatedSize() int
}

// newStore returns a store for entries of the total weight limit. weigh and lifetime may be nil.
//
//go:noinline
func newStore(limit int, weigh func(any) int, lifetime func(any) time.Duration) store {
	options := otter.Options[uint64, any]{Executor: func(maintain func()) { maintain() }}
	if weigh == nil {
		options.MaximumSize = limit
	} else {
		options.MaximumWeight = uint64(limit)
		options.Weigher = func(_ uint64, entry any) uint32 { return uint32(weigh(entry)) }
	}
	if lifetime != nil {
		options.ExpiryCalculator = otter.ExpiryWritingFunc(func(e otter.Entry[uint64, any]) time.Duration { return lifetime(e.Value) })
	}
	cache := otter.Must(&options)
	cache.StopAllGoroutines() // reads and writes remove expired entries too
	return cache
}
