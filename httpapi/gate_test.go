package httpapi_test

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

// TestMalformedRequestsCloseTheConnection sends malformed requests. The server must close the connection after
// rejecting one, so a smuggled request gets no response.
func TestMalformedRequestsCloseTheConnection(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})
	impatient := start(t, httpapi.Config{Limits: httpapi.Limits{ReadTimeout: 2 * time.Second}})
	const next = "GET /plain HTTP/1.1\r\nHost: a\r\n\r\n" // the smuggled request
	get := func(lines ...string) string {
		return rawRequest(append(append([]string{"GET /plain HTTP/1.1"}, lines...), "", next)...)
	}

	tests := []struct {
		name, raw string
		status    []int
	}{
		{"Content-Length and chunked", rawTokenRequest("0\r\n\r\n"+next, "Content-Length: 5", "Transfer-Encoding: chunked"), []int{400}},
		{"chunked and Content-Length", rawTokenRequest("0\r\n\r\n"+next, "Transfer-Encoding: chunked", "Content-Length: 5"), []int{400}},
		{"identity", rawTokenRequest(next, "Transfer-Encoding: identity"), []int{400}},
		{"gzip, chunked", rawTokenRequest("0\r\n\r\n", "Transfer-Encoding: gzip, chunked"), []int{400}},
		{"chunked, chunked", rawTokenRequest("0\r\n\r\n", "Transfer-Encoding: chunked, chunked"), []int{400}},
		{"two spaces before chunked", rawTokenRequest("0\r\n\r\n", "Transfer-Encoding:  chunked"), []int{400}},
		{"a tab before chunked", rawTokenRequest("0\r\n\r\n", "Transfer-Encoding:\tchunked"), []int{400}},
		{"a space after chunked", rawTokenRequest("0\r\n\r\n", "Transfer-Encoding: chunked "), []int{400}},
		{"xchunked", rawTokenRequest("0\r\n\r\n", "Transfer-Encoding: xchunked"), []int{400}},
		{"Chunked in capitals", rawTokenRequest("0\r\n\r\n", "Transfer-Encoding: CHUNKED"), []int{400}},
		{"two Transfer-Encoding", rawTokenRequest("0\r\n\r\n", "Transfer-Encoding: chunked", "Transfer-Encoding: chunked"), []int{400}},
		{"empty Transfer-Encoding", rawTokenRequest("", "Transfer-Encoding:"), []int{400}},
		{"Transfer-Encoding on HTTP/1.0", rawRequest("POST /oauth2/token HTTP/1.0", "Host: a",
			"Transfer-Encoding: chunked", "", "0", "", next), []int{400}},
		{"two equal lengths", rawTokenRequest("abcde", "Content-Length: 5", "Content-Length: 5"), []int{400}},
		{"two lengths", rawTokenRequest("abcde", "Content-Length: 5", "Content-Length: 6"), []int{400}},
		{"plus sign", rawTokenRequest("abcde", "Content-Length: +5"), []int{400}},
		{"list", rawTokenRequest("abcde", "Content-Length: 5,5"), []int{400}},
		{"hexadecimal", rawTokenRequest("abcde", "Content-Length: 0x5"), []int{400}},
		{"spaces round it", rawTokenRequest("abcde", "Content-Length:  5 "), []int{400}},
		{"negative", rawTokenRequest("abcde", "Content-Length: -1"), []int{400}},
		{"two to the 63", rawTokenRequest("abcde", "Content-Length: 9223372036854775808"), []int{400}},
		{"two to the 64 and 5", rawTokenRequest("abcde", "Content-Length: 18446744073709551621"), []int{400}},
		{"empty", rawTokenRequest("abcde", "Content-Length: "), []int{400}},
		{"an extension", rawTokenRequest("3;ext\r\na=b\r\n0\r\n\r\n"+next, "Transfer-Encoding: chunked"), []int{400}},
		{"a huge extension", rawTokenRequest("3;"+strings.Repeat("e", 1<<20)+"\r\na=b\r\n0\r\n\r\n"+next,
			"Transfer-Encoding: chunked"), []int{400}},
		{"a space after the size", rawTokenRequest("3 \r\na=b\r\n0\r\n\r\n"+next, "Transfer-Encoding: chunked"), []int{400}},
		{"extension with a bare LF", rawTokenRequest("5;ext=\"\nabcde\r\n0\r\n\r\n"+next, "Transfer-Encoding: chunked"), []int{400}},
		{"bare LF after the size", rawTokenRequest("5\nabcde\r\n0\r\n\r\n"+next, "Transfer-Encoding: chunked"), []int{400}},
		{"0x size", rawTokenRequest("0x5\r\nabcde\r\n0\r\n\r\n", "Transfer-Encoding: chunked"), []int{400}},
		{"negative size", rawTokenRequest("-1\r\nabcde\r\n0\r\n\r\n", "Transfer-Encoding: chunked"), []int{400}},
		{"20 hex digits", rawTokenRequest("FFFFFFFFFFFFFFFFFFFF\r\nabcde\r\n0\r\n\r\n", "Transfer-Encoding: chunked"), []int{400}},
		{"data longer than the size", rawTokenRequest("3\r\nabcde\r\n0\r\n\r\n"+next, "Transfer-Encoding: chunked"), []int{400}},
		{"the last CRLF is missing", rawTokenRequest("5\r\na=b&c\r\n0\r\nX", "Transfer-Encoding: chunked"), []int{400, 408}},
		{"trailer Content-Length", rawTokenRequest("3\r\na=b\r\n0\r\nContent-Length: 5\r\n\r\n"+next, "Transfer-Encoding: chunked"), []int{400}},
		{"trailer Authorization", rawTokenRequest("3\r\na=b\r\n0\r\nAuthorization: Basic eA==\r\n\r\n"+next, "Transfer-Encoding: chunked"), []int{400}},
		{"trailer Host", rawTokenRequest("3\r\na=b\r\n0\r\nHost: b\r\n\r\n"+next, "Transfer-Encoding: chunked"), []int{400}},
		{"a million one-byte chunks", rawTokenRequest(strings.Repeat("1\r\na\r\n", 1_000_000)+"0\r\n\r\n",
			"Transfer-Encoding: chunked"), []int{400}},
		{"what follows a chunked body is not served", rawTokenRequest("3\r\na=b\r\n0\r\n\r\n"+next, "Transfer-Encoding: chunked"), []int{200}},
		{"chunks of a GET, and what follows",
			rawRequest("GET /plain HTTP/1.1", "Host: a", "Transfer-Encoding: chunked", "", "3", "abc", "0", "", next), []int{200}},
		{"space before the colon", get("Host: a", "Content-Length : 5"), []int{400}},
		{"tab before the name", get("\tHost: a"), []int{400}},
		{"folded line", get("Host: a", "X-A: b", " c"), []int{400}},
		{"folded line with a tab", get("Host: a", "X-A: b", "\tc"), []int{400}},
		{"NUL in a name", get("Host: a", "Foo\x00: a"), []int{400}},
		{"NUL in a value", get("Host: a", "Foo: a\x00b"), []int{400}},
		{"bare CR in a value", get("Host: a", "Foo: a\rb"), []int{400}},
		{"bare LF as line end", "GET /plain HTTP/1.1\r\nHost: a\nX: y\r\n\r\n" + next, []int{400}},
		{"no colon", get("Host: a", "Foo"), []int{400}},
		{"no name", get("Host: a", ": b"), []int{400}},
		{"underscore twin of Content-Length", get("Host: a", "content_length: 5"), []int{400}},
		{"underscore twin of Transfer-Encoding", get("Host: a", "Transfer_Encoding: chunked"), []int{400}},
		{"8-bit name", get("Host: a", "F\xf6\xf6: a"), []int{400}},
		{"no Host", get("Accept: */*"), []int{400}},
		{"no Host on HTTP/1.1 at a probe", rawRequest("GET /probe HTTP/1.1", "Accept: */*", "", ""), []int{400}},
		{"no Host and another method at a probe", rawRequest("POST /probe HTTP/1.0", "", ""), []int{400}},
		{"no Host and a folded line at a probe", rawRequest("GET /probe HTTP/1.0", "A: b", " c", "", ""), []int{400}},
		{"no Host on HTTP/1.0", rawRequest("GET /plain HTTP/1.0", "Accept: */*", "", ""), []int{400}},
		{"two Hosts", get("Host: a", "Host: a"), []int{400}},
		{"empty Host", get("Host: "), []int{400}},
		{"Host list", get("Host: a,b"), []int{400}},
		{"Host with user", get("Host: a@b"), []int{400}},
		{"Host with a path", get("Host: a/b"), []int{400}},
		{"Host with a junk port", get("Host: a:b"), []int{400}},
		{"absolute form", rawRequest("GET http://evil/plain HTTP/1.1", "Host: a", "", next), []int{400}},
		{"OPTIONS *", rawRequest("OPTIONS * HTTP/1.1", "Host: a", "", next), []int{400}},
		{"CONNECT", rawRequest("CONNECT a:1 HTTP/1.1", "Host: a", "", next), []int{400, 405}},
		{"TRACE", rawRequest("TRACE /plain HTTP/1.1", "Host: a", "", next), []int{405}},
		{"lower-case method", rawRequest("get /plain HTTP/1.1", "Host: a", "", next), []int{400}},
		{"mixed-case method", rawRequest("gEt /plain HTTP/1.1", "Host: a", "", next), []int{400}},
		{"method of 1 KiB", rawRequest(strings.Repeat("A", 1024)+" /plain HTTP/1.1", "Host: a", "", next), []int{400}},
		{"HTTP/1.2", rawRequest("GET /plain HTTP/1.2", "Host: a", "", next), []int{400}},
		{"HTTP/0.9", "GET /plain\r\n\r\n", []int{400}},
		{"HTTP/2 preface", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", []int{400}},
		{"unknown expectation", rawTokenRequest("a=b", "Content-Length: 3", "Expect: x"), []int{417}},
		{"two expectations", rawTokenRequest("a=b", "Content-Length: 3", "Expect: 100-continue", "Expect: 100-continue"), []int{400}},
		{"request line of 10 KiB", rawRequest("GET /plain?"+strings.Repeat("a", 10<<10)+" HTTP/1.1", "Host: a", "", ""), []int{414}},
		{"request line of 64 KiB", rawRequest("GET /"+strings.Repeat("a", 64<<10)+" HTTP/1.1", "Host: a", "", ""), []int{414, 431}},
		{"header of 1 MiB", get("Host: a", "X: "+strings.Repeat("a", 1<<20)), []int{431}},
		{"200 headers", get("Host: a" + strings.Repeat("\r\nX-A: b", 200)), []int{431}},
		{"10 000 headers", get("Host: a" + strings.Repeat("\r\nX-A: b", 10_000)), []int{431}},
		{"body one byte too long", rawTokenRequest(strings.Repeat("a", 64<<10+1), "Content-Length: 65537"), []int{413}},
		{"body of 4 MiB and 1", rawTokenRequest(strings.Repeat("a", 4<<20+1), fmt.Sprintf("Content-Length: %d", 4<<20+1)), []int{413}},
		{"chunked body of 70 kB", rawTokenRequest("11170\r\n"+strings.Repeat("a", 70_000)+"\r\n0\r\n\r\n",
			"Transfer-Encoding: chunked"), []int{413}},
		{"Content-Encoding gzip", rawTokenRequest("abc", "Content-Length: 3", "Content-Encoding: gzip"), []int{415}},
		{"measured: two Authorization headers",
			rawTokenRequest("a=b", "Content-Length: 3", "Authorization: Basic eA==", "Authorization: Basic eQ=="), []int{400}},
		{"measured: two DPoP headers", rawTokenRequest("a=b", "Content-Length: 3", "DPoP: a", "dpop: b"), []int{400}},
		{"two Content-Type headers", rawTokenRequest("a=b", "Content-Length: 3", "Content-Type: application/json"), []int{400}},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			addr := s.addr
			if slices.Contains(tt.status, 408) { // the request never ends
				addr = impatient.addr
			}

			got := sendRaw(t, addr, tt.raw, 0)
			require.Len(t, got, 1)
			if !slices.Contains(tt.status, got[0].status) {
				t.Errorf("status %d, want %v; body %s", got[0].status, tt.status, got[0].body)
			}
			assert.True(t, got[0].close, "the answer does not say Connection: close")
			if cc := got[0].header.Get("Cache-Control"); got[0].body != "" && cc != "no-store" {
				t.Errorf("Cache-Control %q", cc)
			}
			assert.Empty(t, got[0].header.Get("Server"), "the answer names the server")
		})
	}
}

// TestLegitimateRequestsPassTheGate checks that the strict request checks do not break legitimate clients.
func TestLegitimateRequestsPassTheGate(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})

	tests := []struct {
		name, raw string
		status    int
	}{
		{"a plain POST", rawTokenRequest("grant_type=a", "Content-Length: 12"), 200},
		{"a body of exactly the limit", rawTokenRequest("canary="+strings.Repeat("a", 64<<10-7), "Content-Length: 65536"), 200},
		{"a chunked POST", rawTokenRequest("4\r\na=b&\r\n3\r\nc=d\r\n0\r\n\r\n", "Transfer-Encoding: chunked"), 200},
		{"a harmless trailer is read and dropped", rawTokenRequest("3\r\na=b\r\n0\r\nX-Sum: 1\r\n\r\n", "Transfer-Encoding: chunked"), 200},
		{"HTTP/1.0 with a Host, as nginx sends it", rawRequest("GET /plain HTTP/1.0", "Host: a", "", ""), 200},
		{"a probe in HTTP/1.0 without a Host, as HAProxy sends it", rawRequest("GET /probe HTTP/1.0", "", ""), 200},
		{"an IPv6 Host", rawRequest("GET /plain HTTP/1.1", "Host: [::1]:9763", "", ""), 200},
		{"a Host with a port", rawRequest("GET /plain HTTP/1.1", "Host: localhost:9763", "", ""), 200},
		{"HEAD is served by GET's route", rawRequest("HEAD /plain HTTP/1.1", "Host: a", "", ""), 200},
		{"Upgrade: h2c, which Java sends, is ignored", rawRequest("GET /plain HTTP/1.1", "Host: a",
			"Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c", "HTTP2-Settings: AAEAAEAAAAIAAAABAAMAAABkAAQBAAAAAAUAAEAA", "", ""), 200},
		{"a body on GET is read, not left as the next request", rawRequest("GET /plain HTTP/1.1", "Host: a", "Content-Length: 3", "", "abc"), 200},
		{"a query on a GET", rawRequest("GET /plain?a=b&c=%20 HTTP/1.1", "Host: a", "", ""), 200},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got := sendOne(t, s.addr, tt.raw)
			assert.Equal(t, tt.status, got.status, got.body)
		})
	}
}

// TestRefusalReachesAClientThatIsStillSending checks that the error reaches a client that sends all of a long
// malformed body before reading.
func TestRefusalReachesAClientThatIsStillSending(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})
	for name, body := range map[string]string{
		"tiny chunks":      strings.Repeat("1\r\na\r\n", 1_000_000) + "0\r\n\r\n",
		"a huge extension": "3;" + strings.Repeat("e", 6_000_000) + "\r\na=b\r\n0\r\n\r\n",
	} {
		conn := dial(t, s.addr)
		raw := rawTokenRequest(body, "Transfer-Encoding: chunked")
		_, _ = io.WriteString(conn, raw)
		got, err := readResponse(bufio.NewReader(conn), raw)
		require.NoError(t, err, name)
		assert.Equal(t, 400, got.status, "%s: %+v", name, got)
		assert.True(t, got.close, name)
	}
}

// TestExpectContinueGetsAnInterimResponse checks that with Expect: 100-continue, the final response follows the
// interim one, and a rejection comes before the body is requested.
func TestExpectContinueGetsAnInterimResponse(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})
	got := sendRaw(t, s.addr, rawTokenRequest("grant_type=a", "Content-Length: 12", "Expect: 100-continue"), 2)
	require.Len(t, got, 2)
	assert.Equal(t, 100, got[0].status)
	assert.Equal(t, 200, got[1].status)
	assert.Contains(t, got[1].body, `"grant_type":"a"`)
	got = sendRaw(t, s.addr, rawTokenRequest("3\r\na=b\r\n0\r\n\r\n", "Transfer-Encoding: chunked", "Expect: 100-continue"), 0)
	require.Len(t, got, 2)
	assert.Equal(t, 100, got[0].status)
	assert.Equal(t, 200, got[1].status)
	assert.True(t, got[1].close)
	got = sendRaw(t, s.addr, rawTokenRequest("", "Content-Length: 99999999", "Expect: 100-continue"), 0)
	require.Len(t, got, 1)
	assert.Equal(t, 413, got[0].status)
	assert.True(t, got[0].close)
}

// TestExpectWithoutABodyIsDisconnected checks that a client that sends Expect but no body is disconnected.
func TestExpectWithoutABodyIsDisconnected(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		start := time.Now()
		got := sendInMemory(t, httpapi.Limits{ReadTimeout: time.Second}, rawTokenRequest("", "Content-Length: 5", "Expect: 100-continue"))
		require.NotEmpty(t, got)
		require.Equal(t, 100, got[0].status)
		require.Len(t, got, 2, "100 Continue and a refusal")
		assert.Contains(t, []int{400, 408}, got[1].status)
		assert.LessOrEqual(t, time.Since(start), 5*time.Second)
	})
}

// TestSlowHeadersAndBodyAreDropped: ReadTimeout bounds a whole request.
func TestSlowHeadersAndBodyAreDropped(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		for _, raw := range []string{
			"GET /plain HT", "GET /plain HTTP/1.1\r\nHost: a\r\nX-", rawTokenRequest("a=",
				"Content-Length: 100"), rawTokenRequest("5\r\na", "Transfer-Encoding: chunked"),
		} {
			start := time.Now()
			got := sendInMemory(t, httpapi.Limits{ReadTimeout: time.Second}, raw)
			assert.LessOrEqual(t, len(got), 1, "responses to %q", raw)
			if len(got) == 1 {
				assert.Contains(t, []int{400, 408}, got[0].status, "%q", raw)
			}
			assert.LessOrEqual(t, time.Since(start), 5*time.Second, "%q", raw)
		}
	})
}
