package cluster

import (
	"container/heap"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
)

// progress tracks the last applied Raft index and the latest event number, and wakes the goroutines that wait
// for them to advance. Updating it never blocks the state machine for long.
type progress struct {
	mu      sync.Mutex
	index   uint64
	waiting indexHeap
	head    uint64
	epoch   uint64
	moved   chan struct{} // closed when the head or the epoch moves
	last    atomic.Int64  // when the last entry was applied, nanoseconds since start
	began   time.Time

	confirmedAt atomic.Int64 // sinceStart when the last confirmed read index was requested; 0: none
}

func newProgress() *progress {
	return &progress{moved: make(chan struct{}), began: time.Now()}
}

// sinceStart returns the monotonic time since the node started.
func (p *progress) sinceStart() time.Duration { return time.Since(p.began) }

// observeView records the log index, latest event number and restore count of v, and wakes any waiters.
func (p *progress) observeView(v *state.View) {
	p.last.Store(int64(p.sinceStart()))
	p.mu.Lock()
	defer p.mu.Unlock()
	p.index = v.Index()
	for len(p.waiting) > 0 && p.waiting[0].index <= p.index {
		close(heap.Pop(&p.waiting).(*indexWaiter).done)
	}
	if v.Head() != p.head || v.Epoch() != p.epoch {
		p.head = v.Head()
		p.epoch = v.Epoch()
		close(p.moved)
		p.moved = make(chan struct{})
	}
}

// headMoved returns a channel that is closed when this node next applies an event for gateways, such as a
// revocation, or restores a backup.
func (p *progress) headMoved() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.moved
}

// wait blocks until the FSM has applied index or ctx ends.
func (p *progress) wait(ctx context.Context, index uint64) error {
	w := p.addWaiter(index)
	if w == nil {
		return nil
	}
	select {
	case <-w.done:
		return nil
	case <-ctx.Done():
		p.removeWaiter(w)
		return context.Cause(ctx)
	}
}

// waitBriefly waits up to fastPathTimeout and reports whether index was applied.
func (p *progress) waitBriefly(t *timers, index uint64) bool {
	w := p.addWaiter(index)
	if w == nil {
		return true
	}
	if _, ok := receiveBriefly(t, w.done); !ok {
		p.removeWaiter(w)
		return false
	}
	return true
}

// addWaiter registers a waiter for index. It returns nil if index is already applied.
func (p *progress) addWaiter(index uint64) *indexWaiter {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.index >= index {
		return nil
	}
	w := &indexWaiter{index: index, done: make(chan struct{})}
	heap.Push(&p.waiting, w)
	return w
}

func (p *progress) removeWaiter(w *indexWaiter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w.at >= 0 {
		heap.Remove(&p.waiting, w.at)
	}
}

type indexWaiter struct {
	index uint64
	done  chan struct{}
	at    int // position in the heap; -1 once removed
}

type indexHeap []*indexWaiter

func (h indexHeap) Len() int           { return len(h) }
func (h indexHeap) Less(i, j int) bool { return h[i].index < h[j].index }
func (h indexHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].at = i
	h[j].at = j
}

// Push adds a waiter for a log index. Only container/heap should call it.
func (h *indexHeap) Push(x any) {
	w := x.(*indexWaiter)
	w.at = len(*h)
	*h = append(*h, w)
}

// Pop removes and returns the last waiter in the slice. Only container/heap should call it.
func (h *indexHeap) Pop() any {
	old := *h
	w := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	w.at = -1
	return w
}
