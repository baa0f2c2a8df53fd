package gatewayserver

import (
	"bytes"
	"io"
	"net/http"
	"sync"
)

const copyBufferSize = 32 << 10

// copyBuffers lends the buffers through which bodies pass. It is an httputil.BufferPool.
type copyBuffers struct{ pool *sync.Pool }

func newCopyBuffers() copyBuffers {
	return copyBuffers{&sync.Pool{New: func() any { return new([copyBufferSize]byte) }}}
}

func (b copyBuffers) Get() []byte       { return b.pool.Get().(*[copyBufferSize]byte)[:] }
func (b copyBuffers) Put(buffer []byte) { b.pool.Put((*[copyBufferSize]byte)(buffer)) }

// largeBody is the body of an MCP or model call in a borrowed buffer. A transport may go on reading it after the response,
// and must then fail rather than send a part of somebody else's call.
type largeBody struct {
	mu     sync.Mutex
	buffer *bytes.Buffer // nil before the loan and after it
}

// fill reads a body into the buffer. size is the announced one, or 0. It is believed only once maxReserved bytes have arrived.
func (b *largeBody) fill(body io.Reader, size int) error {
	b.buffer.Grow(min(size, maxReserved) + bytes.MinRead)
	n, err := b.buffer.ReadFrom(io.LimitReader(body, maxReserved))
	if err != nil || n < maxReserved {
		return err
	}

	b.buffer.Grow(max(size-maxReserved, 0) + bytes.MinRead)
	_, err = b.buffer.ReadFrom(body)
	return err
}

// attach is like setBody.
func (b *largeBody) attach(r *http.Request) {
	size := int64(b.buffer.Len())
	setBodySource(r, size, func() io.Reader { return io.NewSectionReader(b, 0, size) })
}

func (b *largeBody) ReadAt(into []byte, offset int64) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.buffer == nil {
		return 0, http.ErrBodyReadAfterClose
	}
	return bytes.NewReader(b.buffer.Bytes()).ReadAt(into, offset)
}

func (b *largeBody) returnTo(pool *sync.Pool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.buffer != nil && b.buffer.Cap() <= 2*maxReserved {
		b.buffer.Reset()
		pool.Put(b.buffer)
	}
	b.buffer = nil
}
