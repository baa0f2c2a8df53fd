package gatewayserver_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp/fasthttputil"
	"go.uber.org/goleak"

	"github.com/keyraft/keyraft/gatewayserver"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestMain(m *testing.M) {
	// Two fasthttp goroutines keep sleeping for a while after Shutdown.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"))
}

// testServer is a forward-auth server whose validation results the test controls.
type testServer struct {
	ln       *fasthttputil.InmemoryListener
	mu       sync.Mutex
	requests []core.Request
	status   core.Status
	header   string // name of the client certificate header
	tenant   string // name of the tenant header
}

func start(t *testing.T) *testServer {
	t.Helper()
	f := &testServer{}
	f.status = core.Status{Cluster: "c1", State: core.Synced, FailMode: core.FailClosed, Epoch: 2, Head: 77, HeadAgeMS: 12,
		Counts: core.Counts{Revocations: 5, Refused: map[core.Reason]uint64{core.Revoked: 3}}}
	return startWith(t, f, f.validate, func() core.Status {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.status
	})
}

func startWith(
	t *testing.T, f *testServer, validate func(context.Context, core.Request) (*core.Identity, error), status func() core.Status,
) *testServer {
	t.Helper()
	if validate == nil {
		validate = f.validate
	}
	if status == nil {
		status = func() core.Status { return core.Status{} }
	}

	f.ln = fasthttputil.NewInmemoryListener()
	further := prometheus.NewGauge(prometheus.GaugeOpts{Name: "further_series", Help: "One that the program adds."})
	further.Set(1)
	s, err := gatewayserver.New(gatewayserver.Config{
		Check: checkWith(validate), Status: status, ClientCertHeader: f.header, TenantHeader: f.tenant,
		Collectors: []prometheus.Collector{further},
	})
	require.NoError(t, err)

	done := make(chan error, 1)
	go func() { done <- s.Serve(f.ln) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testwait.Patience)
		defer cancel()
		assert.NoError(t, s.Shutdown(ctx))
		err := <-done
		assert.NoError(t, err)
	})
	return f
}

func (f *testServer) validate(ctx context.Context, r core.Request) (*core.Identity, error) {
	f.mu.Lock()
	f.requests = append(f.requests, r)
	f.mu.Unlock()

	if _, bounded := ctx.Deadline(); !bounded {
		return nil, errors.New("the wait has no bound")
	}

	switch r.Token {
	case "good":
		return &core.Identity{Subject: "alice", ClientID: "orders", Scope: "read write"}, nil
	case "machine":
		return &core.Identity{ClientID: "orders"}, nil
	case "split":
		return &core.Identity{Subject: "alice\r\nX-Keyraft-Scope: admin"}, nil
	case "proof":
		return nil, &core.Refusal{Reason: core.BadProof, Status: 401, Code: "invalid_dpop_proof", Scheme: "DPoP", Message: "another"}
	case "":
		return nil, &core.Refusal{Reason: core.NoToken, Status: 401, Message: "send one"}
	case "scope":
		return nil, &core.Refusal{Reason: core.InsufficientScope, Status: 403, Code: "insufficient_scope", Scope: `a "b"`, Message: "lacks"}
	case "odd":
		return nil, errors.New("something else")
	case "nothing":
		return nil, nil
	case "panic":
		panic("secret")
	}
	return nil, &core.Refusal{Reason: core.Revoked, Status: 401, Code: "invalid_token", Message: "it was revoked\r\nX: y"}
}

// sendRaw sends raw bytes and reads one response.
func (f *testServer) sendRaw(t *testing.T, raw string) (*http.Response, string) {
	t.Helper()
	conn, err := f.ln.Dial()
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	go func() { _, _ = io.WriteString(conn, raw) }()
	method, _, _ := strings.Cut(raw, " ")
	req, err := http.NewRequest(method, "http://x/", nil)
	if err != nil {
		req = nil
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), req)
	require.NoError(t, err)
	body, err := io.ReadAll(resp.Body)
	_ = resp.Body.Close()
	require.NoError(t, err)
	return resp, string(body)
}

func get(path string, headers ...string) string {
	return "GET " + path + " HTTP/1.1\r\nHost: gw\r\n" + strings.Join(append(headers, ""), "\r\n") + "\r\n"
}

// TestValidate checks the documented behavior of GET /validate.
func TestValidate(t *testing.T) {
	t.Parallel()
	bearer := func(token string) string { return "Authorization: Bearer " + token }
	forged := []string{"X-Keyraft-Subject: admin", "x-keyraft-CLIENT: admin", "X-KEYRAFT-scope : all", "Connection: X-Keyraft-Subject"}

	tests := []struct {
		name    string
		headers []string
		status  int
		reason  string
		subject string
		auth    string
	}{
		{"a good token passes with its identity", []string{bearer("good")}, 204, "", "alice", ""},
		{"an identity without a subject overwrites with nothing", []string{bearer("machine"), forged[0]}, 204, "", "", ""},
		{"what a client says about itself is not echoed", []string{bearer("bad"), forged[0], forged[1]}, 401, "revoked", "", `error="invalid_token"`},
		{"a hop-by-hop trick changes nothing", []string{bearer("good"), forged[0], forged[3]}, 204, "", "alice", ""},
		{"no token is a bare challenge", nil, 401, "no_token", "", `Bearer realm="keyraft"`},
		{"a scope that lacks is 403 and named", []string{bearer("scope")}, 403, "insufficient_scope", "", `scope="a \"b\""`},
		{"an error that is no refusal refuses", []string{bearer("odd")}, 503, "internal", "", ""},
		{"no identity and no error refuses", []string{bearer("nothing")}, 503, "internal", "", ""},
		{"a panic refuses", []string{bearer("panic")}, 503, "internal", "", ""},
		{"a subject that would split the header is refused", []string{bearer("split")}, 401, "malformed", "", ""},
		{"two Authorization headers", []string{bearer("good"), bearer("good")}, 401, "bad_request", "", `error="invalid_request"`},
		{"two tokens in one", []string{bearer("good, Bearer bad")}, 401, "bad_request", "", ""},
		{"two API names", []string{bearer("good"), "X-Keyraft-Api: a", "x-keyraft-api: b"}, 401, "bad_request", "", ""},
		{"a bad proof is answered with the challenge of its scheme", []string{bearer("proof")}, 401, "bad_proof", "", `DPoP realm="keyraft", algs="ES256 ES384 ES512 EdDSA Ed25519 PS256 PS384 PS512 RS256 RS384 RS512 ML-DSA-44 ML-DSA-65 ML-DSA-87", error="invalid_dpop_proof"`},
		{"two hosts", []string{bearer("good"), "X-Forwarded-Host: a", "X-Forwarded-Host: b"}, 401, "bad_request", "", ""},
		{"two proofs", []string{bearer("good"), "DPoP: a", "DPoP: b"}, 401, "bad_request", "", ""},
		{"an underscore twin of the API name", []string{bearer("good"), "X_Keyraft_Api: a"}, 401, "bad_request", "", ""},
		{"an underscore twin of the subject", []string{bearer("good"), "x_keyraft_subject: a"}, 401, "bad_request", "", ""},
		{"a header with an underscore that is nobody's twin", []string{bearer("good"), "X_Other: a"}, 204, "", "alice", ""},
		{"the name of a CGI variable", []string{bearer("good"), "Server_Software: a"}, 401, "bad_request", "", ""},
		{"names that only resemble one", []string{bearer("good"), "session_id: a", "request_id: a", "Remote-User: a"}, 204, "", "alice", ""},
	}

	f := start(t)
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			resp, body := f.sendRaw(t, get("/validate", tt.headers...))
			assert.Equal(t, tt.status, resp.StatusCode, "%q", body)
			if tt.reason != "" {
				assert.Contains(t, body, `"code":"`+tt.reason+`"`)
			}

			h := resp.Header
			assert.Equal(t, tt.reason, h.Get("X-Keyraft-Reason"))
			for _, name := range []string{
				"X-Keyraft-Subject", "X-Keyraft-Client", "X-Keyraft-Scope", "X-Keyraft-Issuer", "X-Keyraft-Principal", "X-Keyraft-Actors",
			} {
				assert.Len(t, h.Values(name), 1, name)
			}
			assert.Equal(t, tt.subject, h.Get("X-Keyraft-Subject"))

			challenge := h.Get("WWW-Authenticate")
			assert.Equal(t, challenge == "", tt.status == 204, "%q", challenge)
			assert.Contains(t, challenge, tt.auth)
			if tt.reason == "no_token" && strings.Contains(challenge, "error") {
				t.Errorf("challenge %q names an error though no token came (RFC 6750 §3.1)", challenge)
			}

			assert.Equal(t, "no-store", h.Get("Cache-Control"))
			assert.Empty(t, h.Get("X"))
		})
	}
}

// TestRequestReachesGatewayUndecoded checks that the request reaches the gateway as sent, without decoding.
func TestRequestReachesGatewayUndecoded(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.sendRaw(t, get("/validate", "Authorization: dpop  good", "DPoP: proof", "X-Keyraft-Api: orders",
		"X-Forwarded-Method: PUT", "X-Forwarded-Uri: /a/..%2fb?x=1#y"))
	want := core.Request{Scheme: "dpop", Token: "good", API: "orders", Method: "PUT", URL: "/a/..%2fb?x=1#y", DPoP: "proof"}
	f.mu.Lock()
	defer f.mu.Unlock()
	require.Len(t, f.requests, 1, "%+v", want)
	assert.Equal(t, fmt.Sprint(want), fmt.Sprint(f.requests[0]))
}

func TestOnlyARequestWithAPathGetsAnAnswerThatAProxyAccepts(t *testing.T) {
	t.Parallel()
	f := start(t)
	resp, _ := f.sendRaw(t, get("http://gateway.example/livez"))
	assert.Equal(t, 400, resp.StatusCode)
	resp, _ = f.sendRaw(t, get("/validate", "Authorization: Bearer good", "X-Forwarded-Uri: "))
	assert.Equal(t, 401, resp.StatusCode)
}

// TestMethodAndOverrideAreBothValidated checks that both the request method and an override header's method are validated,
// because some frameworks honor the override.
func TestMethodAndOverrideAreBothValidated(t *testing.T) {
	t.Parallel()
	f := start(t)
	for header, status := range map[string]int{
		"X-HTTP-Method-Override: DELETE": 204, "x-http-method: DELETE": 204, "X-Method-Override: DELETE": 204, "X_HTTP_Method_Override: DELETE": 401,
		"X-HTTP-Method-Override: DELETE\r\nX-Method-Override: GET": 401,
		"X-Forwarded-Uri: /a?%5Fmethod%=DELETE":                    204,
		"X-Forwarded-Uri: /a?b=1&_method=DELETE":                   204,
		"X-Forwarded-Uri: /a?-_method=DELETE":                      204,
		"X_Original_Method: DELETE":                                401,
		"X-Forwarded-Uri: /a?_method=DELETE&_method=GET":           401,
	} {
		resp, _ := f.sendRaw(t, get("/validate", "Authorization: Bearer good", "X-Forwarded-Method: POST", header))
		assert.Equal(t, status, resp.StatusCode, "%q", header)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range f.requests {
		assert.Equal(t, "POST", r.Method, "asked %+v", r)
		assert.Equal(t, "DELETE", r.MethodOverride, "asked %+v", r)
	}
}

// TestEveryMethodIsAnsweredAlike checks that the method does not matter: nginx and Traefik send GET, and
// Envoy sends the original method. The request body is ignored.
func TestEveryMethodIsAnsweredAlike(t *testing.T) {
	t.Parallel()
	f := start(t)
	for _, method := range []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "PROPFIND"} {
		for _, tt := range []struct {
			token, reason string
			status        int
		}{{"good", "", 204}, {"bad", "revoked", 401}, {"scope", "insufficient_scope", 403}} {
			raw := method + " /validate HTTP/1.1\r\nHost: gw\r\nAuthorization: Bearer " + tt.token + "\r\n"
			if method != "GET" && method != "HEAD" {
				raw += "Content-Type: application/x-www-form-urlencoded\r\nContent-Length: 17\r\n\r\naccess_token=good"
			} else {
				raw += "\r\n"
			}
			resp, body := f.sendRaw(t, raw)
			subject := resp.Header.Get("X-Keyraft-Subject")
			assert.Equal(t, tt.status, resp.StatusCode, "%s with %s: %q %v", method, tt.token, body, resp.Header)
			assert.Equal(t, tt.status == 204 || method == "HEAD", body == "", "%s with %s", method, tt.token)
			assert.Equal(t, tt.reason, resp.Header.Get("X-Keyraft-Reason"), "%s with %s", method, tt.token)
			assert.Equal(t, tt.status == 204, subject == "alice", "%s with %s: %d", method, tt.token, tt.status)
			if (resp.Header.Get("WWW-Authenticate") == "") != (tt.status == 204) {
				t.Errorf("%s with %s: challenge %q", method, tt.token, resp.Header.Get("WWW-Authenticate"))
			}
		}
	}
}

// TestUnrecordedGatewayRefusesRequests uses a real gateway. It checks the response and the status before the cluster has recorded it.
func TestUnrecordedGatewayRefusesRequests(t *testing.T) {
	t.Parallel()
	g, err := core.New(core.Config{
		Nodes:      []string{"http://127.0.0.1:1"},
		Credential: func(context.Context) (string, error) { return "x", nil },
		FailMode:   core.FailOpen,
	})
	require.NoError(t, err)
	f := startWith(t, &testServer{}, g.Validate, g.Status)
	resp, _ := f.sendRaw(t, get("/validate", "Authorization: Bearer x", "X-Keyraft-Api: nowhere"))
	assert.Equal(t, 503, resp.StatusCode, "%v", resp.Header)
	assert.Equal(t, "not_synced", resp.Header.Get("X-Keyraft-Reason"))
	assert.Contains(t, resp.Header.Get("WWW-Authenticate"), "not_synced")
	_, body := f.sendRaw(t, get("/status"))
	var st map[string]any
	require.NoError(t, json.Unmarshal([]byte(body), &st))
	for _, member := range []string{"head", "head_age_ms", "nodes", "epoch", "state", "fail_mode"} {
		_, there := st[member]
		assert.True(t, there, "status lacks %s: %s", member, body)
	}
	assert.Equal(t, -1.0, st["head_age_ms"], "status %s", body)
	assert.Equal(t, "checked", st["bound_tokens"])
}

func TestHealthAndMetricsFollowGatewayStatus(t *testing.T) {
	t.Parallel()
	f := start(t)
	set := func(change func(*core.Status)) {
		f.mu.Lock()
		defer f.mu.Unlock()
		change(&f.status)
	}
	expect := func(raw string, status int, holds string) {
		t.Helper()
		resp, body := f.sendRaw(t, raw)
		assert.Equal(t, status, resp.StatusCode, "%.40q", raw)
		assert.Contains(t, body, holds, "%.40q", raw)
	}

	expect(get("/livez"), 200, "ok")
	expect(get("/readyz"), 200, "ready")

	set(func(s *core.Status) { s.State, s.Refusing, s.HeadAgeMS = core.StaleNow, true, 60000 })
	expect(get("/readyz"), 503, "60000 ms")
	set(func(s *core.Status) { s.Refusing = false }) // failing open
	expect(get("/readyz"), 200, "ready")
	set(func(s *core.Status) { s.State = core.Starting })
	expect(get("/readyz"), 503, "no contact")

	expect(get("/metrics"), 200, "keyraft_gateway_head 77\n")
	expect(get("/metrics"), 200, `keyraft_gateway_refused_total{reason="revoked"} 3`)
	set(func(s *core.Status) {
		s.MaxStalenessMS = 30000
		s.Nodes = []core.NodeStatus{{URL: "a"}, {URL: "b", Failures: 3}, {URL: "c", Failures: 1}}
	})
	expect(get("/metrics"), 200, "keyraft_gateway_max_staleness_seconds 30\n")
	expect(get("/metrics"), 200, "keyraft_gateway_nodes 3\n")
	expect(get("/metrics"), 200, "keyraft_gateway_nodes_failing 2\n")
	expect(get("/metrics"), 200, "further_series 1\n")

	expect(get("/nowhere"), 404, "/validate")
	expect(get("/%76alidate", "Authorization: Bearer good"), 404, "")
	expect(get("/x/../validate", "Authorization: Bearer good"), 404, "")
	expect("POST /status HTTP/1.1\r\nHost: gw\r\nContent-Length: 0\r\n\r\n", 405, "")
	expect("POST /livez HTTP/1.1\r\nHost: gw\r\nContent-Length: 0\r\n\r\n", 405, "")
	expect("GET /validate HTTP/1.1\r\nHost: gw\r\nno colon\r\n\r\n", 401, "")
	expect(get("/validate", "X-Long: "+strings.Repeat("a", 64<<10)), 401, "")

	_, body := f.sendRaw(t, get("/status"))
	var st core.Status
	err := json.Unmarshal([]byte(body), &st)
	require.NoError(t, err, body)
	assert.EqualValues(t, 77, st.Head)
	assert.Equal(t, "c1", st.Cluster)
	assert.Equal(t, 5, st.Counts.Revocations)
}

func TestNewNeedsAGateway(t *testing.T) {
	t.Parallel()
	_, err := gatewayserver.New(gatewayserver.Config{})
	assert.Error(t, err, "made without one")
}

// TestShutdownBeforeServe checks that a listener that starts after Shutdown does not keep the gateway running.
func TestShutdownBeforeServe(t *testing.T) {
	t.Parallel()
	s, err := gatewayserver.New(gatewayserver.Config{
		Check: checkWith((&testServer{}).validate), Status: func() core.Status { return core.Status{} },
	})
	require.NoError(t, err)
	require.NoError(t, s.Shutdown(t.Context()))
	err = errors.Join(s.Serve(fasthttputil.NewInmemoryListener()), s.ServeExtAuthz(fasthttputil.NewInmemoryListener()))
	require.NoError(t, err)
}

// checkWith returns a Config.Check that decides like validate, and counts nothing.
func checkWith(
	validate func(context.Context, core.Request) (*core.Identity, error),
) func(context.Context, core.Request) (core.Call, error) {
	return func(ctx context.Context, r core.Request) (core.Call, error) {
		who, err := validate(ctx, r)
		return core.Call{Identity: who}, err
	}
}
