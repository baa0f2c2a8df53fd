package integrations

import (
	"testing"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func TestGuideNginx(t *testing.T) {
	testsuite.Join(t, "nginx")
	g := openGuide(t, "nginx", proxyPort, apiPort)
	g.requireDebian("nginx")
	p := startProxyGuide(g)
	startNginx(g)
	p.checkTokenSources(proxyPort, false)
	p.checkProxy()
}

// startNginx runs nginx with the page's file in an otherwise minimal configuration.
func startNginx(g *guide) {
	g.writeFile("nginx.conf", `daemon off; pid nginx.pid; error_log stderr; events {}
		http { access_log off; client_body_temp_path body; proxy_temp_path proxy; include keyraft.conf; }`)
	g.startScript(`nginx -p "$PWD" -c nginx.conf`, proxyPort)
}
