package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/clock"
	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/cluster/space"
	"github.com/keyraft/keyraft/fsm/command"
)

const (
	// clockInterval is how often a node reads the clock of each voter. clockTimeout limits one reading.
	clockInterval = time.Second
	clockTimeout  = 10 * time.Second
	// transferAfter is how long a leader's clock must be wrong before the leader hands over. The delay lets
	// new readings arrive, in case all clocks were corrected together.
	transferAfter = 1500 * time.Millisecond
)

// timekeeper reads the voters' clocks. On the leader, it keeps the cluster time close to the time on which they agree.
type timekeeper struct {
	*env
	clock       *clock.Clock
	space       *space.Guard
	group       *group
	reader      *reader
	batcher     *batcher
	transferrer *transferrer
}

// clockLoop reads the clock of each voter, and logs when the time becomes wrong or right again. It needs no
// leader. It has its own connections, so that its retries never delay other calls to a node that comes back.
func (t *timekeeper) clockLoop(ctx context.Context) {
	clients := newPeers(t.group.mux, &t.group.addrs)
	defer clients.close()
	var reading sync.WaitGroup
	defer reading.Wait()

	var busy sync.Map // IDs of the voters that have not answered yet
	var known []raft.Server
	for wrong := false; ; {
		voters, _ := t.group.voters() // there are none after raft has stopped
		for _, old := range known {
			if !slices.Contains(voters, old) {
				clients.closePeer(string(old.ID))
			}
		}
		known = voters

		for _, v := range voters {
			if string(v.ID) == t.id.NodeID {
				continue
			}
			if _, running := busy.LoadOrStore(v.ID, true); !running {
				reading.Go(func() {
					defer busy.Delete(v.ID)
					t.readVoterClock(ctx, clients, v)
				})
			}
		}

		wrong = t.logClock(wrong)
		if !restFor(ctx, clockInterval) {
			return
		}
	}
}

func (t *timekeeper) readVoterClock(ctx context.Context, clients *peers, v raft.Server) {
	client, err := clients.clientFor(string(v.ID), string(v.Address))
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, clockTimeout)
	defer cancel()
	sent := t.clock.Monotonic()
	got, err := client.Confirm(ctx, &peer.ConfirmRequest{})
	if err != nil {
		t.space.ForgetVoter(string(v.ID))
		return
	}
	t.space.NoteVoter(string(v.ID), space.Level(got.GetDiskLevel()))
	t.clock.Record(string(v.ID), got.GetClock(), sent)
	t.clock.Judge()
}

// logClock logs the result of CheckClock if it is an error, or if it was one before. It reports whether the
// time is wrong now.
func (t *timekeeper) logClock(wasWrong bool) bool {
	t.clock.Judge()
	err := t.clock.Check(t.fsm.View().Clock())
	text := ""
	if err != nil {
		text = "wrong" // the error changes every second
	}
	if t.logThrottle.shouldLog("clock", text, time.Now()) {
		t.log.Error("this node serves no requests, because the time is wrong", "reason", err)
	}
	if wasWrong && err == nil {
		t.log.Info("the time is right again")
	}
	return err != nil
}

// prepareClock runs before a new leader's first entry. It brings the cluster time up to date, as is needed
// after downtime.
func (t *timekeeper) prepareClock(ctx context.Context, term uint64) error {
	if !t.clock.Read().HasMajority() {
		voters, err := t.group.voters()
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, roundTimeout)
		defer cancel()
		_, _ = t.reader.confirmQuorum(ctx, voters, term) // reads the clocks; without them, the cluster time stands still
	}
	return t.advanceClock(0)
}

// advanceClock commits ClockAdvance if the cluster time lags far behind the agreed time. See clock.Clock.Advance.
func (t *timekeeper) advanceClock(idle time.Duration) error {
	c := t.clock.Advance(t.fsm.View().Clock(), idle)
	if c == nil {
		return nil
	}
	if err := t.batcher.proposeAsLeader(c); !errors.Is(err, command.Stale) { // Stale: the entry's timestamp was enough
		return err
	}
	return nil
}

// newClockJob returns the leader's job that follows a jump of the agreed time, and that hands leadership over
// while this node's clock is wrong.
func (t *timekeeper) newClockJob() Job {
	rightAt := t.progress.sinceStart()
	return Job{Name: "clock", Every: 250 * time.Millisecond, Run: func(ctx context.Context) error {
		now := t.progress.sinceStart()
		if r := t.clock.Read(); !r.IsWrong() || r.Jumped {
			rightAt = now
		}
		if now-rightAt < transferAfter {
			return t.advanceClock(now - time.Duration(t.progress.last.Load()))
		}
		rightAt = now
		return t.transferrer.transferToReady(ctx)
	}}
}
