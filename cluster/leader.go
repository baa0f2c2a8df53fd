package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/clock"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// leader starts each term that this node wins, and runs the jobs until the term ends.
type leader struct {
	*env
	clock       *clock.Clock
	group       *group
	batcher     *batcher
	writer      *writer
	transferrer *transferrer
	timekeeper  *timekeeper

	jobs         func() []Job
	failedStarts atomic.Int32
}

// Job is a periodic task that runs only on the Raft leader. Its Every field sets the interval between calls
// of its Run function, whose context is canceled when leadership is lost. If Run fails, the error is logged
// and the job runs again at the next interval.
type Job struct {
	Name  string
	Every time.Duration
	Run   func(ctx context.Context) error
}

// termStartTimeout limits how long a new leader may take to commit its first command.
const termStartTimeout = 10 * time.Second

// leaderLoop starts the leader's background work when this node is elected, and stops it when leadership is
// lost. Slow work never blocks raft, whose notification channel keeps only the newest value.
func (l *leader) leaderLoop(ctx context.Context) {
	stop := func() {}
	var working sync.WaitGroup
	end := func() {
		stop()
		working.Wait()
	}
	defer end()

	begin := func() {
		work, cancel := context.WithCancel(ctx)
		stop = cancel
		working.Go(func() { l.leaderWork(work) })
	}
	if l.group.isLeader() {
		begin()
	}

	for {
		select {
		case <-ctx.Done():
			return
		case leads := <-l.group.raft.LeaderCh():
			end()
			if leads {
				begin()
			}
		}
	}
}

// leaderWork runs while this node is the Raft leader. It commits the first entry of the term, finishes
// creating the cluster if needed, and then runs the leader-only background jobs.
func (l *leader) leaderWork(ctx context.Context) {
	var announcing sync.WaitGroup
	defer announcing.Wait()
	announcing.Go(func() { l.announceEvents(ctx) })
	announcing.Go(func() { l.announceCommits(ctx) })

	term, err := l.startTerm(ctx)
	for err != nil && ctx.Err() == nil {
		l.log.Error("this leader can't commit its first command; handing over", "error", err)
		l.stepDown(ctx)
		term, err = l.startTerm(ctx)
	}
	if err != nil {
		return
	}
	l.log.Info("leading", "term", term)
	l.failedStarts.Store(0)

	for err = l.finishBootstrap(ctx); err != nil; err = l.finishBootstrap(ctx) {
		l.log.Error("the cluster could not be created; trying again", "error", err)
		if !restFor(ctx, time.Second) {
			return
		}
	}

	var jobs sync.WaitGroup
	defer jobs.Wait()
	for _, j := range l.jobs() {
		jobs.Go(func() { l.runJob(ctx, j) })
	}
}

func (l *leader) runJob(ctx context.Context, j Job) {
	for {
		err := l.tryJob(ctx, j)
		text := ""
		if err != nil && ctx.Err() == nil {
			l.metrics.jobFailures.WithLabelValues(j.Name).Inc()
			text = err.Error()
		}
		if l.logThrottle.shouldLog("job/"+j.Name, text, time.Now()) {
			l.log.Warn("leader job failed; it will be retried", "job", j.Name, "in", j.Every.String(), "error", err)
		}
		if !restFor(ctx, j.Every) {
			return
		}
	}
}

// tryJob runs a job once and converts a panic into an error, so that the node keeps running.
func (l *leader) tryJob(ctx context.Context, j Job) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v", r)
		}
	}()
	return j.Run(ctx)
}

// startTerm commits and applies a new leader's first log entry, and returns the Raft term.
func (l *leader) startTerm(ctx context.Context) (uint64, error) {
	begun := time.Now()
	deadline := begun.Add(termStartTimeout)
	for {
		term := l.group.raft.CurrentTerm()
		err := l.tryStart(ctx, term)
		if err == nil && l.group.raft.CurrentTerm() == term && l.group.isLeader() {
			l.group.leadership.start(term)
			return term, nil
		}

		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		if time.Now().After(deadline) {
			return 0, err
		}
		if errors.Is(err, raft.ErrLeadershipTransferInProgress) && time.Now().After(begun.Add(l.transferrer.transferPatience())) {
			l.cfg.Fatal(errTransferStuck)
			return 0, err
		}
		if !restFor(ctx, retryPause) {
			return 0, ctx.Err()
		}
	}
}

func (l *leader) tryStart(ctx context.Context, term uint64) error {
	if err := l.timekeeper.prepareClock(ctx, term); err != nil {
		return err
	}
	return l.batcher.proposeAsLeader(&command.TermStart{
		Node: l.id.NodeID, Term: term, Clock: l.cfg.Now().UnixMilli(), FeatureLevel: command.Level,
	})
}

// stepDown transfers leadership when a new leader cannot commit its first entry. If there is no other
// voter, the node stays leader and rejects writes. A second such failure in a row is fatal.
func (l *leader) stepDown(ctx context.Context) {
	if voters, err := l.group.voters(); err == nil && len(voters) == 1 {
		return
	}
	if l.failedStarts.Add(1) > 1 {
		l.cfg.Fatal(errors.New("this node was elected twice and could not commit either time: check its disk; another node takes over"))
		return
	}
	if err := l.transferrer.resign(ctx, ""); err != nil {
		l.log.Warn("leadership could not be handed over", "error", err)
	}
}

// leaderJobs returns the built-in leader jobs and the jobs from Config.Jobs.
func (n *Node) leaderJobs() []Job {
	jobs := []Job{
		n.timekeeper.newClockJob(),
		{Name: "expire", Every: 10 * time.Second, Run: n.leader.expireJob},
		{Name: "promote", Every: 250 * time.Millisecond, Run: n.membership.promoteJob},
		{Name: "settle", Every: 2 * time.Second, Run: n.membership.finishRemovalsJob},
		{Name: "feature-level", Every: time.Second, Run: n.leader.raiseFeatureLevel},
		{Name: "gossip-keys", Every: time.Second, Run: n.gossiper.gossipKeyJob},
		{Name: "rotate-ca", Every: 2 * followCAEvery, Run: n.certificates.rotateCAJob},
		{Name: "renew-snapshot", Every: time.Second, Run: n.snapshotter.renewSnapshotJob},
		{Name: "disk-space", Every: time.Second, Run: n.transferrer.diskSpaceJob},
		{Name: "transfer-leadership", Every: time.Second, Run: n.transferrer.transferJob},
		n.transferrer.newRegionJob(),
		{Name: "dead-voters", Every: time.Second, Run: n.membership.demoteDeadJob},
	}
	for _, j := range n.cfg.Jobs {
		jobs = append(jobs, n.whileServed(j))
	}
	return jobs
}

// The rows that one Expire command removes. The writes that share its entry wait for them.
const (
	leastExpireRows = 64
	mostExpireRows  = 2048
)

// expireRows returns the size of the next Expire command, given the view in which the previous one was built. Only one is under way at
// a time, so it grows with what the other writes have queued meanwhile, and outpaces them under any load.
func (l *leader) expireRows(v, previous *state.View) uint32 {
	// During an upgrade, a member of format 2 walks over the tombstones of all previous commands for each one.
	if slices.ContainsFunc(v.Nodes(), func(n *state.Node) bool { return !n.GetRemoved() && n.GetVersion() != l.cfg.Version }) {
		return mostExpireRows
	}
	queued := v.QueuedExpiries() - min(previous.QueuedExpiries(), v.QueuedExpiries()) // a restore starts the count again
	return uint32(min(leastExpireRows+2*queued, mostExpireRows))
}

// buildExpire returns the command that removes the next rows that have expired by now.
func (l *leader) buildExpire(v *state.View, now int64, rows uint32) (*command.Expire, error) {
	c := &command.Expire{UpTo: now, Limit: rows}
	if !v.KeepsRoutesClosed() || l.cfg.FreedRoutes == nil {
		return c, nil
	}

	due, err := v.DueRoutes(now, int(rows))
	if err != nil {
		return nil, err
	}
	freed, err := l.cfg.FreedRoutes(v, due)
	c.KeepsRoutes = true
	for _, e := range freed {
		c.FreedRoutes = append(c.FreedRoutes, e.Row())
	}
	return c, err
}

// expireJob removes expired rows. It writes nothing if no row has expired.
func (l *leader) expireJob(ctx context.Context) error {
	previous := l.fsm.View()
	for {
		v := l.fsm.View()
		now := l.clock.EntryTime(v.Clock())
		due, found, err := v.DueMinute()
		if err != nil || !found || due > uint64(now)/60_000 {
			return err
		}
		c, err := l.buildExpire(v, now, l.expireRows(v, previous))
		if err != nil {
			return err
		}
		r, err := l.writer.propose(ctx, c)
		if err != nil {
			return err
		}
		if r.Generation < uint64(c.GetLimit()) {
			return nil
		}
		previous = v
	}
}
