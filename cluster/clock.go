package cluster

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/net/member"
)

const (
	// clockInterval is how often a node reads the clock of each voter. clockTimeout limits one reading.
	clockInterval = time.Second
	clockTimeout  = 10 * time.Second
	// handOverAfter is how long a leader's clock must be wrong before the leader hands over. The delay lets
	// new readings arrive, in case all clocks were corrected together.
	handOverAfter = 1500 * time.Millisecond
	// maxClusterAhead is how far the cluster time may be ahead of the agreed time, in milliseconds.
	maxClusterAhead = maxClockJump + clockTolerance
	// maxClusterBehind is the lag, in milliseconds, from which the leader commits ClockAdvance. An ordinary
	// entry makes up for a smaller lag.
	maxClusterBehind = 50_000
)

// ErrClock means that this node's clock, or the cluster time, differs from the time on which a majority of the
// voters agrees. The node then answers no request that depends on the time.
var ErrClock = errors.New("the time is wrong")

// clockError explains an ErrClock. It also wraps ErrStale, because callers react to both in the same way.
type clockError struct{ refusal error }

func (e clockError) Error() string   { return e.refusal.Error() }
func (e clockError) Unwrap() []error { return []error{ErrClock, ErrStale, e.refusal} }

func millis(ms int64) time.Duration {
	const longest = 200 * 365 * 86_400_000 // a Duration holds about 290 years
	return (time.Duration(min(abs(ms), longest)) * time.Millisecond).Round(time.Second)
}

// monotonic returns the milliseconds since this node started.
func (n *Node) monotonic() int64 { return n.progress.sinceStart().Milliseconds() }

// clockReading is this node's wall clock, and the result of comparing it with the voters' clocks.
type clockReading struct {
	clockVerdict
	wall      int64 // Unix milliseconds
	monotonic int64 // read just after wall
}

// readClock reads and judges this node's clock. It takes no lock and does not allocate while the clock is
// right. A jump of the clock shows at once, because the agreed time follows the monotonic clock.
func (n *Node) readClock() clockReading {
	r := clockReading{wall: n.cfg.Now().UnixMilli(), monotonic: n.monotonic()}
	if r.agreed = n.clocks.agreed.Load(); r.agreed != nil {
		r.offset = spanOf(r.wall, r.monotonic, r.monotonic).offsetFrom(r.agreed.span)
		if !r.isWrong() {
			return r
		}
	}
	return n.judgeClock()
}

// judgeClock updates the agreed time from the latest readings, and compares this node's clock with it. A pause
// of the process between two readings does not make the clock look wrong.
func (n *Node) judgeClock() clockReading {
	voters, _ := n.raftVoters() // there are none after raft has stopped
	ids := make([]string, len(voters))
	for i, v := range voters {
		ids[i] = string(v.ID)
	}
	before := n.monotonic()
	r := clockReading{wall: n.cfg.Now().UnixMilli(), monotonic: n.monotonic()}
	r.clockVerdict = n.clocks.judge(n.id.NodeID, ids, spanOf(r.wall, before, r.monotonic), r.monotonic)
	return r
}

// ownError returns an ErrClock if this node's own clock is wrong.
func (r clockReading) ownError() error {
	const status = http.StatusServiceUnavailable
	const code = "clock"
	switch {
	case !r.isWrong():
		return nil
	case r.agreed == nil:
		return clockError{newRefusal(status, code, "this node's clock differs by %s from the clock of %s, and no majority of the voters agrees on the time: synchronize the clocks", millis(r.offset), r.other)}
	case r.jumped:
		return clockError{newRefusal(status, code, "the clocks of most voters jumped by %s: this node accepts the new time if it lasts for %s", millis(r.offset), millis(jumpProbation))}
	case r.offset > 0:
		return clockError{newRefusal(status, code, "this node's clock is %s ahead of the other voters: correct the clock of this machine", millis(r.offset))}
	default:
		return clockError{newRefusal(status, code, "this node's clock is %s behind the other voters: correct the clock of this machine", millis(r.offset))}
	}
}

// clusterAhead returns how many milliseconds the cluster time is certainly ahead of the agreed time. The
// cluster time must have been read before r.
func (r clockReading) clusterAhead(cluster int64) int64 {
	if r.agreed == nil {
		return 0
	}
	return max(cluster-r.agreed.hi-r.monotonic, 0)
}

// CheckClock returns an ErrClock that says what to do, if this node's clock or the cluster time is wrong.
func (n *Node) CheckClock() error {
	cluster := n.fsm.View().Clock()
	r := n.readClock()
	if err := r.ownError(); err != nil {
		return err
	}
	if ahead := r.clusterAhead(cluster); ahead > maxClusterAhead {
		return clockError{newRefusal(http.StatusServiceUnavailable, "clock",
			"the cluster time is %s ahead of the voters' clocks: check their clocks, then run keyraft operator reset-clock", millis(ahead))}
	}
	return nil
}

// entryTime returns the timestamp for a Raft entry, in Unix milliseconds. It is this node's clock only while
// a majority of the voters confirms that clock. A leader therefore cannot move the cluster time on its own.
func (n *Node) entryTime() int64 {
	r := n.readClock()
	switch cluster := n.fsm.View().Clock(); {
	case r.agreed == nil && cluster != 0:
		return cluster
	case r.jumped && r.offset < 0: // the old time would undo a reset of the cluster time
		return r.wall
	case r.agreed != nil && r.isWrong():
		return r.agreed.lo + r.monotonic
	}
	return r.wall
}

// ClockReset returns the command that sets the cluster time back to the time on which the voters agree. It
// refuses unless the cluster time is too far ahead and this node's clock is right.
func (n *Node) ClockReset() (*command.ResetClock, error) {
	cluster := n.fsm.View().Clock()
	r := n.judgeClock()
	switch {
	case r.isWrong():
		return nil, r.ownError()
	case r.agreed == nil:
		return nil, command.ErrUnavailable
	case r.clusterAhead(cluster) <= maxClusterAhead:
		return nil, newRefusal(http.StatusConflict, "clock_right", "the cluster time is not ahead of the voters' clocks; nothing was changed")
	}
	return &command.ResetClock{To: r.wall}, nil
}

// clockLoop reads the clock of each voter, and logs when the time becomes wrong or right again. It needs no
// leader. It has its own connections, so that its retries never delay other calls to a node that comes back.
func (n *Node) clockLoop(ctx context.Context) {
	clients := newPeers(n.mux, &n.addrs)
	defer clients.close()
	var reading sync.WaitGroup
	defer reading.Wait()
	var busy sync.Map // IDs of the voters that have not answered yet
	var known []raft.Server
	for wrong := false; ; {
		voters, _ := n.raftVoters() // there are none after raft has stopped
		for _, old := range known {
			if !slices.Contains(voters, old) {
				clients.closePeer(string(old.ID))
			}
		}
		known = voters
		for _, v := range voters {
			if string(v.ID) == n.id.NodeID {
				continue
			}
			if _, running := busy.LoadOrStore(v.ID, true); !running {
				reading.Go(func() {
					defer busy.Delete(v.ID)
					n.readVoterClock(ctx, clients, v)
				})
			}
		}
		wrong = n.logClock(wrong)
		select {
		case <-ctx.Done():
			return
		case <-time.After(clockInterval):
		}
	}
}

func (n *Node) readVoterClock(ctx context.Context, clients *peers, v raft.Server) {
	client, err := clients.clientFor(string(v.ID), string(v.Address))
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, clockTimeout)
	defer cancel()
	sent := n.monotonic()
	got, err := client.Confirm(ctx, &peer.ConfirmRequest{})
	n.space.noteVoter(string(v.ID), got)
	if err == nil {
		n.clocks.record(string(v.ID), got.GetClock(), sent, n.monotonic())
		n.judgeClock()
	}
}

// logClock logs the result of CheckClock if it is an error, or if it was one before. It reports whether the
// time is wrong now.
func (n *Node) logClock(wasWrong bool) bool {
	n.judgeClock()
	err := n.CheckClock()
	text := ""
	if err != nil {
		text = "wrong" // the error changes every second
	}
	if n.logThrottle.shouldLog("clock", text, time.Now()) {
		n.log.Error("this node serves no requests, because the time is wrong", "reason", err)
	}
	if wasWrong && err == nil {
		n.log.Info("the time is right again")
	}
	return err != nil
}

// prepareClock runs before a new leader's first entry. It brings the cluster time up to date, as is needed
// after downtime.
func (n *Node) prepareClock(ctx context.Context, term uint64) error {
	if n.readClock().agreed == nil {
		voters, err := n.raftVoters()
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, roundTimeout)
		defer cancel()
		_, _ = n.confirmQuorum(ctx, voters, term) // reads the clocks; without them, the cluster time stands still
	}
	return n.advanceClock(0)
}

// advanceClock commits ClockAdvance if the cluster time lags far behind the agreed time. idle is the part of
// the lag that the next entry makes up for, because no entry was written during that time.
func (n *Node) advanceClock(idle time.Duration) error {
	cluster := n.fsm.View().Clock()
	now := n.entryTime()
	agreed := n.clocks.agreed.Load()
	if agreed == nil || cluster == 0 || now-cluster-idle.Milliseconds() < maxClusterBehind {
		return nil
	}
	c := &command.ClockAdvance{To: now}
	for _, v := range agreed.votes {
		c.Voters = append(c.Voters, v.lo+n.monotonic())
	}
	if err := n.proposeAsLeader(c); !errors.Is(err, command.Stale) { // Stale: the entry's timestamp was enough
		return err
	}
	return nil
}

// newClockJob returns the leader's job that follows a jump of the agreed time, and that hands leadership over
// while this node's clock is wrong.
func (n *Node) newClockJob() Job {
	rightAt := n.progress.sinceStart()
	return Job{Name: "clock", Every: 250 * time.Millisecond, Run: func(ctx context.Context) error {
		now := n.progress.sinceStart()
		if r := n.readClock(); !r.isWrong() || r.jumped {
			rightAt = now
		}
		if now-rightAt < handOverAfter {
			return n.advanceClock(now - time.Duration(n.progress.last.Load()))
		}
		rightAt = now
		return n.handOverToReady(ctx)
	}}
}

// measureOffset sets how far a member's clock is certainly ahead of this node's clock. asked is this node's
// clock before it sent the request. The delay of the messages never counts as an offset.
func (n *Node) measureOffset(m *member.Node, clock, asked int64) {
	m.ClockOffset = span{lo: clock, hi: clock}.offsetFrom(span{lo: asked, hi: max(asked, n.cfg.Now().UnixMilli())})
}
