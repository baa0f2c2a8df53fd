package sim

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/testkey"
)

// The settings of every node. They are short, so that a history needs little simulated time.
const (
	quickTimeout   = 100 * time.Millisecond // Raft's heartbeat and election timeout
	patientTimeout = time.Second            // the same for a node that still has the default
	stalenessBound = 1500 * time.Millisecond
	writeTimeout   = 700 * time.Millisecond
	stallLimit     = 4 * time.Second
	trailingLogs   = 4
)

// node is a machine with a data folder. It runs one process at a time.
type node struct {
	world     *world
	name      string
	host      string
	region    string // "" in a cluster without regions
	voter     bool
	timeout   time.Duration
	joinToken string       // empty for the first node
	offset    atomic.Int64 // of the wall clock, in nanoseconds

	mu     sync.Mutex
	starts int // names the data folder
	proc   *process
}

// process is one run of a whole server, from its start to its crash or exit.
type process struct {
	node *node
	dir  string
	net  *endpoint
	disk *disk
	stop context.CancelFunc // like SIGTERM

	server    atomic.Pointer[server.Server]
	slowUntil atomic.Int64 // until this Unix time in nanoseconds, the state machine waits before each entry
	leaving   atomic.Bool  // the node's removal was requested
	dead      atomic.Bool
	buried    chan struct{} // closed when the data folder has been copied for the next process
}

func (n *node) apiAddr() string { return n.host + ":9763" }

func (n *node) dataDir(start int) string {
	return filepath.Join(n.world.plan.Dir, fmt.Sprintf("%s-%04d", n.name, start))
}

func (n *node) current() *process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.proc
}

// running returns the cluster node, or nil while the process is starting or dead.
func (n *node) running() *cluster.Node {
	p := n.current()
	if s := p.server.Load(); s != nil && !p.dead.Load() {
		return s.Node()
	}
	return nil
}

// start starts a process unless one is running.
func (n *node) start() {
	old := n.current()
	if old != nil && !old.dead.Load() {
		return
	}
	if old != nil {
		<-old.buried
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.proc != old {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	p := &process{node: n, dir: n.dataDir(n.starts), net: &endpoint{net: n.world.net, host: n.host}, stop: stop, buried: make(chan struct{})}
	p.disk = &disk{FS: vfs.Default, proc: p, files: map[string]*file{}, newNames: map[string]string{}}
	n.proc = p
	n.starts++
	n.world.logf("%s starts", n.name)
	go p.run(ctx)
}

// run runs the server like server.RunNode, and deletes the process's own data folder at the end.
func (p *process) run(ctx context.Context) {
	err := cluster.ErrRejoin
	for errors.Is(err, cluster.ErrRejoin) && !p.dead.Load() {
		err = p.serve(ctx)
	}
	if err != nil {
		p.halt(err)
	}
	p.crash("exit", false)
	<-p.buried
	_ = os.RemoveAll(p.dir) // seed.Run deletes what is left
}

func (p *process) serve(ctx context.Context) error {
	s, err := server.New(ctx, p.configure())
	if err != nil {
		return fmt.Errorf("start: %w", err)
	}
	p.server.Store(s)
	defer p.server.Store(nil)
	returned := make(chan struct{})
	defer close(returned)
	go func() { // the goroutines of a dead process must end, or they would use the processor for ever
		select {
		case <-p.buried:
			s.Node().Kill()
			p.stop()
		case <-returned:
		}
	}()
	return s.Run(ctx)
}

func (p *process) configure() server.Config {
	n := p.node
	c := n.world.settings
	c.Data = p.dir
	c.NodeID = n.name
	c.APIAddr = n.apiAddr()
	c.NonVoter = !n.voter
	c.Region = n.region
	c.Raft.DeadVoterTimeout = deadVoterTimeout
	c.Keys.SignerProgram = "/missing" // the default would bring a temporary folder into the log
	c.RSAKeys = testkey.GenerateRSA
	c.PasswordCost = testkey.PasswordCost
	c.Raft.HeartbeatTimeout = n.timeout
	c.Raft.ElectionTimeout = n.timeout
	c.Stderr = &logWriter{world: n.world, name: n.name, muted: &p.dead}
	c.Now = func() time.Time { return time.Now().Add(time.Duration(n.offset.Load())) }
	c.Hooks = server.Hooks{Listen: p.net.listen, ConfigureNode: p.configureNode, Probe: func(context.Context) { runtime.Gosched() }}
	return c
}

func (p *process) configureNode(c *cluster.Config) {
	c.BindAddr = p.node.host + ":9764"
	c.Listen = p.net.listen
	c.Dial = p.net.dial
	c.LeaderHold = leaderHold
	c.Curves = []tls.CurveID{tls.CurveP256} // the cheapest; nodes connect again after most faults
	c.VerifyChain = p.node.world.verifyOnce
	c.Disk = nil // the free space of the real disk must not change a history
	c.Storage.FS = p.disk
	c.Storage.MemTableBytes = 64 << 10
	c.LogFault = func(op string) error { return p.disk.beforeWrite("log "+op, true) }
	c.BeforeApply = p.beforeApply
	if !p.node.world.hasCheckpoints() {
		c.Level = command.ServedLevel
	}
	if c.Bootstrap != nil && p.node.joinToken != "" {
		c.Bootstrap = nil
		c.Join = &cluster.JoinPlan{Token: p.node.joinToken}
	}
	rejoin := c.Fatal
	c.Fatal = func(err error) {
		if !errors.Is(err, cluster.ErrRejoin) {
			p.halt(err)
		} else if !p.dead.Load() {
			p.node.world.checkRejoin(p.node, err)
			rejoin(err)
		}
	}
}

func (p *process) beforeApply(uint64) {
	if running := p.node.running(); running != nil && !p.dead.Load() {
		p.node.world.checkChain(p.node, running.LocalView())
	}
	if time.Now().UnixNano() < p.slowUntil.Load() {
		time.Sleep(p.node.world.dice.between(time.Millisecond, 120*time.Millisecond))
	}
}

// plannedHalts are parts of the messages with which a node with intact data asks for a restart.
var plannedHalts = []string{"must be started again", "was elected twice"}

// halt ends a process that has reported a fatal error. A node may halt only for a known reason.
func (p *process) halt(err error) {
	if p.dead.Load() {
		return
	}
	w := p.node.world
	expected := p.disk.isBroken() || p.leaving.Load() && errors.Is(err, cluster.ErrRemoved)
	for _, text := range plannedHalts {
		expected = expected || strings.Contains(err.Error(), text)
	}
	switch {
	case expected:
		w.countEffect("halt")
	case strings.HasPrefix(err.Error(), "start: "):
		w.fail("I8", "%s cannot use its own data folder: %v", p.node.name, err)
	default:
		w.fail("I4", "%s halted although its disk works: %v", p.node.name, err)
	}
	if p.disk.isUnreadable() {
		time.Sleep(10 * time.Millisecond) // an exit takes a moment, in which requests are still answered
	}
	p.crash(err.Error(), false)
}

// crash ends the process at once. Goroutines cannot be killed, so the process loses its network, and the next
// process gets a copy of the data folder from this moment.
func (p *process) crash(reason string, powerLoss bool) {
	if !p.dead.CompareAndSwap(false, true) {
		return
	}
	n := p.node
	n.world.logf("%s ends: %s", n.name, reason)
	p.net.disconnect()
	go func() {
		awaitQuiet()
		n.mu.Lock()
		next := n.dataDir(n.starts)
		n.mu.Unlock()
		n.world.must(p.disk.copyImage(p.dir, next, powerLoss))
		close(p.buried)
	}()
}

// awaitQuiet returns when all other goroutines wait, because simulated time passes only then.
func awaitQuiet() { time.Sleep(time.Nanosecond) }

// verifyOnce checks a certificate's signatures once an hour. Each node verifies its peers every second, which
// would take much of the simulation's time and test nothing.
func (w *world) verifyOnce(leaf *x509.Certificate, opts x509.VerifyOptions) ([][]*x509.Certificate, error) {
	key := [3]any{string(leaf.Raw), opts.KeyUsages[0], opts.CurrentTime.Unix() / 3600}
	if _, ok := w.verifiedCerts.Load(key); ok && opts.CurrentTime.After(leaf.NotBefore) && opts.CurrentTime.Before(leaf.NotAfter) {
		return nil, nil
	}

	chains, err := leaf.Verify(opts)
	if err != nil {
		return chains, err
	}
	w.verifiedCerts.Store(key, true)
	return chains, nil
}
