package outbound

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/keyraft/keyraft/internal/tracing"
)

// callTimeout limits the duration of one HTTP request sent with Client.Call.
const callTimeout = 30 * time.Second

// Request is an HTTP request for Client.Call. The caller interprets the response.
type Request struct {
	Method, URL string
	Header      http.Header
	Body        []byte
	Limit       int64 // maximum size of the response body
	// Repeatable marks a request that is safe to send twice. It may use a pooled connection, which the server
	// could close at any moment.
	Repeatable bool
	// StatusOnly leaves the response without a body. Up to Limit bytes of it are read, so that the connection can be used again.
	StatusOnly bool
}

// Response is an HTTP response with any status. Redirects are returned, not followed.
type Response struct {
	Status int
	Header http.Header
	Body   []byte
	// CertificateExpiry is when the server's certificate expires. It is zero without TLS.
	CertificateExpiry time.Time
}

// Call sends a request to an allowed address and returns the whole response. It returns one of this package's
// errors or the context's error. The error says why a connection failed, so only administrators may choose the URL.
func (c *Client) Call(ctx context.Context, r Request) (*Response, error) {
	if err := c.Check(r.URL); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, r.Method, r.URL, bytes.NewReader(r.Body))
	if err != nil {
		return nil, ErrURL
	}
	if r.Header != nil {
		req.Header = r.Header.Clone()
	}
	req.Header.Set("User-Agent", "keyraft")

	client := c.fresh
	if r.Repeatable {
		client = c.pooled
	}
	resp, err := tracing.Send(req, client.RoundTrip) // bypass http.Client: no redirects, no cookies
	if err != nil {
		return nil, withCause(classifyError(ctx, err))
	}
	defer func() { _ = resp.Body.Close() }()

	if r.StatusOnly {
		_, _ = io.CopyN(io.Discard, resp.Body, r.Limit)
		return newResponse(resp, nil), nil
	}
	if resp.Header.Get("Content-Encoding") != "" {
		return nil, ErrResponse // compression was not requested and could expand without limit
	}
	body, err := readBody(ctx, resp, r.Limit)
	if err != nil {
		return nil, err
	}
	return newResponse(resp, body), nil
}

func newResponse(resp *http.Response, body []byte) *Response {
	answer := &Response{Status: resp.StatusCode, Header: resp.Header, Body: body}
	if resp.TLS != nil && len(resp.TLS.PeerCertificates) > 0 {
		answer.CertificateExpiry = resp.TLS.PeerCertificates[0].NotAfter
	}
	return answer
}

// Close closes idle connections. It does not affect running requests.
func (c *Client) Close() { c.pooled.CloseIdleConnections() }

func classifyError(ctx context.Context, err error) error {
	if ctx.Err() != nil && !errors.Is(err, ErrAddress) {
		return ctx.Err()
	}
	return classifyFailure(err)
}

// classifyFailure turns the error of a transport into ErrAddress or ErrUnreachable.
func classifyFailure(err error) error {
	if errors.Is(err, ErrAddress) {
		return ErrAddress
	}
	if proxyErr, ok := errors.AsType[*explained](err); ok {
		return proxyErr
	}
	return &connectionError{describeFailure(err)}
}

// newTransport returns a transport that connects only to allowed addresses. If keep is true, it reuses
// connections. It closes idle connections after 30 seconds, so that DNS changes take effect.
func (c *Client) newTransport(keep bool) *http.Transport {
	t := &http.Transport{
		DialContext: c.dialHTTP, TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: cmp.Or(c.tls.RootCAs, c.cfg.RootCAs)},
		TLSHandshakeTimeout: timeout, DisableCompression: true, MaxResponseHeaderBytes: maxHeaders,
		TLSNextProto:      map[string]func(string, *tls.Conn) http.RoundTripper{}, // HTTP/1.1 only, for a smaller attack surface
		DisableKeepAlives: !keep,
	}
	if certificate := c.tls.Certificate; certificate != nil {
		// Go would withhold a certificate whose CA the server does not list, and the refusal would then mislead.
		t.TLSClientConfig.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return certificate, nil }
		t.TLSClientConfig.Renegotiation = tls.RenegotiateOnceAsClient // IIS asks only when it has seen the path
	}
	if keep {
		t.MaxIdleConns = 256
		t.MaxIdleConnsPerHost = 32
		t.IdleConnTimeout = 30 * time.Second
	}
	return t
}
