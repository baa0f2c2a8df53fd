package outbound

import (
	"context"
	"net/http"
	"net/netip"
)

// GetCacheable fetches a JSON document of at most limit bytes for a caller that caches it. A non-empty etag
// makes the request conditional (RFC 9110 §13.1.2). It returns a response of any status, but reads a body only
// for the status 200. The error is one of this package's errors, or the context's error.
func (c *Client) GetCacheable(ctx context.Context, url, etag string, limit int64) (*Response, error) {
	if err := c.Check(url); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, ErrURL
	}
	req.Header.Set("Accept", "application/json")
	req.Header.Set("User-Agent", "keyraft")
	if etag != "" {
		req.Header.Set("If-None-Match", etag)
	}

	resp, err := c.fresh.RoundTrip(req) // bypass http.Client: no redirects, no cookies
	if err != nil {
		return nil, classifyError(ctx, err)
	}
	defer func() { _ = resp.Body.Close() }()

	answer := &Response{Status: resp.StatusCode, Header: resp.Header}
	if resp.StatusCode != http.StatusOK {
		return answer, nil
	}
	if resp.Header.Get("Content-Encoding") != "" || !isJSON(resp.Header.Get("Content-Type")) {
		return nil, newResponseError(resp)
	}

	body, err := readBody(ctx, resp, limit)
	if err != nil {
		return nil, err
	}
	answer.Body = body
	return answer, nil
}

// allowsLoopback reports whether the name localhost can lead to an allowed address.
func (c *Client) allowsLoopback() bool {
	return c.isAllowed(netip.AddrFrom4([4]byte{127, 0, 0, 1})) || c.isAllowed(netip.IPv6Loopback())
}
