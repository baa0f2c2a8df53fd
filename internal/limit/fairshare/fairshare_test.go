package fairshare

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// testQueue wraps a queue so that the test controls when slots are released.
type testQueue struct {
	*testing.T
	queue    *Queue
	admitted chan string // tenants that got a slot after waiting, in order
	releases map[string][]func()
	mu       sync.Mutex
}

func newTestQueue(t *testing.T, alone, room int) *testQueue {
	t.Helper()
	return &testQueue{T: t, queue: New(alone, room), admitted: make(chan string, 100), releases: map[string][]func(){}}
}

// mustAcquire takes a slot for each tenant and fails the test if it would have to wait.
func (b *testQueue) mustAcquire(tenants ...string) {
	b.Helper()
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	for _, tenant := range tenants {
		before := b.waiting()
		done := make(chan error, 1)
		go func() {
			leave, err := b.queue.AcquireSlot(ctx, tenant, 1)
			b.saveRelease(tenant, leave)
			done <- err
		}()
		for entered := false; !entered; runtime.Gosched() {
			select {
			case err := <-done:
				if err != nil {
					b.Fatalf("%s: %v", tenant, err)
				}
				entered = true
			default:
				if b.waiting() > before {
					b.Fatalf("%s has to wait", tenant)
				}
			}
		}
	}
}

// enqueue adds callers to the queue in order and returns once all are waiting.
func (b *testQueue) enqueue(cost uint64, tenants ...string) {
	b.Helper()
	for _, tenant := range tenants {
		before := b.waiting()
		go func() {
			leave, err := b.queue.AcquireSlot(b.Context(), tenant, cost)
			if err != nil {
				b.admitted <- tenant + ": " + err.Error()
				return
			}
			b.saveRelease(tenant, leave)
			b.admitted <- tenant
		}()
		for b.waiting() == before {
			runtime.Gosched()
		}
	}
}

func (b *testQueue) saveRelease(tenant string, leave func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.releases[tenant] = append(b.releases[tenant], leave)
}

// release frees one slot of each tenant.
func (b *testQueue) release(tenants ...string) {
	for _, tenant := range tenants {
		b.mu.Lock()
		leave := b.releases[tenant][0]
		b.releases[tenant] = b.releases[tenant][1:]
		b.mu.Unlock()
		leave()
	}
}

func (b *testQueue) waiting() int {
	b.queue.mu.Lock()
	defer b.queue.mu.Unlock()
	return b.queue.waiting
}

// assertAdmitted checks which tenants get the next slots.
func (b *testQueue) assertAdmitted(tenants ...string) {
	b.Helper()
	for _, want := range tenants {
		if got := <-b.admitted; got != want {
			b.Fatalf("%s got a place, want %s", got, want)
		}
	}
}

// TestOneTenantCannotTakeEverySlot checks that a tenant with endless work leaves a slot for other tenants, even on
// one core.
func TestOneTenantCannotTakeEverySlot(t *testing.T) {
	t.Parallel()
	small := newTestQueue(t, 1, 10)
	small.mustAcquire("a")
	small.enqueue(1, "a", "a")
	small.mustAcquire("b")
	small.release("b")
	small.mustAcquire("b") // again and again, while a's work goes on
	small.enqueue(1, "c")
	small.release("b")
	small.assertAdmitted("c")

	large := newTestQueue(t, 8, 10)
	large.mustAcquire("a", "a", "a", "a", "a", "a", "a", "a")
	large.enqueue(1, "a")
	large.mustAcquire("b", "b", "b", "b", "c", "c", "d", "e")
}

// TestTenantsTakeTurns checks that the tenant with the lowest accumulated cost goes next.
func TestTenantsTakeTurns(t *testing.T) {
	t.Parallel()
	b := newTestQueue(t, 1, 100)
	b.mustAcquire("x", "y") // takes all slots
	b.enqueue(10, "a", "a", "a")
	b.enqueue(1, "b", "b", "b")
	b.release("x")
	b.assertAdmitted("a") // first come
	b.release("a")
	b.assertAdmitted("b") // and now each of b's, until it has used as much
	b.release("b")
	b.assertAdmitted("b")
	b.release("b")
	b.assertAdmitted("b")
	b.release("b")
	b.assertAdmitted("a")
	b.release("a", "y")
	b.assertAdmitted("a")
	b.release("a")
	present, refused := b.queue.Load()
	assert.Zero(t, present)
	assert.Zero(t, refused)
	assert.Empty(t, b.queue.tenants)
}

// TestFullQueueEvictsFromTheBusiestTenant checks that a full queue evicts from the tenant with the most waiters, only while that tenant
// has more than the caller.
func TestFullQueueEvictsFromTheBusiestTenant(t *testing.T) {
	t.Parallel()
	b := newTestQueue(t, 1, 3)
	b.mustAcquire("a", "x")
	b.enqueue(1, "a", "a", "a")
	_, err := b.queue.AcquireSlot(t.Context(), "a", 1)
	assert.ErrorIs(t, err, ErrFull, "one more of a")
	came := make(chan error, 1)
	go func() {
		leave, err := b.queue.AcquireSlot(t.Context(), "b", 1)
		b.saveRelease("b", leave)
		came <- err
	}()
	b.assertAdmitted("a: " + ErrFull.Error())
	_, err = b.queue.AcquireSlot(t.Context(), "b", 1)
	assert.ErrorIs(t, err, ErrFull, "a second of b, when a has two")
	b.release("x")
	err = <-came
	assert.NoError(t, err, "b")
	_, refused := b.queue.Load()
	assert.EqualValues(t, 3, refused)
}

// TestCancelledWaiterLeavesTheQueue checks that a canceled caller leaves the queue without leaking a slot.
func TestCancelledWaiterLeavesTheQueue(t *testing.T) {
	t.Parallel()
	b := newTestQueue(t, 1, 10)
	b.mustAcquire("a", "x")
	ctx, cancel := context.WithCancel(t.Context())
	came := make(chan error)
	go func() {
		_, err := b.queue.AcquireSlot(ctx, "b", 1)
		came <- err
	}()
	for b.waiting() == 0 {
		runtime.Gosched()
	}
	cancel()
	err := <-came
	assert.ErrorIs(t, err, context.Canceled)
	assert.Zero(t, b.waiting())
	_, err = b.queue.AcquireSlot(ctx, "c", 1)
	assert.ErrorIs(t, err, context.Canceled, "a context that has ended")
	b.release("a", "x")
	b.mustAcquire("a", "b")
	var none *Queue
	leave, err := none.AcquireSlot(t.Context(), "a", 1)
	require.NoError(t, err)
	leave()
}

// TestConcurrentCallersLoseNoSlot checks that no slot is leaked or granted twice under concurrency.
func TestConcurrentCallersLoseNoSlot(t *testing.T) {
	t.Parallel()
	const alone = 2
	l := New(alone, 20)

	var all sync.WaitGroup
	for i := range 400 {
		all.Go(func() {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if i%3 == 0 {
				go cancel()
			}
			leave, err := l.AcquireSlot(ctx, fmt.Sprint(i%7), uint64(i%5))
			if err != nil {
				return
			}

			l.mu.Lock()
			assert.LessOrEqual(t, l.taken, 2*alone)
			l.mu.Unlock()
			runtime.Gosched()
			leave()
		})
	}
	all.Wait()

	present, _ := l.Load()
	assert.Zero(t, present, "places that were never released")
	assert.Empty(t, tenantNames(l))
}

func tenantNames(l *Queue) (out []string) {
	for name := range l.tenants {
		out = append(out, name)
	}
	return out
}

func BenchmarkAlone(b *testing.B) {
	l := New(1, 1)
	for b.Loop() {
		leave, err := l.AcquireSlot(b.Context(), "a", 1)
		if err != nil {
			b.Fatal(err)
		}
		leave()
	}
}

func TestBriefWorkUsesEverySlotAndYieldsTheNext(t *testing.T) {
	t.Parallel()
	b := newTestQueue(t, 1, 1)
	b.queue = NewBrief(4, 10)
	b.mustAcquire("busy", "busy", "busy", "busy")
	b.enqueue(1, "busy", "busy", "other")
	b.release("busy")
	b.assertAdmitted("other")
	b.release("other")
	b.assertAdmitted("busy")
}
