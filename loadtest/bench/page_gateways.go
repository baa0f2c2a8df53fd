package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/internal/net/listen"
	"github.com/keyraft/keyraft/tools/proc"
)

// delivery records the latest event number that a simulated gateway received, and when it arrived.
type delivery struct {
	head uint64
	at   time.Time
}

// simulatedGateways long-poll like real gateways, but read only the latest event number from a response.
type simulatedGateways struct {
	url        string
	credential string // of all of them; a node allows 1024 long polls for one
	http       *http.Client
	moved      []chan delivery // one per gateway
	failed     atomic.Pointer[error]
}

// pollLoop long-polls as gateway i until ctx is done. It sends each new latest event number to c.moved[i].
func (c *simulatedGateways) pollLoop(ctx context.Context, i int, since uint64) {
	for ctx.Err() == nil {
		head, err := c.pollOnce(ctx, i, since, 30)
		if err != nil {
			if ctx.Err() == nil {
				c.failed.CompareAndSwap(nil, &err)
			}
			return
		}
		if head > since {
			since = head
			select {
			case c.moved[i] <- delivery{head, time.Now()}:
			case <-ctx.Done():
			}
		}
	}
}

func (c *simulatedGateways) pollOnce(ctx context.Context, i int, since uint64, wait int) (uint64, error) {
	at := fmt.Sprintf("%s/gateway/v1/revocations?since=%d&wait=%ds&instance=simulated-%d", c.url, since, wait, i)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, at, nil)
	if err != nil {
		return 0, err
	}
	req.Header.Set("Authorization", "Bearer "+c.credential)
	resp, err := c.http.Do(req)
	if err != nil {
		return 0, err
	}
	defer func() { _ = resp.Body.Close() }() // only read
	body, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil {
		return 0, err
	}
	if resp.StatusCode != http.StatusOK {
		return 0, &proc.StatusError{Status: resp.StatusCode, Body: string(body)}
	}
	return headOf(body)
}

// headOf extracts the latest event number, "head":N, from a poll response. It avoids full JSON decoding,
// which would cost more than the server work being measured.
func headOf(body []byte) (uint64, error) {
	_, rest, found := bytes.Cut(body, []byte(`"head":`))
	end := 0
	for end < len(rest) && rest[end] >= '0' && rest[end] <= '9' {
		end++
	}
	if !found || end == 0 {
		return 0, errors.New("the delta names no head")
	}
	return strconv.ParseUint(string(rest[:end]), 10, 64)
}

// deliveryWorker is a benchmark worker that measures how fast revocations reach gateways. Each operation
// sends one revocation and waits until every gateway has received it.
type deliveryWorker struct {
	ctx      context.Context // stored here because Do has no context
	api      proc.API
	gateways *simulatedGateways
	all      *loadgen.Histogram // from the call until each gateway had it
	count    atomic.Uint64
}

// Close does nothing, because the run's context cancels the operation.
func (r *deliveryWorker) Close() {}

// Do commits a revocation that matches no real token, and measures how long each gateway takes to receive it.
func (r *deliveryWorker) Do(uint64) loadgen.Outcome {
	begun := time.Now()
	receipt, err := r.api.RevokeTarget(r.ctx, map[string]any{"root": fmt.Sprintf("nobody-%d", r.count.Add(1))}, 0)
	if err != nil {
		return loadgen.Outcome{Kind: loadgen.KindBroken}
	}
	for _, moved := range r.gateways.moved {
		for {
			var h delivery
			select {
			case h = <-moved:
			case <-r.ctx.Done():
				return loadgen.Outcome{Kind: loadgen.KindTimeout}
			case <-time.After(10 * time.Second):
				return loadgen.Outcome{Kind: loadgen.KindTimeout}
			}
			if h.head >= receipt.Seq {
				r.all.Record(h.at.Sub(begun))
				break
			}
		}
	}
	return loadgen.Outcome{}
}

// measureDeliveryByGateways returns how fast revocations reach the simulated gateways of one node, while their number grows.
func (s *testbed) measureDeliveryByGateways(ctx context.Context) (points []point, err error) {
	v, err := s.startNode(ctx, "gateways", "--limits-conns-per-ip=8192", "--limits-queue-time=1m")
	if err != nil {
		return nil, err
	}
	gateway, err := v.api.RegisterGateway(ctx, "simulated")
	if err != nil {
		return nil, err
	}

	sizes := []int{10, 30, 100, 300, 1000}
	if s.o.small { // a smoke test must pass on a busy machine
		sizes = sizes[:2]
	}
	for _, n := range sizes {
		fmt.Fprintf(os.Stderr, "gateways: %d\n", n)
		figures, err := s.o.repeatIfNothingDone(ctx, func(ctx context.Context) (loadgen.Metrics, error) {
			return s.measureDelivery(ctx, v, gateway.Credential, n)
		})
		if err != nil {
			return nil, fmt.Errorf("with %d gateways: %w", n, err)
		}
		points = append(points, point{n, figures})
	}
	return points, nil
}

// measureDelivery measures how fast revocations reach n simulated gateways.
func (s *testbed) measureDelivery(ctx context.Context, v *runningServer, credential string, n int) (loadgen.Metrics, error) {
	if listen.FitConnections(n) < n {
		return nil, errors.New("the limit of open files is too low (ulimit -n)")
	}

	ctx, stop := context.WithCancel(ctx)
	c := &simulatedGateways{url: v.ready.URL, credential: credential, http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: n}}}
	defer c.http.CloseIdleConnections()
	var polling sync.WaitGroup
	defer polling.Wait()
	defer stop()

	status, err := v.api.GetStatus(ctx)
	if err != nil {
		return nil, err
	}
	for i := range n {
		c.moved = append(c.moved, make(chan delivery, 8))
		polling.Go(func() { c.pollLoop(ctx, i, status.Head) })
	}

	r := &deliveryWorker{ctx: ctx, api: v.api, gateways: c, all: loadgen.NewHistogram()}
	if o := r.Do(0); o.Kind != "" { // ensures that every gateway is connected
		return nil, fmt.Errorf("the first revocation: %s", o.Kind)
	}
	r.all.Reset()

	rate, long := min(20, 5000/float64(n)), s.o.long
	if !s.o.small {
		long = max(long, time.Duration(10/rate*float64(time.Second))) // at least ten revocations
	}
	f, err := resultsOf(loadgen.Run(ctx, loadgen.Load{
		Ops: []string{"revoke"}, Workers: []loadgen.Worker{r}, Rate: rate, Warmup: s.o.warmup, Duration: long,
		GiveUp: 30 * time.Second, Server: &loadgen.Process{PID: v.proc.PID()},
	}))
	if failed := c.failed.Load(); failed != nil {
		return nil, fmt.Errorf("a simulated gateway: %w", *failed)
	}
	if err != nil {
		return nil, err
	}

	f["told_p50_us"] = float64(r.all.At(50)) / 1e3
	f["told_p99_us"] = float64(r.all.At(99)) / 1e3
	return f, nil
}
