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
)

// proxiedOrigin is the public address of the APIs behind the gateway's reverse proxy.
const proxiedOrigin = "https://api.example"

func (s *testbed) proxySetups() []rowSetup {
	return []rowSetup{
		{"proxy_small_answer", s.prepareProxied("/orders", nil)},
		{"proxy_mcp_1kb", s.prepareProxied("/mcp", newToolCall(1000))},
		{"proxy_mcp_100kb", s.prepareProxied("/mcp", newToolCall(100_000))},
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
	for _, op := range []admin.Operation{
		admin.CreateScope(admin.ScopeMembers{Name: "notes"}),
		admin.CreateAPI(admin.APIMembers{
			Name: "orders", Context: "/orders", Subscription: "open", Audience: proxiedOrigin + "/orders",
			Resources: []admin.APIResource{{Path: "/", Scopes: []string{"notes"}}},
		}),
		admin.CreateAPI(admin.APIMembers{
			Name: "tools", Kind: "mcp", Subscription: "open", Audience: proxiedOrigin + "/mcp",
			Resources: []admin.APIResource{{Tool: "save", Scopes: []string{"notes"}}},
		}),
	} {
		if err := node.api.WriteAdmin(ctx, op, nil); err != nil {
			return nil, err
		}
	}
	credential := filepath.Join(s.dir, "gateway.cred")
	if err := os.WriteFile(credential, []byte(node.ready.GatewayCredential), 0o600); err != nil {
		return nil, err
	}
	backend := httptest.NewServer(http.HandlerFunc(serveBackend))
	s.cleanups = append(s.cleanups, backend.Close)
	v, err := s.start(ctx, name, s.o.bin, "gateway", "--nodes", node.ready.URL, "--credential-file", credential, "--log-level", "warn",
		"--listen", "127.0.0.1:0", "--proxy-listen", "127.0.0.1:0", "--upstream", "orders="+backend.URL+",tools="+backend.URL)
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

// prepareProxied returns the setup for requests through the reverse proxy. Only the gateway's CPU time counts.
func (s *testbed) prepareProxied(path string, body []byte) func(context.Context) (runner, error) {
	return func(ctx context.Context) (runner, error) {
		node, err := s.namedNode(ctx, "keyraft-proxy")
		if err != nil {
			return nil, err
		}
		gateway, err := s.proxyGateway(ctx, node)
		if err != nil {
			return nil, err
		}
		resource := []string{proxiedOrigin + path}
		client, err := node.register(ctx, map[string]any{"scope": "notes", "resources": resource})
		if err != nil {
			return nil, err
		}
		form := url.Values{"grant_type": {"client_credentials"}, "scope": {"notes"}, "resource": resource}
		token, err := node.api.RequestToken(ctx, client, form)
		request := loadgen.Request{
			Path: path, Header: jsonHeader(token), Body: body, Check: containing(backendAnswer(client.ID, crc32.ChecksumIEEE(body))),
		}
		return s.newTraffic(gateway, func(uint64) loadgen.Request { return request }).measure, err
	}
}
