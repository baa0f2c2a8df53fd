// Package testcluster runs in-process clusters with real raft, Pebble and TLS on a network in memory. Each node
// has its own folder. Tests can kill, partition, pause and restart nodes.
//
// Run each test inside faketime.Run. Then only the test's own faults cause elections and timeouts.
//
// Tests that need a cluster belong here, so that package gateway and its imports do not depend on the cluster
// code.
package testcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tokens"
)

// Options configures the test cluster that StartWith starts. The zero value uses the defaults.
type Options struct {
	NonVoters int
	Heartbeat time.Duration // 0: the default
	Staleness time.Duration // 0: the default
	Jobs      []cluster.Job
	Trailing  uint64        // log entries retained after a snapshot; 0: the default
	LogBytes  int64         // of log after which a snapshot is taken; 0: the default
	Level     uint32        // the highest feature level of the cluster; 0: the newest
	Write     time.Duration // write timeout; 0: the default
	// LogFault is called before each write of a node's log store, BeforeApply
	// before each entry that it applies.
	LogFault    func(node, op string) error
	BeforeApply func(node string, index uint64)
	Now         func(node string) time.Time
	BeforeMerge func(node string) // called in the pause of a restore
	Storage     storage.Options
	Gossip      bool                                    // needs real sockets, and so the real clock
	Sockets     bool                                    // real TCP, for benchmarks; Cluster.Net then has no effect
	Metrics     func(node string) prometheus.Registerer // called at each start
	Keys        *seal.Keyring                           // sealing keys; nil: new ones
	Change      func(*cluster.Config)                   // called at each start of each node
}

// Cluster is a Raft cluster whose nodes all run inside the test process.
type Cluster struct {
	t     testing.TB
	opts  Options
	keys  *seal.Keyring
	Net   *Network
	mu    sync.Mutex
	nodes []*Node
}

// Node is a member of a test cluster. Its embedded *cluster.Node is nil while the member is stopped.
type Node struct {
	*cluster.Node
	Name string
	Dir  string
	Gone chan struct{} // closed when it has applied its own removal

	c           *Cluster
	voter       bool
	addr        string
	fatal       chan error   // receives fatal errors
	ended       *atomic.Bool // set by Kill or Stop; later errors are ignored
	lifecycleMu sync.RWMutex // guards Node against concurrent Kill and Restart
}

// Start creates a cluster with the given number of voters and waits until all are ready.
func Start(t testing.TB, voters int) *Cluster { return StartWith(t, voters, Options{}) }

// StartWith starts a test cluster with the given number of voting nodes and the given options.
func StartWith(t testing.TB, voters int, opts Options) *Cluster {
	t.Helper()
	if opts.Keys == nil {
		keys, err := seal.NewKeyring(seal.GenerateKey())
		require.NoError(t, err)
		opts.Keys = keys
	}
	c := &Cluster{t: t, opts: opts, keys: opts.Keys, Net: newNetwork()}
	t.TempDir() // register its cleanup first, so that it runs after stop
	t.Cleanup(c.stop)
	first := c.newNode("n1", true)
	first.start(func(cfg *cluster.Config) { cfg.Bootstrap = c.bootstrapCommand() })
	for i := 2; i <= voters; i++ {
		c.JoinNode(fmt.Sprintf("n%d", i), true)
	}
	for i := 1; i <= opts.NonVoters; i++ {
		c.JoinNode(fmt.Sprintf("x%d", i), false)
	}
	c.AwaitVoters(voters)
	return c
}

func (c *Cluster) bootstrapCommand() *command.Bootstrap {
	c.t.Helper()
	b := &command.Bootstrap{
		Cluster: &state.Cluster{Issuer: "https://keyraft.test"},
		Tenant:  &state.Tenant{Id: "default", DisplayName: "Default", Settings: &state.TenantSettings{}},
	}
	var admin [32]byte
	b.AdminToken = admin[:]
	for _, name := range tokens.SharedKeys() {
		k, err := tokens.NewClusterKey(c.keys, name, 1, time.Now())
		require.NoError(c.t, err)
		b.Keys = append(b.Keys, k)
	}
	return b
}

func (c *Cluster) newNode(name string, voter bool) *Node {
	n := &Node{Name: name, Dir: filepath.Join(c.t.TempDir(), name), c: c, voter: voter}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = append(c.nodes, n)
	return n
}

// JoinNode adds a node to the cluster and waits until it is ready.
func (c *Cluster) JoinNode(name string, voter bool) *Node {
	c.t.Helper()
	n := c.newNode(name, voter)
	token := c.Token(!voter)
	n.start(func(cfg *cluster.Config) {
		cfg.Join = &cluster.JoinPlan{Token: token}
		cfg.NonVoter = !voter
	})
	n.AwaitReady()
	return n
}

// TryJoin starts a node that joins with the given token and configuration changes. It returns any error and
// does not wait for readiness.
func (c *Cluster) TryJoin(name, token string, change func(*cluster.Config)) (*Node, error) {
	c.t.Helper()
	n := &Node{Name: name, Dir: filepath.Join(c.t.TempDir(), name), c: c, voter: true}
	err := n.tryStart(func(cfg *cluster.Config) {
		cfg.Join = &cluster.JoinPlan{Token: token}
		if change != nil {
			change(cfg)
		}
	})
	if err != nil {
		return n, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = append(c.nodes, n)
	return n, nil
}

// JoinTokenText creates a token with which a new node can join the cluster through this node. If nonVoter is
// true, the new node joins as a Raft non-voter.
func (n *Node) JoinTokenText(nonVoter bool) string {
	n.c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	token, _, err := n.JoinToken(ctx, time.Hour, nonVoter)
	if err != nil {
		n.c.t.Fatalf("create a join token: %v", err)
	}
	return token
}

// Token creates a join token on any running node.
func (c *Cluster) Token(nonVoter bool) string {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	for {
		token, _, err := c.AnyNode().JoinToken(ctx, time.Hour, nonVoter)
		if err == nil {
			return token
		}
		if ctx.Err() != nil {
			c.t.Fatalf("create a join token: %v", err)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

func (n *Node) start(change func(*cluster.Config)) {
	n.c.t.Helper()
	if err := n.tryStart(change); err != nil {
		n.c.t.Fatalf("start %s: %v", n.Name, err)
	}
}

func (n *Node) tryStart(change func(*cluster.Config)) error {
	fatal := make(chan error, 16)
	ended := new(atomic.Bool)
	done := make(chan struct{})
	bind := cmp.Or(n.addr, "127.0.0.1:0")
	cfg := cluster.Config{
		DataDir: n.Dir, NodeID: n.Name, BindAddr: bind, APIAddr: "http://" + n.Name + ".test",
		Keyring: n.c.keys, HeartbeatTimeout: n.c.opts.Heartbeat, ElectionTimeout: n.c.opts.Heartbeat,
		StalenessBound: n.c.opts.Staleness, Jobs: n.c.opts.Jobs, Version: "test", Storage: n.c.opts.Storage,
		Logger:       newLogger(n.Name),
		TrailingLogs: n.c.opts.Trailing, SnapshotLog: n.c.opts.LogBytes, WriteTimeout: n.c.opts.Write, Level: n.c.opts.Level,
		Fatal: func(err error) {
			if !ended.Load() {
				fatal <- err
			}
		},
		Removed: sync.OnceFunc(func() { close(done) }),
	}

	if n.c.opts.Gossip {
		cfg.GossipAddr = "127.0.0.1:0"
		cfg.GatewayGossipAddr = "127.0.0.1:0"
	}
	if !n.c.opts.Sockets {
		cfg.Listen = n.c.Net.Listen
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return n.c.Net.dial(ctx, n.Name, addr) }
	}
	if n.c.opts.Metrics != nil {
		cfg.Registerer = n.c.opts.Metrics(n.Name)
	}
	if n.c.opts.LogFault != nil {
		cfg.LogFault = func(op string) error { return n.c.opts.LogFault(n.Name, op) }
	}
	if n.c.opts.BeforeApply != nil {
		cfg.BeforeApply = func(index uint64) { n.c.opts.BeforeApply(n.Name, index) }
	}
	if n.c.opts.BeforeMerge != nil {
		cfg.BeforeMerge = func() { n.c.opts.BeforeMerge(n.Name) }
	}
	if n.c.opts.Now != nil {
		cfg.Now = func() time.Time { return n.c.opts.Now(n.Name) }
	}
	if n.c.opts.Change != nil {
		n.c.opts.Change(&cfg)
	}
	if change != nil {
		change(&cfg)
	}

	ctx, cancel := context.WithTimeout(context.Background(), testwait.Patience)
	defer cancel()
	node, err := cluster.Start(ctx, cfg)
	if err != nil {
		return err
	}

	n.lifecycleMu.Lock()
	n.Node = node
	n.fatal = fatal
	n.ended = ended
	n.Gone = done
	n.lifecycleMu.Unlock()
	n.addr = node.ClusterAddr()
	n.c.Net.name(n.Name, n.addr)
	return nil
}

// RunningNode returns the underlying node, or nil while it is down. It is safe to call concurrently with Kill
// and Restart.
func (n *Node) RunningNode() *cluster.Node {
	n.lifecycleMu.RLock()
	defer n.lifecycleMu.RUnlock()
	return n.Node
}

func (n *Node) detachNode() *cluster.Node {
	n.lifecycleMu.Lock()
	defer n.lifecycleMu.Unlock()
	node := n.Node
	n.Node = nil
	return node
}

// AwaitFatal waits for the node's fatal error and returns it, or fails the test on timeout. Call Kill
// afterwards to simulate the process exit.
func (n *Node) AwaitFatal(within time.Duration) error {
	n.c.t.Helper()
	select {
	case err := <-n.fatal:
		n.ended.Store(true)
		return err
	case <-time.After(within):
		n.c.t.Fatalf("nothing has halted %s within %s", n.Name, within)
		return nil
	}
}

// newLogger returns a logger that discards its output unless KEYRAFT_TEST_LOG is set.
func newLogger(name string) *slog.Logger {
	if os.Getenv("KEYRAFT_TEST_LOG") == "" {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", name)
}

// AwaitReady waits until the node can serve requests.
func (n *Node) AwaitReady() {
	n.c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testwait.Patience)
	defer cancel()
	if err := n.Node.AwaitReady(ctx); err != nil {
		n.c.t.Fatalf("%s is not ready: %v", n.Name, err)
	}
}

// Kill stops the node like a crash, without a leadership transfer or a flush.
func (n *Node) Kill() {
	if node := n.detachNode(); node != nil {
		n.check()
		n.ended.Store(true)
		node.Kill()
	}
}

// check fails the test if the node has halted unexpectedly.
func (n *Node) check() {
	n.c.t.Helper()
	if n.ended.Load() {
		return
	}
	select {
	case err := <-n.fatal:
		n.c.t.Errorf("%s has halted: %v", n.Name, err)
	default:
	}
}

// Stop shuts the node down gracefully.
func (n *Node) Stop() {
	n.c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	node := n.detachNode()
	if err := node.Close(ctx); err != nil {
		n.c.t.Errorf("stop %s: %v", n.Name, err)
	}
	n.check()
	n.ended.Store(true)
}

// Restart starts a stopped node with its existing data folder.
func (n *Node) Restart() { n.c.t.Helper(); n.start(nil) }

// TryRestart starts a stopped node with its existing data. An error does not fail the test.
func (n *Node) TryRestart() error { return n.tryStart(nil) }

// TryRestartWith applies change to a stopped node's configuration, starts the node and returns any error.
func (n *Node) TryRestartWith(change func(*cluster.Config)) error { return n.tryStart(change) }

// Nodes returns all nodes, including stopped nodes.
func (c *Cluster) Nodes() []*Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]*Node(nil), c.nodes...)
}

// LiveNodes returns the running nodes.
func (c *Cluster) LiveNodes() (out []*Node) {
	for _, n := range c.Nodes() {
		if n.RunningNode() != nil {
			out = append(out, n)
		}
	}
	return out
}

// AnyNode returns a running node.
func (c *Cluster) AnyNode() *Node { return c.LiveNodes()[0] }

// AwaitLeader waits until a node is the leader and returns it.
func (c *Cluster) AwaitLeader() *Node {
	c.t.Helper()
	var got *Node
	c.WaitFor("a leader", func() bool {
		for _, n := range c.LiveNodes() {
			if node := n.RunningNode(); node == nil {
				continue
			} else if s := node.Status(); s.State == "leader" && s.LeaderID == n.Name {
				got = n
				return true
			}
		}
		return false
	})
	return got
}

// Followers returns all running nodes except the leader.
func (c *Cluster) Followers() (out []*Node) {
	c.t.Helper()
	leader := c.AwaitLeader()
	for _, n := range c.LiveNodes() {
		if n != leader {
			out = append(out, n)
		}
	}
	return out
}

// AwaitVoters waits until the cluster has the given number of voting nodes and all members are ready.
func (c *Cluster) AwaitVoters(want int) {
	c.t.Helper()
	c.WaitFor(fmt.Sprintf("%d voters", want), func() bool {
		for _, n := range c.LiveNodes() { // check every node, because it votes only for voters that it knows
			members, err := n.ListMembers(context.Background())
			if err != nil {
				return false
			}
			voters := 0
			for _, m := range members {
				if m.Suffrage == "voter" {
					voters++
				}
				if m.State != "ready" {
					return false
				}
			}
			if voters != want {
				return false
			}
		}
		return true
	})
}

// WaitFor polls ok until it returns true, and fails the test after testwait.Patience.
func (c *Cluster) WaitFor(what string, ok func() bool) {
	c.t.Helper()
	testwait.Until(c.t, what, ok)
}

// EqualChecksums waits until all running nodes have applied the same Raft entries. It fails the test if their
// running hashes or database checksums differ (invariant I4).
func (c *Cluster) EqualChecksums() {
	c.t.Helper()
	type at struct {
		index uint64
		sum   [32]byte
		chain string
	}

	var got []at
	c.WaitFor("one applied index with equal checksums", func() bool {
		got = got[:0]
		for _, n := range c.LiveNodes() {
			status := n.Status()
			index, sum, err := n.FSM().Checksum()
			if errors.Is(err, storage.ErrClosed) {
				return false // a snapshot from the leader has just replaced the store
			}
			if err != nil {
				c.t.Fatalf("checksum of %s: %v", n.Name, err)
			}
			if status.AppliedIndex != index {
				return false // the store has an entry that the status does not show yet
			}
			got = append(got, at{index, sum, status.Chain})
		}

		for _, g := range got {
			if g.index != got[0].index {
				return false
			}
		}
		return true
	})

	for i, g := range got {
		if g != got[0] {
			c.t.Errorf("I4: %s and %s differ at index %d", c.LiveNodes()[0].Name, c.LiveNodes()[i].Name, g.index)
		}
	}
}

func (c *Cluster) stop() {
	c.Net.HealAll()
	var wg sync.WaitGroup
	for _, n := range c.LiveNodes() {
		wg.Go(n.Kill)
	}
	wg.Wait()
}
