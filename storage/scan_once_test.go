package storage

import (
	"testing"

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
	if cached := db.Stats().CacheBytes; seen != rows || cached > onceCacheBytes {
		t.Errorf("ScanOnce has read %d rows, and cached %d bytes", seen, cached)
	}
	require.NoError(t, db.Scan(nil, nil, count))
	if cached := db.Stats().CacheBytes; cached < rows*size/2 {
		t.Errorf("a later Scan has cached only %d bytes", cached)
	}
}
