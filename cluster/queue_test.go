package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestQueueCountsWhatItRefuses checks that rejections are counted, so operators can see a full queue even if
// retries succeed.
func TestQueueCountsWhatItRefuses(t *testing.T) {
	q := newQueue()
	require.True(t, q.push(newUnit("a", 0, maxQueued-10, []byte{1})), "an empty queue takes nothing")
	got := q.refusals.Load()
	assert.Zero(t, got, "%d refusals of a queue that took everything", got)
	require.False(t, q.push(newUnit("a", 0, 25, []byte{1})), "a full queue takes more")
	assert.EqualValues(t, 25, q.refusals.Load())
	q.rejectAll(errNotDone)
	assert.Zero(t, q.queuedCommands(), "an emptied queue is still full")
	assert.True(t, q.push(newUnit("a", 0, 25, []byte{1})), "an emptied queue is still full")
}
