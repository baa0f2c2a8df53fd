package api

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/tenants/traffic"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func listRefusals(t *testing.T, admin *apitest.Client, query string) []*refusals.Record {
	t.Helper()
	return getAs[traffic.Refusals](t, admin, "/admin/v1/refusals?"+query).Items
}

// awaitRefusal is findRefusal for what a gateway has yet to report.
func awaitRefusal(t *testing.T, admin *apitest.Client, header http.Header) *refusals.Record {
	t.Helper()
	require.NotEmpty(t, header.Get("X-Request-Id"))
	testwait.Until(t, "the gateway's report", func() bool { return len(listRefusals(t, admin, "request_id="+header.Get("X-Request-Id"))) > 0 })
	return findRefusal(t, admin, header)
}

func TestTheRequestIDOfEveryListenerFindsItsRefusal(t *testing.T) {
	t.Parallel()

	f := newMCPFixture(t)
	token := f.issue("orders:read", mcp)
	const secret = "tiger~lily.Moon~river.9"
	proxy, check, extAuthz := f.at(t, "proxy_listen"), f.at(t, "listen"), f.at(t, "ext_authz_listen")

	conn, err := grpc.NewClient(f.addr["ext_authz_grpc_listen"], grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	_, err = authv3.NewAuthorizationClient(conn).Check(t.Context(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
		ContextExtensions: map[string]string{"api": "plain"},
		Request: &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{
			Method: "GET", Path: "/plain", Headers: map[string]string{"x-request-id": "of-envoy"},
		}},
	}})
	require.NoError(t, err)

	for name, c := range map[string]struct {
		header                    http.Header
		reason, api, path, client string
	}{
		"forward auth": {
			check.As("Bearer "+secret).Send("GET", "/validate?api=plain", nil, "X-Forwarded-Uri", "/plain/"+secret+"?key="+secret).Header,
			"malformed", "plain", "/plain/REDACTED", "",
		},
		"unknown API":   {check.As("").Send("GET", "/validate?api="+secret, nil).Header, "no_token", "REDACTED", "", ""},
		"bad request":   {check.As("").Send("GET", "/validate?api=", nil).Header, "bad_request", "", "", ""},
		"ext_authz":     {extAuthz.As("").Send("GET", "/plain/a", nil, "X-Keyraft-Api", "plain").Header, "no_token", "plain", "/plain/a", ""},
		"gRPC":          {http.Header{"X-Request-Id": {"of-envoy"}}, "no_token", "plain", "/plain", ""},
		"reverse proxy": {proxy.As("Bearer "+token).Send("GET", "/nowhere", nil).Header, "unknown_api", "", "/nowhere", ""},
		"MCP": {
			proxy.As("Bearer "+f.issue("other:use", mcp)).Send("POST", "/mcp", listTools, "Host", mcpHost).Header,
			"insufficient_scope", "shop", "/mcp", "machine",
		},
	} {
		r := awaitRefusal(t, &f.acme.Client, c.header)
		got := []string{r.Gateway, r.Tenant, r.Reason, r.API, r.Path, r.Client}
		assert.Equal(t, []string{"edge", "acme", c.reason, c.api, c.path, c.client}, got, name)
		assert.NotContains(t, fmt.Sprint(*r), "tiger", name)
		if c.reason == "insufficient_scope" {
			assert.Contains(t, r.Cause, "orders:read")
		}
	}
}

func TestAGlobalKeyManagersTokenIsRefusedUnderTheTenantOfTheAPI(t *testing.T) {
	t.Parallel()
	f, world := newMCPFixture(t, "log-level", "info", "log-format", "json"), testpeer.NewIssuer(t, "world", "world_.+")
	manager := world.KeyManager(object{"order": 1, "kind": "reference", "value": "world_"})
	manager["global"] = true
	NewClient(t, f.node, f.acme.Auth).Expect(201, "POST", "/admin/v1/key-managers", manager)
	caller := f.at(t, "listen").As("Bearer " + world.Token("k1", object{"exp": 1}))
	var line []byte
	testwait.Until(t, "the refusal in the log", func() bool {
		caller.Send("GET", "/validate?api=plain", nil)
		log, err := os.ReadFile(f.logFile)
		require.NoError(t, err)
		line = regexp.MustCompile(`.*"reason":"expired".*\n`).Find(log)
		return line != nil
	})
	assert.Contains(t, string(line), `"tenant":"acme"`)
}

func TestAGatewayReportsOnlyInItsOwnNameAndTenants(t *testing.T) {
	t.Parallel()
	nodes := apitest.StartCluster(t)
	admin := nodes[0]
	admin.Expect(201, "POST", "/admin/v1/tenants", object{"id": "acme"})
	ofDefault := nodes[2].As("Bearer " + admin.Expect(201, "POST", "/admin/v1/tenants/default/admin-tokens", object{"name": "own"}).Field("token"))
	credential := admin.Expect(201, "POST", "/admin/v1/gateways", object{"name": "of-acme", "tenants": []string{"acme"}}).Field("credential")
	reporter := nodes[1].As("Bearer " + credential)
	item := object{"request_id": "forged", "tenant": "default", "client_id": "shop", "status": 401, "reason": "expired", "cause": credential}
	reporter.Expect(204, "POST", "/gateway/v1/refusals", object{"items": []object{item}})

	r := awaitRefusal(t, nodes[2], http.Header{"X-Request-Id": {"forged"}})
	assert.Equal(t, []string{"of-acme", "n2", "acme", ""}, []string{r.Gateway, r.Node, r.Tenant, r.Client})
	assert.NotContains(t, r.Cause, credential)
	assert.Empty(t, listRefusals(t, ofDefault, "request_id=forged"))

	for field, value := range map[string]any{"gateway": "other", "user": "alice", "reason": strings.Repeat("a", 41), "status": 200} {
		changed := object{"request_id": "forged", "status": 401, "reason": "expired"}
		changed[field] = value
		reporter.Expect(400, "POST", "/gateway/v1/refusals", object{"items": []object{changed}})
	}
}

func TestThePlainListHasNoMistakesOfAdministrators(t *testing.T) {
	t.Parallel()
	admin := apitest.StartDev(t).Admin(t)
	own := admin.As("Bearer " + admin.Expect(201, "POST", "/admin/v1/tenants/default/admin-tokens", object{"name": "own"}).Field("token"))
	typo := own.Expect(404, "GET", "/admin/v1/clients/shpo", nil)
	admin.Expect(404, "GET", "/admin/v1/clients/shpo", nil)
	stranger := admin.As("Bearer guessed").Expect(401, "GET", "/admin/v1/clients", nil)
	for _, reader := range []*apitest.Client{admin, own} {
		listed := listRefusals(t, reader, "")
		require.Len(t, listed, 1)
		assert.Equal(t, stranger.Header.Get("X-Request-Id"), listed[0].RequestID)
	}
	assert.Equal(t, 404, findRefusal(t, own, typo.Header).Status)
	assert.EqualValues(t, 1, getAs[traffic.Summary](t, own, "/admin/v1/traffic").Refused)
}

func TestTheGoSDKReportsARefusalToTheTenantOfTheAPI(t *testing.T) {
	t.Parallel()
	const tenant = "5f0c2a9b-e1d4-4f0c-8a9b-e1d45f0c2a9b"
	admin := apitest.StartDev(t).Admin(t)
	admin.Expect(201, "POST", "/admin/v1/tenants", object{"id": tenant})
	credential := admin.Expect(201, "POST", "/admin/v1/gateways", object{"name": "own"}).Field("credential")
	g, err := core.New(core.Config{
		Nodes: []string{admin.BaseURL}, Tenant: tenant, Credential: func(context.Context) (string, error) { return credential, nil },
	})
	require.NoError(t, err)
	// It waits in the gateway until that runs.
	g.ReportRefusal("early", core.Request{Method: "GET", URL: "https://api.example/orders?key=x"},
		&core.Refusal{Reason: core.Expired, Status: 401, Message: "expired", Tenant: "default", ClientID: "of-default"})
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = g.Run(ctx) })
	defer running.Wait()
	defer stop()
	r := awaitRefusal(t, admin, http.Header{"X-Request-Id": {"early"}})
	assert.Equal(t, []string{tenant, "", "/orders"}, []string{r.Tenant, r.Client, r.Path})
}
