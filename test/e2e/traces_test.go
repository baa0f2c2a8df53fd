package e2e

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

func TestOneTraceSpansGatewayNodeAndLeader(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var received []byte
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		received = append(received, readAll(t, r.Body)...)
	}))
	defer receiver.Close()
	checkTraces(t, "", receiver.URL, func() []byte {
		mu.Lock()
		defer mu.Unlock()
		return received
	})
}

func TestCollectorReceivesTraces(t *testing.T) {
	testsuite.Join(t, "traces")
	program := filepath.Join(t.TempDir(), "collector")
	out, err := exec.Command("go", "build", "-C", "testdata/collector", "-o", program).CombinedOutput()
	require.NoError(t, err, "%s", out)
	for _, protocol := range []string{"grpc", "http/protobuf", "http/json"} {
		t.Run(protocol, func(t *testing.T) {
			free := must(net.Listen("tcp", "127.0.0.1:0"))(t)
			require.NoError(t, free.Close())
			address, file := free.Addr().String(), filepath.Join(t.TempDir(), "spans")
			kind, _, _ := strings.Cut(protocol, "/")
			collector := must(proc.Start(proc.Spec{Bin: program, Args: []string{kind, address, file}, Log: file + ".log"}))(t)
			defer collector.Kill()
			must(collector.AwaitReady(t.Context()))(t)
			checkTraces(t, protocol, "http://"+address, func() []byte { return must(os.ReadFile(file))(t) })
		})
	}
}

// traceparentOf returns the header of a caller whose trace and span both have the given number.
func traceparentOf(number int) string { return fmt.Sprintf("00-%032x-%016[1]x-01", number) }

// checkTraces sends a traced request through each door. received returns all exports, one after the other.
func checkTraces(t *testing.T, protocol, endpoint string, received func() []byte) {
	w := newTestEnv(t)
	w.env = []string{
		"OTEL_EXPORTER_OTLP_ENDPOINT=" + endpoint, "OTEL_EXPORTER_OTLP_PROTOCOL=" + protocol,
		"OTEL_BSP_SCHEDULE_DELAY=3600000", // so only the shutdown exports
	}
	leader := w.bootstrapNode("n1")
	follower := w.prepareJoin(leader, "n2", "nonvoter", "--region", "west").run()
	require.NoError(t, leader.Write(w.stepContext(), "POST", "/admin/v1/apis", map[string]any{
		"name": "orders", "subscription": "open", "context": "/orders",
	}, nil))
	client := must(follower.CreateClient(w.stepContext(), map[string]any{"client_id": "shop", "access_token_format": "opaque"}))(t)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Header.Get("Traceparent"))
	}))
	defer backend.Close()
	const free = "127.0.0.1:0"
	edge := w.startGateway("edge", []*node{follower}, "--region", "west", "--backend", "orders="+backend.URL,
		"--proxy-listen", free, "--ext-authz-listen", free, "--ext-authz-grpc-listen", free)
	var addr map[string]string
	require.NoError(t, json.Unmarshal([]byte(edge.ready.Line), &addr))

	secrets := []string{client.Secret, w.admin, w.gateway}
	issue := func() string {
		form := url.Values{"grant_type": {"client_credentials"}}.Encode()
		request := must(http.NewRequest("POST", follower.Base+"/oauth2/token", strings.NewReader(form)))(t)
		request.Header = http.Header{"Content-Type": {"application/x-www-form-urlencoded"}, "Traceparent": {traceparentOf(1)}}
		request.SetBasicAuth(client.ID, client.Secret)
		response := must(w.http.Do(request))(t)
		defer response.Body.Close()
		var answer struct {
			Token string `json:"access_token"`
		}
		require.NoError(t, json.NewDecoder(response.Body).Decode(&answer))
		require.NotEmpty(t, answer.Token)
		secrets = append(secrets, answer.Token)
		return answer.Token
	}
	get := func(at, token, traceparent string) string {
		_, _, body := w.get(at, token, http.Header{"Traceparent": {traceparent}})
		return body
	}
	token, orders := issue(), "http://"+addr["proxy_listen"]+"/orders/"
	atBackend := get(orders+token+"?access_token="+token, token, traceparentOf(2))
	get(edge.Base+"/validate", issue(), traceparentOf(3))
	get("http://"+addr["ext_authz_listen"]+"/validate/a", issue(), traceparentOf(4))
	conn := must(grpc.NewClient(addr["ext_authz_grpc_listen"], grpc.WithTransportCredentials(insecure.NewCredentials())))(t)
	defer conn.Close()
	must(authv3.NewAuthorizationClient(conn).Check(w.stepContext(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
		Request: &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{
			Method: "GET", Path: "/", Headers: map[string]string{"authorization": "Bearer " + issue(), "traceparent": traceparentOf(5)},
		}},
	}}))(t)
	get(follower.Base+"/admin/v1/gateways", w.admin, traceparentOf(6))
	get(edge.Base+"/validate?api=%ff", token, "malformed")
	unsampled := get(orders, issue(), strings.TrimSuffix(traceparentOf(7), "1")+"0")
	for _, p := range []*proc.Process{edge.proc, follower.proc, leader.proc} {
		require.Zero(t, p.Terminate(testwait.Patience))
	}

	exported := received()
	chains := listSpanChains(t, exported)
	all := strings.Join(slices.Sorted(maps.Values(chains)), "\n")
	const introspection = " > edge POST > n2 POST /oauth2/introspect > n2 raft read > n1 leader read index"
	for _, chain := range []string{
		"1 > n2 POST /oauth2/token > n2 raft write > n1 leader commit",
		"2 > edge GET /orders" + introspection,
		"3 > edge check" + introspection, "4 > edge check" + introspection, "5 > edge check" + introspection,
		"6 > n2 GET /admin/v1/gateways > n2 keyraft.peer.v1.Peer/Ask > n1 keyraft.peer.v1.Peer/Ask",
	} {
		assert.Contains(t, all, chain)
	}
	assert.Equal(t, "2 > edge GET /orders > edge GET", chains[strings.TrimSuffix(strings.TrimPrefix(atBackend, "00-"), "-01")])
	assert.Regexp(t, "^00-0+7-.*-00$", unsampled)
	assert.NotRegexp(t, "(?m)^7 >", all, "the caller has not sampled this trace")
	assert.NotContains(t, all, "/gateway/v1/revocations")
	assert.Contains(t, string(exported), "unknown_api")
	for _, secret := range secrets {
		assert.NotContains(t, string(exported), secret)
	}
}

// listSpanChains describes each span with its ancestors, as "CALLER > PROCESS NAME > ...", under the key TRACE-SPAN.
func listSpanChains(t *testing.T, exported []byte) map[string]string {
	var data tracepb.TracesData
	require.NoError(t, proto.Unmarshal(exported, &data))
	names, parents := map[string]string{}, map[string]string{}
	for _, process := range data.GetResourceSpans() {
		attributes := map[string]string{}
		for _, a := range process.GetResource().GetAttributes() {
			attributes[a.GetKey()] = a.GetValue().GetStringValue()
		}
		for _, span := range process.GetScopeSpans()[0].GetSpans() {
			trace := hex.EncodeToString(span.GetTraceId()) + "-"
			id := trace + hex.EncodeToString(span.GetSpanId())
			names[id] = attributes["service.instance.id"] + " " + span.GetName()
			parents[id] = trace + hex.EncodeToString(span.GetParentSpanId())
		}
	}
	chains := map[string]string{}
	for id := range names {
		at := id
		for ; names[at] != ""; at = parents[at] {
			chains[id] = " > " + names[at] + chains[id]
		}
		_, caller, _ := strings.Cut(at, "-")
		chains[id] = strings.TrimLeft(caller, "0") + chains[id]
	}
	return chains
}
