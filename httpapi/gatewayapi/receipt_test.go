package gatewayapi_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/keyraft/keyraft/httpapi/gatewayapi"
	"github.com/keyraft/keyraft/sdk/gateway/wire"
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
			a, err := p.node.Load().tryGet(ctx, credential, fmt.Sprintf("%s?since=%d&wait=1s&instance=%s", pollPath, since, instance), headers...)
			if err != nil || a.status != 200 {
				time.Sleep(time.Millisecond) // lets the fake clock move
				continue
			}
			if d, err := wire.ParseJSON(a.body); err == nil {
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
	return n.pollers.AwaitReceipt(context.Background(), gatewayapi.Revocation{Tenant: tenant, Epoch: 1, Seq: seq, At: time.Now()}, timeout, nil)
}

func TestReceiptNamesWhoHasIt(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		n.mustCreateTenant("acme")
		startFakeGateway(n, n.mustCreateGateway("g1"), "one")
		startFakeGateway(n, n.mustCreateGateway("g2"), "two", failClosedHeaders(10_000)...)
		startFakeGateway(n, n.mustCreateGateway("g3", "acme"), "of-acme")

		began := time.Now()
		got, complete := waitForReceipt(n, "default", n.mustRevokeClient("default", "c1"), 5*time.Second)
		if len(got) != 2 || !complete || time.Since(began) > 3*time.Second {
			t.Fatalf("after %v, complete %v: %+v", time.Since(began), complete, got)
		}
		for i, want := range []string{"g1", "g2"} {
			c := got[i]
			if c.Gateway != want || !c.OK || c.MS < 0 || c.MS > 5000 || c.Head < n.fsm.View().Head() {
				t.Errorf("%+v", c)
			}
		}
		if got, complete := waitForReceipt(n, "acme", n.mustRevokeClient("acme", "c1"), 5*time.Second); len(got) != 3 || !complete {
			t.Errorf("of another tenant: complete %v, %+v", complete, got)
		}
	})
}

func TestReceiptWithoutGatewaysIsCompleteAtOnce(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		n.get(n.mustCreateGateway("g1"), pollPath+"?since=0") // a single poll without a wait does not count as a gateway
		began := time.Now()
		got, complete := waitForReceipt(n, "default", n.mustRevokeClient("default", "c1"), 5*time.Second)
		if len(got) != 0 || got == nil || !complete || time.Since(began) > 2*time.Second {
			t.Errorf("after %v, complete %v: %+v", time.Since(began), complete, got)
		}
	})
}

// TestSilentGateways checks that a receipt waits for a silent fail-closed gateway up to its staleness limit.
// A fail-open gateway is immediately reported as not reached.
func TestSilentGateways(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var shift atomic.Int64
		n := startServer(newTestEnv(t), options{skipRun: true, clock: func() time.Time { return time.Now().Add(time.Duration(shift.Load())) }})
		startFakeGateway(n, n.mustCreateGateway("g1"), "closed", failClosedHeaders(20_000)...).stop()
		startFakeGateway(n, n.mustCreateGateway("g2"), "open", wire.HeaderFailMode, "open", wire.HeaderBound, "20000").stop()

		got, complete := waitForReceipt(n, "default", n.mustRevokeClient("default", "c1"), 300*time.Millisecond)
		if len(got) != 2 || complete || got[0].OK || got[0].MS != -1 || got[1].OK {
			t.Errorf("within the bound, complete %v: %+v", complete, got)
		}
		shift.Store(int64(70 * time.Second)) // the open poll was cut off at the stop; the server's end comes later
		testwait.Until(t, "both polls to end", func() bool {
			for _, i := range n.instances() {
				if i.Live {
					return false
				}
			}
			return true
		})
		began := time.Now()
		got, complete = waitForReceipt(n, "default", n.mustRevokeClient("default", "c2"), 5*time.Second)
		if len(got) != 1 || got[0].Gateway != "g2" || got[0].OK || complete || time.Since(began) > 3*time.Second {
			t.Errorf("after %v, beyond the bound, complete %v: %+v", time.Since(began), complete, got)
		}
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
		if len(got) != 2 || !complete {
			t.Fatalf("complete %v: %+v", complete, got)
		}

		all.setDown("n2", true) // its gateway is known to n1 from before
		got, complete = waitForReceipt(n1, "default", w.mustRevokeClient("default", "c2"), 300*time.Millisecond)
		if len(got) != 2 || complete || got[1].OK {
			t.Errorf("a node is down and its gateway not heard of, complete %v: %+v", complete, got)
		}
		second.node.Store(n1)
		got, complete = waitForReceipt(n1, "default", w.mustRevokeClient("default", "c3"), 8*time.Second)
		if len(got) != 2 || !complete {
			t.Errorf("its gateway came over, complete %v: %+v", complete, got)
		}
	})
}

// TestReceiptOverACutLink cuts the link between the receipt's node and a gateway's node for a minute. The
// receipt must wait for that gateway through a third node.
func TestReceiptOverACutLink(t *testing.T) {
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
			if a := n3.get(cred, fmt.Sprintf("%s?since=%d&instance=far", pollPath, since), failClosedHeaders(60_000)...); a.status != 200 {
				t.Fatalf("%d %s", a.status, a.body)
			}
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
		if complete || len(got) != 1 || got[0].OK {
			t.Errorf("a gateway behind a cut link does not know, complete %v: %+v", complete, got)
		}
		poll(seq)
		got, complete = waitForReceipt(n1, "default", seq, 8*time.Second)
		if !complete || len(got) != 1 || !got[0].OK {
			t.Errorf("it knows, complete %v: %+v", complete, got)
		}
		all.setDown("n3", true) // and now it is down for everybody
		if got, complete := waitForReceipt(n1, "default", w.mustRevokeClient("default", "c2"), 62*time.Second); !complete {
			t.Errorf("after its bound, the receipt still misses %+v", got)
		}
	})
}

func TestReportedHead(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		w, all := newTestEnv(t), newFakeNetwork()
		n1 := startServer(w, options{id: "n1", nodes: all})
		n2 := startServer(w, options{id: "n2", nodes: all})
		cred := w.mustCreateGateway("g1")
		seq := w.mustRevokeClient("default", "c1")
		n2.get(cred, fmt.Sprintf("%s?since=%d&instance=i1", pollPath, seq))
		n2.get(cred, fmt.Sprintf("%s?since=%d&instance=i2", pollPath, uint64(1)<<62)) // nobody's head
		if head := n1.pollers.ReportedHead(context.Background()); head != seq {
			t.Errorf("reported head %d, want %d", head, seq)
		}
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
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if out, err := p.HandleQuery(t.Context(), "n2", body); err == nil && string(out) != `{"items":[]}` && string(out) != `{"items":[],"lacks":true}` {
			t.Errorf("%q", out)
		}
	})
}
