package gatewayserver

import (
	"maps"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"strings"
)

// preflightTransport passes on only the status and the CORS headers of the answer to a preflight. Anybody can send one, and many
// backends answer OPTIONS like GET.
type preflightTransport struct{ next http.RoundTripper }

func (t preflightTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(withoutInterimHeaders(r))
	if err != nil {
		return nil, err
	}

	_ = response.Body.Close() // it is not wanted
	maps.DeleteFunc(response.Header, func(name string, _ []string) bool { return name != "Vary" && !strings.HasPrefix(name, corsPrefix) })
	return &http.Response{
		StatusCode: response.StatusCode, Header: response.Header, Body: http.NoBody, Request: response.Request,
		Proto: response.Proto, ProtoMajor: response.ProtoMajor, ProtoMinor: response.ProtoMinor,
	}, nil
}

// withoutInterimHeaders returns a copy of r whose answers with a status of 1xx reach the client without their headers.
func withoutInterimHeaders(r *http.Request) *http.Request {
	// This hook runs before that of ReverseProxy, which sends the same headers to the client.
	trace := &httptrace.ClientTrace{Got1xxResponse: func(_ int, header textproto.MIMEHeader) error {
		clear(header)
		return nil
	}}
	return r.Clone(httptrace.WithClientTrace(r.Context(), trace))
}
