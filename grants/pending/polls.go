package pending

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/oauth"
)

// maxRemembered limits the number of requests whose last poll a node tracks in memory.
const maxRemembered = 1 << 16

// maxInterval is the longest polling interval, in seconds. Once a request has reached it, an early poll gets
// slow_down but no longer increases the stored interval.
const maxInterval = 60

// pollSlack is how early a poll may arrive, to allow for network jitter.
const pollSlack = time.Second

// polls records when a client last polled this node for each pending device or CIBA request.
type polls struct {
	mu   sync.Mutex
	last map[string]poll
}

type poll struct{ at, ends time.Time }

// recordPoll records a poll of the request with this key and returns the time since the previous poll. ends
// is the request's expiry. known is false if this node has seen no earlier poll.
func (p *polls) recordPoll(key string, now, ends time.Time) (since time.Duration, known bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before, known := p.last[key]
	if !known && len(p.last) >= maxRemembered {
		for k, v := range p.last {
			if !v.ends.After(now) {
				delete(p.last, k)
			}
		}
		if len(p.last) >= maxRemembered {
			clear(p.last) // the next poll of each request then costs a write
		}
	}
	if p.last == nil {
		p.last = make(map[string]poll)
	}
	p.last[key] = poll{now, ends}
	return now.Sub(before.at), known
}

// handlePoll answers a client's poll of a pending device or CIBA request with authorization_pending,
// slow_down or expired_token. Only one node measures the time between a request's polls. The command from
// newPoll makes this node that one or, if quick is set, records that the poll came too early.
func (r *Requests) handlePoll(ctx context.Context, req Request, hash []byte, newPoll func(quick bool) command.Command) error {
	since, known := r.polls.recordPoll(string(hash), r.cfg.Now(), time.Unix(req.GetExpiresAt(), 0))
	known = known && req.GetPolledBy() == r.cfg.Node
	isEarly := known && since < time.Duration(req.GetInterval())*time.Second-pollSlack
	switch {
	case known && !isEarly:
		return errPending()
	case isEarly && req.GetInterval() >= maxInterval:
		return slowDown()
	}
	result, err := r.cfg.Propose(ctx, newPoll(isEarly))
	if err != nil {
		return fmt.Errorf("note a poll: %w", err)
	}
	switch result.Reject {
	case command.Accepted:
		return errPending()
	case command.NotReady:
		return slowDown()
	case command.AlreadyExpired, command.NotFound:
		return ExpiredError()
	}
	return fmt.Errorf("note a poll: %w", result.Reject)
}

func errPending() error {
	return oauth.AuthorizationPending.With("the user has not decided yet; poll again after the interval")
}

func slowDown() error {
	return oauth.SlowDown.With("this poll came too soon; wait five seconds more between polls from now on")
}

// ExpiredError returns the expired_token error for a request that timed out.
func ExpiredError() error {
	return oauth.ExpiredToken.With("the user did not decide in time; begin again")
}
