package httpapi_test

import (
	"bufio"
	"encoding/json"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestMalformedHeaderErrorSuitsEveryClass checks that a malformed header gives a problem document that
// also has the RFC 6749 fields. The path, and so the route's class, is unknown.
func TestMalformedHeaderErrorSuitsEveryClass(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})
	for name, raw := range map[string]string{
		"no colon on an admin path": rawRequest("GET /admin/v1/clients/a HTTP/1.1", "Host: a", "junk", "", ""),
		"two lengths on OAuth's":    rawTokenRequest("abc", "Content-Length: 3", "Content-Length: 3"),
		"a header beyond bounds":    rawRequest("GET /admin/v1/clients/a HTTP/1.1", "X: "+strings.Repeat("a", 20<<10), "", ""),
		"HTTP/0.9":                  "GET /admin/v1/clients/a\r\n\r\n",
	} {
		got := sendOne(t, s.addr, raw)
		var doc struct {
			Type, Title, Detail, Code, Error string
			Status                           int
			Description                      string `json:"error_description"`
			RequestID                        string `json:"request_id"`
		}
		if err := json.Unmarshal([]byte(got.body), &doc); err != nil {
			t.Errorf("%s: %q: %v", name, got.body, err)
			continue
		}

		assert.Equal(t, "application/problem+json", got.header.Get("Content-Type"), name)
		assert.Equal(t, got.status, doc.Status, "%s: not a problem document: %s", name, got.body)
		assert.Equal(t, "invalid_request", doc.Code, "%s: not a problem document: %s", name, got.body)
		assert.NotEmpty(t, doc.Type, name)
		assert.NotEmpty(t, doc.Title, name)
		assert.NotEmpty(t, doc.Detail, name)
		assert.Equal(t, "invalid_request", doc.Error, "%s: without the members of RFC 6749 §5.2: %s", name, got.body)
		assert.Equal(t, doc.Detail, doc.Description, name)
		assert.Equal(t, got.header.Get("X-Request-Id"), doc.RequestID, name)
		assert.True(t, got.close, name)
		assert.Equal(t, "no-store", got.header.Get("Cache-Control"), name)
	}
}

// TestRefusedExpectGetsACompleteResponse checks that a rejected Expect request gets all required headers
// and its route's error format.
func TestRefusedExpectGetsACompleteResponse(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})
	got := sendOne(t, s.addr, rawRequest("PUT /admin/v1/clients/a HTTP/1.1", "Host: a", "Content-Length: 5", "Expect: 100-continue", "", ""))
	assert.Equal(t, 405, got.status, "%v", got.header)
	assert.Equal(t, "DELETE, GET, HEAD", got.header.Get("Allow"))
	assert.Equal(t, "application/problem+json", got.header.Get("Content-Type"))
	assert.True(t, got.close)
	got = sendOne(t, s.addr, rawTokenRequest("", "Content-Length: 99999999", "Expect: 100-continue"))
	assert.Equal(t, 413, got.status, "%s %v", got.body, got.header)
	assert.Contains(t, got.body, `"error":"invalid_request"`)
	assert.Equal(t, "no-store", got.header.Get("Cache-Control"))
	assert.NotEmpty(t, got.header.Get("X-Request-Id"))
}

// TestRequestDurationExcludesIdleTime checks that the duration of a request rejected before its handler excludes the
// connection's idle time.
func TestRequestDurationExcludesIdleTime(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})
	for _, input := range []string{
		rawRequest("GET /plain HTTP/1.1", "Host: a", "junk", "", ""),
		rawTokenRequest("", "Content-Length: 99999999", "Expect: 100-continue"),
	} {
		conn, err := net.Dial("tcp", s.addr)
		require.NoError(t, err)
		defer func() { _ = conn.Close() }()
		_ = conn.SetDeadline(time.Now().Add(testwait.Patience))
		in := bufio.NewReader(conn)

		good := rawRequest("GET /plain HTTP/1.1", "Host: a", "", "")
		before := len(s.seen.all())
		startTime := time.Now()
		_, err = io.WriteString(conn, good)
		require.NoError(t, err)
		_, err = readResponse(in, good)
		require.NoError(t, err)

		const idle = 300 * time.Millisecond
		<-time.After(idle) // the time that the connection is idle is what is tested
		_, err = io.WriteString(conn, input)
		require.NoError(t, err)
		_, err = readResponse(in, input)
		require.NoError(t, err)

		// The hook runs before the response is written.
		for _, a := range s.seen.all()[before:] {
			if a.Status != 200 && a.Duration > time.Since(startTime)-idle {
				t.Errorf("status %d took %v, and the connection was idle for %v of %v", a.Status, a.Duration, idle, time.Since(startTime))
			}
		}
	}
}
