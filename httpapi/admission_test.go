package httpapi_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/limit/admission"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// busyServer is a server that starts a batch of waiting requests only when the test says so.
type busyServer struct {
	*testServer
	t       *testing.T
	clock   atomic.Int64
	probing atomic.Bool
	proceed chan struct{}
}

// serveWithSecret accepts a client whose secret is "right", and answers with the request's caller.
func serveWithSecret(c *fasthttp.RequestCtx, _ *state.View) error {
	form, err := httpapi.ParseForm(c)
	if err != nil {
		return err
	}
	if form.Get("client_secret") != "right" {
		return oauth.InvalidClient.With("wrong secret")
	}
	httpapi.NoteCaller(httpapi.Context(c), httpapi.TenantID(c), form.Get("client_id"), true)
	return serveCaller(c, nil)
}

func serveCaller(c *fasthttp.RequestCtx, _ *state.View) error {
	c.SetBodyString(fairshare.CallerOf(httpapi.Context(c)))
	return nil
}

func startBusyServer(t *testing.T, queueTime time.Duration) *busyServer {
	s := &busyServer{t: t, proceed: make(chan struct{})}
	s.testServer = start(t, httpapi.Config{
		Routes: []httpapi.Route{
			{Method: "POST", Path: "/oauth2/token", Tenanted: true, Serve: serveWithSecret},
			{Method: "POST", Path: "/oauth2/revoke", Revokes: true, Serve: serveWithSecret},
			{Method: "POST", Path: "/admin", Class: httpapi.Admin, Serve: serveCaller},
			{Method: "POST", Path: "/gateway", Class: httpapi.Gateway, Serve: serveCaller},
			{Method: "POST", Path: "/page", Class: httpapi.Page, Serve: serveCaller},
			{Method: "POST", Path: "/health", Class: httpapi.Ops, Serve: serveCaller},
		},
		HasTenant: func(id string) bool { return id == "default" },
		Limits:    httpapi.Limits{ReadTimeout: 5 * time.Minute, RequestTimeout: 5 * time.Minute},
		Admission: admission.Config{
			QueueTime: queueTime,
			Now:       func() time.Time { return time.Unix(0, s.clock.Load()) },
			Probe: func(ctx context.Context) {
				s.probing.Store(true)
				select {
				case <-s.proceed:
				case <-ctx.Done():
				}
			},
		},
	})
	return s
}

// pendingRequest is a connection with a request whose response has not been read.
type pendingRequest struct {
	conn net.Conn
	in   *bufio.Reader
}

func rawPost(path, form string) string {
	return rawRequest("POST "+path+" HTTP/1.1", "Host: sts.example",
		"Content-Type: application/x-www-form-urlencoded", fmt.Sprint("Content-Length: ", len(form)), "", form)
}

func (s *busyServer) send(raw string) pendingRequest {
	s.t.Helper()
	conn, err := net.Dial("tcp", s.addr)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = conn.Close() })
	_, err = io.WriteString(conn, raw)
	require.NoError(s.t, err)
	return pendingRequest{conn, bufio.NewReader(conn)}
}

func (s *busyServer) read(p pendingRequest) testResponse {
	s.t.Helper()
	require.NoError(s.t, p.conn.SetReadDeadline(time.Now().Add(time.Minute)))
	got, err := readResponse(p.in, "")
	require.NoError(s.t, err)
	return got
}

// overload lets the clients authenticate, and then makes all further requests queue.
func (s *busyServer) overload(clients ...string) {
	s.t.Helper()
	p := s.send("")
	for i := range 2*admission.ProbeEvery - 1 {
		raw := rawPost("/admin", "")
		if i < len(clients) {
			raw = rawPost("/oauth2/token", "client_id="+clients[i]+"&client_secret=right")
		}
		_, err := io.WriteString(p.conn, raw)
		require.NoError(s.t, err)
		s.read(p)
	}
	testwait.Until(s.t, "the probe", s.probing.Load)
	s.clock.Add(int64(admission.SlowProbe))
}

// queue sends count requests, and returns when all of them wait in the lane.
func (s *busyServer) queue(lane admission.Lane, count int, raw func(i int) string) (all []pendingRequest) {
	s.t.Helper()
	want := s.AdmissionLoad(lane).Waiting + count
	for i := range count {
		all = append(all, s.send(raw(i)))
		if i == 0 { // this request may be the one that begins the queueing
			s.awaitWaiting(lane, want-count+1)
		}
	}
	s.awaitWaiting(lane, want)
	return all
}

func (s *busyServer) awaitWaiting(lane admission.Lane, want int) {
	s.t.Helper()
	testwait.Until(s.t, fmt.Sprint(want, " waiting requests"), func() bool { return s.AdmissionLoad(lane).Waiting == want })
}

func (s *busyServer) queueOne(lane admission.Lane, path, form string) pendingRequest {
	s.t.Helper()
	return s.queue(lane, 1, func(int) string { return rawPost(path, form) })[0]
}

// TestFloodDoesNotStarveOtherRequests lets only one batch of eight requests start. A request outside the flood must
// be in it.
func TestFloodDoesNotStarveOtherRequests(t *testing.T) {
	for name, flood := range map[string]func(i int) string{
		"a client floods":         func(int) string { return rawPost("/oauth2/token", "client_id=flood&client_secret=right") },
		"a stranger names orders": func(i int) string { return rawPost("/oauth2/token", fmt.Sprint("client_id=orders&client_secret=", i)) },
		"a stranger names tenants": func(i int) string {
			return rawPost(fmt.Sprintf("/t/t%d/oauth2/token", i), "client_id=orders")
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := startBusyServer(t, 0)
			s.overload("orders")
			s.queue(admission.Protocol, 100, flood)

			got := s.read(s.send(rawPost("/health", "")))
			assert.Equal(t, 200, got.status, "health: %+v", got)

			others := map[pendingRequest]string{
				s.queueOne(admission.Protocol, "/oauth2/token", "client_id=orders&client_secret=right"):   "orders",
				s.queueOne(admission.Protocol, "/oauth2/token", "client_id=new&client_secret=right"):      "new",
				s.queueOne(admission.Revocation, "/oauth2/revoke", "client_id=flood&client_secret=right"): "flood",
				s.queueOne(admission.Admin, "/admin", ""):                                                 "network 127.0.0.1",
			}

			s.proceed <- struct{}{}
			for p, caller := range others {
				if caller == "new" && name == "a stranger names orders" {
					continue // until its first token, a client is one of the strangers at its address
				}
				got := s.read(p)
				assert.Equal(t, 200, got.status, "%s: %+v", caller, got)
				assert.Equal(t, caller, got.body, caller)
			}
			assert.Equal(t, 96, s.AdmissionLoad(admission.Protocol).Waiting)
		})
	}
}

// TestRefusalsSayWhenToComeBack checks the refusal of each class, and that the connection stays usable.
func TestRefusalsSayWhenToComeBack(t *testing.T) {
	for _, c := range []struct {
		lane   admission.Lane
		path   string
		status int
		body   string
	}{
		{admission.Protocol, "/oauth2/token", 503, `"error":"temporarily_unavailable"`},
		{admission.Admin, "/admin", 503, `"code":"temporarily_unavailable"`},
		{admission.Gateway, "/gateway", 429, `"code":"temporarily_unavailable"`},
		{admission.Page, "/page", 503, "<html"},
	} {
		t.Run(c.lane.String(), func(t *testing.T) {
			s := startBusyServer(t, time.Millisecond)
			s.overload()
			oldest := s.queue(c.lane, admission.SafeLength+1, func(int) string { return rawPost(c.path, "a=b") })[0]

			s.clock.Add(int64(time.Second))
			s.proceed <- struct{}{}

			got := s.read(oldest)
			assert.Equal(t, c.status, got.status, "%+v", got)
			assert.Equal(t, "1", got.header.Get("Retry-After"))
			assert.False(t, got.close)
			assert.Contains(t, got.body, c.body)
			assert.Contains(t, got.body, "overloaded")
			assert.EqualValues(t, 1, s.AdmissionLoad(c.lane).Refused)
		})
	}
}
