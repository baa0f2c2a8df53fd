// Package apitest runs a complete Keyraft server for tests.
//
// Start runs a real node in the test process, and Client sends requests to it.
// Tests that kill or pause nodes belong in test/e2e.
package apitest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/testkey"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// patientFlags keep a slow machine from causing elections, refusals and halts. No load balancer needs a delay at the stop.
var patientFlags = map[string]string{
	"raft-heartbeat-timeout": "10s", "raft-election-timeout": "10s",
	"write-timeout": "1m", "staleness-bound": "1m", "shutdown-timeout": "1m", "storage-stall-limit": "1m",
	"limits-queue-time": "1m", "shutdown-delay": "0s",
}

// Node is a server that runs in the test process.
type Node struct {
	*server.Services
	URL string

	Ready  map[string]string // fields of the ready line
	Routes []httpapi.Route
	Done   chan error // receives the result of Run; a test that takes it must send a value back for the cleanup
}

// HighestLevel is a flag that only this package knows. The node offers no feature level beyond its value, so its cluster stays there,
// as it does beside a node of that format.
const HighestLevel = "highest-level"

// DevAtLevel returns the flags of a node in development mode whose cluster stays at a feature level.
func DevAtLevel(level int) map[string]string {
	return map[string]string{"dev": "true", HighestLevel: strconv.Itoa(level)}
}

// Start runs a node with the given flags of "keyraft server" and waits until it is ready.
// The node stops when the test ends. It uses the cheap keys and password hashes of package testkey.
// It does not sync its log, and keeps its store in memory unless the flags name a data folder.
func Start(t *testing.T, flags map[string]string) *Node {
	t.Helper()
	return StartWith(t, flags, func(*server.Config) {})
}

// StartWith is like Start, but first lets change modify the configuration, for example to set a clock.
func StartWith(t *testing.T, flags map[string]string, change func(*server.Config)) *Node {
	t.Helper()
	n, awaitReady := Launch(t, flags, change)
	awaitReady()
	return n
}

// Launch is StartWith for a test that talks to a node before it is ready. The test must call awaitReady afterwards.
func Launch(t *testing.T, flags map[string]string, change func(*server.Config)) (_ *Node, awaitReady func()) {
	t.Helper()
	all := map[string]string{"data-dir": t.TempDir(), "api-addr": "127.0.0.1:0", "log-level": "error", "storage-ballast": "0"}
	all["open-feature-level"] = "true"
	maps.Copy(all, patientFlags)
	maps.Copy(all, flags)
	delete(all, HighestLevel)
	level, err := strconv.ParseUint(cmp.Or(flags[HighestLevel], "0"), 10, 32)
	require.NoError(t, err)
	cfg, err := server.LoadConfig(all)
	require.NoError(t, err)

	out, in := io.Pipe()
	cfg.Stdout = in
	cfg.RSAKeys = testkey.GenerateRSA
	cfg.PasswordCost = testkey.PasswordCost
	cfg.RecheckPatience = testwait.Patience
	cfg.Hooks.ConfigureNode = func(c *cluster.Config) {
		c.UnsafeNoSync = true
		c.Level = cmp.Or(uint32(level), c.Level)
		if flags["data-dir"] == "" {
			c.Storage.FS = vfs.NewMem()
		}
	}
	change(&cfg)

	s, err := server.New(t.Context(), cfg)
	require.NoError(t, err)
	n := &Node{Services: s.Services(), URL: s.URL(), Routes: s.Routes(), Done: make(chan error, 1)}
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		n.Done <- s.Run(ctx)
		_ = in.Close()
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-n.Done; err != nil && !errors.Is(err, cluster.ErrRemoved) {
			t.Errorf("the node stopped with %v", err)
		}
		// Go keeps a parallel test's cleanups until all tests have ended, which would keep megabytes for each node.
		n.Services = nil
		n.Routes = nil
	})
	t.Cleanup(func() { _ = out.Close() }) // or a node whose ready line nobody reads would never stop
	return n, func() { n.awaitReadyLine(t, out, all["join"] != "") }
}

func (n *Node) awaitReadyLine(t *testing.T, out io.Reader, hasJoined bool) {
	t.Helper()
	if err := json.NewDecoder(out).Decode(&n.Ready); err != nil {
		t.Fatalf("no ready line: %v", err)
	}
	go func() { _, _ = io.Copy(io.Discard, out) }()
	if file := n.Ready["admin_token_file"]; file != "" {
		token, err := os.ReadFile(file)
		if err != nil {
			t.Fatalf("the first admin token: %v", err)
		}
		n.Ready["admin_token"] = strings.TrimSpace(string(token))
	}
	if n.Ready["url"] != n.URL {
		t.Fatalf("the ready line has the URL %q, want %q", n.Ready["url"], n.URL)
	}
	if n.AdminToken() != "" && !hasJoined {
		n.allowAnyScope(t)
	}
}

// allowAnyScope lets tests of other features use scopes in the default tenant without registering them, and frees
// the names that --dev has taken. Tenants that a test creates refuse unknown scopes as usual.
func (n *Node) allowAnyScope(t *testing.T) {
	v, err := n.View(t.Context(), state.Linearizable)
	require.NoError(t, err)
	stored := v.Tenant(state.GlobalTenant)
	if !stored.GetSettings().GetRefuseUnknownScopes() {
		return
	}
	tenant := proto.CloneOf(stored)
	tenant.Settings.RefuseUnknownScopes = false
	propose := command.Propose(n.Propose)
	require.NoError(t, propose.Commit(t.Context(), &command.PutTenant{Tenant: tenant, Expect: tenant.GetGeneration()}))
	for _, scope := range v.Scopes(tenant.GetId()) {
		require.NoError(t, propose.Commit(t.Context(), &command.DeleteScope{Tenant: tenant.GetId(), Name: scope.GetName()}))
	}
}

// StartDev runs a node in development mode.
func StartDev(t *testing.T) *Node {
	t.Helper()
	return Start(t, map[string]string{"dev": "true"})
}

// StartCluster runs a cluster of three voting nodes and returns an admin API client for each node.
func StartCluster(t *testing.T) []*Client {
	t.Helper()
	first := Start(t, map[string]string{"dev": "true", "node-id": "n1"}).Admin(t)
	nodes := []*Client{first}
	for _, id := range []string{"n2", "n3"} {
		token := first.Expect(201, "POST", "/admin/v1/cluster/join-tokens", `{"ttl":"10m","suffrage":"voter"}`).Field("token")
		node := Start(t, map[string]string{"dev": "true", "node-id": id, "join": first.BaseURL, "join-token": token})
		nodes = append(nodes, NewClient(t, node.URL, first.Auth))
	}
	return nodes
}

// AdminToken returns the operator's token. It is empty for a node that joined a cluster.
func (n *Node) AdminToken() string { return n.Ready["admin_token"] }

// Admin returns a client that sends the admin token.
func (n *Node) Admin(t *testing.T) *Client { return NewClient(t, n.URL, "Bearer "+n.AdminToken()) }
