package api

import (
	"bufio"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// forwardingFixture has the open API shop, whose backend gets its paths without the context /shop.
type forwardingFixture struct {
	*fixture
	proxy   *Client
	status  *Client // of the listener with /metrics
	backend string
}

func newForwardingFixture(t *testing.T, handler http.HandlerFunc, api object, flags map[string]string) *forwardingFixture {
	backend := httptest.NewServer(handler)
	t.Cleanup(backend.Close)
	f := &forwardingFixture{fixture: newFixture(t), backend: backend.URL}

	api["name"] = "shop"
	api["context"] = "/shop"
	api["subscription"] = "open"
	api["backend"] = backend.URL + "/"
	f.create("apis", api)

	for name, value := range flags {
		flags[name] = strings.ReplaceAll(value, "BACKEND", backend.URL)
	}
	flags["proxy-listen"] = "127.0.0.1:0"
	flags["allow-backend"] = "http://127.0.0.1:*"
	listeners := f.runGateway(flags)
	f.status = listeners["listen"]
	f.proxy = listeners["proxy_listen"].As("Bearer " + ownToken(f.createMachine("caller", object{}), ""))
	f.awaitTenantReceipt()
	return f
}

func (f *forwardingFixture) change(patch object) {
	f.Expect(200, "PATCH", "/admin/v1/apis/shop", patch)
	f.awaitTenantReceipt()
}

// begin sends the head of a request exactly as it is written, which Go's client would not.
func (f *forwardingFixture) begin(t require.TestingT, line string, header ...string) net.Conn {
	conn, err := net.Dial("tcp", strings.TrimPrefix(f.proxy.BaseURL, "http://"))
	require.NoError(t, err)
	require.NoError(t, conn.SetDeadline(time.Now().Add(testwait.Patience)))

	lines := slices.Concat([]string{line + " HTTP/1.1", "Host: api.example", "Authorization: " + f.proxy.Auth}, header)
	_, err = io.WriteString(conn, strings.Join(lines, "\r\n")+"\r\n\r\n")
	require.NoError(t, err)
	return conn
}

// readBodyOrReason closes conn, and returns the body of its answer, or else the reason for a refusal.
func readBodyOrReason(t require.TestingT, conn net.Conn) string {
	defer conn.Close()
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(t, err)
	if response.StatusCode != http.StatusOK {
		return response.Header.Get("X-Keyraft-Reason")
	}

	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return string(body)
}

func (f *forwardingFixture) get(t require.TestingT, target string) string {
	return readBodyOrReason(t, f.begin(t, "GET "+target))
}

func echoTarget(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.RequestURI) }

// anyQuery makes queries of all the bytes that a request line can hold, and often of those that parsers disagree on.
func anyQuery() *rapid.Generator[string] {
	tricky := rapid.SampledFrom([]string{";", "%", "&", "=", "+", "?", "#", "%2", "%zz", "%3B", "%26", "%00", "%u00e9", "a=1", "$top=3"})
	isAllowed := func(b byte) bool { return b > ' ' && b != 0x7f }
	anyByte := rapid.Map(rapid.Byte().Filter(isAllowed), func(b byte) string { return string([]byte{b}) })
	return rapid.Map(rapid.SliceOf(rapid.OneOf(tricky, anyByte)), func(pieces []string) string { return strings.Join(pieces, "") })
}

func TestTheBackendGetsAnyQueryAsItWasSent(t *testing.T) {
	t.Parallel()
	// With these settings, each query passes everything that removes parameters.
	credential := filepath.Join(t.TempDir(), "credential")
	require.NoError(t, os.WriteFile(credential, []byte("sk-backend"), 0o600))
	f := newForwardingFixture(t, echoTarget, object{"api_key_query": "apikey", "websocket_token": true},
		map[string]string{"backend-credential-file": "BACKEND=" + credential})

	for _, query := range []string{
		"", "filter=owner==ann;state==old", "$expand=A($select=x;$top=3)", "name=50%", "b=1&a=2&b=%zz", strings.Repeat("a&", 10_001),
		"filter=owner==ann;apikey==PROJ-1",
	} {
		assert.Equal(t, "/rows?"+query, f.get(t, "/shop/rows?"+query))
	}
	rapid.Check(t, func(t *rapid.T) {
		query := anyQuery().Draw(t, "query")
		require.Equal(t, "/rows?"+query, f.get(t, "/shop/rows?"+query))
	})

	t.Run("less what is removed for safety", func(t *testing.T) {
		assert.Equal(t, "/rows?a&b;c", f.get(t, "/shop/rows?a&apikey=k&api%6Bey=k;b;c"))

		key := match.APIKeyPrefix + strings.Repeat("a", 49)
		removed := rapid.SampledFrom([]string{"apikey=" + key, "api%6Bey=" + key, "access_token=t", "%u0061ccess_token=t%", "%24userProject=p"})
		rapid.Check(t, func(t *rapid.T) {
			before := "a" + anyQuery().Draw(t, "before")
			after := anyQuery().Draw(t, "after")
			separator := rapid.SampledFrom([]string{"&", ";"}).Draw(t, "separator")

			query := strings.Join([]string{before, removed.Draw(t, "removed"), after}, separator)
			require.Equal(t, "/rows?"+before+separator+after, f.get(t, "/shop/rows?"+query))
		})
	})
}

func TestNoMethodOverrideHidesInAnOddQuery(t *testing.T) {
	t.Parallel()
	f := newForwardingFixture(t, echoTarget, object{"operations": []object{{"method": "GET", "path": "/*"}}}, map[string]string{})
	for _, query := range []string{"a=1;_method=DELETE", "a=%&%5Fmethod=DELETE", "%u005fmethod=DELETE", "_method=DELETE%"} {
		assert.Equal(t, "unknown_operation", f.get(t, "/shop/rows?"+query), query)
	}
}

func TestTheBackendGetsThePathAsItWasSent(t *testing.T) {
	t.Parallel()
	f := newForwardingFixture(t, echoTarget, object{}, map[string]string{})
	for _, path := range []string{"/%7euser/%41", "/a%2fb", "/a%2Fb|c", `/{"a"}^[1]`, "/caf%C3%A9/é", "/a;b=c/d", "/a//b/", "/50%25"} {
		assert.Equal(t, path, f.get(t, "/shop"+path))
	}
	for _, path := range []string{"/a/../b", "/a/%2e%2E/b|", `/a\..\b`, `/\host/a`, "//host/a", "/a#/b"} {
		assert.Equal(t, "ambiguous_path", f.get(t, "/shop"+path), path)
	}
}

// echoForwarded answers with Host, and with all headers that tell of proxies.
func echoForwarded(w http.ResponseWriter, r *http.Request) {
	got := object{"Own": r.Host}
	for name, values := range r.Header {
		if strings.Contains(name, "Forwarded") {
			got[strings.TrimPrefix(name, "X-Forwarded-")] = strings.Join(values, ",")
		}
	}
	_ = json.NewEncoder(w).Encode(got)
}

func TestTheBackendLearnsWhoCalledWhichAddress(t *testing.T) {
	t.Parallel()
	f := newForwardingFixture(t, echoForwarded, object{}, map[string]string{"trusted-hops": "2"})
	direct := f.runGateway(map[string]string{"proxy-listen": "127.0.0.1:0", "allow-backend": f.backend})["proxy_listen"].As(f.proxy.Auth)
	ask := func(proxy *Client, host, scheme string) object {
		return proxy.Expect(200, "GET", "/shop/a", nil, "Host", host, "X-Forwarded-Proto", scheme,
			"X-Forwarded-For", "203.0.113.9, [2001:db8::7]:4711", "X-Forwarded-Host", "forged", "X-Forwarded-Port", "1",
			"X-Forwarded-Prefix", "/forged", "Forwarded", "for=forged").JSON
	}
	own := strings.TrimPrefix(f.backend, "http://")

	want := object{"For": "127.0.0.1", "Proto": "http", "Host": "api.example", "Port": "80", "Prefix": "/shop"}
	assert.Equal(t, want, withoutOwnHost(t, own, ask(direct, "api.example", "https")), "without a balancer, no header counts")

	for _, c := range []struct{ host, scheme, wantHost, wantScheme, wantPort string }{
		{"api.example", "https", "api.example", "https", "443"},
		{"API.example:443", "wss", "api.example", "https", "443"},
		{"api.example:8443", "http, https", "api.example:8443", "https", "8443"},
		{"[2001:db8::1]", "ws", "[2001:db8::1]", "http", "80"},
		{"[2001:db8::1]:8443", "http", "[2001:db8::1]:8443", "http", "8443"},
		{"my_gateway-1:8280", "http", "my_gateway-1:8280", "http", "8280"},
		{"api.example:443", "javascript", "api.example:443", "http", "443"},
	} {
		want = object{"For": "2001:db8::7", "Proto": c.wantScheme, "Host": c.wantHost, "Port": c.wantPort, "Prefix": "/shop"}
		assert.Equal(t, want, withoutOwnHost(t, own, ask(f.proxy, c.host, c.scheme)))
	}
	for _, host := range []string{"forged,api.example", "api.example:x", "api.example;x", "api[0].example", "[2001:db8::x]", "[192.0.2.1]"} {
		f.proxy.Expect(401, "GET", "/shop/a", nil, "Host", host)
	}

	f.change(object{"address": "https://shop.example:8443/shop", "backend": f.backend, "keep_host": true})
	want = object{"For": "127.0.0.1", "Proto": "https", "Host": "shop.example:8443", "Port": "8443", "Own": "shop.example:8443"}
	assert.Equal(t, want, ask(direct, "Other.example:81", "http"), "with an address, the whole path and keep_host")
}

// withoutOwnHost checks that the backend has got its own Host, and returns the rest of what echoForwarded has seen.
func withoutOwnHost(t *testing.T, own string, got object) object {
	t.Helper()
	assert.Equal(t, own, got["Own"])
	delete(got, "Own")
	return got
}

func TestARedirectToThePublicHostGetsTheContext(t *testing.T) {
	t.Parallel()
	redirect := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", r.Header.Get("X-Target"))
		w.WriteHeader(http.StatusCreated)
	}
	f := newForwardingFixture(t, redirect, object{"address": "https://api.example/shop"}, map[string]string{})
	f.create("apis", object{"name": "invoices", "context": "/invoices", "backend": startBackend(t, "invoices")})
	f.awaitTenantReceipt()

	for location, want := range map[string]string{
		"https://api.example/items/":      "https://api.example/shop/items/",
		"https://api.example/shop/items/": "https://api.example/shop/items/",
		"https://api.example/invoices/7":  "https://api.example/invoices/7",
	} {
		assert.Equal(t, want, f.proxy.Send("GET", "/shop/items", nil, "X-Target", location).Header.Get("Location"))
	}
}

func TestTheProxyTrustsAPrivateCAOnlyIfItIsTold(t *testing.T) {
	t.Parallel()
	backend := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Proto) }))
	backend.EnableHTTP2 = true
	backend.StartTLS()
	t.Cleanup(backend.Close)

	s := newFixture(t)
	s.create("apis", object{"name": "shop", "context": "/shop", "subscription": "open", "backend": backend.URL, "keep_host": true})
	token := "Bearer " + ownToken(s.createMachine("caller", object{}), "")
	ca := s.writeFile(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: backend.Certificate().Raw})))

	for file, want := range map[string]string{"": "backend_down", ca: "HTTP/1.1"} {
		flags := map[string]string{"proxy-listen": "127.0.0.1:0", "allow-backend": backend.URL, "backend-cacert": file}
		assert.Equal(t, want, s.getCurrent(s.runGateway(flags)["proxy_listen"].As(token), "/shop"))
	}
}

func TestTheTimeoutEndsOnlyTheWaitForHeaders(t *testing.T) {
	t.Parallel()
	finish := make(chan struct{})
	f := newForwardingFixture(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/silent":
			<-finish
		case "/stream":
			sendEvent(w, firstEvent)
			<-finish
			sendEvent(w, "data: last\n\n")
		default:
			body, _ := io.ReadAll(r.Body)
			_, _ = w.Write(body)
		}
	}, object{"backend_timeout": "3s"}, map[string]string{})
	release := sync.OnceFunc(func() { close(finish) })
	t.Cleanup(release)

	stream := f.begin(t, "GET /shop/stream")
	defer stream.Close()
	streamed, err := http.ReadResponse(bufio.NewReader(stream), nil)
	require.NoError(t, err)
	assert.Equal(t, "no", streamed.Header.Get("X-Accel-Buffering"))
	slow := f.begin(t, "POST /shop/upload", "Content-Length: 4")
	_, _ = io.WriteString(slow, "sl")
	unread := f.begin(t, "POST /shop/silent", "Content-Length: 1000000000000")
	go func() { _, _ = io.Copy(unread, rand.Reader) }() // until the proxy closes the connection

	// This call begins after the stream and the slow upload, so they have lasted longer than the timeout when it ends.
	refused := f.proxy.Expect(504, "POST", "/shop/silent", "a=b")
	assert.Equal(t, "backend_timeout", refused.Header.Get("X-Keyraft-Reason"))
	assert.Equal(t, "false", refused.Header.Get("X-Should-Retry"))
	assert.Empty(t, refused.Header.Get("WWW-Authenticate"))
	assert.Equal(t, "backend_timeout", readBodyOrReason(t, unread), "a backend that reads no upload")
	testwait.Until(t, "both count as failures of the backend", func() bool {
		return strings.Contains(f.status.Send("GET", "/metrics", nil).Body, `backend_failures_total{api="shop",tenant="default"} 2`)
	})

	_, _ = io.WriteString(slow, "ow")
	assert.Equal(t, "slow", readBodyOrReason(t, slow))
	release()
	events, err := io.ReadAll(streamed.Body)
	require.NoError(t, err)
	assert.Equal(t, firstEvent+"data: last\n\n", string(events))

	for _, timeout := range []any{-1, "25h", "soon", "1500ms"} {
		f.Expect(400, "PATCH", "/admin/v1/apis/shop", object{"backend_timeout": timeout})
	}
}
