package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAPreflightGetsNoData(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(headerAllowOrigin, listedPage)
		w.Header().Set("Vary", "Origin")
		w.Header().Set("X-Customer", "secret")
		fmt.Fprint(w, "secret")
	})

	preflight := f.sendPreflight(t, "/plain/orders/7", listedPage)
	assert.Equal(t, 200, preflight.Status)
	assert.Equal(t, listedPage, preflight.Header.Get(headerAllowOrigin))
	assert.Equal(t, "Origin", preflight.Header.Get("Vary"))
	assert.NotContains(t, fmt.Sprint(preflight.Header, preflight.Body), "secret")
	assert.Equal(t, "secret", f.callPlain(t).Expect(200, "OPTIONS", "/plain/orders/7", nil).Body, "with a token")

	asks := []string{
		"X-Forwarded-Method", "OPTIONS", "X-Forwarded-Uri", "/plain/orders/7", "Origin", listedPage, "Access-Control-Request-Method", "GET",
	}
	assert.Contains(t, f.at(t, "listen").Expect(401, "GET", "/validate?api=plain", nil, asks...).Body, "pass_preflights")
	f.at(t, "listen").Expect(401, "GET", "/validate", nil, asks...)
	f.changeAPI(t, "plain", object{"pass_preflights": true})
	f.at(t, "listen").Expect(204, "GET", "/validate?api=plain", nil, asks...)
}

func TestAPublicOperationTakesAWebSocketOnlyIfItIsMarked(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.changeAPI(t, "plain", object{"operations": []object{
		{"path": "/health", "public": true}, {"path": "/feed", "public": true, "websocket": true}, {"path": "/*"},
	}})
	token := "Bearer " + f.issue("other:use", mcp+"/plain")

	for name, door := range f.openDoors(t) {
		assert.Equal(t, 401, door("/plain/health", "Upgrade", "WebSocket").status, name)
		assert.Equal(t, 401, door("/plain/health", "Sec-WebSocket-Key", "a").status, name)
		assert.Equal(t, 403, door("/plain/health", "Upgrade", "websocket", "Authorization", token).status, name)

		assert.Equal(t, 200, door("/plain/health").status, name)
		assert.Equal(t, 200, door("/plain/health", "Upgrade", "h2c").status, "%s: Java offers this with every request", name)
		assert.Equal(t, 200, door("/plain/feed", "Upgrade", "websocket").status, name)
		assert.Equal(t, 200, door("/plain/chat", "Upgrade", "websocket", "Authorization", token).status, name)
	}
}

func TestTheContextAloneCanBePublic(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.changeAPI(t, "plain", object{"operations": []object{
		{"path": "/", "public": true, "without_slash": true}, {"path": "/reports", "public": true}, {"path": "/*"},
	}})

	for target, want := range map[string]int{"/plain": 200, "/plain/": 401, "/plain/reports": 200, "/plain/reports/": 401} {
		assert.Equal(t, want, f.at(t, "proxy_listen").Send("GET", target, nil).Status, target)
		assert.Equal(t, 200, f.callPlain(t).Send("GET", target, nil).Status, "%s with a token", target)
	}
}

// echoHeaders answers with the headers of the request.
func echoHeaders(w http.ResponseWriter, r *http.Request) {
	w.Header()["Set-Cookie"] = []string{"keyraft-session=forged", "cart=1"}
	_ = json.NewEncoder(w).Encode(r.Header)
}

func (f *forwardingFixture) sendThrough(header ...string) (got http.Header) {
	f.t.Helper()
	require.NoError(f.t, json.Unmarshal([]byte(f.proxy.Expect(200, "POST", "/shop/a", nil, header...).Body), &got))
	return got
}

func TestABackendGetsOnlyTheCookiesThatAreMeantForIt(t *testing.T) {
	t.Parallel()
	const own = "https://api.example"
	f := newForwardingFixture(t, echoHeaders, object{"allowed_origins": []string{listedPage}, "address": own + "/shop"}, map[string]string{})
	cookiesFrom := func(origin string) string {
		return f.sendThrough("Origin", origin, "Cookie", `keyraft-session=a; cart="1,2"; __Host-keyraft-portal.acme=b; x=keyraft-y`).Get("Cookie")
	}
	const backends = `cart="1,2"; x=keyraft-y`

	assert.Empty(t, cookiesFrom(listedPage), "the backend does not see that the page is foreign")
	assert.Equal(t, backends, cookiesFrom(own))
	assert.Equal(t, backends, cookiesFrom(foreignPage), "the backend gets Origin, and can refuse it")
	assert.NotContains(t, f.sendThrough("Cookie", "keyraft-session=a"), "Cookie")
	assert.Equal(t, []string{"cart=1"}, f.proxy.Send("GET", "/shop/a", nil).Header["Set-Cookie"])

	f.change(object{"allow_cookies": true})
	assert.Equal(t, backends, cookiesFrom(listedPage))
}

func TestBesideItsCredentialABackendLearnsNothingOfTheCaller(t *testing.T) {
	t.Parallel()
	key := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(key, []byte("paid"), 0o600))
	f := newForwardingFixture(t, echoHeaders, object{"claim_headers": []string{"client_id=X-Caller"}},
		map[string]string{"backend-credential-file": "BACKEND=" + key})
	sent := []string{
		"Anthropic-Workspace-Id", "unwanted", "anthropic-user-profile-id", "unwanted", "OpenAI_Project", "unwanted", "Stripe-Account", "unwanted",
		"Anthropic-Version", "2023-06-01", "Anthropic-Beta", "tools", "Cookie", "cart=1", "CF-Connecting-IP", "192.0.2.7",
	}
	personal := []string{"X-Keyraft-Subject", "X-Keyraft-Client", "X-Keyraft-Issuer", "X-Forwarded-For", "Cf-Connecting-Ip", "Cookie"}

	got := f.sendThrough(sent...)
	assert.NotContains(t, fmt.Sprint(got), "unwanted")
	for _, name := range personal {
		assert.NotContains(t, got, name)
	}
	assert.Equal(t, "caller 2023-06-01 tools", got.Get("X-Caller")+" "+got.Get("Anthropic-Version")+" "+got.Get("Anthropic-Beta"))

	f.change(object{"pass_identity": true})
	got = f.sendThrough(sent...)
	assert.NotContains(t, fmt.Sprint(got), "unwanted")
	for _, name := range personal {
		assert.Contains(t, got, name)
	}
}

func TestAnotherProxyIsToldWhichCredentialsPass(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	token := "Bearer " + f.issue("other:use", mcp+"/plain")
	sent := []string{"Authorization", token, "Cookie", `keyraft-session=a; cart="1"`, "X-Forwarded-Uri", "/plain/a"}
	ask := func(query string) http.Header {
		return f.at(t, "listen").Expect(204, "GET", "/validate?api=plain"+query, nil, sent...).Header
	}
	askEnvoy := func() string {
		return f.at(t, "ext_authz_listen").Expect(200, "GET", "/validate/plain/a", nil, "Authorization", token,
			"X-Keyraft-Api", "plain", "X-Keyraft-Credentials", "replace").Header.Get("X-Envoy-Auth-Headers-To-Remove")
	}

	assert.NotContains(t, ask("&credentials=replace"), "Authorization")
	assert.Equal(t, `cart="1"`, ask("&credentials=replace").Get("Cookie"))
	assert.Equal(t, "apikey,authorization,dpop,x-api-key,x-plain-key,cookie", askEnvoy())

	f.changeAPI(t, "plain", object{"pass_token": true, "claim_headers": []string{"team"}})
	assert.Equal(t, token, ask("&credentials=replace").Get("Authorization"))
	assert.Equal(t, "apikey,x-api-key,x-plain-key,cookie", askEnvoy())
	assert.NotContains(t, ask(""), "Authorization", "a proxy that has not asked may have no room for it")

	f.at(t, "listen").Expect(401, "GET", "/validate?api=plain", nil, append(sent, "X-Keyraft-Claim-Team", "board")...)
}

func TestWhatAPrivatePeerReportsMustFitAKeysNetworks(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	key, _ := f.createKey("inner", object{"networks": []string{"127.0.0.0/8", "10.0.0.0/8"}})

	for reported, want := range map[string]int{
		"10.0.0.7": 200, "203.0.113.9": 403, "10.0.0.7, 203.0.113.9": 403, "203.0.113.9, 10.0.0.7": 403,
	} {
		proxied := f.at(t, "proxy_listen").Send("GET", "/plain/a", nil, "X-Plain-Key", key, "X-Forwarded-For", reported)
		assert.Equal(t, want, proxied.Status, reported)

		asked := f.at(t, "ext_authz_listen").Send("GET", "/validate/plain/a", nil,
			"X-Keyraft-Api", "plain", "X-Plain-Key", key, "X-Forwarded-For", reported+", 10.0.0.1")
		assert.Equal(t, want, asked.Status, "%s, behind another proxy", reported)
	}
	f.at(t, "proxy_listen").Expect(200, "GET", "/plain/a", nil, "X-Plain-Key", key)
}
