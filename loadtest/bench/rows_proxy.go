package main

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tools/proc"
)

// proxiedOrigin is the public address of the APIs behind the gateway's reverse proxy.
const proxiedOrigin = "https://api.example"

func (s *testbed) proxySetups() []rowSetup {
	return []rowSetup{
		{"proxy_small_answer", s.prepareProxied("/orders", nil)},
		{"proxy_cors_access_log", s.prepareCallFromPage},
		{"proxy_mcp_1kb", s.prepareProxied("/mcp", newToolCall(1000))},
		{"proxy_mcp_100kb", s.prepareProxied("/mcp", newToolCall(100_000))},
		{"proxy_new_token_backend_jwt", s.prepareBackendJWT},
	}
}

// newToolCall returns an MCP call of about size bytes, which passes a text to a tool.
func newToolCall(size int) []byte {
	const line = `The quick brown fox jumps over the lazy dog, and then it does so once more.\n`
	const call = `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"save","arguments":{"path":"notes.md","text":"%s"}}}`
	return fmt.Appendf(nil, call, strings.Repeat(line, (size-len(call))/len(line)))
}

// backendAnswer tells the caller who it is to the backend, and the checksum of the body that has arrived.
func backendAnswer(subject string, checksum uint32) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"result":{"subject":%q,"checksum":%d}}`, subject, checksum)
}

func serveBackend(w http.ResponseWriter, r *http.Request) {
	sum := crc32.NewIEEE()
	_, _ = io.Copy(sum, r.Body) // the caller notices a wrong checksum
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, backendAnswer(r.Header.Get("X-Keyraft-Subject"), sum.Sum32()))
}

// proxyGateway returns a gateway in front of a plain API and an MCP server, and starts it on first use. Its URL is
// that of the reverse proxy.
func (s *testbed) proxyGateway(ctx context.Context, node *runningServer) (*runningServer, error) {
	const name = "gateway"
	if v := s.servers[name]; v != nil {
		return v, nil
	}
	yes := true
	for _, op := range []admin.Operation{
		admin.CreateScope(admin.ScopeMembers{Name: "notes"}),
		admin.CreateAPI(admin.APIMembers{
			Name: "orders", Context: "/orders", Subscription: "open", Audience: proxiedOrigin + "/orders",
			Operations: []admin.APIOperation{{Path: "/", Scopes: []string{"notes"}}},
		}),
		admin.CreateAPI(admin.APIMembers{
			Name: "signed", Context: "/signed", Subscription: "open", Audience: proxiedOrigin + "/signed", BackendJWT: &yes,
			Operations: []admin.APIOperation{{Path: "/", Scopes: []string{"notes"}}},
		}),
		admin.CreateAPI(admin.APIMembers{
			Name: "tools", Kind: "mcp", Subscription: "open", Audience: proxiedOrigin + "/mcp",
			Operations: []admin.APIOperation{{Tool: "save", Scopes: []string{"notes"}}},
		}),
	} {
		if err := node.api.WriteAdmin(ctx, op, nil); err != nil {
			return nil, err
		}
	}
	return s.startProxyGateway(ctx, name, node)
}

// startProxyGateway starts a gateway with further flags in front of a new backend.
func (s *testbed) startProxyGateway(ctx context.Context, name string, node *runningServer, flags ...string) (*runningServer, error) {
	backends := fmt.Sprintf("orders=%s,tools=%[1]s,signed=%[1]s,metered=%[1]s,pages=%[1]s", s.startBackend(serveBackend))
	return s.startGatewayBefore(ctx, name, node, backends, flags...)
}

// startBackend returns the URL of a new backend.
func (s *testbed) startBackend(serve http.HandlerFunc) string {
	backend := httptest.NewServer(serve)
	s.cleanups = append(s.cleanups, backend.Close)
	return backend.URL
}

// startGatewayBefore starts a gateway with a value for --backend and further flags. Its URL is that of the reverse proxy.
func (s *testbed) startGatewayBefore(
	ctx context.Context, name string, node *runningServer, backends string, flags ...string,
) (*runningServer, error) {
	credential := filepath.Join(s.dir, name+".cred")
	if err := os.WriteFile(credential, []byte(node.ready.GatewayCredential), 0o600); err != nil {
		return nil, err
	}

	args := []string{
		"gateway", "--nodes", node.ready.URL, "--credential-file", credential, "--log-level", "warn",
		"--listen", "127.0.0.1:0", "--proxy-listen", "127.0.0.1:0", "--backend", backends,
	}
	v, err := s.start(ctx, name, s.o.bin, append(args, flags...)...)
	if err != nil {
		return nil, err
	}
	var listeners struct {
		Proxy string `json:"proxy_listen"`
	}
	err = json.Unmarshal([]byte(v.ready.Line), &listeners)
	v.ready.URL = "http://" + listeners.Proxy
	return v, err
}

// proxyCaller is a client of one API behind the reverse proxy.
type proxyCaller struct {
	node, gateway *runningServer
	client        proc.Client
	path          string
}

func (s *testbed) newProxyCaller(ctx context.Context, path string) (c proxyCaller, err error) {
	if c.node, err = s.namedNode(ctx, "keyraft-proxy"); err != nil {
		return c, err
	}
	if c.gateway, err = s.proxyGateway(ctx, c.node); err != nil {
		return c, err
	}
	c.path = path
	c.client, err = c.node.register(ctx, map[string]any{"scope": "notes", "resources": []string{proxiedOrigin + path}})
	return c, err
}

// newRequest returns a call with a new token.
func (c proxyCaller) newRequest(ctx context.Context, body []byte) (loadgen.Request, error) {
	form := url.Values{"grant_type": {"client_credentials"}, "scope": {"notes"}, "resource": {proxiedOrigin + c.path}}
	token, err := c.node.api.RequestToken(ctx, c.client, form)
	check := containing(backendAnswer(c.client.ID, crc32.ChecksumIEEE(body)))
	return loadgen.Request{Path: c.path, Header: jsonHeader(token), Body: body, Check: check}, err
}

// prepareProxied returns the setup for requests through the reverse proxy. Only the gateway's CPU time counts.
func (s *testbed) prepareProxied(path string, body []byte) func(context.Context) (runner, error) {
	return func(ctx context.Context) (runner, error) {
		c, err := s.newProxyCaller(ctx, path)
		if err != nil {
			return nil, err
		}
		request, err := c.newRequest(ctx, body)
		return s.newTraffic(c.gateway, func(uint64) loadgen.Request { return request }).measure, err
	}
}

// prepareCallFromPage is the setup for a page's calls to an API that lists its origin, through a gateway that writes an access log.
func (s *testbed) prepareCallFromPage(ctx context.Context) (runner, error) {
	const origin = "https://shop.example"
	api := admin.APIMembers{
		Name: "pages", Context: "/pages", Subscription: "open", Audience: proxiedOrigin + "/pages",
		Operations: []admin.APIOperation{{Path: "/", Scopes: []string{"notes"}}},
	}
	api.AllowedOrigins = []string{origin}
	flags := []string{"--access-log", filepath.Join(s.dir, "access.log")}

	c, err := s.newProxyCaller(ctx, "/pages")
	if err != nil {
		return nil, err
	}
	if err := c.node.api.WriteAdmin(ctx, admin.CreateAPI(api), nil); err != nil {
		return nil, err
	}
	gateway, err := s.startProxyGateway(ctx, "logging-gateway", c.node, flags...)
	if err != nil {
		return nil, err
	}

	request, err := c.newRequest(ctx, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Origin", origin)
	return s.newTraffic(gateway, func(uint64) loadgen.Request { return request }).measure, nil
}

// prepareBackendJWT is the setup for proxied calls with a token that the gateway has not seen, so that it signs a JWT for each.
func (s *testbed) prepareBackendJWT(ctx context.Context) (runner, error) {
	c, err := s.newProxyCaller(ctx, "/signed")
	if err != nil {
		return nil, err
	}
	requests := make([]loadgen.Request, 200)
	t := s.newTraffic(c.gateway, func(n uint64) loadgen.Request { return requests[n%uint64(len(requests))] })
	run := func(ctx context.Context) (_ loadgen.Metrics, err error) {
		for i := range requests {
			if requests[i], err = c.newRequest(ctx, nil); err != nil {
				return nil, err
			}
		}
		cpu, _, err := measureCPU(func() error { return t.send(ctx, uint64(len(requests))) }, t.pid)
		return loadgen.Metrics{"cpu_us": float64(cpu.Microseconds()) / float64(len(requests))}, err
	}
	_, err = run(ctx) // the gateway generates its keys
	return run, err
}
