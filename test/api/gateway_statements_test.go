package api

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const unreportedHeader = "X-Keyraft-Unreported-Gateways"

// billingFixture is a node at which a month has just begun, with the plans dear and cheap. A node takes long to accept a jump of its
// clock, so only its gateways' clocks can be set back.
type billingFixture struct {
	*fixture
	ahead      time.Duration // of the real time
	gatewayLag atomic.Int64
}

func newBillingFixture(t *testing.T) *billingFixture {
	f := &billingFixture{ahead: time.Until(time.Unix(plans.Month.End(time.Now().Unix())+1, 0))}
	node := apitest.StartWith(t, map[string]string{"dev": "true"}, func(c *server.Config) { c.Now = f.now })
	f.fixture = &fixture{Client: *adminOf(t, node), node: node, issuer: node.URL}
	f.create("plans", object{"name": "dear", "quota": perMonth(1000)})
	f.create("plans", object{"name": "cheap", "quota": perMonth(10)})
	return f
}

func (f *billingFixture) now() time.Time { return time.Now().Add(f.ahead) }

func (f *billingFixture) gatewayNow() time.Time {
	return f.now().Add(-time.Duration(f.gatewayLag.Load()))
}

func (f *billingFixture) month() string { return f.gatewayNow().UTC().Format("2006-01") }

// createOrders creates the API orders with a subscribed application, and returns the subscription's path.
func (f *billingFixture) createOrders(app string) string {
	f.create("apis", object{"name": "orders", "plans": []string{"dear", "cheap"}})
	return f.subscribe("orders", object{"application": path.Base(app)})
}

// publish is createOrders, and also returns an API key.
func (f *billingFixture) publish(app string) (subscription, key string) {
	return f.createOrders(app), f.Await(201, "POST", app+"/api-keys", object{}).Field("key")
}

// billedGateway is a gateway with a cache file, which fails open and can be cut off.
type billedGateway struct {
	*core.Gateway
	f                *billingFixture
	credential, file string
	isCutOff         atomic.Bool
	stop             func()
}

func (f *billingFixture) addGateway(name string) *billedGateway {
	g := &billedGateway{f: f, file: filepath.Join(f.t.TempDir(), "cache")}
	g.credential = f.create("gateways", object{"name": name})["credential"].(string)
	g.start()
	f.t.Cleanup(func() { g.stop() })
	return g
}

type cuttableTransport struct {
	http.RoundTripper
	isCut *atomic.Bool
}

func (c cuttableTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if c.isCut.Load() {
		return nil, errors.New("the network is cut")
	}
	return c.RoundTripper.RoundTrip(r)
}

func (g *billedGateway) start() {
	var err error
	g.Gateway, err = core.New(core.Config{
		Nodes: []string{g.f.node.URL}, Credential: func(context.Context) (string, error) { return g.credential, nil },
		CacheFile: g.file, FailMode: core.FailOpen, Clock: core.Clock{Now: g.f.gatewayNow},
		WrapTransport: func(next http.RoundTripper) http.RoundTripper { return cuttableTransport{next, &g.isCutOff} },
	})
	require.NoError(g.f.t, err)

	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func(g *core.Gateway) { done <- g.Run(ctx) }(g.Gateway)
	g.stop = sync.OnceFunc(func() { cancel(); <-done })
}

func (g *billedGateway) restart() {
	g.stop()
	g.start()
}

// catchUp waits until the gateway has all changes, and can start from its cache file.
func (g *billedGateway) catchUp() {
	testwait.Until(g.f.t, "the gateway has every event", func() bool {
		process, _ := os.ReadFile(g.file + ".process")
		status := g.Status()
		return !status.Refusing && status.Head == g.f.node.LocalView().Head() && strings.Contains(string(process), `"resumable":true`)
	})
}

// call sends n calls to orders, and returns how many of them its backend gets.
func (g *billedGateway) call(key string, n int) (served int) {
	for range n {
		if _, err := g.Validate(g.f.t.Context(), core.Request{APIKey: key, API: "orders"}); err == nil {
			served++
		}
	}
	return served
}

// readBill returns the served calls in a statement by "name plan", and how many gateways have not reported.
func (c *Client) readBill(query string) (served map[string]int, unreported string) {
	r := c.Await(200, "GET", "/admin/v1/apis/orders/statement?month="+query, nil)
	rows, err := csv.NewReader(strings.NewReader(r.Body)).ReadAll()
	require.NoError(c.t, err)

	served = map[string]int{}
	for _, row := range rows[1:] {
		if n, _ := strconv.Atoi(row[6]); n > 0 {
			served[row[2]+" "+row[4]] += n
		}
	}
	return served, r.Header.Get(unreportedHeader)
}

func (c *Client) awaitBill(query string, want map[string]int, wantUnreported string) {
	c.t.Helper()
	var served map[string]int
	var unreported string
	testwait.Poll(func() bool {
		served, unreported = c.readBill(query)
		return assert.ObjectsAreEqual(want, served) && unreported == wantUnreported
	})
	require.Equal(c.t, want, served, query)
	require.Equal(c.t, wantUnreported, unreported, query)
}

func (c *Client) listDeletedAPIs() (queries []string) {
	for _, item := range c.Await(200, "GET", "/admin/v1/usage/deleted-apis", nil).JSON["items"].([]any) {
		queries = append(queries, fmt.Sprintf("&created_at_ms=%.0f", item.(object)["created_at_ms"]))
	}
	return queries
}

func TestEachStatementEqualsWhatItsBackendGot(t *testing.T) {
	t.Parallel()
	f := newBillingFixture(t)
	second := f.month()
	f.gatewayLag.Store(int64(4 * time.Minute))
	first := f.month()
	require.NotEqual(t, first, second)

	app := f.createApp("Shop")
	subscription, key := f.publish(app)
	east, west := f.addGateway("east"), f.addGateway("west")
	east.catchUp()
	west.catchUp()

	require.Equal(t, 7, east.call(key, 4)+west.call(key, 3))
	f.awaitBill(first, map[string]int{"Shop dear": 7}, "0")

	// The gateway in the west learns of nothing that follows, so its backend is that of the first API, on the first plan.
	west.isCutOff.Store(true)
	require.Equal(t, 20, west.call(key, 20))
	f.awaitBill(second, map[string]int{}, "1")
	west.stop()
	f.Await(200, "PATCH", subscription, object{"plan": "cheap"})
	east.catchUp()
	require.Equal(t, 1, east.call(key, 1))
	west.start()
	testwait.Until(t, "a call passes from the cache file", func() bool { return west.call(key, 1) == 1 })

	f.gatewayLag.Store(0)
	require.Equal(t, 2, east.call(key, 2))
	require.Equal(t, 5, west.call(key, 5))

	f.Await(204, "DELETE", "/admin/v1/apis/orders?purge=true", nil)
	f.createOrders(app)
	east.catchUp()
	require.Equal(t, 9, east.call(key, 9))
	require.Equal(t, 6, west.call(key, 6))
	west.stop()
	saved, err := os.ReadFile(west.file + ".counts")
	require.NoError(t, err)

	earlier := f.listDeletedAPIs()
	require.Len(t, earlier, 1)
	checkAll := func() {
		t.Helper()
		f.awaitBill(first+earlier[0], map[string]int{"Shop dear": 7 + 20 + 1, "Shop cheap": 1}, "0")
		f.awaitBill(second+earlier[0], map[string]int{"Shop dear": 5 + 6, "Shop cheap": 2}, "0")
		f.awaitBill(first, map[string]int{}, "0")
		f.awaitBill(second, map[string]int{"Shop dear": 9}, "0")
	}
	west.isCutOff.Store(false)
	west.start()
	checkAll()

	west.stop() // as if it had crashed before it has removed the file
	require.NoError(t, os.WriteFile(west.file+".counts", saved, 0o600))
	west.start()
	testwait.Until(t, "the saved counts are sent again", func() bool { _, err := os.Stat(west.file + ".counts"); return err != nil })
	require.NoError(t, f.node.Counts.Flush(t.Context()))
	checkAll()
}

func TestUsedUpQuotaOutlastsARestartWithoutTheCluster(t *testing.T) {
	t.Parallel()
	f := newBillingFixture(t)
	subscription, key := f.publish(f.createApp("Shop"))
	f.Await(200, "PATCH", subscription, object{"plan": "cheap"})
	g := f.addGateway("edge")
	g.catchUp()
	require.Equal(t, 6, g.call(key, 6))
	f.awaitBill(f.month(), map[string]int{"Shop cheap": 6}, "0")

	g.isCutOff.Store(true)
	require.Equal(t, 4, g.call(key, 20))
	testwait.Until(t, "the counts are saved against a crash", func() bool {
		saved, _ := os.ReadFile(g.file + ".counts")
		return strings.Contains(string(saved), `"throttled":`) && strings.Contains(string(saved), `"month_calls":`)
	})
	g.restart()
	testwait.Until(t, "the gateway serves from its cache file", func() bool {
		_, err := g.Validate(t.Context(), core.Request{APIKey: key, API: "orders"})
		require.Error(t, err)
		return core.ReasonOf(err) == core.QuotaExceeded
	})

	g.isCutOff.Store(false)
	f.awaitBill(f.month(), map[string]int{"Shop cheap": 10}, "0")
	assert.Zero(t, g.call(key, 1))
}

func TestOnlyAdministratorsReadTheUsageOfAnEarlierNamesake(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	ann, bob := b.createAPIDeveloper("ann"), b.createAPIDeveloper("bob")
	month := time.Now().UTC().Format("2006-01")
	statement := "/admin/v1/apis/orders/statement?month=" + month
	ann.Await(201, "POST", "/admin/v1/apis", object{"name": "orders", "context": "/orders"})
	b.confirmAPIs("orders")
	app := b.createApp("Shop")
	b.subscribe("orders", object{"application": path.Base(app)})
	call := core.Request{APIKey: b.Await(201, "POST", app+"/api-keys", object{}).Field("key"), API: "orders"}
	b.awaitChanges()
	require.Empty(t, b.reason(call))

	ann.Await(204, "DELETE", "/admin/v1/apis/orders", nil)
	ann.awaitBill(month, map[string]int{"Shop ": 1}, "0")
	earlier := ann.listDeletedAPIs()
	require.Len(t, earlier, 1)
	assert.Empty(t, bob.listDeletedAPIs())
	bob.Await(404, "GET", statement, nil)

	b.create("apis", object{"name": "orders", "context": "/orders", "owner": path.Base(b.pathOfUser("bob"))})
	bob.awaitBill(month, map[string]int{}, "0")
	for _, developer := range []*Client{ann, bob} {
		assert.Empty(t, developer.listDeletedAPIs())
		developer.Await(404, "GET", statement+earlier[0], nil)
		developer.Await(404, "GET", "/admin/v1/apis/orders/usage?by=day"+earlier[0], nil)
	}
	b.awaitBill(month+earlier[0], map[string]int{"Shop ": 1}, "0")
	assert.Contains(t, b.Await(200, "GET", "/admin/v1/apis/orders/usage?by=day"+earlier[0], nil).Body, `"application_name":"Shop"`)
	b.Await(404, "GET", statement+"&created_at_ms=5", nil)
	b.Await(400, "GET", statement+"&created_at_ms=then", nil)
}

func TestUsageShowsWhoCallsAfterTheSunset(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"approval", "open"} {
		b := newLedgerFixture(t)
		b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"subscription": policy})
		app := b.createApp("Shop")
		key := b.Await(201, "POST", app+"/api-keys", object{}).Field("key")
		job := b.createMachine("job", nil)
		if policy != "open" {
			b.subscribe("ledger", object{"application": path.Base(app)})
			b.subscribe("ledger", object{"client_id": "job"})
		}
		token := job.getLedgerToken()
		b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"deprecated": true, "sunset_at": time.Now().Unix() - 1})
		b.awaitChanges()

		for _, r := range []core.Request{{Token: token}, {APIKey: key}, {Token: token + "x"}, {APIKey: key + "x"}, {}} {
			r.API = "ledger"
			require.Equal(t, core.APISunset, b.reason(r))
		}
		b.awaitUsage("/admin/v1/apis/ledger", plans.Figures{Refused: 5})
		usage := b.Await(200, "GET", "/admin/v1/apis/ledger/usage", nil)
		assert.Len(t, usage.JSON["subscribers"], 2, policy)
		assert.Contains(t, usage.Body, `"application_name":"Shop"`, policy)
		assert.Contains(t, usage.Body, `"client_id":"job"`, policy)
		assert.EqualValues(t, 3, usage.JSON["others"].(object)["refused"], policy)
	}
}

func TestPartnerSeesHerQuotaAtAnOpenAPI(t *testing.T) {
	t.Parallel()
	b := newPlanFixture(t)
	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"partners": true})
	pat := b.signInAsPartner()
	app := pat.createApp("Shop")
	key := pat.Await(201, "POST", app+"/api-keys", object{}).Field("key")
	assert.Empty(t, pat.Await(200, "GET", app+"/open-api-usage", nil).JSON["items"])
	b.awaitChanges()
	for range 4 {
		b.reason(core.Request{APIKey: key, API: "ledger"})
	}

	for range 2 { // from the leader's memory, and then from the store
		var body string
		testwait.Until(t, "the last call is reported", func() bool {
			body = pat.Await(200, "GET", app+"/open-api-usage?api=ledger&key_type=PRODUCTION", nil).Body
			return strings.Contains(body, "quota_exceeded")
		})
		assert.Contains(t, body, `"api":"ledger"`)
		assert.Contains(t, body, `"limit":3,"per":"month","used":3,"remaining":0`)
		require.NoError(t, b.node.Counts.Flush(t.Context()))
	}
	assert.Empty(t, pat.Await(200, "GET", app+"/open-api-usage?api=other", nil).JSON["items"])
	b.signInAsDeveloper("eve", object{}).Await(404, "GET", app+"/open-api-usage", nil)
}
