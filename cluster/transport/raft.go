package transport

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// raftLayer accepts and dials Raft connections over the shared cluster port (a raft.StreamLayer).
type raftLayer struct {
	*queue
	mux *Mux
}

// Dial opens a raft stream to target. If target names a node (see routeTo), only that node is accepted.
func (l raftLayer) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if timeout <= 0 {
		timeout = l.mux.cfg.HandshakeTimeout
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	node, addr := splitTarget(target)
	c, err := l.mux.dial(ctx, addr, protoRaft, node)
	if err != nil {
		return nil, err // avoid a non-nil net.Conn that holds a nil *conn
	}
	return c, nil
}

// Close unblocks Accept and closes all raft connections. Raft's own transport would leave open the
// connections that it is reading from.
func (l raftLayer) Close() error {
	err := errors.Join(l.queue.Close(), l.mux.snapshots.Close())
	for _, c := range l.mux.peerConns() {
		if c.ConnectionState().NegotiatedProtocol == protoRaft {
			c.forceClose()
		}
	}
	return err
}

// RaftConfig configures the transport for Raft messages between nodes. The zero value is usable.
type RaftConfig struct {
	Logger hclog.Logger // nil: nothing is logged
	// MaxPool is how many idle connections are kept to each peer; 0 means 3.
	MaxPool int
	// Timeout limits each RPC, and each wait for a part of a snapshot; 0 means 10 s.
	Timeout time.Duration
	// Addresses, when set, turns a server id into its present address.
	Addresses raft.ServerAddressProvider
	// Route, when set, chooses the address for each RPC. The peer must then prove the expected node ID.
	Route Route
	// Ballot, when set, excludes candidates before raft sees their requests.
	Ballot Ballot
	// LeaderTimeout, when set, returns after how much silence a leader counts as lost, or 0 to leave that to
	// raft. Set it for a node whose own heartbeat timeout never ends. It must be safe for concurrent use.
	LeaderTimeout func() time.Duration
	// Room, when set, refuses entries, and snapshots in raft's own stream, before they are stored.
	Room Room
	// Log, when set, is raft's log. The transport then spares it a snapshot whose last entry it has.
	Log raft.LogStore
	// Snapshots, when set, receives snapshots once Attach has been called. Otherwise they are held in memory.
	Snapshots Snapshots
}

// RaftTransport is raft's network transport without the heartbeat fast path. That path races with the
// main loop and lets a deposed leader store an entry under its successor's term (hashicorp/raft #695). Here,
// heartbeats are queued like all other RPCs.
//
// There is one exception. While the main loop installs a snapshot, the transport responds to the sending
// leader's heartbeats, so that the leader keeps its lease. This is safe because it touches no raft state, and
// the busy loop cannot vote or change leaders.
//
// Raft does not limit message sizes, but its decoder allocates memory only as data arrives.
type RaftTransport struct {
	// Embed the concrete type to keep its optional interfaces. Without them, raft silently disables pre-vote.
	*raft.NetworkTransport

	// side sends commit notices and term queries. It has its own connections, so that raft never has to try
	// more dead connections after a network fault.
	side    *raft.NetworkTransport
	notices notices

	contacts  contacts
	distances distances
	repeats   repeats

	maxPool    int
	route      Route
	ballot     Ballot
	timeout    func() time.Duration // RaftConfig.LeaderTimeout
	heardAt    time.Time            // last message of a leader; only forwardRPCs uses it
	out        chan raft.RPC        // to raft's main loop
	sends      snapshotSends
	room       Room
	entries    raft.LogStore
	raft       atomic.Pointer[raft.Raft] // nil before Attach
	installing atomic.Pointer[install]
	snapshots  Snapshots
	mux        *Mux          // nil unless the stream layer is a Mux's
	patience   time.Duration // RaftConfig.Timeout
	attached   chan struct{}
	attach     func()
	ctx        context.Context // ends with Close
	cancel     context.CancelFunc
	done       <-chan struct{} // of ctx
	wg         sync.WaitGroup
}

var (
	_ raft.Transport   = (*RaftTransport)(nil)
	_ raft.WithPreVote = (*RaftTransport)(nil)
	_ raft.WithClose   = (*RaftTransport)(nil)
)

// NewRaft creates a raft transport on a Mux's stream layer. Closing the transport also closes the layer.
func NewRaft(layer raft.StreamLayer, cfg RaftConfig) (*RaftTransport, error) {
	if layer == nil {
		return nil, errors.New("raft transport: the stream layer is missing")
	}
	if cfg.MaxPool < 0 || cfg.MaxPool > 64 {
		return nil, errors.New("raft transport: MaxPool must be from 1 to 64")
	}

	cfg.MaxPool = cmp.Or(cfg.MaxPool, 3)
	if cfg.Timeout <= 0 {
		cfg.Timeout = 10 * time.Second
	}
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}

	network := raft.NetworkTransportConfig{
		ServerAddressProvider:   cfg.Addresses,
		Logger:                  cfg.Logger,
		Stream:                  layer,
		MaxPool:                 cfg.MaxPool,
		MaxRPCsInFlight:         pipelineDepth,
		Timeout:                 cfg.Timeout,
		MsgpackUseNewTimeFormat: true,
	}
	t := &RaftTransport{out: make(chan raft.RPC), attached: make(chan struct{})}
	t.NetworkTransport = raft.NewNetworkTransportWithConfig(&network)
	network.Stream = dialOnly{layer, make(chan struct{})}
	t.side = raft.NewNetworkTransportWithConfig(&network)

	t.maxPool = cfg.MaxPool
	t.route = cfg.Route
	t.ballot = cfg.Ballot
	t.timeout = cfg.LeaderTimeout
	t.room = cfg.Room
	t.entries = cfg.Log
	t.patience = cfg.Timeout
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.done = t.ctx.Done()

	t.attach = sync.OnceFunc(func() { close(t.attached) })
	if t.snapshots = cfg.Snapshots; t.snapshots == nil {
		t.snapshots = inMemory("")
		t.attach()
	}
	if own, ok := layer.(raftLayer); ok {
		t.mux = own.mux
		t.wg.Go(t.acceptFiles)
	}

	t.wg.Go(t.forwardRPCs)
	return t, nil
}

// SetHeartbeatHandler does nothing. This disables raft's heartbeat fast path, which has a race condition.
func (*RaftTransport) SetHeartbeatHandler(func(raft.RPC)) {}
