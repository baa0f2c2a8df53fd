package gatewayserver

import (
	"bytes"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/oauth"
)

// backend sends the requests of one route, and keeps the backend's own address out of the responses.
type backend struct {
	transport http.RoundTripper
	route     core.Route
	isMessage bool // the requests go to the endpoint of an HTTP+SSE stream, which the client must not learn

	router     *core.Router
	publicHost string // by which the backend may name itself
}

func (b backend) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := b.transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if retry := cloneFor(r, b.findRedirect(r, response)); retry != nil {
		_ = response.Body.Close()
		if response, err = b.transport.RoundTrip(retry); err != nil {
			return nil, err
		}
	}
	for _, name := range [...]string{"Location", "Content-Location"} {
		if b.isMessage {
			response.Header.Del(name)
		}
		for i, location := range response.Header[name] {
			response.Header[name][i] = b.publishLocation(location)
		}
	}
	return response, nil
}

// publishLocation makes a URL of the backend lead through the proxy. One that names the public address of another API stays.
func (b backend) publishLocation(location string) string {
	public := b.route.PublicLocation(location, b.publicHost)
	if origin, _ := oauth.SplitAddress(public); origin == "" || public == location {
		return public
	}

	_, path := oauth.SplitAddress(location)
	path, _, _ = strings.Cut(path, "?")
	other, err := b.router.FindRoute(b.publicHost, path, false)
	if err == nil && other.API.Name != b.route.API.Name && len(other.API.Context) > len("/") {
		return location
	}
	return public
}

// findRedirect returns where the backend redirects a request, if the client cannot follow. That is so for a message, and if
// the backend's configured URL ends in a slash that the client has not sent. Otherwise it returns nil.
func (b backend) findRedirect(r *http.Request, response *http.Response) *url.URL {
	if response.StatusCode != http.StatusTemporaryRedirect && response.StatusCode != http.StatusPermanentRedirect {
		return nil
	}

	location := response.Header.Get("Location")
	if target, err := r.URL.Parse(location); err == nil && b.isMessage {
		own, _ := b.route.ResolveOwn(target.String())
		return own
	}

	public := b.route.PublicLocation(location, b.publicHost)
	if oauth.HostOf(public) == oauth.NormalizeHost(b.publicHost) {
		_, public = oauth.SplitAddress(public)
	}
	path, _, _ := strings.Cut(public, "?")
	if path != b.route.Path || strings.HasSuffix(path, "/") || !strings.HasSuffix(b.route.BackendPath, "/") {
		return nil
	}

	target := *r.URL
	target.Path = strings.TrimSuffix(target.Path, "/")
	target.RawPath = strings.TrimSuffix(target.RawPath, "/")
	return &target
}

// cloneFor returns r for another URL. It returns nil if that is nil, or if the body cannot be sent again.
func cloneFor(r *http.Request, target *url.URL) *http.Request {
	if target == nil {
		return nil
	}
	retry := r.Clone(r.Context())
	retry.URL = target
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
