package gobench

import (
	"crypto/sha256"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestCPU checks that only CPU time spent inside the loop is counted.
func TestCPU(t *testing.T) {
	burn := func(long time.Duration) {
		usageBefore, known := used()
		if !known {
			testsuite.Missing(t, "the CPU time of a process is not known on this system")
		}
		for sum := [32]byte{}; ; sum = sha256.Sum256(sum[:]) {
			if now, _ := used(); now-usageBefore >= long {
				return
			}
		}
	}
	r := testing.Benchmark(func(b *testing.B) {
		burn(20 * time.Millisecond)
		end := MeasureCPU(b)
		for b.Loop() {
			burn(2 * time.Millisecond)
		}
		end(2)
	})
	got := time.Duration(r.Extra["cpu-ns/op"])
	assert.GreaterOrEqual(t, got, time.Millisecond)
	assert.LessOrEqual(t, got, 10*time.Millisecond)
}
