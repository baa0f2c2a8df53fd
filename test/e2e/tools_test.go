package e2e

import (
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func readAll(t *testing.T, r io.Reader) string {
	t.Helper()
	text, err := io.ReadAll(io.LimitReader(r, 8<<20))
	require.NoError(t, err)
	return string(text)
}

// freePort returns an unused address below the ephemeral port range, so outgoing connections cannot take it.
func freePort(t *testing.T) string {
	t.Helper()
	for range 100 {
		addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(15000+rand.IntN(15000)))
		l, err := net.Listen("tcp", addr)
		if err != nil {
			continue
		}
		u, err := net.ListenPacket("udp", addr)
		_ = l.Close()
		if err == nil {
			_ = u.Close()
			return addr
		}
	}
	t.Fatal("no free port was found in 100 tries")
	return ""
}

func dial(addr string) (net.Conn, error) { return net.Dial("tcp", addr) }

func port(a net.Addr) int { return a.(*net.TCPAddr).Port }

// flipBit copies a file and flips one bit in the middle.
func flipBit(t *testing.T, file string) string {
	t.Helper()
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	data[len(data)/2] ^= 1
	bad := file + ".bad"
	require.NoError(t, os.WriteFile(bad, data, 0o600))
	return bad
}
