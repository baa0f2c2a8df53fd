package gatewayserver

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

func TestOnlyTheWaitForTheBackendUsesUpItsTenMinutes(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		var timer answerTimer
		var expired atomic.Bool
		timer.start(new(match.Backend).Timeout(), func() { expired.Store(true) })

		timer.pause()
		time.Sleep(time.Hour)
		timer.restart()
		time.Sleep(10*time.Minute - time.Second)
		assert.False(t, expired.Load())

		time.Sleep(2 * time.Second)
		assert.True(t, expired.Load())
	})
}

func TestAnUploadDoesNotRestartTheWaitAfterTheAnswerHasBegun(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		var timer answerTimer
		timer.start(time.Second, func() { t.Error("the timer has expired") })

		timer.pause()
		timer.stop()
		timer.restart()
		time.Sleep(time.Hour)
	})
}
