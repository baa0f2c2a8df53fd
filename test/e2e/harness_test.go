package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// testEnv owns all processes and files of one test and removes them when the test ends.
type testEnv struct {
	t    *testing.T
	bin  string
	dir  string
	http *http.Client
	dev  bool     // nodes run with --dev
	env  []string // further variables of every process

	mu    sync.Mutex
	all   []*proc.Process
	nodes []*node

	admin   string      // admin token
	client  proc.Client // a confidential client that may do client_credentials
	gateway string      // credential
	gossip  string      // key of the gateways' pool
}

func newTestEnv(t *testing.T) *testEnv {
	t.Helper()
	bin := testsuite.Keyraft(t)
	w := &testEnv{t: t, bin: bin, dir: t.TempDir(), http: proc.NewHTTP(), dev: true}
	if keep := os.Getenv("KEYRAFT_E2E_KEEP"); keep != "" {
		w.dir = filepath.Join(keep, strings.ReplaceAll(t.Name(), "/", "_"))
		require.NoError(t, errors.Join(os.RemoveAll(w.dir), os.MkdirAll(w.dir, 0o700)))
	}
	t.Cleanup(w.stop)
	return w
}

// stop kills what still runs, paused processes too, and shows the logs of a test
// that failed.
func (w *testEnv) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.all {
		p.Kill()
	}
	w.http.CloseIdleConnections()
	w.checkLogs()
	if !w.t.Failed() {
		return
	}
	for _, n := range w.nodes {
		if n.proc != nil {
			w.t.Logf("--- end of the log of %s (pid %d)\n%s", n.name, n.proc.PID(), n.proc.LogTail(30))
		}
	}
}

// checkLogs fails the test if any log shows a data race, panic or other fatal error.
func (w *testEnv) checkLogs() {
	logs, _ := filepath.Glob(filepath.Join(w.dir, "log", "*.log")) // the pattern is fine
	for _, path := range logs {
		raw, err := os.ReadFile(path)
		assert.NoError(w.t, err)
		for _, bad := range []string{"DATA RACE", "panic:", "fatal error:", "goroutine 1 ["} {
			if at := strings.Index(string(raw), bad); at >= 0 {
				w.t.Errorf("%s: %s", filepath.Base(path), raw[at:min(len(raw), at+4000)])
			}
		}
	}
}

func (w *testEnv) start(name string, args ...string) *proc.Process {
	w.t.Helper()
	p, err := proc.Start(proc.Spec{
		Bin: w.bin, Args: args, Log: filepath.Join(w.dir, "log", name+".log"),
		// Keep the developer's environment from affecting the program under test.
		Env: append([]string{"KEYRAFT_ADDR=", "KEYRAFT_TOKEN="}, w.env...),
	})
	require.NoError(w.t, err)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all = append(w.all, p)
	return p
}

// node is one cluster member, across restarts.
type node struct {
	proc.API
	w     *testEnv
	name  string
	dir   string
	first []string // flags of the first start
	flags []string // flags of every start
	addr  string   // API address, once it is known
	proc  *proc.Process
	ready proc.Ready
}

func (w *testEnv) newNode(name string, first []string, flags ...string) *node {
	n := &node{w: w, name: name, dir: filepath.Join(w.dir, name), first: first, flags: flags}
	n.HTTP = w.http
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodes = append(w.nodes, n)
	return n
}

// portsTried counts the calls of findLastingAddr, so that no two nodes get the same port.
var portsTried atomic.Int64

// findLastingAddr returns a free address below the ports that the kernel hands out (from 32768 on Linux, from 49152 on
// macOS). One of those could go to another socket while the node is stopped.
func findLastingAddr(t *testing.T) string {
	t.Helper()
	const first, count = 20_000, 12_000
	start := int64(os.Getpid()) * 1000 // apart from another run's ports
	for range count {
		addr := fmt.Sprint("127.0.0.1:", first+(start+portsTried.Add(1))%count)
		if l, err := net.Listen("tcp", addr); err == nil {
			require.NoError(t, l.Close())
			return addr
		}
	}
	t.Fatal("no port is free")
	return ""
}

// args returns the arguments for the next start. The first start picks the API's port, and later starts reuse it.
func (n *node) args() []string {
	addr := n.addr
	if addr == "" {
		addr = findLastingAddr(n.w.t)
	}
	args := []string{"server", "--data-dir", n.dir, "--node-id", n.name, "--api-addr", addr}
	if n.w.dev {
		args = append(args, "--dev")
	} else {
		args = append(args, "--gossip-addr", "127.0.0.1:0", "--ops-addr", "127.0.0.1:0", "--storage-ballast", "0")
		if !strings.Contains(strings.Join(n.flags, " "), "--cluster-addr") {
			args = append(args, "--cluster-addr", "127.0.0.1:0")
		}
	}
	// With the defaults, a stall of half a second would depose a leader. The test's own flags take precedence.
	args = append(args, "--raft-heartbeat-timeout", "2s", "--raft-election-timeout", "2s")
	args = append(args, "--write-timeout", "10s") // outlasts an election
	args = append(args, "--staleness-bound", "20s", "--storage-stall-limit", "1m")
	args = append(args, n.flags...)
	if n.addr == "" {
		args = append(args, n.first...)
	}
	return args
}

// launch starts the process and does not wait.
func (n *node) launch() {
	n.w.t.Helper()
	started := n.w.start(n.name, n.args()...)
	n.w.mu.Lock() // the proxies look for the process
	defer n.w.mu.Unlock()
	n.proc = started
}

// run starts the process and waits until it serves.
func (n *node) run() *node {
	n.w.t.Helper()
	n.launch()
	n.awaitReady()
	return n
}

func (n *node) awaitReady() {
	n.w.t.Helper()
	ctx, cancel := context.WithTimeout(n.w.t.Context(), testwait.Patience)
	defer cancel()
	r, err := n.proc.AwaitReady(ctx)
	if err != nil {
		n.w.t.Fatalf("%s: %v", n.name, err)
	}
	n.ready = r
	n.addr = r.APIAddr
	n.Base = r.URL
	n.Token = n.w.admin
}

func (n *node) kill()   { n.proc.Kill() }
func (n *node) pause()  { require.NoError(n.w.t, n.proc.Pause(), "pause %s", n.name) }
func (n *node) resume() { n.signal(syscall.SIGCONT) }

func (n *node) signal(s syscall.Signal) {
	n.w.t.Helper()
	if err := n.proc.Signal(s); err != nil {
		n.w.t.Fatalf("send %v to %s: %v", s, n.name, err)
	}
}

// bootstrapNode starts the first node of a cluster.
func (w *testEnv) bootstrapNode(name string, flags ...string) *node {
	w.t.Helper()
	first := []string{"--bootstrap"}
	if !w.dev {
		first = append(first, "--seal-key-in-data-dir", "--issuer", "https://keyraft.test",
			"--admin-token-file", filepath.Join(w.dir, "admin.token"))
	}
	n := w.newNode(name, first, flags...).run()
	w.loadCredentials(n)
	return n
}

// loadCredentials reads the initial credentials from the first node.
func (w *testEnv) loadCredentials(n *node) {
	w.t.Helper()
	if w.dev {
		w.admin = n.ready.AdminToken
		w.client = proc.Client{ID: n.ready.ClientID, Secret: n.ready.ClientSecret}
		w.gateway = n.ready.GatewayCredential
		w.gossip = n.ready.GossipKey
		n.Token = w.admin
		return
	}
	raw, err := os.ReadFile(filepath.Join(w.dir, "admin.token"))
	require.NoError(w.t, err)
	w.admin = strings.TrimSpace(string(raw))
	n.Token = w.admin
	w.client = must(n.CreateClient(w.stepContext(), map[string]any{"client_name": "demo"}))(w.t)
	g := must(n.RegisterGateway(w.stepContext(), "edge"))(w.t)
	w.gateway = g.Credential
	w.gossip = g.GossipKey
}

// prepareJoin makes a node that will join by a token of its own.
func (w *testEnv) prepareJoin(member *node, name, suffrage string, flags ...string) *node {
	w.t.Helper()
	token := must(member.JoinToken(w.stepContext(), suffrage, "10m"))(w.t)
	first := []string{"--join", member.Base, "--join-token", token}
	if suffrage == "nonvoter" {
		first = append(first, "--non-voter")
	}
	return w.newNode(name, first, flags...)
}

// startCluster starts three voters. The second and third join concurrently.
func startCluster(t *testing.T) (*testEnv, []*node) {
	t.Helper()
	return newTestEnv(t).startCluster(nil)
}

// startCluster starts three voters. flags returns additional flags for each node name.
func (w *testEnv) startCluster(flags func(name string) []string) (*testEnv, []*node) {
	w.t.Helper()
	if flags == nil {
		flags = func(string) []string { return nil }
	}
	n1 := w.bootstrapNode("n1", flags("n1")...)
	n2 := w.prepareJoin(n1, "n2", "voter", flags("n2")...)
	n3 := w.prepareJoin(n1, "n3", "voter", flags("n3")...)
	n2.launch()
	n3.launch()
	n2.awaitReady()
	n3.awaitReady()
	nodes := []*node{n1, n2, n3}
	w.awaitVoters(n1, 3)
	return w, nodes
}

// awaitVoters waits until there are want voters and all members are ready.
func (w *testEnv) awaitVoters(at *node, want int) {
	w.t.Helper()
	w.await(fmt.Sprintf("%d voters that are ready", want), func(ctx context.Context) error {
		members, err := at.ListMembers(ctx)
		if err != nil {
			return err
		}
		voters := 0
		for _, m := range members {
			if m.State != "ready" {
				return fmt.Errorf("%s is %s", m.ID, m.State)
			}
			if m.Suffrage == "voter" {
				voters++
			}
		}
		if voters != want {
			return fmt.Errorf("%d vote", voters)
		}
		return nil
	})
}

// await calls ok until it returns nil, for at most testwait.Patience.
func (w *testEnv) await(what string, ok func(ctx context.Context) error) time.Duration {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), testwait.Patience)
	defer cancel()
	start := time.Now()
	require.NoError(w.t, proc.RetryUntil(ctx, what, ok))
	return time.Since(start)
}

// stepContext returns a context with the timeout for one test step.
func (w *testEnv) stepContext() context.Context { return w.timeoutContext(testwait.Patience) }

func (w *testEnv) timeoutContext(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(w.t.Context(), d)
	w.t.Cleanup(cancel)
	return ctx
}

// useSubtest makes the helpers report failures to subtest t. Call it as defer w.useSubtest(t)(). Subtests
// that share a testEnv must run sequentially.
func (w *testEnv) useSubtest(t *testing.T) (restore func()) {
	outer := w.t
	w.t = t
	return func() { w.t = outer }
}

// awaitLeader waits until one of the nodes reports that it is the leader.
func (w *testEnv) awaitLeader(nodes ...*node) *node {
	w.t.Helper()
	var found *node
	w.await("a leader", func(ctx context.Context) error {
		for _, n := range nodes {
			s, err := n.GetStatus(ctx)
			if err == nil && s.State == "leader" && s.LeaderID == n.name {
				found = n
				return nil
			}
		}
		return fmt.Errorf("none of %d nodes leads", len(nodes))
	})
	return found
}

// without returns all nodes except one.
func without(nodes []*node, one *node) []*node {
	var rest []*node
	for _, n := range nodes {
		if n != one {
			rest = append(rest, n)
		}
	}
	return rest
}

// equalChecksums checks that all nodes have the same checksum at the same applied index (I4).
func (w *testEnv) equalChecksums(nodes ...*node) proc.Checksum {
	w.t.Helper()
	var apis []proc.API
	for _, n := range nodes {
		apis = append(apis, n.API)
	}
	sum, err := proc.EqualChecksums(w.stepContext(), apis...)
	require.NoError(w.t, err, "I4")
	return sum
}

// gatewayProcess is a running gateway.
type gatewayProcess struct {
	ready proc.Ready
	proc.API
	proc *proc.Process
}

// startGateway starts the reference gateway for the nodes and waits until it is ready.
func (w *testEnv) startGateway(name string, nodes []*node, flags ...string) *gatewayProcess {
	w.t.Helper()
	file := filepath.Join(w.dir, name+".credential")
	require.NoError(w.t, os.WriteFile(file, []byte(w.gateway+"\n"), 0o600))
	urls := make([]string, len(nodes))
	for i, n := range nodes {
		urls[i] = n.Base
	}
	args := append([]string{
		"gateway", "--allow-unnamed-api",
		"--nodes", strings.Join(urls, ","), "--credential-file", file, "--name", name, "--listen", "127.0.0.1:0",
	}, flags...)
	e := &gatewayProcess{proc: w.start(name, args...)}
	ctx, cancel := context.WithTimeout(w.t.Context(), testwait.Patience)
	defer cancel()
	r, err := e.proc.AwaitReady(ctx)
	require.NoError(w.t, err, "gateway %s", name)
	e.ready = r
	e.API = proc.API{Base: "http://" + r.Listen, HTTP: w.http}
	w.await("gateway "+name+" in sync", func(ctx context.Context) error { return e.Call(ctx, http.MethodGet, "/readyz", nil, nil) })
	return e
}

// gatewayStatus is the gateway's /status response.
type gatewayStatus struct {
	State  string `json:"state"`
	Epoch  uint64 `json:"epoch"`
	Head   uint64 `json:"head"`
	Node   string `json:"node"`
	Counts struct {
		NodeSwitches uint64 `json:"node_switches"`
		Snapshots    uint64 `json:"snapshots"`
	} `json:"counts"`
}

func (e *gatewayProcess) status(t *testing.T) (s gatewayStatus) {
	t.Helper()
	require.NoError(t, e.Call(t.Context(), http.MethodGet, "/status", nil, &s))
	return s
}

// assertResult checks the gateway's status code and reason for token.
func (e *gatewayProcess) assertResult(t *testing.T, token string, status int, reason string) {
	t.Helper()
	v, err := e.Validate(t.Context(), token)
	require.NoError(t, err)
	assert.Equal(t, status, v.Status)
	assert.Equal(t, reason, v.Reason)
	if status != http.StatusNoContent && v.Header.Get("WWW-Authenticate") == "" {
		t.Errorf("a refusal without WWW-Authenticate")
	}
}

// must ends the test on an error: must(f())(t).
func must[T any](value T, err error) func(t *testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		require.NoError(t, err)
		return value
	}
}

// send makes one attempt at a call of the admin API.
func send[T any](ctx context.Context, n *node, call admin.Call[T]) (result T, err error) {
	err = n.Call(ctx, call.Method, call.Target(), call.Body, targetOf(&result))
	return result, err
}

// mustWrite makes a call of the admin API, which it retries while the cluster is unavailable.
func mustWrite[T any](w *testEnv, n *node, call admin.Call[T]) (result T) {
	w.t.Helper()
	require.NoError(w.t, n.Write(w.stepContext(), call.Method, call.Target(), call.Body, targetOf(&result)), "%s %s", call.Method, call.Path)
	return result
}

// targetOf returns where to decode a response, or nil if it has no body.
func targetOf(result any) any {
	if _, isEmpty := result.(*struct{}); isEmpty {
		return nil
	}
	return result
}

// cliResult is the outcome of one CLI call.
type cliResult struct {
	code     int
	out, err string
}

// cli runs the program to its end, with the admin token of the cluster.
func (w *testEnv) cli(at *node, stdin string, args ...string) cliResult {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), testwait.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, w.bin, args...)
	cmd.Env = append(os.Environ(), "KEYRAFT_TOKEN="+w.admin)
	if at != nil {
		cmd.Env = append(cmd.Env, "KEYRAFT_ADDR="+at.Base)
	}
	cmd.Stdin = strings.NewReader(stdin)
	var out, errs strings.Builder
	cmd.Stdout = &out
	cmd.Stderr = &errs
	err := cmd.Run()
	if ctx.Err() != nil {
		w.t.Fatalf("keyraft %s did not end in %s: %s", strings.Join(args, " "), testwait.Patience, errs.String())
	}
	if err != nil && cmd.ProcessState == nil {
		w.t.Fatal(err)
	}
	return cliResult{code: cmd.ProcessState.ExitCode(), out: out.String(), err: errs.String()}
}
