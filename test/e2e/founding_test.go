package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const howToRejoin = "keyraft operator remove n1"

// startWithBootstrapLeftOn starts three nodes as docs/operate/deploy.md says. The first one keeps bootstrap in its settings.
func startWithBootstrapLeftOn(t *testing.T) (w *testEnv, nodes []*node, keyFile string) {
	w = newTestEnv(t)
	w.dev = false
	keyFile = filepath.Join(w.dir, "seal.key")
	require.NoError(t, os.WriteFile(keyFile, []byte(strings.Repeat("5e", 32)), 0o600))
	own := func(more ...string) []string {
		return append([]string{"--seal-key-file", keyFile, "--cluster-addr", findLastingAddr(t), "--shutdown-delay", "0s"}, more...)
	}

	tokenFile := filepath.Join(w.dir, "admin.token")
	n1 := w.bootstrapNode("n1", own("--bootstrap", "--issuer", "https://keyraft.test", "--admin-token-file", tokenFile)...)
	return w, []*node{n1, w.prepareJoin(n1, "n2", "voter", own()...).run(), w.prepareJoin(n1, "n3", "voter", own()...).run()}, keyFile
}

func (n *node) isReady() bool { return n.Call(n.w.t.Context(), "GET", "/readyz", nil, nil) == nil }

func (n *node) awaitYield() {
	n.w.t.Helper()
	testwait.Until(n.w.t, n.name+" to give way", func() bool { return strings.Contains(n.proc.ReadLog(), howToRejoin) })
	assert.False(n.w.t, n.isReady())
}

func TestAFirstNodeThatLostItsDiskGivesWay(t *testing.T) {
	t.Parallel()
	w, nodes, keyFile := startWithBootstrapLeftOn(t)
	n1, n2 := nodes[0], nodes[1]

	n1.loseVolume()
	n1.launch()
	n1.awaitYield()
	assert.Contains(t, w.cli(n1, "", "operator", "status").out, howToRejoin)
	assert.ErrorContains(t, n1.Call(t.Context(), "POST", "/admin/v1/revocations", map[string]any{"all": true}, nil), "503")

	t.Log("it follows the advice")
	testwait.Until(t, "the removal", func() bool { return w.cli(n2, "", "operator", "remove", "n1", "--yes").code == 0 })
	n1.loseVolume()
	assert.True(t, w.prepareJoin(n2, "n1", "voter", "--seal-key-file", keyFile).run().isReady())
}

func TestASecondClusterStopsWhenTheFirstReturns(t *testing.T) {
	t.Parallel()
	_, nodes, _ := startWithBootstrapLeftOn(t)
	n1, n2, n3 := nodes[0], nodes[1], nodes[2]

	n2.kill()
	n3.kill()
	n1.loseVolume()
	require.True(t, n1.run().isReady(), "nobody can tell it")
	n2.launch()
	n1.awaitYield()

	n2.kill()
	n1.kill()
	n1.launch()
	testwait.Until(t, "its refusal after a restart", func() bool {
		err := n1.Call(t.Context(), "GET", "/readyz", nil, nil)
		return err != nil && strings.Contains(err.Error(), "two clusters")
	})
}
