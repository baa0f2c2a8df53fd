package server

import (
	"crypto/rand"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// TestTableBytesShowWhatGrows checks that every table has a series, and that the largest one is the table
// that was filled.
func TestTableBytesShowWhatGrows(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{})
	for range 20 {
		var rows [][]byte
		for range 100 {
			rows = append(rows, []byte(`{"action":"`+rand.Text()+`"}`))
		}
		n.MustPropose(t, &command.AppendAudit{Tenant: "default", Rows: rows})
	}
	require.NoError(t, n.FSM.Flush())
	reg := prometheus.NewPedanticRegistry()
	reg.MustRegister(tableBytes{n.FSM.View})
	families, err := reg.Gather()
	require.NoError(t, err)
	series := families[0].GetMetric()
	assert.Len(t, series, len(state.Tables()))
	for _, m := range series {
		table, size := m.GetLabel()[0].GetValue(), m.GetGauge().GetValue()
		assert.Equal(t, table == "audit_row", size > 100_000, "%s has %v bytes", table, size)
	}
}
