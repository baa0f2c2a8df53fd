package cli

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestDryRunsRefuseWhatTheRealRunWould(t *testing.T) {
	t.Parallel()
	w := startWatchedNode(t)
	w.shortenOpenAPI(t)
	e := w.newEnv(t)
	for _, files := range []string{
		joinDocuments("{kind: Tenant, name: a, spec: {hosts: [same.example]}}", "{kind: Tenant, name: b, spec: {hosts: [same.example]}}"),
		joinDocuments("{kind: Tenant, name: a}", "{kind: Client, name: c, tenant: a, spec: {redirect_uris: ['http://a.example']}}"),
		joinDocuments("{kind: Tenant, name: a}", "{kind: Client, name: c, spec: {client_secret: {env: SHORT}}}"),
	} {
		dry := e.with("SHORT", "tiny").apply(2, files, "--dry-run").says("a.yaml:3: cannot create")
		_, reason, _ := strings.Cut(dry.text, "a.yaml")
		e.with("SHORT", "tiny").apply(2, files).says(reason).wroteNothing()
	}
	e.Expect(404, "GET", "/admin/v1/tenants/a", nil)

	e.line(0, "application create Shop")
	for _, create := range []string{"client create --id web", "application key create Shop --grant client_credentials"} {
		e.line(0, create+" --dry-run").says("would be accepted").wroteNothing()
		e.line(0, create)
		e.line(1, create+" --dry-run")
		e.line(1, create)
	}
	e.line(0, "client update web --scope groups --dry-run").says("warning: scope: the scope groups releases no claim")
	e.line(1, "client update web --only-role nobody --dry-run").says("nobody")
	e.line(0, "key-manager permit resident --allow nobody --dry-run --create-missing").says("would create role nobody").wroteNothing()
	e.line(1, "client update web --redirect-uri http://a.example --token-format odd --dry-run").says("redirect_uris[0]", "token_format")
	e.line(1, "key-manager permit resident --allow nobody --dry-run").wroteNothing()
	e.line(0, "key-manager permit resident --allow admin --dry-run").says("loses_access").wroteNothing()
}

func TestDryRunsSendNoChangeAndNoSecretToOtherServers(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	other := newFakeNode(t, nil)
	e.line(0, "key-manager create other --type oidc --issuer "+other.URL+
		strings.ReplaceAll(` --set endpoints={"jwks":"#/keys","token":"#/token","register":"#/register"}`, "#", other.URL))
	e.line(0, "application create Shop")
	e.line(0, "application key create Shop --key-manager other --grant client_credentials --dry-run")
	e.apply(3, "{kind: TrustedIssuer, name: '"+other.URL+"/ci', spec: {bearer_token: {env: CORP_SECRET}}}", "--dry-run").
		says("could not check it")
	for _, r := range other.requests() {
		assert.Equal(t, http.MethodGet, r.Method, r.Target)
		assert.NotContains(t, r.Header.Get("Authorization"), secretMark)
	}
}

func TestDryRunFindsItsNodeBehindALoadBalancer(t *testing.T) {
	t.Parallel()
	nodes := apitest.StartCluster(t)
	var turn atomic.Int64
	balancer := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host, _ = strings.Cut(nodes[int(turn.Add(1))%len(nodes)].Env()["KEYRAFT_ADDR"], "://")
	}})
	t.Cleanup(balancer.Close)
	got := cliCall{
		args: strings.Fields("apply -f - --dry-run --addr " + balancer.URL), env: nodes[0].Env(), timeout: testwait.Patience,
		stdin: joinDocuments("{kind: Role, name: r}", "{kind: Group, name: g, spec: {roles: [r]}}"),
	}.run(t)
	assert.Equal(t, exitDrift, got.code, got.err)
	nodes[0].Await(404, "GET", "/admin/v1/roles/r", nil)
}

func TestOnlyARealRunGoesOnWithoutRoomForADryRun(t *testing.T) {
	t.Parallel()
	w := startWatchedNode(t)
	w.shortenOpenAPI(t)
	w.lacksRoom = true
	e := w.newEnv(t)
	e.apply(1, "{kind: Role, name: clerk}", "--dry-run").wroteNothing()
	e.apply(0, "{kind: Role, name: clerk}").says("has not checked this plan")
	e.line(0, "export").says("clerk")
}

func TestApplyAndExportRefuseAServerThatLacksAKind(t *testing.T) {
	t.Parallel()
	w := startWatchedNode(t)
	w.shortenOpenAPI(t)
	w.schemas = bytes.ReplaceAll(w.schemas, []byte("CrossAppRule"), []byte("Other"))
	e := w.newEnv(t)
	e.apply(1, "{kind: CrossAppRule, name: chat}").says("does not describe the kind CrossAppRule").wroteNothing()
	e.line(1, "export").says("does not describe the kind CrossAppRule")
}
