package audit_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// TestOneRunDeletesAllOldRows checks that the retention keeps up with a tenant that writes several batches of
// rows between two runs.
func TestOneRunDeletesAllOldRows(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	write := func(rows int) {
		n.MustPropose(t, &command.AppendAudit{Tenant: "default", Rows: slices.Repeat([][]byte{[]byte(`{"action":"login"}`)}, rows)})
	}
	write(35)
	n.AdvanceClock(2 * time.Hour)
	write(5)
	trimmer := &audit.Trimmer{View: n.View, Propose: n.Propose, Keep: time.Hour}
	trimmer.SetBatch(10)
	require.NoError(t, trimmer.Run(t.Context()))
	head, err := n.FSM.View().AuditHead("default")
	require.NoError(t, err, "after the run")
	assert.EqualValues(t, 35, head.GetTrimmed(), "after the run")
}
