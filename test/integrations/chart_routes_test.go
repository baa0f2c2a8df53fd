package integrations

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// pastEnvoysTimeout is longer than Envoy waits for a whole answer by default.
const pastEnvoysTimeout = 18 * time.Second

// TestChartsRoutesWorkInEnvoy runs one Envoy with the chart's routes, and one without their timeouts and policy, which must fail.
func TestChartsRoutesWorkInEnvoy(t *testing.T) {
	testsuite.Join(t, "proxies")
	const routed, untuned = balancerPort, secondProxy
	g, token := openGatewayOperation(t, serveSlowly)
	installEnvoy(g)
	g.installConda("kubernetes-helm", readHelmVersion(t))

	g.runScript(`openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=api.example.com \
		-addext subjectAltName=DNS:api.example.com -out tls.crt -keyout tls.key`)
	g.startScript(fmt.Sprintf("exec keyraft gateway --nodes $KEYRAFT_ADDR --credential-file gateway.cred --trusted-hops 2 "+
		"--allow-backend 'http://127.0.0.1:*' --tls-cert-file tls.crt --tls-key-file tls.key --proxy-listen %s --listen %s",
		g.addr(firstProxy), g.addr(firstStatus)), firstProxy)
	g.startEnvoyForChart(routed, "")
	g.startEnvoyForChart(untuned, ",httpRoute.timeout=,gateways.httpRoute.timeout=,gateways.httpRoute.envoyGatewayPolicy=false")

	callAPI := func(port int, path string, headers ...string) response {
		return g.sendToHost(port, "api.example.com", path, token, headers...)
	}
	testwait.Within(t, patience, "the gateway is ready", func() bool { return callAPI(routed, "/orders/5").status == http.StatusOK })

	g.check("paths and headers arrive as they were sent", func(t *testing.T) {
		assert.Equal(t, "/orders/a%2Fb", callAPI(routed, "/orders/a%2Fb", "session_id", "1").body)
		assert.Equal(t, http.StatusTemporaryRedirect, callAPI(untuned, "/orders/a%2Fb").status)
		assert.Equal(t, http.StatusBadRequest, callAPI(untuned, "/orders/5", "session_id", "1").status)
	})
	g.check("a WebSocket passes", func(t *testing.T) {
		r := callAPI(routed, "/orders/socket", "Connection", "Upgrade", "Upgrade", "websocket",
			"Sec-WebSocket-Version", "13", "Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ==")
		assert.Equal(t, http.StatusSwitchingProtocols, r.status, r.body)
	})
	g.check("a slow backend gets its time", func(t *testing.T) {
		assert.Equal(t, "/orders/slow", callAPI(routed, "/orders/slow").body)
		assert.Equal(t, http.StatusGatewayTimeout, callAPI(untuned, "/orders/never").status)
	})
	g.check("a long poll at a node gets its time", func(t *testing.T) {
		position := g.runScript(`curl -fsS -H "Authorization: Bearer $KEYRAFT_TOKEN" "$KEYRAFT_ADDR/admin/v1/audit/feed" | jq -r .position`)
		poll := "/admin/v1/audit/feed?after=" + position + "&wait=" + pastEnvoysTimeout.String()
		assert.Contains(t, g.sendToHost(routed, "login.example.com", poll, g.node.AdminToken).body, `"items":[]`)
	})
}

// serveSlowly repeats the path, late or never if that says so. It accepts the handshake with the sample key of RFC 6455.
func serveSlowly(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/orders/slow":
		time.Sleep(pastEnvoysTimeout)
	case "/orders/never":
		<-r.Context().Done()
	case "/orders/socket":
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			defer conn.Close()
			fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
				"Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n")
			conn.Read(make([]byte, 1)) // until the caller hangs up
		}
		return
	}
	fmt.Fprint(w, r.RequestURI)
}

func readHelmVersion(t *testing.T) string {
	tools, err := os.ReadFile("../../packaging/tools.yaml")
	require.NoError(t, err)
	return regexp.MustCompile(`kubernetes-helm=(\S+)`).FindStringSubmatch(string(tools))[1]
}

// startEnvoyForChart runs an Envoy for nodes without TLS and gateways with it. values is appended to those of Helm's --set.
func (g *guide) startEnvoyForChart(port int, values string) {
	folder, err := filepath.Abs("../../packaging")
	require.NoError(g.t, err)
	manifests := g.runScript(fmt.Sprintf("helm template login '%[1]s/helm/keyraft' --kube-version 1.30.0 "+
		"--values '%[1]s/testdata/routes-values.yaml' --set issuer=https://login.example.com,existingSecret=keys,tls.existingSecret=%[2]s",
		folder, values))

	config := g.writeFile(fmt.Sprintf("envoy-%d.json", port), g.translateChart(manifests, port, func(service string) int {
		if strings.Contains(service, "-gateway") {
			return g.ports[firstProxy]
		}
		return g.ports[9763]
	}))
	g.startScript("exec envoy -c "+config+" --disable-hot-restart --concurrency 1 --log-level warn", port)
}

// sendToHost is send for a GET with another Host. It follows no redirect.
func (g *guide) sendToHost(port int, host, path, token string, headers ...string) response {
	req, err := http.NewRequestWithContext(g.t.Context(), http.MethodGet, "http://"+g.addr(port)+path, nil)
	require.NoError(g.t, err)
	req.Host = host
	req.Header.Set("Authorization", "Bearer "+token)
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Add(pair[0], pair[1])
	}

	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	resp, err := transport.RoundTrip(req)
	require.NoError(g.t, err)
	if resp.StatusCode == http.StatusSwitchingProtocols {
		resp.Body.Close()
		return response{status: resp.StatusCode, header: resp.Header}
	}
	return readResponse(g.t, resp)
}
