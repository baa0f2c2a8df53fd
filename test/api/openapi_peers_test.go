package api

import (
	"os"
	"path/filepath"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/peerproof"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// checkPeers checks the route of the setting peers, at a node without it and at a node with it.
func (h *openAPISuite) checkPeers() {
	h.check(apiCall{method: "POST", path: peerproof.Path, body: peerproof.Envelope{}, status: 404, code: "no_peers"})

	const joinSecret = "the-join-secret-of-all-the-peers"
	key := seal.GenerateKey()
	secretFile, keyFile := filepath.Join(h.t.TempDir(), "join.secret"), filepath.Join(h.t.TempDir(), "seal.key")
	require.NoError(h.t, os.WriteFile(secretFile, []byte(joinSecret), 0o600))
	require.NoError(h.t, os.WriteFile(keyFile, []byte(key.Encode()), 0o600))
	atPeer := *h
	atPeer.node = apitest.StartWith(h.t, map[string]string{"dev": "true", "join-secret-file": secretFile, "seal-key-file": keyFile},
		func(c *server.Config) {
			c.Peers = []string{"127.0.0.1:1"}
		})
	sealing, err := seal.NewKeyring(key)
	require.NoError(h.t, err)
	keys, err := peerproof.NewKeys(sealing, joinSecret)
	require.NoError(h.t, err)
	question, err := keys.SealQuestion(peerproof.Question{Nonce: "nonce"})
	require.NoError(h.t, err)
	atPeer.check(apiCall{method: "POST", path: peerproof.Path, body: question, status: 200})
	atPeer.check(apiCall{method: "POST", path: peerproof.Path, body: peerproof.Envelope{Sealed: "forged"}, status: 401, code: "no_proof"})
	atPeer.check(apiCall{method: "POST", path: peerproof.Path, body: map[string]any{"sealed": 1}, status: 400})
}
