package api

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// startWithoutDev runs the only node of the cluster in dir, with one further flag.
func startWithoutDev(t *testing.T, dir, flag, value string) *apitest.Node {
	return apitest.Start(t, map[string]string{
		"data-dir": filepath.Join(dir, "data"), "bootstrap": "true", "issuer": "https://sts.example", "seal-key-in-data-dir": "true",
		"cluster-addr": "127.0.0.1:0", "gossip-addr": "127.0.0.1:0", flag: value,
	})
}

// awaitMigratedTo returns the node's state once it has reached a level, and has no row left to rewrite.
func awaitMigratedTo(t *testing.T, n *apitest.Node, level uint64) (v *state.View) {
	t.Helper()
	testwait.Until(t, fmt.Sprint("the leader to finish the migration to level ", level), func() bool {
		var err error
		v, err = n.View(t.Context(), state.Linearizable)
		require.NoError(t, err)
		return v.Counters().Level == level && v.Cluster().GetMigration() == nil
	})
	return v
}

func TestAnOpenLevelComesOnlyWhenItIsAskedFor(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, step := range []struct {
		name, setting string
		want          uint64
	}{
		{"by default", "false", command.ClosedLevel},
		{"with the setting", "true", command.Level},
		{"without it again", "false", command.Level},
	} {
		t.Run(step.name, func(t *testing.T) {
			v := awaitMigratedTo(t, startWithoutDev(t, dir, "open-feature-level", step.setting), step.want)
			assert.EqualValues(t, step.want, v.Nodes()[0].GetFeatureLevel(), "another leader goes by what the node offers")
		})
	}
}

func TestTheLeaderMigratesInBatchesOnceNoMemberHoldsTheLevel(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const count = 900 // more than two batches

	t.Run("held", func(t *testing.T) {
		n := startWithoutDev(t, dir, apitest.HighestLevel, "2")
		for i := range count {
			unnamed := &state.API{Tenant: "default", Name: fmt.Sprint("api", i), Subscription: state.Open, EveryKeyManager: true}
			require.NoError(t, command.Propose(n.Propose).Commit(t.Context(), &command.PutAPI{Api: unnamed}))
		}

		_, err := n.Propose(t.Context(), &command.ContinueMigration{})
		require.ErrorContains(t, err, "the cluster is at level 2; upgrade every node first")
		assert.Equal(t, command.ClosedLevel < 3, strings.Contains(err.Error(), "--dev or open_feature_level"), err)
	})

	t.Run("free", func(t *testing.T) {
		v := awaitMigratedTo(t, startWithoutDev(t, dir, "open-feature-level", "true"), command.Level)
		apis, err := v.ListAPIs("default", "", count+1)
		require.NoError(t, err)
		require.Len(t, apis, count)
		for _, api := range apis {
			require.NotNil(t, api.GetOpenTo(), api.GetName())
		}
	})
}
