package integrations

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// The ports of docs/operate/gateways.md, and those that stand for its second machine.
const balancerPort, firstProxy, firstStatus, secondProxy, secondStatus = 8000, 8080, 9768, 8081, 9769

// openGatewayOperation opens that page with a node, and an API whose backend is the handler. It returns a token for that API.
func openGatewayOperation(t *testing.T, backend http.HandlerFunc) (g *guide, token string) {
	g = openPage(t, "../../docs/operate/gateways.md", balancerPort, firstProxy, secondProxy, secondStatus, apiPort)
	g.startKeyraft()
	g.serve(apiPort, backend)
	g.runScript(`keyraft gateway register edge --credential-out gateway.cred
		keyraft api create orders --context /orders --backend http://` + g.addr(apiPort) + `
		keyraft client create --id billing --secret-out billing.secret
		keyraft subscription create orders --client-id billing`)
	return g, g.runScript("keyraft token issue --client-id billing --client-secret-file billing.secret")
}

// startOwnProxy starts a gateway with the default shutdown_delay, and waits until it is ready.
func (g *guide) startOwnProxy(proxy, status int, flags string) *proc.Process {
	p := g.startScript(fmt.Sprintf("unset KEYRAFT_GATEWAY_SHUTDOWN_DELAY; exec keyraft gateway --nodes $KEYRAFT_ADDR "+
		"--credential-file gateway.cred --allow-backend 'http://127.0.0.1:*' --proxy-listen %s --listen %s %s",
		g.addr(proxy), g.addr(status), flags), status)
	g.t.Cleanup(p.Kill)
	g.awaitReadiness(status, http.StatusOK)
	return p
}

func (g *guide) awaitReadiness(port, status int) {
	testwait.Until(g.t, "an answer of /readyz", func() bool { return send(g.t, "GET", "http://"+g.addr(port)+"/readyz", "").status == status })
}

func TestGatewaysBehindHAProxyRestartWithoutLosingACall(t *testing.T) {
	testsuite.Join(t, "proxies")
	testsuite.Program(t, "haproxy", "haproxy")
	var arrived atomic.Int64
	g, token := openGatewayOperation(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if arrived.Add(1)%500 == 0 {
			time.Sleep(time.Second)
		}
		_, _ = w.Write(body)
	})
	for i, ports := range [][2]int{{firstProxy, firstStatus}, {secondProxy, secondStatus}} {
		g.replace(fmt.Sprintf("10.0.0.%d:%d port %d", i+1, g.ports[firstProxy], g.ports[firstStatus]),
			fmt.Sprintf("%s port %d", g.addr(ports[0]), g.ports[ports[1]]))
	}
	g.replace("bind :", "bind 127.0.0.1:")
	const flags = "--trusted-hops 2"
	first, second := g.startOwnProxy(firstProxy, firstStatus, flags), g.startOwnProxy(secondProxy, secondStatus, flags)
	g.startScript("exec haproxy -db -f haproxy.cfg", balancerPort)

	const callers, least = 12, 10_000
	var sent atomic.Int64
	var isOver atomic.Bool
	var calling sync.WaitGroup
	for range callers {
		calling.Go(func() {
			client := &http.Client{Transport: &http.Transport{}, Timeout: patience}
			defer client.CloseIdleConnections()
			for !isOver.Load() {
				if err := postAndCompare(client, "http://"+g.addr(balancerPort)+"/orders", token, fmt.Sprint(sent.Add(1))); err != nil {
					t.Error(err)
					return
				}
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
	stopCalling := func() {
		isOver.Store(true)
		calling.Wait()
	}
	defer stopCalling()

	restart := func(p *proc.Process, proxy, status int) *proc.Process {
		require.Zero(t, p.Terminate(patience))
		p = g.startOwnProxy(proxy, status, flags)
		time.Sleep(1500 * time.Millisecond) // for HAProxy's next check
		return p
	}
	for sent.Load() < least && !t.Failed() {
		first = restart(first, firstProxy, firstStatus)
		second = restart(second, secondProxy, secondStatus)
	}
	stopCalling()
	t.Logf("%d calls", sent.Load())
	assert.Equal(t, sent.Load(), arrived.Load(), "each call arrives once")
}

func postAndCompare(client *http.Client, url, token, body string) error {
	request, err := http.NewRequest(http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	request.GetBody = nil // so that the client repeats nothing

	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if got, err := io.ReadAll(response.Body); err != nil || string(got) != body {
		return fmt.Errorf("call %s got %d %q: %w", body, response.StatusCode, got, err)
	}
	return nil
}

func TestCtrlCOrASecondSignalSkipsTheShutdownDelay(t *testing.T) {
	testsuite.Join(t, "proxies")
	g, _ := openGatewayOperation(t, nil)

	p := g.startOwnProxy(firstProxy, firstStatus, "--shutdown-delay 10m")
	require.NoError(t, p.Signal(syscall.SIGTERM))
	g.awaitReadiness(firstStatus, http.StatusServiceUnavailable)
	assert.Zero(t, p.Terminate(patience))

	p = g.startOwnProxy(firstProxy, firstStatus, "--shutdown-delay 10m")
	require.NoError(t, p.Signal(syscall.SIGINT))
	code, err := p.Wait(patience)
	require.NoError(t, err)
	assert.Zero(t, code)
}

func TestAGatewayOutlivesTheReaderOfItsAccessLog(t *testing.T) {
	testsuite.Join(t, "proxies")
	g, token := openGatewayOperation(t, func(http.ResponseWriter, *http.Request) {})
	g.startOwnProxy(firstProxy, firstStatus, "--access-log stdout > >(head -n 2)")

	testwait.Until(t, "a line to be lost", func() bool {
		require.Equal(t, 200, send(t, "GET", "http://"+g.addr(firstProxy)+"/orders", token).status)
		return !strings.Contains(send(t, "GET", "http://"+g.addr(firstStatus)+"/metrics", "").body, "access_log_dropped_total 0")
	})
}

func TestGoAccessReadsTheAccessLogThatLogrotateHasRotated(t *testing.T) {
	testsuite.Join(t, "proxies")
	testsuite.Program(t, "goaccess", "goaccess")
	testsuite.Program(t, "logrotate", "logrotate")
	g, token := openGatewayOperation(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			<-r.Context().Done()
		}
		time.Sleep(20 * time.Millisecond)
		_, _ = io.WriteString(w, "0123456789")
	})
	g.replace("/var/log/keyraft-gateway", g.dir)
	g.replace("su keyraft-gateway keyraft-gateway", "")
	g.replace("report.html", "report.json")
	g.startOwnProxy(firstProxy, firstStatus, "--access-log access.log --trusted-hops 2")
	proxy := "http://" + g.addr(firstProxy)
	awaitLines := func(count int) {
		testwait.Until(t, "the lines", func() bool {
			content, _ := os.ReadFile(filepath.Join(g.dir, "access.log"))
			return strings.Count(string(content), "\n") == count
		})
	}

	send(t, "GET", proxy+"/orders/old", token)
	awaitLines(1)
	g.runScript("logrotate --force --state logrotate.state logrotate.conf; grep /orders/old access.log.1")

	send(t, "GET", proxy+"/orders/1?page=2", token, "X-Forwarded-For", "192.0.2.7:4711")
	send(t, "GET", proxy+"/orders/1", token, "X-Forwarded-For", "2001:db8::7")
	send(t, "POST", proxy+"/orders/2", "")
	send(t, "GET", proxy+"/nowhere", "")
	send(t, "GET", "http://"+g.addr(firstStatus)+"/validate?api=orders", token, "X-Forwarded-Method", "GET", "X-Forwarded-Uri", "/orders/3")
	send(t, "GET", "http://"+g.addr(firstStatus)+"/validate?api=orders", token) // a proxy that tells neither method nor path
	g.runScript("! curl -s -m 0.5 -X PUT -H 'Authorization: Bearer " + token + "' " + proxy + "/orders/4")
	awaitLines(7)
	g.run("Read it with GoAccess")

	type entry struct {
		Data  string
		Avgts int // microseconds
		Items []entry
	}
	var report struct {
		General struct {
			Valid  int `json:"valid_requests"`
			Failed int `json:"failed_requests"`
		}
		Requests, Hosts, Vhosts struct{ Data []entry }
		Users                   struct{ Data []entry } `json:"remote_user"`
		Statuses                struct{ Data []entry } `json:"status_codes"`
	}
	content, err := os.ReadFile(filepath.Join(g.dir, "report.json"))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(content, &report))

	assert.Equal(t, 7, report.General.Valid)
	assert.Zero(t, report.General.Failed)
	require.NotEmpty(t, report.Requests.Data)
	assert.Equal(t, "/orders/1", report.Requests.Data[0].Data)
	assert.GreaterOrEqual(t, report.Requests.Data[0].Avgts, 20_000)
	assert.Contains(t, fmt.Sprint(report.Hosts), "192.0.2.7")
	assert.Contains(t, fmt.Sprint(report.Hosts), "2001:db8::7")
	assert.Contains(t, fmt.Sprint(report.Vhosts), "orders")
	assert.Contains(t, fmt.Sprint(report.Users), "billing")
	assert.Contains(t, fmt.Sprint(report.Statuses), "499 - ")
}
