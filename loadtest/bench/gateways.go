package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	pollWait    = 10 * time.Second
	pollTimeout = pollWait + 5*time.Second
	// deliveryTimeout is how long to wait for all gateways to receive the last revocation.
	deliveryTimeout = 10 * time.Second
	maxPollResponse = 16 << 20 // bytes
)

// fleet is a set of simulated gateways that long-poll the nodes and record when each event arrives.
type fleet struct {
	pollers []*poller
	polls   atomic.Uint64
	stop    context.CancelFunc
	wg      sync.WaitGroup
}

// poller is one simulated gateway.
type poller struct {
	id, credential string
	nodes          []string // URLs; it switches to the next if a node is behind
	at             int
	http           *http.Client
	epoch          uint64

	mu       sync.Mutex
	since    uint64
	received map[uint64]time.Time // by the seq of the event
	err      error                // why it stopped
}

// register registers the given number of gateways and returns their credentials.
func (t *threeNodes) register(ctx context.Context, gateways int) (out []proc.GatewayCredential, err error) {
	for i := range gateways {
		g, err := t.c.Nodes[i%len(t.c.Nodes)].RegisterGateway(ctx, "bench-"+rand.Text())
		if err != nil {
			return nil, fmt.Errorf("register a gateway: %w", err)
		}
		out = append(out, g)
	}
	return out, nil
}

// startFleet starts one simulated gateway per credential. Each gateway receives all events that occur after
// startFleet returns.
func (t *threeNodes) startFleet(ctx context.Context, credentials []proc.GatewayCredential) (*fleet, error) {
	ctx, stop := context.WithCancel(ctx)
	f := &fleet{stop: stop}
	web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: len(credentials), DisableCompression: true}, Timeout: pollTimeout}
	for i, g := range credentials {
		p := &poller{id: g.ID, credential: g.Credential, at: i, http: web, received: map[uint64]time.Time{}}
		for _, n := range t.c.Nodes {
			p.nodes = append(p.nodes, n.Base)
		}
		if err := p.fetchPosition(ctx); err != nil {
			return nil, errors.Join(err, f.stopPollers())
		}
		f.pollers = append(f.pollers, p)
		f.wg.Go(func() { p.run(ctx, &f.polls) })
	}
	return f, nil
}

// stopPollers stops the gateways and returns the error of any that failed earlier.
func (f *fleet) stopPollers() error {
	f.stop()
	f.wg.Wait()
	for _, p := range f.pollers {
		if p.err != nil {
			return fmt.Errorf("gateway %s: %w", p.id, p.err)
		}
		p.http.CloseIdleConnections()
	}
	return nil
}

// awaitSeq waits until all gateways have received every revocation event up to the sequence number seq.
func (f *fleet) awaitSeq(ctx context.Context, seq uint64) error {
	ctx, cancel := context.WithTimeout(ctx, deliveryTimeout)
	defer cancel()
	return proc.RetryUntil(ctx, fmt.Sprintf("all gateways to receive revocation %d", seq), func(context.Context) error {
		for _, p := range f.pollers {
			p.mu.Lock()
			since, err := p.since, p.err
			p.mu.Unlock()
			if err != nil {
				return fmt.Errorf("gateway %s: %w", p.id, err)
			}
			if since < seq {
				return fmt.Errorf("gateway %s has received events up to %d", p.id, since)
			}
		}
		return nil
	})
}

// get sends an authenticated GET request to the poller's current node.
func (p *poller) get(ctx context.Context, path, accept string) (status int, body []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.nodes[p.at%len(p.nodes)]+path, nil)
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Accept", accept)
	req.Header.Set("Authorization", "Bearer "+p.credential)
	req.Header.Set(wire.HeaderFailMode, "closed")
	req.Header.Set(wire.HeaderBound, "5000")
	resp, err := p.http.Do(req)
	if err != nil {
		return 0, nil, err
	}
	body, err = io.ReadAll(io.LimitReader(resp.Body, maxPollResponse))
	return resp.StatusCode, body, errors.Join(err, resp.Body.Close())
}

// fetchPosition gets the latest event number and the restore counter (epoch), from which polling starts.
func (p *poller) fetchPosition(ctx context.Context) error {
	status, body, err := p.get(ctx, "/gateway/v1/jwks", wire.TypeJSON)
	if err != nil || status != http.StatusOK {
		return errors.Join(err, fmt.Errorf("a gateway asked for the keys: status %d", status))
	}

	k, err := wire.ParseKeys(body)
	if err != nil {
		return err
	}
	p.epoch = k.Epoch
	p.since = k.Head
	return nil
}

// run long-polls the nodes for revocations until ctx is done, and counts the requests in polls.
func (p *poller) run(ctx context.Context, polls *atomic.Uint64) {
	for ctx.Err() == nil {
		err := p.pollOnce(ctx)
		polls.Add(1)
		if err != nil && ctx.Err() == nil {
			p.mu.Lock()
			p.err = err
			p.mu.Unlock()
			return
		}
	}
}

// pollOnce long-polls for revocations once and records their arrival times. Calls must not overlap.
func (p *poller) pollOnce(ctx context.Context) error {
	path := "/gateway/v1/revocations?since=" + strconv.FormatUint(p.since, 10) + "&epoch=" + strconv.FormatUint(p.epoch, 10) +
		"&wait=" + strconv.Itoa(int(pollWait.Seconds())) + "s&instance=" + p.id
	status, body, err := p.get(ctx, path, wire.TypeProto)
	now := time.Now()
	switch {
	case err != nil:
		return err
	case status == http.StatusConflict:
		if r, err := wire.ParseRefusal(body); err != nil || r.Code != wire.Behind {
			return errors.Join(err, fmt.Errorf("the poll was refused: %s", r.Code))
		}
		p.at++ // this node is behind; try the next
		return nil
	case status != http.StatusOK:
		return fmt.Errorf("the poll got status %d", status)
	}

	d, err := wire.ParseProto(body)
	if err != nil {
		return err
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range d.Items {
		p.received[d.Items[i].Seq] = now
	}
	p.since = d.Next()
	return nil
}

// revoker is a load worker that revokes subjects on one node.
type revoker struct {
	api proc.API
	ctx context.Context
	end context.CancelFunc
	log *revocations
}

// revocations records when each revocation of a run was requested.
type revocations struct {
	mu   sync.Mutex
	sent map[uint64]time.Time // by seq
}

func (r *revocations) newWorkers(ctx context.Context, at *proc.Node, n int) (out []loadgen.Worker) {
	for range n {
		ctx, end := context.WithCancel(ctx)
		out = append(out, &revoker{at.API, ctx, end, r})
	}
	return out
}

// lastSeq returns the highest sequence number of the recorded revocations.
func (r *revocations) lastSeq() (seq uint64) {
	for s := range r.sent {
		seq = max(seq, s)
	}
	return seq
}

// Do sends one revocation for the benchmark and records when it was sent. It revokes a random "root" claim
// value (the ID shared by tokens derived from one another). A random subject would not work, because the API
// rejects unknown subjects.
func (r *revoker) Do(uint64) loadgen.Outcome {
	sent := time.Now()
	receipt, err := r.api.RevokeTarget(r.ctx, map[string]any{"root": "bench-" + rand.Text()}, 0)
	if err != nil {
		return loadgen.Outcome{Kind: fmt.Sprintf("revoke: status %d", proc.StatusOf(err))}
	}
	r.log.mu.Lock()
	r.log.sent[receipt.Seq] = sent
	r.log.mu.Unlock()
	return loadgen.Outcome{}
}

// Close cancels the request in progress.
func (r *revoker) Close() { r.end() }

// deliveryTimes returns the sorted times from each revocation request to its arrival at each gateway. It
// fails if a gateway missed a revocation.
func (f *fleet) deliveryTimes(r *revocations) ([]time.Duration, error) {
	var took []time.Duration
	for _, p := range f.pollers {
		for seq, sent := range r.sent {
			at, ok := p.received[seq]
			if !ok {
				return nil, fmt.Errorf("gateway %s never received revocation %d", p.id, seq)
			}
			took = append(took, at.Sub(sent))
		}
	}
	slices.Sort(took)
	return took, nil
}

// streamRevocations sends perSecond revocations a second to a follower while gateways poll for them. It
// reports the three nodes' total CPU time per revocation, including commit and background work. The result
// "delivery_us" is that time divided by the number of gateways.
func (t *threeNodes) streamRevocations(
	ctx context.Context, credentials []proc.GatewayCredential, perSecond float64,
) (loadgen.Metrics, error) {
	return t.retryOnElection(ctx, atFollower, func(nodes []*proc.Node) (loadgen.Metrics, error) {
		return t.streamAt(ctx, nodes, credentials, perSecond)
	})
}

// streamAt measures how fast revocations reach polling gateways. It sends perSecond revocations a second to
// nodes[0].
func (t *threeNodes) streamAt(
	ctx context.Context, nodes []*proc.Node, credentials []proc.GatewayCredential, perSecond float64,
) (f loadgen.Metrics, err error) {
	fl, err := t.startFleet(ctx, credentials)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, fl.stopPollers()) }()

	log := &revocations{sent: map[uint64]time.Time{}}
	l := load{server: t.serversOf(nodes[0])[0], others: t.serversOf(nodes[1:]...)}
	polls, begun := fl.polls.Load(), time.Now()
	r, err := requireSuccess(loadgen.Run(ctx, loadgen.Load{
		Ops: []string{"revoke"}, Workers: log.newWorkers(ctx, nodes[0], 16), Rate: perSecond,
		Warmup: t.s.o.warmup, Duration: t.s.o.long, Server: l.serverProcess(),
	}))
	if err != nil {
		return nil, err
	}

	pollRate := float64(fl.polls.Load()-polls) / time.Since(begun).Seconds()
	if err := fl.awaitSeq(ctx, log.lastSeq()); err != nil {
		return nil, err
	}
	if err := fl.stopPollers(); err != nil {
		return nil, err
	}

	f = r.ToMetrics()
	f["polls"] = pollRate
	took, err := fl.deliveryTimes(log)
	if err != nil || len(took) == 0 {
		return f, err
	}
	f["delivery_us"] = f["cpu_us"] / float64(len(credentials))
	f["reach_p50_ms"] = toMillis(took[len(took)/2])
	f["reach_p99_ms"] = toMillis(took[len(took)*99/100])
	return f, nil
}

func toMillis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// prepareStream registers the given number of gateways, or `small` gateways if the -small flag is set. It
// returns a benchmark that sends them perSecond revocations per second.
func (t *threeNodes) prepareStream(ctx context.Context, gateways, small int, perSecond float64) (runner, error) {
	if t.s.o.small {
		gateways = small
	}
	if err := t.start(ctx); err != nil {
		return nil, err
	}
	credentials, err := t.register(ctx, gateways)
	return func(ctx context.Context) (loadgen.Metrics, error) {
		return t.streamRevocations(ctx, credentials, perSecond)
	}, err
}

// prepareDelta prepares the benchmark for the CPU cost of notifying many gateways.
func (t *threeNodes) prepareDelta(ctx context.Context) (runner, error) {
	return t.prepareStream(ctx, 100, 10, 20)
}

// preparePropagation prepares the benchmark for the time that revocations take to reach the gateways.
func (t *threeNodes) preparePropagation(ctx context.Context) (runner, error) {
	return t.prepareStream(ctx, 20, 5, 50)
}
