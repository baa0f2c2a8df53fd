package integration

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp/fasthttputil"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/adminapi"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/test/testutil/testkey"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/testserver"
	"github.com/keyraft/keyraft/tokens"
)

func TestMain(m *testing.M) { testnode.Main(m) }

const (
	adminToken   = testnode.AdminToken
	acmeToken    = "the-admin-token-of-acme-0123456789"
	expiredToken = "an-admin-token-whose-time-is-over-1"
	issuer       = testnode.Issuer
)

// testEnv serves the admin API of one node.
type testEnv struct {
	svc        *testserver.Services
	loopback   bool   // allows key managers on loopback after the next call to serve
	mailServer string // smtp.addr
	*testnode.Node
	t        testing.TB
	ring     *seal.Keyring
	fsm      *fsm.FSM
	lagging  *atomic.Pointer[state.View]
	noLeader *atomic.Bool
	http     *http.Client

	mu         sync.Mutex
	before     func(c command.Command) // called before the next proposal
	proposeErr atomic.Pointer[error]   // if set, every proposal fails with this error

	counted     atomic.Int64
	clockOffset atomic.Int64 // how far the admin API's clock is ahead
	calls       chan string  // calls that the fake cluster received
	clusterErr  atomic.Pointer[error]
	gateways    []adminapi.Instance
	sealing     []member.Sealing

	onRestore func() // called before the fake cluster reads the upload
	receipt   func(adminapi.Revocation, time.Duration) ([]adminapi.Confirmation, bool)
	routes    []httpapi.Route
	dryRuns   *adminapi.DryRuns
}

func newTestEnv(t testing.TB) *testEnv {
	t.Helper()
	w := &testEnv{t: t, calls: make(chan string, 100)}
	w.receipt = func(adminapi.Revocation, time.Duration) ([]adminapi.Confirmation, bool) { return nil, true }
	w.Node = testnode.New(t, testnode.Options{Now: time.Now, Before: w.interceptProposal})
	w.ring = w.Ring
	w.fsm = w.FSM
	w.lagging = &w.Lagging
	w.noLeader = &w.NoLeader
	w.mustApply(&command.PutTenant{Tenant: &state.Tenant{Id: "acme", DisplayName: "ACME"}})
	w.mustApply(&command.PutAdminToken{Hash: w.Hash(acmeToken), Token: &state.AdminToken{Id: "acme-1", Tenant: "acme"}})
	w.mustApply(&command.PutAdminToken{
		Hash: w.Hash(expiredToken), Token: &state.AdminToken{Id: "over", ExpiresAt: time.Now().Add(-time.Minute).UnixMilli()},
	})
	w.serve()
	return w
}

// interceptProposal runs the before hook and returns the injected error, if any.
func (w *testEnv) interceptProposal(c command.Command) error {
	w.mu.Lock()
	before := w.before
	w.before = nil // run once, because the hook may propose commands too
	w.mu.Unlock()
	if before != nil {
		before(c)
	}
	if err := w.proposeErr.Load(); err != nil {
		return *err
	}
	return nil
}

func (w *testEnv) mustApply(c command.Command) command.Result {
	w.t.Helper()
	return w.MustPropose(w.t, c)
}

func (w *testEnv) recordClusterCall(call string) error {
	w.calls <- call
	if err := w.clusterErr.Load(); err != nil {
		return *err
	}
	return nil
}

// fakeCluster returns a single-node cluster that records its calls.
func (w *testEnv) fakeCluster() adminapi.Cluster {
	return adminapi.Cluster{
		Certificates: func(context.Context) map[string][]adminapi.Expiring { return nil },
		LogLevels:    func(context.Context) map[string]adminapi.LogLevel { return nil },
		SetLogLevel:  func(context.Context, adminapi.LogLevelChange) (map[string]adminapi.LogLevel, error) { return nil, nil },

		Status: w.Status,
		Members: func(context.Context) ([]member.Node, error) {
			return []member.Node{
				{
					ID: "n1", Role: "leader", Suffrage: "voter", State: "ready", APIAddr: "127.0.0.1:9763",
					ClusterAddr: "127.0.0.1:9764", AppliedIndex: w.fsm.View().Index(),
				},
			}, nil
		},
		Remove: func(_ context.Context, id string, force bool) error {
			if force {
				return w.recordClusterCall("force remove " + id)
			}
			return w.recordClusterCall("remove " + id)
		},
		Promote:     func(_ context.Context, id string) error { return w.recordClusterCall("promote " + id) },
		Transfer:    func(_ context.Context, id string) error { return w.recordClusterCall("transfer " + id) },
		ParseIssuer: func(issuer string) (string, error) { return issuer, nil },
		ResetClock:  func(context.Context) error { return w.recordClusterCall("reset clock") },
		JoinToken: func(_ context.Context, ttl time.Duration, nonVoter bool) (string, time.Time, error) {
			kind := "voter"
			if nonVoter {
				kind = "nonvoter"
			}
			return "krj1_token", time.Now().Add(ttl), w.recordClusterCall("join " + kind + " " + ttl.String())
		},
		Checksum: w.fsm.Checksum,
		Backup: func(ctx context.Context, out io.Writer) error {
			if err := w.recordClusterCall("backup"); err != nil {
				return err
			}
			s, err := w.fsm.Snapshot(time.Now().UnixMilli())
			if err != nil {
				return err
			}
			defer s.Release()
			_, err = s.WriteTo(out)
			return err
		},
		Restore: func(_ context.Context, in io.Reader, how member.RestoreOptions) (member.RestoreResult, error) {
			if w.onRestore != nil {
				w.onRestore()
			}
			n, err := io.Copy(io.Discard, in)
			if err != nil {
				return member.RestoreResult{}, err
			}
			call := "restore"
			if how.Foreign {
				call = "restore foreign"
			}
			if how.Exact {
				call += " exactly"
			}
			return member.RestoreResult{Epoch: 2, Index: uint64(n), Head: 9}, w.recordClusterCall(call)
		},
		Metrics: func(context.Context) map[string]adminapi.NodeMetrics {
			n := w.counted.Add(100)
			return map[string]adminapi.NodeMetrics{"n1": {
				Backups: w.svc.Backups.List(),
				Tokens:  map[string]uint64{"client_credentials": uint64(n)}, Requests: uint64(2 * n), Refused: 5,
				Token: adminapi.Histogram{Bounds: []float64{0.001, 0.01}, Counts: []uint64{uint64(n) / 2, uint64(n)}, All: uint64(n)},
			}}
		},
		Sealing:          func(context.Context) []member.Sealing { return w.sealing },
		RotateCA:         func(context.Context) (*state.ClusterKey, error) { return nil, w.recordClusterCall("ca") },
		RotateGossipKey:  func(_ context.Context, pool string) error { return w.recordClusterCall("gossip " + pool) },
		GatewayGossipKey: func() ([]byte, error) { return bytes.Repeat([]byte{7}, 32), nil },
	}
}

func (w *testEnv) serve() {
	w.t.Helper()
	cfg := testserver.Config{Vendors: []keymanagers.Vendor{vendor}, RSAKeys: testkey.GenerateRSA, PasswordCost: testkey.PasswordCost}
	cfg.Dev = w.loopback
	cfg.SMTP.Addr = w.mailServer
	cfg.SMTP.From = "login@example.com"
	var err error
	w.svc, err = testserver.Assemble(w.Node, cfg)
	require.NoError(w.t, err)

	deps := w.svc.AdminDeps(w.fakeCluster(), func(*state.View) []string { return []string{"http://node2:9763"} })
	deps.Now = func() time.Time { return time.Now().Add(time.Duration(w.clockOffset.Load())) }
	deps.Gateways = adminapi.Gateways{
		Instances: func(context.Context) ([]adminapi.Instance, error) { return w.gateways, nil },
		Receipt: func(
			_ context.Context, r adminapi.Revocation, d time.Duration, progress func([]adminapi.Confirmation),
		) ([]adminapi.Confirmation, bool) {
			lines, complete := w.receipt(r, d)
			if progress != nil {
				progress(lines)
			}
			return lines, complete
		},
	}

	w.routes, err = adminapi.Routes(deps)
	require.NoError(w.t, err)
	w.dryRuns = deps.DryRuns
	w.dryRuns.Callers.Now = deps.Now
	w.dryRuns.Divert(w.routes)
	w.t.Cleanup(func() { deps.DryRuns.Run(w.t.Context()) }) // the context has ended by then

	ln := fasthttputil.NewInmemoryListener()
	w.http = testnode.Serve(w.t, ln, ln.Dial, httpapi.Config{Routes: w.routes, View: w.View})
}

type response struct {
	status int
	header http.Header
	body   []byte
}

// call sends a request as the operator. headers are name-value pairs that override the defaults.
func (w *testEnv) call(method, path, body string, headers ...string) response {
	w.t.Helper()
	defaults := []string{"Authorization", "Bearer " + adminToken}
	if body != "" {
		defaults = append(defaults, "Content-Type", "application/json")
	}
	resp, err := testnode.Send(context.Background(), w.http, method, "http://node"+path, body, append(defaults, headers...)...)
	require.NoError(w.t, err, "%s %s", method, path)
	return response{resp.Status, resp.Header, resp.Body}
}

// expectJSON sends a request, requires the status want and returns the JSON response.
func (w *testEnv) expectJSON(want int, method, path, body string, headers ...string) map[string]any {
	w.t.Helper()
	resp := w.call(method, path, body, headers...)
	require.Equal(w.t, want, resp.status, "%s %s: %s", method, path, resp.body)
	out := map[string]any{}
	require.NoError(w.t, json.Unmarshal(resp.body, &out), "%s %s: %q", method, path, resp.body)
	return out
}

// expectProblem sends a request and requires a problem document with this status, code and field.
func (w *testEnv) expectProblem(status int, code, field, method, path, body string, headers ...string) response {
	w.t.Helper()
	resp := w.call(method, path, body, headers...)
	p := map[string]any{}
	if err := json.Unmarshal(resp.body, &p); err != nil {
		w.t.Errorf("%s %s: %d, no problem document: %q", method, path, resp.status, resp.body)
		return resp
	}
	named, _ := p["field"].(string)
	call := fmt.Sprintf("%s %s %.80s: %s", method, path, body, resp.body)
	assert.Equal(w.t, status, resp.status, call)
	if code != "" {
		assert.Equal(w.t, code, p["code"], call)
	}
	assert.Equal(w.t, field, named, call)
	assert.Equal(w.t, "application/problem+json", resp.header.Get("Content-Type"), call)
	assert.NotEqual(w.t, "", p["detail"], call)
	return resp
}

func (w *testEnv) nextClusterCall() string {
	select {
	case c := <-w.calls:
		return c
	default:
		return ""
	}
}

// mintClientToken returns a JWT for a client of the tenant, with these audiences.
func (w *testEnv) mintClientToken(tenant, client, scope string, audience ...string) string {
	w.t.Helper()
	return w.mintToken(&tokens.Claims{Tenant: tenant, Subject: client, ClientID: client, Scope: scope, Audience: audience})
}

func (w *testEnv) mintToken(c *tokens.Claims) string {
	w.t.Helper()
	if c.Grant == "" && c.Subject != c.ClientID {
		c.Grant = tokens.NewGrantID() // every user token has a grant ID
	}
	c.IssuedAt = time.Now().Unix()
	c.Expires = c.IssuedAt + 600
	token, err := w.svc.Minter.AppendJWT(w.t.Context(), nil, w.fsm.View(), c)
	require.NoError(w.t, err)
	return string(token)
}

// createSigningKey creates the first ES256 key of a tenant.
func (w *testEnv) createSigningKey(path string) map[string]any {
	w.t.Helper()
	return w.expectJSON(200, "POST", path+"/admin/v1/keys/rotate", `{"alg":"ES256"}`)
}

// putConsoleClient creates the client "console", which an administrator has given the scope for administration.
func putConsoleClient() *command.PutClient {
	return &command.PutClient{Client: &state.Client{
		Tenant: "default", Id: "console", Scopes: []string{"keyraft:admin"}, Approval: &state.Approval{By: "ops"},
	}}
}
