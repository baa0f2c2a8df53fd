package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
)

// The number of clients in a normal run and with -small.
const manyClients, fewClients = 1_000_000, 50_000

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

// startSetups returns the benchmarks of a node's start and of its memory afterwards.
func (s *testbed) startSetups() []rowSetup {
	return []rowSetup{{"node_idle", s.prepareEmptyStart}, {"node_crowded", s.prepareFullStart}}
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
