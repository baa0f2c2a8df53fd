package integrations

import (
	"testing"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func TestGuideCaddy(t *testing.T) {
	testsuite.Join(t, "proxies")
	g := openGuide(t, "caddy", proxyPort, apiPort)
	installCaddy(g)
	p := startProxyGuide(g)
	g.start("Configure Caddy", proxyPort)
	p.checkProxy()
}

func installCaddy(g *guide) {
	g.installConda("caddy", "2.11.2")
	g.setenv("XDG_CONFIG_HOME", g.dir) // Caddy saves its state in these folders
	g.setenv("XDG_DATA_HOME", g.dir)
}
