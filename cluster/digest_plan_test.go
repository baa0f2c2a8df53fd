package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestAStoreOfAnySizeIsReadWithinAQuarterOfItsPeriod(t *testing.T) {
	t.Parallel()
	for size, want := range map[uint64]int64{0: 1, 2e9: 1, 3e9: 2, 17e9: 8, 170e9: 16, 2000e9: 16} {
		periods, speedup := planDigest(size)
		assert.Equal(t, want, periods, "periods for %d bytes", size)
		reading := time.Duration(3*size/scrubRate/uint64(speedup)) * time.Second
		assert.LessOrEqual(t, reading, time.Duration(periods)*digestPeriod/4, "reading %d bytes", size)
		assert.Equal(t, size > 40e9, speedup > 1, "a faster reading of %d bytes", size)
	}
}
