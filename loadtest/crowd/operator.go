package crowd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tools/proc"
)

// Cost is what a job has taken.
type Cost struct {
	Elapsed time.Duration
	// CPU and Written are those of all nodes together, including any load beside the job.
	CPU     time.Duration
	Written int64 // bytes
}

// usage returns the CPU time and the bytes that each running node has used so far.
func (c *Crowd) usage() map[*proc.Process]Cost {
	all := map[*proc.Process]Cost{}
	for _, n := range c.Running() {
		var used Cost
		used.CPU, _ = (&loadgen.Process{PID: n.Proc.PID()}).CPUTime() // a node that has just ended counts as zero
		counters, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", n.Proc.PID()))
		_, written, _ := strings.Cut(string(counters), "\nwrite_bytes:")
		_, _ = fmt.Sscan(written, &used.Written)
		all[n.Proc] = used
	}
	return all
}

// Measure runs a job, and returns its cost.
func (c *Crowd) Measure(job func() error) (Cost, error) {
	before, begun := c.usage(), time.Now()
	err := job()
	cost := Cost{Elapsed: time.Since(begun)}
	for p, after := range c.usage() {
		cost.CPU += after.CPU - before[p].CPU
		cost.Written += after.Written - before[p].Written
	}
	return cost, err
}

// Running returns the nodes whose process runs.
func (c *Crowd) Running() []*proc.Node {
	return slices.DeleteFunc(slices.Clone(c.Cluster.Nodes), func(n *proc.Node) bool {
		if n.Proc == nil {
			return true
		}
		select {
		case <-n.Proc.Done():
			return true
		default:
			return false
		}
	})
}

// Leader waits until a running node leads, and returns it.
func (c *Crowd) Leader(ctx context.Context) (leader *proc.Node, err error) {
	err = proc.RetryUntil(ctx, "a leader", func(ctx context.Context) error {
		for _, leader = range c.Running() {
			if s, err := leader.GetStatus(ctx); err == nil && s.Healthy && s.LeaderID == s.NodeID {
				return nil
			}
		}
		return errors.New("no node leads")
	})
	return leader, err
}

// Join starts a new node, and waits until it votes.
func (c *Crowd) Join(ctx context.Context, n *proc.Node) error {
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	if err := c.Cluster.LaunchJoining(ctx, n, leader); err != nil {
		return err
	}
	if err := c.Cluster.AwaitNode(ctx, n); err != nil {
		return err
	}
	return c.awaitVoter(ctx, n)
}

// Remove takes a node out of the cluster, and deletes its data.
func (c *Crowd) Remove(ctx context.Context, n *proc.Node) error {
	c.Kill(n)
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	return errors.Join(leader.Write(ctx, http.MethodDelete, "/admin/v1/cluster/members/"+n.Name, nil, nil), os.RemoveAll(c.Folder(n)))
}

// Kill ends a node as a crash does.
func (c *Crowd) Kill(n *proc.Node) {
	c.Cluster.ExpectExit(n.Proc)
	n.Proc.Kill()
}

// Restart starts a node that was killed, and waits until it has caught up.
func (c *Crowd) Restart(ctx context.Context, n *proc.Node) error {
	if err := c.Cluster.LaunchNode(n); err != nil {
		return err
	}
	if err := c.Cluster.AwaitNode(ctx, n); err != nil {
		return err
	}
	return c.awaitVoter(ctx, n)
}

// awaitVoter asks rarely, because the question would otherwise be a large part of a small join's cost.
func (c *Crowd) awaitVoter(ctx context.Context, n *proc.Node) error {
	return proc.RetryUntil(ctx, n.Name+" to vote", func(ctx context.Context) error {
		members, err := n.ListMembers(ctx)
		if slices.ContainsFunc(members, func(m proc.Member) bool { return m.ID == n.Name && m.Suffrage == "voter" && m.State == "ready" }) {
			return nil
		}
		sleep(ctx, 100*time.Millisecond)
		return errors.Join(errors.New("it is not ready, or has no vote"), err)
	})
}

// BackUp saves a backup in a file, as an operator does.
func (c *Crowd) BackUp(ctx context.Context, at *proc.Node, file string) error {
	return c.runCommand(ctx, at, "operator", "snapshot", "save", file)
}

// Restore restores the cluster from a file, as an operator does.
func (c *Crowd) Restore(ctx context.Context, at *proc.Node, file string) error {
	return c.runCommand(ctx, at, "operator", "snapshot", "restore", file, "--yes")
}

func (c *Crowd) runCommand(ctx context.Context, at *proc.Node, args ...string) error {
	cmd := exec.CommandContext(ctx, c.Cluster.Bin, args...)
	cmd.Env = append(os.Environ(), "KEYRAFT_ADDR="+at.Base, "KEYRAFT_TOKEN="+c.Cluster.Admin)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("keyraft %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}
