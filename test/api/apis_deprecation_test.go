package api

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"testing"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const (
	deprecatedAPI = "/admin/v1/apis/shop"
	farSunset     = 4102444800
	farSunsetDate = "Fri, 01 Jan 2100 00:00:00 GMT"
	nextPage      = `</shop/2>; rel="next"`
)

// sunsetFixture has the API shop with a subscribed application and client, behind all listeners of a gateway.
type sunsetFixture struct {
	*fixture
	listeners  map[string]*Client
	token, key string
}

func newSunsetFixture(t *testing.T) *sunsetFixture {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Link", nextPage)
		if r.URL.Path == "/shop/stream" {
			assert.NoError(t, http.NewResponseController(w).Flush())
			<-r.Context().Done()
		}
	}))
	t.Cleanup(backend.Close)

	f := &sunsetFixture{fixture: newFixture(t)}
	const free = "127.0.0.1:0"
	f.listeners = f.runGateway(map[string]string{
		"proxy-listen": free, "ext-authz-listen": free, "ext-authz-grpc-listen": free, "allow-backend": backend.URL,
	})
	f.create("apis", object{
		"name": "shop", "context": "/shop", "backend": backend.URL, "documentation_url": "https://docs.example/a,b",
		"operations": []object{{"path": "/*"}, {"path": "/health", "public": true}},
	})

	app := f.createApp("Till")
	f.subscribe("shop", object{"application": path.Base(app)})
	f.key = f.Await(201, "POST", app+"/api-keys", object{"name": "live"}).Field("key")
	f.token = f.createMachine("job", nil).askOwnToken()
	f.subscribe("shop", object{"client_id": "job"})
	return f
}

func (f *sunsetFixture) change(members object) {
	f.Await(200, "PATCH", deprecatedAPI, members)
	f.awaitTenantReceipt()
}

// askEverywhere sends a request to the reverse proxy, forward auth, and both forms of ext_authz.
func (f *sunsetFixture) askEverywhere(path string, header ...string) map[string]Response {
	forwarded := append([]string{"X-Forwarded-Method", "GET", "X-Forwarded-Uri", path}, header...)
	named := append([]string{"X-Keyraft-Api", "shop"}, header...)
	return map[string]Response{
		"proxy":        f.listeners["proxy_listen"].Send("GET", path, nil, header...),
		"forward auth": f.listeners["listen"].Send("GET", "/validate?api=shop", nil, forwarded...),
		"ext_authz":    f.listeners["ext_authz_listen"].Send("GET", path, nil, named...),
		"gRPC":         f.askByGRPC(path, header...),
	}
}

// askByGRPC returns the refusal, or the headers that Envoy is to add to the response.
func (f *sunsetFixture) askByGRPC(path string, header ...string) Response {
	address := f.listeners["ext_authz_grpc_listen"].BaseURL[len("http://"):]
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(f.t, err)
	defer conn.Close()

	got := checkByGRPC(f.t, conn, "GET", path, header...)
	if got.Status != 204 {
		return got
	}

	request := &authv3.AttributeContext_HttpRequest{Method: "GET", Path: path, Headers: map[string]string{}}
	for i := 0; i < len(header); i += 2 {
		request.Headers[header[i]] = header[i+1]
	}
	answer, err := authv3.NewAuthorizationClient(conn).Check(f.t.Context(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
		Request: &authv3.AttributeContext_Request{Http: request}, ContextExtensions: map[string]string{"api": "shop"},
	}})
	require.NoError(f.t, err)
	got.Header = http.Header{}
	for _, h := range answer.GetOkResponse().GetResponseHeadersToAdd() {
		got.Header.Add(h.GetHeader().GetKey(), h.GetHeader().GetValue())
	}
	return got
}

// eachCall calls check with the answers to a token, an API key and an anonymous caller, at every listener.
func (f *sunsetFixture) eachCall(check func(what string, got Response)) {
	for caller, call := range map[string][]string{
		"token": {"/shop/1", "authorization", "Bearer " + f.token}, "API key": {"/shop/1", "x-api-key", f.key}, "anybody": {"/shop/health"},
	} {
		for listener, got := range f.askEverywhere(call[0], append(call[1:], "origin", "https://page.example")...) {
			check(caller+" by "+listener, got)
		}
	}
}

func TestADeprecatedAPISaysSoInHeadersAndEndsAtItsSunset(t *testing.T) {
	t.Parallel()
	f := newSunsetFixture(t)
	const link = `<https://docs.example/a%2Cb>; rel="deprecation"`
	f.awaitTenantReceipt()
	f.eachCall(func(what string, got Response) {
		assert.Less(t, got.Status, 300, what)
		assert.Empty(t, got.Header.Get("Deprecation"), what)
	})

	f.Await(201, "POST", deprecatedAPI+"/versions", object{"name": "shop-v2", "context": "/v2/shop"})
	f.change(object{"deprecated": true, "sunset_at": farSunset})
	f.eachCall(func(what string, got Response) {
		assert.Less(t, got.Status, 300, what)
		assert.Regexp(t, `^@\d{10}$`, got.Header.Get("Deprecation"), what)
		assert.Equal(t, farSunsetDate, got.Header.Get("Sunset"), what)
		assert.Contains(t, got.Header.Values("Link"), link, what)
		assert.Contains(t, got.Header.Get("Access-Control-Expose-Headers"), "Sunset", what)
	})
	proxy := f.listeners["proxy_listen"]
	assert.Equal(t, []string{nextPage, link}, proxy.Send("GET", "/shop/health", nil).Header.Values("Link"))
	explain := func() Response {
		return f.Await(200, "POST", "/admin/v1/explain", object{"token": f.token, "api": "shop", "method": "GET", "url": "/shop/health"})
	}
	assert.Contains(t, explain().Field("detail"), "ends at 2100-01-01")

	f.change(object{"sunset_at": time.Now().Unix()})
	f.eachCall(func(what string, got Response) {
		assert.Equal(t, 410, got.Status, what)
		assert.Equal(t, "no-store", got.Header.Get("Cache-Control"), what)
		assert.Empty(t, got.Header.Get("WWW-Authenticate"), what)
		assert.NotEmpty(t, got.Header.Get("Sunset"), what)
		assert.Contains(t, got.Body, "use shop-v2 at /v2/shop", what)
	})
	assert.Equal(t, "api_sunset", explain().Field("reason"))
	proxy.Expect(200, "OPTIONS", "/shop/1", nil, "Origin", "https://page.example", "Access-Control-Request-Method", "GET")
	assert.Empty(t, listChanges(f.tryWrite("DELETE", deprecatedAPI, nil)), "nobody has it any more")

	f.Await(200, "PATCH", "/admin/v1/apis/shop-v2", object{"visibility": "subscribers"})
	f.awaitTenantReceipt()
	assert.NotContains(t, proxy.Expect(410, "GET", "/shop/1", nil).Body, "shop-v2")

	f.expectCLI(1, "api", "update", "shop", "--deprecated=false") // it has ended, and would open again
	f.expectCLI(0, "api", "update", "shop", "--deprecated=false", "--yes")
	f.awaitTenantReceipt()
	f.eachCall(func(what string, got Response) {
		assert.Less(t, got.Status, 300, what)
		assert.Empty(t, got.Header.Get("Sunset"), what)
	})
}

func TestASunsetEndsRunningStreamsWithoutAnEvent(t *testing.T) {
	t.Parallel()
	f := newSunsetFixture(t)
	f.awaitTenantReceipt()
	request, err := http.NewRequestWithContext(t.Context(), "GET", f.listeners["proxy_listen"].BaseURL+"/shop/stream", nil)
	require.NoError(t, err)
	request.Header.Set("Authorization", "Bearer "+f.token)
	stream, err := (&http.Client{Timeout: testwait.Patience}).Do(request)
	require.NoError(t, err)
	defer stream.Body.Close()
	require.Equal(t, 200, stream.StatusCode)

	sunset := time.Now().Unix() + 2
	f.change(object{"deprecated": true, "sunset_at": sunset})
	_, err = io.ReadAll(stream.Body)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	assert.GreaterOrEqual(t, time.Now().Unix(), sunset)
	f.listeners["proxy_listen"].As("Bearer "+f.token).Expect(410, "GET", "/shop/1", nil)
}

func TestTheSDKTellsOfADeprecation(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	request := core.Request{Token: b.createMachine("job", nil).getLedgerToken(), API: "ledger"}
	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"deprecated": true})
	b.awaitTenantReceipt()

	call, err := b.g.Check(t.Context(), request)
	require.NoError(t, err)
	assert.Zero(t, call.Deprecation().Sunset)
	assert.Equal(t, b.node.URL+"/portal/catalogue?api=ledger", call.Deprecation().Link)

	b.Await(200, "PATCH", "/admin/v1/apis/ledger", object{"sunset_at": 1_500_000_000})
	b.awaitTenantReceipt()
	_, err = b.g.Validate(t.Context(), request)
	var refusal *core.Refusal
	require.ErrorAs(t, err, &refusal)
	sent := httptest.NewRecorder()
	refusal.Respond(sent)
	assert.Equal(t, 410, sent.Code)
	assert.Equal(t, "@1500000000", sent.Header().Get("Deprecation"), "it is never after the sunset")
}

func TestADeprecatedAPITakesNoNewSubscribers(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.Await(200, "PATCH", "/admin/v1/tenants/default", object{"wso2_compatibility": true})
	s.create("apis", object{"name": "shop", "context": "/shop", "sandbox": true})
	dev := s.createDeveloper()
	old, waiting, late := path.Base(dev.createApp("Old")), path.Base(dev.createApp("Waiting")), path.Base(dev.createApp("Late"))
	granted := s.subscribe("shop", object{"application": old, "key_type": "SANDBOX"})
	asked := "/admin/v1/subscriptions/" + dev.Await(201, "POST", subscriptions, object{"api": "shop", "application": waiting}).Field("id")
	s.Await(200, "PATCH", deprecatedAPI, object{"deprecated": true})
	next := s.Await(201, "POST", deprecatedAPI+"/versions", object{"name": "shop-v2", "context": "/v2/shop"})
	assert.Nil(t, next.JSON["deprecated"])

	for door, got := range map[string]Response{
		"a request":   dev.Expect(409, "POST", subscriptions, object{"api": "shop", "application": late}),
		"WSO2's path": dev.Expect(409, "POST", "/api/am/devportal/v3/subscriptions", object{"apiId": "shop", "applicationId": late}),
		"a creation":  s.Expect(409, "POST", "/admin/v1/subscriptions", object{"api": "shop", "application": late}),
		"an approval": s.Expect(409, "POST", asked+"/approve", object{}),
		"an update":   s.Expect(409, "PATCH", asked, object{"state": "active"}),
	} {
		assert.Contains(t, got.Body, "takes no new subscribers; subscribe to its successor", door)
	}

	dev.Await(200, "POST", subscriptions, object{"api": "shop", "application": old, "key_type": "PRODUCTION"})
	assert.Equal(t, true, s.Await(200, "POST", granted+"/approve", object{}).JSON["api_deprecated"])
	s.Await(200, "PATCH", asked, object{"state": "declined"})
	s.subscribe("shop", object{"application": late, "state": "blocked"})
	assert.Subset(t, dev.Await(200, "GET", "/devportal/v1/apis/shop", nil).JSON, object{"deprecated": true, "successor": "shop-v2"})
}

func TestOnlyASunsetWithinAMonthNeedsYes(t *testing.T) {
	t.Parallel()
	f := newSunsetFixture(t)
	f.expectCLI(0, "api", "deprecate", "shop")

	got := f.runCLI("api", "deprecate", "shop", "--sunset", "2099-01-01")
	assert.Zero(t, got.code)
	assert.Contains(t, got.err, `client "job" loses access to "shop": the API ends at its sunset`)
	f.expectCLI(0, "api", "update", "shop", "--sunset", "2100-01-01T00:00:00Z")
	assert.EqualValues(t, farSunset, f.Await(200, "GET", deprecatedAPI, nil).JSON["sunset_at"])
	f.expectCLI(1, "api", "update", "shop", "--sunset", "700h")

	for _, bad := range []object{{"deprecated": false}, {"sunset_at": farSunset * 1000}, {"sunset_at": -1}} {
		assert.Equal(t, "sunset_at", f.Expect(400, "PATCH", deprecatedAPI, bad).Field("field"), bad)
	}
}

func TestFilesBringTheSubscribersOfADeprecatedAPIButAddNone(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	apply := s.applyFolder()
	subscriber := func(name string) string {
		return fmt.Sprintf("---\nkind: Application\nname: %[1]s\n---\nkind: Subscription\nspec: {api: shop, application: %[1]s}\n", name)
	}
	files := fmt.Sprintf("kind: API\nname: shop\nspec: {deprecated: true, sunset_at: %d}\n", farSunset) + subscriber("Old")
	first := apply(files)
	require.Zero(t, first.code, first.err)
	assert.Zero(t, apply(files, "--dry-run").code)

	late := apply(files + subscriber("Late"))
	assert.Equal(t, 2, late.code)
	assert.Contains(t, late.err, "takes no new subscribers")
}

func TestWhoeverCallsAnOpenAPIIsToldOfItsEnd(t *testing.T) {
	testsuite.Join(t, "mail")
	t.Parallel()
	s := newSignUpFixture(t, `{"grant_types":["password","client_credentials"]}`)
	gateway := s.runGateway(map[string]string{})["listen"]
	s.create("apis", object{"name": "shop", "subscription": "open"})
	ann, tom := s.signInAsDeveloper("ann", object{"email": "ann@example.com"}), s.signInAsDeveloper("tom", object{"email": "tom@example.com"})
	calling, idle := ann.createApp("Shop"), tom.createApp("Idle")
	key := ann.As(keyAuth(ann.expectJSON(201, "POST", calling+"/keys", object{"key_type": "PRODUCTION"})))
	s.awaitTenantReceipt()
	gateway.As("Bearer "+key.askOwnToken()).Expect(204, "GET", "/validate?api=shop", nil)
	testwait.Until(t, "the call is in the log", func() bool {
		s.clock.putForward(time.Second)
		api, _ := s.node.LocalView().API("default", "shop")
		callers, _ := s.node.LocalView().CallersOf(api)
		return slices.Contains(callers, "app/"+path.Base(calling))
	})
	assert.Empty(t, ann.Await(200, "GET", calling+"/open-api-usage", nil).JSON["items"], "there is nothing to tell yet")

	s.Await(200, "PATCH", deprecatedAPI, object{"deprecated": true, "sunset_at": farSunset})
	assert.Contains(t, s.smtp.Next(t, "ann@example.com").Subject, "ends on 2100-01-01")
	s.expectNoMail("tom@example.com")
	items, _ := ann.Await(200, "GET", calling+"/open-api-usage", nil).JSON["items"].([]any)
	require.Len(t, items, 1)
	assert.Subset(t, items[0], object{"api": "shop", "api_deprecated": true, "api_sunset_at": float64(farSunset)})
	assert.Empty(t, tom.Await(200, "GET", idle+"/open-api-usage", nil).JSON["items"])
}

func TestTheTeamsOfSubscribersGetAMailAboutADeprecation(t *testing.T) {
	testsuite.Join(t, "mail")
	t.Parallel()
	s := newSignUpFixture(t, `{"grant_types":["password","client_credentials"]}`)
	s.create("groups", object{"name": "shop"})
	s.addUser("tom", object{"roles": []string{"developer"}, "groups": []string{"shop"}})
	s.addUser("clerk", object{})
	ann := s.signInAsDeveloper("ann", object{"email": "ann@example.com", "groups": []string{"shop"}})
	s.create("apis", object{"name": "shop", "context": "/shop"})
	for _, app := range []string{ann.createApp("Shop", object{"groups": []string{"shop"}}), ann.createApp("Till")} {
		s.subscribe("shop", object{"application": path.Base(app)})
	}

	s.Await(200, "PATCH", deprecatedAPI, object{"deprecated": true})
	for _, to := range []string{"ann@example.com", "tom@example.com"} {
		assert.Equal(t, "/portal/catalogue?api=shop", s.nextLink(to, "is deprecated"))
	}

	s.Await(200, "PATCH", deprecatedAPI, object{"description": "No news"})
	s.Await(201, "POST", deprecatedAPI+"/versions", object{"name": "shop-v2", "context": "/v2/shop"})
	s.Await(200, "PATCH", "/admin/v1/apis/shop-v2", object{"title": "Web shop", "version": "2"})
	s.Await(200, "PATCH", deprecatedAPI, object{"sunset_at": farSunset})
	for _, to := range []string{"ann@example.com", "tom@example.com"} {
		mail := s.smtp.Next(t, to)
		assert.Contains(t, mail.Subject, "ends on 2100-01-01 00:00 UTC")
		assert.Contains(t, mail.Body, "Its successor is Web shop 2.")
	}
	s.expectNoMail("ann@example.com", "tom@example.com", "clerk@example.com")
}
