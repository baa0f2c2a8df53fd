package integrations

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	costConnections = 16
	costTokens      = 100 // different tokens in the load
	callsPerRound   = 4000
)

// envoyWithJWTFilter checks a JWT's signature, issuer and expiry, and remembers the result.
const envoyWithJWTFilter = `
static_resources:
  listeners:
  - address: {socket_address: {address: 127.0.0.1, port_value: %d}}
    filter_chains:
    - filters:
      - name: http
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          stat_prefix: web
          route_config: {virtual_hosts: [{name: apis, domains: ["*"], routes: [{match: {prefix: /}, route: {cluster: api}}]}]}
          http_filters:
          - name: jwt
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.filters.http.jwt_authn.v3.JwtAuthentication
              providers: {keyraft: {issuer: %q, local_jwks: {filename: jwks.json}, jwt_cache_config: {jwt_cache_size: 1000}}}
              rules: [{match: {prefix: /}, requires: {provider_name: keyraft}}]
          - name: router
            typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router}
  clusters:
  - name: api
    load_assignment: {cluster_name: api, endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: %d}}}}]}]}
`

// haproxyWithJWTVerify checks a JWT's signature for each call, since HAProxy has no cache for that.
const haproxyWithJWTVerify = `
defaults
    mode http
    timeout connect 5s
    timeout client 30s
    timeout server 30s
listen web
    bind %s
    http-request deny status 401 unless { http_auth_bearer,jwt_verify("ES256","key.pem") -m int 1 }
    server api %s
`

// guardedProxy is a proxy that checks Keyraft's tokens.
type guardedProxy struct {
	title, page string
	// start runs the proxy at the page's proxyPort, and returns the programs whose CPU time counts.
	start func(*proxyGuide) []*proc.Process
}

func guardedProxies() []guardedProxy {
	return []guardedProxy{
		{"Keyraft's own proxy", "nginx", func(p *proxyGuide) []*proc.Process {
			flags := fmt.Sprintf(" --proxy-listen %s --backend orders=http://%s", p.addr(proxyPort), p.addr(apiPort))
			return []*proc.Process{p.startScript("exec "+strings.TrimSpace(p.commands("Start the gateway"))+flags, proxyPort)}
		}},
		{"nginx and the gateway that it asks", "nginx", func(p *proxyGuide) []*proc.Process {
			p.requireDebian("nginx")
			p.startGateway()
			p.writeFile("nginx.conf", `daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
				http { access_log off; client_body_temp_path body; proxy_temp_path proxy; include keyraft.conf; }`)
			return []*proc.Process{p.gateway, p.startScript(`exec nginx -p "$PWD" -c nginx.conf`, proxyPort)}
		}},
		{"Envoy's own JWT filter, with its cache", "envoy", func(p *proxyGuide) []*proc.Process {
			installEnvoy(p.guide)
			p.savePublicKey()
			p.writeFile("jwt.yaml", fmt.Sprintf(envoyWithJWTFilter, p.ports[proxyPort], p.node.URL, p.ports[apiPort]))
			return []*proc.Process{p.startScript("exec envoy -c jwt.yaml --disable-hot-restart --concurrency 1 --log-level warn", proxyPort)}
		}},
		{"HAProxy's own `jwt_verify`", "haproxy", func(p *proxyGuide) []*proc.Process {
			p.requireDebian("haproxy")
			p.savePublicKey()
			p.writeFile("jwt.cfg", fmt.Sprintf(haproxyWithJWTVerify, p.addr(proxyPort), p.addr(apiPort)))
			return []*proc.Process{p.startScript("exec haproxy -f jwt.cfg", proxyPort)}
		}},
	}
}

// savePublicKey writes the key that signs access tokens into jwks.json and key.pem.
func (p *proxyGuide) savePublicKey() {
	token, err := jose.ParseSigned(strings.TrimSpace(p.issue("read")), []jose.SignatureAlgorithm{jose.ES256})
	require.NoError(p.t, err)
	jwks := send(p.t, "GET", p.node.URL+"/oauth2/jwks", "").body
	var keys jose.JSONWebKeySet
	require.NoError(p.t, json.Unmarshal([]byte(jwks), &keys))
	der, err := x509.MarshalPKIXPublicKey(keys.Key(token.Signatures[0].Header.KeyID)[0].Key)
	require.NoError(p.t, err)
	p.writeFile("jwks.json", jwks)
	p.writeFile("key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})))
}

// TestMeasureProxyCost is the command `make proxy-cost`. It prints the CPU time of a call with a known token through each proxy,
// and asserts nothing about it. KEYRAFT_COST_ROUNDS is the number of rounds, in each of which every proxy has a turn.
func TestMeasureProxyCost(t *testing.T) {
	rounds, _ := strconv.Atoi(os.Getenv("KEYRAFT_COST_ROUNDS"))
	if rounds < 1 {
		t.Skip("run make proxy-cost")
	}
	proxies := guardedProxies()
	turns, costs := make([]func() float64, len(proxies)), make([][]float64, len(proxies))
	for i, proxy := range proxies {
		turns[i] = proxy.prepare(t)
		turns[i]() // fills the caches
	}
	for range rounds {
		for i, turn := range turns {
			costs[i] = append(costs[i], turn())
		}
	}
	t.Cleanup(func() { results = nil })
	fmt.Printf("\n| Proxy | CPU time of a call | ÷ our own |\n|---|--:|--:|\n")
	for i, proxy := range proxies {
		fmt.Printf("| %s | %.0f µs | %.2f |\n", proxy.title, median(costs[i]), median(costs[i])/median(costs[0]))
	}
	fmt.Printf("\n%s, median of %d rounds\n", loadgen.Machine(), rounds)
}

// open prepares the page's files and starts an API that does no work.
func (m guardedProxy) open(t *testing.T) *guide {
	g := openGuide(t, m.page, proxyPort, apiPort, extAuthzPort, grpcPort)
	g.result.checks = []string{"cost"}

	listener, err := net.Listen("tcp", g.addr(apiPort))
	require.NoError(t, err)
	t.Cleanup(func() { listener.Close() })
	go fasthttp.Serve(listener, func(*fasthttp.RequestCtx) {})
	return g
}

// prepare starts the proxy, and returns a function that measures the CPU time of a call, in microseconds.
func (m guardedProxy) prepare(t *testing.T) func() float64 {
	p := &proxyGuide{guide: m.open(t), fronts: []int{proxyPort}}
	p.startKeyraft()
	p.run("Set up Keyraft")
	programs := m.start(p)
	p.awaitProxy() // proves that it refuses a request without a token

	client := proc.Client{ID: "shop", Secret: strings.TrimSpace(p.readFile("shop.secret"))}
	var requests []loadgen.Request
	for range costTokens {
		token, err := p.admin.IssueToken(t.Context(), client, "read")
		require.NoError(t, err)
		testwait.Within(t, patience, "the token passes", func() bool {
			return send(t, "GET", "http://"+p.addr(proxyPort)+"/orders/5", token).status == http.StatusOK
		})
		header := http.Header{"Authorization": {"Bearer " + token}}
		requests = append(requests, loadgen.Request{Path: "/orders/5", Header: header, Check: func([]byte) bool { return true }})
	}

	nextRequest := func(n uint64) loadgen.Request { return requests[n%costTokens] }
	script := loadgen.Script{Server: "http://" + p.addr(proxyPort), Request: nextRequest}

	readCPU := func() (microseconds float64) {
		for _, program := range programs {
			used, err := (&loadgen.Process{PID: program.PID()}).CPUTime()
			require.NoError(t, err)
			microseconds += float64(used.Microseconds())
		}
		return microseconds
	}

	return func() float64 {
		before := readCPU()
		sendRound(t, script)
		return (readCPU() - before) / callsPerRound
	}
}

func sendRound(t *testing.T, script loadgen.Script) {
	workers, err := script.NewWorkers(t.Context(), costConnections)
	require.NoError(t, err)
	var wg sync.WaitGroup
	for _, w := range workers {
		wg.Go(func() {
			defer w.Close()
			for n := range uint64(callsPerRound / costConnections) {
				if !assert.Empty(t, w.Do(n).Kind) {
					return
				}
			}
		})
	}
	wg.Wait()
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
