package gatewayserver

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"time"
)

// lastAnswerWait is how long the answer of a backend that has hung up may take to be read.
const lastAnswerWait = 2 * time.Second

// backendConn is a connection to a backend, or to the forward proxy before it.
type backendConn struct {
	*net.TCPConn
	buffers copyBuffers
	written atomic.Int64 // bytes

	readable   context.Context // ends when nothing more will be read
	endReading context.CancelFunc
}

// dial connects to a backend.
func (b copyBuffers) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: readTimeout}).DialContext(ctx, network, address)
	tcp, isTCP := conn.(*net.TCPConn)
	if !isTCP {
		return conn, err
	}

	c := &backendConn{TCPConn: tcp, buffers: b}
	c.readable, c.endReading = context.WithCancel(context.Background())
	return c, nil
}

// ReadFrom borrows its buffer. A plain connection would allocate one for each body that it sends.
func (c *backendConn) ReadFrom(body io.Reader) (int64, error) {
	buffer := c.buffers.Get()
	defer c.buffers.Put(buffer)
	return io.CopyBuffer(struct{ io.Writer }{c}, body, buffer)
}

// Write holds back its failure until the answer is read. A backend may refuse an upload and hang up, and net/http reports whichever
// it learns first.
func (c *backendConn) Write(data []byte) (int, error) {
	n, err := c.TCPConn.Write(data)
	c.written.Add(int64(n))
	if err != nil {
		select {
		case <-c.readable.Done():
		case <-time.After(lastAnswerWait):
		}
	}
	return n, err
}

func (c *backendConn) Read(into []byte) (int, error) {
	n, err := c.TCPConn.Read(into)
	if err != nil {
		c.endReading()
	}
	return n, err
}

func (c *backendConn) Close() error {
	c.endReading()
	return c.TCPConn.Close()
}
