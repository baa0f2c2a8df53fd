package gatewayserver

import (
	"crypto/tls"
	"net/http"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
)

// stalledConnection is how long an HTTP/2 connection may take no byte. The deadline of a single stream cannot end that wait.
const stalledConnection = time.Minute

// offerHTTP2 returns the TLS configuration of the reverse proxy, or nil without TLS. The other HTTP listeners cannot speak HTTP/2.
func offerHTTP2(config *tls.Config) *tls.Config {
	if config == nil {
		return nil
	}

	config = config.Clone()
	config.NextProtos = []string{"h2", "http/1.1", "http/1.0"} // a client that offers none of these fails its handshake
	return config
}

// fitsHTTP1 reports whether a request's method, target and host could have come by HTTP/1.1. net/http does not check that for HTTP/2,
// and a space would change the request line that the backend reads.
func fitsHTTP1(r *http.Request) bool {
	if r.ProtoMajor == 1 {
		return r.URL.Host == "" || httpguts.ValidHostHeader(r.Host) // nor does it check the host of a target that is a whole URL
	}
	return httpguts.ValidHeaderFieldName(r.Method) && httpguts.ValidHostHeader(r.Host) && !strings.Contains(r.RequestURI, " ")
}
