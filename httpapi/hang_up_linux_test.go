package httpapi_test

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestACallerHasGivenUpOnceItClosesAfterALongWait(t *testing.T) {
	t.Parallel()
	cert, pool := selfSigned(t)
	for name, secure := range map[string]*tls.Config{"plain": nil, "TLS": {Certificates: []tls.Certificate{cert}}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			arrived := make(chan *fasthttp.RequestCtx)
			s := start(t, httpapi.Config{TLS: secure, Routes: []httpapi.Route{{
				Method: "GET", Path: "/slow", Class: httpapi.OAuth, Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
					arrived <- c
					<-arrived
					return nil
				},
			}}})
			defer close(arrived)

			conn, err := net.Dial("tcp", s.addr)
			require.NoError(t, err)
			if secure != nil {
				conn = tls.Client(conn, &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"})
			}
			_, err = io.WriteString(conn, rawRequest("GET /slow HTTP/1.1", "Host: x", "", ""))
			require.NoError(t, err)
			request := <-arrived

			time.Sleep(300 * time.Millisecond)
			assert.False(t, httpapi.HasGivenUp(request), "it still waits")
			require.NoError(t, conn.Close())
			for end := time.Now().Add(testwait.Patience); !httpapi.HasGivenUp(request); time.Sleep(time.Millisecond) {
				require.True(t, time.Now().Before(end), "the end of the connection was not seen")
			}
		})
	}
}
