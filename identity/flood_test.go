package identity_test

import (
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
)

// TestAFloodOfPasswordsTakesBoundedMemory sends 2,000 wrong passwords at once. Only as many as fit in
// the pool and its queue are hashed. The rest are cheaply told to retry.
//
// The test is not parallel, because other tests' hashes would be counted.
func TestAFloodOfPasswordsTakesBoundedMemory(t *testing.T) { //nolint:paralleltest // see above
	const flood, pool = 2000, 2 + 16            // slots and queue size set by newTestEnv
	w := newTestEnvWith(t, seal.PasswordCost{}) // real hashes
	w.mustCreateUser("alice")

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)

	var refused, busy atomic.Int64
	gate := make(chan struct{})
	var all sync.WaitGroup
	for i := range flood {
		all.Go(func() {
			<-gate
			_, err := w.users.Check(t.Context(), w.FSM.View(), "default", fmt.Sprintf("nobody%d", i), "wrong", "")
			switch {
			case errors.Is(err, seal.ErrBusy):
				busy.Add(1)
			case errors.Is(err, oauth.InvalidGrant):
				refused.Add(1)
			default:
				t.Errorf("%v", err)
			}
		})
	}
	close(gate)
	all.Wait()
	runtime.ReadMemStats(&after)

	assert.NotZero(t, refused.Load())
	assert.NotZero(t, busy.Load())
	// Each hash takes 19 MiB; the rest costs little.
	if grown, most := after.TotalAlloc-before.TotalAlloc, uint64(refused.Load()+10)*(20<<20); grown > most {
		t.Errorf("%d MiB were allocated for %d hashes", grown>>20, refused.Load())
	}
	assert.LessOrEqual(t, refused.Load(), int64(flood/2), "%d %d", flood, pool)

	_, err := w.users.Check(t.Context(), w.FSM.View(), "default", "alice", testPassword, "")
	assert.NoError(t, err, "after the flood its owner")
}
