package gatewayserver

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const (
	maxIdle = 256 // idle connections to each backend
	// A request fails if the backend closes its connection at that moment. gunicorn does so after two idle seconds, Node.js and
	// uvicorn after five.
	backendIdleTimeout = 1500 * time.Millisecond
	// continueTimeout is how long an upload with "Expect: 100-continue" waits for a backend that ignores that header.
	continueTimeout = 250 * time.Millisecond
	maxAnswerHeader = 1 << 20   // bytes
	grpcWindow      = 256 << 10 // bytes that a gRPC backend may send ahead of a slow caller
)

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// backendTransport sends requests to backends, and repeats each at most once (RFC 9110 §9.2.2).
type backendTransport struct {
	pooled *http.Transport
	fresh  *http.Transport // for a repeat; the other idle connections may be as dead as the first
	grpc   *http.Transport

	created time.Time
	cas     *x509.CertPool
}

// newBackendTransport takes nil for no forward proxy, and for the system's CAs.
func newBackendTransport(dial dialFunc, forwardProxy func(*http.Request) (*url.URL, error), cas *x509.CertPool) *backendTransport {
	sessions := tls.NewLRUClientSessionCache(0)
	newTransport := func() *http.Transport {
		// In HTTP/2, a backend's GOAWAY refuses the uploads that cross it, and these cannot be sent again.
		var protocols http.Protocols
		protocols.SetHTTP1(true)

		return &http.Transport{
			Protocols: &protocols, DialContext: dial, Proxy: forwardProxy,
			TLSClientConfig:     &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: cas, ClientSessionCache: sessions},
			TLSHandshakeTimeout: readTimeout,

			MaxIdleConnsPerHost: maxIdle, IdleConnTimeout: backendIdleTimeout,
			MaxIdleConns:    0, // no limit, since they close so soon
			MaxConnsPerHost: 0, // no limit, or one caller's streams could hold up all others

			DisableCompression:     true, // the caller chooses the encoding
			ExpectContinueTimeout:  continueTimeout,
			ResponseHeaderTimeout:  0, // each API has its own; see answerTimer
			MaxResponseHeaderBytes: maxAnswerHeader,
		}
	}
	t := &backendTransport{pooled: newTransport(), fresh: newTransport(), grpc: newTransport(), created: time.Now(), cas: cas}

	// net/http would repeat a request on one idle connection after the other. It asks for the proxy before each attempt.
	t.pooled.Proxy = func(r *http.Request) (*url.URL, error) {
		if hasBegun, isWatched := r.Context().Value(attemptKey{}).(*bool); isWatched {
			if *hasBegun {
				return nil, errRepeatable
			}
			*hasBegun = true
		}
		if forwardProxy == nil {
			return nil, nil
		}
		return forwardProxy(r)
	}
	t.fresh.DisableKeepAlives = true
	t.grpc.Protocols.SetHTTP2(true)
	t.grpc.HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: grpcWindow, WriteByteTimeout: stalledConnection}
	return t
}

// attemptKey leads to a *bool that says whether net/http has begun to send a request.
type attemptKey struct{}

// errRepeatable means that a used connection has ended without an answer, and that the method is safe or nothing was sent.
var errRepeatable = errors.New("the backend has closed the connection")

func (t *backendTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = disguiseIdempotencyKeys(r)
	if r.ProtoMajor == 2 && r.Method == http.MethodPost && isGRPCType(r.Header.Get("Content-Type")) {
		return t.grpc.RoundTrip(r)
	}
	if r.Body != nil && r.GetBody == nil { // it cannot be sent twice
		return t.pooled.RoundTrip(r)
	}

	response, err := t.pooled.RoundTrip(r.WithContext(context.WithValue(r.Context(), attemptKey{}, new(bool))))
	if errors.Is(err, errRepeatable) {
		return t.fresh.RoundTrip(cloneFor(r, r.URL))
	}
	return response, err
}

// disguiseIdempotencyKeys returns r with these headers in lower case, where net/http does not find them. It would repeat any request
// that has one, although the backend may know nothing of it.
func disguiseIdempotencyKeys(r *http.Request) *http.Request {
	for _, name := range [...]string{"Idempotency-Key", "X-Idempotency-Key"} {
		if values := r.Header[name]; values != nil {
			r = new(*r)
			r.Header = maps.Clone(r.Header)
			delete(r.Header, name)
			r.Header[strings.ToLower(name)] = values
		}
	}
	return r
}

func (t *backendTransport) CloseIdleConnections() {
	t.pooled.CloseIdleConnections()
	t.grpc.CloseIdleConnections()
}
