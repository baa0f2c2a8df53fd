package cluster_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// TestOnlyAFreshAnswerOfTheSameTermConfirms checks the rounds that ask only the fastest voters.
func TestOnlyAFreshAnswerOfTheSameTermConfirms(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 3, testcluster.Options{Heartbeat: 2 * time.Second})
		leader, others := c.AwaitLeader(), c.Followers()
		term := leader.Status().Term
		both := []string{others[0].Name, others[1].Name}
		assert.True(t, leader.ConfirmWith(both, term, time.Minute), "the voters do not confirm their own term")
		assert.False(t, leader.ConfirmWith(both, term-1, time.Minute), "the voters confirm a past term")
		for _, silent := range others { // one of them is the fastest voter
			c.Net.HoldResponses(leader.Name, silent.Name)
			if leader.ConfirmWith(both, term, 50*time.Millisecond) {
				t.Errorf("the leader is confirmed without an answer from %s", silent.Name)
			}
			if _, err := leader.View(t.Context(), state.Linearizable); err != nil {
				t.Errorf("a read fails while only %s is silent: %v", silent.Name, err)
			}
			c.Net.HealAll() // the late answer arrives now, and must not count in the next round
		}
	})
}
