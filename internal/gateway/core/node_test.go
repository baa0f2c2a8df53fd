package core_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const issuer = "https://sts.example"

// fakeCluster holds the event log and signing keys that the fake nodes share.
type fakeCluster struct {
	t           testing.TB
	mu          sync.Mutex
	id          string
	epoch, head uint64
	floor       uint64
	events      []wire.Event
	keys        []*signingKey
	published   int // how many of keys are in the JWKS
	credential  string
	opaque      map[string]map[string]any
	members     wire.Members  // returned by every node
	former      []string      // former issuer URLs
	others      []wire.Issuer // issuers of other tenants
	outageBound uint64
	covers      string        // the tenants that the credential is for
	wake        chan struct{} // closed and renewed at each event
}

type signingKey struct {
	id      string
	private *ecdsa.PrivateKey
}

func newFakeCluster(t testing.TB, id string) *fakeCluster {
	t.Cleanup(func() { time.Sleep(10 * time.Millisecond) }) // under synctest, dials and packets must arrive before the end
	c := &fakeCluster{t: t, id: id, epoch: 1, credential: "first", opaque: map[string]map[string]any{}, wake: make(chan struct{})}
	c.addKey("k1")
	c.published = 1
	return c
}

// exampleTB lets an example, which has no testing.T, use the fake cluster.
type exampleTB struct{ testing.TB }

func (exampleTB) Helper()        {}
func (exampleTB) Cleanup(func()) {}

// startExampleCluster starts a fake cluster with one node on a real port.
func startExampleCluster() (c *fakeCluster, nodeURL string, stop func()) {
	n := &fakeNode{c: newFakeCluster(exampleTB{}, "c1")}
	n.limit.Store(1 << 63)
	n.srv = httptest.NewServer(http.HandlerFunc(n.serve))
	return n.c, n.srv.URL, n.stop
}

func (c *fakeCluster) addKey(id string) {
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(c.t, err)
	c.keys = append(c.keys, &signingKey{id, k})
}

// append adds an event and wakes the long polls. It returns the seq.
func (c *fakeCluster) append(e wire.Event) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.head++
	e.Seq = c.head
	c.events = append(c.events, e)
	close(c.wake)
	c.wake = make(chan struct{})
	return e.Seq
}

func (c *fakeCluster) revoke(kind, target string) uint64 {
	return c.append(wire.Event{Tenant: "default", Issuer: issuer, Kind: kind, Target: target, ExpiresAt: time.Now().Unix() + 3600})
}

// restore starts a new epoch with an empty log. Sequence numbers keep increasing.
func (c *fakeCluster) restore() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.epoch++
	c.head += 1 << 32
	c.floor = c.head
	c.events = nil
	close(c.wake)
	c.wake = make(chan struct{})
}

// dropEvents drops all events, as if they had expired by the cluster clock.
func (c *fakeCluster) dropEvents() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.floor = c.head
	c.events = nil
}

// compact makes everything up to the head reachable by snapshot alone.
func (c *fakeCluster) compact() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.floor = c.head
}

func (c *fakeCluster) jwks() []byte {
	var keys []verify.Key
	for _, k := range c.keys[:c.published] {
		keys = append(keys, verify.Key{ID: k.id, Alg: verify.ES256, Public: &k.private.PublicKey})
	}
	return verify.AppendJWKS(nil, keys)
}

// mint signs a token with the cluster's current epoch and head.
func (c *fakeCluster) mint(claims map[string]any) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now().Unix()
	all := map[string]any{
		"iss": issuer, "sub": "alice", "client_id": "orders", "aud": "api", "jti": rand.Text(), "scope": "read write",
		"iat": now, "exp": now + 600, "ev": fmt.Sprintf("%d.%d", c.epoch, c.head), "gid": "g1",
	}
	for k, v := range claims {
		if all[k] = v; v == nil {
			delete(all, k)
		}
	}
	return sign(c.t, c.keys[len(c.keys)-1], "at+jwt", all)
}

func sign(t testing.TB, k *signingKey, typ string, claims map[string]any) string {
	t.Helper()
	header, err := json.Marshal(map[string]string{"alg": "ES256", "typ": typ, "kid": k.id})
	require.NoError(t, err)
	payload, err := json.Marshal(claims)
	require.NoError(t, err)
	e := base64.RawURLEncoding
	text := e.EncodeToString(header) + "." + e.EncodeToString(payload)
	sum := sha256.Sum256([]byte(text))
	r, s, err := ecdsa.Sign(rand.Reader, k.private, sum[:])
	require.NoError(t, err)
	return text + "." + e.EncodeToString(append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...))
}

// fakeNode serves the gateway API over real HTTP. Its head may lag behind the cluster's.
type fakeNode struct {
	c              *fakeCluster
	srv            *httptest.Server
	region         string // guarded by c.mu, like roundTrip
	roundTrip      time.Duration
	limit          atomic.Uint64 // events above it are not here yet
	page           atomic.Int64  // items in one delta; 0: all
	polls          atomic.Int64
	jwks           atomic.Int64
	introspections atomic.Int64
	interceptor    atomic.Pointer[func(http.ResponseWriter, *http.Request) bool] // returns true if it wrote the response
	frozen         atomic.Pointer[chan struct{}]                                 // requests hang until closed
}

// network connects the gateways to the fake nodes. It has no sockets, so tests can use synctest.
var network faketime.Network

func startHTTPServer(t testing.TB, handler http.HandlerFunc) *httptest.Server {
	t.Helper()
	listener, err := network.Listen("127.0.0.1:0")
	require.NoError(t, err)
	s := &httptest.Server{Listener: listener, Config: &http.Server{Handler: handler}}
	s.Start()
	return s
}

func (c *fakeCluster) start() *fakeNode {
	n := &fakeNode{c: c}
	n.limit.Store(1 << 63)
	n.srv = startHTTPServer(c.t, n.serve)
	c.t.Cleanup(n.stop)
	return n
}

func (n *fakeNode) stop() {
	n.thaw()
	n.srv.CloseClientConnections()
	n.srv.Close()
}

func (n *fakeNode) freeze() {
	ch := make(chan struct{})
	n.frozen.Store(&ch)
}

func (n *fakeNode) thaw() {
	if ch := n.frozen.Swap(nil); ch != nil {
		close(*ch)
	}
}

func (n *fakeNode) intercept(fn func(http.ResponseWriter, *http.Request) bool) {
	n.interceptor.Store(&fn)
}

func (n *fakeNode) serve(w http.ResponseWriter, r *http.Request) {
	if ch := n.frozen.Load(); ch != nil {
		select {
		case <-*ch:
		case <-r.Context().Done():
			return
		}
	}

	n.c.mu.Lock()
	credential, roundTrip := n.c.credential, n.roundTrip
	n.c.mu.Unlock()
	time.Sleep(roundTrip)

	if r.Header.Get("Authorization") != "Bearer "+credential {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	if r.Header.Get(wire.HeaderFailMode) == "" || r.Header.Get(wire.HeaderBound) == "" {
		w.WriteHeader(http.StatusBadRequest) // a receipt could not evaluate this gateway
		return
	}

	if fn := n.interceptor.Load(); fn != nil && (*fn)(w, r) {
		return
	}

	switch r.URL.Path {
	case "/gateway/v1/jwks":
		n.jwks.Add(1)
		n.c.mu.Lock()
		k := wire.Keys{
			Cluster: n.c.id, Covers: n.c.covers, Epoch: n.c.epoch, Head: n.headLocked(),
			Issuers: append([]wire.Issuer{
				{Tenant: "default", Issuer: issuer, FormerIssuers: n.c.former, JWKS: n.c.jwks(), OutageBound: n.c.outageBound},
			}, n.c.others...),
		}
		n.c.mu.Unlock()
		w.Header().Set("Content-Type", wire.TypeJSON)
		_, _ = w.Write(k.AppendJSON(nil))
	case "/gateway/v1/revocations":
		n.polls.Add(1)
		n.serveDelta(w, r)
	case "/gateway/v1/revocations/snapshot":
		n.serveSnapshot(w)
	case "/gateway/v1/members":
		n.c.mu.Lock()
		m := n.c.members
		m.Cluster = cmp.Or(m.Cluster, n.c.id)
		m.Region = n.region
		n.c.mu.Unlock()
		w.Header().Set("Content-Type", wire.TypeJSON)
		_, _ = w.Write(m.AppendJSON(nil))
	case "/oauth2/introspect":
		n.introspections.Add(1)
		n.serveIntrospection(w, r)
	default:
		http.NotFound(w, r)
	}
}

func (n *fakeNode) headLocked() uint64 { return min(n.c.head, n.limit.Load()) }

func (n *fakeNode) serveDelta(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	since, err := strconv.ParseUint(q.Get("since"), 10, 63)
	wait, errWait := time.ParseDuration(q.Get("wait"))
	if err != nil || errWait != nil || q.Get("instance") == "" {
		w.WriteHeader(http.StatusBadRequest)
		return
	}

	deadline := time.NewTimer(wait)
	defer deadline.Stop()
	for {
		d, refused, wake := n.buildDelta(since, q.Get("epoch"))
		if refused != nil {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(refused.Status)
			_, _ = w.Write(refused.AppendJSON(nil))
			return
		}
		if d.Head > since || wait == 0 {
			n.write(w, r, d)
			return
		}
		select {
		case <-wake:
		case <-deadline.C:
			wait = 0
		case <-r.Context().Done():
			return
		}
	}
}

func (n *fakeNode) buildDelta(since uint64, epoch string) (*wire.Delta, *wire.Refusal, chan struct{}) {
	c := n.c
	c.mu.Lock()
	defer c.mu.Unlock()
	head := n.headLocked()
	refuse := func(status int, code string) (*wire.Delta, *wire.Refusal, chan struct{}) {
		return nil, &wire.Refusal{Status: status, Code: code, Epoch: c.epoch, Head: head}, nil
	}

	switch {
	case epoch != "" && epoch != strconv.FormatUint(c.epoch, 10):
		return refuse(409, wire.Epoch)
	case since > c.head:
		return refuse(409, wire.Ahead)
	case since > head:
		return refuse(409, wire.Behind)
	case since < c.floor:
		return refuse(410, wire.Compacted)
	}

	d := &wire.Delta{Cluster: c.id, Epoch: c.epoch, Head: head}
	for _, e := range c.events {
		if e.Seq <= since || e.Seq > head {
			continue
		}
		if page := n.page.Load(); page > 0 && len(d.Items) == int(page) {
			d.Truncated = true
			break
		}
		d.Items = append(d.Items, e)
	}
	return d, nil, c.wake
}

func (n *fakeNode) write(w http.ResponseWriter, r *http.Request, d *wire.Delta) {
	if r.Header.Get("Accept") == wire.TypeProto {
		w.Header().Set("Content-Type", wire.TypeProto)
		_, _ = w.Write(d.AppendProto(nil))
		return
	}
	w.Header().Set("Content-Type", wire.TypeJSON)
	_, _ = w.Write(d.AppendJSON(nil))
}

func (n *fakeNode) serveSnapshot(w http.ResponseWriter) {
	c := n.c
	c.mu.Lock()
	head, epoch := n.headLocked(), c.epoch
	events := append([]wire.Event(nil), c.events...)
	c.mu.Unlock()
	w.Header().Set("Content-Type", wire.TypeSnapshot)
	w.Header().Set(wire.HeaderClock, strconv.FormatInt(time.Now().Unix(), 10))
	_ = wire.EncodeSnapshot(w, c.id, epoch, head, func(yield func(wire.Event, error) bool) {
		for _, e := range events {
			if e.Seq <= head && e.Kind != wire.KindKeys && !yield(e, nil) {
				return
			}
		}
	})
}

func (n *fakeNode) serveIntrospection(w http.ResponseWriter, r *http.Request) {
	n.c.mu.Lock()
	answer, known := n.c.opaque[r.PostFormValue("token")]
	n.c.mu.Unlock()
	if !known {
		answer = map[string]any{"active": false}
	}
	w.Header().Set("Content-Type", wire.TypeJSON)
	_ = json.NewEncoder(w).Encode(answer)
}

// truncateResponse returns an interceptor that sends the first at bytes of the normal response and then
// closes the connection.
func (n *fakeNode) truncateResponse(at int) func(http.ResponseWriter, *http.Request) bool {
	return func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/gateway/v1/revocations" {
			return false
		}
		whole := httptest.NewRecorder()
		n.serveDelta(whole, r)
		var raw bytes.Buffer
		res := whole.Result()
		res.ContentLength = int64(whole.Body.Len())
		_ = res.Write(&raw)
		conn, _, err := w.(http.Hijacker).Hijack()
		if err != nil {
			return false
		}
		_, _ = conn.Write(raw.Bytes()[:min(at, raw.Len()-1)])
		_ = conn.Close()
		return true
	}
}

// testClock is the machine's clock with an offset that a test moves.
type testClock struct {
	begin      time.Time
	wall, boot atomic.Int64
}

func newClock() *testClock { return &testClock{begin: time.Now()} }

// suspend simulates a suspended machine. The boot and wall clocks advance, but Go's monotonic clock does not.
func (c *testClock) suspend(d time.Duration) {
	c.wall.Add(int64(d))
	c.boot.Add(int64(d))
}

func (c *testClock) clock() core.Clock {
	return core.Clock{
		Now:  func() time.Time { return c.now() },
		Boot: func() time.Duration { return time.Since(c.begin) + time.Duration(c.boot.Load()) },
	}
}

func (c *fakeCluster) config(nodes ...*fakeNode) core.Config {
	file := filepath.Join(c.t.TempDir(), "credential")
	require.NoError(c.t, os.WriteFile(file, []byte("first\n"), 0o600))
	cfg := core.Config{CredentialFile: file, CacheBytes: 1 << 20, Audience: []string{"*"}} // audience_test.go has the default
	cfg.Dial = func(ctx context.Context, _, addr string) (net.Conn, error) { return network.Dial(ctx, addr) }
	cfg.Clock.Boot = newClock().clock().Boot // the system's boot clock would ignore synctest
	for _, n := range nodes {
		cfg.Nodes = append(cfg.Nodes, n.srv.URL)
	}
	return cfg
}

// startGateway creates and runs a gateway until the test ends or the returned function is called.
func startGateway(t testing.TB, cfg core.Config) (*core.Gateway, func()) {
	t.Helper()
	g, err := core.New(cfg)
	require.NoError(t, err)
	return g, runGateway(t, g)
}

// runGateway runs g until the test ends or stop is called.
func runGateway(t testing.TB, g *core.Gateway) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- g.Run(ctx) }()
	var once sync.Once
	stop = func() {
		once.Do(func() {
			cancel()
			err := <-done
			assert.NoError(t, err, "Run")
		})
	}
	t.Cleanup(stop)
	return stop
}

func waitForSync(t testing.TB, g *core.Gateway, c *fakeCluster) {
	t.Helper()
	testwait.Until(t, "the gateway to reach the cluster's head", func() bool {
		s := g.Status()
		c.mu.Lock()
		defer c.mu.Unlock()
		return s.State == core.Synced && s.Epoch == c.epoch && s.Head == c.head
	})
}

func rejectionReason(g *core.Gateway, token string) core.Reason {
	_, err := g.Validate(context.Background(), core.Request{Token: token})
	return reasonOrNone(err)
}

func reasonOrNone(err error) core.Reason {
	if err == nil {
		return ""
	}
	return core.ReasonOf(err)
}

func assertReason(t testing.TB, g *core.Gateway, token string, want core.Reason) {
	t.Helper()
	assert.Equal(t, want, rejectionReason(g, token))
}

// now returns the wall clock plus the offset. After a real suspension the monotonic reading would lack the
// offset, but package time cannot build such a value. The reading is therefore stripped, and the boot clock
// shows the pause.
func (c *testClock) now() time.Time {
	return time.Now().Add(time.Duration(c.wall.Load())).Round(0)
}
