package testnode_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"
	"github.com/valyala/fasthttp/fasthttputil"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/tokens"
)

func TestMain(m *testing.M) { testnode.Main(m) }

func tenant(id string) command.Command { return &command.PutTenant{Tenant: &state.Tenant{Id: id}} }

func TestBootstrap(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	v := n.FSM.View()
	assert.NotNil(t, v.AdminToken([32]byte(n.Hash(testnode.AdminToken))), "the operators' token is unknown")
	c := v.Cluster()
	assert.Equal(t, testnode.Issuer, c.GetIssuer())
	_, version, err := tokens.NewClusterKeys(n.Ring).NewestKeyAndVersion(v, tokens.KeyHash)
	require.NoError(t, err)
	assert.EqualValues(t, 1, version)
}

// TestPropose checks that each command gets one entry, rejections appear in the result, and errors from
// Before are returned.
func TestPropose(t *testing.T) {
	t.Parallel()
	lost := errors.New("lost")
	var refuse bool
	n := testnode.New(t, testnode.Options{Before: func(command.Command) error {
		if refuse {
			return lost
		}
		return nil
	}})
	before := n.FSM.View().Index()
	n.AdvanceClock(time.Hour)
	n.MustPropose(t, tenant("acme"))
	v := n.FSM.View()
	assert.Equal(t, before+1, v.Index(), "%d", before)
	assert.Equal(t, n.Now().UnixMilli(), v.Clock())
	r, err := n.Propose(t.Context(), &command.PutClient{Client: &state.Client{Tenant: "default", Id: "c"}, Expect: 7})
	require.NoError(t, err, "a change of what is not there: %d", before)
	require.Error(t, r.Err(), "a change of what is not there")
	assert.Equal(t, before+2, n.FSM.View().Index(), "a change of what is not there")
	refuse = true
	before = n.FSM.View().Index()
	_, err = n.Propose(t.Context(), tenant("other"))
	assert.ErrorIs(t, err, lost)
	assert.Equal(t, before, n.FSM.View().Index())
}

func TestView(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	lag := n.FSM.View()
	n.MustPropose(t, tenant("acme"))
	n.Lagging.Store(lag)
	sees := func(f state.Freshness, want *state.View, wantErr bool) {
		t.Helper()
		v, err := n.View(t.Context(), f)
		assert.Same(t, want, v, "got %p, %v, want %p, an error", v, err, want)
		assert.Equal(t, wantErr, err != nil, "got %p, %v, want %p, an error", v, err, want)
	}
	sees(state.Local, lag, false)
	n.Unproven.Store(true)
	sees(state.Local, nil, true)
	sees(state.Stale, lag, false)
	n.NoLeader.Store(true)
	sees(state.Linearizable, nil, true)
	n.NoLeader.Store(false)
	n.Unproven.Store(false)
	sees(state.Linearizable, n.FSM.View(), false)
	sees(state.Local, n.FSM.View(), false)
	assert.EqualValues(t, 2, n.Reads.Load())
}

func TestServe(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	ln := fasthttputil.NewInmemoryListener()
	client := testnode.Serve(t, ln, ln.Dial, httpapi.Config{View: n.View, Routes: []httpapi.Route{{
		Method: "POST", Path: "/echo", Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
			c.SetBodyString(string(c.Request.Header.Peek("X-One")) + string(c.Request.Header.Peek("X-Two")) + string(c.PostBody()))
			return nil
		},
	}}})
	a, err := testnode.Send(context.Background(), client, "POST", "http://node/echo", "body", "X-One", "1", "X-Two", "2", "X-Two", "")
	require.NoError(t, err, "%q", a.Body)
	assert.Equal(t, 200, a.Status, "%q", a.Body)
	assert.Equal(t, "1body", string(a.Body))
}

func TestBusyConnectionOutlivesItsFirstDeadline(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		ln := fasthttputil.NewInmemoryListener()
		var dials atomic.Int64
		dial := func() (net.Conn, error) { dials.Add(1); return ln.Dial() }
		client := testnode.Serve(t, ln, dial, httpapi.Config{View: testnode.New(t, testnode.Options{}).View, Routes: []httpapi.Route{{
			Method: "GET", Path: "/ping", Serve: func(*fasthttp.RequestCtx, *state.View) error { return nil },
		}}})
		for range 10 {
			_, err := testnode.Send(t.Context(), client, "GET", "http://node/ping", "")
			require.NoError(t, err)
			time.Sleep(3 * time.Second)
		}
		assert.EqualValues(t, 1, dials.Load())
	})
}
