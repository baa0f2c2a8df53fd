package integrations

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestGuideNginx(t *testing.T) {
	testsuite.Join(t, "nginx")
	const grpcFront = 8081
	g := openGuide(t, "nginx", proxyPort, grpcFront, apiPort)
	g.replace("server {", "server { listen "+g.addr(grpcFront)+" http2;")
	g.requireDebian("nginx")
	p := startProxyGuide(g)
	p.addRedirects()
	startNginx(g)
	p.addsFigures = p.fronts
	p.dropsBodies = true
	p.grpcFront = grpcFront
	p.checkTokenSources(proxyPort, false)
	p.answersNoPreflights = true
	p.checkRedirects()
	p.checkAllowedOrigins()
	p.checkProxy()
}

// addRedirects adds two guarded locations whose try_files ends at the page's, one of the same API and one of another.
func (p *proxyGuide) addRedirects() {
	const location = `location /orders/%s/ {
		set $api %s; auth_request /_keyraft; auth_request_set $counted $upstream_http_x_keyraft_counted; try_files /none /orders/5; }
		`
	const question = "location = /_keyraft"
	p.replace(question, fmt.Sprintf(location, "same", "orders")+fmt.Sprintf(location, "other", "site")+question)
}

func (p *proxyGuide) checkRedirects() {
	defer p.withdrawPlans()
	p.runScript(`keyraft api create site --subscription open --public "* /*"`)
	p.checkFronts("internal redirect counts once", func(t *testing.T, base string) {
		testwait.Within(t, patience, "the gateway knows the other API", func() bool {
			return send(t, "GET", base+"/orders/other/", "").status == http.StatusUnauthorized
		})
		token := p.limitNewClient(t, 3)
		for i, path := range []string{"/orders/same/", "/orders/other/", "/orders/same/"} {
			r := send(t, "GET", base+path, token)
			assert.Equal(t, http.StatusOK, r.status, path)
			assert.Equal(t, fmt.Sprint(2-i), r.header.Get("X-RateLimit-Remaining"), path)
		}
		assert.Equal(t, http.StatusTooManyRequests, send(t, "GET", base+"/orders/other/", token).status)
	})
}

// checkAllowedOrigins checks that the API's list counts as at the gateway's own proxy. It leaves the API without a list.
func (p *proxyGuide) checkAllowedOrigins() {
	const page, stranger, allowOrigin = "https://shop.example", "https://app.example", "Access-Control-Allow-Origin"
	base, token := "http://"+p.addr(proxyPort), p.issue("read")
	call := func(origin string) response {
		return send(p.t, "GET", base+"/orders/5?own-cors", token, "Origin", origin, "Cookie", "cart=1")
	}
	await := func(isCurrent func(http.Header) bool) {
		testwait.Within(p.t, patience, "the gateway knows the change", func() bool { return isCurrent(sendPreflight(p.t, base, page).header) })
	}

	p.run("Let web pages call the API")
	await(func(h http.Header) bool { return h.Get(allowOrigin) == page })
	p.checkCORS()
	p.check("allowed origins count", func(t *testing.T) {
		listed := call(page)
		assert.Equal(t, []string{page}, listed.header.Values(allowOrigin))
		assert.Empty(t, listed.header.Values("Access-Control-Allow-Credentials"))
		assert.Contains(t, listExposed(listed), "*")
		assert.NotContains(t, listed.header.Get("Got-All"), page)
		assert.NotContains(t, listed.header.Get("Got-All"), "cart")

		refused := send(t, "GET", base+"/orders/5", "nonsense", "Origin", page)
		assert.Equal(t, "malformed", refused.header.Get("X-Keyraft-Reason"))
		assert.Contains(t, listExposed(refused), "X-Keyraft-Reason")

		other := call(stranger)
		assert.Empty(t, other.header.Values(allowOrigin))
		assert.Contains(t, other.header.Get("Got-All"), stranger)
		assert.Equal(t, "wrong_origin", sendPreflight(t, base, stranger).header.Get("X-Keyraft-Reason"))
	})
	p.check("no preflight passes for a client that asks for CORS", func(t *testing.T) {
		r := send(t, "GET", "http://"+p.addr(gatewayPort)+"/validate?api=orders", "", "X-Keyraft-Cors", "replace", "Origin", page,
			"X-Forwarded-Method", "OPTIONS", "X-Forwarded-Uri", "/orders/5", "Access-Control-Request-Method", "GET")
		assert.Equal(t, http.StatusForbidden, r.status)
	})

	p.runScript("keyraft api update orders --allow-cookies --yes")
	await(func(h http.Header) bool { return h.Get("Access-Control-Allow-Credentials") == "true" })
	p.check("allowed cookies reach the API", func(t *testing.T) {
		r := call(page)
		assert.Equal(t, []string{"true"}, r.header.Values("Access-Control-Allow-Credentials"))
		assert.Contains(t, r.header.Get("Got-All"), "cart=1")
	})

	p.runScript(`keyraft api update orders --allowed-origin "" --allow-cookies=false --yes`)
	await(func(h http.Header) bool { return h.Get(allowOrigin) != page })
	p.check("without a list, CORS is the backend's", func(t *testing.T) {
		assert.Equal(t, []string{stranger}, call(stranger).header.Values(allowOrigin))
	})
}

// startNginx runs nginx with the page's file in an otherwise minimal configuration.
func startNginx(g *guide) {
	g.writeFile("nginx.conf", `daemon off; pid nginx.pid; error_log stderr; events {}
		http { access_log off; client_body_temp_path body; proxy_temp_path proxy; include keyraft.conf; }`)
	g.startScript(`nginx -p "$PWD" -c nginx.conf`, proxyPort)
}
