package gatewayapi

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/limit/tick"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
)

const (
	// defaultBound is how long a receipt waits for a fail-open gateway that has stopped polling.
	defaultBound = 10 * time.Second
	// maxInstances limits the processes of one gateway that a node knows, so that a credential cannot fill the state.
	maxInstances = 16384
	// recordRate limits the writes a second that one gateway causes at a node, after a burst of maxInstances.
	recordRate = 5
)

// PollersConfig configures the tracking of gateways that poll this node. View, Propose, Nodes and Ask are
// required.
type PollersConfig struct {
	View    state.ViewFunc
	Propose command.Propose
	Nodes   func() []string // ids of all members, this node's among them
	// Ask sends a TopicPollers query to a node, which may be this node.
	Ask   func(ctx context.Context, node, topic string, body []byte) ([]byte, error)
	Clock func() time.Time // nil: time.Now
	// HeadMoved returns a channel that is closed when the head next moves. Reached receives the time from an
	// event on this node to a gateway's acknowledgement. Both are optional.
	HeadMoved func() <-chan struct{}
	Reached   func(time.Duration)
	// PersistEvents and LastConfirmed are the methods of cluster.Node. A node that is never cut off needs neither.
	PersistEvents func() error
	LastConfirmed func() map[string]time.Time
}

// Pollers tracks the gateway instances that poll this node and collects the same data from the other nodes.
// Call Run to keep it current. It is safe for concurrent use.
type Pollers struct {
	cfg PollersConfig

	mu         sync.Mutex
	known      map[string]*poller       // by the ID of the record
	held       map[string]*group        // by credential's hash
	moved      chan struct{}            // closed on each acknowledgement and each new instance; nil if nobody waits
	members    []string                 // see listNodes
	blindUntil time.Time                // when this node started, or last saw a member leave
	marks      []headMark               // arrival times of recent events, ordered by seq
	snapshots  map[string]int           // running snapshot streams, by owner
	writes     map[string]*rate.Limiter // by gateway
	open       int                      // long-polls that hold a slot
	burst      chan struct{}            // see joinBurst; nil between bursts

	crowd atomic.Int64 // see countCrowd

	closingMu sync.Mutex
	firstSeen map[recordVersion]time.Time // by CloseSilent
}

// poller is one gateway instance as this node has seen it.
type poller struct {
	addr        string
	record      *state.GatewayInstance
	epoch, head uint64
	acked       bool      // head is a valid position in epoch
	headAt      time.Time // when it first reported that head
	seen        time.Time // when its last poll arrived
	ended       time.Time // when its last poll was answered
	active      int       // polls under way
	waiting     int       // long-polls among the active polls

	unreportedSince int64 // see wire.HeaderUnreported
	probes          bool  // it sends short polls beside a long one
}

// group counts the waiting long-poll requests that use the same gateway credential. It lets them all be ended
// when that credential is revoked.
type group struct {
	gw      *caller
	waiting int
	ended   chan struct{} // closed when the credential is revoked
}

// NewPollers validates cfg and returns an empty registry of the gateways that poll this node for revocations.
func NewPollers(cfg PollersConfig) (*Pollers, error) {
	if validation.AnyNil(cfg.View, cfg.Propose, cfg.Nodes, cfg.Ask) {
		return nil, errors.New("gatewayapi: PollersConfig needs View, Propose, Nodes and Ask")
	}
	if cfg.Clock == nil {
		cfg.Clock = time.Now
	}
	return &Pollers{
		cfg: cfg, known: make(map[string]*poller), held: make(map[string]*group),
		blindUntil: cfg.Clock(), writes: make(map[string]*rate.Limiter), snapshots: make(map[string]int),
	}, nil
}

// activePoll tracks a gateway's poll request while it runs. A nil *activePoll stands for an untracked poll.
type activePoll struct {
	pollers *Pollers
	poller  *poller
	long    bool
}

// beginPoll notes the start of a poll by a recorded process. Call it before the state for the response is read.
func (p *Pollers) beginPoll(record *state.GatewayInstance, q *pollRequest, addr string) *activePoll {
	long := q.wait > 0
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.cfg.Clock()
	x := p.known[record.GetId()]
	if x == nil || x.record.GetGeneration() != record.GetGeneration() { // what an earlier start has confirmed does not count
		x = &poller{headAt: now}
		p.known[record.GetId()] = x
		p.wakeWaiters()
	}
	x.record = record
	x.addr = addr
	x.seen = now
	x.unreportedSince = q.unreportedSince
	x.probes = x.probes || !long && x.waiting > 0
	x.active++
	if long {
		x.waiting++
	}
	return &activePoll{p, x, long}
}

// checkRoom returns 429 if the process is new and this node knows too many others of its gateway.
func (p *Pollers) checkRoom(record *state.GatewayInstance) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.known) < maxInstances || p.known[record.GetId()] != nil {
		return nil
	}
	count := 0
	for _, x := range p.known {
		if x.record.GetGateway() == record.GetGateway() {
			count++
		}
	}
	if count < maxInstances {
		return nil
	}
	return oauth.Code("too_many_requests").Withf("this gateway has %d processes already; write off the dead ones, or register another gateway", count).
		WithStatus(429).WithRetryAfter(10)
}

// checkWriteRate returns 429 if the gateway's processes change their records too often.
func (p *Pollers) checkWriteRate(gateway string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.writes[gateway] == nil {
		p.writes[gateway] = rate.NewLimiter(recordRate, maxInstances)
	}
	if p.writes[gateway].AllowN(p.cfg.Clock(), 1) {
		return nil
	}
	return oauth.Code("too_many_requests").With("the processes of this gateway start or change too often; send the same name and headers with every poll").
		WithStatus(429).WithRetryAfter(1)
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
		isOutdated := x.head > q.confirmed && !t.long && x.waiting > 0
		if x.head == q.confirmed || isOutdated {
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
// maximum number of long-polls open.
func (p *Pollers) acquireSlot(gw *caller, limit int) (*pollSlot, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	g := p.held[string(gw.credential)]
	if g == nil {
		g = &group{gw: gw, ended: make(chan struct{})}
		p.held[string(gw.credential)] = g
	}
	if g.waiting >= limit {
		return nil, oauth.Code("too_many_requests").Withf("this credential has %d long-polls open already; one for each gateway process is enough", limit).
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
	if h.group.waiting--; h.group.waiting == 0 && p.held[string(h.group.gw.credential)] == h.group {
		delete(p.held, string(h.group.gw.credential))
	}
}

// pruneInterval is how often a node ends the long-polls of revoked credentials.
const pruneInterval = time.Second

// Run ends the long-polls of gateways whose credentials were revoked, and forgets the processes that have no
// record any more. It returns when ctx is done.
func (p *Pollers) Run(ctx context.Context) {
	var watching sync.WaitGroup
	defer watching.Wait()
	if p.cfg.HeadMoved != nil {
		watching.Go(func() { p.watchHead(ctx) })
	}
	for {
		p.listNodes()
		if v, err := p.cfg.View(ctx, state.Stale); err == nil {
			p.endRevokedPolls(v)
			p.forgetEnded(v)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.After(pruneInterval):
		}
	}
}

// listNodes returns the members, and notes if one has left: the polls that it has answered are now unknown.
func (p *Pollers) listNodes() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	nodes := p.cfg.Nodes()
	if slices.ContainsFunc(p.members, func(id string) bool { return !slices.Contains(nodes, id) }) {
		p.blindUntil = p.cfg.Clock()
	}
	p.members = nodes
	return nodes
}

func (p *Pollers) endRevokedPolls(v *state.View) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, g := range p.held {
		if _, err := g.gw.recheckIn(v); err != nil {
			close(g.ended)
			delete(p.held, id)
		}
	}
	p.countCrowd(p.cfg.Clock())
}

// forgetEnded forgets the silent processes that have signed off or lost their record.
func (p *Pollers) forgetEnded(v *state.View) {
	for _, seen := range p.listSilent() {
		stored, err := v.GatewayInstance(seen.GetId())
		if err != nil {
			return
		}
		if stored == nil || stored.GetStatus() == state.InstanceSignedOff {
			p.forgetIfSilent(seen)
		}
	}
}

func (p *Pollers) listSilent() (records []*state.GatewayInstance) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.cfg.Clock()
	for _, x := range p.known {
		if now.Sub(x.seen) > pruneInterval {
			records = append(records, x.record)
		}
	}
	return records
}

// forgetIfSilent forgets a process, unless it has polled since listSilent returned its record.
func (p *Pollers) forgetIfSilent(seen *state.GatewayInstance) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if x := p.known[seen.GetId()]; x != nil && x.record == seen {
		delete(p.known, seen.GetId())
	}
}
