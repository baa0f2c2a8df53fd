package fsm

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
)

func newProduction(t *testing.T, level uint32) *testNode {
	t.Helper()
	production := newEmptyNode(t)
	b := bootstrapAtLevel(level)
	b.Cluster.Id = "production"
	production.must(b)
	production.must(putWebhook("default", "crm", 0))
	return production
}

func (n *testNode) restoreFrom(t *testing.T, backup []byte, change func(*RestorePlan)) (isCopy bool) {
	t.Helper()
	p := n.plan()
	p.Foreign, p.Reseal = true, fakeReseal
	change(&p)
	n.mustRestore(bytes.NewReader(mustPrepare(t, backup, p)))
	return n.View().Cluster().GetIsCopy()
}

func TestAnotherClustersBackupMakesACopyUntilItIsResumed(t *testing.T) {
	t.Parallel()
	plain, exact := func(*RestorePlan) {}, func(p *RestorePlan) { p.Exact = true }
	production := newProduction(t, copyLevel)
	backup := production.snapshot()
	assert.False(t, production.restoreFrom(t, backup, plain), "its own backup")

	other, _ := newNodeWithBackup(t)
	before := other.snapshot()
	assert.True(t, other.restoreFrom(t, backup, plain))
	assert.True(t, other.restoreFrom(t, other.snapshot(), plain), "a copy's own backup")
	assert.True(t, other.restoreFrom(t, backup, plain), "the same one again")

	other.must(&command.ResumeCopy{})
	assert.False(t, other.View().Cluster().GetIsCopy())
	assert.False(t, other.restoreFrom(t, backup, plain), "it has replaced the original")
	assert.False(t, other.restoreFrom(t, before, exact), "undone")

	replacement, _ := newNodeWithBackup(t)
	assert.False(t, replacement.restoreFrom(t, backup, func(p *RestorePlan) { p.Replace = true }))
}

func TestACopyBelowItsLevelGetsWebhooksDisabled(t *testing.T) {
	t.Parallel()
	backup := newProduction(t, copyLevel-1).snapshot()
	for _, replaces := range []bool{false, true} {
		n := newNodeAtLevel(t, copyLevel-1)
		assert.False(t, n.restoreFrom(t, backup, func(p *RestorePlan) { p.Replace = replaces }))

		webhooks, err := n.View().Webhooks("default")
		require.NoError(t, err)
		require.Len(t, webhooks, 1)
		assert.Equal(t, !replaces, webhooks[0].GetDisabled())
	}
}
