package httpapi

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/faketime"
)

// newLazyConnPair returns both ends of a TCP connection. The first uses lazy deadlines.
func newLazyConnPair(t *testing.T) (c *lazyConn, peer *net.TCPConn) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	dialled, err := net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	accepted, err := lazyListener{ln}.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { dialled.Close(); accepted.Close() })
	return accepted.(*lazyConn), dialled.(*net.TCPConn)
}

// countTimerResets counts how often a timer is moved.
func countTimerResets(d *lazyDeadline) *int {
	arm, n := d.arm, new(int)
	d.arm = func(t time.Time) error { *n++; return arm(t) }
	return n
}

func TestABusyConnectionMovesNoTimer(t *testing.T) {
	t.Parallel()
	c, peer := newLazyConnPair(t)
	reads, writes := countTimerResets(&c.read), countTimerResets(&c.write)
	buf := make([]byte, 1)
	for range 1000 {
		_, err := peer.Write([]byte("x"))
		require.NoError(t, err)
		for _, err := range []error{
			c.SetReadDeadline(time.Now().Add(time.Hour)), c.SetReadDeadline(time.Now().Add(2 * time.Hour)),
			c.SetWriteDeadline(time.Now().Add(time.Hour)),
		} {
			require.NoError(t, err)
		}
		_, err = c.Read(buf)
		require.NoError(t, err)
	}
	assert.Equal(t, 1, *reads)
	assert.Equal(t, 1, *writes)
}

func TestLazyDeadlineExpiresOnTime(t *testing.T) {
	t.Parallel()
	t.Run("put off", func(t *testing.T) {
		t.Parallel()
		faketime.RunInProcess(t, func(t *testing.T) {
			buf := make([]byte, 1)
			pipe, _ := net.Pipe()
			c := &lazyConn{Conn: pipe}
			c.read.arm = pipe.SetReadDeadline
			moved := countTimerResets(&c.read)

			_ = c.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
			until := time.Now().Add(200 * time.Millisecond)
			_ = c.SetReadDeadline(until)
			_, err := c.Read(buf)
			assert.LessOrEqual(t, time.Until(until), time.Duration(0), "time left until the deadline")
			assert.ErrorIs(t, err, os.ErrDeadlineExceeded)
			assert.EqualValues(t, 2, *moved, "moves of the timer")

			_, err = c.Read(buf)
			assert.ErrorIs(t, err, os.ErrDeadlineExceeded, "the next read")
		})
	})

	t.Run("brought forward while somebody waits", func(t *testing.T) {
		t.Parallel()
		buf := make([]byte, 1)
		c, _ := newLazyConnPair(t)
		_ = c.SetReadDeadline(time.Now().Add(time.Hour))
		got := make(chan error)
		go func() { _, err := c.Read(buf); got <- err }()
		_ = c.SetReadDeadline(time.Unix(1, 0))
		err := <-got
		assert.ErrorIs(t, err, os.ErrDeadlineExceeded)
	})

	t.Run("taken away", func(t *testing.T) {
		t.Parallel()
		buf := make([]byte, 1)
		c, peer := newLazyConnPair(t)
		_ = c.SetDeadline(time.Now().Add(20 * time.Millisecond))
		_ = c.SetDeadline(time.Time{})
		timer := time.AfterFunc(100*time.Millisecond, func() { _, _ = peer.Write([]byte("x")) })
		defer timer.Stop()
		_, err := c.Read(buf)
		assert.NoError(t, err)
	})

	t.Run("of a past that is over", func(t *testing.T) {
		t.Parallel()
		buf := make([]byte, 1)
		c, peer := newLazyConnPair(t)
		_ = c.SetDeadline(time.Unix(1, 0))
		_, err := c.Read(buf)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)

		_ = c.SetDeadline(time.Now().Add(time.Hour))
		_, err = peer.Write([]byte("x"))
		require.NoError(t, err)
		_, err = c.Read(buf)
		assert.NoError(t, err)
	})

	t.Run("the peer has gone", func(t *testing.T) {
		t.Parallel()
		buf := make([]byte, 1)
		c, peer := newLazyConnPair(t)
		_ = c.SetDeadline(time.Now().Add(time.Hour))
		peer.Close()
		_, err := c.Read(buf)
		assert.Equal(t, io.EOF, err)
	})
}

// TestWriteResumesAfterAnEarlyTimer checks that a write interrupted by an early timer resumes
// without losing or repeating bytes.
func TestWriteResumesAfterAnEarlyTimer(t *testing.T) {
	t.Parallel()
	c, peer := newLazyConnPair(t)
	moved := countTimerResets(&c.write)
	sent := make([]byte, 16<<20) // more than the kernel's buffers hold
	for i := range sent {
		sent[i] = byte(i >> 3)
	}

	armed := time.Now().Add(50 * time.Millisecond)
	_ = c.SetWriteDeadline(armed)
	_ = c.SetWriteDeadline(time.Now().Add(time.Hour))

	done := make(chan error)
	go func() {
		n, err := c.Write(sent)
		if n != len(sent) {
			err = errors.Join(err, io.ErrShortWrite)
		}
		c.Close()
		done <- err
	}()

	timer := time.NewTimer(time.Until(armed) + 50*time.Millisecond) // the peer reads nothing until then
	defer timer.Stop()
	<-timer.C

	got, err := io.ReadAll(peer)
	require.NoError(t, errors.Join(err, <-done))
	if !bytes.Equal(got, sent) {
		t.Errorf("%d bytes came of %d, or others", len(got), len(sent))
	}
	if *moved != 2 {
		t.Errorf("the timer was moved %d times: the early one has not stopped the write", *moved)
	}
}
