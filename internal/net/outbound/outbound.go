// Package outbound sends requests to external servers with protection against SSRF. Every URL supplied by an
// administrator must go through it. It checks each address after DNS resolution, just before connecting,
// which defeats DNS rebinding.
//
// Only public addresses and the networks in outbound_allow are reachable. Link-local addresses, used by cloud
// metadata services, never are. These rules also hold behind a forward proxy. The client follows no redirects
// and accepts no compression. Each fetch has a deadline and a size limit. Errors never include
// response content.
//
// Client is safe for concurrent use. Sizes are in bytes.
package outbound

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"syscall"
	"time"

	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/tracing"
)

// Errors returned by Get, PostForm, Call and Check.
var (
	ErrURL         = errors.New("the URL must be https, with a host, without user, fragment or spaces, of at most 2048 bytes")
	ErrAddress     = errors.New("the URL leads to an address that this server may not call; an operator can allow its network by outbound_allow")
	ErrUnreachable = errors.New("the server could not be reached over TLS")
	ErrResponse    = errors.New("the server's response is not 200 with a document of the expected type; redirects are not followed")
	ErrNotAccepted = errors.New("the server's response is neither 200 nor 204; redirects are not followed")
	ErrTooLarge    = errors.New("the document is too large")
)

const (
	maxURL     = 2048
	maxHeaders = 16 << 10
	// timeout limits one fetch, from the DNS lookup to the last byte.
	timeout = 5 * time.Second
)

// Config configures the client that sends requests to allowed external servers. All fields are optional.
type Config struct {
	Allow    []netip.Prefix // allowed non-public networks
	Loopback bool           // allow loopback addresses, also over plain HTTP; for --dev
	RootCAs  *x509.CertPool // defaults to the system roots
	Proxy    *Proxy
	// ProxyHosts lists the names that the proxy may resolve, each as NAME, *.DOMAIN or *.
	ProxyHosts []string
}

// Client sends requests to external servers, but only to allowed addresses.
type Client struct {
	cfg           Config
	tls           TLS
	http          http.Client
	fresh, pooled *http.Transport
	lookup        func(ctx context.Context, network, host string) ([]netip.Addr, error) // for connections through the proxy
}

// ParseNetworks parses the CIDR list of the outbound_allow setting.
func ParseNetworks(list []string) ([]netip.Prefix, error) {
	var out []netip.Prefix
	for _, s := range list {
		p, err := netip.ParsePrefix(s)
		if err != nil {
			return nil, fmt.Errorf("outbound_allow: %q is not a network such as 10.0.0.0/8", s)
		}
		out = append(out, p.Masked())
	}
	return out, nil
}

// New returns a Client with the given configuration.
func New(cfg Config) *Client {
	return (&Client{cfg: cfg, lookup: net.DefaultResolver.LookupNetIP}).WithTLS(TLS{})
}

// TLS holds what a private server needs. Both fields are optional.
type TLS struct {
	RootCAs     *x509.CertPool   // replaces Config.RootCAs for the server, but not for the proxy
	Certificate *tls.Certificate // for a server that asks for a client certificate
}

// WithTLS returns a client with the same address rules and other TLS settings. It shares no connection with c.
func (c *Client) WithTLS(settings TLS) *Client {
	c = &Client{cfg: c.cfg, tls: settings, lookup: c.lookup}
	c.fresh = c.newTransport(false)
	c.pooled = c.newTransport(true)
	c.http = http.Client{
		Timeout:       timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport:     c.fresh,
	}
	return c
}

// checkDialAddress is a net.Dialer Control function that rejects addresses that are not allowed.
func (c *Client) checkDialAddress(_, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil || !c.isAllowed(to.Addr()) {
		return ErrAddress
	}
	return nil
}

// Check validates a URL's syntax and rejects a forbidden literal IP address. It does not use the network.
func (c *Client) Check(raw string) error {
	u, err := url.Parse(raw)
	if err != nil || len(raw) > maxURL || strings.ContainsAny(raw, "#\\ \t\r\n") {
		return ErrURL
	}
	if u.Host == "" || u.User != nil || u.Opaque != "" {
		return ErrURL
	}
	address, addressErr := netip.ParseAddr(u.Hostname())
	allowsHTTP := c.cfg.Loopback && addressErr == nil && address.IsLoopback()
	if u.Scheme != "https" && (u.Scheme != "http" || !allowsHTTP) {
		return ErrURL
	}
	name := strings.TrimSuffix(strings.ToLower(u.Hostname()), ".")
	if (name == "localhost" || strings.HasSuffix(name, ".localhost")) && !c.allowsLoopback() {
		return ErrAddress
	}
	if addressErr == nil && !c.isAllowed(address) {
		return ErrAddress
	}
	return nil
}

// Format is the kind of document that a fetch asks for and accepts.
type Format struct {
	accept string
	takes  func(contentType string) bool
}

// The formats of documents.
var (
	JSON = Format{"application/jwk-set+json, application/json", isJSON}
	JWT  = Format{"application/oauth-authz-req+jwt, application/jwt, application/jose", isJWT}
	XML  = Format{"application/samlmetadata+xml, application/xml, text/xml", isXML}
)

// Access holds what one fetch needs beyond the settings of its client. Both fields are optional.
type Access struct {
	RootCAs     *x509.CertPool // replaces TLS.RootCAs
	BearerToken string
}

// Get fetches the JSON document at a URL, up to limit bytes.
func (c *Client) Get(ctx context.Context, raw string, limit int64) ([]byte, error) {
	return BodyOf(c.GetDocument(ctx, JSON, raw, limit, Access{}))
}

// GetJWT fetches a JWT request object, up to limit bytes (RFC 9101 §5.2.3, OpenID Connect Core §6.2).
func (c *Client) GetJWT(ctx context.Context, raw string, limit int64) ([]byte, error) {
	return BodyOf(c.GetDocument(ctx, JWT, raw, limit, Access{}))
}

// BodyOf reduces the result of GetDocument to the document.
func BodyOf(resp *Response, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}

// GetDocument fetches a document of up to limit bytes, with its headers. Any status but 200 is an error.
func (c *Client) GetDocument(ctx context.Context, format Format, raw string, limit int64, access Access) (*Response, error) {
	resp, err := c.do(ctx, http.MethodGet, raw, nil, format.accept, access)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK || resp.Header.Get("Content-Encoding") != "" {
		return nil, newResponseError(resp)
	}

	body, err := readBody(ctx, resp, limit)
	jsonObject := format.accept == JSON.accept && bytes.HasPrefix(bytes.TrimSpace(body), []byte("{")) && json.Valid(body)
	if !format.takes(resp.Header.Get("Content-Type")) && !jsonObject { // a JSON object has one reading, whatever its label
		return nil, newResponseError(resp)
	}
	if err != nil {
		return nil, err
	}
	return newResponse(resp, body), nil
}

// readBody reads a body of at most limit bytes, and removes its byte order mark. ctx must be the request's
// context. A body that ends after ctx has ended is an error: net/http then closes the connection, and a
// server may react by ending the incomplete body properly.
func readBody(ctx context.Context, resp *http.Response, limit int64) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(resp.Body, limit+1))
	if err != nil {
		return nil, classifyError(ctx, err)
	}
	if err := ctx.Err(); err != nil {
		return nil, classifyError(ctx, err)
	}
	if int64(len(body)) > limit {
		return nil, ErrTooLarge
	}
	return trimByteOrderMark(body), nil
}

// trimByteOrderMark removes the UTF-8 byte order mark that some servers put before a JSON document. RFC 8259
// §8.1 allows parsers to ignore it.
func trimByteOrderMark(body []byte) []byte { return bytes.TrimPrefix(body, []byte("\xef\xbb\xbf")) }

// PostForm posts a form and returns an error unless the status is 200 or 204. It ignores the response body.
func (c *Client) PostForm(ctx context.Context, raw string, form url.Values) error {
	resp, err := c.do(ctx, http.MethodPost, raw, form, "*/*", Access{})
	if err != nil {
		return err
	}
	_ = resp.Body.Close() // only the status matters
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusNoContent {
		return ErrNotAccepted
	}
	return nil
}

// do sends one request and returns the response, whatever its status. The caller must close the body.
func (c *Client) do(ctx context.Context, method, raw string, form url.Values, accept string, access Access) (*http.Response, error) {
	if err := c.Check(raw); err != nil {
		return nil, err
	}

	var body io.Reader
	if form != nil {
		body = strings.NewReader(form.Encode())
	}
	req, err := http.NewRequestWithContext(ctx, method, raw, body)
	if err != nil {
		return nil, ErrURL
	}
	req.Header.Set("Accept", accept)
	req.Header.Set("User-Agent", "keyraft")
	if form != nil {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if access.BearerToken != "" {
		req.Header.Set("Authorization", "Bearer "+access.BearerToken)
	}

	if access.RootCAs != nil {
		c = c.WithTLS(TLS{RootCAs: access.RootCAs, Certificate: c.tls.Certificate})
	}
	fairshare.StepAside(ctx)
	resp, err := tracing.Send(req, c.http.Do)
	if err != nil {
		return nil, classifyFailure(err)
	}
	return resp, nil
}

// isJSON reports whether contentType is acceptable for a JSON document. Object stores serve a file
// without an extension, like openid-configuration, as an octet stream.
func isJSON(contentType string) bool {
	media, _, _ := strings.Cut(strings.ToLower(contentType), ";")
	switch media = strings.TrimSpace(media); media {
	case "application/json", "application/octet-stream", "binary/octet-stream", "text/plain", "":
		return true
	}
	return strings.HasPrefix(media, "application/") && strings.HasSuffix(media, "+json") // RFC 6839 §3.1
}

// isJWT reports whether contentType is acceptable for a JWT.
func isJWT(contentType string) bool {
	media, _, _ := strings.Cut(strings.ToLower(contentType), ";")
	switch strings.TrimSpace(media) {
	case "application/oauth-authz-req+jwt", "application/jwt", "application/jose", "text/plain", "":
		return true
	}
	return false
}

// isXML reports whether contentType is acceptable for XML metadata.
func isXML(contentType string) bool {
	media, _, _ := strings.Cut(strings.ToLower(contentType), ";")
	switch strings.TrimSpace(media) {
	case "application/samlmetadata+xml", "application/xml", "text/xml", "application/octet-stream", "text/plain", "":
		return true
	}
	return false
}
