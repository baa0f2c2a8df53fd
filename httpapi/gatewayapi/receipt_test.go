package gatewayapi_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/gatewayapi"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// fakeGateway is a gateway that polls as the SDK does.
type fakeGateway struct {
	stop func()
	node atomic.Pointer[testServer]
}

// startFakeGateway runs long polls from the current head until stopped.
func startFakeGateway(n *testServer, credential, instance string, headers ...string) *fakeGateway {
	ctx, cancel := context.WithCancel(context.Background())
	p := &fakeGateway{}
	p.node.Store(n)

	var wg sync.WaitGroup
	since := n.fsm.View().Head()
	wg.Go(func() {
		for ctx.Err() == nil {
			resp, err := p.node.Load().tryGet(ctx, credential, fmt.Sprintf("%s?since=%d&wait=1s&instance=%s", pollPath, since, instance), headers...)
			if err != nil || resp.status != 200 {
				time.Sleep(time.Millisecond) // lets the fake clock move
				continue
			}
			if d, err := wire.ParseJSON(resp.body); err == nil {
				since = d.Next()
			}
		}
	})
	p.stop = sync.OnceFunc(func() { cancel(); wg.Wait() })
	n.t.Cleanup(p.stop)

	testwait.Until(n.t, instance+" to poll", func() bool {
		for _, i := range n.instances() {
			if i.Instance == instance && i.Epoch != 0 {
				return true
			}
		}
		return false
	})
	return p
}

func failClosedHeaders(ms int) []string {
	return []string{wire.HeaderFailMode, "closed", wire.HeaderBound, fmt.Sprint(ms)}
}

func waitForReceipt(n *testServer, tenant string, seq uint64, timeout time.Duration) ([]gatewayapi.Confirmation, bool) {
	return n.pollers.AwaitReceipt(context.Background(),
		gatewayapi.Revocation{Tenant: tenant, Epoch: 1, Seq: seq, At: time.Now()}, timeout, nil)
}

func TestReceiptNamesTheConfirmingGateways(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		n.mustCreateTenant("acme")
		startFakeGateway(n, n.mustCreateGateway("g1"), "one")
		startFakeGateway(n, n.mustCreateGateway("g2"), "two", failClosedHeaders(10_000)...)
		startFakeGateway(n, n.mustCreateGateway("g3", "acme"), "of-acme")

		start := time.Now()
		got, complete := waitForReceipt(n, "default", n.mustRevokeClient("default", "c1"), 5*time.Second)
		require.Len(t, got, 2)
		require.True(t, complete)
		require.LessOrEqual(t, time.Since(start), 3*time.Second)
		for i, want := range []string{"g1", "g2"} {
			c := got[i]
			assert.Equal(t, want, c.Gateway)
			assert.True(t, c.OK)
			assert.GreaterOrEqual(t, c.MS, int64(0))
			assert.LessOrEqual(t, c.MS, int64(5000))
			assert.GreaterOrEqual(t, c.Head, n.fsm.View().Head())
		}
		got, complete = waitForReceipt(n, "acme", n.mustRevokeClient("acme", "c1"), 5*time.Second)
		require.Len(t, got, 3, "of another tenant")
		assert.True(t, complete, "of another tenant")
	})
}

func TestReceiptCoversTheTenantsThatEarlierChangesHaveReached(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(n *testServer){
		"an ID-JAG": func(n *testServer) {
			kind, id, end := state.IDJAGRoute{Provider: "default", Receiver: "acme"}.Row(time.Now().Unix() + 300)
			n.must(&command.Consume{Tenant: "default", ValueKind: kind, Id: id, ExpiresAt: end})
			n.mustRevokeClient("default", "web")
		},
		"an application that is no longer shared": func(n *testServer) {
			app := &state.Application{Tenant: "default", Id: "a1", Name: "a1", Owner: "u"}
			app.Shares = []*state.ApplicationShare{{Tenant: "acme", State: state.ShareActive}}
			n.must(&command.PutApplication{Application: app})
			n.must(&command.PutClient{Client: &state.Client{Tenant: "default", Id: "web", Application: "a1"}})
			n.must(&command.PutApplicationKey{Key: &state.ApplicationKey{
				Tenant: "default", Application: "a1", Id: "k", KeyManager: state.ResidentKeyManager, KeyType: "PRODUCTION",
				State: state.KeyCreated, ClientName: "web", ConsumerKey: "web",
			}})
			n.must(&command.DeleteApplication{Tenant: "default", Id: "a1"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.Run(t, func(t *testing.T) {
				n := startServer(newTestEnv(t), options{})
				n.mustCreateTenant("acme")
				n.mustCreateTenant("globex")
				reached := n.mustCreateGateway("g1", "acme")
				n.pollHead(reached, "instance=reached")
				n.pollHead(n.mustCreateGateway("g2", "globex"), "instance=unrelated")
				change(n)
				revokeToken := func(id string) uint64 {
					return n.must(&command.Revoke{Tenant: "default", TargetKind: "token", Target: id, ExpiresAt: time.Now().Unix() + 99}).Seq
				}
				n.assertMissing(0, "reached unconfirmed")
				n.assertMissing(revokeToken("t1"), "reached unconfirmed")

				n.pollHead(reached, "instance=reached")
				assert.Empty(t, n.assertMissing(revokeToken("t2")), "it need not confirm what has not reached it")
				assert.Len(t, n.assertMissing(0), 1)
			})
		})
	}
}

func TestReceiptCoversASharedClientsChangeThatRevokesNothing(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		n.mustCreateTenant("acme")
		reached := n.mustCreateGateway("g1", "acme")
		n.pollHead(reached, "instance=reached")
		app := &state.Application{Tenant: "default", Id: "a1", Name: "a1", Owner: "u"}
		app.Shares = []*state.ApplicationShare{{Tenant: "acme", State: state.ShareActive}}
		n.must(&command.PutApplication{Application: app})
		n.must(&command.PutClient{Client: &state.Client{Tenant: "default", Id: "web", Application: "a1"}})
		n.must(&command.PutApplicationKey{Key: &state.ApplicationKey{
			Tenant: "default", Application: "a1", Id: "k", KeyManager: state.ResidentKeyManager, KeyType: "SANDBOX",
			State: state.KeyCreated, ClientName: "web", ConsumerKey: "web", Mapped: true,
		}})
		n.assertMissing(0, "reached unconfirmed")
		n.pollHead(reached, "instance=reached")
		n.assertMissing(0)

		n.mustCreateTenant("globex")
		further := n.mustCreateGateway("g2", "globex")
		n.pollHead(further, "instance=further")
		kind, id, end := state.IDJAGRoute{Provider: "acme", Receiver: "globex"}.Row(time.Now().Unix() + 300)
		n.must(&command.Consume{Tenant: "acme", ValueKind: kind, Id: id, ExpiresAt: end})
		n.must(&command.DecideShare{Tenant: "acme", Owner: "default", Application: "a1", State: "ended"})
		n.assertMissing(0, "reached unconfirmed", "further unconfirmed") // although the receiver has left by itself
		n.pollHead(reached, "instance=reached")
		n.pollHead(further, "instance=further")
		n.assertMissing(0)
	})
}

func TestReceiptCoversAllTenantsAfterAGlobalKeyManagerIsDisabled(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		n.mustCreateTenant("acme")
		manager := func(disabled bool) *state.KeyManager {
			return &state.KeyManager{Tenant: "default", Name: "okta", Type: "okta", Issuer: "https://okta", Global: true, Disabled: disabled}
		}
		generation := n.must(&command.PutKeyManager{KeyManager: manager(false)}).Generation
		n.pollHead(n.mustCreateGateway("g1", "acme"), "instance=edge")
		n.assertMissing(0)
		n.must(&command.PutKeyManager{KeyManager: manager(true), Expect: generation})
		n.assertMissing(0, "edge unconfirmed")
	})
}

func TestReceiptWithoutGatewaysIsCompleteAtOnce(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		n.get(n.mustCreateGateway("g1"), pollPath+"?since=0") // a single poll without a wait does not count as a gateway
		start := time.Now()
		got, complete := waitForReceipt(n, "default", n.mustRevokeClient("default", "c1"), 5*time.Second)
		assert.Empty(t, got)
		require.NotNil(t, got)
		require.True(t, complete)
		assert.LessOrEqual(t, time.Since(start), 2*time.Second)
	})
}

// TestReceiptWaitsOnlyForFailClosedSilentGateways checks that a receipt waits for a silent fail-closed gateway up
// to its staleness limit. A fail-open gateway is immediately reported as not reached.
func TestReceiptWaitsOnlyForFailClosedSilentGateways(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var shift atomic.Int64
		n := startServer(newTestEnv(t), options{skipRun: true, clock: func() time.Time { return time.Now().Add(time.Duration(shift.Load())) }})
		startFakeGateway(n, n.mustCreateGateway("g1"), "closed", failClosedHeaders(20_000)...).stop()
		startFakeGateway(n, n.mustCreateGateway("g2"), "open", wire.HeaderFailMode, "open", wire.HeaderBound, "20000").stop()

		got, complete := waitForReceipt(n, "default", n.mustRevokeClient("default", "c1"), 300*time.Millisecond)
		require.Len(t, got, 2)
		assert.False(t, complete)
		assert.False(t, got[0].OK)
		assert.EqualValues(t, -1, got[0].MS)
		assert.False(t, got[1].OK)
		shift.Store(int64(70 * time.Second)) // the open poll was cut off at the stop; the server's end comes later
		testwait.Until(t, "both polls to end", func() bool {
			for _, i := range n.instances() {
				if i.Live {
					return false
				}
			}
			return true
		})
		start := time.Now()
		got, complete = waitForReceipt(n, "default", n.mustRevokeClient("default", "c2"), 5*time.Second)
		require.Len(t, got, 1)
		assert.Equal(t, "g2", got[0].Gateway)
		assert.False(t, got[0].OK)
		assert.False(t, complete)
		assert.LessOrEqual(t, time.Since(start), 3*time.Second)
	})
}

// TestReceiptAsksTheOtherNodes tests gateways on two nodes, where one node dies and its gateway moves to the
// other.
func TestReceiptAsksTheOtherNodes(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		w, all := newTestEnv(t), newFakeNetwork()
		n1 := startServer(w, options{id: "n1", nodes: all})
		n2 := startServer(w, options{id: "n2", nodes: all})
		startFakeGateway(n1, n1.mustCreateGateway("g1"), "one", failClosedHeaders(10_000)...)
		second := startFakeGateway(n2, n2.mustCreateGateway("g2"), "two", failClosedHeaders(10_000)...)
		got, complete := waitForReceipt(n1, "default", w.mustRevokeClient("default", "c1"), 5*time.Second)
		require.Len(t, got, 2)
		require.True(t, complete)

		all.setDown("n2", true) // its gateway is known to n1 from before
		got, complete = waitForReceipt(n1, "default", w.mustRevokeClient("default", "c2"), 300*time.Millisecond)
		require.Len(t, got, 2)
		assert.False(t, complete)
		assert.False(t, got[1].OK)
		second.node.Store(n1)
		got, complete = waitForReceipt(n1, "default", w.mustRevokeClient("default", "c3"), 8*time.Second)
		require.Len(t, got, 2)
		assert.True(t, complete)
	})
}

// TestReceiptWaitsForAGatewayBehindACutLink cuts the link between the receipt's node and a gateway's node for a
// minute. The receipt must wait for that gateway through a third node.
func TestReceiptWaitsForAGatewayBehindACutLink(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var shift atomic.Int64
		w, all := newTestEnv(t), newFakeNetwork()
		n1 := startServer(w, options{id: "n1", nodes: all, clock: func() time.Time { return time.Now().Add(time.Duration(shift.Load())) }})
		n2 := startServer(w, options{id: "n2", nodes: all})
		n3 := startServer(w, options{id: "n3", nodes: all})
		cred := w.mustCreateGateway("g1")
		poll := func(since uint64) {
			t.Helper()
			resp := n3.get(cred, fmt.Sprintf("%s?since=%d&instance=far", pollPath, since), failClosedHeaders(60_000)...)
			require.Equal(t, 200, resp.status, "%s", resp.body)
		}
		sees := func(n *testServer) bool { return len(n.instances()) == 1 }
		poll(0)
		testwait.Until(t, "n1 to hear of it", func() bool { return sees(n1) })
		all.mu.Lock()
		all.cut[[2]string{"n1", "n3"}] = true
		all.mu.Unlock()
		shift.Store(int64(2 * time.Minute))
		seq := w.mustRevokeClient("default", "c1")
		poll(0) // alive, but without the revocation
		testwait.Until(t, "n2 to hear of it", func() bool { return sees(n2) })

		got, complete := waitForReceipt(n1, "default", seq, 1500*time.Millisecond)
		assert.False(t, complete)
		require.Len(t, got, 1)
		assert.False(t, got[0].OK)
		poll(seq)
		got, complete = waitForReceipt(n1, "default", seq, 8*time.Second)
		require.True(t, complete)
		require.Len(t, got, 1)
		assert.True(t, got[0].OK)
		all.setDown("n3", true) // and now it is down for everybody
		got, complete = waitForReceipt(n1, "default", w.mustRevokeClient("default", "c2"), 62*time.Second)
		assert.True(t, complete, "after its bound, the receipt still misses %+v", got)
	})
}

func TestReportedHeadIgnoresInventedPositions(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		w, all := newTestEnv(t), newFakeNetwork()
		n1 := startServer(w, options{id: "n1", nodes: all})
		n2 := startServer(w, options{id: "n2", nodes: all})
		cred := w.mustCreateGateway("g1")
		seq := w.mustRevokeClient("default", "c1")
		n2.get(cred, fmt.Sprintf("%s?since=%d&instance=i1", pollPath, seq))
		n2.get(cred, fmt.Sprintf("%s?since=%d&instance=i2", pollPath, uint64(1)<<62)) // nobody's head
		assert.Equal(t, seq, n1.pollers.ReportedHead(context.Background()))
	})
}

func FuzzAnswer(f *testing.F) {
	f.Add([]byte(`{"tenant":"default","epoch":1,"seq":7,"wait_ms":1}`))
	f.Add([]byte(`{"wait_ms":-1}`))
	f.Add([]byte(`{"wait_ms":9223372036854775807}`))
	f.Add([]byte(`[]`))
	w := newTestEnv(f)
	p, err := gatewayapi.NewPollers(gatewayapi.PollersConfig{
		View: w.View, Propose: w.Propose, Clock: func() time.Time { return time.Time{} }, Nodes: func() []string { return nil },
		Ask: func(context.Context, string, string, []byte) ([]byte, error) { return nil, nil },
	})
	require.NoError(f, err)
	f.Fuzz(func(t *testing.T, body []byte) {
		if out, err := p.HandleQuery(t.Context(), "n2", body); err == nil {
			assert.Contains(t, []string{`{"items":[]}`, `{"items":[],"lacks":true}`}, string(out))
		}
	})
}
