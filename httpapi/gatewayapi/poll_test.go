package gatewayapi_test

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/gatewayapi"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tokens"
)

const pollPath = "/gateway/v1/revocations"

func mustParseDelta(t testing.TB, resp testResponse) *wire.Delta {
	t.Helper()
	require.Equal(t, http.StatusOK, resp.status, "%s", resp.body)
	parse := wire.ParseJSON
	if resp.header.Get("Content-Type") == wire.TypeProto {
		parse = wire.ParseProto
	}
	d, err := parse(resp.body)
	require.NoError(t, err, "%s", resp.body)
	return d
}

func TestDeltaHoldsTheMembersOfTheContract(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	cred := n.mustCreateGateway("g1")
	seq := n.mustRevokeClient("default", "c1")

	resp := n.get(cred, pollPath+"?since=0")
	d := resp.object(t)
	assert.Equal(t, 1.0, d["epoch"], "delta %s", resp.body)
	assert.Equal(t, float64(seq), d["head"])
	assert.Equal(t, false, d["truncated"])
	items := d["items"].([]any)
	last := items[len(items)-1].(map[string]any)
	for name, want := range map[string]any{
		"seq": float64(seq), "tenant": "default", "issuer": issuer, "kind": "client", "target": "c1", "issued_before": 0.0,
	} {
		assert.Equal(t, want, last[name], name)
	}
	assert.GreaterOrEqual(t, last["expires_at"].(float64), float64(time.Now().Unix()))
	assert.Equal(t, "no-store", resp.header.Get("Cache-Control"))
	assert.Equal(t, "application/json", resp.header.Get("Content-Type"))
	compact := mustParseDelta(t, n.get(cred, pollPath+"?since=0&epoch=1", "Accept", wire.TypeProto))
	got := compact.Items[len(compact.Items)-1]
	assert.Equal(t, seq, got.Seq)
	assert.Empty(t, got.Issuer)
	assert.Equal(t, "c1", got.Target)
	empty := mustParseDelta(t, n.get(cred, fmt.Sprintf("%s?since=%d", pollPath, seq)))
	assert.Empty(t, empty.Items, "at the head")
	assert.Equal(t, seq, empty.Head, "at the head")
	assert.Len(t, mustParseDelta(t, n.get(cred, "/gateway/v1/events?since=0")).Items, len(items))
	some := mustParseDelta(t, n.get(cred, pollPath+"?since=0&kinds=token,subject"))
	assert.Empty(t, some.Items, "kinds that nothing is of")
	assert.Equal(t, seq, some.Head, "kinds that nothing is of")
}

// TestRestoreRevocationIncludesItsRange checks that a restore's blanket revocation includes the range of tokens it
// covers.
func TestRestoreRevocationIncludesItsRange(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	cred := n.mustCreateGateway("g1")
	backup := n.backup()
	n.mustRevokeClient("default", "c1")
	head := n.fsm.View().Head()
	n.restore(backup)

	for _, accept := range []string{wire.TypeJSON, wire.TypeProto} {
		d := mustParseDelta(t, n.get(cred, fmt.Sprintf("%s?since=%d", pollPath, head), "Accept", accept))
		found := false
		for _, e := range d.Items {
			if e.Kind == "keymanager" {
				found = true
			}
		}
		assert.EqualValues(t, 2, d.Epoch, accept)
		assert.True(t, found, accept)
	}
}

func (n *testServer) backup() []byte {
	n.t.Helper()
	s, err := n.fsm.Snapshot(time.Now().UnixMilli())
	require.NoError(n.t, err)
	defer s.Release()
	var out bytes.Buffer
	_, err = s.WriteTo(&out)
	require.NoError(n.t, err)
	return out.Bytes()
}

// restore replaces the state as a cluster does.
func (n *testServer) restore(backup []byte) {
	n.t.Helper()
	applyMu.Lock()
	defer applyMu.Unlock()
	var out bytes.Buffer
	_, err := fsm.PrepareRestore(bytes.NewReader(backup), &out, filepath.Join(n.t.TempDir(), "scratch"), storage.Options{}, fsm.RestorePlan{
		Now: n.fsm.View(), Head: n.fsm.View().Head(), Index: n.index + 1, Clock: time.Now().UnixMilli(),
	})
	require.NoError(n.t, err)
	require.NoError(n.t, n.fsm.Restore(&out))
	n.index = n.fsm.View().Index()
}

// TestSinceIsStrict checks that a malformed "since" gives 400, and a value above the head gives 409 with an
// error code, never an empty 200.
func TestSinceIsStrict(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	cred := n.mustCreateGateway("g1")
	n.mustRevokeClient("default", "c1")

	for _, tt := range []struct {
		query, code string
		status      int
	}{
		{"", "invalid_request", 400}, {"since=", "invalid_request", 400}, {"since=-1", "invalid_request", 400},
		{"since=1e3", "invalid_request", 400},
		{"since=0x10", "invalid_request", 400}, {"since=%2B5", "invalid_request", 400}, {"since=05",
			"invalid_request", 400}, {"since=1.0", "invalid_request", 400},
		{"since=1&since=2", "invalid_request", 400}, {"since=18446744073709551616", "invalid_request", 400},
		{"since=9223372036854775808", "invalid_request", 400},
		{"since=NaN", "invalid_request", 400}, {"since=%d9%a1", "invalid_request", 400},
		{"since=9223372036854775807", "ahead", 409}, {"since=99", "ahead", 409}, {"since=99&wait=30s", "ahead", 409},
		{"since=0&epoch=7", "epoch", 409}, {"since=0&epoch=0", "epoch", 409}, {"since=0&epoch=x", "invalid_request", 400},
		{"since=0&instance=a%20b", "invalid_request", 400}, {"since=0&kinds=tokens", "invalid_request", 400},
		{"since=0&wait=abc", "invalid_request", 400},
	} {
		resp := n.get(cred, pollPath+"?"+tt.query)
		p := resp.object(t)
		assert.Equal(t, tt.status, resp.status, "%q: %s", tt.query, resp.body)
		assert.Equal(t, tt.code, p["code"], "%q: %s", tt.query, resp.body)
		assert.Equal(t, "application/problem+json", resp.header.Get("Content-Type"), "%q", tt.query)

		if tt.status == 409 {
			assert.Subset(t, p, map[string]any{"epoch": 1.0, "head": float64(n.fsm.View().Head())}, tt.query)
		}
		if tt.status == 409 {
			r, err := wire.ParseRefusal(resp.body)
			require.NoError(t, err, "%q", tt.query)
			assert.Equal(t, tt.code, r.Code, "%q: %+v", tt.query, r)
		}
	}
}

// TestNodeBehindTheGatewayAsksTheLeader checks that a node that is behind the caller contacts the leader, and
// reports an error if it cannot.
func TestNodeBehindTheGatewayAsksTheLeader(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	cred := n.mustCreateGateway("g1")
	lag := n.fsm.View()
	n.lagging.Store(lag)
	seq := n.mustRevokeClient("default", "c1")
	assert.Equal(t, seq, mustParseDelta(t, n.get(cred, fmt.Sprintf("%s?since=%d", pollPath, seq))).Head)
	n.lagging.Store(lag)
	n.noLeader.Store(true)
	resp := n.get(cred, fmt.Sprintf("%s?since=%d", pollPath, seq))
	p := resp.object(t)
	assert.Equal(t, 409, resp.status, "without a leader: %s", resp.body)
	assert.Equal(t, "behind", p["code"], "without a leader")
}

func TestNodeBehindTheGatewayCatchesUpBeforeItIntrospects(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{deps: func(d *gatewayapi.Deps) {
		d.Introspect = func(context.Context, *state.View, *state.KeyManager, string, bool) (*verify.Claims, bool, error) {
			return &verify.Claims{}, true, nil
		}
	}})
	cred := n.mustCreateGateway("g1")
	manager := &state.KeyManager{Tenant: "default", Name: "corp", Type: "oidc", Issuer: "https://corp.example"}
	generation := n.must(&command.PutKeyManager{KeyManager: manager}).Generation
	lag := n.fsm.View()
	manager.Disabled = true
	n.must(&command.PutKeyManager{KeyManager: manager, Expect: generation})
	introspect := func(head uint64) int {
		n.lagging.Store(lag)
		resp, err := testnode.Send(t.Context(), n.http, "POST", "http://node/gateway/v1/introspect",
			fmt.Sprint("tenant=default&key_manager=corp&token=x&head=", head),
			"Authorization", "Bearer "+cred, "Content-Type", "application/x-www-form-urlencoded")
		require.NoError(t, err)
		return resp.Status
	}
	assert.Equal(t, 404, introspect(n.fsm.View().Head()), "the key manager is disabled")
	n.noLeader.Store(true)
	assert.Equal(t, 503, introspect(n.fsm.View().Head()), "without a leader")
	assert.Equal(t, 200, introspect(lag.Head()), "a gateway that is not ahead needs no leader")
}

// TestAGatewayThatSawAnEventFirstIsNotAhead checks a poll that arrives while the leader still applies the
// event that the gateway has just received. The read index does not cover that event yet.
func TestAGatewayThatSawAnEventFirstIsNotAhead(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	var unpublished atomic.Pointer[state.View] // the old state, until a read index has returned it
	n := startServer(w, options{deps: func(d *gatewayapi.Deps) {
		d.View = func(ctx context.Context, f state.Freshness) (*state.View, error) {
			old := unpublished.Load()
			if old == nil {
				return w.View(ctx, f)
			}
			if f == state.Linearizable {
				unpublished.Store(nil)
			}
			return old, nil
		}
	}})
	cred := n.mustCreateGateway("g1")
	unpublished.Store(n.fsm.View())
	seq := n.mustRevokeClient("default", "c1")
	assert.Equal(t, seq, mustParseDelta(t, n.get(cred, fmt.Sprintf("%s?since=%d", pollPath, seq))).Head)
}

// TestUnconfirmedNodeSendsNoEmptyDelta checks that a node that has not confirmed its state since startup returns
// 409, not an empty delta.
func TestUnconfirmedNodeSendsNoEmptyDelta(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	cred := n.mustCreateGateway("g1")
	n.unproven.Store(true)
	n.noLeader.Store(true)
	resp := n.get(cred, pollPath+"?since=0")
	p := resp.object(t)
	assert.Equal(t, 409, resp.status, "%s", resp.body)
	assert.Equal(t, "behind", p["code"])
	resp = n.get(cred, "/gateway/v1/jwks")
	assert.Equal(t, 503, resp.status, "jwks: %s", resp.body)
	assert.NotEmpty(t, resp.header.Get("Retry-After"), "jwks")
	resp = n.get("somebody-elses-credential", pollPath+"?since=0")
	assert.Equal(t, 503, resp.status, "a credential that can't be looked up")
}

// TestPositionBelowTheFloorIsGone checks that a position below the floor gives 410 with an error code, and the
// floor itself gives a delta. A different epoch gives 409 with the current epoch.
func TestPositionBelowTheFloorIsGone(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		cred := n.mustCreateGateway("g1")

		// A revocation that ends in the next second would be rejected if that second began before it was applied.
		short := n.must(&command.Revoke{Tenant: "default", TargetKind: "token", Target: "t1", ExpiresAt: time.Now().Unix() + 60}).Seq
		last := n.mustRevokeClient("default", "c1")
		before := n.fsm.View()
		testwait.Until(t, "the first revocation to expire", func() bool {
			n.must(&command.Expire{UpTo: time.Now().Add(4 * time.Minute).UnixMilli(), Limit: 100})
			_ = n.must(&command.ClockAdvance{To: n.fsm.View().Clock() + 60_000})
			return n.fsm.View().Counters().Floor >= short
		})

		floor := n.fsm.View().Counters().Floor
		resp := n.get(cred, fmt.Sprintf("%s?since=%d", pollPath, floor-1))
		p := resp.object(t)
		assert.Equal(t, 410, resp.status, "below the floor: %s", resp.body)
		assert.Equal(t, "compacted", p["code"], "below the floor")
		assert.Equal(t, "/gateway/v1/revocations/snapshot", p["snapshot"], "below the floor")

		n.lagging.Store(before)
		resp = n.get(cred, fmt.Sprintf("%s?since=%d", pollPath, floor-1))
		assert.Equal(t, 410, resp.status, "below a floor that has moved since the view was taken: %s", resp.body)
		n.lagging.Store(nil)

		d := mustParseDelta(t, n.get(cred, fmt.Sprintf("%s?since=%d", pollPath, floor)))
		require.Len(t, d.Items, 1, "at the floor")
		assert.Equal(t, last, d.Items[0].Seq, "at the floor")

		backup := n.backup()
		n.restore(backup)
		resp = n.get(cred, fmt.Sprintf("%s?since=%d&epoch=1", pollPath, last))
		p = resp.object(t)
		assert.Equal(t, 409, resp.status, "of the epoch before: %s", resp.body)
		assert.Equal(t, "epoch", p["code"], "of the epoch before")
		assert.Equal(t, 2.0, p["epoch"], "of the epoch before")
	})
}

func TestLongPollWakesAtTheRevocation(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		cred := n.mustCreateGateway("g1")
		head := n.fsm.View().Head()
		got := make(chan testResponse, 1)
		go func() {
			got <- n.get(cred, fmt.Sprintf("%s?since=%d&wait=30s&instance=i1", pollPath, head))
		}()
		testwait.Until(t, "the poll to wait", func() bool { return len(n.instances()) == 1 })
		start := time.Now()
		seq := n.mustRevokeClient("default", "c1")
		d := mustParseDelta(t, <-got)
		require.Len(t, d.Items, 1)
		assert.Equal(t, seq, d.Items[0].Seq)
		assert.LessOrEqual(t, time.Since(start), 2*time.Second)
		start = time.Now()
		d = mustParseDelta(t, n.get(cred, fmt.Sprintf("%s?since=%d&wait=50ms", pollPath, seq)))
		assert.Empty(t, d.Items, "at the end of the wait")
		assert.Equal(t, seq, d.Head, "at the end of the wait")
		assert.LessOrEqual(t, time.Since(start), 5*time.Second, "at the end of the wait")
	})
}

// TestLongPollConfirmsFreshnessBeforeItAnswers checks that a long poll confirms freshness again when its wait ends
// (I7).
func TestLongPollConfirmsFreshnessBeforeItAnswers(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		cred := n.mustCreateGateway("g1")
		got := make(chan testResponse, 1)
		go func() {
			got <- n.get(cred, fmt.Sprintf("%s?since=%d&wait=300ms&instance=i1", pollPath, n.fsm.View().Head()))
		}()
		testwait.Until(t, "the poll to wait", func() bool { return len(n.instances()) == 1 })
		n.unproven.Store(true)
		n.noLeader.Store(true)
		resp := <-got
		assert.Equal(t, 409, resp.status, "%s", resp.body)
		assert.Equal(t, "behind", resp.object(t)["code"])
	})
}

// TestRevokedCredentialEndsItsLongPoll checks that revoking a credential ends its long poll within 5 seconds.
func TestRevokedCredentialEndsItsLongPoll(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		cred, other := n.mustCreateGateway("g1"), n.mustCreateGateway("g2")
		var wg sync.WaitGroup
		got, kept := make(chan testResponse, 1), make(chan testResponse, 1)
		head := n.fsm.View().Head()
		wg.Go(func() { got <- n.get(cred, fmt.Sprintf("%s?since=%d&wait=60s&instance=i1", pollPath, head)) })
		wg.Go(func() { kept <- n.get(other, fmt.Sprintf("%s?since=%d&wait=60s&instance=i2", pollPath, head)) })
		testwait.Until(t, "both to wait", func() bool { return len(n.instances()) == 2 })
		start := time.Now()
		n.must(&command.DeleteGateway{Id: "g1"})
		resp := <-got
		assert.Equal(t, 401, resp.status, "%s", resp.body)
		assert.Contains(t, resp.header.Get("WWW-Authenticate"), `error="invalid_token"`)
		assert.LessOrEqual(t, time.Since(start), 5*time.Second)
		n.mustRevokeClient("default", "c1")
		resp = <-kept
		assert.Equal(t, 200, resp.status, "another gateway's poll: %s", resp.body)
		wg.Wait()
		assert.Equal(t, 401, n.get(cred, pollPath+"?since=0").status, "the deleted credential")
	})
}

func TestGatewayEndpointsRequireACredential(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	cred := n.mustCreateGateway("g1")
	lag := n.fsm.View()
	for _, path := range []string{
		pollPath + "?since=0", "/gateway/v1/events?since=0", "/gateway/v1/revocations/snapshot", "/gateway/v1/jwks",
		"/gateway/v1/members", "/gateway/v1/key-managers", "/gateway/v1/apis",
	} {
		resp := n.get(cred, path)
		assert.Equal(t, 200, resp.status, "%s with the credential: %s", path, resp.body)
		assert.Equal(t, 200, n.get(adminToken, path).status, "%s with the admin token in --dev", path)
		for _, token := range []string{"", "wrong-credential"} {
			resp := n.get(token, path)
			assert.Equal(t, 401, resp.status, "%s with %q", path, token)
			assert.NotEmpty(t, resp.header.Get("WWW-Authenticate"), "%s with %q", path, token)
		}
		assert.Equal(t, 401, n.get("", path, "Authorization", "Basic dXNlcjpwdw==").status, "%s with Basic", path)
	}
	n.lagging.Store(lag)
	resp := n.get(n.mustCreateGateway("g2"), pollPath+"?since=0")
	assert.Equal(t, 200, resp.status, "a credential that this node has not applied yet")
	strict := startServer(newTestEnv(t), options{deps: func(d *gatewayapi.Deps) { d.Operators = false }})
	assert.Equal(t, 401, strict.get(adminToken, pollPath+"?since=0").status, "an admin token outside of --dev")
}

// TestTenantsAreKeptApart checks that a credential for one tenant receives no data of another.
func TestTenantsAreKeptApart(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	n.mustCreateTenant("acme")
	cred := n.mustCreateGateway("g1", "acme")
	n.mustRevokeClient("default", "theirs")
	seq := n.mustRevokeClient("acme", "ours")
	n.mustRevokeClient("default", "theirs-too")

	for _, path := range []string{pollPath, "/gateway/v1/events"} {
		d := mustParseDelta(t, n.get(cred, path+"?since=0"))
		require.Len(t, d.Items, 1, path)
		assert.Equal(t, seq, d.Items[0].Seq, path)
		assert.Equal(t, issuer+"/t/acme", d.Items[0].Issuer, path)
		assert.Equal(t, n.fsm.View().Head(), d.Head, path)
	}
	for _, path := range []string{"/gateway/v1/jwks", "/gateway/v1/key-managers", "/gateway/v1/apis"} {
		resp := n.get(cred, path)
		assert.Equal(t, 200, resp.status, "%s: %s", path, resp.body)
		assert.False(t, bytes.Contains(resp.body, []byte(`"default"`)), "%s: %s", path, resp.body)
	}
	count := 0
	resp := n.get(cred, "/gateway/v1/revocations/snapshot")
	_, err := wire.DecodeSnapshot(bytes.NewReader(resp.body), func(e *wire.Event) error {
		if count++; e.Tenant != "acme" {
			t.Errorf("the snapshot holds %+v", e)
		}
		return nil
	})
	require.NoError(t, err, "snapshot")
	assert.Equal(t, 1, count, "snapshot")
}

func TestSnapshotIsWhole(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	cred := n.mustCreateGateway("g1")
	want := map[uint64]string{}
	for i := range 500 {
		target := fmt.Sprintf("c%d", i)
		want[n.mustRevokeClient("default", target)] = target
	}
	resp := n.get(cred, "/gateway/v1/revocations/snapshot")
	require.Equal(t, 200, resp.status, "%v", resp.header)
	require.Equal(t, wire.TypeSnapshot, resp.header.Get("Content-Type"))
	at, err := wire.DecodeSnapshot(bytes.NewReader(resp.body), func(e *wire.Event) error {
		assert.Equal(t, want[e.Seq], e.Target)
		assert.Equal(t, "client", e.Kind)
		delete(want, e.Seq)
		return nil
	})
	require.NoError(t, err)
	assert.Empty(t, want)
	assert.Equal(t, "test", at.Cluster)
	assert.EqualValues(t, 1, at.Epoch)
	assert.Equal(t, n.fsm.View().Head(), at.Head)
}

// TestSnapshotOfALaggingViewLeavesNothingOut checks that a snapshot includes a revocation that was widened,
// and so renumbered, after the view was taken. It must report a head at which it is complete, and the clock
// used for expiry.
func TestSnapshotOfALaggingViewLeavesNothingOut(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	cred := n.mustCreateGateway("g1")
	n.mustRevokeClient("default", "c1")
	n.mustRevokeClient("default", "c2")
	lag := n.fsm.View()
	n.lagging.Store(lag)
	n.mustRevokeClient("default", "c1")
	resp := n.get(cred, "/gateway/v1/revocations/snapshot")
	var targets []string
	at, err := wire.DecodeSnapshot(bytes.NewReader(resp.body), func(e *wire.Event) error {
		targets = append(targets, e.Target)
		return nil
	})
	require.NoError(t, err)
	assert.Equal(t, []string{"c2", "c1"}, targets)
	assert.Equal(t, lag.Head()+1, at.Head)
	got, want := resp.header.Get(wire.HeaderClock), fmt.Sprint(n.fsm.View().Clock()/1000)
	assert.Equal(t, want, got)
}

func TestPagesAreTruncatedAndGoOn(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{deps: func(d *gatewayapi.Deps) { d.PageItems = 7 }})
	cred := n.mustCreateGateway("g1")
	for i := range 20 {
		n.mustRevokeClient("default", fmt.Sprintf("c%d", i))
	}
	since, items, pages := uint64(0), 0, 0
	for {
		d := mustParseDelta(t, n.get(cred, fmt.Sprintf("%s?since=%d", pollPath, since)))
		items, since = items+len(d.Items), d.Next()
		pages++
		require.LessOrEqual(t, len(d.Items), 7, "page %d", pages)
		require.Equal(t, n.fsm.View().Head(), d.Head, "page %d", pages)
		if !d.Truncated {
			break
		}
	}
	assert.Equal(t, 20, items)
	assert.Equal(t, 3, pages)
	assert.Equal(t, n.fsm.View().Head(), since)
}

// TestPollsPerCredentialAreLimited checks that wait times are clamped and that concurrent polls per credential are
// limited.
func TestPollsPerCredentialAreLimited(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{deps: func(d *gatewayapi.Deps) { d.MaxPolls = 3 }})
		cred, other := n.mustCreateGateway("g1"), n.mustCreateGateway("g2")
		head := n.fsm.View().Head()

		got := make(chan testResponse, 3)
		for i, wait := range []string{"30h", "99999999999999999999", "60"} {
			go func() {
				for { // the test's own short poll may briefly hold the last slot
					if resp := n.get(cred, fmt.Sprintf("%s?since=%d&wait=%s&instance=i%d", pollPath, head, wait, i)); resp.status != 429 {
						got <- resp
						return
					}
				}
			}()
		}

		testwait.Until(t, "one poll too many to be refused", func() bool {
			resp := n.get(cred, fmt.Sprintf("%s?since=%d&wait=1ms", pollPath, head))
			return resp.status == 429 && resp.header.Get("Retry-After") != "" && resp.object(t)["code"] == "too_many_requests"
		})

		for _, wait := range []string{"-1", "-30h", "0", "0s"} {
			resp := n.get(cred, fmt.Sprintf("%s?since=%d&wait=%s", pollPath, head, wait))
			assert.Equal(t, 200, resp.status, "wait=%s: %s", wait, resp.body)
		}
		assert.Equal(t, 200, n.get(other, fmt.Sprintf("%s?since=%d&wait=1ms", pollPath, head)).status, "another credential")

		n.mustRevokeClient("default", "c1")
		for range 3 {
			resp := <-got
			assert.Equal(t, 200, resp.status, "%s", resp.body)
		}
	})
}

func TestManyWaitersShareOneDelta(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		cred := n.mustCreateGateway("g1")
		head := n.fsm.View().Head()
		const waiters = 50
		got := make(chan testResponse, waiters)
		for i := range waiters {
			go func() {
				got <- n.get(cred, fmt.Sprintf("%s?since=%d&wait=30s&instance=i%d", pollPath, head, i))
			}()
		}
		testwait.Until(t, "all to wait", func() bool { return len(n.instances()) == waiters })
		n.mustRevokeClient("default", "c1")
		first := <-got
		for range waiters - 1 {
			resp := <-got
			assert.Equal(t, 200, resp.status, "another answer: %s", resp.body)
			assert.True(t, bytes.Equal(resp.body, first.body), "another answer: %s", resp.body)
		}
	})
}

// TestLongPollReportsARestore replaces the store during a long poll. The poll must respond from the new state
// with a specific error code.
func TestLongPollReportsARestore(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		cred := n.mustCreateGateway("g1")
		backup := n.backup()
		head := n.fsm.View().Head()
		got := make(chan testResponse, 1)
		go func() { got <- n.get(cred, fmt.Sprintf("%s?since=%d&epoch=1&wait=30s&instance=i1", pollPath, head)) }()
		testwait.Until(t, "the poll to wait", func() bool { return len(n.instances()) == 1 })
		n.restore(backup)
		resp := <-got
		assert.Equal(t, 409, resp.status, "%s", resp.body)
		assert.Equal(t, "epoch", resp.object(t)["code"])
	})
}

func TestDocumentsForGatewaysAreServed(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	n.mustCreateTenant("acme")
	n.mustCreateTenant("new") // without keys
	for _, tenant := range []string{"default", "acme"} {
		row, err := tokens.NewSigningKey(n.ring, tenant, "ES256")
		require.NoError(t, err)
		n.must(&command.PutSigningKey{Key: row})
	}
	cred := n.mustCreateGateway("g1")
	n.must(&command.SetIssuer{Issuer: "https://new.example"})

	keys, err := wire.ParseKeys(n.get(cred, "/gateway/v1/jwks").body)
	require.NoError(t, err)
	require.Equal(t, "test", keys.Cluster)
	require.EqualValues(t, 1, keys.Epoch)
	require.Equal(t, n.fsm.View().Head(), keys.Head)
	require.Len(t, keys.Issuers, 2)
	i := keys.Issuers[0]
	assert.Equal(t, "acme", i.Tenant)
	assert.Equal(t, "https://new.example/t/acme", i.Issuer)
	require.Len(t, i.FormerIssuers, 1)
	assert.Equal(t, issuer+"/t/acme", i.FormerIssuers[0])
	members, err := wire.ParseMembers(n.get(cred, "/gateway/v1/members").body)
	require.NoError(t, err)
	assert.Equal(t, "test", members.Cluster)
	require.Len(t, members.Items, 1)
	assert.Equal(t, wire.Member{ID: "n1", APIAddr: "127.0.0.1:9763", GossipAddr: "127.0.0.1:9767"}, members.Items[0])
	managers := n.get(cred, "/gateway/v1/key-managers").object(t)["items"].([]any)
	m := managers[2].(map[string]any)
	require.Len(t, managers, 3)
	assert.Equal(t, "resident", m["name"])
	assert.Equal(t, "default", m["tenant"])
	assert.Equal(t, "https://new.example", m["issuer"])
	assert.Equal(t, true, m["enabled"])
	assert.Empty(t, n.get(cred, "/gateway/v1/apis").object(t)["items"].([]any))
	if req, err := http.NewRequest("HEAD", "http://node/gateway/v1/revocations/snapshot", nil); err == nil {
		req.Header.Set("Authorization", "Bearer "+cred)
		resp, err := n.http.Do(req)
		require.NoError(t, err, "HEAD of the snapshot")
		assert.Equal(t, 200, resp.StatusCode, "HEAD of the snapshot: %v", resp)
	}
}

// readSnapshot returns the position and the targets of a snapshot, and whether the node had it at hand.
func (n *testServer) readSnapshot(credential string, headers ...string) (at wire.Snapshot, targets []string, wasKept bool) {
	n.t.Helper()
	resp := n.get(credential, "/gateway/v1/revocations/snapshot", headers...)
	at, err := wire.DecodeSnapshot(bytes.NewReader(resp.body), func(e *wire.Event) error {
		targets = append(targets, e.Target)
		return nil
	})
	require.NoError(n.t, err)
	poll := fmt.Sprintf("%s?since=%d&epoch=%d&hash=%s", pollPath, at.Head, at.Epoch, resp.header.Get(wire.HeaderHash))
	require.Equal(n.t, 200, n.get(credential, poll).status, "a poll from the snapshot's position")
	return at, targets, resp.header.Get("Content-Length") != ""
}

func TestAKeptSnapshotStaysWithItsCredentialTenantsAndEpoch(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	n.mustCreateTenant("acme")
	all, twin := n.mustCreateGateway("g1"), n.mustCreateGateway("g2")
	n.mustRevokeClient("default", "c1")
	n.mustRevokeClient("acme", "c2")
	older := []string{"Cache-Control", "max-stale"}
	expect := func(what, credential string, headers []string, wantKept bool, want ...string) {
		t.Helper()
		at, targets, wasKept := n.readSnapshot(credential, headers...)
		assert.Equal(t, wantKept, wasKept, what)
		assert.Subset(t, targets, want, what)
		assert.Equal(t, n.fsm.View().Epoch(), at.Epoch, what)
	}
	expect("the first", all, nil, false, "c1", "c2")
	expect("the second", all, nil, true, "c1", "c2")
	expect("another credential", twin, older, false, "c1", "c2")
	n.mustRevokeClient("default", "c3")
	expect("a gateway that will poll for the rest", all, older, true, "c1", "c2")
	expect("a caller that wants all", all, nil, false, "c1", "c2", "c3")

	row := n.fsm.View().Gateway("g1")
	row = proto.CloneOf(row)
	row.Tenants = []string{"acme"}
	n.must(&command.PutGateway{Gateway: row, Expect: row.GetGeneration()})
	_, targets, _ := n.readSnapshot(all, older...)
	assert.Equal(t, []string{"c2"}, targets, "after the credential has lost a tenant")
	n.restore(n.backup())
	expect("after a restore", all, older, false, "c2")
}
