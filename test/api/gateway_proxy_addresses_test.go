package api

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const forwardedFor = "X-Forwarded-For"

func TestAPublicOperationLimitsEachAddress(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t, "trusted-hops", "2")
	f.changeAPI(t, "plain", object{"operations": []object{ratedLogin(2), {"path": "/*", "public": true}}})
	proxy := f.at(t, "proxy_listen")
	login := func(status int, address string) Response {
		return proxy.Expect(status, "POST", "/plain/login", nil, forwardedFor, address)
	}

	assert.Equal(t, "1", login(200, "192.0.2.1").Header.Get("X-RateLimit-Remaining"))
	login(200, "192.0.2.1")
	refused := login(429, "198.51.100.9, 192.0.2.1")
	assert.Equal(t, "rate_limited", refused.Header.Get("X-Keyraft-Reason"))
	assert.Regexp(t, `^1[78]\d\d$`, refused.Header.Get("Retry-After"))
	login(200, "192.0.2.2")
	proxy.Expect(200, "POST", "/plain/other", nil, forwardedFor, "192.0.2.1")

	for _, target := range []string{"/plain/LOGIN", "/plain/login/", "/plain/%6cogin", "/plain/login;a", "/plain//login", "/plain/login?a"} {
		proxy.Expect(429, "POST", target, nil, forwardedFor, "192.0.2.1")
	}
	proxy.Expect(429, "PUT", "/plain/login?_method=POST", nil, forwardedFor, "192.0.2.1")
	proxy.Expect(429, "OPTIONS", "/plain/login?_method=POST", nil, forwardedFor, "192.0.2.1",
		"Origin", listedPage, "Access-Control-Request-Method", "POST")
	f.callPlain(t).Expect(429, "POST", "/plain/login", nil, forwardedFor, "192.0.2.1")
	f.at(t, "listen").Expect(429, "GET", "/validate?api=plain", nil,
		"X-Forwarded-Method", "POST", "X-Forwarded-Uri", "/plain/login", forwardedFor, "192.0.2.1, 10.0.0.1")

	login(200, "2001:db8::1")
	login(200, "2001:db8::2")
	login(429, "2001:db8::3")
	login(200, "2001:db8:0:1::1")
}

// beginUpload sends the head of a POST that announces a body of the given size, and no more.
func (f *mcpFixture) beginUpload(t *testing.T, target string, size int, header ...string) net.Conn {
	conn, err := net.Dial("tcp", f.addr["proxy_listen"])
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(50*time.Second)))

	head := fmt.Sprintf("POST %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n%s\r\n\r\n",
		target, mcpHost, size, strings.Join(header, "\r\n"))
	_, err = io.WriteString(conn, head)
	require.NoError(t, err)
	return conn
}

func readAnswer(t *testing.T, conn net.Conn) *http.Response {
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	return response
}

func TestOneAddressCannotHoldAllRequests(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t, "trusted-hops", "2", "proxy-address-requests", "8")
	f.changeAPI(t, "plain", object{"operations": []object{{"path": "/*", "public": true}}})
	arrived := make(chan struct{}, 8)
	f.serve(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			arrived <- struct{}{}
			_, _ = io.Copy(io.Discard, r.Body)
		}
	})
	var open []net.Conn
	hold := func(count int, header ...string) {
		for range count {
			open = append(open, f.beginUpload(t, "/plain/a", 1, append(header, forwardedFor+": 2001:db8::1")...))
			<-arrived
		}
	}
	stranger, caller := f.at(t, "proxy_listen"), f.callPlain(t)

	hold(2)
	refused := f.beginUpload(t, "/plain/a", 1, forwardedFor+": 2001:db8::2")
	answer := readAnswer(t, refused)
	assert.Equal(t, 429, answer.StatusCode)
	assert.Equal(t, "address_busy", answer.Header.Get("X-Keyraft-Reason"))
	assert.Equal(t, "1", answer.Header.Get("Retry-After"))
	_, err := io.ReadAll(refused)
	require.NoError(t, err, "the proxy closes the connection")
	caller.Expect(200, "GET", "/plain/a", nil, forwardedFor, "2001:db8::1")

	hold(6, "Authorization: Bearer "+f.issue("other:use", mcp+"/plain"))
	caller.Expect(429, "GET", "/plain/a", nil, forwardedFor, "2001:db8::1")
	stranger.Expect(200, "GET", "/plain/a", nil, forwardedFor, "2001:db8:0:1::1")

	for _, conn := range open {
		_, err := io.WriteString(conn, "a")
		require.NoError(t, err)
		assert.Equal(t, 200, readAnswer(t, conn).StatusCode)
	}
	testwait.Until(t, "the address has room again", func() bool {
		return stranger.Send("GET", "/plain/a", nil, forwardedFor, "2001:db8::1").Status == 200
	})
}

func TestABodyCountsAsAStrangersUntilItsCredentialIsAccepted(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t, "trusted-hops", "2", "proxy-address-requests", "8")
	f.offerPlan(t, "plain", object{"model_tokens": perMonth(1_000_000)})
	token := "Authorization: Bearer " + f.issue("other:use", mcp+"/plain")
	// The proxy asks for a body once it has decided to read it.
	announce := func(address, target string, size int, header ...string) int {
		header = append(header, forwardedFor+": "+address, "Expect: 100-continue")
		return readAnswer(t, f.beginUpload(t, target, size, header...)).StatusCode
	}

	for address, target := range map[string]string{"192.0.2.1": "/mcp", "192.0.2.2": chatPath} {
		assert.Equal(t, 100, announce(address, chatPath, 1<<20, token), "the token of a large body is checked first")
		assert.Equal(t, 100, announce(address, target, 100))
		assert.Equal(t, 100, announce(address, target, 100, "Authorization: Bearer invented"))

		assert.Equal(t, 429, announce(address, target, 100))
		assert.Equal(t, 429, announce(address, target, 100, "Authorization: Bearer invented"))
		f.callPlain(t).Expect(200, "GET", "/plain/a", nil, forwardedFor, address)
		f.callPlain(t).Expect(200, "POST", chatPath, `{}`, forwardedFor, address)
	}
}

func TestOneAddressCannotFillTheMemory(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t, "trusted-hops", "2", "proxy-address-memory", "64MiB")
	f.offerPlan(t, "plain", object{"model_tokens": perMonth(1_000_000), "quota": perMonth(2)})
	token := "Authorization: Bearer " + f.issue("other:use", mcp+"/plain")
	// The proxy asks for a body once it has decided to read it.
	announce := func(address string) (net.Conn, *http.Response) {
		conn := f.beginUpload(t, chatPath, 31<<20, token, forwardedFor+": "+address, "Expect: 100-continue")
		return conn, readAnswer(t, conn)
	}

	first, answer := announce("192.0.2.1")
	assert.Equal(t, 100, answer.StatusCode)
	announce("192.0.2.1")
	_, answer = announce("192.0.2.1")
	assert.Equal(t, "address_busy", answer.Header.Get("X-Keyraft-Reason"))
	_, answer = announce("192.0.2.2")
	assert.Equal(t, 100, answer.StatusCode, "another address")

	chunked := f.beginUpload(t, chatPath, 0, token, forwardedFor+": 192.0.2.1", "Transfer-Encoding: chunked")
	go func() { _, _ = fmt.Fprintf(chunked, "%x\r\n%s", 4<<20, strings.Repeat("a", 4<<20)) }()
	assert.Equal(t, "address_busy", readAnswer(t, chunked).Header.Get("X-Keyraft-Reason"), "a body of unknown length")

	require.NoError(t, first.Close())
	testwait.Until(t, "the address has room again", func() bool {
		_, answer = announce("192.0.2.1")
		return answer.StatusCode == 100
	})

	for range 2 {
		f.callPlain(t).Expect(200, "POST", chatPath, `{}`, forwardedFor, "192.0.2.3")
	}
	_, answer = announce("192.0.2.3")
	assert.Equal(t, "quota_exceeded", answer.Header.Get("X-Keyraft-Reason"), "the plan counts before the body")
}
