package e2e

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestDifferentSettingsAreReported starts a second node with another signing algorithm.
func TestDifferentSettingsAreReported(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	n1 := w.bootstrapNode("n1")
	n2 := w.prepareJoin(n1, "n2", "nonvoter", "--tokens-signing-alg", "EdDSA").run()
	w.await("a warning in the status", func(context.Context) error {
		out := w.cli(n2, "", "operator", "status", "--output", "json").out
		if !strings.Contains(out, "tokens.signing_alg is EdDSA on this node, but ES256 on node n1") || strings.Count(out, "the setting ") != 1 {
			return fmt.Errorf("the status is %s", out)
		}
		return nil
	})
	err := n2.Call(w.stepContext(), http.MethodGet, "/readyz", nil, nil)
	assert.NoError(t, err, "a different setting must not take the node out of service")
}

// TestGossipIsBlocked sends all gossip between a node and a gateway to a socket that never answers.
// The gateway must still get every revocation.
func TestGossipIsBlocked(t *testing.T) {
	t.Parallel()
	hole, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	defer hole.Close()
	w, n := startSingleNode(t, "--gateway-gossip-advertise-addr", hole.LocalAddr().String())
	keyFile := filepath.Join(w.dir, "gossip.key")
	require.NoError(t, os.WriteFile(keyFile, []byte(n.ready.GossipKey+"\n"), 0o600))
	g := w.startGateway("gw1", []*node{n}, "--gossip-addr", "127.0.0.1:0", "--gossip-key-file", keyFile,
		"--gossip-advertise-addr", hole.LocalAddr().String())
	token := must(n.IssueToken(w.stepContext(), w.client, ""))(t)
	g.assertResult(t, token, http.StatusNoContent, "")
	must(n.RevokeTarget(w.stepContext(), map[string]any{"token": token}, testwait.Patience/2))(t)
	g.assertResult(t, token, http.StatusUnauthorized, "revoked")
}
