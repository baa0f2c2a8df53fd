package integrations

import (
	"testing"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func TestGuideTraefik(t *testing.T) {
	testsuite.Join(t, "proxies")
	g := openGuide(t, "traefik", proxyPort, apiPort)
	installTraefik(g)
	p := startProxyGuide(g)
	g.start("Configure Traefik", proxyPort)
	p.passesWebSockets = true
	p.dropsFigures = true
	p.checkProxy()
}

func installTraefik(g *guide) { g.installConda("traefik", "3.7.1") }
