package cluster_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

func TestAPromptReadDoesNotWaitForASilentLeader(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		leader, follower := c.AwaitLeader(), c.Followers()[0]
		_, err := follower.View(t.Context(), state.LinearizablePromptly)
		require.NoError(t, err)

		c.Net.HoldResponses(follower.Name, leader.Name)
		defer c.Net.HealAll()
		began := time.Now()
		_, err = follower.View(t.Context(), state.LinearizablePromptly)
		assert.ErrorIs(t, err, command.ErrUnavailable)
		assert.Less(t, time.Since(began), time.Second, "on the fake clock")
	})
}
