package gatewayapi

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Limits for tracking gateways: how long to wait for a gateway that has stopped polling, how long to remember
// it, and how many instances of one gateway to track.
const (
	// defaultBound is the staleness limit assumed for a gateway that declares none; it is the SDK's default.
	// Revocations do not wait for a gateway that has been silent for longer.
	defaultBound = 10 * time.Second
	// retainUndeclared is how long a poller without a declared fail mode is remembered. It may be a manual
	// request.
	retainUndeclared = time.Minute
	retainFailClosed = time.Hour // so that a list still shows it
	retainFailOpen   = 24 * time.Hour
	// maxInstances limits the tracked instances per gateway. The instance that has been silent longest is
	// evicted.
	maxInstances = 4096
)

// PollersConfig configures the tracking of gateways that poll this node. View, Nodes and Ask are required.
type PollersConfig struct {
	View  state.ViewFunc
	Nodes func() []string // ids of all members, this node's among them
	// Ask sends a TopicPollers query to a node, which may be this node.
	Ask func(ctx context.Context, node, topic string, body []byte) ([]byte, error)
	// Staleness is how long a node serves its gateways without a leader; 0: 5 s.
	Staleness time.Duration
	Clock     func() time.Time // nil: time.Now
	// HeadMoved returns a channel that is closed when the head next moves. Reached receives the time from an
	// event on this node to a gateway's acknowledgement. Both are optional.
	HeadMoved func() <-chan struct{}
	Reached   func(time.Duration)
}

// Pollers tracks the gateway instances that poll this node and collects the same data from the other nodes.
// Call Run to keep it current. It is safe for concurrent use.
type Pollers struct {
	cfg PollersConfig

	mu        sync.Mutex
	known     map[instanceKey]*poller
	held      map[string]*group     // by credential's hash
	moved     chan struct{}         // closed on each acknowledgement and each new instance; nil if nobody waits
	peers     map[string]*peerState // by node
	marks     []headMark            // arrival times of recent events, ordered by seq
	snapshots map[string]int        // running snapshot streams, by owner
	open      int                   // long-polls that hold a slot
	burst     chan struct{}         // see joinBurst; nil between bursts

	crowd atomic.Int64 // see countCrowd
}

type instanceKey struct{ gateway, instance string }

// poller is one gateway instance as this node has seen it.
type poller struct {
	addr        string
	tenants     []string
	epoch, head uint64
	acked       bool      // head is a valid position in epoch
	headAt      time.Time // when it first reported that head
	seen        time.Time // when its last poll arrived
	ended       time.Time // when its last poll was answered
	active      int       // polls under way
	waiting     int       // long-polls among the active polls
	failOpen    bool
	declared    bool
	bound       time.Duration
	process     string // see wire.HeaderProcess
	stopped     bool   // it has deregistered
}

// group counts the waiting long-poll requests that use the same gateway credential. It lets them all be ended
// when that credential is revoked.
type group struct {
	who     *caller
	waiting int
	ended   chan struct{} // closed when the credential is revoked
}

// NewPollers validates cfg and returns an empty registry of the gateways that poll this node for revocations.
func NewPollers(cfg PollersConfig) (*Pollers, error) {
	if cfg.View == nil || cfg.Nodes == nil || cfg.Ask == nil {
		return nil, errors.New("gatewayapi: PollersConfig needs View, Nodes and Ask")
	}
	if cfg.Clock == nil {
		cfg.Clock = time.Now
	}
	if cfg.Staleness == 0 {
		cfg.Staleness = 5 * time.Second
	}
	return &Pollers{
		cfg: cfg, known: make(map[instanceKey]*poller), held: make(map[string]*group),
		peers: make(map[string]*peerState), snapshots: make(map[string]int),
	}, nil
}

// activePoll tracks a gateway's poll request while it runs. A nil *activePoll stands for an untracked poll.
type activePoll struct {
	pollers *Pollers
	poller  *poller
	long    bool
}

// beginPoll records the start of a poll and starts tracking the gateway instance if it is new. It
// returns nil for a late poll of a process that has deregistered.
func (p *Pollers) beginPoll(who *caller, q *pollRequest, addr string) *activePoll {
	p.mu.Lock()
	defer p.mu.Unlock()
	now, key := p.cfg.Clock(), instanceKey{who.gateway, q.instance}
	x := p.known[key]
	if x == nil {
		p.evictOldest(who.gateway)
		x = &poller{headAt: now}
		p.known[key] = x
		p.wakeWaiters()
	}
	if x.stopped {
		if q.process != "" && q.process == x.process {
			return nil
		}
		x.stopped = false
		x.acked = false // the successor has confirmed nothing yet
		p.wakeWaiters()
	}
	x.process = q.process
	x.addr = addr
	x.tenants = who.tenants
	x.seen = now
	x.failOpen = q.failOpen
	x.declared = q.declared
	x.bound = q.bound
	x.active++
	if q.wait > 0 {
		x.waiting++
	}
	return &activePoll{p, x, q.wait > 0}
}

// evictOldest makes room if this node tracks maxInstances instances of a gateway. It forgets the idle
// instance that has gone longest without polling.
func (p *Pollers) evictOldest(gateway string) {
	if len(p.known) < maxInstances { // thousands of new instances must not each cause a search
		return
	}
	count := 0
	var oldest instanceKey
	var since time.Time
	for key, x := range p.known {
		if key.gateway != gateway {
			continue
		}
		count++
		if x.active == 0 && (since.IsZero() || x.seen.Before(since)) {
			oldest, since = key, x.seen
		}
	}
	if count >= maxInstances && !since.IsZero() { // since is zero if every instance has an active poll
		delete(p.known, oldest)
	}
}

// recordAck records that the polling gateway enforces all events up to event number q.confirmed.
func (t *activePoll) recordAck(v *state.View, q *pollRequest) {
	if t == nil {
		return
	}
	p, x := t.pollers, t.poller
	p.mu.Lock()
	defer p.mu.Unlock()
	if x.acked && x.epoch == v.Epoch() {
		// A gateway may run a short and a long poll concurrently, so ignore an outdated short poll.
		// Long-polls are sequential.
		if x.head == q.confirmed || x.head > q.confirmed && !t.long && x.waiting > 0 {
			return
		}
	}
	if x.acked && x.epoch == v.Epoch() && p.cfg.Reached != nil {
		if since, ok := p.eventTime(x, q.confirmed); ok {
			p.cfg.Reached(p.cfg.Clock().Sub(since))
		}
	}
	x.acked = true
	x.epoch = v.Epoch()
	x.head = q.confirmed
	x.headAt = p.cfg.Clock()
	p.wakeWaiters()
}

func (t *activePoll) done() {
	if t == nil {
		return
	}
	t.pollers.mu.Lock()
	defer t.pollers.mu.Unlock()
	t.poller.active--
	if t.long {
		t.poller.waiting--
	}
	t.poller.ended = t.pollers.cfg.Clock()
}

// wakeWaiters wakes the goroutines that wait for acknowledgements. The caller must hold mu.
func (p *Pollers) wakeWaiters() {
	if p.moved != nil {
		close(p.moved)
		p.moved = nil
	}
}

// pollSlot is a reservation for one long-poll; each gateway credential may hold a limited number.
type pollSlot struct {
	pollers *Pollers
	group   *group
	ended   <-chan struct{}
}

// acquireSlot registers a waiting long-poll. It returns 429 if the caller's credential already has the given
// maximum number of long-polls open (GW-04).
func (p *Pollers) acquireSlot(who *caller, most int) (*pollSlot, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	g := p.held[string(who.credential)]
	if g == nil {
		g = &group{who: who, ended: make(chan struct{})}
		p.held[string(who.credential)] = g
	}
	if g.waiting >= most {
		return nil, oauth.Code("too_many_requests").Withf("this credential has %d long-polls open already; one for each gateway process is enough", most).
			WithStatus(429).WithRetryAfter(1)
	}
	g.waiting++
	p.open++
	return &pollSlot{p, g, g.ended}, nil
}

func (h *pollSlot) release() {
	p := h.pollers
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open--
	if h.group.waiting--; h.group.waiting == 0 && p.held[string(h.group.who.credential)] == h.group {
		delete(p.held, string(h.group.who.credential))
	}
}

// pruneInterval is how often a node ends the long-polls of revoked credentials and fetches the other nodes'
// gateway status. It is well below the five-second limit of requirement G12.
const pruneInterval = time.Second

// firstContactInterval is how often this node asks the other nodes for the status of their gateways, until
// every node has answered once. After that, it asks less often.
const firstContactInterval = 50 * time.Millisecond

// Run periodically ends the long-polls of gateways whose credentials were revoked, and forgets gateways that
// stopped polling long ago. It also asks the other nodes for the status of their gateways. It returns when
// ctx is done.
func (p *Pollers) Run(ctx context.Context) {
	var watching sync.WaitGroup
	defer watching.Wait()
	if p.cfg.HeadMoved != nil {
		watching.Go(func() { p.watchHead(ctx) })
	}
	for {
		if v, err := p.cfg.View(ctx, state.Stale); err == nil {
			p.pruneStale(v)
		}
		p.queryAllNodes(ctx) // a node's last report is needed if that node fails
		pause := pruneInterval
		if p.hasSilentNode() {
			pause = firstContactInterval
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// hasSilentNode reports whether some node, such as a new member, has never reported its gateways. Until it
// does, this node cannot confirm that a revocation has reached every gateway.
func (p *Pollers) hasSilentNode() bool {
	nodes := p.cfg.Nodes()
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(nodes) == 0 || slices.ContainsFunc(nodes, func(node string) bool {
		h := p.peers[node]
		return h == nil || h.report == nil
	})
}

func (p *Pollers) pruneStale(v *state.View) {
	nodes := p.cfg.Nodes()
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, g := range p.held {
		if _, err := g.who.recheckIn(v); err != nil {
			close(g.ended)
			delete(p.held, id)
		}
	}
	now := p.cfg.Clock()
	p.countCrowd(now)
	for key, x := range p.known {
		if x.active > 0 {
			continue
		}
		kept := retainFailClosed
		switch {
		case !x.declared:
			kept = retainUndeclared
		case x.failOpen:
			kept = retainFailOpen
		}
		if _, ok := v.Gateway(key.gateway); key.gateway != "" && !ok || now.Sub(x.ended) > max(kept, x.bound) {
			delete(p.known, key)
		}
	}
	for id := range p.peers {
		if !slices.Contains(nodes, id) {
			delete(p.peers, id)
		}
	}
}
