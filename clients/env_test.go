package clients_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// testEnv wraps a test node for this package's tests.
type testEnv struct {
	*testnode.Node
	ring  *seal.Keyring
	reads *atomic.Int64 // number of linearizable reads
}

func newTestEnv(t testing.TB) *testEnv {
	t.Helper()
	n := testnode.New(t, testnode.Options{})
	return &testEnv{Node: n, ring: n.Ring, reads: &n.Reads}
}

func (w *testEnv) now() time.Time               { return w.Now() }
func (w *testEnv) advanceClock(d time.Duration) { w.AdvanceClock(d) }
func (w *testEnv) view() *state.View            { return w.FSM.View() }
