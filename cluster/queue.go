package cluster

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/tracing"
)

// Limits of a node's proposal queue. The queue rejects further proposals immediately.
const (
	maxQueued = 16384           // commands
	maxBytes  = 64 << 20        // bytes of commands
	maxAge    = 2 * time.Second // an older proposal means that the queue is stuck
)

// A caller with at most modestCaller waiting commands may use a reserve beyond the limits. A flood from one
// client therefore keeps out no other client, and no revocation.
const (
	modestCaller     = 16
	reservedCommands = 1024
	reservedBytes    = 4 << 20
)

// outcome holds the results of a proposal, or its error.
type outcome struct {
	results []command.Result
	err     error // errNotDone, errUnknown or errEpochChanged
}

// unit is a group of commands that must go into the same Raft log entry. They come from one request, or from
// one batch that another node forwarded.
type unit struct {
	tenant    string
	caller    string // the callers of a tenant take turns; see callerOf
	epoch     uint64 // epoch in which the commands were prepared; 0: unknown
	count     int
	envelopes []byte
	at        time.Time
	done      chan outcome // capacity 1
	state     atomic.Int32
	span      tracing.Span // of the request
}

const (
	unitQueued int32 = iota
	unitTaken
	unitCancelled
)

func newUnit(tenant string, epoch uint64, count int, envelopes []byte) *unit {
	return &unit{tenant: tenant, epoch: epoch, count: count, envelopes: envelopes, at: time.Now(), done: make(chan outcome, 1)}
}

// units is a pool of reusable unit values (groups of commands proposed to Raft). A unit that was canceled or
// forwarded to the leader is never put back, because it may still be referenced.
type units struct{ pool *sync.Pool }

func (p *units) get(tenant string, epoch uint64, count int, envelopes []byte) *unit {
	u, _ := p.pool.Get().(*unit)
	if u == nil {
		return newUnit(tenant, epoch, count, envelopes)
	}
	u.tenant = tenant
	u.epoch = epoch
	u.count = count
	u.envelopes = envelopes
	u.at = time.Now()
	u.state.Store(unitQueued)
	return u
}

func (p *units) put(u *unit) {
	u.envelopes = nil
	p.pool.Put(u)
}

// tryClaim reserves a queued proposal for a log entry. It returns false if the proposal was canceled.
func (u *unit) tryClaim() bool { return u.state.CompareAndSwap(unitQueued, unitTaken) }

// cancel withdraws a queued proposal. It returns false if the proposal is already going into a log entry.
func (u *unit) cancel() bool { return u.state.CompareAndSwap(unitQueued, unitCancelled) }

// queue holds proposals per tenant and serves the tenants round-robin, so that a busy tenant cannot starve
// the others.
type queue struct {
	mu       sync.Mutex
	byTenant map[string]*tenantQueue
	turns    []*tenantQueue // non-empty tenant queues, in round-robin order
	count    int
	bytes    int
	isPaused bool          // for a restore
	wake     chan struct{} // signals that there are proposals
	filled   chan struct{} // signals that they may fill a log entry

	refusals atomic.Uint64 // commands rejected by push
}

// tenantQueue holds one tenant's proposals, and serves the tenant's callers round-robin.
type tenantQueue struct {
	tenant   string
	byCaller map[string]*callerQueue
	turns    []*callerQueue // non-empty caller queues, in round-robin order
	count    int
}

type callerQueue struct {
	units []*unit
	count int
}

func (l *tenantQueue) push(u *unit) {
	own := l.byCaller[u.caller]
	if own == nil {
		own = new(callerQueue)
		l.byCaller[u.caller] = own
		l.turns = append(l.turns, own)
	}
	own.units = append(own.units, u)
	own.count += u.count
	l.count += u.count
}

// peek returns the proposal whose turn it is. The queue must not be empty.
func (l *tenantQueue) peek() *unit { return l.turns[0].units[0] }

// pop removes the proposal that peek returns.
func (l *tenantQueue) pop() {
	own := l.turns[0]
	u := own.units[0]
	own.units[0] = nil
	own.units = own.units[1:]
	own.count -= u.count
	l.count -= u.count
	switch {
	case len(own.units) == 0:
		l.turns = l.turns[1:]
		delete(l.byCaller, u.caller)
	case len(l.turns) > 1:
		l.turns = append(l.turns[1:], own)
	}
}

func newQueue() *queue {
	return &queue{byTenant: map[string]*tenantQueue{}, wake: make(chan struct{}, 1), filled: make(chan struct{}, 1)}
}

// hasRoom reports whether u may join the queue of its tenant l.
func (q *queue) hasRoom(l *tenantQueue, u *unit) bool {
	ownCount := u.count
	if own := l.byCaller[u.caller]; own != nil {
		if u.at.Sub(own.units[0].at) > maxAge {
			return false
		}
		ownCount += own.count
	}
	switch {
	case (u.caller == callerRevocations || u.caller == callerFollower) && ownCount <= reservedCommands/2:
		return q.count+u.count <= maxQueued+reservedCommands && q.bytes+len(u.envelopes) <= maxBytes+reservedBytes
	case ownCount <= modestCaller: // many modest callers must leave room for revocations
		return q.count+u.count <= maxQueued+reservedCommands/2 && q.bytes+len(u.envelopes) <= maxBytes+reservedBytes/2
	}
	share := maxQueued / 2
	if len(q.turns) == 0 || len(q.turns) == 1 && q.turns[0] == l {
		share = maxQueued // a single tenant may use the whole queue
	}
	return q.count+u.count <= maxQueued && q.bytes+len(u.envelopes) <= maxBytes && l.count+u.count <= share
}

// push queues a proposal. It returns false if the queue is full, if the proposal's tenant already uses too
// much of it, or if the caller's oldest proposal has waited too long.
func (q *queue) push(u *unit) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.isPaused {
		return false
	}
	l := q.byTenant[u.tenant]
	if l == nil {
		l = &tenantQueue{tenant: u.tenant, byCaller: map[string]*callerQueue{}}
	}
	if !q.hasRoom(l, u) {
		q.refusals.Add(uint64(u.count))
		return false
	}
	if len(l.turns) == 0 {
		q.byTenant[u.tenant] = l
		q.turns = append(q.turns, l)
	}
	l.push(u)
	q.count += u.count
	q.bytes += len(u.envelopes)
	notify(q.wake)
	if q.fillsEntryLocked() {
		notify(q.filled)
	}
	return true
}

// setPaused makes push refuse all proposals, or ends that.
func (q *queue) setPaused(isPaused bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.isPaused = isPaused
}

// whyRefused returns the error for a proposal that push has just refused.
func (q *queue) whyRefused() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.isPaused {
		return errPaused
	}
	return errNotDone
}

// notify leaves a signal in ch, unless one is waiting there already.
func notify(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// fillsEntry reports whether the queued proposals are enough for a log entry of the largest size.
func (q *queue) fillsEntry() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.fillsEntryLocked()
}

func (q *queue) fillsEntryLocked() bool {
	return q.count >= command.MaxCommands || q.bytes >= command.MaxEntry
}

// popBatch removes proposals for one log entry, round-robin by tenant, up to maxCommands commands and maxSize
// bytes.
func (q *queue) popBatch(maxCommands, maxSize int) []*unit {
	q.mu.Lock()
	defer q.mu.Unlock()

	var out []*unit
	count, size := 0, 0
	for len(q.turns) > 0 {
		l := q.turns[0]
		u := l.peek()
		if len(out) > 0 && (count+u.count > maxCommands || size+len(u.envelopes) > maxSize) {
			break
		}

		l.pop()
		q.count -= u.count
		q.bytes -= len(u.envelopes)
		q.turns = q.turns[1:]
		if len(l.turns) > 0 {
			q.turns = append(q.turns, l)
		} else {
			delete(q.byTenant, l.tenant)
		}

		if u.tryClaim() {
			out = append(out, u)
			count += u.count
			size += len(u.envelopes)
		}
	}

	if len(q.turns) > 0 {
		notify(q.wake)
	}
	return out
}

// rejectAll fails every queued proposal with err.
func (q *queue) rejectAll(err error) {
	for units := q.popBatch(command.MaxCommands, command.MaxEntry); len(units) > 0; units = q.popBatch(command.MaxCommands, command.MaxEntry) {
		completeUnits(units, outcome{err: err})
	}
}

// filterByEpoch rejects the proposals that were prepared before the latest restore from backup and returns
// the rest. epoch is the cluster's current restore count.
func filterByEpoch(units []*unit, epoch uint64) []*unit {
	kept := units[:0]
	for _, u := range units {
		if u.epoch == 0 || u.epoch == epoch {
			kept = append(kept, u)
		} else {
			u.done <- outcome{err: errEpochChanged}
		}
	}
	return kept
}

// queuedCommands returns the number of commands in the queue.
func (q *queue) queuedCommands() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.count
}
