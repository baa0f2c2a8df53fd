package gateway

import (
	"bytes"
	"io"
	"net/http"
	"strings"

	sdk "github.com/keyraft/keyraft/sdk/gateway"
)

// upstream sends the requests of one route, and keeps the backend's own address out of the responses.
type upstream struct {
	transport http.RoundTripper
	route     sdk.Route
}

func (u upstream) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := u.transport.RoundTrip(r)
	if err == nil && u.rejectsAddedSlash(response) {
		if retry := cloneWithoutSlash(r); retry != nil {
			_ = response.Body.Close()
			response, err = u.transport.RoundTrip(retry)
		}
	}
	if err != nil {
		return nil, err
	}
	for _, name := range [...]string{"Location", "Content-Location"} {
		for i, location := range response.Header[name] {
			response.Header[name][i] = u.route.PublicLocation(location)
		}
	}
	return response, nil
}

// rejectsAddedSlash reports whether the backend redirects only because its configured URL ends in a slash. The
// client has not sent that slash, so it would follow the redirect for ever.
func (u upstream) rejectsAddedSlash(response *http.Response) bool {
	if response.StatusCode != http.StatusTemporaryRedirect && response.StatusCode != http.StatusPermanentRedirect {
		return false
	}
	path, _, _ := strings.Cut(u.route.PublicLocation(response.Header.Get("Location")), "?")
	return path == u.route.Path && !strings.HasSuffix(path, "/") && strings.HasSuffix(u.route.UpstreamPath, "/")
}

// cloneWithoutSlash returns nil if the body cannot be sent again.
func cloneWithoutSlash(r *http.Request) *http.Request {
	retry := r.Clone(r.Context())
	retry.URL.Path = strings.TrimSuffix(r.URL.Path, "/")
	retry.URL.RawPath = strings.TrimSuffix(r.URL.RawPath, "/")
	if r.Body == nil {
		return retry
	}
	if r.GetBody == nil {
		return nil
	}
	retry.Body, _ = r.GetBody() // from setBody
	return retry
}

// setBody gives a request a body that can be sent more than once.
func setBody(r *http.Request, body []byte) {
	setBodySource(r, int64(len(body)), func() io.Reader { return bytes.NewReader(body) })
}

func setBodySource(r *http.Request, size int64, open func() io.Reader) {
	r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(open()), nil }
	r.Body, _ = r.GetBody()
	r.ContentLength = size
	r.TransferEncoding = nil
}
