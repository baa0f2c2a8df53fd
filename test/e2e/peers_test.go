package e2e

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// preparePods returns nodes with the settings of the Helm chart: three voters and a non-voter. scale lists the first
// count of them as peers in the settings of some pods.
func preparePods(t *testing.T) (w *testEnv, pods []*node, scale func(count int, at ...*node)) {
	w = newTestEnv(t)
	w.dev = false
	write := func(name, text string) string {
		path := filepath.Join(w.dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	var addrs []string
	for i := range 4 {
		l := must(net.Listen("tcp", "127.0.0.1:0"))(t)
		defer l.Close()
		pod := w.newNode(fmt.Sprint("pod-", i), nil, "--issuer", "https://keyraft.test", fmt.Sprint("--non-voter=", i == 3),
			"--config", write(fmt.Sprint("pod-", i, ".yaml"), ""), "--admin-token-file", filepath.Join(w.dir, "admin.token"),
			"--seal-key-file", write("seal.key", strings.Repeat("5e", 32)), "--join-secret-file", write("join.secret", strings.Repeat("j", 32)),
			"--region", fmt.Sprint("r", i/2))
		pod.addr = l.Addr().String()
		pods, addrs = append(pods, pod), append(addrs, pod.addr)
	}
	return w, pods, func(count int, at ...*node) {
		for _, pod := range at {
			write(pod.name+".yaml", "peers:\n- "+strings.Join(addrs[:count], "\n- "))
		}
	}
}

func runAll(nodes ...*node) {
	for _, n := range nodes {
		n.launch()
	}
	for _, n := range nodes {
		n.awaitReady()
	}
}

func (n *node) loseVolume() {
	n.kill()
	require.NoError(n.w.t, os.RemoveAll(n.dir))
}

func TestPodsHealThemselves(t *testing.T) {
	t.Parallel()
	w, pods, scale := preparePods(t)
	scale(4, pods...)
	runAll(pods...)
	w.loadCredentials(pods[0])
	original := pods[0].ready.ClusterID
	assert.Regexp(t, `critical_regions +r0\n`, w.cli(pods[0], "", "operator", "status").out)

	// The leader and the non-voter lose their volumes.
	pods[0].loseVolume()
	pods[3].loseVolume()
	runAll(pods[0], pods[3])
	w.awaitVoters(pods[0], 3)
	must(pods[0].IssueToken(w.stepContext(), w.client, ""))(t)

	// Scaled down to an empty first pod, the set creates a second cluster.
	for _, pod := range pods {
		pod.kill()
	}
	pods[0].loseVolume()
	scale(1, pods[0])
	require.NotEqual(t, original, pods[0].run().ready.ClusterID)

	// The others return before Kubernetes has updated the first pod's settings.
	runAll(pods[1:]...)
	assert.ErrorContains(t, pods[0].Call(w.stepContext(), "GET", "/readyz", nil, nil), "503")
	_, err := pods[0].IssueToken(w.stepContext(), w.client, "")
	assert.ErrorContains(t, err, "503", "the second cluster must not call a client unknown")
	for _, pod := range pods[:2] {
		assert.Contains(t, w.cli(pod, "", "operator", "status").out, "the peers form two clusters", pod.name)
	}
	must(pods[1].IssueToken(w.stepContext(), w.client, ""))(t)

	pods[0].loseVolume()
	scale(4, pods[0])
	assert.Equal(t, original, pods[0].run().ready.ClusterID)
	w.awaitVoters(pods[0], 3)
	w.equalChecksums(pods...)
}
