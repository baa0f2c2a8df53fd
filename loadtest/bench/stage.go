package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	readyTimeout = 30 * time.Second
	stopTimeout  = 20 * time.Second
)

// testbed holds the CPU cores, data folder and running servers of a benchmark run.
type testbed struct {
	coreLayout
	o        options
	dir      string // temporary; removed at the end
	servers  map[string]*runningServer
	tenant   *largeTenant // nil until a benchmark needs it
	rows     []loadgen.Row
	cleanups []func()          // called by stop
	leftOut  map[string]string // skipped benchmarks and the reasons
}

// runningServer is a server process under test.
type runningServer struct {
	proc    *proc.Process
	ready   proc.Ready
	api     proc.API // with the admin token
	client  proc.Client
	startup time.Duration // from the start of the process until it reported ready
	tenants int           // see addTenant
}

// coreLayout says on which CPU cores the servers and the load generator run.
type coreLayout struct {
	pinned     bool // false: the operating system chooses the cores
	serverCore int
	ownCore    int
}

// reserveCores pins this process, the load generator, to one core and leaves another core for the servers.
//
// The choice is made once for all testbeds. A pinned process sees only its own core, so a second choice
// would put the second testbed's servers on the load generator's core. Their CPU times would not be comparable.
var reserveCores = sync.OnceValues(func() (coreLayout, error) {
	cores, err := loadgen.Cores()
	if err != nil || len(cores) < 2 {
		return coreLayout{}, err
	}
	layout := coreLayout{pinned: true, serverCore: cores[0], ownCore: cores[1]}
	self := loadgen.Process{PID: os.Getpid()}
	if err := self.Pin(layout.ownCore); err != nil {
		fmt.Fprintf(os.Stderr, "bench: %v; continuing without CPU pinning\n", err)
		layout.pinned = false
	}
	runtime.GOMAXPROCS(1)
	return layout, nil
})

func newTestbed(o options) (*testbed, error) {
	layout, err := reserveCores()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(o.data, 0o755); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(o.data, "bench-")
	if err != nil {
		return nil, err
	}
	return &testbed{coreLayout: layout, o: o, dir: dir, servers: map[string]*runningServer{}, leftOut: map[string]string{}}, nil
}

// stop ends the servers and removes their data.
func (s *testbed) stop() error {
	for _, v := range s.servers {
		v.proc.Kill() // nobody needs its data
	}
	for _, end := range s.cleanups {
		end()
	}
	return os.RemoveAll(s.dir)
}

// pinProcess pins a process to the servers' CPU core, if pinning is enabled.
func (s *testbed) pinProcess(pid int) error {
	if !s.pinned {
		return nil
	}
	return (&loadgen.Process{PID: pid}).Pin(s.serverCore)
}

// start starts a server and waits until it serves.
func (s *testbed) start(ctx context.Context, name, bin string, args ...string) (*runningServer, error) {
	begun := time.Now()
	p, err := proc.Start(proc.Spec{Bin: bin, Args: args, Log: filepath.Join(s.dir, name+".log"), Env: []string{"GOMAXPROCS=1"}})
	if err != nil {
		return nil, err
	}
	v := &runningServer{proc: p}
	s.servers[name] = v
	if err := s.pinProcess(p.PID()); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if v.ready, err = p.AwaitReady(ctx); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	v.client = proc.Client{ID: v.ready.ClientID, Secret: v.ready.ClientSecret}
	v.api = proc.API{Base: v.ready.URL, Token: v.ready.AdminToken, HTTP: proc.NewHTTP()}
	v.startup = time.Since(begun)
	return v, nil
}

// defaultNode returns the single-node cluster that most benchmarks share, and starts it on first use.
func (s *testbed) defaultNode(ctx context.Context) (*runningServer, error) {
	return s.namedNode(ctx, "keyraft")
}

// namedNode returns the single-node cluster with the given name, and starts it on first use.
func (s *testbed) namedNode(ctx context.Context, name string) (*runningServer, error) {
	if v := s.servers[name]; v != nil {
		return v, nil
	}
	return s.startNode(ctx, name)
}

// startCeiling returns a minimal token server for the token format, and starts it on
// first use. Its speed is the upper bound against which Keyraft is compared.
func (s *testbed) startCeiling(ctx context.Context, format string) (*runningServer, error) {
	name := "ceiling-" + format
	if v := s.servers[name]; v != nil {
		return v, nil
	}
	return s.start(ctx, name, s.o.ceiling, "-format", format)
}

// register creates a client with the given metadata on the node.
func (v *runningServer) register(ctx context.Context, members map[string]any) (proc.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	return v.api.CreateClient(ctx, members)
}

// load describes the requests that a benchmark sends to a server.
type load struct {
	server      *runningServer
	others      []*runningServer // nodes of the same cluster: their CPU time counts too
	spread      bool             // spread the connections over all nodes
	client      proc.Client
	token       string // path of the token endpoint; empty: the usual one
	mix         loadgen.Mix
	tokens      int
	connections int
	trust       *tls.Config // for servers with TLS
}

// targetURLs returns the URLs of the servers that receive the load.
func (l load) targetURLs() []string {
	urls := []string{l.server.ready.URL}
	for _, o := range l.others {
		if l.spread {
			urls = append(urls, o.ready.URL)
		}
	}
	return urls
}

// serverProcess returns a Process that measures the combined CPU time of the main server and the other
// servers under load.
func (l load) serverProcess() *loadgen.Process {
	p := &loadgen.Process{PID: l.server.proc.PID()}
	for _, o := range l.others {
		p.With = append(p.With, o.proc.PID())
	}
	return p
}

// measureLoad runs l once and returns its results.
func (s *testbed) measureLoad(ctx context.Context, l load) (loadgen.Metrics, error) {
	l.connections = cmp.Or(l.connections, s.o.connections)
	target := loadgen.Target{
		Servers: l.targetURLs(), Token: l.token, TLS: l.trust,
		Client: loadgen.Credentials{ID: l.client.ID, Secret: l.client.Secret, Form: true},
	}
	if l.token == "" { // the node's own clients use the header
		target.Client.Form = false
	}
	workers, err := target.NewWorkers(ctx, l.connections, l.mix, l.tokens)
	if err != nil {
		return nil, err
	}
	r, err := requireSuccess(loadgen.Run(ctx, loadgen.Load{
		Ops: loadgen.OpNames("issue"), Workers: workers, Warmup: s.o.warmup, Duration: s.o.long, Server: l.serverProcess(),
	}))
	if err != nil {
		return nil, err
	}
	return r.ToMetrics(), nil
}

// errNothingDone means that no operation failed, but none ended within the time of the measurement.
var errNothingDone = errors.New("nothing was done")

// requireSuccess returns an error unless the run completed and every operation succeeded. Requests that a
// fixed-rate load had not yet sent do not count as failures.
func requireSuccess(r *loadgen.Result, err error) (*loadgen.Result, error) {
	switch {
	case err != nil:
		return nil, err
	case r.Partial != "":
		return nil, errors.New(r.Partial)
	case r.Failed() > r.Unsent:
		return nil, fmt.Errorf("%d operations failed: %+v", r.Failed(), r.Failures())
	case r.OK() == 0:
		return nil, errNothingDone
	}
	return r, nil
}

// sign measures the cost of one bare signature with alg, on the CPU core reserved for the tested servers.
func (s *testbed) sign(ctx context.Context, alg string) (loadgen.Metrics, error) {
	out, err := s.runProgram(ctx, s.o.ceiling, "-sign", "-alg", alg, "-for", (s.o.long / 4).String())
	if err != nil {
		return nil, err
	}
	var f loadgen.Metrics
	err = json.Unmarshal(out, &f)
	return f, err
}

// runProgram runs a program on the CPU core reserved for the tested servers and returns its output.
func (s *testbed) runProgram(ctx context.Context, bin string, args ...string) ([]byte, error) {
	out, _, err := s.runProgramOn(ctx, []int{s.serverCore}, bin, args...)
	return out, err
}

// runProgramOn runs a program on the given CPU cores and returns its output and CPU time. The program's
// temporary files go to the benchmark's data folder.
func (s *testbed) runProgramOn(ctx context.Context, cores []int, bin string, args ...string) ([]byte, time.Duration, error) {
	path, err := filepath.Abs(bin)
	if err != nil {
		return nil, 0, err
	}
	temp, err := filepath.Abs(s.dir)
	if err != nil {
		return nil, 0, err
	}
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Stdout = &out
	cmd.Stderr = &errs
	cmd.Env = append(os.Environ(), "GOMAXPROCS="+strconv.Itoa(len(cores)), "TMPDIR="+temp)
	if err := cmd.Start(); err != nil {
		return nil, 0, err
	}
	var pinned error
	if s.pinned {
		pinned = (&loadgen.Process{PID: cmd.Process.Pid}).Pin(cores...)
	}
	if err := cmd.Wait(); err != nil {
		return nil, 0, fmt.Errorf("%s: %w: %s%s", bin, err, errs.String(), out.String())
	}
	return out.Bytes(), cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), pinned
}

// prepareGatewayBenchmark returns the setup function for the named Go benchmark in internal/gateway/core. The benchmark runs
// on the CPU core that is reserved for the servers under test.
func (s *testbed) prepareGatewayBenchmark(name string) func(context.Context) (runner, error) {
	return func(context.Context) (runner, error) {
		return func(ctx context.Context) (loadgen.Metrics, error) {
			return s.goBenchmark(ctx, []int{s.serverCore}, s.o.long/2, "core", name)
		}, nil
	}
}

// benchmarkLine returns the fields of the named Go benchmark's output line, or nil if there is none.
func benchmarkLine(out []byte, name string) [][]byte {
	for line := range bytes.Lines(out) {
		fields := bytes.Fields(line)
		if len(fields) >= 4 && (string(fields[0]) == name || bytes.HasPrefix(fields[0], []byte(name+"-"))) {
			return fields
		}
	}
	return nil
}

// goBenchmark runs one Go benchmark for the given duration. It reports CPU time, which is more stable than
// ns/op on a busy machine. It uses the benchmark's cpu-ns/op if present, and otherwise the CPU time of the
// process.
func (s *testbed) goBenchmark(
	ctx context.Context, cores []int, long time.Duration, pkg, name string, args ...string,
) (loadgen.Metrics, error) {
	args = append([]string{"-test.run", "^$", "-test.bench", "^" + name + "$", "-test.benchtime", long.String()}, args...)
	out, used, err := s.runProgramOn(ctx, cores, s.o.testBinary(pkg), args...)
	if err != nil {
		return nil, err
	}
	reported, times, err := readBenchmark(out, name)
	if err != nil {
		return nil, err
	}
	f := loadgen.Metrics{"cpu_us": float64(used) / float64(time.Microsecond) / times}
	if ns, ok := reported["cpu-ns/op"]; ok {
		f["cpu_us"] = ns / 1000
	}
	figureByUnit := map[string]string{
		"B/revocation": "each_bytes", "p50-us": "p50_us", "p99-us": "p99_us", "rss-bytes": "rss_bytes",
	}
	for unit, figure := range figureByUnit {
		if v, ok := reported[unit]; ok {
			f[figure] = v
		}
	}
	return f, nil
}

// readBenchmark parses a line such as "BenchmarkX 123 456 ns/op 7 B/op". It returns the values by unit and
// the iteration count.
func readBenchmark(out []byte, name string) (reported map[string]float64, times float64, err error) {
	fields := benchmarkLine(out, name)
	if fields == nil {
		return nil, 0, fmt.Errorf("%s printed no result", name)
	}
	n, err := strconv.ParseUint(string(fields[1]), 10, 62)
	if err != nil || n == 0 {
		return nil, 0, fmt.Errorf("%s: %q is not an iteration count", name, fields[1])
	}
	reported = map[string]float64{}
	for i := 2; i+1 < len(fields); i += 2 {
		if reported[string(fields[i+1])], err = strconv.ParseFloat(string(fields[i]), 64); err != nil {
			return nil, 0, fmt.Errorf("%s: %q is not a number of %s", name, fields[i], fields[i+1])
		}
	}
	return reported, float64(n), nil
}
