// Package window counts events per address in fixed time windows, for rate limits on one node.
package window

import (
	"net/netip"
	"sync"
	"time"
)

// MaxRemembered is the maximum number of IP addresses that get their own rate limit counter in one time
// window. Further addresses share one counter.
const MaxRemembered = 1 << 16

// Window counts events per address and resets after Duration. The counts are local to this node and kept only
// in memory. It is safe for concurrent use.
type Window struct {
	Duration time.Duration

	mu     sync.Mutex
	ends   time.Time
	counts map[key]int
}

// key identifies a counter by tenant and address. An empty tenant counts across all tenants.
type key struct{ tenant, address string }

// Add counts one event, for rate limiting, from an IP address in a tenant. It returns the number of such
// events in the current time window.
func (w *Window) Add(now time.Time, tenant, address string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	k := w.key(now, tenant, address)
	w.counts[k]++
	return w.counts[k]
}

// Count returns the number of events for the address in the current window.
func (w *Window) Count(now time.Time, tenant, address string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.counts[w.key(now, tenant, address)]
}

// SecondsLeft returns the whole seconds until the current window ends, and at least 1. Use it for Retry-After.
func (w *Window) SecondsLeft(now time.Time) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(int((w.ends.Sub(now)+time.Second-1)/time.Second), 1)
}

// key returns the rate limit counter's key for a tenant and IP address. It first resets all counters if the
// time window has ended. IPv6 addresses are grouped by /64 (RFC 6177). Once there are MaxRemembered counters,
// new addresses share one.
func (w *Window) key(now time.Time, tenant, address string) key {
	if w.counts == nil || !now.Before(w.ends) {
		w.ends = now.Add(w.Duration)
		w.counts = make(map[key]int)
	}
	if a, err := netip.ParseAddr(address); err == nil && a.Is6() && !a.Is4In6() {
		if p, err := a.WithZone("").Prefix(64); err == nil {
			address = p.String()
		}
	}
	k := key{tenant, address}
	if _, ok := w.counts[k]; !ok && len(w.counts) >= MaxRemembered {
		return key{}
	}
	return k
}
