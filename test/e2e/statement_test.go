package e2e

import (
	"context"
	"encoding/csv"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// countingBackend counts the requests that it gets. It answers /fault with 500, and /broken not at all.
type countingBackend struct {
	addr   string
	got    atomic.Int64
	server *http.Server
}

func (b *countingBackend) start(t *testing.T) {
	b.server = &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b.got.Add(1)
		switch {
		case strings.HasSuffix(r.URL.Path, "/fault"):
			w.WriteHeader(http.StatusInternalServerError)
		case strings.HasSuffix(r.URL.Path, "/broken"):
			panic(http.ErrAbortHandler)
		}
	})}
	b.server.SetKeepAlivesEnabled(false) // or the proxy could write to a connection that the outage has just closed
	go b.server.Serve(must(net.Listen("tcp", b.addr))(t))
	t.Cleanup(func() { _ = b.server.Close() })
}

func TestStatementEqualsWhatTheBackendGot(t *testing.T) {
	w, nodes := startCluster(t)
	first := nodes[0]
	run := func(args string) string {
		result := w.cli(first, "", strings.Fields(args)...)
		require.Zero(t, result.code, "%s: %s", args, result.err)
		return result.out
	}
	create := func(path string, body map[string]any) (answer struct{ ID, Key string }) {
		require.NoError(t, first.Write(w.stepContext(), "POST", path, body, &answer))
		return answer
	}

	run("plan create small --quota 10/month")
	create("/admin/v1/apis", map[string]any{"name": "orders", "context": "/orders", "plans": []string{"small"}, "api_keys": true})
	backend := &countingBackend{addr: findLastingAddr(t)}
	backend.start(t)
	var edges []*gatewayProcess
	for _, name := range []string{"east", "west"} {
		edges = append(edges, w.startGateway(name, nodes, "--backend", "orders=http://"+backend.addr, "--proxy-listen", "127.0.0.1:0"))
	}

	call := func(edge *gatewayProcess, key, path string) int {
		status, _, _ := w.get("http://"+edge.ready.ProxyListen+"/orders"+path, key, nil)
		return status
	}
	expect := func(want, times int, edge *gatewayProcess, key, path string) {
		t.Helper()
		for range times {
			require.Equal(t, want, call(edge, key, path))
		}
	}
	// A receipt shows that the gateways know all that came before it.
	awaitGateways := func() {
		must(first.RevokeTarget(w.stepContext(), map[string]any{"client_id": w.client.ID}, 10*time.Second))(t)
	}
	addPartner := func(person, name string) (user, application, key string) {
		user = create("/admin/v1/users", map[string]any{"username": person, "roles": []string{"developer"}}).ID
		application = create("/devportal/v1/applications", map[string]any{"name": name, "owner": user}).ID
		create("/admin/v1/subscriptions", map[string]any{"api": "orders", "application": application})
		key = create("/devportal/v1/applications/"+application+"/api-keys", map[string]any{}).Key
		awaitGateways()
		return user, application, key
	}

	_, _, shop := addPartner("ann", "Shop")
	expect(200, 3, edges[0], shop, "/1")
	expect(500, 1, edges[0], shop, "/fault")
	expect(502, 1, edges[0], shop, "/broken")

	require.NoError(t, backend.server.Close())
	expect(502, 20, edges[0], shop, "/1") // twice the quota
	backend.start(t)

	_, deleted, key := addPartner("bob", "Gone")
	expect(200, 2, edges[1], key, "/1")
	run("application delete " + deleted + " --yes")
	run("operator transfer-leader")
	w.awaitLeader(nodes...)

	purgedUser, purged, key := addPartner("cleo", "=Brief")
	expect(200, 4, edges[1], key, "/1")
	run("application delete " + purged + " --purge --yes")
	run("user delete cleo --purge --yes")

	w.await("the first gateway's report", func(context.Context) error {
		usage := strings.Join(strings.Fields(w.cli(first, "", "usage", "orders", "--application", "Shop", "--by", "month").out), " ")
		if !strings.Contains(usage, " 5 20 0 0 ") {
			return fmt.Errorf("the usage is %s", usage)
		}
		return nil
	})
	expect(200, 5, edges[1], shop, "/1") // the other gateway knows that the failed calls were given back
	expect(429, 1, edges[1], shop, "/1")

	want := strings.Join([]string{
		"name owner plan key_type served failed refused throttled",
		"'=Brief " + purgedUser + " small PRODUCTION 4 0 0 0",
		"Gone bob small PRODUCTION 2 0 0 0",
		"Shop ann small PRODUCTION 10 20 0 1",
	}, "\n")
	assert.EqualValues(t, 4+2+10, backend.got.Load())
	checkAll := func(context.Context) error {
		for _, n := range nodes {
			var got []string
			text := w.cli(n, "", "statement", "orders", "--month", time.Now().UTC().Format("2006-01")).out
			for _, row := range must(csv.NewReader(strings.NewReader(text)).ReadAll())(t) {
				got = append(got, strings.Join(row[2:10], " "))
			}
			if strings.Join(got, "\n") != want {
				return fmt.Errorf("the statement at %s is\n%s", n.name, text)
			}
		}
		return nil
	}
	w.await("the statement", checkAll)

	for _, edge := range edges {
		edge.proc.Terminate(time.Minute)
	}
	run("operator transfer-leader")
	w.await("the same statement from the next leader", checkAll)

	run("api delete orders --purge --yes")
	w.await("the same statement after a purge", checkAll)
}
