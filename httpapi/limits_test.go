package httpapi_test

import (
	"io"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func dial(t *testing.T, addr string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(testwait.Patience))
	return conn
}

// TestConnectionsAreBounded checks the limits on connections per address, requests per connection, idle
// time, and clients that do not read.
func TestConnectionsAreBounded(t *testing.T) {
	t.Parallel()
	plain := rawRequest("GET /plain HTTP/1.1", "Host: a", "", "")

	t.Run("from one address", func(t *testing.T) {
		t.Parallel()
		s := start(t, httpapi.Config{Limits: httpapi.Limits{PerIP: 2}})
		for range 2 {
			conn := dial(t, s.addr)
			_, err := io.WriteString(conn, plain)
			require.NoError(t, err)
			_, err = conn.Read(make([]byte, 1))
			require.NoError(t, err)
		}
		got := sendRaw(t, s.addr, plain, 0)
		assert.LessOrEqual(t, len(got), 1, "responses on the third connection")
		if len(got) == 1 {
			assert.Equal(t, 429, got[0].status)
		}
	})
	t.Run("only while they are open", func(t *testing.T) {
		t.Parallel()
		s := start(t, httpapi.Config{Limits: httpapi.Limits{PerIP: 1}})
		for range 3 {
			testwait.Until(t, "a place for the next connection", func() bool {
				got := sendRaw(t, s.addr, rawRequest("GET /plain HTTP/1.1", "Host: a", "Connection: close", "", ""), 0)
				return len(got) == 1 && got[0].status == 200
			})
		}
	})
	t.Run("but not from a trusted proxy", func(t *testing.T) {
		t.Parallel()
		s := start(t, httpapi.Config{Limits: httpapi.Limits{PerIP: 2}, Proxies: httpapi.Proxies{netip.MustParsePrefix("127.0.0.0/8")}})
		for range 5 {
			conn, status := dial(t, s.addr), make([]byte, len("HTTP/1.1 200"))
			_, err := io.WriteString(conn, plain)
			require.NoError(t, err)
			_, err = io.ReadFull(conn, status)
			require.NoError(t, err)
			assert.Equal(t, "HTTP/1.1 200", string(status))
		}
	})
	t.Run("in requests", func(t *testing.T) {
		t.Parallel()
		s := start(t, httpapi.Config{Limits: httpapi.Limits{PerConnection: 3}})
		got := sendRaw(t, s.addr, strings.Repeat(plain, 5), 0)
		require.Len(t, got, 3)
		assert.False(t, got[1].close)
		assert.True(t, got[2].close)
	})
	t.Run("idle", func(t *testing.T) {
		t.Parallel()
		faketime.Run(t, func(t *testing.T) {
			startTime := time.Now()
			assert.Len(t, sendInMemory(t, httpapi.Limits{IdleTimeout: 100 * time.Millisecond}, plain), 1)
			assert.LessOrEqual(t, time.Since(startTime), 5*time.Second)
		})
	})
	t.Run("half-closed", func(t *testing.T) {
		t.Parallel()
		s := start(t, httpapi.Config{})
		conn := dial(t, s.addr)
		_, err := io.WriteString(conn, plain)
		require.NoError(t, err)
		require.NoError(t, conn.(*net.TCPConn).CloseWrite())
		all, err := io.ReadAll(conn)
		require.NoError(t, err, "%q", all)
		assert.True(t, strings.HasPrefix(string(all), "HTTP/1.1 200"), "%q", all)
	})
}

func TestABodyThatIsCutShortIsRefused(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})
	for _, padding := range []int{10, 9000, 30_000} {
		body := "a=" + strings.Repeat("x", padding) + "&scope=read"
		head := rawRequest("POST /oauth2/token HTTP/1.1", "Host: a", "Content-Type: application/x-www-form-urlencoded",
			"Content-Length: "+strconv.Itoa(len(body)), "", "")
		for sent, isWhole := range map[string]bool{body: true, strings.TrimSuffix(body, "&scope=read"): false} {
			conn := dial(t, s.addr)
			_, err := io.WriteString(conn, head+sent)
			require.NoError(t, err)
			require.NoError(t, conn.(*net.TCPConn).CloseWrite())

			answer, err := io.ReadAll(conn)
			require.NoError(t, err)
			assert.Equal(t, isWhole, strings.HasPrefix(string(answer), "HTTP/1.1 200"), "%d bytes: %.200q", len(sent), answer)
		}
	}
}
