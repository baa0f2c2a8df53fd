package integrations

// These checks look at what our configurations let through to the API. They were written for Caddy 2.11.2,
// Envoy 1.40.2, HAProxy 2.6.12 and 3.4.0, nginx 1.22.1 and Traefik 3.7.1.

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const (
	chunked           = "Transfer-Encoding: chunked"
	helloChunk        = "5\r\nhello\r\n"
	chunksEndWithNote = "0\r\nX-Note: unwanted\r\n\r\n"
)

// sendRaw sends a request exactly as given, which Go's client would not. request is the method and the target.
func sendRaw(t *testing.T, base, request, body string, headerLines ...string) response {
	t.Helper()
	host := strings.TrimPrefix(base, "http://")
	conn, err := net.Dial("tcp", host)
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
	lines := slices.Concat([]string{request + " HTTP/1.1", "Host: " + host}, headerLines, []string{"", body})
	_, err = fmt.Fprint(conn, strings.Join(lines, "\r\n"))
	require.NoError(t, err)
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(t, err)
	return readResponse(t, resp)
}

// checkForwarding checks that the API gets the request that the gateway has checked, with the whole identity.
func (p *proxyGuide) checkForwarding() {
	token := p.issue("read")
	p.checkFronts("API gets what was checked", func(t *testing.T, base string) {
		t.Run("target in origin form", func(t *testing.T) {
			assertPassed(t, sendRaw(t, base, "GET "+base+"/orders/health?a=b", ""), "GET /orders/health?a=b", anonymous)
		})

		t.Run("no headers to route by", func(t *testing.T) {
			for _, name := range []string{"X-Original-URL", "X-Rewrite-URL", "X-Original-Method"} {
				r := send(t, "GET", base+"/orders/5", token, name, "unwanted")
				assert.Equal(t, http.StatusOK, r.status, name)
				assert.NotContains(t, r.header.Get("Got-All"), "unwanted")
			}
		})

		t.Run("no connection options", func(t *testing.T) {
			r := sendRaw(t, base, "GET /orders/health", "", "Connection: X-Note")
			assert.Equal(t, http.StatusOK, r.status)
			assert.NotContains(t, r.header.Get("Got-Connection"), "x-note")
		})

		t.Run("no trailers", func(t *testing.T) {
			r := sendRaw(t, base, "GET /orders/health", helloChunk+chunksEndWithNote, chunked, "Trailer: X-Note")
			assert.NotContains(t, r.header.Get("Got-Trailers"), "unwanted")
			if p.refusesChunks {
				assert.Equal(t, http.StatusLengthRequired, r.status)
			} else {
				assert.Equal(t, "hello", r.header.Get("Got-Body"))
			}
		})

		t.Run("body of a known length", func(t *testing.T) {
			assert.Equal(t, "hello", sendRaw(t, base, "GET /orders/health", "hello", "Content-Length: 5").header.Get("Got-Body"))
		})

		t.Run("no unchecked override", func(t *testing.T) { p.assertOverridesChecked(t, base, token) })
		t.Run("whole identity in a large request", func(t *testing.T) { p.assertWholeIdentity(t, base, token) })
	})
}

func (p *proxyGuide) assertOverridesChecked(t *testing.T, base, token string) {
	for _, name := range []string{"X-HTTP-Method-Override", "X-HTTP-Method", "X-Method-Override"} {
		r := send(t, "GET", base+"/orders/5", token, name, "DELETE")
		assert.NotContains(t, r.header.Get("Got-All"), "DELETE")
		if !p.removesOverrides {
			assertRefused(t, r, 403, `scope="admin"`)
		}
		if p.listsHeaders {
			continue
		}
		for _, sign := range []string{"_", "."} {
			r := send(t, "GET", base+"/orders/5", token, strings.ReplaceAll(name, "-", sign), "unwanted")
			assert.NotContains(t, r.header.Get("Got-All"), "unwanted")
		}
	}
}

// assertWholeIdentity sends ever larger requests, until one is refused or exceeds the usual buffer of 16 KiB.
func (p *proxyGuide) assertWholeIdentity(t *testing.T, base, token string) {
	for size := 0; size < 17<<10; size += 100 {
		r := send(t, "GET", base+"/orders/5", token, "X-Padding", strings.Repeat("a", size))
		if size > 0 && r.status != http.StatusOK {
			return
		}
		require.Equal(t, p.identity("read"), r.body, "with %d bytes", size)
		require.NotEmpty(t, r.header.Get("Got-X-Keyraft-Assertion"), "with %d bytes", size)
	}
}

// checkUpgrades checks that the API is asked to upgrade only by a proper WebSocket handshake.
func (p *proxyGuide) checkUpgrades() {
	handshake := func(more ...string) []string {
		return append(more, "Connection: Upgrade, X-Note", "Upgrade: WebSocket",
			"Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==")
	}

	p.checkFronts("no WebSocket at a public operation", func(t *testing.T, base string) {
		assert.Empty(t, sendRaw(t, base, "GET /orders/health", "", handshake()...).header.Get("Got-Upgrade"))
	})

	p.runScript(`keyraft api update orders --public "GET /health websocket" --yes`)
	defer p.runScript(`keyraft api update orders --public "GET /health" --yes`)
	testwait.Within(p.t, patience, "the gateway knows the mark", func() bool {
		return send(p.t, "GET", "http://"+p.addr(gatewayPort)+"/validate?api=orders", "",
			"X-Forwarded-Method", "GET", "X-Forwarded-Uri", "/orders/health", "Sec-WebSocket-Version", "13").status == http.StatusNoContent
	})
	p.checkFronts("upgrades limited", func(t *testing.T, base string) {
		const request = "GET /orders/health"
		r := sendRaw(t, base, request, "", handshake("X-Original-URL: unwanted")...)
		assert.NotContains(t, r.header.Get("Got-All"), "unwanted")
		if p.passesWebSockets {
			assert.Equal(t, "websocket", strings.ToLower(r.header.Get("Got-Upgrade")))
			assert.Equal(t, "upgrade", r.header.Get("Got-Connection"))
			assertRefused(t, sendRaw(t, base, "GET /orders/5", "", handshake()...), 401, "Bearer")
		} else {
			assert.Empty(t, r.header.Get("Got-Upgrade"))
		}

		preflight := handshake("Origin: https://app.example", "Access-Control-Request-Method: GET")
		for name, r := range map[string]response{
			"h2c":              sendRaw(t, base, request, "", "Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c", "HTTP2-Settings: AAMAAABk"),
			"another protocol": sendRaw(t, base, request, "", "Connection: Upgrade", "Upgrade: example"),
			"a preflight":      sendRaw(t, base, "OPTIONS /orders/health", "", preflight...),
			"a body":           sendRaw(t, base, request, "a", handshake("Content-Length: 1")...),
		} {
			assert.Empty(t, r.header.Get("Got-Upgrade"), name)
		}

		for _, body := range []string{helloChunk + chunksEndWithNote, chunksEndWithNote} {
			r := sendRaw(t, base, request, body, handshake(chunked, "Trailer: X-Note")...)
			assert.NotContains(t, r.header.Get("Got-Trailers"), "unwanted")
			if r.header.Get("Got-Upgrade") != "" {
				assert.Empty(t, r.header.Get("Got-Body"), "a handshake with chunks")
			}
		}
	})
}

// checkClientAddress checks that the gateway learns the client's address from the proxy, and not from the client.
func (p *proxyGuide) checkClientAddress() {
	p.runScript("keyraft application create Stock")
	createKey := func(file, network string) string {
		p.runScript("keyraft api-key create Stock --api orders --network " + network + " --key-out " + file)
		return strings.TrimSpace(p.readFile(file))
	}
	far := createKey("far.key", "198.51.100.0/24")
	near := createKey("near.key", "127.0.0.0/8")
	testwait.Within(p.t, patience, "the gateway knows the API keys", func() bool {
		return send(p.t, "GET", "http://"+p.addr(gatewayPort)+"/validate?api=orders", near,
			"X-Forwarded-Method", "GET", "X-Forwarded-Uri", "/orders/5", "X-Forwarded-For", "127.0.0.1").status == http.StatusNoContent
	})
	p.checkFronts("networks of API keys", func(t *testing.T, base string) {
		assert.Equal(t, http.StatusOK, send(t, "GET", base+"/orders/5", near).status)
		assert.Equal(t, http.StatusForbidden, send(t, "GET", base+"/orders/5", far, "X-Forwarded-For", "198.51.100.1").status)
	})
}
