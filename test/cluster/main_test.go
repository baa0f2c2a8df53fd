package cluster_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestMain(m *testing.M) {
	// Raft never resolves futures that were not yet applied at shutdown.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/keyraft/keyraft/cluster.awaitFuture"),
		goleak.IgnoreAnyFunction("github.com/keyraft/keyraft/cluster.(*batcher).finish"))
}

const tenant = "default"

// quickHeartbeat is for tests that need many elections, and that tolerate a leader change at any time.
const quickHeartbeat = 300 * time.Millisecond

// loopPause lets the fake clock move in a loop whose calls may return without waiting.
const loopPause = 2 * time.Millisecond

// seedCount returns the number of seeds for a random test. KEYRAFT_SEEDS overrides it for nightly runs.
func seedCount(normal int) int {
	if n, err := strconv.Atoi(os.Getenv("KEYRAFT_SEEDS")); err == nil && n > 0 {
		return n
	}
	return normal
}

func timeoutContext(t testing.TB, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

func revocation(target string) *command.Revoke {
	return &command.Revoke{Tenant: tenant, TargetKind: "token", Target: target, ExpiresAt: math.MaxInt32}
}

// proposeWithRetry proposes a command as a client would. It retries with the same key if there is no leader or
// the outcome is unknown. A single Propose ends at the node's write timeout, which an election can outlast.
func proposeWithRetry(t testing.TB, n *testcluster.Node, cmd command.Command) (command.Result, error) {
	t.Helper()
	var key command.Key
	_, _ = rand.Read(key[:]) // never fails
	for ctx := command.WithKey(timeoutContext(t, 20*time.Second), key, [8]byte{}); ; {
		r, err := n.Propose(ctx, cmd)
		if again := errors.Is(err, command.ErrUnavailable) || errors.Is(err, command.ErrOutcomeUnknown); again && ctx.Err() == nil {
			time.Sleep(loopPause)
			continue
		}
		return r, err
	}
}

// mustRevoke commits a revocation. When it returns, n has applied the revocation.
func mustRevoke(t testing.TB, n *testcluster.Node, target string) command.Result {
	t.Helper()
	r, err := proposeWithRetry(t, n, revocation(target))
	require.NoError(t, err, "revoke %s at %s", target, n.Name)
	require.NoError(t, r.Err(), "revoke %s at %s", target, n.Name)
	return r
}

func isRevoked(v *state.View, target string) bool {
	_, found := v.IsRevoked(tenant, "", "token", target, 0, 0)
	return found
}

// revokeMany commits count revocations, one per entry.
func revokeMany(t testing.TB, n *testcluster.Node, name string, count int) {
	t.Helper()
	for i := range count {
		mustRevoke(t, n, fmt.Sprintf("%s-%d", name, i))
	}
}

// assertRevokedAt checks that the first successful linearizable read on n contains the revocation.
func assertRevokedAt(t testing.TB, n *testcluster.Node, target string) {
	t.Helper()
	for ctx := timeoutContext(t, 20*time.Second); ; {
		v, err := n.View(ctx, state.Linearizable)
		if err == nil {
			if !isRevoked(v, target) {
				t.Errorf("I2: %s answers a linearizable read at index %d without %s", n.Name, v.Index(), target)
			}
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("%s answers no linearizable read: %v", n.Name, err)
		}
		time.Sleep(loopPause)
	}
}

type readResult struct {
	view *state.View
	err  error
}

// startRead starts a linearizable read.
func startRead(t testing.TB, n *testcluster.Node) <-chan readResult {
	t.Helper()
	got, node := make(chan readResult, 1), n.RunningNode()
	ctx := timeoutContext(t, 20*time.Second)
	go func() {
		v, err := node.View(ctx, state.Linearizable)
		got <- readResult{v, err}
	}()
	return got
}

// assertReadBlocked checks that a read does not complete for a while.
func assertReadBlocked(t testing.TB, got <-chan readResult, reason string) {
	t.Helper()
	select {
	case r := <-got:
		t.Fatalf("a read was answered (error %v) although %s", r.err, reason)
	case <-time.After(300 * time.Millisecond):
	}
}

// awaitNewLeader waits until one of nodes leads and has started its term.
func awaitNewLeader(t testing.TB, nodes ...*testcluster.Node) *testcluster.Node {
	t.Helper()
	var got *testcluster.Node
	// With a heartbeat of 4 s, an election may rightly take 20 s. A split vote adds further rounds.
	testwait.Within(t, 90*time.Second, "a new leader", func() bool {
		for _, n := range nodes {
			if n.Status().State == "leader" {
				got = n
				return true
			}
		}
		return false
	})
	return got
}

// gate blocks callers of pass while it is closed.
type gate struct {
	shut chan chan struct{} // holds the channel to wait on, or nil if the gate is open
}

func newGate() *gate {
	g := &gate{shut: make(chan chan struct{}, 1)}
	g.shut <- nil
	return g
}

func (g *gate) pass() {
	wait := <-g.shut
	g.shut <- wait
	if wait != nil {
		<-wait
	}
}

func (g *gate) close() {
	if previous := <-g.shut; previous != nil {
		close(previous)
	}
	g.shut <- make(chan struct{})
}

func (g *gate) open() {
	if previous := <-g.shut; previous != nil {
		close(previous)
	}
	g.shut <- nil
}

func ctxFor(d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), d)
}
