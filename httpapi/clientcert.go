package httpapi

import (
	"crypto/x509"
	"errors"
	"net/netip"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/crypto/clientcert"
)

// ClientCerts configures the source of client certificates: the TLS connection, or a proxy that terminates
// TLS. It is immutable.
type ClientCerts struct {
	// Header is the HTTP header in which a trusted proxy (Config.Proxies) sends the client certificate, in
	// a format of clientcert.ParseHeader. The chain may also be in Header + "-Chain" (RFC 9440 §2.3). The
	// header is ignored from other peers. "" disables it.
	Header string
}

const maxChain = 5

var (
	errUntrustedProxy = errors.New("the peer is not a trusted proxy; if the peer is your proxy, add its address to proxy.trusted")
	errLongChain      = errors.New("the certificate chain is too long; let the proxy send at most 5 intermediate certificates")
)

// ClientCertificate returns the client's certificate and the rest of its chain. The TLS handshake or a trusted
// proxy has verified possession of the private key. The caller must validate the names and the issuer. The
// result is nil if there is no certificate, or if the proxy's header is malformed or repeated. The
// server logs why it did not use a header.
func ClientCertificate(c *fasthttp.RequestCtx) (cert *x509.Certificate, chain []*x509.Certificate) {
	r := requestOf(c)
	if r == nil || r.server.cfg.ClientCerts == nil {
		return nil, nil
	}

	s := r.server
	header := s.cfg.ClientCerts.Header
	if r.isFromProxy(c) { // the connection's certificate belongs to the proxy
		if header != "" {
			certs, err := readCertificateHeader(&c.Request.Header, header)
			if err != nil {
				s.certWarnings.Log(s.log, header, c.RemoteIP().String(), err)
			}
			if len(certs) == 0 {
				return nil, nil
			}
			return certs[0], certs[1:]
		}
		if len(c.Request.Header.Peek(fasthttp.HeaderXForwardedFor)) > 0 {
			return nil, nil // forwarded for a client that may have no certificate
		}
	} else if header != "" && len(c.Request.Header.Peek(header)) > 0 {
		s.certWarnings.Log(s.log, header, c.RemoteIP().String(), errUntrustedProxy)
	}

	state := c.TLSConnectionState()
	if state == nil || len(state.PeerCertificates) == 0 {
		return nil, nil
	}
	return state.PeerCertificates[0], state.PeerCertificates[1:min(len(state.PeerCertificates), maxChain)]
}

// isFromProxy reports whether the peer is a trusted proxy.
func (r *request) isFromProxy(c *fasthttp.RequestCtx) bool {
	peer, ok := netip.AddrFromSlice(c.RemoteIP())
	return ok && r.proxies.containsAddr(peer.Unmap())
}

// readCertificateHeader returns the client's certificate from the named header, followed by its chain.
func readCertificateHeader(h *fasthttp.RequestHeader, name string) ([]*x509.Certificate, error) {
	values := h.PeekAll(name)
	if len(values) == 0 {
		return nil, nil
	}
	if len(values) > 1 {
		return nil, clientcert.ErrRepeated
	}
	certs, err := clientcert.ParseHeader(string(values[0]))
	if len(certs) == 0 {
		return nil, err
	}
	for _, value := range h.PeekAll(name + "-Chain") {
		for item := range strings.SplitSeq(string(value), ",") {
			extra, err := clientcert.ParseHeader(item)
			if err != nil {
				return nil, err
			}
			certs = append(certs, extra...)
		}
	}
	if len(certs) > 1+maxChain {
		return nil, errLongChain
	}
	return certs, nil
}
