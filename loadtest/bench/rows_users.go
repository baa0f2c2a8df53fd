package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/loadtest/crowd"
	"github.com/keyraft/keyraft/tools/proc"
)

// The rows with many users, who each have a session and a refresh token.
const (
	usersRefreshRow = "users_refresh"
	usersLoginRow   = "users_login"
	usersLifeRow    = "users_life"
	usersSweepRow   = "users_sweep"
)

const mebibyte = 1 << 20

func usersComparisons() (out []comparison) {
	for _, c := range []comparison{
		{"_apply", usersRefreshRow, "apply_us", "µs"}, {"", usersRefreshRow, "cpu_us", "µs CPU"},
		{"_apply", usersLoginRow, "apply_us", "µs"}, {"", usersLoginRow, "cpu_us", "µs CPU"},
		{"_folder", usersLifeRow, "folder_mib", "MiB"},
		{"_join", usersLifeRow, "join_ms", "ms CPU"}, {"_join_written", usersLifeRow, "join_mib", "MiB"},
		{"_crash", usersLifeRow, "crash_ms", "ms CPU"},
		{"_restore_pause", usersLifeRow, "pause_ms", "ms"}, {"_restore_folder", usersLifeRow, "restore_mib", "MiB"},
		{"_wait", usersSweepRow, "wait_ms", "ms"}, {"_time", usersSweepRow, "sweep_ms", "ms"},
	} {
		c.name = c.row + c.name
		out = append(out, c)
	}
	return out
}

func (s *testbed) usersSetups() []rowSetup {
	var shared *crowd.Crowd
	var start sync.Once
	visits := func(logins float64) func(context.Context) (runner, error) {
		return func(ctx context.Context) (_ runner, err error) {
			start.Do(func() { shared, err = s.startCrowdOnThree(ctx) })
			return func(ctx context.Context) (loadgen.Metrics, error) { return s.measureVisits(ctx, shared, logins) }, err
		}
	}
	eachRound := func(run runner) func(context.Context) (runner, error) {
		return func(context.Context) (runner, error) { return run, nil }
	}
	return []rowSetup{
		{usersRefreshRow, visits(0)}, {usersLoginRow, visits(1)},
		{usersLifeRow, eachRound(s.measureLife)}, {usersSweepRow, eachRound(s.measureSweep)},
	}
}

func (o options) userCount() int { return int(o.sized(uint64(o.users))) }

// startCrowd fills the first of so many nodes. end stops all nodes and removes their data.
func (s *testbed) startCrowd(ctx context.Context, nodes int, size crowd.Size) (_ *crowd.Crowd, end func(), err error) {
	dir, err := os.MkdirTemp(s.dir, "users-")
	if err != nil {
		return nil, nil, err
	}
	c, err := proc.NewCluster(s.o.bin, dir, make([]int, nodes)...)
	if err != nil {
		return nil, nil, err
	}
	end = func() {
		for _, n := range c.Nodes {
			if n.Proc != nil {
				n.Proc.Kill()
			}
		}
		_ = os.RemoveAll(dir) // or the end of the run removes it
	}
	s.cleanups = append(s.cleanups, end)

	users, err := crowd.Start(ctx, c, size)
	return users, end, err
}

func (s *testbed) startCrowdOnThree(ctx context.Context) (*crowd.Crowd, error) {
	c, _, err := s.startCrowd(ctx, 3, crowd.Size{Users: s.o.userCount()})
	if err != nil {
		return nil, err
	}
	if err := errors.Join(c.Join(ctx, c.Cluster.Nodes[1]), c.Join(ctx, c.Cluster.Nodes[2])); err != nil {
		return nil, err
	}
	return c, awaitCrowd(ctx, c)
}

// awaitCrowd waits until the nodes have compacted their tables and indexed the audit log.
func awaitCrowd(ctx context.Context, c *crowd.Crowd) error {
	var servers []*runningServer
	for _, n := range c.Running() {
		servers = append(servers, &runningServer{proc: n.Proc})
	}
	return awaitIdle(ctx, 400*time.Millisecond, servers...)
}

// measureVisits lets random users log in or refresh at the leader. A follower reports the time of its apply by the clock, so it gets
// a core for itself.
func (s *testbed) measureVisits(ctx context.Context, c *crowd.Crowd, logins float64) (loadgen.Metrics, error) {
	leader, err := c.Leader(ctx)
	if err != nil {
		return nil, err
	}
	follower := c.Cluster.NodesExcept(leader)[0]
	if err := s.pinProcess(follower.Proc.PID()); err != nil {
		return nil, err
	}

	before, errBefore := follower.ReadMetrics(ctx)
	var done int64
	cost, err := c.Measure(func() (err error) {
		turn, cancel := context.WithTimeout(ctx, s.o.long)
		defer cancel()
		done, err = c.Run(turn, crowd.Load{Nodes: []*proc.Node{leader}, Connections: s.o.connections, Logins: logins})
		return errors.Join(err, awaitCrowd(ctx, c)) // confirmations and flushes follow the answers
	})
	after, errAfter := follower.ReadMetrics(ctx)
	if done == 0 {
		err = errors.Join(err, errNothingDone)
	}

	const applying = "keyraft_apply_seconds_sum"
	return loadgen.Metrics{
		"apply_us": (after[applying] - before[applying]) * 1e6 / float64(done), "cpu_us": float64(cost.CPU.Microseconds()) / float64(done),
	}, errors.Join(errBefore, err, errAfter)
}

// measureLife takes a new cluster through what copies its state. Three nodes serve as many logins and refreshes as there are users.
// Then one crashes, a fourth joins and leaves, and a backup is restored.
func (s *testbed) measureLife(ctx context.Context) (loadgen.Metrics, error) {
	c, end, err := s.startCrowd(ctx, 4, crowd.Size{Users: s.o.userCount()})
	if err != nil {
		return nil, err
	}
	defer end()
	first, second, fourth := c.Cluster.Nodes[0], c.Cluster.Nodes[1], c.Cluster.Nodes[3]
	if err := errors.Join(s.pinProcess(first.Proc.PID()), c.Join(ctx, second), c.Join(ctx, c.Cluster.Nodes[2])); err != nil {
		return nil, err
	}

	// The first tenth lets the nodes give up what they have kept while they were fewer.
	use := crowd.Load{Nodes: []*proc.Node{first}, Connections: 4 * s.o.connections, Logins: 0.2, Count: int64(s.o.userCount() / 10)}
	if _, err := c.Run(ctx, use); err != nil {
		return nil, err
	}
	use.Count *= 9
	folders := c.WatchFolders(ctx)
	_, err = c.Run(ctx, use)
	err = errors.Join(err, awaitCrowd(ctx, c))
	inUse := folders()
	if err != nil {
		return nil, err
	}

	c.Kill(second)
	if err := errors.Join(c.Restart(ctx, second), awaitCrowd(ctx, c)); err != nil {
		return nil, err
	}
	restarted, err := (&loadgen.Process{PID: second.Proc.PID()}).CPUTime()
	if err != nil {
		return nil, err
	}

	joined, err := c.Measure(func() error { return errors.Join(c.Join(ctx, fourth), awaitCrowd(ctx, c)) })
	if err != nil {
		return nil, err
	}
	if err := c.Remove(ctx, fourth); err != nil {
		return nil, err
	}

	backup := filepath.Join(c.Cluster.Dir, "backup.snap")
	if err := c.BackUp(ctx, first, backup); err != nil {
		return nil, err
	}
	folders, writes := c.WatchFolders(ctx), crowd.WatchWrites(ctx, first.API)
	err = c.Restore(ctx, first, backup)
	if err == nil {
		_, err = c.Leader(ctx)
	}
	_, pause := writes()
	err = errors.Join(err, awaitCrowd(ctx, c))

	return loadgen.Metrics{
		"folder_mib": float64(inUse) / mebibyte, "join_ms": millis(joined.CPU), "join_mib": float64(joined.Written) / mebibyte,
		"crash_ms": millis(restarted), "pause_ms": millis(pause), "restore_mib": float64(folders()) / mebibyte,
	}, err
}

// measureSweep writes at a node while it deletes a second session and refresh token of every other user. The node has two
// cores, since on a single one the longest wait is that for a compaction's turns to end.
func (s *testbed) measureSweep(ctx context.Context) (loadgen.Metrics, error) {
	c, end, err := s.startCrowd(ctx, 1, crowd.Size{Users: s.o.userCount(), Expiring: s.o.userCount() / 2})
	if err != nil {
		return nil, err
	}
	defer end()
	node := c.Cluster.Nodes[0]
	if s.pinned { // it has inherited the load generator's core
		if err := (&loadgen.Process{PID: node.Proc.PID()}).Pin(s.serverCore, s.ownCore); err != nil {
			return nil, err
		}
	}

	if err := errors.Join(awaitCrowd(ctx, c), sleepContext(ctx, time.Until(c.ExpireAt)-time.Second)); err != nil {
		return nil, err
	}
	writes := crowd.WatchWrites(ctx, node.API)
	took, err := c.AwaitSweep(ctx, node)
	_, wait := writes()
	return loadgen.Metrics{"wait_ms": millis(wait), "sweep_ms": millis(took)}, err
}

func millis(d time.Duration) float64 { return d.Seconds() * 1000 }
