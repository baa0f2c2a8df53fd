package api

import (
	"bufio"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func (f *mcpFixture) readLog(t *testing.T) string {
	log, err := os.ReadFile(f.logFile)
	require.NoError(t, err)
	return string(log)
}

func TestEveryListenerTakesABearerKeyAndLogsItsID(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t, "api-key-header", "", "log-level", "debug")
	key, at := f.createKey("chat", object{"apis": []string{"shop"}})
	conn, err := grpc.NewClient(f.addr["ext_authz_grpc_listen"], grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	target := "/mcp/" + key + "?password=hidden"
	header := []string{"Authorization", "Bearer " + key, "X-Keyraft-Api", "shop", "X-Forwarded-Method", "GET", "X-Forwarded-Uri", target}
	header = append(header, "Host", mcpHost)
	askAll := func() []Response {
		return []Response{
			f.at(t, "proxy_listen").Send("GET", target, nil, header...), f.at(t, "listen").Send("GET", "/validate", nil, header...),
			f.at(t, "ext_authz_listen").Send("GET", target, nil, header...), checkByGRPC(t, conn, "GET", target, header...),
		}
	}
	for i, response := range askAll() {
		assert.Less(t, response.Status, 300, "listener %d: %s", i, response.Body)
	}
	stream := f.openStream(t, "/mcp", "Authorization", "Bearer "+key)
	f.revoke(t, key)
	expectStreamEnd(t, stream)
	const want = `{"type":"error","error":{"type":"authentication_error","code":"revoked","message":"the API key was revoked; create a new one"}}`
	refused := askAll()
	for i, response := range refused {
		expectChallenge(t, "a revoked key", response, 401, "resource_metadata")
		assert.Equal(t, "application/json", response.Header.Get("Content-Type"), "listener %d", i)
		assert.JSONEq(t, want, response.Body, "listener %d", i)
	}
	assert.Contains(t, f.at(t, "proxy_listen").Expect(404, "GET", "/nowhere", nil, header...).Body, `"not_found_error"`)

	header = append(header, "X-Request-Id", "of-the-proxy")
	assert.Equal(t, "of-the-proxy", f.at(t, "listen").Send("GET", "/validate", nil, header...).Header.Get("X-Request-Id"))
	testwait.Until(t, "the log has five refusals of the key and the cut stream", func() bool {
		return strings.Count(f.readLog(t), "reason=revoked") == 6 && strings.Contains(f.readLog(t), "of-the-proxy")
	})
	log, id := f.readLog(t), "api_key_id="+path.Base(at)
	assert.Equal(t, 5, strings.Count(log, id+" application="), log)
	for _, response := range refused {
		requestID := response.Header.Get("X-Request-Id")
		assert.Contains(t, log, `INFO msg="request refused" request_id=`+requestID+" tenant=acme "+id+` cause="the API key was revoked`)
	}
	assert.Regexp(t, id+".* reason=unknown_api .*path=/nowhere", log)
	assert.NotContains(t, log, key)
	assert.NotContains(t, log, "hidden")
}

func TestAGoProgramRefusesLikeTheGateway(t *testing.T) {
	response := httptest.NewRecorder()
	(&core.Refusal{Reason: core.InsufficientScope, Status: 403, Scope: "read", Message: "ask for more"}).Respond(response)
	assert.Equal(t, 403, response.Code)
	assert.Contains(t, response.Header().Get("WWW-Authenticate"), `scope="read"`)
	assert.Contains(t, response.Body.String(), `{"type":"permission_error","code":"insufficient_scope","message":"ask for more"}`)
}

func TestOnlyItsBackendSeesACredential(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "key")
	write := func(content string) { require.NoError(t, os.WriteFile(file, []byte(content), 0o600)) }
	write("sk-hidden-1\n")
	f := newMCPFixture(t, "api-key-header", "", "log-level", "debug",
		"backend-credential-file", "inner="+file+",shop="+file, "backend-credential-header", "shop=x-vendor-key")
	key, _ := f.createKey("chat", object{"apis": []string{"inner"}})
	const models = "/plain/inner/models"
	proxy := f.at(t, "proxy_listen")
	received := func(token, method, target string, header ...string) string {
		return proxy.As("Bearer "+token).Expect(200, method, target, nil, header...).Field("header")
	}

	got := received(key, "GET", models, "X-Goog-Api-Key", key, "Connection", "Authorization")
	assert.Contains(t, got, `"Authorization":["Bearer sk-hidden-1"]`)
	assert.NotContains(t, got, key)
	got = received(f.issue("orders:read", mcp), "GET", "/mcp", "Host", mcpHost, "X-Vendor-Key", "forged", "X_Vendor_Key", "forged")
	assert.Contains(t, got, `"X-Vendor-Key":["sk-hidden-1"]`)
	assert.NotContains(t, got, "forged")
	assert.NotContains(t, received(f.issue("other:use", mcp+"/plain"), "GET", "/plain/a"), "hidden", "another API on the same server")
	account := []string{"OpenAI-Organization", "chosen", "OpenAI-Project", "chosen", "X-Goog-User-Project", "chosen"}
	assert.NotContains(t, received(key, "GET", models, account...), "chosen", "the caller has picked the credential's account")
	assert.Contains(t, received(f.issue("other:use", mcp+"/plain"), "GET", "/plain/a", account...), "chosen", "without a credential")
	protocols := "realtime, openai-organization.chosen, openai-project.chosen"
	echo := proxy.As("Bearer "+key).Expect(200, "GET", models+"?%24userProject=chosen&alt=sse", nil, "Sec-WebSocket-Protocol", protocols)
	assert.NotContains(t, echo.Body, "chosen")
	assert.Contains(t, echo.Body, "alt=sse")
	assert.Contains(t, echo.Body, "realtime")
	assert.NotContains(t, received(key, "TRACE", models), "hidden")
	assert.NotContains(t, received(key, "POST", models, "X-HTTP-Method-Override", "trace"), "hidden")
	assert.NotContains(t, received("", "OPTIONS", models, "Origin", "https://a.example", "Access-Control-Request-Method", "GET"), "hidden")
	assert.NotContains(t, received(key, "POST", models+"?_method=TRACE"), "hidden")
	assert.NotContains(t, received(key, "POST", models+"?_method=TRACE!"), "hidden")
	preflight := []string{"Origin", "https://a.example", "Access-Control-Request-Method", "GET"}
	assert.Equal(t, 401, proxy.As("").Send("OPTIONS", models, `{}`, preflight...).Status, "a preflight has no body")
	assert.Equal(t, 401, proxy.As("").Send("OPTIONS", models, nil, append(preflight, "Connection", "origin")...).Status)

	for _, content := range []string{"Basic hidden-2", "", "hidden\nlines"} {
		write(content)
		assert.Contains(t, received(key, "GET", models), `"Authorization":["Basic hidden-2"]`, "after writing %q", content)
	}
	for _, tt := range []struct {
		status, want   int
		encoding, body string
	}{
		{429, 429, "", "answers 429"}, {307, 307, "", "answers 307"},
		{401, 502, "", "backend_unauthorized"}, {500, 500, "br", "api_error"},
	} {
		f.serve(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("X-Seen", r.Header.Get("Authorization"))
			w.Header().Set("Content-Encoding", tt.encoding)
			w.WriteHeader(tt.status)
			_, _ = fmt.Fprint(w, "no ", r.Header.Get("Authorization"))
		})
		response := proxy.As("Bearer "+key).Expect(tt.want, "GET", models, nil)
		assert.Contains(t, response.Body, tt.body)
		assert.NotContains(t, fmt.Sprint(response.Header, response.Body), "hidden")
		assert.Empty(t, response.Header.Get("WWW-Authenticate"))
	}
	var log string
	testwait.Until(t, "both warnings", func() bool {
		log = f.readLog(t)
		return strings.Contains(log, "the last key stays in use") && strings.Contains(log, "a backend refuses its credential")
	})
	assert.Equal(t, 1, strings.Count(log, "the last key stays in use"))
	assert.NotContains(t, log, "hidden")
}

func TestMessagesReachTheEndpointOfAnSSEServer(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	owner := f.at(t, "proxy_listen").As("Bearer " + f.issue("orders:read", mcp))
	stranger, _ := f.createKey("stranger", object{"apis": []string{"shop"}})
	connect := func(announced string) (endpoint string, leave func()) {
		f.serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/moved" { // as Starlette answers for a missing slash
				http.Redirect(w, r, "/moved/?"+r.URL.RawQuery, http.StatusTemporaryRedirect)
				return
			}
			if r.Method == http.MethodPost {
				_, _ = fmt.Fprint(w, r.RequestURI)
				return
			}
			sendEvent(w, "event: endpoint\r\ndata: "+announced+"\r\n\r\n")
			<-r.Context().Done()
		})
		client := http.Client{Timeout: testwait.Patience, Transport: http.DefaultClient.Transport}
		response, err := client.Do(owner.NewRequest("GET", "/mcp", nil, "Host", mcpHost))
		require.NoError(t, err)
		leave = func() { _ = response.Body.Close() }
		t.Cleanup(leave)
		_, err = fmt.Fscanf(bufio.NewReader(response.Body), "event: endpoint\ndata: %s\n", &endpoint)
		require.NoError(t, err)
		return endpoint, leave
	}
	for announced, want := range map[string]string{
		"/messages/?id=1": "/messages/?id=1", "message?id=2": "/message?id=2", f.backend + "/m?id=3": "/m?id=3",
		"https://" + mcpHost + "/m?id=4": "/m?id=4", "/shop/m?id=5": "/shop/m?id=5", "?id=6": "/shop?id=6",
		"/moved?id=8": "/moved/?id=8",
	} {
		endpoint, _ := connect(announced)
		assert.Equal(t, want, owner.Send("POST", endpoint, listTools, "Host", mcpHost).Body, announced)
	}
	endpoint, _ := connect("https://elsewhere.example/m")
	assert.Equal(t, "https://elsewhere.example/m", endpoint)

	endpoint, leave := connect("/messages?id=7")
	assert.Equal(t, "/messages?id=7", owner.Send("POST", endpoint+"&id=1", listTools, "Host", mcpHost).Body)
	expectChallenge(t, "a guarded tool", owner.Send("POST", endpoint, deleteOrder, "Host", mcpHost), 403, "orders:admin")
	f.at(t, "proxy_listen").Expect(404, "POST", endpoint, listTools, "Host", mcpHost, "ApiKey", stranger)
	owner.Expect(404, "POST", "/messages?id=7", listTools, "Host", mcpHost)
	leave()
	testwait.Until(t, "the endpoint ends with its stream", func() bool {
		return owner.Send("POST", endpoint, listTools, "Host", mcpHost).Status == 404
	})
}

func TestTheProxyChecksAProofAgainstTheAPIsAddress(t *testing.T) {
	t.Parallel()
	f, key := newMCPFixture(t), testproof.New(t)
	proof := func(url string, more object) string {
		return key.SignProof(t, testproof.WithChanges(testproof.NewClaims("POST", url, time.Now().Unix()), more))
	}
	tokenURL := f.acme.BaseURL + "/oauth2/token"
	nonce := f.machine.Send("POST", "/oauth2/token", "grant_type=client_credentials", "DPoP", proof(tokenURL, nil)).Header.Get("DPoP-Nonce")
	bound := f.issue("other:use", mcp+"/plain", "DPoP", proof(tokenURL, object{"nonce": nonce}))
	call := func(scheme, host string) int {
		signed := proof(scheme+host+"/plain", object{"ath": testproof.Hash(bound)})
		return f.at(t, "proxy_listen").As("DPoP "+bound).Send("POST", "/plain", nil, "Host", host, "DPoP", signed).Status
	}
	assert.Equal(t, 200, call("http://", "other.example"), "without an address")
	f.acme.Expect(200, "PATCH", "/admin/v1/apis/plain", object{"address": "https://api.example/plain"})
	f.acme.Expect(200, "GET", "/admin/v1/receipt?timeout=30s", nil)
	assert.Equal(t, 200, call("https://", "api.example"))
	assert.Equal(t, 401, call("http://", "other.example"))
}
