// Package cluster runs one node of a Raft cluster. It stores the log, forwards commands to the leader,
// confirms that reads are fresh, and manages membership.
//
// The rules in docs/internals/architecture.md work around known problems of the raft library. Heartbeats are never
// asynchronous (package transport). The package has its own read index (readindex.go). Each term starts with
// a command (leader.go). State, snapshot and log are reconciled at startup (reconcile.go). All durable stores
// share one storage.Latch.
//
// Node only puts the parts together (see newNode). Each part owns its state, and names the parts that it uses.
//
// A Node is safe for concurrent use. Timestamps are Unix milliseconds. Write errors wrap
// command.ErrUnavailable (nothing was written) or command.ErrOutcomeUnknown. Read errors wrap ErrStale or
// ErrBehind. Locks are never held during a call to raft, the disk or a peer.
//
// # Files
//
//   - The node and its parts: node, env, group, open, close, stores, reconcile, adapter, identity and sealing.
//   - Writes: propose, queue, gather, batcher, forward, commits and fastwait.
//   - Reads: readindex, quorum, freshness, age and outage.
//   - The leader: leader, leadership, failover, transfer, regions and timekeeper.
//   - Members: bootstrap, join*, admission, announce, membership, removed, heal, addresses, search and contacts.
//   - Talking to other nodes: server, peers, wire, gossip*, and the certificates in authority and renew.
//   - Snapshots and backups: snapshot*, log_size, flush, backup*, restore* and safety_backup.
//   - Damage: chain, digest, compare, scrub, rejoin, repair and rescue.
//   - What operators and tests see: status, metrics, observe, log, trace and simulated.
package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/keyraft/keyraft/cluster/clock"
	"github.com/keyraft/keyraft/cluster/space"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/tracing"
	"github.com/keyraft/keyraft/storage"
)

// Config configures one member of the Raft cluster. DataDir, NodeID, BindAddr, Logger and Fatal are required.
type Config struct {
	DataDir string
	NodeID  string
	Region  string // optional

	BindAddr          string // cluster port; port 0 picks one
	AdvertiseAddr     string // address that peers dial; default BindAddr
	APIAddr           string // advertised to clients and gateways
	GossipAddr        string // bind address of the nodes' pool; "": no gossip
	GatewayGossipAddr string // bind address of the gateways' pool; "": none

	GossipAdvertiseAddr        string // address that nodes dial; default GossipAddr
	GatewayGossipAdvertiseAddr string // address that gateways dial; default GatewayGossipAddr

	Keyring       *seal.Keyring // may be nil with Join; the cluster then sends its keys
	ShareSealKeys string        // sealing keys to send to a joining node that has none; optional

	Bootstrap *command.Bootstrap // creates a cluster in an empty folder; Start adds the CA, gossip keys and node
	Join      *JoinPlan          // joins a cluster from an empty folder
	NonVoter  bool
	Level     uint32 // the highest feature level to which this node lets the cluster rise; 0: command.Level
	// FindMember, if set, returns the cluster address of some member, like JoinPlan.Find. A node that has lost
	// contact calls it.
	FindMember func(ctx context.Context, fingerprint [32]byte) (addr string, err error)
	// Lookup returns the IP addresses of another node's host name; nil: the system's resolver.
	Lookup func(ctx context.Context, host string) ([]string, error)

	HeartbeatTimeout time.Duration // 0: 1 s
	ElectionTimeout  time.Duration // 0: 1 s
	StalenessBound   time.Duration // maximum age of the state for local reads; 0: 5 s
	WriteTimeout     time.Duration // for one proposal, including retries; 0: 5 s
	WAN              bool          // the nodes are far apart, so reads and writes do not wait for earlier ones to finish

	LeaderRegions    []string      // the regions that should hold the leader, the best first
	LeaderHold       time.Duration // how long a voter in a better region must be healthy before it leads; 0: 10 s
	DeadVoterTimeout time.Duration // how long a voter may be silent before it loses its vote; 0: for ever
	// Fence, if set, keeps the node from serving while it returns an error, which must wrap ErrStale. Raft goes on.
	// Every request calls it.
	Fence func() error
	// Claimed, if set, is called when another cluster lists this node, which has founded its own, as a member.
	Claimed func(claim Claim, own *state.View)

	Storage    storage.Options
	Reserve    space.Reserve // needs Disk
	ScrubEvery time.Duration // how often all stored data is verified; 0: 12 h
	Jobs       []Job
	// FreedRoutes returns those of the deleted APIs that may expire, since they keep no request from another API. If it is nil, all may.
	FreedRoutes func(v *state.View, due []*state.BinEntry) ([]*state.BinEntry, error)
	Topics      map[string]Topic
	Version     string
	Logger      *slog.Logger
	Registerer  prometheus.Registerer // nil: metrics are not exported
	Fatal       func(error)           // called when the node must stop at once; should exit the process
	Removed     func()                // called once when this node has applied its own removal
	// AuditJoin, if set, wraps the command that admits a node in its audit row. from is the address of the request.
	AuditJoin func(join *command.Join, from string) (command.Command, error)
	// Tracer, if set, continues the traces of other nodes.
	Tracer *tracing.Tracer
	// ReportedHead returns the highest head that a gateway has reported to any node. It may be nil.
	ReportedHead func(ctx context.Context) uint64
	// Disk returns the total and free bytes of the file system that contains dir. It may be nil.
	Disk         func(dir string) (size, free uint64, err error)
	Now          func() time.Time // nil: time.Now
	Dial         func(ctx context.Context, addr string) (net.Conn, error)
	SnapshotLog  int64  // bytes of log after which a snapshot is taken; 0: 16 MiB
	TrailingLogs uint64 // log entries retained after a snapshot, for lagging followers; 0: 4096

	// Optional test hooks. LogFault runs before each log write, and its error counts as a disk error.
	// BeforeApply runs before each entry, and BeforeMerge in the pause of a restore.
	LogFault    func(op string) error
	BeforeApply func(index uint64)
	BeforeMerge func()
	// UnsafeNoSync lets a test skip the fsync of the Raft log. No setting reaches it.
	UnsafeNoSync bool
	// CommitTimeout is how long an idle leader waits until it repeats its commit index, in case a commit notice
	// was lost. 0: 50 ms, or HeartbeatTimeout/20 if that is less.
	CommitTimeout time.Duration
	// Listen, if set, opens the cluster port on a simulated network. Dial must then be set too.
	Listen func(addr string) (net.Listener, error)
	// Curves and VerifyChain let a simulation make TLS cheaper. See transport.Config.
	Curves      []tls.CurveID
	VerifyChain func(*x509.Certificate, x509.VerifyOptions) ([][]*x509.Certificate, error)
}

// JoinPlan describes how a node joins a cluster. Its SaveSealKeys callback receives the cluster's keys for
// encrypting secrets at rest, before the node stores anything else.
type JoinPlan struct {
	Token        string
	SaveSealKeys func(text string) error
	// Find, if set, returns another member's cluster address when the token's issuer does not respond. The
	// address is untrusted: the member must present the CA that matches the fingerprint.
	Find func(ctx context.Context, fingerprint [32]byte) (addr string, err error)
	// CheckBothWays makes the join fail, with the token unused, if the member cannot reach this node.
	CheckBothWays bool
	MemberHost    string // host of the member's API, for advice in errors; optional
}

// Node is one member of a cluster. It opens, runs and closes the parts that do the work.
type Node struct {
	*env
	clock        *clock.Clock
	space        *space.Guard
	health       *leaderHealth
	group        *group
	folder       *folder
	integrity    *integrity
	reader       *reader
	batcher      *batcher
	forwarder    *forwarder
	writer       *writer
	transferrer  *transferrer
	failover     *failover
	timekeeper   *timekeeper
	snapshotter  *snapshotter
	installer    *installer
	scrubber     *scrubber
	backups      *backups
	gossiper     *gossiper
	certificates *certificates
	removal      *removal
	claims       *claims
	last         *lastConfirmation
	locator      *locator
	membership   *membership
	admission    *admission
	leader       *leader

	grpc     *grpc.Server
	joinedAt atomic.Uint64 // log index of this node's Join command
	closing  sync.Once
	ended    chan struct{} // closed when Close or Kill is done
	closed   error
	stopping raft.Future // raft's first Shutdown future; later futures do not wait
}

// newNode connects the parts of a node, and opens nothing. Each part holds only parts that come before it.
func newNode(cfg Config) *Node {
	e := &env{
		cfg: cfg, keys: cfg.Keyring, log: cfg.Logger, instance: rand.Text(),
		progress: newProgress(), metrics: newMetrics(cfg.Registerer), timers: timers{new(sync.Pool)},
	}
	e.ctx, e.cancel = context.WithCancel(context.Background())

	n := &Node{env: e, health: &leaderHealth{}, ended: make(chan struct{})}
	n.clock = clock.New(cfg.NodeID, cfg.Now, func() []string { return n.group.voterIDs() })
	n.space = &space.Guard{
		Dir: cfg.DataDir, Reserve: cfg.Reserve, Disk: cfg.Disk, Logger: cfg.Logger,
		ShouldLog: func(what string) bool { return e.logThrottle.shouldLog(what, "failed", time.Now()) },
	}

	n.group = &group{env: e, clock: n.clock, leadership: newLeadership(), ownStatus: n.peerStatus, handlerOf: n.topicHandler}
	n.folder = &folder{env: e}
	n.integrity = &integrity{env: e, group: n.group, folder: n.folder}
	n.reader = &reader{env: e, clock: n.clock, health: n.health, group: n.group, integrity: n.integrity}

	n.batcher = &batcher{
		env: e, clock: n.clock, group: n.group,
		queue: newQueue(), slots: make(chan struct{}, inFlight), last: time.Now(),
	}
	n.transferrer = &transferrer{env: e, space: n.space, health: n.health, group: n.group, batcher: n.batcher}
	n.failover = &failover{env: e, group: n.group, integrity: n.integrity, transferrer: n.transferrer, suspicions: make(chan struct{}, 1)}
	n.forwarder = &forwarder{env: e, group: n.group, failover: n.failover, queue: newQueue()}
	n.writer = &writer{
		env: e, space: n.space, group: n.group, batcher: n.batcher, forwarder: n.forwarder,
		units: units{new(sync.Pool)},
	}

	n.timekeeper = &timekeeper{
		env: e, clock: n.clock, space: n.space, group: n.group, reader: n.reader, batcher: n.batcher, transferrer: n.transferrer,
	}
	n.snapshotter = &snapshotter{
		env: e, space: n.space, group: n.group, folder: n.folder, transferrer: n.transferrer, taking: make(chan struct{}, 1),
	}
	n.scrubber = &scrubber{
		env: e, group: n.group, folder: n.folder, integrity: n.integrity, batcher: n.batcher, snapshotter: n.snapshotter,
	}
	n.installer = &installer{env: e, group: n.group, folder: n.folder}
	n.backups = &backups{
		env: e, clock: n.clock, space: n.space, group: n.group, reader: n.reader, batcher: n.batcher, installer: n.installer,
		safetyTurn: make(chan struct{}, 1), safetyFailed: make(chan struct{}, 1),
	}

	n.gossiper = &gossiper{env: e, group: n.group, reader: n.reader, writer: n.writer}
	n.certificates = &certificates{env: e, clock: n.clock, group: n.group, reader: n.reader, writer: n.writer, snapshotter: n.snapshotter}
	n.removal = &removal{env: e, group: n.group}
	n.claims = &claims{env: e, group: n.group}
	n.last = &lastConfirmation{
		env: e, clock: n.clock, group: n.group, folder: n.folder, integrity: n.integrity, reader: n.reader, removal: n.removal,
		saving: make(chan struct{}, 1),
	}

	n.locator = &locator{env: e, group: n.group, integrity: n.integrity, reader: n.reader, removal: n.removal}
	n.membership = &membership{
		env: e, group: n.group, writer: n.writer, transferrer: n.transferrer, gossiper: n.gossiper, removal: n.removal, locator: n.locator,
		snapshotter: n.snapshotter, voting: make(chan struct{}, 1),
	}
	n.admission = &admission{
		env: e, clock: n.clock, group: n.group, reader: n.reader, writer: n.writer, certificates: n.certificates, removal: n.removal,
		claims: n.claims,
	}
	n.leader = &leader{
		env: e, clock: n.clock, group: n.group, batcher: n.batcher, writer: n.writer, transferrer: n.transferrer, timekeeper: n.timekeeper,
		jobs: n.leaderJobs,
	}
	return n
}

var errStopped = errors.New("this node is stopping")

func (c *Config) applyDefaults() error {
	switch {
	case c.DataDir == "" || c.NodeID == "" || c.BindAddr == "":
		return errors.New("cluster: DataDir, NodeID and BindAddr must be given")
	case c.Logger == nil || c.Fatal == nil:
		return errors.New("cluster: Logger and Fatal must be given")
	case c.Keyring == nil && c.Join == nil:
		return errors.New("cluster: a sealing key must be given")
	}

	set := func(d *time.Duration, to time.Duration) {
		if *d == 0 {
			*d = to
		}
	}
	set(&c.HeartbeatTimeout, time.Second)
	set(&c.ElectionTimeout, time.Second)
	set(&c.CommitTimeout, min(50*time.Millisecond, c.HeartbeatTimeout/20))
	set(&c.StalenessBound, 5*time.Second)
	set(&c.WriteTimeout, 5*time.Second)
	set(&c.ScrubEvery, 12*time.Hour)
	set(&c.LeaderHold, 10*time.Second)

	if c.Fence == nil {
		c.Fence = func() error { return nil }
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Removed == nil {
		c.Removed = func() {}
	}
	c.Level = cmp.Or(c.Level, command.Level)
	c.SnapshotLog = cmp.Or(c.SnapshotLog, 16<<20)
	c.TrailingLogs = cmp.Or(c.TrailingLogs, 4096)
	return nil
}

// Start opens the data folder and runs the node until Close. If the folder is empty, it creates or joins a
// cluster. It returns before the node is ready; see AwaitReady.
func Start(ctx context.Context, cfg Config) (*Node, error) {
	if err := cfg.applyDefaults(); err != nil {
		return nil, err
	}
	n := newNode(cfg)
	for _, j := range n.leaderJobs() {
		n.metrics.jobFailures.WithLabelValues(j.Name) // export the series from the start
	}
	if err := n.open(ctx); err != nil {
		if closed := n.release(); !errors.Is(closed, storage.ErrBroken) { // a broken store repeats the cause
			err = errors.Join(err, closed)
		}
		return nil, err
	}
	n.run()
	return n, nil
}

// run starts the node's background loops.
func (n *Node) run() {
	for _, loop := range []func(context.Context){
		n.group.watchLeader, n.leader.leaderLoop, n.batcher.run, n.forwarder.run, n.failover.run, n.reader.freshnessLoop,
		n.snapshotter.snapshotLoop, n.membership.announceLoop, n.gossiper.gossipLoop, n.gossiper.gossipKeyLoop,
		n.removal.watchRemoved, n.certificates.renewLoop, n.timekeeper.clockLoop, n.integrity.compareLoop,
		n.folder.noteAppliedLoop, n.integrity.finishRejoin, n.locator.searchLoop, n.reader.runGatherer, n.last.saveLoop,
		n.claims.claimLoop, n.folder.flushLoop, n.backups.safetyLoop,
	} {
		n.wg.Go(func() { loop(n.ctx) })
	}
	n.wg.Go(func() { n.space.Run(n.ctx, n.id.NodeID, n.group.voterIDs) })
	n.scrubber.startScrub()
	n.servePeers()
	n.electSingleVoter()
}

// electSingleVoter starts an election at once if this node is the only voter, skipping the election timeout.
func (n *Node) electSingleVoter() {
	voters, err := n.group.voters()
	if err != nil || len(voters) != 1 || string(voters[0].ID) != n.id.NodeID || n.integrity.rejoining.Load() != nil {
		return
	}
	n.wg.Go(n.group.transport.StandForElection)
}

// CheckReady returns nil if this node can serve requests, or an error with the reason.
func (n *Node) CheckReady() error {
	if n.removal.removed.Load() {
		return ErrRemoved
	}
	if err := n.cfg.Fence(); err != nil {
		return err
	}
	if err := n.folder.latch.Err(); err != nil {
		return err
	}
	if err := n.checkOwnData(); err != nil {
		return err
	}
	if n.fsm.View().Cluster() == nil {
		return fmt.Errorf("%w: its state is empty so far (applied index %d)", ErrStale, n.fsm.View().Index())
	}
	if err := n.CheckFresh(); err != nil {
		return err
	}
	if err := checkServedLevel(n.fsm.View()); err != nil {
		return err
	}
	return n.checkSealingKeys()
}

// ErrRemoved means that this node was removed from the cluster.
var ErrRemoved = errors.New("removed: this node was taken out of the cluster; it needs a new join token and an empty data folder")

// AwaitReady waits until the node can serve requests.
func (n *Node) AwaitReady(ctx context.Context) error {
	for {
		err := n.CheckReady()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w; last: %w", context.Cause(ctx), err)
		case <-n.ctx.Done():
			return errStopped
		case <-time.After(2 * time.Millisecond):
		}
	}
}

// HasLeader reports whether this node knows a leader. Writes require a leader.
func (n *Node) HasLeader() bool { return n.group.hasLeader() }

// ID returns this node's ID.
func (n *Node) ID() string { return n.id.NodeID }

// ClusterID returns the cluster's ID.
func (n *Node) ClusterID() string { return n.id.ClusterID }

// ClusterAddr returns the advertised address of the cluster port.
func (n *Node) ClusterAddr() string { return n.group.ownAddr() }

// Keyring returns the keys that encrypt secrets at rest.
func (n *Node) Keyring() *seal.Keyring { return n.keys }

// FSM returns this node's state machine, for checksums and metrics.
func (n *Node) FSM() *fsm.FSM { return n.fsm }

// LocalView returns this node's current state, without checking whether it lags behind the leader.
func (n *Node) LocalView() *state.View { return n.fsm.View() }

// CheckClock returns a clock.ErrWrong that says what to do, if this node's clock or the cluster time is wrong.
func (n *Node) CheckClock() error { return n.clock.Check(n.fsm.View().Clock()) }

// ClockReset returns the command that sets the cluster time back. See clock.Clock.Reset.
func (n *Node) ClockReset() (*command.ResetClock, error) { return n.clock.Reset(n.fsm.View().Clock()) }

// CheckSpace returns an error that says which writes this node refuses for lack of disk space, or nil.
func (n *Node) CheckSpace() error { return n.space.Check() }

// AdmitPasswordCheck returns a space.ErrNoSpace if the disks are too full to count a wrong password.
func (n *Node) AdmitPasswordCheck() error { return n.space.AdmitPasswordCheck() }
