package upgrade

import (
	"context"
	"encoding/hex"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/tools/proc"
)

// patience limits every wait. It is generous, to allow for a busy machine.
const patience = 60 * time.Second

// secrets are what an operator keeps outside the data folder. The recorded ones protect only test data.
type secrets struct {
	AdminToken string `json:"admin_token"`
	SealKey    string `json:"seal_key"`
}

// machine runs programs on loopback, without --dev. It ends them when the test ends.
type machine struct {
	secrets
	t    *testing.T
	dir  string
	http *http.Client
}

func newMachine(t *testing.T) *machine {
	m := &machine{t: t, dir: t.TempDir(), http: proc.NewHTTP()}
	m.AdminToken = seal.NewSecret().Reveal()
	key := seal.GenerateKey()
	m.SealKey = hex.EncodeToString(key[:])
	return m
}

// writeSecret writes a private file and returns its path.
func writeSecret(t *testing.T, secret string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(path, []byte(secret+"\n"), 0o600))
	return path
}

// await calls ok until it returns nil.
func await(t *testing.T, what string, ok func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.NoError(t, proc.RetryUntil(ctx, what, ok))
}

func (m *machine) launch(name, bin string, args ...string) *proc.Process {
	m.t.Helper()
	env := []string{"KEYRAFT_ADDR=", "KEYRAFT_TOKEN=", "KEYRAFT_OPEN_FEATURE_LEVEL=true"} // an older program would refuse the flag
	p, err := proc.Start(proc.Spec{Bin: bin, Args: args, Log: filepath.Join(m.dir, name+".log"), Env: env})
	require.NoError(m.t, err)
	m.t.Cleanup(p.Kill)
	return p
}

func (m *machine) awaitReadyLine(name string, p *proc.Process) proc.Ready {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), patience)
	defer cancel()
	ready, err := p.AwaitReady(ctx)
	require.NoError(m.t, err, name)
	return ready
}

// node is a cluster member. It keeps its data folder and its addresses when it starts with another program.
type node struct {
	proc.API
	m       *machine
	name    string
	dir     string
	apiAddr string
	flags   []string
	process *proc.Process

	rotation sync.RWMutex // locked while the load balancer does not use the node
	stopping atomic.Bool
}

// newNode prepares a node that listens on host.
func (m *machine) newNode(name, host string, flags ...string) *node {
	n := &node{m: m, name: name, dir: filepath.Join(m.dir, name), apiAddr: host + ":0"}
	n.API = proc.API{Token: m.AdminToken, HTTP: m.http}
	n.flags = append([]string{
		"server", "--node-id", name, "--data-dir", n.dir, "--seal-key-file", writeSecret(m.t, m.SealKey),
		"--cluster-addr", host + ":0", "--gossip-addr", host + ":0", "--storage-ballast", "0",
		// Three times the defaults. A busy machine then causes no election that looks like a failed upgrade.
		"--raft-heartbeat-timeout", "3s", "--raft-election-timeout", "3s", "--staleness-bound", "15s", "--write-timeout", "15s",
	}, flags...)
	m.t.Cleanup(func() {
		if m.t.Failed() && n.process != nil {
			m.t.Log(n.process.TitledLogTail(name))
		}
	})
	return n
}

// bootstrap starts the first node of a new cluster.
func (m *machine) bootstrap(name, bin string, flags ...string) *node {
	m.t.Helper()
	flags = append(flags, "--bootstrap", "--issuer", issuer, "--admin-token-file", writeSecret(m.t, m.AdminToken))
	n := m.newNode(name, "127.0.0.1", flags...)
	n.start(bin)
	return n
}

// invite prepares a node that joins the cluster of n. suffrage is "voter" or "nonvoter".
func (n *node) invite(name, host, suffrage string) *node {
	n.m.t.Helper()
	token := n.site(n.m.t).create("/admin/v1/cluster/join-tokens", object{"ttl": "10m", "suffrage": suffrage}).Field("token")
	return n.m.newNode(name, host, "--join", n.Base, "--join-token", token)
}

func (n *node) site(t *testing.T) *site { return newSite(t, n.Base, n.Token, time.Now) }

func (n *node) launch(bin string) {
	n.m.t.Helper()
	n.process = n.m.launch(n.name, bin, slices.Concat(n.flags, []string{"--api-addr", n.apiAddr})...)
}

// start runs the program bin and waits until /readyz returns 200.
func (n *node) start(bin string) {
	n.m.t.Helper()
	n.launch(bin)
	ready := n.m.awaitReadyLine(n.name, n.process)
	if n.Base == "" { // later, the load reads these fields
		n.apiAddr = ready.APIAddr
		n.Base = ready.URL
	}
	await(n.m.t, n.name+" to be ready", func(ctx context.Context) error { return n.Call(ctx, "GET", "/readyz", nil, nil) })
}

// stop sends SIGTERM and requires the exit code 0. It therefore also finds a node that has halted earlier.
func (n *node) stop() {
	n.m.t.Helper()
	if code := n.process.Terminate(patience); code != 0 {
		n.m.t.Fatalf("%s ended with exit code %d", n.name, code)
	}
}

// restart replaces the node's program as docs/operate/upgrade.md says. The node gets requests until it has exited,
// and again as soon as it is ready.
func (n *node) restart(bin string) {
	n.m.t.Helper()
	n.stopping.Store(true)
	n.stop()
	n.rotation.Lock()
	defer n.rotation.Unlock()
	n.start(bin)
	n.stopping.Store(false)
}

// startRefused runs the program bin, requires that it ends with an error, and returns what it has logged.
func (n *node) startRefused(bin string) string {
	n.m.t.Helper()
	before := ""
	if n.process != nil {
		before = n.process.ReadLog()
	}
	n.launch(bin)
	code, err := n.process.Wait(patience)
	require.NoError(n.m.t, err, "%s should refuse to run", n.name)
	require.Positive(n.m.t, code, "the exit code of %s", n.name)
	return strings.TrimPrefix(n.process.ReadLog(), before)
}

// runCommand runs a command of the program bin at a node, requires the exit code 0, and returns its output.
func (m *machine) runCommand(bin string, at *node, args ...string) string {
	m.t.Helper()
	cmd := exec.CommandContext(m.t.Context(), bin, args...)
	cmd.Env = append(os.Environ(), "KEYRAFT_ADDR="+at.Base, "KEYRAFT_TOKEN="+m.AdminToken)
	out, err := cmd.CombinedOutput()
	require.NoError(m.t, err, "%v: %s", args, out)
	return string(out)
}

// startGateway runs a gateway of the program bin, and waits until it is ready.
func (m *machine) startGateway(name, bin, credential string, nodes ...*node) (proc.API, *proc.Process) {
	var urls []string
	for _, n := range nodes {
		urls = append(urls, n.Base)
	}
	p := m.launch(name, bin, "gateway", "--name", name, "--nodes", strings.Join(urls, ","), "--listen", "127.0.0.1:0",
		"--allow-unnamed-api", "--shutdown-delay", "0s", "--credential-file", writeSecret(m.t, credential))
	api := proc.API{Base: "http://" + m.awaitReadyLine(name, p).Listen, HTTP: m.http}
	await(m.t, name+" to be ready", func(ctx context.Context) error { return api.Call(ctx, "GET", "/readyz", nil, nil) })
	return api, p
}
