package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
)

// Data set sizes for a normal run and for -small.
const (
	manyClients, fewClients = 1_000_000, 50_000
	manyRows, fewRows       = 200_000, 20_000
)

// clientCount returns the number of clients in the large data set.
func (o options) clientCount() int {
	if o.small {
		return fewClients
	}
	return manyClients
}

// idleTime returns how long a node stays idle before its memory is measured.
func (o options) idleTime() time.Duration {
	if o.small {
		return time.Second
	}
	return 5 * time.Second
}

// startsPerRound returns how many node starts are timed in each round.
func (o options) startsPerRound() int {
	if o.small {
		return 1
	}
	return 3
}

// costMetric defines a benchmark metric for which smaller is better, such as time or memory. value extracts
// the measurement from one round of benchmarks, and bound extracts the baseline to compare it with. limit is
// a description of that baseline. floor is the lowest acceptable ratio of baseline to measurement, or 0 for
// none. needs names the benchmarks that must run.
func costMetric(name, unit, limit string, floor float64, value, bound func(round) float64, needs ...string) metricSpec {
	return metricSpec{name: name, unit: unit, limit: limit, floor: floor, needs: needs, value: value, bound: bound, less: true}
}

// memoryMetrics returns the metrics for gateway validation, node memory, snapshots and startup.
func memoryMetrics(o options) []metricSpec {
	// Scale the memory limit for a million clients to the actual number.
	limitMiB := 400 * float64(o.clientCount()) / manyClients
	ns := func(row string) func(round) float64 { return scaleMetric(1000, cpuMetric(row)) }
	return []metricSpec{
		// At most 1.25 x and 7 x the reference, with a million revocations.
		costMetric("gateway_validate_uncached", "µs CPU", "raw verification", 1/1.25,
			cpuMetric("validate_uncached"), cpuMetric("raw_verify"), "raw_verify", "validate_uncached"),
		costMetric("gateway_validate_cached", "ns CPU", "hash of the token", 1.0/7,
			ns("validate_cached"), ns("token_hash"), "token_hash", "validate_cached"),
		// For one of 100,000 APIs, including the checks of its subscription and an operation's scope.
		costMetric("gateway_validate_100_key_managers", "ns CPU", "with one", 0.8,
			ns("validate_100_key_managers"), ns("validate_key_manager"), "validate_key_manager", "validate_100_key_managers"),
		costMetric("revocation_bytes_each", "B", "64 B", 1, rowMetric("revocation_bytes", "each_bytes"), constantMetric(64), "revocation_bytes"),
		costMetric("snapshot_apply_p99", "µs", "without a snapshot", 1.0/3,
			rowMetric("apply_beside_snapshot", "p99_us"), rowMetric("apply_alone", "p99_us"), "apply_alone", "apply_beside_snapshot"),
		costMetric("rss_idle", "MiB", "80 MiB", 1, rowMetric("node_idle", "rss_mib"), constantMetric(80), "node_idle"),
		costMetric("rss_1m_clients", "MiB more", formatShort(limitMiB)+" MiB", 1,
			func(r round) float64 { return r["node_crowded"]["rss_mib"] - r["node_idle"]["rss_mib"] },
			constantMetric(limitMiB), "node_idle", "node_crowded"),
		costMetric("rss_es256_load", "MiB", "2.5 x idle", 1,
			rowMetric("node_loaded", "peak_mib"), scaleMetric(2.5, rowMetric("node_loaded", "idle_mib")), "node_loaded"),
		costMetric("start_ready", "ms", "1 s", 1, rowMetric("node_idle", "ready_ms"), constantMetric(1000), "node_idle"),
		costMetric("start_ready_1m_rows", "ms", "1.5 s", 1, rowMetric("node_crowded", "ready_ms"), constantMetric(1500), "node_crowded"),
	}
}

func (s *testbed) memorySetups() []rowSetup {
	rows := []string{"-rows", strconv.Itoa(manyRows)}
	if s.o.small {
		rows[1] = strconv.Itoa(fewRows)
	}

	// Measure Apply with a second core for the snapshot, if there is one.
	apply := func(name string) func(context.Context) (runner, error) {
		return func(context.Context) (runner, error) {
			return func(ctx context.Context) (loadgen.Metrics, error) {
				return s.goBenchmark(ctx, []int{s.serverCore, s.ownCore}, s.o.long, "fsm", name, rows...)
			}, nil
		}
	}

	return []rowSetup{
		{"raw_verify", s.prepareGatewayBenchmark("BenchmarkRawVerify")},
		{"validate_uncached", s.prepareGatewayBenchmark("BenchmarkValidateUncached")},
		{"token_hash", s.prepareGatewayBenchmark("BenchmarkTokenHash")},
		{"validate_cached", s.prepareGatewayBenchmark("BenchmarkValidateCachedHot")},
		{"validate_key_manager", s.prepareGatewayBenchmark("BenchmarkValidateOneKeyManager")},
		{"validate_100_key_managers", s.prepareGatewayBenchmark("BenchmarkValidateHundredKeyManagers")},
		{"revocation_bytes", s.prepareGatewayBenchmark("BenchmarkRevocationBytes")},
		{"apply_alone", apply("BenchmarkApplyAlone")},
		{"apply_beside_snapshot", apply("BenchmarkApplyBesideSnapshot")},
		{"node_idle", s.prepareEmptyStart},
		{"node_loaded", s.prepareLoadedMemory},
		{"node_crowded", s.prepareFullStart},
	}
}

// startInFolder starts a node on the data folder dir and waits until it is ready.
func (s *testbed) startInFolder(ctx context.Context, name, dir string) (*runningServer, error) {
	return s.start(ctx, name, s.o.bin, "server", "--dev", "--api-addr", "127.0.0.1:0", "--data-dir", dir, "--log-level", "warn")
}

// measureStarts starts a node several times and measures the startup time and, in the last start, idle
// memory. The callback prepares the data folder for each start.
func (s *testbed) measureStarts(ctx context.Context, name, dir string, before func() error) (loadgen.Metrics, error) {
	var took, used []time.Duration
	for {
		if err := before(); err != nil {
			return nil, err
		}
		v, err := s.startInFolder(ctx, name, dir)
		if err != nil {
			return nil, err
		}
		cpu, err := (&loadgen.Process{PID: v.proc.PID()}).CPUTime()
		if err != nil {
			return nil, err
		}
		took, used = append(took, v.startup), append(used, cpu)
		if len(took) < s.o.startsPerRound() {
			v.proc.Terminate(stopTimeout)
			continue
		}
		idle, err := s.idleMemory(ctx, v)
		v.proc.Terminate(stopTimeout)
		return loadgen.Metrics{
			"ready_ms": medianMillis(took), "ready_cpu_ms": medianMillis(used), "rss_mib": idle["rss_mib"], "peak_mib": idle["peak_mib"],
		}, err
	}
}

// medianMillis sorts d and returns its median in milliseconds.
func medianMillis(d []time.Duration) float64 {
	slices.Sort(d)
	return float64(d[len(d)/2].Microseconds()) / 1000
}

// idleMemory lets a node idle and then returns its resident memory as "rss_mib" and "peak_mib".
func (s *testbed) idleMemory(ctx context.Context, v *runningServer) (loadgen.Metrics, error) {
	select {
	case <-time.After(s.o.idleTime()):
	case <-v.proc.Done():
		return nil, fmt.Errorf("the node ended: %s", v.proc.LogTail(5))
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	rss, peak, err := (&loadgen.Process{PID: v.proc.PID()}).ReadMemory()
	return loadgen.Metrics{"rss_mib": float64(rss) / (1 << 20), "peak_mib": float64(peak) / (1 << 20)}, err
}

// prepareEmptyStart prepares the benchmark that starts a node on an empty data folder.
func (s *testbed) prepareEmptyStart(context.Context) (runner, error) {
	dir := filepath.Join(s.dir, "idle")
	return func(ctx context.Context) (loadgen.Metrics, error) {
		return s.measureStarts(ctx, "idle", dir, func() error { return os.RemoveAll(dir) })
	}, nil
}

// prepareFullStart prepares the benchmark that starts a node on a data folder with many clients.
func (s *testbed) prepareFullStart(ctx context.Context) (runner, error) {
	dir := filepath.Join(s.dir, "crowded")
	v, err := s.startInFolder(ctx, "crowded", dir)
	if err != nil {
		return nil, err
	}
	if err := v.addClients(ctx, s.dir, s.o.clientCount()); err != nil {
		return nil, fmt.Errorf("register %d clients: %w", s.o.clientCount(), err)
	}
	if code := v.proc.Terminate(stopTimeout); code != 0 {
		return nil, fmt.Errorf("the node with %d clients ended with %d: %s", s.o.clientCount(), code, v.proc.LogTail(5))
	}
	return func(ctx context.Context) (loadgen.Metrics, error) {
		return s.measureStarts(ctx, "crowded", dir, func() error { return nil })
	}, nil
}

// prepareLoadedMemory prepares the benchmark for a node's idle memory and its peak under full token load.
// Each run starts a new node to reset the peak.
func (s *testbed) prepareLoadedMemory(context.Context) (runner, error) {
	dir := filepath.Join(s.dir, "loaded")
	return func(ctx context.Context) (loadgen.Metrics, error) {
		if err := os.RemoveAll(dir); err != nil {
			return nil, err
		}
		v, err := s.startInFolder(ctx, "loaded", dir)
		if err != nil {
			return nil, err
		}
		defer v.proc.Terminate(stopTimeout)
		idle, err := s.idleMemory(ctx, v)
		if err != nil {
			return nil, err
		}
		f, err := s.measureLoad(ctx, load{server: v, client: v.client, mix: loadgen.Mix{Issue: 1}})
		if err != nil {
			return nil, err
		}
		f["idle_mib"] = idle["rss_mib"]
		f["rss_mib"] = f["rss_bytes"] / (1 << 20)
		f["peak_mib"] = f["peak_bytes"] / (1 << 20)
		return f, nil
	}, nil
}
