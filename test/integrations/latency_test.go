package integrations

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	latencyTarget = 1.15
	latencyTokens = 100 // different tokens in the load
	// In a round, the two sides take turns. Both sides then suffer alike from other work on the machine.
	turnsPerRound   = 20
	requestsPerTurn = 50
)

// measuredProxy says how to run a proxy with the configuration of its guide page.
type measuredProxy struct {
	page    string
	install func(*guide)
	start   func(*guide)
}

// TestMeasureProxyLatency is the command `make proxy-latency`. It compares a proxy that asks the gateway with
// the same proxy that asks an empty responder. It prints the results and asserts nothing about them.
//
// KEYRAFT_LATENCY_ROUNDS is the number of rounds. KEYRAFT_INTEGRATIONS selects the proxies.
func TestMeasureProxyLatency(t *testing.T) {
	rounds, _ := strconv.Atoi(os.Getenv("KEYRAFT_LATENCY_ROUNDS"))
	if rounds < 1 {
		t.Skip("run make proxy-latency")
	}
	startFromPage := func(heading string) func(*guide) {
		return func(g *guide) { g.start(heading, proxyPort) }
	}
	table := "| proxy | empty responder | gateway | ratio | lowest and highest round | at most 1.15 |\n|---|---:|---:|---:|---:|---|\n"
	for _, proxy := range []measuredProxy{
		{"nginx", func(g *guide) { g.requireDebian("nginx") }, startNginx},
		{"traefik", installTraefik, startFromPage("Configure Traefik")},
		{"caddy", installCaddy, startFromPage("Configure Caddy")},
		{"envoy", installEnvoy, startFromPage("Configure Envoy")},
	} {
		t.Run(proxy.page, func(t *testing.T) { table += proxy.measure(t, rounds) })
	}
	results = nil // the table of the guides does not belong to this command
	fmt.Printf("\n%s\n%d cores, %s/%s, %s, median of %d rounds\n", table, runtime.NumCPU(), runtime.GOOS, runtime.GOARCH, runtime.Version(), rounds)
}

// open prepares the page's files, installs the proxy and starts an API that does no work.
func (m measuredProxy) open(t *testing.T) *guide {
	g := openGuide(t, m.page, proxyPort, apiPort, extAuthzPort, grpcPort)
	g.result.checks = []string{"latency"}
	m.install(g)
	listener, err := net.Listen("tcp", g.addr(apiPort))
	require.NoError(t, err)
	t.Cleanup(func() { listener.Close() })
	go fasthttp.Serve(listener, func(*fasthttp.RequestCtx) {})
	return g
}

// measure returns the table row of one proxy.
func (m measuredProxy) measure(t *testing.T, rounds int) string {
	withGateway := m.open(t)
	withGateway.startKeyraft()
	withGateway.run("Set up Keyraft")
	p := &proxyGuide{guide: withGateway, fronts: []int{proxyPort}}
	p.startGateway()
	m.start(withGateway)

	withEmpty := m.open(t)
	self, err := os.Executable()
	require.NoError(t, err)
	withEmpty.startScript(fmt.Sprintf("KEYRAFT_EMPTY_RESPONDER=%s,%s exec %q -test.run '^TestServeEmptyResponder$'",
		withEmpty.addr(gatewayPort), withEmpty.addr(grpcPort), self), gatewayPort, grpcPort)
	m.start(withEmpty)

	client := proc.Client{ID: "shop", Secret: strings.TrimSpace(p.readFile("shop.secret"))}
	var tokens []string
	for range latencyTokens {
		token, err := withGateway.admin.IssueToken(t.Context(), client, "read")
		require.NoError(t, err)
		tokens = append(tokens, token)
	}
	p.awaitProxy() // proves that the proxy refuses a request without a token
	empty := newLatencyProbe(t, withEmpty.addr(proxyPort), tokens)
	gateway := newLatencyProbe(t, withGateway.addr(proxyPort), tokens)

	var emptyTimes, gatewayTimes, ratios []float64
	for round := range rounds + 1 {
		var a, b []float64
		for range turnsPerRound / 2 {
			a = empty.measureTurn(a)
			b = gateway.measureTurn(b)
			b = gateway.measureTurn(b)
			a = empty.measureTurn(a)
		}
		if round == 0 {
			continue // warms up the connections and the gateway's cache
		}
		emptyTimes = append(emptyTimes, median(a))
		gatewayTimes = append(gatewayTimes, median(b))
		ratios = append(ratios, median(b)/median(a))
	}
	met := "yes"
	if median(ratios) > latencyTarget {
		met = "no"
	}
	return fmt.Sprintf("| %s %s | %.0f µs | %.0f µs | %.3f | %.2f to %.2f | %s |\n", withGateway.result.title, withGateway.result.version,
		median(emptyTimes), median(gatewayTimes), median(ratios), slices.Min(ratios), slices.Max(ratios), met)
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// latencyProbe sends requests one after another over one connection. It does as little as possible, because
// its own time would make the ratio look better.
type latencyProbe struct {
	t        *testing.T
	addr     string
	conn     net.Conn
	reader   *bufio.Reader
	requests [][]byte
	sent     int
	response fasthttp.Response
}

func newLatencyProbe(t *testing.T, addr string, tokens []string) *latencyProbe {
	p := &latencyProbe{t: t, addr: addr}
	for _, token := range tokens {
		p.requests = append(p.requests, fmt.Appendf(nil, "GET /orders/5 HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\n\r\n", addr, token))
	}
	testwait.Within(t, patience, "the proxy has loaded its routes", func() bool {
		return send(t, "GET", "http://"+addr+"/orders/5", tokens[0]).status == fasthttp.StatusOK
	})
	p.connect()
	t.Cleanup(func() { p.conn.Close() })
	return p
}

func (p *latencyProbe) connect() {
	var err error
	p.conn, err = net.Dial("tcp", p.addr)
	require.NoError(p.t, err)
	p.reader = bufio.NewReader(p.conn)
}

// measureTurn sends the requests of one turn and appends their latencies, in microseconds.
func (p *latencyProbe) measureTurn(latencies []float64) []float64 {
	for range requestsPerTurn {
		request := p.requests[p.sent%len(p.requests)]
		p.sent++
		start := time.Now()
		_, err := p.conn.Write(request)
		if err == nil {
			err = p.response.Read(p.reader)
		}
		latencies = append(latencies, float64(time.Since(start))/float64(time.Microsecond))
		require.NoError(p.t, err)
		require.Equal(p.t, fasthttp.StatusOK, p.response.StatusCode())
		if p.response.ConnectionClose() { // nginx ends a connection after 1,000 requests
			p.conn.Close()
			p.connect()
		}
	}
	return latencies
}

// emptyAuthorizer lets every request pass without looking at it.
type emptyAuthorizer struct {
	authv3.UnimplementedAuthorizationServer
}

func (emptyAuthorizer) Check(context.Context, *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	return &authv3.CheckResponse{Status: status.New(codes.OK, "").Proto()}, nil
}

// TestServeEmptyResponder is the empty responder of TestMeasureProxyLatency. It runs in its own process, like
// the gateway, and uses the same server libraries. It reads no header and sends no identity.
func TestServeEmptyResponder(t *testing.T) {
	httpAddr, grpcAddr, ok := strings.Cut(os.Getenv("KEYRAFT_EMPTY_RESPONDER"), ",")
	if !ok {
		t.Skip("TestMeasureProxyLatency starts this test")
	}
	listener, err := net.Listen("tcp", grpcAddr)
	require.NoError(t, err)
	server := grpc.NewServer(grpc.NumStreamWorkers(uint32(4 * runtime.GOMAXPROCS(0))))
	authv3.RegisterAuthorizationServer(server, emptyAuthorizer{})
	go server.Serve(listener)
	require.NoError(t, fasthttp.ListenAndServe(httpAddr, func(c *fasthttp.RequestCtx) { c.SetStatusCode(fasthttp.StatusNoContent) }))
}
