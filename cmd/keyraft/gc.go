package main

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/earlygc"
)

// Bounds for tuning GOGC. The program picks a percentage between minGCPercent and maxGCPercent that lets the
// heap grow by about minGCHeadroom between collections. Go's default of 100% collects a small heap too often
// and doubles a large one.
const (
	minGCHeadroom = 24 << 20 // bytes
	minGCPercent  = 50
	maxGCPercent  = 400
)

// tuneGC frees memory left from startup, then adjusts the GC percentage to the live heap size until ctx is
// done. It does not change the percentage if GOGC is set. GOMEMLIMIT still applies.
func tuneGC(ctx context.Context) {
	earlygc.End()
	debug.FreeOSMemory()
	if os.Getenv("GOGC") != "" {
		return
	}
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	set := 0
	for {
		metrics.Read(sample)
		if sample[0].Value.Kind() != metrics.KindUint64 {
			return // this Go version does not provide the metric
		}
		if want := gcPercent(sample[0].Value.Uint64()); want < set*9/10 || want > set*11/10 {
			debug.SetGCPercent(want)
			set = want
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
	}
}

// gcPercent returns the GC percentage for a live heap of the given size in bytes.
func gcPercent(live uint64) int {
	return int(min(max(minGCHeadroom*100/max(live, 1), minGCPercent), maxGCPercent))
}
