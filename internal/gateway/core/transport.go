package core

import (
	"crypto/x509"
	"net/http"
	"sync/atomic"
)

// nodeTransport carries the requests to nodes. The CAs of an http.Transport cannot change, so it replaces that when they do.
type nodeTransport struct {
	rootCAs func() *x509.CertPool // nil: they never change
	current atomic.Pointer[http.Transport]
}

func newNodeTransport(rootCAs func() *x509.CertPool, first *http.Transport) *nodeTransport {
	t := &nodeTransport{rootCAs: rootCAs}
	t.current.Store(first)
	return t
}

// RoundTrip sends a request, and verifies a new connection with the current CAs.
func (t *nodeTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.rootCAs == nil {
		return t.current.Load().RoundTrip(r)
	}

	if old, cas := t.current.Load(), t.rootCAs(); cas != old.TLSClientConfig.RootCAs {
		next := old.Clone()
		next.TLSClientConfig.RootCAs = cas
		if t.current.CompareAndSwap(old, next) { // another request may have been faster
			old.CloseIdleConnections()
		}
	}
	return t.current.Load().RoundTrip(r)
}

// CloseIdleConnections closes the connections that carry no request.
func (t *nodeTransport) CloseIdleConnections() { t.current.Load().CloseIdleConnections() }
