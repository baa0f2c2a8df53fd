package api

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// accessLog reads the lines of a gateway's access log one by one.
type accessLog struct {
	file string
	read int
}

func newLoggingFixture(t *testing.T, more ...string) (*mcpFixture, *accessLog) {
	log := &accessLog{file: filepath.Join(t.TempDir(), "access.log")}
	f := newMCPFixture(t, append(more, "access-log", log.file)...)
	for log.next(t)["status"] != 200.0 { // the fixture's own calls end with the first that passes
		continue
	}
	return f, log
}

func (l *accessLog) next(t *testing.T) (line object) {
	t.Helper()
	var lines []string
	testwait.Until(t, "a line in the access log", func() bool {
		content, _ := os.ReadFile(l.file)
		lines = strings.Split(string(content), "\n")
		return len(lines) > l.read+1
	})

	require.NoError(t, json.Unmarshal([]byte(lines[l.read]), &line))
	l.read++
	return line
}

func (l *accessLog) expect(t *testing.T, want object) object {
	t.Helper()
	line := l.next(t)
	for name, value := range want {
		assert.EqualValues(t, value, line[name], "%s in %v", name, line)
	}
	return line
}

func TestAccessLogSaysWhoCalledWhat(t *testing.T) {
	t.Parallel()
	f, log := newLoggingFixture(t, "trusted-hops", "2")
	proxy := f.at(t, "proxy_listen")
	key, keyPath := f.createKey("reader", object{"apis": []string{"plain"}})
	_, ids, _ := strings.Cut(keyPath, "/applications/")
	application, keyID, _ := strings.Cut(ids, "/api-keys/")

	got := proxy.Expect(200, "GET", "/plain/orders/A17?page=2", nil, "X-Plain-Key", key, "X-Forwarded-For", "6.6.6.6, [2001:db8::7]:4711")
	line := log.expect(t, object{
		"address": "2001:db8::7", "application": application, "key_type": "PRODUCTION", "tenant": "acme", "api": "plain", "method": "GET",
		"path": "/plain/orders/A17", "status": 200, "reason": "", "bytes": len(got.Body), "listener": "proxy",
		"request_id": got.Header.Get("X-Request-Id"),
	})
	assert.Regexp(t, `^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$`, line["time"])
	assert.Equal(t, keyID, line["client_id"])
	assert.Positive(t, line["backend_duration"])
	assert.GreaterOrEqual(t, line["duration"], line["backend_duration"])
	assert.Contains(t, got.Field("header"), line["request_id"], "the backend gets the ID")

	reader := "Bearer " + f.issue("orders:read", mcp)
	proxy.As(reader).Expect(403, "POST", "/mcp", deleteOrder, "Host", mcpHost, "X-Request-Id", "from-the-balancer")
	log.expect(t, object{
		"address": "127.0.0.1", "caller": "machine", "api": "shop", "tool": "delete_order", "status": 403, "reason": "insufficient_scope",
		"request_id": "from-the-balancer", "backend_duration": 0,
	})
	proxy.Expect(404, "GET", "/nowhere", nil)
	log.expect(t, object{"caller": "", "api": "", "path": "/nowhere", "status": 404, "reason": "unknown_api"})
	proxy.Expect(200, "GET", "/.well-known/oauth-protected-resource/mcp", nil, "Host", mcpHost)
	log.expect(t, object{"path": "/.well-known/oauth-protected-resource/mcp", "status": 200})

	f.at(t, "listen").Expect(200, "GET", "/readyz", nil) // no call
	f.at(t, "listen").Expect(204, "GET", "/validate?api=plain", nil, "X-Plain-Key", key, "X-Forwarded-Method", "PUT",
		"X-Forwarded-Uri", "/plain/a?b=c", "X-Forwarded-For", "192.0.2.7, 10.0.0.1")
	log.expect(t, object{
		"address": "192.0.2.7", "application": application, "api": "plain", "method": "PUT", "path": "/plain/a", "status": 204,
		"listener": "validate",
	})
	f.at(t, "ext_authz_listen").Expect(401, "DELETE", "/validate/plain/b", nil, "X-Keyraft-Api", "plain")
	log.expect(t, object{"api": "plain", "method": "DELETE", "path": "/plain/b", "status": 401, "reason": "no_token", "listener": "ext_authz"})

	conn, err := grpc.NewClient(f.addr["ext_authz_grpc_listen"], grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	call := []string{"Authorization", reader, "Mcp-Protocol-Version", "2026-07-28", "Mcp-Method"}
	checkByGRPC(t, conn, "POST", "/mcp", append(call, "tools/list")...)
	log.expect(t, object{"caller": "machine", "api": "shop", "tool": "", "status": 200, "listener": "ext_authz_grpc"})
	checkByGRPC(t, conn, "POST", "/mcp", append(call, "tools/call", "Mcp-Name", "delete_order")...)
	log.expect(t, object{"caller": "machine", "tool": "delete_order", "status": 403, "reason": "insufficient_scope"})
}

func TestAccessLogHoldsNoCredential(t *testing.T) {
	t.Parallel()
	f, log := newLoggingFixture(t)
	key, _ := f.createKey("reader", object{"apis": []string{"plain"}})
	token := f.issue("other:use", mcp+"/plain")

	for _, secret := range []string{key, token, "an-imported-key", "7d444840-9dc0-11d1-b245-5ffdce74fad2"} {
		header := []string{"X-Plain-Key", secret, "X-Request-Id", secret}
		f.at(t, "proxy_listen").Send("GET", "/plain/"+secret+"?q=private", nil, header...)
		line := log.expect(t, object{"path": "/plain/REDACTED"})
		assert.Regexp(t, "^[0-9a-f]{16}$", line["request_id"])

		f.at(t, "listen").Send("GET", "/validate?api="+secret, nil, "Authorization", "Bearer "+secret, "X-Tenant", secret,
			"X-Forwarded-Method", secret, "X-Forwarded-Uri", "https://me:private@example.com/"+secret+"#private", "X-Request-Id", secret)
		assert.NotContains(t, apitest.ToJSON(log.next(t)), secret)
	}

	for _, secret := range []string{key, token} { // also if the request does not present them
		f.at(t, "proxy_listen").Send("GET", "/plain/"+secret, nil, "X-Request-Id", secret)
		assert.NotContains(t, apitest.ToJSON(log.expect(t, object{"path": "/plain/REDACTED"})), secret)
	}

	content, err := os.ReadFile(log.file)
	require.NoError(t, err)
	assert.NotContains(t, string(content), "private")
}

func TestACallerCannotEraseWhatSheHasCalled(t *testing.T) {
	t.Parallel()
	f, log := newLoggingFixture(t)
	proxy := f.at(t, "proxy_listen")
	key, _ := f.createKey("reader", object{"apis": []string{"plain"}})

	for _, unused := range [][]string{{"Authorization", "x /plain/users/17"}, {"Authorization", "x from-the-balancer"}} {
		proxy.Expect(200, "GET", "/plain/users/17", nil, append(unused, "X-Plain-Key", key, "X-Request-Id", "from-the-balancer")...)
		log.expect(t, object{"path": "/plain/users/17", "request_id": "from-the-balancer"})
	}
	proxy.Expect(200, "GET", "/plain/users/17-"+key, nil, "X-Plain-Key", key)
	log.expect(t, object{"path": "/plain/users/17-REDACTED"})

	f.acme.Await(200, "PATCH", "/admin/v1/apis/plain?access_changes=true", `{"operations":[{"path":"/*","public":true}]}`)
	testwait.Until(t, "the public operation", func() bool {
		proxy.Send("GET", "/plain/a", nil)
		return log.next(t)["status"] == 200.0
	})
	for _, refused := range [][]string{{"Authorization", "Bearer /plain/users/17"}, {"X-Plain-Key", "/plain/users/17"}} {
		proxy.Expect(200, "GET", "/plain/users/17", nil, refused...)
		log.expect(t, object{"path": "/plain/users/17", "caller": ""})
	}
}

func TestAccessLogOffIsNoFile(t *testing.T) {
	t.Parallel()
	newMCPFixture(t, "access-log", "off")
	assert.NoFileExists(t, "off")
}

func TestABadRequestIsNoFailureOfTheBackend(t *testing.T) {
	t.Parallel()
	f, log := newLoggingFixture(t)
	token := f.issue("other:use", mcp+"/plain")
	read := func(w http.ResponseWriter, r *http.Request) {
		assert.Empty(t, r.Header["Upgrade"])
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(http.StatusOK)
	}

	for _, protocol := range []string{"caf\xe9", "a\tb", "websoc\u212aet"} {
		f.sendHead(t, "GET /plain/a", token, read, "Connection: Upgrade", "Upgrade: "+protocol)
		log.expect(t, object{"status": 200, "reason": ""})
	}
	f.sendHead(t, "GET http://a<b/plain/a", token, read, "Accept: */*")
	log.expect(t, object{"reason": "bad_request"})
	_, _ = io.WriteString(f.sendHead(t, "POST /plain/a", token, read, "Transfer-Encoding: chunked"), "no chunk\r\n")
	log.next(t)

	assert.Contains(t, f.readMetrics(t), `keyraft_gateway_backend_failures_total{api="plain",tenant="acme"} 0`+"\n")
}

func TestAccessLogSaysHowACallEnded(t *testing.T) {
	t.Parallel()
	f, log := newLoggingFixture(t)
	token := f.issue("other:use", mcp+"/plain")
	arrived := make(chan struct{})
	hang := func(_ http.ResponseWriter, r *http.Request) {
		arrived <- struct{}{}
		<-r.Context().Done()
	}
	stream := func(w http.ResponseWriter, r *http.Request) {
		sendEvent(w, "first")
		<-r.Context().Done()
	}
	readHead := func(conn io.Reader) {
		_, err := http.ReadResponse(bufio.NewReader(conn), nil)
		require.NoError(t, err)
	}

	conn := f.sendHead(t, "GET /plain/waits", token, hang, "Accept: */*")
	<-arrived
	require.NoError(t, conn.Close())
	log.expect(t, object{"path": "/plain/waits", "status": 499, "reason": "caller_gone", "bytes": 0})

	conn = f.sendHead(t, "POST /mcp", token, hang, "Content-Length: 100")
	require.NoError(t, conn.Close())
	log.expect(t, object{"path": "/mcp", "status": 499, "reason": "caller_gone"})

	conn = f.sendHead(t, "GET /plain/stream", token, stream, "Accept: */*")
	readHead(conn)
	time.Sleep(50 * time.Millisecond)
	require.NoError(t, conn.Close())
	line := log.expect(t, object{"path": "/plain/stream", "status": 200, "reason": "caller_gone"})
	assert.Greater(t, line["duration"], line["backend_duration"].(float64)+0.04)

	conn = f.sendHead(t, "GET /plain/socket", token, func(w http.ResponseWriter, _ *http.Request) { _ = acceptWebSocket(w).Close() },
		"Connection: Upgrade", "Upgrade: websocket")
	readHead(conn)
	require.NoError(t, conn.Close())
	log.expect(t, object{"path": "/plain/socket", "status": 101, "reason": ""})

	f.sendHead(t, "GET /plain/down", token, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, "Accept: */*")
	log.expect(t, object{"path": "/plain/down", "status": 502, "reason": "backend_down", "caller": "machine"})

	f.sendHead(t, "GET /plain/half", token, func(w http.ResponseWriter, _ *http.Request) {
		sendEvent(w, "first")
		panic(http.ErrAbortHandler)
	}, "Accept: */*")
	log.expect(t, object{"path": "/plain/half", "status": 200, "reason": "backend_down"})

	readHead(f.sendHead(t, "GET /plain/revoked", token, stream, "Accept: */*"))
	f.revoke(t, token)
	log.expect(t, object{"path": "/plain/revoked", "status": 200, "reason": "revoked", "caller": "machine"})

	assert.Contains(t, f.readMetrics(t), `keyraft_gateway_backend_failures_total{api="plain",tenant="acme"} 2`+"\n")
}

func (f *mcpFixture) readMetrics(t *testing.T) string {
	return f.at(t, "listen").Expect(200, "GET", "/metrics", nil).Body
}

func TestMetricsNameOnlyTheAPIsThatExist(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	caller := f.callPlain(t)
	caller.Expect(200, "GET", "/plain/a", nil)
	f.at(t, "proxy_listen").Expect(401, "GET", "/plain/a", nil)
	f.at(t, "listen").Expect(401, "GET", "/validate?api=plain", nil)
	f.serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) })
	caller.Expect(500, "GET", "/plain/a", nil)

	f.at(t, "proxy_listen").Expect(404, "GET", "/invented", nil)
	f.at(t, "listen").Send("GET", "/validate?api=invented", nil)
	f.at(t, "listen").Send("GET", "/validate?api=plain", nil, "X-Tenant", "invented")

	metrics := f.readMetrics(t)
	assert.NotContains(t, metrics, "invented")
	for _, series := range []string{
		`calls_total{api="plain",class="2xx",tenant="acme"} 1`, `calls_total{api="plain",class="3xx",tenant="acme"} 0`,
		`calls_total{api="plain",class="4xx",tenant="acme"} 2`, `calls_total{api="plain",class="5xx",tenant="acme"} 1`,
		`backend_seconds_count{api="plain",tenant="acme"} 2`, `backend_failures_total{api="plain",tenant="acme"} 1`,
	} {
		assert.Contains(t, metrics, "keyraft_gateway_"+series+"\n")
	}

	f.acme.Await(200, "DELETE", "/admin/v1/apis/plain?access_changes=true&purge=true", nil)
	testwait.Until(t, "the series of the purged API to go", func() bool { return !strings.Contains(f.readMetrics(t), `api="plain"`) })
}
