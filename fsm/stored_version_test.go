package fsm

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

// TestEachRecordIsFoundByItsKeyParts checks that the options (key_part) agree with the keys under which rows are written.
func TestEachRecordIsFoundByItsKeyParts(t *testing.T) {
	t.Parallel()
	v := newFilledNode(t).View()
	for _, table := range state.Tables() {
		if table.Record == nil || len(state.KeyFields(table.Record.ProtoReflect().Descriptor())) == 0 {
			continue
		}

		rows := 0
		require.NoError(t, state.EachPair(v.Store(), v.Store(), []storage.Span{storage.TableSpan(table.Number)}, func(pair state.RowPair) error {
			rows++
			record, err := table.DecodeRecord(pair.Running)
			require.NoError(t, err)
			stored, err := v.StoredVersion(record)
			require.NoError(t, err)
			assert.Empty(t, cmp.Diff(record, stored, protocmp.Transform()), table.Name)
			return nil
		}))
		assert.NotZero(t, rows, table.Name)

		missing, err := v.StoredVersion(table.Record)
		require.NoError(t, err)
		assert.Nil(t, missing, table.Name)
	}
}
