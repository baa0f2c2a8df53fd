package fsm

import (
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
)

// maxLifetime limits all lifetimes to a hundred years, in seconds, so that expiry times cannot overflow.
const maxLifetime = state.Never

func validLifetimes(seconds ...int64) bool {
	return !slices.ContainsFunc(seconds, func(n int64) bool { return n < 0 || n > maxLifetime })
}

// maxPart is the maximum length in bytes of a string in a storage key. A key has at most three
// caller-supplied parts, so it fits maxKey. An oversized key could halt every node or make snapshots
// unreadable.
const maxPart = 1024

func fitsKey(parts ...string) bool {
	return !slices.ContainsFunc(parts, func(p string) bool { return len(p) > maxPart })
}

// validIDs reports whether each ID is set, and fits into a storage key.
func validIDs(ids ...string) bool { return !slices.Contains(ids, "") && fitsKey(ids...) }

func validLists(lists ...[]string) bool {
	return !slices.ContainsFunc(lists, func(names []string) bool { return !validNames(names) })
}

// validTime reports whether a Unix time is 0, or one that the cluster time can reach. validEnd refuses 0.
func validTime(seconds int64) bool { return seconds == 0 || validEnd(seconds) }
func validEnd(seconds int64) bool  { return positiveUpTo(seconds, maxClock/1000) }

func positiveUpTo(n, limit int64) bool { return n > 0 && n <= limit }

// hasExpired reports whether cluster time has reached end, given in Unix seconds.
func (s step) hasExpired(end int64) bool { return end <= s.now/1000 }

// toMillis converts seconds to milliseconds, saturating on overflow.
func toMillis(seconds int64) int64 { return min(seconds, math.MaxInt64/1000) * 1000 }

func cloneOf[T proto.Message](m T) T { return proto.Clone(m).(T) }

// without returns a new list with the items of all that are not in some.
func without(all, some []string) []string {
	sorted := slices.Sorted(slices.Values(some)) // an API key can have thousands of scopes
	return slices.DeleteFunc(slices.Clone(all), func(item string) bool {
		_, found := slices.BinarySearch(sorted, item)
		return found
	})
}

func overlaps(a, b []string) bool {
	return slices.ContainsFunc(a, func(item string) bool { return slices.Contains(b, item) })
}
