package gatewayserver_test

import (
	"context"
	"net"
	"strings"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp/fasthttputil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/keyraft/keyraft/gatewayserver"
	"github.com/keyraft/keyraft/internal/gateway/core"
)

// startListener starts one of the server's three listeners.
func startListener(t *testing.T, cfg gatewayserver.Config, serve func(*gatewayserver.Server, net.Listener) error) *testServer {
	t.Helper()
	f := &testServer{ln: fasthttputil.NewInmemoryListener()}
	cfg.Check = checkWith(f.validate)
	cfg.Status = func() core.Status { return core.Status{} }
	s, err := gatewayserver.New(cfg)
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() { done <- serve(s, f.ln) }()
	t.Cleanup(func() {
		require.NoError(t, s.Shutdown(context.Background()))
		require.NoError(t, <-done)
	})
	return f
}

// lastRequest returns the last request that reached the validation, and forgets all requests.
func (f *testServer) lastRequest() (r core.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.requests) > 0 {
		r = f.requests[len(f.requests)-1]
	}
	f.requests = nil
	return r
}

// TestTheAddressNamesTheAPI checks that a client can neither remove nor replace the API in the address.
func TestTheAddressNamesTheAPI(t *testing.T) {
	t.Parallel()
	f := start(t)
	for _, tt := range []struct {
		name, target, header string
		status               int
		api                  string
	}{
		{"the address", "/validate?api=orders", "X-Forwarded-Uri: /orders/5?api=open", 204, "orders"},
		{"an encoded name", "/validate?api=my%20orders", "X-Other: 1", 204, "my orders"},
		{"the same name in both places", "/validate?api=orders", "X-Keyraft-Api: orders", 204, "orders"},
		{"an empty header", "/validate?api=orders", "X-Keyraft-Api: ", 204, "orders"},
		{"other parameters", "/validate?page=2", "X-Keyraft-Api: orders", 204, "orders"},
		{"another name in the header", "/validate?api=orders", "X-Keyraft-Api: open", 401, ""},
		{"the client's own query", "/validate?api=open", "X-Forwarded-Uri: /orders/5?api=open", 401, ""},
		{"the client's own query before a #", "/validate?api=open#x", "X-Forwarded-Uri: /orders/5?api=open#x", 401, ""},
		{"two names", "/validate?api=orders&api=open", "X-Other: 1", 401, ""},
		{"an empty name", "/validate?api=", "X-Other: 1", 401, ""},
	} {
		resp, _ := f.sendRaw(t, get(tt.target, "Authorization: Bearer good", tt.header))
		got := f.lastRequest().API
		assert.Equal(t, tt.status, resp.StatusCode, tt.name)
		assert.Equal(t, tt.api, got, tt.name)
	}
}

// TestAHostCannotHideThePath checks that a client's Host header cannot change the path that is checked.
func TestAHostCannotHideThePath(t *testing.T) {
	t.Parallel()
	f := start(t)
	for _, host := range []string{"a/health?", "a?", "a#", `a\`} {
		resp, _ := f.sendRaw(t, get("/validate", "Authorization: Bearer good",
			"X-Forwarded-Proto: https", "X-Forwarded-Host: "+host, "X-Forwarded-Uri: /admin"))
		assert.Equal(t, "bad_request", resp.Header.Get("X-Keyraft-Reason"), "%q: %d", host, resp.StatusCode)
	}
}

// TestAnOutageIs503 checks that a client is told to try again if the gateway cannot decide.
func TestAnOutageIs503(t *testing.T) {
	t.Parallel()
	g, err := core.New(core.Config{
		Nodes: []string{"http://127.0.0.1:1"}, Credential: func(context.Context) (string, error) { return "x", nil },
	})
	require.NoError(t, err)
	f := startWith(t, &testServer{}, g.Validate, g.Status)
	for _, raw := range []string{get("/validate", "Authorization: Bearer x"), get("/validate?api=orders")} {
		resp, _ := f.sendRaw(t, raw)
		h := resp.Header
		assert.Equal(t, 503, resp.StatusCode, "%v", h)
		assert.Equal(t, "1", h.Get("Retry-After"))
		assert.Equal(t, "not_synced", h.Get("X-Keyraft-Reason"))
	}
}

// TestCORSPreflightsAreRecognized checks which requests count as CORS preflights, and that a page can read a refusal.
func TestCORSPreflightsAreRecognized(t *testing.T) {
	t.Parallel()
	const origin, asks = "Origin: https://app.example", "Access-Control-Request-Method: DELETE"
	for _, check := range []bool{false, true} {
		f := startListener(t, gatewayserver.Config{CheckPreflights: check}, (*gatewayserver.Server).Serve)
		for raw, want := range map[string]bool{
			get("/validate", "X-Forwarded-Method: OPTIONS", origin, asks):                         true,
			strings.Replace(get("/validate", origin, asks), "GET", "OPTIONS", 1):                  true,
			get("/validate", "X-Forwarded-Method: OPTIONS", origin):                               false,
			get("/validate", "X-Forwarded-Method: OPTIONS", asks):                                 false,
			get("/validate", "X-Forwarded-Method: GET", origin, asks):                             false,
			get("/validate", "X-Forwarded-Method: OPTIONS", origin, asks, "Upgrade: websocket"):   false,
			get("/validate", "X-Forwarded-Method: OPTIONS", origin, asks, "Sec-WebSocket-Key: a"): false,
			get("/validate", origin, asks):                                                        false,
		} {
			f.sendRaw(t, raw)
			assert.Equal(t, want && !check, f.lastRequest().Preflight, "with CheckPreflights %v, %q is a preflight", check, raw)
		}
		resp, _ := f.sendRaw(t, get("/validate", "Authorization: Bearer bad", origin))
		readable := resp.Header.Get("Access-Control-Allow-Origin") == "*" &&
			strings.Contains(resp.Header.Get("Access-Control-Expose-Headers"), "WWW-Authenticate")
		if readable == check {
			t.Errorf("with CheckPreflights %v the refusal has %v", check, resp.Header)
		}
	}
}

// TestExtAuthzByHTTP checks the listener for Envoy's HTTP ext_authz filter.
func TestExtAuthzByHTTP(t *testing.T) {
	t.Parallel()
	f := startListener(t, gatewayserver.Config{ExtAuthzPrefix: "/validate"}, (*gatewayserver.Server).ServeExtAuthz)
	send := func(line, token string, headers ...string) (int, string) {
		headers = append(headers, "Host: api.example:8443", "Authorization: Bearer "+token, "Content-Length: 0")
		resp, _ := f.sendRaw(t, line+" HTTP/1.1\r\n"+strings.Join(headers, "\r\n")+"\r\n\r\n")
		return resp.StatusCode, resp.Header.Get("X-Keyraft-Subject")
	}

	for line, want := range map[string]string{
		"DELETE /validate/orders/5":       "/orders/5",
		"POST /validate/orders?api=open":  "/orders?api=open",
		"GET /validate/validate/a":        "/validate/a",
		"GET /validate//a/..%2Fb":         "//a/..%2Fb",
		"GET /validate/":                  "/",
		"PATCH /orders/5":                 "/orders/5",
		"GET /validated/a":                "/validated/a",
		"GET /livez":                      "/livez",
		"GET /metrics":                    "/metrics",
		"GET /validate":                   "/validate",
		"HEAD /validate/readyz?verbose=1": "/readyz?verbose=1",
	} {
		method, _, _ := strings.Cut(line, " ")
		status, subject := send(line, "good", "X-Keyraft-Api: orders", "X-Forwarded-Proto: http",
			"X-Forwarded-Method: OPTIONS", "X-Forwarded-Uri: /open", "X-Forwarded-Host: other")
		asked := core.Request{Scheme: "Bearer", Token: "good", API: "orders", Method: method, URL: "http://api.example:8443" + want}
		got := f.lastRequest()
		assert.Equal(t, 200, status, line)
		assert.Equal(t, "alice", subject, line)
		assert.Equal(t, asked, got, line)

		status, subject = send(line, "bad")
		assert.Equal(t, 401, status, "%s with a revoked token", line)
		assert.Empty(t, subject, "%s with a revoked token", line)
	}

	status, _ := send("POST /validate/files", "good", "Content-Type: multipart/form-data; boundary=x")
	assert.Equal(t, 200, status, "an upload without its body")
}

// TestExtAuthzByGRPC checks the service for Envoy's gRPC ext_authz filter.
func TestExtAuthzByGRPC(t *testing.T) {
	t.Parallel()
	f := startListener(t, gatewayserver.Config{ErrorProfile: gatewayserver.ProfileWSO2}, (*gatewayserver.Server).ServeGRPC)
	conn, err := grpc.NewClient("passthrough:///gateway", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return f.ln.Dial() }))
	require.NoError(t, err)
	defer conn.Close()
	check := func(request *authv3.AttributeContext_HttpRequest, extensions map[string]string) *authv3.CheckResponse {
		t.Helper()
		request.Method = "DELETE"
		request.Scheme = "https"
		request.Host = "api.example"
		request.Path = "/orders/5?x=1"
		resp, err := authv3.NewAuthorizationClient(conn).Check(t.Context(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
			Request: &authv3.AttributeContext_Request{Http: request}, ContextExtensions: extensions,
		}})
		require.NoError(t, err)
		return resp
	}
	withToken := func(token string) *authv3.AttributeContext_HttpRequest {
		return &authv3.AttributeContext_HttpRequest{Headers: map[string]string{
			"authorization": "Bearer " + token, "x-keyraft-api": "open", "x-forwarded-uri": "/open", "x-forwarded-method": "GET",
		}}
	}
	toMap := func(options []*corev3.HeaderValueOption) map[string]string {
		out := map[string]string{}
		for _, o := range options {
			out[o.GetHeader().GetKey()] = o.GetHeader().GetValue()
		}
		return out
	}

	resp := check(withToken("good"), map[string]string{"api": "orders", "tenant": "acme"})
	want := core.Request{
		Scheme: "Bearer", Token: "good", API: "orders", Tenant: "acme", Method: "DELETE", URL: "https://api.example/orders/5?x=1",
	}
	got := f.lastRequest()
	assert.Equal(t, want, got)
	ok := resp.GetOkResponse()
	assert.Zero(t, resp.GetStatus().GetCode(), "a good token")
	assert.Equal(t, "alice", toMap(ok.GetHeaders())["X-Keyraft-Subject"], "a good token")
	assert.Equal(t, []string{"x-keyraft-issuer", "x-keyraft-principal", "x-keyraft-actors", "x-keyraft-application", "x-keyraft-key-type"},
		ok.GetHeadersToRemove(), "a good token")
	check(withToken("good"), nil)
	api := f.lastRequest().API
	assert.Empty(t, api, "the client has named the API %q", api)
	raw := &authv3.AttributeContext_HttpRequest{
		HeaderMap: &corev3.HeaderMap{Headers: []*corev3.HeaderValue{{Key: "authorization", RawValue: []byte("Bearer good")}}},
	}
	resp = check(raw, nil)
	assert.NotNil(t, resp.GetOkResponse(), "raw headers")
	for _, tt := range []struct {
		token, reason string
		extensions    map[string]string
		code          codes.Code
		status        int
	}{
		{"bad", "revoked", nil, codes.Unauthenticated, 401},
		{"scope", "insufficient_scope", nil, codes.PermissionDenied, 403},
		{"panic", "internal", nil, codes.Unavailable, 503},
		{"good,Bearer bad", "bad_request", nil, codes.Unauthenticated, 401},
		{"good", "bad_request", map[string]string{"api": ""}, codes.Unauthenticated, 401},
	} {
		resp := check(withToken(tt.token), tt.extensions)
		denied := resp.GetDeniedResponse()
		h := toMap(denied.GetHeaders())
		assert.Equal(t, tt.code, codes.Code(resp.GetStatus().GetCode()), "%s: %v", tt.token, resp)
		assert.Equal(t, tt.status, int(denied.GetStatus().GetCode()), "%s: %v", tt.token, resp)
		assert.Equal(t, tt.reason, h["X-Keyraft-Reason"], tt.token)
		assert.NotEmpty(t, h["WWW-Authenticate"], tt.token)
		assert.Equal(t, tt.status == 503, h["Retry-After"] != "", tt.token)
		assert.Contains(t, denied.GetBody(), h["X-Keyraft-Code"]+`"`, tt.token)
	}
}
