package listen

import (
	"log/slog"
	"math"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// failingListener returns its errors before it accepts connections.
type failingListener struct {
	net.Listener
	errs []syscall.Errno
}

func (l *failingListener) Accept() (net.Conn, error) {
	if len(l.errs) == 0 {
		return l.Listener.Accept()
	}
	err := &net.OpError{Op: "accept", Net: "tcp", Err: os.NewSyscallError("accept4", l.errs[0])}
	l.errs = l.errs[1:]
	return nil, err
}

// TestAcceptWaitsForResources checks which errors end Accept.
func TestAcceptWaitsForResources(t *testing.T) {
	t.Parallel()
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	failing := &failingListener{inner, []syscall.Errno{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.EPROTO}}
	l := Retrying(failing, slog.New(slog.DiscardHandler))
	client, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer client.Close()
	conn, err := l.Accept()
	require.NoError(t, err)
	conn.Close()

	failing.errs = []syscall.Errno{syscall.EBADF, syscall.EMFILE}
	_, err = l.Accept()
	assert.ErrorIs(t, err, syscall.EBADF, "a broken listener")
	require.NoError(t, l.Close())
	_, err = l.Accept()
	assert.ErrorIs(t, err, net.ErrClosed, "a closed listener")
}

func TestConnectionsLeaveRoomForFiles(t *testing.T) {
	t.Parallel()
	for files, want := range map[int]int{1: 1, 64: 16, 256: 192, 1024: 768, 16384: 14336, 65536: 16384, math.MaxInt32: 16384} {
		assert.Equal(t, want, fitConnections(16384, files), "%d files", files)
	}
}
