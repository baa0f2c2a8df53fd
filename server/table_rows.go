package server

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/fsm/state"
)

const (
	// rowsEvery is the interval between row counts.
	rowsEvery = 30 * time.Second
	// rowsChunk is the number of rows counted in one step of a few milliseconds. Each step is followed by a
	// pause rowsPauseFactor times as long, which limits counting to 5% of a core.
	rowsChunk       = 20_000
	rowsPauseFactor = 19
)

var descTableRows = prometheus.NewDesc("keyraft_table_rows",
	"Rows in tables with expiring rows at the last count; NaN before the first count. Constant growth means that expiry has stopped.", []string{"table"}, nil)

// tableRows counts the rows of the tables whose rows expire. It counts in the background, because a running
// total would add a read to every write.
type tableRows struct {
	view   func() *state.View
	counts []atomic.Int64 // one per table; -1 until counted
}

func newTableRows(view func() *state.View) *tableRows {
	r := &tableRows{view: view, counts: make([]atomic.Int64, len(state.ExpiringTables()))}
	for i := range r.counts {
		r.counts[i].Store(-1)
	}
	return r
}

// Run periodically counts the rows of tables with expiring data, for metrics, until ctx is done.
func (r *tableRows) Run(ctx context.Context) {
	rest := func(d time.Duration) {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	for ctx.Err() == nil {
		r.count(ctx, rowsChunk, func(workTime time.Duration) { rest(rowsPauseFactor * workTime) })
		rest(rowsEvery)
	}
}

// count counts the rows of each table with expiring rows, and calls rest to pause after each chunk. It stops
// silently on a storage error, which is reported elsewhere.
func (r *tableRows) count(ctx context.Context, chunk int, rest func(workTime time.Duration)) {
	for i, table := range state.ExpiringTables() {
		rows := 0
		for after, first := []byte(nil), true; first || after != nil; first = false {
			start := time.Now()
			n, last, err := r.view().Count(table, after, chunk)
			if err != nil || ctx.Err() != nil {
				return
			}
			rows, after = rows+n, last
			rest(time.Since(start))
		}
		r.counts[i].Store(int64(rows))
	}
}

// Describe sends the descriptor of the table row count gauge to Prometheus.
func (r *tableRows) Describe(to chan<- *prometheus.Desc) { to <- descTableRows }

// Collect sends each table's latest row count to Prometheus, or NaN if it has not been counted yet.
func (r *tableRows) Collect(to chan<- prometheus.Metric) {
	for i, table := range state.ExpiringTables() {
		n := float64(r.counts[i].Load())
		if n < 0 {
			n = math.NaN() // not counted yet
		}
		to <- prometheus.MustNewConstMetric(descTableRows, prometheus.GaugeValue, n, table.Name)
	}
}
