package integration

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/tokens"
)

// testEnv is the state shared by the nodes of a test.
type testEnv struct {
	limits oauthapi.Limits // applies to nodes started afterwards
	*testnode.Node
	ring   *seal.Keyring
	clock  *atomic.Int64 // milliseconds
	halted *atomic.Bool

	mu      sync.Mutex
	propose func(c command.Command) error // when set, may refuse a proposal

	published sync.Map // URL → []byte: documents available for fetching

	ids   int
	nodes map[string]*tokens.DPoPVerifier // running nodes, by ID

	// lagging, if set, is returned for all Local views. Unlike Node.Lagging, a linearizable read does not
	// clear it.
	lagging atomic.Pointer[state.View]
	paused  atomic.Int64 // if set, counts down with each Local view; views fail once it reaches 1
}

func newTestEnv(t testing.TB) *testEnv {
	t.Helper()
	w := new(testEnv)
	w.Node = testnode.New(t, testnode.Options{Before: w.beforePropose})
	w.ring = w.Ring
	w.clock = &w.Clock
	w.halted = &w.Halted
	w.MustPropose(t, &command.PutGateway{Gateway: &state.Gateway{Id: "edge", Name: "edge", Credential: w.Hash(gatewayKey)}})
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

func (w *testEnv) View(ctx context.Context, f state.Freshness) (*state.View, error) {
	if f.IsLinearizable() {
		return w.Node.View(ctx, f)
	}
	if n := w.paused.Load(); n == 1 {
		return nil, errors.New("no proof of freshness")
	} else if n > 1 {
		w.paused.Add(-1)
	} else if v := w.lagging.Load(); v != nil {
		return v, nil
	}
	return w.Node.View(ctx, f)
}

func (w *testEnv) now() time.Time               { return w.Now() }
func (w *testEnv) advanceClock(d time.Duration) { w.AdvanceClock(d) }
func (w *testEnv) view() *state.View            { return w.FSM.View() }

func (w *testEnv) must(t testing.TB, c command.Command) command.Result {
	t.Helper()
	return w.MustPropose(t, c)
}

// nextID returns the ID for a new node.
func (w *testEnv) nextID() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ids++
	return fmt.Sprintf("n%d", w.ids)
}

// registerNode makes a node reachable by the others. A nil p removes it.
func (w *testEnv) registerNode(id string, p *tokens.DPoPVerifier) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.nodes == nil {
		w.nodes = make(map[string]*tokens.DPoPVerifier)
	}
	w.nodes[id] = p
}

func (w *testEnv) nodeProofs(id string) *tokens.DPoPVerifier {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.nodes[id]
}

func (w *testEnv) fetchPublished(_ context.Context, url string, _ int64) ([]byte, error) {
	if document, ok := w.published.Load(url); ok {
		return document.([]byte), nil
	}
	return nil, errors.New("nobody answers")
}
