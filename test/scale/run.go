package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/loadtest/crowd"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	megabyte    = 1e6
	connections = 64
	// The steady load has so many logins and refreshes a second, with this share of logins.
	steadyRate, steadyLogins = 200, 0.2
	// patience ends a run that hangs.
	patience = 2 * time.Hour
)

// diskRule returns the size of the data folder that docs/operate/size.md asks for.
func (r *run) diskRule() float64 { return 2.5*r.state + r.backup + 1<<30 }

// run is the life of one cluster.
type run struct {
	*crowd.Crowd
	users   int
	ledger  ledger
	figures []figure

	state, backup float64 // bytes
}

// runAt returns the figures of a run with so many users, as far as it has come. It keeps the folder of a run that fails.
func runAt(ctx context.Context, o options, users int) (_ []figure, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := os.MkdirAll(o.dir, 0o755); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(o.dir, "scale-")
	if err != nil {
		return nil, err
	}
	c, err := proc.NewCluster(o.bin, dir, 0, 0, 0)
	if err != nil {
		return nil, err
	}
	c.Flags = strings.Fields(o.flags)
	defer func() {
		if err = errors.Join(err, c.Stop()); err != nil {
			err = fmt.Errorf("with %d users, in %s: %w", users, dir, err)
			return
		}
		err = os.RemoveAll(dir)
	}()

	r := &run{users: users}
	r.tell("filling")
	// A quarter of the users have a second session and refresh token, so at two million users a million of these expire.
	if r.Crowd, err = crowd.Start(ctx, c, crowd.Size{Users: users, Expiring: users / 4}); err != nil {
		return nil, err
	}
	if err := r.Join(ctx, c.Nodes[1]); err != nil {
		return nil, err
	}
	err = r.live(ctx)
	return r.figures, err
}

func (r *run) tell(what string) {
	fmt.Fprintf(os.Stderr, "%s  %d users: %s\n", time.Now().Format(time.TimeOnly), r.users, what)
}

func (r *run) note(name, unit string, value float64) {
	r.figures = append(r.figures, figure{name, unit, value})
	r.tell(fmt.Sprintf("%s: %.1f %s", name, value, unit))
}

// live takes the cluster through all steps. It has two nodes at first.
func (r *run) live(ctx context.Context) error {
	writing, stopWriting := context.WithCancel(ctx)
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stopWriting()
	first := []proc.API{r.Cluster.Nodes[0].API, r.Cluster.Nodes[1].API}
	writer.Go(func() { r.ledger.keep(writing, first) })

	for _, phase := range []struct {
		name  string
		steps []func(context.Context) error
	}{
		{"in use", []func(context.Context) error{r.sweep, r.join, r.measureRequests, r.catchUp, r.killLeader, r.backUp}},
		{"during the restore", []func(context.Context) error{r.restore}},
	} {
		largest := r.WatchFolders(ctx)
		var err error
		for _, step := range phase.steps {
			if err == nil {
				err = step(ctx)
			}
		}
		folder := float64(largest())
		if err != nil {
			return err
		}
		r.note("largest data folder "+phase.name, "MB", folder/megabyte)
		if folder > r.diskRule() {
			return fmt.Errorf("a data folder has had %.0f bytes %s, but the manual asks for only %.0f", folder, phase.name, r.diskRule())
		}
	}

	stopWriting()
	writer.Wait()
	var peak int64
	for _, n := range r.Cluster.Nodes {
		_, own, err := (&loadgen.Process{PID: n.Proc.PID()}).ReadMemory()
		if err := errors.Join(err, r.ledger.check(ctx, n.API)); err != nil {
			return err
		}
		peak = max(peak, own)
	}
	r.note("most memory of a node", "MB", float64(peak)/megabyte)
	return r.compareNodes(ctx)
}

// compareNodes returns an error unless all nodes hold the same rows.
func (r *run) compareNodes(ctx context.Context) error {
	sums := make([]proc.Checksum, len(r.Cluster.Nodes))
	for ctx.Err() == nil { // a write of the leader's own can come in between
		errs := make([]error, len(sums))
		var nodes sync.WaitGroup
		for i, n := range r.Cluster.Nodes {
			patient := n.API
			patient.HTTP = http.DefaultClient // the node reads its whole state
			nodes.Go(func() { sums[i], errs[i] = patient.GetChecksum(ctx) })
		}
		nodes.Wait()
		switch a, b, c := sums[0], sums[1], sums[2]; {
		case errors.Join(errs...) != nil:
			return errors.Join(errs...)
		case a == b && b == c:
			return nil
		case a.AppliedIndex == b.AppliedIndex && b.AppliedIndex == c.AppliedIndex:
			return fmt.Errorf("the nodes' rows differ: %v", sums)
		}
	}
	return ctx.Err()
}

// beside runs a job under the steady load at these nodes, and notes its time if it has a name. Then each user who has come
// must be able to refresh.
func (r *run) beside(ctx context.Context, name string, nodes []*proc.Node, job func() error) error {
	r.TakeVisitors()
	loading, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() {
		_, err := r.Run(loading, crowd.Load{Nodes: nodes, Connections: connections, Logins: steadyLogins, Rate: steadyRate})
		ended <- err
	}()

	time.Sleep(time.Second) // or a quick job would meet no load
	cost, err := r.Measure(job)
	stop()
	if err := errors.Join(err, <-ended); err != nil {
		return err
	}
	if name != "" {
		r.note(name, "s", cost.Elapsed.Seconds())
	}

	visitors := r.TakeVisitors()
	if visitors == nil {
		return errors.New("nobody was served meanwhile")
	}
	_, err = r.Run(ctx, crowd.Load{Nodes: r.Running(), Connections: connections, Users: visitors})
	return err
}

func (r *run) backupFile() string { return filepath.Join(r.Cluster.Dir, "backup.snap") }
