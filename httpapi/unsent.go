package httpapi

import (
	"context"
	"sync"

	"github.com/keyraft/keyraft/internal/limit/fairshare"
)

// The bytes of costly answers that may wait for their readers. Beyond a limit, no further answer is begun.
const (
	maxUnsentOfCaller = 24 << 20
	maxUnsentOfTenant = 48 << 20
	maxUnsent         = 96 << 20 // a tenant that has none waiting still gets an answer
)

// unsentAnswers bounds the memory that slow readers hold. They hold no place, so they delay only their own tenant.
type unsentAnswers struct {
	mu      sync.Mutex
	total   int
	bytes   map[share]int // of callers and of tenants
	waiters map[share]int // of callers
	sent    chan struct{} // closed when an answer has left; nil if nobody waits
}

func newUnsentAnswers() *unsentAnswers {
	return &unsentAnswers{bytes: map[share]int{}, waiters: map[share]int{}}
}

// add counts n more bytes for a caller, or fewer if n is negative.
func (u *unsentAnswers) add(s share, n int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.total += n
	addOrDelete(u.bytes, s, n)
	addOrDelete(u.bytes, share{tenant: s.tenant}, n)
	if n < 0 && u.sent != nil {
		close(u.sent)
		u.sent = nil
	}
}

func addOrDelete(counts map[share]int, s share, n int) {
	if counts[s] += n; counts[s] == 0 {
		delete(counts, s)
	}
}

func (u *unsentAnswers) hasRoom(s share) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.fits(s)
}

// fits is hasRoom for a caller that holds u.mu.
func (u *unsentAnswers) fits(s share) bool {
	ofTenant := u.bytes[share{tenant: s.tenant}]
	return u.bytes[s] < maxUnsentOfCaller && ofTenant < maxUnsentOfTenant && (u.total < maxUnsent || ofTenant == 0)
}

// awaitRoom waits until the caller may have another answer. It returns fairshare.ErrFull or the context's error on failure.
func (u *unsentAnswers) awaitRoom(ctx context.Context, s share) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	for !u.fits(s) {
		if err := ctx.Err(); err != nil {
			return err
		}
		if u.waiters[s] >= assuredWaiters {
			return fairshare.ErrFull
		}
		if u.sent == nil {
			u.sent = make(chan struct{})
		}

		sent := u.sent
		addOrDelete(u.waiters, s, 1)
		u.mu.Unlock()
		select {
		case <-sent:
		case <-ctx.Done():
		}
		u.mu.Lock()
		addOrDelete(u.waiters, s, -1)
	}
	return nil
}
