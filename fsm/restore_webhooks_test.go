package fsm

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAnotherClusterGetsWebhooksDisabled(t *testing.T) {
	t.Parallel()
	production := newEmptyNode(t)
	b := bootstrap()
	b.Cluster.Id = "production"
	production.must(b)
	production.must(putWebhook("default", "crm", 0))
	backup := production.snapshot()
	rehearsal, _ := newNodeWithBackup(t)

	for n, want := range map[*testNode]bool{production: false, rehearsal: true} {
		p := n.plan()
		p.Foreign, p.Reseal = n == rehearsal, fakeReseal
		n.mustRestore(bytes.NewReader(mustPrepare(t, backup, p)))
		webhooks, err := n.View().Webhooks("default")
		require.NoError(t, err)
		require.Len(t, webhooks, 1)
		assert.Equal(t, want, webhooks[0].GetDisabled())
	}
}
