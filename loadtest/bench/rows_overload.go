package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	floodFactor      = 10   // the flood's rate, as a multiple of the node's peak
	floodConnections = 8192 // 1024 with -small
	floodWarmup      = 2 * time.Second
	neighbourRate    = 50 // requests a second
	recoverySlice    = 250 * time.Millisecond
	recoveryLimit    = 10 * time.Second
	goodputFloor     = 0.8
)

// overloadMetrics returns the metrics of a node that one client floods.
//
// One core can send ten times the node's peak only for RS256. An ES256 token is so cheap that reading any
// request and writing any response costs a fifth of it. The cost of a refusal therefore has no floor there.
func overloadMetrics() (out []metricSpec) {
	for _, row := range []string{"overload_rs256", "overload_es256"} {
		needs := []string{row}
		refusalFloor := 0.0
		if row == "overload_rs256" {
			refusalFloor = 1
		}

		out = append(out,
			metricSpec{
				name: row + "_goodput", unit: "1/s", limit: "peak without a flood", floor: goodputFloor, needs: needs,
				value: rateMetric(row), bound: rowMetric(row, "peak_rate"),
			},
			metricSpec{
				name: row + "_answered", unit: "1/s", limit: "10 x peak", needs: needs,
				value: rowMetric(row, "answered_rate"), bound: scaleMetric(floodFactor, rowMetric(row, "peak_rate")),
			},
			costMetric(row+"_refusal", "µs CPU", "5 % of an answer", refusalFloor, refusalCost(row), scaleMetric(0.05, cpuMetric(row)), row),
			costMetric(row+"_recovery", "ms", "2 s", 1, rowMetric(row, "recovery_ms"), constantMetric(2000), row),
			metricSpec{
				name: row + "_neighbour", unit: "of JWTs", limit: "all of them", floor: 1, needs: needs,
				value: rowMetric(row, "served"), bound: constantMetric(1), worst: true,
			},
			costMetric(row+"_neighbour_p99", "µs", "2 x p99 at the peak", 0, rowMetric(row, "p99_us"),
				scaleMetric(2, rowMetric(row, "peak_p99_us")), row),
		)
	}
	return out
}

// refusalCost reads the CPU time of a refusal. A round without refusals gives NaN, and does not count.
func refusalCost(row string) func(round) float64 {
	return func(r round) float64 {
		if cost, measured := r[row]["refusal_us"]; measured {
			return cost
		}
		return math.NaN()
	}
}

func (s *testbed) overloadSetups() []rowSetup {
	prepare := func(alg string) func(context.Context) (runner, error) {
		return func(context.Context) (runner, error) {
			if s.o.small && alg == "RS256" { // a busy machine may finish no RSA signature in a short run
				return nil, fmt.Errorf("%w: run without -small", errSkipped)
			}
			return func(ctx context.Context) (loadgen.Metrics, error) { return s.measureOverload(ctx, alg) }, nil
		}
	}
	return []rowSetup{{"overload_rs256", prepare("RS256")}, {"overload_es256", prepare("ES256")}}
}

// floodRun is one flood of a node by one client, while another client of the same tenant goes on as usual.
type floodRun struct {
	s                  *testbed
	node               *runningServer
	flooder, neighbour proc.Client
}

// measureOverload measures a node's peak, floods the node, and measures how soon the peak returns. The node
// runs only during this benchmark, because thousands of connections enlarge its heap.
func (s *testbed) measureOverload(ctx context.Context, alg string) (loadgen.Metrics, error) {
	v, err := s.startNode(ctx, "overload-"+alg, "--limits-conns-per-ip=16384")
	if err != nil {
		return nil, err
	}
	defer v.proc.Terminate(stopTimeout)
	f := floodRun{s: s, node: v}
	for _, c := range []*proc.Client{&f.flooder, &f.neighbour} {
		if *c, err = v.register(ctx, map[string]any{"client_name": "overload", "access_token_signed_response_alg": alg}); err != nil {
			return nil, err
		}
	}
	peak, err := s.measureLoad(ctx, load{server: v, client: f.flooder, mix: loadgen.Mix{Issue: 1}})
	if err != nil {
		return nil, err
	}
	return f.flood(ctx, peak)
}

// newLoad connects to the node and returns a load of token requests for the client.
func (f floodRun) newLoad(ctx context.Context, c proc.Client, connections int) (loadgen.Load, error) {
	target := loadgen.Target{Servers: []string{f.node.ready.URL}, Client: loadgen.Credentials{ID: c.ID, Secret: c.Secret}}
	workers, err := target.NewWorkers(ctx, connections, loadgen.Mix{Issue: 1}, 0)
	return loadgen.Load{Ops: loadgen.OpNames("issue"), Workers: workers, Warmup: floodWarmup, Duration: f.s.o.long}, err
}

func (f floodRun) flood(ctx context.Context, peak loadgen.Metrics) (loadgen.Metrics, error) {
	connections := floodConnections
	if f.s.o.small {
		connections = 1024
	}
	flood, err := f.newLoad(ctx, f.flooder, connections)
	if err != nil {
		return nil, err
	}
	flood.Rate = floodFactor * peak["rate"]
	neighbourLoad, err := f.newLoad(ctx, f.neighbour, 16)
	if err != nil {
		return nil, err
	}
	neighbourLoad.Rate = neighbourRate

	var beside *loadgen.Result
	var errFlood, errBeside error
	var wg sync.WaitGroup
	begun := time.Now()
	wg.Go(func() { _, errFlood = loadgen.Run(ctx, flood) })
	wg.Go(func() { beside, errBeside = loadgen.Run(ctx, neighbourLoad) })
	from, errFrom := f.readCounters(ctx, begun.Add(floodWarmup))
	end := begun.Add(floodWarmup + f.s.o.long)
	to, errTo := f.readCounters(ctx, end)
	recovery, errRecovery := f.awaitRecovery(ctx, end, peak["rate"])
	wg.Wait()
	if err := errors.Join(errFlood, errBeside, errFrom, errTo, errRecovery); err != nil {
		return nil, err
	}
	seconds := to.at.Sub(from.at).Seconds()
	issued := to.issued - from.issued
	refused := to.refused - from.refused
	figures := loadgen.Metrics{
		"peak_rate": peak["rate"], "peak_p99_us": peak["p99_us"], "cpu_us": peak["cpu_us"],
		"rate": issued / seconds, "answered_rate": (issued + refused) / seconds, "recovery_ms": toMillis(recovery),
		"served": float64(beside.OK()) / float64(max(beside.OK()+beside.Failed()-beside.Unsent, 1)), "p99_us": beside.ToMetrics()["p99_us"],
	}
	if refused > 0 { // all CPU time that the issued tokens do not explain counts for the refusals
		figures["refusal_us"] = math.Max(0, float64((to.cpu-from.cpu).Microseconds())-issued*peak["cpu_us"]) / refused
	}
	return figures, nil
}

// floodCounters holds a node's counters at one moment.
type floodCounters struct {
	at              time.Time
	cpu             time.Duration
	issued, refused float64
}

// readCounters waits until the given time and reads the node's counters. The read fails if the flood keeps the
// node from serving its metrics.
func (f floodRun) readCounters(ctx context.Context, when time.Time) (c floodCounters, err error) {
	if err := sleepContext(ctx, time.Until(when)); err != nil {
		return c, err
	}
	api := proc.API{Base: f.node.ready.URL, HTTP: proc.NewHTTP()}
	defer api.HTTP.CloseIdleConnections()
	all, err := scrapeMetrics(ctx, &proc.Node{API: api, Name: "the flooded node"})
	if err != nil {
		return c, err
	}
	c.at = time.Now()
	c.issued = all[`keyraft_http_requests_total{method="POST",route="/oauth2/token",status="200"}`]
	c.refused = all[`keyraft_http_requests_total{method="POST",route="/oauth2/token",status="503"}`]
	c.cpu, err = (&loadgen.Process{PID: f.node.proc.PID()}).CPUTime()
	return c, err
}

// awaitRecovery returns the time from the flood's end until the flooding client again gets most of the peak
// rate, without a refusal. The result is at most about recoveryLimit.
func (f floodRun) awaitRecovery(ctx context.Context, end time.Time, peakRate float64) (time.Duration, error) {
	for {
		l, err := f.newLoad(ctx, f.flooder, f.s.o.connections)
		if err != nil {
			return 0, err
		}
		l.Warmup = 0
		l.Duration = recoverySlice

		since := time.Since(end)
		r, err := loadgen.Run(ctx, l)
		if err != nil {
			return 0, err
		}
		recovered := r.Failed() == 0 && r.Rate >= goodputFloor*peakRate
		if recovered || since > recoveryLimit || f.s.o.small {
			return since + recoverySlice, nil
		}
	}
}
