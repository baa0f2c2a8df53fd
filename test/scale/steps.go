package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/keyraft/keyraft/loadtest/crowd"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tools/proc"
)

func (r *run) sweep(ctx context.Context) error {
	leader, err := r.Leader(ctx)
	if err != nil {
		return err
	}
	time.Sleep(time.Until(r.ExpireAt) - time.Second)

	writes := crowd.WatchWrites(ctx, leader.API)
	var took time.Duration
	err = r.beside(ctx, "", []*proc.Node{leader}, func() (err error) {
		took, err = r.AwaitSweep(ctx, leader)
		return err
	})
	_, wait := writes()
	r.note("sweep of half as many records as users", "s", took.Seconds())
	r.note("longest wait of a write meanwhile", "ms", wait.Seconds()*1000)
	return err
}

func (r *run) join(ctx context.Context) error {
	return r.beside(ctx, "join", r.Running(), func() error { return r.Join(ctx, r.Cluster.Nodes[2]) })
}

// measureRequests sends refreshes and then logins as fast as the cluster takes them.
func (r *run) measureRequests(ctx context.Context) error {
	leader, err := r.Leader(ctx)
	if err != nil {
		return err
	}
	follower := r.Cluster.NodesExcept(leader)[0]

	const applying = "keyraft_apply_seconds_sum"
	count := float64(min(r.users, 20_000))
	for logins, name := range []string{"refresh", "login"} {
		before, errBefore := follower.ReadMetrics(ctx)
		cost, err := r.Measure(func() error {
			load := crowd.Load{Nodes: []*proc.Node{leader}, Connections: 4 * connections, Logins: float64(logins), Count: int64(count)}
			_, err := r.Run(ctx, load)
			return err
		})
		after, errAfter := follower.ReadMetrics(ctx)
		if err := errors.Join(errBefore, err, errAfter); err != nil {
			return err
		}
		r.note(name+": rate", "1/s", count/cost.Elapsed.Seconds())
		r.note(name+": CPU of all nodes", "µs", cost.CPU.Seconds()*1e6/count)
		r.note(name+": a follower's apply", "µs", (after[applying]-before[applying])*1e6/count)
	}
	return nil
}

// catchUp kills a follower, and starts it again once the leader has cut the entries that it lacks.
func (r *run) catchUp(ctx context.Context) error {
	leader, err := r.Leader(ctx)
	if err != nil {
		return err
	}
	follower := r.Cluster.NodesExcept(leader)[1]
	store := r.Folder(follower) + "/state/CURRENT"
	r.Kill(follower)
	before, err := os.ReadFile(store)
	if err != nil {
		return err
	}

	if err := r.outrun(ctx, leader); err != nil {
		return err
	}
	if err := r.beside(ctx, "catch-up from a snapshot", r.Cluster.Nodes, func() error { return r.Restart(ctx, follower) }); err != nil {
		return err
	}
	if after, err := os.ReadFile(store); err != nil || string(after) == string(before) {
		return errors.Join(errors.New("the follower has installed no snapshot"), err)
	}
	return nil
}

// outrun writes until the leader takes a snapshot after which its log no longer reaches back to this moment.
func (r *run) outrun(ctx context.Context, leader *proc.Node) error {
	const sinceSnapshot, applied = "keyraft_log_since_snapshot_bytes", "keyraft_applied_index"
	first, err := leader.ReadMetrics(ctx)

	// This is what a leader keeps by default for a follower that is down.
	keptBytes, keptEntries := min(256<<20, first["keyraft_store_disk_bytes"]/4), 4096.0
	for last, written := first, 0.0; err == nil; {
		_, errLoad := r.Run(ctx, crowd.Load{Nodes: r.Running(), Connections: 1, Logins: steadyLogins, Count: 10})
		errFill := lengthenLog(ctx, leader)
		now, errNow := leader.ReadMetrics(ctx)
		grown := now[sinceSnapshot] - last[sinceSnapshot]
		if err = errors.Join(errLoad, errFill, errNow); grown < 0 && written > 1.25*keptBytes && last[applied] > first[applied]+keptEntries {
			break
		}
		last, written = now, written+max(grown, 0)
	}
	return err
}

// lengthenLog replaces one large row. Refreshes alone would take half an hour to write as much as a leader keeps.
func lengthenLog(ctx context.Context, leader *proc.Node) error {
	text := make([]byte, 300<<10)
	_, _ = rand.Read(text) // never fails
	document := fmt.Sprintf(`{"openapi": "3.0.3", "info": {"title": "filler", "version": "1"},
		"paths": {"/a": {"get": {"description": "text %x", "responses": {"200": {"description": "OK"}}}}}}`, text)
	return leader.WriteAdmin(ctx, admin.ImportAPI(admin.APIImport{Document: document}), nil)
}

func (r *run) killLeader(ctx context.Context) error {
	leader, err := r.Leader(ctx)
	if err != nil {
		return err
	}
	return r.beside(ctx, "kill of the leader, until it is back", r.Cluster.Nodes, func() error {
		r.Kill(leader)
		if _, err := r.Leader(ctx); err != nil {
			return err
		}
		return r.Restart(ctx, leader)
	})
}

func (r *run) backUp(ctx context.Context) error {
	at := r.Cluster.Nodes[0]
	err := proc.RetryUntil(ctx, "a count of the sessions that the sweep has left", func(ctx context.Context) error {
		series, err := at.ReadMetrics(ctx)
		r.state = series["keyraft_store_disk_bytes"]
		if sessions := series[`keyraft_table_rows{table="sessions"}`]; err == nil && sessions != float64(r.users+1) {
			time.Sleep(time.Second)
			return fmt.Errorf("there are %.0f", sessions)
		}
		return err
	})
	if err != nil {
		return err
	}
	r.note("state", "MB", r.state/megabyte)

	r.ledger.isClosed.Store(true)
	if err := r.beside(ctx, "backup", r.Cluster.Nodes, func() error { return r.BackUp(ctx, at, r.backupFile()) }); err != nil {
		return err
	}
	file, err := os.Stat(r.backupFile())
	if err == nil {
		r.backup = float64(file.Size())
		r.note("size of the backup", "MB", r.backup/megabyte)
	}
	return err
}

// restore restores through a follower. The load must go on until the restore signs its users out, and no longer.
func (r *run) restore(ctx context.Context) error {
	leader, err := r.Leader(ctx)
	if err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() {
		_, err := r.Run(ctx, crowd.Load{Nodes: r.Cluster.Nodes, Connections: connections, Logins: steadyLogins, Rate: steadyRate})
		series, _ := leader.ReadMetrics(ctx)
		if errors.Is(err, crowd.ErrSignedOut) && series["keyraft_epoch"] > 1 {
			ended <- nil
			return
		}
		ended <- errors.Join(errors.New("the load has ended, but not by the restore"), err)
	}()

	writes := crowd.WatchWrites(ctx, leader.API)
	cost, err := r.Measure(func() error { return r.Restore(ctx, r.Cluster.NodesExcept(leader)[0], r.backupFile()) })
	_, pause := writes()
	if err != nil {
		return err
	}
	r.note("restore", "s", cost.Elapsed.Seconds())
	r.note("pause of writes in it", "s", pause.Seconds())
	return <-ended
}
