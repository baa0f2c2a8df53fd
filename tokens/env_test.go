package tokens_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// testEnv wraps a test node for this package's tests.
type testEnv struct {
	*testnode.Node
	ring  *seal.Keyring
	clock *atomic.Int64 // milliseconds

	mu      sync.Mutex
	propose func(c command.Command) error // when set, may refuse a proposal
}

func newTestEnv(t testing.TB) *testEnv {
	t.Helper()
	w := new(testEnv)
	w.Node = testnode.New(t, testnode.Options{Before: w.beforePropose})
	w.ring = w.Ring
	w.clock = &w.Clock
	return w
}

func (w *testEnv) beforePropose(c command.Command) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.propose == nil {
		return nil
	}
	return w.propose(c)
}

func (w *testEnv) now() time.Time               { return w.Now() }
func (w *testEnv) advanceClock(d time.Duration) { w.AdvanceClock(d) }
func (w *testEnv) view() *state.View            { return w.FSM.View() }

func (w *testEnv) must(t testing.TB, c command.Command) command.Result {
	t.Helper()
	return w.MustPropose(t, c)
}
