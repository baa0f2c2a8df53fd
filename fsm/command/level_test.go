package command

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
)

func TestACommandHasTheHighestLevelOfItsParts(t *testing.T) {
	t.Parallel()
	madeUp := levelTable{{kind: 1, field: 1}, {kind: KindPutOwnership, field: 6}, {kind: KindDeleteOwnership, field: 7}}
	audited := func(c Command) Command {
		wrapped, err := WithAudit("acme", []byte(`{"actor":"ops"}`), c)
		require.NoError(t, err)
		return wrapped
	}
	withSettings := &PutTenant{Tenant: &state.Tenant{Id: "acme", Settings: &state.TenantSettings{}}} // field 6
	for name, c := range map[string]struct {
		Command
		want uint64
	}{
		"old fields":              {&PutTenant{Tenant: &state.Tenant{Id: "acme"}}, 1},
		"a new kind":              {&PutOwnership{}, 2},
		"a newer kind":            {&DeleteOwnership{}, 3},
		"a new kind with its row": {audited(&PutOwnership{}), 2},
		"an empty new message":    {withSettings, 2},
		"a newer field":           {&PutTenant{Tenant: &state.Tenant{LongestLifetime: 1}}, 3},
		"in an audited command":   {audited(withSettings), 2},
		"old fields in a list":    {&Bootstrap{Keys: []*state.ClusterKey{{Name: "ca"}}}, 1},
		"in a list's later item":  {&Bootstrap{Keys: []*state.ClusterKey{{Name: "ca"}, {CreatedAt: 1}}}, 2},
	} {
		assert.Equal(t, c.want, madeUp.ofCommand(c.Command), name)
	}
}

func TestFitsLevelAgreesWithLevelOf(t *testing.T) {
	t.Parallel()
	migrating := &Bootstrap{Cluster: &state.Cluster{Migration: &state.Migration{}}}
	audited, err := WithAudit("acme", []byte(`{"actor":"ops"}`), migrating)
	require.NoError(t, err)

	for _, c := range []Command{&Bootstrap{}, migrating, audited, &ContinueMigration{}, &IssueOpaque{}, &ReleaseHolders{}} {
		for level := uint64(1); level <= Level; level++ {
			assert.Equal(t, LevelOf(c) <= level, FitsLevel(c, level), "%T at level %d", c, level)
		}
	}
	assert.False(t, FitsLevel(audited, 2))
}
