package httpapi_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestRouteClassSelectsTheErrorFormat checks that the route's class determines the error format.
func TestRouteClassSelectsTheErrorFormat(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{Limits: httpapi.Limits{RequestTimeout: 100 * time.Millisecond}})

	tests := []struct {
		name, path, auth string
		status           int
		challenge, retry string
		body             string // "ID" stands for the request id
	}{
		{"a client that used Basic is challenged (RFC 6749 §5.2)", "/fails/client", "Basic eA==", 401, `Basic realm="keyraft", charset="UTF-8", error="invalid_client", error_description="unknown client or wrong secret"`, "", `{"error":"invalid_client","error_description":"unknown client or wrong secret"}`},
		{"a client that did not is not", "/fails/client", "", 401, "", "", `{"error":"invalid_client","error_description":"unknown client or wrong secret"}`},
		{"a refused token is a Bearer challenge (RFC 6750 §3)", "/fails/token", "", 401, `Bearer realm="keyraft", error="invalid_token", error_description="the token has expired"`, "", `{"error":"invalid_token","error_description":"the token has expired"}`},
		{"a missing scope at the admin API", "/admin/v1/fails/scope", "", 403, `Bearer realm="keyraft", error="insufficient_scope", error_description="keyraft:admin is needed"`, "", `{"code":"insufficient_scope","detail":"keyraft:admin is needed","request_id":"ID","status":403,"title":"Forbidden","type":"urn:keyraft:error:insufficient_scope"}`},
		{"Retry-After is kept", "/fails/busy", "", 503, "", "7", `{"error":"temporarily_unavailable","error_description":"too many requests wait"}`},
		{"a challenge that a rule made is kept", "/fails/nonce", "", 400, `DPoP error="use_dpop_nonce"`, "", `{"error":"use_dpop_nonce","error_description":"use the nonce"}`},
		{"a deadline is 503", "/fails/deadline", "", 503, "", "1", `{"error":"temporarily_unavailable","error_description":"the request could not be completed in time; try again"}`},
		{"the context of the request ends", "/fails/wait", "", 503, "", "1", `{"error":"temporarily_unavailable","error_description":"the request could not be completed in time; try again"}`},
		{"an unknown error says nothing but an id", "/fails/unknown", "", 500, "", "", `{"error":"server_error","error_description":"internal error; look for the request id in this node's log","request_id":"ID"}`},
		{"an unknown error at the admin API", "/admin/v1/fails/unknown", "", 500, "", "", `{"code":"server_error","detail":"internal error; look for the request id in this node's log","request_id":"ID","status":500,"title":"Internal Server Error","type":"urn:keyraft:error:server_error"}`},
		{"a panic too", "/fails/panic", "", 500, "", "", `{"error":"server_error","error_description":"internal error; look for the request id in this node's log","request_id":"ID"}`},
		{"a problem names its field and members", "/admin/v1/fails/field", "", 409, "", "", `{"code":"epoch","detail":"start again from the snapshot","epoch":3,"field":"since","request_id":"ID","status":409,"title":"Conflict","type":"urn:keyraft:error:epoch"}`},
		{"a problem at an OAuth route is RFC 6749 JSON", "/fails/field", "", 409, "", "", `{"error":"epoch","error_description":"since: start again from the snapshot"}`},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			lines := []string{"GET " + tt.path + " HTTP/1.1", "Host: a"}
			if tt.auth != "" {
				lines = append(lines, "Authorization: "+tt.auth)
			}

			got := sendOne(t, s.addr, rawRequest(append(lines, "", "")...))
			id := got.header.Get("X-Request-Id")
			body := strings.ReplaceAll(got.body, id, "ID")
			assert.Equal(t, tt.status, got.status, "%s %s", body, tt.body)
			assert.Equal(t, tt.body, body)
			assert.Equal(t, tt.challenge, got.header.Get("WWW-Authenticate"))
			assert.Equal(t, tt.retry, got.header.Get("Retry-After"))
			assert.Equal(t, "no-store", got.header.Get("Cache-Control"), "an error without no-store")

			wantType := "application/json"
			if strings.HasPrefix(tt.path, "/admin") {
				wantType = "application/problem+json"
			}
			assert.Equal(t, wantType, got.header.Get("Content-Type"))
		})
	}
}

// TestPanicIsCountedAndNotLeaked checks that the server survives a panic and does not log its value.
func TestPanicIsCountedAndNotLeaked(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})
	got := sendOne(t, s.addr, rawRequest("GET /fails/panic HTTP/1.1", "Host: a", "", ""))
	assert.Equal(t, 500, got.status)
	assert.True(t, got.close)
	assert.Equal(t, 200, sendOne(t, s.addr, rawRequest("GET /plain HTTP/1.1", "Host: a", "", "")).status, "the server does not answer after a panic")
	panics := 0
	for _, a := range s.seen.all() {
		if a.Panicked {
			panics++
		}
	}
	assert.Equal(t, 1, panics)
	log := s.log.String()
	assert.NotContains(t, log, "canary 4711")
	assert.Contains(t, log, got.header.Get("X-Request-Id"))
}

// TestViewErrorsBecomeResponses checks the responses for errors from getting a view, and their translation.
func TestViewErrorsBecomeResponses(t *testing.T) {
	t.Parallel()
	behind := errors.New("behind the leader")
	errNoLeader := errors.New("no leader")

	tests := []struct {
		name      string
		err       error
		status    int
		retry     string
		substring string
	}{
		{"an error is 503 with Retry-After", behind, 503, "1", "temporarily_unavailable"},
		{"a deadline is 503", fmt.Errorf("read index: %w", context.DeadlineExceeded), 503, "1", "temporarily_unavailable"},
		{"an answer of its own is kept", httpapi.NewProblem(409, "behind", "since", "ask again"), 409, "", "behind"},
		{"an answer of the protocol is kept", oauth.TemporarilyUnavailable.With("x").WithRetryAfter(9), 503, "9", "temporarily_unavailable"},
		{"Translate comes first", fmt.Errorf("propose: %w", errNoLeader), 503, "4", "outcome_unknown"},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := start(t, httpapi.Config{
				View: func(context.Context, state.Freshness) (*state.View, error) { return nil, tt.err },
				Translate: func(err error) error {
					if errors.Is(err, errNoLeader) {
						return oauth.OutcomeUnknown.With("ask again with the same Idempotency-Key").WithRetryAfter(4)
					}
					return nil
				},
			})

			got := sendOne(t, s.addr, rawRequest("GET /admin/v1/clients/c1 HTTP/1.1", "Host: a", "", ""))
			assert.Equal(t, tt.status, got.status, got.body)
			assert.Equal(t, tt.retry, got.header.Get("Retry-After"))
			assert.Contains(t, got.body, tt.substring)
		})
	}
}

// TestViewHasTheFreshnessOfTheRoute checks that the view is requested with the route's freshness, unless the route
// overrides it per request.
func TestViewHasTheFreshnessOfTheRoute(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var asked []state.Freshness
	ok := func(*fasthttp.RequestCtx, *state.View) error { return nil }
	s := start(t, httpapi.Config{
		View: func(_ context.Context, f state.Freshness) (*state.View, error) {
			mu.Lock()
			defer mu.Unlock()
			asked = append(asked, f)
			return nil, nil
		},
		Routes: []httpapi.Route{
			{Method: "GET", Path: "/local", Serve: ok},
			{Method: "GET", Path: "/lin", Read: state.Linearizable, Serve: ok},
			{Method: "GET", Path: "/none", NoView: true, Serve: ok},
			{Method: "GET", Path: "/from", Read: state.Linearizable, Serve: ok, ReadFrom: func(c *fasthttp.RequestCtx) (state.Freshness, error) {
				q, err := httpapi.ParseQuery(c)
				if err != nil {
					return state.Freshness{}, err
				}
				if q.Get("consistency") == "stale" {
					return state.Stale, nil
				}
				return state.Freshness{}, oauth.InvalidRequest.With("consistency may be stale only")
			}},
		},
	})

	status := func(path string) int {
		return sendOne(t, s.addr, rawRequest("GET "+path+" HTTP/1.1", "Host: a", "", "")).status
	}
	for path, want := range map[string]int{"/none": 200, "/from": 400, "/from?consistency=%zz": 400} {
		assert.Equal(t, want, status(path), path)
	}
	for _, path := range []string{"/local", "/lin", "/from?consistency=stale"} {
		assert.Equal(t, 200, status(path), path)
	}

	mu.Lock()
	defer mu.Unlock()
	want := []state.Freshness{state.Local, state.Linearizable, state.Stale}
	assert.Equal(t, fmt.Sprint(want), fmt.Sprint(asked), "asked %v, want %v", asked, want)
}

// TestUnsafeRequestIDIsReplaced checks that the client's request ID is used only if it is safe. Otherwise a new ID is
// generated.
func TestUnsafeRequestIDIsReplaced(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})
	ownPattern := regexp.MustCompile(`^[0-9a-f]{12}-[0-9a-f]{8}$`)
	seen := make(map[string]bool)
	for name, id := range map[string]string{
		"a plain one": "abc-DEF-123", "none": "", "with a dot": "a.b", "too long": strings.Repeat("a", 65),
		"64 letters": strings.Repeat("a", 64), "with a space": "a b", "8-bit": "\xc3\xa9", "with markup": "<b>",
		"with an underscore": "order_42", "an API key": "krk1_" + strings.Repeat("a", 43),
	} {
		got := sendOne(t, s.addr, rawRequest("GET /plain HTTP/1.1", "Host: a", "X-Request-Id: "+id, "", "")).header.Get("X-Request-Id")
		if id == "abc-DEF-123" || id == "order_42" || id == strings.Repeat("a", 64) {
			assert.Equal(t, id, got, name)
			continue
		}
		assert.True(t, ownPattern.MatchString(got), "%s: %q is not a fresh id of ours", name, got)
		assert.False(t, seen[got], name)
		seen[got] = true
	}
}

// TestNoResponseSplitting: a handler that echoes a line end cannot add a header.
func TestNoResponseSplitting(t *testing.T) {
	t.Parallel()
	const evil = "a\r\nX-Evil: 1\r\n\r\n<b>"
	s := start(t, httpapi.Config{Routes: []httpapi.Route{
		{Method: "GET", Path: "/header", Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
			c.Response.Header.Set("Location", evil)
			c.Response.Header.Set("DPoP-Nonce", evil)
			c.Response.Header.Set("Content-Disposition", evil)
			return nil
		}},
		{Method: "GET", Path: "/challenge", Serve: func(*fasthttp.RequestCtx, *state.View) error {
			return oauth.InvalidToken.Withf("%s", evil).WithChallenge(evil)
		}},
		{Method: "GET", Path: "/description", Serve: func(*fasthttp.RequestCtx, *state.View) error {
			return oauth.InvalidToken.Withf("%s", evil)
		}},
	}})
	for _, path := range []string{"/header", "/challenge", "/description"} {
		got := sendOne(t, s.addr, rawRequest("GET "+path+" HTTP/1.1", "Host: a", "", ""))
		assert.Empty(t, got.header.Get("X-Evil"), "%s: %q", path, got.body)
		assert.False(t, strings.HasPrefix(got.body, "<b>"), "%s: %q", path, got.body)
	}
}

// TestShutdownBeforeServe: Serve returns at once and closes the listener.
func TestShutdownBeforeServe(t *testing.T) {
	t.Parallel()
	s, err := httpapi.New(httpapi.Config{View: nilView, Routes: routes()})
	require.NoError(t, err)
	require.NoError(t, s.Shutdown(t.Context()))
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	assert.NoError(t, s.Serve(ln), "Serve")
	_, err = ln.Accept()
	assert.ErrorIs(t, err, net.ErrClosed, "the listener is open")
}

// TestPipeliningKeepsOrderAndIdentity sends 1,000 pipelined requests in one write.
func TestPipeliningKeepsOrderAndIdentity(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})
	const n = 1000
	var raw strings.Builder
	for i := range n {
		body := fmt.Sprintf("canary=%d", i)
		raw.WriteString(rawTokenRequest(body, fmt.Sprintf("Content-Length: %d", len(body)), fmt.Sprintf("Authorization: Basic id%d", i)))
	}
	got := sendRaw(t, s.addr, raw.String(), n)
	require.Len(t, got, n)
	for i, resp := range got {
		var out struct{ Canary, Authorization string }
		err := json.Unmarshal([]byte(resp.body), &out)
		require.NoError(t, err, "answer %d is %s", i, resp.body)
		require.Equal(t, fmt.Sprint(i), out.Canary, "answer %d is %s", i, resp.body)
		require.Equal(t, fmt.Sprintf("Basic id%d", i), out.Authorization, "answer %d is %s", i, resp.body)
	}
}

// TestAnErrorInTheMiddleEndsTheConnection checks that only pipelined requests before a malformed one get
// responses. A 404 for a request without a body keeps the connection open.
func TestAnErrorInTheMiddleEndsTheConnection(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})
	validRequest := rawRequest("GET /plain HTTP/1.1", "Host: a", "", "")
	missing := rawRequest("GET /missing HTTP/1.1", "Host: a", "", "")
	input := rawRequest("GET /plain HTTP/1.1", "Host: a", "X: b", " c", "", "")
	unread := rawRequest("POST /missing HTTP/1.1", "Host: a", fmt.Sprintf("Content-Length: %d", len(validRequest)), "", "")
	for _, tt := range []struct {
		name, raw string
		want      []int
	}{
		{"a framing error", validRequest + input + validRequest, []int{200, 400}},
		{"a 404 without a body", validRequest + missing + validRequest + "GET", []int{200, 404, 200}},
		{"a 404 with a body left unread", validRequest + unread + validRequest + validRequest, []int{200, 404}},
		{"a 413", validRequest + rawTokenRequest(strings.Repeat("a", 70_000), "Content-Length: 70000") + validRequest, []int{200, 413}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got := sendRaw(t, s.addr, tt.raw, len(tt.want)+1-strings.Count(tt.name, "without"))
			var statuses []int
			for _, resp := range got {
				statuses = append(statuses, resp.status)
			}
			assert.Equal(t, fmt.Sprint(tt.want), fmt.Sprint(statuses), "answers %v, want %v", statuses, tt.want)
		})
	}
}

// TestRetainedValuesSurviveContextReuse checks that values retained by a handler do not change when other
// requests reuse its context.
func TestRetainedValuesSurviveContextReuse(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	kept := make(map[string][3]string) // what handlers kept, by canary
	keep := func(c *fasthttp.RequestCtx, _ *state.View) error {
		form, err := httpapi.ParseForm(c)
		if err != nil {
			return err
		}

		mu.Lock()
		kept[strings.Clone(form.Get("canary"))] = [3]string{form.Get("canary"), httpapi.PathParam(c, "id"), httpapi.RequestID(c)}
		mu.Unlock()
		return httpapi.WriteJSON(c, 200, map[string]string{
			"canary": form.Get("canary"), "id": httpapi.PathParam(c, "id"), "tenant": httpapi.TenantID(c),
		})
	}
	s := start(t, httpapi.Config{Routes: []httpapi.Route{{Method: "POST", Path: "/keep/{id}", Tenanted: true, Serve: keep}}})

	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 4}, Timeout: testwait.Patience}
	defer client.CloseIdleConnections()
	var wg sync.WaitGroup
	for worker := range 8 {
		wg.Go(func() {
			for i := range 100 {
				canary := fmt.Sprintf("w%d-%d-%s", worker, i, strings.Repeat("x", (worker*37+i*11)%900))
				body := strings.NewReader("canary=" + canary)
				hr, err := http.NewRequest("POST", fmt.Sprintf("http://%s/t/t%d/keep/%s", s.addr, worker, canary), body)
				if err != nil {
					t.Error(err)
					return
				}
				hr.Header.Set("Content-Type", "application/x-www-form-urlencoded")
				hr.Header.Set("X-Request-Id", fmt.Sprintf("w%d-%d", worker, i))

				resp, err := client.Do(hr)
				if err != nil {
					t.Error(err)
					return
				}

				var out struct{ Canary, ID, Tenant string }
				err = json.NewDecoder(resp.Body).Decode(&out)
				_ = resp.Body.Close()
				assert.NoError(t, err)
				assert.Equal(t, canary, out.Canary)
				assert.Equal(t, canary, out.ID)
				assert.Equal(t, fmt.Sprintf("t%d", worker), out.Tenant)
			}
		})
	}
	wg.Wait()

	mu.Lock()
	defer mu.Unlock()
	assert.Len(t, kept, 800)
	for canary, values := range kept {
		assert.Equal(t, canary, values[0], "%q", values)
		assert.Equal(t, canary, values[1], "%q", values)
		assert.True(t, strings.HasPrefix(canary, values[2]+"-"), "kept %q for canary %q", values, canary)
	}
}

// TestShutdownLetsRequestsFinish checks that shutdown notifies long polls immediately, lets other requests finish,
// and rejects new connections.
func TestShutdownLetsRequestsFinish(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	began := make(chan string, 2)
	s := start(t, httpapi.Config{Routes: []httpapi.Route{
		{Method: "GET", Path: "/poll", Poll: true, Timeout: time.Hour, Class: httpapi.Gateway,
			Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
				began <- "poll"
				<-httpapi.Stopping(httpapi.Context(c))
				<-httpapi.Context(c).Done()
				return httpapi.WriteJSON(c, 200, []int{})
			}},
		{Method: "GET", Path: "/work", Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
			began <- "work"
			select {
			case <-release:
				return httpapi.WriteJSON(c, 200, httpapi.Context(c).Err() == nil)
			case <-httpapi.Context(c).Done():
				return httpapi.Context(c).Err()
			}
		}},
	}})

	answers := make(chan testResponse, 2)
	var wg sync.WaitGroup
	for _, path := range []string{"/poll", "/work"} {
		wg.Go(func() { answers <- sendOne(t, s.addr, rawRequest("GET "+path+" HTTP/1.1", "Host: a", "", "")) })
	}
	<-began
	<-began

	done := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), testwait.Patience)
		defer cancel()
		done <- s.Shutdown(ctx)
	}()
	got := <-answers
	assert.Equal(t, 200, got.status, "the long-poll got %+v", got)
	assert.Equal(t, "[]", got.body)
	assert.True(t, got.close)

	close(release)
	got = <-answers
	assert.Equal(t, 200, got.status, "the other request got %+v", got)
	assert.Equal(t, "true", got.body)

	wg.Wait()
	err := <-done
	assert.NoError(t, err, "Shutdown")
}

// TestShutdownEndsRequestsWhenItsTimeIsOver checks that request contexts are canceled when the shutdown times
// out.
func TestShutdownEndsRequestsWhenItsTimeIsOver(t *testing.T) {
	t.Parallel()
	began := make(chan struct{})
	s := start(t, httpapi.Config{Routes: []httpapi.Route{
		{Method: "GET", Path: "/work", Timeout: time.Hour, Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
			close(began)
			<-httpapi.Context(c).Done()
			return httpapi.Context(c).Err()
		}},
	}})
	answers := make(chan testResponse, 1)
	go func() { answers <- sendOne(t, s.addr, rawRequest("GET /work HTTP/1.1", "Host: a", "", "")) }()
	<-began
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	assert.NoError(t, s.Shutdown(ctx), "Shutdown")
	got := <-answers
	assert.Equal(t, 503, got.status, "the request got %+v", got)
}

// TestStreamRoutesTakeLongBodies checks that streaming routes accept bodies above the normal limit without
// buffering them.
func TestStreamRoutesTakeLongBodies(t *testing.T) {
	t.Parallel()
	s := start(t, httpapi.Config{})
	body := strings.Repeat("a", 1<<20)
	got := sendOne(t, s.addr, rawRequest("POST /upload HTTP/1.1", "Host: a", fmt.Sprintf("Content-Length: %d", len(body)), "", body))
	assert.Equal(t, 200, got.status, got.body)
	assert.Equal(t, fmt.Sprintf(`{"bytes":%d}`, len(body)), got.body)
	chunk := fmt.Sprintf("%x\r\n%s\r\n", len(body), body)
	got = sendOne(t, s.addr, rawRequest("POST /upload HTTP/1.1", "Host: a", "Transfer-Encoding: chunked", "", chunk+chunk+"0\r\n\r\n"))
	assert.Equal(t, 200, got.status, "chunked: %s", got.body)
	assert.Equal(t, fmt.Sprintf(`{"bytes":%d}`, 2*len(body)), got.body, "chunked")
	assert.True(t, got.close, "chunked")
	got = sendOne(t, s.addr, rawRequest("POST /upload HTTP/1.1", "Host: a", "Transfer-Encoding: chunked", "", "zz\r\n"))
	assert.Equal(t, 400, got.status, "malformed chunks")
	assert.True(t, got.close, "malformed chunks")
}

// TestShutdownWhileServeStarts checks that Serve returns whenever Shutdown is called. fasthttp closes only the
// listeners that it knows already, so a shutdown during the start once left the server running.
func TestShutdownWhileServeStarts(t *testing.T) {
	t.Parallel()
	for range 300 {
		s, err := httpapi.New(httpapi.Config{View: nilView, Routes: routes()})
		require.NoError(t, err)
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		starting, served := make(chan struct{}), make(chan error, 1)
		go func() { close(starting); served <- s.Serve(ln) }()
		<-starting
		runtime.Gosched()
		require.NoError(t, s.Shutdown(t.Context()), "Shutdown")
		select {
		case err := <-served:
			require.NoError(t, err, "Serve")
		case <-time.After(testwait.Patience):
			t.Fatal("Serve did not return after Shutdown")
		}
	}
}
