package loadgen

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// startRawServer starts a server that lets serve write raw responses, and returns its URL.
func startRawServer(t *testing.T, serve func(c net.Conn, r *http.Request)) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)

	var all sync.WaitGroup
	var mu sync.Mutex
	var open []net.Conn
	all.Go(func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}

			mu.Lock()
			open = append(open, c)
			mu.Unlock()

			all.Go(func() {
				defer c.Close()
				in := bufio.NewReader(c)
				for {
					r, err := http.ReadRequest(in)
					if err != nil {
						return
					}
					if _, err := io.Copy(io.Discard, r.Body); err != nil {
						return
					}
					serve(c, r)
				}
			})
		}
	})

	t.Cleanup(func() {
		_ = ln.Close()
		mu.Lock()
		for _, c := range open {
			_ = c.Close()
		}
		mu.Unlock()
		all.Wait()
	})

	return "http://" + ln.Addr().String()
}

func respondWith(text string) func(net.Conn, *http.Request) {
	return func(c net.Conn, _ *http.Request) { _, _ = io.WriteString(c, text) }
}

// unreachableURL is a URL where nothing listens. A port that was just closed would not do, because the server of
// another test can get it.
const unreachableURL = "http://127.0.0.1:1"

// newTestWorker returns a worker that is not connected yet.
func newTestWorker(t *testing.T, target Target, m Mix) *oauthWorker {
	t.Helper()
	o, err := target.buildLoad(m)
	require.NoError(t, err)
	w := &oauthWorker{oauthLoad: o, conn: newConn(o.servers, 0, o.timeout)}
	t.Cleanup(w.Close)
	return w
}

const goodToken = `{"access_token":"t0","token_type":"Bearer","expires_in":3600}`

func rawResponse(status, body string) string {
	return fmt.Sprintf("HTTP/1.1 %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", status, len(body), body)
}

// TestResponsesAreClassified checks how each server behavior is classified. Each request is sent twice, to test
// connection reuse.
func TestResponsesAreClassified(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, url, want string
	}{
		{name: "a token", url: startRawServer(t, respondWith(rawResponse("200 OK", goodToken)))},
		{
			name: "in chunks", url: startRawServer(t,
				respondWith("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\n"+goodToken[:5]+"\r\n"+fmt.Sprintf("%x", len(goodToken)-5)+"\r\n"+
					goodToken[5:]+"\r\n0\r\n\r\n")),
		},
		{name: "a server that closes after each", url: startRawServer(t, func(c net.Conn, _ *http.Request) {
			_, _ = io.WriteString(c, strings.Replace(rawResponse("200 OK", goodToken), "\r\n", "\r\nConnection: close\r\n", 1))
			_ = c.Close()
		})},
		{
			name: "an OAuth error", url: startRawServer(t, respondWith(rawResponse("401 Unauthorized", `{"error":"invalid_client"}`))),
			want: "401 invalid_client",
		},
		{
			name: "a problem document", url: startRawServer(t,
				respondWith(rawResponse("503 Service Unavailable", `{"title":"x","code":"outcome_unknown"}`))), want: "503 outcome_unknown",
		},
		{name: "an error that is no text", url: startRawServer(t, respondWith(rawResponse("500 Oh", `{"error":{"a":1}}`))), want: "500"},
		{
			name: "an error that would draw on the terminal", url: startRawServer(t,
				respondWith(rawResponse("400 Bad", `{"error":"\u001b[31mred<script>"}`))), want: "400 31mredscript",
		},
		{name: "no token in it", url: startRawServer(t, respondWith(rawResponse("200 OK", `{}`))), want: KindNoToken},
		{name: "a page", url: startRawServer(t, respondWith(rawResponse("200 OK", `<html>"access_token"`))), want: KindNoToken},
		{name: "a redirect", url: startRawServer(t, respondWith(rawResponse("302 Found", ``))), want: "302"},
		{name: "no HTTP", url: startRawServer(t, respondWith("220 mail.example ESMTP\r\n\r\n")), want: KindBad},
		{name: "cut off", url: startRawServer(t, func(c net.Conn, _ *http.Request) { _ = c.Close() }), want: KindBroken},
		{name: "cut off in the middle", url: startRawServer(t, func(c net.Conn, _ *http.Request) {
			_, _ = io.WriteString(c, rawResponse("200 OK", goodToken)[:60])
			_ = c.Close()
		}), want: KindBroken},
		{name: "nobody", url: unreachableURL, want: KindConnect},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newTestWorker(t, Target{Servers: []string{tt.url}}, Mix{Issue: 1, Revoke: 1})
			for range 2 {
				got := w.Do(0)
				assert.Equal(t, tt.want, got.Kind)
				assert.Equal(t, opIssue, got.Op)
			}
		})
	}
}

// TestSilenceIsATimeout checks that an open connection without a response counts as a timeout.
func TestSilenceIsATimeout(t *testing.T) {
	t.Parallel()
	w := newTestWorker(t, Target{Servers: []string{startRawServer(t, func(net.Conn, *http.Request) {})}}, Mix{Issue: 1})
	require.NoError(t, w.conn.dial(t.Context()))
	w.conn.timeout = 20 * time.Millisecond // of the request: connecting may take longer on a busy machine
	assert.Equal(t, KindTimeout, w.Do(0).Kind)
}

// TestWorkerSwitchesFromDeadServer checks that a request to a dead server fails and that the next request uses the next
// server.
func TestWorkerSwitchesFromDeadServer(t *testing.T) {
	t.Parallel()
	w := newTestWorker(t, Target{
		Servers: []string{unreachableURL, startRawServer(t, respondWith(rawResponse("200 OK", goodToken)))},
	}, Mix{Issue: 1})
	assert.Equal(t, KindConnect, w.Do(0).Kind, "the first")
	for range 2 {
		assert.Empty(t, w.Do(0).Kind, "then")
	}
}

// TestAnIdleConnectionMayEnd checks that a closed connection is an error only during a request.
func TestAnIdleConnectionMayEnd(t *testing.T) {
	t.Parallel()
	var asked atomic.Int64
	w := newTestWorker(t, Target{Servers: []string{startRawServer(t, func(c net.Conn, _ *http.Request) {
		n := asked.Add(1)
		if n != 2 && n != 4 {
			_, _ = io.WriteString(c, rawResponse("200 OK", goodToken))
		}
		if n%2 == 0 {
			_ = c.Close()
		}
	})}}, Mix{Issue: 1})
	require.Empty(t, w.Do(0).Kind)
	w.conn.last = time.Now().Add(-idleBefore) // long ago
	assert.Empty(t, w.Do(0).Kind, "after a pause")
	assert.Equal(t, KindBroken, w.Do(0).Kind, "without one")
}

// recordedRequest is a request received by fakeOAuthServer.
type recordedRequest struct {
	path, form, authorization string
}

// fakeOAuthServer records its requests and issues numbered tokens that are active until revoked.
type fakeOAuthServer struct {
	mu       sync.Mutex
	requests []recordedRequest
	issued   int
	lifetime int
	revoked  map[string]int
}

func (b *fakeOAuthServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	_ = r.ParseForm()
	b.requests = append(b.requests, recordedRequest{r.URL.Path, r.PostForm.Encode(), r.Header.Get("Authorization")})
	token := r.PostForm.Get("token")
	switch {
	case strings.HasSuffix(r.URL.Path, "/token"):
		b.issued++
		_ = json.NewEncoder(w).Encode(map[string]any{"access_token": fmt.Sprintf("t+%d", b.issued), "expires_in": b.lifetime})
	case strings.HasSuffix(r.URL.Path, "/revoke"):
		b.revoked[token]++
	default:
		_, _ = fmt.Fprintf(w, `{"active" : %v}`, b.revoked[token] == 0 && strings.HasPrefix(token, "t+"))
	}
}

func (b *fakeOAuthServer) tokens() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.issued
}

// TestWorkloadsSendConfiguredRequests runs a mix over TLS. Each token must be revoked once, only active tokens introspected, and
// credentials sent as configured.
func TestWorkloadsSendConfiguredRequests(t *testing.T) {
	t.Parallel()
	b := &fakeOAuthServer{lifetime: 3600, revoked: map[string]int{}}
	web := httptest.NewTLSServer(b)
	t.Cleanup(web.Close)
	roots := x509.NewCertPool()
	roots.AddCert(web.Certificate())
	target := Target{
		Servers: []string{web.URL + "/t/acme"}, TLS: &tls.Config{RootCAs: roots},
		Client: Credentials{ID: "a b", Secret: "p:ss"}, Form: map[string][]string{"scope": {"read"}},
	}
	workers, err := target.NewWorkers(t.Context(), 2, Mix{Issue: 1, Introspect: 2, Revoke: 2}, 5)
	require.NoError(t, err)
	assert.Equal(t, 5, b.tokens())
	var counts [3]int
	for n := range uint64(100) {
		o := workers[n%2].Do(n)
		require.Empty(t, o.Kind, "operation %d of kind %d", n, o.Op)
		counts[o.Op]++
	}
	closeAll(workers)
	b.mu.Lock()
	assert.NotZero(t, counts[opIntrospect])
	assert.LessOrEqual(t, counts[opIntrospect], 40)
	assert.LessOrEqual(t, counts[opRevoke], counts[opIssue]+5)
	assert.Equal(t, counts[opIssue]+5, b.issued)
	for token, times := range b.revoked {
		assert.Equal(t, 1, times, "%q", token)
		assert.True(t, strings.HasPrefix(token, "t+"), "%q", token)
	}
	for _, r := range b.requests {
		assert.Equal(t, "Basic YStiOnAlM0Fzcw==", r.authorization, "asked %+v", r)
		assert.True(t, strings.HasPrefix(r.path, "/t/acme/oauth2/"), "asked %+v", r)
		if r.path == "/t/acme/oauth2/token" {
			assert.Equal(t, "grant_type=client_credentials&scope=read", r.form)
		}
	}
	b.mu.Unlock()

	target.Client.Form = true
	target.Token = "/x/token"
	target.Introspect = "/x/ask"
	workers, err = target.NewWorkers(t.Context(), 1, Mix{Introspect: 1}, 1)
	require.NoError(t, err)
	assert.Equal(t, Outcome{Op: opIntrospect}, workers[0].Do(0))
	closeAll(workers)
	b.mu.Lock()
	defer b.mu.Unlock()
	last := b.requests[len(b.requests)-1]
	assert.Empty(t, last.authorization)
	assert.Equal(t, "/t/acme/x/ask", last.path)
	assert.True(t, strings.HasPrefix(last.form, "client_id=a+b&client_secret=p%3Ass&token=t%2B"), "asked %+v", last)
}

// TestATokenThatIsAboutToExpireIsReplaced checks that expiring tokens are replaced, because introspecting
// them would distort the results.
func TestATokenThatIsAboutToExpireIsReplaced(t *testing.T) {
	t.Parallel()
	now := time.Now()
	var s tokenPool
	s.add(pooledToken{"old", now})
	s.add(pooledToken{"new", now.Add(time.Minute)})
	_, ok := s.pickToken(0, false, now)
	assert.False(t, ok, "the old one was given")
	for n := range uint64(3) {
		token, ok := s.pickToken(n, false, now)
		require.True(t, ok)
		assert.Equal(t, "new", token)
	}
	token, ok := s.pickToken(7, true, now)
	require.True(t, ok)
	assert.Equal(t, "new", token)
	_, ok = s.pickToken(0, true, now)
	assert.False(t, ok, "a token was given twice to be revoked")
}

// TestInactiveIsAnError checks that an inactive introspection result is not counted as a success.
func TestInactiveIsAnError(t *testing.T) {
	t.Parallel()
	w := newTestWorker(t, Target{
		Servers: []string{startRawServer(t, respondWith(rawResponse("200 OK", `{"active":false,"x":"\"active\":true"}`)))},
	}, Mix{Introspect: 1})
	w.stock.add(pooledToken{"t", time.Now().Add(time.Hour)})
	assert.Equal(t, Outcome{opIntrospect, KindInactive}, w.Do(0))
}

func TestNewWorkersRefusesInvalidTarget(t *testing.T) {
	t.Parallel()
	good := startRawServer(t, respondWith(rawResponse("200 OK", goodToken)))
	for name, tt := range map[string]struct {
		target Target
		n      int
		mix    Mix
		tokens int
	}{
		"no server":            {Target{}, 1, Mix{Issue: 1}, 0},
		"no URL":               {Target{Servers: []string{"localhost:1"}}, 1, Mix{Issue: 1}, 0},
		"no operation":         {Target{Servers: []string{good}}, 1, Mix{}, 0},
		"less than none":       {Target{Servers: []string{good}}, 1, Mix{Issue: 2, Revoke: -1}, 0},
		"no connection":        {Target{Servers: []string{good}}, 0, Mix{Issue: 1}, 0},
		"nobody there":         {Target{Servers: []string{unreachableURL}}, 3, Mix{Issue: 1}, 0},
		"one of two not there": {Target{Servers: []string{good, unreachableURL}}, 4, Mix{Issue: 1}, 0},
		"no TLS there":         {Target{Servers: []string{"https" + strings.TrimPrefix(good, "http")}}, 1, Mix{Issue: 1}, 0},
		"refused": {Target{
			Servers: []string{startRawServer(t, respondWith(rawResponse("401 No", `{"error":"invalid_client"}`)))},
		}, 2, Mix{Revoke: 1}, 4},
	} {
		_, err := tt.target.NewWorkers(t.Context(), tt.n, tt.mix, tt.tokens)
		assert.Error(t, err, name)
	}
}

func TestCredentialsDoNotPrintTheSecret(t *testing.T) {
	t.Parallel()
	c := Credentials{ID: "orders", Secret: "hunter2"}
	text, err := json.Marshal(c)
	require.NoError(t, err)
	target := Target{Client: c}
	assert.NotContains(t, fmt.Sprintf("%v %+v %#v %s %v %s", c, target, target, c, c.LogValue(), text), "hunter2")
}

// FuzzRefusal checks that error kinds are safe to print in a terminal or HTML page.
func FuzzRefusal(f *testing.F) {
	for _, seed := range []string{
		`{"error":"invalid_client"}`, `{"code":"x","error":7}`, "", "\x1b[31m", `{"error":"` + strings.Repeat("a", 99) + `"}`,
	} {
		f.Add(400, []byte(seed))
	}
	f.Fuzz(func(t *testing.T, status int, answer []byte) {
		kind := response{status: status, body: answer}.errorKind()
		require.LessOrEqual(t, len(kind), 70, "kind %q", kind)
		assert.False(t, strings.ContainsAny(kind, "<>&\"'\x1b\n\r\t"), "kind %q", kind)
		if status/100 != 2 {
			assert.NotEmpty(t, kind, "error kind of status %d", status)
		}
	})
}

// FuzzActive checks that valid JSON counts as active only if its "active" field is true.
func FuzzActive(f *testing.F) {
	for _, seed := range []string{`{"active":true}`, `{"active" : true }`, `{"active":false}`, `"active":tru`, `{"a":"\"active\":true"}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, answer []byte) {
		var doc map[string]any
		if json.Unmarshal(answer, &doc) != nil || len(doc) != 1 {
			return // the response is deliberately not fully decoded
		}
		if v, ok := doc["active"].(bool); ok && strings.Count(string(answer), `"active"`) == 1 {
			assert.Equal(t, v, IsActive(answer), "%s", answer)
		}
	})
}
