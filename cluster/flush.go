package cluster

import (
	"context"
	"time"
)

// A start after a crash applies again what was only in memory, which is most of its work. Pebble flushes only a full memtable, however
// old. So the node flushes when writes have calmed down, and under a steady load after calmChecks checks.
//
// Random users' rows span their whole table, so every few flushes make Pebble rewrite tens of megabytes, however small they were.
// Hence flushGap.
const (
	flushCheckEvery = 500 * time.Millisecond
	calmChecks      = 600
	flushGap        = time.Minute
	minFlushBytes   = 256 << 10 // of log; less is quickly applied, and not worth a table
)

func (d *folder) flushLoop(ctx context.Context) {
	var flushed, checked int64
	for restFor(ctx, flushCheckEvery) {
		applied := d.adapter.sizes.bytesSoFar()
		if isFlushDue(applied-flushed, applied-checked) {
			_ = d.fsm.StartFlush() // a failed store stops the node by itself
			flushed = applied
			restFor(ctx, flushGap)
		}
		checked = applied
	}
}

// isFlushDue takes the bytes of log since the last flush, and those of them since the last check.
func isFlushDue(waiting, recent int64) bool {
	return waiting >= minFlushBytes && waiting >= calmChecks*recent
}
