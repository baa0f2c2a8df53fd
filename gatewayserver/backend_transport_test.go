package gatewayserver

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"
)

// startTLSBackend returns a server that offers HTTP/2, and a transport that trusts it.
func startTLSBackend(t *testing.T, handler http.HandlerFunc) (*httptest.Server, *backendTransport) {
	server := httptest.NewUnstartedServer(handler)
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)

	transport := newBackendTransport(newCopyBuffers().dial, nil, server.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs)
	transport.pooled.IdleConnTimeout = 0 // so that the machine's speed does not matter
	t.Cleanup(transport.CloseIdleConnections)
	return server, transport
}

func fetchBody(transport http.RoundTripper, request *http.Request) (string, error) {
	response, err := transport.RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

func TestACallIsRepeatedAtMostOnceAndOnlyIfItIsSafe(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		method, header, body string
		drops, arrivals      int32
	}{
		"GET":                        {method: "GET", drops: 100, arrivals: 2},
		"GET that then succeeds":     {method: "GET", drops: 1, arrivals: 2},
		"POST":                       {method: "POST", drops: 100, arrivals: 1},
		"POST with a key":            {method: "POST", header: "Idempotency-Key", drops: 100, arrivals: 1},
		"POST with a key and a body": {method: "POST", header: "X-Idempotency-Key", body: "{}", drops: 100, arrivals: 1},
	} {
		const idle = 5
		var together sync.WaitGroup
		together.Add(idle)
		var arrivals atomic.Int32
		server, transport := startTLSBackend(t, func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/warm" {
				together.Done()
				together.Wait()
				return
			}
			if c.header != "" {
				assert.Equal(t, "k", r.Header.Get(c.header), name)
			}
			if arrivals.Add(1) <= c.drops {
				panic(http.ErrAbortHandler)
			}
		})
		newRequest := func(method, path string) *http.Request {
			request, err := http.NewRequestWithContext(t.Context(), method, server.URL+path, nil)
			require.NoError(t, err)
			return request
		}

		var callers sync.WaitGroup
		for range idle {
			request := newRequest("GET", "/warm")
			callers.Go(func() {
				_, err := fetchBody(transport, request)
				assert.NoError(t, err)
			})
		}
		callers.Wait()

		request := newRequest(c.method, "/")
		if c.header != "" {
			request.Header.Set(c.header, "k")
		}
		if c.body != "" {
			setBody(request, []byte(c.body))
		}
		_, err := fetchBody(transport, request)
		assert.Equal(t, c.drops >= c.arrivals, err != nil, "%s: %v", name, err)
		assert.Equal(t, c.arrivals, arrivals.Load(), name)
	}
}

func TestOnlyGRPCReachesABackendByHTTP2(t *testing.T) {
	t.Parallel()
	server, transport := startTLSBackend(t, func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Proto) })
	for mediaType, want := range map[string]string{
		"application/json": "HTTP/1.1", "application/grpc-web": "HTTP/1.1", "application/grpc+proto": "HTTP/2.0",
	} {
		request, err := http.NewRequestWithContext(t.Context(), "POST", server.URL, strings.NewReader("call"))
		require.NoError(t, err)
		request.ProtoMajor = 2
		request.Header.Set("Content-Type", mediaType)

		got, err := fetchBody(transport, request)
		require.NoError(t, err)
		assert.Equal(t, want, got, mediaType)
	}
}

func TestAStreamThatItsBackendRefusesCountsAsFailed(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(nil)
	server.EnableHTTP2 = true
	server.Config.TLSNextProto = map[string]func(*http.Server, *tls.Conn, http.Handler){"h2": goAwayAtTheFirstStream}
	server.StartTLS()
	defer server.Close()

	var d delivery
	request, err := http.NewRequestWithContext(d.watch(t.Context()), "POST", server.URL, io.MultiReader(strings.NewReader("call")))
	require.NoError(t, err)
	_, err = fetchBody(server.Client().Transport, request)
	require.Error(t, err)
	assert.True(t, d.hasFailed(withoutQuotes(t.Context(), err)), err)
}

func goAwayAtTheFirstStream(_ *http.Server, conn *tls.Conn, _ http.Handler) {
	_, _ = io.CopyN(io.Discard, conn, int64(len(http2.ClientPreface)))
	framer := http2.NewFramer(conn, conn)
	_ = framer.WriteSettings()
	for frame, err := framer.ReadFrame(); err == nil; frame, err = framer.ReadFrame() {
		if frame.Header().Type == http2.FrameHeaders {
			_ = framer.WriteGoAway(0, http2.ErrCodeNo, nil)
		}
	}
}

func TestACallOnAConnectionThatTookNothingCountsAsFailed(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer server.Close()
	transport := newBackendTransport(newCopyBuffers().dial, nil, nil)
	defer transport.CloseIdleConnections()

	for _, isClosed := range []bool{true, false} {
		var d delivery
		ctx := httptrace.WithClientTrace(d.watch(t.Context()), &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
			if isClosed {
				assert.NoError(t, info.Conn.Close())
			}
		}})
		request, err := http.NewRequestWithContext(ctx, "POST", server.URL, io.MultiReader(strings.NewReader("call")))
		require.NoError(t, err)

		_, err = fetchBody(transport, request)
		require.Error(t, err)
		assert.Equal(t, isClosed, d.hasFailed(err), err)
	}
}
