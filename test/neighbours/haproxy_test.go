package neighbours

import (
	"testing"

	"github.com/keyraft/keyraft/internal/testsuite"
)

func TestGuideHAProxy(t *testing.T) {
	testsuite.Join(t, "proxies")
	g := openGuide(t, "haproxy", proxyPort, apiPort)
	g.requireDebian("haproxy")
	p := startProxyGuide(g)
	g.start("Configure HAProxy", proxyPort)
	p.checkProxy()
}
