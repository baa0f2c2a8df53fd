package pending

import (
	"context"
	"fmt"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/internal/oauth"
)

// maxInterval is the longest polling interval, in seconds. Once a request has reached it, an early poll gets
// slow_down but no longer increases the stored interval.
const maxInterval = 60

// pollSlack is how early a poll may arrive, to allow for network jitter.
const pollSlack = time.Second

// pollMemory is how long a node remembers a poll. If it has forgotten one, the next poll costs a write.
const pollMemory = 10 * maxInterval * time.Second

// poll is the last poll of a request that has counted at this node.
type poll struct {
	arrivedAt, answeredAt time.Time
	wasEarly              bool
}

// newPolls returns the record of when a client last polled this node for each pending device or CIBA request.
func newPolls() *bounded.Map[string, poll] {
	return &bounded.Map[string, poll]{Lifetime: func(poll) time.Duration { return pollMemory }}
}

func (p poll) answer() error {
	if p.wasEarly {
		return oauth.SlowDown.With("this poll came too soon; wait five seconds more between polls from now on")
	}
	return oauth.AuthorizationPending.With("the user has not decided yet; poll again after the interval")
}

// handlePoll answers a client's poll of a pending device or CIBA request with authorization_pending,
// slow_down or expired_token. Only one node measures the time between a request's polls. The command from
// newPoll makes this node that one or, if quick is set, records that the poll came too early.
//
// A poll that is repeated at once gets the same answer, and does not count. Go's x/oauth2 sends each poll twice,
// with its credentials in the header and then in the form.
func (r *Requests) handlePoll(ctx context.Context, req Request, hash []byte, newPoll func(quick bool) command.Command) error {
	now := r.cfg.Now()
	before, known := r.polls.Load(string(hash))
	if known && now.Sub(before.answeredAt) < state.PollRepeatWindow*time.Millisecond {
		return before.answer()
	}

	known = known && req.GetPolledBy() == r.cfg.Node
	early := known && now.Sub(before.arrivedAt) < time.Duration(req.GetInterval())*time.Second-pollSlack
	current := poll{arrivedAt: now, answeredAt: now, wasEarly: early}
	r.polls.Store(string(hash), current)
	if known && (!early || req.GetInterval() >= maxInterval) {
		return current.answer()
	}

	result, err := r.cfg.Propose(ctx, newPoll(early))
	if err != nil {
		return fmt.Errorf("note a poll: %w", err)
	}
	switch result.Reject {
	case command.Accepted, command.NotReady:
		current.answeredAt = r.cfg.Now()
		current.wasEarly = result.Reject == command.NotReady
		r.polls.Store(string(hash), current)
		return current.answer()
	case command.AlreadyExpired, command.NotFound:
		return ExpiredError()
	}
	return fmt.Errorf("note a poll: %w", result.Reject)
}

// ExpiredError returns the expired_token error for a request that timed out.
func ExpiredError() error {
	return oauth.ExpiredToken.With("the user did not decide in time; begin again")
}
