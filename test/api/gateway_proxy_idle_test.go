//go:build unix

package api

import (
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The test is not parallel, because it lowers the file limit of the whole process while its gateway starts.
func TestIdleConnectionsCannotUseUpTheFiles(t *testing.T) {
	var usual syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &usual))
	restore := func() { require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &usual)) }
	defer restore()
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 1000, Max: usual.Max}))
	f := newMCPFixture(t)
	restore()

	running := f.beginUpload(t, "/mcp", 2, "Expect: 100-continue")
	require.Equal(t, 100, readAnswer(t, running).StatusCode)
	var idle []net.Conn
	for range 500 {
		conn := f.beginUpload(t, "/nothing", 0, "Accept: */*")
		require.Equal(t, 404, readAnswer(t, conn).StatusCode)
		idle = append(idle, conn)
	}

	_, err := io.ReadAll(idle[0])
	require.NoError(t, err, "the proxy closes the oldest connection")
	_, err = io.WriteString(idle[400], "GET /nothing HTTP/1.1\r\nHost: a\r\n\r\n")
	require.NoError(t, err)
	assert.Equal(t, 404, readAnswer(t, idle[400]).StatusCode, "a newer one still works")
	_, err = io.WriteString(running, "{}")
	require.NoError(t, err)
	assert.Equal(t, 401, readAnswer(t, running).StatusCode, "a running request is not cut")
	f.callPlain(t).Expect(200, "GET", "/plain/a", nil)
}
