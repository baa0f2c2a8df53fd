// Package logins tests how long a login through another provider lasts, and what it says. Its nodes have no Raft, so that their
// clock can jump by days.
package logins

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/adminapi"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/httpapi/pages"
	"github.com/keyraft/keyraft/httpapi/scimapi"
	"github.com/keyraft/keyraft/httpapi/signalapi"
	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/testserver"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

type object = map[string]any

const day = 24 * time.Hour

func TestMain(m *testing.M) {
	// Closing any httptest.Server closes the idle connections of http.DefaultTransport, which can fail a parallel test's request.
	http.DefaultClient.Transport = http.DefaultTransport.(*http.Transport).Clone()
	m.Run()
}

// clock is the time of a node and its provider. It stands still, unless a real program must follow it.
type clock struct {
	start   time.Time
	ahead   atomic.Int64
	follows func(ahead time.Duration) // puts the real program's clock forward
}

func newClock() *clock { return &clock{start: time.Now()} }

func (c *clock) now() time.Time {
	if c.follows != nil {
		return time.Now().Add(time.Duration(c.ahead.Load()))
	}
	return c.start.Add(time.Duration(c.ahead.Load()))
}

func (c *clock) pass(d time.Duration) {
	if ahead := time.Duration(c.ahead.Add(int64(d))); c.follows != nil {
		c.follows(ahead)
	}
}

// node is a Keyraft with its default settings.
type node struct {
	*testserver.Services
	raw   *testnode.Node
	url   string
	admin *apitest.Client

	mu     sync.Mutex
	writes []command.Kind
}

type nodeOptions struct {
	issuer   string // "": its own address
	level    uint64
	patience time.Duration // 0: as long as the machine needs
}

func startNode(t *testing.T, c *clock, opts nodeOptions) *node {
	t.Helper()
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	n := &node{url: "http://" + ln.Addr().String()}
	n.raw = testnode.New(t, testnode.Options{Now: c.now, Issuer: cmp.Or(opts.issuer, n.url), Level: opts.level, Before: n.countWrite})

	settings, err := server.LoadConfig(map[string]string{"dev": "true", "log-level": "error"})
	require.NoError(t, err)
	settings.Now = c.now
	settings.RecheckPatience = cmp.Or(opts.patience, testwait.Patience)
	n.Services, err = testserver.Assemble(n.raw, settings)
	require.NoError(t, err)
	t.Cleanup(func() { n.PageDeps().Federation.Stop(t.Context()) })

	oauthRoutes, err := oauthapi.Routes(n.OAuthDeps())
	require.NoError(t, err)
	pageRoutes, err := pages.Routes(n.PageDeps())
	require.NoError(t, err)
	adminDeps := n.AdminDeps(noCluster(n.raw), func(*state.View) []string { return nil })
	adminRoutes, err := adminapi.Routes(adminDeps)
	require.NoError(t, err)

	scimRoutes := scimapi.Routes(scimapi.Deps{
		View: n.View, Shared: n.ClusterKeys, Issuer: n.SigningKeys.Issuer, Receipt: adminDeps.Gateways.Receipt, Service: adminDeps.SCIM,
	})

	routes := slices.Concat(oauthRoutes, pageRoutes, adminRoutes, scimRoutes, signalapi.Routes(adminDeps.Signals))
	testnode.Serve(t, ln, nil, httpapi.Config{
		Routes: routes, View: n.View, Translate: oauthapi.TranslateError, Limits: httpapi.Limits{RequestTimeout: 5 * testwait.Patience},
	})
	n.admin = apitest.NewClient(t, n.url, "Bearer "+testnode.AdminToken)
	return n
}

// noCluster returns the operations that the admin API requires, and that no test here uses.
func noCluster(n *testnode.Node) adminapi.Cluster {
	var c adminapi.Cluster
	for field, value := range reflect.ValueOf(&c).Elem().Fields() {
		if field.Type.Kind() == reflect.Func && field.Name != "Warnings" && field.Name != "Quorum" {
			value.Set(reflect.MakeFunc(field.Type, func([]reflect.Value) []reflect.Value { panic("there is no cluster for " + field.Name) }))
		}
	}
	c.Status = n.Status
	return c
}

func (n *node) countWrite(c command.Command) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.writes = append(n.writes, c.Kind())
	return nil
}

// takeWrites returns the kinds of the commands since the last call, with those that follow a response.
func (n *node) takeWrites(ctx context.Context) []command.Kind {
	n.Pipeline.FlushConfirmations(ctx)
	n.mu.Lock()
	defer n.mu.Unlock()
	writes := n.writes
	n.writes = nil
	return writes
}

func (n *node) create(path string, body object, changes ...object) apitest.Response {
	for _, change := range changes {
		maps.Copy(body, change)
	}
	return n.admin.Await(201, "POST", "/admin/v1/"+path, body)
}

func (n *node) patch(path string, body object) {
	n.admin.Await(200, "PATCH", "/admin/v1/"+path, apitest.MergePatch(apitest.ToJSON(body)))
}

// condition is how a provider answers.
type condition string

const (
	up      condition = "up"
	failing condition = "failing" // with 500
	silent  condition = "silent"  // it drops each connection, which a node would otherwise do after eight seconds
	hanging condition = "hanging" // until it is set to something else
)

// front is the address of a provider, at which a test can cut it off.
type front struct {
	*httptest.Server
	backend   atomic.Pointer[url.URL]
	condition atomic.Value
	hung      atomic.Int64
	redeemers sync.Map // the addresses from which its token endpoint was called
}

func newFront(t *testing.T) *front {
	f := new(front)
	f.set(up)
	transport := &http.Transport{DisableKeepAlives: true}
	proxy := &httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(f.backend.Load())
		r.Out.Host = r.In.Host
	}}

	f.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/token") {
			f.redeemers.Store(r.RemoteAddr, true)
		}
		if f.is(hanging) {
			f.hung.Add(1)
			testwait.Poll(func() bool { return !f.is(hanging) })
		}
		switch {
		case f.is(failing):
			w.WriteHeader(http.StatusInternalServerError)
		case f.is(silent):
			panic(http.ErrAbortHandler)
		default:
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(func() {
		f.set(silent)
		f.Close()
	})
	return f
}

func (f *front) set(c condition)     { f.condition.Store(c) }
func (f *front) is(c condition) bool { return f.condition.Load() == c }

func (f *front) leadTo(t *testing.T, backend string) {
	to, err := url.Parse(backend)
	require.NoError(t, err)
	f.backend.Store(to)
}
