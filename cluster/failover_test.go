package cluster_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// The fake clock moves only while all goroutines wait, so a watch that no longer pauses never reaches its end.
func TestAFollowerStillPausesAfterItsLeaderHasComeBack(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		leader, follower := c.AwaitLeader(), c.Followers()[0]
		began := time.Now()
		time.AfterFunc(time.Millisecond, follower.LoseAndFindLeader)

		follower.WatchSuspectedLeader(t.Context())

		assert.Greater(t, time.Since(began), time.Millisecond, "the watch has ended before the leader changed")
		assert.Same(t, leader, c.AwaitLeader())
	})
}
