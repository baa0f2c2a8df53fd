package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/internal/net/listen"
	"github.com/keyraft/keyraft/tools/proc"
)

// syncTimeout is how long a gateway may take to load all revocations.
const syncTimeout = 5 * time.Minute

// measureGateway runs an in-process gateway against a node with n revocations. It measures the initial sync
// time, the memory per revocation and the cost of validating a cached token.
func (s *testbed) measureGateway(ctx context.Context, v *runningServer, client proc.Client, n int) (_ loadgen.Metrics, err error) {
	token, err := oneToken(ctx, v, client)
	if err != nil {
		return nil, err
	}
	api := v.adminAPI()
	defer api.HTTP.CloseIdleConnections()
	credential, err := api.RegisterGateway(ctx, fmt.Sprintf("scale-%d", n))
	if err != nil {
		return nil, err
	}

	before, begun := liveHeap(), time.Now()
	g, err := core.New(core.Config{
		Nodes:      []string{v.ready.URL},
		Credential: func(context.Context) (string, error) { return credential.Credential, nil },
	})
	if err != nil {
		return nil, err
	}

	ctx, stop := context.WithTimeout(ctx, syncTimeout)
	done := make(chan error, 1)
	go func() { done <- g.Run(ctx) }()
	defer func() { stop(); err = errors.Join(err, <-done) }()
	if err := proc.RetryUntil(ctx, "the gateway to hold every revocation", func(context.Context) error {
		if st := g.Status(); st.State != core.Synced || st.Counts.Revocations < n {
			return fmt.Errorf("it has %d: %s", st.Counts.Revocations, st.Problem)
		}
		return nil
	}); err != nil {
		return nil, err
	}

	f := loadgen.Metrics{"gateway_sync_ms": float64(time.Since(begun)) / float64(time.Millisecond)}
	f["gateway_bytes"] = max(0, float64(liveHeap())-float64(before))
	f["gateway_bytes_each"] = f["gateway_bytes"] / float64(n)

	h, begun := loadgen.NewHistogram(), time.Now()
	for last := begun; last.Sub(begun) < s.o.long/4; {
		if _, err := g.Validate(ctx, core.Request{Token: token}); err != nil {
			return nil, err
		}
		now := time.Now()
		h.Record(now.Sub(last))
		last = now
	}
	f["gateway_validate_rate"] = float64(h.Count()) / time.Since(begun).Seconds()
	f["gateway_validate_p99_us"] = float64(h.At(99)) / float64(time.Microsecond)
	return f, nil
}

// liveHeap returns the heap bytes in use. It collects twice, so that objects with finalizers are freed too.
func liveHeap() uint64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// oneToken requests a client credentials token, using client_secret_post.
func oneToken(ctx context.Context, v *runningServer, c proc.Client) (string, error) {
	api := proc.API{Base: v.ready.URL, HTTP: proc.NewHTTP()}
	defer api.HTTP.CloseIdleConnections()
	var answer struct {
		Token string `json:"access_token"`
	}
	form := url.Values{"grant_type": {"client_credentials"}, "client_id": {c.ID}, "client_secret": {c.Secret}}
	err := api.Call(ctx, http.MethodPost, "/oauth2/token", form, &answer)
	return answer.Token, err
}

// delivery records the latest event number that a simulated gateway received, and when it arrived.
type delivery struct {
	head uint64
	at   time.Time
}

// instancesPerCredential stays below the 1024 long polls that a node allows for one credential.
const instancesPerCredential = 1000

// simulatedGateways long-poll like real gateways, but read only the latest event number from a response.
type simulatedGateways struct {
	url         string
	credentials []string // one for each instancesPerCredential gateways
	http        *http.Client
	moved       []chan delivery // one per gateway
	failed      atomic.Pointer[error]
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
	req.Header.Set("Authorization", "Bearer "+c.credentials[i/instancesPerCredential])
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

// sweepGateways starts a node and returns a benchmark function. That function measures how fast revocations
// reach the given number of simulated gateways.
func (s *testbed) sweepGateways(ctx context.Context) (func(context.Context, int) (loadgen.Metrics, error), error) {
	v, err := s.startNode(ctx, "gateways", "--limits-conns-per-ip=8192", "--limits-queue-time=1m")
	if err != nil {
		return nil, err
	}

	api := v.adminAPI()
	var credentials []string
	return func(ctx context.Context, n int) (loadgen.Metrics, error) {
		if listen.FitConnections(n) < n {
			return nil, errFewFiles
		}
		for len(credentials)*instancesPerCredential < n {
			g, err := api.RegisterGateway(ctx, "scale-"+strconv.Itoa(len(credentials)))
			if err != nil {
				return nil, err
			}
			credentials = append(credentials, g.Credential)
		}

		ctx, stop := context.WithCancel(ctx)
		c := &simulatedGateways{
			url: v.ready.URL, credentials: credentials, http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: n}},
		}
		defer c.http.CloseIdleConnections()
		var polling sync.WaitGroup
		defer polling.Wait()
		defer stop()

		status, err := api.GetStatus(ctx)
		if err != nil {
			return nil, err
		}
		for i := range n {
			c.moved = append(c.moved, make(chan delivery, 8))
			polling.Go(func() { c.pollLoop(ctx, i, status.Head) })
		}

		r := &deliveryWorker{ctx: ctx, api: api, gateways: c, all: loadgen.NewHistogram()}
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
		f["cpu_us_each"] = f["cpu_us"] / float64(n)
		return f, nil
	}, nil
}
