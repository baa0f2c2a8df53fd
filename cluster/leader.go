package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/fsm/command"
)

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
func (n *Node) leaderLoop(ctx context.Context) {
	var stop context.CancelFunc
	var done chan struct{}
	end := func() {
		if stop != nil {
			stop()
			<-done
			stop = nil
		}
	}
	defer end()
	begin := func() {
		work, cancel := context.WithCancel(ctx)
		stop, done = cancel, make(chan struct{})
		go func(done chan struct{}) {
			defer close(done)
			n.leaderWork(work)
		}(done)
	}
	if n.isLeader() {
		begin()
	}
	for {
		select {
		case <-ctx.Done():
			return
		case leads := <-n.raft.LeaderCh():
			end()
			if leads {
				begin()
			}
		}
	}
}

// leaderWork runs while this node is the Raft leader. It commits the first entry of the term, finishes
// creating the cluster if needed, and then runs the leader-only background jobs.
func (n *Node) leaderWork(ctx context.Context) {
	var announcing sync.WaitGroup
	defer announcing.Wait()
	announcing.Go(func() { n.announceEvents(ctx) })
	announcing.Go(func() { n.announceCommits(ctx) })
	term, err := n.startTerm(ctx)
	for err != nil && ctx.Err() == nil {
		n.log.Error("this leader can't commit its first command; handing over", "error", err)
		n.stepDown(ctx)
		term, err = n.startTerm(ctx)
	}
	if err != nil {
		return
	}
	n.log.Info("leading", "term", term)
	n.failedStarts.Store(0)
	for err = n.finishBootstrap(ctx); err != nil; err = n.finishBootstrap(ctx) {
		n.log.Error("the cluster could not be created; trying again", "error", err)
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
	}
	var jobs sync.WaitGroup
	defer jobs.Wait()
	for _, j := range n.leaderJobs() {
		jobs.Go(func() { n.runJob(ctx, j) })
	}
}

func (n *Node) runJob(ctx context.Context, j Job) {
	for {
		err := n.tryJob(ctx, j)
		text := ""
		if err != nil && ctx.Err() == nil {
			n.metrics.jobFailures.WithLabelValues(j.Name).Inc()
			text = err.Error()
		}
		if n.logThrottle.shouldLog("job/"+j.Name, text, time.Now()) {
			n.log.Warn("leader job failed; it will be retried", "job", j.Name, "in", j.Every.String(), "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(j.Every):
		}
	}
}

// tryJob runs a job once and converts a panic into an error, so that the node keeps running.
func (n *Node) tryJob(ctx context.Context, j Job) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v", r)
		}
	}()
	return j.Run(ctx)
}

// startTerm commits and applies a new leader's first log entry, and returns the Raft term.
func (n *Node) startTerm(ctx context.Context) (uint64, error) {
	begun := time.Now()
	deadline := begun.Add(termStartTimeout)
	for {
		term := n.raft.CurrentTerm()
		err := n.tryStart(ctx, term)
		if err == nil && n.raft.CurrentTerm() == term && n.isLeader() {
			n.leadership.start(term)
			return term, nil
		}
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		if time.Now().After(deadline) {
			return 0, err
		}
		if errors.Is(err, raft.ErrLeadershipTransferInProgress) && time.Now().After(begun.Add(n.transferPatience())) {
			n.cfg.Fatal(errTransferStuck)
			return 0, err
		}
		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-time.After(retryPause):
		}
	}
}

func (n *Node) tryStart(ctx context.Context, term uint64) error {
	if err := n.prepareClock(ctx, term); err != nil {
		return err
	}
	return n.proposeAsLeader(&command.TermStart{
		Node: n.id.NodeID, Term: term, Clock: n.cfg.Now().UnixMilli(), FeatureLevel: command.Level,
	})
}

// stepDown transfers leadership when a new leader cannot commit its first entry. If there is no other
// voter, the node stays leader and rejects writes. A second such failure in a row is fatal.
func (n *Node) stepDown(ctx context.Context) {
	if voters, err := n.raftVoters(); err == nil && len(voters) == 1 {
		return
	}
	if n.failedStarts.Add(1) > 1 {
		n.cfg.Fatal(errors.New("this node was elected twice and could not commit either time: check its disk; another node takes over"))
		return
	}
	if err := n.transferTo(ctx, ""); err != nil {
		n.log.Warn("leadership could not be handed over", "error", err)
	}
}

// leaderJobs returns the built-in leader jobs and the jobs from Config.Jobs.
func (n *Node) leaderJobs() []Job {
	return append([]Job{
		n.newClockJob(),
		{Name: "expire", Every: 10 * time.Second, Run: n.expireJob},
		{Name: "promote", Every: 100 * time.Millisecond, Run: n.promoteJob},
		{Name: "settle", Every: 2 * time.Second, Run: n.finishRemovalsJob},
		{Name: "feature-level", Every: time.Second, Run: n.raiseFeatureLevel},
		{Name: "gossip-keys", Every: time.Second, Run: n.gossipKeyJob},
		{Name: "rotate-ca", Every: 2 * followCAEvery, Run: n.rotateCAJob},
		{Name: "renew-snapshot", Every: time.Second, Run: n.renewSnapshotJob},
		{Name: "disk-space", Every: time.Second, Run: n.diskSpaceJob},
		{Name: "hand-over", Every: time.Second, Run: n.handOverJob},
	}, n.cfg.Jobs...)
}

// raiseFeatureLevel upgrades the cluster to the highest feature level (version of the replication rules) that
// every member supports. Members announce their own level when they start.
func (n *Node) raiseFeatureLevel(context.Context) error {
	view := n.fsm.View()
	level := uint32(command.Level)
	for _, node := range view.Nodes() {
		if !node.GetRemoved() {
			level = min(level, node.GetFeatureLevel())
		}
	}
	if uint64(level) <= view.Counters().Level {
		return nil
	}
	if err := n.proposeAsLeader(&command.SetFeatureLevel{Level: level}); err != nil {
		return err
	}
	n.log.Info("every member understands a higher feature level; the cluster uses it from now on", "feature_level", level)
	return nil
}

// expireRows is the maximum number of rows that one Expire command removes.
const expireRows = 2048

// expireJob removes expired rows. It writes nothing if no row has expired.
func (n *Node) expireJob(ctx context.Context) error {
	for {
		now := n.entryTime()
		due, any, err := n.fsm.View().DueMinute()
		if err != nil || !any || due > uint64(now)/60_000 {
			return err
		}
		r, err := n.Propose(ctx, &command.Expire{UpTo: now, Limit: expireRows})
		if err != nil {
			return err
		}
		if r.Generation < expireRows {
			return nil
		}
	}
}
