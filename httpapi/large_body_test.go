package httpapi_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestLargeBodiesAreReadOnlyOnDemand(t *testing.T) {
	t.Parallel()
	const limit = 100_000
	s := start(t, httpapi.Config{Routes: []httpapi.Route{{
		Method: "POST", Path: "/large", Class: httpapi.Admin, MaxBody: limit, Timeout: testwait.Patience,
		Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
			if string(c.Host()) == "stranger" {
				return httpapi.NewProblem(403, "forbidden", "", "no")
			}
			if err := httpapi.ReadLargeBody(c, func() error { return nil }); err != nil {
				return err
			}
			return httpapi.WriteJSON(c, 200, len(c.PostBody()))
		},
	}}})

	for _, tt := range []struct {
		host         string
		size, status int
	}{{"stranger", limit, 403}, {"a", limit + 1, 413}, {"a", limit, 200}, {"a", 5, 200}} {
		text := strings.Repeat("a", tt.size)
		for framing, body := range map[string]string{
			fmt.Sprint("Content-Length: ", tt.size): text, "Transfer-Encoding: chunked": fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", tt.size, text),
		} {
			got := sendOne(t, s.addr, rawRequest("POST /large HTTP/1.1", "Host: "+tt.host, framing, "", body))
			assert.Equal(t, tt.status, got.status, "%v, %s", tt, framing)
			if tt.status == 200 {
				assert.Equal(t, fmt.Sprint(tt.size), got.body, framing)
			} else {
				assert.True(t, got.close, "%v, %s", tt, framing)
			}
		}
	}
}

func TestTheCallerIsAuthenticatedAgainAfterALargeBody(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{Routes: []httpapi.Route{{
		Method: "POST", Path: "/large", Class: httpapi.Admin, MaxBody: 100_000, Timeout: testwait.Patience,
		Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
			assert.True(t, c.Request.IsBodyStream(), "the body has come before the handler")
			return httpapi.ReadLargeBody(c, func() error {
				assert.False(t, c.Request.IsBodyStream(), "the body can still be held back")
				return httpapi.NewProblem(403, "forbidden", "", "not any more")
			})
		},
	}}})
	got := sendOne(t, s.addr, rawRequest("POST /large HTTP/1.1", "Host: a", "Transfer-Encoding: chunked", "", "2\r\n{}\r\n0\r\n\r\n"))
	assert.Equal(t, 403, got.status)
}

func TestHeldBackBodiesDelayNoOtherRoute(t *testing.T) {
	t.Parallel()
	var routes []httpapi.Route
	arrived := make(chan struct{}, 16)
	for i := range 8 {
		routes = append(routes, httpapi.Route{
			Method: "POST", Path: fmt.Sprint("/large", i), Class: httpapi.Admin, MaxBody: 100_000, Timeout: 2 * testwait.Patience,
			Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
				arrived <- struct{}{}
				return httpapi.NoContentOr(c, httpapi.ReadLargeBody(c, func() error { return nil }))
			},
		})
	}
	s := start(t, httpapi.Config{Routes: routes})

	send := func(route int, body string) net.Conn {
		conn, err := net.Dial("tcp", s.addr)
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		_, err = io.WriteString(conn, rawRequest(fmt.Sprintf("POST /large%d HTTP/1.1", route), "Host: a", "Transfer-Encoding: chunked", "", body))
		require.NoError(t, err)
		testwait.Receive(t, "the request", arrived)
		return conn
	}

	for range 4 {
		send(0, "1\r\n{\r\n")
	}

	answers := make(chan int, len(routes))
	for route := 1; route < len(routes); route++ { // any one of them may share the lane
		conn := send(route, "2\r\n{}\r\n0\r\n\r\n")
		go func() {
			got, _ := readResponse(bufio.NewReader(conn), "")
			answers <- got.status
		}()
	}
	assert.Equal(t, 204, testwait.Receive(t, "an answer", answers))
}
