// Package fairshare divides a limited number of slots between tenants, so that an overloading tenant delays
// only itself.
//
// Each expensive operation, such as a password hash, an RSA signature or an outgoing request, takes one slot.
// Two rules apply (ADR 40):
//
//   - A tenant may take a slot while it holds fewer slots than are free. A single tenant thus takes at most
//     half, and others find free slots even if its work is slow. Brief work needs no such reserve.
//   - Among waiting tenants, the one with the lowest total cost so far goes first.
//
// Within a tenant, the callers that AcquireSlotFor names take turns.
package fairshare

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// ErrFull means that too many callers are already waiting.
var ErrFull = errors.New("too much work of this kind is waiting; try again shortly")

// Queue is a semaphore that shares its slots fairly between tenants. It is safe for concurrent use. A nil
// Queue has no limit.
type Queue struct {
	slots      int
	isBrief    bool          // see NewBrief
	maxWaiting int           // across all tenants
	maxWait    time.Duration // see LimitWait; 0 for no limit
	safeLength int

	mu      sync.Mutex
	taken   int
	waiting int
	arrived uint64 // sequence number of the last waiter
	refused uint64
	used    uint64 // total cost of the last served tenant, before it was served
	tenants map[string]*tenant
}

// tenant tracks one tenant's running and waiting work and its past usage, for fair scheduling. The record is
// kept while the tenant has such work or has used more than other tenants.
type tenant struct {
	name    string
	taken   int
	used    uint64
	waiters []*waiter // ordered by round
	round   uint64    // of the waiter that was served last
}

type waiter struct {
	caller  string
	round   uint64 // each caller has at most one waiter in a round
	cost    uint64
	arrived uint64
	since   time.Time
	turn    chan error // receives nil when a slot is granted, or ErrFull
}

// New returns a queue in which one tenant may hold up to perTenant slots, out of twice as many in total. At
// most maxWaiting callers may wait.
func New(perTenant, maxWaiting int) *Queue {
	return &Queue{slots: 2 * max(perTenant, 1), maxWaiting: maxWaiting, tenants: make(map[string]*tenant)}
}

// NewBrief returns a queue for work that takes a millisecond or two. One tenant may hold all its slots, because
// another one gets the next that is freed. At most maxWaiting callers may wait.
func NewBrief(slots, maxWaiting int) *Queue {
	return &Queue{slots: max(slots, 1), isBrief: true, maxWaiting: maxWaiting, tenants: make(map[string]*tenant)}
}

// LimitWait makes the queue refuse by queue time, and returns the queue. When a caller gets its slot only after
// maxWait, its tenant's last waiters get ErrFull until safeLength remain. Otherwise a full queue of slow work
// would serve only requests that are about to time out. Call LimitWait before the queue is used.
func (l *Queue) LimitWait(maxWait time.Duration, safeLength int) *Queue {
	l.maxWait = maxWait
	l.safeLength = safeLength
	return l
}

// AcquireSlot waits for a slot for the tenant. cost is the relative cost of the work; use 1 if all work is
// equal. The caller must call leave once when the work is done. It returns ErrFull or the context's error on
// failure.
func (l *Queue) AcquireSlot(ctx context.Context, tenantID string, cost uint64) (leave func(), err error) {
	return l.AcquireSlotFor(ctx, tenantID, "", cost)
}

// TryAcquireSlot is AcquireSlot without the wait. It returns nil if the tenant cannot have a slot at once.
func (l *Queue) TryAcquireSlot(tenantID string, cost uint64) (leave func()) {
	if l == nil {
		return func() {}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	t := cmp.Or(l.tenants[tenantID], &tenant{name: tenantID})
	if !l.mayTake(t) {
		return nil
	}
	l.tenants[tenantID] = t
	l.takeSlot(t, cost)
	return func() { l.releaseSlot(t) }
}

// HolderKey is the context key of a value with a method StepAside, by which a request holds a slot for computing.
type HolderKey struct{}

// StepAside gives up the slot that the request in ctx holds for computing, if any, because it is about to wait.
func StepAside(ctx context.Context) {
	if holder, ok := ctx.Value(HolderKey{}).(interface{ StepAside() }); ok {
		holder.StepAside()
	}
}

// CallerKey is the context key of a string that names the caller of a request, such as a client or an address.
type CallerKey struct{}

// CallerOf returns the caller of the request in ctx, or "" if ctx belongs to no request.
func CallerOf(ctx context.Context) string {
	caller, _ := ctx.Value(CallerKey{}).(string)
	return caller
}

// AcquireSlotFor is AcquireSlot for one caller of the tenant. The tenant's callers take turns. A full queue
// refuses the caller that has the most waiters.
func (l *Queue) AcquireSlotFor(ctx context.Context, tenantID, caller string, cost uint64) (leave func(), err error) {
	if l == nil {
		return func() {}, nil
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	l.mu.Lock()
	t := l.tenants[tenantID]
	if t == nil {
		t = &tenant{name: tenantID}
		l.tenants[tenantID] = t
	}
	leave = func() { l.releaseSlot(t) }
	if l.mayTake(t) { // no waiter is eligible, or it would already have a slot
		l.takeSlot(t, cost)
		l.mu.Unlock()
		return leave, nil
	}
	round := t.nextRound(caller)
	if !l.makeRoom(t, round) {
		l.refused++
		l.dropIfIdle(t)
		l.mu.Unlock()
		return nil, ErrFull
	}
	l.arrived++
	w := &waiter{caller: caller, round: round, cost: cost, arrived: l.arrived, since: time.Now(), turn: make(chan error, 1)}
	t.insert(w)
	l.waiting++
	l.mu.Unlock()

	select {
	case err := <-w.turn:
		if err != nil {
			return nil, err
		}
		return leave, nil
	case <-ctx.Done():
		l.giveUp(t, w)
		return nil, ctx.Err()
	}
}

// nextRound returns the first round in which the caller has no waiter yet.
func (t *tenant) nextRound(caller string) uint64 {
	for _, w := range slices.Backward(t.waiters) {
		if w.caller == caller {
			return w.round + 1
		}
	}
	return t.round + 1
}

// insert puts w behind the other waiters of its round.
func (t *tenant) insert(w *waiter) {
	at := len(t.waiters)
	for at > 0 && t.waiters[at-1].round > w.round {
		at--
	}
	t.waiters = slices.Insert(t.waiters, at, w)
}

// Load returns the number of callers that hold or wait for a slot, and the total number refused.
func (l *Queue) Load() (present int, refused uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.taken + l.waiting, l.refused
}

// mayTake reports whether tenant t may take another slot.
func (l *Queue) mayTake(t *tenant) bool {
	if l.isBrief {
		return l.taken < l.slots
	}
	return t.taken < l.slots-l.taken
}

func (l *Queue) takeSlot(t *tenant, cost uint64) {
	l.used = max(l.used, t.used) // an idle tenant earns no credit
	t.used = l.used + cost
	t.taken++
	l.taken++
}

func (l *Queue) releaseSlot(t *tenant) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t.taken--
	l.taken--
	for next := l.next(); next != nil; next = l.next() {
		w := next.waiters[0]
		next.waiters = next.waiters[1:]
		next.round = w.round
		l.waiting--
		l.takeSlot(next, w.cost)
		for l.maxWait > 0 && len(next.waiters) > l.safeLength && time.Since(w.since) > l.maxWait {
			l.evictLast(next)
		}
		w.turn <- nil
	}
	l.dropIfIdle(t)
	if l.taken == 0 && len(l.tenants) > 0 { // the queue is idle, so reset the accounting
		clear(l.tenants)
	}
}

// next returns the waiting tenant whose request should run next. It returns nil if no tenant is waiting, or
// if the concurrency limits let none of them start a request.
func (l *Queue) next() (first *tenant) {
	if l.waiting == 0 {
		return nil
	}
	for _, t := range l.tenants {
		if len(t.waiters) == 0 || !l.mayTake(t) {
			continue
		}
		if first == nil || l.goesBefore(t, first) {
			first = t
		}
	}
	return first
}

// goesBefore reports whether tenant a gets a slot before b: lower past usage wins, then earlier arrival.
func (l *Queue) goesBefore(a, b *tenant) bool {
	usedA := max(a.used, l.used)
	usedB := max(b.used, l.used)
	if usedA != usedB {
		return usedA < usedB
	}
	return a.waiters[0].arrived < b.waiters[0].arrived
}

// makeRoom reports whether another request of tenant t may join the queue in the given round. If the queue is
// full, it evicts the last waiter of the tenant with the most waiters. If that tenant has at most one waiter
// more than t, it evicts t's own last waiter, provided that this waiter is in a later round.
func (l *Queue) makeRoom(t *tenant, round uint64) bool {
	if l.waiting < l.maxWaiting {
		return true
	}
	longest := t
	for _, other := range l.tenants {
		if len(other.waiters) > len(longest.waiters) {
			longest = other
		}
	}
	last := len(longest.waiters) - 1
	if last <= len(t.waiters) {
		longest = t
		last = len(t.waiters) - 1
		if last < 0 || t.waiters[last].round <= round {
			return false
		}
	}
	l.evictLast(longest)
	return true
}

// evictLast refuses the waiter of tenant t whose turn would come last.
func (l *Queue) evictLast(t *tenant) {
	last := len(t.waiters) - 1
	t.waiters[last].turn <- ErrFull
	t.waiters = t.waiters[:last]
	l.waiting--
	l.refused++
}

// giveUp removes a waiter whose context is done.
func (l *Queue) giveUp(t *tenant, w *waiter) {
	l.mu.Lock()
	for i, other := range t.waiters {
		if other == w {
			t.waiters = append(t.waiters[:i], t.waiters[i+1:]...)
			l.waiting--
			l.dropIfIdle(t)
			l.mu.Unlock()
			return
		}
	}
	l.mu.Unlock()
	if <-w.turn == nil { // a slot was granted concurrently
		l.releaseSlot(t)
	}
}

// dropIfIdle removes tenant t's scheduling record if t has no running or waiting work. It keeps the record
// while t has used more than its fair share, so that this usage still counts.
func (l *Queue) dropIfIdle(t *tenant) {
	if t.taken == 0 && len(t.waiters) == 0 && t.used <= l.used {
		delete(l.tenants, t.name)
	}
}
