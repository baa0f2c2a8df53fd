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
	p.checkRedirects()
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

// startNginx runs nginx with the page's file in an otherwise minimal configuration.
func startNginx(g *guide) {
	g.writeFile("nginx.conf", `daemon off; pid nginx.pid; error_log stderr; events {}
		http { access_log off; client_body_temp_path body; proxy_temp_path proxy; include keyraft.conf; }`)
	g.startScript(`nginx -p "$PWD" -c nginx.conf`, proxyPort)
}
