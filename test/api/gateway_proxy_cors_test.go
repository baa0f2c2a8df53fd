package api

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/oauth"
)

const (
	listedPage         = "https://app.example"
	foreignPage        = "https://evil.example"
	headerAllowOrigin  = "Access-Control-Allow-Origin"
	headerAllowCookies = "Access-Control-Allow-Credentials"
	headerExposed      = "Access-Control-Expose-Headers"
)

// changeAPI patches an API, and waits until the gateway has that.
func (f *mcpFixture) changeAPI(t *testing.T, name string, patch object) {
	f.acme.Await(200, "PATCH", "/admin/v1/apis/"+name, patch)
	f.revoke(t, f.issue("orders:read", mcp))
}

func (f *mcpFixture) sendPreflight(t *testing.T, target, origin string) Response {
	return f.at(t, "proxy_listen").Send("OPTIONS", target, nil, "Origin", origin,
		"Access-Control-Request-Method", "PATCH", "Access-Control-Request-Headers", "authorization,x-stainless-os")
}

func TestTheProxyAnswersPreflightsBeforeAnyRefusal(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
	assert.Equal(t, http.StatusTeapot, f.sendPreflight(t, "/plain/a", listedPage).Status, "without a list, the backend answers")

	f.offerPlan(t, "plain", object{"quota": perMonth(1)})
	caller := f.callPlain(t)
	for _, step := range []struct {
		patch  object
		target string
		status int
	}{
		{object{"allowed_origins": []string{listedPage}, "allow_cookies": true}, "/plain/a", http.StatusTeapot},
		{object{}, "/plain/a", 429},
		{object{}, "/plain/a/%2e%2e/inner", 403},
		{object{"operations": []object{{"path": "/b"}}}, "/plain/a", 403},
		{object{"deprecated": true, "sunset_at": time.Now().Unix() - 60}, "/plain/b", 410},
	} {
		f.changeAPI(t, "plain", step.patch)
		preflight := f.sendPreflight(t, step.target, listedPage)
		assert.Equal(t, 204, preflight.Status, step)
		assert.Equal(t, listedPage, preflight.Header.Get(headerAllowOrigin), step)
		assert.Equal(t, "true", preflight.Header.Get(headerAllowCookies), step)
		assert.Equal(t, "PATCH", preflight.Header.Get("Access-Control-Allow-Methods"), step)
		assert.Equal(t, "authorization,x-stainless-os", preflight.Header.Get("Access-Control-Allow-Headers"), step)
		assert.Equal(t, "600", preflight.Header.Get("Access-Control-Max-Age"), step)

		header := caller.Expect(step.status, "GET", step.target, nil, "Origin", listedPage).Header
		assert.Equal(t, []string{listedPage}, header.Values(headerAllowOrigin), step)
		assert.Equal(t, "true", header.Get(headerAllowCookies), step)
		assert.Equal(t, "Origin", header.Get("Vary"), step)
		if step.status == 429 {
			assert.Regexp(t, "Retry-After, .*X-Keyraft-Reason, .*X-Should-Retry", header.Get(headerExposed))
		}
	}

	refused := f.sendPreflight(t, "/plain/b", foreignPage)
	assert.Equal(t, "wrong_origin", refused.Header.Get("X-Keyraft-Reason"))
	assert.Empty(t, refused.Header.Values(headerAllowOrigin))
}

func TestAPageReadsWhyNoBackendAnswers(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	f.acme.Await(201, "POST", "/admin/v1/apis", object{"name": "unserved", "context": "/unserved", "allowed_origins": []string{listedPage}})
	f.changeAPI(t, "plain", object{"allowed_origins": []string{listedPage}})

	for target, status := range map[string]int{"/unserved/a": 404, "/plain/a": 502} {
		assert.Equal(t, 204, f.sendPreflight(t, target, listedPage).Status, target)
		assert.Equal(t, listedPage, f.callPlain(t).Expect(status, "GET", target, nil, "Origin", listedPage).Header.Get(headerAllowOrigin), target)
	}
	header := f.at(t, "proxy_listen").Expect(401, "GET", "/plain/a", nil, "Origin", listedPage).Header
	assert.Contains(t, header.Get(headerExposed), "Www-Authenticate")
	assert.Empty(t, header.Get(headerAllowCookies))
}

func TestTheListOfOriginsBindsWhateverTheBackendSays(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		w.Header().Set(headerAllowOrigin, foreignPage)
		w.Header().Set(headerAllowCookies, "true")
		w.Header().Set(headerExposed, "*")
		w.Header().Set("Vary", "Accept")
		w.Header().Set("Set-Cookie", "a=b")
		w.Header().Set("X-Seen-Origin", r.Header.Get("Origin"))
	})
	const own = "https://api.example"
	named := object{"allowed_origins": []string{listedPage}, "allow_cookies": true, "address": own + "/plain"}
	anybody := object{"allowed_origins": []string{"*", listedPage}, "allow_cookies": false}

	for _, tt := range []struct {
		patch                          object
		origin, allowed, cookies, seen string
	}{
		{named, listedPage, listedPage, "true", ""},
		{named, own, own, "true", ""},
		{named, foreignPage, "", "", foreignPage},
		{named, listedPage + ".evil.example", "", "", listedPage + ".evil.example"},
		{named, "null", "", "", "null"},
		{named, "", "", "", ""},
		{anybody, foreignPage, "*", "", foreignPage},
		{anybody, listedPage, listedPage, "", ""},
	} {
		f.changeAPI(t, "plain", tt.patch)
		header := f.callPlain(t).Expect(200, "GET", "/plain/a", nil, "Origin", tt.origin).Header
		assert.Equal(t, tt.allowed, header.Get(headerAllowOrigin), tt)
		assert.Equal(t, tt.cookies, header.Get(headerAllowCookies), tt)
		assert.Equal(t, tt.seen, header.Get("X-Seen-Origin"), tt)
		assert.Equal(t, []string{"Accept", "Origin"}, header.Values("Vary"), tt)
		if tt.allowed == "" {
			assert.Empty(t, header.Values(headerExposed), tt)
		} else {
			assert.Equal(t, []string{"Date, Vary, X-Seen-Origin"}, header.Values(headerExposed), tt)
		}
	}

	f.changeAPI(t, "plain", object{"allowed_origins": nil})
	header := f.callPlain(t).Expect(200, "GET", "/plain/a", nil, "Origin", listedPage).Header
	assert.Equal(t, foreignPage, header.Get(headerAllowOrigin), "without a list")
	assert.Equal(t, listedPage, header.Get("X-Seen-Origin"), "without a list")
	assert.Equal(t, []string{"Accept"}, header.Values("Vary"), "without a list")
}

func TestMCPServersAndWebSocketsRefuseOtherOrigins(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	caller := f.at(t, "proxy_listen").As("Bearer " + f.issue("orders:read", mcp))
	post := func(origin string) Response {
		return caller.Send("POST", "/mcp", listTools, "Host", mcpHost, "Origin", origin)
	}
	connect := func(origin string) Response {
		return f.callPlain(t).Send("GET", "/plain/a", nil, "Host", "api.example", "Origin", origin,
			"Connection", "Upgrade", "Upgrade", "websocket")
	}
	assert.Equal(t, 200, post(foreignPage).Status, "without a list")
	assert.Equal(t, 200, connect(foreignPage).Status, "without a list")

	for _, name := range []string{"shop", "plain"} {
		f.changeAPI(t, name, object{"allowed_origins": []string{listedPage}})
	}
	for _, send := range []func(string) Response{post, connect} {
		assert.Equal(t, "wrong_origin", send(foreignPage).Header.Get("X-Keyraft-Reason"))
		assert.Equal(t, 200, send("").Status)
		passed := send(listedPage)
		assert.Equal(t, 200, passed.Status)
		assert.NotContains(t, passed.Body, listedPage)
	}
	assert.Equal(t, 200, post("https://"+mcpHost).Status, "the server's own origin")
	assert.Contains(t, connect("http://api.example").Field("header"), `"Origin":["http://api.example"]`, "as libraries send it")
}

func TestAnAPITakesOnlyOriginsAndRatesThatCanApply(t *testing.T) {
	t.Parallel()
	s, _ := newDraftFixture(t, object{})
	for _, origin := range []string{"app.example", "https://app.example/", "https://*.example", "https://App.example", "null", ""} {
		assert.Equal(t, "allowed_origins", s.Expect(400, "PATCH", draftedAPI, object{"allowed_origins": []string{origin}}).Field("field"), origin)
	}
	s.Expect(200, "PATCH", draftedAPI, object{"allowed_origins": []string{"http://wiki.internal:8080", "capacitor://localhost", "*"}})
	assert.Equal(t, "allow_cookies", s.Expect(400, "PATCH", draftedAPI, object{"allow_cookies": true}).Field("field"))

	guarded := object{"path": "/a", "rate_per_address": object{"limit": 1, "per": "hour"}}
	for _, operation := range []object{guarded, ratedLogin(0)} {
		refused := s.Expect(400, "PATCH", draftedAPI, object{"operations": []object{operation}})
		assert.Equal(t, "operations[0].rate_per_address", refused.Field("field"))
	}
}

func TestTheProxyAllowsThePortalWithoutCookies(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	f.serve(t, func(w http.ResponseWriter, r *http.Request) { w.Header().Set("X-Seen-Origin", r.Header.Get("Origin")) })
	f.offerPlan(t, "plain", object{"quota": perMonth(100)})
	portal := oauth.Origin(f.acme.Expect(200, "GET", "/.well-known/openid-configuration", nil).Field("issuer"))

	for _, patch := range []object{{"description": "No list"}, {"allowed_origins": []string{listedPage}, "allow_cookies": true}} {
		f.changeAPI(t, "plain", patch)
		for _, target := range []string{"/plain/a", "/served-nowhere"} {
			preflight := f.sendPreflight(t, target, portal)
			assert.Equal(t, http.StatusNoContent, preflight.Status, patch)
			assert.Equal(t, portal, preflight.Header.Get(headerAllowOrigin), patch)
			assert.Empty(t, preflight.Header.Get(headerAllowCookies), patch)
		}

		header := f.callPlain(t).Expect(200, "GET", "/plain/a", nil, "Origin", portal).Header
		assert.Equal(t, portal, header.Get(headerAllowOrigin), patch)
		assert.Empty(t, header.Get(headerAllowCookies), patch)
		assert.Contains(t, header.Get(headerExposed), "X-Ratelimit-Remaining", patch)
		assert.Equal(t, portal, f.at(t, "proxy_listen").Expect(401, "GET", "/plain/a", nil, "Origin", portal).Header.Get(headerAllowOrigin))

		header = f.callPlain(t).Expect(200, "GET", "/plain/a", nil, "Origin", portal, "Cookie", "a=b").Header
		assert.Empty(t, header.Get(headerAllowOrigin), patch)
		assert.Equal(t, portal, header.Get("X-Seen-Origin"), "the backend can still refuse a page that sends cookies")
		assert.Empty(t, f.sendPreflight(t, "/plain/a", portal+"0").Header.Get(headerAllowOrigin), patch)
	}
}
