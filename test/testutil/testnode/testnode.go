// Package testnode provides a single bootstrapped node for tests, with a real state machine on Pebble, keys,
// a fake clock and an in-memory HTTP server. It has no raft, so proposals are applied immediately. For real
// clusters, use test/testutil/testcluster.
//
// Tests of the gateway packages must not import it, because it links the storage engine and the server.
//
// A Node is safe for concurrent use. Timestamps are Unix milliseconds.
package testnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tokens"
)

const (
	// Issuer is the issuer URL of the test cluster and its "default" tenant.
	Issuer = "https://sts.example"
	// AdminToken is the test cluster's admin token.
	AdminToken = "the-operators-own-token-0123456789"
)

// Options configures the test node that New starts. The zero value gives a node with a stopped clock.
type Options struct {
	// Now overrides the node's clock. If nil, time moves only through AdvanceClock.
	Now func() time.Time
	// Before is called before each proposal, and an error cancels the proposal. It runs without locks and may
	// itself propose.
	Before func(command.Command) error
	// Observe is called with each new view; see fsm.Config.
	Observe func(*state.View)
	// Issuer replaces the constant of that name, for a node that other servers call.
	Issuer string
	// Level is the cluster's feature level; 0: the highest. A proposal above it is an error, as at the gate of a real cluster.
	Level uint64
}

// Node is a test double for a single-node cluster, without Raft. Its ID is "n1" and its cluster is "test".
type Node struct {
	Ring   *seal.Keyring
	FSM    *fsm.FSM
	Clock  atomic.Int64 // unless Options.Now is given
	Halted atomic.Bool  // the state machine halted, which fails the test

	Reads    atomic.Int64               // number of linearizable reads
	Lagging  atomic.Pointer[state.View] // if set, an old view that is served until the next linearizable read
	NoLeader atomic.Bool                // makes linearizable reads fail
	Unproven atomic.Bool                // simulates a node whose state no leader has confirmed yet

	opts Options
	hash seal.Key   // the cluster's first key for hashing credentials
	mu   sync.Mutex // serializes Apply
}

// New bootstraps a node and closes it when the test ends. The test fails if the state machine halts. The store
// is in memory, except in a benchmark.
func New(t testing.TB, opts Options) *Node {
	t.Helper()
	ring, err := seal.NewKeyring(seal.GenerateKey())
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{Ring: ring, opts: opts}
	n.Clock.Store(time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC).UnixMilli())
	store := storage.Options{FS: vfs.NewMem()}
	if _, isBenchmark := t.(*testing.B); isBenchmark {
		store.FS = vfs.Default
	}
	n.FSM, err = fsm.Open(fsm.Config{
		Dir: t.TempDir(), Storage: store, Logger: slog.New(slog.DiscardHandler), Observe: opts.Observe,
		Halt: func(err error) { n.Halted.Store(true); t.Errorf("the state machine halted: %v", err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.FSM.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	n.bootstrapCluster(t)
	return n
}

func (n *Node) bootstrapCluster(t testing.TB) {
	t.Helper()
	var keys []*state.ClusterKey
	for _, name := range tokens.SharedKeys() {
		k, err := tokens.NewClusterKey(n.Ring, name, 1, n.Now())
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, k)
	}
	plain, err := n.Ring.Open(tokens.SealLabel(tokens.KeyHash, 1), keys[0].GetSealed())
	if err != nil {
		t.Fatal(err)
	}
	n.hash = seal.Key(plain)
	n.MustPropose(t, &command.Bootstrap{
		Cluster: &state.Cluster{Id: "test", Issuer: cmp.Or(n.opts.Issuer, Issuer), SealCheck: n.Ring.CheckValue()},
		Tenant:  &state.Tenant{Id: "default", DisplayName: "Default", CreatedAt: n.Now().UnixMilli()},
		Keys:    keys, AdminToken: n.Hash(AdminToken), FeatureLevel: uint32(cmp.Or(n.opts.Level, command.Level)),
		Node: &state.Node{Id: "n1", ApiAddr: "127.0.0.1:9763", GatewayGossipAddr: "127.0.0.1:9767"},
	})
}

// Hash returns the stored hash of a credential or admin token.
func (n *Node) Hash(credential string) []byte {
	h := seal.Hash(&n.hash, []byte(credential))
	return h[:]
}

// Now returns the node's current time.
func (n *Node) Now() time.Time {
	if n.opts.Now != nil {
		return n.opts.Now()
	}
	return time.UnixMilli(n.Clock.Load())
}

// AdvanceClock moves the fake clock by d, which may be negative. The time stored in the state is updated only
// by the next command.
func (n *Node) AdvanceClock(d time.Duration) { n.Clock.Add(d.Milliseconds()) }

// Propose applies one command with the idempotency key from ctx, or a new key. A rejection by the state
// machine is reported in the result. A failure of authorization or the Options.Before hook is an error.
func (n *Node) Propose(ctx context.Context, c command.Command) (command.Result, error) {
	c, err := n.admitCommand(ctx, c)
	if err != nil {
		return command.Result{}, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	idem, named := command.KeyFrom(ctx)
	if !named {
		k := seal.GenerateKey()
		copy(idem.Key[:], k[:])
	}
	envelope, err := command.Encode(c, idem.Key, idem.Body, named || command.StoresResult(c))
	if err != nil {
		return command.Result{}, err
	}
	v := n.FSM.View()
	// Elapsed lets the cluster's clock follow whatever the test's clock does.
	entry := command.AppendHeader(nil, command.Header{Stamp: n.Now().UnixMilli(), Elapsed: 1 << 39, Epoch: v.Epoch()}, 1)
	results := n.FSM.Apply(v.Index()+1, 1, append(entry, envelope...))
	if len(results) != 1 {
		return command.Result{}, errors.New("the state machine has halted: see why above")
	}
	return results[0], nil
}

// admitCommand authorizes c and runs the test's Options.Before hook. It returns c with an audit record,
// adding one if c has none.
func (n *Node) admitCommand(ctx context.Context, c command.Command) (_ command.Command, err error) {
	audited, isAudited := c.(*command.Audited)
	if isAudited {
		if c, err = audited.DecodeInner(); err != nil {
			return nil, err
		}
	}
	if err := authz.Check(ctx, n.FSM.View, c); err != nil {
		return nil, err
	}
	if level := n.FSM.View().Counters().Level; n.opts.Level != 0 && level != 0 && command.LevelOf(c) > level {
		return nil, fmt.Errorf("%T needs more than feature level %d", c, level)
	}
	if n.opts.Before != nil {
		if err := n.opts.Before(c); err != nil {
			return nil, err
		}
	}
	if isAudited {
		return audited, nil
	}
	return audit.WrapCommand(ctx, n.FSM.View, c)
}

// MustPropose proposes c and fails t unless it is accepted.
func (n *Node) MustPropose(t testing.TB, c command.Command) command.Result {
	t.Helper()
	r, err := n.Propose(context.Background(), c)
	if err != nil {
		t.Fatalf("%T: %v", c, err)
	}
	if err := r.Err(); err != nil {
		t.Fatalf("%T: %v", c, err)
	}
	return r
}

// View returns a read-only view of the state that is as up to date as f requires. It never blocks. Tests can
// inject faults: n.Lagging makes non-linearizable reads return an old view, and n.Unproven fails those that
// need recent state. n.NoLeader fails linearizable reads with command.ErrUnavailable.
func (n *Node) View(_ context.Context, f state.Freshness) (*state.View, error) {
	if f.IsLinearizable() {
		n.Reads.Add(1)
		if n.NoLeader.Load() {
			return nil, command.ErrUnavailable
		}
		n.Lagging.Store(nil) // a linearizable read makes the node catch up
		return n.FSM.View(), nil
	}
	if !f.IsStale() && n.Unproven.Load() {
		return nil, errors.New("it has not heard from a leader since it started")
	}
	if v := n.Lagging.Load(); v != nil {
		return v, nil
	}
	return n.FSM.View(), nil
}

// IsCutOff reports whether both n.NoLeader and n.Unproven are set.
func (n *Node) IsCutOff() bool { return n.NoLeader.Load() && n.Unproven.Load() }

// AgedView returns the current state, and the time since the last command as its age.
func (n *Node) AgedView(context.Context) (*state.View, time.Duration, error) {
	v := n.FSM.View()
	return v, n.Now().Sub(time.UnixMilli(v.Clock())), nil
}

// PersistEvents does nothing, because a test node never restarts.
func (n *Node) PersistEvents() error { return nil }

// LastConfirmed returns nil, because there are no other nodes.
func (n *Node) LastConfirmed() map[string]time.Time { return nil }

// ID returns the test node's fixed ID, "n1".
func (n *Node) ID() string { return "n1" }

// NodeIDs returns the IDs of all cluster members, which is only this node's ID.
func (n *Node) NodeIDs() []string { return []string{n.ID()} }

// Status returns the test node's status, which is always that of a healthy leader.
func (n *Node) Status() member.Status {
	v := n.FSM.View()
	return member.Status{
		NodeID: n.ID(), State: "leader", LeaderID: n.ID(), Term: 3, AppliedIndex: v.Index(), CommitIndex: v.Index(),
		Head: v.Head(), FeatureLevel: 1, Healthy: true,
	}
}

// Keyring returns the keys with which the node encrypts stored secrets.
func (n *Node) Keyring() *seal.Keyring { return n.Ring }

// LocalView returns a read-only view of the node's state, without checking that it is up to date.
func (n *Node) LocalView() *state.View { return n.FSM.View() }

// HeadMoved returns a nil channel, which never fires. On a real node, the channel signals new events such as
// revocations. Tests can watch state changes with Options.Observe instead.
func (n *Node) HeadMoved() <-chan struct{} { return nil }

// Ask would send a request to another node. It always fails, because the test node has no peers.
func (n *Node) Ask(context.Context, string, string, []byte) ([]byte, error) {
	return nil, errors.New("there is no other node")
}
