package storage

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestScanOnceLeavesTheCacheEmpty(t *testing.T) {
	t.Parallel()
	const rows, size = 4096, 2 << 10
	db, err := Open(t.TempDir(), Options{})
	require.NoError(t, err)
	defer func() { _ = db.Close() }()
	b := db.NewBatch()
	for i := range uint64(rows) {
		b.Set(AppendUint64([]byte{1}, i), make([]byte, size))
	}
	require.NoError(t, b.Commit())
	require.NoError(t, db.Flush())
	seen := 0
	count := func(_, _ []byte) error { seen++; return nil }
	require.NoError(t, db.ScanOnce(nil, nil, count))
	cached := db.Stats().CacheBytes
	assert.Equal(t, rows, seen)
	assert.LessOrEqual(t, cached, int64(onceCacheBytes))
	require.NoError(t, db.Scan(nil, nil, count))
	cached = db.Stats().CacheBytes
	assert.GreaterOrEqual(t, cached, int64(rows*size/2), "a later Scan has cached only %d bytes", cached)
}
