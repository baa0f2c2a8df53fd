package api

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// revoke revokes a token, and waits for a complete receipt.
func (f *mcpFixture) revoke(t *testing.T, token string) {
	t.Helper()
	got := f.acme.Await(200, "POST", "/admin/v1/revocations?wait=gateways&timeout=30", object{"token": token})
	require.Equal(t, true, got.JSON["complete"], "the receipt: %s", got.Body)
}

// sendHead connects to the proxy, and sends the head of a request that the backend passes to handler.
func (f *mcpFixture) sendHead(t *testing.T, line, token string, handler http.HandlerFunc, header ...string) net.Conn {
	t.Helper()
	f.serve(t, handler)
	if !strings.Contains(line, " HTTP/") {
		line += " HTTP/1.1"
	}
	conn, err := net.Dial("tcp", f.addr["proxy_listen"])
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(testwait.Patience)))
	_, err = fmt.Fprintf(conn, "%s\r\nHost: %s\r\nAuthorization: Bearer %s\r\n%s\r\n\r\n", line, mcpHost, token, strings.Join(header, "\r\n"))
	require.NoError(t, err)
	return conn
}

// acceptWebSocket answers an upgrade. The proxy does not read frames, so the tests send plain bytes.
func acceptWebSocket(w http.ResponseWriter) net.Conn {
	conn, _, _ := http.NewResponseController(w).Hijack()
	_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	return conn
}

// chatter sends and counts lines that say whether they were sent before or after a receipt.
type chatter struct {
	receipt       atomic.Bool
	before, after atomic.Int64 // lines that have arrived
	peers         sync.WaitGroup
}

func (c *chatter) talk(w io.Writer, format string) {
	for {
		word := "early"
		if c.receipt.Load() {
			word = "later"
		}
		if _, err := fmt.Fprintf(w, format, word); err != nil {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

func (c *chatter) listen(r io.Reader) {
	for lines := bufio.NewScanner(r); lines.Scan(); {
		switch lines.Text() {
		case "early":
			c.before.Add(1)
		case "later":
			c.after.Add(1)
		}
	}
}

func TestProxyStopsStreamsBeforeTheReceipt(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	upgrade := []string{"Connection: Upgrade", "Upgrade: websocket"}
	for name, open := range map[string]func(t *testing.T, c *chatter, token string){
		"a WebSocket to the client": func(t *testing.T, c *chatter, token string) {
			conn := f.sendHead(t, "GET /plain/a", token, func(w http.ResponseWriter, _ *http.Request) {
				conn := acceptWebSocket(w)
				defer func() { _ = conn.Close() }()
				c.talk(conn, "%s\n")
			}, upgrade...)
			c.peers.Go(func() { c.listen(conn) })
		},
		"a WebSocket to the backend": func(t *testing.T, c *chatter, token string) {
			c.peers.Add(1)
			conn := f.sendHead(t, "GET /plain/a", token, func(w http.ResponseWriter, _ *http.Request) {
				defer c.peers.Done()
				conn := acceptWebSocket(w)
				defer func() { _ = conn.Close() }()
				c.listen(conn)
			}, upgrade...)
			_, err := http.ReadResponse(bufio.NewReader(conn), nil)
			require.NoError(t, err)
			c.peers.Go(func() { c.talk(conn, "%s\n") })
		},
		"an upload": func(t *testing.T, c *chatter, token string) {
			c.peers.Add(1)
			conn := f.sendHead(t, "POST /plain/a", token, func(_ http.ResponseWriter, r *http.Request) {
				defer c.peers.Done()
				c.listen(r.Body)
			}, "Transfer-Encoding: chunked")
			c.peers.Go(func() { c.talk(conn, "6\r\n%s\n\r\n") })
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, token := &chatter{}, f.issue("other:use", mcp+"/plain")
			open(t, c, token)
			testwait.Until(t, "data to pass", func() bool { return c.before.Load() > 0 })
			f.revoke(t, token)
			c.receipt.Store(true)
			c.peers.Wait()
			n := c.after.Load()
			assert.LessOrEqual(t, n, int64(0), "%d lines have passed after the receipt", n)
		})
	}

	t.Run("peers that neither read nor send", func(t *testing.T) {
		token := f.issue("other:use", mcp+"/plain")
		var started, ended atomic.Int64
		backend := func(w http.ResponseWriter, r *http.Request) {
			defer ended.Add(1)
			if r.Method == http.MethodPost {
				started.Add(1)
				_, _ = io.Copy(io.Discard, r.Body)
				return
			}
			var conn net.Conn
			if r.Header.Get("Upgrade") != "" {
				conn = acceptWebSocket(w)
			} else {
				conn, _, _ = http.NewResponseController(w).Hijack()
				_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
			}
			defer func() { _ = conn.Close() }()
			block := make([]byte, 1<<20)
			for err := error(nil); err == nil; { // until all buffers are full
				_ = conn.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
				_, err = conn.Write(block)
			}
			started.Add(1)
			_, _ = io.Copy(io.Discard, conn)
		}
		f.sendHead(t, "GET /plain/a", token, backend, upgrade...)
		f.sendHead(t, "GET /plain/a", token, backend, "Accept: */*")
		upload := f.sendHead(t, "POST /plain/a", token, backend, "Content-Length: 100000")
		_, err := upload.Write(make([]byte, 50_000))
		require.NoError(t, err)
		testwait.Until(t, "three blocked requests", func() bool { return started.Load() == 3 })
		f.revoke(t, token)
		testwait.Until(t, "their end at the backend", func() bool { return ended.Load() == 3 })
		answer, _ := io.ReadAll(upload)
		assert.True(t, strings.HasPrefix(string(answer), "HTTP/1.1 401"), "the upload got %q", answer)
	})

	const call = `{"jsonrpc":"2.0","id":"call-7","method":"tools/call","params":{"name":"slow"}}`
	t.Run("a tool call whose client has left", func(t *testing.T) {
		token, got := f.issue("orders:read", mcp), make(chan string, 3)
		conn := f.sendHead(t, "POST /mcp", token, func(_ http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			got <- string(body)
			if string(body) == call {
				<-r.Context().Done()
				got <- "closed"
			}
		}, "MCP-Protocol-Version: 2025-11-25", "Content-Type: application/json", fmt.Sprint("Content-Length: ", len(call)))
		_, err := io.WriteString(conn, call)
		require.NoError(t, err)
		<-got
		require.NoError(t, conn.Close())
		f.revoke(t, f.issue("orders:read", mcp))
		next := <-got
		require.Equal(t, "closed", next)
		require.Empty(t, got)
		f.revoke(t, token)
		require.NotEmpty(t, got, "at the receipt, the server has got no cancellation")
		assert.Contains(t, <-got, `"requestId":"call-7"`, "at the receipt, the server has got no cancellation")
	})
	for version, header := range map[string]string{"2025-11-25": "Mcp-Session-Id: s1", "2026-07-28": "Mcp-Method: tools/call\r\nMcp-Name: slow"} {
		t.Run("a tool call of "+version, func(t *testing.T) {
			token := f.issue("orders:read", mcp)
			got := make(chan string, 2)
			conn := f.sendHead(t, "POST /mcp", token, func(_ http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				got <- fmt.Sprint(r.URL.Path, " ", r.Header.Get("Mcp-Session-Id"), " ", r.Header.Get("X-Keyraft-Subject"), " ", string(body))
				if string(body) == call {
					<-r.Context().Done()
				}
			}, header, "MCP-Protocol-Version: "+version, "Content-Type: application/json", fmt.Sprint("Content-Length: ", len(call)))
			_, err := io.WriteString(conn, call)
			require.NoError(t, err)
			<-got
			f.revoke(t, token)
			notice := ""
			if len(got) > 0 {
				notice = <-got
			}
			isNotified := strings.HasPrefix(notice, `/shop s1 machine {"jsonrpc":"2.0","method":"notifications/cancelled"`) && strings.Contains(notice, `"requestId":"call-7"`)
			if version == "2025-11-25" {
				assert.True(t, isNotified, "the server must have its notice by the receipt, and got %q", notice)
			} else {
				assert.Empty(t, notice)
			}
		})
	}
}

func TestAShutdownCancelsAnAbandonedCallWithFreshHeaders(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	const call = `{"jsonrpc":"2.0","id":7,"method":"tools/call","params":{"name":"slow"}}`
	got := make(chan string, 3)
	conn := f.sendHead(t, "POST /mcp", f.issue("orders:read", mcp), func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got <- string(body) + apitest.ToJSON(r.Header)
		if string(body) == call {
			<-r.Context().Done()
			got <- "closed"
		}
	}, "MCP-Protocol-Version: 2025-11-25", "Content-Type: application/json", fmt.Sprint("Content-Length: ", len(call)))
	_, err := io.WriteString(conn, call)
	require.NoError(t, err)
	assert.NotContains(t, testwait.Receive(t, "the call", got), "X-Keyraft-Claim")
	require.NoError(t, conn.Close())
	require.Equal(t, "closed", testwait.Receive(t, "its end", got))
	f.acme.Await(200, "PATCH", "/admin/v1/apis/shop", object{"claim_headers": []string{"client_id"}})
	f.revoke(t, f.issue("orders:read", mcp)) // the gateway has the change
	f.stop()
	notice := testwait.Receive(t, "the cancellation", got)
	assert.Contains(t, notice, "notifications/cancelled")
	assert.Contains(t, notice, "X-Keyraft-Claim", "a backend JWT would have expired by now")
}
