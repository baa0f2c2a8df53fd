package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/keyraft/keyraft/tools/proc"
)

// cluster holds the demo's three nodes and its gateway.
type cluster struct {
	*proc.Cluster
	o     options
	s     *screen
	edge  *proc.Process
	front proc.API // client for the gateway
}

func newCluster(o options, s *screen) (*cluster, error) {
	nodes, err := proc.NewCluster(o.bin, o.data, 9763, 9773, 9783)
	if err != nil {
		return nil, err
	}
	nodes.Step = func(text string, d time.Duration) { s.printStep(text, formatDuration(d)) }
	return &cluster{Cluster: nodes, o: o, s: s}, nil
}

// startGateway starts the reference gateway, connected to all nodes, and waits until it is in sync.
func (c *cluster) startGateway(ctx context.Context) error {
	begun := time.Now()
	file := filepath.Join(c.Dir, "edge.credential")
	if _, err := os.Stat(file); err != nil { // reuse the credential of an earlier run
		gateway, err := c.Nodes[0].RegisterGateway(ctx, "edge")
		if err != nil {
			return fmt.Errorf("register the gateway: %w", err)
		}
		if err := os.WriteFile(file, []byte(gateway.Credential+"\n"), 0o600); err != nil {
			return err
		}
	}

	var urls []string
	for _, n := range c.Nodes {
		urls = append(urls, n.Base)
	}
	var err error
	c.edge, err = c.Start("gateway", "gateway", "--name", "edge", "--allow-unnamed-api", "--nodes", strings.Join(urls, ","),
		"--credential-file", file, "--listen", proc.LoopbackAddr(proc.PortIfFree(9768)), "--max-staleness", "5s")
	if err != nil {
		return err
	}

	r, err := c.edge.AwaitReady(ctx)
	if err != nil {
		return fmt.Errorf("the gateway: %w", err)
	}
	c.front = proc.API{Base: "http://" + r.Listen, HTTP: c.HTTP}
	err = proc.RetryUntil(ctx, "the gateway in sync", func(ctx context.Context) error {
		return c.front.Call(ctx, http.MethodGet, "/readyz", nil, nil)
	})
	if err != nil {
		return err
	}
	c.s.printStep("the gateway is in sync, "+c.front.Base, formatDuration(time.Since(begun)))
	return nil
}

// stop stops the gateway and then the nodes.
func (c *cluster) stop() error { return errors.Join(c.StopProcess("gateway", c.edge), c.Stop()) }

// printLogs writes the last lines of each log to standard error, to help diagnose a failure.
func (c *cluster) printLogs() {
	if c.edge != nil {
		fmt.Fprint(os.Stderr, c.edge.TitledLogTail("gateway"))
	}
	fmt.Fprint(os.Stderr, c.LogTails())
}

// removeData removes the demo's data folder unless keep is true.
func (c *cluster) removeData(keep bool) error {
	if keep {
		c.s.printNote("data and logs are kept in " + c.Dir)
		return nil
	}
	return os.RemoveAll(c.Dir)
}
