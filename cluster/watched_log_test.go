package cluster

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestSnapshotBelowTheEndOfTheLogHaltsTheNode checks when the removal of a log halts the node. The leader's
// snapshot is at index 109. Without the halt, the leader sends that snapshot for ever. "make chaos" found the
// second case with seed 212.
func TestSnapshotBelowTheEndOfTheLogHaltsTheNode(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name      string
		low, high uint64
		appended  bool // the entries arrived after the snapshot
		halts     bool
	}{
		{name: "the log spans the snapshot", low: 100, high: 120, halts: true},
		{name: "the log begins above the snapshot", low: 110, high: 110, halts: true},
		{name: "the log ends at the snapshot", low: 100, high: 109},
		{name: "a later leader replaces later entries", low: 110, high: 112, appended: true},
	} {
		halted := false
		log := &watchedLog{LogStore: raft.NewInmemStore(), halt: func(error) { halted = true }}
		log.installed.Store(109)
		if tt.appended {
			require.NoError(t, log.StoreLogs([]*raft.Log{{Index: 110}, {Index: 111}, {Index: 112}}))
		}
		require.NoError(t, log.DeleteRange(tt.low, tt.high))
		assert.Equal(t, tt.halts, halted, tt.name)
	}
}
