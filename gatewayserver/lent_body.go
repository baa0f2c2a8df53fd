package gatewayserver

import (
	"io"
	"net/http"
	"sync/atomic"
)

// lendBody keeps ReverseProxy and its transport from closing the body of r, which must be a copy. That would wait for the rest of the
// upload without a limit, and hold back an answer that has come before it. guard.endUpload closes the body instead.
func lendBody(r *http.Request) *http.Request {
	if r.ContentLength != 0 {
		r.Body = &lentBody{body: r.Body}
	}
	return r
}

type lentBody struct {
	body       io.Reader
	isReturned atomic.Bool
}

func (b *lentBody) Read(into []byte) (int, error) {
	if b.isReturned.Load() { // the transport can outlive the handler
		return 0, http.ErrBodyReadAfterClose
	}
	return b.body.Read(into)
}

func (b *lentBody) Close() error {
	b.isReturned.Store(true)
	return nil
}
