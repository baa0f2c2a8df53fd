// Package teststate builds a state without a node, for table tests of the rules that read one.
package teststate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

// New returns a view of the records that fill writes. No command checks them. The view is valid until the test ends.
func New(t testing.TB, fill func(*state.Batch)) *state.View {
	t.Helper()
	db, err := storage.Open(t.TempDir(), storage.Options{MemTableBytes: 256 << 10, CacheBytes: 1 << 20})
	require.NoError(t, err)
	t.Cleanup(func() { _ = db.CloseDirty() })
	empty, err := state.Load(db)
	require.NoError(t, err)
	b := state.NewBatch(empty)
	defer b.Close()
	fill(b)
	v, err := b.Commit(1, 1)
	require.NoError(t, err)
	return v
}

// Required turns a read that has found no record into storage.ErrNotFound, so that a test checks both with one assertion.
func Required[T any](record *T, err error) (*T, error) {
	if record == nil && err == nil {
		return nil, storage.ErrNotFound
	}
	return record, err
}

// Closed returns an empty view whose store is closed, as after a restore. Each read from disk fails.
func Closed(t testing.TB) *state.View {
	t.Helper()
	db, err := storage.Open(t.TempDir(), storage.Options{MemTableBytes: 256 << 10, CacheBytes: 1 << 20})
	require.NoError(t, err)
	v, err := state.Load(db)
	require.NoError(t, err)
	require.NoError(t, db.CloseDirty())
	return v
}
