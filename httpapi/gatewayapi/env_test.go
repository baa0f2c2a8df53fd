package gatewayapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp/fasthttputil"

	"github.com/keyraft/keyraft/apis/counts"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/gatewayapi"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/tokens"
)

func TestMain(m *testing.M) { testnode.Main(m) }

const (
	adminToken = testnode.AdminToken
	issuer     = testnode.Issuer
)

// testEnv is the node state behind the API under test.
type testEnv struct {
	*testnode.Node
	t        testing.TB
	ring     *seal.Keyring
	fsm      *fsm.FSM
	lagging  *atomic.Pointer[state.View]
	unproven *atomic.Bool
	noLeader *atomic.Bool

	index uint64 // index of the last entry; guarded by applyMu

	mu    sync.Mutex
	moved chan struct{}
	head  [2]uint64
}

func newTestEnv(t testing.TB) *testEnv {
	t.Helper()
	w := &testEnv{t: t, moved: make(chan struct{})}
	w.Node = testnode.New(t, testnode.Options{Now: time.Now, Observe: w.observe})
	w.ring, w.fsm, w.index = w.Ring, w.FSM, w.FSM.View().Index()
	w.lagging = &w.Lagging
	w.unproven = &w.Unproven
	w.noLeader = &w.NoLeader
	return w
}

func (w *testEnv) observe(v *state.View) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if current := [2]uint64{v.Epoch(), v.Head()}; current != w.head {
		w.head = current
		close(w.moved)
		w.moved = make(chan struct{})
	}
}

func (w *testEnv) HeadMoved() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.moved
}

var applyMu sync.Mutex // blocks new entries while a test replaces the state

func (w *testEnv) must(c command.Command) command.Result {
	w.t.Helper()
	applyMu.Lock()
	defer applyMu.Unlock()
	r := w.MustPropose(w.t, c)
	w.index = w.fsm.View().Index()
	return r
}

// mustRevokeClient records a revocation of a client and returns its seq.
func (w *testEnv) mustRevokeClient(tenant, target string) uint64 {
	w.t.Helper()
	return w.must(&command.Revoke{Tenant: tenant, TargetKind: "client", Target: target, ExpiresAt: time.Now().Unix() + 3600}).Seq
}

func (w *testEnv) mustCreateTenant(id string) {
	w.t.Helper()
	w.must(&command.PutTenant{Tenant: &state.Tenant{Id: id}})
}

// mustCreateGateway registers a gateway and returns its credential.
func (w *testEnv) mustCreateGateway(id string, tenants ...string) string {
	w.t.Helper()
	credential := "credential-of-" + id + "-0123456789012345"
	w.must(&command.PutGateway{Gateway: &state.Gateway{Id: id, Name: id, Tenants: tenants, Credential: w.Hash(credential)}})
	return credential
}

// fakeNetwork connects the pollers of several nodes by direct calls.
type fakeNetwork struct {
	mu   sync.Mutex
	all  map[string]*gatewayapi.Pollers
	down map[string]bool
	cut  map[[2]string]bool // from, to
}

func newFakeNetwork() *fakeNetwork {
	return &fakeNetwork{all: map[string]*gatewayapi.Pollers{}, down: map[string]bool{}, cut: map[[2]string]bool{}}
}

func (n *fakeNetwork) ids() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	ids := make([]string, 0, len(n.all))
	for id := range n.all {
		ids = append(ids, id)
	}
	return ids
}

func (n *fakeNetwork) setDown(id string, down bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down[id] = down
}

// callerFor returns the function that node me uses to call other nodes.
func (n *fakeNetwork) callerFor(me string) func(ctx context.Context, id, topic string, body []byte) ([]byte, error) {
	return func(ctx context.Context, id, topic string, body []byte) ([]byte, error) {
		n.mu.Lock()
		p, down := n.all[id], n.down[id] || n.cut[[2]string{me, id}]
		n.mu.Unlock()
		if down || p == nil || topic != gatewayapi.TopicPollers {
			return nil, fmt.Errorf("node %s does not answer", id)
		}
		return p.HandleQuery(ctx, me, body)
	}
}

// testServer is one API server on a testEnv.
type testServer struct {
	*testEnv
	pollers *gatewayapi.Pollers
	http    *http.Client
}

type options struct {
	id      string
	nodes   *fakeNetwork
	clock   func() time.Time
	deps    func(*gatewayapi.Deps)
	skipRun bool // do not start the pollers' background loop
	reached func(time.Duration)
}

func startServer(w *testEnv, o options) *testServer {
	w.t.Helper()
	if o.id == "" {
		o.id = "n1"
	}
	if o.nodes == nil {
		o.nodes = newFakeNetwork()
	}

	pollers, err := gatewayapi.NewPollers(gatewayapi.PollersConfig{
		View: w.View, Propose: w.Propose, Nodes: o.nodes.ids, Ask: o.nodes.callerFor(o.id), Clock: o.clock,
		HeadMoved: w.HeadMoved, Reached: o.reached,
	})
	require.NoError(w.t, err)
	o.nodes.mu.Lock()
	o.nodes.all[o.id] = pollers
	o.nodes.mu.Unlock()

	d := gatewayapi.Deps{
		View: w.View, HeadMoved: w.HeadMoved, Shared: tokens.NewClusterKeys(w.ring), Signing: tokens.NewSigningKeys(w.ring),
		Pollers: pollers, Counts: newLeaderlessCounts(), Now: time.Now, Operators: true,
		Propose: w.Propose, TokensEnd: func(*state.View, string) int64 { return time.Now().Unix() + 3600 },
	}
	if o.deps != nil {
		o.deps(&d)
	}
	routes, err := gatewayapi.Routes(d)
	require.NoError(w.t, err)

	ln := fasthttputil.NewInmemoryListener()
	client := testnode.Serve(w.t, ln, ln.Dial, httpapi.Config{Routes: routes, View: w.View})

	if !o.skipRun {
		ctx, cancel := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		wg.Go(func() { pollers.Run(ctx) })
		w.t.Cleanup(func() { cancel(); wg.Wait() })
	}

	return &testServer{w, pollers, client}
}

type testResponse struct {
	status int
	header http.Header
	body   []byte
}

// get sends a GET request with a bearer token. headers are name/value pairs.
func (n *testServer) get(token, path string, headers ...string) testResponse {
	n.t.Helper()
	resp, err := n.tryGet(context.Background(), token, path, headers...)
	require.NoError(n.t, err)
	return resp
}

func (n *testServer) tryGet(ctx context.Context, token, path string, headers ...string) (testResponse, error) {
	if token != "" {
		headers = append([]string{"Authorization", "Bearer " + token}, headers...)
	}
	resp, err := testnode.Send(ctx, n.http, "GET", "http://node"+path, "", headers...)
	return testResponse{resp.Status, resp.Header, resp.Body}, err
}

func (resp testResponse) object(t testing.TB) map[string]any {
	t.Helper()
	out := map[string]any{}
	require.NoError(t, json.Unmarshal(resp.body, &out), "status %d, body %q", resp.status, resp.body)
	return out
}

// newLeaderlessCounts returns a service that takes no counts. Package counts and test/api test their exchange.
func newLeaderlessCounts() *counts.Service {
	return counts.New(counts.Config{Leader: func() (string, bool, uint64) { return "", false, 0 }})
}
