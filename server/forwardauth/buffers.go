package forwardauth

import "sync"

const copyBufferSize = 32 << 10

// copyBuffers is the httputil.BufferPool for the bodies of responses.
type copyBuffers struct{ pool *sync.Pool }

func newCopyBuffers() copyBuffers {
	return copyBuffers{&sync.Pool{New: func() any { return new([copyBufferSize]byte) }}}
}

func (b copyBuffers) Get() []byte       { return b.pool.Get().(*[copyBufferSize]byte)[:] }
func (b copyBuffers) Put(buffer []byte) { b.pool.Put((*[copyBufferSize]byte)(buffer)) }
