package listen

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"testing"
	"time"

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
	if count != len(want) || !bytes.Equal(<-echoed, want) {
		t.Errorf("the echo of %d bytes differs from the %d bytes that were sent", count, len(want))
	}
}

func TestADirectConnectionTimesOut(t *testing.T) {
	accepted, _ := connectDirectly(t)
	require.NoError(t, accepted.SetDeadline(time.Now().Add(50*time.Millisecond)))
	_, writeErr := accepted.Write(make([]byte, 64<<20))
	_, readErr := accepted.Read(make([]byte, 1))
	for _, err := range []error{writeErr, readErr} {
		if late, ok := errors.AsType[net.Error](err); !ok || !late.Timeout() {
			t.Errorf("got %v, want a timeout", err)
		}
	}
}

func TestADirectConnectionReportsItsEnd(t *testing.T) {
	accepted, dialed := connectDirectly(t)
	require.NoError(t, dialed.SetLinger(0)) // Close then sends a reset
	require.NoError(t, dialed.Close())
	if count, err := accepted.Read(make([]byte, 1)); count != 0 || err == nil || errors.Is(err, io.EOF) {
		t.Errorf("a read after a reset returned %d, %v", count, err)
	}
	if count, err := accepted.Write([]byte{1}); count != 0 || err == nil {
		t.Errorf("a write after a reset returned %d, %v", count, err)
	}

	accepted, _ = connectDirectly(t)
	go accepted.Close()
	if _, err := accepted.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a read of a closed connection returned %v", err)
	}
}

// TLS writes its closing alert while another goroutine waits in Read.
func TestADirectConnectionWritesDuringARead(t *testing.T) {
	accepted, dialed := connectDirectly(t)
	go io.Copy(dialed, dialed)
	want := make([]byte, 8<<20)
	rand.Read(want)
	go accepted.Write(want)
	got := make([]byte, len(want))
	if _, err := io.ReadFull(accepted, got); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the echo differs from the bytes that were sent: %v", err)
	}
}
