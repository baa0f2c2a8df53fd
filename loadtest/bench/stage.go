package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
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
	cleanups []func()     // called by stop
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
	return &testbed{coreLayout: layout, o: o, dir: dir, servers: map[string]*runningServer{}}, nil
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

// startNode starts a single-node cluster in its own data folder, with args as extra flags.
func (s *testbed) startNode(ctx context.Context, name string, args ...string) (*runningServer, error) {
	common := []string{"server", "--dev", "--api-addr", "127.0.0.1:0", "--data-dir", filepath.Join(s.dir, name), "--log-level", "warn"}
	return s.start(ctx, name, s.o.bin, append(common, args...)...)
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

// resultsOf returns the results of a load run, or an error if any operation failed.
func resultsOf(r *loadgen.Result, err error) (loadgen.Metrics, error) {
	if r, err = requireSuccess(r, err); err != nil {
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

// runProgram runs a program on the CPU core that is reserved for the servers, and returns its output and CPU time.
func (s *testbed) runProgram(ctx context.Context, bin string, args ...string) ([]byte, time.Duration, error) {
	path, err := filepath.Abs(bin)
	if err != nil {
		return nil, 0, err
	}

	var out, errs bytes.Buffer
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Stdout = &out
	cmd.Stderr = &errs
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1")
	if err := cmd.Start(); err != nil {
		return nil, 0, err
	}

	pinErr := s.pinProcess(cmd.Process.Pid)
	if err := cmd.Wait(); err != nil {
		return nil, 0, fmt.Errorf("%s: %w: %s%s", bin, err, errs.String(), out.String())
	}
	return out.Bytes(), cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), pinErr
}
