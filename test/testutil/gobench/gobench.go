// Package gobench reports CPU time in Go benchmarks. On a busy machine, it is more stable than the wall-clock
// ns/op. Only tests import it.
package gobench

import (
	"runtime"
	"testing"
)

// MeasureCPU starts measuring the process's CPU time; call it just before the benchmark loop. After the loop,
// call the returned function with the number of operations per iteration to report cpu-ns/op. The measurement
// covers all threads, so run one benchmark at a time.
func MeasureCPU(b *testing.B) (end func(perTurn int)) {
	b.Helper()
	runtime.GC() // keep setup garbage out of the measurement
	usageBefore, known := used()
	return func(perTurn int) {
		b.Helper()
		ended, _ := used()
		if n := b.N * perTurn; known && n > 0 {
			b.ReportMetric(float64(ended-usageBefore)/float64(n), "cpu-ns/op")
		}
	}
}
