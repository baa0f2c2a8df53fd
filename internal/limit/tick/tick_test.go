package tick_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/limit/tick"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

func TestLoopsFallInStepAndKeepTheirPeriod(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		last := <-tick.After(tick.Grid)
		for _, work := range []time.Duration{0, time.Millisecond, tick.Grid - 1} {
			time.Sleep(work)
			next := <-tick.After(time.Second)
			assert.Equal(t, time.Second, next.Sub(last), "after %s of work", work)
			last = next
		}
	})
}

func TestOtherPausesAreExact(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		time.Sleep(30 * time.Millisecond)
		begun := time.Now()
		<-tick.After(20 * time.Millisecond)
		assert.Equal(t, 20*time.Millisecond, time.Since(begun))
	})
}
