package httpapi_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// costlyServer has a costly route, whose query says who asks and what the handler does.
type costlyServer struct {
	*testServer
	t                       *testing.T
	release                 func() // ends the handlers that hold or poll
	started, ended, queried atomic.Int64
	isRevoked               atomic.Bool
}

func placesOfTenant() int { return max(runtime.GOMAXPROCS(0)/2, 1) }

func startCostly(t *testing.T) *costlyServer {
	released := make(chan struct{})
	s := &costlyServer{t: t, release: sync.OnceFunc(func() { close(released) })}
	large := make([]byte, 32<<20)
	serve := func(c *fasthttp.RequestCtx, _ *state.View) error {
		s.queried.Add(1)
		defer s.ended.Add(1)
		ctx, args := httpapi.Context(c), c.QueryArgs()
		first, _ := ctx.Deadline()
		err := httpapi.AwaitPlace(c, string(args.Peek("tenant")), string(args.Peek("caller")), func() error {
			if now, _ := ctx.Deadline(); !now.After(first) {
				return errors.New("the wait has used up the request's time")
			}
			if s.isRevoked.Load() {
				return httpapi.NewProblem(401, "invalid_token", "", "revoked")
			}
			return nil
		})
		if err != nil {
			return err
		}

		s.started.Add(1)
		if args.Has("large") {
			httpapi.SetSharedBody(c, large)
		}
		if args.Has("poll") {
			fairshare.StepAside(ctx)
		}
		if args.Has("poll") || args.Has("hold") {
			select {
			case <-released:
			case <-ctx.Done():
			}
		}
		return ctx.Err()
	}

	cfg := httpapi.Config{Routes: []httpapi.Route{
		{Method: "GET", Path: "/list", Class: httpapi.Admin, Timeout: time.Hour, Serve: serve}, // Costly by default
		{Method: "GET", Path: "/item", Class: httpapi.Admin, Cost: httpapi.Cheap, Timeout: time.Hour, Serve: serve},
	}}
	cfg.Admission.Probe = func(context.Context) {} // the node is never short of CPU
	s.testServer = start(t, cfg)
	t.Cleanup(s.release)
	return s
}

// ask sends a request on a connection of its own, and reads nothing.
func (s *costlyServer) ask(target string) net.Conn {
	conn, err := net.Dial("tcp", s.addr)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = conn.Close() })
	require.NoError(s.t, conn.SetDeadline(time.Now().Add(testwait.Patience)))
	_, err = fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: a\r\n\r\n", target)
	require.NoError(s.t, err)
	return conn
}

func (s *costlyServer) statusOf(conn net.Conn) (status int, retryAfter string) {
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(s.t, err)
	_, err = io.Copy(io.Discard, resp.Body)
	require.NoError(s.t, errors.Join(err, resp.Body.Close()))
	return resp.StatusCode, resp.Header.Get("Retry-After")
}

func (s *costlyServer) expect(want int, conn net.Conn) {
	s.t.Helper()
	status, _ := s.statusOf(conn)
	assert.Equal(s.t, want, status)
}

func (s *costlyServer) awaitPresent(want int) {
	testwait.Until(s.t, fmt.Sprint(want, " requests hold or await a place"), func() bool {
		present, _ := s.PlaceLoad()
		return present == want
	})
}

// fill takes all places of one share.
func (s *costlyServer) fill(query string) {
	for range placesOfTenant() {
		s.ask("/list?hold&" + query)
	}
	testwait.Until(s.t, "the places are taken", func() bool { return s.started.Load() == int64(placesOfTenant()) })
}

func TestABusyTenantDelaysOnlyItsOwnCostlyReads(t *testing.T) {
	s := startCostly(t)
	s.fill("tenant=a&caller=x")
	var waiting []net.Conn
	for range 64 {
		waiting = append(waiting, s.ask("/list?tenant=a&caller=x"))
	}
	s.awaitPresent(placesOfTenant() + len(waiting))

	s.expect(200, s.ask("/list?tenant=b&caller=x"))
	s.expect(200, s.ask("/item?tenant=a&caller=x"))
	s.release()
	for _, conn := range waiting {
		s.expect(200, conn)
	}
	s.awaitPresent(0)
}

func TestStrangersDoNotUseTheTenantsTurn(t *testing.T) {
	s := startCostly(t)
	s.fill("")
	s.expect(200, s.ask("/list?caller=admin"))
}

func TestAFullQueueRefusesTheCallerWhoFillsIt(t *testing.T) {
	s := startCostly(t)
	s.fill("caller=x")
	for range 512 {
		s.ask("/list?caller=x")
	}
	s.awaitPresent(placesOfTenant() + 512)

	status, retryAfter := s.statusOf(s.ask("/list?caller=x"))
	assert.Equal(t, 503, status)
	assert.Equal(t, "1", retryAfter)

	other := s.ask("/list?caller=y")
	testwait.Until(t, "the other caller has displaced one", func() bool { _, refused := s.PlaceLoad(); return refused == 2 })
	s.release()
	s.expect(200, other)
}

func TestACallerIsCheckedAgainAfterItsWait(t *testing.T) {
	s := startCostly(t)
	s.fill("caller=x")
	conn := s.ask("/list?caller=y")
	s.awaitPresent(placesOfTenant() + 1)
	s.isRevoked.Store(true)
	s.release()
	s.expect(401, conn)
}

func TestAbandonedWorkEnds(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports a hang-up")
	}
	s := startCostly(t)
	poll := s.ask("/list?poll&caller=x")
	testwait.Until(t, "the poll waits", func() bool { return s.started.Load() == 1 })
	s.awaitPresent(0)
	require.NoError(t, poll.Close())
	testwait.Until(t, "the poll has ended", func() bool { return s.ended.Load() == 1 })

	s.started.Store(0)
	s.fill("caller=x")
	waiter := s.ask("/list?caller=x")
	s.awaitPresent(placesOfTenant() + 1)
	require.NoError(t, waiter.Close())
	s.awaitPresent(placesOfTenant())
	assert.EqualValues(t, placesOfTenant(), s.started.Load())
}

func TestUnreadAnswersHoldBackOnlyTheirReader(t *testing.T) {
	for name, finish := range map[string]func(*costlyServer, net.Conn){
		"read":   func(s *costlyServer, conn net.Conn) { s.expect(200, conn) },
		"closed": func(_ *costlyServer, conn net.Conn) { _ = conn.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			s := startCostly(t)
			slow := s.ask("/list?large&caller=x")
			testwait.Until(t, "the answer is ready", func() bool { return s.ended.Load() == 1 })
			s.awaitPresent(0)

			next := s.ask("/list?caller=x")
			testwait.Until(t, "the next request has come", func() bool { return s.queried.Load() == 2 })
			s.expect(200, s.ask("/list?caller=y"))
			assert.EqualValues(t, 2, s.started.Load(), "only the first answer and the other caller's were begun")

			finish(s, slow)
			s.expect(200, next)
		})
	}
}
