package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/tools/proc"
)

// patience is how long the cluster may take to answer, or to recover from a restart.
const patience = time.Minute

// cluster is three nodes and two gateways. The first of each never restarts, since that would hide a leak.
type cluster struct {
	*proc.Cluster
	apis     []proc.API // of the nodes; unlike Nodes, a restart does not write to them
	gateways []*gateway
	restarts atomic.Int64 // odd while a node is away
}

// gateway stays the same while its processes come and go.
type gateway struct {
	name    string
	api     proc.API
	process *proc.Process
}

func newCluster(bin, dir string) (*cluster, error) {
	nodes, err := proc.NewCluster(bin, dir, 0, 0, 0)
	if err != nil {
		return nil, err
	}
	// New keys sign after ten seconds. The log is short, so that it reaches its full size early in the run.
	nodes.Flags = []string{"--keys-jwks-max-age", "2s", "--raft-snapshot-log", "8MiB"}
	nodes.Nodes[0].Flags = []string{"--ops-addr", proc.LoopbackAddr(0)}
	return &cluster{Cluster: nodes, gateways: []*gateway{{name: "g1"}, {name: "g2"}}}, nil
}

func (c *cluster) start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	if err := c.Run(ctx); err != nil {
		return err
	}
	fmt.Printf("The heap of the node that never restarts: http://%s/debug/pprof/heap\n", c.Nodes[0].Ready.OpsAddr)
	for _, n := range c.Nodes {
		c.apis = append(c.apis, n.API)
	}
	for _, g := range c.gateways {
		registered, err := c.anyNode().RegisterGateway(ctx, g.name)
		if err != nil {
			return fmt.Errorf("register %s: %w", g.name, err)
		}
		if err := os.WriteFile(filepath.Join(c.Dir, g.name+".credential"), []byte(registered.Credential), 0o600); err != nil {
			return err
		}
		addr, err := c.startGateway(ctx, g, proc.LoopbackAddr(0))
		if err != nil {
			return err
		}
		g.api = proc.API{Base: "http://" + addr, HTTP: c.HTTP}
	}
	return nil
}

// startGateway starts a process for g, and returns the address at which it listens.
func (c *cluster) startGateway(ctx context.Context, g *gateway, listen string) (addr string, err error) {
	var urls []string
	for _, node := range c.apis {
		urls = append(urls, node.Base)
	}
	files := filepath.Join(c.Dir, g.name)
	g.process, err = c.Start(g.name, "gateway", "--name", g.name, "--nodes", strings.Join(urls, ","), "--listen", listen,
		"--credential-file", files+".credential", "--cache-file", files+".cache", "--audience", audience)
	if err != nil {
		return "", err
	}
	ready, err := g.process.AwaitReady(ctx)
	if err != nil {
		return "", fmt.Errorf("%s: %w", g.name, err)
	}
	return ready.Listen, nil
}

func (c *cluster) restartGateway(ctx context.Context, g *gateway) error {
	if err := c.StopProcess(g.name, g.process); err != nil {
		return err
	}
	_, err := c.startGateway(ctx, g, strings.TrimPrefix(g.api.Base, "http://"))
	return err
}

// restartNode ends a node's process with end, lets the others work without it, and starts it again.
func (c *cluster) restartNode(ctx context.Context, n *proc.Node, end func() error) error {
	c.restarts.Add(1)
	defer c.restarts.Add(1)
	if err := end(); err != nil {
		return err
	}
	time.Sleep(5 * time.Second)
	if err := c.LaunchNode(n); err != nil {
		return err
	}
	if err := c.AwaitNode(ctx, n); err != nil {
		return err
	}
	return proc.RetryUntil(ctx, n.Name+" to be ready", func(ctx context.Context) error {
		return n.Call(ctx, http.MethodGet, "/readyz", nil, nil)
	})
}

// hasRestartedSince reports whether a node was away at any time since c.restarts had the value before.
func (c *cluster) hasRestartedSince(before int64) bool {
	return before%2 == 1 || c.restarts.Load() != before
}

func (c *cluster) anyNode() proc.API { return c.apis[rand.IntN(len(c.apis))] }

func (c *cluster) watchForCrash(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case name := <-c.Died:
		return fmt.Errorf("%s has ended by itself", name)
	}
}

func (c *cluster) stop() (err error) {
	for _, g := range c.gateways {
		err = errors.Join(err, c.StopProcess(g.name, g.process))
	}
	return errors.Join(err, c.Stop())
}
