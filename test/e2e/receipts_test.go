package e2e

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// revokeEverywhere revokes a token, and waits for a complete receipt.
func (w *testEnv) revokeEverywhere(n *node, token string) {
	w.t.Helper()
	testwait.Until(w.t, "a complete receipt", func() bool {
		return must(n.RevokeTarget(w.stepContext(), map[string]any{"token": token}, testwait.Patience/4))(w.t).Complete
	})
}

func TestReceiptsFollowFailOpenGatewaysToTheirEnd(t *testing.T) {
	t.Parallel()
	w, n := startSingleNode(t)
	flags := []string{"--fail-mode", "open", "--cache-file", filepath.Join(w.dir, "cache")}
	w.startGateway("dead", []*node{n}, "--fail-mode", "open").proc.Kill()
	w.startGateway("dead", []*node{n}, "--fail-mode", "open").proc.Kill()
	w.startGateway("crashed", []*node{n}, flags...).proc.Kill()
	successor := w.startGateway("successor", []*node{n}, flags...)
	require.NoError(t, successor.proc.Pause())
	good, bad := must(n.IssueToken(w.stepContext(), w.client, ""))(t), must(n.IssueToken(w.stepContext(), w.client, ""))(t)
	n.kill()
	n.run()
	w.adminWrite(n, http.MethodDelete, "gateways/dev-gateway", nil)

	receipt := w.cli(n, "", "token", "revoke", bad, "--wait", "gateways", "--timeout", "200ms")
	for name, want := range map[string]bool{"dead": true, "successor": true, "crashed": false} {
		if got := strings.Contains(receipt.out, "write-off dev-gateway "+name); got != want {
			t.Errorf("the receipt misses %s: %t, want %t\n%s", name, got, want, receipt.out)
		}
	}
	for _, want := range []int{0, 0, 1} { // one of that name may be the living successor, so it takes a command of its own
		got := w.cli(n, "", "gateway", "write-off", "dev-gateway", "dead", "--yes")
		require.Equal(t, want, got.code, "write-off: %+v", got)
	}
	assert.Contains(t, w.cli(n, "", "audit", "list").out, "write off", "the audit log lacks the write-off")
	require.NoError(t, successor.proc.Signal(syscall.SIGCONT))
	w.revokeEverywhere(n, bad)
	successor.assertResult(t, good, http.StatusServiceUnavailable, "stale")
}

func TestGatewayAndClusterNoticeALostHistory(t *testing.T) {
	t.Parallel()
	for name, reused := range map[string]int{"shorter": 1, "longer": 5} {
		t.Run("the new history is "+name, func(t *testing.T) {
			t.Parallel()
			w, n := startSingleNode(t)
			issue := func() string { return must(n.IssueToken(w.stepContext(), w.client, ""))(t) }
			g := w.startGateway("edge", []*node{n}, "--fail-mode", "open")
			n.kill()
			older := filepath.Join(t.TempDir(), "older")
			require.NoError(t, exec.Command("cp", "-a", n.dir, older).Run())
			n.run()
			lost := issue()
			w.revokeEverywhere(n, issue())
			w.revokeEverywhere(n, lost)
			late := issue() // carries a higher number than its revocation will get

			require.NoError(t, g.proc.Pause())
			n.kill()
			require.NoError(t, os.RemoveAll(n.dir))
			require.NoError(t, os.Rename(older, n.dir))
			n.run()
			must(n.RevokeTarget(w.stepContext(), map[string]any{"token": late}, 0))(t)
			for range reused - 1 {
				must(n.RevokeTarget(w.stepContext(), map[string]any{"token": issue()}, 0))(t)
			}
			require.NoError(t, g.proc.Signal(syscall.SIGCONT))
			testwait.Until(t, "the warning", func() bool {
				return strings.Contains(w.cli(n, "", "operator", "status", "--output", "json").out, "lost acknowledged writes")
			})
			w.revokeEverywhere(n, issue())
			g.assertResult(t, lost, http.StatusUnauthorized, "revoked")
			g.assertResult(t, late, http.StatusUnauthorized, "revoked")
			g.assertResult(t, issue(), http.StatusNoContent, "")
		})
	}
}
