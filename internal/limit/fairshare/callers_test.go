package fairshare

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/faketime"
)

// TestAFloodDelaysOnlyItsOwnCaller fills the queue from one address. Another caller of the same tenant still
// gets a place, and is served second.
func TestAFloodDelaysOnlyItsOwnCaller(t *testing.T) {
	t.Parallel()
	b := newTestQueue(t, 1, 4)
	b.mustAcquire("a")
	ask := func(caller string) {
		leave, err := b.queue.AcquireSlotFor(t.Context(), "a", caller, 1)
		if err != nil {
			b.admitted <- caller + ": " + err.Error()
			return
		}
		b.saveRelease("a", leave)
		b.admitted <- caller
	}

	for i := range 4 {
		go ask("flood")
		for b.waiting() == i {
			runtime.Gosched()
		}
	}
	_, err := b.queue.AcquireSlotFor(t.Context(), "a", "flood", 1)
	assert.ErrorIs(t, err, ErrFull, "one more of the flood")

	go ask("alice")
	b.assertAdmitted("flood: " + ErrFull.Error())
	for _, next := range []string{"flood", "alice", "flood", "flood"} {
		b.release("a")
		b.assertAdmitted(next)
	}
}

// TestASlowQueueIsCut checks that only a queue that is both slow and long refuses its last waiters.
func TestASlowQueueIsCut(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		b := newTestQueue(t, 1, 10)
		b.queue.LimitWait(time.Second, 2)
		b.mustAcquire("a")
		b.enqueue(1, "a", "a", "a", "a", "a", "a")
		for i, want := range []struct{ present, refused int }{{6, 0}, {3, 2}, {2, 2}, {1, 2}} {
			time.Sleep(time.Second)
			b.release("a")
			synctest.Wait()
			present, refused := b.queue.Load()
			assert.Equal(t, want.present, present, "%d %d %v", i+1, refused, want)
			assert.Equal(t, want.refused, int(refused), "%v", want)
		}
	})
}
