package api

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestAnOpenLevelComesOnlyWhenItIsAskedFor(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	start := func(t *testing.T, isOpen bool) *apitest.Node {
		return apitest.Start(t, map[string]string{
			"data-dir": filepath.Join(dir, "data"), "bootstrap": "true", "issuer": "https://sts.example", "seal-key-in-data-dir": "true",
			"cluster-addr": "127.0.0.1:0", "gossip-addr": "127.0.0.1:0", "open-feature-level": fmt.Sprint(isOpen),
		})
	}
	read := func(t *testing.T, n *apitest.Node) *state.View {
		v, err := n.View(t.Context(), state.Linearizable)
		require.NoError(t, err)
		return v
	}
	const count = 900 // more than two batches

	t.Run("by default", func(t *testing.T) {
		n := start(t, false)
		for i := range count {
			unnamed := &state.API{Tenant: "default", Name: fmt.Sprint("api", i), Subscription: state.Open, EveryKeyManager: true}
			require.NoError(t, command.Propose(n.Propose).Commit(t.Context(), &command.PutAPI{Api: unnamed}))
		}

		v := read(t, n)
		assert.EqualValues(t, command.ClosedLevel, v.Counters().Level)
		assert.EqualValues(t, command.ClosedLevel, v.Nodes()[0].GetFeatureLevel(), "no other leader may take it for ready")
		_, err := n.Propose(t.Context(), &command.ContinueMigration{})
		assert.ErrorContains(t, err, "--dev or open_feature_level")
	})

	t.Run("with the setting", func(t *testing.T) {
		n := start(t, true)
		testwait.Until(t, "the leader to finish the migration", func() bool {
			v := read(t, n)
			return v.Counters().Level == command.Level && v.Cluster().GetMigration() == nil
		})

		apis, err := read(t, n).ListAPIs("default", "", count+1)
		require.NoError(t, err)
		require.Len(t, apis, count)
		for _, api := range apis {
			require.NotNil(t, api.GetOpenTo(), api.GetName())
		}
	})

	t.Run("without it again", func(t *testing.T) {
		assert.EqualValues(t, command.Level, read(t, start(t, false)).Counters().Level)
	})
}
