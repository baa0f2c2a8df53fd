package api

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/keyraft/keyraft/gatewayserver"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/server/process"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const (
	mcpHost      = "mcp.example.com"
	shopMetadata = `resource_metadata="https://mcp.example.com/.well-known/oauth-protected-resource/mcp"`
	deleteOrder  = `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"delete_order"}}`
	listTools    = `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`
)

// mcpFixture is the tenant acme with MCP servers, a whole "keyraft gateway", and a backend that reports what it gets.
type mcpFixture struct {
	flags         map[string]string // of the gateway
	acme, machine *Client
	addr          map[string]string // the gateway's ready line
	backend       string
	node          string      // URL
	credential    string      // file of the gateway
	events        chan string // what the backend sends on an event stream
	stop          func()
	hurry         func()       // ends shutdown_delay
	logFile       string       // of the gateway
	overTLS       *http.Client // nil unless the gateway has a certificate

	handler atomic.Pointer[http.HandlerFunc] // replaces the backend
}

// newMCPFixture takes further flags of the gateway as names and values. BACKEND stands for the backend's URL.
func newMCPFixture(t *testing.T, more ...string) *mcpFixture {
	s := newFixture(t)
	s.create("tenants", map[string]any{"id": "acme"})
	f := &mcpFixture{acme: s.forTenant("acme"), events: make(chan string)}

	f.acme.register("scopes", "orders:read", "orders:write", "orders:admin", "other:use", "staff", "teams")
	for _, api := range []string{
		shopAPI, otherAPI, `{"name":"second","subscription":"open","kind":"mcp","audience":"https://other.example.com/second/"}`,
		`{"name":"plain","subscription":"open","context":"/plain","api_key_header":"X-Plain-Key","audience":"` + mcp + `/plain"}`,
		`{"name":"inner","subscription":"open","context":"/plain/inner"}`,
	} {
		f.acme.Await(201, "POST", "/admin/v1/apis", api)
	}
	secret := f.acme.Await(201, "POST", "/admin/v1/clients", `{"client_id":"machine","scope":"orders:read orders:write orders:admin other:use"}`).Field("client_secret")
	f.machine = f.acme.AsClient("machine", secret)

	backend := httptest.NewServer(http.HandlerFunc(f.serveBackend))
	t.Cleanup(backend.Close)
	f.backend = backend.URL

	file := filepath.Join(t.TempDir(), "credential")
	require.NoError(t, os.WriteFile(file, []byte(text(s.create("gateways", map[string]any{"name": "edge"}), "credential")), 0o600))
	f.node = s.node.URL
	f.credential = file

	const free = "127.0.0.1:0"
	flags := map[string]string{
		"nodes": s.node.URL, "credential-file": file, "tenant": "acme", "log-level": "error", "audience": "*",
		"tenant-header": "X-Tenant", "shutdown-delay": "0s", "shutdown-timeout": "1m",
		"listen": free, "ext-authz-listen": free, "ext-authz-grpc-listen": free, "proxy-listen": free,
		"proxy-max-body": "128KiB", "api-key-header": "ApiKey,X-Flag-Key",
		"backend": fmt.Sprintf("shop=%s/shop,other=%[1]s/other,plain=%[1]s,inner=%[1]s", backend.URL),
	}
	for i := 0; i < len(more); i += 2 {
		flags[more[i]] = strings.ReplaceAll(more[i+1], "BACKEND", backend.URL)
	}
	if flags["tls-cert-file"] != "" {
		f.overTLS = newHTTP2Client(t)
	}

	f.flags = flags
	f.runGateway(t)
	return f
}

// addGateway starts a further gateway like the fixture's own, before the same backend.
func (f *mcpFixture) addGateway(t *testing.T) *mcpFixture {
	other := &mcpFixture{acme: f.acme, machine: f.machine, flags: f.flags, overTLS: f.overTLS}
	other.runGateway(t)
	return other
}

func (f *mcpFixture) runGateway(t *testing.T) {
	cfg, _, err := config.LoadGateway(config.Sources{Flags: f.flags})
	require.NoError(t, err)

	ctx, cancel := context.WithCancel(context.Background())
	f.logFile = filepath.Join(t.TempDir(), "log")
	log, err := os.Create(f.logFile)
	require.NoError(t, err)
	t.Cleanup(func() { _ = log.Close() })

	out, in := io.Pipe()
	done := make(chan error, 1)
	hurried, hurry := context.WithCancel(context.Background())
	f.hurry = hurry
	go func() {
		done <- gatewayserver.Run(ctx, cfg, process.Process{Stdout: in, Stderr: log, Hurry: hurried.Done()})
		_ = in.Close()
	}()
	f.stop = cancel
	t.Cleanup(func() {
		cancel()
		hurry()
		require.NoError(t, <-done)
	})

	require.NoError(t, json.NewDecoder(out).Decode(&f.addr))
	token := f.issue("orders:read", mcp)
	testwait.Until(t, "the gateway's first sync", func() bool {
		return f.at(t, "proxy_listen").As("Bearer "+token).Send("POST", "/mcp", listTools, "Host", mcpHost).Status == 200
	})
}

func (f *mcpFixture) serveBackend(w http.ResponseWriter, r *http.Request) {
	if handler := f.handler.Load(); handler != nil {
		(*handler)(w, r)
		return
	}
	if r.Header.Get("Accept") != "text/event-stream" {
		body, _ := io.ReadAll(r.Body)
		echo := object{"path": r.URL.Path, "query": r.URL.RawQuery, "body": string(body), "header": apitest.ToJSON(r.Header)}
		_ = json.NewEncoder(w).Encode(echo)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	for event := "first"; ; {
		_, _ = fmt.Fprintf(w, "data: %s\n\n", event)
		_ = http.NewResponseController(w).Flush()
		select {
		case event = <-f.events:
		case <-r.Context().Done():
			return
		}
	}
}

func (f *mcpFixture) at(t *testing.T, listener string) *Client {
	if f.overTLS != nil {
		return NewClient(t, "https://"+f.addr[listener], "").Via(f.overTLS)
	}
	return NewClient(t, "http://"+f.addr[listener], "")
}

func (f *mcpFixture) issue(scope, resource string, header ...string) string {
	return f.machine.Await(200, "POST", "/oauth2/token",
		newForm("grant_type", "client_credentials", "scope", scope, "resource", resource), header...).Field("access_token")
}

// openStream opens an event stream through the proxy, and reads the first event.
func (f *mcpFixture) openStream(t *testing.T, path string, header ...string) *bufio.Reader {
	t.Helper()
	client := http.Client{Timeout: testwait.Patience, Transport: http.DefaultClient.Transport}
	req := f.at(t, "proxy_listen").NewRequest("GET", path, nil, append(header, "Host", mcpHost, "Accept", "text/event-stream")...)
	response, err := client.Do(req)
	require.NoError(t, err)
	t.Cleanup(func() { _ = response.Body.Close() })
	stream := bufio.NewReader(response.Body)
	first := make([]byte, len("data: first\n\n"))
	_, err = io.ReadFull(stream, first)
	require.NoError(t, err, "status %d", response.StatusCode)
	require.Equal(t, "data: first\n\n", string(first))
	return stream
}

func expectStreamEnd(t *testing.T, stream io.Reader) {
	t.Helper()
	rest, err := io.ReadAll(stream)
	require.NoError(t, err)
	assert.Empty(t, rest)
}

// expectChallenge checks the status of a response, and that its WWW-Authenticate has all the parts.
func expectChallenge(t *testing.T, name string, r Response, status int, parts ...string) {
	t.Helper()
	challenge := strings.Join(r.Header.Values("WWW-Authenticate"), " ")
	ok := r.Status == status && len(r.Header.Values("WWW-Authenticate")) <= 1
	for _, part := range parts {
		ok = ok && strings.Contains(challenge, part)
	}
	assert.True(t, ok, "%s: %d %s %.200s, want %d %v", name, r.Status, challenge, r.Body, status, parts)
}

// checkByGRPC asks the gRPC listener, and returns what Envoy would answer. 204 stands for a request that passes.
func checkByGRPC(t *testing.T, conn *grpc.ClientConn, method, path string, header ...string) Response {
	request := &authv3.AttributeContext_HttpRequest{Method: method, Host: mcpHost, Path: path, Headers: map[string]string{}}
	for i := 0; i < len(header); i += 2 {
		request.Headers[strings.ToLower(header[i])] = header[i+1]
	}
	answer, err := authv3.NewAuthorizationClient(conn).Check(t.Context(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
		Request: &authv3.AttributeContext_Request{Http: request}, ContextExtensions: map[string]string{"api": "shop"},
	}})
	require.NoError(t, err)
	denied := answer.GetDeniedResponse()
	if denied == nil {
		return Response{Status: 204}
	}
	r := Response{Status: int(denied.GetStatus().GetCode()), Body: denied.GetBody(), Header: http.Header{}}
	for _, h := range denied.GetHeaders() {
		r.Header.Add(h.GetHeader().GetKey(), h.GetHeader().GetValue())
	}
	return r
}

// startNginx runs nginx with the configuration of docs/guides/apis/mcp.md.
func (f *mcpFixture) startNginx(t *testing.T) *Client {
	program := testsuite.Program(t, "nginx", "nginx-light")
	page, err := os.ReadFile("../../docs/guides/apis/mcp.md")
	require.NoError(t, err)
	_, conf, _ := strings.Cut(string(page), "```nginx\n")
	conf, _, _ = strings.Cut(conf, "```")
	dir, err := os.MkdirTemp("", "nginx") // the path of a socket must be short
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	socket := filepath.Join(dir, "socket")
	conf = strings.NewReplacer("127.0.0.1:8080", "unix:"+socket, "127.0.0.1:9768", f.addr["listen"],
		"http://127.0.0.1:3000", f.backend, "Api      orders", "Api shop").Replace(conf)
	conf = "daemon off; master_process off; pid nginx.pid; error_log stderr; events {} http { access_log off; client_body_temp_path a; proxy_temp_path b;" +
		" fastcgi_temp_path c; uwsgi_temp_path d; scgi_temp_path e;\n" + conf + "}"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(conf), 0o600))
	cmd := exec.CommandContext(t.Context(), program, "-p", dir, "-c", "nginx.conf")
	cmd.Stderr = t.Output()
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) }
	testwait.Until(t, "nginx", func() bool {
		conn, err := dial(t.Context(), "", "")
		return err == nil && conn.Close() == nil
	})
	return NewClient(t, "http://"+mcpHost, "").Via(&http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}})
}

// askFunc sends a request for the MCP server "shop" in the way of one kind of proxy.
type askFunc func(method, path string, header ...string) Response

// checkMode runs the requests that every mode must decide alike. passes is the status of an accepted request.
func (f *mcpFixture) checkMode(t *testing.T, passes int, seesBody bool, ask askFunc) {
	reader, admin := "Bearer "+f.issue("orders:read orders:write", mcp+"/"), "Bearer "+f.issue("orders:read orders:admin", mcp)
	call := func(auth, name string) Response {
		return ask("POST", "/mcp", "Authorization", auth, "MCP-Protocol-Version", "2026-07-28",
			"Mcp-Method", "tools/call", "Mcp-Name", name, "Origin", "https://app.example")
	}

	expectChallenge(t, "no token", ask("POST", "/mcp"), 401, shopMetadata, `scope="orders:read"`)
	expectChallenge(t, "a bad token", call("Bearer x", "delete_order"), 401, shopMetadata, `error="invalid_token"`,
		`scope="orders:read orders:admin"`)
	for _, audience := range []string{otherMCP, mcp + "/plain"} {
		expectChallenge(t, "a token for "+audience, call("Bearer "+f.issue("orders:read orders:admin", audience), "delete_order"),
			401, shopMetadata, "wrong_audience")
	}

	for _, name := range []string{"delete_order", "=?base64?ZGVsZXRlX29yZGVy?="} {
		r := call(reader, name)
		expectChallenge(t, name, r, 403, shopMetadata, `error="insufficient_scope"`, `scope="orders:read orders:admin orders:write"`)
		assert.Equal(t, "*", r.Header.Get("Access-Control-Allow-Origin"), "a page cannot read the challenge")
		assert.Contains(t, r.Header.Get("Access-Control-Expose-Headers"), "WWW-Authenticate", "a page cannot read the challenge")
		expectChallenge(t, name+" with the scope", call(admin, name), passes)
	}

	for _, header := range [][]string{nil, {"MCP-Protocol-Version", "2025-11-25"}, {"Mcp-Method", "tools/list"}} {
		r := ask("POST", "/mcp", append(header, "Authorization", reader)...)
		if seesBody {
			expectChallenge(t, fmt.Sprint("an older client with ", header), r, passes)
		} else {
			expectChallenge(t, fmt.Sprint("an unseen body with ", header), r, 403, `scope="orders:read orders:admin orders:write staff teams"`)
		}
	}

	expectChallenge(t, "a public path", ask("GET", "/mcp/health"), passes)
	expectChallenge(t, "a preflight", ask("OPTIONS", "/mcp", "Origin", "https://app.example", "Access-Control-Request-Method", "POST"), passes)

	for _, r := range []Response{
		call(reader, "list,delete_order"), ask("POST", "/mcp", "Authorization", reader, "MCP-Protocol-Version", "2026-07-28"),
	} {
		assert.Contains(t, []int{400, 403}, r.Status, "ambiguous headers")
		assert.Contains(t, r.Header.Get("WWW-Authenticate"), "bad_mcp_request")
	}

	for _, path := range []string{core.MetadataPath, core.MetadataPath + "/mcp"} {
		resp := ask("GET", path)
		assert.Equal(t, "*", resp.Header.Get("Access-Control-Allow-Origin"), path)
		if resp.Status != 204 {
			assert.Equal(t, 200, resp.Status, path)
			assert.Contains(t, resp.Body, `"resource":"`+mcp+`"`, path)
		}
	}
}

func TestMCPServerBehindTheGateway(t *testing.T) {
	testsuite.JoinInPart(t, "nginx")
	t.Parallel()

	f := newMCPFixture(t)
	t.Run("forward auth", func(t *testing.T) {
		ask := func(method, path string, header ...string) Response {
			header = append(header, "X-Forwarded-Method", method, "X-Forwarded-Uri", path, "X-Forwarded-Proto",
				"http", "X-Forwarded-Host", "evil.example")
			return f.at(t, "listen").Send("GET", "/validate?api=shop", nil, header...)
		}
		f.checkMode(t, 204, false, ask)
		expectChallenge(t, "a POST to the metadata", ask("POST", core.MetadataPath), 401)
		expectChallenge(t, "the metadata's path with a session", ask("GET", core.MetadataPath, "Mcp-Session-Id", "1"), 401)
		expectChallenge(t, "the metadata's path as a WebSocket", ask("GET", core.MetadataPath, "Sec-WebSocket-Version", "13"), 401)
		expectChallenge(t, "a path behind the metadata", ask("GET", core.MetadataPath+"/../../mcp"), 401)
	})

	t.Run("ext_authz", func(t *testing.T) {
		f.checkMode(t, 200, false, func(method, path string, header ...string) Response {
			return f.at(t, "ext_authz_listen").Send(method, "/validate"+path, nil, append(header, "Host", mcpHost, "X-Keyraft-Api", "shop")...)
		})
	})

	t.Run("gRPC", func(t *testing.T) {
		conn, err := grpc.NewClient(f.addr["ext_authz_grpc_listen"], grpc.WithTransportCredentials(insecure.NewCredentials()))
		require.NoError(t, err)
		defer func() { _ = conn.Close() }()
		f.checkMode(t, 204, false, func(method, path string, header ...string) Response {
			return checkByGRPC(t, conn, method, path, header...)
		})
	})

	t.Run("nginx", func(t *testing.T) {
		nginx := f.startNginx(t)
		f.checkMode(t, 200, false, func(method, path string, header ...string) Response { return nginx.Send(method, path, nil, header...) })

		got := nginx.As("Bearer "+f.issue("orders:read", mcp)).Expect(200, "POST", "/mcp", listTools,
			"MCP-Protocol-Version", "2026-07-28", "Mcp-Method", "tools/list",
			"X-Keyraft-Subject", "forged", "X-Keyraft-Actors", "forged", "ApiKey", "forged", "X-API-Key", "forged").Field("header")
		assert.NotContains(t, got, "Bearer")
		assert.NotContains(t, got, "forged")
		assert.Contains(t, got, `"X-Keyraft-Subject":["machine"]`)

		far, _ := f.createKey("far", object{"apis": []string{"shop"}, "networks": []string{"192.0.2.0/24"}})
		expectChallenge(t, "a forged address",
			nginx.Send("POST", "/mcp", listTools, "ApiKey", far, "X-Forwarded-For", "192.0.2.7"), 403, "wrong_network")
	})

	t.Run("proxy", func(t *testing.T) {
		f.checkMode(t, 200, true, func(method, path string, header ...string) Response {
			return f.at(t, "proxy_listen").Send(method, path, nil, append(header, "Host", mcpHost)...)
		})
	})

	t.Run("metadata", f.checkMetadata)
	t.Run("bodies", f.checkBodies)
	t.Run("backends", f.checkBackends)
	t.Run("API keys", f.checkAPIKeys)
	t.Run("streams", f.checkStreams) // stops the gateway
	t.Run("expiry", f.checkExpiry)
}

func (f *mcpFixture) checkMetadata(t *testing.T) {
	for _, tt := range []struct{ host, path, want string }{
		{mcpHost, "/mcp", mcp}, {"MCP.example.com:443", "", mcp}, {mcpHost, "/mcp/", mcp + "/"}, {"other.example.com", "/mcp", otherMCP},
		{"other.example.com", "/second", "https://other.example.com/second"}, {"evil.example", "/second/", "https://other.example.com/second/"},
		{"other.example.com", "", ""}, {"evil.example", "/mcp", ""}, {mcpHost, "/second", ""}, {mcpHost, "/plain", ""},
	} {
		for _, header := range []string{"Host", "X-Forwarded-Host"} {
			r := f.at(t, "listen").Send("GET", core.MetadataPath+tt.path, nil, header, tt.host)
			assert.Equal(t, tt.want, r.Field("resource"), "%s %s in %s: %d %s", tt.host, tt.path, header, r.Status, r.Body)
			assert.Equal(t, tt.want == "", r.Status == 404, "%s %s in %s: %d", tt.host, tt.path, header, r.Status)
		}
	}
	got := f.at(t, "listen").Expect(200, "GET", core.MetadataPath+"?api=shop", nil).JSON
	assert.Equal(t, `[["`+f.acme.BaseURL+`"],["orders:read"],["header"]]`,
		apitest.ToJSON([]any{got["authorization_servers"], got["scopes_supported"], got["bearer_methods_supported"]}), "the document")
	f.at(t, "listen").Expect(204, "OPTIONS", core.MetadataPath, nil, "Host", mcpHost)
}

func (f *mcpFixture) checkBodies(t *testing.T) {
	stranger := f.at(t, "proxy_listen")
	reader := stranger.As("Bearer " + f.issue("orders:read", mcp))
	post := func(c *Client, body string, header ...string) Response {
		return c.Send("POST", "/mcp", body, append(header, "Host", mcpHost, "Content-Type", "application/json")...)
	}
	const both = `scope="orders:read orders:admin"`
	padding := strings.Repeat(" ", 100<<10)
	expectChallenge(t, "an older client", post(reader, deleteOrder), 403, both)
	expectChallenge(t, "an older client without a token", post(stranger, deleteOrder), 401, both)
	expectChallenge(t, "a batch", post(reader, "["+listTools+","+deleteOrder+"]"), 403, both)
	expectChallenge(t, "a large call", post(reader, padding+deleteOrder), 403, both)
	expectChallenge(t, "a large call without a token", post(stranger, padding+padding+deleteOrder), 401, shopMetadata)
	expectChallenge(t, "too large a call", post(reader, padding+padding+listTools), 413)
	expectChallenge(t, "a call at a public path", stranger.Send("GET", "/mcp/health", deleteOrder, "Host", mcpHost), 401)
	r := post(reader, deleteOrder, "Mcp-Method", "tools/call", "Mcp-Name", "list_orders")
	assert.Equal(t, 400, r.Status, "headers that lie: %s", r.Body)
	assert.Contains(t, r.Body, `"code":-32020`, "headers that lie")
	if r := post(reader, padding+listTools); r.Field("body") != padding+listTools {
		t.Errorf("a large body: %d, %d bytes", r.Status, len(r.Field("body")))
	}
}

func (f *mcpFixture) checkBackends(t *testing.T) {
	proxy := f.at(t, "proxy_listen")
	key := testproof.New(t)
	proof := func(url string, more map[string]any) string {
		return key.SignProof(t, testproof.WithChanges(testproof.NewClaims("POST", url, time.Now().Unix()), more))
	}
	tokenURL := f.acme.BaseURL + "/oauth2/token"
	nonce := f.machine.Send("POST", "/oauth2/token", "grant_type=client_credentials", "DPoP", proof(tokenURL, nil)).Header.Get("DPoP-Nonce")
	bound := f.issue("orders:read", mcp, "DPoP", proof(tokenURL, map[string]any{"nonce": nonce}))
	proxy.As("DPoP "+bound).Expect(401, "POST", "/mcp", listTools, "Host", mcpHost)
	proxy.As("DPoP "+bound).Expect(200, "POST", "/mcp/%7Ea", listTools,
		"Host", mcpHost, "DPoP", proof(mcp+"/%7Ea", map[string]any{"ath": testproof.Hash(bound)}))
	r := proxy.As("DPoP "+bound).Expect(200, "POST", "/mcp", listTools,
		"Host", mcpHost, "DPoP", proof(mcp, map[string]any{"ath": testproof.Hash(bound)}),
		"X-Keyraft-Subject", "forged", "X-Keyraft-Actors", "forged", "X-Keyraft-Other", "forged", "X-Keyraft-Api", "forged",
		"X-Tenant", "forged", "X-Forwarded-Host", "forged", "X_Forwarded_For", "forged",
		"Connection", "X-Keyraft-Subject, Upgrade", "Upgrade", "forged", "Mcp-Session-Id", "kept")
	got := r.Field("header")
	assert.Equal(t, "/shop", r.Field("path"), "the backend got %s", r.Body)
	assert.NotContains(t, got, "forged")
	assert.NotContains(t, got, "eyJ")
	assert.Contains(t, got, `"X-Keyraft-Subject":["machine"]`)
	assert.Contains(t, got, "kept")

	other := proxy.As("Bearer " + f.issue("other:use", otherMCP))
	r = other.Expect(200, "POST", "/mcp/a", deleteOrder, "Host", "other.example.com")
	assert.Equal(t, "/other/a", r.Field("path"), "the second server with the same path: %s", r.Body)
	other.Expect(401, "POST", "/mcp", deleteOrder, "Host", mcpHost)
	other.Expect(403, "POST", "/mcp/../mcp/../shop", deleteOrder, "Host", "other.example.com")
	other.Expect(404, "POST", "/mcp", deleteOrder, "Host", "evil.example")
	other.Expect(404, "POST", "/second", deleteOrder, "Host", "other.example.com")
	plain := proxy.As("Bearer " + f.issue("other:use", mcp+"/plain"))
	r = plain.Expect(200, "POST", "/plain/a", "a=b")
	assert.Equal(t, "/plain/a", r.Field("path"), "an API that is no MCP server: %s", r.Body)
	assert.Equal(t, "a=b", r.Field("body"), "an API that is no MCP server")
	for protocol, passes := range map[string]bool{"websocket": true, "h2c": false} {
		r = plain.Expect(200, "GET", "/plain/a", nil, "Connection", "Upgrade", "Upgrade", protocol)
		assert.Equal(t, passes, strings.Contains(r.Field("header"), protocol), "an upgrade to %s: %s", protocol, r.Body)
	}
	for _, path := range []string{"/plain/%69nner", "/plain/INNER/a", "/plain//inner", "/plain/./inner;a"} {
		expectChallenge(t, "another spelling of the inner API, "+path, plain.Send("GET", path, nil), 403, "ambiguous_path")
	}
}

func (f *mcpFixture) checkStreams(t *testing.T) {
	token := f.issue("orders:read", mcp)
	stream := f.openStream(t, "/mcp", "Authorization", "Bearer "+token)
	f.events <- "second"
	line, err := stream.ReadString('\n')
	assert.Equal(t, "data: second\n", line, "the second event: %v", err)
	_, err = stream.Discard(1)
	require.NoError(t, err)
	silent := f.openStream(t, "/mcp", "Authorization", "Bearer "+token)
	public := f.openStream(t, "/mcp/health", "Authorization", "Bearer "+token)
	f.machine.Await(200, "POST", "/oauth2/revoke", newForm("token", token))
	testwait.Until(t, "the revocation", func() bool {
		return f.at(t, "proxy_listen").As("Bearer "+token).Send("GET", "/mcp", nil, "Host", mcpHost).Status == 401
	})
	select {
	case f.events <- "after the revocation":
	default: // the gateway has already closed the streams
	}
	expectStreamEnd(t, stream)
	expectStreamEnd(t, silent)
	expectStreamEnd(t, public)
	f.at(t, "proxy_listen").As("Bearer "+token).Expect(200, "GET", "/mcp/health", nil, "Host", mcpHost)

	key, path := f.createKey("listener", object{"apis": []string{"shop"}})
	stream = f.openStream(t, "/mcp", "ApiKey", key)
	f.acme.expectJSON(200, "DELETE", path+"?wait=gateways&timeout=30", nil)
	expectStreamEnd(t, stream)

	stream = f.openStream(t, "/mcp", "Authorization", "Bearer "+f.issue("orders:read", mcp))
	f.stop()
	expectStreamEnd(t, stream)
}

func TestMistypedBackendIsLogged(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t, "log-level", "warn", "backend", "shop=BACKEND/shop,ohter=http://127.0.0.1:1/other")
	testwait.Until(t, "the warning", func() bool {
		log, err := os.ReadFile(f.logFile)
		return err == nil && strings.Contains(string(log), "ohter")
	})
}
