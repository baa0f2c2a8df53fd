package server

import (
	"fmt"
	"maps"
	"math"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// TestTableRowsAreCounted checks the row counts, also across chunks. They are NaN before the first count.
func TestTableRowsAreCounted(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	r := newTableRows(n.FSM.View)
	shown := func() map[string]float64 {
		to := make(chan prometheus.Metric, len(state.ExpiringTables()))
		r.Collect(to)
		close(to)
		out := map[string]float64{}
		for m := range to {
			var d dto.Metric
			require.NoError(t, m.Write(&d))
			out[d.GetLabel()[0].GetValue()] = d.GetGauge().GetValue()
		}
		return out
	}

	got := shown()["consumed"]
	assert.True(t, math.IsNaN(got), "before the first count: %v", got)

	r.count(t.Context(), 3, func(time.Duration) {})
	idle := shown()

	for i := range 7 {
		n.MustPropose(t, &command.Consume{Tenant: "default", ValueKind: "jti", Id: fmt.Sprint(i), ExpiresAt: n.Now().Unix() + 90})
	}

	chunks := 0
	r.count(t.Context(), 3, func(time.Duration) { chunks++ })
	rows := shown()
	assert.EqualValues(t, 7, rows["consumed"])
	assert.Equal(t, idle["expiry_queue"]+7, rows["expiry_queue"])
	assert.Zero(t, rows["sessions"])
	assert.Len(t, rows, len(state.ExpiringTables()))
	least := len(state.ExpiringTables()) + 4
	assert.GreaterOrEqual(t, chunks, least)

	n.AdvanceClock(3 * time.Minute)
	n.MustPropose(t, &command.Expire{UpTo: n.Now().UnixMilli(), Limit: 100})
	r.count(t.Context(), 3, func(time.Duration) {})
	if got := shown(); !maps.Equal(got, idle) {
		t.Errorf("after their end: %v", got)
	}
}
