package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tools/proc"
)

// es256Row measures one ES256 token for a client with a secret.
const es256Row = "jwt_client_credentials_es256"

// trafficSetups returns the benchmarks of the requests that production sends besides those of one client with
// a secret. They use only the public API, so they also run with the base build.
func (s *testbed) trafficSetups() []rowSetup {
	return slices.Concat(s.tokenSetups(), s.proxySetups(), s.holdingSetups(), s.listSetups(), s.actSetups())
}

func rowNames(setups []rowSetup) (names []string) {
	for _, setup := range setups {
		names = append(names, setup.row)
	}
	return names
}

// sized returns the size of a data set, which is a hundredth of full in a smoke test.
func (o options) sized(full uint64) uint64 {
	if o.small {
		return full / 100
	}
	return full
}

// traffic sends a script to one server. The numbers of its requests go on from one measurement to the next, so
// that even short turns pass through all clients or tokens, instead of the first few that any cache would hold.
type traffic struct {
	loadgen.Script
	o           options
	pid         int // of the server
	connections int
	sent        atomic.Uint64
}

func (s *testbed) newTraffic(v *runningServer, request func(n uint64) loadgen.Request) *traffic {
	return &traffic{Script: loadgen.Script{Server: v.ready.URL, Request: request}, o: s.o, pid: v.proc.PID(), connections: s.o.connections}
}

// send sends the next count requests without measuring them.
func (t *traffic) send(ctx context.Context, count uint64) error {
	workers, err := t.NewWorkers(ctx, t.connections)
	if err != nil {
		return err
	}
	defer closeWorkers(workers)
	return t.sendBy(ctx, workers, count)
}

// sendBy is send on connections that are open already.
func (t *traffic) sendBy(ctx context.Context, workers []loadgen.Worker, count uint64) error {
	var begun atomic.Uint64
	return t.sendWhile(ctx, workers, func() bool { return begun.Add(1) <= count })
}

// sendWhile keeps the workers busy while more returns true, and waits for the last answer. It stops at the first
// failure.
func (t *traffic) sendWhile(ctx context.Context, workers []loadgen.Worker, more func() bool) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var wg sync.WaitGroup
	for _, w := range workers {
		wg.Go(func() {
			for ctx.Err() == nil && more() {
				n := t.sent.Add(1) - 1
				if kind := w.Do(n).Kind; kind != "" {
					fail(fmt.Errorf("request %d to %s: %s", n, t.Request(n), kind))
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

// measure returns the server's CPU time per request. No request is in flight at either end of the measurement,
// so the result is right even if one request takes longer than a turn.
func (t *traffic) measure(ctx context.Context) (loadgen.Metrics, error) {
	workers, err := t.NewWorkers(ctx, t.connections)
	if err != nil {
		return nil, err
	}
	defer closeWorkers(workers)
	sendFor := func(d time.Duration) error {
		first, end := t.sent.Load(), time.Now().Add(d)
		return t.sendWhile(ctx, workers, func() bool { return t.sent.Load() == first || time.Now().Before(end) })
	}
	if err := sendFor(t.o.warmup); err != nil {
		return nil, err
	}
	first := t.sent.Load()
	cpu, elapsed, err := measureCPU(func() error { return sendFor(t.o.long) }, t.pid)
	count := float64(t.sent.Load() - first)
	return loadgen.Metrics{"cpu_us": float64(cpu.Microseconds()) / count, "rate": count / elapsed.Seconds()}, err
}

// measureCPU returns the CPU time that the processes use while work runs, and how long it ran.
func measureCPU(work func() error, pids ...int) (cpu, elapsed time.Duration, err error) {
	read := func() (sum time.Duration) {
		for _, pid := range pids {
			used, readErr := (&loadgen.Process{PID: pid}).CPUTime()
			sum += used
			err = cmp.Or(err, readErr)
		}
		return sum
	}

	before, begun := read(), time.Now()
	workErr := work()
	cpu = read() - before
	if workErr != nil {
		err = workErr
	}
	return cpu, time.Since(begun), err
}

// awaitIdle waits until the servers have done next to nothing for the time quiet. After a set-up, they may still
// generate keys, compact or index, which would count as the cost of the first requests.
func awaitIdle(ctx context.Context, quiet time.Duration, servers ...*runningServer) error {
	ctx, cancel := context.WithTimeout(ctx, 4*readyTimeout)
	defer cancel()
	var pids []int
	for _, v := range servers {
		pids = append(pids, v.proc.PID())
	}
	for {
		cpu, elapsed, err := measureCPU(func() error { return sleepContext(ctx, quiet) }, pids...)
		if err != nil {
			return fmt.Errorf("wait until the servers are idle: %w", err)
		}
		if cpu.Seconds()/elapsed.Seconds() <= 0.06*float64(len(pids)) {
			return nil
		}
	}
}

func closeWorkers(workers []loadgen.Worker) {
	for _, w := range workers {
		w.Close()
	}
}

// createMany posts count JSON documents to a path of the admin API. Each answer must hold the document's name.
func (s *testbed) createMany(ctx context.Context, v *runningServer, path string, count uint64, item func(uint64) (name, doc string)) error {
	header := jsonHeader(v.ready.AdminToken)
	t := s.newTraffic(v, func(n uint64) loadgen.Request {
		name, doc := item(n)
		return loadgen.Request{Path: path, Header: header, Body: []byte(doc), Check: containing(name)}
	})
	return t.send(ctx, count)
}

func containing(text string) func([]byte) bool {
	want := []byte(text)
	return func(body []byte) bool { return bytes.Contains(body, want) }
}

func jsonHeader(token string) http.Header {
	return http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
}

func basicHeader(c proc.Client) http.Header {
	pair := url.QueryEscape(c.ID) + ":" + url.QueryEscape(c.Secret) // RFC 6749 §2.3.1
	return http.Header{"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte(pair))}}
}
