package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/internal/net/listen"
	"github.com/keyraft/keyraft/tools/proc"
)

// curves is the content of scale.json: how the results change as data and load grow.
type curves struct {
	Machine string  `json:"machine"`
	Commit  string  `json:"commit"`
	Small   bool    `json:"small,omitempty"`   // a smoke test
	Partial string  `json:"partial,omitempty"` // why it ended early
	Curves  []curve `json:"curves"`
}

// curve holds benchmark results for growing sizes, such as more and more clients. If the largest sizes were
// not measured, Skipped says why.
type curve struct {
	Name    string  `json:"name"`
	Points  []point `json:"points"`
	Skipped string  `json:"skipped,omitempty"`
}

// point holds the results of a scaling benchmark at one size N, such as a number of clients.
type point struct {
	N       int             `json:"n"`
	Figures loadgen.Metrics `json:"figures"`
}

// sweep defines a benchmark that runs at increasing sizes, such as numbers of clients. Its begin function
// does the setup and returns the function that measures one size.
type sweep struct {
	name  string
	sizes []int
	share float64 // of the time budget, relative to the other selected sweeps
	begin func(ctx context.Context) (at func(ctx context.Context, n int) (loadgen.Metrics, error), err error)
}

// maxSmallSize is the largest data size (such as a number of tenants) at which the scaling benchmarks run
// when the -small flag selects a short run.
const maxSmallSize = 1000

// budget is the approximate total time allowed for all scaling benchmarks.
const budget = 13 * time.Minute

func powersOfTen(from, to float64) (out []int) {
	for e := from; e <= to; e++ {
		out = append(out, int(math.Pow(10, e)))
	}
	return out
}

func (s *testbed) allSweeps() []sweep {
	return []sweep{
		{"connections", []int{1, 4, 16, 64, 256, 1024, 4096, 16_000}, 0.05, s.sweepConnections},
		{"simulated_connections", powersOfTen(3, 5), 0.05, s.sweepSimulatedConnections},
		{"gateways", []int{1, 10, 100, 300, 1000, 5000}, 0.07, s.sweepGateways},
		{"clients", powersOfTen(3, 6), 0.13, s.sweepClients},
		{"tenants", powersOfTen(1, 4), 0.16, s.sweepTenants},
		{"opaque_tokens", powersOfTen(3, 6), 0.21, s.sweepTokens},
		{"revocations", powersOfTen(3, 7), 0.38, s.sweepRevocations},
	}
}

// measureScale runs the scaling benchmarks that the -only flag selects and saves the results. After an error
// it saves the results so far.
func measureScale(ctx context.Context, o options) (err error) {
	s, err := newTestbed(o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop()) }()

	d := curves{Machine: loadgen.Machine(), Commit: buildCommit(), Small: o.small, Curves: []curve{}}
	saved := time.Duration(0) // unused time carries over to the next curve
	sweeps := slices.DeleteFunc(s.allSweeps(), func(w sweep) bool { return !o.only.MatchString(w.name) })
	shares := 0.0
	for _, w := range sweeps {
		shares += w.share
	}

	for _, w := range sweeps {
		allowed, begun := saved+time.Duration(w.share/shares*float64(budget)), time.Now()
		c, runErr := w.run(ctx, &s.o, allowed)
		saved = max(0, allowed-time.Since(begun))
		if len(c.Points) > 0 {
			d.Curves = append(d.Curves, c)
		}
		if runErr != nil {
			d.Partial = w.name + ": " + runErr.Error()
			if ctx.Err() != nil {
				d.Partial = "interrupted in " + w.name
			}
			return errors.Join(fmt.Errorf("%s: %w", w.name, runErr), save(o.scale, d))
		}
	}

	if len(d.Curves) == 0 {
		return fmt.Errorf("-only %q names no curve", o.only)
	}
	fmt.Println("wrote", o.scale)
	return save(o.scale, d)
}

// run runs the scaling benchmark for each of its data set sizes in order. It stops early if the next size
// would take far longer than the rest of the allowed time, or is too large for a -small run.
func (w sweep) run(ctx context.Context, o *options, allowed time.Duration) (curve, error) {
	c := curve{Name: w.name}
	at, err := w.begin(ctx)
	if err != nil {
		return c, err
	}

	begun := time.Now()
	var last time.Duration
	for i, n := range w.sizes {
		if o.small && n > maxSmallSize {
			c.Skipped = "a short run (smoke test)"
			break
		}
		// Assume that the time grows at most linearly with the size.
		if i > 0 {
			next := last * time.Duration(n) / time.Duration(w.sizes[i-1])
			if left := allowed - time.Since(begun); next > 2*left {
				c.Skipped = fmt.Sprintf("%s would have taken about %s, and %s was left", formatGrouped(float64(n)),
					next.Round(time.Second), max(0, left).Round(time.Second))
				break
			}
		}

		fmt.Fprintf(os.Stderr, "%s: %d\n", w.name, n)
		started := time.Now()
		// Give up after twice the remaining time.
		limit := max(30*time.Second, 2*(allowed-time.Since(begun)))
		sizeCtx, cancel := context.WithTimeout(ctx, limit)
		f, err := o.repeatIfNothingDone(sizeCtx, func(ctx context.Context) (loadgen.Metrics, error) { return at(ctx, n) })
		late := sizeCtx.Err() != nil && ctx.Err() == nil
		cancel()

		if errors.Is(err, errFewFiles) {
			c.Skipped = fmt.Sprintf("for %s, %s", formatGrouped(float64(n)), err)
			break
		}
		if o.small && i > 0 && errors.Is(err, errNothingDone) { // a smoke test must pass on a busy machine
			c.Skipped = fmt.Sprintf("at %s, no operation ended within the short run", formatGrouped(float64(n)))
			break
		}
		if err != nil && late {
			c.Skipped = fmt.Sprintf("%s took more than %s", formatGrouped(float64(n)), limit.Round(time.Second))
			break
		}
		if err != nil {
			return c, fmt.Errorf("at %d: %w", n, err)
		}

		// Subtract the fixed duration of the load, which does not grow with the size.
		last = max(0, time.Since(started)-2*(o.warmup+o.long))
		c.Points = append(c.Points, point{n, f})
		fmt.Fprintf(os.Stderr, "  %s in %s\n", formatResults(f), time.Since(started).Round(100*time.Millisecond))
	}

	if c.Skipped != "" {
		fmt.Fprintf(os.Stderr, "%s: stopped: %s\n", w.name, c.Skipped)
	}
	return c, nil
}

// formatResults formats f on one line, sorted by name.
func formatResults(f loadgen.Metrics) string {
	var out []string
	for _, name := range slices.Sorted(maps.Keys(f)) {
		out = append(out, name+" "+formatShort(f[name]))
	}
	return strings.Join(out, ", ")
}

// save writes v to path as indented JSON, creating the folder if needed.
func save(path string, v any) error {
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, append(text, '\n'), 0o644)
}

// sweepConnections starts a node and returns a benchmark function for it. The function measures JWT issuance
// over the given number of concurrent connections.
func (s *testbed) sweepConnections(ctx context.Context) (func(context.Context, int) (loadgen.Metrics, error), error) {
	v, err := s.startNode(ctx, "connections", "--limits-conns-per-ip=16384", "--limits-queue-time=1m")
	if err != nil {
		return nil, err
	}
	client, err := v.register(ctx, map[string]any{"access_token_signed_response_alg": "ES256"})
	return func(ctx context.Context, n int) (loadgen.Metrics, error) {
		if listen.FitConnections(n) < n {
			return nil, errFewFiles
		}
		// Each connection should get an answer during the warm-up, and several during the measurement.
		const slowRequest = 100 * time.Microsecond
		longer := *s
		longer.o.warmup = max(s.o.warmup, time.Duration(n)*2*slowRequest)
		longer.o.long = max(s.o.long, time.Duration(n)*3*slowRequest)
		return longer.measureLoad(ctx, load{server: v, client: client, mix: loadgen.Mix{Issue: 1}, connections: n})
	}, err
}

var errFewFiles = errors.New("the limit of open files is too low (ulimit -n)")

// sweepSimulatedConnections returns a function that measures a whole node whose connections are in memory. They
// need no files and no ports, so their number is not limited by this machine.
func (s *testbed) sweepSimulatedConnections(context.Context) (func(context.Context, int) (loadgen.Metrics, error), error) {
	return func(ctx context.Context, n int) (loadgen.Metrics, error) {
		return s.goBenchmark(ctx, []int{s.serverCore}, s.o.long, "server", "BenchmarkOpenConnections", "-connections", strconv.Itoa(n))
	}, nil
}

// activeClients limits how many OAuth clients request tokens in the benchmark that scales the number of
// registered clients. The other clients stay idle.
const activeClients = 10_000

// sweepClients starts a node and returns a function that benchmarks it with n registered clients. Each call
// adds clients until there are n, and then measures client credentials requests for JWT access tokens.
func (s *testbed) sweepClients(ctx context.Context) (func(context.Context, int) (loadgen.Metrics, error), error) {
	v, err := s.startNode(ctx, "clients")
	if err != nil {
		return nil, err
	}
	template, err := v.register(ctx, map[string]any{
		"access_token_signed_response_alg": "ES256", "token_endpoint_auth_method": "client_secret_post",
	})
	if err != nil {
		return nil, err
	}

	count := 0
	var asking []filledClient
	return func(ctx context.Context, n int) (loadgen.Metrics, error) {
		ring, err := v.readKeyring()
		if err != nil {
			return nil, err
		}
		err = s.fillState(ctx, v, func(view *state.View) (iter.Seq[command.Command], error) {
			commands, kept, err := clientsLike(view, ring, template.ID, count, n-count, min(n-count, activeClients))
			asking = append(asking, kept...)
			return commands, err
		})
		if err != nil {
			return nil, err
		}
		count = n

		return s.measureCallers(ctx, v, tokenPath, asking[max(0, len(asking)-activeClients):])
	}, nil
}

// resultsOf returns the results of a load run, or an error if any operation failed.
func resultsOf(r *loadgen.Result, err error) (loadgen.Metrics, error) {
	if r, err = requireSuccess(r, err); err != nil {
		return nil, err
	}
	return r.ToMetrics(), nil
}

// measureCallers measures token requests by clients that take turns.
func (s *testbed) measureCallers(ctx context.Context, v *runningServer, path string, callers []filledClient) (loadgen.Metrics, error) {
	var requests []loadgen.Request
	for _, c := range callers {
		form := url.Values{"grant_type": {"client_credentials"}, "client_id": {c.id}, "client_secret": {c.secret}}
		requests = append(requests, loadgen.Request{Path: path, Body: []byte(form.Encode()), Check: loadgen.HasToken})
	}
	script := loadgen.Script{Server: v.ready.URL, Request: func(n uint64) loadgen.Request { return requests[n%uint64(len(requests))] }}
	workers, err := script.NewWorkers(ctx, s.o.connections)
	if err != nil {
		return nil, err
	}
	return s.runWorkers(ctx, v, workers)
}

// runWorkers uses workers to send token requests to the node v, and returns the measured results.
func (s *testbed) runWorkers(ctx context.Context, v *runningServer, workers []loadgen.Worker) (loadgen.Metrics, error) {
	return resultsOf(loadgen.Run(ctx, loadgen.Load{
		Ops: loadgen.OpNames("issue"), Workers: workers, Warmup: s.o.warmup, Duration: s.o.long, Server: &loadgen.Process{PID: v.proc.PID()},
	}))
}

// sweepTokens starts a node and returns a function that measures one size n of the scaling benchmark. The
// function issues opaque tokens until the node has n, then measures introspection of the newly issued ones.
func (s *testbed) sweepTokens(ctx context.Context) (func(context.Context, int) (loadgen.Metrics, error), error) {
	v, err := s.startNode(ctx, "tokens")
	if err != nil {
		return nil, err
	}
	client, err := v.register(ctx, map[string]any{"access_token_format": "opaque", "access_token_lifetime": 86400})
	if err != nil {
		return nil, err
	}

	count := 0 // tokens from smaller sizes stay valid but are not introspected
	return func(ctx context.Context, n int) (loadgen.Metrics, error) {
		target := loadgen.Target{Servers: []string{v.ready.URL}, Client: loadgen.Credentials{ID: client.ID, Secret: client.Secret}}
		begun := time.Now()
		workers, err := target.NewWorkers(ctx, writeConnections, loadgen.Mix{Introspect: 1}, n-count)
		if err != nil {
			return nil, err
		}
		took := time.Since(begun)

		f, err := s.runWorkers(ctx, v, workers)
		if err != nil {
			return f, err
		}
		f["issued_per_second"] = float64(n-count) / took.Seconds()
		count = n
		return f, nil
	}, nil
}

// sweepRevocations starts a node and returns a benchmark function. That function fills the node up to the
// given number of unexpired revocations, and then measures the node and a gateway.
func (s *testbed) sweepRevocations(ctx context.Context) (func(context.Context, int) (loadgen.Metrics, error), error) {
	v, err := s.startNode(ctx, "revocations")
	if err != nil {
		return nil, err
	}
	opaque, err := v.register(ctx, map[string]any{"access_token_format": "opaque", "access_token_lifetime": 3600})
	if err != nil {
		return nil, err
	}
	jwt, err := v.register(ctx, map[string]any{
		"access_token_signed_response_alg": "ES256", "access_token_lifetime": 3600, "token_endpoint_auth_method": "client_secret_post",
	})
	if err != nil {
		return nil, err
	}

	count := 0
	return func(ctx context.Context, n int) (loadgen.Metrics, error) {
		err := s.fillState(ctx, v, func(*state.View) (iter.Seq[command.Command], error) {
			return randomRevocations(n-count, time.Now()), nil
		})
		if err != nil {
			return nil, err
		}
		count = n

		f, err := s.measureLoad(ctx, load{server: v, client: opaque, mix: loadgen.Mix{Introspect: 1}, tokens: 1000})
		if err != nil {
			return nil, err
		}
		gateway, err := s.measureGateway(ctx, v, jwt, n)
		maps.Copy(f, gateway)
		return f, err
	}, nil
}

// adminAPI returns an API client for the node that uses its admin token.
func (v *runningServer) adminAPI() proc.API {
	return proc.API{Base: v.ready.URL, Token: v.ready.AdminToken, HTTP: proc.NewHTTP()}
}
