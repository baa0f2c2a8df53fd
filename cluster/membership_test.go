package cluster

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestTheLeaderRefusesImpossibleChanges spells the kinds of change as other nodes send them.
func TestTheLeaderRefusesImpossibleChanges(t *testing.T) {
	keys, err := seal.NewKeyring(seal.GenerateKey())
	require.NoError(t, err)
	n, err := Start(t.Context(), Config{
		DataDir: t.TempDir(), NodeID: "n1", BindAddr: "127.0.0.1:0", Keyring: keys,
		Logger: slog.New(slog.DiscardHandler), Fatal: func(err error) { t.Error(err) },
		Bootstrap: &command.Bootstrap{Cluster: &state.Cluster{}, Tenant: &state.Tenant{Id: "default"}, AdminToken: make([]byte, 32)},
	})
	require.NoError(t, err)
	defer n.Kill()
	testwait.Until(t, "the node to be ready", func() bool { return n.CheckReady() == nil })

	for _, test := range []struct {
		change, node string
		wantKind     member.RefusalKind
		wantCode     string
	}{
		{"enter", "stranger", member.Forbidden, "removed"},
		{"promote", "stranger", member.NotFound, "not_found"},
		{"remove", "n1", member.Conflict, "quorum"},
		{"transfer", "", member.Conflict, "no_target"},
		{"demote", "n1", member.Invalid, "unknown_change"},
	} {
		var refusal *member.RefusedError
		err := n.membership.requestChange(t.Context(), &peer.ChangeRequest{Kind: test.change, NodeId: test.node})
		require.ErrorAs(t, err, &refusal, test.change)
		assert.Equal(t, test.wantKind, refusal.Kind, test.change)
		assert.Equal(t, test.wantCode, refusal.Code, test.change)
	}
}
