package storage

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestForkBehavesLikeAStoreAndLeavesItsBaseAlone(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	newKey := func() []byte { return []byte{byte(random.IntN(6)), byte(random.IntN(3)), 0}[:1+random.IntN(3)] }

	write := func(stores ...*DB) {
		key, other, action := newKey(), newKey(), random.IntN(12)
		for _, db := range stores {
			b := db.NewBatch()
			switch action {
			case 0:
				b.DeleteRange(key, other)
			case 1, 2:
				b.Delete(key)
			default:
				b.Set(key, other)
			}
			if action != 3 {
				require.NoError(t, b.Commit())
			}
			b.Close()
		}
	}

	read := func(db *DB, lower, upper []byte, limit int) []any {
		value, err := db.Get(lower)
		seen := []any{value, err}
		require.NoError(t, db.Scan(lower, upper, func(key, value []byte) error {
			if seen = append(seen, string(key)+"="+string(value)); len(seen) >= limit {
				return ErrStop
			}
			return nil
		}))
		return seen
	}

	var stores [2]*DB
	for i := range stores {
		db, err := Open(t.TempDir(), Options{})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, db.Close()) })
		stores[i] = db
	}
	base, model := stores[0], stores[1]

	for range 60 {
		write(base, model)
	}
	before := read(base, nil, nil, 100)

	snapshot, err := base.Snapshot()
	require.NoError(t, err)
	forked := snapshot.Fork()
	for range 300 {
		write(forked, model)
		lower, upper, limit := newKey(), newKey(), random.IntN(20)
		require.Equal(t, read(model, lower, upper, limit), read(forked, lower, upper, limit))
		require.Equal(t, read(model, nil, nil, 100), read(forked, nil, nil, 100))
	}

	require.Equal(t, before, read(base, nil, nil, 100))
}
