package storage

import (
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAPauseOfTheProcessIsNoDiskFailure(t *testing.T) {
	if os.Getenv("KEYRAFT_TEST_PAUSED") == "" { // the other tests must not stand still
		t.Parallel()
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), "KEYRAFT_TEST_PAUSED=1")
		out, err := child.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}

	latch := NewLatch(nil)
	var paused string
	latch.OnPause = func(what string, _ time.Duration) { paused = what }
	err := latch.Write("a sync", 3*time.Second, func() error {
		return exec.CommandContext(t.Context(), "sh", "-c", "kill -STOP $0; sleep 3.5; kill -CONT $0; sleep 0.1", strconv.Itoa(os.Getpid())).Run()
	})
	require.NoError(t, err)
	assert.Equal(t, "a sync", paused)
}
