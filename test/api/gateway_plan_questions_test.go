package api

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// watchedGateway reaches its node through a proxy that sees its counts.
type watchedGateway struct {
	*core.Gateway
	stop      func()
	questions atomic.Int64
	refusals  atomic.Int64 // for how many further exchanges there is no leader
}

func (b *gatewayFixture) startWatchedGateway() *watchedGateway {
	node, err := url.Parse(b.node.URL)
	require.NoError(b.t, err)
	w, proxy := &watchedGateway{}, httputil.NewSingleHostReverseProxy(node)
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) {}
	front := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if r.URL.Path == wire.CountsPath {
			body, _ := io.ReadAll(r.Body) // the node refuses a part
			r.Body = io.NopCloser(bytes.NewReader(body))
			if bytes.Contains(body, []byte(`"questions"`)) {
				w.questions.Add(1)
			}
			if w.refusals.Add(-1) >= 0 {
				out.WriteHeader(http.StatusServiceUnavailable)
				return
			}
		}
		proxy.ServeHTTP(out, r)
	}))
	b.t.Cleanup(front.Close)

	w.Gateway, err = core.New(core.Config{
		Nodes: []string{front.URL}, Credential: func(context.Context) (string, error) { return b.credential, nil },
		Dial: func(ctx context.Context, network, _ string) (net.Conn, error) { // it also learns the node's own address
			return new(net.Dialer).DialContext(ctx, network, front.Listener.Addr().String())
		},
	})
	require.NoError(b.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = w.Run(ctx) }) // one that has stopped admits nothing
	w.stop = func() { cancel(); running.Wait() }
	b.t.Cleanup(w.stop)
	testwait.Until(b.t, "the gateway has every event", func() bool { return w.IsFresh() && w.Status().Head == b.node.LocalView().Head() })
	return w
}

// callAtOnce returns how many of n parallel calls pass.
func callAtOnce(g *core.Gateway, r core.Request, n int) int {
	var passed atomic.Int64
	var all sync.WaitGroup
	for range n {
		all.Go(func() {
			if _, err := g.Validate(context.Background(), r); err == nil {
				passed.Add(1)
			}
		})
	}
	all.Wait()
	return int(passed.Load())
}

// newHundredFixture has a client whose quota is 100 calls.
func newHundredFixture(t *testing.T) (*gatewayFixture, core.Request) {
	b := newPlanFixture(t)
	b.Await(200, "PATCH", "/admin/v1/plans/free", object{"quota": perMonth(100)})
	token := b.createMachine("shop", nil).getLedgerToken()
	b.awaitChanges()
	return b, core.Request{Token: token, API: "ledger"}
}

func TestGatewayAsksOnceForACountThatItDoesNotKnow(t *testing.T) {
	t.Parallel()
	b, r := newHundredFixture(t)
	require.Equal(t, 95, callAtOnce(b.g, r, 95))
	b.close()
	b.close = func() {}

	g := b.startWatchedGateway()
	assert.Equal(t, 5, callAtOnce(g.Gateway, r, 50))
	assert.EqualValues(t, 1, g.questions.Load())
}

func TestGatewayHearsWhatItsCallerHasUsedElsewhere(t *testing.T) {
	t.Parallel()
	b, r := newHundredFixture(t)
	first := b.startWatchedGateway()
	require.Equal(t, 1, callAtOnce(first.Gateway, r, 1))
	call, err := first.Check(t.Context(), r)
	require.NoError(t, err)
	b.awaitUsage("/admin/v1/apis/ledger", plans.Figures{Accepted: 1})

	require.Equal(t, 94, callAtOnce(b.g, r, 94))
	testwait.Until(t, "the first gateway knows", func() bool { return call.Limit().Remaining == 5 })
	assert.Equal(t, 5, callAtOnce(first.Gateway, r, 50))
}

func TestGatewayWithoutAnAnswerTakesItsShareAndStatesNoFigure(t *testing.T) {
	t.Parallel()
	b, r := newHundredFixture(t)
	other := r
	other.Token = b.createMachine("other", nil).getLedgerToken()
	require.Equal(t, 1, callAtOnce(b.g, other, 1))
	g := b.startWatchedGateway()
	require.Equal(t, 1, callAtOnce(g.Gateway, other, 1))
	b.awaitUsage("/admin/v1/apis/ledger", plans.Figures{Accepted: 2})
	g.refusals.Store(1 << 30)

	call, err := g.Check(t.Context(), r)
	require.NoError(t, err)
	require.NoError(t, call.Count(1))
	assert.Zero(t, call.Limit())
	require.Equal(t, 49, callAtOnce(g.Gateway, r, 100))
	refusal, _ := errors.AsType[*core.Refusal](call.Count(1))
	require.NotNil(t, refusal)
	assert.Equal(t, []core.Header{{Name: "Retry-After", Value: "30"}}, refusal.Limit.Headers())

	g.refusals.Store(0)
	testwait.Until(t, "the gateway has the total", func() bool { return call.Limit().Remaining == 50 })
}

func TestGatewayThatStopsDuringAnElectionWaitsUntilItsCountsAreLogged(t *testing.T) {
	t.Parallel()
	b, r := newHundredFixture(t)
	g := b.startWatchedGateway()
	g.refusals.Store(1 << 30)
	require.Equal(t, 20, callAtOnce(g.Gateway, r, 20))
	g.refusals.Store(4)
	g.stop()

	stored, err := b.node.LocalView().CountOf(plans.Key{Tenant: "default", API: "ledger", Caller: "0/shop"})
	require.NoError(t, err)
	assert.EqualValues(t, 20, stored.GetMonthCalls())
}
