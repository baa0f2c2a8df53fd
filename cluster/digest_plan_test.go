package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestAStoreOfAnySizeIsReadWithinAQuarterOfItsPeriod(t *testing.T) {
	t.Parallel()
	const gigabyte = 1e9
	for size, want := range map[uint64]int64{0: 1, 2 * gigabyte: 1, 3 * gigabyte: 2, 17 * gigabyte: 8, 170 * gigabyte: 16, 2000 * gigabyte: 16} {
		periods, speedup := planDigest(size)
		assert.Equal(t, want, periods, "periods for %d bytes", size)
		reading := time.Duration(3*size/scrubRate/uint64(speedup)) * time.Second
		assert.LessOrEqual(t, reading, time.Duration(periods)*digestPeriod/4, "reading %d bytes", size)
		assert.Equal(t, size > 40*gigabyte, speedup > 1, "a faster reading of %d bytes", size)
	}
}
