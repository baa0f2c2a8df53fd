package api

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
)

func TestTheProxyAddsNothingToAnAnswer(t *testing.T) {
	t.Parallel()
	f := newForwardingFixture(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("If-None-Match") != "" {
			w.Header().Set("ETag", `"1"`)
			w.WriteHeader(http.StatusNotModified)
			return
		}
		w.WriteHeader(http.StatusEarlyHints)
		w.Header()["Content-Type"] = nil
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("X-Total-Count", "7")
		fmt.Fprint(w, "<html>an upload</html>")
	}, object{"allowed_origins": []string{listedPage}}, map[string]string{})

	header := f.proxy.Expect(200, "GET", "/shop/a", nil, "Origin", listedPage).Header
	assert.NotContains(t, header, "Content-Type")
	assert.Contains(t, header.Get(headerExposed), "X-Total-Count")

	header = f.proxy.Expect(304, "GET", "/shop/a", nil, "Origin", listedPage, "If-None-Match", `"1"`).Header
	assert.NotContains(t, header, headerExposed)
	assert.Equal(t, listedPage, header.Get(headerAllowOrigin))

	for version, want := range map[string]int{"1.0": http.StatusOK, "1.1": http.StatusEarlyHints} {
		conn, err := net.Dial("tcp", strings.TrimPrefix(f.proxy.BaseURL, "http://"))
		require.NoError(t, err)
		fmt.Fprintf(conn, "GET /shop/a HTTP/%s\r\nHost: a\r\nAuthorization: %s\r\n\r\n", version, f.proxy.Auth)
		first, err := http.ReadResponse(bufio.NewReader(conn), nil)
		require.NoError(t, err)
		assert.Equal(t, want, first.StatusCode, version)
		require.NoError(t, conn.Close())
	}
}

// upload sends a body of the given size without waiting for a 100, and returns the final answer's status and body.
func (f *forwardingFixture) upload(t *testing.T, size int, header ...string) string {
	conn := f.begin(t, "POST /shop/upload", append(header, fmt.Sprint("Content-Length: ", size))...)
	defer conn.Close()
	go func() { _, _ = conn.Write(make([]byte, size)) }() // it may be refused

	answers := bufio.NewReader(conn)
	for {
		response, err := http.ReadResponse(answers, nil)
		require.NoError(t, err)
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		if response.StatusCode != http.StatusContinue {
			return fmt.Sprintf("%d %s", response.StatusCode, body)
		}
	}
}

func TestARefusedUploadGetsItsBackendsAnswer(t *testing.T) {
	t.Parallel()
	f := newForwardingFixture(t, func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength < 1<<20 {
			n, _ := io.Copy(io.Discard, r.Body)
			fmt.Fprint(w, n)
			return
		}
		conn, _, err := http.NewResponseController(w).Hijack() // to hang up at once, as many servers do
		if assert.NoError(t, err) {
			fmt.Fprint(conn, "HTTP/1.1 413 Content Too Large\r\nContent-Length: 4\r\n\r\nless")
			assert.NoError(t, conn.Close())
		}
	}, object{}, map[string]string{})

	for _, header := range []string{"Expect: 100-continue", "Accept: */*"} {
		for range 15 {
			assert.Equal(t, "413 less", f.upload(t, 8<<20, header), header)
		}
		assert.Equal(t, "200 100000", f.upload(t, 100_000, header), header)
	}

	conn := f.begin(t, "POST /shop/upload", "Content-Length: 2", "Expect: 100-continue")
	consent, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(t, err)
	assert.Equal(t, http.StatusContinue, consent.StatusCode)
	fmt.Fprint(conn, "ok")
	assert.Equal(t, "2", readBodyOrReason(t, conn), "a caller who waits gets one 100, and then the answer")
}

func TestACallHasOneRequestID(t *testing.T) {
	t.Parallel()
	f, log := newLoggingFixture(t)
	f.serve(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header.Get("X-Request-Id")) })
	caller := f.callPlain(t)

	for sent, want := range map[string]string{"order_42": "^order_42$", "order 42": "^[0-9a-f]{16}$"} {
		got := caller.Expect(200, "GET", "/plain/a", nil, "X-Request-Id", sent)
		assert.Regexp(t, want, got.Body)
		assert.Equal(t, got.Body, got.Header.Get("X-Request-Id"))
		assert.Equal(t, got.Body, log.next(t)["request_id"])
	}

	refused := caller.As("Bearer "+strings.Repeat("a", verify.MaxSize+5)).Expect(401, "GET", "/plain/a", nil)
	assert.Regexp(t, "too large.*16384 bytes", refused.Body)
}

func TestOrdinaryPathsReachTheBackendAsTheyWereSent(t *testing.T) {
	t.Parallel()
	f := newForwardingFixture(t, echoTarget, object{"operations": []object{{"method": "*", "path": "/*"}}}, map[string]string{})
	assert.Equal(t, "/v1/namespaces/sales%1Feurope", f.get(t, "/shop/v1/namespaces/sales%1Feurope"))
	assert.Equal(t, "ambiguous_path", f.get(t, "/shop/v1/namespaces/sales%0Aeurope"))

	f.change(object{"operations": []object{{"method": "GET", "path": "/repositories/{name}/tags"}}})
	assert.Contains(t, f.proxy.Expect(403, "GET", "/shop/repositories/team%2Fapp/tags", nil).Body, "encoded_slashes")

	f.change(object{"encoded_slashes": true})
	for _, path := range []string{"/repositories/team%2Fapp/tags", "/repositories/team%252Fapp/tags"} {
		assert.Equal(t, path, f.get(t, "/shop"+path))
	}
	assert.Equal(t, "ambiguous_path", f.get(t, "/shop/repositories/..%2Fapp/tags"))
}

func TestAnAPICanKeepTheOrigin(t *testing.T) {
	t.Parallel()
	f := newForwardingFixture(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Header.Get("Origin"), r.Header.Get("Cookie"))
	}, object{"allowed_origins": []string{listedPage}, "keep_origin": true}, map[string]string{})

	assert.Equal(t, listedPage, f.proxy.Expect(200, "GET", "/shop/a", nil, "Origin", listedPage, "Cookie", "a=b").Body)
	socket := []string{"Connection: Upgrade", "Upgrade: websocket"}
	assert.Equal(t, listedPage, readBodyOrReason(t, f.begin(t, "GET /shop/a", append(socket, "Origin: "+listedPage)...)))
	assert.Equal(t, "wrong_origin", readBodyOrReason(t, f.begin(t, "GET /shop/a", append(socket, "Origin: "+foreignPage)...)))
}
