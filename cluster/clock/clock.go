// Package clock finds the time on which a majority of the voters agrees, and judges a node's own clock and the
// cluster time by it (ADR 12). The cluster time is the timestamp of the replicated state. All times are milliseconds.
package clock

import (
	"errors"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/net/member"
)

const (
	// maxClusterAhead is how far the cluster time may be ahead of the agreed time, in milliseconds.
	maxClusterAhead = maxClockJump + clockTolerance
	// maxClusterBehind is the lag, in milliseconds, from which the leader commits ClockAdvance. An ordinary
	// entry makes up for a smaller lag.
	maxClusterBehind = 50_000
)

// Clock compares a node's wall clock with the clocks of the voters. It is safe for concurrent use.
type Clock struct {
	self   string
	now    func() time.Time
	voters func() []string
	began  time.Time
	votes  clockVotes
}

// New returns the clock of the node with the ID self. voters returns the IDs of the current voters.
func New(self string, now func() time.Time, voters func() []string) *Clock {
	return &Clock{self: self, now: now, voters: voters, began: time.Now()}
}

// Record stores the wall clock that a node has just reported. sent is the result of Monotonic before the request.
func (c *Clock) Record(id string, wall, sent int64) { c.votes.record(id, wall, sent, c.Monotonic()) }

// ErrWrong means that this node's clock, or the cluster time, differs from the time on which a majority of the
// voters agrees. The node then answers no request that depends on the time.
var ErrWrong = errors.New("the time is wrong")

// clockError explains an ErrWrong. It also wraps member.ErrStale, because callers react to both in the same way.
type clockError struct{ refusal error }

func (e clockError) Error() string   { return e.refusal.Error() }
func (e clockError) Unwrap() []error { return []error{ErrWrong, member.ErrStale, e.refusal} }

func millis(ms int64) time.Duration {
	const longest = 200 * 365 * 86_400_000 // a Duration holds about 290 years
	return (time.Duration(min(abs(ms), longest)) * time.Millisecond).Round(time.Second)
}

// Monotonic returns the milliseconds since this node started.
func (c *Clock) Monotonic() int64 { return time.Since(c.began).Milliseconds() }

// Reading is this node's wall clock, and the result of comparing it with the voters' clocks.
type Reading struct {
	verdict
	wall      int64 // Unix milliseconds
	monotonic int64 // read just after wall
}

// Read reads and judges this node's clock. It takes no lock and does not allocate while the clock is
// right. A jump of the clock shows at once, because the agreed time follows the monotonic clock.
func (c *Clock) Read() Reading {
	r := Reading{wall: c.now().UnixMilli(), monotonic: c.Monotonic()}
	if r.agreed = c.votes.agreed.Load(); r.agreed != nil {
		r.Offset = spanOf(r.wall, r.monotonic, r.monotonic).offsetFrom(r.agreed.span)
		if !r.IsWrong() {
			return r
		}
	}
	return c.Judge()
}

// Judge updates the agreed time from the latest readings, and compares this node's clock with it. A pause
// of the process between two readings does not make the clock look wrong.
func (c *Clock) Judge() Reading {
	ids := c.voters()
	before := c.Monotonic()
	r := Reading{wall: c.now().UnixMilli(), monotonic: c.Monotonic()}
	r.verdict = c.votes.judge(c.self, ids, spanOf(r.wall, before, r.monotonic), r.monotonic)
	return r
}

// HasMajority reports whether a majority of the voters has ever agreed on the time.
func (r Reading) HasMajority() bool { return r.agreed != nil }

// Err returns an ErrWrong if this node's own clock is wrong.
func (r Reading) Err() error {
	const code = "clock"
	switch {
	case !r.IsWrong():
		return nil
	case r.agreed == nil:
		return clockError{member.Refuse(member.Unavailable, code, "this node's clock differs by %s from the clock of %s, and no majority of the voters agrees on the time: synchronize the clocks", millis(r.Offset), r.other)}
	case r.Jumped:
		return clockError{member.Refuse(member.Unavailable, code, "the clocks of most voters jumped by %s: this node accepts the new time if it lasts for %s", millis(r.Offset), millis(jumpProbation))}
	case r.Offset > 0:
		return clockError{member.Refuse(member.Unavailable, code, "this node's clock is %s ahead of the other voters: correct the clock of this machine", millis(r.Offset))}
	default:
		return clockError{member.Refuse(member.Unavailable, code, "this node's clock is %s behind the other voters: correct the clock of this machine", millis(r.Offset))}
	}
}

// clusterAhead returns how many milliseconds the cluster time is certainly ahead of the agreed time. The
// cluster time must have been read before r.
func (r Reading) clusterAhead(cluster int64) int64 {
	if r.agreed == nil {
		return 0
	}
	return max(cluster-r.agreed.hi-r.monotonic, 0)
}

// Check returns an ErrWrong that says what to do, if this node's clock or the cluster time is wrong.
func (c *Clock) Check(cluster int64) error {
	r := c.Read()
	if err := r.Err(); err != nil {
		return err
	}
	if ahead := r.clusterAhead(cluster); ahead > maxClusterAhead {
		return clockError{member.Refuse(member.Unavailable, "clock",
			"the cluster time is %s ahead of the voters' clocks: check their clocks, then run keyraft operator reset-clock", millis(ahead))}
	}
	return nil
}

// EntryTime returns the timestamp for a Raft entry, in Unix milliseconds. It is this node's clock only while
// a majority of the voters confirms that clock. A leader therefore cannot move the cluster time on its own.
func (c *Clock) EntryTime(cluster int64) int64 {
	r := c.Read()
	switch {
	case r.agreed == nil && cluster != 0:
		return cluster
	case r.Jumped && r.Offset < 0: // the old time would undo a reset of the cluster time
		return r.wall
	case r.agreed != nil && r.IsWrong():
		return r.agreed.lo + r.monotonic
	}
	return r.wall
}

// Reset returns the command that sets the cluster time back to the time on which the voters agree. It
// refuses unless the cluster time is too far ahead and this node's clock is right.
func (c *Clock) Reset(cluster int64) (*command.ResetClock, error) {
	r := c.Judge()
	switch {
	case r.IsWrong():
		return nil, r.Err()
	case r.agreed == nil:
		return nil, command.ErrUnavailable
	case r.clusterAhead(cluster) <= maxClusterAhead:
		return nil, member.Refuse(member.Conflict, "clock_right", "the cluster time is not ahead of the voters' clocks; nothing was changed")
	}
	return &command.ResetClock{To: r.wall}, nil
}

// Advance returns the command that moves the cluster time forward, or nil unless it lags far behind the agreed time.
// idle is the part of the lag that the next entry makes up for, because no entry was written during that time.
func (c *Clock) Advance(cluster int64, idle time.Duration) *command.ClockAdvance {
	now := c.EntryTime(cluster)
	agreed := c.votes.agreed.Load()
	if agreed == nil || cluster == 0 || now-cluster-idle.Milliseconds() < maxClusterBehind {
		return nil
	}
	advance := &command.ClockAdvance{To: now}
	for _, v := range agreed.votes {
		advance.Voters = append(advance.Voters, v.lo+c.Monotonic())
	}
	return advance
}

// OffsetOf returns how far the wall clock that a node has just reported is certainly ahead of this node's. asked is
// this node's wall clock before it sent the request. The delay of the messages never counts as an offset.
func (c *Clock) OffsetOf(wall, asked int64) int64 {
	return span{lo: wall, hi: wall}.offsetFrom(span{lo: asked, hi: max(asked, c.now().UnixMilli())})
}
