package listen

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// connectDirectly returns both ends of a TCP connection. The accepted end is direct.
func connectDirectly(t *testing.T) (accepted net.Conn, dialed *net.TCPConn) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	dialed, err = net.DialTCP("tcp", nil, ln.Addr().(*net.TCPAddr))
	require.NoError(t, err)
	t.Cleanup(func() { dialed.Close() })
	accepted, err = ln.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { accepted.Close() })
	return Direct(accepted), dialed
}

// The data is larger than the socket's buffers, so reads and writes are partial and must wait.
func TestADirectConnectionCarriesEveryByte(t *testing.T) {
	accepted, dialed := connectDirectly(t)
	want := make([]byte, 16<<20)
	rand.Read(want)
	echoed := make(chan []byte)
	go func() {
		dialed.Write(want)
		dialed.CloseWrite()
		all, _ := io.ReadAll(dialed)
		echoed <- all
	}()
	got, err := io.ReadAll(accepted)
	require.NoError(t, err)
	count, err := accepted.Write(got)
	require.NoError(t, err)
	require.NoError(t, accepted.Close())
	assert.Equal(t, len(want), count)
	assert.True(t, bytes.Equal(<-echoed, want))
}

func TestADirectConnectionTimesOut(t *testing.T) {
	accepted, _ := connectDirectly(t)
	require.NoError(t, accepted.SetDeadline(time.Now().Add(50*time.Millisecond)))
	_, writeErr := accepted.Write(make([]byte, 64<<20))
	_, readErr := accepted.Read(make([]byte, 1))
	for _, err := range []error{writeErr, readErr} {
		late, ok := errors.AsType[net.Error](err)
		require.True(t, ok, "got %v, want a timeout", err)
		assert.True(t, late.Timeout(), "got %v, want a timeout", err)
	}
}

func TestADirectConnectionReportsItsEnd(t *testing.T) {
	accepted, dialed := connectDirectly(t)
	require.NoError(t, dialed.SetLinger(0)) // Close then sends a reset
	require.NoError(t, dialed.Close())
	count, err := accepted.Read(make([]byte, 1))
	assert.Zero(t, count)
	require.Error(t, err)
	assert.NotErrorIs(t, err, io.EOF)
	count, err = accepted.Write([]byte{1})
	assert.Zero(t, count)
	assert.Error(t, err)

	accepted, _ = connectDirectly(t)
	go accepted.Close()
	_, err = accepted.Read(make([]byte, 1))
	assert.ErrorIs(t, err, net.ErrClosed, "a read of a closed connection returned %v", err)
}

// TLS writes its closing alert while another goroutine waits in Read.
func TestADirectConnectionWritesDuringARead(t *testing.T) {
	accepted, dialed := connectDirectly(t)
	go io.Copy(dialed, dialed)
	want := make([]byte, 8<<20)
	rand.Read(want)
	go accepted.Write(want)
	got := make([]byte, len(want))
	_, err := io.ReadFull(accepted, got)
	require.NoError(t, err, "the echo differs from the bytes that were sent")
	assert.True(t, bytes.Equal(got, want), "the echo differs from the bytes that were sent")
}
