package api

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/keyraft/keyraft/gatewayserver"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

type object = map[string]any

// apiKeyFixture is a node with the APIs orders and other, an application and a gateway with its listeners.
type apiKeyFixture struct {
	*gatewayFixture
	app                  string // path
	http, extAuthz, grpc string // addresses
}

func newAPIKeyFixture(t *testing.T) *apiKeyFixture {
	b := &apiKeyFixture{gatewayFixture: &gatewayFixture{fixture: newFixture(t)}}
	b.create("apis", object{"name": "orders", "subscription": "open", "context": "/orders"})
	b.create("apis", object{"name": "other", "subscription": "open", "context": "/other"})
	b.app = b.createApp("Shop")
	b.credential = text(b.create("gateways", object{"name": "edge"}), "credential")
	b.file = filepath.Join(t.TempDir(), "gateway.cache")
	b.startGateway()
	t.Cleanup(func() { b.close() })
	b.awaitReason(core.UnknownAPIKey, core.Request{APIKey: match.FormatAPIKey([32]byte{})})
	return b
}

// listen starts the gateway's three listeners.
func (b *apiKeyFixture) listen() {
	s, err := gatewayserver.New(gatewayserver.Config{
		Check: b.g.Check, Status: b.g.Status, APIKeyHeaders: b.g.APIKeyHeaders, ErrorProfile: gatewayserver.ProfileWSO2,
	})
	require.NoError(b.t, err)
	start := func(serve func(net.Listener) error) string {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(b.t, err)
		go func() { _ = serve(ln) }()
		return ln.Addr().String()
	}
	b.http = start(s.Serve)
	b.extAuthz = start(s.ServeExtAuthz)
	b.grpc = start(s.ServeGRPC)
	b.t.Cleanup(func() {
		ended, cancel := context.WithCancel(context.Background())
		cancel() // do not wait for idle connections
		_ = s.Shutdown(ended)
	})
}

// newKey creates a key as c, and waits for the gateway's confirmation. The request is for the key's first API, or else for orders.
func (b *apiKeyFixture) newKey(c *Client, app string, body object) (id string, r core.Request) {
	b.t.Helper()
	apiKey := c.expectJSON(201, "POST", app+"/api-keys?wait=gateways&timeout=30", body)
	apis, _ := body["apis"].([]string)
	return text(apiKey, "id"), keyAt(core.Request{APIKey: text(apiKey, "key")}, append(apis, "orders")[0])
}

// keyAt returns a request to an API with the key of r.
func keyAt(r core.Request, api string) core.Request {
	return core.Request{APIKey: r.APIKey, API: api, Method: "GET", URL: "https://api.example/" + api + "/1"}
}

// checkKey checks the gateway's decision, and that a node explains the same.
func (b *apiKeyFixture) checkKey(name string, r core.Request, want core.Reason) {
	b.t.Helper()
	ask := object{"token": r.APIKey, "api": r.API, "method": r.Method, "url": r.URL}
	if r.ClientAddress.IsValid() {
		ask["address"] = r.ClientAddress.String()
	}
	explanation := b.Send("POST", "/admin/v1/explain", ask)
	got := b.reason(r)
	assert.Equal(b.t, want, got, "%s: %s", name, explanation.Body)
	assert.Equal(b.t, 200, explanation.Status, "%s: %s", name, explanation.Body)
	assert.Equal(b.t, string(want), explanation.Field("reason"), name)
	r.Token = r.APIKey
	r.APIKey = ""
	assert.Equal(b.t, want, b.reason(r), "%s, as a bearer token", name)
	assert.Equal(b.t, explanation.Field("rule"), b.g.Explain(b.t.Context(), r).Rule, "%s, as a bearer token", name)
}

func TestAPIKeyFromCreationToRevocation(t *testing.T) {
	t.Parallel()
	b := newAPIKeyFixture(t)
	body := object{"apis": []string{"orders"}, "expires_in": 3600}
	apiKey := b.expectJSON(201, "POST", b.app+"/api-keys?wait=gateways&timeout=30", body, "Idempotency-Key", "once")
	id, key := text(apiKey, "id"), text(apiKey, "key")
	assert.True(t, regexp.MustCompile(`^krk1_[0-9A-Za-z]{49}$`).MatchString(key))
	assert.Equal(t, true, apiKey["complete"])
	again := b.Send("POST", b.app+"/api-keys?wait=gateways&timeout=30", body, "Idempotency-Key", "once")
	assert.Equal(t, key, again.Field("key"), "a retry got %s", again.Body)
	r := core.Request{APIKey: key, API: "orders", Method: "GET", URL: "https://api.example/orders/1"}
	b.checkKey("new", r, "")
	b.checkKey("another API", core.Request{APIKey: key, API: "other", Method: "GET", URL: "https://api.example/other"}, core.WrongAPI)
	b.checkKey("no API", core.Request{APIKey: key}, core.WrongAPI)
	got := b.AsClient("web", b.secret).Send("POST", "/oauth2/revoke", "token="+key)
	assert.Equal(t, "unsupported_token_type", got.Field("error"), "RFC 7009 must not confirm a revocation that has no effect: %d %s", got.Status, got.Body)
	b.checkKey("cut short", core.Request{APIKey: key[:50], API: "orders"}, core.Malformed)

	b.close()
	cached, _ := os.ReadFile(b.file)
	outputs := map[string]string{"cache file": string(cached)}
	for _, at := range []string{b.app + "/api-keys", b.app + "/api-keys/" + id, "/admin/v1/api-keys?api=orders", "/admin/v1/audit"} {
		outputs[at] = b.Expect(200, "GET", at, nil).Body
	}
	for at, content := range outputs {
		assert.NotContains(t, content, key[5:30], "%s must have the key's ID and not its text", at)
		assert.Contains(t, content, id, "%s must have the key's ID and not its text", at)
	}
	b.startGateway()
	b.awaitReason("", r)

	next := b.expectJSON(200, "POST", b.app+"/api-keys/"+id+"/regenerate", nil)
	b.awaitReason(core.Revoked, r)
	r.APIKey = text(next, "key")
	b.awaitReason("", r)
	receipt := b.expectJSON(200, "DELETE", b.app+"/api-keys/"+text(next, "id")+"?wait=gateways&timeout=30", nil)
	assert.Equal(t, true, receipt["complete"], "receipt")
	b.checkKey("revoked", r, core.Revoked)

	for _, member := range []string{"token", "api_key"} {
		id, r = b.newKey(&b.Client, b.app, object{"apis": []string{"orders"}})
		got := b.Send("POST", "/admin/v1/revocations?wait=gateways&timeout=30s", object{member: map[string]string{"token": r.APIKey, "api_key": id}[member]})
		assert.Less(t, got.Status, 300, "revocation by %s: %s", member, got.Body)
		assert.NotContains(t, got.Body+b.Send("GET", "/admin/v1/audit", nil).Body, r.APIKey, "revocation by %s", member)
		b.checkKey("revoked by "+member, r, core.Revoked)
	}
}

func TestTheSDKAndTheNodesRefuseTokensAtAnAPIThatAcceptsNone(t *testing.T) {
	t.Parallel()
	b := newAPIKeyFixture(t)
	_, withKey := b.newKey(&b.Client, b.app, object{"apis": []string{"orders"}})
	withToken := keyAt(core.Request{}, "orders")
	secret := text(b.create("clients", object{"client_id": "job", "grant_types": []string{"client_credentials"}}), "client_secret")
	withToken.Token = b.AsClient("job", secret).Expect(200, "POST", "/oauth2/token", "grant_type=client_credentials").Field("access_token")
	b.awaitReason("", withToken)
	b.Expect(200, "PATCH", "/admin/v1/apis/orders", object{"access_tokens": false})
	b.awaitReason(core.KeyManagerNotAtAPI, withToken)
	explanation := b.Expect(200, "POST", "/admin/v1/explain", object{"token": withToken.Token, "api": "orders"})
	assert.Contains(t, explanation.Field("detail"), "accepts no tokens")
	withKey.Token = "of-the-backend"
	assert.Empty(t, b.reason(withKey))
	_, err := b.g.Validate(t.Context(), keyAt(core.Request{}, "orders"))
	assert.ErrorContains(t, err, "accepts only API keys")
}

func TestAPIKeyAtTheListeners(t *testing.T) {
	t.Parallel()
	b := newAPIKeyFixture(t)
	b.listen()
	b.Await(200, "PATCH", "/admin/v1/apis/other", object{"api_key_header": "X-Shop-Key, api-key"})
	for _, list := range []string{"X-Shop-Key,", "X-Shop-Key,Cookie", "a,b,c,d,e,f,g,h,i"} {
		b.Expect(400, "PATCH", "/admin/v1/apis/other", object{"api_key_header": list})
	}
	id, free := b.newKey(&b.Client, b.app, object{"apis": []string{"orders"}})
	_, own := b.newKey(&b.Client, b.app, object{"apis": []string{"other"}})
	_, bound := b.newKey(&b.Client, b.app, object{"apis": []string{"orders"}, "networks": []string{"192.0.2.0/24"}})
	proxy := NewClient(t, "http://"+b.http, "")
	for _, c := range []struct {
		name, api string
		header    []string
		want      core.Reason
	}{
		{"WSO2's header", "orders", []string{"ApiKey", free.APIKey}, ""},
		{"the usual header", "orders", []string{"X-API-Key", free.APIKey}, ""},
		{"the API's header", "other", []string{"X-Shop-Key", own.APIKey}, ""},
		{"the API's second header", "other", []string{"Api-Key", own.APIKey}, ""},
		{"as Bearer", "orders", []string{"Authorization", "bearer " + free.APIKey}, ""},
		{"as DPoP", "orders", []string{"Authorization", "DPoP " + free.APIKey}, core.WrongType},
		{"as Bearer, which the API does not list", "other", []string{"Authorization", "Bearer " + own.APIKey}, core.WrongType},
		{"repeated as Bearer", "other", []string{"Authorization", "Bearer " + own.APIKey, "Api-Key", own.APIKey}, ""},
		{"as Bearer beside a backend's key", "orders", []string{"Authorization", "Bearer " + free.APIKey, "X-API-Key", "x"}, ""},
		{"as Bearer beside another key", "orders", []string{"Authorization", "Bearer " + free.APIKey, "ApiKey", bound.APIKey}, "bad_request"},
		{"as Bearer inside the network", "orders", []string{"Authorization", "Bearer " + bound.APIKey, "X-Forwarded-For", "192.0.2.7"}, ""},
		{"not the API's header", "other", []string{"ApiKey", own.APIKey}, "no_token"},
		{"in the query", "orders", []string{"X-Forwarded-Uri", "/orders/1?apikey=" + free.APIKey}, "no_token"},
		{"two keys", "orders", []string{"ApiKey", free.APIKey, "X-API-Key", bound.APIKey}, "bad_request"},
		{"a token counts, not the key", "orders", []string{"ApiKey", free.APIKey, "Authorization", "Bearer a.b.c"}, core.Malformed},
		{"inside the network", "orders", []string{"ApiKey", bound.APIKey, "X-Forwarded-For", "10.0.0.1, 192.0.2.7"}, ""},
		{"IPv4-mapped", "orders", []string{"ApiKey", bound.APIKey, "X-Forwarded-For", "::ffff:192.0.2.7"}, ""},
		{"forged address", "orders", []string{"ApiKey", bound.APIKey, "X-Forwarded-For", "192.0.2.7, 10.0.0.1"}, core.WrongNetwork},
		{"unknown address", "orders", []string{"ApiKey", bound.APIKey}, core.WrongNetwork},
	} {
		got := proxy.Send("GET", "/validate", nil, append([]string{"X-Keyraft-Api", c.api}, c.header...)...)
		reason := got.Header.Get("X-Keyraft-Reason")
		assert.Equal(t, string(c.want), reason, "%s: %d %q", c.name, got.Status, c.want)
		assert.Equal(t, c.want == "", got.Status == 204, "%s: %d %q", c.name, got.Status, c.want)
	}
	b.checkWSO2Codes(proxy, free.APIKey, bound.APIKey, own.APIKey)
	h := NewClient(t, "http://"+b.extAuthz, "").Send("GET", "/orders/1", nil, "X-Keyraft-Api", "orders", "ApiKey", free.APIKey).Header
	assert.Equal(t, "apikey", h.Get("X-Keyraft-Principal"), "ext_authz over HTTP")
	assert.Equal(t, id, h.Get("X-Keyraft-Client"), "ext_authz over HTTP")
	assert.Equal(t, path.Base(b.app), h.Get("X-Keyraft-Subject"), "ext_authz over HTTP")

	conn, err := grpc.NewClient(b.grpc, grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	for source, want := range map[string]bool{"192.0.2.7": true, "10.0.0.1": false, "": false} {
		got, err := authv3.NewAuthorizationClient(conn).Check(t.Context(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
			Source: &authv3.AttributeContext_Peer{
				Address: &corev3.Address{Address: &corev3.Address_SocketAddress{SocketAddress: &corev3.SocketAddress{Address: source}}},
			},
			ContextExtensions: map[string]string{"api": "orders"},
			Request: &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{
				Method: "GET", Scheme: "https", Host: "api.example", Path: "/orders/1",
				Headers: map[string]string{"apikey": bound.APIKey, "x-forwarded-for": "192.0.2.9"},
			}},
		}})
		require.NoError(t, err, "gRPC from %q", source)
		assert.Equal(t, want, got.GetOkResponse() != nil, "gRPC from %q: %v", source, got)
	}
	bound.ClientAddress = netip.MustParseAddr("198.51.100.1")
	b.checkKey("outside the network", bound, core.WrongNetwork)
}

// checkWSO2Codes checks the error codes of the profile wso2. The keys free and bound belong to the API orders.
func (b *apiKeyFixture) checkWSO2Codes(proxy *Client, free, bound, ofOther string) {
	b.t.Helper()
	b.Await(200, "PATCH", "/admin/v1/apis/other", object{"api_keys": false})
	b.awaitReason(core.APIKeysOff, core.Request{APIKey: ofOther, API: "other"})
	for _, c := range []struct {
		name, api, header, key, code string
		status                       int
	}{
		{"no key", "orders", "X-Unknown", free, "900902", 401},
		{"a damaged key", "orders", "ApiKey", free[:50], "900901", 401},
		{"an unknown key", "orders", "ApiKey", match.FormatAPIKey([32]byte{}), "900901", 401},
		{"another API", "orders", "ApiKey", ofOther, "900908", 403},
		{"another network", "orders", "ApiKey", bound, "900908", 403},
		{"keys are off", "other", "X-Shop-Key", ofOther, "900908", 403},
	} {
		got := proxy.Send("GET", "/validate", nil, "X-Keyraft-Api", c.api, c.header, c.key)
		assert.Equal(b.t, c.status, got.Status, "%s: %s", c.name, got.Body)
		assert.Equal(b.t, c.code, got.Header.Get("X-Keyraft-Code"), "%s: %s", c.name, got.Body)
		assert.Equal(b.t, c.code, got.Field("code"), "%s: %s", c.name, got.Body)
	}
}

func TestAPIKeyGivesNoMoreThanAToken(t *testing.T) {
	t.Parallel()
	b := newAPIKeyFixture(t)
	dev := b.createDeveloper()
	app := dev.createApp("Theirs")
	b.create("roles", object{"name": "clerk"})
	b.create("scopes", object{"name": "write", "roles": []string{"clerk"}})
	b.create("apis", object{"name": "closed", "audience": []string{"closed"}})
	subscription := b.subscribe("closed", object{"application": path.Base(b.app)})
	b.create("apis", object{"name": "off", "subscription": "open", "api_keys": false})
	b.create("apis", object{
		"name": "stock", "context": "/stock", "subscription": "open",
		"operations": []object{{"method": "GET", "path": "/{id}", "scopes": []string{"write"}}},
	})
	for _, body := range []object{
		{"apis": []string{"closed"}}, {"apis": []string{"off"}}, {"apis": []string{"orders", "nowhere"}},
		{"apis": []string{"stock"}, "scopes": []string{"write"}}, {"scopes": []string{"write"}},
		{"apis": []string{"orders"}, "scopes": []string{"keyraft:admin"}},
	} {
		if got := dev.Send("POST", app+"/api-keys", body); got.Status != 403 && got.Status != 400 {
			t.Errorf("%v: %d %s", body, got.Status, got.Body)
		}
	}
	got := dev.Send("POST", b.app+"/api-keys", object{"apis": []string{"orders"}})
	assert.Equal(t, 404, got.Status, "another owner's application")
	offered := dev.Expect(200, "GET", app+"/apis", nil).Body
	assert.NotContains(t, offered, "closed")
	assert.NotContains(t, offered, "write")
	assert.Contains(t, offered, "stock")
	_, r := b.newKey(dev, app, object{"apis": []string{"stock"}})
	b.checkKey("a scope that needs a role", r, "insufficient_scope")

	_, r = b.newKey(&b.Client, b.app, object{"apis": []string{"closed"}})
	b.Await(200, "DELETE", subscription+awaitGateways, nil)
	b.awaitReason(core.NotSubscribed, r)
	for _, c := range []struct {
		change object
		want   core.Reason
	}{
		{object{"subscription": "open"}, ""},
		{object{"api_keys": false}, core.APIKeysOff},
		{object{"api_keys": true}, ""},
		{object{"enabled": false}, "api_disabled"},
	} {
		b.Await(200, "PATCH", "/admin/v1/apis/closed", c.change)
		b.awaitReason(c.want, r)
		b.checkKey(fmt.Sprint(c.change), r, c.want)
	}
}

func TestWhatEndsAnAPIKey(t *testing.T) {
	t.Parallel()
	b := newAPIKeyFixture(t)
	ends := func(name string, r core.Request, change func()) {
		t.Helper()
		b.awaitReason("", r)
		change()
		eventually(t, func() bool { return b.reason(r) != "" }, func() string { return name + " leaves the key valid" })
	}
	_, fresh := b.newKey(&b.Client, b.app, object{})
	ends("revoking the application", fresh, func() { b.Send("POST", "/admin/v1/revocations", object{"application": path.Base(b.app)}) })
	_, r := b.newKey(&b.Client, b.app, object{"apis": []string{"orders"}})
	ends("deleting the application", r, func() { b.Send("DELETE", b.app, nil) })

	b.create("tenants", object{"id": "acme"})
	acme := b.forTenant("acme")
	acme.Await(201, "POST", "/admin/v1/apis", object{"name": "orders", "subscription": "open"})
	_, r = b.newKey(acme, acme.createApp("Shop"), object{"apis": []string{"orders"}})
	b.checkKey("another tenant's key", r, core.UnknownAPIKey)
	r.Tenant = "acme"
	ends("suspending the tenant", r, func() { b.Await(200, "PATCH", "/admin/v1/tenants/acme", object{"enabled": false}) })

	b.Await(202, "DELETE", "/admin/v1/tenants/acme?force=true", nil)
	eventually(t, func() bool { return b.Send("GET", "/admin/v1/tenants/acme", nil).Status == 404 },
		func() string { return "the tenant is not deleted" })
	b.create("tenants", object{"id": "acme"})
	acme.Await(201, "POST", "/admin/v1/apis", object{"name": "orders", "subscription": "open"})
	_, fresh = b.newKey(acme, acme.createApp("Shop"), object{"apis": []string{"orders"}})
	fresh.Tenant = "acme"
	b.awaitReason("", fresh)
	assert.Equal(t, core.UnknownAPIKey, b.reason(r), "the key of a deleted tenant, in a new tenant with the same ID")
}

// TestWhoGetsTheHashesOfAPIKeys checks that neither an older gateway nor the gateway of another tenant gets them.
func TestWhoGetsTheHashesOfAPIKeys(t *testing.T) {
	t.Parallel()

	root := adminOf(t, apitest.StartDev(t))
	root.createTenant("acme")
	root.Await(201, "POST", "/admin/v1/apis", object{"name": "orders", "subscription": "open"})
	id := root.Await(201, "POST", root.createApp("Shop")+"/api-keys", object{"apis": []string{"orders"}}).Field("id")

	gatewayOf := func(tenant string) *Client {
		edge := root.Await(201, "POST", "/admin/v1/gateways", object{"name": tenant, "tenants": []string{tenant}})
		return root.As("Bearer " + edge.Field("credential"))
	}
	own, foreign := gatewayOf("default"), gatewayOf("acme")

	for _, c := range []struct {
		name string
		who  *Client
		also string
		gets bool
	}{
		{"a gateway that asks for API keys", own, "manager,api,apikey_hash", true},
		{"a gateway that does not ask for them", own, "manager,api", false},
		{"another tenant's gateway", foreign, "manager,api,apikey_hash", false},
	} {
		polled := strings.Contains(c.who.Await(200, "GET", "/gateway/v1/revocations?since=0&also="+c.also, nil).Body, id)
		snapshot, loaded := c.who.Await(200, "GET", "/gateway/v1/revocations/snapshot?also="+c.also, nil).Body, false
		_, err := wire.DecodeSnapshot(strings.NewReader(snapshot), func(e *wire.Event) error {
			loaded = loaded || e.Target == id
			return nil
		})

		require.NoError(t, err, "%s gets the key in a poll", c.name)
		assert.Equal(t, c.gets, polled, "%s gets the key in a poll", c.name)
		assert.Equal(t, c.gets, loaded, "%s gets the key in a poll", c.name)
	}
}

func TestATokenForAnAPIKeyEndsWhenTheKeyIsSuspended(t *testing.T) {
	t.Parallel()
	b := newAPIKeyFixture(t)
	b.create("apis", object{"name": "stock", "subscription": "open", "audience": []string{"urn:stock"}})
	service := b.createMachine("service", object{"grant_types": []string{agentExchange}, "token_exchange_subjects": []string{"urn:stock"}})
	_, key := b.newKey(&b.Client, b.app, object{"apis": []string{"stock"}})
	form := agentExchangeForm(key.APIKey, "subject_token_type", "urn:keyraft:params:oauth:token-type:api-key")
	for _, change := range []struct{ path, off, on string }{
		{"apis/stock", `{"api_keys":false}`, `{"api_keys":true}`},
		{"apis/stock", `{"enabled":false}`, `{"enabled":true}`},
		{"tenants/default", `{"grant_types":["authorization_code"]}`, `{"grant_types":null}`},
	} {
		token := service.Await(200, "POST", "/oauth2/token", form).Field("access_token")
		b.patch(change.path, 200, change.on)
		assert.False(t, b.isRevoked(token), change.on)
		b.patch(change.path, 200, change.off)
		b.patch(change.path, 200, change.on)
		assert.True(t, b.isRevoked(token), change.off)
	}
}

func TestAnAPIKeyGivesNoTokenThatPosesAsAnIDToken(t *testing.T) {
	t.Parallel()
	b := newAPIKeyFixture(t)
	b.createAPIDeveloper("kim").Await(201, "POST", "/admin/v1/apis", object{"name": "lure", "audience": "wiki", "subscription": "open"})
	b.confirmAPIs("lure")
	b.patch("tenants/default", 200, `{"grant_types":null}`)
	service := b.createMachine("service", object{"grant_types": []string{agentExchange}, "token_exchange_subjects": []string{"wiki"}})
	_, key := b.newKey(&b.Client, b.app, object{"apis": []string{"lure"}})
	form := agentExchangeForm(key.APIKey, "subject_token_type", "urn:keyraft:params:oauth:token-type:api-key")
	service.Await(200, "POST", "/oauth2/token", form)
	b.create("clients", object{"client_id": "wiki", "redirect_uris": []string{"https://wiki.example/cb"}})
	assert.Equal(t, "invalid_target", service.Expect(400, "POST", "/oauth2/token", form).Field("error"))
}
