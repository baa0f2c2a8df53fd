package api

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// keptConnection is one connection to a listener, as a load balancer keeps it.
type keptConnection struct {
	conn    net.Conn
	request *http.Request
}

func (c keptConnection) call(t *testing.T) *http.Response {
	require.NoError(t, c.request.Write(c.conn))
	response, err := http.ReadResponse(bufio.NewReader(c.conn), c.request)
	require.NoError(t, err)
	_, err = io.Copy(io.Discard, response.Body)
	require.NoError(t, err)
	return response
}

func (f *mcpFixture) keepConnections(t *testing.T, token string) map[string]keptConnection {
	kept := map[string]keptConnection{}
	for listener, path := range map[string]string{"proxy_listen": "/plain/a", "listen": "/validate", "ext_authz_listen": "/validate/plain/a"} {
		conn, err := net.Dial("tcp", f.addr[listener])
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		kept[listener] = keptConnection{conn, f.at(t, listener).As("Bearer "+token).NewRequest("GET", path, nil)}
	}
	return kept
}

// beginStopping returns when the gateway has noticed its signal.
func (f *mcpFixture) beginStopping(t *testing.T) {
	f.stop()
	testwait.Until(t, "the end of readiness", func() bool { return f.at(t, "listen").Send("GET", "/readyz", nil).Status == 503 })
}

func TestAStoppingGatewayIsNotReadyAndRefusesNothing(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t, "shutdown-delay", "10m")
	token := f.issue("other:use", mcp+"/plain")
	idle := f.keepConnections(t, token)
	for listener, c := range idle {
		require.False(t, c.call(t).Close, listener)
	}
	reader := "Bearer " + f.issue("orders:read", mcp)
	stream := f.openStream(t, "/mcp", "Authorization", reader)

	f.beginStopping(t)
	f.at(t, "listen").Expect(503, "GET", "/readyz?allow=outage", nil)
	f.at(t, "listen").Expect(200, "GET", "/livez", nil)
	for _, connections := range []map[string]keptConnection{idle, f.keepConnections(t, token)} {
		for listener, c := range connections {
			response := c.call(t)
			assert.Less(t, response.StatusCode, 300, listener)
			assert.True(t, response.Close, listener)
		}
	}

	conn, err := grpc.NewClient(f.addr["ext_authz_grpc_listen"], grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	assert.Equal(t, 204, checkByGRPC(t, conn, "GET", "/mcp", "Authorization", reader).Status)

	f.events <- "second"
	event, err := stream.ReadString('\n')
	require.NoError(t, err)
	assert.Equal(t, "data: second\n", event)

	f.revoke(t, token) // it still follows the cluster
	f.at(t, "proxy_listen").As("Bearer "+token).Expect(401, "GET", "/plain/a", nil)

	f.hurry()
	_, err = io.ReadAll(stream)
	assert.NoError(t, err)
}

func TestACallThatBeginsInTheDelayMayOutlastIt(t *testing.T) {
	t.Parallel()
	f := newTLSFixture(t, "shutdown-delay", "10m")
	token := f.issue("other:use", mcp+"/plain")
	f.beginStopping(t)
	assert.Equal(t, "200", readStatus(t, f.sendFrames(t, "GET", "/plain/a", token, false)), "and no GOAWAY")

	f.serve(t, func(http.ResponseWriter, *http.Request) {
		f.hurry()
		testwait.Until(t, "the shutdown", func() bool {
			conn, err := net.Dial("tcp", f.addr["listen"])
			return err != nil || conn.Close() != nil
		})
	})
	f.at(t, "proxy_listen").As("Bearer "+token).Expect(200, "POST", "/plain/a", "{}")
}

func TestIdleConnectionsEndAfterTheSetting(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t, "idle-timeout", "1s")
	kept := f.keepConnections(t, f.issue("other:use", mcp+"/plain"))
	for _, c := range kept {
		c.call(t)
	}

	for listener, c := range kept {
		require.NoError(t, c.conn.SetDeadline(time.Now().Add(testwait.Patience)))
		_, err := io.ReadAll(c.conn)
		assert.NoError(t, err, listener)
	}
}
