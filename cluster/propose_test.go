package cluster

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
)

// TestNoCommandBeforeEveryNodeKnowsIt checks that a node refuses a command above the cluster's feature level
// before the command reaches a queue. An older leader would fail the writes of the whole batch.
func TestNoCommandBeforeEveryNodeKnowsIt(t *testing.T) {
	t.Parallel()
	f, err := fsm.Open(fsm.Config{Dir: t.TempDir(), Halt: func(err error) { t.Error(err) }, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer f.Close()
	envelope, err := command.Encode(&command.SetFeatureLevel{Level: 1}, command.Key{}, [8]byte{}, false)
	require.NoError(t, err)
	f.Apply(1, 1, append(command.AppendHeader(nil, command.Header{Stamp: 1}, 1), envelope...))
	audited, err := command.WithAudit("default", []byte(`{"actor":"ops"}`), &command.ResetClock{To: 1})
	require.NoError(t, err)
	for _, c := range []command.Command{&command.ResetClock{To: 1}, audited} {
		var refused *member.RefusedError
		n := newNode(Config{})
		n.fsm = f
		_, err := n.Propose(t.Context(), c)
		require.ErrorAs(t, err, &refused, "%T", c)
		assert.Equal(t, "feature_level", refused.Code, "%T", c)
	}
}

// TestCommandsOfLevel3Wait checks that the kinds and fields of level 3 never reach a node of level 2.
func TestCommandsOfLevel3Wait(t *testing.T) {
	t.Parallel()
	for _, c := range []command.Command{
		&command.PutOwnership{},
		&command.DeleteOwnership{},
		&command.PutUser{User: &state.User{EmailKey: "a@example.com"}},
		&command.PutUser{User: &state.User{LinkVersion: 1}},
		&command.PutTenant{Tenant: &state.Tenant{Settings: &state.TenantSettings{DisableForgotPassword: true}}},
	} {
		require.Error(t, CheckCommandLevel(c, 2), "%T %v does not need exactly level 3", c, c)
		assert.NoError(t, CheckCommandLevel(c, 3), "%T %v does not need exactly level 3", c, c)
	}
	require.NoError(t, CheckCommandLevel(&command.PutUser{User: &state.User{Email: "a@example.com", EmailVerified: true}}, 2))
}
